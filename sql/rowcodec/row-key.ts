/**
 * Order-preserving encoding of column values into keys. Each value is encoded as a "piece" whose bytewise order equals
 * the order of the values (see compare.ts). Pieces are concatenated without separators, and decoding needs only the
 * column types.
 *
 *   NULL      0x02 if it sorts first, 0xf8 if it sorts last (before the complement of a descending column)
 *   numbers   see key-numbers.ts. Dates, times, timestamps and interval lengths are integers.
 *   bool      0x80 for false, 0x81 for true
 *   text      0x80, the UTF-8 bytes, then 0x01. Text never contains NUL.
 *             Escapes: 0x01 -> 0x02 0x01, 0x02 -> 0x02 0x02
 *             In a collation with a locale, that is preceded by 0x80, the sort key and 0x01. A nondeterministic
 *             collation leaves the text empty.
 *   enums     the label's rank as text. The rank sorts like the label and never changes (types/enumeration.ts).
 *   bytea     0x80, the bytes, then 0x01
 *             Escapes: 0x00 -> 0x02 0x03, 0x01 -> 0x02 0x04, 0x02 -> 0x02 0x05
 *   uuid      0x80, then sixteen bytes
 *   jsonb     see key-json.ts
 *   rows      see key-rows.ts
 *   ranges    like the composite values that represent them
 *   others    like their representation, or their sort key as bytea (types/modules/type-module.ts)
 *   arrays    0x80, the elements encoded like columns (NULLs last), 0x01, 0x80 + the number of dimensions,
 *             then as integers the lengths (only with several dimensions) and the lower bounds
 *
 * In a descending column every byte is complemented. No piece starts with a byte below 0x02 or above 0xfd, so the end
 * mark of a row key (0x01) sorts before any further piece. Values that compare equal, such as 1.0 and 1.00, have the
 * same piece (see `keyKeepsValue`). A malformed piece throws `ByteDecodeError`.
 */
import { ByteDecodeError } from '../../base/bytes.ts';
import { int64Of } from '../../base/int64.ts';
import { lowerCase, padCharacters } from '../types/text/characters.ts';
import { formatUuid, writeUuid } from '../types/text/uuid.ts';
import { incomparable, trimBlanks, comparedTextFor } from '../types/compare.ts';
import type { ArrayValue, Datum, Value } from '../types/datum.ts';
import type { Decimal } from '../types/numeric/decimal.ts';
import { dateToInteger, integerToDate } from '../types/modules/datetimes.ts';
import type { Representation, RepresentedAs } from '../types/modules/type-module.ts';
import { moduleOf } from '../types/modules/all-modules.ts';
import { rangeLayoutOf } from '../types/type-registry.ts';
import { intervalSpan } from '../types/intervals/interval.ts';
import { characterLimit, elementOf, fieldsOf, isScalarType } from '../types/sql-type.ts';
import { numericScale, rescale } from '../types/numeric/decimal.ts';
import { JsonbNode } from '../types/json/jsonb-node.ts';
import type { SqlType } from '../types/sql-type.ts';
import {
  byteAt,
  complementText,
  decodeKeyDecimal,
  decodeKeyFloat,
  decodeKeyInteger,
  decodeKeyNumber,
  encodeKeyBigint,
  encodeKeyDecimal,
  encodeKeyFloat,
  encodeKeyInteger,
} from './key-numbers.ts';
import type { KeyCursor } from './key-numbers.ts';
import { decodeKeyJson, encodeKeyJson } from './key-json.ts';
import { decodeKeyBytes, decodeKeyText, encodeKeyBytes, encodeKeyText } from './key-texts.ts';
import { decodeKeyRow, encodeKeyRow } from './key-rows.ts';
import type { Collation } from '../types/text/collation.ts';
import {
  activeCollation,
  fieldInOrder,
  sortKeyFor,
  tieBreakerOf,
} from '../types/text/collation.ts';

export interface KeyColumn {
  readonly type: SqlType;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
}

const NULL_FIRST = '\x02';
const NULL_LAST = '\xf8';
const NULL_FIRST_CODE = 0x02;
const NULL_LAST_CODE = 0xf8;
const MICROS_PER_DAY = 86400000000n;

