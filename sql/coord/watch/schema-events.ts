/**
 * Translates a schema change of a watched table into events. Attaching, detaching, dropping or truncating a partition
 * changes the table's contents without writing its rows, so those rows are read and reported as inserts or deletes.
 */
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { Row } from '../../types/datum.ts';
import { isRewrittenInPlace } from './rewritten-rows.ts';
import { primaryKeyOf, rowEvent, tableEvent, type WatchEvent } from './watch-event.ts';
import { readingAt, type PastReads, type TreeMember, type WatchedTree } from './watched-trees.ts';

/** The most rows that are reported in this way for one table and commit. */
const PARTITION_ROWS_BYTES_MAX = 4 << 20;

/** The events before and after those of the rows that the transaction has written. */
export interface SchemaEvents {
  readonly leading: readonly WatchEvent[];
  readonly trailing: readonly WatchEvent[];
}

export async function schemaEventsOf(
  past: PastReads,
  ts: Timestamp,
  before: WatchedTree,
  after: WatchedTree | undefined,
): Promise<SchemaEvents> {
  const versions = { ts, oldTable: before.root, table: (after ?? before).root };
  if (after === undefined) return { leading: [tableEvent(versions, 'drop')], trailing: [] };
  const leading: WatchEvent[] = [];
  const trailing: WatchEvent[] = [];
  if (keyShapeOf(before.root) !== keyShapeOf(after.root))
    leading.push(tableEvent(versions, 'new key'));
  const stores = storesOf(before);
  const emptied = stores.filter(({ table }) => {
    const now = after.members.get(table.id)?.table;
    return (
      now === undefined || (now.primary.id !== table.primary.id && !isRewrittenInPlace(table, now))
    );
  });
  const isTruncated =
    emptied.length === stores.length && emptied.some(({ table }) => after.members.has(table.id));
  if (isTruncated) leading.push(tableEvent(versions, 'truncate'));
  const added = storesOf(after).filter(({ table }) => !before.members.has(table.id));
  let roomBytes = PARTITION_ROWS_BYTES_MAX;
  const add = (events: WatchEvent[], event: WatchEvent): boolean => {
    events.push(event);
    return (roomBytes -= event.bytes) >= 0;
  };
  const addDelete = (row: Row): boolean => add(leading, rowEvent(versions, row, undefined));
  const addInsert = (row: Row): boolean => add(trailing, rowEvent(versions, undefined, row));
  const isComplete =
    (isTruncated || (await everyRow(past, (ts - 1) as Timestamp, emptied, addDelete))) &&
    (await everyRow(past, ts, added, addInsert));
  if (isComplete) return { leading, trailing };
  return { leading: [tableEvent(versions, 'overflow')], trailing: [] };
}

function storesOf({ members }: WatchedTree): readonly TreeMember[] {
  return [...members.values()].filter(({ table }) => !isPartitioned(table));
}

function keyShapeOf(table: TableDescriptor): string {
  return primaryKeyOf(table)
    .map(({ id, type }) => `${id} ${type.oid}`)
    .join();
}

/** Passes the members' rows at `ts` to `visit`, and returns false as soon as `visit` does. */
function everyRow(
  past: PastReads,
  ts: Timestamp,
  members: readonly TreeMember[],
  visit: (row: Row) => boolean,
): Promise<boolean> {
  return readingAt(past, ts, async (txn) => {
    for (const { table, toRoot } of members) {
      const { span, fence, readRow } = codecOf(table);
      const cursor = txn.scan(span, fence);
      try {
        for (let rows = await cursor.next(); rows; rows = await cursor.next()) {
          if (!rows.every((row) => visit(toRoot(readRow(row))))) return false;
        }
      } finally {
        cursor.close();
      }
    }
    return true;
  });
}
