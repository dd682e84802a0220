/**
 * The core of the discrete-event simulator: a virtual clock with an event queue, a seeded random source, and the
 * simulated processes that use them. Events run in order of time and then sequence number, and all promise
 * continuations run between events. A run therefore depends only on its seed.
 */
import { nextTick } from 'node:process';
import { setImmediate as nextTurn } from 'node:timers';
import { Counters } from '../../../base/counters.ts';
import { EPOCH_UNIX_MS } from '../../../base/timestamp.ts';
import type { Clock, Env, Logger, Random, Scheduler, Timer } from '../../../base/env/env.ts';
import { ResponsiveClock } from '../../../base/responsive-clock.ts';
import { clearWorkCaches } from '../../../base/work-budget.ts';
import type { SimCpu } from './cpu.ts';

export function seededRandom(seed: number): Random {
  let state = seed >>> 0 || 1;
  const next = (): number => {
    state ^= state << 13;
    state >>>= 0;
    state ^= state >>> 17;
    state ^= state << 5;
    state >>>= 0;
    return state / 4294967296;
  };
  for (let i = 0; i < 8; i++) next();
  const int = (min: number, max: number): number => min + Math.floor(next() * (max - min + 1));
  return { next, int, bytes: (n) => Uint8Array.from({ length: n }, () => int(0, 255)) };
}

/** Returns a promise that resolves after a simulated delay, or undefined for no delay. */
export type Delay = () => Promise<void> | undefined;

interface Event {
  readonly at: number;
  readonly number: number;
  fn: (() => void) | undefined;
}

export const silentLogger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => silentLogger,
};

/** Simulated nodes share one process, so they report no resource usage of their own. */
export const NO_USAGE = {
  rssBytes: 0,
  heapUsedBytes: 0,
  heapLimitBytes: 0,
  externalBytes: 0,
  disk: { freeBytes: 0, sizeBytes: 0 },
  uptimeMs: 0,
  gcLongest: [],
  counters: {},
};

/** A run yields to the real event loop after this many events, so that signals and test timeouts still work. */
const EVENTS_PER_TURN = 1024;

export class SimWorld {
  nowMs = 0;
  readonly random: Random;
  /** Pending events, as a binary min-heap ordered by time and then sequence number. */
  readonly #events: Event[] = [];
  #number = 0;
  #ahead: Event | undefined;
  /** Number of `run` calls in progress. */
  #runCount = 0;
  /** A rolling hash of all events and their times. Two runs of one seed must produce the same hash. */
  traceHash = 0;
  /** Observer that is called between events. It must not change any simulated state. */
  onBetweenEvents: (() => void) | undefined;
  /** Set during an event. It is called once, when the promise continuations of that event have run. */
  afterEvent: (() => void) | undefined;
  /** Set while a simulated CPU runs a task. Returns the task's time since `nowMs`, which monotonic clocks include. */
  taskMs: (() => number) | undefined;

  constructor(seed: number) {
    this.random = seededRandom(seed);
    clearWorkCaches();
  }

