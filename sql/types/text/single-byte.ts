/**
 * The single-byte type `"char"` of the system catalogs. A datum is a number from 0 to 255. Its text is the ASCII
 * character, the empty string for 0, or a backslash and three octal digits for a non-ASCII byte.
 */
import { SqlError } from '../../errors/sql-error.ts';

const OCTAL = /^\\[0-3][0-7][0-7]$/;

/** Parses a `"char"` value. Only the first byte of a longer string is used. */
export function decodeSingleByte(text: string): number {
  if (OCTAL.test(text)) return parseInt(text.slice(1), 8);
  return text === '' ? 0 : (Buffer.from(text.slice(0, 2), 'utf8')[0] ?? 0);
}

export function encodeSingleByte(byte: number): string {
  if (byte >= 128) return `\\${byte.toString(8)}`;
  return byte === 0 ? '' : String.fromCharCode(byte);
}

/** Converts a `"char"` to an integer, treating the byte as signed. */
export function integerOfSingleByte(byte: number): number {
  return (byte << 24) >> 24;
}

export function singleByteOfInteger(value: number): number {
  if (value >= -128 && value <= 127) return value & 255;
  throw new SqlError('22003', '"char" out of range');
}
