/**
 * Counts the failed runs of a session's work, and makes the next one reserve its reads (TXN-43). That next run is a
 * restart or a retry of a statement, a replay of a block, or the session's next block after a serialization failure.
 */
import type {
  FailedRuns,
  ReservationRight,
  ReservingSession,
} from '../../../base/kv/reservations.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { Execution } from '../../plan/execution.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { Settings } from '../settings/settings.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import type { BlockStatement } from './block-statement.ts';
import { reservationRightOf } from './reservation-right.ts';

/** The memory of a kept read, or of its filter, without their texts. */
const READ_BYTES = 128;

type RerunContext = Parameters<typeof reservationRightOf>[0] & {
  readonly block:
    | {
        readonly txn: SessionTxn;
        readonly isExplicit: boolean;
        readonly isReadOnly: boolean;
        readonly drawOrder: { readonly hasTime: boolean };
        reservesAll: boolean;
      }
    | undefined;
  readonly statement: BlockStatement | undefined;
  readonly shared: Pick<SharedState, 'observer'>;
  readonly settings: Settings;
  readonly keptMemory: SessionMemory;
};

interface FailedBlock {
  readonly failed: FailedRuns;
  /** The number of tries that have failed. */
  readonly count: number;
  /** What is charged to the session's memory. */
  readonly bytes: number;
  /** True if the last one had no BEGIN, like a pipeline that ends with a Sync. */
  readonly isImplicit: boolean;
  /** Set once the next block has begun. A schema change may end without ever reserving. */
  hasSuccessor?: true;
}

export class Reruns implements ReservingSession {
  /**
   * Set if a retry has read the clock before it used a table, as `EXECUTE bill(now())` does. Its wait has outdated that
   * time (TXN-41), so the next retry reserves before its statement begins.
   */
  clockReader: BlockStatement | undefined;
  readonly #ctx: RerunContext;
  /** The failed runs of the client's current message, up to its last retry, and the restarts of one statement since. */
  #runs = 0;
  #restarts = 0;
  /** Set from a failed commit, which ends its transaction, until the retry or the client's error. */
  #refused: FailedRuns | undefined;
  /** Set from a retry until its new transaction reserves. */
  #retried: FailedRuns | undefined;
  /** The session's last failed block, until its next block reserves. */
  #last: FailedBlock | undefined;
  /** The failed tries that precede the open block. */
  #tries = 0;
  /** Whether the last transaction that has failed had no BEGIN. */
  #wasImplicit = false;
  /** Whether the client's current message is one statement that would end an implicit transaction. */
  #isAlone = false;

  constructor(ctx: RerunContext) {
    this.#ctx = ctx;
  }

  get reservationTimeoutMs(): number {
    return this.#ctx.settings.parsed.reservationTimeoutMs;
  }

  get lockTimeoutMs(): number {
    return this.#ctx.settings.parsed.lockTimeoutMs;
  }

  /** Blocks that take turns run one after the other, and then skip the writes that a search for races needs. */
  get takesTurns(): boolean {
    return this.#ctx.shared.observer?.isOn !== true;
  }

