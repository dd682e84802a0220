/**
 * Writes the entries of a row value into a reusable, growing scratch buffer. See row-value.ts for the format. The
 * buffer is not reentrant: encode one row or batch at a time, synchronously.
 */
import { copyBytes } from '../../base/bytes.ts';
import { blanks } from '../types/text/characters.ts';
import { writeUuid } from '../types/text/uuid.ts';
import { trimBlanks } from '../types/compare.ts';
import type { ArrayValue, Datum, Interval } from '../types/datum.ts';
import type { Decimal } from '../types/numeric/decimal.ts';
import { characterLimit, elementOf, fieldsOf } from '../types/sql-type.ts';
import { rangeLayoutOf } from '../types/type-registry.ts';
import { moduleOf } from '../types/modules/all-modules.ts';
import type { SqlType } from '../types/sql-type.ts';
import { dateToInteger } from '../types/modules/datetimes.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * Writes the payload of a non-null datum and returns its kind. The caller has reserved `FIXED_BYTES_MAX` bytes for it.
 */
type PayloadWriter = (out: RowScratch, datum: Datum) => number;

/** How one column is written. */
interface EncodeStep {
  readonly id: number;
  /** The position of the column's value in the row. */
  readonly ordinal: number;
  readonly isNullWritten: boolean;
  readonly write: PayloadWriter;
}

/** For strings longer than this many UTF-16 units, the native UTF-8 encoder is faster than a loop. Below 256. */
const SHORT_TEXT = threshold('row-value-write.SHORT_TEXT', 24, 1);
const TAG_BYTES_MAX = 8;
const FIXED_BYTES_MAX = 16;
const ENTRY_ROOM = TAG_BYTES_MAX + FIXED_BYTES_MAX;
const INITIAL_BYTES = threshold('row-value-write.INITIAL_BYTES', 4096, 16);
const MAX_KEPT_BYTES = threshold('row-value-write.MAX_KEPT_BYTES', 1 << 20, 64);

export const DECIMAL_FLAG = {
  positive: 0,
  negative: 1,
  nan: 2,
  infinity: 3,
  minusInfinity: 4,
} as const;

const int64 = new DataView(new ArrayBuffer(8));

export class RowScratch {
  buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES.value);
  length = 0;

  /** Appends a row. The steps must be in ascending order of column id. */
  row(format: number, steps: readonly EncodeStep[], row: readonly Datum[]): void {
    if (this.length === this.buffer.length) this.reserve(1);
    this.buffer[this.length++] = format;
    let previous = 0;
    for (let i = 0; i < steps.length; i++) {
      const { id, ordinal, isNullWritten, write } = steps[i] as EncodeStep;
      const datum = row[ordinal] ?? null;
      if (datum === null && !isNullWritten) continue;
      if (this.length + ENTRY_ROOM > this.buffer.length) this.reserve(ENTRY_ROOM);
      const tagAt = this.length;
      let tag = (id - previous) * 8;
      for (; tag >= 128; tag = Math.floor(tag / 128))
        this.buffer[this.length++] = (tag & 127) | 128;
      this.buffer[this.length++] = tag;
      // The kind is known only after the payload. It belongs in the low bits of the tag's first byte.
      const kind = datum === null ? 0 : write(this, datum);
      this.buffer[tagAt] = (this.buffer[tagAt] ?? 0) | kind;
      previous = id;
    }
  }

  /** Appends an entry of an array or a composite value. Its tag contains only a kind. */
  part(write: PayloadWriter, datum: Datum): void {
    if (this.length + ENTRY_ROOM > this.buffer.length) this.reserve(ENTRY_ROOM);
    const tagAt = this.length++;
    const kind = datum === null ? 0 : write(this, datum);
    this.buffer[tagAt] = kind;
  }

  /** Returns a copy of the buffer's contents. A buffer that has grown very large is replaced to free its memory. */
  finish(): Buffer {
    const out = Buffer.allocUnsafe(this.length);
    copyBytes(this.buffer, 0, this.length, out, 0);
    if (this.buffer.length > MAX_KEPT_BYTES.value)
      this.buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES.value);
    return out;
  }

  /** Makes room for `count` more bytes. This may replace `buffer`. */
  reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.buffer.length) return;
    let size = this.buffer.length * 2;
    while (size < needed) size *= 2;
    const grown = Buffer.allocUnsafeSlow(size);
    this.buffer.copy(grown, 0, 0, this.length);
    this.buffer = grown;
  }
}

