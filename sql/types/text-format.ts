/**
 * The text format of all types, used for literals, text parameters, COPY and text result columns. Errors have
 * PostgreSQL's codes (22P02, 22003, 22001, 22007, 22008) and wording. The integer and string paths allocate only the
 * resulting value.
 */
import { asBuffer } from '../../src/base/bytes.ts';
import { SqlError, invalidTextRepresentation, notSupported } from '../errors/sql-error.ts';
import {
  characterCount,
  normalizeUuid,
  offsetOfCharacter,
  padCharacters,
  trimSpace,
  mapPieces,
} from './text/characters.ts';
import { NamedOid } from './datum.ts';
import { decodeArray, decodeVector, encodeArray, encodeVector } from './arrays/array-text.ts';
import type { ArrayValue, Datum, Interval } from './datum.ts';
import { applyNumericModifier, formatDecimal, parseDecimal } from './numeric/decimal.ts';
import type { Decimal } from './numeric/decimal.ts';
import { labelOfRank, rankOfLabel } from './enumeration.ts';
import { formatFloat4, formatFloat8 } from './numeric/float-format.ts';
import type { FormatContext, ReadContext } from './format-context.ts';
import { formatInterval } from './intervals/interval-format.ts';
import { parseInterval } from './intervals/interval-parse.ts';
import { parseJson } from './json/json-document.ts';
import { normalizeJsonPath } from './json/json-path-parser.ts';
import { JsonbNode } from './json/jsonb-node.ts';
import { formatJsonb } from './json/jsonb-text.ts';
import { parseJsonb } from './json/jsonb-writer.ts';
import { roundMicros } from './numeric/rounding.ts';
import { decodeSingleByte, encodeSingleByte } from './text/single-byte.ts';
import {
  ACLITEM,
  XID8,
  boundTypeOf,
  characterLimit,
  displayName,
  elementOf,
  enumerationOf,
  fieldsOf,
} from './sql-type.ts';
import type { SqlType } from './sql-type.ts';
import {
  formatClock,
  formatDate,
  formatTimestamp,
  formatTimestamptz,
} from './datetime/temporal-format.ts';
import {
  parseDate,
  parseTime,
  parseTimestamp,
  parseTimestamptz,
  parseTimetz,
} from './datetime/temporal-parse.ts';
import { roundTimestamp } from './datetime/temporal.ts';
import { packTimetz, unpackTimetz } from './datetime/time-tz.ts';
import { formatOffset } from './zones/time-zone.ts';
import { decodeRecord, encodeRecord } from './records/record-text.ts';
import { listArray } from './arrays/array.ts';
import { decodeAclItem } from './modules/acl-item.ts';
import { decodeXid8 } from './modules/xid8.ts';
import { delimiterOf, applyModuleModifier, moduleOf } from './modules/all-modules.ts';
import { decodeRange, encodeRange } from './ranges/range-text.ts';
import { shippedName, shippedOid } from './search/shipped.ts';
import { unmixed } from './records/mixed-records.ts';
import { requireHeap } from '../errors/out-of-memory.ts';

const INT8_MAX = 9223372036854775807n;
const INT8_MIN = -9223372036854775808n;
const OID_MAX = 4294967295;
/** Maximum length of a `name` in bytes, which is PostgreSQL's NAMEDATALEN - 1. */
export const NAME_BYTES = 63;

/** Heap bytes to reserve per character of input that may be parsed into many elements. */
const PARSING_BYTES = 24;
const LONG_INPUT_LENGTH = 1 << 16;
const UNPARSED_TYPES: ReadonlySet<string> = new Set([
  'text',
  'citext',
  'unknown',
  'varchar',
  'bpchar',
  'bytea',
]);

/**
 * Parses the text form of a value, such as a literal, a text parameter or a COPY field. The type modifier applies as in
 * an assignment: a string that is too long for `varchar(n)` throws 22001 unless the excess is all spaces.
 */
