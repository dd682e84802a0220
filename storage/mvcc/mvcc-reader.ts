/**
 * The reading half of the MVCC store (mvcc-store.ts): point reads, scans, validation and changes. It takes no lock, and
 * changes only the caches.
 *
 * A read checks the memtables first and then the engine. In the engine, the newest version of a key, its *head*, has a
 * fixed key. A read at a recent timestamp is therefore one synchronous point lookup. Only a snapshot that is older than
 * the head reads the history, asynchronously. Scans use cached heads where possible (head-cache.ts).
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise } from '../../base/maybe-promise.ts';
import type { DecodedColumns } from '../../base/packed-rows.ts';
import { PackedRows } from '../../base/packed-rows.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { maxTimestamp, TS_MAX, TS_ZERO } from '../../base/timestamp.ts';
import type { Scheduler } from '../../base/env/env.ts';
import { DeadSpans } from './cache/dead-spans.ts';
import type { ExtentEngine } from './extents/extent-engine.ts';
import { HeadCache } from './cache/head-cache.ts';
import { BulkVersion } from './memtable/bulk-rows.ts';
import { scanPage } from './scan/page-scan.ts';
import { Memtable } from './memtable/memtable.ts';
import { decodeHead, headKey, headTimestamp, headValue } from './mvcc-key.ts';
import type { ScanLayers } from './scan/mvcc-scan.ts';
import { hasNewerHead, hasNewerHeadInAny } from './scan/newer-heads.ts';
import { newerMem, newerOf, readHistory, scanLayers } from './scan/mvcc-scan.ts';
import type {
  ChangePage,
  ChangeQuery,
  MvccOptions,
  MvccScanOptions,
  MvccScanResult,
  PackedScanResult,
  PageBatch,
  VersionInfo,
} from './mvcc-types.ts';
import type { PageSources } from './scan/packed-scan.ts';
import { readPages, scanPacked } from './scan/packed-scan.ts';
import { PageLoader } from './cache/page-loader.ts';
import { RowPages } from './cache/row-pages.ts';
import type { MemVersion } from './memtable/version-rows.ts';
import { readChanges } from './scan/changes.ts';
import { isPieceKey, pieceSpanOf, rowKeyOf } from './large/piece-keys.ts';
import { Slots } from '../../base/slots.ts';
import { threshold } from '../../base/thresholds.ts';

/** A scan with a larger limit is background work, such as measuring a range, and does not load pages. */
const SHORT_SCAN_ROWS = threshold('mvcc-reader.SHORT_SCAN_ROWS', 1000, 4);
/** A read of fewer keys loads no pages for single heads. Short transactions would soon outdate those pages. */
const BATCH_KEYS_MIN = threshold('mvcc-reader.BATCH_KEYS_MIN', 32, 1);
/** The most old versions that one batch looks up concurrently. */
const HISTORY_READS_MAX = threshold('mvcc-reader.HISTORY_READS_MAX', 8, 1);
/**
 * A long read returns about 1 MiB. One may run for each such part of the page cache, and at least as many as LevelDB
 * has threads.
 */
const PAGE_BYTES_PER_READ = 4 << 20;
const LONG_READS_MIN = threshold('mvcc-reader.LONG_READS_MIN', 4, 1);
/** This many long reads take about a second, which is well below the timeout of a request. */
const BACKLOG_READS = threshold('mvcc-reader.BACKLOG_READS', 64, 2);
const NO_HEAD_CACHE = new HeadCache(0);

export interface StartState {
  readonly options: MvccOptions;
  readonly highestTs: Timestamp;
  readonly isEngineEmpty: boolean;
}

