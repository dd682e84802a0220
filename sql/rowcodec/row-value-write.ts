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

/** Writes the tag and payload of a non-null datum. */
export type PayloadWriter = (out: RowScratch, idDelta: number, datum: Datum) => void;

/** For strings longer than this many UTF-16 units, the native UTF-8 encoder is faster than a loop. */
const SHORT_TEXT = threshold('row-value-write.SHORT_TEXT', 24, 1);
const TAG_BYTES_MAX = 8;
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
  #buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES.value);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  clear(): void {
    this.#length = 0;
  }

  /** Starts a new row after the rows that are already in the buffer. */
  beginRow(format: number): void {
    this.#reserve(1);
    this.#buffer[this.#length++] = format;
  }

  /** Returns a copy of the buffer's contents. A buffer that has grown very large is replaced to free its memory. */
  finish(): Buffer {
    const out = Buffer.allocUnsafe(this.#length);
    copyBytes(this.#buffer, 0, this.#length, out, 0);
    if (this.#buffer.length > MAX_KEPT_BYTES.value)
      this.#buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES.value);
    return out;
  }

  /** Writes a tag, and reserves space for `payloadBytes` after it. */
  tag(idDelta: number, kind: number, payloadBytes = 1): void {
    if (this.#length + TAG_BYTES_MAX + payloadBytes > this.#buffer.length)
      this.#reserve(TAG_BYTES_MAX + payloadBytes);
    if (idDelta < 16) {
      this.#buffer[this.#length++] = (idDelta << 3) | kind;
      return;
    }
    let rest = idDelta * 8 + kind;
    while (rest >= 128) {
      this.#buffer[this.#length++] = (rest & 127) | 128;
      rest = Math.floor(rest / 128);
    }
    this.#buffer[this.#length++] = rest;
  }

  integer(idDelta: number, value: number): void {
    if (value >= -128 && value < 128) {
      this.tag(idDelta, 1);
      this.#buffer[this.#length++] = value & 255;
    } else if (value >= -32768 && value < 32768) {
      this.tag(idDelta, 2, 2);
      this.#length = this.#buffer.writeInt16BE(value, this.#length);
    } else if (value >= -2147483648 && value < 2147483648) {
      this.tag(idDelta, 3, 4);
      this.#length = this.#buffer.writeInt32BE(value, this.#length);
    } else {
      this.eightBytes(idDelta, BigInt(value));
    }
  }

  eightBytes(idDelta: number, value: bigint): void {
    this.tag(idDelta, 4, 8);
    // `writeBigInt64BE` allocates several bigints. It is still needed to reject a value that is out of range.
    if (BigInt.asIntN(64, value) !== value) this.#buffer.writeBigInt64BE(value, this.#length);
    int64.setBigInt64(0, value);
    for (let i = 0; i < 8; i++) this.#buffer[this.#length++] = int64.getUint8(i);
  }

  float8(idDelta: number, value: number): void {
    this.tag(idDelta, 4, 8);
    this.#length = this.#buffer.writeDoubleBE(value, this.#length);
  }

  float4(idDelta: number, value: number): void {
    this.tag(idDelta, 3, 4);
    this.#length = this.#buffer.writeFloatBE(value, this.#length);
  }

  text(idDelta: number, value: string): void {
    const units = value.length;
    if (units <= SHORT_TEXT.value && this.#shortAscii(idDelta, value)) return;
    const size = Buffer.byteLength(value, 'utf8');
    this.#writeTagAndLength(idDelta, size);
    this.#buffer.utf8Write(value, this.#length);
    this.#length += size;
  }

  bytes(idDelta: number, value: Uint8Array): void {
    this.#writeTagAndLength(idDelta, value.length);
    this.#buffer.set(value, this.#length);
    this.#length += value.length;
  }

  /**
   * Writes a numeric in the format of `decimalBytes`. Magnitudes below 2^48, the common case, avoid bigint arithmetic.
   */
  decimal(idDelta: number, value: Decimal): void {
    const unscaled = Number(value.unscaled);
    const magnitude = Math.abs(unscaled);
    if (value.kind !== 'finite' || magnitude >= 2 ** 48) {
      this.bytes(idDelta, decimalBytes(value));
      return;
    }
    let size = 1;
    for (let limit = 256; magnitude >= limit; limit *= 256) size++;
    this.#writeTagAndLength(idDelta, 3 + size);
    this.#buffer[this.#length] = unscaled < 0 ? DECIMAL_FLAG.negative : DECIMAL_FLAG.positive;
    this.#buffer.writeUInt16BE(value.scale, this.#length + 1);
    this.#length = this.#buffer.writeUIntBE(magnitude, this.#length + 3, size);
  }

  uuid(idDelta: number, value: string): void {
    this.tag(idDelta, 7, 16);
    writeUuid(value, this.#buffer, this.#length);
    this.#length += 16;
  }

  /**
   * Writes a length-prefixed payload whose size is not known in advance. The length is filled in after `write` returns.
   */
  sized(idDelta: number, write: () => void): void {
    this.tag(idDelta, 6, 4);
    this.#length += 4;
    const start = this.#length;
    write();
    this.#buffer.writeUInt32BE(this.#length - start, start - 4);
  }

  /** Copies an ASCII string unit by unit. At the first non-ASCII unit it undoes the write and returns false. */
  #shortAscii(idDelta: number, value: string): boolean {
    const start = this.#length;
    const units = value.length;
    this.#writeTagAndLength(idDelta, units);
    const buffer = this.#buffer;
    let offset = this.#length;
    for (let i = 0; i < units; i++) {
      const code = value.charCodeAt(i);
      if (code >= 128) {
        this.#length = start;
        return false;
      }
      buffer[offset++] = code;
    }
    this.#length = offset;
    return true;
  }

  /** Writes the tag and length of a payload of `size` bytes, and reserves space for the payload. */
  #writeTagAndLength(idDelta: number, size: number): void {
    this.tag(idDelta, size < 256 ? 5 : 6, size + 4);
    if (size < 256) this.#buffer[this.#length++] = size;
    else this.#length = this.#buffer.writeUInt32BE(size, this.#length);
  }

  #reserve(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#buffer.length) return;
    let size = this.#buffer.length * 2;
    while (size < needed) size *= 2;
    const grown = Buffer.allocUnsafeSlow(size);
    this.#buffer.copy(grown, 0, 0, this.#length);
    this.#buffer = grown;
  }
}

export function payloadWriterFor(type: SqlType): PayloadWriter {
  if (type.subtype !== undefined) return payloadWriterFor(rangeLayoutOf(type));
  if (type.element !== undefined) return arrayWriter(payloadWriterFor(elementOf(type)));
  if (type.fields !== undefined) return rowWriter(type);
  switch (moduleOf(type).representation) {
    case 'int4':
    case 'reg':
      return (out, delta, datum) => out.integer(delta, datum as number);
    case 'date':
      return (out, delta, datum) => out.integer(delta, dateToInteger(datum as number));
    case 'int8':
      return (out, delta, datum) => {
        const value = datum as bigint;
        if (value >= -2147483648n && value < 2147483648n) out.integer(delta, Number(value));
        else out.eightBytes(delta, value);
      };
    case 'bool':
      return (out, delta, datum) => out.integer(delta, datum === true ? 1 : 0);
    case 'float8':
      return (out, delta, datum) => out.float8(delta, datum as number);
    case 'float4':
      return (out, delta, datum) => out.float4(delta, datum as number);
    case 'bpchar': {
      const length = characterLimit(type);
      if (length < 0) return (out, delta, datum) => out.text(delta, datum as string);
      const empty = blanks(length);
      return (out, delta, datum) =>
        out.text(delta, datum === empty ? '' : trimBlanks(datum as string));
    }
    case 'text':
    case 'enum':
    case 'citext':
    case 'void':
      return (out, delta, datum) => out.text(delta, datum as string);
    case 'bytea':
    case 'jsonb':
      return (out, delta, datum) => out.bytes(delta, datum as Uint8Array);
    case 'uuid':
      return (out, delta, datum) => out.uuid(delta, datum as string);
    case 'numeric':
      return (out, delta, datum) => out.decimal(delta, datum as Decimal);
    case 'interval':
      return (out, delta, datum) => out.bytes(delta, intervalBytes(datum as Interval));
  }
}

/**
 * Returns a writer for composite values. Each non-null field becomes two entries, its id and its value, whose tags
 * contain only a kind.
 */
function rowWriter(type: SqlType): PayloadWriter {
  const fields = fieldsOf(type).map((field, i) => {
    return { id: field.id ?? i + 1, write: payloadWriterFor(field.type) };
  });
  return (out, delta, datum) => {
    const { elements } = datum as ArrayValue;
    out.sized(delta, () => {
      fields.forEach(({ id, write }, i) => {
        const element = elements[i] ?? null;
        if (element === null) return;
        out.integer(0, id);
        write(out, 0, element);
      });
    });
  };
}

/**
 * Returns a writer for arrays. Each number of the shape and each element becomes one entry, whose tag contains only a
 * kind.
 */
function arrayWriter(write: PayloadWriter): PayloadWriter {
  return (out, delta, datum) => {
    const { lengths, lowerBounds, elements } = datum as ArrayValue;
    out.sized(delta, () => {
      for (const number of [lengths.length, ...lengths, ...lowerBounds]) out.integer(0, number);
      for (const element of elements) {
        if (element === null) out.tag(0, 0);
        else write(out, 0, element);
      }
    });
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
