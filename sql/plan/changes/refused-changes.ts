/**
 * Plans a statement that updates or deletes in a table whose replica identity does not fit its publications. The
 * statement fails even if it finds no row.
 */
import type { Steps } from '../../../base/steps.ts';
import { isPartitioned, tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import { REFUSABLE_OPERATIONS, refusalOf } from '../../catalog/tables/replica-identity.ts';
import { checkNotRefused } from '../../exec/tables/refused-writes.ts';
import type { TableChange } from '../../exec/triggers/statement-triggers.ts';
import type { Frame } from '../frame.ts';
import { txnOf } from '../frame.ts';
import type { ChangeNode } from './change-plan.ts';
import type { Changed } from './change-rows.ts';

/**
 * Returns `node` itself if nothing is refused. A statement on a partitioned table may touch only some partitions, so
 * their writers refuse row by row. If all partitions refuse, the statement also fails after finding no row.
 */
export function withRefusals(node: ChangeNode, change: TableChange, isInsert: boolean): ChangeNode {
  const isByRow = isPartitioned(change.table);
  if (isByRow && isInsert) return node;
  const tables = isInsert ? [change.table] : tablesOf(change).filter((t) => !isPartitioned(t));
  for (const operation of REFUSABLE_OPERATIONS.filter((each) => change.events.includes(each))) {
    const refusing = tables.filter((table) => refusalOf(table, operation) !== undefined);
    const [table] = refusing;
    if (table === undefined || (isByRow && refusing.length < tables.length)) continue;
    const run = function* (frame: Frame): Steps<Changed> {
      if (!isByRow) yield* checkNotRefused(txnOf(frame), table, operation);
      const changed = yield* node.run(frame);
      yield* checkNotRefused(txnOf(frame), table, operation);
      return changed;
    };
    return { ...node, run };
  }
  return node;
}
