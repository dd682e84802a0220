/**
 * Counts the failed runs of a session's work, and has the next one protected (TXN-43). That next run is a restart or a
 * retry of a statement, a replay of a block, or a block that the client repeats after a serialization failure. That is
 * the session's next block, or one with the same statements on any connection (repetitions.ts).
 */
import type { FailedRuns, RerunSession } from '../../../base/kv/reruns.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { Execution } from '../../plan/execution.ts';
import type { BoundParameters } from '../run/bound-parameters.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import { type Failures, bytesOf, withoutReads } from './failed-blocks.ts';
import { type RepeatingSession, Repetitions } from './repetitions.ts';
import type { BlockStatement } from './block-statement.ts';
import { reservationRightOf } from './reservation-right.ts';

type RerunContext = Parameters<typeof reservationRightOf>[0] &
  RepeatingSession & {
    readonly block:
      | {
          readonly txn: SessionTxn;
          readonly isExplicit: boolean;
          readonly isReadOnly: boolean;
          readonly isFresh: boolean;
          readonly drawOrder: { readonly hasTime: boolean };
        }
      | undefined;
    readonly statement: BlockStatement | undefined;
    readonly keptMemory: SessionMemory;
  };

interface OwnFailures extends Failures {
  readonly beginning: number | undefined;
  /** What is charged to the session's memory. */
  readonly bytes: number;
  /** True if the last one had no BEGIN, like a pipeline that ends with a Sync. */
  readonly isImplicit: boolean;
  /** Set once the next block has begun. A schema change may end without ever being protected. */
  hasSuccessor?: true;
}

export class Reruns implements RerunSession {
  /**
   * Set if a retry has read the clock before it used a table, as `EXECUTE bill(now())` does. Its wait has outdated that
   * time (TXN-41), so the next retry is protected before its statement begins.
   */
  clockReader: BlockStatement | undefined;
  /** The release of a refused commit's locks. A retry does not wait for it, but an error for the client must. */
  unlocking: ReturnType<SessionTxn['whenUnlocked']> = undefined;
  hasUsedTime = false;
  readonly #ctx: RerunContext;
  /** The failed runs of the client's current message, up to its last retry, and the restarts of one statement since. */
  #runs = 0;
  #restarts = 0;
  /** Set from a failed commit, which ends its transaction, until the retry or the client's error. */
  #refused: FailedRuns | undefined;
  /** Set from a retry until its new transaction is protected. */
  #retried: FailedRuns | undefined;
  readonly #repetitions: Repetitions;
  /** The session's last failed block, until its next block is protected. */
  #last: OwnFailures | undefined;
  /** The failed block that the open one was recognized to repeat, until it is protected. */
  #recognized: Failures | undefined;
  /** The failed tries that precede the open block. */
  #tries = 0;
  /** Those of the session's last block, if the open one began differently. */
  #possibleTries = 0;
  /** Whether the last transaction that has failed had no BEGIN. */
  #wasImplicit = false;
  /** Whether the client's current message is one statement that would end an implicit transaction. */
  #isAlone = false;
  /** Whether the open transaction is protected as a rerun or a copy. */
  #isProtected = false;

  constructor(ctx: RerunContext) {
    this.#ctx = ctx;
    this.#repetitions = new Repetitions(ctx);
  }

  get reservationTimeoutMs(): number {
    return this.#ctx.settings.config.reservationTimeoutMs;
  }

  get lockTimeoutMs(): number {
    return this.#ctx.settings.config.lockTimeoutMs;
  }

