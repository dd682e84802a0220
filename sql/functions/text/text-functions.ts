/**
 * Functions on `text` and `bytea`. Positions are 1-based. Positions and lengths in text count characters (code points).
 */
import { asBuffer } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import {
  characterCount,
  lowerCase,
  mapPieces,
  offsetOfCharacter,
  upperCase,
} from '../../types/text/characters.ts';
import { mustFindCast } from '../../types/casts/casts.ts';
import { trimBlanks } from '../../types/compare.ts';
import type { Datum, Value } from '../../types/datum.ts';
import { BOOL, BPCHAR, BYTEA, INT4, INT8, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { decodeHex, decodeBytea } from '../../types/modules/bytea.ts';
import { decodeText, encodeText, textEncoderFor } from '../../types/text-format.ts';
import { checkInt4 } from '../math/arithmetic.ts';
import { hashText } from './text-hash.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { md5Hex } from '../crypto/digests.ts';
import { matchesLike } from './like.ts';
import { REGEX_FUNCTIONS } from './regex-functions.ts';
import { doubled, escaped } from '../../types/text/escaping.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { optional, variadic } from '../signature.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { must } from '../../../base/assert.ts';
import { findText, splitText } from '../../types/text/find-text.ts';
import { simplyCapitalized } from './letter-case.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Maximum length of a result in characters. At four bytes per character, this is PostgreSQL's 1 GB limit on a value.
 */
const MAX_TEXT_LENGTH = 1 << 28;

function text(name: string, compute: (value: string) => string): FunctionEntry {
  return entry(name, [TEXT], TEXT, (value) => compute(value));
}

function lengthLimit(length: number): void {
  if (length > MAX_TEXT_LENGTH) throw new SqlError('54000', 'requested length too large');
}

/**
 * Returns the characters from index `from` up to but excluding `to`. Indexes are 0-based and are clamped to the text.
 */
function characters(value: string, from: number, to: number): string {
  const start = offsetOfCharacter(value, Math.max(0, from));
  if (to >= value.length) return start === 0 ? value : value.slice(start);
  return value.slice(start, offsetOfCharacter(value, Math.max(0, to)));
}

export function substring(value: string, start: number, length?: number): string {
  if (length === undefined) return characters(value, start - 1, value.length);
  if (length < 0) throw new SqlError('22011', 'negative substring length not allowed');
  const end = start - 1 + length;
  return end <= 0 ? '' : characters(value, start - 1, end);
}

function leftOf(value: string, count: number): string {
  return characters(value, 0, count >= 0 ? count : Math.max(0, characterCount(value) + count));
}

function rightOf(value: string, count: number): string {
  const from = count >= 0 ? Math.max(0, characterCount(value) - count) : -count;
  return characters(value, from, value.length);
}

function pad(value: string, length: number, fill: string, isLeft: boolean): string {
  lengthLimit(length);
  if (length <= 0) return '';
  const count = characterCount(value);
  if (count >= length) return characters(value, 0, length);
  if (fill === '') return value;
  const missing = length - count;
  const fillCount = characterCount(fill);
  const whole = fill.repeat(Math.floor(missing / fillCount));
  const padding = whole + characters(fill, 0, missing % fillCount);
  return isLeft ? padding + value : value + padding;
}

/** Maps each byte to one character, so that string code can also process `bytea`. */
export function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

type Side = 'both' | 'left' | 'right';

const SHORT_SET_LENGTH = threshold('text-functions.SHORT_SET_LENGTH', 64, 0);

function trimSet(value: string, set: string, side: Side): string {
  let start = 0;
  let end = value.length;
  // `includes` is safe here: both strings are well-formed UTF-16, so a character cannot match half of a surrogate pair.
  const members = set.length > SHORT_SET_LENGTH.value ? new Set(set) : undefined;
  const has = (char: string): boolean => members?.has(char) ?? set.includes(char);
  while (side !== 'right' && start < end) {
    const width = (value.codePointAt(start) ?? 0) > 0xffff ? 2 : 1;
    if (!has(value.slice(start, start + width))) break;
    start += width;
  }
  while (side !== 'left' && start < end) {
    const width = (value.codePointAt(end - 2) ?? 0) > 0xffff ? 2 : 1;
    if (!has(value.slice(end - width, end))) break;
    end -= width;
  }
  return value.slice(start, end);
}

export function position(value: string, part: string): number {
  const index = findText(value, part);
  return index < 0 ? 0 : characterCount(value.slice(0, index)) + 1;
}

export function checkField(field: number): void {
  if (field === 0) throw new SqlError('22023', 'field position must not be zero');
}

function splitPart(value: string, delimiter: string, field: number): string {
  checkField(field);
  if (delimiter === '') return field === 1 || field === -1 ? value : '';
  const index = field > 0 ? field - 1 : countOf(value, delimiter) + 1 + field;
  if (index < 0) return '';
  let start = 0;
  for (let i = 0; i < index; i++) {
    const found = findText(value, delimiter, start);
    if (found < 0) return '';
    start = found + delimiter.length;
  }
  const end = findText(value, delimiter, start);
  return end < 0 ? value.slice(start) : value.slice(start, end);
}

/** Counts the non-overlapping occurrences of `part`. */
function countOf(value: string, part: string): number {
  let count = 0;
  for (let at = findText(value, part); at >= 0; at = findText(value, part, at + part.length))
    count++;
  return count;
}

function reverse(value: string): string {
  return mapPieces(value, (piece) => Array.from(piece).reverse().join(''))
    .reverse()
    .join('');
}

export function translate(value: string, from: string, to: string): string {
  const targets = to[Symbol.iterator]();
  const changes = new Map<string, string>();
  for (const source of from) {
    const target = targets.next().value ?? '';
    if (!changes.has(source)) changes.set(source, target);
  }
  const translated = (piece: string): string => {
    const units: string[] = [];
    for (const unit of piece) units.push(changes.get(unit) ?? unit);
    return units.join('');
  };
  return mapPieces(value, translated).join('');
}

function chr(code: number): string {
  if (code === 0) throw new SqlError('54000', 'null character not permitted');
  if (code < 0) throw new SqlError('22023', 'character number must be positive');
  const isValid = code <= 0x10ffff && !(code >= 0xd800 && code < 0xe000);
  if (!isValid) throw new SqlError('54000', `requested character too large for encoding: ${code}`);
  return String.fromCodePoint(code);
}

function repeat(value: string, count: number): string {
  if (count <= 0) return '';
  lengthLimit(value.length * count);
  return value.repeat(count);
}

/**
 * Maximum number of parts that `replace` splits off at a time. Splitting a long text all at once could exhaust the
 * heap.
 */
const PARTS_MAX = threshold('text-functions.PARTS_MAX', 1 << 16, 1);

function replace(value: string, what: string, by: string): string {
  let done = '';
  for (let rest = value; ;) {
    const parts = splitText(rest, what, PARTS_MAX.value);
    requireHeap((parts.length - 1) * by.length);
    done += parts.join(by);
    const taken = parts.reduce((sum, part) => sum + part.length + what.length, 0);
    if (taken > rest.length) return done;
    done += by;
    rest = rest.slice(taken);
  }
}

export function quoteIdent(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) && !RESERVED.has(name)
    ? name
    : `"${escaped(name, /"+/g, doubled)}"`;
}

