/**
 * A client's session. It receives messages, hands their statements to run/run-statement.ts, and keeps the transaction
 * state between them. It also owns cancellation, and the timeouts of idle sessions and of transactions.
 *
 * A session handles one message at a time, but `cancel` and `close` may be called at any moment. A message whose reads
 * can be answered immediately completes without a promise.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { SessionPhase } from '../../base/idleness.ts';
import { SqlError, queryCanceled } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Steps } from '../../base/steps.ts';
import { runGuarded, type Guard } from '../../base/steps.ts';
import type { Datum } from '../types/datum.ts';
import type { FormatContext, ReadContext } from '../types/format-context.ts';
import {
  knownStatement,
  checkFailed,
  requirePortal,
  prepareStatement,
  withTimeLiterals,
} from './run/extended-protocol.ts';
import { descriptionOf, StatementRunner } from './statements/statement-runner.ts';
import type {
  BoundStatement,
  BufferMemory,
  ClientTimeouts,
  DecodeArguments,
  DecodeParameters,
  TimeLiterals,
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
import type { SessionTimer } from '../exec/session-env.ts';
import { abandonBlock, commitBlock } from './statements/transaction-statements.ts';
import { checkTokensWhileIdle } from '../coord/fencing/idle-token-check.ts';
import { RoutineRunner } from './routines/routine-runner.ts';
import type { SessionState } from './state/session-state.ts';
import { TransactionTimeout } from './state/transaction-timeout.ts';
import { hidePasswords } from '../../base/hide-passwords.ts';
import { must } from '../../base/assert.ts';
import { thenMaybe, isPromise } from '../../base/maybe-promise.ts';
import { Pipeline, pipelineKindOf } from './run/pipeline.ts';
import { parametersOf } from './run/extended-protocol.ts';
import { StatementLifecycle, type ClientJob } from './run/run-statement.ts';
import { failureOf } from './run/statement-failure.ts';
import type { Notification } from '../notifications/queue-rows.ts';
import { Portal } from './run/portal.ts';
import { portalOfCall } from './run/function-call.ts';
import { isOfTransaction } from './state/session-portals.ts';
import type { ScratchFiles } from '../../base/scratch.ts';

const NO_NOTIFICATIONS: readonly Notification[] = [];

/** An idle session forgets a longer text, which is not charged to it. */
const KEPT_QUERY_LENGTH_MAX = 32 << 10;

export class QuorateSession implements Session {
  upcoming: (() => Iterable<UpcomingStatement>) | undefined;
  isQueued = false;
  clientWait: Session['clientWait'];
  readonly timeLiterals: Session['timeLiterals'];
  readonly #ctx: SessionState;
  readonly #runner: StatementRunner;
  readonly #statements: StatementLifecycle;
  readonly #transactionTimeout: TransactionTimeout;
  readonly #guard: Guard;
  #isClosed = false;
  /** What the current message has done last. A statement that needs no block still counts as a transaction. */
  #progress: 'began' | 'ran a statement' | 'ended a transaction' = 'began';
  #idleTimer: SessionTimer | undefined;
  #tokenCheck: SessionTimer | undefined;