/** Encodes the key columns of `row`, which are at the `ordinals` given to `compileKeyEncoder`. */
export type KeyEncoder = (row: readonly Datum[]) => string;
/**
 * Decodes the key columns, starting at `offset`, into `out[slots[i]]`. A column with slot -1 is skipped. Returns the
 * offset after the last column.
 */
export type KeyDecoder = (key: string, offset: number, out: Datum[]) => number;

type PieceEncoder = (datum: Datum) => string;
type PieceReader = (key: string, cursor: KeyCursor, header: number, mask: number) => Datum;

/** Encodes one column value, which may be NULL. A key is the concatenation of such pieces. */
export function encodeKeyPiece(column: KeyColumn, datum: Datum): string {
  return pieceEncoderFor(column)(datum);
}

/**
 * Returns an encoder for one column. It is faster than `encodeKeyPiece` for many values, because it dispatches on the
 * type only once.
 */
export function pieceEncoderFor(column: KeyColumn): PieceEncoder {
  const encode = presentEncoderFor(column);
  const nullPiece = nullPieceOf(column);
  return (datum) => (datum === null ? nullPiece : encode(datum));
}

/** Like `pieceEncoderFor`, for values that are not NULL. */
export function presentEncoderFor({ type, isDescending }: KeyColumn): PieceEncoder {
  const encode = valueEncoderFor(type);
  return isDescending ? (datum) => complementText(encode(datum)) : encode;
}

export function compileKeyEncoder(
  columns: readonly KeyColumn[],
  ordinals: readonly number[],
): KeyEncoder {
  const steps = columns.map((column, i) => ({
    ordinal: ordinals[i] ?? 0,
    encode: presentEncoderFor(column),
    nullPiece: nullPieceOf(column),
  }));
  return (row) => {
    let text = '';
    for (let i = 0; i < steps.length; i++) {
      const { ordinal, encode, nullPiece } = steps[i] as (typeof steps)[number];
      const datum = row[ordinal] ?? null;
      text += datum === null ? nullPiece : encode(datum);
    }
    return text;
  };
}

export function compileKeyDecoder(
  columns: readonly KeyColumn[],
  slots: readonly number[],
): KeyDecoder {
  const steps = columns.map((column, i) => ({
    mask: column.isDescending ? 255 : 0,
    read: pieceReaderFor(column.type),
    slot: slots[i] ?? -1,
  }));
  return (key, offset, out) => {
    const cursor: KeyCursor = { offset };
    for (let i = 0; i < steps.length; i++) {
      const { mask, read, slot } = steps[i] as (typeof steps)[number];
      if (cursor.offset >= key.length) throw new ByteDecodeError('key is truncated');
      const header = key.charCodeAt(cursor.offset++) ^ mask;
      const isNull = header === NULL_FIRST_CODE || header === NULL_LAST_CODE;
      const datum = isNull ? null : read(key, cursor, header, mask);
      if (slot >= 0) out[slot] = datum;
    }
    return cursor.offset;
  };
}

/**
 * Returns true if a value of this type can be restored exactly from its key encoding. Otherwise the column must also be
 * stored in the row value. For example, keys lose the display scale of numerics (also inside jsonb), the sign of -0,
 * the split of an interval into months, days and time, the case of citext and the trailing spaces of unlimited
 * `character`.
 */
export function keyKeepsValue(type: SqlType): boolean {
  if (type.element !== undefined) return keyKeepsValue(elementOf(type));
  return isScalarType(type) && scalarCodec(type).keepsValue(type);
}

function nullPieceOf(column: KeyColumn): string {
  const isLow = column.isNullsFirst !== column.isDescending;
  const piece = isLow ? NULL_FIRST : NULL_LAST;
  return column.isDescending ? complementText(piece) : piece;
}

/** The key encoding of the non-null datums of one representation. */
interface PieceCodec<T = Datum> {
  encode(this: void, datum: T): string;
  readonly readerFor: (type: SqlType) => PieceReader;
  readonly keepsValue: (type: SqlType) => boolean;
}

function exact<T>(encode: (datum: T) => string, read: PieceReader): PieceCodec<T> {
  return { encode, readerFor: () => read, keepsValue: () => true };
}

