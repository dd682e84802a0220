/**
 * Decodes the payloads of a row value according to the column's type. See row-value.ts for the format. The caller must
 * have checked that the payload ends within the row. A kind that is invalid for the type throws `ByteDecodeError`.
 */
import { ByteDecodeError, utf8Text } from '../../base/bytes.ts';
import { int64Of, uint64At } from '../../base/int64.ts';
import { appended } from '../../base/short-list.ts';
import { blanks, padCharacters } from '../types/text/characters.ts';
import { formatUuid } from '../types/text/uuid.ts';
import type { ArrayValue, Datum, Interval } from '../types/datum.ts';
import {
  DECIMAL_INFINITY,
  DECIMAL_MINUS_INFINITY,
  DECIMAL_NAN,
  MAX_SCALE,
  makeDecimal,
} from '../types/numeric/decimal.ts';
import type { Decimal } from '../types/numeric/decimal.ts';
import { characterLimit, elementOf, fieldsOf, isScalarType } from '../types/sql-type.ts';
import { rangeLayoutOf } from '../types/type-registry.ts';
import { moduleOf } from '../types/modules/all-modules.ts';
import type { SqlType } from '../types/sql-type.ts';
import { integerToDate } from '../types/modules/datetimes.ts';
import { DECIMAL_FLAG } from './row-value-write.ts';
import { listArray } from '../types/arrays/array.ts';

/** Decodes the payload in `bytes[start, end)`, whose entry has the given `kind`. */
export type PayloadReader = (bytes: Buffer, start: number, kind: number, end: number) => Datum;

/** Payload size in bytes of each fixed-size kind, indexed by kind. */
export const FIXED_PAYLOAD_BYTES: readonly number[] = [0, 1, 2, 4, 8, 0, 0, 16];
/** The size of the length before the content, for the kinds that have one. */
const LENGTH_BYTES: readonly (number | null)[] = [null, null, null, null, null, 1, 4, null];

/** Returns the offset after a payload. If the payload is truncated, the result is past the end of `bytes`. */
export function payloadEnd(bytes: Buffer, payload: number, kind: number): number {
  if (kind === 5) return payload + 1 + (bytes[payload] ?? bytes.length);
  if (kind !== 6) return payload + (FIXED_PAYLOAD_BYTES[kind] ?? 0);
  return payload + 4 <= bytes.length ? payload + 4 + bytes.readUInt32BE(payload) : bytes.length + 1;
}

export function payloadReaderFor(type: SqlType): PayloadReader {
  if (type.subtype !== undefined) return payloadReaderFor(rangeLayoutOf(type));
  if (type.element !== undefined) return arrayReader(payloadReaderFor(elementOf(type)));
  if (type.fields !== undefined) return rowReader(type);
  switch (moduleOf(type).representation) {
    case 'int4':
    case 'reg':
      return readInteger;
    case 'date':
      return (bytes, start, kind) => integerToDate(readInteger(bytes, start, kind));
    case 'int8':
      return readBigint;
    case 'bool':
      return (bytes, start, kind) => readInteger(bytes, start, kind) !== 0;
    case 'float8':
      return (bytes, start, kind) => {
        // A four-byte value was written before the column's type changed from `real`.
        if (kind === 3) return bytes.readFloatBE(start);
        if (kind !== 4) wrongKind();
        return bytes.readDoubleBE(start);
      };
    case 'float4':
      return (bytes, start, kind) => {
        if (kind !== 3) wrongKind();
        return bytes.readFloatBE(start);
      };
    case 'bpchar': {
      const length = characterLimit(type);
      if (length < 0) return readText;
      const empty = blanks(length);
      return (bytes, start, kind, end) => {
        const from = start + (LENGTH_BYTES[kind] ?? wrongKind());
        if (from === end) return empty;
        const text = utf8Text(bytes, from, end);
        // One UTF-16 unit per byte means that the text is ASCII, so its characters need not be counted.
        const isAscii = text.length === end - from;
        return isAscii ? text.padEnd(length) : padCharacters(text, length);
      };
    }
    case 'text':
    case 'enum':
    case 'citext':
    case 'void':
      return readText;
    case 'bytea':
    case 'jsonb':
      return (bytes, start, kind, end) =>
        bytes.subarray(start + (LENGTH_BYTES[kind] ?? wrongKind()), end);
    case 'uuid':
      return (bytes, start, kind) => {
        if (kind !== 7) wrongKind();
        return formatUuid(bytes, start);
      };
    case 'numeric':
      return readDecimal;
    case 'interval':
      return readInterval;
  }
}

const FIXED_SIZE: ReadonlySet<string> = new Set(
  'int4 reg date int8 bool float4 float8 uuid'.split(' '),
);

/** Returns false if the type's values are never stored with a length, and so never outside their row. */
export function mayBeLarge(type: SqlType): boolean {
  return !isScalarType(type) || !FIXED_SIZE.has(moduleOf(type).representation);
}

/** Returns a decoder for the content of a large value, which is stored without the length before it. */
export function contentReaderFor(type: SqlType): (content: Buffer, kind: number) => Datum {
  const read = payloadReaderFor(type);
  return (content, kind) =>
    read(content, -(LENGTH_BYTES[kind] ?? wrongKind()), kind, content.length);
}

