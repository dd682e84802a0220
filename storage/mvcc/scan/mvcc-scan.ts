/**
 * MVCC range scans, which merge the memtables with the engine's heads (newest versions).
 *
 * A scan captures the memtables, reads the cached heads and opens its engine cursor synchronously in the call. This
 * makes a batch consistent even during a checkpoint. A version at or below `ts` that was applied before the call is in
 * a captured memtable, in the head cache, or visible in the engine. A version leaves the heads only for the history. It
 * leaves the memtables only after it is in the engine and the stale cache entries are gone. Versions that are applied
 * later are above `ts` and are skipped (RANGE-1).
 *
 * A scan moves from one cached run to the next (head-cache.ts), and completes synchronously if they cover enough. Where
 * they end, it reads the rest from the engine, and caches the result if it is short. A row page (row-pages.ts) can
 * stand in for a run if the captured memtables hold all its changes.
 *
 * Spans that earlier scans found deleted are skipped (dead-spans.ts). A single key before such a span is looked up,
 * because a cursor would read the tombstones after it too. One batch steps over a bounded number of deleted keys. It
 * then ends, possibly without any row, and yields to the event loop.
 *
 * The history is read only for a key whose head is above `ts` and that has no visible version in the memtables.
 * Memtable cursors are never kept across an await, so every merge seeks again.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Slots } from '../../../base/slots.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { minTimestamp } from '../../../base/timestamp.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import type { Engine } from '../../engine/engine.ts';
import { yieldToEventLoop } from '../maintenance/batch-writer.ts';
import { DeadRun } from './dead-run.ts';
import type { DeadSpans } from '../cache/dead-spans.ts';
import type { TableCursor } from '../memtable/entry-blocks.ts';
import type { Head, HeadCache, HeadRun } from '../cache/head-cache.ts';
import { firstHeadFrom, headOf } from '../cache/head-cache.ts';
import type { PageLoader } from '../cache/page-loader.ts';
import { BulkVersion } from '../memtable/bulk-rows.ts';
import type { Memtable } from '../memtable/memtable.ts';
import {
  STORED_END,
  decodeHead,
  decodeHistoryKey,
  decodeHistoryValue,
  headKey,
  headSpan,
  headTimestamp,
  historyAtOrBelow,
  isNewer,
  keyOfHead,
} from '../mvcc-key.ts';
import type { MvccScanOptions, MvccScanResult, ScanRow, VersionInfo } from '../mvcc-types.ts';
import type { Page, RowPages } from '../cache/row-pages.ts';
import type { MemVersion } from '../memtable/version-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

export const LIMIT_ROWS_DEFAULT = threshold('mvcc-scan.LIMIT_ROWS_DEFAULT', 10_000, 4);
export const LIMIT_BYTES_DEFAULT = threshold('mvcc-scan.LIMIT_BYTES_DEFAULT', 1 << 20, 200);
/**
 * Bounds on the number of heads read from the engine at a time. Reading a few too many is cheaper than a second read.
 */
const HEADS_MIN = threshold('mvcc-scan.HEADS_MIN', 16, 1);
const HEADS_MAX = threshold('mvcc-scan.HEADS_MAX', 512, 2);
/** If no slot is free, a scan makes this many reads of `HEADS_MIN` first, so that a short one does not wait. */
const SHORT_READS = 2;
/** Maximum number of concurrent history lookups. */
const LOOKUPS_MAX = threshold('mvcc-scan.LOOKUPS_MAX', 32, 1);
/** After this many new rows inside dead spans, a scan tries a cursor, which is faster if no tombstones separate them. */
const LONE_ROWS_MAX = threshold('mvcc-scan.LONE_ROWS_MAX', 64, 1);

interface HeadSource {
  readonly engine: Engine;
  readonly heads: HeadCache;
  /** A long read takes a slot, because no statement is charged for its rows until it ends. */
  readonly slots: Slots;
}

/** The state of the store at the time of the call. */
export interface ScanLayers {
  readonly tables: readonly Memtable[];
  /** Undefined if the engine holds no versions. */
  readonly disk: HeadSource | undefined;
  readonly pages: RowPages | undefined;
  readonly copiesPages: boolean;
  /** Learns of the reads that a page would have served faster. */
  readonly loader: Pick<PageLoader, 'noteScan' | 'noteRow'> | undefined;
  /** The memtables hold every version above this timestamp. */
  readonly floorTs: Timestamp;
  readonly deadSpans: DeadSpans;
  readonly highestTs: Timestamp;
  readonly scheduler: Scheduler;
}

