/**
 * A scheduler whose event-loop iterations the test controls. In `manual` mode, deferred work waits for `runIteration`. In
 * `automatic` mode, it runs as soon as the current microtasks are done. Timers are not supported, so `after` and
 * `sleep` fail.
 */
import type { Scheduler, Timer } from '../../base/env/env.ts';

export class ManualScheduler implements Scheduler {
  readonly #isAutomatic: boolean;
  #deferred: (() => void)[] = [];

  constructor(mode: 'manual' | 'automatic') {
    this.#isAutomatic = mode === 'automatic';
  }

  defer(fn: () => void): void {
    if (this.#isAutomatic) setImmediate(fn);
    else this.#deferred.push(fn);
  }

  deferLast(fn: () => void): void {
    this.defer(fn);
  }

  /** Runs what was deferred so far, then lets all microtasks finish. */
  async runIteration(): Promise<void> {
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const fn of deferred) fn();
    await settle();
  }

  after(): Timer {
    throw new Error('no delays in this test');
  }

  sleep(): Promise<void> {
    return Promise.reject(new Error('no delays in this test'));
  }
}

/** Resolves after all pending microtasks have run. */
export function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
