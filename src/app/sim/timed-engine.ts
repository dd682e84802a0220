/**
 * A storage engine wrapper whose operations take virtual time, as LevelDB's do in its thread pool. Other events can run
 * between a call and its effect, and between the effect and the result.
 */
import type {
  BatchOptions,
  Engine,
  EngineCursor,
  EngineSnapshot,
  EngineWrite,
  IterateOptions,
} from '../../../storage/engine/engine.ts';
import type { Delay } from './world.ts';

export class TimedEngine implements Engine {
  readonly #engine: Engine;
  readonly #delay: Delay;

  constructor(engine: Engine, delay: Delay) {
    this.#engine = engine;
    this.#delay = delay;
  }

  open(): Promise<void> {
    return this.#engine.open();
  }

  close(): Promise<void> {
    return this.#engine.close();
  }

  getSync(key: string): Buffer | undefined {
    return this.#engine.getSync(key);
  }

  getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    return this.#delayResult(this.#engine.getMany(keys));
  }

  batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    const write = (): Promise<void> => this.#delayResult(this.#engine.batch(writes, options));
    return this.#delay()?.then(write) ?? write();
  }

  snapshot(): EngineSnapshot {
    return this.#engine.snapshot();
  }

  iterate(start: string, end: string, options?: IterateOptions): EngineCursor {
    const cursor = this.#engine.iterate(start, end, options);
    return {
      nextBatch: (count) => this.#delayResult(cursor.nextBatch(count)),
      close: () => this.#delayResult(cursor.close()),
    };
  }

  approximateSize(start: string, end: string): Promise<number> {
    return this.#delayResult(this.#engine.approximateSize(start, end));
  }

  #delayResult<T>(answer: Promise<T>): Promise<T> {
    const delay = this.#delay();
    return delay === undefined ? answer : answer.finally(() => delay);
  }
}