export function scanLayers(
  layers: ScanLayers,
  span: Span,
  ts: Timestamp,
  options: MvccScanOptions,
): MaybePromise<MvccScanResult> {
  if (span.start >= span.end) return { rows: [] };
  const batch = new ScanBatch(layers, span, ts, options);
  batch.skipDead();
  return continueScan(batch, layers);
}

function continueScan(batch: ScanBatch, layers: ScanLayers): MaybePromise<MvccScanResult> {
  const { disk, pages, floorTs } = layers;
  while (!batch.isEnded) {
    const page = pages?.pageAt(batch.position, batch.isReverse, batch.ts);
    if (page !== undefined && (page.changedFrom > batch.ts || page.changedFrom > floorTs)) {
      if (page.changedFrom > batch.ts && layers.copiesPages) batch.copyPage(page);
      else batch.mergePage(page);
      continue;
    }
    if (disk === undefined) {
      batch.merge(NO_HEADS, batch.bound);
      continue;
    }
    const run = batch.isReverse ? disk.heads.below(batch.position) : disk.heads.at(batch.position);
    if (run !== undefined) batch.mergeRun(run);
    else if (!batch.skipDead() && !batch.takeLoneKey(disk.engine))
      return scanEngine(batch, disk).then(() => continueScan(batch, layers));
  }
  batch.dead.endAt(batch.position);
  return batch.hasPending || batch.dead.isExhausted ? finishBatch(batch, layers) : batch.result();
}

/** Continues where the cache ends, until the batch is complete or skips past the entries that were read. */
async function scanEngine(batch: ScanBatch, source: HeadSource): Promise<void> {
  const { engine, heads: cache, slots } = source;
  const { isReverse, position, span } = batch;
  const { start, end } = headSpan(
    isReverse ? { start: span.start, end: position } : { start: position, end: span.end },
  );
  const { generation } = cache;
  let count = Math.min(
    Math.max(batch.limitRows + 1, HEADS_MIN.value) + batch.dead.total,
    HEADS_MAX.value,
  );
  const cursor = engine.iterate(start, end, { reverse: isReverse, expected: count });
  /**
   * The heads read so far, for the cache. This becomes undefined once there are too many, so that large scans are not
   * cached.
   */
  let seen = [] as readonly Head[] | undefined;
  /** The key up to which the engine has been read. */
  let until = position;
  /** A reverse scan's position is not among its keys, so it reports the first key that it finds. */
  let firstKey = isReverse ? undefined : position;
  batch.dead.endAt(position);
  const read = async (reads: number, countMax: number): Promise<void> => {
    for (let left = reads; left > 0 && !batch.isEnded && batch.position === until; left--) {
      const heads = (await cursor.nextBatch(Math.min(count, countMax))).map(headOf);
      const last = heads[heads.length - 1]?.key;
      const from = until;
      firstKey ??= heads[0]?.key;
      until = last === undefined ? batch.bound : isReverse ? last : keyAfter(last);
      const kept: number = (seen?.length ?? 0) + heads.length;
      seen = seen === undefined || kept > HEADS_MAX.value ? undefined : [...seen, ...heads];
      batch.mergeRun(
        isReverse
          ? { start: until, end: from, heads: heads.reverse() }
          : { start: from, end: until, heads },
      );
      batch.dead.endAt(batch.position);
      count = HEADS_MAX.value;
    }
  };
  try {
    if (!slots.hasFree) await read(SHORT_READS, HEADS_MIN.value);
    if (!batch.isEnded && batch.position === until) await slots.run(() => read(Infinity, Infinity));
  } finally {
    await cursor.close();
  }
  batch.loader?.noteScan(firstKey ?? span.start);
  if (seen !== undefined && cache.isEnabled) {
    if (isReverse) cache.add({ start: until, end: position }, seen.toReversed(), generation);
    else {
      // The span has no heads, which is typical where rows are appended. Cache the whole gap up to the next head, so
      // that later scans further along also hit the cache.
      if (seen.length === 0) until = await nextHeadFrom(engine, until);
      cache.add({ start: position, end: until }, seen, generation);
    }
  }
}

/** Returns the key of the first head at or above `key`, or `STORED_END` if there is none. */
async function nextHeadFrom(engine: Engine, key: Key): Promise<Key> {
  const { start, end } = headSpan({ start: key, end: STORED_END });
  const cursor = engine.iterate(start, end, { limit: 1 });
  try {
    const [entry] = await cursor.nextBatch(1);
    return entry === undefined ? STORED_END : keyOfHead(entry[0]);
  } finally {
    await cursor.close();
  }
}

