/** CRC-32, the checksum of the Raft log and of stored values. */
import zlib from 'node:zlib';
import { threshold } from './thresholds.ts';

export const POLYNOMIAL = 0xedb88320;
/** From this length on, zlib's CRC is faster despite the cost of a subarray and a native call. */
const LONG_BYTES = threshold('checksum.LONG_BYTES', 256, 8);

/** The entries are signed, so that V8 computes with small integers. */
type Tables4 = [Int32Array, Int32Array, Int32Array, Int32Array];

/**
 * Builds the lookup tables for slicing-by-N. Table `t` gives the contribution of a byte that is followed by `t` more
 * bytes.
 */
function makeTables(count: number): Int32Array[] {
  const first = new Int32Array(256);
  for (let i = 0; i < 256; i++) {
    let crc = i;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    first[i] = crc;
  }
  const tables = [first];
  for (let last = first; tables.length < count;) {
    last = last.map((crc) => (crc >>> 8) ^ (first[crc & 255] ?? 0));
    tables.push(last);
  }
  return tables;
}

const [T0, T1, T2, T3] = makeTables(4) as Tables4;

/**
 * Returns the CRC-32 of `bytes[start, end)`. `seed` continues an earlier checksum, or binds this one to other data such
 * as a key.
 */
export function crc32(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  if (end - start >= LONG_BYTES.value) return zlib.crc32(bytes.subarray(start, end), seed >>> 0);
  let crc = ~seed;
  let i = start;
  const wordsEnd = end - 3;
  while (i < wordsEnd) {
    crc ^=
      (bytes[i] ?? 0) |
      ((bytes[i + 1] ?? 0) << 8) |
      ((bytes[i + 2] ?? 0) << 16) |
      ((bytes[i + 3] ?? 0) << 24);
    crc =
      (T3[crc & 255] ?? 0) ^
      (T2[(crc >>> 8) & 255] ?? 0) ^
      (T1[(crc >>> 16) & 255] ?? 0) ^
      (T0[crc >>> 24] ?? 0);
    i += 4;
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ (T0[(crc ^ (bytes[i] ?? 0)) & 255] ?? 0);
  return ~crc >>> 0;
}

/** Returns the CRC-32 of a binary string. */
export function crc32Text(text: string, seed = 0): number {
  let crc = ~seed;
  for (let i = 0; i < text.length; i++) {
    crc = (crc >>> 8) ^ (T0[(crc ^ text.charCodeAt(i)) & 255] ?? 0);
  }
  return ~crc >>> 0;
}
