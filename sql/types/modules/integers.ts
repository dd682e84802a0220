/** The integer types and `oid`. */
import { SqlError, invalidTextRepresentation } from '../../errors/sql-error.ts';
import { INT2, INT4, INT8, OID } from '../sql-type.ts';
import { sendInt8 } from './type-module.ts';
import { endOfDigits, endOfPrefixed, prefixedValue } from '../../parser/lexer/number-syntax.ts';
import type { TypeModule } from './type-module.ts';

const INT8_MAX = 9223372036854775807n;
const INT8_MIN = -9223372036854775808n;
const OID_MAX = 4294967295;

/** Fast path without a regular expression. Returns undefined unless the text is at most 15 digits, or their negative. */
function plainInteger(text: string): number | undefined {
  const { length } = text;
  const start = text.startsWith('-') ? 1 : 0;
  if (length === start || length > start + 15) return undefined;
  let value = 0;
  for (let i = start; i < length; i++) {
    const digit = text.charCodeAt(i) - 48;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return start === 1 && value !== 0 ? -value : value;
}

function integerReader(type: string, min: number, max: number): (text: string) => number {
  return (text) => {
    const plain = plainInteger(text);
    if (plain !== undefined && plain >= min && plain <= max) return plain;
    return Number(readInteger(text, type, min, max));
  };
}

export function decodeBigint(text: string): bigint {
  return BigInt(plainInteger(text) ?? readInteger(text, 'bigint', INT8_MIN, INT8_MAX));
}

/** Only ASCII whitespace may surround an integer. */
const SIGN = /^[ \t-\r]*[+-]?/;
const BLANKS = /^[ \t-\r]*$/;

/** Returns undefined for more digits than any integer type has, because converting millions of them takes seconds. */
function decimalValue(written: string): bigint | undefined {
  const digits = written.replace(/^[0_]+/, '');
  return digits.length > 40 ? undefined : BigInt(digits.replaceAll('_', ''));
}

function readInteger(
  text: string,
  type: string,
  min: number | bigint,
  max: number | bigint,
): bigint {
  const start = SIGN.exec(text)?.[0].length ?? 0;
  const prefixedEnd = endOfPrefixed(text, start);
  const end = Math.max(prefixedEnd, endOfDigits(text, start));
  const digits = text.slice(start, end);
  const size = prefixedEnd > start ? prefixedValue(digits) : decimalValue(digits);
  const value = size !== undefined && text[start - 1] === '-' ? -size : size;
  // Check the range before the syntax, because PostgreSQL reports overflow regardless of what follows the digits.
  if (value === undefined || value < min || value > max) throw integerOutOfRange(text, type);
  if (digits === '' || !BLANKS.test(text.slice(end))) throw invalidTextRepresentation(type, text);
  return value;
}

function decodeOid(text: string): number {
  if (!/^[ \t-\r]*[+-]?\d+[ \t-\r]*$/.test(text)) throw invalidTextRepresentation('oid', text);
  const value = Number(text);
  if (value > OID_MAX || value < -2147483648) throw integerOutOfRange(text, 'oid');
  return value < 0 ? value + OID_MAX + 1 : value + 0;
}

function integerOutOfRange(text: string, type: string): SqlError {
  return new SqlError('22003', `value "${text}" is out of range for type ${type}`);
}

const SMALLINT: TypeModule<number> = {
  type: INT2,
  arrayOid: 1005,
  operatorClassOid: 1979,
  name: 'int2',
  display: 'smallint',
  aliases: ['smallint'],
  category: 'N',
  length: 2,
  representation: 'int4',
  order: 'natural',
  position: Number,
  read: integerReader('smallint', -32768, 32767),
  print: (value) => value.toString(),
  receive: (input) => input.i16(),
  send: (value, writer) => writer.u16(value & 0xffff),
};

const INTEGER: TypeModule<number> = {
  type: INT4,
  arrayOid: 1007,
  operatorClassOid: 1978,
  name: 'int4',
  display: 'integer',
  aliases: ['int', 'integer'],
  category: 'N',
  length: 4,
  representation: 'int4',
  order: 'natural',
  position: Number,
  read: integerReader('integer', -2147483648, 2147483647),
  print: (value) => value.toString(),
  receive: (input) => input.i32(),
  send: (value, writer) => writer.u32(value >>> 0),
};

const BIGINT: TypeModule<bigint> = {
  type: INT8,
  arrayOid: 1016,
  operatorClassOid: 3124,
  name: 'int8',
  display: 'bigint',
  aliases: ['bigint'],
  category: 'N',
  length: 8,
  representation: 'int8',
  order: 'natural',
  position: Number,
  read: decodeBigint,
  print: (value) => value.toString(),
  receive: (input) => input.i64(),
  send: sendInt8,
};

const OBJECT_ID: TypeModule<number> = {
  type: OID,
  arrayOid: 1028,
  operatorClassOid: 1981,
  name: 'oid',
  category: 'N',
  isPreferred: true,
  length: 4,
  representation: 'int4',
  order: 'natural',
  read: decodeOid,
  print: (value) => value.toString(),
  receive: (input) => input.i32() >>> 0,
  send: (value, writer) => writer.u32(value >>> 0),
};

export const INTEGER_TYPES = [BIGINT, SMALLINT, INTEGER, OBJECT_ID];
