/**
 * Replays a transaction block that has a serialization conflict after the client has seen some of its results.
 *
 * TXN-21: the block's reads and writes are set aside, and its logged statements run again at a newer snapshot, in the
 * same transaction and under the same locks. The new run replaces the old one only if every response is identical to
 * the one that the client received. It is then validated at COMMIT like any other. Otherwise the old run is restored,
 * and the client gets the original conflict.
 *
 * If an optimistic lock has failed and the first difference is a key violation, COMMIT reports that error instead. The
 * statement would have reported it if it had waited for the competing transaction (TXN-34). An earlier statement does
 * not, because the client could continue the block with facts from two snapshots (TXN-26).
 */
import { must } from '../../../base/assert.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import {
  KvError,
  ReadConflict,
  SchemaMismatch,
  isStaleSnapshot,
} from '../../../base/kv/kv-errors.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { Yielder } from '../../exec/operator.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { Job, RunMode } from '../run/job.ts';
import { parsedText } from '../run/long-texts.ts';
import { Portal } from '../run/portal.ts';
import type { PreparedStatement } from '../run/prepared-statement.ts';
import type { RetryUnit } from '../run/statement-retry.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { recordConflict } from '../stats/record-conflict.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { BlockLog, Drawn, LoggedStatement, StatementSource } from './block-log.ts';
import type { ReplayFailure } from './replay-failure.ts';
import { ReplayStopped, noteReplayFailure } from './replay-failure.ts';
import { hasSameContents } from './response.ts';
import { INTERRUPTED } from './statement-recorder.ts';
import type { Runner } from '../statements/runner.ts';
import type { BlockReplayer } from './block-replayer.ts';
import { markSession, rewindSession } from '../state/session-mark.ts';
import { OutdatedDraws } from './draw-order.ts';
import { DrawChoice, type Renewal } from './draw-choice.ts';
import { checkReplay, horizonOf } from './newer-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Limits on all replays of one block together. The time is checked between statements. A block that has
 * been open for longer gets as much time again.
 */
const REPLAYS_MAX = threshold('replay.REPLAYS_MAX', 10, 1);
const REPLAY_MS = 5000;

const TOO_OFTEN: ReplayFailure = { kind: 'refused', reason: 'its replays kept conflicting' };
const TOO_SLOW: ReplayFailure = { kind: 'refused', reason: 'its replay took too long' };
const OUTDATED: ReplayFailure = {
  kind: 'refused',
  reason:
    'the client has seen a sequence number, time or transaction id that is older than the changed rows',
};

const KEY_VIOLATIONS: ReadonlySet<string> = new Set([
  SQLSTATE.UNIQUE_VIOLATION,
  SQLSTATE.FOREIGN_KEY_VIOLATION,
]);

type ReplayRunner = Pick<Runner, 'run' | 'describe'>;

type ParsedTexts = Map<string, readonly ParsedStatement[]>;

export class Replayer implements BlockReplayer {
  /** The automatic retry that covers the running statement. A retry needs no comparison, so it is preferred. */
  unit: RetryUnit | undefined;
  /** True while the running statement is the only one of its message with results, so that they can be discarded. */
  isFirstOfMessage = false;
  readonly #ctx: SessionContext;
  readonly #runner: ReplayRunner;

  constructor(ctx: SessionContext, runner: ReplayRunner) {
    this.#ctx = ctx;
    this.#runner = runner;
  }

  accepts(error: unknown, ending: Portal | 'all' | undefined): error is KvError {
    const { block, recorder, settings, sink, signal } = this.#ctx;
    if (block === undefined || !isStaleSnapshot(error) || signal.aborted) return false;
    // A retry would release its locks, and would again wait for them after it has drawn its values (TXN-41, XID-4).
    const needsLocks = error instanceof OutdatedDraws;
    if (needsLocks) recorder.attachLog();
    if (!needsLocks && sink !== undefined && this.unit?.canRetry(fromKv(error), sink) === true)
      return false;
    const { log } = block;
    const isOff = !settings.config.isReplayOn;
    if (log === undefined && !isOff) return false;
    const reason =
      log === undefined || isOff ? 'transaction_replay is off' : this.#refusalOf(log, ending);
    if (reason !== undefined) {
      noteReplayFailure(error, { kind: 'refused', reason });
      return false;
    }
    if (recorder.stop()?.response.isEmpty === false) sink?.discardResults();
    return true;
  }

  get acceptsOffers(): boolean {
    const { block, recorder, settings } = this.#ctx;
    const log = block?.log;
    if (log === undefined || !settings.config.isReplayOn || recorder.isReplaying) return false;
    if (log.hasFailedReplay || 2 * log.replays >= REPLAYS_MAX.value) return false;
    return recorder.response?.isEmpty === true && this.#refusalOf(log, undefined) === undefined;
  }

