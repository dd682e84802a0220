/**
 * The exceptions to strict serializability, by their titles in "What is outside the guarantee" in the reference. Every
 * leniency of the oracle asks whether its exception is allowed, so the checker can have none that the manual lacks.
 * `anomalies.ts` compares each exception with PostgreSQL.
 */
export const EXCEPTION = {
  leases: 'Leases, if you choose them',
  sequenceOrder: 'Gaps and order of sequence numbers',
  clockOrder: 'Order of clock readings',
  skippedRows: 'Rows that `SKIP LOCKED` skips',
  lockFailures: 'Lock failures and timeouts',
  catalogQueries: 'Queries of system catalogs at `READ COMMITTED`',
  missingNames: 'Names that are not found',
  statistics: 'Statistics counters',
  definitions: 'Definitions of functions, types and roles',
  pastReads: 'Reads of the past',
  concurrentRefresh: 'Sources of a concurrent refresh',
  rowCounts: 'Row counts of deferred updates',
  unawaitedLocks: 'Locks that a write has not waited for',
} as const;

export type Exception = (typeof EXCEPTION)[keyof typeof EXCEPTION];
export type Allowed = ReadonlySet<Exception>;

/** The exceptions that the oracle does not allow, and why it does not need to. */
const NOT_NEEDED: Readonly<Partial<Record<Exception, string>>> = {
  [EXCEPTION.leases]:
    'A simulated fault never stops the monotonic clock of a node that relies on leases.',
  [EXCEPTION.catalogQueries]:
    'No move scans a system catalog. The pattern `dumps` does so at the stricter levels.',
  [EXCEPTION.statistics]:
    'The theme `functions` reads the counters, but shows only that each call has a result.',
};

export const ALLOWED: Allowed = new Set(
  Object.values(EXCEPTION).filter((each) => !(each in NOT_NEEDED)),
);
