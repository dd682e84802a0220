/**
 * The fast path for single-row statements that specify their key (sql/plan/points/point-plan.ts). It uses plain calls
 * from message to response, and no promise unless something has to wait. Other statements, and those that need a second
 * attempt, take the general path (planned-runner.ts).
 *
 * A result of `false` means that the general path must run the statement from the start. It has then had no effect,
 * except that an INSERT may have used up a sequence number.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import type { KvTxn } from '../../../base/kv/kv-client.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { liftLiterals } from '../../parser/literals.ts';
import { checkSchemaOfRejection } from '../../plan/changes/rejected-rows.ts';
import type { Execution } from '../../plan/execution.ts';
import type { NewRow, Plan, PlannedInsert, PlannedProgram } from '../../plan/statement-planner.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { programTriggers } from './program-triggers.ts';
import { SentProgram, checkedInsertOf } from './row-program.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { assert, must } from '../../../base/assert.ts';
import { gatewayProgramContext } from '../evaluation/no-session.ts';
import { executionOf } from './execution.ts';
import { liftedValues } from './lifted-literals.ts';
import type { Portal } from './portal.ts';
import { readyPlanFor } from './prepared-statement.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';
import { unitAt } from './statement-retry.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { StatementStart } from './statement-restart.ts';
import { canRestart, forgetUnobservedReads, rewind } from './statement-restart.ts';
import type { RowRoute, MessageContext, RouteContext } from './statement-route.ts';
import { ONLY_STATEMENT, countRoute, rowRouteOf } from './statement-route.ts';
import { abandonBlock, commitBlock, endCommitted } from '../statements/transaction-statements.ts';
import type { SessionMark } from '../state/session-mark.ts';
import { canRewindSession, markSession, rewindSession } from '../state/session-mark.ts';

/** A single-row statement whose plan is cached. */
export interface PointCall {
  readonly plan: Plan;
  readonly planKey: string;
  readonly route: RowRoute;
  readonly parameters: readonly Datum[];
  /** The row limit of the Execute message, or 0. */
  readonly maxRows: number;
}

type Runnable = PlannedProgram | NewRow;