export function decodeText(type: SqlType, text: string, ctx: ReadContext): Datum {
  if (text.length > LONG_INPUT_LENGTH && !UNPARSED_TYPES.has(type.name)) {
    requireHeap(text.length * PARSING_BYTES);
  }
  switch (type.name) {
    case 'int4':
      return decodeInteger(text, type, -2147483648, 2147483647);
    case 'int8':
      return decodeBigint(text);
    case 'text':
    case 'citext':
    case 'unknown':
      return text;
    case 'varchar':
      return fitCharacters(text, type, 'error');
    case 'bpchar':
      return fitCharacters(text, type, 'error');
    case 'int2':
      return decodeInteger(text, type, -32768, 32767);
    case 'oid':
      return decodeOid(text);
    case 'bool':
      return decodeBool(text);
    case 'numeric':
      return applyNumericModifier(parseDecimal(text), type.modifier);
    case 'float8':
      return decodeFloat(text, type);
    case 'float4':
      return decodeFloat(text, type);
    case 'enum':
      return decodeLabel(type, text);
    case 'name':
      return truncateName(text);
    case 'char':
      return decodeSingleByte(text);
    case 'bytea':
      return decodeBytea(text);
    case 'json':
      parseJson(text, false);
      return text;
    case 'jsonb':
      return parseJsonb(text);
    case 'jsonpath':
      return normalizeJsonPath(text);
    case 'uuid': {
      const uuid = normalizeUuid(text);
      if (uuid === undefined) throw invalidTextRepresentation('uuid', text);
      return uuid;
    }
    case 'date':
      return parseDate(text, ctx);
    case 'time':
      return roundMicros(parseTime(text, ctx), type.modifier);
    case 'timetz': {
      const time = parseTimetz(text, ctx);
      return packTimetz({ ...time, micros: roundMicros(time.micros, type.modifier) });
    }
    case 'timestamp':
      return roundTimestamp(parseTimestamp(text, ctx), type.modifier);
    case 'timestamptz':
      return roundTimestamp(parseTimestamptz(text, ctx), type.modifier);
    case 'interval':
      return parseInterval(text, ctx.intervalStyle, type.modifier);
    case 'array': {
      const element = elementOf(type);
      return decodeArray(text, (part) => decodeText(element, part, ctx), delimiterOf(element));
    }
    case 'int2vector':
    case 'oidvector': {
      const element = elementOf(type);
      return decodeVector(text, (part) => decodeText(element, part, ctx));
    }
    case 'reg':
      if (/^\d{1,9}$/.test(text)) return Number(text);
      return shippedOid(type.oid, text) ?? ctx.objectNames.oidOf(type.oid, text);
    case 'opaque':
      if (type.oid === ACLITEM.oid) return decodeAclItem(text, ctx.objectNames);
      return type.oid === XID8.oid ? decodeXid8(text) : text;
    case 'module':
      return applyModuleModifier(type, moduleOf(type).read(text, ctx), false);
    case 'range':
    case 'multirange':
      return decodeRange(type, text, (bound) => decodeText(boundTypeOf(type), bound, ctx));
    case 'void':
      return '';
    case 'record':
      return decodeRow(type, text, ctx);
  }
}

function decodeRow(type: SqlType, text: string, ctx: ReadContext): Datum {
  if (type.relation === undefined) {
    throw notSupported('input of anonymous composite types is not implemented');
  }
  const fields = fieldsOf(type);
  const texts = decodeRecord(text, fields.length);
  return listArray(
    fields.map((field, i) => {
      const part = texts[i] ?? null;
      return part === null ? null : decodeText(field.type, part, ctx);
    }),
  );
}