  rightOf(tableId: number): ReturnType<RerunSession['rightOf']> {
    const { statement } = this.#ctx;
    const mayWait = statement?.noWaitTableIds?.has(tableId) !== true;
    return mayWait && this.reservationTimeoutMs > 0
      ? reservationRightOf(this.#ctx, tableId, true)
      : undefined;
  }

  get exposedTo(): Execution['exposedTo'] {
    const role = this.#isProtected ? this.#ctx.clientPrivileges?.oid : undefined;
    if (role === undefined) return undefined;
    return { role, isInDefiner: this.#ctx.settings.config.user.oid !== role };
  }

  /** Whether the next transaction follows a failed one. It then defers no update, so that it sees the actual rows. */
  get isAfterFailure(): boolean {
    return (
      this.#retried !== undefined ||
      this.#last !== undefined ||
      this.#tries + this.#possibleTries > 0
    );
  }

  /** Whether the next statement must call `protect` before it uses a table. */
  get isDue(): boolean {
    if (this.#retried !== undefined || this.#recognized !== undefined) return true;
    return this.#last !== undefined && this.#mayRepeat;
  }

  /** Whether the open transaction or its running statement repeats a failed one. */
  get isRerun(): boolean {
    if (this.#runs + this.#restarts + this.#tries > 0 || this.#recognized !== undefined)
      return true;
    return this.isDue && this.#last?.beginning === this.#repetitions.beginning;
  }

  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** A presumed check is not reserved, so only a first run or a small second one may risk it. */
  get mayPresume(): boolean {
    return !this.isDue || (this.#runs === 1 && this.#retried?.isLarge === false);
  }

  /** A statement that is a whole transaction has its own retries. */
  get #mayRepeat(): boolean {
    const { block } = this.#ctx;
    if (block === undefined || block.isReadOnly) return false;
    return block.isExplicit || (this.#last?.isImplicit === true && !this.#isAlone);
  }

  beginMessage(isAlone: boolean): void {
    // A statement such as SHOW ends without a transaction.
    if (this.#ctx.block === undefined) this.#recognized = undefined;
    this.#isAlone = isAlone;
    this.#runs = this.#restarts = 0;
    this.#retried = this.#refused = this.clockReader = undefined;
  }

  /** Called before each statement that may use data, unless it is a whole transaction. */
  noteStatement(statement: BlockStatement, parameters: BoundParameters): void {
    const { block } = this.#ctx;
    if (block?.isReadOnly === true) return;
    if (this.#last !== undefined && this.#mayRepeat) this.#last.hasSuccessor = true;
    const found = this.#repetitions.recognize(statement, parameters, block?.isFresh !== false);
    if (found !== undefined && found.count > this.#tries && this.#tries < 2)
      this.#recognized = found;
  }

  /** Protects the transaction before the running statement uses a table. */
  protect(): Promise<void> | undefined {
    const [retried, recognized] = [this.#retried, this.#recognized];
    this.#retried = this.#recognized = undefined;
    if (retried !== undefined && this.#ctx.block?.drawOrder.hasTime === true)
      this.clockReader = this.#ctx.statement;
    const own = this.#mayRepeat ? this.#takeLast() : undefined;
    const repeated = (recognized?.count ?? 0) > (own?.count ?? 0) ? recognized : own;
    this.#tries = Math.max(this.#tries, repeated?.count ?? 0);
    if (retried !== undefined) return this.#reserve(retried, Math.max(this.#runs, this.#tries));
    if (repeated === undefined) return undefined;
    const { isAfterOpening } = this.#repetitions;
    const soFar = isAfterOpening ? this.#ctx.block?.txn.reruns?.failed() : undefined;
    const reads = repeated.failed.reads.concat(soFar?.reads ?? []);
    return this.#reserve({ ...repeated.failed, reads }, this.#tries);
  }

  /** The client may have gone on to other work, which should not wait for the failed block's rows. */
  #takeLast(): Failures | undefined {
    const last = this.#last;
    this.#forgetLast();
    if (last === undefined || last.beginning === this.#repetitions.beginning) return last;
    // It may be a repetition after all, so its protection is only one try behind.
    this.#possibleTries = last.count;
    const count = last.count - 1;
    if (count === 0) return undefined;
    // Other work may write what the failed block only read. As a third run, it must queue with the real repetition.
    const { readIds = [], writtenIds } = last.failed;
    const queuedIds = count > 1 ? writtenIds.concat(readIds) : [];
    return {
      count,
      failed: { ...withoutReads(last.failed), writtenIds: queuedIds, isLarge: false },
    };
  }

  #forgetLast(): void {
    if (this.#last !== undefined) this.#ctx.keptMemory.giveBack(this.#last.bytes);
    this.#last = undefined;
  }

  #reserve(failed: FailedRuns, failures: number): Promise<void> | undefined {
    this.#isProtected = true;
    return this.#ctx.block?.txn.reruns?.protect(failed, failures > 1 ? 'third' : 'second', this);
  }

  /** See `TxnReruns.protectCopy`. */
  protectCopy(): Promise<unknown> | undefined {
    this.#isProtected = true;
    return this.#ctx.block?.txn.reruns?.protectCopy(this);
  }

  /** Call this before the failed transaction is rolled back. */
  noteRetry(): void {
    this.#runs += this.#restarts + 1;
    this.#restarts = 0;
    this.#retried = this.#takeFailed() ?? this.#retried;
  }

  noteRefusedCommit(): void {
    this.#refused = this.#takeFailed();
  }

  #takeFailed(): FailedRuns | undefined {
    const { block } = this.#ctx;
    const failed = block?.txn.reruns?.failed() ?? this.#refused;
    this.#refused = undefined;
    if (block !== undefined) this.#wasImplicit = !block.isExplicit;
    this.hasUsedTime = block?.drawOrder.hasTime ?? this.hasUsedTime;
    return failed;
  }

  /** `restarts` counts those of the statement, including this one. */
  protectRestart(restarts: number): Promise<void> | undefined {
    this.#restarts = restarts;
    return this.#protectInPlace(
      this.#runs + restarts,
      this.#ctx.statement?.readsOtherRows !== true,
    );
  }

  /** `replays` counts those of the block, including this one. The first usually follows a failed optimistic lock. */
  protectReplay(replays: number): Promise<void> | undefined {
    return this.#protectInPlace(replays, true);
  }

  /**
   * Protects a restart or a replay. Both keep their locks. With `areLocksEnough`, those cover the rows that have
   * conflicted, so a small second run saves the round trips.
   */
  #protectInPlace(failures: number, areLocksEnough: boolean): Promise<void> | undefined {
    const { block } = this.#ctx;
    const reruns = block?.isReadOnly === false ? block.txn.reruns : undefined;
    if (reruns === undefined || (failures === 1 && areLocksEnough && !reruns.isLarge))
      return undefined;
    return this.#reserve(reruns.failed(), failures);
  }

  /**
   * Records that the client gets `40001` or `40P01`. Call this before the transaction is rolled back. The client must not
   * see the error before the promise resolves, or its repetition could reach a node that does not expect it.
   */
  noteFailure(cause: unknown): Promise<unknown> | undefined {
    const runs = this.#takeFailed();
    if (runs === undefined) return undefined;
    const { keptMemory, statement } = this.#ctx;
    const tries = Math.max(this.#tries, this.#possibleTries);
    const count = 1 + Math.max(tries, this.#last?.count ?? 0, this.#recognized?.count ?? 0);
    this.#forgetLast();
    const all = { ...runs, readIds: [...tablesRead(runs)].filter((id) => id !== undefined) };
    // Many clients do not repeat a block, so a second try reserves nothing ahead.
    const keepsReads = count > 1 && keptMemory.take(bytesOf(all));
    this.#last = {
      count,
      failed: keepsReads ? all : withoutReads(all),
      bytes: keepsReads ? bytesOf(all) : 0,
      beginning: this.#repetitions.beginning,
      isImplicit: this.#wasImplicit,
    };
    const announcing = this.#repetitions.announce(this.#last, cause, statement);
    this.#endTry();
    return announcing;
  }

  /** Records the end of a transaction for which the node makes no retry. */
  noteEnd(): void {
    this.#isProtected = false;
    if (this.#refused === undefined) this.#endTry();
  }

  #endTry(): void {
    if (this.#last?.hasSuccessor === true) this.#forgetLast();
    this.#tries = this.#possibleTries = 0;
    this.#recognized = undefined;
    this.#repetitions.endBlock();
  }
}

function tablesRead({ reads }: FailedRuns): Set<number | undefined> {
  return new Set(reads.map(({ start }) => tableIdOf(start)));
}
