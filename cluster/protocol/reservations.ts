/** What gateways and leaders must agree on about reservations (TXN-22, TXN-43). */
import { type Key, type Span, keyAfter } from '../../base/span.ts';
import { tableIdOf, tablePrefix } from '../../base/kv/keyspace.ts';
import type { TxnId } from '../../base/ids.ts';
import type { ReservationMode } from '../../base/kv/read-advisor.ts';
import type { Rerun } from '../../base/kv/reruns.ts';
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
} from './fields.ts';

/** A read waits for this many times `reservation_timeout` behind one holder that makes progress. */
const WAIT_FACTOR = 10;
/** The limit on a read's whole wait, in a queue that keeps advancing. */
export const WAIT_MAX_MS = 60_000;

/** A waiter allows the holder of a firm claim this much idle time, even if its own `reservation_timeout` is shorter. */
export const FIRM_IDLE_MS = 1000;

/** The holder of a firm claim reports its idle time. Silence may be a stall of its node, and is tolerated this long. */
export const FIRM_SILENCE_MS = 5000;

export function readWaitMaxMs(timeoutMs: number): number {
  return Math.min(WAIT_FACTOR * timeoutMs, WAIT_MAX_MS);
}

/** The common key of hot rows (TXN-44) has no row, and lies before all indexes of its table. */
export function commonKeyOf(queueId: number): Key {
  return keyAfter(tablePrefix(queueId));
}

export function isCommonKey(key: Key): boolean {
  const tableId = tableIdOf(key);
  return tableId !== undefined && key === commonKeyOf(tableId);
}

/** Returns the part of `span` that a batch of a scan covers, which extends to the resume key. */
export function coveredPart(span: Span, resume: Key | undefined, isReverse: boolean): Span {
  if (resume === undefined) return span;
  return isReverse ? { start: resume, end: span.end } : { start: span.start, end: resume };
}

/**
 * Rows of one range to reserve firmly (TXN-43). With the mode `write`, a refused commit waits for the firm reservations of
 * these rows, and keeps later ones behind it.
 */
export interface FirmClaim {
  readonly mode: ReservationMode | 'write';
  readonly span: Span;
  /** The claimed keys within `span`, or none for the whole span. */
  readonly keys: readonly Key[];
  readonly filter: ReservedFilter | undefined;
}

/** A rerun is `preparing` while it reserves the reads of its failed runs. It can then let any writer finish first. */
export type ClaimRank = 'preparing' | Rerun;

/** A granted claim, as one leader passes it to the next. */
export interface HeldClaim {
  readonly txnId: TxnId;
  readonly wanted: FirmClaim;
  readonly rank: ClaimRank;
  /** How long the holder may be idle while other transactions wait. */
  readonly timeoutMs: number;
}

interface ReservedFilter {
  readonly id: string;
  readonly bytes: Uint8Array;
  readonly isRestricted: boolean;
}

export const RESERVED_FILTER = optional(
  record<ReservedFilter>({ id: TEXT, bytes: BYTES, isRestricted: BOOL }),
);
export const CLAIM_RANK = choice<ClaimRank>('preparing', 'second', 'third');
export const FIRM_CLAIM = record<FirmClaim>({
  mode: choice('shared', 'exclusive', 'write'),
  span: SPAN,
  keys: KEYS,
  filter: RESERVED_FILTER,
});
/** This encoding is stored in Raft log entries. */
export const HELD_CLAIMS = list(
  record<HeldClaim>({ txnId: TXN_ID, wanted: FIRM_CLAIM, rank: CLAIM_RANK, timeoutMs: UINT }),
);

/** The ways to end a wait, from the least harmful to the most. */
export const HARMS = [
  /** The waiter only leaves its place in the queue. */
  'overtakes',
  /** The holder has read nothing yet, and lets the waiter finish first. */
  'precedes a rerun',
  /** The waiter has read nothing yet. */
  'starts a rerun',
  /** A reader of rows can still be serialized before the holder. */
  'reads rows',
  /** Two readers of one span usually both add to it, and one of them then aborts. */
  'reads a span',
  /** A writer invalidates the holder's read, but that holder is known to run again. */
  'invalidates a rerun',
  'invalidates',
  /** The holder is in its third run. */
  'aborts',
] as const;
