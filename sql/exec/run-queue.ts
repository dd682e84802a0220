/**
 * The queue of a node's statements that have yielded. It gives short statements priority: they never enter it, and an
 * event-loop iteration resumes yielded statements only after it has handled its input and sent its output.
 *
 * Statements are resumed in FIFO order, usually one per iteration. The delay that long statements add to a message is
 * then one time slice, however many of them are running. When other work makes the iterations long, more are resumed at
 * a time, so that they keep about a third of the node's time.
 *
 * The queue has at most one entry for each running operator tree.
 */
import { SLICE_MS } from './time-slice.ts';

/** One statement is resumed for each such period since the last ones were. */
const MS_PER_RESUME = 3 * SLICE_MS;

interface RunQueuePorts {
  readonly clock: { monotonicMs(): number };
  readonly scheduler: { defer(fn: () => void): void; deferLast?(fn: () => void): void };
}

export class RunQueue {
  readonly #ports: RunQueuePorts;
  readonly #waiting: (() => void)[] = [];
  #resumedMs = 0;

  constructor(ports: RunQueuePorts) {
    this.#ports = ports;
  }

  /** Resolves when the caller may run for another time slice. */
  nextTurn(): Promise<void> {
    if (this.#waiting.length === 0) this.#schedule();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #schedule(): void {
    const { scheduler } = this.#ports;
    if (scheduler.deferLast === undefined) scheduler.defer(this.#resume);
    else scheduler.deferLast(this.#resume);
  }

  readonly #resume = (): void => {
    const nowMs = this.#ports.clock.monotonicMs();
    const count = Math.max(1, Math.floor((nowMs - this.#resumedMs) / MS_PER_RESUME));
    this.#resumedMs = nowMs;
    for (const resolve of this.#waiting.splice(0, count)) resolve();
    if (this.#waiting.length > 0) this.#schedule();
  };
}
