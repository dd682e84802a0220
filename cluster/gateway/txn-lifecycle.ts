/**
 * The states of a transaction at its gateway, and the transitions between them.
 *
 *   open        runs statements
 *   advancing   moves its snapshot, for a restart, a replay or `tryAdvance`
 *   replaying   runs its statements again, and must not commit until their results are compared (TXN-21)
 *   committing  makes attempts, and is open again after a conflict that a replay may repair
 *   committed   has ended, and its commit has succeeded
 *   abandoned   has ended otherwise. An attempt whose outcome is unknown may still commit.
 */
import { InvariantViolation } from '../../base/assert.ts';

export type TxnState =
  | 'open'
  | 'advancing'
  | 'replaying'
  | 'committing'
  | 'committed'
  | 'abandoned';

const NEXT: Record<TxnState, readonly TxnState[]> = {
  open: ['advancing', 'committing', 'abandoned'],
  advancing: ['open', 'replaying', 'abandoned'],
  replaying: ['open', 'advancing', 'abandoned'],
  committing: ['open', 'committed', 'abandoned'],
  committed: [],
  abandoned: [],
};

export class TxnLifecycle {
  #state: TxnState = 'open';
  /** Only `enter` sets this. It is a field because every read and write checks it. */
  isEnded = false;

  get state(): TxnState {
    return this.#state;
  }

  /** Does nothing after the end, because `rollback` may overtake any call. */
  enter(next: TxnState): void {
    if (this.isEnded) return;
    if (!NEXT[this.#state].includes(next))
      throw new InvariantViolation(`a transaction cannot go from ${this.#state} to ${next}`);
    this.#state = next;
    this.isEnded = NEXT[next].length === 0;
  }

  /** Asserts that the footprint is not being validated, so that `call` may change it. */
  assertIdle(call: string): void {
    if (this.#state === 'advancing' || this.#state === 'committing')
      throw new InvariantViolation(`${call} was called while the transaction is ${this.#state}`);
  }
}
