/**
 * The binary wire format of values, matching PostgreSQL's send and receive functions. Integers are big-endian, floats
 * are IEEE 754, dates and timestamps count from 2000-01-01, and `numeric` uses base-10,000 digits. A value that is too
 * short throws 08P01. A value that is too long or malformed throws 22P03.
 */
import { asBuffer } from '../../src/base/bytes.ts';
import type { ByteWriter } from '../../src/base/bytes.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { END_DATE_DAYS, MICROS_PER_DAY, MIN_DATE_DAYS } from './datetime/calendar.ts';
import {
  decodeBinaryArray,
  decodeBinaryRecord,
  encodeBinaryArray,
  encodeBinaryRecord,
} from './arrays/array-binary.ts';
import { formatUuid } from './text/characters.ts';
import { NamedOid } from './datum.ts';
import type { ArrayValue, Datum, Interval } from './datum.ts';
import {
  DECIMAL_INFINITY,
  DECIMAL_MINUS_INFINITY,
  DECIMAL_NAN,
  MAX_SCALE,
  applyNumericModifier,
  makeDecimal,
  pow10,
  rescale,
} from './numeric/decimal.ts';
import type { Decimal } from './numeric/decimal.ts';
import { UTF8 } from './text/encoding.ts';
import { applyIntervalModifier } from './intervals/interval-fields.ts';
import { DEFAULT_FORMAT } from './format-context.ts';
import { parseJson } from './json/json-document.ts';
import { normalizeJsonPath } from './json/json-path-parser.ts';
import { parseJsonb } from './json/jsonb-writer.ts';
import { roundMicros } from './numeric/rounding.ts';
import { INT8, XID8, boundTypeOf, elementOf, fieldsOf } from './sql-type.ts';
import type { SqlType } from './sql-type.ts';
import { packTimetz, unpackTimetz } from './datetime/time-tz.ts';
import { dateOutOfRange } from './datetime/temporal-errors.ts';
import { checkTimestamp, isInfiniteTimestamp, roundTimestamp } from './datetime/temporal.ts';
import { decodeLabel, encodeText, fitCharacters, truncateName } from './text-format.ts';
import { xid8Of } from './modules/xid8.ts';
import { BinaryInput } from './binary-input.ts';
import { applyModuleModifier, moduleOf } from './modules/all-modules.ts';
import { decodeBinaryRange, encodeBinaryRange } from './ranges/range-binary.ts';
import { unmixed } from './records/mixed-records.ts';

const DATE_INFINITY = 2147483647;
const DATE_MINUS_INFINITY = -2147483648;

export const JSONB_VERSION = 1;

const MAX_ZONE_SECONDS = 16 * 3600;

const NUMERIC_NEGATIVE = 0x4000;
const NUMERIC_NAN = 0xc000;
const NUMERIC_INFINITY = 0xd000;
const NUMERIC_MINUS_INFINITY = 0xf000;
const GROUP = 10000n;

/**
 * Decodes a binary value, given without its length word. Strings use `encoding`. Throws 08P01 if the value is too
 * short, and 22P03 if it is too long or malformed.
 */