  #refusalOf(log: BlockLog, ending: Portal | 'all' | undefined): string | undefined {
    const { portals, recorder, sink } = this.#ctx;
    if (log.refusal !== undefined) return log.refusal;
    const { response } = recorder;
    if (response?.isEmpty === false) {
      const isUnsent = this.isFirstOfMessage && sink?.hasSentResults() === false;
      if (!isUnsent || response.hasParameter) return INTERRUPTED;
    }
    // A suspended portal would go on reading the old run's snapshot and writes.
    for (const portal of ending === 'all' ? [] : portals.all()) {
      const isSuspended = portal.rows !== undefined && !portal.isDone && portal.isOfTransaction;
      if (isSuspended && portal !== ending) return 'it has a suspended portal';
    }
    return undefined;
  }

  *replay(conflict: KvError, at: 'statement' | 'commit'): Steps<void> {
    const { shared, signal } = this.#ctx;
    const { clock, counters } = shared.env;
    const block = must(this.#ctx.block);
    const log = must(block.log);
    let failure: ReplayFailure | undefined = TOO_OFTEN;
    const isOffer = conflict instanceof ReadConflict && conflict.isOffer;
    const horizon = horizonOf(block.txn);
    const choice = new DrawChoice(log, conflict, block.drawOrder.hasId);
    for (let cause = conflict; log.replays < REPLAYS_MAX.value;) {
      if (cause instanceof SchemaMismatch) {
        // TRUNCATE may have restarted the table's sequences too.
        const sequences = block.drawOrder.draws.sequences.map(({ sequence }) => sequence.id);
        for (const id of [cause.tableId, ...sequences]) shared.catalogCache.forget(id);
      }
      log.replays++;
      counters.txnReplays++;
      recordConflict(this.#ctx, 'replays', cause);
      const event = this.#ctx.tracer?.noteRerun('replay', cause);
      // An offer has no conflict to report, and follows every wait for a reservation.
      if (!isOffer && !(cause instanceof SchemaMismatch))
        yield* wait(this.#ctx.reruns.protectReplay(++log.conflicts));
      const startMs = clock.monotonicMs();
      const allowedMs = Math.max(REPLAY_MS, clock.wallMs() - block.startMs - log.replayMs);
      try {
        yield* this.#attempt(block, log, startMs + allowedMs - log.replayMs, choice.renews);
        const { statement } = this.#ctx;
        if (statement !== undefined && at === 'statement')
          statement.horizon = choice.renews.values ? undefined : (statement.horizon ?? horizon);
        reached('replay: every response was identical');
        return;
      } catch (error) {
        if (signal.aborted) throw error;
        failure = choice.explains(error) ? OUTDATED : failureOf(error);
        if (!choice.mayTryAgain(error)) break;
        if (isStaleSnapshot(error)) cause = error;
      } finally {
        this.#ctx.tracer?.trace?.finish(event);
        log.replayMs += clock.monotonicMs() - startMs;
      }
    }
    log.hasFailedReplay = true;
    if (isOffer) return;
    const violation = failure.kind === 'differed' ? failure.violation : undefined;
    if (violation !== undefined && at === 'commit' && block.txn.hasMissedLockWait) throw violation;
    noteReplayFailure(conflict, failure);
    throw conflict;
  }

  /** Runs the logged statements once. If it throws, the session is in the same state as before. */
  *#attempt(
    block: TransactionBlock,
    log: BlockLog,
    deadlineMs: number,
    { values: renews, id: renewsId }: Renewal,
  ): Steps<void> {
    const ctx = this.#ctx;
    const { recorder, time } = ctx;
    const { drawOrder } = block;
    const [arrival, draws] = [time.statement, drawOrder.draws];
    const drawn: Drawn[] = [];
    const oldTs = horizonOf(block.txn).ts;
    ctx.rights.restart();
    const ofTxn = yield* wait(block.txn.beginReplay());
    const horizonTs = renews ? horizonOf(block.txn).ts : oldTs;
    // The client must not be told about the settings that are rolled back and then set again.
    const unmute = recorder.mute();
    const before = markSession(ctx);
    const parts = [ofTxn, block.beginReplay(log.start)];
    rewindSession(ctx, log.mark);
    if (renews) drawOrder.forgetValues(time, block.txn);
    if (renewsId) drawOrder.forgetId();
    let isMatch = false;
    try {
      const yielder = new Yielder(ctx);
      const texts: ParsedTexts = new Map();
      let message = log.statements[0]?.drawn.arrival;
      for (const logged of [...log.statements]) {
        if (ctx.shared.env.clock.monotonicMs() > deadlineMs) throw new ReplayStopped(TOO_SLOW);
        if (yielder.isDue()) yield* yielder.yieldNow();
        ctx.signal.throwIfAborted();
        if (!renews) time.statement = logged.drawn.arrival;
        else if (logged.drawn.arrival !== message) time.statement = time.read();
        message = logged.drawn.arrival;
        drawn.push(yield* this.#replayStatement(block, log, logged, { texts, renews }));
      }
      yield* checkReplay(block, log.statements, horizonTs, !renews);
      yield* drawOrder.check(block);
      ctx.signal.throwIfAborted();
      log.statements.forEach((logged, i) => (logged.drawn = must(drawn[i])));
      isMatch = true;
    } finally {
      // If the session was closed in the meantime, there is nothing to restore.
      const isKept = isMatch || ctx.block !== block;
      for (const part of parts) {
        if (isKept) part.keep();
        else part.undo();
      }
      if (!isKept) {
        rewindSession(ctx, before);
        drawOrder.draws = draws;
      }
      unmute();
      // The running statement must not appear to have begun before a new `now()`, or before the replay's lock waits.
      time.statement = isKept ? time.read() : arrival;
    }
  }

  /** Runs one statement again and compares its response. Returns the values that it drew. */
  *#replayStatement(
    block: TransactionBlock,
    log: BlockLog,
    logged: LoggedStatement,
    { texts, renews }: { readonly texts: ParsedTexts; readonly renews: boolean },
  ): Steps<Drawn> {
    const ctx = this.#ctx;
    const { source } = logged;
    const statements = texts.get(source.text) ?? (yield* parsedText(ctx, source.text));
    texts.clear();
    texts.set(source.text, statements);
    const parsed = must(statements.find(({ start }) => start === (source.start ?? start)));
    block.txn.beginStatement(source.statement);
    source.statement.isPure = undefined;
    const sink = ctx.recorder.beginReplay(log, logged, renews);
    const response = must(ctx.recorder.response);
    let drawn: Drawn;
    let violation: SqlError | undefined;
    try {
      response.tag = yield* this.#run(source, parsed, sink);
      block.isFresh = false;
    } catch (error) {
      if (!(error instanceof SqlError) || ctx.signal.aborted) throw error;
      // If the statement failed before too, the next logged statement rolls back to a savepoint.
      response.addError(error);
      if (KEY_VIOLATIONS.has(error.sqlState) && logged.response.tag !== undefined)
        violation = error;
    } finally {
      drawn = ctx.recorder.endReplay(log, logged);
      source.statement.isPure &&= parsed.statement.kind === 'query';
    }
    if (log.refusal !== undefined)
      throw new ReplayStopped({ kind: 'refused', reason: log.refusal });
    if (response.isIdenticalTo(logged.response)) return drawn;
    reached('replay: a response differed');
    throw differed(source, violation);
  }

  *#run(
    source: StatementSource,
    parsed: ParsedStatement,
    sink: ResultSink,
  ): Steps<string | undefined> {
    const { text, declaredTypes, parameters, maxRows } = source;
    const mode = { sink, maxRows, isLast: false, isAlone: false };
    if (declaredTypes === undefined) {
      return yield* this.#runJob({ text, parsed, parameters }, mode);
    }
    const prepared: PreparedStatement = { text, parsed, declaredTypes, description: undefined };
    const portal = new Portal('', prepared, parameters);
    try {
      const tag = yield* this.#runJob({ text, parsed, parameters, prepared, portal }, mode);
      yield* this.#checkParameterTypes(source, parsed);
      return tag;
    } finally {
      portal.close();
    }
  }

  *#runJob(job: Job, mode: RunMode): Steps<string | undefined> {
    const { sequences } = this.#ctx;
    let tag: string | undefined;
    try {
      tag = yield* this.#runner.run(job, mode);
    } catch (error) {
      throw yield* sequences.endAfter(error);
    }
    if (sequences.isInUse) yield* sequences.end();
    return tag;
  }

  /** The parameters were decoded for the types that the statement had then, which a schema change can alter. */
  *#checkParameterTypes(source: StatementSource, parsed: ParsedStatement): Steps<void> {
    const { text, declaredTypes = [], parameters } = source;
    if (parameters.values.length === 0) return;
    const { parameterTypes } = yield* this.#runner.describe({
      text,
      parsed,
      declaredTypes,
      description: undefined,
    });
    if (!hasSameContents(parameterTypes, parameters.types)) throw differed(source);
  }
}

function differed({ statement }: StatementSource, violation?: SqlError): ReplayStopped {
  return new ReplayStopped({ kind: 'differed', statement, violation });
}

/** Describes the error that ended a replay. An unexpected error is thrown again. */
function failureOf(error: unknown): ReplayFailure {
  if (error instanceof ReplayStopped) return error.failure;
  if (isStaleSnapshot(error)) return TOO_OFTEN;
  if (!(error instanceof KvError)) throw error;
  return { kind: 'refused', reason: `its replay failed (${error.message})` };
}
