/**
 * The life of a statement. Every statement of a client begins and ends in `runStatement`, whether it came as text, as
 * a portal or in a pipeline, and whether it is a query or DDL.
 *
 * **Lifecycle.** `runStatement` starts the timeout and the statistics. In a transaction block, it describes the
 * statement to its transaction, and records the response for a replay. It then executes the statement, seals a block
 * (conflicts/seals.ts) or commits an implicit transaction if the message ends here, and sends the command tag. An error
 * that leaves it goes through statement-failure.ts.
 *
 * **Execution.** Most statements go to the handler of their kind (statements/statement-kinds.ts). For a query or a
 * change, that is planned-runner.ts, which gets a plan from the cache or the planner. statement-route.ts then chooses
 * one of two ways to run it:
 *
 * - A statement on one row has a *row program* (sql/plan/programs), which knows its keys before it runs.
 *   program-runner.ts places it: at the row's leader, with the commit, or in the session's transaction.
 * - Any other statement opens its operators (open-plan.ts), and streams their rows (row-stream.ts).
 *
 * A statement that has run before remembers its plan. If that has a row program, `runStatement` calls it directly, and
 * skips parsing and planning. A pipelined statement may find that its program has already been sent (pipeline.ts). Both
 * are only shortcuts: if they give no result, the statement goes to its handler.
 *
 * **Conflicts.** Three mechanisms run work again, from the cheapest to the dearest. Each first rewinds the session
 * (state/session-mark.ts).
 *
 * - A *restart* repeats one statement in its transaction, before the client has seen a row (statement-restart.ts).
 * - A *retry* repeats a transaction of which the client has seen nothing. It may span several statements of a message,
 *   so its loop is around `runStatement` (statement-retry.ts).
 * - A *replay* repeats the earlier statements of a block, and continues only if their responses are the same
 *   (conflicts/replay.ts).
 *
 * The functions are generators (base/steps.ts), so a statement that never has to wait creates no promise.
 */
import { requireCurrentLogin } from '../state/unconfirmed-login.ts';
import { LookAhead } from './look-ahead.ts';
import { upcomingExecutions, upcomingInMessage } from './upcoming-statements.ts';
import { must } from '../../../base/assert.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { SqlError, inFailedTransaction } from '../../errors/sql-error.ts';
import { Yielder } from '../../exec/operator.ts';
import { liftLiterals, type LiftedStatement } from '../../parser/literals.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { sourceOf, type StatementSource } from '../conflicts/block-log.ts';
import { BlockStatement } from '../conflicts/block-statement.ts';
import { Replayer } from '../conflicts/replay.ts';
import { factsOf } from '../conflicts/statement-facts.ts';
import { afterStatement, beforeStatement } from '../conflicts/statement-guards.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { ResultSink, UpcomingStatement } from '../session-api.ts';
import type { SessionState } from '../state/session-state.ts';
import { statementKind } from '../statements/statement-kinds.ts';
import type { StatementRunner } from '../statements/statement-runner.ts';
import { QUERY_TRAITS, type StatementTraits } from '../statements/statement-traits.ts';
import { commitBlock } from '../statements/transaction-statements.ts';
import { rowsOfTag } from '../stats/statement-tracker.ts';
import { NO_PARAMETERS } from './bound-parameters.ts';
import type { Job, RunMode } from './job.ts';
import { liftedValues } from './lifted-literals.ts';
import { parsedText, inStages } from './long-texts.ts';
import { isReady, type ReadyPlan } from './plan-cache.ts';
import { readyPlanFor } from './prepared-statement.ts';
import { respond, runProgram, type ProgramCall, type ProgramResult } from './program-runner.ts';
import { translateError } from './statement-failure.ts';
import { restartOrThrow, restartPoint } from './statement-restart.ts';
import { unitAt } from './statement-retry.ts';
import { StatementTimeout } from './statement-timeout.ts';
import { rowRouteOf } from './statement-route.ts';
import { finishPresuming, throwEarlierViolation } from './presuming-statement.ts';
import { cachedPartitionPlan } from './partition-plans.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { withStandardStrings } from '../../parser/standard-strings.ts';
import { SessionTracer } from '../stats/session-tracer.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { confirmedError } from './confirmed-error.ts';
import { endDeferral } from '../conflicts/end-deferral.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import {
  StatementSeal,
  isSealing,
  successorInInput,
  successorInMessage,
} from '../conflicts/seals.ts';

