/**
 * Loads row pages (row-pages.ts) for short reads, which makes the page cache the node's buffer pool. A short scan of
 * the engine needs several trips through the thread pool, and a point read in an extent fetches and verifies a whole
 * block. A page serves both at once. It is also faster than a search of the bulk parts in the memtables.
 *
 * Loading costs far more than one such read, and is wasted if the rows are not read again. So every slow read earns
 * credit, and a load, which runs in the background, uses it up. Loading thus costs about as much as the slow reads did,
 * even if the cache is too small to help.
 *
 * At that rate, a new node would read the engine for thousands of statements while its cache stays almost empty. So a
 * load of bulk rows costs only the minimum, until such loads have added as many bytes as the cache can hold.
 */
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import { EngineError } from '../../engine/engine.ts';
import { yieldToForeground } from '../../../base/run-queue.ts';
import type { PageSources } from '../scan/packed-scan.ts';
import { bulkStartAt } from '../scan/bulk-scan.ts';
import { readPages, rowsOf } from '../scan/packed-scan.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Costs, in units of one row that is loaded from an extent. */
const POINT_READ_COST = 64;
const ROW_READ_COST = 16;
const SCAN_COST = 1024;
const LOOSE_ROW_COST = 8;
/** The first load waits for this many times the cost of a page. The same is charged for a load that finds no work. */
const START_PAGES = threshold('page-loader.START_PAGES', 4, 1);
/** A load that the cache has no space for is charged this many times its cost. */
const REFUSED_FACTOR = 16;
/** One request for many scattered rows can earn this many loads. */
const WANTED_MAX = threshold('page-loader.WANTED_MAX', 8, 1);
/** A load starts at most this many bytes before the key, so that its batch of a megabyte includes the key. */
const BEFORE_BYTES_MAX = threshold('page-loader.BEFORE_BYTES_MAX', 256 << 10, 100);

export interface LoaderPorts {
  readonly scheduler: Scheduler;
  readonly pageRows: number;
  /** The capacity of the cache. */
  readonly pageBytes: number;
  /** Returns the span around the key that pages may cover, or undefined if the key must not be cached. */
  readonly boundsOf: (key: Key) => Span | undefined;
  readonly sources: () => PageSources;
}

export class PageLoader {
  readonly #ports: LoaderPorts;
  #credit: number;
  readonly #startCost: number;
  #warmUpBytesLeft: number;
  /** The keys whose pages are to be loaded. The load of the first one is running. */
  readonly #wanted: Key[] = [];

  constructor(ports: LoaderPorts) {
    this.#ports = ports;
    this.#startCost = START_PAGES.value * ports.pageRows;
    this.#credit = -this.#startCost;
    this.#warmUpBytesLeft = ports.pageBytes;
  }

  notePointRead(key: Key): void {
    this.#earn(key, POINT_READ_COST);
  }

  /** Notes a row that was read from a bulk part or a single head, or a tombstone that was merged with a page. */
  noteRow(key: Key): void {
    this.#earn(key, ROW_READ_COST);
  }

  noteScan(key: Key): void {
    this.#earn(key, SCAN_COST);
  }

  #earn(key: Key, cost: number): void {
    if (this.#wanted.length === WANTED_MAX.value) return;
    this.#credit += cost;
    if (this.#credit < 0) return;
    this.#credit = -this.#startCost;
    if (this.#wanted.push(key) === 1) void this.#loadInBackground();
  }

  async #loadInBackground(): Promise<void> {
    const wanted = this.#wanted;
    try {
      for (let key; (key = wanted[0]) !== undefined; wanted.shift()) {
        await yieldToForeground(this.#ports.scheduler);
        const cost = await this.#load(key);
        this.#credit -= Math.max(0, cost - this.#startCost);
      }
    } catch (error) {
      // The engine has already reported any damage, and no reader waits for these rows.
      if (!(error instanceof EngineError)) throw error;
    } finally {
      wanted.length = 0;
    }
  }

  /** Loads the pages around the key, or applies the changes of the page that it has. Returns the cost. */
  async #load(key: Key): Promise<number> {
    const { boundsOf, sources } = this.#ports;
    const { pages, versions, layers } = sources();
    // This timestamp covers every write applied so far. The cache records the later ones, whatever their timestamps.
    const ts = versions.highestTs();
    const bounds = boundsOf(key);
    const gap = bounds && pages.beginLoad(key, bounds, versions.windowFloor());
    if (gap === undefined) {
      const page = bounds && pages.pageAt(key, false, ts);
      if (page === undefined || page.changes.size === 0) return 0;
      return page.changes.size * LOOSE_ROW_COST + (await rowsOf(versions, pages, page, ts)).count;
    }
    try {
      const bulkStart = bulkStartAt(layers, key);
      const first = bulkStart ?? (await this.#pageStartBefore(key, gap, ts));
      const start = first > gap.start ? first : gap.start;
      const { packed, until } = await readPages(sources(), { start, end: gap.end }, ts);
      const isKept = pages.finishLoad({ start, end: until }, packed, ts);
      if (isKept) reached('bulk: pages were loaded for short reads');
      if (isKept && bulkStart !== undefined && this.#warmUpBytesLeft > 0) {
        for (const { bytes } of packed) this.#warmUpBytesLeft -= bytes;
        return 0;
      }
      const rows = packed.reduce((sum, { count }) => sum + count, 0);
      return rows * (bulkStart === undefined ? LOOSE_ROW_COST : 1) * (isKept ? 1 : REFUSED_FACTOR);
    } finally {
      pages.endLoad();
    }
  }

  /** Starting at the key itself would leave ever smaller gaps before it, and fill them with ever smaller pages. */
  async #pageStartBefore(key: Key, { start }: Span, ts: Timestamp): Promise<Key> {
    const { sources, pageRows } = this.#ports;
    const options = { reverse: true, limitRows: pageRows, limitBytes: BEFORE_BYTES_MAX.value };
    return (await sources().versions.scan({ start, end: key }, ts, options)).resume ?? start;
  }
}
