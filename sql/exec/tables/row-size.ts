/**
 * Limits the size of a row with all its large values. An update handles only the values that it changes, but a backup,
 * a rewrite and a change feed need the whole row in memory, several times over.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { heapSizeBytes } from '../../../base/heap-gauge.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';
import { totalSize } from '../../../base/kv/value-references.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

/** A node can write a row of about this fraction of its heap at once. */
const HEAP_SHARE = 0.1;
/** Half of the largest message between nodes. */
const ROW_BYTES_MAX = 128 << 20;

/**
 * Throws if an update stores a new large value in a row that is then too large. `value` is the row without the values
 * that it keeps. Other updates are allowed, so a row from an earlier release or a larger node can still be changed.
 */
export function checkGrownRow(
  table: TableDescriptor,
  value: Uint8Array,
  kept: readonly LargeValue[],
): void {
  if (value.length <= bulkSizes.rowBytesMax.value) return;
  const bytes = value.length + totalSize(kept);
  const bytesMax = Math.floor(Math.min(ROW_BYTES_MAX, heapSizeBytes() * HEAP_SHARE));
  if (bytes <= bytesMax) return;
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
