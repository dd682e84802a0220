/**
 * Builds 64-bit integers in a typed array. V8 compiles the array accesses inline, whereas `BigInt` calls into its
 * runtime and takes twice as long.
 */
const WHOLE = new BigInt64Array([1n]);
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
