/** A decoded change of a row, as the feeds of tables and of databases deliver it. */
import type { FeedChange } from '../../base/kv/kv-feed.ts';
import { tablePrefix } from '../../base/kv/keyspace.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import { threshold } from '../../base/thresholds.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { requireHeap } from '../errors/out-of-memory.ts';
import { codecOf, type TableCodec } from '../exec/tables/table-codec.ts';
import type { Row } from '../types/datum.ts';

const LARGE_ROW_BYTES = threshold('row-change.LARGE_ROW_BYTES', 1 << 20, 50);

export interface RowChange {
  readonly kind: 'truncate' | 'delete' | 'update' | 'insert';
  /** The commit timestamp. */
  readonly ts: Timestamp;
  /** The table as of the commit, and the new row of an update or insert, with a value for each of its columns. */
  readonly table: TableDescriptor;
  readonly row: Row | undefined;
  /** The table just before the commit, and the old row of an update or delete, with a value for each of its columns. */
  readonly oldTable: TableDescriptor;
  readonly old: Row | undefined;
  /** True for the changes of transient rows, except for the last delete of each key. */
  readonly isTransient?: boolean;
}

export function decodeChange(
  { key, ts, value, old }: FeedChange,
  table: TableDescriptor,
  oldTable: TableDescriptor,
): RowChange {
  const bytes = Math.max(value?.length ?? 0, old?.length ?? 0);
  const isLarge = bytes > LARGE_ROW_BYTES.value;
  if (isLarge) requireHeap(bytes);
  const row = value && codecOf(table).readRow({ key, value });
  const codec = codecOf(oldTable);
  return {
    kind: value === undefined ? (old ? 'delete' : 'truncate') : old ? 'update' : 'insert',
    ts,
    table,
    row,
    oldTable,
    old:
      old &&
      (isLarge && row
        ? readSharing(codec, { key, value: old }, row)
        : codec.readRow({ key, value: old })),
  };
}

/** Decodes one column at a time, and shares the unchanged texts with `other`, so that the heap has them only once. */
function readSharing(codec: TableCodec, stored: KvRow, other: Row): Row {
  return codec.table.columns.map((_, i) => {
    const datum = codec.narrowReaderOf([i])(stored)[0] ?? null;
    return typeof datum === 'string' && datum === other[i] ? other[i] : datum;
  });
}

/** Returns the stored change that stands for a truncate. */
export function truncateOf(tableId: number, ts: Timestamp): FeedChange {
  return { key: tablePrefix(tableId), ts, value: undefined, old: undefined };
}

/** Checks that a change is in the table's primary index, and is not a row that its transaction inserted and deleted. */
export function isRowChange(table: TableDescriptor, { key, value, old }: FeedChange): boolean {
  return (value !== undefined || old !== undefined) && key.startsWith(codecOf(table).prefix);
}
