/**
 * The concurrency modes of a table, and the rule that chooses one if the user has not (ADR 0039). This file has no state
 * and reads no clock. Only the numbers of waits and aborts depend on it, and serializability does not.
 */
import { isBroken } from '../sim-hooks/mutant.ts';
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
/** How long updates stay deferred. Deferral removes the waits that would show whether it is still needed. */
export const DEFERRED_MS = 120_000;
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
  /** A site's read was followed by a write, or conflicted. The expiry only removes statements that are out of use. */
  write: 7 * 24 * HOUR_MS,
  /**
   * A client has locked explicitly, or a crowded table has a writer outside its queue. A site that this writer has
   * invalidated reserves its own rows.
   */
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
  contention: { mode: 'reserving', reason: 'a read conflicted or waited in the last hour' },
  collision: { mode: 'locking', reason: 'writers collided or locked explicitly in the last hour' },
  unproven: { mode: 'locking', reason: 'too few recent writers to judge' },
  free: { mode: 'optimistic', reason: 'recent writers did not collide' },
} as const;

/** The commits without a collision that make a table optimistic, if its writers run one at a time or overlap. */
export const FREE_COMMITS = 2;
const FREE_OVERLAPS = 50;
/** The share of executions that must write for a site to reserve, and that for a known site of a reserving table. */
export const USUAL_SHARE = 0.5;
const RARE_SHARE = 0.02;

export function automaticMode(table: TableRecord | undefined, nowMs: number): ExplainedMode {
  if (table === undefined) return AUTOMATIC.unproven;
  if (has(table, 'contention', nowMs)) return AUTOMATIC.contention;
  if (has(table, 'collision', nowMs)) return AUTOMATIC.collision;
  const isProven = table.freeCommits >= FREE_OVERLAPS || !has(table, 'overlap', nowMs);
  return isProven && has(table, 'free', nowMs) ? AUTOMATIC.free : AUTOMATIC.unproven;
}

/** TXN-47: what the nodes have learned adds no wait to a table whose mode the user has set. */
export function isAutomatic(table: TableRecord | undefined): boolean {
  return table?.setting === undefined || isBroken('TXN-47');
}

/** `site` is the record of the read that asks, if it has one. `isLocking` says that the read takes row locks anyway. */
export function reservationOf(
  table: TableRecord,
  site: SiteRecord | undefined,
  isLocking: boolean,
  nowMs: number,
): ReservationMode | undefined {
  if (!isAutomatic(table)) return table.setting === 'reserving' ? 'exclusive' : undefined;
  const { written = 0, writing = 1 } = site ?? {};
  const isReserving = has(table, 'contention', nowMs);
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