/** Keywords that must be quoted when used as identifiers. */
const RESERVED: ReadonlySet<string> = new Set(
  (
    'all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case ' +
    'cast char character check coalesce collate collation column concurrently constraint create cross ' +
    'current_catalog current_date current_role current_schema current_time current_timestamp current_user dec ' +
    'decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign ' +
    'freeze from full grant greatest group grouping having ilike in initially inner inout int integer intersect ' +
    'interval into is isnull join lateral leading least left like limit localtime localtimestamp national natural ' +
    'nchar none normalize not notnull null nullif numeric offset on only or order out outer overlaps overlay ' +
    'placing position precision primary real references returning right row select session_user setof similar ' +
    'smallint some substring symmetric table tablesample then time timestamp to trailing treat trim true union ' +
    'unique user using values varchar variadic verbose when where window with xmlattributes xmlconcat xmlelement ' +
    'xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable'
  ).split(' '),
);

export function quoteLiteral(value: string): string {
  const quoted = `'${escaped(value, /'+|\\+/g, doubled)}'`;
  return value.includes('\\') ? ` E${quoted}`.trimStart() : quoted;
}

/**
 * Implements `format`: the specifiers `%s`, `%I`, `%L` and `%%`, with positions (`%1$s`) and widths (`%10s`, `%*s`,
 * `%*2$s`).
 */
