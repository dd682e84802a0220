/**
 * A `MemEngine` that can lose unsynced writes. It logs every batch, and `crash` builds the engine that a restart would
 * find: all synced batches, plus the unsynced ones that the caller chooses, in order. This is harsher than LevelDB,
 * where a later sync usually, but not always, covers earlier batches (ENGINE-3).
 *
 * Durable data can also be corrupted silently while the engine is closed, as a disk or LevelDB might do.
 */
import type {
  BatchOptions,
  Engine,
  EngineCursor,
  EngineSnapshot,
  EngineWrite,
  IterateOptions,
} from '../../../storage/engine/engine.ts';
import type { Random } from '../../../base/env/env.ts';
import { EngineError } from '../../../storage/engine/engine.ts';
import { MemEngine } from '../../../storage/engine/mem-engine.ts';

interface LoggedBatch {
  readonly writes: readonly EngineWrite[];
  isSynced: boolean;
}

export class CrashEngine implements Engine {
  readonly #live = new MemEngine();
  readonly #log: LoggedBatch[];
  #batchesLeft = Infinity;
  #isDead = false;

  constructor(log: readonly LoggedBatch[] = []) {
    this.#log = [...log];
  }

  async open(): Promise<void> {
    await this.#live.open();
    for (const { writes } of this.#log) await this.#live.batch(writes);
  }

  close(): Promise<void> {
    return this.#live.close();
  }

  get batchCount(): number {
    return this.#log.length;
  }

  /**
   * Lets `count` more batches succeed, then fails the next one as a power failure would. That batch may or may not be
   * on disk.
   */
  dieAfter(count: number): void {
    this.#batchesLeft = count;
  }

  /**
   * Kills this engine and returns the one that a restart would find. `keepsUnsynced` is called for each unsynced batch.
   */
  crash(keepsUnsynced: () => boolean): CrashEngine {
    this.#isDead = true;
    const survivors = this.#log.filter(({ isSynced }) => isSynced || keepsUnsynced());
    return new CrashEngine(survivors.map(({ writes }) => ({ writes, isSynced: true })));
  }

  /** Flips one bit in a random stored value. Returns false if there was nothing to flip. */
  flipBit(random: Random): boolean {
    const writes = this.#log.flatMap((batch) => batch.writes);
    const values = writes.flatMap(({ value }) => (value === undefined ? [] : [value]));
    const value = values[random.int(0, Math.max(0, values.length - 1))];
    if (value === undefined || value.length === 0) return false;
    const at = random.int(0, value.length - 1);
    value[at] = (value[at] ?? 0) ^ (1 << random.int(0, 7));
    return true;
  }

  /**
   * Drops the batch at position `place` of the log, as if it had never been written. Returns false if there is no such
   * batch.
   */
  loseBatch(place: number): boolean {
    return this.#log.splice(place, 1).length > 0;
  }

  getSync(key: string): Buffer | undefined {
    return this.#live.getSync(key);
  }

  getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    return this.#live.getMany(keys);
  }

  async batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    if (this.#isDead) throw new EngineError('engine_io', 'the simulated disk has failed');
    const logged = { writes: [...writes], isSynced: false };
    this.#log.push(logged);
    if (this.#batchesLeft-- <= 0) {
      this.#isDead = true;
      throw new EngineError('engine_io', 'simulated power failure');
    }
    await this.#live.batch(writes);
    logged.isSynced = options.sync;
  }

  snapshot(): EngineSnapshot {
    return this.#live.snapshot();
  }

  iterate(start: string, end: string, options?: IterateOptions): EngineCursor {
    return this.#live.iterate(start, end, options);
  }

  approximateSize(start: string, end: string): Promise<number> {
    return this.#live.approximateSize(start, end);
  }
}
