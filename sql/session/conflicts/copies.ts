/**
 * Recognizes a *copy* (TXN-48): a transaction that fills tables from queries, and changes only its *targets*. Those are
 * the relations that it has created and the materialized views that it has refreshed. Its *sources* are the other
 * tables that only those queries use. It reads them at one snapshot, without reservations and without validation.
 *
 * Only the commit knows whether a transaction is a copy, so the sources stay in the read set until then.
 */
import { type TableDescriptor, storageIdOf } from '../../catalog/descriptors.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

type CopyContext = SessionWith<'block' | 'routines' | 'settings' | 'statement'>;

const TARGET_KINDS: ReadonlySet<string> = new Set(['table', 'sequence', 'view']);

/** Called before a statement fills a new table or a materialized view. */
export function beginCopy({ block, routines, settings, statement }: CopyContext): void {
  if (block === undefined || !settings.config.backdatesCommits) return;
  const isFirstStatement = block.isFresh && !routines.isRunning;
  if (settings.config.chosenIsolation === 'serializable' && !isFirstStatement) return;
  block.copy ??= { refreshedIds: new Set() };
  if (statement === undefined) return;
  statement.isCopy = true;
  statement.advisor?.exempt();
}

/** Called for a plan that writes and also reads other rows, such as that of INSERT ... SELECT. */
export function noteFill(ctx: CopyContext, plan: Plan): void {
  const isNew = (table: TableDescriptor): boolean =>
    isTemporary(table)
      ? plan.changesOnlyTemporary
      : ctx.block?.catalog.hasCreated(table.id) === true;
  if (plan.tables.some(isNew)) beginCopy(ctx);
}

/** Called before the commit, after the last statement and trigger. */
export function forgetSources(
  { notifications }: SessionWith<'notifications'>,
  { copy, catalog, drawOrder, txn }: TransactionBlock,
): void {
  // These three become writes later in the commit.
  if (notifications.count > 0 || drawOrder.hasId || catalog.roleDependencies.hasPendingEdits)
    return;
  const { changes, writes } = catalog.mark();
  const targetIds = new Set(copy?.refreshedIds);
  for (const each of changes) {
    if (each.version === 1 && TARGET_KINDS.has(each.kind)) targetIds.add(each.id);
    if (targetIds.has(each.id)) targetIds.add(storageIdOf(each));
  }
  for (let write = writes; write !== undefined; write = write.previous)
    if (write.id === undefined || !targetIds.has(write.id)) return;
  txn.forgetSourceReads?.(targetIds);
}