export function decodeBinary(type: SqlType, value: Uint8Array, encoding = UTF8): Datum {
  const bytes = asBuffer(value);
  switch (type.name) {
    case 'int4':
      expectLength(bytes, 4);
      return bytes.readInt32BE();
    case 'int8':
      expectLength(bytes, 8);
      return bytes.readBigInt64BE();
    case 'int2':
      expectLength(bytes, 2);
      return bytes.readInt16BE();
    case 'oid':
    case 'reg':
      expectLength(bytes, 4);
      return bytes.readUInt32BE();
    case 'bool':
      expectLength(bytes, 1);
      return bytes[0] !== 0;
    case 'char':
      expectLength(bytes, 1);
      return bytes.readUInt8();
    case 'float8':
      expectLength(bytes, 8);
      return bytes.readDoubleBE();
    case 'float4':
      expectLength(bytes, 4);
      return bytes.readFloatBE();
    case 'text':
    case 'citext':
    case 'unknown':
      return encoding.decode(bytes);
    case 'opaque':
      if (type.oid !== XID8.oid) return encoding.decode(bytes);
      expectLength(bytes, 8);
      return xid8Of(bytes.readBigUInt64BE());
    case 'enum':
      return decodeLabel(type, encoding.decode(bytes));
    case 'name':
      return truncateName(encoding.decode(bytes));
    case 'varchar':
    case 'bpchar':
      return fitCharacters(encoding.decode(bytes), type, 'error');
    case 'json':
    case 'jsonb':
    case 'jsonpath':
      return decodeJson(type, bytes, encoding);
    case 'bytea':
      // Copy the bytes, because the connection reuses its buffer.
      return Buffer.from(bytes);
    case 'uuid':
      expectLength(bytes, 16);
      return formatUuid(bytes);
    case 'numeric':
      return applyNumericModifier(decodeNumeric(bytes), type.modifier);
    case 'date':
      expectLength(bytes, 4);
      return decodeDate(bytes.readInt32BE());
    case 'time':
      expectLength(bytes, 8);
      return decodeTime(bytes.readBigInt64BE(), type);
    case 'timetz': {
      expectLength(bytes, 12);
      const west = bytes.readInt32BE(8);
      if (Math.abs(west) >= MAX_ZONE_SECONDS) {
        throw new SqlError('22009', 'time zone displacement out of range');
      }
      return packTimetz({ micros: decodeTime(bytes.readBigInt64BE(), type), offset: -west + 0 });
    }
    case 'timestamp':
    case 'timestamptz':
      expectLength(bytes, 8);
      return decodeTimestamp(bytes.readBigInt64BE(), type);
    case 'interval':
      expectLength(bytes, 16);
      return applyIntervalModifier(
        {
          micros: bytes.readBigInt64BE(0),
          days: bytes.readInt32BE(8),
          months: bytes.readInt32BE(12),
        },
        type.modifier,
      );
    case 'array':
    case 'int2vector':
    case 'oidvector': {
      const element = elementOf(type);
      return decodeBinaryArray(bytes, element, (part) => decodeBinary(element, part, encoding));
    }
    case 'module': {
      const input = new BinaryInput(bytes, (text) => encoding.decode(text));
      const datum = moduleOf(type).receive(input);
      input.end();
      return applyModuleModifier(type, datum, false);
    }
    case 'range':
    case 'multirange':
      return decodeBinaryRange(type, bytes, (part) =>
        decodeBinary(boundTypeOf(type), part, encoding),
      );
    case 'void':
      return '';
    case 'record':
      if (type.relation === undefined) {
        throw notSupported('input of anonymous composite types is not implemented');
      }
      return decodeBinaryRecord(bytes, fieldsOf(type), (field, part) => {
        return decodeBinary(field, part, encoding);
      });
  }
}

const scratch = Buffer.alloc(16);

