/** The `bytea` type, with its two text formats. */
import { asBuffer } from '../../../base/bytes.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { BYTEA } from '../sql-type.ts';
import { mapPieces } from '../text/characters.ts';
import type { TypeModule } from './type-module.ts';

/** Parses `bytea` in the hex format `\x...`, or in the escape format with `\\` and `\ooo`. */
export function decodeBytea(text: string): Uint8Array {
  if (text.startsWith('\\x')) return decodeHex(text.slice(2));
  const bytes = Buffer.from(text, 'utf8');
  if (!bytes.includes(92)) return bytes;
  // Decode in place. This is safe because the output never grows longer than the input read so far.
  let length = 0;
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i] ?? 0;
    if (byte !== 92) {
      bytes[length++] = byte;
      continue;
    }
    const escape = bytes.toString('latin1', i + 1, i + 4);
    if (escape.startsWith('\\')) {
      bytes[length++] = 92;
      i += 1;
    } else if (/^[0-3][0-7][0-7]$/.test(escape)) {
      bytes[length++] = parseInt(escape, 8);
      i += 3;
    } else {
      throw new SqlError('22P02', 'invalid input syntax for type bytea');
    }
  }
  return bytes.subarray(0, length);
}

/** Decodes pairs of hexadecimal digits, ignoring whitespace. */
export function decodeHex(text: string): Uint8Array {
  const digits = mapPieces(text, (piece) => piece.replace(/[ \t\n\r]+/g, '')).join('');
  const bad = /[^0-9a-fA-F]/u.exec(digits);
  if (bad !== null) throw new SqlError('22023', `invalid hexadecimal digit: "${bad[0]}"`);
  if (digits.length % 2 !== 0) {
    throw new SqlError('22023', 'invalid hexadecimal data: odd number of digits');
  }
  return Buffer.from(digits, 'hex');
}

export function encodeBytea(bytes: Uint8Array, output: 'hex' | 'escape'): string {
  const buffer = asBuffer(bytes);
  if (output === 'hex') return `\\x${buffer.toString('hex')}`;
  requireHeap(buffer.length * 8);
  const escape = (unit: string): string =>
    unit === '\\' ? '\\\\' : `\\${unit.charCodeAt(0).toString(8).padStart(3, '0')}`;
  return mapPieces(buffer.toString('latin1'), (piece) => piece.replace(/[^ -[\]-~]/g, escape)).join(
    '',
  );
}

export const BYTEA_TYPE: TypeModule<Uint8Array> = {
  type: BYTEA,
  arrayOid: 1001,
  operatorClassOid: 10006,
  name: 'bytea',
  category: 'U',
  representation: 'bytea',
  order: 'natural',
  dependsOnSession: 'output',
  read: decodeBytea,
  print: (bytes, ctx) => encodeBytea(bytes, ctx.byteaOutput),
  // Copy the bytes, because the connection reuses its buffer.
  receive: (input) => Buffer.from(input.bytes()),
  send: (bytes, writer) => writer.raw(bytes),
};
