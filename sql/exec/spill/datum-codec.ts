/**
 * A self-describing binary encoding of rows, for operators that spill rows without knowing their types. Plan fragments
 * also use it for their arguments and results (fragment-codec.ts). It is thus part of the protocol between nodes, and a
 * tag must never change its meaning.
 */
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { ByteDecodeError } from '../../../base/bytes.ts';
import type { ArrayValue, Datum, Interval, Row } from '../../types/datum.ts';
import { NamedOid, unfetchedDatum } from '../../types/datum.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import {
  DECIMAL_INFINITY,
  DECIMAL_MINUS_INFINITY,
  DECIMAL_NAN,
  makeDecimal,
} from '../../types/numeric/decimal.ts';
import { readLargeValue, writeLargeValue } from '../../../base/kv/field-codec.ts';
import { UnfetchedValue } from '../../types/unfetched-value.ts';

const TAG = {
  null: 0,
  false: 1,
  true: 2,
  /** An integer from 0 to 2^53 - 1. */
  natural: 3,
  float: 4,
  natural64: 5,
  bigint: 6,
  text: 7,
  bytes: 8,
  decimal: 9,
  nan: 10,
  infinity: 11,
  minusInfinity: 12,
  interval: 13,
  array: 14,
  namedOid: 15,
  largeValue: 16,
} as const;

export function writeRow(out: ByteWriter, row: Row): void {
  out.varint(row.length);
  for (let i = 0; i < row.length; i++) writeDatum(out, row[i] ?? null);
}

export function readRow(from: ByteReader): Row {
  const row = new Array<Datum>(from.varint());
  for (let i = 0; i < row.length; i++) row[i] = readDatum(from);
  return row;
}

function writeDatum(out: ByteWriter, datum: Datum): void {
  switch (typeof datum) {
    case 'number':
      if (Number.isSafeInteger(datum) && datum >= 0 && !Object.is(datum, -0)) {
        out.u8(TAG.natural);
        out.varint(datum);
      } else {
        out.u8(TAG.float);
        out.f64(datum);
      }
      return;
    case 'string':
      out.u8(TAG.text);
      out.text(datum);
      return;
    case 'bigint':
      writeBigint(out, datum);
      return;
    case 'boolean':
      out.u8(datum ? TAG.true : TAG.false);
      return;
    default:
      writeObject(out, datum);
  }
}

function writeBigint(out: ByteWriter, value: bigint): void {
  if (value >= 0n && value <= Number.MAX_SAFE_INTEGER) {
    out.u8(TAG.natural64);
    out.varint(Number(value));
  } else {
    out.u8(TAG.bigint);
    out.text(value.toString());
  }
}

type ObjectDatum = Exclude<Datum, boolean | number | bigint | string>;

function writeObject(out: ByteWriter, datum: ObjectDatum): void {
  if (datum === null) out.u8(TAG.null);
  else if (datum instanceof Uint8Array) {
    out.u8(TAG.bytes);
    out.bytes(datum);
  } else if (datum instanceof NamedOid) {
    out.u8(TAG.namedOid);
    out.varint(datum.oid);
    out.text(datum.name);
  } else if (datum instanceof UnfetchedValue) {
    out.u8(TAG.largeValue);
    writeLargeValue(out, datum.reference);
  } else if ('elements' in datum) {
    out.u8(TAG.array);
    for (const part of [datum.lengths, datum.lowerBounds, datum.elements]) writeRow(out, part);
  } else if ('months' in datum) {
    out.u8(TAG.interval);
    for (const part of [datum.months, datum.days, datum.micros]) writeDatum(out, part);
  } else writeDecimal(out, datum);
}

function writeDecimal(out: ByteWriter, value: Decimal): void {
  if (value.kind === 'finite') {
    out.u8(TAG.decimal);
    out.varint(value.scale);
    writeBigint(out, value.unscaled);
  } else if (value.kind === 'nan') out.u8(TAG.nan);
  else out.u8(value.kind === 'infinity' ? TAG.infinity : TAG.minusInfinity);
}

function readDatum(from: ByteReader): Datum {
  const tag = from.u8();
  switch (tag) {
    case TAG.null:
      return null;
    case TAG.false:
      return false;
    case TAG.true:
      return true;
    case TAG.natural:
      return from.varint();
    case TAG.float:
      return from.f64();
    case TAG.natural64:
      return BigInt(from.varint());
    case TAG.bigint:
      return BigInt(from.text());
    case TAG.text:
      return from.text();
    case TAG.bytes:
      return Uint8Array.from(from.bytes());
    case TAG.decimal: {
      const scale = from.varint();
      return makeDecimal(readDatum(from) as bigint, scale);
    }
    case TAG.nan:
      return DECIMAL_NAN;
    case TAG.infinity:
      return DECIMAL_INFINITY;
    case TAG.minusInfinity:
      return DECIMAL_MINUS_INFINITY;
    case TAG.interval:
      return readInterval(from);
    case TAG.array:
      return readArray(from);
    case TAG.largeValue:
      return unfetchedDatum(readLargeValue(from));
    case TAG.namedOid: {
      const oid = from.varint();
      return new NamedOid(oid, from.text());
    }
    default:
      throw new ByteDecodeError(`unknown value tag ${tag}`);
  }
}

function readInterval(from: ByteReader): Interval {
  const months = readDatum(from) as number;
  const days = readDatum(from) as number;
  return { months, days, micros: readDatum(from) as bigint };
}

function readArray(from: ByteReader): ArrayValue {
  const lengths = readRow(from) as readonly number[];
  const lowerBounds = readRow(from) as readonly number[];
  return { lengths, lowerBounds, elements: readRow(from) };
}
