/**
 * The binary wire format of arrays and records. An array has the number of dimensions, a has-NULLs flag, the OID of the
 * element type, and the length and lower bound of each dimension. The elements follow, each prefixed with its length
 * (-1 for NULL).
 */
import type { ByteWriter } from '../../../base/bytes.ts';
import { SqlError, trailingBytes } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  EMPTY_ARRAY,
  MAX_DIMENSIONS,
  countElements,
  listArray,
  tooManyDimensions,
} from './array.ts';
import type { ArrayValue, Datum } from '../datum.ts';
import { displayName, typeOfOid } from '../type-registry.ts';
import { typeOid } from '../sql-type.ts';
import type { RecordField, SqlType } from '../sql-type.ts';

const NULL_LENGTH = 0xffffffff;

export function encodeBinaryArray(
  array: ArrayValue,
  element: SqlType,
  writer: ByteWriter,
  write: (datum: Datum) => void,
): void {
  writeArrayHeader(array, element, writer);
  writeArrayElements(array.elements, writer, write);
}

export function writeArrayHeader(
  { lengths, lowerBounds, elements }: ArrayValue,
  element: SqlType,
  writer: ByteWriter,
): void {
  writer.u32(lengths.length);
  writer.u32(elements.includes(null) ? 1 : 0);
  writer.u32(typeOid(element));
  lengths.forEach((length, i) => {
    writer.u32(length);
    writer.u32((lowerBounds[i] ?? 1) >>> 0);
  });
}

export function writeArrayElements(
  elements: readonly Datum[],
  writer: ByteWriter,
  write: (datum: Datum) => void,
): void {
  for (const datum of elements) {
    if (datum === null) {
      writer.u32(NULL_LENGTH);
      continue;
    }
    const start = writer.beginSized();
    write(datum);
    writer.endSized(start);
  }
}

/** Writes a record: the number of fields, then the type OID, length and value of each field. */
export function encodeBinaryRecord(
  fields: readonly RecordField[],
  { elements }: ArrayValue,
  writer: ByteWriter,
  write: (type: SqlType, datum: Datum) => void,
): void {
  writer.u32(fields.length);
  fields.forEach(({ type }, i) => {
    writer.u32(typeOid(type));
    const datum = elements[i] ?? null;
    if (datum === null) {
      writer.u32(NULL_LENGTH);
      return;
    }
    const start = writer.beginSized();
    write(type, datum);
    writer.endSized(start);
  });
}

export function decodeBinaryRecord(
  bytes: Buffer,
  fields: readonly RecordField[],
  read: (type: SqlType, bytes: Buffer) => Datum,
): ArrayValue {
  const { take, integer, end } = readerOf(bytes);
  const count = integer();
  if (count !== fields.length) {
    const message = `wrong number of columns: ${count}, expected ${fields.length}`;
    throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
  }
  const elements = fields.map(({ type }, i) => {
    checkType(integer() >>> 0, type, 'type', ` in record column ${i + 1}`);
    const size = integer();
    if (size < -1) throw invalid('insufficient data left in message');
    return size === -1 ? null : read(type, take(size));
  });
  end();
  return listArray(elements);
}

interface PartReader {
  readonly take: (size: number) => Buffer;
  readonly integer: () => number;
  /** Throws 22P03 if unread bytes remain. */
  readonly end: () => void;
}

function readerOf(bytes: Buffer): PartReader {
  let at = 0;
  const take = (size: number): Buffer => {
    if (at + size > bytes.length) {
      throw new SqlError(SQLSTATE.PROTOCOL_VIOLATION, 'insufficient data left in message');
    }
    at += size;
    return bytes.subarray(at - size, at);
  };
  const end = (): void => {
    if (at < bytes.length) throw trailingBytes();
  };
  return { take, integer: () => take(4).readInt32BE(), end };
}

export function decodeBinaryArray(
  bytes: Buffer,
  element: SqlType,
  read: (bytes: Buffer) => Datum,
): ArrayValue {
  const { take, integer, end } = readerOf(bytes);
  const dimensions = integer();
  if (dimensions < 0) throw invalid(`invalid number of dimensions: ${dimensions}`);
  if (dimensions > MAX_DIMENSIONS) throw tooManyDimensions(dimensions);
  const flags = integer();
  if (flags !== 0 && flags !== 1) throw invalid('invalid array flags');
  checkType(integer() >>> 0, element, 'array element type');
  const shape = Array.from({ length: dimensions }, () => [integer(), integer()] as const);
  const lengths = shape.map(([length]) => length);
  const lowerBounds = shape.map(([, lower]) => lower);
  const count = countElements(lengths, lowerBounds);
  const elements: Datum[] = [];
  for (let i = 0; i < count; i++) {
    const size = integer();
    if (size < -1) throw invalid('insufficient data left in message');
    elements.push(size === -1 ? null : read(take(size)));
  }
  end();
  return count === 0 ? EMPTY_ARRAY : { lengths, lowerBounds, elements };
}

/** OIDs from this value up are not checked, because the same type can have a different OID in another database. */
const BUILT_IN_OIDS = 10_000;

function checkType(oid: number, expected: SqlType, what: string, where = ''): void {
  if (oid === expected.oid || oid >= BUILT_IN_OIDS) return;
  const given = typeOfOid(oid);
  throw new SqlError(
    SQLSTATE.DATATYPE_MISMATCH,
    `binary data has ${what} ${oid} (${given === undefined ? '???' : displayName(given)})` +
      ` instead of expected ${expected.oid} (${displayName(expected)})${where}`,
  );
}

function invalid(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_BINARY_REPRESENTATION, message);
}