/** Returns the text form of a non-null datum. */
export function encodeText(type: SqlType, datum: Datum, ctx: FormatContext): string {
  switch (type.name) {
    case 'int2':
    case 'int4':
    case 'int8':
    case 'oid':
      return (datum as number | bigint).toString();
    case 'text':
    case 'varchar':
    case 'bpchar':
    case 'citext':
    case 'name':
    case 'uuid':
    case 'unknown':
    case 'void':
    case 'json':
    case 'jsonpath':
      return datum as string;
    case 'opaque':
      return type.oid === XID8.oid ? BigInt(datum as string).toString() : (datum as string);
    case 'module':
      return moduleOf(type).print(datum, ctx);
    case 'range':
    case 'multirange':
      return encodeRange(type, datum, (bound) => encodeText(boundTypeOf(type), bound, ctx));
    case 'enum':
      return labelOfRank(enumerationOf(type), datum as string);
    case 'jsonb':
      return formatJsonb(JsonbNode.of(datum));
    case 'reg':
      if (datum instanceof NamedOid) return datum.name;
      return shippedName(type.oid, datum as number) ?? (datum as number).toString();
    case 'bool':
      return datum === true ? 't' : 'f';
    case 'numeric':
      return formatDecimal(datum as Decimal);
    case 'float8':
      return formatFloat8(datum as number, ctx.extraFloatDigits);
    case 'float4':
      return formatFloat4(datum as number, ctx.extraFloatDigits);
    case 'char':
      return encodeSingleByte(datum as number);
    case 'bytea':
      return encodeBytea(datum as Uint8Array, ctx.byteaOutput);
    case 'date':
      return formatDate(datum as number, ctx);
    case 'time':
      return formatClock(datum as bigint);
    case 'timetz': {
      const { micros, offset } = unpackTimetz(datum as bigint);
      return formatClock(micros) + formatOffset(offset);
    }
    case 'timestamp':
      return formatTimestamp(datum as bigint, ctx);
    case 'timestamptz':
      return formatTimestamptz(datum as bigint, ctx);
    case 'interval':
      return formatInterval(datum as Interval, ctx.intervalStyle);
    case 'array': {
      const element = elementOf(type);
      return encodeArray(
        datum as ArrayValue,
        (part) => encodeText(element, part, ctx),
        delimiterOf(element),
      );
    }
    case 'record': {
      const row = unmixed(type, datum);
      const { elements } = row.value as ArrayValue;
      return encodeRecord(
        fieldsOf(row.type).map((field, i) => {
          const value = elements[i] ?? null;
          return value === null ? null : encodeText(field.type, value, ctx);
        }),
      );
    }
    case 'int2vector':
    case 'oidvector': {
      const element = elementOf(type);
      return encodeVector(datum as ArrayValue, (part) => encodeText(element, part, ctx));
    }
  }
}

export function decodeLabel(type: SqlType, text: string): string {
  const rank = rankOfLabel(enumerationOf(type), text);
  if (rank !== undefined) return rank;
  throw new SqlError('22P02', `invalid input value for enum ${displayName(type)}: "${text}"`);
}

