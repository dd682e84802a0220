/**
 * A *copy* is a statement that fills a new table, a temporary table or a materialized view from a query. The older
 * tables that the query reads are its *sources*. A copy is too long to risk a conflict, so its transaction reserves its
 * reads from the first run on (TXN-43), and the commit validates them.
 *
 * The sources need neither in two cases (TXN-48):
 *
 * - The transaction changes only its new relations, so it is ordered at its snapshot. Only a statement that is a whole
 *   transaction can know that in advance. Any other finds out at its commit.
 * - The copy *reads the past*, which is outside the guarantee: see `readsPast`. A concurrent refresh does so by default,
 *   but is still ordered with the transactions that read its view and write (view-readers.ts).
 */
import { must } from '../../../base/assert.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { type TableDescriptor, storageIdOf } from '../../catalog/descriptors.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { canAdvance, hasStableCatalog } from '../run/newer-snapshot.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { CopyState } from './copy-state.ts';
import { reserveAllReads } from './only-run.ts';
import { readReaderMarkers } from './view-readers.ts';

type CopyContext = SessionWith<
  'block' | 'reruns' | 'routines' | 'settings' | 'shared.kv' | 'signal' | 'statement' | 'time'
>;

/** A copy of the kind `mixed` also changes or locks rows of older tables. */
export type CopyKind = 'new table' | 'refresh' | 'concurrent refresh' | 'mixed';

const NEW_KINDS: ReadonlySet<string> = new Set(['table', 'sequence', 'view']);

/** Call this before the schema change that precedes a copy. */
export function copiesOf(block: TransactionBlock): CopyState {
  return (block.copies ??= new CopyState());
}

function isNewIn({ catalog }: TransactionBlock, table: TableDescriptor): boolean {
  return isTemporary(table) || catalog.hasCreated(table.id);
}

/** Called before a plan runs in a transaction that has a copy. */
export function notePlanAfterCopy(block: TransactionBlock, { drawUses }: Plan): void {
  if (!drawUses.targets.every((table) => isNewIn(block, table)))
    block.copies?.releaseSnapshot(block.txn);
}

/** Returns undefined unless the plan fills a new or temporary table from older ones, as `INSERT ... SELECT` can. */
export function copyKindOf({ block }: SessionWith<'block'>, plan: Plan): CopyKind | undefined {
  const { readsOtherRows, readsRoutine, presentIds, targets } = plan.drawUses;
  const hasQuery = readsOtherRows || readsRoutine;
  if (block === undefined || (!hasQuery && block.copies === undefined)) return undefined;
  const isNew = (table: TableDescriptor): boolean => isNewIn(block, table);
  const isFilled = (table: TableDescriptor): boolean =>
    hasQuery ? isNew(table) : block.copies?.targetIds.has(table.id) === true;
  if (!targets.some(isFilled)) return undefined;
  const isSource = (table: TableDescriptor): boolean => !isNew(table) && presentIds.has(table.id);
  if (plan.calls === 'nothing' && !plan.tables.some(isSource)) return undefined;
  return targets.every(isNew) ? 'new table' : 'mixed';
}

/** Records the materialized views that a plan reads (TXN-62). A copy that was asked to read the past has none. */
export function noteReadViews(
  ctx: SessionWith<'block' | 'settings'>,
  plan: Plan,
  ids: readonly number[],
): void {
  const { block, settings } = ctx;
  if (block === undefined) return;
  if (
    settings.config.hasHistoricalCopies &&
    (block.copies?.isReadingPast === true || copyKindOf(ctx, plan) === 'new table')
  )
    return;
  for (const id of ids) block.noteReadView(id);
}

