/**
 * The on-disk storage engine: LevelDB, through the classic-level binding. Keys are converted to buffers here instead of
 * by the library's transcoders.
 *
 * `getSync` blocks the event loop for a few microseconds if the block is cached, and for one disk read if it is not. On
 * the hot path that is cheaper than a trip through the thread pool.
 *
 * Memory use is two write buffers, the block cache, and about 1 MiB for each open cursor. No write is retried: after one
 * failed write LevelDB rejects all later writes, and the MVCC store above fails too.
 */
import { asBuffer } from '../../base/bytes.ts';
import { ClassicLevel } from 'classic-level';
import type {
  BatchOptions,
  Engine,
  EngineCursor,
  EngineEntry,
  EngineErrorCode,
  EngineSnapshot,
  EngineWrite,
  IterateOptions,
} from './engine.ts';
import { EngineError } from './engine.ts';

/**
 * Waits out a shortage of file descriptors. A read by key is repeated, because LevelDB does not remember its failure.
 * Batches, compactions and cursors cannot be repeated, so they wait before they begin.
 */
interface ShortageWaits {
  isShortage(error: unknown): boolean;
  despiteShortage<T>(call: () => Promise<T>): Promise<T>;
  despiteShortageSync<T>(call: () => T): T;
  whenFilesCanOpen(): Promise<void>;
}

export interface LevelEngineOptions {
  /** Size of LevelDB's cache of uncompressed blocks. */
  readonly cacheBytes: number;
  /** Size of LevelDB's own memtable. Up to two exist at a time. */
  readonly writeBufferBytes: number;
  /**
   * Maximum size of a table file, which is the unit of compaction. LevelDB compacts any file that many reads have
   * searched in vain (seek compaction), and this cannot be turned off. Small files keep such compactions of frequently
   * read keys from also rewriting old versions, which are rarely read.
   */
  readonly fileBytesMax: number;
  readonly openFilesMax: number;
  readonly shortages?: ShortageWaits;
  /** Called after each synced batch, for platforms on which LevelDB's own sync does not flush the drive's cache. */
  readonly afterSync?: (() => Promise<void>) | undefined;
}

export const LEVEL_ENGINE_DEFAULTS: LevelEngineOptions = {
  cacheBytes: 64 << 20,
  writeBufferBytes: 16 << 20,
  fileBytesMax: 4 << 20,
  openFilesMax: 1_000,
};

/** Read-ahead for short cursors (up to `SHORT_ENTRIES` entries) and for long ones. */
const READ_AHEAD_SHORT_BYTES = 32 << 10;
const READ_AHEAD_LONG_BYTES = 512 << 10;
const SHORT_ENTRIES = 128;

const LEVELS = 7;
/** The table cache has 16 shards, so it begins to evict before it is full. */
const CACHED_FRACTION = 1 / 2;

/** A key that sorts after every span in use. */
const AFTER_ALL_KEYS = Buffer.from([255, 255, 255, 255]);

type Level = ClassicLevel<Buffer, Buffer>;
type LevelSnapshot = ReturnType<Level['snapshot']>;

interface LevelCursorSource {
  nextv(size: number): Promise<[Buffer, Buffer][]>;
  seek(key: Buffer): void;
  close(): Promise<void>;
}

export class LevelEngine implements Engine {
  readonly #directory: string;
  readonly #options: LevelEngineOptions;
  /** Created in `open`, because the library's constructor starts opening the database immediately. */
  #opened: Level | undefined;
  /** True once the table cache may lack a table. */
  #mayOpenTables = false;

  constructor(directory: string, options: LevelEngineOptions = LEVEL_ENGINE_DEFAULTS) {
    this.#directory = directory;
    this.#options = options;
  }

  get #level(): Level {
    if (this.#opened === undefined)
      throw new EngineError('engine_closed', 'the engine was never opened');
    return this.#opened;
  }

