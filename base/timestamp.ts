/**
 * Timestamps of the hybrid logical clock (HLC). A timestamp is one safe integer: `(ms since 2025-01-01 UTC) * 4096 +
 * logical counter`. The 41 bits of milliseconds last for 69 years. Timestamps compare with `<`, and the logical counter
 * may overflow into the milliseconds.
 */
declare const brand: unique symbol;

export type Timestamp = number & { readonly [brand]: 'Timestamp' };

/** 2025-01-01T00:00:00Z in Unix milliseconds. */
export const EPOCH_UNIX_MS = 1735689600000;
/** 2000-01-01T00:00:00Z, from which PostgreSQL counts time, in Unix milliseconds. */
export const POSTGRES_EPOCH_UNIX_MS = 946_684_800_000;
export const TICKS_PER_MS = 4096;
export const TS_ZERO = 0 as Timestamp;
/** Greater than every real timestamp. This is the highest 53-bit integer. */
export const TS_MAX = Number.MAX_SAFE_INTEGER as Timestamp;

/** Restarts and leader changes put the cluster's clock ahead by less than this. */
export const CLOCK_GAP_MAX_MS = 10_000;

/** Returns the first timestamp of a wall-clock millisecond. A time before the epoch maps to zero. */
export function timestampOfUnixMs(unixMs: number): Timestamp {
  return (Math.max(0, Math.floor(unixMs) - EPOCH_UNIX_MS) * TICKS_PER_MS) as Timestamp;
}

/** Returns a timestamp in Unix milliseconds. The logical counter becomes the fraction. */
export function unixMsOf(ts: Timestamp): number {
  return EPOCH_UNIX_MS + ts / TICKS_PER_MS;
}

export function addMs(ts: Timestamp, ms: number): Timestamp {
  return (ts + ms * TICKS_PER_MS) as Timestamp;
}

export function justBefore(ts: Timestamp): Timestamp {
  return (ts - 1) as Timestamp;
}

export function minTimestamp(a: Timestamp, b: Timestamp): Timestamp {
  return a <= b ? a : b;
}

export function maxTimestamp(a: Timestamp, b: Timestamp): Timestamp {
  return a > b ? a : b;
}
