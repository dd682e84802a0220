/**
 * Admission control for transactions that keep conflicting with each other. When most attempts abort, more concurrency
 * means fewer commits: each transaction overwrites what others have read, and their work is wasted. So a transaction
 * whose session has had a recent conflict must pass this gate before it takes its snapshot. The gate adapts its
 * concurrency limit to the abort rate. This is conflict-driven load control (Moenkeberg and Weikum, VLDB 1992), with
 * additive increase and multiplicative decrease as in TCP.
 *
 * The limit is adjusted after every `WINDOW` admitted transactions that committed or aborted with a conflict:
 * - If more than 3 in 8 aborted, it drops by a quarter, but not below 1.
 * - If fewer than 1 in 8 aborted and a transaction had to wait, it rises by 1.
 *
 * Invariants: admission is first come, first served. A transaction waits for at most `WAIT_MS`, and counts against the
 * limit for at most `SLOT_MAX_MS`, so a client that is idle in a transaction delays others only briefly. Only throughput
 * depends on the gate. Each node has one gate and finds its limit independently.
 *
 * A gate per table would not work, because a transaction's first statement does not show where it will conflict. Taking
 * shared locks on a retried transaction's reads would let an idle client block rows that it has only read.
 */
import type { Cancellation } from '../../base/cancellation.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Env, Timer } from '../../base/env/env.ts';

const WINDOW = 16;
const ABORTS_HIGH = 6;
const ABORTS_LOW = 2;
const LIMIT_START = 8;
const LIMIT_MAX = 1024;
const WAIT_MS = 1000;
const SLOT_MAX_MS = 250;

type GateEnv = Pick<Env, 'scheduler' | 'counters'>;

export class ContentionGate {
  readonly #env: GateEnv;
  /**
   * The waiting transactions in arrival order. Calling an entry admits its transaction. Empty while the gate is below
   * its limit.
   */
  readonly #queue: (() => void)[] = [];
  #limit = LIMIT_START;
  #admitted = 0;
  /** Statistics of the current window. */
  #ended = 0;
  #aborted = 0;
  #hasWaited = false;

  constructor(env: GateEnv) {
    this.#env = env;
  }

  get limit(): number {
    return this.#limit;
  }

  /**
   * Waits for admission. The transaction is also admitted, above the limit, after `WAIT_MS` or when it is cancelled.
   */
  enter(cancellation: Cancellation): MaybePromise<Admission> {
    if (this.#admitted < this.#limit || cancellation.isCancelled) return this.#begin();
    this.#hasWaited = true;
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
    this.#admitted++;
    let isInside = true;
    const leave = (): void => {
      if (!isInside) return;
      isInside = false;
      this.#admitted--;
      this.#admitWaiters();
    };
    const timer = this.#env.scheduler.after(SLOT_MAX_MS, leave);
    return new Admission(timer, (outcome) => {
      this.#note(outcome);
      leave();
    });
  }

  #admitWaiters(): void {
    while (this.#admitted < this.#limit) {
      const letIn = this.#queue.shift();
      if (letIn === undefined) return;
      letIn();
    }
  }

  #note(outcome: TxnEnd): void {
    if (outcome === 'abandoned') return;
    this.#ended++;
    if (outcome === 'lost') this.#aborted++;
    if (this.#ended < WINDOW) return;
    if (this.#aborted > ABORTS_HIGH) this.#limit = Math.max(1, Math.floor(this.#limit * 0.75));
    else if (this.#aborted < ABORTS_LOW && this.#hasWaited) {
      this.#limit = Math.min(this.#limit + 1, LIMIT_MAX);
    }
    this.#ended = 0;
    this.#aborted = 0;
    this.#hasWaited = false;
  }
}

/**
 * How a transaction ended. `lost` means a serialization conflict or a deadlock. `abandoned` is any other end without a
 * commit, and does not affect the limit.
 */
export type TxnEnd = 'committed' | 'lost' | 'abandoned';

/** An admitted transaction's slot in the contention gate. */
export class Admission {
  readonly #timer: Timer;
  readonly #onEnd: (outcome: TxnEnd) => void;

  constructor(timer: Timer, onEnd: (outcome: TxnEnd) => void) {
    this.#timer = timer;
    this.#onEnd = onEnd;
  }

  /** Frees the slot and reports the transaction's outcome. Must be called only once. */
  end(outcome: TxnEnd): void {
    this.#timer.cancel();
    this.#onEnd(outcome);
  }
}
