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
} from '../../src/base/timestamp.ts';

/** The positions within one timestamp. The gaps absorb clients that acknowledge `lsn + 1`. */
export const LSN_OFFSET = {
  begin: 1,
  firstRow: 2,
  /** The commit record. A position above it confirms the transaction. */
  commit: 1010,
  /** The end of the transaction, and the position of a resolved timestamp or a snapshot. */
  end: 1016,
} as const;

const OFFSETS = 1024;
const ROW_OFFSETS = 1000;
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
 * Returns the offset of a transaction's row number `index`. Offsets wrap instead of stopping at the last one. A consumer
 * that resumes after the first match of its last LSN then repeats rows, and never skips any.
 */
export function rowOffset(index: number): number {
  return LSN_OFFSET.firstRow + (index % ROW_OFFSETS);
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
