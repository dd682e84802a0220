/** A cursor FOR UPDATE or FOR SHARE skips the rows that its own transaction has changed since it was declared. */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { KvReads, SessionTxn } from '../../../src/kv/kv-client.ts';
import type { TableCodec } from '../../exec/table-codec.ts';
import { codecOf } from '../../exec/table-codec.ts';
import { emptyRow } from '../../exec/table-writer.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Row } from '../../types/datum.ts';
import type { RowTest } from './cursor-rows.ts';

interface LockedTable {
  readonly codec: TableCodec;
  /** Where the rows of the cursor have its primary key. */
  readonly slots: readonly number[];
}

/** Call this when the cursor is declared. Undefined: the cursor locks no rows. */
export function changedRowTest(txn: SessionTxn | undefined, plan: Plan): RowTest | undefined {
  const locked = plan.cursorKeys
    .filter(({ isLocked }) => isLocked)
    .map(({ tableId, slots }) => ({
      codec: codecOf(must(plan.tables.find(({ id }) => id === tableId))),
      slots,
    }));
  if (txn === undefined || locked.length === 0) return undefined;
  const declared = txn.view();
  return (row) => isChanged(txn, declared, locked, row);
}

function* isChanged(
  txn: SessionTxn,
  declared: KvReads,
  locked: readonly LockedTable[],
  row: Row,
): Steps<boolean> {
  for (const { codec, slots } of locked) {
    const keyRow = emptyRow(codec.table);
    for (const [i, ordinal] of codec.primaryOrdinals.entries()) {
      keyRow[ordinal] = row[must(slots[i])] ?? null;
    }
    const key = codec.primaryKey(keyRow);
    if (!txn.wrote(key)) continue;
    const before = yield* wait(declared.get(key, codec.fence));
    const now = yield* wait(txn.get(key, codec.fence));
    if (before === undefined || now === undefined || Buffer.compare(before, now) !== 0) return true;
  }
  return false;
}
