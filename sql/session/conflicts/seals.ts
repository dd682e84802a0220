/**
 * Seals the statements of a block, so that its COMMIT cannot fail for a conflict (TXN-63). Many clients report the
 * error of a statement, but overlook that of COMMIT.
 *
 * A statement needs no seal if the client has already sent another one, because that one's seal covers both. So a block
 * that is sent together with its COMMIT has none. Nor has a block that asks for SERIALIZABLE.
 */
import { must } from '../../../base/assert.ts';
import {
  KvError,
  ReadConflict,
  isSnapshotMoved,
  isStaleSnapshot,
} from '../../../base/kv/kv-errors.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { Job } from '../run/job.ts';
import type { Portal } from '../run/portal.ts';
import { type RestartPoint, restartOrThrow, restartPoint } from '../run/statement-restart.ts';
import type { ResultSink, UpcomingStatement } from '../session-api.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { SessionState } from '../state/session-state.ts';
import type { StatementTraits } from '../statements/statement-traits.ts';
import type { BlockMark } from '../transaction/block-marks.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { BlockReplayer } from './block-replayer.ts';
import type { BlockStatement } from './block-statement.ts';
import { horizonOf, ownsDraws } from './newer-rows.ts';
import { INTERRUPTED } from './statement-recorder.ts';
import { writeReaderMarkers } from './view-readers.ts';

const COMMIT = /^\s*(?:commit|end)\b/i;
/** A COMMIT that is further away is not noticed. The updates before it are then deferred only if they cannot fail. */
const PEEKED_MAX = 8;

export function isSealing({ block, settings }: SessionWith<'block' | 'settings'>): boolean {
  if (block?.isExplicit !== true || isBroken('TXN-63')) return false;
  // A later change of the session's default is for its later blocks.
  if (block.isFresh || block.usesSeals === undefined)
    block.usesSeals = settings.config.chosenIsolation !== 'serializable';
  return block.usesSeals;
}

export function commitAddsWrites(
  { notifications }: SessionWith<'notifications'>,
  { name, catalog }: TransactionBlock,
): boolean {
  return notifications.hasNotify || name !== undefined || catalog.hasChanged;
}

/** What follows a statement in the client's input. */
export type Successor = 'nothing' | 'a statement' | 'COMMIT';

/** For the statements of a Query message, from the one at `from` on. */
export function successorInMessage(jobs: readonly Job[], from: number): Successor {
  if (from >= jobs.length) return 'nothing';
  return jobs.at(-1)?.parsed.statement.kind === 'commit' ? 'COMMIT' : 'a statement';
}