export abstract class MvccReader {
  protected readonly scheduler: Scheduler;
  protected readonly engine: ExtentEngine;
  protected readonly options: MvccOptions;
  /** Cache of the heads that scans have read from the engine. */
  protected readonly heads: HeadCache;
  protected readonly pages: RowPages;
  readonly #loader: PageLoader;
  readonly #longReads: Slots;
  #pageBoundsOf: ((key: Key) => Span | undefined) | undefined;
  /** The reads that fill pages. Their scans bypass both caches. */
  readonly #forPages: PageSources['versions'] = {
    get: (key, ts) => this.get(key, ts),
    scan: (span, ts, options = {}) =>
      scanLayers(this.#scanLayers(undefined, NO_HEAD_CACHE), span, ts, options),
    newerInMemory: (span, ts) => this.newerInMemory(span, ts),
    windowFloor: () => this.windowFloor(),
    highestTs: () => this.latestTs,
  };
  protected readonly deadSpans = new DeadSpans({
    tables: () => this.tables(),
    floor: () => this.windowFloor(),
  });
  /** The memtable that receives all applied versions. */
  protected active: Memtable;
  /**
   * The previous memtable, which is being flushed or is kept for validation. Only `clear` and `clearStaged` modify it.
   */
  protected frozen: Memtable | undefined;
  /** True if no version was ever written to the engine, so that reads can skip it. */
  protected isEngineEmpty: boolean;
  /** The highest timestamp applied or installed. */
  protected latestTs: Timestamp;
  /** The highest timestamp that a snapshot installation wrote to the engine without passing through the memtables. */
  protected installedTs = TS_ZERO;