/** Appends the binary form of a non-null datum, without its length word. Strings are written in `encoding`. */
export function encodeBinary(
  type: SqlType,
  datum: Datum,
  writer: ByteWriter,
  encoding = UTF8,
): void {
  switch (type.name) {
    case 'int4':
    case 'oid':
      writer.u32((datum as number) >>> 0);
      return;
    case 'reg':
      writer.u32(datum instanceof NamedOid ? datum.oid : (datum as number));
      return;
    case 'int8':
    case 'time':
    case 'timestamp':
    case 'timestamptz':
      scratch.writeBigInt64BE(datum as bigint);
      writer.raw(scratch.subarray(0, 8));
      return;
    case 'timetz': {
      const { micros, offset } = unpackTimetz(datum as bigint);
      scratch.writeBigInt64BE(micros, 0);
      scratch.writeInt32BE(-offset, 8);
      writer.raw(scratch.subarray(0, 12));
      return;
    }
    case 'int2':
      writer.u8(((datum as number) >> 8) & 255);
      writer.u8((datum as number) & 255);
      return;
    case 'bool':
      writer.u8(datum === true ? 1 : 0);
      return;
    case 'char':
      writer.u8(datum as number);
      return;
    case 'float8':
      writer.f64(datum as number);
      return;
    case 'float4':
      scratch.writeFloatBE(datum as number);
      writer.raw(scratch.subarray(0, 4));
      return;
    case 'text':
    case 'varchar':
    case 'bpchar':
    case 'citext':
    case 'name':
    case 'unknown':
    case 'json':
      writer.raw(encoding.encode(datum as string));
      return;
    case 'opaque':
      if (type.oid === XID8.oid)
        encodeBinary(INT8, BigInt.asIntN(64, BigInt(datum as string)), writer);
      else writer.raw(encoding.encode(datum as string));
      return;
    case 'enum':
      writer.raw(encoding.encode(encodeText(type, datum, DEFAULT_FORMAT)));
      return;
    case 'jsonb':
    case 'jsonpath':
      writer.u8(JSONB_VERSION);
      writer.raw(encoding.encode(encodeText(type, datum, DEFAULT_FORMAT)));
      return;
    case 'bytea':
      writer.raw(datum as Uint8Array);
      return;
    case 'uuid':
      writer.raw(Buffer.from((datum as string).replaceAll('-', ''), 'hex'));
      return;
    case 'numeric':
      encodeNumeric(datum as Decimal, writer);
      return;
    case 'date':
      writer.u32(encodeDate(datum as number) >>> 0);
      return;
    case 'interval': {
      const value = datum as Interval;
      scratch.writeBigInt64BE(value.micros, 0);
      scratch.writeInt32BE(value.days, 8);
      scratch.writeInt32BE(value.months, 12);
      writer.raw(scratch);
      return;
    }
    case 'array':
    case 'int2vector':
    case 'oidvector': {
      const element = elementOf(type);
      encodeBinaryArray(datum as ArrayValue, element, writer, (part) => {
        encodeBinary(element, part, writer, encoding);
      });
      return;
    }
    case 'record': {
      const row = unmixed(type, datum);
      encodeBinaryRecord(fieldsOf(row.type), row.value as ArrayValue, writer, (field, part) => {
        encodeBinary(field, part, writer, encoding);
      });
      return;
    }
    case 'module':
      moduleOf(type).send(datum, writer, (text) => encoding.encode(text));
      return;
    case 'range':
    case 'multirange':
      encodeBinaryRange(type, datum, writer, (bound) => {
        encodeBinary(boundTypeOf(type), bound, writer, encoding);
      });
      return;
    case 'void':
      return;
  }
}

/** Decodes `json`, `jsonb` or `jsonpath`. All three are sent as text, the last two after a version byte. */
function decodeJson(type: SqlType, bytes: Buffer, encoding: typeof UTF8): Datum {
  if (type.name === 'json') {
    const text = encoding.decode(bytes);
    parseJson(text, false);
    return text;
  }
  if (bytes.length === 0) throw new SqlError('08P01', 'no data left in message');
  const version = bytes.readUInt8();
  if (version !== JSONB_VERSION) {
    throw new SqlError('22P03', `unsupported ${type.name} version number ${version}`);
  }
  const text = encoding.decode(bytes, 1);
  return type.name === 'jsonb' ? parseJsonb(text) : normalizeJsonPath(text);
}

function expectLength(bytes: Buffer, length: number): void {
  if (bytes.length < length) {
    throw new SqlError('08P01', 'insufficient data left in message');
  }
  if (bytes.length > length) {
    throw new SqlError('22P03', 'incorrect binary data format');
  }
}

function decodeDate(days: number): number {
  if (days === DATE_INFINITY) return Infinity;
  if (days === DATE_MINUS_INFINITY) return -Infinity;
  if (days < MIN_DATE_DAYS || days >= END_DATE_DAYS) throw dateOutOfRange();
  return days;
}

function encodeDate(days: number): number {
  return days === Infinity ? DATE_INFINITY : days === -Infinity ? DATE_MINUS_INFINITY : days;
}

