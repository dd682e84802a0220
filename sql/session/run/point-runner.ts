/**
 * Statements on one row whose key they say (sql/plan/point-plan.ts), as plain calls from message to answer: no
 * generators, and no promise where nothing waits. What is not such a statement, or needs a second attempt, goes the
 * general way (planned-runner.ts), which finds the session as if nothing had been tried.
 *
 * The outcome `false` says just that: nothing of the statement remains, and the general way runs it from its start.
 */
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../../src/base/maybe-promise.ts';
import type { RowProgram } from '../../../src/kv/kv-client.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { liftLiterals } from '../../parser/literals.ts';
import type { Execution, Plan, PlannedProgram } from '../../plan/statement-planner.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { programOf } from './row-program.ts';
import { executionOf, executionWithoutSession } from './execution.ts';
import { liftedValues } from './lifted-literals.ts';
import type { Portal } from './portal.ts';
import { isReady } from './plan-cache.ts';
import type { PreparedStatement } from './prepared-statement.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../session-context.ts';
import { SessionEvalContext } from '../session-eval-context.ts';
import { unitAt } from './statement-retry.ts';
import type { TransactionBlock } from '../transaction-block.ts';
import type { StatementStart } from './statement-restart.ts';
import { canRestart, forgetUnseen, rewind } from './statement-restart.ts';
import type { RowRoute, Surroundings } from './statement-route.ts';
import { ALONE, countRoute, rowRouteOf } from './statement-route.ts';
import { abandonBlock, endCommitted } from '../statements/transaction-statements.ts';
import { countPoint, msSince } from '../counted/counted-runs.ts';

/** A statement whose plan is at hand. */
export interface PointCall {
  readonly plan: Plan;
  readonly planKey: string;
  readonly route: RowRoute;
  readonly parameters: readonly Datum[];
  /** The client is told the columns before the rows: the simple protocol. */
  readonly isDescribed: boolean;
}