/** The only statement of a Query message, unparsed. It differs from an earlier row program only in its literals. */
interface KnownText {
  readonly text: string;
  readonly lifted: LiftedStatement;
  readonly ready: ReadyPlan;
  readonly parsed?: undefined;
  readonly portal?: undefined;
}

export type ClientJob = (Job | KnownText) & {
  /** For a pipelined statement, returns its result if it could be sent ahead. */
  readonly sentAhead?: () => Steps<ProgramResult | undefined>;
};

export interface LifecycleHooks {
  /** Called when a statement begins, which may be in a new transaction. */
  onStatement(): void;
  /** The executions that wait in the connection's input. */
  upcoming(): Iterable<UpcomingStatement>;
}

export class StatementLifecycle {
  readonly replayer: Replayer;
  readonly lookAhead: LookAhead;
  readonly #ctx: SessionState;
  readonly #runner: StatementRunner;
  readonly #hooks: LifecycleHooks;
  readonly #timeout: StatementTimeout;
  /** Reused for all row programs that run directly, because each ends before the next begins. */
  #evalContext: SessionEvalContext | undefined;
  #format: FormatContext | undefined;
  /** The mode of the last message that ran without retries. The next one mostly has the same. */
  #mode: RunMode | undefined;
  /** The statements of the running Query message, if it has several, and the place of the next one. */
  #message: { readonly jobs: readonly Job[]; next: number } | undefined;

  constructor(ctx: SessionState, runner: StatementRunner, hooks: LifecycleHooks) {
    this.#ctx = ctx;
    this.#runner = runner;
    this.#hooks = hooks;
    this.#timeout = new StatementTimeout(ctx);
    this.lookAhead = new LookAhead(ctx, () =>
      this.#message === undefined
        ? upcomingExecutions(ctx, hooks.upcoming())
        : upcomingInMessage(ctx, this.#message.jobs, this.#message.next),
    );
    this.replayer = new Replayer(ctx, runner);
  }

  /** Runs the statements of a Query message. */
  runText(text: string, sink: ResultSink): Steps<void> {
    const { kept, settings } = this.#ctx;
    if (!settings.parsed.hasStandardStrings) return this.#rewriteAndRun(text, sink);
    const lifted = liftLiterals(text.endsWith(';') ? text.slice(0, -1) : text);
    const ready = lifted && kept.programTexts.find(lifted, settings);
    if (lifted === undefined || ready === undefined) return this.#parseAndRun(text, sink);
    return this.runMessage({ text, lifted, ready }, sink, true, 0);
  }

  *#rewriteAndRun(text: string, sink: ResultSink): Steps<void> {
    yield* this.#parseAndRun(yield* inStages(this.#ctx, text, withStandardStrings(text)), sink);
  }

  *#parseAndRun(text: string, sink: ResultSink): Steps<void> {
    const statements = yield* parsedText(this.#ctx, text);
    this.#ctx.reportTruncatedNames(sink, statements);
    // A retry does not repeat the parser's notices, so it must not withdraw them.
    sink.beginResults();
    const jobs = statements.map((parsed): Job => ({ text, parsed, parameters: NO_PARAMETERS }));
    if (jobs.length > 1) this.#message = { jobs, next: 0 };
    try {
      yield* jobs.length > 1
        ? this.#runWithRetries(jobs, sink, true, 0)
        : this.runMessage(jobs[0], sink, true, 0);
    } finally {
      this.#message = undefined;
    }
  }

  /**
   * Runs a message that has one statement, or none if its text is empty. `endsTransaction` is false if more messages
   * precede the Sync.
   */
  runMessage(
    job: ClientJob | undefined,
    sink: ResultSink,
    endsTransaction: boolean,
    maxRows: number,
  ): Steps<void> {
    const { block, effects, reruns } = this.#ctx;
    // BEGIN cannot have a conflict. A transaction that has read data in an earlier message cannot be retried.
    const mayRetry = block === undefined ? job?.parsed?.statement.kind !== 'begin' : block.isFresh;
    if (job === undefined || mayRetry)
      return this.#runWithRetries(job ? [job] : [], sink, endsTransaction, maxRows);
    reruns.beginMessage(endsTransaction);
    if (block === undefined) effects.allowsRetry = true;
    this.replayer.isFirstOfMessage = true;
    let mode = this.#mode;
    if (mode?.sink !== sink || mode.maxRows !== maxRows || mode.isLast !== endsTransaction)
      mode = this.#mode = { sink, maxRows, isLast: endsTransaction, isAlone: endsTransaction };
    return this.runStatement(job, mode);
  }

