/**
 * Adds corruption detection to a storage engine. LevelDB alone can return wrong entries from a damaged block, and
 * silently drops damaged batches from its write-ahead log (ADR 0019).
 *
 * - Every value carries a checksum of its key and contents (ENGINE-5, sealed-value.ts).
 * - Every batch writes a marker key with its sequence number and deletes the previous batch's marker. Normally exactly
 *   one marker exists. If a batch in the middle is lost, the marker before it survives (ENGINE-6).
 * - When other state starts to depend on a batch (`isReliedOn`), its number is also written to a separate file
 *   (state-mark.ts). This detects the loss of the most recent batches.
 *
 * This class cannot detect that entries are missing from a damaged table file. level-files.ts checks for that.
 *
 * Batches are written one at a time and are synced. A failed batch, or corruption found while the engine is open, is
 * reported to `onDamage` before the caller sees the error. The exception is a single damaged entry that `scheduleRepair`
 * accepts for repair.
 */
import { assert } from '../../base/assert.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Disk } from '../../base/env/disk.ts';
import { DiskError } from '../../base/env/disk.ts';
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
import { format1Values } from './format-1-values.ts';
import {
  mayHaveCorruptKey,
  openValue,
  sealValue,
  sealedLength,
  poisonedValue,
  withoutHeader,
} from './sealed-value.ts';
import type { StoredFormat } from './state-mark.ts';
import { StateMark } from './state-mark.ts';

/** Prefix of the batch marker keys. It sorts after the keys of all data. */
const MARKS = '\xffbatch';
const MARKS_END = '\xffbatci';
/** This key exists once all values of format 1 have been sealed. */
const ALL_SEALED = '\xffsealed';
const DIGITS = 16;
const NO_VALUE = Buffer.alloc(0);

export interface CheckedEngineOptions {
  /** The disk for the file that holds a second copy of the batch number. */
  readonly disk: Disk;
  readonly onDamage: (error: unknown) => void;
  /**
   * Called for an entry whose checksum does not match. If it returns true, the entry will be repaired: the read throws
   * `DamagedEntry` and the node keeps running.
   */
  readonly scheduleRepair?: (key: string) => boolean;
}

interface PendingCalls {
  count: number;
}

export class CheckedEngine implements Engine {
  readonly #engine: Engine;
  readonly #mark: StateMark;
  readonly #onDamage: (error: unknown) => void;
  readonly #canRepair: ((key: string) => boolean) | undefined;
  /** Number of batches written in the lifetime of the database. */
  #batches = 0;
  #isWriting = false;
  #watched: PendingCalls = { count: 0 };
  #newer: PendingCalls = { count: 0 };

  constructor(engine: Engine, { disk, onDamage, scheduleRepair }: CheckedEngineOptions) {
    this.#engine = engine;
    this.#mark = new StateMark(disk);
    this.#onDamage = onDamage;
    this.#canRepair = scheduleRepair;
  }

  /**
   * Returns an object that stays the same until all reads and batches that were pending at its first return have ended.
   * Returns undefined if none is pending.
   */
  watchCalls(): object | undefined {
    if (this.#watched.count === 0) [this.#watched, this.#newer] = [this.#newer, { count: 0 }];
    return this.#watched.count === 0 ? undefined : this.#watched;
  }

  #beginCall(): PendingCalls {
    this.#newer.count++;
    return this.#newer;
  }

  get format(): StoredFormat {
    return this.#mark;
  }

  /**
   * Opens the engine. Rejects with `engine_corrupt` if batches are missing, and with `engine_version` if a newer
   * release wrote the data.
   */
  async open(): Promise<void> {
    const known = await this.#mark.read();
    await this.#engine.open();
    const marks = await this.#readMarks();
    const [last = 0] = marks;
    const isWhole = marks.length < 2 && last >= (known ?? 0) && (known !== undefined || last === 0);
    if (!isWhole) {
      throw new EngineError(
        'engine_corrupt',
        'state is damaged: previously written data is missing',
      );
    }
    this.#batches = last;
    // Write an initial marker, which the first batch deletes. If that batch is lost, the marker reveals it.
    if (known === undefined)
      await this.#engine.batch([{ key: markKey(0), value: NO_VALUE }], { sync: true });
    await this.#mark.raiseToWrittenFormat();
  }

