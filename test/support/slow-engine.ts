/**
 * An engine whose operations the test completes one by one, to control their interleaving. A batch takes effect in one
 * step and resolves in a later one. A cursor reads the state from when it was opened, but delivers it in a later step.
 */
import { TimedEngine } from '../../src/app/sim/timed-engine.ts';
import { MemEngine } from '../../storage/engine/mem-engine.ts';
import { settle } from './manual-scheduler.ts';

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

  /** Resumes one waiting operation, chosen by `which`, and runs the microtasks that follow. */
  async release(which: number): Promise<void> {
    const [go] = this.#waiting.splice(which % Math.max(1, this.#waiting.length), 1);
    go?.();
    await settle();
  }
}