function readInteger(bytes: Buffer, start: number, kind: number): number {
  switch (kind) {
    case 1:
      return ((bytes[start] ?? 0) << 24) >> 24;
    case 2:
      return (((bytes[start] ?? 0) << 24) >> 16) | (bytes[start + 1] ?? 0);
    case 3:
      return int32At(bytes, start);
    case 4:
      return Number(bytes.readBigInt64BE(start));
    default:
      throw new ByteDecodeError('not an integer in row');
  }
}

function readBigint(bytes: Buffer, start: number, kind: number): bigint {
  if (kind === 4) return int64Of(int32At(bytes, start), int32At(bytes, start + 4));
  const value = readInteger(bytes, start, kind);
  return int64Of(value >> 31, value);
}

function int32At(bytes: Buffer, at: number): number {
  const high = ((bytes[at] ?? 0) << 24) | ((bytes[at + 1] ?? 0) << 16);
  return high | ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0);
}

function readText(bytes: Buffer, start: number, kind: number, end: number): string {
  return utf8Text(bytes, start + (LENGTH_BYTES[kind] ?? wrongKind()), end);
}

function readDecimal(bytes: Buffer, start: number, kind: number, end: number): Decimal {
  const from = start + (LENGTH_BYTES[kind] ?? wrongKind());
  switch (bytes[from]) {
    case DECIMAL_FLAG.nan:
      return DECIMAL_NAN;
    case DECIMAL_FLAG.infinity:
      return DECIMAL_INFINITY;
    case DECIMAL_FLAG.minusInfinity:
      return DECIMAL_MINUS_INFINITY;
    case DECIMAL_FLAG.positive:
    case DECIMAL_FLAG.negative:
      break;
    default:
      throw new ByteDecodeError('bad numeric in row');
  }
  if (end - from < 4) throw new ByteDecodeError('bad numeric in row');
  const scale = bytes.readUInt16BE(from + 1);
  if (scale > MAX_SCALE) throw new ByteDecodeError('bad numeric in row');
  const unscaled =
    end - from <= 11 ? uint64At(bytes, from + 3, end) : longUnsignedAt(bytes, from + 3, end);
  return makeDecimal(bytes[from] === DECIMAL_FLAG.negative ? -unscaled : unscaled, scale);
}

/** Reads an integer of more than eight bytes. */
function longUnsignedAt(bytes: Buffer, start: number, end: number): bigint {
  // Quotients usually have 16 to 20 decimals, and parsing text would take several times as long.
  if (end - start <= 16)
    return (uint64At(bytes, start, end - 8) << 64n) | uint64At(bytes, end - 8, end);
  return BigInt(`0x${bytes.toString('hex', start, end)}`);
}

function readInterval(bytes: Buffer, start: number, kind: number, end: number): Interval {
  const from = start + (LENGTH_BYTES[kind] ?? wrongKind());
  if (end - from !== 16) throw new ByteDecodeError('bad interval in row');
  return {
    micros: bytes.readBigInt64BE(from),
    days: bytes.readInt32BE(from + 8),
    months: bytes.readInt32BE(from + 12),
  };
}

function arrayReader(read: PayloadReader): PayloadReader {
  return (bytes, start, kind, end): ArrayValue => {
    let dimensions: number | undefined;
    let lengths: number[] = [];
    let lowerBounds: number[] = [];
    let elements: Datum[] = [];
    for (let at = start + (LENGTH_BYTES[kind] ?? wrongKind()); at < end;) {
      const entry = bytes[at] ?? 0;
      const payload = at + 1;
      at = payloadEnd(bytes, payload, entry);
      if (at > end) throw new ByteDecodeError('array in row is truncated');
      if (lowerBounds.length === dimensions) {
        elements = appended(elements, entry === 0 ? null : read(bytes, payload, entry, at));
        continue;
      }
      const number = readInteger(bytes, payload, entry);
      if (dimensions === undefined) dimensions = number;
      else if (lengths.length < dimensions) lengths = appended(lengths, number);
      else lowerBounds = appended(lowerBounds, number);
    }
    if (lowerBounds.length !== dimensions) throw new ByteDecodeError('array in row is truncated');
    return { lengths, lowerBounds, elements };
  };
}

/** Returns a reader for composite values. It skips stored fields that have been dropped from the type. */
function rowReader(type: SqlType): PayloadReader {
  const fields = fieldsOf(type);
  const readers = new Map(
    fields.map((field, place) => {
      return [field.id ?? place + 1, { place, read: payloadReaderFor(field.type) }] as const;
    }),
  );
  return (bytes, start, kind, end): ArrayValue => {
    const elements = fields.map((): Datum => null);
    for (let at = start + (LENGTH_BYTES[kind] ?? wrongKind()); at < end;) {
      const idKind = bytes[at] ?? 0;
      const entry = payloadEnd(bytes, at + 1, idKind);
      const valueKind = bytes[entry] ?? 0;
      const next = payloadEnd(bytes, entry + 1, valueKind);
      if (next > end) throw new ByteDecodeError('composite value in row is truncated');
      const field = readers.get(readInteger(bytes, at + 1, idKind));
      if (field !== undefined)
        elements[field.place] = field.read(bytes, entry + 1, valueKind, next);
      at = next;
    }
    return listArray(elements);
  };
}

function wrongKind(): never {
  throw new ByteDecodeError('unexpected kind of column in row');
}
