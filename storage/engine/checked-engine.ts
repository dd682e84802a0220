/**
 * An engine that gives back what was written or says that it cannot, over one that may not notice: LevelDB reads damaged
 * blocks as other entries, and leaves damaged batches of its log out without a word (ADR 0019).
 *
 *   - Every value has a checksum of itself and its key (ENGINE-5, sealed-value.ts).
 *   - ENGINE-6: every batch leaves a mark with its number and takes away that of the batch before. So there is exactly one, of the
 *     last; where one got lost, the mark before it stayed.
 *   - When others begin to go by a batch (`isReliedOn`), its number is written down elsewhere (state-mark.ts): the last
 *     ones cannot get lost unnoticed either.
 *
 * That entries are missing from a damaged file, of which nothing is read, it cannot see: level-files.ts does. Batches
 * are written one after the other, and synced. Damage that is found while the engine is open is told to `onDamage`
 * before anyone gets an answer, unless it is that of one entry and `takesOn` says that it is seen to. So is a batch
 * that cannot be written.
 */
import { assert } from '../../src/base/assert.ts';
import { isBroken } from '../../src/base/mutant.ts';
import type { Disk } from '../../src/env/disk.ts';
import { DiskError } from '../../src/env/disk.ts';
import type {
  BatchOptions,
  Engine,
  EngineCursor,
  EngineEntry,
  EngineSnapshot,
  EngineWrite,
  IterateOptions,
} from './engine.ts';
import { DamagedEntry, EngineError, UNREADABLE } from './engine.ts';
import {
  mayBeOfOtherKey,
  openValue,
  sealValue,
  spoiledValue,
  withoutHead,
} from './sealed-value.ts';
import { FORMAT_VERSION, readStateMark, writeStateMark } from './state-mark.ts';

/** Behind all keys that anyone else uses. */
const MARKS = '\xffbatch';
const MARKS_END = '\xffbatci';
const DIGITS = 16;
const NO_VALUE = Buffer.alloc(0);

export interface CheckedEngineOptions {
  /** Where the number of the last batch is kept besides. */
  readonly disk: Disk;
  readonly onDamage: (error: unknown) => void;
  /** Is asked about an entry whose value does not verify. True: its reader gets a `DamagedEntry`, and all else goes on. */
  readonly takesOn?: (key: string) => boolean;
}

export class CheckedEngine implements Engine {
  readonly #engine: Engine;
  readonly #disk: Disk;
  readonly #onDamage: (error: unknown) => void;
  readonly #takesOn: ((key: string) => boolean) | undefined;
  /** How many there have been. */
  #batches = 0;
  #isWriting = false;

  constructor(engine: Engine, { disk, onDamage, takesOn }: CheckedEngineOptions) {
    this.#engine = engine;
    this.#disk = disk;
    this.#onDamage = onDamage;
    this.#takesOn = takesOn;
  }

  /** Rejects with `engine_corrupt` when batches are missing, `engine_version` when a newer program wrote them. */
  async open(): Promise<void> {
    const mark = await readStateMark(this.#disk);
    const known = mark?.batches;
    await this.#engine.open();
    const marks = await this.#readMarks();
    const [last = 0] = marks;
    const isWhole = marks.length < 2 && last >= (known ?? 0) && (known !== undefined || last === 0);
    if (!isWhole) {
      throw new EngineError(
        'engine_corrupt',
        'state is damaged: something that was stored is gone',
      );
    }
    this.#batches = last;
    // For the first batch to take away.
    if (known === undefined)
      await this.#engine.batch([{ key: markKey(0), value: NO_VALUE }], { sync: true });
    // NB: before anything is written that an older program would overlook.
    if (mark?.version !== FORMAT_VERSION) await writeStateMark(this.#disk, known ?? 0);
  }

  close(): Promise<void> {
    return this.#engine.close();
  }

  getSync(key: string): Buffer | undefined {
    try {
      return this.#opened(key, this.#engine.getSync(key));
    } catch (error) {
      return this.#failed(error);
    }
  }

  async getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    try {
      const values = await this.#engine.getMany(keys);
      return values.map((value, index) => this.#opened(keys[index] ?? '', value));
    } catch (error) {
      return this.#failed(error);
    }
  }

  async batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    assert(!this.#isWriting, 'two batches at a time');
    this.#isWriting = true;
    const number = this.#batches + 1;
    const sealed = writes.map(({ key, value }) => ({
      key,
      value: value === undefined ? undefined : storedAs(key, value),
    }));
    sealed.push({ key: markKey(number), value: NO_VALUE });
    sealed.push({ key: markKey(number - 1), value: undefined });
    try {
      await this.#engine.batch(sealed, options);
      if (options.isReliedOn === true) await writeStateMark(this.#disk, number);
    } catch (error) {
      // No batch follows one that has failed: the node must not go on, whoever has asked for it.
      if (error instanceof DiskError) this.#onDamage(error);
      this.#failed(error);
    }
    this.#batches = number;
    this.#isWriting = false;
  }

  snapshot(): EngineSnapshot {
    return this.#engine.snapshot();
  }

  iterate(start: string, end: string, options?: IterateOptions): EngineCursor {
    const cursor = this.#engine.iterate(start, end, options);
    return {
      nextBatch: async (count) => {
        try {
          const entries = await cursor.nextBatch(count);
          return entries.map(([key, value]): EngineEntry => [key, this.#intact(key, value)]);
        } catch (error) {
          return this.#failed(error);
        }
      },
      close: () => cursor.close().catch((error: unknown) => this.#failed(error)),
    };
  }

  approximateSize(start: string, end: string): Promise<number> {
    return this.#engine.approximateSize(start, end);
  }

  async compact(start: string, end: string): Promise<void> {
    await this.#engine.compact?.(start, end);
  }

  #opened(key: string, value: Buffer | undefined): Buffer | undefined {
    return value === undefined ? undefined : this.#intact(key, value);
  }

  #intact(key: string, stored: Buffer): Buffer {
    const value = openValue(key, stored);
    if (value !== undefined) return value;
    if (isBroken('ENGINE-5')) return withoutHead(stored);
    const damage = new DamagedEntry(key);
    const isTakenOn = !mayBeOfOtherKey(key, stored) && this.#takesOn?.(key) === true;
    throw isTakenOn ? damage : new EngineError(damage.code, damage.message);
  }

  /** What cannot be read ends the node, before anyone takes it for missing. */
  #failed(error: unknown): never {
    const isFailure = error instanceof EngineError && error.code !== 'engine_closed';
    if (isFailure && !(error instanceof DamagedEntry)) this.#onDamage(error);
    throw error;
  }

  async #readMarks(): Promise<number[]> {
    const cursor = this.#engine.iterate(MARKS, MARKS_END, { limit: 2 });
    try {
      const numbers: number[] = [];
      for (;;) {
        const entries = await cursor.nextBatch(2);
        if (entries.length === 0) return numbers;
        for (const [key] of entries) numbers.push(Number(key.slice(MARKS.length)));
      }
    } finally {
      await cursor.close();
    }
  }
}

function storedAs(key: string, value: Uint8Array): Buffer {
  return value === UNREADABLE ? spoiledValue(key) : sealValue(key, value);
}

function markKey(number: number): string {
  return MARKS + String(number).padStart(DIGITS, '0');
}
