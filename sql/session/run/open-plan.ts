/** One attempt to execute a plan, up to its first batch of rows. */
import { wait, type Steps } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { Yielder } from '../../exec/operator.ts';
import type { Execution } from '../../plan/execution.ts';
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
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { applyModes, takePlanTurn } from '../conflicts/table-modes.ts';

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
}

/** Starts executing a plan. Returns undefined if a latest read turns out to need a snapshot. */
export function openPlan(
  ctx: SessionContext,
  plan: Plan,
  opening: Opening,
): Steps<RowStream | undefined> {
  noteOpening(ctx, plan, opening.isSuspending);
  const opened = open(ctx, plan, opening);
  // Even a write that calls no routine may reach a table with triggers through a foreign key.
  if (plan.isBareInsert || (plan.calls === 'nothing' && plan.isReadOnly)) return opened;
  return ctx.routines.around(plan.isReadOnly ? [] : plan.tables, opened);
}

/** Tells the statement's advisor and its transaction what the plan is about to do. */
export function noteOpening(ctx: SessionContext, plan: Plan, isSuspending = false): void {
  if (plan.noWaitLocking !== undefined) ctx.statement?.advisor?.exempt(plan.noWaitLocking);
  if (!plan.isReadOnly || plan.calls !== 'nothing') ctx.statement?.advisor?.noteEffects();
  // A cursor goes on reading during later statements, and a routine's query may be a cursor.
  const isOwn = !isSuspending && !ctx.routines.isRunning;
  const statement = isOwn ? (ctx.recorder.replayed?.statement ?? ctx.statement) : undefined;
  ctx.block?.drawOrder.uses.add(plan.columnUses, statement);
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
  if (applyModes(ctx, plan)) yield* takePlanTurn(ctx, plan);
  if (plan.parents.length > 0) yield* wait(shareParents(ctx, plan));
  for (const routine of plan.inlined) yield* ctx.routines.checkSchemaFence(routine);
  const evalContext = new SessionEvalContext(ctx);
  if (plan.asksForNames) yield* evalContext.findObjects();
  const execution = executionOf(ctx, { parameters, evalContext, isOneOfMany });
  execution.past = evalContext.past = past?.all;
  execution.hold = opening.hold;
  const isWrittenBeside =
    plan.hasChangesWithin ||
    plan.calls === 'volatile' ||
    (plan.isReadOnly ? isSuspending : plan.calls === 'stable');
  // The read filter of a scan through a view does not depend on settings (TXN-20).
  const needsView = isWrittenBeside || plan.changesSettings;
  execution.reads = evalContext.reads =
    reads ?? (needsView ? yield* wait(ctx.block?.txn.view()) : undefined);
  const memory = ctx.keptMemory.forStatement();
  execution.memory = memory;
  let rows: RowStream | undefined;
  try {
    const running = yield* plan.open(execution);
    if (running === undefined) return undefined;
    const opened = new RowStream(running, memory, new Yielder(ctx));
    // Fetch the first batch before the columns are sent, so that errors that restart the statement surface here.
    yield* opened.prefetch();
    const { block } = ctx;
    if (opening.ownsDraws === true && block?.drawOrder.mayBeOutdated(block.txn) === true)
      yield* restartIfOutdated(block, opened);
    rows = opened;
    return rows;
  } catch (error) {
    if (!plan.isReadOnly) yield* checkOutdatedDefaults(ctx, error, plan.tables);
    throw error;
  } finally {
    if (rows === undefined) memory.end();
  }
}

/** The commit would check the draws too (TXN-27). A restart is cheaper, and keeps the statement's locks. */
function* restartIfOutdated(block: TransactionBlock, rows: RowStream): Steps<void> {
  try {
    yield* block.drawOrder.check(block);
  } catch (error) {
    rows.close();
    throw error instanceof OutdatedDraws ? new KvError('snapshot_moved', error.message) : error;
  }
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
