/**
 * Tests composite values in the wire format, in keys and in rows, including after their type's attributes have changed.
 */
import { describe, expect, it } from 'vitest';
import { encodeKeyPiece } from '../../../../sql/rowcodec/row-key.ts';
import { compileRowDecoder, compileRowEncoder } from '../../../../sql/rowcodec/row-value.ts';
import { listArray } from '../../../../sql/types/arrays/array.ts';
import { decodeBinary, encodeBinary } from '../../../../sql/types/binary-format.ts';
import type { Datum } from '../../../../sql/types/datum.ts';
import { namedRowType } from '../../../../sql/types/user-types.ts';
import { BOOL, INT4, TEXT } from '../../../../sql/types/sql-type.ts';
import { ByteWriter } from '../../../../base/bytes.ts';

const NAME = { oid: 20_000, schema: 'public', name: 'pair' };
const N = { id: 1, name: 'n', type: INT4 };
const S = { id: 2, name: 's', type: TEXT };
const B = { id: 3, name: 'b', type: BOOL };
const PAIR = namedRowType(NAME, [N, S]);

describe('composite values', () => {
  it('have the binary form of PostgreSQL', () => {
    const hex = '00000002' + '000000170000000400000007' + '00000019ffffffff';
    const writer = new ByteWriter();
    encodeBinary(PAIR, listArray([7, null]), writer);
    expect(Buffer.from(writer.copy()).toString('hex')).toBe(hex);
    expect(decodeBinary(PAIR, Buffer.from(hex, 'hex'))).toEqual(listArray([7, null]));
  });

  it.each([
    ['00000001', 'wrong number of columns: 1, expected 2'],
    ['0000000200000019ffffffff', 'instead of expected 23 (integer) in record column 1'],
    ['000000020000001700000004', 'insufficient data left in message'],
    ['0000000200000017ffffffff00000019ffffffff00', 'incorrect binary data format'],
  ])('reject the binary input %s', (hex, message) => {
    expect(() => decodeBinary(PAIR, Buffer.from(hex, 'hex'))).toThrow(message);
  });

  it('have order-preserving keys that do not change when an attribute is added', () => {
    const rising = [
      [1, ''],
      [1, 'a'],
      [1, null],
      [2, 'a'],
      [null, 'a'],
      [null, null],
    ];
    const keysOf = (type: typeof PAIR, more: Datum[]): string[] =>
      rising.map((fields) => {
        const column = { type, isDescending: false, isNullsFirst: false };
        return encodeKeyPiece(column, listArray([...fields, ...more]));
      });
    const keys = keysOf(PAIR, []);
    expect([...new Set(keys)].sort()).toEqual(keys);
    expect(keysOf(namedRowType(NAME, [N, S, B]), [null])).toEqual(keys);
  });

  it('are decoded by attribute id', () => {
    const stored = compileRowEncoder([{ id: 1, type: PAIR }], [0])([listArray([7, 'a'])]);
    const row: Datum[] = [null];
    compileRowDecoder([{ id: 1, type: namedRowType(NAME, [S, B]) }], [0])(stored, row);
    expect(row).toEqual([listArray(['a', null])]);
  });
});
