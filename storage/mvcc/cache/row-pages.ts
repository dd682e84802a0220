/**
 * A cache of row pages, which large scans and frequent short reads (page-loader.ts) fill. A page holds all rows of a
 * span in packed form, as of its timestamp `from`, and lists the keys that have changed since. A reader uses the page
 * directly or overlays the changes. The first reader that sees all the changes stores the result back as the new page.
 *
 *   page [k, r)    from 100    rows k1 k4 m2 p9    changed: m2 at 130
 *
 *   a snapshot at  90   cannot use the page, and scans the versions (mvcc-scan.ts)
 *                 120   reads the page as it is
 *                 150   overlays m2, and the page is then valid from 130 with no changes
 *
 * Every write is reported to this cache in the same synchronous step that applies it. A page does not depend on whether
 * its versions are in a memtable or in the engine, so checkpoints do not invalidate it.
 *
 * The cache is bounded by bytes, including the data that readers attach to pages (see `CacheAllowance`). Eviction is
 * scan-resistant. A clock hand evicts a page only if it was not among the last 3n page reads, where n is the number of
 * cached pages. If the hand finds no such page, the new page is not cached. Part of a table of up to three times the
 * cache size thus stays cached, whereas with LRU each scan would evict the pages that the next scan reads first.
 *
 * Decoded columns are much smaller than rows. A reader that needs only its columns *offers* the page's rows, and the
 * cache drops offered rows when it needs their space. Such a page keeps an outline of its rows (row-outline.ts) and the
 * attached data, until one of its keys changes. Repeated scans of a few columns of a much larger table thus read no
 * rows.
 *
 * All methods are synchronous.
 */
import { must } from '../../../base/assert.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { CacheAllowance, PackedRows } from '../../../base/packed-rows.ts';
import { packRows } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MIN, prefixSpan, spanContains } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, maxTimestamp, minTimestamp } from '../../../base/timestamp.ts';
import type { MvccOptions, MvccWrite } from '../mvcc-types.ts';
import { RowOutline, ownKey } from './row-outline.ts';
import { SpanList } from '../span-list.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * A page is dropped instead of patched when it has more changes than rows. A small page may still have up to this many
 * changes.
 */
const CHANGES_MIN = threshold('row-pages.CHANGES_MIN', 100, 1);
/** Maximum number of pages that the eviction hand passes over for one insertion. */
const HAND_STEPS = threshold('row-pages.HAND_STEPS', 4, 1);
/** A page may be evicted once it has gone unread for this many page reads per cached page. */
const EVICTION_AGE_FACTOR = 3;
const PAGE_BYTES = 500;
/** The memory of one entry in a page's list of changes, without its key. */
const CHANGE_BYTES = 64;

export interface Page extends Span {
  readonly rows: PackedRows;
  readonly from: Timestamp;
  /**
   * `changes` maps each changed key to the timestamp of its latest change. `changedFrom` is the timestamp of the
   * earliest change.
   */
  readonly changes: ReadonlyMap<Key, Timestamp>;
  readonly changedFrom: Timestamp;
  /**
   * Space for data that readers derive from the current rows, such as decoded columns. It is replaced whenever the rows
   * are.
   */
  readonly annex: CacheAllowance | undefined;
}

class CachedPage implements Page {
  readonly start: Key;
  readonly end: Key;
  rows: PackedRows;
  from: Timestamp;
  changes = new Map<Key, Timestamp>();
  changedFrom = TS_MAX;
  changeBytes = 0;
  annex: CacheAllowance | undefined;
  annexBytes = 0;
  /** Value of the cache's read counter when this page was last read. */
  readAt: number;
  /** The page's index in the list of offered pages, or -1. */
  offerIndex = -1;

  constructor({ start, end }: Span, rows: PackedRows, from: Timestamp, readAt: number) {
    this.start = ownKey(start);
    this.end = ownKey(end);
    this.rows = rows;
    this.from = from;
    this.readAt = readAt;
  }

  get bytes(): number {
    const ownBytes = PAGE_BYTES + this.start.length + this.end.length + this.changeBytes;
    return ownBytes + this.rows.bytes + this.annexBytes;
  }
}

