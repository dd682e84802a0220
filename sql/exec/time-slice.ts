/**
 * Measures how long a session has occupied the event loop. The slice starts at the first `spentMs` call in an
 * event-loop iteration. Short statements therefore never read the clock, and time spent waiting is not counted.
 */

/** A session yields after running this long, and then waits in the node's run queue (run-queue.ts). */
export const SLICE_MS = 1;

interface SlicePorts {
  readonly clock: { monotonicMs(): number };
  readonly scheduler: { defer(fn: () => void): void };
}

export class TimeSlice {
  readonly #ports: SlicePorts;
  #startMs: number | undefined;

  constructor(ports: SlicePorts) {
    this.#ports = ports;
  }

  spentMs(): number {
    const nowMs = this.#ports.clock.monotonicMs();
    if (this.#startMs === undefined) {
      this.#startMs = nowMs;
      this.#ports.scheduler.defer(this.#end);
    }
    return nowMs - this.#startMs;
  }

  readonly #end = (): void => {
    this.#startMs = undefined;
  };
}