function decodeTime(micros: bigint, type: SqlType): bigint {
  if (micros < 0n || micros > MICROS_PER_DAY) {
    throw new SqlError('22008', 'time out of range');
  }
  return roundMicros(micros, type.modifier);
}

function decodeTimestamp(micros: bigint, type: SqlType): bigint {
  if (isInfiniteTimestamp(micros)) return micros;
  return roundTimestamp(checkTimestamp(micros), type.modifier);
}

/**
 * Decodes a `numeric`. The header has the digit count, the weight of the first digit, the sign and the display scale.
 * The base-10,000 digits follow, two bytes each.
 */
function decodeNumeric(bytes: Buffer): Decimal {
  if (bytes.length < 8) throw new SqlError('08P01', 'insufficient data left in message');
  const count = bytes.readUInt16BE(0);
  const weight = bytes.readInt16BE(2);
  const sign = bytes.readUInt16BE(4);
  const scale = bytes.readUInt16BE(6);
  expectLength(bytes, 8 + count * 2);
  if (sign === NUMERIC_NAN) return DECIMAL_NAN;
  if (sign === NUMERIC_INFINITY) return DECIMAL_INFINITY;
  if (sign === NUMERIC_MINUS_INFINITY) return DECIMAL_MINUS_INFINITY;
  if (sign !== 0 && sign !== NUMERIC_NEGATIVE) {
    throw new SqlError('22P03', 'invalid sign in external "numeric" value');
  }
  if (scale > MAX_SCALE) {
    throw new SqlError('22P03', 'invalid scale in external "numeric" value');
  }
  let digits = '';
  for (let i = 0; i < count; i++) {
    const group = bytes.readUInt16BE(8 + i * 2);
    if (group >= 10000) {
      throw new SqlError('22P03', 'invalid digit in external "numeric" value');
    }
    digits += String(group).padStart(4, '0');
  }
  const exponent = (weight + 1 - count) * 4;
  const unscaled = BigInt(digits) * (sign === NUMERIC_NEGATIVE ? -1n : 1n);
  const exact =
    exponent >= 0 ? makeDecimal(unscaled * pow10(exponent), 0) : makeDecimal(unscaled, -exponent);
  if (exact.scale <= scale) return rescale(exact, scale);
  // Digits beyond the display scale are truncated, as in PostgreSQL.
  return makeDecimal(exact.unscaled / pow10(exact.scale - scale), scale);
}

function encodeNumeric(value: Decimal, writer: ByteWriter): void {
  if (value.kind !== 'finite') {
    const sign =
      value.kind === 'nan'
        ? NUMERIC_NAN
        : value.kind === 'infinity'
          ? NUMERIC_INFINITY
          : NUMERIC_MINUS_INFINITY;
    // The display scale field is 0x20 for infinities and 0 for NaN.
    writer.u32(0);
    writer.u32(((sign << 16) >>> 0) + (value.kind === 'nan' ? 0 : 0x20));
    return;
  }
  const isNegative = value.unscaled < 0n;
  const padding = (4 - (value.scale % 4)) % 4;
  let rest = (isNegative ? -value.unscaled : value.unscaled) * pow10(padding);
  const groups: number[] = [];
  const lowWeight = -(value.scale + padding) / 4;
  let skipped = 0;
  while (rest !== 0n) {
    const group = Number(rest % GROUP);
    rest /= GROUP;
    if (group === 0 && groups.length === 0) skipped++;
    else groups.push(group);
  }
  const weight = groups.length === 0 ? 0 : lowWeight + skipped + groups.length - 1;
  writer.u32(((groups.length << 16) | (weight & 0xffff)) >>> 0);
  writer.u32((((isNegative ? NUMERIC_NEGATIVE : 0) << 16) | value.scale) >>> 0);
  for (let i = groups.length - 1; i >= 0; i--) {
    const group = groups[i] ?? 0;
    writer.u8(group >> 8);
    writer.u8(group & 255);
  }
}