export class PointRunner {
  readonly #ctx: SessionContext;
  /** One for all: a point statement ends before the next begins. */
  #evalContext: SessionEvalContext | undefined;
  #format: FormatContext | undefined;
  /** When the running one began, if statements are counted. */
  #startMs: number | undefined;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
  }

  /** The portal's statement, if it can be run here. */
  callOf(portal: Portal, surroundings: Surroundings): PointCall | undefined {
    if (portal.isDone || portal.isRunning || portal.rows !== undefined) return undefined;
    return pointCallOf(this.#ctx, portal.prepared, portal.parameters, surroundings);
  }

  /** The one statement of a Query message, if it is known but for its literals, and can be run here. */
  callOfText(text: string): PointCall | undefined {
    const ctx = this.#ctx;
    const lifted = liftLiterals(text.endsWith(';') ? text.slice(0, -1) : text);
    const ready = lifted === undefined ? undefined : ctx.kept.pointTexts.find(lifted, ctx);
    if (lifted === undefined || ready === undefined) return undefined;
    const { planKey, known } = ready;
    const { plan } = known;
    const route = rowRouteOf(ctx, plan, ALONE);
    if (route === undefined) return undefined;
    try {
      const parameters = liftedValues(lifted, plan.parameterTypes, this.evalContext());
      return { plan, planKey, route, parameters, isDescribed: true };
    } catch (error) {
      // The general way says what is wrong, and where.
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  }

  /** Throws and rejects as the general way does. */
  run(call: PointCall, sink: ResultSink): MaybePromise<boolean> {
    const { block, shared } = this.#ctx;
    this.#startMs = shared.statementCounts.isOn ? msSince(this.#ctx, 0) : undefined;
    const start = block && { mark: block.txn.mark() };
    const failed = (error: unknown): MaybePromise<boolean> => {
      return this.#beginAgain(error, { block, start }, sink);
    };
    const done = attempt(() => this.#take(call, sink), failed);
    if (block === undefined) return done;
    return thenMaybe(done, (isDone) => {
      if (isDone) block.isFresh = false;
      return isDone;
    });
  }

  #take(call: PointCall, sink: ResultSink): MaybePromise<boolean> {
    const { plan, route } = call;
    const { rowProgram } = plan;
    if (rowProgram === undefined) return this.#read(call, sink);
    switch (route) {
      case 'row at its leader':
        return this.#runAtLeader(call, rowProgram, sink);
      case 'row with the commit':
        return this.#defer(call, rowProgram, sink);
      case 'row in the block':
        return this.#runInBlock(call, rowProgram, sink);
      default:
        this.#ctx.shared.leaderRuns.noteSkipped(rowProgram);
        return this.#runAsTransaction(call, rowProgram, sink);
    }
  }

  /** In one request to one leader; else as a transaction. */
  #runAtLeader(call: PointCall, program: PlannedProgram, sink: ResultSink): MaybePromise<boolean> {
    const ctx = this.#ctx;
    const { kv, leaderRuns } = ctx.shared;
    const sent = pointProgramOf(ctx, call, program, this.evalContext());
    return thenMaybe(kv.runAtLeader(sent, ctx.signal), (isDone) => {
      leaderRuns.note(program, isDone);
      if (!isDone) return this.#runAsTransaction(call, program, sink);
      return this.#changed('row at its leader', program, 1, sink);
    });
  }

  #runAsTransaction(
    { parameters }: PointCall,
    program: PlannedProgram,
    sink: ResultSink,
  ): MaybePromise<boolean> {
    const ctx = this.#ctx;
    const block = ctx.newBlock(false);
    ctx.block = block;
    const failed = (error: unknown): never => {
      // NB: whoever has ended the block meanwhile has the last word.
      if (ctx.block === block) abandonBlock(ctx);
      throw error;
    };
    return attempt(() => {
      block.txn.mark();
      return thenMaybe(program.run(this.#execution(parameters)), (count) =>
        thenMaybe(block.txn.commit(), () => {
          endCommitted(ctx, block);
          return this.#changed('row in its own transaction', program, count, sink);
        }),
      );
    }, failed);
  }

  /** With the block's commit; else now. */
  #defer(call: PointCall, program: PlannedProgram, sink: ResultSink): MaybePromise<boolean> {
    const ctx = this.#ctx;
    const { plan, planKey, parameters } = call;
    const deferred = programOf({
      plan,
      program,
      planKey,
      parameters,
      executionIn: (txn) => executionWithoutSession(ctx, parameters, txn),
      lockTimeoutMs: ctx.settings.config.lockTimeoutMs,
    });
    if (ctx.block?.txn.tryDefer(deferred) !== true) return this.#runInBlock(call, program, sink);
    return this.#changed('row with the commit', program, 1, sink);
  }

  #runInBlock(
    { parameters }: PointCall,
    program: PlannedProgram,
    sink: ResultSink,
  ): MaybePromise<boolean> {
    return thenMaybe(program.run(this.#execution(parameters)), (count) => {
      return this.#changed('row in the block', program, count, sink);
    });
  }

  /** Without a block the change has been committed. */
  #changed(route: RowRoute, program: PlannedProgram, count: number, sink: ResultSink): true {
    const { block, shared } = this.#ctx;
    (block ?? shared).changes.add(program.table.tableId, count);
    return this.#complete(route, program.tag(count), sink);
  }

  #complete(route: RowRoute, tag: string, sink: ResultSink): true {
    const ctx = this.#ctx;
    countRoute(ctx, route);
    if (this.#startMs !== undefined) countPoint(ctx, ctx.query, tag, msSince(ctx, this.#startMs));
    sink.complete(tag);
    return true;
  }

  /**
   * False: the general way runs the statement from its start, in a new block if that has lost before anyone has seen
   * anything of it. Else throws what it failed with.
   */
  #beginAgain(
    error: unknown,
    from: {
      readonly block: TransactionBlock | undefined;
      readonly start: StatementStart | undefined;
    },
    sink: ResultSink,
  ): MaybePromise<false> {
    const ctx = this.#ctx;
    const { block, start } = from;
    // NB: whoever has ended the block meanwhile has the last word.
    if (ctx.block !== block) throw error;
    if (canRestart(error)) return thenMaybe(rewind(ctx, error, 'newest', start), () => false);
    if (start !== undefined) forgetUnseen(block, start.mark, error);
    const unit = unitAt(ctx, 0);
    if (unit?.canRetry(fromKv(error), sink) !== true) throw error;
    unit.restart(sink);
    return false;
  }

  /* ---------- parts ---------- */

  #read(
    { plan, route, parameters, isDescribed }: PointCall,
    sink: ResultSink,
  ): MaybePromise<boolean> {
    return thenMaybe(plan.pointRead?.(this.#execution(parameters)), (row: Row | undefined) => {
      if (isDescribed && plan.columns !== undefined) sink.columns(plan.columns);
      if (row === undefined) {
        return this.#complete(route, 'SELECT 0', sink);
      }
      return thenMaybe(sink.row(row), () => this.#complete(route, 'SELECT 1', sink));
    });
  }

  #execution(parameters: readonly Datum[]): Execution {
    return executionOf(this.#ctx, { parameters, evalContext: this.evalContext() });
  }

  /** For the statement that comes now, and the texts of its parameters. */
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

/** A prepared statement's, if it can be run here with the plan that it was last run with. */
export function pointCallOf(
  ctx: SessionContext,
  { ready }: PreparedStatement,
  parameters: readonly Datum[],
  surroundings: Surroundings,
): PointCall | undefined {
  if (ready === undefined || !isReady(ready, ctx)) return undefined;
  const { planKey, known } = ready;
  const { plan } = known;
  const route = rowRouteOf(ctx, plan, surroundings);
  return route && { plan, planKey, route, parameters, isDescribed: false };
}

/** As the leader of its row is sent it. */
export function pointProgramOf(
  ctx: SessionContext,
  { plan, planKey, parameters }: PointCall,
  program: PlannedProgram,
  evalContext: SessionEvalContext,
): RowProgram {
  return programOf({
    plan,
    program,
    planKey,
    parameters,
    executionIn: (txn) => executionOf(ctx, { parameters, evalContext }, txn),
    lockTimeoutMs: ctx.settings.config.lockTimeoutMs,
  });
}