async function finishBatch(
  batch: ScanBatch,
  { disk, scheduler }: ScanLayers,
): Promise<MvccScanResult> {
  if (disk !== undefined) await batch.resolvePending(disk.engine);
  // Yield here, because the caller will ask for the next batch immediately and could starve the event loop.
  if (batch.dead.isExhausted) await yieldToEventLoop(scheduler);
  return batch.result();
}

/** The heads from index `from` up to but excluding `to`. In a reverse scan, the indexes count down. */
interface HeadSlice {
  readonly heads: readonly Head[];
  readonly from: number;
  readonly to: number;
}

const NO_HEADS: HeadSlice = { heads: [], from: 0, to: 0 };

/** A row that needs a point lookup, because its version at the snapshot may be in the history. */
interface PendingRow {
  readonly index: number;
  readonly key: Key;
  readonly best: MemVersion | undefined;
}

class ScanBatch {
  readonly isReverse: boolean;
  readonly limitRows: number;
  readonly span: Span;
  readonly dead: DeadRun;
  readonly loader: ScanLayers['loader'];
  readonly ts: Timestamp;
  readonly #tables: readonly Memtable[];
  readonly #limitBytes: number;
  /** The result so far, with undefined as a placeholder for each pending row. */
  readonly #rows: (ScanRow | undefined)[] = [];
  #pending: PendingRow[] = [];
  #hasHoles = false;
  #bytes = 0;
  /** The start of the remaining span, or its exclusive end in a reverse scan. */
  position: Key;
  #isFull = false;
  #isOverPage = false;
  /** The last key had no row, and it is time to look for a dead span. */
  #maySkip = false;
  /** Number of rows that `takeLoneKey` has found in the memtables since it last left one to a cursor. */
  #loneRows = 0;
  /** True once a limit was reached or the whole span was read. */
  isEnded = false;

  constructor(layers: ScanLayers, span: Span, ts: Timestamp, options: MvccScanOptions) {
    this.#tables = layers.tables;
    this.loader = layers.loader;
    this.span = span;
    this.ts = ts;
    this.isReverse = options.reverse === true;
    this.limitRows = Math.max(1, options.limitRows ?? LIMIT_ROWS_DEFAULT.value);
    this.#limitBytes = options.limitBytes ?? LIMIT_BYTES_DEFAULT.value;
    this.position = this.isReverse ? span.end : span.start;
    const recordTs = minTimestamp(ts, layers.highestTs);
    this.dead = new DeadRun(layers.deadSpans, this.position, this.isReverse, recordTs);
  }

  /** The key at which the scan ends. */
  get bound(): Key {
    return this.isReverse ? this.span.start : this.span.end;
  }

  get hasPending(): boolean {
    return this.#pending.length > 0;
  }

  /** Moves the position past the dead span that it lies in. Returns false if there is none. */
  skipDead(): boolean {
    const { position } = this;
    this.position = this.dead.skip(position, this.bound, this.ts);
    this.isEnded = this.position === this.bound;
    return this.position !== position;
  }

  /** Reads the next key by a lookup if a dead span follows it. Returns false if a cursor must read on. */
  takeLoneKey(engine: Engine): boolean {
    const key = this.dead.loneKeyAt(this.position, this.ts);
    if (key === undefined) return false;
    let best: MemVersion | undefined;
    for (const table of this.#tables) best = newerMem(best, table.at(key, this.ts));
    if (best?.value !== undefined && ++this.#loneRows > LONE_ROWS_MAX.value) {
      this.#loneRows = 0;
      return false;
    }
    const head = best?.isHistorical === false ? undefined : this.#lookUp(engine, key);
    if (head === undefined) this.#addVersion(key, best);
    else this.#addBoth(head, best);
    this.#maySkip = true;
    this.#stopsAfter(key);
    return true;
  }

  #lookUp(engine: Engine, key: Key): Head | undefined {
    this.dead.noteLookup();
    this.loader?.noteRow(key);
    const engineKey = headKey(key);
    const stored = engine.getSync(engineKey);
    return stored && headOf([engineKey, stored]);
  }

  /**
   * Merges a run of heads with the memtables, from the current position to the far end of the run. The position must be
   * inside the run or on its boundary.
   */
  mergeRun(run: HeadRun): void {
    do this.#mergeUntilSkip(run);
    while (!this.isEnded && run.start < this.position && this.position < run.end);
  }