  async open(): Promise<void> {
    const { cacheBytes, writeBufferBytes, fileBytesMax, openFilesMax } = this.#options;
    this.#opened ??= new ClassicLevel<Buffer, Buffer>(this.#directory, {
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
      compression: true,
      cacheSize: cacheBytes,
      writeBufferSize: writeBufferBytes,
      maxFileSize: fileBytesMax,
      maxOpenFiles: openFilesMax,
    });
    try {
      await this.#opened.open();
      await this.#openTables();
      this.#countTables();
    } catch (error) {
      if (codeOf(error) !== 'engine_locked') fail(error);
      const message = `another process has ${this.#directory} open`;
      throw new EngineError('engine_locked', message, {}, error);
    }
  }

  #countTables(): void {
    let count = 0;
    for (let level = 0; level < LEVELS; level++)
      count += Number(this.#level.getProperty(`leveldb.num-files-at-level${level}`));
    this.#mayOpenTables ||= count > this.#options.openFilesMax * CACHED_FRACTION;
  }

  /** Fills LevelDB's table cache, so that reads need no file descriptor. LevelDB adds the tables that it writes later. */
  async #openTables(): Promise<void> {
    const keys = lastKeysIn(this.#level.getProperty('leveldb.sstables'));
    // A size estimate opens the tables that contain its bounds, and reads only their indexes.
    for (const key of keys.slice(0, this.#options.openFilesMax))
      await this.#level.approximateSize(key, key);
  }

  async close(): Promise<void> {
    await this.#opened?.close().catch(fail);
  }

  getSync(key: string): Buffer | undefined {
    try {
      return this.#level.getSync(Buffer.from(key, 'latin1'));
    } catch (error) {
      return this.#getAgain(key, error);
    }
  }

  #getAgain(key: string, failure: unknown): Buffer | undefined {
    const { shortages } = this.#options;
    if (shortages?.isShortage(failure) !== true) return fail(failure);
    try {
      return shortages.despiteShortageSync(() => this.#level.getSync(Buffer.from(key, 'latin1')));
    } catch (error) {
      return fail(error);
    }
  }

  async getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    const read = (): Promise<(Buffer | undefined)[]> =>
      this.#level.getMany(keys.map((key) => Buffer.from(key, 'latin1')));
    return (this.#options.shortages?.despiteShortage(read) ?? read()).catch(fail);
  }

  async batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    // A chained batch takes a fifth of the event-loop time of a batch that is passed as an array of objects.
    try {
      const batch = this.#level.batch();
      this.#countTables();
      for (const { key, value } of writes) {
        const bytes = Buffer.from(key, 'latin1');
        if (value === undefined) batch.del(bytes);
        else batch.put(bytes, asBuffer(value));
      }
      await this.#options.shortages?.whenFilesCanOpen();
      await batch.write({ sync: options.sync });
      if (options.sync) await this.#options.afterSync?.();
    } catch (error) {
      fail(error);
    }
  }

  snapshot(): EngineSnapshot {
    try {
      return new LevelEngineSnapshot(this.#level.snapshot());
    } catch (error) {
      return fail(error);
    }
  }

  iterate(start: string, end: string, options: IterateOptions = {}): EngineCursor {
    const isShort = (options.expected ?? options.limit ?? Infinity) <= SHORT_ENTRIES;
    const { snapshot, limit = Infinity } = options;
    const readAheadBytes = isShort ? READ_AHEAD_SHORT_BYTES : READ_AHEAD_LONG_BYTES;
    try {
      return new LevelCursor(
        this.#level.iterator({
          gte: Buffer.from(start, 'latin1'),
          lt: Buffer.from(end, 'latin1'),
          reverse: options.reverse === true,
          limit: limit === Infinity ? -1 : limit,
          fillCache: isShort,
          highWaterMarkBytes: readAheadBytes,
          ...(snapshot instanceof LevelEngineSnapshot ? { snapshot: snapshot.level } : {}),
        }),
        { limit, readAheadBytes },
        this.#mayOpenTables ? this.#options.shortages : undefined,
      );
    } catch (error) {
      return fail(error);
    }
  }

  async approximateSize(start: string, end: string): Promise<number> {
    const from = Buffer.from(start, 'latin1');
    return this.#level.approximateSize(from, Buffer.from(end, 'latin1')).catch(fail);
  }

  async compact(start: string, end: string): Promise<void> {
    const from = Buffer.from(start, 'latin1');
    await this.#options.shortages?.whenFilesCanOpen();
    await this.#level.compactRange(from, Buffer.from(end, 'latin1')).catch(fail);
  }
}

