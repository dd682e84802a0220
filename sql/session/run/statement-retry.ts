/**
 * Automatic transaction retries that the client does not notice.
 *
 * A retry unit is an autocommit statement, or a transaction block that either began in the current message or has so
 * far run only statements that read no data, such as BEGIN, SET and SAVEPOINT. A unit that aborts with a serialization
 * conflict runs again from its first statement, provided that none of its results has left the node. It is retried at
 * most 10 times, and for at most 5 seconds.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { isSerializationFailure } from '../conflicts/conflict-site.ts';
import { recordConflict } from '../stats/record-conflict.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { ResultSink } from '../session-api.ts';
import type { SettingsMark } from '../settings/settings.ts';
import type { BlockStart } from '../transaction/block-marks.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { ConflictRecords } from '../stats/record-conflict.ts';

type RetryContext = Pick<
  SessionContext,
  'beginBlock' | 'block' | 'contention' | 'leaveBlock' | 'settings' | 'signal' | 'statement'
> & { readonly shared: ConflictRecords };

const RETRIES_MAX = 10;
const RETRY_MS = 5000;

export class RetryUnit {
  /** Index of the unit's first statement in the message. */
  readonly index: number;
  readonly #ctx: RetryContext;
  readonly #settings: SettingsMark;
  /** The still unused transaction block that the unit continues. Undefined if the unit starts outside a block. */
  readonly #block: TransactionBlock | undefined;
  /** The savepoints that `#block` had when the unit began. A failed attempt does not keep them. */
  readonly #savepoints: BlockStart['savepoints'] | undefined;
  readonly #startMs: number;
  #retries = 0;
  /**
   * True once the unit has done something that cannot be repeated, such as consuming COPY data or preparing a
   * statement.
   */
  isPinned = false;

  constructor(ctx: RetryContext, index: number) {
    this.index = index;
    this.#ctx = ctx;
    this.#settings = ctx.settings.mark();
    this.#block = ctx.block;
    if (ctx.block?.hasSavepoints === true)
      this.#savepoints = ctx.block.start(ctx.settings).savepoints;
    this.#startMs = ctx.shared.env.clock.monotonicMs();
  }

  canRetry(error: unknown, sink: ResultSink): boolean {
    if (!(error instanceof SqlError) || error.retry !== 'transaction') return false;
    if (this.isPinned || this.#retries >= RETRIES_MAX || sink.hasSentResults()) return false;
    if (this.#ctx.signal.aborted) return false;
    return this.#ctx.shared.env.clock.monotonicMs() - this.#startMs < RETRY_MS;
  }

  /** Rolls the session back to the start of the unit, so that the unit runs again in a new transaction. */
  restart(error: unknown, sink: ResultSink): void {
    const ctx = this.#ctx;
    if (isSerializationFailure(error)) recordConflict(ctx, 'retries', error);
    this.#retries++;
    ctx.shared.env.counters.txnRetries++;
    sink.discardResults();
    const failed = ctx.block;
    failed?.rollback();
    ctx.settings.rollbackTo(this.#settings);
    ctx.contention.noteConflict();
    const before = this.#block;
    if (before === undefined) {
      failed?.releaseMemory();
      ctx.leaveBlock('retry');
      return;
    }
    before.rollback();
    const block = ctx.beginBlock(before.isExplicit, before);
    failed?.releaseMemory();
    block.adopt(before, this.#savepoints ?? []);
  }
}

/**
 * Returns the retry unit that starts at statement `index`, or undefined if the transaction has already done work that
 * cannot be replayed.
 */
export function unitAt(ctx: RetryContext, index: number): RetryUnit | undefined {
  return ctx.block === undefined || ctx.block.isFresh ? new RetryUnit(ctx, index) : undefined;
}
