/**
 * A timer for emulated delays, which are often shorter than the 1 ms resolution of Node.js's timers. A worker thread
 * sleeps in `Atomics.wait`, whose timeout is much finer, and then wakes the event loop. The thread starts on first use.
 *
 * A task never runs early. It runs late if the event loop is busy or the process has to wait for a core.
 */
import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { Worker } from 'node:worker_threads';

export interface DelayTimer {
  nowMs(): number;
  /** Runs `fn` once `nowMs` has reached `dueMs`. Tasks with the same time run in the order of the calls. */
  at(dueMs: number, fn: () => void): void;
}

/**
 * Waking two threads takes about this long. The alarm is set that much earlier, and the event loop polls for the rest.
 */
const WAKE_UP_MS = 0.1;

/** `alarm[0]` is the time at which to wake the event loop, in nanoseconds of `hrtime`, or 0 for never. */
const ALARM_THREAD = `
  const { parentPort, workerData: alarm } = require('node:worker_threads');
  for (;;) {
    const at = Atomics.load(alarm, 0);
    const leftMs = at === 0n ? Infinity : Number(at - process.hrtime.bigint()) / 1e6;
    if (leftMs > 0) Atomics.wait(alarm, 0, at, leftMs);
    else if (Atomics.compareExchange(alarm, 0, at, 0n) === at) parentPort.postMessage(0);
  }`;

class PreciseTimer implements DelayTimer {
  /** Sorted by time. The callers bound the number of their tasks. */
  readonly #tasks: { readonly dueMs: number; readonly fn: () => void }[] = [];
  #thread: { readonly worker: Worker; readonly alarm: BigInt64Array } | undefined;
  #isPolling = false;

  nowMs(): number {
    return performance.now();
  }

  at(dueMs: number, fn: () => void): void {
    const index = this.#tasks.findLastIndex((task) => task.dueMs <= dueMs) + 1;
    this.#tasks.splice(index, 0, { dueMs, fn });
    if (index === 0) this.#arm();
  }

  #arm(): void {
    const [first] = this.#tasks;
    if (first === undefined) {
      this.#thread?.worker.unref();
      return;
    }
    const sleepMs = first.dueMs - this.nowMs() - WAKE_UP_MS;
    if (sleepMs > 0) this.#setAlarm(sleepMs);
    else if (!this.#isPolling) {
      this.#isPolling = true;
      setImmediate(() => {
        this.#isPolling = false;
        this.#runDue();
      });
    }
  }

  #setAlarm(sleepMs: number): void {
    if (this.#thread === undefined) {
      const alarm = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
      const worker = new Worker(ALARM_THREAD, { eval: true, workerData: alarm, execArgv: [] });
      this.#thread = { worker: worker.on('message', () => this.#runDue()), alarm };
    }
    const { worker, alarm } = this.#thread;
    // A pending task keeps the process alive, as the I/O that it stands for would.
    worker.ref();
    Atomics.store(alarm, 0, process.hrtime.bigint() + BigInt(Math.ceil(sleepMs * 1e6)));
    Atomics.notify(alarm, 0);
  }

  #runDue(): void {
    const nowMs = this.nowMs();
    const firstLater = this.#tasks.findIndex(({ dueMs }) => dueMs > nowMs);
    const due = this.#tasks.splice(0, firstLater < 0 ? this.#tasks.length : firstLater);
    this.#arm();
    for (const { fn } of due) fn();
  }
}

export const preciseTimer: DelayTimer = new PreciseTimer();
