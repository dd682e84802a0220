/**
 * Measures how long a session has occupied the event loop. The slice starts at the first `spentMs` call in an
 * event-loop iteration. Short statements therefore never read the clock, and time spent waiting is not counted.
 */
import type { YieldingScheduler } from '../../base/run-queue.ts';
import { SLICE_MS } from '../../base/run-queue.ts';
import { stepsDone } from '../../base/work-budget.ts';
import { threshold } from '../../base/thresholds.ts';

/** This much work uses up a slice whatever the clock says. The clock of an in-process cluster can stand still. */
const SLICE_STEPS_MAX = threshold('time-slice.SLICE_STEPS_MAX', 200_000, 100);

interface SlicePorts {
  readonly clock: { monotonicMs(): number; workMs?(): number };
  readonly scheduler: YieldingScheduler;
}

export class TimeSlice {
  readonly #ports: SlicePorts;
  #startMs: number | undefined;
  #endSteps = 0;

  constructor(ports: SlicePorts) {
    this.#ports = ports;
  }

  spentMs(): number {
    const { clock } = this.#ports;
    const nowMs = clock.workMs?.() ?? clock.monotonicMs();
    if (this.#startMs === undefined) {
      const { scheduler } = this.#ports;
      // A slice that is not granted counts as spent.
      this.#startMs =
        scheduler.runQueue?.grantsSlice(nowMs) === false ? nowMs - 2 * SLICE_MS : nowMs;
      this.#endSteps = stepsDone() + SLICE_STEPS_MAX.value;
      scheduler.defer(this.#end);
    }
    return Math.max(nowMs - this.#startMs, stepsDone() < this.#endSteps ? 0 : SLICE_MS);
  }

  readonly #end = (): void => {
    this.#startMs = undefined;
  };
}