  /** Takes the rows of a page that has no changes at the snapshot, and so needs no merge. */
  copyPage({ rows, start, end }: Page): void {
    const { isReverse, bound } = this;
    const step = isReverse ? -1 : 1;
    const shift = isReverse ? 1 : 0;
    const to = rows.firstFrom(bound) - shift;
    for (let at = rows.firstFrom(this.position) - shift; at !== to; at += step) {
      const key = rows.key(at);
      this.#push({ key, value: rows.value(at) });
      if (this.#stopsAfter(key)) return;
    }
    this.isEnded = isReverse ? start <= bound : end >= bound;
    this.position = this.isEnded ? bound : isReverse ? start : end;
  }

  /** Like `mergeRun`, for as many of the page's rows as the batch can still take. */
  mergePage({ rows, from: ts, start, end }: Page): void {
    const wanted = this.limitRows - this.#rows.length;
    const near = rows.firstFrom(this.position);
    const far = rows.firstFrom(this.bound);
    const from = this.isReverse ? Math.max(far, near - wanted) : near;
    const to = this.isReverse ? near : Math.min(far, near + wanted);
    const heads = new Array<Head>(Math.max(0, to - from));
    for (let at = from; at < to; at++)
      heads[at - from] = { key: rows.key(at), value: rows.value(at), ts };
    const run = this.isReverse
      ? { start: from > far ? rows.key(from) : start, end: this.position, heads }
      : { start: this.position, end: to < far ? rows.key(to) : end, heads };
    this.#isOverPage = true;
    this.mergeRun(run);
    this.#isOverPage = false;
  }

  #mergeUntilSkip({ start, end, heads }: HeadRun): void {
    const { bound } = this;
    if (this.isReverse) {
      const until = start > bound ? start : bound;
      const from = firstHeadFrom(heads, this.position) - 1;
      const to = until === start ? -1 : firstHeadFrom(heads, until) - 1;
      this.merge({ heads, from, to }, until);
    } else {
      const until = end < bound ? end : bound;
      const from = firstHeadFrom(heads, this.position);
      const to = until === end ? heads.length : firstHeadFrom(heads, until);
      this.merge({ heads, from, to }, until);
    }
  }

  /**
   * Merges the memtables and the heads between the position and `until`. The heads must be complete for that span.
   * Returns early after a skip.
   */
  merge({ heads, from, to }: HeadSlice, until: Key): void {
    const { isReverse } = this;
    const cursors = this.#tables.map((table) =>
      isReverse ? table.cursorBelow(this.position) : table.cursorFrom(this.position),
    );
    let inTables = this.#nextKey(cursors, until);
    for (let i = from; i !== to; i += from < to ? 1 : -1) {
      const head = heads[i];
      if (head === undefined) break;
      const { key } = head;
      while (inTables !== undefined && (isReverse ? inTables > key : inTables < key)) {
        this.#addVersion(inTables, this.#takeFromTables(cursors, inTables));
        if (this.#stopsAfter(inTables)) return;
        inTables = this.#nextKey(cursors, until);
      }
      if (inTables === key) {
        this.#addBoth(head, this.#takeFromTables(cursors, key));
        inTables = this.#nextKey(cursors, until);
      } else {
        this.#addHead(head);
      }
      if (this.#stopsAfter(key)) return;
    }
    while (inTables !== undefined) {
      this.#addVersion(inTables, this.#takeFromTables(cursors, inTables));
      if (this.#stopsAfter(inTables)) return;
      inTables = this.#nextKey(cursors, until);
    }
    this.position = until;
    this.isEnded = until === this.bound;
  }

  async resolvePending(engine: Engine): Promise<void> {
    const pending = this.#pending;
    this.#pending = [];
    for (let from = 0; from < pending.length; from += LOOKUPS_MAX.value) {
      await Promise.all(
        pending.slice(from, from + LOOKUPS_MAX.value).map(async ({ index, key, best }) => {
          const found = newerOf(best, await readEngine(engine, key, this.ts));
          if (found?.value === undefined) return;
          this.#rows[index] = { key, value: found.value };
        }),
      );
    }
  }

  result(): MvccScanResult {
    // Without placeholders, every element is a row, so the cast is safe.
    const rows = this.#hasHoles
      ? this.#rows.filter((row) => row !== undefined)
      : (this.#rows as ScanRow[]);
    return this.#isFull ? { rows, resume: this.position } : { rows };
  }

  /** Returns the next key of any memtable in scan order, or undefined if there is none before `until`. */
  #nextKey(cursors: readonly TableCursor[], until: Key): Key | undefined {
    const { isReverse } = this;
    let best: Key | undefined;
    for (const { key } of cursors) {
      if (key === undefined) continue;
      if (isReverse ? key < until : key >= until) continue;
      if (best === undefined || (isReverse ? key > best : key < best)) best = key;
    }
    return best;
  }

  /** Returns the key's newest memtable version at or below the snapshot, and moves the cursors past the key. */
  #takeFromTables(cursors: readonly TableCursor[], key: Key): MemVersion | undefined {
    let best: MemVersion | undefined;
    for (const cursor of cursors) {
      if (cursor.key !== key) continue;
      best = newerMem(best, cursor.at(this.ts));
      cursor.move();
    }
    // An out-of-order version drops the page that it is written into, so a page already accounts for it.
    return this.#isOverPage && best?.isHistorical === true ? undefined : best;
  }

  #addBoth(head: Head, best: MemVersion | undefined): void {
    if (best === undefined) this.#addHead(head);
    else if (best.isHistorical) this.#addPending(head, best);
    else this.#addVersion(head.key, best);
  }