function formatText(
  template: string | null,
  values: readonly Datum[],
  types: readonly SqlType[],
  ctx: ReadContext,
): string | null {
  if (template === null) return null;
  let next = 1;
  let length = 0;
  const argumentAt = (at: string | undefined): number => {
    const index = at === undefined ? next : Number(at);
    if (index === 0) {
      throw new SqlError('22023', 'format specifies argument 0, but arguments are numbered from 1');
    }
    if (index > values.length) throw new SqlError('22023', 'too few arguments for format()');
    next = index + 1;
    return index;
  };
  const widthOf = (index: number): number => {
    const datum = values[index - 1] ?? null;
    if (datum === null) return 0;
    return Number(decodeText(INT4, encodeText(types[index] ?? TEXT, datum, ctx), ctx));
  };
  const specifier = /%(?:(\d+)\$)?(-)?(?:(\d+)|(\*)(?:(\d+)\$)?)?([a-zA-Z%]?)/g;
  return template.replace(
    specifier,
    (
      _all,
      at?: string,
      minus?: string,
      digits?: string,
      star?: string,
      widthAt?: string,
      kind?: string,
    ) => {
      if (kind === '%') return '%';
      if (kind === undefined || kind === '') {
        throw new SqlError('22023', 'unterminated format() type specifier', {
          hint: 'For a single "%" use "%%".',
        });
      }
      if (!/[sIL]/.test(kind)) {
        throw new SqlError('22023', `unrecognized format() type specifier "${kind}"`, {
          hint: 'For a single "%" use "%%".',
        });
      }
      const width = star === undefined ? Number(digits ?? 0) : widthOf(argumentAt(widthAt));
      if (Math.abs(width) >= 2 ** 31) throw new SqlError('22003', 'number is out of range');
      lengthLimit(Math.abs(width));
      const index = argumentAt(at);
      const value = formatArgument(values[index - 1] ?? null, types[index] ?? TEXT, kind, ctx);
      const isLeft = minus !== undefined || width < 0;
      const blanks = ' '.repeat(Math.max(0, Math.abs(width) - characterCount(value)));
      // An argument can be used many times, so the result may be far larger than the input.
      length += value.length + blanks.length;
      requireHeap(length);
      return isLeft ? value + blanks : blanks + value;
    },
  );
}

function formatArgument(datum: Datum, type: SqlType, kind: string, ctx: ReadContext): string {
  if (datum === null) {
    if (kind === 'L') return 'NULL';
    if (kind === 'I') {
      throw new SqlError('22004', 'null values cannot be formatted as an SQL identifier');
    }
    return '';
  }
  const value = encodeText(type, datum, ctx);
  if (kind === 'I') return quoteIdent(value);
  return kind === 'L' ? quoteLiteral(value) : value;
}

/**
 * Implements `encode(bytes, 'escape')`. It escapes only zero bytes, backslashes and non-ASCII bytes, which is fewer
 * than `bytea` output does.
 */
function escapeBytes(bytes: Buffer): string {
  const escape = (unit: string): string =>
    unit === '\\' ? '\\\\' : `\\${unit.charCodeAt(0).toString(8).padStart(3, '0')}`;
  return escaped(bytes.toString('latin1'), /[\0\\\x80-\xff]/g, escape, Infinity);
}

function encodeBytes(bytes: Uint8Array, format: string): string {
  const buffer = asBuffer(bytes);
  switch (format.toLowerCase()) {
    case 'hex':
      return buffer.toString('hex');
    case 'base64':
      return buffer.toString('base64').replace(/.{76}(?=.)/g, '$&\n');
    case 'escape':
      return escapeBytes(buffer);
    default:
      throw new SqlError('22023', `unrecognized encoding: "${format}"`);
  }
}

function decodeBytes(value: string, format: string): Uint8Array {
  switch (format.toLowerCase()) {
    case 'hex':
      return decodeHex(value);
    case 'base64': {
      const digits = value.replace(/\s+/g, '');
      const [symbol] = /[^A-Za-z0-9+/=]/u.exec(digits) ?? [];
      if (symbol !== undefined) {
        throw new SqlError(
          '22023',
          `invalid symbol "${symbol}" found while decoding base64 sequence`,
        );
      }
      if (!/^[A-Za-z0-9+/]*={0,2}$/.test(digits) || digits.length % 4 !== 0) {
        throw new SqlError('22023', 'invalid base64 end sequence', {
          hint: 'Input data is missing padding, is truncated, or is otherwise corrupted.',
        });
      }
      return Buffer.from(digits, 'base64');
    }
    case 'escape':
      return decodeBytea(value);
    default:
      throw new SqlError('22023', `unrecognized encoding: "${format}"`);
  }
}

