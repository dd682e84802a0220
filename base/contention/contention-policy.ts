/**
 * The concurrency modes of a table, and the rule that chooses one if the user has not (ADR 0039). This file has no state
 * and reads no clock. Only the numbers of waits and aborts depend on it, and serializability does not.
 */

/**
 * - `optimistic`: writers do not wait for their locks (TXN-34).
 * - `locking`: writers wait for their locks.
 * - `reserving`: all reads of blocks also take reservations (TXN-22). Only a user chooses this mode.
 * - `serial`: blocks take turns (turns.ts). Only a user chooses this mode.
 */
export const MODES = ['optimistic', 'locking', 'reserving', 'serial'] as const;
export type Mode = (typeof MODES)[number];

const HOUR_MS = 3_600_000;
/** How long updates stay deferred. Deferral removes the waits that would show whether it is still needed. */
export const DEFERRED_MS = 120_000;
/** How long a state lasts after the transactions that keep reporting it have stopped. */
const ONGOING_MS = 10_000;

/** What nodes tell each other, and for how long it counts. The names are sent. */
export const LASTS_MS = {
  /** A writer of the table found its row locked or changed. It counts for `QUIET_COMMITS`, whatever the time. */
  collision: HOUR_MS,
  /** Writers of the table have committed without that. */
  free: HOUR_MS,
  /** Several writers are open at once. */
  overlap: ONGOING_MS,
  /** A client has locked explicitly. */
  outsider: HOUR_MS,
} as const;
export type Evidence = keyof typeof LASTS_MS;

/** For each kind of evidence, the Unix time in milliseconds at which it expires. */
export type Expiries = Partial<Record<Evidence, number>>;

export interface TableRecord {
  readonly until: Expiries;
  /** The mode that the user has set. */
  setting: Mode | undefined;
  /** The writers that have committed on this node since the last collision, or since writers began to overlap. */
  freeCommits: number;
  /** How many more writers must commit on this node without a collision, until the last one is forgotten. */
  collisionCommits: number;
}

export interface ExplainedMode {
  readonly mode: Mode;
  readonly reason: string;
}

const AUTOMATIC = {
  explicit: { mode: 'locking', reason: 'a client locked explicitly in the last hour' },
  collision: { mode: 'locking', reason: 'recent writers collided' },
  unproven: { mode: 'locking', reason: 'too few recent writers to judge' },
  free: { mode: 'optimistic', reason: 'recent writers did not collide' },
} as const;

/** The commits without a collision that make a table optimistic, if its writers run one at a time or overlap. */
export const FREE_COMMITS = 2;
const FREE_OVERLAPS = 50;
/** The commits after which a node forgets a collision. */
export const QUIET_COMMITS = 256;

export function automaticMode(table: TableRecord | undefined, nowMs: number): ExplainedMode {
  if (table === undefined) return AUTOMATIC.unproven;
  return has(table, 'outsider', nowMs) ? AUTOMATIC.explicit : modeByCollisions(table, nowMs);
}

/** The mode for a statement that is retried if its lock is refused. It waits then, as explicit lockers expect. */
export function modeByCollisions(table: TableRecord, nowMs: number): ExplainedMode {
  if (table.collisionCommits > 0) return AUTOMATIC.collision;
  const isProven = table.freeCommits >= FREE_OVERLAPS || !has(table, 'overlap', nowMs);
  return isProven && has(table, 'free', nowMs) ? AUTOMATIC.free : AUTOMATIC.unproven;
}

export function has({ until }: TableRecord, evidence: Evidence, nowMs: number): boolean {
  return (until[evidence] ?? 0) > nowMs;
}
