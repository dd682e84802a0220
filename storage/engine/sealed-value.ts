/**
 * Stores each value with a checksum of its key and contents, so that a read can verify both (ENGINE-5).
 *
 *   0xff 0x00, CRC-32 (4 bytes), the value
 */
import { crc32, crc32Text } from '../../base/checksum.ts';

const MARK = 0xff00;
const HEADER_BYTES = 6;
/**
 * Maximum number of bytes to checksum while searching for a flipped bit in a key. This takes a fraction of a second.
 */
const SEARCH_BYTES_MAX = 128 << 20;

export function sealedLength(value: Uint8Array): number {
  return HEADER_BYTES + value.length;
}

/** `out` must have the value's `sealedLength`. */
export function sealValue(
  key: string,
  value: Uint8Array,
  out: Buffer = Buffer.allocUnsafe(sealedLength(value)),
): Buffer {
  out.writeUInt16BE(MARK, 0);
  out.writeUInt32BE(crc32(value, 0, value.length, crc32Text(key)), 2);
  out.set(value, HEADER_BYTES);
  return out;
}

/** Returns a stored value whose checksum is deliberately wrong. */
export function poisonedValue(key: string): Buffer {
  const out = sealValue(key, Buffer.alloc(0));
  out.writeInt32BE(~out.readInt32BE(2), 2);
  return out;
}

/** Verifies a stored value and returns a view of its contents, or undefined if it is damaged. */
export function openValue(key: string, stored: Buffer): Buffer | undefined {
  return hasChecksumOf(key, stored) && hasMark(stored) ? withoutHeader(stored) : undefined;
}

/** Returns whether the marker or the checksum shows that the value was sealed, even if it is damaged now. */
export function hasSealTraces(key: string, stored: Buffer): boolean {
  return hasMark(stored) || hasChecksumOf(key, stored);
}

function hasMark(stored: Buffer): boolean {
  return stored.length >= 2 && stored.readUInt16BE(0) === MARK;
}

function hasChecksumOf(key: string, stored: Buffer): boolean {
  if (stored.length < HEADER_BYTES) return false;
  return crc32(stored, HEADER_BYTES, stored.length, crc32Text(key)) === stored.readUInt32BE(2);
}

/**
 * Returns whether a damaged entry would verify under a key that differs in one bit. In that case the key is what is
 * corrupt, and the entry is missing under its real key. Also returns true if the search would be too expensive.
 */
export function mayHaveCorruptKey(key: string, stored: Buffer): boolean {
  const bits = key.length * 8;
  if (bits * (key.length + stored.length) > SEARCH_BYTES_MAX) return true;
  for (let bit = 0; bit < bits; bit++) {
    const at = bit >> 3;
    const changed = String.fromCharCode(key.charCodeAt(at) ^ (1 << (bit & 7)));
    const other = key.slice(0, at) + changed + key.slice(at + 1);
    if (hasChecksumOf(other, stored)) return true;
  }
  return false;
}

/** Strips the header without verifying the checksum. */
export function withoutHeader(stored: Buffer): Buffer {
  return stored.subarray(HEADER_BYTES);
}