const LENGTHS: readonly FunctionEntry[] = [
  ...['length', 'char_length', 'character_length'].flatMap((name) => [
    entry(name, [TEXT], INT4, (text) => characterCount(text)),
    entry(name, [BPCHAR], INT4, (text) => characterCount(trimBlanks(text))),
  ]),
  entry('length', [BYTEA], INT4, byteLength),
  entry('octet_length', [TEXT], INT4, byteLength),
  entry('octet_length', [BPCHAR], INT4, (text) => Buffer.byteLength(text, 'utf8')),
  entry('octet_length', [BYTEA], INT4, byteLength),
  entry('bit_length', [TEXT], INT4, (text) => Buffer.byteLength(text, 'utf8') * 8),
  entry('bit_length', [BYTEA], INT4, (bytes) => bytes.length * 8),
];

const SLICES: readonly FunctionEntry[] = [
  ...['substr', 'substring'].flatMap((name) => [
    entry(name, [TEXT, INT4, optional(INT4)], TEXT, substring),
    entry(name, [BYTEA, INT4], BYTEA, (bytes, start) => bytes.subarray(Math.max(0, start - 1))),
    entry(name, [BYTEA, INT4, INT4], BYTEA, (bytes, start, length) => {
      if (length < 0) throw new SqlError('22011', 'negative substring length not allowed');
      return bytes.subarray(Math.max(0, start - 1), Math.max(0, start - 1 + length));
    }),
  ]),
  entry('left', [TEXT, INT4], TEXT, (value, count) => leftOf(value, count)),
  entry('right', [TEXT, INT4], TEXT, (value, count) => rightOf(value, count)),
  entry('split_part', [TEXT, TEXT, INT4], TEXT, (value, delimiter, field) =>
    splitPart(value, delimiter, field),
  ),
  ...['strpos', 'position'].map((name) =>
    entry(name, [TEXT, TEXT], INT4, (value, part) => position(value, part)),
  ),
  entry('overlay', [TEXT, TEXT, INT4, optional(INT4)], TEXT, overlay),
];

function overlay(value: string, part: string, start: number, length?: number): string {
  if (start <= 0) throw new SqlError('22011', 'negative substring length not allowed');
  const count = length ?? characterCount(part);
  return substring(value, 1, start - 1) + part + substring(value, checkInt4(start + count));
}

function trims(name: string, side: Side): FunctionEntry[] {
  return [
    entry(name, [TEXT], TEXT, (value) => trimSet(value, ' ', side)),
    entry(name, [TEXT, TEXT], TEXT, (value, set) => trimSet(value, set, side)),
    entry(name, [BYTEA, BYTEA], BYTEA, (bytes, set) =>
      Buffer.from(trimSet(latin1(bytes), latin1(set), side), 'latin1'),
    ),
  ];
}

const CHANGES: readonly FunctionEntry[] = [
  text('lower', lowerCase),
  text('casefold', lowerCase),
  text('upper', upperCase),
  text('initcap', simplyCapitalized),
  text('reverse', reverse),
  text('quote_ident', quoteIdent),
  text('quote_literal', quoteLiteral),
  ...trims('btrim', 'both'),
  ...trims('ltrim', 'left'),
  ...trims('rtrim', 'right'),
  entry('lpad', [TEXT, INT4, optional(TEXT)], TEXT, (value, length, fill = ' ') =>
    pad(value, length, fill, true),
  ),
  entry('rpad', [TEXT, INT4, optional(TEXT)], TEXT, (value, length, fill = ' ') =>
    pad(value, length, fill, false),
  ),
  entry('repeat', [TEXT, INT4], TEXT, (value, count) => repeat(value, count)),
  entry('replace', [TEXT, TEXT, TEXT], TEXT, (value, what, by) =>
    what === '' ? value : replace(value, what, by),
  ),
  entry('translate', [TEXT, TEXT, TEXT], TEXT, (value, from, to) => translate(value, from, to)),
];

const CODES: readonly FunctionEntry[] = [
  entry('ascii', [TEXT], INT4, (text) => text.codePointAt(0) ?? 0),
  entry('chr', [INT4], TEXT, (code) => chr(code)),
  text('md5', (value) => md5Hex(Buffer.from(value, 'utf8'))),
  entry('md5', [BYTEA], TEXT, (message) => md5Hex(message)),
  entry('encode', [BYTEA, TEXT], TEXT, (bytes, format) => encodeBytes(bytes, format)),
  entry('decode', [TEXT, TEXT], BYTEA, (value, format) => decodeBytes(value, format)),
];