/** For the executions in a connection's input. An empty query is none, because it runs no statement. */
export function successorInInput(
  { prepared }: SessionWith<'prepared'>,
  upcoming: Iterable<UpcomingStatement>,
): Successor {
  let successor: Successor = 'nothing';
  let count = 0;
  for (const { statement, unnamed } of upcoming) {
    const text = unnamed?.text ?? prepared.get(statement)?.text ?? '';
    if (COMMIT.test(text)) return 'COMMIT';
    if (/^[\s(]*[a-z]/i.test(text)) successor = 'a statement';
    if (++count === PEEKED_MAX) break;
  }
  return successor;
}

/** Seals one statement, and restarts it if the rows that it has read have changed. */
export class StatementSeal {
  readonly #ctx: SessionState;
  readonly #statement: BlockStatement;
  readonly #mayRestart: boolean;
  readonly #renews: boolean;
  #point: RestartPoint | undefined;
  #mark: BlockMark | undefined;
  #isUnsent = false;

  constructor(
    ctx: SessionState,
    statement: BlockStatement,
    traits: StatementTraits,
    isQuery: boolean,
    portal: Portal | undefined,
  ) {
    const isResumed = portal?.rows !== undefined || portal?.isDone === true;
    this.#ctx = ctx;
    this.#statement = statement;
    // A query seldom makes the block's first write. If it does, a replay is the only remedy.
    const mayWrite = isQuery
      ? ctx.block?.txn.hasWrites === true
      : traits.dataStatement !== undefined;
    this.#mayRestart = mayWrite && !isResumed && traits.inRoutine !== 'copy';
    this.#renews = this.#mayRestart && ownsDraws(ctx);
  }

  /** Call this before each run of the statement. */
  beginRun(): void {
    const { block, settings } = this.#ctx;
    if (!this.#mayRestart || block === undefined) return;
    this.#point = restartPoint(this.#ctx, this.#point);
    this.#mark = block.mark(settings);
  }

  /** Call this after a replay, which has replaced the transaction's state. */
  forgetRun(): void {
    this.#point = undefined;
  }

  /** Returns whether the statement's results can be taken back. `isFirst` is true if its message has no other results. */
  canUndo(sink: ResultSink, isFirst: boolean): boolean {
    const { response } = this.#ctx.recorder;
    this.#isUnsent = isFirst && !sink.hasSentResults() && response?.hasParameter !== true;
    return this.#isUnsent || response?.isEmpty === true;
  }

  /** Seals a statement that can be undone. Returns false if it has been undone, and must run again. */
  *seal(block: TransactionBlock, sink: ResultSink, portal: Portal | undefined): Steps<boolean> {
    const willWrite = commitAddsWrites(this.#ctx, block);
    if (block.txn.hasWrites || willWrite) yield* this.#prepare(block);
    try {
      const sealing = block.txn.seal(willWrite);
      if (isPromise(sealing)) yield* wait(sealing);
    } catch (error) {
      yield* this.#restartOrThrow(block, error, sink);
      portal?.restart();
      return false;
    }
    block.isSealed = true;
    return true;
  }

  /** Seals a statement whose results stand. It must be in the block's log, so that a replay compares them too. */
  *sealLogged(block: TransactionBlock, replayer: BlockReplayer): Steps<void> {
    while (!block.isSealed) {
      try {
        const willWrite = commitAddsWrites(this.#ctx, block);
        if (block.txn.hasWrites || willWrite) yield* this.#prepare(block);
        yield* wait(block.txn.seal(willWrite));
        block.isSealed = true;
      } catch (error) {
        const conflict = conflictOf(error);
        if (!replayer.accepts(conflict, undefined)) {
          block.log?.refuse(INTERRUPTED);
          throw conflict;
        }
        yield* replayer.replay(conflict, 'statement');
      }
    }
  }

  /** Does the work that could otherwise meet a conflict during the commit. */
  *#prepare(block: TransactionBlock): Steps<void> {
    const { txn, drawOrder } = block;
    const { portals } = this.#ctx;
    if (portals.hasUnreadHeld) {
      // A restart would forget these reads, although the cursors keep their rows.
      this.#point = undefined;
      yield* portals.finishHeld();
    }
    const releasing = txn.releaseSpareLocks();
    if (isPromise(releasing)) yield* wait(releasing);
    if (block.readViewIds !== undefined) yield* writeReaderMarkers(block, block.readViewIds);
    if (drawOrder.mayBeOutdated(txn)) yield* drawOrder.check(block);
  }

  *#restartOrThrow(block: TransactionBlock, error: unknown, sink: ResultSink): Steps<void> {
    const ctx = this.#ctx;
    const point = this.#point;
    const { response } = ctx.recorder;
    const conflict = conflictOf(error);
    if (point === undefined || !(error instanceof KvError)) throw conflict;
    if (!isSnapshotMoved(error)) {
      // A replay discards the results itself.
      if (isStaleSnapshot(error)) throw conflict;
      // Otherwise ROLLBACK TO would have to seal the reads for which this statement has waited in vain.
      if (this.#isUnsent) sink.discardResults();
      block.txn.forgetReads(point.mark);
      throw conflict;
    }
    if (!this.#renews) this.#statement.horizon ??= horizonOf(block.txn);
    try {
      yield* wait(restartOrThrow(ctx, point, error, true));
    } catch (failure) {
      throw failure === error ? conflict : failure;
    }
    block.rollbackSessionState(must(this.#mark), ctx.settings);
    if (this.#renews) {
      block.drawOrder.forgetValues(ctx.time, block.txn);
      block.drawOrder.forgetId();
    }
    ctx.recorder.stop();
    if (response?.isEmpty !== true) sink.discardResults();
  }
}

function conflictOf(error: unknown): unknown {
  return isSnapshotMoved(error) && error.cause instanceof ReadConflict ? error.cause : error;
}
