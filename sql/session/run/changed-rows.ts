/**
 * A query FOR UPDATE or FOR SHARE whose rows are fetched in parts skips the rows that its own transaction has changed
 * since it was opened. That applies to cursors, portals and FOR loops.
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { type TableCodec, codecOf } from '../../exec/tables/table-codec.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Row } from '../../types/datum.ts';
import type { RowTest } from './cursor-rows.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';

export interface RowTests {
  /** Whether the transaction has updated or deleted the row. */
  readonly isChanged: RowTest;
  /** Whether no row has its key any longer. */
  readonly isGone: (row: Row) => Steps<boolean>;
}

/**
 * Returns tests for what the transaction does to rows after this call, which must be made when the query is opened.
 * Returns undefined if the query locks no rows.
 */
export function* changedRowTests(
  txn: SessionTxn | undefined,
  plan: Plan,
): Steps<RowTests | undefined> {
  const locked = plan.cursorKeys.filter(({ isLocked }) => isLocked);
  if (txn === undefined || locked.length === 0) return undefined;
  // The deferred statements must write first, because they precede the query.
  yield* wait(txn.view());
  const isWritten = txn.trackWrites();
  const tables = new Map(plan.tables.map((table) => [table.id, table]));
  const stored = new Map(plan.tables.map((table) => [storageIdOf(table), table]));
  const codecAt = (key: Key): TableCodec => codecOf(must(stored.get(must(tableIdOf(key)))));
  const keysOf = (row: Row): Key[] =>
    locked.map(({ tableId, slots, isInTree }) => {
      const values = slots.map((slot) => row[slot] ?? null);
      return isInTree ? (values[0] as Key) : codecOf(must(tables.get(tableId))).keyOfValues(values);
    });
  return {
    isChanged: (row) => keysOf(row).some(isWritten),
    isGone: (row) => isGone(txn, keysOf(row), codecAt),
  };
}

function* isGone(
  txn: SessionTxn,
  keys: readonly Key[],
  codecAt: (key: Key) => TableCodec,
): Steps<boolean> {
  for (const key of keys) {
    if (txn.wrote(key) && (yield* wait(txn.get(key, codecAt(key).keyFence))) === undefined)
      return true;
  }
  return false;
}
