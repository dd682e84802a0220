/**
 * A user's volatile function sees the rows that its statement has written so far, as in PostgreSQL. For example,
 * `UPDATE ticket SET is_sold = true WHERE below_quota()` stops selling once the quota is reached. A change that calls
 * such a function therefore writes each row before it evaluates anything for the next one.
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { scalarsOfChange } from '../../algebra/change-parts.ts';
import type { InsertChange, MergeChange } from '../../algebra/change.ts';
import { seesOwnWrites } from '../../algebra/walk.ts';
import { tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import { checksSeeWrites } from '../../compile/table-checks.ts';
import type { Operator } from '../../exec/operator.ts';
import { RowKeySet } from '../../exec/spill/row-key-set.ts';
import type { RowStore } from '../../exec/spill/row-store.ts';
import type { Frame } from '../frame.ts';
import type { Changed, TargetSlots } from './change-rows.ts';
import { createRowBuffer, transactionOf } from './change-rows.ts';
import { isAfterWrite } from './policy-checks.ts';

/**
 * Whether a function runs when a buffered row is written, and would miss the rest of the batch or see too much of it.
 * A function that runs earlier, such as a default, flushes the buffer when it reads (`TriggerHost.unwritten`).
 */
export function insertsRowByRow(change: InsertChange): boolean {
  const { policyChecks, returning = [] } = change;
  return (
    checksSeeWrites(tablesOf(change)) ||
    policyChecks.some(isAfterWrite) ||
    returning.some(({ expr }) => seesOwnWrites(expr))
  );
}

export function mergesRowByRow(change: MergeChange): boolean {
  return checksSeeWrites(tablesOf(change.scan)) || scalarsOfChange(change).some(seesOwnWrites);
}

/**
 * Passes the rows of an UPDATE or DELETE to `change` as soon as the source returns them. The source returns one row at
 * a time from a volatile condition. It reads through the statement's view, and so never finds a row's new version.
 */
export function* changeAsFound(
  source: Operator,
  target: TargetSlots,
  frame: Frame,
  change: (rows: RowStore) => Steps<Changed>,
): Steps<Changed> {
  const { execution } = frame;
  // A function in the source may change a row that the statement has read and is about to write.
  execution.firstWriteCount ??= execution.related.triggers.writeCount;
  const keys = target.mayRepeat ? new RowKeySet(transactionOf(frame)) : undefined;
  let all: Changed = { count: 0, rows: undefined };
  try {
    for (let batch = yield* source.next(); batch !== undefined; batch = yield* source.next()) {
      const found = createRowBuffer('UPDATE or DELETE', frame);
      for (const row of batch) {
        const key = must(row[target.key], 'the row has no key') as Key;
        if (keys?.has(key) === true) continue;
        keys?.add(key);
        found.add(row);
      }
      const { count, rows } = yield* change(found);
      all = { count: all.count + count, rows };
    }
  } finally {
    source.close();
    keys?.close();
  }
  return all;
}
