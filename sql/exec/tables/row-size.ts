/**
 * Limits the size of a row with all its large values. An update handles only the values that it changes, but a backup,
 * a rewrite and a change feed need the whole row in memory, several times over.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { heapSizeBytes } from '../../../base/heap-gauge.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import {
  beginsWithReferences,
  referencesOf,
  totalSize,
} from '../../../base/kv/value-references.ts';
import type { Key } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TableCodec } from './table-codec.ts';

/** A node can write a row of about this fraction of its heap at once. */
const HEAP_SHARE = 0.1;
/** Half of the largest message between nodes. */
const ROW_BYTES_MAX = 128 << 20;

/**
 * Throws if an update that keeps some large values makes its row too large. A row from an earlier release or a larger
 * node may be too large already, and can be changed in any way that adds no large value's worth of bytes.
 */
export function* checkGrownRows(
  txn: Pick<KvTxn, 'getMany'>,
  { table, keyFence }: TableCodec,
  writes: readonly KvRow[],
): Steps<void> {
  const bytesMax = Math.floor(Math.min(ROW_BYTES_MAX, heapSizeBytes() * HEAP_SHARE));
  for (const { key, value } of writes) {
    const bytes = beginsWithReferences(value) ? wholeBytesOf(key, value) : 0;
    if (bytes <= bytesMax) continue;
    const [old] = yield* wait(txn.getMany([key], keyFence));
    if (bytes > wholeBytesOf(key, old) + bulkSizes.rowBytesMax.value)
      throw rowTooBig(table, bytes, bytesMax);
  }
}

function wholeBytesOf(key: Key, value: Uint8Array | undefined): number {
  return (value?.length ?? 0) + totalSize(referencesOf(key, value));
}

function rowTooBig(table: TableDescriptor, bytes: number, bytesMax: number): SqlError {
  const more = bytesMax < ROW_BYTES_MAX ? ', or give the node more memory with --memory' : '';
  return new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    `row is too big: size ${bytes}, maximum size ${bytesMax}`,
    {
      schema: table.schema,
      table: table.name,
      hint: `Store the large values in several rows${more}.`,
    },
  );
}
