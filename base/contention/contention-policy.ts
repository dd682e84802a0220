/**
 * Decides what a node does about contention. contention-tracker.ts keeps one record for each table, and `policyOf`
 * turns that record into decisions. This file has no state and reads no clock. Only the numbers of waits and aborts
 * depend on it, and serializability does not. ADR 0039 shows what each rule gains.
 */
import type { ReservationMode } from '../kv/read-advisor.ts';

/**
 * The reasons to reserve a read (TXN-22), or not to. A read site has `write` if its transaction went on to write what
 * it had read, and a `ConflictRole` if it caused a conflict. A table has `contention` if any read of it conflicted or
 * waited, and `suspension` if some node has found that its reservations do not help.
 */
export type ReadEvidence = 'write' | 'writer' | 'reader' | 'order' | 'contention' | 'suspension';

/**
 * The reasons against optimistic locks in a table (TXN-34):
 *
 * - `overlap`: a writer of the table was open at the same time as another writer.
 * - `collision`: a lock was held by another open transaction, or its row had changed since the snapshot.
 * - `abort`: a transaction aborted after that had happened to an optimistic lock.
 * - `explicit`: a locking clause or LOCK TABLE was used.
 */
export type LockEvidence = 'overlap' | 'collision' | 'abort' | 'explicit';

/**
 * A table has `free` once a few of its writers have committed without such a reason, and `queues` if many of its recent
 * writers have waited for a reservation.
 */
export type Evidence = ReadEvidence | LockEvidence | 'free' | 'queues';

/** For each kind of evidence, the Unix time in milliseconds at which it expires. */
export type Expiries = Partial<Record<Evidence, number>>;

/** How about the last `AVERAGED_RUNS` transactions of some kind have ended. Older ones have less weight. */
export interface Outcomes {
  readonly commits: number;
  readonly aborts: number;
  readonly lastEndMs: number;
}

export interface TableRecord {
  readonly until: Expiries;
  /** When the latest run of row lock waits stops deferring the table's updates (TXN-17). */
  deferredUntilMs: number;
  /** The writers of the table that have committed on this node in a row while it had `overlap`, and no other reason. */
  freeOverlaps: number;
  /** The writing transactions that read the table with reservations, and those that read it during a suspension. */
  reserved: Outcomes;
  suspended: Outcomes;
}

/** A *read site* is a statement in its context (statement-advisor.ts), together with a table that it reads. */
export interface SiteRecord {
  readonly until: Expiries;
  /** The share of executions whose transaction wrote to what was read, and of those that wrote anything. */
  written: number;
  writing: number;
}

export interface Policy {
  readonly defersUpdates: boolean;
  /** How the read reserves, where `table` stands for an exclusive reservation of the whole table. */
  readonly reservation: ReservationMode | 'table' | undefined;
  /**
   * Whether to start or renew a suspension on all nodes. If only one node stopped reserving, its transactions would
   * abort in every conflict with the others.
   */
  readonly asksForSuspension: boolean;
}

export const AVERAGED_RUNS = 64;
export const NO_OUTCOMES: Outcomes = { commits: 0, aborts: 0, lastEndMs: 0 };
/** Outcomes are forgotten after this time without a new one. A suspension thus ends, and both ways are tried again. */
const OUTCOMES_LAST_MS = 10 * 60_000;
/** The share of executions that must write for a site to reserve: without any conflict, and after one. */
const USUAL_SHARE = 0.5;
const CONFLICTED_SHARE = 0.02;
/** A new site stops reserving missed keys after three misses without a write. */
const MISSES_WRITTEN_MIN = 0.3;
/** Reservations are failing if this share of transactions aborts in spite of them, and more than two have. */
const FAILING_SHARE = 0.15;
const FAILING_ABORTS = 2;
/** Failing reservations are still kept if the aborts per commit are this many times as high without them. */
const BENEFIT_MIN = 4;
/** The aborts per commit at which admission control lets in only one transaction at a time. */
const SERIAL_ABORTS_PER_COMMIT = 0.5;
/** Concurrent writers wait for their locks until this many have committed on the node without a collision. */
const FREE_OVERLAPS_MIN = 50;

