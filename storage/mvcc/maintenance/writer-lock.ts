/**
 * A FIFO mutex for the writers of the engine. After one step fails, all later steps reject with the same error, so that
 * none builds on half-finished work. If the lock is free, the step starts synchronously.
 */
export class WriterLock {
  #queue: (() => void)[] = [];
  #isHeld = false;
  #failure: { readonly error: unknown } | undefined;

  /** Whether another writer is waiting for the lock. */
  get hasWaiters(): boolean {
    return this.#queue.length > 0;
  }

  async run<T>(step: () => Promise<T>): Promise<T> {
    if (this.#isHeld) await new Promise<void>((resolve) => this.#queue.push(resolve));
    else this.#isHeld = true;
    try {
      if (this.#failure !== undefined) throw this.#failure.error;
      return await step();
    } catch (error) {
      this.#failure ??= { error };
      throw error;
    } finally {
      // Hand the lock directly to the next waiter, so that a newcomer cannot overtake it.
      const next = this.#queue.shift();
      if (next === undefined) this.#isHeld = false;
      else next();
    }
  }
}