/** Runs the query of a copy, and writes its rows. A concurrent refresh must pass its `view`. */
export function* asCopy<T>(
  ctx: CopyContext,
  kind: CopyKind,
  fill: Steps<T>,
  view?: TableDescriptor,
): Steps<T> {
  const { reruns, routines, settings } = ctx;
  const block = must(ctx.block);
  const copies = copiesOf(block);
  // The copies in a routine that an exempt query calls are exempt too.
  if (copies.isReadingPast || (copies.isUnreserved && kind === 'new table')) return yield* fill;
  const facts = ctx.statement?.facts;
  if (facts !== undefined && !routines.isRunning) facts.isExempt = true;
  const isAlone = reruns.isAlone && !block.isExplicit && block.isFresh && !routines.isRunning;
  const isPast = readsPast(ctx, kind);
  const isAtSnapshot = kind === 'new table' && settings.config.exemptsCopies && !reruns.isRerun;
  const isAskedPast = isPast && settings.config.hasHistoricalCopies;
  copies.isUnreserved = isAlone && (isAskedPast || isAtSnapshot);
  if (!isPast) copies.releaseSnapshot(block.txn);
  if (!copies.isUnreserved && !block.isReadOnly) yield* reserveReads(block);
  if (isPast && !isAskedPast) yield* readReaderMarkers(ctx, block, must(view));
  return yield* isPast ? inThePast(ctx, block, fill) : fill;
}

/** A rerun reserves its sources, because their changes may be what has kept its snapshot from moving. */
function readsPast({ reruns, settings: { config } }: CopyContext, kind: CopyKind): boolean {
  if (reruns.isRerun || kind === 'mixed') return false;
  if (config.hasHistoricalCopies) return true;
  const isRelaxed = config.exemptsCopies && config.chosenIsolation !== 'serializable';
  return isRelaxed && kind === 'concurrent refresh';
}

function* inThePast<T>(
  { settings, time }: CopyContext,
  block: TransactionBlock,
  fill: Steps<T>,
): Steps<T> {
  const copies = copiesOf(block);
  copies.isRelaxed ||= !settings.config.hasHistoricalCopies;
  copies.pastSources = hasStableCatalog(block, settings) ? 'until the commit' : 'until needed';
  block.txn.sources.readPast((copies.isReadingPast = true));
  try {
    const result = yield* fill;
    // TXN-52: the snapshot may move on without these sources, and `now()` must not follow it.
    block.drawOrder.now(block.txn, time);
    return result;
  } finally {
    block.txn.sources.readPast((copies.isReadingPast = false));
  }
}

/** Reserves the transaction's earlier reads and all later ones. */
export function* reserveReads(block: TransactionBlock): Steps<void> {
  copiesOf(block).isUnreserved = false;
  yield* wait(reserveAllReads(block));
}

/** Called before the commit, after the last statement and trigger. */
export function forgetSources(
  { notifications, settings }: SessionWith<'notifications' | 'settings'>,
  block: TransactionBlock,
): void {
  const { catalog, drawOrder, txn } = block;
  // The statements after an advisory lock must follow its previous holder.
  if (block.isBehindAdvisoryLock || (block.hasNewAdvisoryLock && !canAdvance(block))) return;
  txn.sources.forgetPast();
  if (!settings.config.exemptsCopies) return;
  // These three become writes later in the commit.
  if (notifications.count > 0 || drawOrder.hasId || catalog.roleDependencies.hasPendingEdits)
    return;
  const { changes, writes } = catalog.mark();
  const newIds = new Set<number>();
  for (const each of changes) {
    if (each.version === 1 && NEW_KINDS.has(each.kind)) newIds.add(each.id);
    if (newIds.has(each.id)) newIds.add(storageIdOf(each));
  }
  for (let write = writes; write !== undefined; write = write.previous)
    if (write.id === undefined || !newIds.has(write.id)) return;
  // The transaction has written reader markers in these views, so it must not forget that it has read them.
  for (const id of block.readViewIds ?? [])
    if (block.copies?.targetIds.has(id) !== true) newIds.add(id);
  txn.sources.forgetAll(newIds);
}
