/** CRC-32C, the checksum in LevelDB's files. */
import zlib from 'node:zlib';

// @types/node lacks this function.
declare module 'node:zlib' {
  function crc32c(data: Uint8Array): number;
}

/** Returns the CRC-32C of `bytes[start, end)`. */
export function crc32c(bytes: Uint8Array, start: number, end: number): number {
  return zlib.crc32c(bytes.subarray(start, end));
}

/**
 * Decodes a checksum stored by LevelDB. LevelDB masks its CRCs because the CRC of data that contains its own CRC is
 * weak.
 */
export function unmaskCrc(stored: number): number {
  const rotated = (stored - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}