class LevelEngineSnapshot implements EngineSnapshot {
  readonly level: LevelSnapshot;

  constructor(level: LevelSnapshot) {
    this.level = level;
  }

  async close(): Promise<void> {
    await this.level.close().catch(fail);
  }
}

/**
 * A cursor that does not miss read errors. LevelDB skips a block that it cannot read, and reports the error only when
 * the iterator reaches its end. So every iterator that was used is driven to its end: a cursor with a limit asks for
 * one entry more than the limit, and a cursor that is closed early first seeks past its last key.
 */
class LevelCursor implements EngineCursor {
  readonly #source: LevelCursorSource;
  /** Number of entries that the limit still allows. */
  #left: number;
  /** The library ends a batch early once it exceeds this size. */
  readonly #readAheadBytes: number;
  readonly #shortages: ShortageWaits | undefined;
  #hasBegun = false;
  /** True once the iterator has reached its end without reporting an error. */
  #hasEnded = false;

  constructor(
    source: LevelCursorSource,
    options: { readonly limit: number; readonly readAheadBytes: number },
    shortages: ShortageWaits | undefined,
  ) {
    this.#shortages = shortages;
    this.#source = source;
    this.#left = options.limit;
    this.#readAheadBytes = options.readAheadBytes;
  }

  async nextBatch(count: number): Promise<readonly EngineEntry[]> {
    if (this.#hasEnded) return [];
    this.#hasBegun = true;
    if (this.#shortages !== undefined) await this.#shortages.whenFilesCanOpen();
    const size = count < this.#left ? count : this.#left + 1;
    const entries = await this.#source.nextv(size).catch(fail);
    this.#left -= entries.length;
    this.#hasEnded =
      entries.length === 0 || (this.#left === 0 && sizeOf(entries) <= this.#readAheadBytes);
    return entries.map(([key, value]) => [key.toString('latin1'), value]);
  }

  async close(): Promise<void> {
    try {
      if (!this.#hasBegun || this.#hasEnded) return;
      this.#source.seek(AFTER_ALL_KEYS);
      await this.#source.nextv(1).catch(fail);
    } finally {
      await this.#source.close().catch(fail);
    }
  }
}

/** Parses LevelDB's list of tables, which has lines such as ` 7:120['a' @ 1 : 1 .. 'b\x00' @ 2 : 1]`. */
function lastKeysIn(tables: string): Buffer[] {
  return [...tables.matchAll(/ : \d \.\. '(.*)' @ \d+ : \d\]$/gm)].map(([, escaped = '']) => {
    const key = escaped.replaceAll(/\\x([\da-f]{2})/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
    return Buffer.from(key, 'latin1');
  });
}

function sizeOf(entries: readonly [Buffer, Buffer][]): number {
  return entries.reduce((size, [key, value]) => size + key.length + value.length, 0);
}

const CODES: Readonly<Record<string, EngineErrorCode>> = {
  LEVEL_CORRUPTION: 'engine_corrupt',
  LEVEL_LOCKED: 'engine_locked',
  LEVEL_DATABASE_NOT_OPEN: 'engine_closed',
  LEVEL_ITERATOR_NOT_OPEN: 'engine_closed',
  LEVEL_SNAPSHOT_NOT_OPEN: 'engine_closed',
};

function fail(error: unknown): never {
  if (error instanceof EngineError) throw error;
  const code = codeOf(error);
  throw new EngineError(code ?? 'engine_io', messageOf(error), {}, error);
}

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${messageOf(error.cause)}`;
}

/**
 * Maps a library error to an engine error code. The library wraps errors during opening, so the innermost cause takes
 * precedence.
 */
function codeOf(error: unknown): EngineErrorCode | undefined {
  if (!(error instanceof Error)) return undefined;
  const inner = codeOf(error.cause);
  if (inner !== undefined) return inner;
  return 'code' in error && typeof error.code === 'string' ? CODES[error.code] : undefined;
}