  /**
   * Seals the values of format 1, unless that has been done. Call it after `open` and before any read, which would take
   * them for damaged. After a crash it starts again, and skips the values that are sealed already.
   */
  async sealFormat1Values(onStart?: () => void): Promise<void> {
    if (this.#engine.getSync(ALL_SEALED) !== undefined) return;
    onStart?.();
    for await (const values of format1Values(this.#engine))
      await this.batch(values, { sync: true });
    await this.batch([{ key: ALL_SEALED, value: NO_VALUE }], { sync: true });
  }

  close(): Promise<void> {
    return this.#engine.close();
  }

  getSync(key: string): Buffer | undefined {
    try {
      return this.#verifyIfPresent(key, this.#engine.getSync(key));
    } catch (error) {
      return this.#failed(error);
    }
  }

  async getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    const calls = this.#beginCall();
    try {
      const values = await this.#engine.getMany(keys);
      return values.map((value, index) => this.#verifyIfPresent(keys[index] ?? '', value));
    } catch (error) {
      return this.#failed(error);
    } finally {
      calls.count--;
    }
  }

  async batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    assert(!this.#isWriting, 'another write batch is in progress');
    this.#isWriting = true;
    const number = this.#batches + 1;
    const sealed = sealAll(writes);
    sealed.push({ key: markKey(number), value: NO_VALUE });
    sealed.push({ key: markKey(number - 1), value: undefined });
    const calls = this.#beginCall();
    try {
      await this.#engine.batch(sealed, options);
      if (options.isReliedOn === true) await this.#mark.setBatches(number);
    } catch (error) {
      // No batch may follow a failed one, so the node must stop even if the caller handles the error.
      if (error instanceof DiskError) this.#onDamage(error);
      this.#failed(error);
    } finally {
      calls.count--;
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
        const calls = this.#beginCall();
        try {
          const entries = await cursor.nextBatch(count);
          return entries.map(([key, value]): EngineEntry => [key, this.#verify(key, value)]);
        } catch (error) {
          return this.#failed(error);
        } finally {
          calls.count--;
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

  #verifyIfPresent(key: string, value: Buffer | undefined): Buffer | undefined {
    return value === undefined ? undefined : this.#verify(key, value);
  }

  #verify(key: string, stored: Buffer): Buffer {
    const value = openValue(key, stored);
    if (value !== undefined) return value;
    if (isBroken('ENGINE-5')) return withoutHeader(stored);
    const damage = new DamagedEntry(key);
    const isTakenOn = !mayHaveCorruptKey(key, stored) && this.#canRepair?.(key) === true;
    throw isTakenOn ? damage : new EngineError(damage.code, damage.message);
  }

  /**
   * Reports a fatal engine error to `onDamage` and rethrows it. The node stops before a caller can mistake unreadable
   * data for missing data.
   */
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

/** The values share one buffer, because allocating one for each block costs more than its checksum. */
function sealAll(writes: readonly EngineWrite[]): EngineWrite[] {
  const bytes = writes.reduce((sum, { value }) => sum + (value ? sealedLength(value) : 0), 0);
  const buffer = Buffer.allocUnsafe(bytes);
  let at = 0;
  return writes.map(({ key, value }) => {
    if (value === undefined) return { key, value };
    if (value === UNREADABLE) return { key, value: poisonedValue(key) };
    return { key, value: sealValue(key, value, buffer.subarray(at, (at += sealedLength(value)))) };
  });
}

function markKey(number: number): string {
  return MARKS + String(number).padStart(DIGITS, '0');
}