/** `site` is the record of the read that asks, if it has one. `isLocking` says that the read takes row locks anyway. */
export function policyOf(
  table: TableRecord,
  site: SiteRecord | undefined,
  isLocking: boolean,
  nowMs: number,
): Policy {
  const reserved = recent(table.reserved, nowMs);
  const suspended = recent(table.suspended, nowMs);
  // If transactions read some hot rows and then write others at random, their reservations keep forming cycles and are
  // dropped. The transactions then wait and still abort.
  const { commits, aborts } = reserved;
  const isFailing = aborts > FAILING_ABORTS && aborts >= FAILING_SHARE * (commits + aborts);
  const isBetter = suspended.aborts * commits > BENEFIT_MIN * aborts * suspended.commits;
  return {
    defersUpdates: nowMs < table.deferredUntilMs,
    reservation: reservationOf(table, site, isLocking, nowMs),
    asksForSuspension: isFailing && !isBetter,
  };
}

/**
 * Returns whether a lookup reserves a unique key that has no row. `written` is the share of the site's misses after
 * which the transaction wrote that key. It starts at 1, because even the first race to create a row should queue.
 */
export function reservesMissedKey(
  table: TableRecord | undefined,
  written: number,
  nowMs: number,
): boolean {
  return written >= MISSES_WRITTEN_MIN && (table === undefined || !has(table, 'suspension', nowMs));
}

/** Returns whether a write to the table may continue before its lock is granted (TXN-34). */
export function locksOptimistically(table: TableRecord, nowMs: number): boolean {
  if (!has(table, 'free', nowMs) || needsLockWaits(table, nowMs)) return false;
  return table.freeOverlaps >= FREE_OVERLAPS_MIN || !has(table, 'overlap', nowMs);
}

/** Returns whether a read of the table may continue before its reservation is granted (TXN-40). */
export function reservesOptimistically(table: TableRecord, nowMs: number): boolean {
  return !has(table, 'overlap', nowMs) && locksOptimistically(table, nowMs);
}

export function needsLockWaits(table: TableRecord, nowMs: number): boolean {
  return (
    nowMs < table.deferredUntilMs ||
    has(table, 'contention', nowMs) ||
    has(table, 'collision', nowMs) ||
    has(table, 'abort', nowMs) ||
    has(table, 'explicit', nowMs)
  );
}

function reservationOf(
  table: TableRecord,
  site: SiteRecord | undefined,
  isLocking: boolean,
  nowMs: number,
): Policy['reservation'] {
  if (has(table, 'suspension', nowMs)) return undefined;
  if (site !== undefined) {
    if (has(site, 'order', nowMs) && site.writing >= USUAL_SHARE) return 'table';
    if (has(site, 'write', nowMs) && site.written >= USUAL_SHARE) return 'exclusive';
    if (has(site, 'writer', nowMs) && site.written >= CONFLICTED_SHARE) return 'exclusive';
    if (has(site, 'reader', nowMs) && site.writing >= CONFLICTED_SHARE) return 'shared';
    if (site.writing < USUAL_SHARE) return undefined;
  }
  // Without this rule, each of an ORM's many statements would have to fail once.
  return !isLocking && has(table, 'contention', nowMs) ? 'shared' : undefined;
}

/**
 * Returns how many transactions the admission gate lets in at once, given how those that it let in have ended. The
 * limit is 9 at first, 1 if more than a quarter abort, and 11 if one in eight does. It belongs to the node and not to a
 * table, because a transaction's first statement does not show where it will conflict.
 */
export function admissionLimitOf(admitted: Outcomes, nowMs: number): number {
  const { commits, aborts } = recent(admitted, nowMs);
  const abortsPerCommit = (aborts + 1) / (commits + 6);
  return Math.max(1, Math.floor((SERIAL_ABORTS_PER_COMMIT / abortsPerCommit) ** 2));
}

export function has(
  { until }: { readonly until: Expiries },
  evidence: Evidence,
  nowMs: number,
): boolean {
  return (until[evidence] ?? 0) > nowMs;
}

export function withOutcome(outcomes: Outcomes, isAborted: boolean, nowMs: number): Outcomes {
  const { commits, aborts } = recent(outcomes, nowMs);
  const weight = 1 - 1 / AVERAGED_RUNS;
  return {
    commits: weight * commits + (isAborted ? 0 : 1),
    aborts: weight * aborts + (isAborted ? 1 : 0),
    lastEndMs: nowMs,
  };
}

function recent(outcomes: Outcomes, nowMs: number): Outcomes {
  return nowMs - outcomes.lastEndMs < OUTCOMES_LAST_MS ? outcomes : NO_OUTCOMES;
}
