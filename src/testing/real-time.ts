/**
 * The real clock and timers. A test may install fake ones before or after this module loads:
 *
 * - Jest replaces the globals of its sandbox and `process.nextTick`, but not `node:timers`.
 * - vitest and Sinon also replace the functions of `node:timers`, and keep the originals on their clock.
 * - `node:test` replaces them too, and hides the originals, except for `wait` on the prototype of `scheduler`.
 *
 * None of them affects `scheduler.yield`, or the `Date` of a new context.
 */
import timers from 'node:timers';
import { scheduler } from 'node:timers/promises';
import vm from 'node:vm';

type Timers = Pick<typeof timers, 'setTimeout' | 'clearTimeout'>;
type Timeout = NodeJS.Timeout | SchedulerTimeout;

export const RealDate = vm.runInNewContext('Date') as DateConstructor;
export const realWallMs = RealDate.now;
/** A fake `Date` that was installed before the import gives a cluster its first date. */
export const importedNow = Date.now.bind(Date);

const uptime = process.uptime.bind(process);
const original = originalTimers();

/** Reads the monotonic clock. Until V8 has optimized it, `performance.now` costs several times as much. */
export function realMs(): number {
  return uptime() * 1000;
}

/** Resolves after all pending microtasks have run, and the process's other sockets and timers have had their turn. */
export function yieldToEventLoop(): Promise<void> {
  return scheduler.yield();
}

/** A timer that fake timers do not affect. It keeps the process alive, unless `keepAlive(false)` is called. */
export class RealTimer {
  readonly #timeout: Timeout;

  constructor(delayMs: number, task: () => void) {
    this.#timeout =
      original === undefined
        ? new SchedulerTimeout(realMs() + delayMs, task)
        : (0, original.setTimeout)(task, delayMs);
  }

  keepAlive(isKept: boolean): void {
    if (isKept) this.#timeout.ref();
    else this.#timeout.unref();
  }

  cancel(): void {
    if (this.#timeout instanceof SchedulerTimeout) this.#timeout.cancel();
    else if (original !== undefined) (0, original.clearTimeout)(this.#timeout);
  }
}

/** A timeout made from `scheduler.wait`. A wait cannot change its `ref` option, so a new one replaces it. */
class SchedulerTimeout {
  readonly #dueMs: number;
  readonly #task: () => void;
  #hasRef = true;
  /** Undefined once it has fired or was canceled. */
  #waiting: AbortController | undefined;

  constructor(dueMs: number, task: () => void) {
    this.#dueMs = dueMs;
    this.#task = task;
    this.#wait();
  }

  ref(): void {
    this.#setRef(true);
  }

  unref(): void {
    this.#setRef(false);
  }

  cancel(): void {
    this.#waiting?.abort();
    this.#waiting = undefined;
  }

  #setRef(hasRef: boolean): void {
    if (hasRef === this.#hasRef || this.#waiting === undefined) return;
    this.#hasRef = hasRef;
    this.cancel();
    this.#wait();
  }

  #wait(): void {
    const { signal } = (this.#waiting = new AbortController());
    const prototype = Object.getPrototypeOf(scheduler) as typeof scheduler;
    const options = { signal, ref: this.#hasRef };
    const fire = (): void => {
      if (signal.aborted) return;
      this.#waiting = undefined;
      this.#task();
    };
    prototype.wait.call(scheduler, Math.max(0, this.#dueMs - realMs()), options).then(fire, fire);
  }
}

/** Returns undefined if `node:test` has replaced them with its bound methods. */
function originalTimers(): Timers | undefined {
  const { setTimeout, clearTimeout } = timers;
  const { clock } = setTimeout as {
    clock?: { [Name in keyof Timers as `_${Name}`]?: Timers[Name] };
  };
  if (setTimeout.name.startsWith('bound ')) return undefined;
  return {
    setTimeout: clock?._setTimeout ?? setTimeout,
    clearTimeout: clock?._clearTimeout ?? clearTimeout,
  };
}
