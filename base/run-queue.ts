/**
 * The queue of a node's long work: statements that have yielded, and background jobs. It gives Raft and short statements
 * priority. They never enter it, and an event-loop iteration resumes long work only after it has handled its input and
 * sent its output.
 *
 * Usually one task is resumed per iteration. The delay that long work adds to a message is then one step, however many
 * tasks are running. When other work makes the iterations long, a few are resumed at a time, so that they keep about a
 * third of the node's time.
 *
 * Background jobs, superusers' statements and other statements take turns, and each class is served in FIFO order. So
 * neither a checkpoint nor an operator waits behind hundreds of long statements. The queue has at most one entry for
 * each operator tree or job.
 */
import { threshold } from './thresholds.ts';

/** A statement yields after running this long. */
export const SLICE_MS = 1;
/** One task is resumed for each such period since the last ones were. */
const MS_PER_RESUME = 3 * SLICE_MS;
/** Without this limit, a stall would resume all tasks at once, and so cause the next stall. */
const RESUMES_MAX = threshold('run-queue.RESUMES_MAX', 4, 1);
/** Once statements have run for this long in one event-loop iteration, further ones yield at their first chance. */
const ITERATION_MS = 20;

const CLASSES = ['background', 'superuser', 'statement'] as const;
type WorkClass = (typeof CLASSES)[number];

interface RunQueuePorts {
  readonly clock: { monotonicMs(): number };
  readonly scheduler: { defer(fn: () => void): void; deferLast?(fn: () => void): void };
}

export class RunQueue {
  readonly #ports: RunQueuePorts;
  readonly #waiting: (() => void)[][] = CLASSES.map(() => []);
  #size = 0;
  #nextClass = 0;
  #resumedMs = 0;
  /** When the first time slice of this event-loop iteration began. */
  #firstSliceMs: number | undefined;
  /** Counts the requests of clients and the small commits that this node has applied, for `BulkPacer`. */
  shortRequests = 0;

  constructor(ports: RunQueuePorts) {
    this.#ports = ports;
  }

  noteShortRequest(): void {
    this.shortRequests++;
  }

  /** Resolves when the caller may run for another time slice. */
  nextTurn(kind: WorkClass = 'statement'): Promise<void> {
    if (this.#size++ === 0) this.#schedule();
    return new Promise((resolve) => this.#waiting[CLASSES.indexOf(kind)]?.push(resolve));
  }

  /**
   * Returns whether a statement may begin a time slice now. One message, such as the reply of a clock round, can wake
   * hundreds of statements, which must not all run in the same iteration.
   */
  grantsSlice(nowMs: number): boolean {
    if (this.#firstSliceMs === undefined) {
      this.#firstSliceMs = nowMs;
      this.#ports.scheduler.defer(this.#endIteration);
    }
    return nowMs - this.#firstSliceMs < ITERATION_MS;
  }

  /** Returns whether long work is waiting, or has just been resumed. A time slice then follows this iteration. */
  hasLongWork(nowMs: number): boolean {
    return this.#size > 0 || nowMs - this.#resumedMs < SLICE_MS;
  }

  readonly #endIteration = (): void => {
    this.#firstSliceMs = undefined;
  };

  #schedule(): void {
    const { scheduler } = this.#ports;
    if (scheduler.deferLast === undefined) scheduler.defer(this.#resume);
    else scheduler.deferLast(this.#resume);
  }

  readonly #resume = (): void => {
    const nowMs = this.#ports.clock.monotonicMs();
    const due = Math.floor((nowMs - this.#resumedMs) / MS_PER_RESUME);
    this.#resumedMs = nowMs;
    for (let left = Math.min(Math.max(1, due), RESUMES_MAX.value); left > 0 && this.#size > 0;) {
      const resume = this.#waiting[this.#nextClass]?.shift();
      this.#nextClass = (this.#nextClass + 1) % CLASSES.length;
      if (resume === undefined) continue;
      left--;
      this.#size--;
      resume();
    }
    if (this.#size > 0) this.#schedule();
  };
}

export interface YieldingScheduler {
  defer(fn: () => void): void;
  readonly runQueue?: RunQueue;
}

/** Ends one step of a background job. Resolves when the job may take its next step. */
export function yieldToForeground(scheduler: YieldingScheduler): Promise<void> {
  const { runQueue } = scheduler;
  return runQueue?.nextTurn('background') ?? new Promise((resolve) => scheduler.defer(resolve));
}
