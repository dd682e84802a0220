/** Executes DELETE row by row. change-batches.ts has a faster way for large changes. */
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { Yielder, ROWS_PER_WRITE } from '../../exec/operator.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import type { RowStore } from '../../exec/spill/row-store.ts';
import { NO_RUNAHEAD, subqueriesAhead } from './later-rows.ts';
import type { Changed, TargetSlots } from './change-rows.ts';
import { Returned, changerOf, columnsOf } from './change-rows.ts';

export interface DeleteWork {
  readonly target: TargetSlots;
  /** True if RETURNING has a subquery. */
  readonly hasSubqueries: boolean;
  readonly returning: readonly Compiled[] | undefined;
}

export function* deleteRows(
  rows: RowStore,
  work: DeleteWork,
  writer: RowWriter,
  frame: Frame,
  returned = new Returned(work.returning, frame),
): Steps<Changed> {
  const { target } = work;
  const changer = changerOf(writer, frame);
  const yielder = new Yielder(frame.execution, ROWS_PER_WRITE);
  const { together } = frame.execution;
  const ahead = work.hasSubqueries
    ? subqueriesAhead(frame, rows, (row, copy) => returned.guess(row, copy))
    : NO_RUNAHEAD;
  let count = 0;
  for (let i = 0; i < rows.count; i++) {
    const row = rows.peek(i) ?? (yield* rows.get(i));
    const key = row[target.key] as Key;
    if (together?.written.has(key) === true) continue;
    const before = columnsOf(row, target);
    if (
      changer.hasHooks &&
      !(yield* changer.mayRemove({ key, row: before, slots: target.columns }))
    )
      continue;
    count++;
    const removing = writer.remove(key, before);
    if (removing !== undefined) yield* wait(removing);
    if (returned.isWanted) yield* ahead.during(returned.add(row), i);
    if (returned.suspendsPerRow) yield* returned.suspendForReader();
    yield* yielder.after(1);
  }
  ahead.close();
  rows.close();
  return { count, rows: returned.rows };
}