/** A span whose rows are being read for the cache, and the writes that have been applied to it since. */
interface Load extends Span {
  readonly generation: number;
  readonly changes: [Key, Timestamp][];
}

export class RowPages {
  readonly #bytesMax: number;
  /** Maximum number of rows in a newly built page. */
  readonly rowsMax: number;
  readonly #pages = new SpanList<CachedPage>();
  #bytes = 0;
  #reads = 0;
  #hand: Key = KEY_MIN;
  #generation = 0;
  /** The pages whose rows may be dropped, roughly in the order in which they were offered. */
  readonly #offered: CachedPage[] = [];
  /** Values of `#reads` when the cache was last under each kind of pressure (see `CacheAllowance`). */
  #tightAt = -Infinity;
  #fullAt = -Infinity;
  #load: Load | undefined;

  constructor({ pageBytes, pageRows }: Pick<MvccOptions, 'pageBytes' | 'pageRows'>) {
    this.#bytesMax = pageBytes;
    this.rowsMax = pageRows;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#pages.size;
  }

  /**
   * Changes whenever `removeSpan` is called. A reader may cache pages only if this has not changed since it began
   * reading.
   */
  get generation(): number {
    return this.#generation;
  }

  /** Returns the page that contains `key`, or else the first page after it. */
  from(key: Key): Page | undefined {
    this.#reads++;
    const page = this.#pages.endingAbove(key);
    if (page === undefined || page.start > key) return page;
    page.readAt = this.#reads;
    this.#withdrawOffer(page);
    return page;
  }

  /** Like `from`, but does not count as a read. */
  peek(key: Key): Page | undefined {
    return this.#pages.endingAbove(key);
  }

  /** Returns the page that has the key's correct value at `ts`, if there is one. */
  pageValidFor(key: Key, ts: Timestamp): Page | undefined {
    const page = this.pageAt(key, false, ts);
    return page !== undefined && page.changedFrom <= ts && page.changes.has(key) ? undefined : page;
  }

