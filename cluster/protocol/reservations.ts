/** What gateways and leaders must agree on about reservations (TXN-22, TXN-43). */
import type { Key, Span } from '../../base/span.ts';
import type { TxnId } from '../../base/ids.ts';
import type { ReservationMode } from '../../base/kv/reservations.ts';
import {
  BOOL,
  BYTES,
  KEYS,
  SPAN,
  TEXT,
  TXN_ID,
  UINT,
  choice,
  list,
  optional,
  record,
  retired,
} from './fields.ts';

/** A waiter allows a holder this much idle time, even if its own `reservation_timeout` is shorter. */
export const IDLE_MIN_MS = 1000;

/** A holder reports its idle time. Silence may be a stall of its node, and is tolerated this long. */
export const SILENCE_MS = 5000;

/** Follows a table's prefix in the key of a turn for hot spans (TXN-44). It has the form of an index id that no index has. */
export const TURN_INFIX = '\x00\x02';

export function isTurnKey(key: Key): boolean {
  return key.startsWith(TURN_INFIX, 2 + key.charCodeAt(1));
}

/** Returns the part of `span` that a batch of a scan covers, which extends to the resume key. */
export function coveredPart(span: Span, resume: Key | undefined, isReverse: boolean): Span {
  if (resume === undefined) return span;
  return isReverse ? { start: resume, end: span.end } : { start: span.start, end: resume };
}

/**
 * Rows of one range to reserve. With the mode `write`, a refused commit waits for the reservations of these
 * rows, and keeps later ones behind it.
 */
export interface RowClaim {
  readonly mode: ReservationMode | 'write';
  readonly span: Span;
  /** The claimed keys within `span`, or none for the whole span. */
  readonly keys: readonly Key[];
  readonly filter: ReservedFilter | undefined;
}

/** The next batch of a scan under a LIMIT. Its claim ends where that batch does. */
export interface ScanReach {
  readonly rows: number;
  readonly isReverse: boolean;
}

/** A granted claim, as one leader passes it to the next. */
export interface HeldClaim {
  readonly txnId: TxnId;
  readonly wanted: RowClaim;
  readonly rank?: undefined;
  /** How long the holder may be idle while other transactions wait. */
  readonly timeoutMs: number;
}

interface ReservedFilter {
  readonly id: string;
  readonly bytes: Uint8Array;
  readonly isRestricted: boolean;
}

const RESERVED_FILTER = optional(
  record<ReservedFilter>({ id: TEXT, bytes: BYTES, isRestricted: BOOL }),
);
/** Raft log entries of release 7 have any of these values. */
export const CLAIM_RANK = retired(choice('preparing', 'second', 'third'), 'second');
export const SCAN_REACH = record<ScanReach>({ rows: UINT, isReverse: BOOL });
export const ROW_CLAIM = record<RowClaim>({
  mode: choice('shared', 'exclusive', 'write'),
  span: SPAN,
  keys: KEYS,
  filter: RESERVED_FILTER,
});
/** This encoding is stored in Raft log entries. */
export const HELD_CLAIMS = list(
  record<HeldClaim>({ txnId: TXN_ID, wanted: ROW_CLAIM, rank: CLAIM_RANK, timeoutMs: UINT }),
);

/** The ways to end a wait in a cycle, from the least harmful to the most (cycle-rule.ts). */
export const HARMS = [
  /** The waiter only leaves its place in the queue. */
  'overtakes',
  /** A reader gets its reservation beside the holder's. One of them aborts only if both go on to write. */
  'older reads',
  'younger reads',
  /** The holder loses its reservation. */
  'older writes',
  /** The waiter gets its row lock, and the reservation still stops its commit. */
  'younger locks',
  /** In the mode `serial`, the waiter may then invalidate the holder's reads. */
  'skips its turn',
  /** The waiter aborts. */
  'younger commits',
] as const;
