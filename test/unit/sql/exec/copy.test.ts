import { describe, expect, it } from 'vitest';
import type { CopyOptions } from '../../../../sql/parser/ast/ast-statement.ts';
import type { TextCopyFormat } from '../../../../sql/exec/copy/copy-options.ts';
import { resolveCopyOptions } from '../../../../sql/exec/copy/copy-options.ts';
import { CopyReader } from '../../../../sql/exec/copy/copy-reader.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { copyHeader, copyLineWriter } from '../../../../sql/exec/copy/copy-writer.ts';

const NONE: CopyOptions = {
  format: undefined,
  delimiter: undefined,
  null: undefined,
  header: undefined,
  quote: undefined,
  escape: undefined,
  encoding: undefined,
  freeze: false,
  forceQuote: [],
  forceNotNull: [],
  forceNull: [],
};

function textFormat(options: CopyOptions, direction: 'from' | 'to'): TextCopyFormat {
  const format = resolveCopyOptions(options, direction);
  if (format.format === 'binary') throw new Error('not a text format');
  return format;
}

function read(text: string, options: Partial<CopyOptions> = {}, chunk = 1e9): unknown[] {
  const format = textFormat({ ...NONE, ...options }, 'from');
  const reader = new CopyReader(format, ['a', 'b']);
  const bytes = Buffer.from(text);
  const records = [];
  for (let at = 0; at <= bytes.length; at += chunk) {
    if (at < bytes.length) reader.push(bytes.subarray(at, at + chunk));
    if (at + chunk >= bytes.length) reader.finish();
    for (let next = reader.next(); next !== undefined; next = reader.next()) records.push(next);
  }
  return records.map((record) => record.fields);
}

/**
 * Reads the text in chunks of several sizes, and checks that the results agree. Returns the rows or the error message.
 */
function readInPieces(text: string, options: Partial<CopyOptions> = {}): unknown {
  const results = [1, 2, 3, 1000].map((chunk) => {
    try {
      return read(text, options, chunk);
    } catch (error) {
      return error instanceof SqlError ? error.message : error;
    }
  });
  for (const result of results) expect(result).toEqual(results[0]);
  return results[0];
}

describe('copy text', () => {
  it('returns each blank line before a row once, and then the row', () => {
    expect(readInPieces('\n\n \n1\tx\n\n2\ty\n\n')).toEqual([
      [''],
      [''],
      [' '],
      ['1', 'x'],
      [''],
      ['2', 'y'],
    ]);
    expect(readInPieces(`${'\n \n'.repeat(120)}1\tx\n`)).toHaveLength(241);
  });

  it.each([
    [
      '1\tx\n2\t\\N\n',
      [
        ['1', 'x'],
        ['2', null],
      ],
    ],
    ['1\tx', [['1', 'x']]],
    [
      '1\tx\r\n2\ty\r\n',
      [
        ['1', 'x'],
        ['2', 'y'],
      ],
    ],
    ['a\\tb\\\\c\\nd\te\n', [['a\tb\\c\nd', 'e']]],
    ['\\101\\x42\\303\\251\t\\q\n', [['ABé', 'q']]],
    ['1\t2\n\\.\n3\t4\n', [['1', '2']]],
    ['\\\\N\tü\n', [['\\N', 'ü']]],
    ['', []],
  ])('reads %j, in any chunks', (text, expected) => {
    for (const chunk of [1, 2, 3, 1000]) expect(read(text, {}, chunk)).toEqual(expected);
  });

  it.each([
    // All lines must use the same line ending. A line ending after a backslash is data.
    [
      '1\ta\r2\tb\r',
      [
        ['1', 'a'],
        ['2', 'b'],
      ],
    ],
    ['1\ta\n2\tb\r\n', 'literal carriage return found in data'],
    ['1\ta\rb\n', 'literal newline found in data'],
    ['1\ta\r\n2\tb\n', 'literal newline found in data'],
    ['1\ta\\\nb\n', [['1', 'a\nb']]],
    ['1\ta\\\\\nb\n', [['1', 'a\\'], ['b']]],
    ['1\ta\n\n', [['1', 'a']]],
    ['1\ta\n\n2\tb\n', [['1', 'a'], [''], ['2', 'b']]],
    ['1\ta\\', [['1', 'a']]],
    // The end-of-copy marker, and malformed variants of it.
    ['1\ta\r\n\\.\r\nx', [['1', 'a']]],
    ['1\ta\\.\nx', [['1', 'a']]],
    ['1\ta\n\\.\r\n', 'end-of-copy marker does not match previous newline style'],
    ['1\ta\n\\.b\n', 'end-of-copy marker corrupt'],
    ['1\ta\n\\.', 'end-of-copy marker corrupt'],
    // Bytes that are not valid text.
    ['a\0\n', 'invalid byte sequence for encoding "UTF8": 0x00'],
    ['a\\x00\n', 'invalid byte sequence for encoding "UTF8": 0x00'],
    ['a\\303\n', 'invalid byte sequence for encoding "UTF8": 0xc3'],
  ])('reads %j as Postgres does', (text, expected) => {
    expect(readInPieces(text)).toEqual(expected);
  });

  it('returns the records that precede invalid UTF-8', () => {
    const reader = new CopyReader(textFormat(NONE, 'from'), ['a']);
    reader.push(Buffer.from('a\n\xff\n', 'latin1'));
    expect(reader.next()?.fields).toEqual(['a']);
    expect(() => reader.next()).toThrow('invalid byte sequence for encoding "UTF8": 0xff');
    expect(reader.place).toEqual({ line: 2, text: undefined });
  });

  it('rejects an oversized record, and suggests a cause', () => {
    const reader = new CopyReader(textFormat({ ...NONE, format: 'csv' }, 'from'), ['a']);
    const piece = Buffer.alloc(8 * 1024 ** 2, 'a');
    reader.push(Buffer.from('"'));
    const pushAll = (): void => {
      for (let i = 0; i < 9; i++) {
        reader.push(piece);
        expect(reader.next()).toBeUndefined();
      }
    };
    expect(pushAll).toThrow('a record of COPY data is too long');
  });

  it.each([200, 201, 4296, 4297, 9000])('finds special bytes after %i plain ones', (length) => {
    const plain = 'x'.repeat(length);
    const text = `${plain}\\\n${plain}\t${plain}\r\n${plain}\tb\r\n`;
    const rows = [
      [`${plain}\n${plain}`, plain],
      [plain, 'b'],
    ];
    expect([read(text, {}, 100_000), read(text, {}, 300)]).toEqual([rows, rows]);
  });

  it('round-trips a row', () => {
    const write = copyLineWriter(textFormat(NONE, 'to'), ['a', 'b']);
    const row = ['a\tb\\c\nd\r\b\v\f', null];
    expect(write(row)).toBe('a\\tb\\\\c\\nd\\r\\b\\v\\f\t\\N\n');
    expect(read(write(row))).toEqual([row]);
  });
});

