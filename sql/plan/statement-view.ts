/**
 * Hides a statement's own writes from its reads. There is one rule: **a statement that changes rows reads all its
 * tables through a view of the transaction, taken before its first write** (`SessionTxn.view`). So a source, a subquery or a
 * policy sees the same rows whenever it runs, and a change may write each row as soon as it is computed.
 *
 * The view is omitted only if no scan could use it. That is so for a change without a scan, and for a lone UPDATE or
 * DELETE that scans just its target, because that scan has passed each row before the row is written.
 *
 * The same view hides what routines, triggers and later statements write while a plan is open. Constraints, conflict
 * checks and volatile routines do not use it, and so see all rows that have been written.
 */
import type { KvReads, SessionTxn, TableFence } from '../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { scalarsOfChange } from '../algebra/change-parts.ts';
import type { Change } from '../algebra/change.ts';
import type { Rel } from '../algebra/rel.ts';
import { relsIn, someScalar } from '../algebra/walk.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import { scansIn } from './changes/change-plan.ts';
import type { Execution } from './execution.ts';
import type { Plan } from './statement-planner.ts';

/** Returns the tables that an optimized statement reads through its view, or none if it needs no view. */
export function viewedTablesOf(rel: Rel): readonly TableFence[] {
  const changes = relsIn(rel).filter((part) => part.kind === 'change');
  if (changes.length === 0) return [];
  const scans = scansIn(rel);
  const isLone = rel.kind === 'change' && changes.length === 1;
  if (isLone && ['update', 'delete'].includes(rel.change.kind) && scans.length === 1) return [];
  return [...new Set(scans.flatMap(tablesOf))].map((table) => codecOf(table).fence);
}

/** See `Execution.isInterleaved`. `isSuspending` is true if other statements may run before the last row is fetched. */
export function mayInterleave(plan: Plan, isSuspending: boolean): boolean {
  if (plan.calls === 'volatile' || plan.changesSettings) return true;
  return plan.isReadOnly ? isSuspending : plan.calls === 'stable';
}

/** Takes the view for an execution. Interleaved code may read any table, so its view must cover all. */
export function viewFor(
  { viewedTables }: Plan,
  { isInterleaved }: Execution,
  txn: SessionTxn | undefined,
): MaybePromise<KvReads> | undefined {
  if (isInterleaved === true) return txn?.view();
  return viewedTables.length === 0 ? undefined : txn?.view(viewedTables);
}

/**
 * Returns true if a subquery may lock rows after the change has begun to write. As in PostgreSQL, it must skip the rows
 * that the statement has changed, because the version that it sees cannot be locked.
 */
export function locksBesideWrites(change: Change): boolean {
  return scalarsOfChange(change).some((scalar) =>
    someScalar(
      scalar,
      (part) => part.kind === 'subquery' && relsIn(part.query).some(({ kind }) => kind === 'lock'),
    ),
  );
}