/** Returns a codec that gives the same piece to values that are equal but not identical. */
function lossy<T>(encode: (datum: T) => string, read: PieceReader): PieceCodec<T> {
  return { encode, readerFor: () => read, keepsValue: () => false };
}

const INTEGER = exact(encodeKeyInteger, decodeKeyNumber);
const FLOAT = lossy(encodeKeyFloat, (key, cursor, _header, mask) =>
  decodeKeyFloat(key, cursor, mask),
);
const STRING = exact(encodeKeyText, decodeKeyText);

const CODECS: { readonly [Name in Representation]: PieceCodec<RepresentedAs[Name]> } = {
  bool: exact(
    (value) => (value ? '\x81' : '\x80'),
    (_key, _cursor, header) => header === 0x81,
  ),
  int4: INTEGER,
  reg: INTEGER,
  date: exact(
    (days) => encodeKeyInteger(dateToInteger(days)),
    (key, cursor, header, mask) => integerToDate(decodeKeyNumber(key, cursor, header, mask)),
  ),
  int8: exact(encodeKeyBigint, (key, cursor, header, mask) => {
    const value = decodeKeyInteger(key, cursor, header, mask);
    return typeof value === 'bigint' ? value : int64Of(Math.floor(value / 2 ** 32), value | 0);
  }),
  float4: FLOAT,
  float8: FLOAT,
  numeric: {
    encode: encodeKeyDecimal,
    readerFor: numericReader,
    keepsValue: ({ modifier }) => modifier >= 4 && numericScale(modifier) >= 0,
  },
  text: STRING,
  bpchar: {
    encode: (text) => encodeKeyText(trimBlanks(text)),
    readerFor: paddingReader,
    keepsValue: ({ modifier }) => modifier >= 4,
  },
  citext: lossy((text) => encodeKeyText(lowerCase(text)), decodeKeyText),
  enum: STRING,
  void: exact(
    () => '\x80',
    () => '',
  ),
  uuid: exact(encodeUuidPiece, decodeUuidPiece),
  bytea: exact(encodeKeyBytes, decodeKeyBytes),
  jsonb: lossy((datum) => encodeKeyJson(JsonbNode.of(datum)), decodeKeyJson),
  interval: lossy((interval) => encodeKeyBigint(intervalSpan(interval)), decodeIntervalPiece),
};

function scalarCodec(type: SqlType): PieceCodec {
  const { order, representation } = moduleOf(type);
  const collation = activeCollation(type);
  if (collation !== undefined) return collatedCodec(type, collation, CODECS[representation]);
  if (order === 'natural') return CODECS[representation];
  return lossy((datum: Value) => {
    if (order === 'none') throw incomparable('a comparison function', type);
    return encodeKeyBytes(order.sortKey(datum));
  }, decodeKeyBytes);
}

/** A nondeterministic piece decodes to its sort key in hexadecimal. Hash partitioning depends on that. */
function collatedCodec(type: SqlType, collation: Collation, plain: PieceCodec): PieceCodec<string> {
  const [keyOf, textOf] = [sortKeyFor(collation), comparedTextFor(type)];
  const hasText = collation.isNondeterministic !== true;
  const readText = plain.readerFor(type);
  const read: PieceReader = (key, cursor, header, mask) => {
    const start = cursor.offset;
    const end = key.indexOf(mask === 0 ? '\x01' : '\xfe', start);
    if (header !== 0x80 || end < 0) throw new ByteDecodeError('bad sort key');
    cursor.offset = end + 2;
    const text = readText(key, cursor, byteAt(key, end + 1) ^ mask, mask);
    return hasText ? text : Buffer.from(key.slice(start, end), 'latin1').toString('hex');
  };
  const encode = (datum: string): string => {
    const text = textOf(datum);
    return `\x80${keyOf(text)}\x01${encodeKeyText(tieBreakerOf(collation, text))}`;
  };
  return hasText && plain.keepsValue(type) ? exact(encode, read) : lossy(encode, read);
}