export function payloadWriterFor(type: SqlType): PayloadWriter {
  if (type.subtype !== undefined) return payloadWriterFor(rangeLayoutOf(type));
  if (type.element !== undefined) return arrayWriter(payloadWriterFor(elementOf(type)));
  if (type.fields !== undefined) return rowWriter(type);
  switch (moduleOf(type).representation) {
    case 'int4':
    case 'reg':
      return writeInteger;
    case 'date':
      return (out, datum) => writeInteger(out, dateToInteger(datum as number));
    case 'int8':
      return writeBigint;
    case 'bool':
      return (out, datum) => writeInteger(out, datum === true ? 1 : 0);
    case 'float8':
      return (out, datum) => {
        out.length = out.buffer.writeDoubleBE(datum as number, out.length);
        return 4;
      };
    case 'float4':
      return (out, datum) => {
        out.length = out.buffer.writeFloatBE(datum as number, out.length);
        return 3;
      };
    case 'bpchar': {
      const length = characterLimit(type);
      return textWriter(length < 0 ? undefined : blanks(length));
    }
    case 'text':
    case 'enum':
    case 'citext':
    case 'void':
      return textWriter(undefined);
    case 'bytea':
    case 'jsonb':
      return writeBytes;
    case 'uuid':
      return (out, datum) => {
        writeUuid(datum as string, out.buffer, out.length);
        out.length += 16;
        return 7;
      };
    case 'numeric':
      return writeDecimal;
    case 'interval':
      return (out, datum) => writeBytes(out, intervalBytes(datum as Interval));
  }
}

function writeInteger(out: RowScratch, datum: Datum): number {
  const value = datum as number;
  if (value >= -128 && value < 128) {
    out.buffer[out.length++] = value & 255;
    return 1;
  }
  if (value >= -32768 && value < 32768) {
    out.length = out.buffer.writeInt16BE(value, out.length);
    return 2;
  }
  if (!(value >= -2147483648 && value < 2147483648)) return writeBigint(out, BigInt(value));
  out.length = out.buffer.writeInt32BE(value, out.length);
  return 3;
}

function writeBigint(out: RowScratch, datum: Datum): number {
  const value = datum as bigint;
  if (value >= -2147483648n && value < 2147483648n) return writeInteger(out, Number(value));
  // `writeBigInt64BE` allocates several bigints. It is still needed to reject a value that is out of range.
  if (BigInt.asIntN(64, value) !== value) out.buffer.writeBigInt64BE(value, out.length);
  int64.setBigInt64(0, value);
  for (let i = 0; i < 8; i++) out.buffer[out.length++] = int64.getUint8(i);
  return 4;
}

/** `empty` is the empty value of a type whose trailing spaces are not stored. */
function textWriter(empty: string | undefined): PayloadWriter {
  return (out, datum) => {
    let text = datum as string;
    if (empty !== undefined && text.endsWith(' ')) text = text === empty ? '' : trimBlanks(text);
    const units = text.length;
    if (units <= SHORT_TEXT.value) {
      // Short text is copied unit by unit. The copy is abandoned at the first unit that is not ASCII.
      if (out.length + 1 + units > out.buffer.length) out.reserve(1 + units);
      const { buffer, length: start } = out;
      let i = 0;
      for (; i < units && text.charCodeAt(i) < 128; i++) buffer[start + 1 + i] = text.charCodeAt(i);
      if (i === units) {
        buffer[start] = units;
        out.length = start + 1 + units;
        return 5;
      }
    }
    const size = Buffer.byteLength(text, 'utf8');
    const kind = writeLength(out, size);
    out.buffer.utf8Write(text, out.length);
    out.length += size;
    return kind;
  };
}

function writeBytes(out: RowScratch, datum: Datum): number {
  const value = datum as Uint8Array;
  const kind = writeLength(out, value.length);
  out.buffer.set(value, out.length);
  out.length += value.length;
  return kind;
}

