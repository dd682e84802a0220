/**
 * The one limit on the size of a written row. A copy, a backup, a rewrite and a change feed need the whole row in memory,
 * several times over, so the limit is low enough for all of them.
 *
 * Only long values count. The size of a row is then the same in every table, whatever its key and its column ids.
 */
import { heapSizeBytes, makeHeapRoomFor } from '../../../base/heap-gauge.ts';
import { longValueBytes } from '../../../base/kv/value-references.ts';
import type { PackedValues } from '../../../base/packed-rows.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

const MIB = 1 << 20;
const HEAP_SHARE = 1 / 20;
/** Half of the largest message between nodes. */
const ROW_BYTES_MAX = 128 * MIB;
/** A smaller row is below the limit of every node, and needs no check. */
export const LARGE_ROW_BYTES = threshold('row-size.LARGE_ROW_BYTES', MIB, 16);
/** The copies of a written row on its way through the transaction, the Raft log and the memtable. */
const WRITE_COPIES = 5;

/**
 * Throws if a row of `bytes` is above the limit. A row from an earlier release or a larger node may be above it already,
 * and can be changed in any way that does not exceed its `formerBytes`.
 */
export function checkRowSize(
  table: TableDescriptor,
  bytes: number,
  formerBytes: () => number,
): void {
  const bytesMax = Math.min(ROW_BYTES_MAX, Math.ceil((heapSizeBytes() * HEAP_SHARE) / MIB) * MIB);
  if (bytes <= bytesMax || bytes <= formerBytes()) return;
  const more = bytesMax < ROW_BYTES_MAX ? ', or give the node more memory with --memory' : '';
  throw new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    `row is too big: size ${bytes}, maximum size ${bytesMax}`,
    {
      schema: table.schema,
      table: table.name,
      hint: `Store the large values in several rows${more}.`,
    },
  );
}

/** Checks an encoded row before it is written. Its copies lie outside the heap, so a full heap does not refuse it. */
export function admitRow(
  table: TableDescriptor,
  value: Uint8Array,
  formerBytes: () => number,
): void {
  checkRowSize(table, longValueBytes(value), formerBytes);
  makeHeapRoomFor(value.length * WRITE_COPIES);
}

export function admitRows(table: TableDescriptor, rows: PackedValues, formerBytes: number): void {
  const { values, valueStarts } = rows;
  for (let row = 1; row < valueStarts.length; row++) {
    const [from = 0, to = 0] = [valueStarts[row - 1], valueStarts[row]];
    if (to - from > LARGE_ROW_BYTES.value)
      admitRow(table, values.subarray(from, to), () => formerBytes);
  }
}