function valueEncoderFor(type: SqlType): PieceEncoder {
  if (isScalarType(type)) return scalarCodec(type).encode;
  if (type.subtype !== undefined) return valueEncoderFor(rangeLayoutOf(type));
  if (type.element !== undefined) return arrayEncoder(pieceEncoderFor(partColumn(elementOf(type))));
  const fields = fieldsOf(type).map((field) =>
    pieceEncoderFor(partColumn(fieldInOrder(type, field.type))),
  );
  return (datum) => encodeKeyRow(fields, datum);
}

function pieceReaderFor(type: SqlType): PieceReader {
  if (isScalarType(type)) return scalarCodec(type).readerFor(type);
  if (type.subtype !== undefined) return pieceReaderFor(rangeLayoutOf(type));
  if (type.element !== undefined) return arrayReader(pieceReaderFor(elementOf(type)));
  return rowReader(fieldsOf(type).map((field) => pieceReaderFor(fieldInOrder(type, field.type))));
}

function paddingReader(type: SqlType): PieceReader {
  const length = Math.max(0, characterLimit(type));
  return (key, cursor, header, mask) =>
    padCharacters(decodeKeyText(key, cursor, header, mask), length);
}

function decodeIntervalPiece(key: string, cursor: KeyCursor, header: number, mask: number): Datum {
  const span = BigInt(decodeKeyInteger(key, cursor, header, mask));
  const days = span / MICROS_PER_DAY;
  return { months: 0, days: Number(days), micros: span - days * MICROS_PER_DAY };
}

function numericReader(type: SqlType): PieceReader {
  const scale = type.modifier >= 4 ? numericScale(type.modifier) : -1;
  return (key, cursor, header, mask) => {
    const value: Decimal = decodeKeyDecimal(key, cursor, header, mask);
    return value.kind === 'finite' && scale > value.scale ? rescale(value, scale) : value;
  };
}

function partColumn(type: SqlType): KeyColumn {
  return { type, isDescending: false, isNullsFirst: false };
}

function rowReader(fields: readonly PieceReader[]): PieceReader {
  return (key, cursor, _header, mask) => {
    const readers = fields.map((read) => (header: number) => {
      return header === NULL_LAST_CODE ? null : read(key, cursor, header, mask);
    });
    return decodeKeyRow(readers, () => byteAt(key, cursor.offset++) ^ mask);
  };
}

function arrayEncoder(encode: PieceEncoder): PieceEncoder {
  return (datum) => {
    const { lengths, lowerBounds, elements } = datum as ArrayValue;
    const shape = [...(lengths.length > 1 ? lengths : []), ...lowerBounds];
    const dimensions = String.fromCharCode(0x80 + lengths.length);
    const content = elements.map(encode).join('');
    return `\x80${content}\x01${dimensions}${shape.map(encodeKeyInteger).join('')}`;
  };
}

function arrayReader(read: PieceReader): PieceReader {
  return (key, cursor, _header, mask) => {
    const next = (): number => byteAt(key, cursor.offset++) ^ mask;
    const integer = (): number => decodeKeyNumber(key, cursor, next(), mask);
    const elements: Datum[] = [];
    for (let header = next(); header !== 0x01; header = next()) {
      elements.push(header === NULL_LAST_CODE ? null : read(key, cursor, header, mask));
    }
    const dimensions = next() - 0x80;
    const lengths = dimensions > 1 ? Array.from({ length: dimensions }, integer) : [];
    const lowerBounds = Array.from({ length: dimensions }, integer);
    return { lengths: dimensions === 1 ? [elements.length] : lengths, lowerBounds, elements };
  };
}

const uuidPiece = Buffer.alloc(17, 0x80);

function encodeUuidPiece(uuid: string): string {
  writeUuid(uuid, uuidPiece, 1);
  return uuidPiece.latin1Slice();
}

function decodeUuidPiece(key: string, cursor: KeyCursor, header: number, mask: number): string {
  const start = cursor.offset;
  if (header !== 0x80 || start + 16 > key.length) throw new ByteDecodeError('bad uuid in key');
  cursor.offset = start + 16;
  for (let i = 0; i < 16; i++) uuidPiece[1 + i] = key.charCodeAt(start + i) ^ mask;
  return formatUuid(uuidPiece, 1);
}
