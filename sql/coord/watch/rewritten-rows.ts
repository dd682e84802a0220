/**
 * Reports an online rewrite as one in a transaction appears: an update of each row, or an insert if the rows have new
 * keys. The commit that publishes it writes no rows, so they are read from the table.
 */
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import { keyAfter, type Span } from '../../../base/span.ts';
import { justBefore, type Timestamp } from '../../../base/timestamp.ts';
import { isRewrittenOnline, type TableDescriptor } from '../../catalog/descriptors.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { decodeChange, type RowChange } from '../../feed/row-change.ts';
import { readingAt, type PastReads, type WatchedTrees } from './watched-trees.ts';

/** Whether the commit has published an online rewrite in which the rows keep their keys. */
export function isRewrittenInPlace(before: TableDescriptor, after: TableDescriptor): boolean {
  const keyOf = ({ primary }: TableDescriptor): string =>
    primary.columns.map(({ columnId }) => columnId).join();
  return isRewrittenOnline(before, after) && keyOf(before) === keyOf(after);
}

/** Yields the changes of all watched tables that the commit at `ts` has rewritten online, in batches. */
export async function* rewrittenRows(
  past: PastReads,
  ts: Timestamp,
  before: WatchedTrees,
  after: WatchedTrees,
): AsyncGenerator<RowChange[], void> {
  const olds = tablesOf(before);
  for (const table of tablesOf(after).values()) {
    const oldTable = olds.get(table.id);
    if (oldTable === undefined || !isRewrittenOnline(oldTable, table)) continue;
    const [codec, oldCodec] = [codecOf(table), codecOf(oldTable)];
    // No transaction stays open while the consumer is stalled.
    for (let { span } = codec; ;) {
      const rows = await firstRows(past, ts, span);
      const last = rows.at(-1);
      if (last === undefined) break;
      const oldKeys = isRewrittenInPlace(oldTable, table)
        ? rows.map(({ key }) => oldCodec.keyOfPieces(codec.piecesOfKey(key)))
        : [];
      const oldValues = await readingAt(past, justBefore(ts), async (txn) =>
        oldKeys.length === 0 ? [] : txn.getMany(oldKeys, undefined),
      );
      yield rows.map(({ key, value }, i) => {
        const [oldKey, oldValue] = [oldKeys[i], oldValues[i]];
        const insert = decodeChange({ key, ts, value, old: undefined }, table, oldTable);
        if (oldKey === undefined || oldValue === undefined) return insert;
        return {
          ...insert,
          kind: 'update',
          old: oldCodec.readRow({ key: oldKey, value: oldValue }),
        };
      });
      span = { start: keyAfter(last.key), end: span.end };
    }
  }
}

function tablesOf(trees: WatchedTrees): ReadonlyMap<number, TableDescriptor> {
  const members = [...trees.values()].flatMap((tree) => [...tree.members.values()]);
  return new Map(members.map(({ table }) => [table.id, table]));
}

function firstRows(past: PastReads, ts: Timestamp, span: Span): Promise<readonly KvRow[]> {
  return readingAt(past, ts, async (txn) => {
    const cursor = txn.scan(span, undefined);
    try {
      return (await cursor.next()) ?? [];
    } finally {
      cursor.close();
    }
  });
}
