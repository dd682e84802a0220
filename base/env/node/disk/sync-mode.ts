/**
 * Decides whether a disk sync runs in place, blocking the event loop, or in the thread pool. On a fast disk an
 * fdatasync takes about 0.1 ms, which is less than a round trip to a thread, and requests that arrive meanwhile are
 * batched afterward.
 *
 * The thread pool is used in two cases:
 * - The disk is slow, judging by a moving average of in-place syncs. An occasional sync still runs in place, to detect
 *   that the disk is fast again.
 * - The event loop spends too large a share of its time on other work.
 */

/** The event loop's cumulative active and idle time, in milliseconds. */
export interface LoopTimes {
  readonly active: number;
  readonly idle: number;
}

/** Weight of the newest measurement in the moving average. */
const WEIGHT = 1 / 8;
const IN_PLACE_MAX_MS = 1;
/** Each measurement is capped at this value, because a rare stall does not predict the next sync. */
const COUNTED_MAX_MS = 4;
const PROBE_EVERY = 128;
/** Minimum window over which the event loop's utilization is measured. */
const WINDOW_MS = 50;
/** Above this utilization, the event loop is too busy to block on a sync. */
const BUSY_SHARE = 0.6;

export class SyncMode {
  readonly #loopTimes: () => LoopTimes;
  #averageMs = 0;
  #sinceProbe = 0;
  /**
   * The loop times at the start of the current window. `#inPlaceMs` is the part of the window spent in blocking syncs.
   */
  #from: LoopTimes;
  #inPlaceMs = 0;
  #isBusy = false;

  /** `loopTimes` returns cumulative times, like `performance.eventLoopUtilization()`. */
  constructor(loopTimes: () => LoopTimes) {
    this.#loopTimes = loopTimes;
    this.#from = loopTimes();
  }

  /** Returns true if the next sync should run in place. The caller must then pass its duration to `note`. */
  next(): boolean {
    this.#measureLoop();
    if (this.#isBusy) return false;
    if (this.#averageMs <= IN_PLACE_MAX_MS) return true;
    this.#sinceProbe = (this.#sinceProbe + 1) % PROBE_EVERY;
    return this.#sinceProbe === 0;
  }

  note(tookMs: number): void {
    this.#averageMs += (Math.min(tookMs, COUNTED_MAX_MS) - this.#averageMs) * WEIGHT;
    this.#inPlaceMs += tookMs;
  }

  #measureLoop(): void {
    const now = this.#loopTimes();
    const active = now.active - this.#from.active;
    const all = active + now.idle - this.#from.idle;
    if (all < WINDOW_MS) return;
    this.#isBusy = active - this.#inPlaceMs > all * BUSY_SHARE;
    this.#from = now;
    this.#inPlaceMs = 0;
  }
}
