/**
 * How long a session has held the event loop. It is counted from when somebody first asks in a turn, so that what does
 * little never reads a clock, and time spent waiting is no part of it.
 */

/** Who has worked so long gives way. A turn may have two slices of each session that is at work. */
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
