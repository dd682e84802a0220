/** One attempt to execute a plan, up to its first batch of rows. */
import type { NestedText } from '../node/transaction-observer.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { Yielder } from '../../exec/operator.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { type Execution, routineReadsOf } from '../../plan/execution.ts';
import { mayInterleave, viewFor } from '../../plan/statement-view.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Datum } from '../../types/datum.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { executionOf, lockOptions } from './execution.ts';
import type { HistoricalReads } from './historical-reads.ts';
import { checkOutdatedDefaults } from './outdated-defaults.ts';
import { RowStream } from './row-stream.ts';
import { isPartOfLoad } from './statement-route.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { OutdatedDraws } from '../conflicts/draw-order.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { applyModes, takePlanTurn } from '../conflicts/table-modes.ts';
import { needsTableTurn, takeTableTurns } from '../conflicts/hot-tables.ts';
import { endDeferral } from '../conflicts/end-deferral.ts';
import { must } from '../../../base/assert.ts';
import { TS_MAX, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import type { Horizon } from '../conflicts/block-statement.ts';
import { checkFailure, checkStatement } from '../conflicts/newer-rows.ts';
import type { EffectCounts } from '../state/effects.ts';
import {
  asCopy,
  copyKindOf,
  notePlanAfterCopy,
  noteReadViews,
  reserveReads,
} from '../conflicts/copies.ts';
import { protectRerun } from '../conflicts/protect-rerun.ts';
import { beginOnlyRun, needsOnlyRun } from '../conflicts/only-run.ts';
import { requirePastChecks, requirePastExecute } from './snapshot-rights.ts';

export interface Opening {
  readonly parameters: readonly Datum[];
  /** True if other statements may run before the last row is fetched. */
  readonly isSuspending: boolean;
  readonly past?: HistoricalReads | undefined;
  /** Inside a non-volatile function, the view of the data that the calling statement reads. */
  readonly reads?: KvReads | undefined;
  /** True for one of a long series of writes, made by a routine or a bulk load. */
  readonly isOneOfMany?: boolean;
  readonly hold?: Execution['hold'];
  /** True if a restart of the statement would replace all values that the transaction has drawn. */
  readonly ownsDraws?: boolean;
  readonly nested?: NestedText;
}

/** Starts executing a plan. Returns undefined if a latest read turns out to need a snapshot. */
export function openPlan(
  ctx: SessionContext,
  plan: Plan,
  opening: Opening,
): Steps<RowStream | undefined> {
  noteOpening(ctx, plan, opening.isSuspending);
  let opened = open(ctx, plan, opening);
  const copyKind = copyKindOf(ctx, plan);
  if (copyKind !== undefined) opened = asCopy(ctx, copyKind, opened);
  // Even a write that calls no routine may reach a table with triggers through a foreign key.
  if (plan.isBareInsert || (plan.calls === 'nothing' && plan.isReadOnly)) return opened;
  // Its restart must keep the rows that its routine has buffered before it.
  if (plan.confinedTo !== undefined) return opened;
  return ctx.routines.around(plan.isReadOnly ? [] : plan.tables, opened);
}

/** Tells the statement and its transaction what the plan is about to do. */
export function noteOpening(ctx: SessionContext, plan: Plan, isSuspending = false): void {
  ctx.rights.notePlan(plan, isSuspending);
  if (ctx.block?.asOf !== undefined) requirePastChecks(ctx, ctx.block.catalog, plan);
  const facts = ctx.statement?.facts;
  if (facts !== undefined) facts.hasEffects ||= !plan.isReadOnly || plan.calls !== 'nothing';
  if (ctx.block?.copies !== undefined) notePlanAfterCopy(ctx.block, plan);
  noteDependencies(ctx, plan);
  // A cursor goes on reading during later statements, and a routine's query may be a cursor.
  const { isInRoutine } = ctx;
  const isOwn = !isSuspending && !isInRoutine;
  const running = ctx.recorder.replayed?.statement ?? ctx.statement;
  const statement = isOwn ? running : undefined;
  running?.addScans(plan.drawUses.scans);
  if (ctx.statement !== undefined) {
    ctx.statement.readsOtherRows ||= plan.drawUses.readsOtherRows || isInRoutine;
    if (plan.noWaitTableIds !== undefined)
      for (const id of plan.noWaitTableIds) (ctx.statement.noWaitTableIds ??= new Set()).add(id);
  }
  ctx.block?.drawOrder.uses.add(plan.columnUses, statement);
  if (statement !== undefined) statement.isPure ??= plan.drawUses.isPure;
}

/** Records what the plan depends on, other than the keys that it reads. */
export function noteDependencies(ctx: SessionContext, plan: Plan): void {
  if (plan.wholeRowIds !== undefined) ctx.block?.txn.dependOnColumns(plan.wholeRowIds);
  if (plan.materializedIds !== undefined) noteReadViews(ctx, plan, plan.materializedIds);
}

/** Locks the partitioned tables that the plan writes through. That must precede its row locks (RANGE-8). */
export function shareParents(ctx: SessionContext, { parents }: Plan): MaybePromise<void> {
  return ctx.block?.txn.shareParents(parents, lockOptions(ctx));
}

function* open(ctx: SessionContext, plan: Plan, opening: Opening): Steps<RowStream | undefined> {
  const {
    parameters,
    isSuspending,
    past,
    reads,
    isOneOfMany = isPartOfLoad(ctx.block, plan),
  } = opening;
  const { block } = ctx;
  const { followsLocks, readsOtherRows } = plan.drawUses;
  if (followsLocks && block?.txn.hasDeferred === true) yield* endDeferral(ctx);
  const needsTurn = applyModes(ctx, plan);
  const isChange = block !== undefined && !plan.isReadOnly && !plan.changesOnlyTemporary;
  if (isChange) block.hasOpenedChange = true;
  // A copy whose function writes cannot be ordered at its snapshot.
  if (isChange && block.copies?.isUnreserved === true && ctx.routines.isRunning)
    yield* reserveReads(block);
  const isOnlyRun = isChange && needsOnlyRun(ctx, block);
  const waitedFrom =
    needsTurn || isOnlyRun || ctx.reruns.isDue || needsTableTurn(ctx, plan)
      ? yield* waitToBegin(ctx, plan, needsTurn, isOnlyRun)
      : undefined;
  const before: BeforeRun | undefined = block && {
    ts: readsOtherRows ? (waitedFrom ?? ctx.shared.kv.now()) : TS_MAX,
    lockCount: block.txn.lockCount,
    waitCount: block.txn.waitCount,
    hasWaited: waitedFrom !== undefined,
    hasSnapshot: block.txn.snapshotTs !== undefined,
    timeUses: block.drawOrder.timeUses,
    effects: ctx.effects.mark(),
  };
  if (plan.parents.length > 0) yield* wait(shareParents(ctx, plan));
  if (plan.inlined.length > 0) yield* checkInlined(ctx, plan);
  const evalContext = new SessionEvalContext(ctx);
  if (plan.asksForNames) yield* evalContext.findObjects();
  const execution = executionOf(ctx, { parameters, evalContext, isOneOfMany });
  execution.past = evalContext.past = past?.all;
  execution.hold = opening.hold;
  execution.exposedTo = ctx.reruns.exposedTo;
  execution.needsExactReads = block?.isReadOnly === false && block.txn.needsExactReads;
  execution.isInterleaved = reads !== undefined || mayInterleave(plan, isSuspending);
  const view = reads ?? viewFor(plan, execution, ctx.block?.txn);
  execution.reads = view instanceof Promise ? yield* wait(view) : view;
  evalContext.reads = routineReadsOf(execution);
  if (plan.calls === 'stable' && plan.isReadOnly && !plan.changesSettings && past === undefined)
    evalContext.reusesCalls = isRewriteOn('reuse policy calls');
  const memory = ctx.keptMemory.forStatement();
  execution.memory = memory;
  ctx.shared.observer?.onPlan(ctx, plan, execution, opening.nested);
  let rows: RowStream | undefined;
  // A latest read takes no snapshot, so its gather can travel beside it.
  const confirming = block === undefined ? ctx.rights.confirm() : undefined;
  confirming?.catch(() => undefined);
  try {
    const running = yield* plan.open(execution);
    if (running === undefined) return undefined;
    const opened = new RowStream(running, memory, new Yielder(ctx));
    // Fetch the first batch before the columns are sent, so that errors that restart the statement surface here.
    yield* opened.prefetch();
    const horizon = before && timeHorizon(ctx, plan, opening, before);
    const checksOrder =
      opening.ownsDraws === true && block?.drawOrder.mayBeOutdated(block.txn) === true;
    try {
      const confirmed = confirming ?? (ctx.isInRoutine ? undefined : ctx.rights.confirm());
      if (confirmed !== undefined) yield* wait(confirmed);
      // ACCESS-1: functions such as nextval() ask other nodes without taking a snapshot.
      const checking =
        block?.txn.snapshotTs === undefined ? ctx.rights.afterRead(TS_MAX) : undefined;
      if (checking !== undefined) yield* wait(checking);
      if (horizon !== undefined) yield* checkStatement(ctx, horizon);
      // The commit would check this too (TXN-27). A restart is cheaper, and keeps the statement's locks.
      if (checksOrder) yield* block.drawOrder.check(block);
    } catch (error) {
      opened.close();
      throw error;
    }
    rows = opened;
    return rows;
  } catch (failure) {
    yield* wait(confirming);
    throw yield* errorOf(ctx, plan, opening, before, failure);
  } finally {
    if (rows === undefined) memory.end();
  }
}

/** Returns the error of a failed attempt. It is one that restarts the statement if outdated values may have caused it. */
function* errorOf(
  ctx: SessionContext,
  plan: Plan,
  opening: Opening,
  before: BeforeRun | undefined,
  failure: unknown,
): Steps<unknown> {
  const horizon = before && ctx.block && timeHorizon(ctx, plan, opening, before);
  const error = yield* checkFailure(ctx, horizon, failure);
  if (error instanceof OutdatedDraws && before !== undefined && mayRenew(ctx, opening, before))
    return new KvError('snapshot_moved', error.message);
  if (!plan.isReadOnly) yield* checkOutdatedDefaults(ctx, error, plan.tables);
  return error;
}

function* checkInlined(ctx: SessionContext, { inlined }: Plan): Steps<void> {
  for (const routine of inlined) {
    yield* ctx.routines.checkSchemaFence(routine);
    if (ctx.block?.asOf !== undefined) yield* requirePastExecute(ctx, ctx.block.catalog, routine);
  }
}

/**
 * Waits for the plan's turn, and for reservations. Neither can renew a `now()` that has been used, as in
 * the arguments of EXECUTE. This then returns the node's clock before the wait, for the check of the reads (TXN-41).
 */
function* waitToBegin(
  ctx: SessionContext,
  plan: Plan,
  needsTurn: boolean,
  isOnlyRun: boolean,
): Steps<Timestamp | undefined> {
  const { block, effects, shared } = ctx;
  const [ts, waitCount] = [shared.kv.now(), block?.txn.waitCount];
  if (needsTurn) yield* takePlanTurn(ctx, plan);
  if (needsTableTurn(ctx, plan)) yield* takeTableTurns(ctx, plan);
  if (ctx.reruns.isDue) yield* protectRerun(ctx);
  if (isOnlyRun) yield* beginOnlyRun(ctx, must(block));
  if (block?.drawOrder.hasTime !== true) return undefined;
  // A turn must not fail its transaction, so it counts only while a retry, which keeps the turn, is possible.
  const isAfterTurn = needsTurn && block.isFresh && effects.allowsRetry;
  return isAfterTurn || block.txn.waitCount !== waitCount ? ts : undefined;
}

/** The transaction's state before a plan runs. `ts` is the node's clock, if the plan reads rows that it does not change. */
interface BeforeRun extends Horizon {
  readonly waitCount: number;
  /** True if `ts` precedes a wait in `waitToBegin`. */
  readonly hasWaited: boolean;
  readonly hasSnapshot: boolean;
  readonly timeUses: number;
  readonly effects: EffectCounts;
}

function mayRenew(ctx: SessionContext, { ownsDraws }: Opening, { effects }: BeforeRun): boolean {
  return ownsDraws === true && ctx.effects.canRewind(effects, 'restart');
}

/**
 * Returns what a statement that uses the time may have seen, or undefined if it needs no check (TXN-41). If a restart
 * can give it a new time, the check cannot fail the transaction, and is therefore stricter.
 */
function timeHorizon(
  ctx: SessionContext,
  plan: Plan,
  opening: Opening,
  before: BeforeRun,
): Horizon | undefined {
  const { txn, drawOrder, copies } = must(ctx.block);
  const hasWaited = before.hasWaited || txn.waitCount > before.waitCount;
  const mayHaveEarlierTime =
    drawOrder.hasTime && (plan.drawUses.handlesTimes || ctx.statement?.hasTimeLiteral === true);
  if (drawOrder.timeUses === before.timeUses && !mayHaveEarlierTime) return undefined;
  if (!mayRenew(ctx, opening, before))
    return hasWaited ? { ts: before.ts, lockCount: txn.lockCount } : undefined;
  if (!hasWaited && !plan.drawUses.readsOtherRows) return undefined;
  if (copies?.skipsTimeCheck(txn) === true) return undefined;
  // A time that comes from the snapshot can be older than the statement (TXN-52).
  const ts = before.hasSnapshot ? TS_ZERO : ctx.time.statement.ts;
  return { ts, lockCount: (hasWaited ? before : txn).lockCount };
}

export function checkReadOnly(ctx: Pick<SessionContext, 'block' | 'temporary'>, plan: Plan): void {
  if (plan.isReadOnly || ctx.block?.isReadOnly !== true) return;
  // A read-only transaction may write to temporary tables. Sequences are checked separately, when a value is taken.
  if (plan.changesOnlyTemporary && ctx.temporary.isInUse) return;
  throw new SqlError(
    SQLSTATE.READ_ONLY_SQL_TRANSACTION,
    `cannot execute ${plan.command} in a read-only transaction`,
  );
}
