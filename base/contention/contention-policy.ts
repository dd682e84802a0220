/**
 * The concurrency modes of a table, and the rule that chooses one if the user has not (ADR 0039). This file has no state
 * and reads no clock. Only the numbers of waits and aborts depend on it, and serializability does not.
 */
import type { ReservationMode } from '../kv/read-advisor.ts';

/**
 * - `optimistic`: writers do not wait for their locks (TXN-34).
 * - `locking`: writers wait for their locks.
 * - `reserving`: the reads of writing blocks also take reservations (TXN-22).
 * - `serial`: blocks take turns (turns.ts). Only a user chooses this mode.
 */
export const MODES = ['optimistic', 'locking', 'reserving', 'serial'] as const;
export type Mode = (typeof MODES)[number];

const HOUR_MS = 3_600_000;
/** How long a remedy lasts that hides whether it is still needed: deferral, suspension or a whole-table reservation. */
export const REMEDY_MS = 120_000;
/** How long a state lasts after the transactions that keep reporting it have stopped. */
const ONGOING_MS = 10_000;

/** What nodes tell each other, and for how long it counts. The names are sent and stored. */
export const LASTS_MS = {
  /** A read of the table conflicted or waited. */
  contention: HOUR_MS,
  /** A writer of the table found its row locked or changed, or a client locked explicitly. */
  collision: HOUR_MS,
  /** Writers of the table have committed without either. */
  free: HOUR_MS,
  /** Several writers are open at once. */
  overlap: ONGOING_MS,
  /** The table's reservations do not help. A node that stopped reserving alone would lose every conflict. */
  suspension: ONGOING_MS,
  /** A site's read was followed by a write, or conflicted. The expiry only removes statements that are out of use. */
  write: 7 * 24 * HOUR_MS,
  /** A site's transactions reserve rows in opposite orders. */
  order: REMEDY_MS,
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
}

/** A *read site* is a statement in its context (statement-advisor.ts), together with a table that it reads. */
export interface SiteRecord {
  readonly until: Expiries;
  /** The share of executions whose transaction wrote to what was read, and of those that wrote anything. */
  written: number;
  writing: number;
}

export interface ExplainedMode {
  readonly mode: Mode;
  readonly reason: string;
}

const AUTOMATIC = {
  suspension: { mode: 'locking', reason: 'reservations did not prevent conflicts' },
  contention: { mode: 'reserving', reason: 'a read conflicted or waited in the last hour' },
  collision: { mode: 'locking', reason: 'writers collided or locked explicitly in the last hour' },
  unproven: { mode: 'locking', reason: 'too few recent writers to judge' },
  free: { mode: 'optimistic', reason: 'recent writers did not collide' },
} as const;

/** The commits without a collision that make a table optimistic, if its writers run one at a time or overlap. */
export const FREE_COMMITS = 2;
const FREE_OVERLAPS = 50;
/** The share of executions that must write for a site to reserve, and that for a known site of a reserving table. */
const USUAL_SHARE = 0.5;
const RARE_SHARE = 0.02;

export function automaticMode(table: TableRecord | undefined, nowMs: number): ExplainedMode {
  if (table === undefined) return AUTOMATIC.unproven;
  if (has(table, 'suspension', nowMs)) return AUTOMATIC.suspension;
  if (has(table, 'contention', nowMs)) return AUTOMATIC.contention;
  if (has(table, 'collision', nowMs)) return AUTOMATIC.collision;
  const isProven = table.freeCommits >= FREE_OVERLAPS || !has(table, 'overlap', nowMs);
  return isProven && has(table, 'free', nowMs) ? AUTOMATIC.free : AUTOMATIC.unproven;
}

export function mayReserve(table: TableRecord, nowMs: number): boolean {
  return table.setting === undefined
    ? !has(table, 'suspension', nowMs)
    : table.setting !== 'serial';
}

/** `table` stands for an exclusive reservation of the whole table. */
export type ReadReservation = ReservationMode | 'table' | undefined;

/** `site` is the record of the read that asks, if it has one. `isLocking` says that the read takes row locks anyway. */
export function reservationOf(
  table: TableRecord,
  site: SiteRecord | undefined,
  isLocking: boolean,
  nowMs: number,
): ReadReservation {
  if (!mayReserve(table, nowMs)) return undefined;
  const { written = 0, writing = 1 } = site ?? {};
  if (site !== undefined && has(site, 'order', nowMs) && writing >= USUAL_SHARE) return 'table';
  if (table.setting === 'reserving') return 'exclusive';
  const isReserving = table.setting === undefined && has(table, 'contention', nowMs);
  const isKnown = site !== undefined && has(site, 'write', nowMs);
  const share = isReserving && isKnown ? RARE_SHARE : USUAL_SHARE;
  if (isKnown && written >= share) return 'exclusive';
  // Unknown sites reserve too. Otherwise each of an ORM's many statements would have to fail once.
  return isReserving && writing >= share && (isKnown || !isLocking) ? 'shared' : undefined;
}

export function has(
  { until }: { readonly until: Expiries },
  evidence: Evidence,
  nowMs: number,
): boolean {
  return (until[evidence] ?? 0) > nowMs;
}

/** How about the last `AVERAGED_RUNS` transactions of some kind have ended. Older ones have less weight. */
export interface Outcomes {
  readonly commits: number;
  readonly aborts: number;
  readonly lastEndMs: number;
}

export const AVERAGED_RUNS = 64;
export const NO_OUTCOMES: Outcomes = { commits: 0, aborts: 0, lastEndMs: 0 };
/** Reservations are failing if this share of transactions aborts in spite of them, and more than two have. */
const FAILING_SHARE = 0.15;
const FAILING_ABORTS = 2;
/** Failing reservations are still kept if the aborts per commit are this many times as high without them. */
const BENEFIT_MIN = 4;
/** The aborts per commit at which admission control lets in only one transaction at a time. */
const SERIAL_ABORTS_PER_COMMIT = 0.5;

/** Transactions that read some hot rows and then write others at random wait for reservations, and still abort. */
export function needsSuspension(reserved: Outcomes, suspended: Outcomes, nowMs: number): boolean {
  const { commits, aborts } = recent(reserved, nowMs);
  const without = recent(suspended, nowMs);
  const isFailing = aborts > FAILING_ABORTS && aborts >= FAILING_SHARE * (commits + aborts);
  return isFailing && without.aborts * commits <= BENEFIT_MIN * aborts * without.commits;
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
  return nowMs - outcomes.lastEndMs < REMEDY_MS ? outcomes : NO_OUTCOMES;
}
