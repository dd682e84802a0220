/**
 * Log sequence numbers (LSNs) and transaction ids, as consumers of logical replication expect them. Quorate has no
 * single log, so both derive from commit timestamps. An LSN is `timestamp * 1024 + offset`. It means the same in all
 * slots and at all nodes, and stays below 2^63, as Java clients need.
 */
import {
  EPOCH_UNIX_MS,
  POSTGRES_EPOCH_UNIX_MS,
  TICKS_PER_MS,
  type Timestamp,
} from '../../../base/timestamp.ts';

/** The positions within one timestamp. The gaps absorb clients that acknowledge `lsn + 1`. */
export const LSN_OFFSET = {
  /** A non-transactional message, if more follows at its timestamp. Otherwise the message is at `end`. */
  beforeBegin: 0,
  begin: 1,
  /** The commit record. A position above it confirms the transaction. */
  commit: 1010,
  /** The end of the transaction, and the position of a resolved timestamp or a snapshot. */
  end: 1016,
} as const;

const OFFSETS = 1024;
/** The offset of a transaction's 1,000th change, which is the last one with an offset of its own. */
const LAST_OWN_OFFSET = 1001;
/** A transaction can delete a key and then give it to another row, so each kind of change has its own shared offset. */
const SHARED_OFFSETS = {
  message: 1002,
  truncate: 1002,
  transient: 1002,
  delete: 1002,
  update: 1004,
  insert: 1006,
} as const;
/** After the insert of a transient row, later kinds move up, so that its key's last delete has a higher offset. */
const TRANSIENT_SHIFT = 2;

export type ChangeKind = keyof typeof SHARED_OFFSETS;

/** The number of timestamps whose LSNs share their upper 32 bits. */
const TICKS_PER_HALF = 2 ** 32 / OFFSETS;
/** PostgreSQL reserves the lower transaction ids. */
const FIRST_XID = 3;

/** Without an offset, returns the position that confirms all commits at or below `ts`, and no others. */
export function lsnOf(ts: Timestamp, offset: number = LSN_OFFSET.end): bigint {
  return BigInt(ts) * BigInt(OFFSETS) + BigInt(offset);
}

/** Returns the highest timestamp whose commit record lies below `lsn`. A stream from `lsn` begins after it. */
export function confirmedBy(lsn: bigint): Timestamp {
  const above = lsn - BigInt(LSN_OFFSET.commit + 1);
  return (above < 0n ? 0 : Number(above / BigInt(OFFSETS))) as Timestamp;
}

/** The upper and lower 32 bits of `lsnOf`, for writing an LSN without allocating a bigint. */
export function lsnHigh(ts: Timestamp): number {
  return Math.floor(ts / TICKS_PER_HALF);
}

export function lsnLow(ts: Timestamp, offset: number): number {
  return (ts % TICKS_PER_HALF) * OFFSETS + offset;
}

/**
 * Returns the offset of the change that follows the one at `previous`. Offsets never fall. After the first 1,000
 * changes, the remaining ones of each kind share an offset.
 *
 * `resumedAt` is the offset within this transaction at which the consumer has started the stream. A consumer such as
 * Debezium skips all changes with that LSN, although it may have processed only some. So that LSN is not shared again.
 */
export function nextOffset(
  previous: number,
  kind: ChangeKind,
  resumedAt: number | undefined,
  followsTransient: boolean,
): number {
  if (previous < LAST_OWN_OFFSET) return previous + 1;
  const isShifted = followsTransient && kind !== 'transient';
  const shared = SHARED_OFFSETS[kind] + (isShifted ? TRANSIENT_SHIFT : 0);
  return Math.max(previous, shared === resumedAt ? shared + 1 : shared);
}

/** Returns the offset of `lsn`, or undefined if it belongs to another timestamp. */
export function offsetWithin(ts: Timestamp, lsn: bigint): number | undefined {
  const offset = lsn - lsnOf(ts, 0);
  return offset >= 0n && offset < OFFSETS ? Number(offset) : undefined;
}

/** Returns the low 32 bits of the commit's millisecond. Transactions of one millisecond therefore share their id. */
export function xidOf(ts: Timestamp): number {
  return Math.max(FIRST_XID, Math.floor(ts / TICKS_PER_MS) % 2 ** 32);
}

/** Returns the commit time as PostgreSQL stores it: in microseconds since 2000-01-01 UTC. */
export function commitMicros(ts: Timestamp): number {
  return (Math.floor(ts / TICKS_PER_MS) + EPOCH_UNIX_MS - POSTGRES_EPOCH_UNIX_MS) * 1000;
}

/** Formats an LSN as `pg_lsn` does, for example `16/B374D848`. */
export function formatLsn(lsn: bigint): string {
  return `${(lsn >> 32n).toString(16)}/${BigInt.asUintN(32, lsn).toString(16)}`.toUpperCase();
}

/** Returns undefined if the text is not an LSN. */
export function parseLsn(text: string): bigint | undefined {
  const [, high, low = ''] = /^([0-9a-f]{1,8})\/([0-9a-f]{1,8})$/i.exec(text) ?? [];
  return high === undefined ? undefined : BigInt(`0x${high}${low.padStart(8, '0')}`);
}
