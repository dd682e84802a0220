/** Tests the binary formats of `tsvector` and `tsquery`, and inputs crafted to be slow. */
import { expect, it } from 'vitest';
import { tokensOf } from '../../../../sql/functions/search/tokens.ts';
import { decodeBinary, encodeBinary } from '../../../../sql/types/binary-format.ts';
import { DEFAULT_FORMAT } from '../../../../sql/types/format-context.ts';
import { TSQUERY, TSVECTOR } from '../../../../sql/types/modules/text-search.ts';
import { parseQuery } from '../../../../sql/types/search/tsquery-parser.ts';
import { encodeText } from '../../../../sql/types/text-format.ts';
import { ByteWriter } from '../../../../base/bytes.ts';
import { FOLD_CONTEXT } from '../../../../sql/compile/fold-context.ts';
import { vectorUpdater } from '../../../../sql/functions/search/update-trigger.ts';
import { columnOfText } from '../../../../sql/types/column-text.ts';

it.each([
  [TSVECTOR, `'a':1,3B 'b':16383A 'é'`, '00000003610000020001800362000001ffffc3a9000000'],
  [
    TSQUERY,
    `'a':*AB & !( 'b' | 'é' ) & 'c' <-> 'd' <3> 'e'`,
    '0000000c02020204000301000065000204000101000064000100006300020202010203010000c3a9000100006200010c016100',
  ],
])('reads and writes the bytes that PostgreSQL sends (%#)', (type, text, hex) => {
  const value = decodeBinary(type, Buffer.from(hex, 'hex')) ?? '';
  expect(encodeText(type, value, DEFAULT_FORMAT)).toBe(text);
  const writer = new ByteWriter();
  encodeBinary(type, value, writer);
  expect(writer.copy().toString('hex')).toBe(hex);
});

it("builds a row's tsvector for an update trigger", () => {
  const columns = ['a:text', 'b:text', 'c:varchar', 'v:tsvector'].map(columnOfText);
  const update = vectorUpdater(columns, ['v', 'pg_catalog.english', 'a', 'b', 'c'], false);
  const [, , , vector = null] = update(['fat cats', null, 'the rats', null], FOLD_CONTEXT);
  expect(encodeText(TSVECTOR, vector, DEFAULT_FORMAT)).toBe(`'cat':2 'fat':1 'rat':4`);
  expect(() => vectorUpdater(columns, ['v', 'english', 'a'], false)).toThrow('schema-qualified');
  expect(() => vectorUpdater(columns, ['v', 'a', 'b'], true)).toThrow('not of regconfig type');
});

it('accepts queries of any length, and rejects those nested too deeply', () => {
  expect(parseQuery(Array(5000).fill('a <-> b').join(' | '))?.kind).toBe('or');
  expect(() => parseQuery('!('.repeat(5000))).toThrow('stack depth limit exceeded');
});

it.each(['a_', '<a "', '<!--', '/.', '~/', '&a', '1.'])(
  'tokenizes a long run of %s without losing text',
  (part) => {
    const text = part.repeat(3000);
    expect(Array.from(tokensOf(text), (token) => token.text).join('')).toBe(text);
  },
);
