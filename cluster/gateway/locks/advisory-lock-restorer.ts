/**
 * Keeps this node's advisory locks in the leader's lock table (ADVISORY-3), which is the only source of the deadlock
 * graph. A leader loses all entries of a node together: when it fails, or cannot reach the node for a while. So the node
 * restores one of its entries every second, and all of them if that one was missing.
 */
import type { Scheduler } from '../../../base/env/env.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';

const CHECK_MS = 1000;
const PARALLEL_MAX = 64;

export interface HeldLock {
  /** Returns true if the entry had been lost. Returns false if it had not, or if the leader has not answered. */
  restoreEntry(): Promise<boolean>;
}

export class AdvisoryLockRestorer {
  readonly #scheduler: Scheduler;
  /** In the order of their next check. */
  readonly #locks = new Set<HeldLock>();
  #isCheckScheduled = false;
  #isRestoringAll = false;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  add(lock: HeldLock): void {
    this.#locks.add(lock);
    this.#scheduleCheck();
  }

  delete(lock: HeldLock): void {
    this.#locks.delete(lock);
  }

  async restore(lock: HeldLock): Promise<void> {
    if (!(await lock.restoreEntry()) || this.#isRestoringAll) return;
    this.#isRestoringAll = true;
    const others = [...this.#locks].filter((each) => each !== lock);
    for (let at = 0; at < others.length; at += PARALLEL_MAX)
      await Promise.all(others.slice(at, at + PARALLEL_MAX).map((each) => each.restoreEntry()));
    this.#isRestoringAll = false;
  }

  /** The lock is chosen in advance, so that locks which are held only briefly cause no message. */
  #scheduleCheck(): void {
    if (this.#isCheckScheduled || isBroken('ADVISORY-3')) return;
    const [lock] = this.#locks;
    if (lock === undefined) return;
    this.#isCheckScheduled = true;
    this.#scheduler.after(CHECK_MS, () => {
      this.#isCheckScheduled = false;
      if (this.#locks.delete(lock)) {
        this.#locks.add(lock);
        void this.restore(lock);
      }
      this.#scheduleCheck();
    });
  }
}
