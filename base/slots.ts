/** A semaphore that limits how much of one kind of work runs at once. Waiters take turns in order. */
import type { MaybePromise } from './maybe-promise.ts';

export class Slots {
  /** Negative if the last work to start took more slots than were free. */
  #free: number;
  /** In order of arrival. */
  readonly #waiting = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  get hasFree(): boolean {
    return this.#free > 0;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /**
   * Runs `work` once a slot is free, and takes `count` slots for it. The signal only ends the wait: work that has
   * started keeps its slots.
   */
  async run<T>(work: () => MaybePromise<T>, signal?: AbortSignal, count = 1): Promise<T> {
    signal?.throwIfAborted();
    if (this.#free > 0) this.#free -= count;
    else await this.#wait(signal, count);
    try {
      return await work();
    } finally {
      this.#free += count;
      for (const next of this.#waiting) {
        if (this.#free <= 0) break;
        next();
      }
    }
  }

  #wait(signal: AbortSignal | undefined, count: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiting.delete(onTurn);
        reject(signal?.reason as Error);
      };
      const onTurn = (): void => {
        this.#free -= count;
        this.#waiting.delete(onTurn);
        signal?.removeEventListener('abort', onAbort);
        resolve();
      };
      this.#waiting.add(onTurn);
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  }
}
