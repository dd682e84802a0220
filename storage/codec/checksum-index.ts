/**
 * Computes the CRC-32 of many overlapping slices of one buffer, in about the time of one pass over the buffer. Log
 * recovery uses this to search for records at every offset of a segment, where checksumming each candidate directly
 * could take hours.
 *
 * Most segments have few candidates, so slices are checksummed directly until their total length exceeds the buffer's.
 * After that, an index of prefix checksums is built, and a slice costs O(log length). This works because CRCs are
 * linear: the CRC of a slice follows from the CRCs of two prefixes, as in zlib's `crc32_combine`.
 */
import { lazy } from '../../base/lazy.ts';
import { POLYNOMIAL, crc32 } from '../../base/checksum.ts';
import { threshold } from '../../base/thresholds.ts';

const STEP = threshold('checksum-index.STEP', 256, 8);
/** Entry `i` is x^(2^i) modulo the CRC polynomial. Bits are reflected, so the most significant bit stands for x^0. */
const powersOfX = lazy(makePowers);

function makePowers(): Uint32Array {
  const powers = new Uint32Array(64);
  let power = 1 << 30;
  for (let i = 0; i < powers.length; i++) {
    powers[i] = power;
    power = multiply(power, power);
  }
  return powers;
}

/** Multiplies two polynomials over GF(2), modulo the CRC polynomial. */
function multiply(a: number, b: number): number {
  let product = 0;
  let factor = b;
  for (let bit = 31; bit >= 0; bit--) {
    if ((a >>> bit) & 1) product ^= factor;
    factor = factor & 1 ? (factor >>> 1) ^ POLYNOMIAL : factor >>> 1;
  }
  return product;
}

/** Returns the value of the CRC register after `byteCount` more zero bytes. */
function advance(crc: number, byteCount: number): number {
  let result = crc;
  let rest = byteCount;
  for (let i = 3; rest > 0; i++) {
    if (rest & 1) result = multiply(powersOfX()[i] ?? 0, result);
    rest = Math.floor(rest / 2);
  }
  return result;
}

export class ChecksumIndex {
  readonly #bytes: Uint8Array;
  /**
   * Entry `i` is the CRC of the first `i * STEP` bytes. The array is built only once direct checksumming has become too
   * expensive.
   */
  #prefixes: Uint32Array | undefined;
  #summedBytes = 0;

  /**
   * The buffer is treated as if it were followed by infinitely many zeros. The caller must not modify it afterwards.
   */
  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Returns the same value as `crc32(bytes, start, end, seed)`. */
  of(start: number, end: number, seed = 0): number {
    const zeros = end - Math.max(start, this.#bytes.length);
    if (zeros <= 0) return this.#within(start, end, seed);
    const before = start < this.#bytes.length ? this.#within(start, end - zeros, seed) : seed;
    return ~advance(~before >>> 0, zeros) >>> 0;
  }

  #within(start: number, end: number, seed: number): number {
    if (this.#prefixes === undefined) {
      this.#summedBytes += end - start;
      if (this.#summedBytes <= this.#bytes.length) return crc32(this.#bytes, start, end, seed);
      this.#prefixes = prefixesOf(this.#bytes);
    }
    return (this.#prefix(end) ^ advance(this.#prefix(start) ^ seed, end - start)) >>> 0;
  }

  #prefix(end: number): number {
    const i = Math.floor(end / STEP.value);
    return crc32(this.#bytes, i * STEP.value, end, this.#prefixes?.[i] ?? 0);
  }
}

function prefixesOf(bytes: Uint8Array): Uint32Array {
  const prefixes = new Uint32Array(Math.floor(bytes.length / STEP.value) + 1);
  let crc = 0;
  for (let i = 1; i < prefixes.length; i++) {
    crc = crc32(bytes, (i - 1) * STEP.value, i * STEP.value, crc);
    prefixes[i] = crc;
  }
  return prefixes;
}
