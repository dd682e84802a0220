/**
 * Builds 64-bit integers in a typed array. V8 compiles the array accesses inline, whereas `BigInt` calls into its
 * runtime and takes twice as long.
 */
const WHOLE = new BigInt64Array([1n]);
const UNSIGNED = new BigUint64Array(WHOLE.buffer);
const HALVES = new Int32Array(WHOLE.buffer);
/** The positions of the halves depend on the machine's byte order. */
const LOW = HALVES.indexOf(1);
const HIGH = 1 - LOW;

/** Returns the signed integer with these upper and lower 32 bits. */
export function int64Of(high: number, low: number): bigint {
  HALVES[HIGH] = high;
  HALVES[LOW] = low;
  return WHOLE[0] as bigint;
}

/** Returns the unsigned big-endian integer in `bytes[start, end)`, which are at most eight bytes. */
export function uint64At(bytes: Uint8Array, start: number, end: number): bigint {
  let high = 0;
  let low = 0;
  for (let at = start; at < end; at++) {
    high = (high << 8) | (low >>> 24);
    low = (low << 8) | (bytes[at] ?? 0);
  }
  HALVES[HIGH] = high;
  HALVES[LOW] = low;
  return UNSIGNED[0] as bigint;
}