/** Writes a numeric in the format of `decimalBytes`. Magnitudes below 2^48, the common case, avoid bigint arithmetic. */
function writeDecimal(out: RowScratch, datum: Datum): number {
  const value = datum as Decimal;
  const unscaled = Number(value.unscaled);
  const magnitude = Math.abs(unscaled);
  if (value.kind !== 'finite' || magnitude >= 2 ** 48) return writeBytes(out, decimalBytes(value));
  let size = 1;
  for (let limit = 256; magnitude >= limit; limit *= 256) size++;
  const { buffer, length: start } = out;
  buffer[start] = 3 + size;
  buffer[start + 1] = unscaled < 0 ? DECIMAL_FLAG.negative : DECIMAL_FLAG.positive;
  buffer.writeUInt16BE(value.scale, start + 2);
  out.length = buffer.writeUIntBE(magnitude, start + 4, size);
  return 5;
}

/** Writes the length of a payload of `size` bytes, reserves space for them, and returns the kind. */
function writeLength(out: RowScratch, size: number): number {
  if (out.length + 4 + size > out.buffer.length) out.reserve(4 + size);
  if (size >= 256) {
    out.length = out.buffer.writeUInt32BE(size, out.length);
    return 6;
  }
  out.buffer[out.length++] = size;
  return 5;
}

/** Fills in the four-byte length of the payload that was written from `start` on, and returns the kind. */
function endParts(out: RowScratch, start: number): number {
  out.buffer.writeUInt32BE(out.length - start, start - 4);
  return 6;
}

/** Returns a writer for composite values. Each non-null field becomes two entries, its id and its value. */
function rowWriter(type: SqlType): PayloadWriter {
  const fields = fieldsOf(type).map((field, i) => {
    return { id: field.id ?? i + 1, write: payloadWriterFor(field.type) };
  });
  return (out, datum) => {
    const { elements } = datum as ArrayValue;
    const start = (out.length += 4);
    fields.forEach(({ id, write }, i) => {
      const element = elements[i] ?? null;
      if (element === null) return;
      out.part(writeInteger, id);
      out.part(write, element);
    });
    return endParts(out, start);
  };
}

/** Returns a writer for arrays. Each number of the shape and each element becomes one entry. */
function arrayWriter(write: PayloadWriter): PayloadWriter {
  return (out, datum) => {
    const { lengths, lowerBounds, elements } = datum as ArrayValue;
    const start = (out.length += 4);
    out.part(writeInteger, lengths.length);
    for (let i = 0; i < lengths.length; i++) out.part(writeInteger, lengths[i] as number);
    for (let i = 0; i < lowerBounds.length; i++) out.part(writeInteger, lowerBounds[i] as number);
    for (let i = 0; i < elements.length; i++) out.part(write, elements[i] ?? null);
    return endParts(out, start);
  };
}

/**
 * Encodes a numeric as a flag byte, a two-byte scale and the big-endian magnitude. NaN and the infinities have only the
 * flag.
 */
function decimalBytes(value: Decimal): Buffer {
  switch (value.kind) {
    case 'nan':
      return Buffer.of(DECIMAL_FLAG.nan);
    case 'infinity':
      return Buffer.of(DECIMAL_FLAG.infinity);
    case '-infinity':
      return Buffer.of(DECIMAL_FLAG.minusInfinity);
    case 'finite':
      break;
  }
  const isNegative = value.unscaled < 0n;
  const flag = isNegative ? DECIMAL_FLAG.negative : DECIMAL_FLAG.positive;
  const hex = (isNegative ? -value.unscaled : value.unscaled).toString(16);
  const size = (hex.length + 1) >>> 1;
  const out = Buffer.allocUnsafe(3 + size);
  out[0] = flag;
  out.writeUInt16BE(value.scale, 1);
  out.write(hex.length % 2 === 0 ? hex : `0${hex}`, 3, size, 'hex');
  return out;
}

function intervalBytes(value: Interval): Buffer {
  const out = Buffer.allocUnsafe(16);
  out.writeBigInt64BE(value.micros, 0);
  out.writeInt32BE(value.days, 8);
  out.writeInt32BE(value.months, 12);
  return out;
}
