/**
 * The load generator. In a closed loop, each client starts an operation as soon as its previous one ends. In an open
 * loop, operations become due at random times with a given mean rate (a Poisson process), whether or not the database
 * keeps up. A free client takes the oldest due operation.
 *
 * To avoid coordinated omission, the open loop measures latency from the time when an operation was due. A database
 * stall therefore shows in every operation that became due during it, and not only in those in progress.
 *
 * All clients run in one event loop. An idle open-loop client is woken by a timer with millisecond resolution, because
 * polling would take a core from the database. The timer's lateness is included in the latency and also reported
 * separately (`delay`).
 */
import { SqlFailure } from '../workload.ts';
import type { Clock } from './database.ts';
import { REAL_CLOCK } from './database.ts';
import type { Recorder } from './recorder.ts';
import type { MeasureOptions } from './target.ts';

/** One simulated user, as the load generator sees it. */
export interface Worker {
  /**
   * Runs one operation and returns its kind. A `SqlFailure` means that the operation failed. Any other error ends the
   * run.
   */
  run(): Promise<string>;
  /** Called before a retry, so that the worker repeats the same operation. */
  rewind(): void;
}

/** Without `operationsEach`, the workers run until `stop`. */
export interface LoadOptions extends Pick<MeasureOptions, 'rate' | 'operationsEach'> {
  readonly retriesMax: number;
  /** Returns a uniform number in [0, 1), used to draw the gaps between arrivals. */
  readonly random: () => number;
}

/** SQLSTATEs for which a retry can succeed. With 40003, the first try may also have committed. */
const RETRIABLE = new Set(['40001', '40P01', '40003']);
/** Time that a worker waits after losing its connection. */
const RECONNECT_PAUSE_MS = 100;

/** Runs the workers' loops. Call `start`, `beginWindow`, `endWindow` and `stop`, in that order. */
export class Load {
  readonly #workers: readonly Worker[];
  readonly #options: LoadOptions;
  readonly #recorder: Recorder;
  readonly #clock: Clock;
  readonly #idle: (() => void)[] = [];
  #isRecording = false;
  #isStopped = false;
  #hasTimer = false;
  /** In an open loop, the time when the next operation becomes due. */
  #nextDue = 0;
  #windowStart = 0;
  /** The number of operations that became due in the window, and have started but not finished. */
  #unfinished = 0;
  /** Resolves when all workers have finished. Rejects as soon as a worker throws an error other than `SqlFailure`. */
  ended: Promise<unknown> = Promise.resolve();

  constructor(
    workers: readonly Worker[],
    options: LoadOptions,
    into: Recorder,
    clock = REAL_CLOCK,
  ) {
    this.#workers = workers;
    this.#options = options;
    this.#recorder = into;
    this.#clock = clock;
  }

  start(): void {
    this.#restartSchedule();
    this.ended = Promise.all(this.#workers.map((worker) => this.#loop(worker)));
    // An error stops the other workers. Callers get it from `stop` or `ended`.
    this.ended.catch(() => void this.stop());
  }

  /** Starts the measurement window. Recording begins, and the warm-up's backlog is discarded. */
  beginWindow(): void {
    this.#restartSchedule();
    this.#isRecording = true;
  }

  /**
   * Ends the measurement window. Returns the open loop's backlog: the number of operations that became due in the
   * window and have not finished.
   */
  endWindow(): number {
    this.#isRecording = false;
    const { rate } = this.#options;
    if (rate === undefined) return 0;
    const now = this.#nowUs();
    while (this.#nextDue <= now) this.#takeDue(rate);
    return this.#unfinished;
  }

  /**
   * Starts no further operations, and resolves when all workers have finished. Rejects if a worker threw an error other
   * than `SqlFailure`.
   */
  stop(): Promise<unknown> {
    this.#isStopped = true;
    for (const wake of this.#idle.splice(0)) wake();
    return this.ended;
  }

  async #loop(worker: Worker): Promise<void> {
    const { rate, operationsEach = Infinity } = this.#options;
    for (let done = 0; done < operationsEach && !this.#isStopped; done++) {
      const due = rate === undefined ? this.#nowUs() : await this.#nextOperation(rate);
      if (due === undefined) return;
      await this.#operate(worker, due);
    }
  }

  async #operate(worker: Worker, dueAt: number): Promise<void> {
    const startedAt = this.#nowUs();
    for (let retries = 0; ; retries++) {
      try {
        const kind = await worker.run();
        const now = this.#nowUs();
        // In an open loop, an operation that was due before the window belongs to the warm-up and is not recorded.
        const isCounted = this.#finish(dueAt) || this.#options.rate === undefined;
        if (isCounted && this.#isRecording)
          this.#recorder.succeeded(kind, now - dueAt, now - startedAt);
        return;
      } catch (error) {
        if (!(error instanceof SqlFailure)) throw error;
        const { sqlState } = error;
        const isRetried =
          retries < this.#options.retriesMax && !this.#isStopped && RETRIABLE.has(sqlState);
        if (this.#isRecording) this.#recorder.failed(sqlState, isRetried);
        if (!isRetried) {
          this.#finish(dueAt);
          if (sqlState.startsWith('08')) await this.#clock.sleep(RECONNECT_PAUSE_MS);
          return;
        }
        worker.rewind();
      }
    }
  }

  /** Returns whether the operation became due in the window. */
  #finish(dueAt: number): boolean {
    if (dueAt >= this.#windowStart) this.#unfinished--;
    return dueAt >= this.#windowStart;
  }

  #nowUs(): number {
    return this.#clock.nowMs() * 1000;
  }

  /* ---------- the schedule of the open loop ---------- */

  #restartSchedule(): void {
    const { rate } = this.#options;
    this.#windowStart = this.#nowUs();
    this.#unfinished = 0;
    if (rate !== undefined) this.#nextDue = this.#windowStart + this.#gap(rate);
  }

  /** Returns an exponentially distributed gap between arrivals, in microseconds. */
  #gap(rate: number): number {
    return (-Math.log(1 - this.#options.random()) / rate) * 1e6;
  }

  #takeDue(rate: number): number {
    const due = this.#nextDue;
    this.#nextDue += this.#gap(rate);
    this.#unfinished++;
    return due;
  }

  /**
   * Waits for the next operation and returns the time when it became due. Returns undefined if the load has stopped.
   */
  async #nextOperation(rate: number): Promise<number | undefined> {
    let hasWaited = false;
    while (!this.#isStopped) {
      const now = this.#nowUs();
      if (this.#nextDue <= now) {
        const due = this.#takeDue(rate);
        if (hasWaited && this.#isRecording) this.#recorder.delay.record(now - due);
        // Pass the next operation to the longest-idle worker: immediately if it is already due, and otherwise by a
        // timer.
        if (this.#nextDue <= now) this.#idle.shift()?.();
        else if (this.#idle.length > 0) this.#setTimer(now);
        return due;
      }
      this.#setTimer(now);
      hasWaited = true;
      await new Promise<void>((resolve) => this.#idle.push(resolve));
    }
    return undefined;
  }

  #setTimer(now: number): void {
    if (this.#hasTimer) return;
    this.#hasTimer = true;
    void this.#clock.sleep(Math.max(1, Math.ceil((this.#nextDue - now) / 1000))).then(() => {
      this.#hasTimer = false;
      this.#idle.shift()?.();
    });
  }
}
