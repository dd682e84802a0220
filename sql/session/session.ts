/**
 * A client's session. It receives messages, runs their statements in order, and keeps the transaction state between
 * them. `statement-kinds.ts` decides what a statement does. This file controls when it runs: automatic retries,
 * implicit transactions, timeouts, cancellation, and cleanup after an error.
 *
 * A session handles one message at a time, but `cancel` and `close` may be called at any moment. A message whose reads
 * can be answered immediately completes without a promise.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { UpcomingLock } from '../../base/kv/kv-client.ts';
import type { KvError } from '../../base/kv/kv-errors.ts';
import { SchemaMismatch } from '../../base/kv/kv-errors.ts';
import { fromKv } from '../errors/from-kv.ts';
import {
  SqlError,
  inFailedTransaction,
  isSerializationFailure,
  isStackOverflow,
  queryCanceled,
  statementTooComplex,
} from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Steps } from '../../base/steps.ts';
import { run, wait } from '../../base/steps.ts';
import type { Datum } from '../types/datum.ts';
import type { FormatContext, ReadContext } from '../types/format-context.ts';
import type { PointCall } from './run/point-runner.ts';
import type { PipelineOutcome, PipelinePorts } from './run/pipeline.ts';
import { runPipeline } from './run/pipeline.ts';
import { PipelinedPoints } from './run/pipelined-points.ts';
import { PointRunner } from './run/point-runner.ts';
import { upcomingLocks } from './run/upcoming-locks.ts';
import type { Portal } from './run/portal.ts';
import {
  bindPortal,
  checkFailed,
  requirePortal,
  prepareStatement,
} from './run/extended-protocol.ts';
import { descriptionOf, StatementRunner } from './statements/statement-runner.ts';
import type {
  BoundStatement,
  ClientTimeouts,
  DecodeParameters,
  PipelineKind,
  PipelineSink,
  PreparedDescription,
  ResultSink,
  Session,
  TransactionStatus,
  UpcomingStatement,
} from './session-api.ts';
import type { ResultColumn } from '../types/result-column.ts';
import type { SessionActivity } from '../activity/known-session.ts';
import type { SequenceState } from './state/sequence-state.ts';
import type { SessionTimer } from '../exec/session-env.ts';
import type { Job, RunMode } from './run/job.ts';
import { unitAt } from './run/statement-retry.ts';
import { abandonBlock, commitBlock } from './statements/transaction-statements.ts';
import { parsedText } from './run/long-texts.ts';
import { BlockStatement } from './conflicts/block-statement.ts';
import type { StatementSource } from './conflicts/block-log.ts';
import { sourceOf } from './conflicts/block-log.ts';
import { Replayer } from './conflicts/replay.ts';
import { explainConflict, cacheConflictTable } from './conflicts/conflict-message.ts';
import { recordConflict } from './stats/record-conflict.ts';
import { checkTokensWhileIdle } from '../coord/fencing/idle-token-check.ts';
import { blameStaleToken } from '../coord/fencing/stale-tokens.ts';
import { attachAdvisor } from './conflicts/statement-advisor.ts';
import { Yielder } from '../exec/operator.ts';
import { rowsOfTag } from './stats/statement-tracker.ts';
import { RoutineRunner } from './routines/routine-runner.ts';
import { QUERY_TRAITS } from './statements/statement-traits.ts';
import { statementKind } from './statements/statement-kinds.ts';
import type { SessionState } from './state/session-state.ts';
import { TransactionTimeout } from './state/transaction-timeout.ts';
import { hidePasswords } from '../../base/hide-passwords.ts';
import { NO_PARAMETERS } from './run/bound-parameters.ts';
import { must } from '../../base/assert.ts';
import { tryNewerSnapshot, wantsNewerSnapshot } from './run/newer-snapshot.ts';
import type { Notification } from '../notifications/notification-queue.ts';

const NO_NOTIFICATIONS: readonly Notification[] = [];

export class QuorateSession implements Session {
  upcoming: (() => Iterable<UpcomingStatement>) | undefined;
  readonly #ctx: SessionState;
  readonly #runner: StatementRunner;
  readonly #points: PointRunner;
  readonly #pipelined: PipelinedPoints;
  readonly #replayer: Replayer;
  readonly #transactionTimeout: TransactionTimeout;
  #isRunning = false;
  #isClosed = false;
  #idleTimer: SessionTimer | undefined;
  #tokenCheck: SessionTimer | undefined;
  /** The statement timeout of a single-row route. It keeps running if the statement starts over on another route. */
  #pointTimer: SessionTimer | undefined;

  constructor(ctx: SessionState) {
    this.#ctx = ctx;
    this.#runner = new StatementRunner(ctx);
    ctx.startSession = startSession;
    ctx.runner = new RoutineRunner(ctx, this.#runner);
    ctx.replayer = this.#replayer = new Replayer(ctx, {
      run: (job, mode) => this.#runWith(ctx.sequences, job, mode),
      describe: (prepared) => this.#runner.describe(prepared),
    });
    this.#points = new PointRunner(ctx);
    this.#pipelined = new PipelinedPoints(ctx);
    this.#transactionTimeout = new TransactionTimeout(ctx, (error) =>
      this.#isRunning ? ctx.abort(error) : this.#terminate(error),
    );
    ctx.onTransactionEnd = () => {
      this.#transactionTimeout.stop();
      // A procedure continues in a new transaction.
      if (ctx.routines.isRunning && this.#isRunning) this.#transactionTimeout.update();
    };
    this.#armIdleTimer();
  }

  get status(): TransactionStatus {
    const block = this.#ctx.block;
    if (block === undefined || !block.isExplicit) return 'I';
    return block.isFailed ? 'E' : 'T';
  }

  get timeouts(): ClientTimeouts {
    return this.#ctx.settings.config.timeouts;
  }

  reportedParameters(): readonly (readonly [string, string])[] {
    return this.#ctx.settings.reported();
  }

  notifications(): readonly Notification[] {
    return this.status === 'I' ? this.#ctx.notifications.take() : NO_NOTIFICATIONS;
  }

  format(): FormatContext {
    return this.#ctx.settings.config.format;
  }

  reading(): ReadContext {
    return this.#points.evalContext();
  }

  activity(): SessionActivity {
    const { block, time, query, startedMs, settings, indexBuild } = this.#ctx;
    const inBlock =
      block?.isFailed === true ? 'idle in transaction (aborted)' : 'idle in transaction';
    return {
      query: hidePasswords(query),
      startedMs,
      queryMs: time.statementMs,
      transactionMs: block?.startMs,
      state: this.#isRunning ? 'active' : block === undefined ? 'idle' : inBlock,
      applicationName: settings.show('application_name'),
      transaction: block?.seen(),
      indexBuild,
      isReplication: this.#ctx.options.isReplication,
      slotSnapshot: this.#ctx.replication.exported(),
    };
  }

  simpleQuery(text: string, sink: ResultSink): MaybePromise<void> {
    this.#ctx.clientSink = sink;
    this.#ctx.clientQuery = text;
    this.#ctx.prepared.delete('');
    this.#ctx.time.answered();
    this.#ctx.time.received();
    if (this.#ctx.options.isReplication === true) {
      const command = this.#ctx.replication.runCommand(text, sink);
      if (command !== undefined) return this.#enter(command);
    }
    const call = this.#points.callOfText(text);
    if (call === undefined) return this.#enter(this.#simple(text, sink));
    this.closePortal('');
    return this.#runPoint(call, sink, undefined, () => this.#simple(text, sink));
  }

  parse(
    name: string,
    text: string,
    typeOids: readonly number[],
    sink?: ResultSink,
  ): MaybePromise<void> {
    this.#ctx.time.received();
    const ctx = this.#ctx;
    const known = name === '' ? ctx.kept.unnamed.find(text, typeOids, ctx) : undefined;
    if (known === undefined) {
      return this.#enter(prepareStatement(this.#runner, { name, text, typeOids, sink }));
    }
    this.#begin();
    ctx.prepared.add('', known, 0);
    this.#end();
    return undefined;
  }

  describeStatement(name: string): MaybePromise<PreparedDescription> {
    const prepared = this.#ctx.prepared.mustGet(name);
    checkFailed(this.#ctx, prepared.parsed);
    const known = descriptionOf(this.#ctx, prepared);
    return known ?? this.#enter(this.#runner.describe(prepared));
  }

  bind(
    portal: string,
    statement: string,
    parameters: readonly Datum[],
    decodeAs?: DecodeParameters,
  ): MaybePromise<void> {
    bindPortal(this.#ctx, portal, { statement, parameters, decodeAs });
  }

  describePortal(name: string): MaybePromise<readonly ResultColumn[] | undefined> {
    const { prepared } = requirePortal(this.#ctx, name);
    checkFailed(this.#ctx, prepared.parsed);
    if (prepared.description !== undefined) return prepared.description.columns;
    const runner = this.#runner;
    const describe = function* (): Steps<readonly ResultColumn[] | undefined> {
      return (yield* runner.describe(prepared)).columns;
    };
    return this.#enter(describe());
  }

  execute(
    portal: string,
    maxRows: number,
    isLastBeforeSync: boolean,
    sink: ResultSink,
  ): MaybePromise<void> {
    this.#ctx.clientSink = sink;
    this.#ctx.time.received();
    const found = requirePortal(this.#ctx, portal);
    this.#ctx.clientQuery = found.prepared.text;
    const call = this.#points.callOf(found, isLastBeforeSync, maxRows);
    if (call === undefined) {
      return this.#enter(this.#execute(found, maxRows, isLastBeforeSync, sink));
    }
    return this.#runPoint(call, sink, found, () =>
      this.#execute(found, maxRows, isLastBeforeSync, sink),
    );
  }

  pipelineKindOf(statement: string): PipelineKind | undefined {
    return this.#pipelined.kindOf(statement);
  }

  pipeline(statements: readonly BoundStatement[], sink: PipelineSink): Promise<void> {
    this.closePortal('');
    return runPipeline(this.#pipelinePorts, statements, sink);
  }

  readonly #pipelinePorts: PipelinePorts = {
    runBatched: (statements) => this.#runBatched(statements),
    runSingle: async ({ statement, parameters, decodeAs }, sink) => {
      try {
        await this.bind('', statement, parameters, decodeAs);
        await this.execute('', 0, true, sink);
      } finally {
        this.#stopPointTimer();
        await this.sync();
      }
    },
  };

  async #runBatched(statements: readonly BoundStatement[]): Promise<readonly PipelineOutcome[]> {
    this.#begin();
    // The statements of a batch start together, so they share one timer.
    const timer = this.#startTimer();
    let isStartingOver = false;
    try {
      const outcomes = await this.#pipelined.runBatched(statements);
      isStartingOver = outcomes[0] === undefined && !this.#ctx.signal.aborted;
      return outcomes.map((outcome) => {
        if (outcome === undefined || !('error' in outcome)) return outcome;
        return { error: this.#failureOf(outcome.error) };
      });
    } finally {
      this.#end();
      if (isStartingOver) this.#pointTimer = timer;
      else timer?.cancel();
    }
  }

  closeStatement(name: string): void {
    this.#ctx.prepared.delete(name);
  }

  closePortal(name: string): void {
    this.#ctx.portals.close(name);
  }

  sync(): MaybePromise<void> {
    this.#ctx.time.answered();
    const block = this.#ctx.block;
    if (block !== undefined && !block.isExplicit) return this.#enter(this.#endImplicit());
    // Portals end with their transaction, even if it never began or has already committed.
    if (block === undefined) this.#ctx.portals.closeIdle((portal) => portal.isOfTransaction);
    this.#armIdleTimer();
    return undefined;
  }

  fail(): void {
    const block = this.#ctx.block;
    if (block === undefined || block.isFailed) return;
    if (block.isExplicit) block.fail();
    else abandonBlock(this.#ctx);
  }

  cancel(): void {
    if (this.#isRunning) this.#ctx.abort(queryCanceled());
  }

  onInputEnd(): void {
    this.#ctx.inputEnd.cancel();
    this.prepareToClose();
  }

  prepareToClose(): void {
    this.#ctx.prepareToClose();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#ctx.shared.sessions.delete(this.#ctx.options.processId);
    this.#stopIdleTimers();
    this.#transactionTimeout.stop();
    this.#ctx.abort(new SqlError(SQLSTATE.ADMIN_SHUTDOWN, 'the connection is closed'));
    // A running message will see the signal and stop, but its transaction is rolled back here without waiting for that.
    abandonBlock(this.#ctx);
    this.#ctx.portals.closeAll();
    this.#ctx.advisory.releaseSessionLocks();
    this.#ctx.notifications.close();
    this.#ctx.replication.close();
    this.#ctx.releaseMemory();
  }

  // -- messages -----------------------------------------------------------------------------------------------

  #enter<T>(steps: Steps<T>): MaybePromise<T> {
    this.#begin();
    return run(this.#guarded(steps));
  }

  *#guarded<T>(steps: Steps<T>): Steps<T> {
    try {
      return yield* steps;
    } catch (error) {
      const { block } = this.#ctx;
      const translated = yield* blameStaleToken(
        this.#ctx,
        block?.fencingTokens,
        this.#translate(error),
      );
      yield* cacheConflictTable(this.#ctx, translated);
      const failure = this.#failureOf(translated);
      // Wait until the locks are released, because a client that sees the error may rely on that.
      if (block !== undefined) yield* block.whenUnlocked();
      throw failure;
    } finally {
      this.#end();
    }
  }

  #begin(): void {
    if (this.#ctx.advisory.isInUse) this.#ctx.shared.kv.checkAdvisoryLocks();
    if (this.#isClosed) throw new SqlError(SQLSTATE.ADMIN_SHUTDOWN, 'the session is closed');
    this.#stopIdleTimers();
    this.#transactionTimeout.update();
    this.#isRunning = true;
  }

  #end(): void {
    this.#stopPointTimer();
    this.#isRunning = false;
    if (this.#ctx.block === undefined) this.#transactionTimeout.stop();
    else this.#transactionTimeout.update();
    this.#ctx.tracker.discard();
    this.#replayer.unit = undefined;
    this.#replayer.isFirstOfMessage = false;
    this.#ctx.renewSignal();
    this.#armIdleTimer();
  }

  /** Updates the session's state after a failure, and returns the error to report to the client. */
  #failureOf(error: unknown): unknown {
    const failure = this.#translate(error);
    this.#ctx.tracker.fail(failure);
    this.#onFailure(failure);
    if (!isSerializationFailure(failure)) return failure;
    recordConflict(this.#ctx, 'failures', failure);
    return explainConflict(this.#ctx, failure);
  }

  /** Runs a single-row statement on the fast path, and falls back to `general` if it has to start over. */
  #runPoint(
    call: PointCall,
    sink: ResultSink,
    portal: Portal | undefined,
    general: () => Steps<void>,
  ): MaybePromise<void> {
    this.#begin();
    this.#ctx.shared.env.counters.sqlStatements++;
    const { block, query, recorder, settings } = this.#ctx;
    const statement = new BlockStatement(settings.config.clientUser, block, query);
    this.#ctx.statement = statement;
    const lastAdvisor = block?.lastAdvisor;
    let source: StatementSource | undefined;
    if (block !== undefined) {
      source = sourceOf(statement, query, undefined, portal, call.maxRows);
      attachAdvisor(this.#ctx, statement, QUERY_TRAITS, query);
      if (portal !== undefined) statement.upcomingLocks = this.#upcomingLocks;
      block.txn.beginStatement(statement);
      sink = recorder.begin(QUERY_TRAITS, sink);
    }
    if (portal !== undefined) portal.isRunning = true;
    const finish = (isDone: boolean): MaybePromise<void> => {
      statement.upcomingLocks = undefined;
      if (source !== undefined && isDone) recorder.finish(source);
      else recorder.stop();
      if (portal !== undefined) {
        portal.isRunning = false;
        portal.isDone = isDone;
        if (isDone) portal.pointPlan = call.plan;
      }
      if (!isDone && block !== undefined) block.lastAdvisor = lastAdvisor;
      // Do not call `#end` first. The statement continues, so a cancel request that arrived in the meantime must still
      // apply to it.
      if (!isDone) return this.#enter(general());
      this.#end();
      return undefined;
    };
    const fail = (error: unknown): MaybePromise<void> => {
      statement.upcomingLocks = undefined;
      if (portal !== undefined) portal.isRunning = false;
      if (this.#replayer.accepts(error, portal)) {
        if (block !== undefined) block.lastAdvisor = lastAdvisor;
        return this.#enter(this.#replayed(error, general));
      }
      if (source !== undefined) recorder.fail(source, error);
      // Only the general error handling can wait to find out whether a token is stale.
      if (block?.fencingTokens !== undefined) return this.#enter(failing(error));
      const failure = this.#failureOf(error);
      this.#end();
      throw failure;
    };
    let done: MaybePromise<boolean>;
    try {
      done = this.#points.run(call, sink);
    } catch (error) {
      return fail(error);
    }
    if (!(done instanceof Promise)) return finish(done);
    this.#pointTimer ??= this.#startTimer();
    return done.then(finish, fail);
  }

  readonly #upcomingLocks = (): Iterable<UpcomingLock> =>
    upcomingLocks(this.#ctx, this.upcoming?.() ?? []);

  *#replayed(conflict: KvError, statement: () => Steps<void>): Steps<void> {
    yield* this.#replayer.replay(conflict);
    yield* statement();
  }

  *#simple(text: string, sink: ResultSink): Steps<void> {
    const ctx = this.#ctx;
    this.closePortal('');
    const statements = yield* parsedText(ctx, text);
    ctx.reportTruncatedNames(sink, statements);
    if (statements.length === 0) {
      sink.empty();
      return;
    }
    const jobs = statements.map((parsed): Job => ({ text, parsed, parameters: NO_PARAMETERS }));
    yield* this.#runAll(jobs, sink, { endsMessage: true, maxRows: 0 });
  }

  *#execute(
    portal: Portal,
    maxRows: number,
    isLastBeforeSync: boolean,
    sink: ResultSink,
  ): Steps<void> {
    const { prepared } = portal;
    if (prepared.parsed === undefined) {
      sink.empty();
      return;
    }
    const { text, parsed } = prepared;
    const job: Job = { text, parsed, parameters: portal.parameters, portal, prepared };
    yield* this.#runAll([job], sink, { endsMessage: isLastBeforeSync, maxRows });
  }

  *#runAll(
    jobs: readonly Job[],
    sink: ResultSink,
    message: { readonly endsMessage: boolean; readonly maxRows: number },
  ): Steps<void> {
    const ctx = this.#ctx;
    let unit = unitAt(ctx, 0);
    let isNewTransaction = false;
    const yielder = jobs.length > 1 ? new Yielder(ctx) : undefined;
    for (let i = 0; i < jobs.length;) {
      const job = jobs[i];
      if (job === undefined) break;
      if (isNewTransaction) {
        isNewTransaction = false;
        sink.beginResults();
        unit = unitAt(ctx, i);
      }
      this.#replayer.unit = unit;
      this.#replayer.isFirstOfMessage = i === 0;
      try {
        if (yielder?.isDue() === true) yield* yielder.yieldNow();
        yield* this.#runOne(job, {
          sink,
          maxRows: message.maxRows,
          isLast: message.endsMessage && i === jobs.length - 1,
          isAlone: message.endsMessage && jobs.length === 1,
        });
        isNewTransaction =
          ctx.block === undefined || statementKind(job.parsed.statement.kind).endsBlock;
        i++;
      } catch (error) {
        const failure = this.#translate(error);
        if (unit === undefined || !unit.canRetry(failure, sink)) throw failure;
        unit.restart(failure, sink);
        job.portal?.restart();
        i = unit.index;
        yield* wait(this.#yieldToEventLoop());
      }
    }
  }

  *#runOne(job: Job, mode: RunMode): Steps<void> {
    const ctx = this.#ctx;
    const traits = statementKind(job.parsed.statement.kind);
    if (ctx.options.isUntracked?.() !== true) ctx.shared.env.counters.sqlStatements++;
    if (ctx.block?.isFailed === true && !traits.isAllowedInFailedBlock)
      throw ctx.block.abortedBy ?? inFailedTransaction();
    const { start, end } = job.parsed;
    const { clientUser } = ctx.settings.config;
    const statement = new BlockStatement(clientUser, ctx.block, job.text, start, end);
    ctx.statement = statement;
    this.#transactionTimeout.update();
    const timer = this.#startTimer();
    if (traits.isTracked) beginTracking(ctx, job);
    try {
      if (!traits.keepsBlockFresh && !traits.isAllowedInFailedBlock && wantsNewerSnapshot(ctx))
        yield* tryNewerSnapshot(must(ctx.block));
      const isAutocommit = mode.isAlone && ctx.block === undefined;
      const tag = yield* isAutocommit
        ? this.#runWith(ctx.sequences, job, mode)
        : this.#runRecorded(job, statement, mode);
      const block = ctx.block;
      if (block !== undefined) {
        if (!traits.keepsBlockFresh) block.isFresh = false;
        // The command tag of a message's last statement implies that it has committed, so commit before sending the
        // tag.
        if (mode.isLast && !block.isExplicit && tag !== undefined) {
          this.#replayer.isFirstOfMessage = false;
          yield* commitBlock(ctx);
        }
      }
      if (tag !== undefined) ctx.tracker.finish(rowsOfTag(tag));
      else if (job.portal !== undefined) ctx.tracker.suspend(job.portal, mode.maxRows);
      if (tag !== undefined) mode.sink.complete(tag);
    } finally {
      timer?.cancel();
    }
  }

  /** Runs a statement of a transaction block. After a conflict, it replays the block and runs the statement again. */
  *#runRecorded(job: Job, statement: BlockStatement, mode: RunMode): Steps<string | undefined> {
    const ctx = this.#ctx;
    const { text, parsed, portal } = job;
    const traits = statementKind(parsed.statement.kind);
    attachAdvisor(ctx, statement, traits, text, parsed);
    const source = sourceOf(statement, text, parsed.start, portal, mode.maxRows);
    const { maxRows, isLast, isAlone } = mode;
    for (;;) {
      ctx.block?.txn.beginStatement(statement);
      const sink = ctx.recorder.begin(traits, mode.sink);
      if (portal?.rows !== undefined || portal?.isDone === true) {
        ctx.recorder.forbidReplay('it executed a portal more than once');
      }
      try {
        const recorded = { sink, maxRows, isLast, isAlone };
        const tag = yield* this.#runWith(ctx.sequences, job, recorded);
        ctx.recorder.finish(source, tag);
        return tag;
      } catch (error) {
        if (!this.#replayer.accepts(error, portal)) {
          ctx.recorder.fail(source, error);
          throw error;
        }
        portal?.restart();
        yield* this.#replayer.replay(error);
      }
    }
  }

  /** Runs a statement, and then gives its unused values back to their sequences, even if it fails with a `SqlError`. */
  *#runWith(sequences: SequenceState, job: Job, mode: RunMode): Steps<string | undefined> {
    try {
      const tag = yield* this.#runner.run(job, mode);
      if (sequences.isInUse) yield* sequences.end();
      return tag;
    } catch (error) {
      if (sequences.isInUse && error instanceof SqlError) yield* sequences.end();
      throw error;
    }
  }

  *#endImplicit(): Steps<void> {
    // Declared cursors stay open here, because those declared WITH HOLD must outlive the commit.
    this.#ctx.portals.closeIdle(({ declared }) => declared === undefined);
    const { block, tracker } = this.#ctx;
    // This commit has no statement, so only a failure is counted.
    tracker.begin('COMMIT', undefined);
    if (block?.abortedBy !== undefined) throw block.abortedBy;
    if (block?.isFailed === true) abandonBlock(this.#ctx);
    else yield* commitBlock(this.#ctx);
  }

  // -- failures and timers ------------------------------------------------------------------------------------

  #translate(error: unknown): unknown {
    const { signal } = this.#ctx;
    // The commit detects a write that was planned with a stale schema. Invalidate the descriptor so that a retry plans
    // it again.
    if (error instanceof SchemaMismatch) this.#ctx.shared.catalogCache.forget(error.tableId);
    // A statement within the parser's nesting limit can still overflow the stack in a later stage.
    const failure = isStackOverflow(error) ? statementTooComplex() : fromKv(error);
    const isCancelled = failure instanceof SqlError && failure.sqlState === SQLSTATE.QUERY_CANCELED;
    if (isCancelled && signal.aborted && signal.reason instanceof SqlError) return signal.reason;
    return failure;
  }

  #onFailure(failure: unknown): void {
    const ctx = this.#ctx;
    const isLost = failure instanceof SqlError && failure.retry === 'transaction';
    if (isLost) ctx.contention.noteConflict();
    if (ctx.block === undefined) return;
    if (ctx.block.isExplicit) ctx.block.fail();
    else abandonBlock(ctx);
  }

  #startTimer(): SessionTimer | undefined {
    const { statementTimeoutMs } = this.#ctx.settings.config;
    if (statementTimeoutMs === 0) return undefined;
    return this.#ctx.shared.env.scheduler.after(statementTimeoutMs, () => {
      this.#ctx.abort(queryCanceled('canceling statement due to statement timeout'));
    });
  }

  #stopPointTimer(): void {
    this.#pointTimer?.cancel();
    this.#pointTimer = undefined;
  }

  #stopIdleTimers(): void {
    this.#idleTimer?.cancel();
    this.#tokenCheck?.cancel();
    this.#idleTimer = this.#tokenCheck = undefined;
  }

  #armIdleTimer(): void {
    if (this.#isClosed || this.#idleTimer !== undefined) return;
    this.#tokenCheck ??= checkTokensWhileIdle(this.#ctx, this.#ctx.block);
    const { idleInTransactionTimeoutMs, idleSessionTimeoutMs } = this.#ctx.settings.config;
    const isInBlock = this.status !== 'I';
    const timeoutMs = isInBlock ? idleInTransactionTimeoutMs : idleSessionTimeoutMs;
    if (timeoutMs === 0) return;
    this.#idleTimer = this.#ctx.shared.env.scheduler.after(timeoutMs, () =>
      this.#terminate(isInBlock ? idleInTransaction() : idleSession()),
    );
  }

  #terminate(error: SqlError): void {
    abandonBlock(this.#ctx);
    this.#ctx.options.onFatal(error);
  }

  #yieldToEventLoop(): Promise<void> {
    return new Promise((resolve) => this.#ctx.shared.env.scheduler.defer(resolve));
  }
}

function startSession(ctx: SessionState): QuorateSession {
  return new QuorateSession(ctx);
}

/** EXECUTE counts for the prepared statement. A portal counts once, however often it is executed. */
function beginTracking({ prepared, tracker }: SessionState, job: Job): void {
  const { statement } = job.parsed;
  const { text, parsed } =
    (statement.kind === 'execute' ? prepared.get(statement.name) : undefined) ?? job;
  if (job.portal?.isDone === true) return;
  tracker.begin(text, parsed);
  if (job.portal?.rows !== undefined) tracker.resume(job.portal);
}

function* failing(error: unknown): Steps<void> {
  yield* wait(undefined);
  throw error;
}

function idleInTransaction(): SqlError {
  return new SqlError(
    SQLSTATE.IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
    'terminating connection due to idle-in-transaction timeout',
    { severity: 'FATAL' },
  );
}

function idleSession(): SqlError {
  return new SqlError(
    SQLSTATE.IDLE_SESSION_TIMEOUT,
    'terminating connection due to idle-session timeout',
    { severity: 'FATAL' },
  );
}