const TESTS: readonly FunctionEntry[] = [
  entry('starts_with', [TEXT, TEXT], BOOL, (text, start) => text.startsWith(start)),
  entry('like', [TEXT, TEXT], BOOL, (text, pattern) => matchesLike(text, pattern)),
  entry('like', [BYTEA, BYTEA], BOOL, (bytes, pattern) =>
    matchesLike(latin1(bytes), latin1(pattern)),
  ),
  // LIKE with an ESCAPE clause becomes a call of these functions, with the escape character as the third argument.
  entry('like_escape', [TEXT, TEXT, TEXT], BOOL, (text, pattern, escape) =>
    matchesLike(text, pattern, false, escapeOf(escape)),
  ),
  entry('like_escape', [BYTEA, BYTEA, BYTEA], BOOL, (bytes, pattern, escape) =>
    matchesLike(latin1(bytes), latin1(pattern), false, escapeOf(latin1(escape))),
  ),
  entry('ilike_escape', [TEXT, TEXT, TEXT], BOOL, (text, pattern, escape) =>
    matchesLike(text, pattern, true, escapeOf(escape)),
  ),
];

export function escapeOf(value: string): string {
  if (characterCount(value) > 1) {
    throw new SqlError('22025', 'invalid escape string', {
      hint: 'Escape string must be empty or one character.',
    });
  }
  return value;
}

/** Returns the cast from a type to `text`. */
export function textCastOf(
  type: SqlType,
  context: 'assignment' | 'explicit',
): (value: Value, ctx: ReadContext) => string {
  return mustFindCast(type, TEXT, context).apply as (value: Value, ctx: ReadContext) => string;
}

/** Joins the text forms of the values that are not NULL. */
function joinTexts(
  values: readonly Datum[],
  encoders: readonly ReturnType<typeof textEncoderFor>[],
  separator: string,
  ctx: ReadContext,
): string {
  requireHeap(values.length * separator.length);
  let joined: string | undefined;
  for (let i = 0; i < values.length; i++) {
    const datum = values[i] ?? null;
    if (datum === null) continue;
    const text = must(encoders[i])(datum, ctx);
    joined = joined === undefined ? text : joined + separator + text;
  }
  return joined ?? '';
}

const VARIADIC: readonly FunctionEntry[] = [
  typedEntry(
    'concat',
    [variadic('any')],
    TEXT,
    (types) => {
      const encoders = types.map(textEncoderFor);
      return (values, ctx) => joinTexts(values, encoders, '', ctx);
    },
    { isStrict: false, volatility: 'stable' },
  ),
  typedEntry(
    'concat_ws',
    [TEXT, variadic('any')],
    TEXT,
    (types) => {
      const encoders = types.slice(1).map(textEncoderFor);
      return (separator, values, ctx) =>
        separator === null ? null : joinTexts(values, encoders, separator, ctx);
    },
    { isStrict: false, volatility: 'stable' },
  ),
  typedEntry(
    'format',
    [TEXT, variadic('any')],
    TEXT,
    (types) => (template, values, ctx) => formatText(template, values, types, ctx),
    { isStrict: false, volatility: 'stable' },
  ),
  typedEntry(
    'format',
    [TEXT],
    TEXT,
    (types) => (template, ctx) => formatText(template, [], types, ctx),
    {
      isStrict: false,
      volatility: 'stable',
    },
  ),
  typedEntry(
    'quote_literal',
    ['any'],
    TEXT,
    ([type]) => {
      const textOf = textCastOf(type, 'explicit');
      return (value, ctx) => quoteLiteral(textOf(value, ctx));
    },
    { volatility: 'stable' },
  ),
  typedEntry(
    'quote_nullable',
    ['any'],
    TEXT,
    ([type]) => {
      const textOf = textCastOf(type, 'explicit');
      return (value, ctx) => (value === null ? 'NULL' : quoteLiteral(textOf(value, ctx)));
    },
    { isStrict: false, volatility: 'stable' },
  ),
  entry('num_nulls', [variadic('any')], INT4, (values) => values.filter((a) => a === null).length, {
    isStrict: false,
  }),
  entry(
    'num_nonnulls',
    [variadic('any')],
    INT4,
    (values) => values.filter((a) => a !== null).length,
    { isStrict: false },
  ),
  entry('hashtext', [TEXT], INT4, (text) => hashText(text).low | 0),
  entry('hashtextextended', [TEXT, INT8], INT8, (text, seed) => {
    const { high, low } = hashText(text, seed);
    return BigInt.asIntN(64, (BigInt(high) << 32n) | BigInt(low));
  }),
];

export const TEXT_FUNCTIONS: readonly FunctionEntry[] = [
  ...LENGTHS,
  ...SLICES,
  ...CHANGES,
  ...CODES,
  ...TESTS,
  ...REGEX_FUNCTIONS,
  ...VARIADIC,
];

function byteLength(value: string | Uint8Array): number {
  return Buffer.byteLength(value);
}
