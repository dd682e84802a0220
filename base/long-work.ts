/**
 * Cooperative time slicing for long-running work. The work calls `yieldNow` wherever it can be interrupted, which yields
 * to the run queue every few milliseconds.
 */
import type { Steps } from './steps.ts';
import { wait } from './steps.ts';
import type { YieldingScheduler } from './run-queue.ts';
import { yieldToForeground } from './run-queue.ts';

const TIME_SLICE_MS = 5;

export interface LongWorkPorts {
  readonly clock: { monotonicMs(): number; workMs?(): number };
  readonly scheduler: YieldingScheduler;
}

export class LongWork {
  readonly #ports: LongWorkPorts;
  /** When the current time slice began. */
  #begunMs = 0;

  constructor(ports: LongWorkPorts) {
    this.#ports = ports;
  }

  *yieldNow(): Steps<void> {
    if (this.#nowMs() - this.#begunMs < TIME_SLICE_MS) return;
    yield* wait(yieldToForeground(this.#ports.scheduler));
    this.#begunMs = this.#nowMs();
  }

  #nowMs(): number {
    const { clock } = this.#ports;
    return clock.workMs?.() ?? clock.monotonicMs();
  }
}
