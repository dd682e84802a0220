/** Gives the tasks of simulated machines the time that they really take in this process. */
import type { TaskTimer } from '../../src/app/sim/cpu.ts';

/** A longer task has probably met a garbage collection, or has lost its core to another process. */
const TASK_MAX_MS = 2;

/**
 * All machines share one heap, so a collection is as long as all of theirs together. The excess of a long task is
 * therefore not charged to one machine at once. The following tasks of all machines pay it off, each by at most its own
 * duration.
 */
export class RealTime implements TaskTimer {
  #startMs = 0;
  #owedMs = 0;

  start(): void {
    this.#startMs = performance.now();
  }

  elapsed(): number {
    return Math.min(performance.now() - this.#startMs, TASK_MAX_MS);
  }

  stop(): number {
    const tookMs = performance.now() - this.#startMs;
    const ownMs = Math.min(tookMs, TASK_MAX_MS);
    const paidMs = Math.min(this.#owedMs, ownMs);
    this.#owedMs += tookMs - ownMs - paidMs;
    return ownMs + paidMs;
  }
}