function decodeInteger(text: string, type: SqlType, min: number, max: number): number {
  const length = text.length;
  if (length > 0 && length < 10) {
    // Fast path without a regular expression, for an optional minus sign and at most nine digits.
    const isNegative = text.charCodeAt(0) === 45;
    let value = 0;
    let i = isNegative ? 1 : 0;
    for (; i < length; i++) {
      const digit = text.charCodeAt(i) - 48;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    if (i === length && !(isNegative && length === 1)) {
      const signed = isNegative && value !== 0 ? -value : value;
      if (signed < min || signed > max) throw integerOutOfRange(text, type);
      return signed;
    }
  }
  const digits = LEADING_INTEGER.exec(text)?.[0] ?? '';
  const value = Number(digits);
  // Check the range before the syntax, because PostgreSQL reports overflow regardless of what follows the digits.
  if (value < min || value > max) throw integerOutOfRange(text, type);
  if (digits === '' || !BLANKS.test(text.slice(digits.length))) {
    throw invalidTextRepresentation(displayName(type), text);
  }
  return value + 0;
}

/** Only ASCII whitespace may surround an integer. */
const LEADING_INTEGER = /^[ \t-\r]*[+-]?\d+/;
const BLANKS = /^[ \t-\r]*$/;

function decodeBigint(text: string): bigint {
  const digits = LEADING_INTEGER.exec(text)?.[0] ?? '';
  const value = BigInt(digits.replace('+', ''));
  if (value > INT8_MAX || value < INT8_MIN) {
    throw new SqlError('22003', `value "${text}" is out of range for type bigint`);
  }
  if (digits === '' || !BLANKS.test(text.slice(digits.length))) {
    throw invalidTextRepresentation('bigint', text);
  }
  return value;
}

function decodeOid(text: string): number {
  if (!/^[ \t-\r]*[+-]?\d+[ \t-\r]*$/.test(text)) throw invalidTextRepresentation('oid', text);
  const value = Number(text);
  if (value > OID_MAX || value < -2147483648) {
    throw new SqlError('22003', `value "${text}" is out of range for type oid`);
  }
  return value < 0 ? value + OID_MAX + 1 : value + 0;
}

function integerOutOfRange(text: string, type: SqlType): SqlError {
  return new SqlError('22003', `value "${text}" is out of range for type ${displayName(type)}`);
}

/** Parses a boolean: 1, 0, or any unambiguous prefix of true, false, yes, no, on or off. */
function decodeBool(text: string): boolean {
  const word = trimSpace(text).toLowerCase();
  if (word !== '') {
    if (word === '1' || word === 'on' || 'true'.startsWith(word) || 'yes'.startsWith(word)) {
      return true;
    }
    if (word === '0' || word === 'of' || word === 'off') return false;
    if ('false'.startsWith(word) || 'no'.startsWith(word)) return false;
  }
  throw invalidTextRepresentation('boolean', text);
}

function decodeFloat(text: string, type: SqlType): number {
  const trimmed = trimSpace(text);
  if (/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(trimmed)) {
    const value = type.name === 'float4' ? Math.fround(Number(trimmed)) : Number(trimmed);
    const isUnderflow = value === 0 && /[1-9]/.test(trimmed.replace(/e.*$/i, ''));
    if (!Number.isFinite(value) || isUnderflow) {
      throw new SqlError('22003', `"${text}" is out of range for type ${displayName(type)}`);
    }
    return value;
  }
  if (/^[+-]?0x[\da-f]+$/i.test(trimmed)) {
    const value = Number(trimmed.replace(/^[+-]/, ''));
    return trimmed.startsWith('-') ? -value : value;
  }
  switch (trimmed.toLowerCase()) {
    case 'nan':
    case '+nan':
    case '-nan':
      return NaN;
    case 'inf':
    case '+inf':
    case 'infinity':
    case '+infinity':
      return Infinity;
    case '-inf':
    case '-infinity':
      return -Infinity;
    default:
      throw invalidTextRepresentation(displayName(type), text);
  }
}

/**
 * Fits a string to `varchar(n)` or `character(n)`. With 'error' (input and assignment), a string that is too long is
 * rejected unless the excess is all spaces. With 'cut' (explicit casts), it is truncated.
 */
export function fitCharacters(text: string, type: SqlType, tooLong: 'error' | 'cut'): string {
  const limit = characterLimit(type);
  if (limit < 0) return text;
  if (text.length > limit && characterCount(text) > limit) {
    const end = offsetOfCharacter(text, limit);
    if (tooLong === 'error' && !/^ *$/.test(text.slice(end))) {
      throw new SqlError('22001', `value too long for type ${displayName(type)}(${limit})`);
    }
    return text.slice(0, end);
  }
  return type.name === 'bpchar' ? padCharacters(text, limit) : text;
}

/** Truncates a name to `bytes` bytes of UTF-8, at a character boundary. */
export function truncateName(text: string, bytes = NAME_BYTES): string {
  if (text.length * 3 <= bytes || Buffer.byteLength(text, 'utf8') <= bytes) return text;
  let end = Math.min(text.length, bytes);
  while (Buffer.byteLength(text.slice(0, end), 'utf8') > bytes) end--;
  if ((text.charCodeAt(end - 1) & 0xfc00) === 0xd800) end--;
  return text.slice(0, end);
}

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
