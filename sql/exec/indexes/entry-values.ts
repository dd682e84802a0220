/**
 * The format of an index entry's value. It holds the encoded primary key columns (the "pieces") of the row, and the
 * INCLUDE columns if the index has any.
 *
 * - Without INCLUDE: only the pieces.
 * - With INCLUDE: the byte 0xff (no piece starts with it), the length of the pieces in four bytes, the pieces, and the
 *   INCLUDE columns in the row value format.
 * - In a vector index: the same, with the vector's code in place of the columns.
 */
import { copyBytes, latin1Text } from '../../../base/bytes.ts';
import { ROW_END } from '../../../base/kv/keyspace.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import { compileRowDecoder, compileRowEncoder } from '../../rowcodec/row-value.ts';
import type { ValueColumn } from '../../rowcodec/row-value.ts';
import type { Datum, Row } from '../../types/datum.ts';

const WITH_COLUMNS = 0xff;
const HEAD_BYTES = 5;

/**
 * Returns a function that encodes an entry's value as a binary string. `columns` are the INCLUDE columns, and
 * `ordinals` their positions in the row.
 */
export function entryValueEncoder(
  columns: readonly ColumnDescriptor[],
  ordinals: readonly number[],
): (row: Row, pieces: string) => string {
  if (columns.length === 0) return (_row, pieces) => pieces;
  const encode = compileRowEncoder(valueColumns(columns), ordinals);
  return (row, pieces) => entryValueWith(pieces, encode(row).latin1Slice());
}

const head = Buffer.alloc(HEAD_BYTES, WITH_COLUMNS);

export function entryValueWith(pieces: string, rest: string): string {
  head.writeUInt32BE(pieces.length, 1);
  return head.latin1Slice() + pieces + rest;
}

/** Extracts the encoded primary key columns from the entry value that lies between `start` and `end`. */
export function piecesIn(bytes: Buffer, start = 0, end = bytes.length): string {
  if (bytes[start] !== WITH_COLUMNS) return bytes.latin1Slice(start, end);
  return bytes.latin1Slice(start + HEAD_BYTES, endOfPieces(bytes, start));
}

/**
 * Concatenates the pieces of some entries of a vector index, which is cheaper than a string for each. `starts` has the
 * position of each in `text`, and then its length.
 */
export function joinedPieces({ rows, from, to }: PackedPart): {
  readonly text: string;
  readonly starts: readonly number[];
} {
  const { values, valueStarts } = rows;
  let length = 0;
  for (let row = from; row < to; row++) length += values.readUInt32BE((valueStarts[row] ?? 0) + 1);
  const bytes = Buffer.allocUnsafe(length);
  const starts = [0];
  for (let row = from, at = 0; row < to; row++) {
    const start = valueStarts[row] ?? 0;
    at = copyBytes(values, start + HEAD_BYTES, endOfPieces(values, start), bytes, at);
    starts.push(at);
  }
  return { text: bytes.latin1Slice(), starts };
}

const rowKey = Buffer.alloc(256);

/**
 * Returns the key of the row that the entry value between `start` and `end` points to. A short key is built as a flat
 * string, because V8 would have to copy a concatenation before it could compare or hash it.
 */
export function rowKeyIn(prefix: Key, bytes: Buffer, start: number, end: number): Key {
  if (bytes[start] === WITH_COLUMNS || prefix.length + end - start >= rowKey.length)
    return (prefix + piecesIn(bytes, start, end) + ROW_END) as Key;
  for (let i = 0; i < prefix.length; i++) rowKey[i] = prefix.charCodeAt(i);
  const last = copyBytes(bytes, start, end, rowKey, prefix.length);
  rowKey[last] = ROW_END.charCodeAt(0);
  return latin1Text(rowKey, last + 1) as Key;
}

/** Returns a decoder that writes each INCLUDE column to its slot of `out`. Columns with a negative slot are skipped. */
export function includedReader(
  columns: readonly ColumnDescriptor[],
  slots: readonly number[],
): (bytes: Buffer, out: Datum[], start?: number, end?: number) => void {
  const decode = compileRowDecoder(valueColumns(columns), slots);
  return (bytes, out, start = 0, end = bytes.length) =>
    decode(bytes, out, endOfPieces(bytes, start), end);
}

export function endOfPieces(bytes: Buffer, start: number): number {
  return start + HEAD_BYTES + bytes.readUInt32BE(start + 1);
}

/** `missing` is always null, because every index entry stores all INCLUDE columns. */
function valueColumns(columns: readonly ColumnDescriptor[]): ValueColumn[] {
  return columns.map(({ id, type }) => ({ id, type, missing: null }));
}