  rightOf(tableId: number, reservesAll: boolean): ReservationRight | undefined {
    const mayWait = this.#ctx.statement?.noWaitTableIds?.has(tableId) !== true;
    return mayWait && this.reservationTimeoutMs > 0
      ? reservationRightOf(this.#ctx, tableId, reservesAll)
      : undefined;
  }

  get exposedTo(): Execution['exposedTo'] {
    const { block, clientPrivileges, settings } = this.#ctx;
    const role = block?.reservesAll === true ? clientPrivileges?.oid : undefined;
    return role === undefined
      ? undefined
      : { role, isInDefiner: settings.config.user.oid !== role };
  }

  /**
   * See `BeginOptions.repeats`. A statement that is a whole transaction repeats no block. If it took that block's age,
   * all such statements would win against newer reruns until the session begins another block.
   */
  repeatedId(isExplicit: boolean): string | undefined {
    const last = isExplicit || !this.#isAlone ? this.#last : undefined;
    return (this.#retried ?? last?.failed)?.txnId;
  }

  /** Whether the next statement must call `protect` before it uses a table. */
  get isDue(): boolean {
    return this.#retried !== undefined || (this.#last !== undefined && this.#mayRepeat);
  }

  /** Whether the open transaction or its running statement repeats a failed one. */
  get isRerun(): boolean {
    return this.#runs + this.#restarts + this.#tries > 0 || this.isDue;
  }

  /** Whether a commit has just been refused, so that a retry may follow. */
  get isRefused(): boolean {
    return this.#refused !== undefined;
  }

  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** A statement that is a whole transaction has its own retries. */
  get #mayRepeat(): boolean {
    const { block } = this.#ctx;
    if (block === undefined || block.isReadOnly) return false;
    return block.isExplicit || (this.#last?.isImplicit === true && !this.#isAlone);
  }

  beginMessage(isAlone: boolean): void {
    this.#isAlone = isAlone;
    this.#runs = this.#restarts = 0;
    this.#retried = this.#refused = this.clockReader = undefined;
  }

  /** Called before each statement that may use data, unless it is a whole transaction. */
  noteStatement(): void {
    if (this.#last !== undefined && this.#mayRepeat) this.#last.hasSuccessor = true;
  }

  /** Reserves the reads of the failed runs, before the running statement uses a table. */
  protect(): Promise<unknown> | undefined {
    const retried = this.#retried;
    this.#retried = undefined;
    if (retried !== undefined && this.#ctx.block?.drawOrder.hasTime === true)
      this.clockReader = this.#ctx.statement;
    const last = this.#mayRepeat ? this.#takeLast() : undefined;
    this.#tries = Math.max(this.#tries, last?.count ?? 0);
    const failed = retried ?? last?.failed;
    return failed && this.#reserve(failed, Math.max(this.#runs, this.#tries));
  }

  #takeLast(): FailedBlock | undefined {
    const last = this.#last;
    if (last !== undefined) this.#ctx.keptMemory.giveBack(last.bytes);
    this.#last = undefined;
    return last;
  }

  #reserve(failed: FailedRuns, failures: number): Promise<unknown> | undefined {
    const { block } = this.#ctx;
    if (block === undefined) return undefined;
    block.reservesAll = true;
    return block.txn.reservations.beginRerun(failed, failures);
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
    // TXN-64: the next run waits for its locks, which is all that this one has lacked.
    const runs = block?.txn.hasSkippedWait === true ? undefined : block?.txn.reservations.failed();
    const failed = runs ?? this.#refused;
    this.#refused = undefined;
    if (block !== undefined) this.#wasImplicit = !block.isExplicit;
    return failed;
  }

  /** `restarts` counts those of the statement, including this one. */
  protectRestart(restarts: number): Promise<unknown> | undefined {
    this.#restarts = restarts;
    return this.#protectInPlace(
      this.#runs + restarts,
      this.#ctx.statement?.readsOtherRows !== true,
    );
  }

  /** `replays` counts those of the block, including this one. The first usually follows a failed optimistic lock. */
  protectReplay(replays: number): Promise<unknown> | undefined {
    return this.#protectInPlace(replays, true);
  }

  /**
   * Protects a restart or a replay. Both keep their locks. With `areLocksEnough`, those cover the rows that have
   * conflicted, so a small second run needs no reservations.
   */
  #protectInPlace(failures: number, areLocksEnough: boolean): Promise<unknown> | undefined {
    const { block } = this.#ctx;
    if (block?.isReadOnly !== false) return undefined;
    const { reservations } = block.txn;
    if (failures === 1 && areLocksEnough && !reservations.isLarge) return undefined;
    return this.#reserve(reservations.failed(), failures);
  }

  /** Records that the client gets `40001` or `40P01`. Call this before the transaction is rolled back. */
  noteFailure(): void {
    const runs = this.#takeFailed();
    if (runs === undefined) return;
    const count = 1 + Math.max(this.#tries, this.#takeLast()?.count ?? 0);
    // Many clients do not repeat a block, so a second try reserves nothing ahead.
    const keepsReads = count > 1 && this.#ctx.keptMemory.take(bytesOf(runs));
    this.#last = {
      count,
      failed: keepsReads ? runs : { ...runs, reads: [] },
      bytes: keepsReads ? bytesOf(runs) : 0,
      isImplicit: this.#wasImplicit,
    };
    this.#tries = 0;
  }

  /** Records the end of a transaction for which the node makes no retry. */
  noteEnd(): void {
    if (this.#refused !== undefined) return;
    if (this.#last?.hasSuccessor === true) this.#takeLast();
    this.#tries = 0;
    // A procedure's next transaction may wait in those tables.
    const { statement } = this.#ctx;
    if (statement !== undefined) statement.noWaitTableIds = undefined;
  }
}

function bytesOf({ reads }: FailedRuns): number {
  let bytes = 0;
  for (const { start, end } of reads) bytes += READ_BYTES + start.length + end.length;
  for (const rows of new Set(reads.map((read) => read.rows)))
    if (rows !== undefined) bytes += READ_BYTES + rows.id.length + rows.bytes.length;
  return bytes;
}