  *#runWithRetries(
    jobs: readonly ClientJob[],
    sink: ResultSink,
    endsTransaction: boolean,
    maxRows: number,
  ): Steps<void> {
    const ctx = this.#ctx;
    const isAlone = endsTransaction && jobs.length === 1;
    ctx.reruns.beginMessage(isAlone);
    if (jobs.length === 0) sink.empty();
    let unit = unitAt(ctx, 0);
    let isNewTransaction = false;
    const yielder = jobs.length > 1 ? new Yielder(ctx) : undefined;
    for (let i = 0; i < jobs.length;) {
      const job = jobs[i] as ClientJob;
      if (isNewTransaction) {
        isNewTransaction = false;
        ctx.copyInputs.release();
        sink.beginResults();
        ctx.reruns.beginMessage(isAlone);
        unit = unitAt(ctx, i);
      }
      if (this.#message !== undefined) this.#message.next = i + 1;
      this.replayer.unit = unit;
      this.replayer.isFirstOfMessage = i === 0;
      try {
        if (yielder?.isDue() === true) yield* yielder.yieldNow();
        const isLast = endsTransaction && i === jobs.length - 1;
        yield* this.runStatement(job, { sink, maxRows, isLast, isAlone });
        isNewTransaction =
          ctx.block === undefined ||
          (job.parsed !== undefined && statementKind(job.parsed.statement.kind).endsBlock);
        i++;
        if (sink.isHolding === true && (isNewTransaction || i === jobs.length)) {
          yield* wait(sink.sendHeld?.());
          if (!isNewTransaction) ctx.throwIfAborted();
        }
      } catch (error) {
        const failure = translateError(ctx, error);
        if (unit === undefined || !unit.canRetry(failure, sink)) {
          if (sink.isHolding === true) yield* wait(sink.sendHeld?.());
          throw failure;
        }
        ctx.tracer?.noteRerun('retry', failure);
        unit.restart(failure, sink);
        ctx.sequences.unconfirmed.clear();
        job.portal?.restart();
        i = unit.index;
        yield* wait(this.#timeout.during(job, unit.countRetry(failure)));
      }
    }
  }

  *runStatement(job: ClientJob, mode: RunMode): Steps<void> {
    const ctx = this.#ctx;
    const traits = job.parsed ? statementKind(job.parsed.statement.kind) : QUERY_TRAITS;
    const statement = this.#begin(job, traits);
    if (mode.isAlone && ctx.block === undefined && this.replayer.unit !== undefined)
      statement.isLone = mayBeLone(job, traits) && !ctx.reruns.isRerun;
    // The COMMIT of a block with seals has no timeout, because its client might overlook the error (TXN-63).
    const isTimed = !traits.endsBlock || ctx.block?.isSealed !== true || !ctx.block.txn.hasSeals;
    const timer = this.#timeout.start(job, isTimed);
    if (traits.isTracked) beginTracking(ctx, job);
    try {
      const usesData = !traits.keepsBlockFresh && !traits.isAllowedInFailedBlock;
      const updating = updateRoles(ctx, traits);
      if (updating !== undefined) yield* wait(updating);
      ctx.rights.begin();
      let steps: Steps<unknown> | undefined = usesData
        ? beforeStatement(ctx, job.parsed, traits)
        : undefined;
      if (steps !== undefined) yield* steps;
      const source = this.#joinBlock(statement, traits, job, mode);
      let seal =
        isSealing(ctx) || job.parsed?.statement.kind === 'begin'
          ? this.#planSeal(statement, traits, job)
          : undefined;
      let tag: string | undefined;
      for (;;) {
        const sink = source === undefined ? mode.sink : this.#record(statement, traits, job, mode);
        try {
          seal?.beginRun();
          // FETCH and a resumed portal evaluate expressions although they open no plan and call no routine (TXN-42).
          if (
            usesData &&
            (traits.replay === 'forbidden' || job.portal?.rows !== undefined) &&
            ctx.block?.txn.hasDeferred === true
          )
            yield* endDeferral(ctx);
          let result = job.sentAhead && (yield* job.sentAhead());
          const call = usesData && result === undefined ? this.#readyCall(job, mode) : undefined;
          if (call !== undefined) {
            const point = restartPoint(ctx);
            try {
              result = yield* this.#startDirectly(call, statement, job);
            } catch (error) {
              // A restart may need a new plan, so it goes to the handler.
              yield* wait(restartOrThrow(ctx, point, error));
            } finally {
              if (job.portal !== undefined) job.portal.isRunning = false;
            }
          }
          if (result === undefined) {
            if (ctx.sequences.unconfirmed.pending !== undefined)
              yield* confirmNumbers(ctx, job, traits);
            const parsedJob = job.parsed === undefined ? yield* withSyntax(ctx, job) : job;
            try {
              const running = this.#runner.start(parsedJob, withSink(mode, sink));
              tag = typeof running === 'string' ? running : yield* running;
            } catch (error) {
              throw yield* ctx.sequences.endAfter(error);
            }
            if (ctx.sequences.isInUse) yield* ctx.sequences.end();
          } else {
            const sending = respond(result, sink, mode.maxRows, job.portal);
            tag = sending instanceof Promise ? yield* wait(sending) : sending;
          }
          const confirming = ctx.rights.confirm();
          if (confirming !== undefined) yield* wait(confirming);
          if (seal !== undefined && !isSealing(ctx)) seal = undefined;
          if (
            seal?.canUndo(mode.sink, this.replayer.isFirstOfMessage) === true &&
            !(yield* seal.seal(must(ctx.block), mode.sink, job.portal))
          )
            continue;
          if (source !== undefined) ctx.recorder.finish(source, tag);
          break;
        } catch (error) {
          seal?.forgetRun();
          yield* this.#replayOrThrow(job, source, yield* confirmedError(ctx, error));
        }
      }
      if (seal !== undefined && ctx.block?.isSealed === false)
        yield* seal.sealLogged(ctx.block, this.replayer);
      if (this.lookAhead.window !== undefined) {
        const advancing = this.lookAhead.advance();
        if (advancing !== undefined) yield* wait(advancing);
      }
      statement.running = undefined;
      steps = ctx.block && this.#endInBlock(ctx.block, traits, mode, tag);
      if (steps !== undefined) yield* steps;
      if (tag !== undefined) {
        ctx.tracker.finish(rowsOfTag(tag));
        mode.sink.complete(tag);
      } else if (job.portal?.isDone === true) ctx.tracker.finish(mode.maxRows);
      else if (job.portal !== undefined) ctx.tracker.suspend(job.portal, mode.maxRows);
      ctx.tracer?.endStatement(traits.endsBlock);
      if (timer !== undefined && traits.endsBlock) this.#timeout.noteSuccess();
    } catch (error) {
      statement.running = undefined;
      this.lookAhead.close();
      throw error;
    } finally {
      timer?.cancel();
    }
  }

  #begin({ text, parsed }: ClientJob, traits: StatementTraits): BlockStatement {
    const ctx = this.#ctx;
    if (ctx.options.isUntracked?.() !== true) ctx.shared.env.counters.sqlStatements++;
    if (ctx.block?.isFailed === true && !traits.isAllowedInFailedBlock)
      throw ctx.block.abortedBy ?? inFailedTransaction();
    const { clientUser, isTracing } = ctx.settings.config;
    if (isTracing) ctx.tracer ??= new SessionTracer(ctx);
    ctx.tracer?.beginStatement(text, parsed, traits);
    const statement = new BlockStatement(clientUser, ctx.block, text, parsed?.start, parsed?.end);
    statement.upcoming = this.lookAhead;
    ctx.statement = statement;
    this.#hooks.onStatement();
    return statement;
  }

  /** Returns undefined if a later statement, which the client has already sent, makes a seal unnecessary. */
  #planSeal(
    statement: BlockStatement,
    traits: StatementTraits,
    job: ClientJob,
  ): StatementSeal | undefined {
    const ctx = this.#ctx;
    const { block } = ctx;
    if (block === undefined) return undefined;
    if (traits.endsBlock) {
      if (block.isSealed) block.txn.noteCommit();
      return undefined;
    }
    block.isSealed = false;
    const successor =
      this.#message === undefined
        ? successorInInput(ctx, this.#hooks.upcoming())
        : successorInMessage(this.#message.jobs, this.#message.next);
    statement.precedesCommit = successor === 'COMMIT';
    statement.willSeal = successor === 'nothing';
    if (!statement.willSeal) return undefined;
    // A statement that was not parsed has the traits of a query.
    const isQuery =
      job.parsed === undefined ? job.ready.known.plan.isReadOnly : traits.dataStatement === 'query';
    return new StatementSeal(ctx, statement, traits, isQuery, job.portal);
  }

  /** Ends a statement that has succeeded in `block`, and commits the block if it ends here. */
  #endInBlock(
    block: TransactionBlock,
    traits: StatementTraits,
    { sink, isLast }: RunMode,
    tag: string | undefined,
  ): Steps<unknown> | undefined {
    const ctx = this.#ctx;
    if (!traits.keepsBlockFresh) block.isFresh = false;
    // The command tag of a message's last statement implies that it has committed, so commit before sending it.
    // The Sync would close a suspended portal and commit too, but could not retry.
    const { presumptions } = block.txn;
    if (presumptions?.isEmpty === false)
      return finishPresuming(ctx, presumptions, sink, tag !== undefined);
    if (!isLast || block.isExplicit || (tag === undefined && !block.txn.hasWrites))
      return afterStatement(ctx, block);
    this.replayer.isFirstOfMessage = false;
    return commitBlock(ctx);
  }

  /** Makes the statement known to its block. Returns what a replay needs to run it, if it is to be recorded. */
  #joinBlock(
    statement: BlockStatement,
    traits: StatementTraits,
    { text, parsed, portal }: ClientJob,
    mode: RunMode,
  ): StatementSource | undefined {
    const ctx = this.#ctx;
    // An autocommit statement is normally retried instead of replayed, so it is not recorded.
    if (mode.isAlone && ctx.block === undefined && this.replayer.unit?.needsReplay !== true)
      return undefined;
    if (!traits.keepsBlockFresh && !traits.isAllowedInFailedBlock) ctx.reruns.noteStatement();
    if (traits.dataStatement !== undefined)
      statement.facts = factsOf(ctx, statement.text, traits, text, parsed);
    return sourceOf(statement, text, parsed?.start, portal, mode.maxRows);
  }

  /** Replays the block of a failed statement so that the statement can run again, or throws its error. */
  *#replayOrThrow(
    { portal }: ClientJob,
    source: StatementSource | undefined,
    error: unknown,
  ): Steps<void> {
    const presumptions = this.#ctx.block?.txn.presumptions;
    if (presumptions?.isEmpty === false) yield* throwEarlierViolation(presumptions, error);
    if (source === undefined) throw error;
    if (!this.replayer.accepts(error, portal)) {
      this.#ctx.recorder.fail(source, error);
      throw error;
    }
    portal?.restart();
    yield* this.replayer.replay(error, 'statement');
  }

  /** Starts recording a statement of a transaction block, and returns the sink that records its response. */
  #record(
    statement: BlockStatement,
    traits: StatementTraits,
    { portal }: ClientJob,
    mode: RunMode,
  ): ResultSink {
    const { block, recorder } = this.#ctx;
    block?.txn.beginStatement(statement);
    const sink = recorder.begin(traits, mode.sink);
    if (portal?.rows !== undefined || portal?.isDone === true)
      recorder.forbidReplay('it executed a portal more than once');
    return sink;
  }

  /** Returns the row program of the plan that the statement last ran with, if that plan and a row route can be used. */
  #readyCall(job: ClientJob, mode: RunMode): ProgramCall | undefined {
    const ctx = this.#ctx;
    const { portal } = job;
    if (portal !== undefined && (portal.isDone || portal.isRunning || portal.rows))
      return undefined;
    const ready =
      job.parsed === undefined
        ? isReady(job.ready, ctx.settings) && job.ready
        : job.prepared?.ready && readyPlanFor(job.prepared, job.parameters, ctx.settings);
    if (!ready) return undefined;
    const { plan } = ready.known;
    if (plan.choosePartition !== undefined) return this.#partitionCall(job, plan, mode);
    const route = rowRouteOf(ctx, plan, mode);
    if (route === undefined) return undefined;
    const evalContext = this.evalContext();
    const parameters = job.parsed ? job.parameters.values : literalsOf(job, plan, evalContext);
    return parameters && { plan, route, evalContext, parameters, isDirect: true };
  }

  /** Like `#readyCall`, for a statement whose row program depends on the partition that its parameters select. */
  #partitionCall(job: ClientJob, whole: Plan, mode: RunMode): ProgramCall | undefined {
    const evalContext = this.evalContext();
    const parameters = job.parsed ? job.parameters.values : literalsOf(job, whole, evalContext);
    if (parameters === undefined) return undefined;
    const plan = cachedPartitionPlan(this.#ctx, whole, parameters);
    const route = rowRouteOf(this.#ctx, plan, mode);
    return route && { plan, route, evalContext, parameters, isDirect: true };
  }

  /** Gives undefined if the statement must go to its handler. */
  #startDirectly(
    call: ProgramCall,
    statement: BlockStatement,
    { portal }: ClientJob,
  ): Steps<ProgramResult | undefined> {
    const ctx = this.#ctx;
    ctx.tracker.notePlan(call.plan);
    statement.running = call;
    if (portal !== undefined) portal.isRunning = true;
    return runProgram(ctx, call);
  }

  /** Returns the evaluation context, reset for the next statement. It also parses that statement's parameters. */
  evalContext(): SessionEvalContext {
    const { format } = this.#ctx.settings.parsed;
    if (this.#evalContext === undefined || this.#format !== format) {
      this.#evalContext = new SessionEvalContext(this.#ctx);
      this.#format = format;
    }
    this.#evalContext.beginStatement();
    return this.#evalContext;
  }
}

