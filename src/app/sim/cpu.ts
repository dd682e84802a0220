/**
 * A simulated CPU, on which the tasks of one process take virtual time. It runs them in the order of Node.js's event
 * loop: the input that had arrived when an iteration began, then the deferred tasks, and then those that were deferred
 * to the end. Input waits while the CPU is busy, so batches form as they do on a real machine.
 *
 * Nothing can affect an iteration once it has begun. Its tasks therefore run in a row, ahead of the other processes'
 * events, which keeps the real CPU's caches warm while they are timed.
 */
import type { SimWorld } from './world.ts';

/** What the operating system charges for one call, in milliseconds. */
export interface SystemCalls {
  /** A write to a socket. */
  readonly send: number;
  /** A read from a socket. It returns everything that has arrived on that connection. */
  readonly receive: number;
  /** Starting a sync of the disk, and handling its completion. */
  readonly sync: number;
  /** Waking up after the CPU was idle. */
  readonly wake: number;
}

/** Tells how long tasks take, including the promise continuations that they start. */
export interface TaskTimer {
  start(): void;
  /** Returns the milliseconds that the task has taken so far. Without this method, clocks stand still during a task. */
  elapsed?(): number;
  /** Returns the milliseconds since `start`, and at least the last result of `elapsed`. */
  stop(): number;
}

type Task = () => void;

export class SimCpu {
  busyMs = 0;
  /** The number of system calls so far. */
  readonly calls: Record<keyof SystemCalls, number> = { send: 0, receive: 0, sync: 0, wake: 0 };
  readonly #world: SimWorld;
  readonly #costs: SystemCalls;
  readonly #timer: TaskTimer;
  #input: Task[] = [];
  #deferred: Task[] = [];
  #last: Task[] = [];
  /** The input tasks of this iteration that have not run yet, in reverse order. */
  #due: Task[] = [];
  #phase: 'idle' | 'input' | 'deferred' | 'last' = 'idle';
  /** The connections that have been read in this iteration. */
  readonly #read = new Set<unknown>();
  #systemMs = 0;

  constructor(world: SimWorld, costs: SystemCalls, timer: TaskTimer) {
    this.#world = world;
    this.#costs = costs;
    this.#timer = timer;
  }

  /** Queues a timer's callback, or the handler of something that has arrived. */
  input(task: Task): void {
    this.#input.push(task);
    this.#wake();
  }

  defer(task: Task): void {
    this.#deferred.push(task);
    this.#wake();
  }

  deferLast(task: Task): void {
    this.#last.push(task);
    this.#wake();
  }

  charge(call: keyof SystemCalls): void {
    this.calls[call]++;
    this.#systemMs += this.#costs[call];
  }

  chargeRead(connection: unknown): void {
    if (this.#read.has(connection)) return;
    this.#read.add(connection);
    this.charge('receive');
  }

  #wake(): void {
    if (this.#phase !== 'idle') return;
    this.#phase = 'last';
    this.charge('wake');
    this.#world.after(0, this.#step);
  }

  readonly #step = (): void => {
    const task = this.#next();
    if (task === undefined) return;
    this.#world.afterEvent = this.#finish;
    this.#world.taskMs = this.#taskMs;
    this.#timer.start();
    task();
  };

  readonly #taskMs = (): number => this.#timer.elapsed?.() ?? 0;

  readonly #finish = (): void => {
    this.#world.taskMs = undefined;
    const tookMs = this.#timer.stop() + this.#systemMs;
    this.#systemMs = 0;
    this.busyMs += tookMs;
    const hasTasks = this.#due.length + this.#deferred.length + this.#last.length > 0;
    if (hasTasks && this.#phase !== 'last') this.#world.runAhead(tookMs, this.#step);
    else this.#world.after(tookMs, this.#step);
  };

  /** Returns undefined if the CPU becomes idle. */
  #next(): Task | undefined {
    for (;;) {
      const task = this.#due.pop();
      if (task !== undefined) return task;
      if (this.#phase === 'input') {
        this.#phase = 'deferred';
        if (this.#deferred.length > 0) return this.#runDeferred;
      } else if (this.#phase === 'deferred') {
        this.#phase = 'last';
        if (this.#deferred.length + this.#last.length > 0) return this.#runLast;
      } else if (this.#input.length + this.#deferred.length + this.#last.length > 0) {
        this.#phase = 'input';
        this.#read.clear();
        this.#due = this.#input.reverse();
        this.#input = [];
      } else {
        this.#phase = 'idle';
        return undefined;
      }
    }
  }

  /** Runs all deferred tasks in one call, so promise continuations run only after the last. Real nodes do the same. */
  readonly #runDeferred = (): void => {
    const tasks = this.#deferred;
    this.#deferred = [];
    for (const task of tasks) task();
  };

  readonly #runLast = (): void => {
    this.#runDeferred();
    const tasks = this.#last;
    this.#last = [];
    for (const task of tasks) task();
  };
}
