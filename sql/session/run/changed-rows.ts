/** A cursor FOR UPDATE or FOR SHARE skips the rows that its own transaction has changed since it was declared. */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { KvReads, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { type TableCodec, codecOf } from '../../exec/tables/table-codec.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Row } from '../../types/datum.ts';
import type { RowTest } from './cursor-rows.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';

/**
 * Returns a test for rows that the transaction has changed since this call, which must be made when the cursor is
 * declared. Returns undefined if the cursor locks no rows.
 */
export function* changedRowTest(
  txn: SessionTxn | undefined,
  plan: Plan,
): Steps<RowTest | undefined> {
  const locked = plan.cursorKeys.filter(({ isLocked }) => isLocked);
  if (txn === undefined || locked.length === 0) return undefined;
  const declared = yield* wait(txn.view());
  const tables = new Map(plan.tables.map((table) => [table.id, table]));
  const stored = new Map(plan.tables.map((table) => [storageIdOf(table), table]));
  const codecAt = (key: Key): TableCodec => codecOf(must(stored.get(must(tableIdOf(key)))));
  const keysOf = (row: Row): Key[] =>
    locked.map(({ tableId, slots, isInTree }) => {
      const values = slots.map((slot) => row[slot] ?? null);
      return isInTree ? (values[0] as Key) : codecOf(must(tables.get(tableId))).keyOfValues(values);
    });
  return (row) => isChanged(txn, declared, keysOf(row), codecAt);
}

function* isChanged(
  txn: SessionTxn,
  declared: KvReads,
  keys: readonly Key[],
  codecAt: (key: Key) => TableCodec,
): Steps<boolean> {
  for (const key of keys) {
    if (!txn.wrote(key)) continue;
    const codec = codecAt(key);
    const before = yield* wait(declared.get(key, codec.fence));
    const now = yield* wait(txn.get(key, codec.fence));
    if (before === undefined || now === undefined || Buffer.compare(before, now) !== 0) return true;
  }
  return false;
}
