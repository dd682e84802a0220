/**
 * Counts the failed runs of a session's work, and has the next one protected (TXN-43). That next run is a restart or a
 * retry of a statement, a replay of a block, or the block that the client begins after a serialization failure.
 */
import type { FailedRuns, RerunSession } from '../../../base/kv/reruns.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { Settings } from '../settings/settings.ts';
import type { BlockStatement } from './block-statement.ts';
import { reservationRightOf } from './reservation-right.ts';

type RerunContext = Parameters<typeof reservationRightOf>[0] & {
  readonly block:
    | { readonly txn: SessionTxn; readonly isExplicit: boolean; readonly isReadOnly: boolean }
    | undefined;
  readonly statement: BlockStatement | undefined;
  readonly settings: Settings;
};

interface Failures {
  readonly count: number;
  readonly failed: FailedRuns;
  /** True if the last one had no BEGIN, like a pipeline that ends with a Sync. */
  readonly isImplicit: boolean;
}

export class Reruns implements RerunSession {
  readonly #ctx: RerunContext;
  /** The failed runs of the client's current message, up to its last retry, and the restarts of one statement since. */
  #runs = 0;
  #restarts = 0;
  /** Set from a failed commit, which ends its transaction, until the retry or the client's error. */
  #refused: FailedRuns | undefined;
  /** Set from a retry until its new transaction is protected. */
  #retried: FailedRuns | undefined;
  /** The blocks that have failed in a row, and whether the open one repeats them. */
  #blocks: (Failures & { isRepeated?: true }) | undefined;
  /** Whether the last transaction that has failed had no BEGIN. */
  #wasImplicit = false;
  /** Whether the client's current message is one statement that would end an implicit transaction. */
  #isAlone = false;
  /** The tables of the failed reads that the open transaction has reserved. */
  #reservedIds: ReadonlySet<number | undefined> | undefined;

  constructor(ctx: RerunContext) {
    this.#ctx = ctx;
  }

  get reservationTimeoutMs(): number {
    return this.#ctx.settings.config.reservationTimeoutMs;
  }

  get lockTimeoutMs(): number {
    return this.#ctx.settings.config.lockTimeoutMs;
  }

  rightOf(tableId: number): ReturnType<RerunSession['rightOf']> {
    const { statement } = this.#ctx;
    // The sources of a copy are among the failed reads only if its commit had to validate them (TXN-48).
    if (statement?.isCopy === true && this.#reservedIds?.has(tableId) !== true) return undefined;
    const mayWait = statement?.noWaitTableIds?.has(tableId) !== true;
    return mayWait && this.reservationTimeoutMs > 0
      ? reservationRightOf(this.#ctx, tableId)
      : undefined;
  }

  /** Whether the next transaction follows a failed one. It then defers no update, so that it sees the actual rows. */
  get isAfterFailure(): boolean {
    return this.#retried !== undefined || this.#blocks !== undefined;
  }

  /** Whether the next statement must call `protect` before it uses a table. */
  get isDue(): boolean {
    if (this.#retried !== undefined) return true;
    if (this.#blocks === undefined || this.#blocks.isRepeated === true) return false;
    return this.#mayRepeat;
  }

  /** A statement that is a whole transaction has its own retries. */
  get #mayRepeat(): boolean {
    const { block } = this.#ctx;
    if (block === undefined || block.isReadOnly) return false;
    return block.isExplicit || (this.#blocks?.isImplicit === true && !this.#isAlone);
  }

  beginMessage(isAlone: boolean): void {
    this.#isAlone = isAlone;
    this.#runs = this.#restarts = 0;
    this.#retried = this.#refused = undefined;
  }

  /** Protects a new transaction, whose first statement uses these tables. */
  protect(tableIds: readonly number[]): Promise<void> | undefined {
    const retried = this.#retried;
    const blocks = this.#mayRepeat ? this.#blocks : undefined;
    this.#retried = undefined;
    if (blocks !== undefined) blocks.isRepeated = true;
    if (retried !== undefined)
      return this.#reserve(retried, Math.max(this.#runs, blocks?.count ?? 0));
    if (blocks === undefined) return undefined;
    const { count, failed } = blocks;
    // The client may have gone on to other work, which should not wait for the failed block's rows.
    const usedIds = new Set([...failed.writtenIds, ...tablesRead(failed)]);
    const isSame = tableIds.length === 0 || tableIds.some((id) => usedIds.has(id));
    return this.#reserve(isSame ? failed : { ...failed, reads: [] }, count);
  }

  #reserve(failed: FailedRuns, failures: number): Promise<void> | undefined {
    this.#reservedIds = tablesRead(failed);
    return this.#ctx.block?.txn.reruns?.protect(failed, failures > 1 ? 'third' : 'second', this);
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

  /** Records that the client gets `40001` or `40P01`. Call this before the transaction is rolled back. */
  noteFailure(): void {
    const failed = this.#takeFailed();
    if (failed === undefined) return;
    const count = (this.#blocks?.count ?? 0) + 1;
    // Many clients do not repeat a block, so a second try reserves nothing ahead.
    const reads = count > 1 ? failed.reads : [];
    this.#blocks = { count, failed: { ...failed, reads }, isImplicit: this.#wasImplicit };
  }

  /** Records the end of a transaction for which the node makes no retry. */
  noteEnd(): void {
    this.#reservedIds = undefined;
    if (this.#blocks?.isRepeated === true && this.#refused === undefined) this.#blocks = undefined;
  }
}

function tablesRead({ reads }: FailedRuns): Set<number | undefined> {
  return new Set(reads.map(({ start }) => tableIdOf(start)));
}
