/**
 * Admission control for transactions that keep conflicting with each other. When most attempts abort, more concurrency
 * means fewer commits: each transaction overwrites what others have read, and their work is wasted. So a transaction
 * whose session has had a recent conflict must pass this gate before it takes its snapshot. The gate's limit follows
 * the abort rate (contention-policy.ts). This is conflict-driven load control (Moenkeberg and Weikum, VLDB 1992).
 *
 * Invariants: admission is first come, first served. A transaction waits for at most `WAIT_MS`, and counts against the
 * limit for at most `SLOT_MAX_MS`, so a client that is idle in a transaction delays others only briefly. Only
 * throughput depends on the gate. Each node has one gate and finds its limit independently.
 *
 * Taking shared locks on a retried transaction's reads instead would let an idle client block rows that it has only
 * read.
 */
import type { Cancellation } from '../../base/cancellation.ts';
import {
  NO_OUTCOMES,
  admissionLimitOf,
  withOutcome,
} from '../../base/contention/contention-policy.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Env } from '../../base/env/env.ts';

const WAIT_MS = 1000;
const SLOT_MAX_MS = 250;

type GateEnv = Pick<Env, 'clock' | 'scheduler' | 'counters'>;

/**
 * How a transaction ended. `aborted` means a serialization conflict or a deadlock. `abandoned` is any other end without
 * a commit, and does not affect the limit.
 */
export type TxnEnd = 'committed' | 'aborted' | 'abandoned';

/** An admitted transaction's slot in the gate. */
export interface Admission {
  /** Frees the slot and reports the transaction's outcome. Must be called only once. */
  end(outcome: TxnEnd): void;
}

export class ContentionGate {
  readonly #env: GateEnv;
  /** The waiting transactions in arrival order. Calling an entry admits its transaction. */
  readonly #queue: (() => void)[] = [];
  #admitted = 0;
  #outcomes = NO_OUTCOMES;

  constructor(env: GateEnv) {
    this.#env = env;
  }

  get limit(): number {
    return admissionLimitOf(this.#outcomes, this.#env.clock.monotonicMs());
  }

  /**
   * Waits for admission. The transaction is also admitted, above the limit, after `WAIT_MS` or when it is cancelled.
   */
  enter(cancellation: Cancellation): MaybePromise<Admission> {
    const hasRoom = this.#queue.length === 0 && this.#admitted < this.limit;
    if (hasRoom || cancellation.isCancelled) return this.#begin();
    this.#env.counters.txnsHeldBack++;
    return new Promise((resolve) => {
      const letIn = (): void => {
        timer.cancel();
        cancellation.offCancel(waitNoLonger);
        resolve(this.#begin());
      };
      const waitNoLonger = (): void => {
        this.#queue.splice(this.#queue.indexOf(letIn), 1);
        letIn();
      };
      const timer = this.#env.scheduler.after(WAIT_MS, waitNoLonger);
      cancellation.onCancel(waitNoLonger);
      this.#queue.push(letIn);
    });
  }

  #begin(): Admission {
    const { clock, scheduler } = this.#env;
    this.#admitted++;
    let isInside = true;
    const leave = (): void => {
      if (isInside) this.#admitted--;
      isInside = false;
      while (this.#queue.length > 0 && this.#admitted < this.limit) this.#queue.shift()?.();
    };
    const timer = scheduler.after(SLOT_MAX_MS, leave);
    return {
      end: (outcome) => {
        timer.cancel();
        if (outcome !== 'abandoned') {
          this.#outcomes = withOutcome(this.#outcomes, outcome === 'aborted', clock.monotonicMs());
        }
        leave();
      },
    };
  }
}