  constructor(ctx: SessionState) {
    this.#ctx = ctx;
    this.timeLiterals = ctx.time;
    this.#guard = {
      waited: ctx.waited,
      failureOf: (error) => {
        if (ctx.block === undefined && this.#progress !== 'ended a transaction')
          ctx.databaseCounts.rollbacks++;
        this.#progress = 'ended a transaction';
        return failureOf(ctx, error);
      },
      end: this.#end.bind(this),
    };
    this.#runner = new StatementRunner(ctx);
    ctx.startSession = startSession;
    ctx.idleness.phase = () => this.#phase();
    ctx.runner = new RoutineRunner(ctx, this.#runner);
    this.#statements = new StatementLifecycle(ctx, this.#runner, {
      onStatement: () => {
        this.#progress = 'ran a statement';
        if (ctx.settings.parsed.transactionTimeoutMs !== this.#transactionTimeout.timeoutMs)
          this.#transactionTimeout.update();
      },
      upcoming: () => this.upcoming?.() ?? [],
    });
    ctx.replayer = this.#statements.replayer;
    this.#transactionTimeout = new TransactionTimeout(ctx, (error) =>
      this.#ctx.isRunning ? ctx.abort(error) : this.#terminate(error),
    );
    ctx.onTransactionEnd = () => {
      const { lookAhead } = this.#statements;
      if (lookAhead.window !== undefined) lookAhead.close();
      this.#progress = 'ended a transaction';
      this.#transactionTimeout.stop();
      // A procedure continues in a new transaction.
      if (ctx.isInRoutine && ctx.isRunning) this.#transactionTimeout.update();
    };
    this.#armIdleTimer();
  }

  get status(): TransactionStatus {
    const block = this.#ctx.block;
    if (block === undefined || !block.isExplicit) return 'I';
    return block.isFailed ? 'E' : 'T';
  }

  get timeouts(): ClientTimeouts {
    return this.#ctx.settings.parsed.timeouts;
  }

  reportedParameters(): readonly (readonly [string, string])[] {
    return this.#ctx.settings.reported();
  }

  notifications(): readonly Notification[] {
    return this.status === 'I' ? this.#ctx.notifications.take() : NO_NOTIFICATIONS;
  }

  format(): FormatContext {
    return this.#ctx.settings.parsed.format;
  }

  mayRetry(): boolean {
    const { block, effects } = this.#ctx;
    if (this.#statements.replayer.unit === undefined || !effects.allowsRetry) return false;
    return block?.isReadOnly === false && (block.txn.hasWrites || block.txn.lockCount > 0);
  }

  get scratch(): ScratchFiles | undefined {
    return this.#ctx.scratch;
  }

  get hasPriority(): boolean {
    return this.#ctx.hasPriority;
  }

  openMemory(): BufferMemory {
    return this.#ctx.keptMemory.forStatement();
  }

  reading(): ReadContext {
    return this.#statements.evalContext();
  }

  activity(): SessionActivity {
    const { block, time, query, startedMs, settings, indexBuild } = this.#ctx;
    const inBlock =
      block?.isFailed === true ? 'idle in transaction (aborted)' : 'idle in transaction';
    const transaction = block?.seen();
    // The transaction of an online schema change holds no locks until it publishes the change.
    const isCopying = indexBuild !== undefined && indexBuild.phase !== 'publishing';
    return {
      query: hidePasswords(query),
      startedMs,
      queryMs: time.statementMs,
      // A failed block without a savepoint is already rolled back.
      transactionMs: block?.isFailed === true && !block.hasSavepoints ? undefined : block?.startMs,
      state: this.#ctx.isRunning ? 'active' : block === undefined ? 'idle' : inBlock,
      applicationName: settings.show('application_name'),
      transaction: transaction && isCopying ? { ...transaction, uses: [] } : transaction,
      indexBuild,
      clientWait: this.#ctx.isRunning ? this.clientWait?.() : undefined,
      isReplication: this.#ctx.options.isReplication,
      slotSnapshot: this.#ctx.replication.exported(),
      copy: this.#ctx.copy,
    };
  }

  simpleQuery(text: string, sink: ResultSink): MaybePromise<void> {
    this.#ctx.clientSink = sink;
    this.#ctx.clientQuery = text;
    this.#ctx.prepared.delete('');
    this.#ctx.time.receivedAlone();
    if (this.#ctx.options.isReplication === true) {
      const command = this.#ctx.replication.runCommand(text, sink);
      if (command !== undefined) return this.#enter(command);
    }
    this.closePortal('');
    this.#begin();
    return runGuarded(this.#statements.runText(text, sink), this.#guard);
  }

  callFunction(oid: number, decode: DecodeArguments, sink: ResultSink): MaybePromise<void> {
    this.#ctx.time.receivedAlone();
    return this.#enter(this.#callFunction(oid, decode, sink));
  }

  *#callFunction(oid: number, decode: DecodeArguments, sink: ResultSink): Steps<void> {
    const portal = yield* portalOfCall(this.#runner, oid, decode);
    const { prepared, parameters } = portal;
    const job = {
      text: prepared.text,
      parsed: must(prepared.parsed),
      parameters,
      portal,
      prepared,
    };
    this.#ctx.tracker.discard();
    this.#ctx.clientSink = sink;
    this.#ctx.clientQuery = job.text;
    try {
      yield* this.#statements.runMessage(job, sink, true, 0);
    } finally {
      portal.close();
    }
  }

  parse(
    name: string,
    text: string,
    typeOids: readonly number[],
    sink?: ResultSink,
  ): MaybePromise<void> {
    const ctx = this.#ctx;
    const known = name === '' ? knownStatement(ctx, text, typeOids) : undefined;
    // A known statement gets its time like a named one, from Bind or Execute.
    if (known === undefined) {
      ctx.time.received();
      return this.#enter(prepareStatement(this.#runner, { name, text, typeOids, sink }));
    }
    this.#begin();
    ctx.prepared.setUnnamed(known);
    this.#end();
    return undefined;
  }

  describeStatement(name: string): MaybePromise<PreparedDescription> {
    const prepared = this.#ctx.prepared.mustGet(name);
    if (this.#ctx.block?.isFailed === true) checkFailed(this.#ctx, prepared.parsed);
    const known = descriptionOf(this.#ctx, prepared);
    return known ?? this.#enter(this.#runner.describe(prepared));
  }

  bind(
    name: string,
    statement: string,
    values: readonly Datum[],
    decodeAs?: DecodeParameters,
    timeLiterals?: TimeLiterals,
  ): void {
    const ctx = this.#ctx;
    const prepared = ctx.prepared.mustGet(statement);
    if (ctx.block?.isFailed === true) checkFailed(ctx, prepared.parsed);
    let parameters = parametersOf(prepared, statement, values, decodeAs);
    if (timeLiterals !== undefined) parameters = withTimeLiterals(ctx, parameters, timeLiterals);
    const replaced = name === '' ? ctx.portals.unnamed : undefined;
    if (replaced !== undefined && replaced.declared === undefined)
      replaced.rebind(prepared, parameters);
    else ctx.portals.add(new Portal(name, prepared, parameters));
  }

  describePortal(name: string): MaybePromise<readonly ResultColumn[] | undefined> {
    const { prepared } = requirePortal(this.#ctx, name);
    checkFailed(this.#ctx, prepared.parsed);
    if (prepared.description !== undefined) return prepared.description.columns;
    return thenMaybe(this.#enter(this.#runner.describe(prepared)), ({ columns }) => columns);
  }

  execute(
    portal: string,
    maxRows: number,
    isLastBeforeSync: boolean,
    sink: ResultSink,
  ): MaybePromise<void> {
    this.#ctx.time.received();
    const unnamed = portal === '' ? this.#ctx.portals.unnamed : undefined;
    const found = unnamed ?? requirePortal(this.#ctx, portal);
    const { prepared, parameters } = found;
    const { text, parsed } = prepared;
    const job = parsed && { text, parsed, parameters, portal: found, prepared };
    return this.#execute(text, job, sink, isLastBeforeSync, maxRows);
  }

  #execute(
    text: string,
    job: ClientJob | undefined,
    sink: ResultSink,
    isLastBeforeSync: boolean,
    maxRows: number,
  ): MaybePromise<void> {
    this.#ctx.clientSink = sink;
    this.#ctx.clientQuery = text;
    this.#begin();
    return runGuarded(
      this.#statements.runMessage(job, sink, isLastBeforeSync, maxRows),
      this.#guard,
    );
  }

  pipelineKindOf(statement: string): PipelineKind | undefined {
    return pipelineKindOf(this.#ctx, statement);
  }

  async pipeline(statements: readonly BoundStatement[], sink: PipelineSink): Promise<void> {
    const ctx = this.#ctx;
    const pipeline = new Pipeline(ctx, statements);
    this.closePortal('');
    for (const [index, bound] of statements.entries()) {
      const results = sink.begin(index);
      let failure: unknown;
      try {
        const prepared = ctx.prepared.mustGet(bound.statement);
        const { text, parsed } = prepared;
        const parameters = parametersOf(
          prepared,
          bound.statement,
          bound.parameters,
          bound.decodeAs,
        );
        const sentAhead = (): ReturnType<Pipeline['resultOf']> => pipeline.resultOf(index);
        ctx.time.received();
        const job = { text, parsed: must(parsed), parameters, prepared, sentAhead };
        const running = this.#execute(text, job, results, true, 0);
        if (isPromise(running)) await running;
      } catch (error) {
        failure = error;
      }
      // The statement has ended its transaction, so this does not wait.
      void this.sync();
      if (!sink.end(failure)) return;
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
    if (block === undefined) this.#ctx.portals.closeIdle(isOfTransaction);
    if (this.#ctx.settings.parsed.hasIdleTimeout || block?.fencingTokens !== undefined)
      this.#armIdleTimer();
    return undefined;
  }

  fail(): void {
    const block = this.#ctx.block;
    if (block === undefined || block.isFailed) return;
    if (block.isExplicit) block.fail(this.#ctx.settings);
    else abandonBlock(this.#ctx);
  }

  cancel(): void {
    if (this.#ctx.isRunning) this.#ctx.abort(queryCanceled());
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
    this.#ctx.rights.begin();
    return runGuarded(steps, this.#guard);
  }

  #begin(): void {
    const ctx = this.#ctx;
    if (ctx.advisory.isInUse) ctx.shared.kv.checkAdvisoryLocks();
    if (this.#isClosed) throw new SqlError(SQLSTATE.ADMIN_SHUTDOWN, 'the session is closed');
    if ((this.#idleTimer ?? this.#tokenCheck) !== undefined) this.#stopIdleTimers();
    if (ctx.settings.parsed.transactionTimeoutMs !== this.#transactionTimeout.timeoutMs)
      this.#transactionTimeout.update();
    ctx.isRunning = true;
    this.#progress = 'began';
  }

  #end(): void {
    const ctx = this.#ctx;
    const { block } = ctx;
    if (block === undefined && this.#progress === 'ran a statement') ctx.databaseCounts.commits++;
    ctx.isRunning = false;
    ctx.reads?.release();
    if (ctx.clientQuery.length > KEPT_QUERY_LENGTH_MAX) ctx.clientQuery = '';
    if (ctx.time.isAlone) ctx.time.endMessage();
    if (block === undefined) this.#transactionTimeout.stop();
    else if (ctx.settings.parsed.transactionTimeoutMs !== this.#transactionTimeout.timeoutMs)
      this.#transactionTimeout.update();
    if (ctx.tracker.tally !== undefined) ctx.tracker.discard();
    ctx.tracer?.endStatement(false);
    this.#statements.replayer.unit = undefined;
    this.#statements.replayer.isFirstOfMessage = false;
    if (ctx.copyInputs.isInUse) ctx.copyInputs.release();
    if (ctx.abortCount > 0) ctx.renewSignal();
    if (ctx.settings.parsed.hasIdleTimeout || block?.fencingTokens !== undefined)
      this.#armIdleTimer();
    if (block !== undefined || ctx.advisory.isInUse) ctx.idleness.noteClientWait();
    if (ctx.turn.isWanted) this.#leaveTurnIdle();
  }

  #leaveTurnIdle(): void {
    const { block, turn } = this.#ctx;
    if (block === undefined || (block.isFailed && !block.hasSavepoints)) turn.end();
    else turn.checkIdle();
  }

  noteClientWait(): void {
    this.#ctx.idleness.noteClientWait();
  }

  #phase(): SessionPhase {
    if (!this.#ctx.isRunning) return this.isQueued ? 'running' : 'between statements';
    return this.clientWait?.() === undefined ? 'running' : 'paused';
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

  // -- timers -------------------------------------------------------------------------------------------------

  #stopIdleTimers(): void {
    this.#idleTimer?.cancel();
    this.#tokenCheck?.cancel();
    this.#idleTimer = this.#tokenCheck = undefined;
  }

  #armIdleTimer(): void {
    if (this.#isClosed || this.#idleTimer !== undefined) return;
    const { block, settings } = this.#ctx;
    if (block?.fencingTokens !== undefined)
      this.#tokenCheck ??= checkTokensWhileIdle(this.#ctx, block);
    const { idleInTransactionTimeoutMs, idleSessionTimeoutMs } = settings.parsed;
    const isInBlock = block?.isExplicit === true;
    const timeoutMs = isInBlock ? idleInTransactionTimeoutMs : idleSessionTimeoutMs;
    if (timeoutMs !== 0) this.#startIdleTimer(timeoutMs, isInBlock);
  }

  #startIdleTimer(timeoutMs: number, isInBlock: boolean): void {
    this.#idleTimer = this.#ctx.shared.env.scheduler.after(timeoutMs, () => {
      if (!this.isQueued) {
        this.#terminate(isInBlock ? idleInTransaction() : idleSession());
        return;
      }
      this.#idleTimer = undefined;
      this.#armIdleTimer();
    });
  }

  #terminate(error: SqlError): void {
    abandonBlock(this.#ctx);
    this.#ctx.options.onFatal(error);
  }
}

function startSession(ctx: SessionState): QuorateSession {
  return new QuorateSession(ctx);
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
