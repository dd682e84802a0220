/**
 * An engine whose answers the test gives out one by one: a batch takes effect at one step and resolves at another, what
 * a cursor has read (of the moment at which it was opened) is handed over later. What is in between is up to the test.
 */
import { TimedEngine } from '../../src/sim/timed-engine.ts';
import { MemEngine } from '../../storage/engine/mem-engine.ts';
import { settle } from './turn-scheduler.ts';

export class SlowEngine extends TimedEngine {
  readonly #waiting: (() => void)[];

  constructor() {
    const waiting: (() => void)[] = [];
    super(new MemEngine(), () => new Promise((resolve) => waiting.push(resolve)));
    this.#waiting = waiting;
  }

  get isIdle(): boolean {
    return this.#waiting.length === 0;
  }

  /** Lets one of those who wait go on, and whatever follows from that. */
  async release(which: number): Promise<void> {
    const [go] = this.#waiting.splice(which % Math.max(1, this.#waiting.length), 1);
    go?.();
    await settle();
  }
}