  protected constructor(scheduler: Scheduler, engine: ExtentEngine, start: StartState) {
    this.scheduler = scheduler;
    this.engine = engine;
    this.options = start.options;
    this.heads = new HeadCache(start.options.headCacheBytes);
    this.pages = new RowPages(start.options);
    this.#longReads = new Slots(
      Math.max(LONG_READS_MIN.value, Math.floor(start.options.pageBytes / PAGE_BYTES_PER_READ)),
    );
    this.#loader = new PageLoader({
      scheduler,
      pageRows: start.options.pageRows,
      pageBytes: start.options.pageBytes,
      boundsOf: (key) => {
        const bounds = this.#pageBoundsOf?.(rowKeyOf(key));
        return bounds && isPieceKey(key) ? pieceSpanOf(bounds) : bounds;
      },
      sources: () => this.#pageSources(),
    });
    this.latestTs = start.highestTs;
    this.isEngineEmpty = start.isEngineEmpty;
    this.active = new Memtable(start.highestTs);
  }

  get(key: Key, ts: Timestamp): MaybePromise<Uint8Array | undefined> {
    const page = this.pages.pageValidFor(key, ts);
    return page === undefined ? this.#getUncached(key, ts, false) : page.rows.find(key);
  }

  getMany(keys: readonly Key[], ts: Timestamp): MaybePromise<(Uint8Array | undefined)[]> {
    const pages = new Array<PackedRows | undefined>(keys.length);
    for (let i = 0; i < keys.length; i++)
      pages[i] = this.pages.pageValidFor(keys[i] as Key, ts)?.rows;
    const values: (Uint8Array | undefined)[] = PackedRows.findEach(pages, keys);
    for (let i = 0; i < keys.length; i++) {
      if (pages[i] !== undefined) continue;
      const key = keys[i] as Key;
      const value = this.#getUncached(key, ts, keys.length >= BATCH_KEYS_MIN.value);
      if (isPromise(value)) return this.#getRest(keys, ts, values.slice(0, i), value);
      values[i] = value;
    }
    return values;
  }

  async #getRest(
    keys: readonly Key[],
    ts: Timestamp,
    values: (Uint8Array | undefined)[],
    next: Promise<Uint8Array | undefined>,
  ): Promise<(Uint8Array | undefined)[]> {
    values.push(await next);
    // Each reader takes the next key, so that the engine looks up several old versions at a time.
    let at = values.length;
    const read = async (): Promise<void> => {
      try {
        for (let i = at++; i < keys.length; i = at++) {
          const value = this.get(keys[i] as Key, ts);
          values[i] = isPromise(value) ? await value : value;
        }
      } finally {
        at = keys.length;
      }
    };
    const readers = Array.from(
      { length: Math.min(HISTORY_READS_MAX.value, keys.length - at) },
      read,
    );
    // No cursor may stay open after a failure.
    await Promise.allSettled(readers);
    await Promise.all(readers);
    return values;
  }

  #getUncached(key: Key, ts: Timestamp, isInBatch: boolean): MaybePromise<Uint8Array | undefined> {
    const best = this.#inMemory(key, ts);
    if (best instanceof BulkVersion) this.#loader.noteRow(key);
    if (this.#isFinalInMemory(best)) return best?.value;
    const { blockReads } = this.engine;
    const head = this.engine.getSync(headKey(key));
    if (this.engine.blockReads > blockReads) this.#loader.notePointRead(key);
    else if (isInBatch && head !== undefined && this.pages.pageAt(key, false, TS_MAX) === undefined)
      this.#loader.noteRow(key);
    if (best === undefined && (head === undefined || headTimestamp(head) <= ts)) {
      return head === undefined ? undefined : headValue(head);
    }
    const version = this.#belowHead(key, ts, best, head);
    return isPromise(version) ? version.then((found) => found?.value) : version?.value;
  }

  versionAt(key: Key, ts: Timestamp): MaybePromise<VersionInfo | undefined> {
    const best = this.#inMemory(key, ts);
    if (this.#isFinalInMemory(best)) return best;
    return this.#belowHead(key, ts, best, this.engine.getSync(headKey(key)));
  }

  newest(key: Key): VersionInfo | undefined {
    return this.#newestBeside(key, this.active.newest(key));
  }

  #newestBeside(key: Key, active: MemVersion | undefined): VersionInfo | undefined {
    const best = this.#hidesFrozen(active) ? active : newerMem(active, this.frozen?.newest(key));
    if (this.#isFinalInMemory(best)) return best;
    const head = this.engine.getSync(headKey(key));
    return newerOf(best, head === undefined ? undefined : decodeHead(head));
  }

  newestValue(key: Key, seenTs: Timestamp | undefined): Omit<VersionInfo, 'attemptId'> | undefined {
    const active = this.active.newest(key);
    // Every version above the floor is in the memtables. If they lack the key, its value at `seenTs` is the newest.
    const isRecent = active === undefined && seenTs !== undefined && seenTs >= this.windowFloor();
    const page = isRecent ? this.pages.pageValidFor(key, seenTs) : undefined;
    if (page === undefined || this.frozen?.newest(key) !== undefined)
      return this.#newestBeside(key, active);
    return { ts: TS_ZERO, value: page.rows.find(key) };
  }

  scan(span: Span, ts: Timestamp, options: MvccScanOptions = {}): MaybePromise<MvccScanResult> {
    const inPage = this.options.copiesPages ? scanPage(this.pages, span, ts, options) : undefined;
    if (inPage !== undefined) return inPage;
    const isShort = (options.limitRows ?? Infinity) <= SHORT_SCAN_ROWS.value;
    const layers = this.#scanLayers(this.pages, this.heads, isShort ? this.#loader : undefined);
    return scanLayers(layers, span, ts, options);
  }

  #scanLayers(pages: RowPages | undefined, heads: HeadCache, loader?: PageLoader): ScanLayers {
    return {
      tables: this.tables(),
      disk: this.isEngineEmpty ? undefined : { engine: this.engine, heads, slots: this.#longReads },
      loader,
      pages,
      copiesPages: this.options.copiesPages,
      floorTs: this.windowFloor(),
      deadSpans: this.deadSpans,
      highestTs: this.latestTs,
      scheduler: this.scheduler,
    };
  }

  get hasReadBacklog(): boolean {
    return this.#longReads.waitingCount >= BACKLOG_READS.value;
  }

  /** Number of keys that scans have stepped over because they had no row at the snapshot. */
  get deadKeysScanned(): number {
    return this.deadSpans.steppedCount;
  }

  scanPacked(
    span: Span,
    ts: Timestamp,
    limitBytes: number,
    decodedOf?: DecodedColumns,
  ): MaybePromise<PackedScanResult> {
    return scanPacked(this.#pageSources(decodedOf), span, ts, limitBytes);
  }

  readPages(span: Span, ts: Timestamp): MaybePromise<PageBatch> {
    return readPages(this.#pageSources(), span, ts);
  }

  #pageSources(decodedOf?: DecodedColumns): PageSources {
    const { pageRows } = this.options;
    const layers = { tables: this.tables(), engine: this.engine, pageRows, slots: this.#longReads };
    const { pages, deadSpans } = this;
    return { versions: this.#forPages, pages, deadSpans, layers, decodedOf };
  }

  setPageBounds(boundsOf: (key: Key) => Span | undefined): void {
    this.#pageBoundsOf = boundsOf;
  }

  hasNewer(span: Span, afterTs: Timestamp): MaybePromise<boolean> {
    if (this.newerInMemory(span, afterTs)) return true;
    if (this.isEngineEmpty || afterTs >= this.windowFloor()) return false;
    return hasNewerHead(this.engine, span, afterTs);
  }

  hasNewerInAny(spans: readonly Span[], afterTs: Timestamp): MaybePromise<boolean> {
    if (spans.some((span) => this.newerInMemory(span, afterTs))) return true;
    return hasNewerHeadInAny(this.engine, spans, afterTs);
  }

  newerInMemory(span: Span, afterTs: Timestamp): boolean {
    return (
      this.active.hasNewer(span, afterTs) ||
      (this.frozen !== undefined && this.#frozenAbove(afterTs)?.hasNewer(span, afterTs) === true)
    );
  }

  firstNewerInMemory(span: Span, afterTs: Timestamp): Key | undefined {
    const active = this.active.firstNewer(span, afterTs);
    const frozen = this.#frozenAbove(afterTs)?.firstNewer(span, afterTs);
    return active === undefined || (frozen !== undefined && frozen < active) ? frozen : active;
  }

  windowFloor(): Timestamp {
    return maxTimestamp((this.frozen ?? this.active).floorTs, this.installedTs);
  }

  highestTs(): Timestamp {
    return this.latestTs;
  }

  hasChangesInMemory(span: Span, afterTs: Timestamp): boolean | undefined {
    // FEED-8: the versions of a Raft snapshot do not pass through the memtables.
    const floor = isBroken('FEED-8') ? (this.frozen ?? this.active).floorTs : this.windowFloor();
    return afterTs >= floor || this.isEngineEmpty ? this.newerInMemory(span, afterTs) : undefined;
  }

  changes(query: ChangeQuery): Promise<ChangePage> {
    const { span, after } = query;
    const isRecent = this.hasChangesInMemory(span, after) !== undefined;
    const engine = isRecent ? undefined : this.engine.withNewer(span, after);
    const whole = this.isEngineEmpty ? undefined : this.engine;
    return readChanges({ tables: this.tables(), engine, whole }, query);
  }

  /** Returns the memtables, newest first. */
  protected tables(): Memtable[] {
    return this.frozen === undefined ? [this.active] : [this.active, this.frozen];
  }

  #inMemory(key: Key, ts: Timestamp): MemVersion | undefined {
    const active = this.active.at(key, ts);
    return this.#hidesFrozen(active) ? active : newerMem(active, this.frozen?.at(key, ts));
  }

  /** Returns true if a version of the active memtable is newer than the whole frozen one. */
  #hidesFrozen(active: MemVersion | undefined): boolean {
    return this.frozen === undefined || (active !== undefined && active.ts > this.active.floorTs);
  }

  /** Returns the frozen memtable if it may have versions above `ts`. */
  #frozenAbove(ts: Timestamp): Memtable | undefined {
    return ts < this.active.floorTs ? this.frozen : undefined;
  }

  /** Returns whether the memtable result is final, so that the engine need not be read. */
  #isFinalInMemory(best: MemVersion | undefined): boolean {
    return this.isEngineEmpty || (best !== undefined && !best.isHistorical);
  }

  #belowHead(
    key: Key,
    ts: Timestamp,
    best: MemVersion | undefined,
    head: Buffer | undefined,
  ): MaybePromise<VersionInfo | undefined> {
    if (head === undefined) return newerOf(best, undefined);
    const newest = decodeHead(head);
    if (newest.ts <= ts) return newerOf(best, newest);
    return readHistory(this.engine, key, ts).then((older) => newerOf(best, older));
  }
}
