/**
 * Functions on `bytea` (section 9.5 of the PostgreSQL manual). Bit 0 is the least significant bit of the first byte.
 */
import { digest } from '../crypto/digests.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { BYTEA, INT4, INT8 } from '../../types/sql-type.ts';
import { checkInt4 } from '../math/arithmetic.ts';
import { entry } from '../function-entry.ts';
import { crc32 } from '../../../base/checksum.ts';
import { crc32c } from '../../../base/crc32c.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { optional } from '../signature.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { findBytes } from '../../types/text/find-text.ts';

/** Returns `place` as a number, or throws 2202E if it is not between 0 and `count - 1`. */
function placeIn(count: number, place: number | bigint): number {
  if (place >= 0 && place < count) return Number(place);
  throw new SqlError('2202E', `index ${place} out of valid range, 0..${count - 1}`);
}

/** Returns a copy of `bytes` with `change` applied to the byte at `index`. */
function changed(bytes: Buffer, index: number, change: (byte: number) => number): Buffer {
  const copy = Buffer.from(bytes);
  copy[index] = change(bytes[index] ?? 0) & 255;
  return copy;
}

function setBit(bytes: Buffer, place: number, bit: number): Buffer {
  if (bit !== 0 && bit !== 1) throw new SqlError('22023', 'new bit must be 0 or 1');
  const mask = 1 << (place & 7);
  return changed(bytes, place >> 3, (byte) => (bit === 1 ? byte | mask : byte & ~mask));
}

function bitCount(bytes: Buffer): bigint {
  let count = 0;
  for (const byte of bytes) for (let rest = byte; rest > 0; rest &= rest - 1) count++;
  return BigInt(count);
}

function overlay(bytes: Buffer, part: Buffer, start: number, length = part.length): Buffer {
  if (start <= 0) throw new SqlError('22011', 'negative substring length not allowed');
  const end = Math.max(0, checkInt4(start + length) - 1);
  return Buffer.concat([bytes.subarray(0, start - 1), part, bytes.subarray(end)]);
}

export const BINARY_FUNCTIONS: readonly FunctionEntry[] = [
  entry('get_byte', [BYTEA, INT4], INT4, (value, place) => {
    const bytes = asBuffer(value);
    return bytes[placeIn(bytes.length, place)] ?? 0;
  }),
  entry('set_byte', [BYTEA, INT4, INT4], BYTEA, (value, place, byte) => {
    const bytes = asBuffer(value);
    return changed(bytes, placeIn(bytes.length, place), () => byte);
  }),
  entry('get_bit', [BYTEA, INT8], INT4, (value, place) => {
    const bytes = asBuffer(value);
    const at = placeIn(bytes.length * 8, place);
    return ((bytes[at >> 3] ?? 0) >> (at & 7)) & 1;
  }),
  entry('set_bit', [BYTEA, INT8, INT4], BYTEA, (value, place, bit) => {
    const bytes = asBuffer(value);
    return setBit(bytes, placeIn(bytes.length * 8, place), bit);
  }),
  entry('reverse', [BYTEA], BYTEA, (value) => Buffer.from(value).reverse()),
  entry('crc32', [BYTEA], INT8, (value) => BigInt(crc32(value, 0, value.length))),
  entry('crc32c', [BYTEA], INT8, (value) => BigInt(crc32c(value, 0, value.length))),
  entry('bit_count', [BYTEA], INT8, (value) => bitCount(asBuffer(value))),
  entry(
    'position',
    [BYTEA, BYTEA],
    INT4,
    (whole, part) => findBytes(asBuffer(whole), asBuffer(part)) + 1,
  ),
  entry('overlay', [BYTEA, BYTEA, INT4, optional(INT4)], BYTEA, (value, part, start, length) =>
    overlay(asBuffer(value), asBuffer(part), start, length),
  ),
  ...(['sha224', 'sha256', 'sha384', 'sha512'] as const).map((name) =>
    entry(name, [BYTEA], BYTEA, (value) => digest(name, value)),
  ),
];