  after(delayMs: number, fn: () => void): Event {
    const event: Event = { at: this.nowMs + Math.max(0, delayMs), number: this.#number++, fn };
    const heap = this.#events;
    let i = heap.push(event) - 1;
    while (i > 0) {
      const parent = (i - 1) >> 1;
      const above = heap[parent] as Event;
      if (!isBefore(event, above)) break;
      heap[i] = above;
      i = parent;
    }
    heap[i] = event;
    return event;
  }

  /**
   * Makes `fn` the next event, although others may be due before it. None of those may affect it. The virtual time goes
   * back to theirs afterwards.
   */
  runAhead(delayMs: number, fn: () => void): void {
    this.#ahead = { at: this.nowMs + delayMs, number: this.#number++, fn };
  }

  note(value: number): void {
    this.traceHash = (Math.imul(this.traceHash, 31) + value) | 0;
  }

  /**
   * Runs events until `isDone` returns true or `limitMs` of virtual time has passed. Returns the last result of
   * `isDone`.
   */
  async run(limitMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    const end = this.nowMs + limitMs;
    this.#runCount++;
    try {
      for (let count = 0; ; count++) {
        // Both ways of waiting let all promise continuations run first. A tick is much cheaper, but it does so only if
        // it is requested from a continuation, and no other run resumes in the same tick.
        const needsTurn = count % EVENTS_PER_TURN === 0 || this.#runCount > 1;
        await new Promise(needsTurn ? afterTurn : afterTick);
        this.afterEvent?.();
        this.afterEvent = undefined;
        this.onBetweenEvents?.();
        if (this.#ahead === undefined && isDone()) return true;
        const event = this.#ahead ?? this.#pop(end);
        this.#ahead = undefined;
        if (event === undefined) break;
        this.nowMs = event.at;
        this.note(Math.floor(event.at * 1000) ^ event.number);
        event.fn?.();
      }
    } finally {
      this.#runCount--;
    }
    this.nowMs = Math.max(this.nowMs, end);
    return isDone();
  }

  /** Runs events until the promise settles. Throws if that takes more than `limitMs` of virtual time. */
  async settle<T>(promise: Promise<T>, limitMs = 60_000): Promise<T> {
    let isSettled = false;
    const marked = promise.finally(() => (isSettled = true));
    marked.catch(() => undefined);
    if (!(await this.run(limitMs, () => isSettled))) {
      throw new Error(`an operation did not finish within ${limitMs} ms of virtual time`);
    }
    return marked;
  }

  #pop(end: number): Event | undefined {
    const heap = this.#events;
    const top = heap[0];
    if (top === undefined || top.at > end) return undefined;
    const last = heap.pop() as Event;
    if (heap.length > 0) {
      let i = 0;
      for (;;) {
        let child = 2 * i + 1;
        if (child >= heap.length) break;
        const right = heap[child + 1];
        if (right !== undefined && isBefore(right, heap[child] as Event)) child++;
        const below = heap[child] as Event;
        if (!isBefore(below, last)) break;
        heap[i] = below;
        i = child;
      }
      heap[i] = last;
    }
    return top;
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.at < b.at || (a.at === b.at && a.number < b.number);
}

function afterTurn(resume: (value?: unknown) => void): void {
  nextTurn(resume);
}

function afterTick(resume: (value?: unknown) => void): void {
  nextTick(resume);
}

/**
 * The clocks of one simulated machine. The wall clock can be skewed, and the monotonic clock stops while the machine is
 * suspended. All clocks stop while it is frozen, as when its host pauses a virtual machine.
 */
export class SimClock implements Clock {
  readonly #world: SimWorld;
  /** Speed relative to virtual time. An accurate clock has a rate of 1. */
  readonly rate: number;
  /** Offset of the wall clock. Positive means that it is ahead. */
  skewMs: number;
  cpuMs = (): number => 0;
  #suspendedMs = 0;
  #suspendedAt: number | undefined;
  #frozenMs = 0;
  #frozenAt: number | undefined;

  constructor(world: SimWorld, options: { readonly skewMs: number; readonly rate: number }) {
    this.#world = world;
    this.skewMs = options.skewMs;
    this.rate = options.rate;
  }

  wallMs(): number {
    return EPOCH_UNIX_MS + 1e9 + this.skewMs + this.#unfrozenMs() * this.rate;
  }

  monotonicMs(): number {
    return ((this.#suspendedAt ?? this.#nowMs()) - this.#suspendedMs) * this.rate;
  }

  suspendedMs(): number {
    return this.bootMs() - this.monotonicMs();
  }

  bootMs(): number {
    return this.#nowMs() * this.rate;
  }

  #nowMs(): number {
    return this.#unfrozenMs() + (this.#world.taskMs?.() ?? 0);
  }

  #unfrozenMs(): number {
    return (this.#frozenAt ?? this.#world.nowMs) - this.#frozenMs;
  }

  suspend(): void {
    this.#suspendedAt ??= this.#unfrozenMs();
  }

  freeze(): void {
    this.#frozenAt ??= this.#world.nowMs;
  }

  /** Ends a suspension or a freeze. */
  wake(): void {
    this.#frozenMs += this.#world.nowMs - (this.#frozenAt ?? this.#world.nowMs);
    this.#frozenAt = undefined;
    if (this.#suspendedAt === undefined) return;
    this.#suspendedMs += this.#unfrozenMs() - this.#suspendedAt;
    this.#suspendedAt = undefined;
  }
}

/** Implements `sleep` with a timer function. Once the process has died, an abort no longer rejects. */
export function sleepWith(after: Scheduler['after'], isAlive: () => boolean): Scheduler['sleep'] {
  return (delayMs, signal) =>
    new Promise((resolve, reject) => {
      const onAbort = (): void => {
        timer.cancel();
        if (isAlive()) reject(signal?.reason as Error);
      };
      const timer = after(delayMs, () => {
        signal?.removeEventListener('abort', onAbort);
        resolve();
      });
      if (signal?.aborted === true) onAbort();
      else signal?.addEventListener('abort', onAbort, { once: true });
    });
}

interface Task {
  fn: (() => void) | undefined;
}

/**
 * A simulated process and its `Env`. `kill` cancels its timers and deferred tasks, as a crash does. Between `pause` and
 * `resume` none of its tasks run. Tasks that became due in the meantime run in order after `resume`.
 */
export class SimProcess {
  readonly env: Env;
  readonly #world: SimWorld;
  isAlive = true;
  /** Without a CPU, tasks take no time. A process with a CPU cannot be paused or killed. */
  cpu: SimCpu | undefined;
  #onKilled: (() => void) | undefined;
  readonly whenKilled = new Promise<void>((resolve) => (this.#onKilled = resolve));
  #pausedTasks: Task[] | undefined;
  /** Callbacks that `leave` runs. Clients register here to close their connections. */
  readonly onLeave = new Set<() => void>();

  constructor(world: SimWorld, clock: SimClock) {
    this.#world = world;
    const at = (delayMs: number, fn: () => void): Timer => {
      const task: Task = { fn };
      world.after(delayMs, () => this.#run(task));
      return { cancel: () => (task.fn = undefined) };
    };
    const after: Scheduler['after'] = (delayMs, fn) => at(delayMs / clock.rate, fn);
    const scheduler: Scheduler = {
      after,
      defer: (fn) => (this.cpu === undefined ? void at(0.01, fn) : this.cpu.defer(fn)),
      deferLast: (fn) => (this.cpu === undefined ? void at(0.011, fn) : this.cpu.deferLast(fn)),
      sleep: sleepWith(after, () => this.isAlive),
    };
    const counters = new Counters();
    const responsive = new ResponsiveClock(clock, scheduler);
    this.env = { clock, responsive, random: world.random, scheduler, log: silentLogger, counters };
  }

  /** Runs `fn` now, or on resume if the process is paused. Does nothing if the process is dead. */
  run(fn: () => void): void {
    this.#run({ fn });
  }

  #run(task: Task): void {
    if (!this.isAlive) return;
    if (this.cpu !== undefined) {
      if (task.fn !== undefined) this.cpu.input(() => task.fn?.());
    } else if (this.#pausedTasks === undefined) task.fn?.();
    else this.#pausedTasks.push(task);
  }

  kill(): void {
    this.isAlive = false;
    this.#onKilled?.();
    this.#pausedTasks = undefined;
  }

  get isPaused(): boolean {
    return this.#pausedTasks !== undefined;
  }

  /** Notifies the `onLeave` callbacks that the process is about to shut down gracefully. */
  leave(): void {
    for (const send of [...this.onLeave]) send();
  }

  pause(): void {
    this.#pausedTasks ??= [];
  }

  resume(): void {
    const held = this.#pausedTasks ?? [];
    this.#pausedTasks = undefined;
    for (const task of held) this.#world.after(0, () => this.#run(task));
  }
}