  #addVersion(key: Key, best: MemVersion | undefined): void {
    const value = best?.value;
    if (this.#isOverPage ? value === undefined : best instanceof BulkVersion)
      this.loader?.noteRow(key);
    if (value !== undefined) this.#push({ key, value });
    else this.#maySkip = this.dead.step();
  }

  #addHead(head: Head): void {
    if (head.ts > this.ts) this.#addPending(head, undefined);
    else if (hasValue(head)) this.#push(head);
    else this.#maySkip = this.dead.step();
  }

  /**
   * Adds a placeholder for a row that needs a lookup. It counts toward the limits, although the row may turn out not to
   * exist.
   */
  #addPending({ key }: Head, best: MemVersion | undefined): void {
    this.#pending.push({ index: this.#rows.length, key, best });
    this.dead.endAtRow(key);
    this.#hasHoles = true;
    this.#rows.push(undefined);
    this.#count(key.length);
  }

  #push(row: ScanRow): void {
    this.dead.endAtRow(row.key);
    this.#rows.push(row);
    this.#count(row.key.length + row.value.length);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#isFull = this.#rows.length >= this.limitRows || this.#bytes >= this.#limitBytes;
  }

  /** Returns whether the merge stops after this key, because the batch is full or the position has skipped ahead. */
  #stopsAfter(key: Key): boolean {
    if (!this.#isFull && !this.#maySkip) return false;
    this.#maySkip = false;
    const behind = this.isReverse ? key : keyAfter(key);
    this.position = behind;
    this.#isFull ||= this.dead.isExhausted;
    if (this.#isFull) this.isEnded = true;
    else this.skipDead();
    return this.isEnded || this.position !== behind;
  }
}

function hasValue(head: Head): head is Head & ScanRow {
  return head.value !== undefined;
}

/** Returns the newest version of `key` at or below `ts` in the engine. */
async function readEngine(
  engine: Engine,
  key: Key,
  ts: Timestamp,
): Promise<VersionInfo | undefined> {
  const head = engine.getSync(headKey(key));
  if (head !== undefined && headTimestamp(head) <= ts) return decodeHead(head);
  return readHistory(engine, key, ts);
}

/** Returns the newest version of `key` at or below `ts` in the history, ignoring the head. */
export async function readHistory(
  engine: Engine,
  key: Key,
  ts: Timestamp,
): Promise<VersionInfo | undefined> {
  const { start, end } = historyAtOrBelow(key, ts);
  const cursor = engine.iterate(start, end, { limit: 1 });
  try {
    const [entry] = await cursor.nextBatch(1);
    if (entry === undefined) return undefined;
    const { ts: foundTs, attemptId } = decodeHistoryKey(entry[0]);
    return { ts: foundTs, attemptId, value: decodeHistoryValue(entry[1]) };
  } finally {
    await cursor.close();
  }
}

export function newerMem(
  a: MemVersion | undefined,
  b: MemVersion | undefined,
): MemVersion | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  // The attempt ids are decoded on demand, and only break ties.
  if (a.ts !== b.ts) return b.ts > a.ts ? b : a;
  return isNewer(b.ts, b.attemptId, a.ts, a.attemptId) ? b : a;
}

export function newerOf(
  inMemory: MemVersion | undefined,
  inEngine: VersionInfo | undefined,
): VersionInfo | undefined {
  if (inMemory === undefined) return inEngine;
  if (inEngine === undefined) return inMemory.info();
  return isNewer(inEngine.ts, inEngine.attemptId, inMemory.ts, inMemory.attemptId)
    ? inEngine
    : inMemory.info();
}
