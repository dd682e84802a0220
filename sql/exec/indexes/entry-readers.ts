/** Row readers that decode index entries without fetching the table row. See table-codec.ts for the entry format. */
import type { PackedRows } from '../../../base/packed-rows.ts';
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { compileKeyDecoder } from '../../rowcodec/row-key.ts';
import type { Datum } from '../../types/datum.ts';
import type { RowReader, TableCodec } from '../tables/table-codec.ts';
import { IndexCodec, keyColumnsOf, ordinalOf } from '../tables/table-codec.ts';
import { includedColumns } from '../../catalog/tables/index-parts.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { includedReader, piecesIn } from './entry-values.ts';

/**
 * Returns a reader that decodes the table columns `ordinals`, in that order, from entries of a secondary index. Each
 * must be a key column of the index, an INCLUDE column or a primary key column.
 */
export function entryReaderOf(
  table: TableDescriptor,
  index: IndexDescriptor,
  ordinals: readonly number[],
): RowReader {
  const decoderOf = (of: IndexDescriptor): ReturnType<typeof compileKeyDecoder> | undefined => {
    const slots = of.columns.map(({ columnId, expression }) => {
      return expression === undefined ? ordinals.indexOf(ordinalOf(table, columnId)) : -1;
    });
    return slots.some((slot) => slot >= 0)
      ? compileKeyDecoder(keyColumnsOf(table, of), slots)
      : undefined;
  };
  const [decodeOwn, decodePrimary] = [decoderOf(index), decoderOf(table.primary)];
  const held = includedColumns(table, index);
  const heldSlots = held.map(({ id }) => ordinals.indexOf(ordinalOf(table, id)));
  const decodeHeld = heldSlots.some((slot) => slot >= 0)
    ? includedReader(held, heldSlots)
    : undefined;
  const start = indexPrefix(storageIdOf(table), index.id).length;
  const width = ordinals.length;
  const read = (entry: KvRow): Datum[] => {
    const out = new Array<Datum>(width).fill(null);
    decodeOwn?.(entry.key, start, out);
    decodePrimary?.(IndexCodec.primaryPieces(entry), 0, out);
    decodeHeld?.(asBuffer(entry.value), out);
    return out;
  };
  const readPacked: RowReader['readPacked'] = (rows, row, out) => {
    decodeOwn?.(rows.keys, (rows.keyStarts[row] ?? 0) + start, out);
    decodePrimary?.(piecesAt(rows, row), 0, out);
    decodeHeld?.(rows.values, out, rows.valueStarts[row], rows.valueStarts[row + 1]);
  };
  return Object.assign(read, { readPacked, width });
}

/** Returns a reader with a single output column: the encoded primary key columns of the entry, as a binary string. */
export function piecesReaderOf(codec: TableCodec, isPrimary: boolean): RowReader {
  const read = (entry: KvRow): Datum[] => [
    isPrimary ? codec.piecesOfKey(entry.key) : IndexCodec.primaryPieces(entry),
  ];
  const readPacked: RowReader['readPacked'] = (rows, row, out) => {
    out[0] = isPrimary ? codec.piecesOfKey(rows.key(row)) : piecesAt(rows, row);
  };
  return Object.assign(read, { readPacked, width: 1 });
}

function piecesAt({ values, valueStarts }: PackedRows, row: number): string {
  return piecesIn(values, valueStarts[row], valueStarts[row + 1]);
}
