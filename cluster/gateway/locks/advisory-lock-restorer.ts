/**
 * Keeps this node's advisory locks in the leader's lock table (ADVISORY-3), which is the only source of the deadlock
 * graph. A leader loses all entries of a node together: when it fails, or cannot reach the node for a while. So the node
 * restores one of its entries every second, and all of them if that one was missing.
 */
import type { Scheduler } from '../../../base/env/env.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { threshold } from '../../../base/thresholds.ts';

const CHECK_MS = 1000;
const PARALLEL_MAX = threshold('advisory-lock-restorer.PARALLEL_MAX', 64, 1);

export interface HeldLock {
  /** Returns whether the entry had been lost, or undefined if the leader has not answered. */
  restoreEntry(): Promise<boolean | undefined>;
}

export class AdvisoryLockRestorer {
  readonly #scheduler: Scheduler;
  /** The locks in the order of their next check. Each is due after the period that it maps to. */
  readonly #locks = new Map<HeldLock, number>();
  /** Counts the periods between checks. */
  #period = 0;
  #isCheckScheduled = false;
  #isRestoringAll = false;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  add(lock: HeldLock): void {
    this.#locks.getOrInsert(lock, this.#period);
    this.#scheduleCheck();
  }

  delete(lock: HeldLock): void {
    this.#locks.delete(lock);
  }

  async restore(lock: HeldLock): Promise<void> {
    if (!(await this.#restoreOne(lock)) || this.#isRestoringAll) return;
    this.#isRestoringAll = true;
    const others = [...this.#locks.keys()].filter((each) => each !== lock);
    for (let at = 0; at < others.length; at += PARALLEL_MAX.value)
      await Promise.all(
        others.slice(at, at + PARALLEL_MAX.value).map((each) => this.#restoreOne(each)),
      );
    this.#isRestoringAll = false;
  }

  /** A lock without an answer keeps its place, so that the next check finds its loss. */
  async #restoreOne(lock: HeldLock): Promise<boolean> {
    const wasLost = await lock.restoreEntry();
    if (wasLost !== undefined && this.#locks.delete(lock)) this.#locks.set(lock, 0);
    return wasLost === true;
  }

  #scheduleCheck(): void {
    if (this.#isCheckScheduled || this.#locks.size === 0 || isBroken('ADVISORY-3')) return;
    this.#isCheckScheduled = true;
    const period = ++this.#period;
    this.#scheduler.after(CHECK_MS, () => {
      this.#isCheckScheduled = false;
      const [oldest] = this.#locks;
      // Locks that are held only briefly cause no message.
      if (oldest !== undefined && oldest[1] < period) void this.restore(oldest[0]);
      this.#scheduleCheck();
    });
  }
}
