/** Checks that the binary format of the type `"char"` is its single byte. */
import { expect, it } from 'vitest';
import { ByteWriter } from '../../../../base/bytes.ts';
import { decodeBinary, encodeBinary } from '../../../../sql/types/binary-format.ts';
import { CHAR } from '../../../../sql/types/sql-type.ts';

it('is one byte in binary', () => {
  const writer = new ByteWriter(8);
  encodeBinary(CHAR, 0xe9, writer);
  expect([...writer.view()]).toEqual([0xe9]);
  expect(decodeBinary(CHAR, Uint8Array.of(0xe9))).toBe(0xe9);
  expect(() => decodeBinary(CHAR, Uint8Array.of(1, 2))).toThrow(/incorrect binary data format/);
});
