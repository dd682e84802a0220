/**
 * The interface of the ordered key-value storage engine below a node's MVCC layer. It is implemented over LevelDB
 * (classic-level), in memory, and by the simulator. Keys are binary strings in byte order. Values are byte arrays,
 * which must not be modified once they have been passed in or returned.
 *
 * Invariants, tested by test/compliance/engine-suite.ts:
 * - ENGINE-1: A batch is atomic. With `sync`, it is durable once its promise resolves.
 * - ENGINE-2: A cursor sees the engine as it was when the cursor was opened. `getSync` and `getMany` see the latest
 *   batch.
 * - ENGINE-3: A crash may lose an unsynced batch even if a later, synced batch survives. Callers must therefore leave
 *   no batch unsynced.
 * - ENGINE-4: A returned value keeps no memory alive beyond its own, or what the engine retains anyway.
 * - ENGINE-5: A read returns what was written under that key, or fails.
 * - ENGINE-6: After reopening, all durable data is present, or opening fails.
 *
 * `CheckedEngine` wraps the other implementations to provide the last two. An engine has no versions, transactions or
 * retries. It must not be used after a failed batch.
 */
import { QuorateError } from '../../base/errors.ts';

export type EngineErrorCode =
  /** A checksum or the structure on disk is wrong. */
  | 'engine_corrupt'
  /** Another process has locked the directory. */
  | 'engine_locked'
  /** The data was written by a newer release. */
  | 'engine_version'
  /** Reading or writing failed: disk full, I/O error. */
  | 'engine_io'
  | 'engine_closed';

export class EngineError extends QuorateError<EngineErrorCode> {
  override readonly name = 'EngineError';
}

/** Thrown for a single entry that fails its checksum and will be repaired. The engine remains usable. */
export class DamagedEntry extends EngineError {
  readonly key: string;

  constructor(key: string) {
    super('engine_corrupt', 'state is damaged: a stored entry has a checksum mismatch');
    this.key = key;
  }
}

/**
 * A sentinel value for writes to a `CheckedEngine`, used when the correct value is unknown. It is stored with a wrong
 * checksum, so that every read of the key reports damage.
 */
export const UNREADABLE: Uint8Array = new Uint8Array(0);

/**
 * An error handler that turns a `DamagedEntry` into undefined and rethrows any other error. It is for callers that can
 * do without the entry.
 */
export function ignoreDamagedEntry(error: unknown): undefined {
  if (error instanceof DamagedEntry) return undefined;
  throw error;
}

/** A put, or a delete if `value` is undefined. */
export interface EngineWrite {
  readonly key: string;
  readonly value: Uint8Array | undefined;
}

export type EngineEntry = readonly [key: string, value: Buffer];

export interface BatchOptions {
  readonly sync: boolean;
  /**
   * Marks a batch that other durable state will depend on. `CheckedEngine` refuses to open if such a batch is missing.
   */
  readonly isReliedOn?: boolean;
}

export interface IterateOptions {
  readonly reverse?: boolean;
  /** The cursor ends after this many entries. */
  readonly limit?: number;
  /** Estimated number of entries that will be read. This is a hint that limits read-ahead. */
  readonly expected?: number;
  /** Reads from this snapshot instead of the current state. */
  readonly snapshot?: EngineSnapshot;
}

/** Iterates over entries in key order. A cursor must be closed even if it is exhausted. */
export interface EngineCursor {
  /** Returns up to `count` entries. Only an empty array marks the end. Calls must not overlap. */
  nextBatch(count: number): Promise<readonly EngineEntry[]>;
  close(): Promise<void>;
}

/** A point-in-time view of the engine. It must be closed. */
export interface EngineSnapshot {
  close(): Promise<void>;
}

export interface Engine {
  open(): Promise<void>;
  /** Waits for pending operations, then closes the engine with all its cursors and snapshots. */
  close(): Promise<void>;
  getSync(key: string): Buffer | undefined;
  /** Returns the values in the order of `keys`. */
  getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]>;
  /**
   * Applies the writes atomically. The caller limits the batch size, and must await a batch before starting another
   * that touches the same keys.
   */
  batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void>;
  snapshot(): EngineSnapshot;
  /** Opens a cursor over the entries with `start <= key < end`. */
  iterate(start: string, end: string, options?: IterateOptions): EngineCursor;
  /** Returns the approximate size of the span on disk, in bytes. Recent writes may not be counted. */
  approximateSize(start: string, end: string): Promise<number>;
  /**
   * Flushes buffered writes and rewrites the span's files without deleted or overwritten entries. Reads are not
   * affected. An engine that frees space immediately on deletion omits this method.
   */
  compact?(start: string, end: string): Promise<void>;
}
