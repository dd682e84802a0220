/**
 * Admission control for the requests on one port. An event-loop iteration starts requests within a time budget, and
 * further requests wait here for a later iteration. Raft's ticks and messages are handled in every iteration, so their
 * delay does not grow with the number of clients.
 *
 * Messages and log writes leave at the end of an iteration, so the budget also sizes their batches. It starts short, so
 * that the first requests of a burst are replicated while the node works on the others. Otherwise all clients would
 * merge into one batch, the node would idle while that batch waits for its peers, and Raft would have nothing to
 * pipeline. The budget doubles while requests keep waiting, because a saturated node needs the savings of large batches.
 *
 * Requests of open transactions go first, because those hold locks and snapshots. Other requests get every ninth turn at
 * least, and each class is served in FIFO order. A request keeps no place once it has started, so the queue cannot
 * cause a deadlock. It has at most one entry for each SQL connection or call of etcd's API.
 *
 * Superusers have such a lane of their own, which gets every other turn. An operator can thus reach an overloaded node.
 *
 * While the heap is full and may not be collected yet, no request starts. Its limit is higher for superusers.
 */
import type { Env } from '../../../base/env/env.ts';
import { isHeapExhausted } from '../../../base/heap-gauge.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { threshold } from '../../../base/thresholds.ts';

const BUDGET_MIN_MS = 0.5;
/** With a longer budget, peers would wait longer for this node's acknowledgments, clock and sequences. */
const BUDGET_MAX_MS = 2;
/** Reading the size of the heap costs too much to do it for every request. */
const HEAP_POLL_MS = 10;
/** This many requests of open transactions may start in a row while another request waits. */
const OVERTAKES_MAX = threshold('request-queue.OVERTAKES_MAX', 8, 1);

type QueueEnv = Pick<Env, 'counters'> & {
  readonly clock: Pick<Env['clock'], 'monotonicMs'>;
  readonly scheduler: Pick<
    Env['scheduler'],
    'after' | 'defer' | 'deferLast' | 'runQueue' | 'isPunctual'
  >;
};

class Lane {
  /** The functions that start the waiting requests, each with its time of arrival. */
  readonly inTransaction = new Map<() => void, number>();
  readonly others = new Map<() => void, number>();
  #overtakes = 0;

  get isEmpty(): boolean {
    return this.inTransaction.size + this.others.size === 0;
  }

  /** Chooses the request that starts next. The caller must remove it. */
  choose(): (() => void) | undefined {
    const { inTransaction, others } = this;
    const mayOvertake = inTransaction.size > 0 && this.#overtakes < OVERTAKES_MAX.value;
    const isOtherNext = others.size > 0 && !mayOvertake;
    this.#overtakes = isOtherNext || others.size === 0 ? 0 : this.#overtakes + 1;
    return (isOtherNext ? others : inTransaction).keys().next().value;
  }

  /** Returns the request's time of arrival, or undefined if it is not in this lane. */
  remove(start: () => void): number | undefined {
    const addedMs = this.inTransaction.get(start) ?? this.others.get(start);
    if (!this.inTransaction.delete(start)) this.others.delete(start);
    return addedMs;
  }
}

export class RequestQueue {
  readonly #env: QueueEnv;
  readonly #ordinary = new Lane();
  readonly #superusers = new Lane();
  #isSuperuserNext = true;
  #hasPassed = false;
  /** The number of waiting requests. */
  #size = 0;
  #budgetMs = BUDGET_MIN_MS;
  /** The monotonic time at which this iteration's budget is spent. Undefined before its first request. */
  #budgetEndMs: number | undefined;
  #isHeapFull = false;
  #heapCheckMs = 0;

  constructor(env: QueueEnv) {
    this.#env = env;
  }

  /** Returns whether a request may start now. If not, the caller must `add` it. */
  admits(): boolean {
    const { runQueue } = this.#env.scheduler;
    if (runQueue !== undefined) runQueue.shortRequests++;
    return (
      this.#env.scheduler.isPunctual === true ||
      (this.#size === 0 && this.#hasBudget() && !this.#isHeapFull)
    );
  }

  /** Call this for a superuser's request that is not admitted. One in each iteration need not wait for its end. */
  mayPass(): boolean {
    const mayPass =
      !this.#hasPassed &&
      this.#superusers.isEmpty &&
      !this.#ordinary.isEmpty &&
      this.#hasRoomForSuperuser();
    this.#hasPassed ||= mayPass;
    return mayPass;
  }

  add(start: () => void, isInTransaction: boolean, isSuperuser = false): void {
    const { clock, counters } = this.#env;
    const lane = isSuperuser ? this.#superusers : this.#ordinary;
    (isInTransaction ? lane.inTransaction : lane.others).set(start, clock.monotonicMs());
    this.#size++;
    counters.sqlRequestsQueued++;
    counters.sqlRequestsQueuedNow++;
  }

  /** Starts a request that belongs to no transaction, now or when its turn comes. */
  run<T>(start: () => MaybePromise<T>): MaybePromise<T> {
    if (this.admits()) return start();
    // The request must start within the queue's loop, so that its time counts against the budget.
    return new Promise((resolve) => this.add(() => resolve((async () => start())()), false));
  }

  /** Removes a request without starting it. Returns false if it was not waiting. */
  remove(start: () => void): boolean {
    const addedMs = this.#superusers.remove(start) ?? this.#ordinary.remove(start);
    if (addedMs === undefined) return false;
    const { clock, counters } = this.#env;
    this.#size--;
    counters.sqlRequestsQueuedNow--;
    counters.sqlQueueMs += clock.monotonicMs() - addedMs;
    return true;
  }

  #hasBudget(): boolean {
    const nowMs = this.#env.clock.monotonicMs();
    if (this.#budgetEndMs === undefined) {
      this.#budgetEndMs = nowMs + this.#budgetMs;
      this.#env.scheduler.deferLast(this.#endIteration);
    }
    if (nowMs >= this.#heapCheckMs) {
      this.#heapCheckMs = nowMs + HEAP_POLL_MS;
      this.#isHeapFull = isHeapExhausted() === undefined;
    }
    return nowMs < this.#budgetEndMs;
  }

  #hasRoomForSuperuser(): boolean {
    return !this.#isHeapFull || isHeapExhausted(true) !== undefined;
  }

  readonly #endIteration = (): void => {
    this.#budgetEndMs = undefined;
    this.#hasPassed = false;
    this.#budgetMs = this.#size > 0 ? Math.min(2 * this.#budgetMs, BUDGET_MAX_MS) : BUDGET_MIN_MS;
    if (this.#size === 0) return;
    if (this.#isHeapFull) this.#env.scheduler.after(HEAP_POLL_MS, this.#startWaiting);
    // A deferred task runs after the next iteration's timers and input, and before its output is sent.
    else this.#env.scheduler.defer(this.#startWaiting);
  };

  readonly #startWaiting = (): void => {
    while (this.#size > 0 && this.#hasBudget()) {
      const start = this.#choose();
      if (start === undefined) return;
      if (this.remove(start)) start();
    }
  };

  #choose(): (() => void) | undefined {
    if (this.#isHeapFull)
      return this.#hasRoomForSuperuser() ? this.#superusers.choose() : undefined;
    this.#isSuperuserNext = !this.#isSuperuserNext;
    return this.#isSuperuserNext
      ? (this.#ordinary.choose() ?? this.#superusers.choose())
      : (this.#superusers.choose() ?? this.#ordinary.choose());
  }
}
