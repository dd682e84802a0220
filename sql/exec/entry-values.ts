/**
 * The value of an index entry: the pieces of its row's primary key, and of an index with INCLUDE those columns too.
 *
 *   without   the pieces
 *   with      0xff, which no piece begins with; the length of the pieces in four bytes; the pieces; a row's value
 */
import type { ColumnDescriptor } from '../catalog/descriptors.ts';
import { compileRowDecoder, compileRowEncoder } from '../rowcodec/row-value.ts';
import type { ValueColumn } from '../rowcodec/row-value.ts';
import type { Datum, Row } from '../types/datum.ts';

const WITH_COLUMNS = 0xff;
const HEAD_BYTES = 5;

/** Makes values, as binary strings. `ordinals`: where the columns are in rows. */
export function entryValueMaker(
  columns: readonly ColumnDescriptor[],
  ordinals: readonly number[],
): (row: Row, pieces: string) => string {
  if (columns.length === 0) return (_row, pieces) => pieces;
  const encode = compileRowEncoder(valueColumns(columns), ordinals);
  const head = Buffer.alloc(HEAD_BYTES, WITH_COLUMNS);
  return (row, pieces) => {
    head.writeUInt32BE(pieces.length, 1);
    return head.latin1Slice() + pieces + encode(row).latin1Slice();
  };
}

/** Of the value between `start` and `end`. */
export function piecesIn(bytes: Buffer, start = 0, end = bytes.length): string {
  if (bytes[start] !== WITH_COLUMNS) return bytes.latin1Slice(start, end);
  return bytes.latin1Slice(start + HEAD_BYTES, endOfPieces(bytes, start));
}

/** Sets the columns of INCLUDE whose slots are not negative. */
export function includedReader(
  columns: readonly ColumnDescriptor[],
  slots: readonly number[],
): (bytes: Buffer, out: Datum[], start?: number, end?: number) => void {
  const decode = compileRowDecoder(valueColumns(columns), slots);
  return (bytes, out, start = 0, end = bytes.length) =>
    decode(bytes, out, endOfPieces(bytes, start), end);
}

export function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

function endOfPieces(bytes: Buffer, start: number): number {
  return start + HEAD_BYTES + bytes.readUInt32BE(start + 1);
}

/** Every entry has all of them. */
function valueColumns(columns: readonly ColumnDescriptor[]): ValueColumn[] {
  return columns.map(({ id, type }) => ({ id, type, missing: null }));
}
