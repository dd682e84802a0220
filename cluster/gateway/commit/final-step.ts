/**
 * The *final step* of a transaction (`SessionTxn.runFinalStep`): the work just before its commit that takes locks which
 * unrelated transactions need, such as the append to the notification queue.
 *
 * TXN-53: the commit never waits for another transaction with these locks. It undoes the step, waits, and runs the step
 * again. Nothing else changes the footprint between the step and an attempt, so a rollback to one mark undoes just the
 * step. What the wait has locked, read or written precedes the next mark, and stays.
 */
import { assert } from '../../../base/assert.ts';
import { isStaleSnapshot } from '../../../base/kv/kv-errors.ts';
import type { KvMark } from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Span } from '../../../base/span.ts';
import type { Footprint } from '../footprint.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import type { TxnLifecycle } from '../txn-lifecycle.ts';
import { EmptySpan } from './empty-span.ts';

type Step = () => MaybePromise<void>;

interface Txn {
  readonly footprint: Footprint;
  readonly snapshot: Pick<TxnSnapshot, 'release'>;
  checkActive(): void;
}

export class FinalStep {
  readonly #txn: Txn;
  readonly #lifecycle: TxnLifecycle;
  /** The step whose effects are in the footprint, and the position before them. */
  #applied: { readonly step: Step; readonly mark: KvMark } | undefined;
  #emptySpan: EmptySpan | undefined;

  constructor(txn: Txn, lifecycle: TxnLifecycle) {
    this.#lifecycle = lifecycle;
    this.#txn = txn;
  }

  async run(step: Step): Promise<void> {
    const { footprint } = this.#txn;
    assert(this.#applied === undefined, 'a transaction has two final steps');
    // The step locks the newest versions of its keys, which an old snapshot must not turn into a conflict (TXN-63).
    this.#txn.snapshot.release();
    // No statement can be restarted. After a mark, a change to an earlier read is reported as a conflict.
    footprint.mark();
    // The step's first lock would flush them, and undoing the step must not release their row locks.
    await footprint.deferred.flush('any');
    this.#applied = { step, mark: footprint.mark() };
    try {
      await step();
    } catch (error) {
      if (isStaleSnapshot(error)) this.undo();
      throw error;
    }
  }

  /** Runs the step only if the span, which the reads since `readCount` have found empty, may not be empty any more. */
  runUnlessEmpty(span: Span, readCount: number, step: Step): void {
    const { footprint } = this.#txn;
    this.#emptySpan = new EmptySpan(footprint, { span, readCount }, () => this.run(step));
    footprint.assumptions.push(this.#emptySpan);
  }

  /** Call this while the transaction is committing, once the prepare records of its last attempt are gone. */
  async suspendDuring(wait: () => Promise<unknown>): Promise<void> {
    const { footprint } = this.#txn;
    const step = isBroken('TXN-53') ? undefined : this.#applied?.step;
    if (step !== undefined) {
      this.undo();
      await footprint.grants.whenUnlocked();
      this.#txn.checkActive();
    }
    await wait();
    if (step === undefined) return;
    // The step may move the snapshot, as it could before the commit.
    this.#lifecycle.enter('open');
    try {
      await this.run(step);
    } finally {
      this.#lifecycle.enter('committing');
    }
  }

  undo(): void {
    const { footprint } = this.#txn;
    const mark = this.#applied?.mark;
    this.#applied = undefined;
    this.#emptySpan?.rollbackTo();
    if (mark === undefined || this.#lifecycle.isEnded) return;
    footprint.reads.dropSince(mark.readCount);
    footprint.rollbackTo(mark, 'savepoint');
    footprint.mark();
  }
}