export class PointRunner {
  readonly #ctx: SessionContext;
  /** Reused for all statements, because each single-row statement ends before the next begins. */
  #evalContext: SessionEvalContext | undefined;
  #format: FormatContext | undefined;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
  }

  /** Returns the portal's statement if it can take the fast path. */
  callOf(portal: Portal, isAlone: boolean, maxRows: number): PointCall | undefined {
    if (portal.isDone || portal.isRunning || portal.rows !== undefined) return undefined;
    return pointCallOf(this.#ctx, portal, { isAlone }, maxRows);
  }

  /**
   * Returns the single statement of a Query message if it can take the fast path. Its text must match an earlier one
   * except for the literals.
   */
  callOfText(text: string): PointCall | undefined {
    const ctx = this.#ctx;
    const lifted = liftLiterals(text.endsWith(';') ? text.slice(0, -1) : text);
    const ready = lifted === undefined ? undefined : ctx.kept.pointTexts.find(lifted, ctx.settings);
    if (lifted === undefined || ready === undefined) return undefined;
    const { planKey, known } = ready;
    const { plan } = known;
    const route = rowRouteOf(ctx, plan, ONLY_STATEMENT);
    if (route === undefined) return undefined;
    try {
      const parameters = liftedValues(lifted, plan.parameterTypes, this.evalContext());
      return { plan, planKey, route, parameters, maxRows: 0 };
    } catch (error) {
      // The general path reports the error, with its position.
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  }

  /**
   * Runs the statement, and returns false if the general path must run it instead. Errors are the same as on the
   * general path.
   */
  run(call: PointCall, sink: ResultSink): MaybePromise<boolean> {
    const { block, tracker, query } = this.#ctx;
    tracker.begin(query, undefined, call.plan);
    const start = block && { mark: block.txn.mark() };
    const session = markSession(this.#ctx);
    block?.drawOrder.noteUses(call.plan.columnUses);
    const failed = (error: unknown): MaybePromise<boolean> => {
      return this.#beginAgain(error, { block, start, session }, sink);
    };
    const done = attempt(() => this.#take(call, sink), failed);
    return thenMaybe(done, (isDone) => {
      if (!isDone) rewindSession(this.#ctx, session);
      else if (block !== undefined) block.isFresh = false;
      else assert(this.#ctx.block === undefined, 'a single-row route left a transaction open');
      return isDone;
    });
  }

  #take(call: PointCall, sink: ResultSink): MaybePromise<boolean> {
    const { plan, route } = call;
    const { rowWrite: write } = plan;
    if (write === undefined) return this.#read(call, sink);
    if (write.kind === 'insert') return run(this.#insert(call, write, sink));
    switch (route) {
      case 'row at its leader':
        return this.#runAtLeader(call, write, sink);
      case 'row with the commit':
        return this.#defer(call, write, sink);
      case 'row in the block':
        return this.#runInBlock(call, write, sink);
      default:
        this.#ctx.shared.leaderRuns.noteSkipped(write);
        return this.#runAsTransaction(call, write, sink);
    }
  }

  /** Computes the row of an INSERT once, and then writes it by the statement's route. */
  *#insert(call: PointCall, planned: PlannedInsert, sink: ResultSink): Steps<boolean> {
    const ctx = this.#ctx;
    const { kv, leaderRuns } = ctx.shared;
    const { parameters } = call;
    const evalContext = this.evalContext();
    try {
      let row: NewRow | undefined;
      ctx.sequences.begin(sequenceNames(ctx));
      try {
        row = yield* planned.prepare(executionOf(ctx, { parameters, evalContext }));
      } finally {
        if (ctx.sequences.isInUse) yield* ctx.sequences.end();
      }
      if (row === undefined) return false;
      if (ctx.block !== undefined) return yield* wait(this.#runInBlock(call, row, sink));
      if (call.route !== 'row at its leader') leaderRuns.noteSkipped(planned);
      else {
        const executionIn = (txn: KvTxn): Execution =>
          executionOf(ctx, { parameters, evalContext }, txn);
        const write = yield* wait(checkedInsertOf(planned.table, row, executionIn));
        const isDone =
          write !== undefined && (yield* wait(kv.runAtLeader(write.program, ctx.signal)));
        if (row.mayBeValid) leaderRuns.note(planned, isDone);
        if (isDone) ctx.noteCommit(write.program.commitTs);
        if (isDone) return yield* wait(this.#changed('row at its leader', call, write.row, sink));
      }
      return yield* wait(this.#runAsTransaction(call, row, sink));
    } catch (error) {
      yield* checkSchemaOfRejection(
        error,
        planned.table,
        executionOf(ctx, { parameters, evalContext }),
      );
      throw error;
    }
  }

  /** Runs the write as a single request to the row's leader. Falls back to a transaction if the leader refuses. */
  #runAtLeader(call: PointCall, program: PlannedProgram, sink: ResultSink): MaybePromise<boolean> {
    const ctx = this.#ctx;
    const { kv, leaderRuns } = ctx.shared;
    const sent = pointProgramOf(ctx, call, program, this.evalContext());
    return thenMaybe(kv.runAtLeader(sent, ctx.signal), (isDone) => {
      leaderRuns.note(program, isDone);
      if (!isDone) return this.#runAsTransaction(call, program, sink);
      ctx.noteCommit(sent.commitTs);
      return this.#changed('row at its leader', call, sent.row, sink);
    });
  }

  #runAsTransaction(call: PointCall, program: Runnable, sink: ResultSink): MaybePromise<boolean> {
    if ('firesTriggers' in program && program.firesTriggers) return false;
    const ctx = this.#ctx;
    const block = ctx.beginBlock(false);
    const failed = (error: unknown): never => {
      // If the transaction block was ended in the meantime, leave the session's state alone.
      if (ctx.block === block) abandonBlock(ctx);
      throw error;
    };
    return attempt(() => {
      block.txn.mark();
      return thenMaybe(program.run(this.#execution(call.parameters)), (row) =>
        thenMaybe(commit(ctx, block), () =>
          this.#changed('row in its own transaction', call, row, sink),
        ),
      );
    }, failed);
  }

  /** Defers the write until the transaction commits, or runs it now if it cannot be deferred. */
  #defer(call: PointCall, program: PlannedProgram, sink: ResultSink): MaybePromise<boolean> {
    const ctx = this.#ctx;
    const { plan, planKey, parameters } = call;
    // The statement runs at commit, without its session.
    const clock = gatewayProgramContext(this.evalContext());
    const deferred = new SentProgram({
      plan,
      program,
      planKey,
      parameters,
      clock,
      executionIn: (txn) => executionOf(ctx, { parameters, evalContext: clock }, txn),
      lockTimeoutMs: ctx.settings.config.lockTimeoutMs,
    });
    if (ctx.block?.txn.tryDefer(deferred) !== true) return this.#runInBlock(call, program, sink);
    return this.#changed('row with the commit', call, NO_ROW, sink);
  }

  #runInBlock(call: PointCall, program: Runnable, sink: ResultSink): MaybePromise<boolean> {
    return thenMaybe(program.run(this.#execution(call.parameters)), (row) => {
      return this.#changed('row in the block', call, row, sink);
    });
  }

  /**
   * Counts the changed rows and completes the statement. Outside a transaction block, the write has already committed.
   */
  #changed(
    route: RowRoute,
    call: PointCall,
    row: Row | undefined,
    sink: ResultSink,
  ): MaybePromise<true> {
    const { block, shared } = this.#ctx;
    const write = must(call.plan.rowWrite);
    const count = row === undefined ? 0 : 1;
    const tag = write.tag(count);
    (block ?? shared).changes.add(write.table.tableId, count);
    this.#count(route, count);
    return respond(call, row, tag, sink);
  }

  #count(route: RowRoute, rows: number): void {
    countRoute(this.#ctx, route);
    this.#ctx.tracker.finish(rows);
  }

  /**
   * Handles a failure on the fast path. Returns false if the general path can run the statement again, and rethrows
   * otherwise. After a serialization conflict that the client has seen nothing of, the statement runs in a new
   * transaction.
   */
  #beginAgain(
    error: unknown,
    from: {
      readonly block: TransactionBlock | undefined;
      readonly start: StatementStart | undefined;
      readonly session: SessionMark;
    },
    sink: ResultSink,
  ): MaybePromise<false> {
    const ctx = this.#ctx;
    const { block, start, session } = from;
    // If the transaction block was ended in the meantime, leave the session's state alone.
    if (ctx.block !== block) throw error;
    if (canRestart(error) && canRewindSession(ctx, session, 'restart'))
      return thenMaybe(rewind(ctx, error, 'newest', start), () => false);
    if (start !== undefined) forgetUnobservedReads(ctx, session, start, error);
    const unit = unitAt(ctx, 0, session);
    const failure = fromKv(error);
    if (unit?.canRetry(failure, sink) !== true) throw error;
    unit.restart(failure, sink);
    return false;
  }

  /* ---------- helpers ---------- */

  #read(call: PointCall, sink: ResultSink): MaybePromise<boolean> {
    return thenMaybe(
      call.plan.pointRead?.(this.#execution(call.parameters)),
      (row: Row | undefined) => {
        const tag = row === undefined ? 'SELECT 0' : 'SELECT 1';
        this.#count(call.route, row === undefined ? 0 : 1);
        return respond(call, row, tag, sink);
      },
    );
  }

  #execution(parameters: readonly Datum[]): Execution {
    return executionOf(this.#ctx, { parameters, evalContext: this.evalContext() });
  }

  /**
   * Returns the evaluation context, reset for the next statement. It is also used to parse that statement's parameters.
   */
  evalContext(): SessionEvalContext {
    const { format } = this.#ctx.settings.config;
    if (this.#evalContext === undefined || this.#format !== format) {
      this.#evalContext = new SessionEvalContext(this.#ctx);
      this.#format = format;
    }
    this.#evalContext.beginStatement();
    return this.#evalContext;
  }
}

function commit(ctx: SessionContext, block: TransactionBlock): MaybePromise<void> {
  if (block.hasUnchecked || block.name !== undefined) return run(commitBlock(ctx));
  const { hasWrites } = block.txn;
  return thenMaybe(block.txn.commit(), (ts) => {
    if (hasWrites) ctx.noteCommit(ts);
    endCommitted(ctx, block);
  });
}

/** Sends the statement's row, if it has result columns, and its command tag. */
function respond(
  { plan: { columns }, maxRows }: PointCall,
  row: Row | undefined,
  tag: string,
  sink: ResultSink,
): MaybePromise<true> {
  if (columns !== undefined) sink.columns(columns);
  if (row === undefined || columns === undefined) {
    sink.complete(tag);
    return true;
  }
  return thenMaybe(sink.row(row), () => {
    // As in PostgreSQL, a portal that reaches its row limit is suspended even if no rows remain.
    if (maxRows === 1) sink.suspended();
    else sink.complete(tag);
    return true;
  });
}

function attempt(
  run: () => MaybePromise<boolean>,
  failed: (error: unknown) => MaybePromise<boolean>,
): MaybePromise<boolean> {
  let done: MaybePromise<boolean>;
  try {
    done = run();
  } catch (error) {
    return failed(error);
  }
  return done instanceof Promise ? done.catch(failed) : done;
}

/**
 * Returns a fast-path call for a prepared statement, if the plan that it last ran with is still valid and allows one.
 */
export function pointCallOf(
  ctx: RouteContext,
  { prepared, parameters }: Pick<Portal, 'prepared' | 'parameters'>,
  surroundings: Pick<MessageContext, 'isAlone'>,
  maxRows: number,
): PointCall | undefined {
  const ready = readyPlanFor(prepared, parameters, ctx.settings);
  if (ready === undefined) return undefined;
  const { planKey, known } = ready;
  const { plan } = known;
  const route = rowRouteOf(ctx, plan, surroundings);
  return route && { plan, planKey, route, parameters: parameters.values, maxRows };
}

/** Builds the row program to send to the row's leader. */
export function pointProgramOf(
  ctx: SessionContext,
  { plan, planKey, parameters }: PointCall,
  program: PlannedProgram,
  evalContext: SessionEvalContext,
): SentProgram {
  return new SentProgram({
    plan,
    program,
    planKey,
    parameters,
    clock: evalContext,
    executionIn: (txn) => {
      const execution = executionOf(ctx, { parameters, evalContext }, txn);
      if (program.firesTriggers)
        execution.rowTriggers = programTriggers(ctx.shared, planKey, evalContext);
      return execution;
    },
    lockTimeoutMs: ctx.settings.config.lockTimeoutMs,
  });
}