  /**
   * Returns the page for a short read at `ts` of the key, or of the keys just below it. The page counts as recently
   * read, but the other pages do not age, because short reads are far more frequent than large scans.
   */
  pageAt(key: Key, isBelow: boolean, ts: Timestamp): Page | undefined {
    if (this.#pages.size === 0) return undefined;
    const page = isBelow ? this.#pages.endingFrom(key) : this.#pages.endingAbove(key);
    if (page === undefined || (isBelow ? page.start >= key : page.start > key)) return undefined;
    if (page.from > ts || page.rows instanceof RowOutline) return undefined;
    page.readAt = this.#reads;
    if (page.offerIndex >= 0) this.#withdrawOffer(page);
    return page;
  }

  /**
   * Starts to record the writes to the gap between pages that contains `key`, and returns the part of the gap within
   * `bounds`. Returns undefined if the key has a page, unless that page has changes which have left the memtables.
   */
  beginLoad(key: Key, bounds: Span, floorTs: Timestamp): Span | undefined {
    const here = this.#pages.endingAbove(key);
    if (here !== undefined && here.start <= key) {
      if (here.changedFrom > floorTs) return undefined;
      this.#remove(here);
    }
    const after = this.#pages.endingAbove(key)?.start ?? bounds.end;
    const before = this.#pages.lastEndingAtOrBelow(key)?.end ?? bounds.start;
    const start = before > bounds.start ? before : bounds.start;
    const end = after < bounds.end ? after : bounds.end;
    this.#load = { start, end, generation: this.#generation, changes: [] };
    return this.#load;
  }

  /** Caches the rows that the current load has read at `from`. Returns whether all of them were cached. */
  finishLoad(span: Span, packed: readonly PackedRows[], from: Timestamp): boolean {
    const { generation, changes } = must(this.#load);
    this.endLoad();
    if (generation !== this.#generation) return false;
    this.#reads += packed.length;
    const annexes = this.addAll(span, packed, from, false);
    for (const [key, ts] of changes) this.note([{ key, value: null }], ts);
    return !annexes.includes(undefined);
  }

  endLoad(): void {
    this.#load = undefined;
  }

  /** Caches the consecutive pages of a span, like `add`. A span without rows becomes one empty page. */
  addAll(
    span: Span,
    packed: readonly PackedRows[],
    from: Timestamp,
    mayDropRows: boolean,
  ): (CacheAllowance | undefined)[] {
    const annexes: (CacheAllowance | undefined)[] = [];
    for (let i = 0, { start } = span; start < span.end; i++) {
      const end = packed[i + 1]?.key(0) ?? span.end;
      annexes.push(this.add({ start, end }, packed[i] ?? packRows([]), from, mayDropRows));
      start = end;
    }
    return annexes;
  }

  /**
   * Caches a page, and returns its allowance if it was cached. `rows` must be all rows of the span, unchanged from
   * `from` until now. `mayDropRows` lets the page displace offered rows.
   */
  add(
    span: Span,
    rows: PackedRows,
    from: Timestamp,
    mayDropRows = false,
  ): CacheAllowance | undefined {
    if (crossesIndexes(span)) return undefined;
    for (;;) {
      const next = this.#pages.endingAbove(span.start);
      if (next === undefined || next.start >= span.end) break;
      // A concurrent scan may already have cached this span.
      if (!(next.rows instanceof RowOutline)) return undefined;
      if (next.start === span.start && next.end === span.end) return this.#restore(next, rows);
      this.#remove(next);
    }
    const page = new CachedPage(span, rows, from, this.#reads);
    if (!this.#makeRoom(page.bytes, mayDropRows)) return undefined;
    this.#newAllowance(page);
    this.#pages.insert(page);
    this.#bytes += page.bytes;
    this.#absorbEmptyBefore(page);
    return page.annex;
  }

  /**
   * Gives a page its rows back, if there is space. They are the rows that it had, because a change removes the page.
   */
  #restore(page: CachedPage, rows: PackedRows): CacheAllowance | undefined {
    page.readAt = this.#reads;
    if (this.#makeRoom(rows.bytes - page.rows.bytes, true)) this.#setRows(page, rows);
    return page.annex;
  }

  #setRows(page: CachedPage, rows: PackedRows): void {
    this.#bytes += rows.bytes - page.rows.bytes;
    page.rows = rows;
  }

  /** Replaces a page's rows with `rows`, which must include all of its pending changes. */
  renew(page: Page, rows: PackedRows): void {
    const kept = this.#pages.endingAbove(page.start);
    if (kept !== page) return;
    this.#withdrawOffer(kept);
    this.#bytes -= kept.bytes;
    for (const ts of kept.changes.values()) kept.from = maxTimestamp(kept.from, ts);
    kept.rows = rows;
    kept.changes = new Map();
    kept.changedFrom = TS_MAX;
    kept.changeBytes = 0;
    this.#newAllowance(kept);
    this.#bytes += kept.bytes;
    // Drop a page that has grown too large. The next scan rebuilds it as several pages.
    if (rows.count > 2 * this.rowsMax) this.#remove(kept);
    else this.#absorbEmptyBefore(kept);
  }

  /**
   * Merges an empty page with an empty predecessor. A queue table would otherwise accumulate empty pages that every
   * scan has to cross.
   */
  #absorbEmptyBefore(page: CachedPage): void {
    const before = page.rows.count === 0 ? this.#pages.endingFrom(page.start) : undefined;
    if (before?.end !== page.start || before.rows.count + before.changes.size > 0) return;
    if (crossesIndexes({ start: before.start, end: page.end })) return;
    this.#remove(before);
    this.#remove(page);
    const from = maxTimestamp(before.from, page.from);
    this.add({ start: before.start, end: page.end }, page.rows, from);
  }

  /** Records writes that were just applied as changes of the pages that contain them. */
  note(writes: readonly MvccWrite[], ts: Timestamp): void {
    const load = this.#load;
    if (load !== undefined) {
      for (const { key } of writes) if (spanContains(load, key)) load.changes.push([key, ts]);
    }
    if (this.#pages.size === 0) return;
    let page: CachedPage | undefined;
    for (let i = 0; i < writes.length; i++) {
      const { key } = writes[i] as MvccWrite;
      // Writes usually arrive in key order, so try the previous page first.
      if (page === undefined || key < page.start || key >= page.end) {
        page = this.#pages.endingAbove(key);
        if (page === undefined || page.start > key) continue;
      }
      if (page.rows instanceof RowOutline) {
        this.#remove(page);
        page = undefined;
        continue;
      }
      if (page.offerIndex >= 0) this.#withdrawOffer(page);
      const { changes } = page;
      const known = changes.get(key);
      const bytes = known === undefined ? CHANGE_BYTES + key.length : 0;
      changes.set(key, maxTimestamp(known ?? ts, ts));
      page.changeBytes += bytes;
      this.#bytes += bytes;
      page.changedFrom = minTimestamp(page.changedFrom, ts);
      const isFew = changes.size <= Math.max(CHANGES_MIN.value, page.rows.count);
      if (isFew && this.#bytes <= this.#bytesMax) continue;
      this.#remove(page);
      page = undefined;
    }
  }

  /** Drops the pages that overlap a span whose versions are being removed or replaced. */
  removeSpan({ start, end }: Span): void {
    this.#generation++;
    for (;;) {
      const page = this.#pages.endingAbove(start);
      if (page === undefined || page.start >= end) return;
      this.#remove(page);
    }
  }

  #newAllowance(page: CachedPage): void {
    const annex: CacheAllowance = {
      resize: (bytes) => {
        if (page.annex !== annex || !this.#makeRoom(bytes - page.annexBytes, true)) return false;
        // `#makeRoom` may have evicted this very page.
        if (page.annex !== annex) return false;
        this.#bytes += bytes - page.annexBytes;
        page.annexBytes = bytes;
        return true;
      },
      pressure: () =>
        this.#isOld(this.#tightAt) ? 'none' : this.#isOld(this.#fullAt) ? 'tight' : 'full',
      offerRows: () => {
        const { rows, changes } = page;
        if (page.annex !== annex || page.offerIndex >= 0 || changes.size > 0) return;
        if (rows instanceof RowOutline || rows.count === 0) return;
        page.offerIndex = this.#offered.push(page) - 1;
      },
    };
    page.annex = annex;
    page.annexBytes = 0;
  }

  #makeRoom(bytes: number, mayDropRows: boolean): boolean {
    const isFull = (): boolean => this.#bytes + bytes > this.#bytesMax;
    for (let step = 0; step < HAND_STEPS.value && isFull();) {
      const page = this.#pages.endingAbove(this.#hand) ?? this.#pages.first;
      if (page === undefined) break;
      this.#hand = page.end;
      if (this.#isOld(page.readAt)) this.#remove(page);
      else step++;
    }
    while (isFull()) {
      this.#tightAt = this.#reads;
      if (!mayDropRows) return false;
      // Take the latest offer, so that a large scan gives up its own rows before those of other tables.
      const page = this.#offered.at(-1);
      if (page === undefined) {
        this.#fullAt = this.#reads;
        return false;
      }
      this.#withdrawOffer(page);
      this.#setRows(page, new RowOutline(page.rows));
    }
    return true;
  }

  #isOld(readAt: number): boolean {
    return this.#reads - readAt > EVICTION_AGE_FACTOR * this.#pages.size;
  }

  #withdrawOffer(page: CachedPage): void {
    if (page.offerIndex < 0) return;
    const last = must(this.#offered.pop());
    if (last !== page) {
      this.#offered[page.offerIndex] = last;
      last.offerIndex = page.offerIndex;
    }
    page.offerIndex = -1;
  }

  #remove(page: CachedPage): void {
    this.#withdrawOffer(page);
    this.#pages.remove(page);
    this.#bytes -= page.bytes;
    page.annex = undefined;
  }
}

/** Readers decode a column for all rows of a page, so those must be entries of one index. */
function crossesIndexes({ start, end }: Span): boolean {
  const prefix = indexPrefixOf(start);
  // A span that begins at a table's own prefix has the empty one.
  return prefix !== undefined && (prefix.length === 0 || end > prefixSpan(prefix).end);
}