describe('copy csv', () => {
  const csv = { format: 'csv' as const };
  it.each([
    [
      '1,x\n2,\n',
      {},
      [
        ['1', 'x'],
        ['2', null],
      ],
    ],
    ['1,""\n', {}, [['1', '']]],
    ['"a,b","c""d"\n', {}, [['a,b', 'c"d']]],
    [
      '"line\n\n2",x\n3,y\n',
      {},
      [
        ['line\n\n2', 'x'],
        ['3', 'y'],
      ],
    ],
    ['a,b\n1,2\n', { header: true }, [['1', '2']]],
    ['a,b\n1,2\n', { header: 'match' as const }, [['1', '2']]],
    ['1;x\\"y\n', { delimiter: ';', quote: "'" }, [['1', 'x\\"y']]],
    ["1,'it\\'s'\n", { quote: "'", escape: '\\' }, [['1', "it's"]]],
    ['"",\n', { forceNull: [{ name: 'a', position: 0 }] }, [[null, null]]],
    [',x\n', { forceNotNull: [{ name: 'a', position: 0 }] }, [['', 'x']]],
  ])('reads %j %j', (text, options, expected) => {
    for (const chunk of [1, 2, 1000]) {
      expect(read(text, { ...csv, ...options }, chunk)).toEqual(expected);
    }
  });

  it.each([
    // The first line ending outside quotes sets the style. Line endings inside quotes are data.
    ['1,"a\r\nb"\r\n', [['1', 'a\r\nb']]],
    [
      '1,"a\nb"\r\n2,c\r\n',
      [
        ['1', 'a\nb'],
        ['2', 'c'],
      ],
    ],
    [
      '1,a\r2,"b\nc"\r',
      [
        ['1', 'a'],
        ['2', 'b\nc'],
      ],
    ],
    ['h,i\n1,a\r\n', 'unquoted carriage return found in data'],
    ['1,a\r\n2,b\n', 'unquoted newline found in data'],
    ['1,a"b\nc"d\n', [['1', 'ab\ncd']]],
    ['1,"a""\n""b"\n', [['1', 'a"\n"b']]],
    ['1,a\n\n', [['1', 'a']]],
    // In CSV, the end-of-copy marker counts only if it is alone on its line.
    ['1,a\n\\.\n2,b\n', [['1', 'a']]],
    [
      '1,\\.\n\\.x,2\n',
      [
        ['1', '\\.'],
        ['\\.x', '2'],
      ],
    ],
  ])('reads %j as Postgres does', (text, expected) => {
    expect(readInPieces(text, csv)).toEqual(expected);
  });

  it('refuses an open quote and a header that does not match', () => {
    expect(() => read('"a,b\n', csv)).toThrow('unterminated CSV quoted field');
    expect(() => read('a,c\n', { ...csv, header: 'match' })).toThrow(/got "c", expected "b"/);
    expect(() => read('a\n', { ...csv, header: 'match' })).toThrow(/wrong number of fields/);
    expect(() => read('', { ...csv, header: 'match' })).toThrow(/got 1, expected 2/);
  });

  it('round-trips a row', () => {
    const format = textFormat({ ...NONE, ...csv, header: true }, 'to');
    const write = copyLineWriter(format, ['a', 'b']);
    expect(copyHeader(format, ['a', 'b,c'])).toBe('a,"b,c"\n');
    const row = ['x"y,\nz', ''];
    expect(write(row)).toBe('"x""y,\nz",""\n');
    expect(read(write(row), csv)).toEqual([row]);
    expect(write([null, 'plain'])).toBe(',plain\n');
  });

  it.each([
    [{ delimiter: 'ab' }, /single one-byte/],
    [{ quote: '"' }, /only in CSV/],
    [{ delimiter: 'a' }, /cannot be "a"/],
    [{ null: 'a\tb' }, /delimiter character must not appear/],
    [{ format: 'csv' as const, delimiter: '"' }, /must be different/],
    [{ encoding: 'utf16' }, /valid encoding name/],
    [{ encoding: 'big5' }, /COPY in encoding "BIG5" is not supported/],
  ])('refuses the options %j', (options, message) => {
    expect(() => resolveCopyOptions({ ...NONE, ...options }, 'from')).toThrow(message);
  });
});
