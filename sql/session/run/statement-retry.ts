/**
 * Automatic transaction retries that the client does not notice.
 *
 * A retry unit is an autocommit statement, or a transaction block that either began in the current message or has so
 * far run only statements that read no data, such as BEGIN, SET and SAVEPOINT. A unit that aborts with a serialization
 * conflict runs again from its first statement, provided that none of its results has left the node, and that the
 * session can be rewound (TXN-25). A retry reserves its reads (TXN-43), so it needs no time limit. The limit of 10
 * retries is for the conflicts that reservations do not prevent.
 *
 * An abort by a failover or a delay gets 10 more retries. Each follows a pause, which gives the cluster time to recover.
 */
import { SqlError, isSerializationFailure } from '../../errors/sql-error.ts';
import { recordConflict, type ConflictRecords } from '../stats/record-conflict.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { ResultSink } from '../session-api.ts';
import type { RewindableSession, SessionMark } from '../state/session-mark.ts';
import { canRewindSession, markSession, rewindSession } from '../state/session-mark.ts';
import type { BlockStart } from '../transaction/block-marks.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { OutdatedDraws } from '../conflicts/draw-order.ts';
import { noDraws } from '../conflicts/draws.ts';
import { isFaultAbort } from '../../../base/kv/kv-errors.ts';
import { cancellationOf, untilAborted } from '../../../base/cancellation.ts';
import { sessionWait } from '../../../base/waits.ts';

type RetryContext = RewindableSession &
  Pick<
    SessionContext,
    | 'beginBlock'
    | 'block'
    | 'effects'
    | 'leaveBlock'
    | 'reruns'
    | 'signal'
    | 'statement'
    | 'time'
    | 'turn'
  > & { readonly shared: ConflictRecords };

const RETRIES_MAX = 10;
const FAULT_RETRIES_MAX = 10;
/** The pause grows by this much with each retry. Their sum exceeds the time after which a leader starts recovery. */
const FAULT_PAUSE_MS = 100;

export class RetryUnit {
  /** Index of the unit's first statement in the message. */
  readonly index: number;
  /** True once an attempt has had outdated drawn values. Later attempts are recorded, so that they can be replayed. */
  needsReplay = false;
  readonly #ctx: RetryContext;
  readonly #mark: SessionMark;
  /** The still unused transaction block that the unit continues. Undefined if the unit starts outside a block. */
  readonly #block: TransactionBlock | undefined;
  /** The modes and savepoints that `#block` had when the unit began. A failed attempt does not keep them. */
  readonly #start: BlockStart | undefined;
  #retries = 0;
  #faultRetries = 0;

  constructor(ctx: RetryContext, index: number) {
    this.index = index;
    this.#ctx = ctx;
    this.#mark = markSession(ctx);
    this.#block = ctx.block;
    this.#start = ctx.block?.start();
  }

  canRetry(error: unknown, sink: ResultSink): boolean {
    if (!(error instanceof SqlError) || error.retry !== 'transaction') return false;
    if (sink.hasSentResults()) return false;
    if (this.#ctx.signal.aborted || !canRewindSession(this.#ctx, this.#mark, 'retry')) return false;
    if (this.#retries < RETRIES_MAX) return true;
    return isFaultAbort(error.cause) && this.#faultRetries < FAULT_RETRIES_MAX;
  }

  /** Counts a retry, and returns a promise for the moment at which it may begin. */
  countRetry(error: unknown): Promise<void> {
    const { scheduler } = this.#ctx.shared.env;
    const isFault = error instanceof SqlError && isFaultAbort(error.cause);
    if (!isFault || this.#retries < RETRIES_MAX) {
      this.#retries++;
      return new Promise((resolve) => scheduler.defer(resolve));
    }
    const pauseMs = ++this.#faultRetries * FAULT_PAUSE_MS;
    const { signal } = this.#ctx;
    const paused = new Promise<void>((resolve) => scheduler.after(pauseMs, resolve));
    return sessionWait(cancellationOf(signal), 'retry wait', untilAborted(paused, signal));
  }

  /** Rolls the session back to the start of the unit, so that the unit runs again in a new transaction. */
  restart(error: unknown, sink: ResultSink): void {
    const ctx = this.#ctx;
    if (isSerializationFailure(error)) recordConflict(ctx, 'retries', error);
    this.needsReplay ||= error instanceof SqlError && error.cause instanceof OutdatedDraws;
    ctx.shared.env.counters.txnRetries++;
    sink.discardResults();
    ctx.reruns.noteRetry();
    const failed = ctx.block;
    failed?.rollback();
    // After a deadlock, the turn may be what the other transaction waits for.
    if (!isSerializationFailure(error)) ctx.turn.end();
    rewindSession(ctx, this.#mark);
    const now = ctx.time.renew();
    const [before, start] = [this.#block, this.#start];
    if (before === undefined || start === undefined) {
      failed?.releaseMemory();
      ctx.leaveBlock('retry');
      return;
    }
    before.rollback();
    const { isExplicit, isReadOnly, savepoints } = start;
    const block = ctx.beginBlock(isExplicit, { isReadOnly, asOf: before.asOf, insteadOf: before });
    block.drawOrder.draws = noDraws(now);
    failed?.releaseMemory();
    block.adopt(before, savepoints);
  }
}

/**
 * Returns the retry unit that starts at statement `index`, or undefined if the transaction has already done work that
 * cannot be replayed.
 */
export function unitAt(ctx: RetryContext, index: number): RetryUnit | undefined {
  ctx.effects.allowsRetry = ctx.block === undefined || ctx.block.isFresh;
  return ctx.effects.allowsRetry ? new RetryUnit(ctx, index) : undefined;
}
