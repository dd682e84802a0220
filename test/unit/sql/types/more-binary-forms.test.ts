/**
 * Checks that the binary formats of range types and other additional types match the bytes that PostgreSQL 15 sends.
 */
import { describe, expect, it } from 'vitest';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { FOLD_CONTEXT } from '../../../../sql/compile/fold-context.ts';
import { decodeBinary, encodeBinary } from '../../../../sql/types/binary-format.ts';
import { typeByName } from '../../../../sql/types/type-registry.ts';
import { decodeText, encodeText } from '../../../../sql/types/text-format.ts';
import { must } from '../../../../base/assert.ts';
import { ByteWriter } from '../../../../base/bytes.ts';

describe('binary forms of more types', () => {
  it.each([
    ['inet', '10.1.2.3/8', '020800040a010203'],
    ['cidr', '2001:db8::/32', '0320011020010db8000000000000000000000000'],
    ['macaddr', '01:02:03:04:05:06', '010203040506'],
    ['macaddr8', '01:02:03:04:05:06:07:08', '0102030405060708'],
    ['int4range', '[1,5)', '0200000004000000010000000400000005'],
    ['numrange', '(,1.50]', '0c0000000c000200000000000200011388'],
    ['daterange', 'empty', '01'],
    [
      'int8multirange',
      '{[1,2),[5,)}',
      '0000000200000019020000000800000000000000010000000800000000000000020000000d12000000080000000000000005',
    ],
    ['varbit', '0000000011', '0000000a00c0'],
    ['bit', '', '00000000'],
    ['money', '-$12.34', 'fffffffffffffb2e'],
    ['xml', '<a>é</a>', '3c613ec3a93c2f613e'],
    ['point', '(1,2)', '3ff00000000000004000000000000000'],
    ['line', '{1,2,3}', '3ff000000000000040000000000000004008000000000000'],
    ['lseg', '[(1,2),(3,4)]', '3ff0000000000000400000000000000040080000000000004010000000000000'],
    ['box', '(3,4),(1,2)', '400800000000000040100000000000003ff00000000000004000000000000000'],
    ['path', '[(0,1)]', '000000000100000000000000003ff0000000000000'],
    ['polygon', '((0,1))', '0000000100000000000000003ff0000000000000'],
    ['circle', '<(1,1),2>', '3ff00000000000003ff00000000000004000000000000000'],
    ['xid', '4294967294', 'fffffffe'],
    ['pg_snapshot', '3:9:5', '00000001000000000000000300000000000000090000000000000005'],
    ['pg_lsn', 'FFFFFFFF/2', 'ffffffff00000002'],
    ['tid', '(1,2)', '000000010002'],
  ])('%s %s', (name, text, hex) => {
    const type = must(typeByName(name));
    const bytes = Buffer.from(hex, 'hex');
    const writer = new ByteWriter();
    encodeBinary(type, decodeText(type, text, FOLD_CONTEXT), writer);
    expect(writer.view().toString('hex')).toBe(hex);
    expect(encodeText(type, decodeBinary(type, bytes), FOLD_CONTEXT)).toBe(text);
    expect(() => decodeBinary(type, bytes.subarray(0, -1))).toThrow(SqlError);
    expect(() => decodeBinary(type, Buffer.concat([bytes, Buffer.of(1)]))).toThrow(SqlError);
  });
});