function mayBeLone({ parsed }: ClientJob, { dataStatement }: StatementTraits): boolean {
  return dataStatement !== undefined || parsed?.statement.kind === 'do';
}

/** ACCESS-1: brings the node's roles up to date, as far as the statement needs that. */
function updateRoles(ctx: SessionState, { roles }: StatementTraits): MaybePromise<void> {
  if (ctx.unconfirmedRoles !== undefined) {
    if (roles !== 'cached') return confirmLogin(ctx);
    requireCurrentLogin(ctx);
  }
  if (roles === 'cached') return undefined;
  const { shared, signal } = ctx;
  return roles === 'confirmed'
    ? shared.nodeRoles.confirm(signal)
    : shared.nodeRoles.refresh(signal);
}

/** Ends a session whose login has relied on outdated roles. */
async function confirmLogin(ctx: SessionState): Promise<void> {
  await ctx.shared.nodeRoles.confirm(ctx.signal);
  requireCurrentLogin(ctx);
  ctx.unconfirmedRoles = undefined;
}

function literalsOf(
  job: KnownText,
  plan: Plan,
  evalContext: SessionEvalContext,
): ProgramCall['parameters'] | undefined {
  try {
    return liftedValues(job.lifted, plan.parameterTypes, evalContext);
  } catch (error) {
    // The parsed statement reports the error, with its position.
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

function withSink(mode: RunMode, sink: ResultSink): RunMode {
  if (sink === mode.sink) return mode;
  return { sink, maxRows: mode.maxRows, isLast: mode.isLast, isAlone: mode.isAlone };
}

function* withSyntax(ctx: SessionState, { text }: KnownText): Steps<Job> {
  const parsed = must((yield* parsedText(ctx, text))[0]);
  ctx.tracker.begin(text, parsed);
  return { text, parsed, parameters: NO_PARAMETERS };
}

/** EXECUTE counts for the prepared statement. A portal counts once, however often it is executed. */
function beginTracking({ prepared, tracker }: SessionState, job: ClientJob): void {
  const statement = job.parsed?.statement;
  const { text, parsed } =
    (statement?.kind === 'execute' ? prepared.get(statement.name) : undefined) ?? job;
  if (job.portal?.isDone === true) return;
  tracker.begin(text, parsed, job.parsed ? undefined : job.ready.known.plan);
  if (job.portal?.rows !== undefined) tracker.resume(job.portal);
}

/** READ-3: a COMMIT verifies the numbers itself, and a ROLLBACK must succeed without them. */
function* confirmNumbers(
  { sequences }: SessionState,
  job: ClientJob,
  traits: StatementTraits,
): Steps<void> {
  if (job.parsed?.statement.kind === 'commit') return;
  yield* traits.isAllowedInFailedBlock
    ? sequences.unconfirmed.settle()
    : sequences.unconfirmed.confirm();
}
