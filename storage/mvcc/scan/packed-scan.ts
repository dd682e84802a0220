/**
 * Large scans, which return row pages (row-pages.ts) instead of single rows. A scan moves from page to page,
 * synchronously as long as the pages are cached.
 *
 * Where no page is cached, or the page is newer than the snapshot, the rows are read by an ordinary scan or from
 * bulk-loaded data (bulk-scan.ts). They are then packed, and cached as pages if they have not changed since the
 * snapshot. A page without rows serves only a reader that has its columns, and counts as not cached for any other.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { abandon, isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type {
  DecodedColumns,
  PackedPart,
  PackedRows,
  KeyChange,
} from '../../../base/packed-rows.ts';
import {
  packRows,
  sizeOfPart,
  partOf,
  patched,
  patchedParts,
  rowsOfPart,
} from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { minTimestamp } from '../../../base/timestamp.ts';
import type { DeadSpans } from '../cache/dead-spans.ts';
import type { BulkLayers, BulkStretch } from './bulk-scan.ts';
import { firstStretch, readStretch } from './bulk-scan.ts';
import type { Mvcc } from '../mvcc.ts';
import type { PackedScanResult, PageBatch } from '../mvcc-types.ts';
import { RowOutline } from '../cache/row-outline.ts';
import type { Page, RowPages } from '../cache/row-pages.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Number of pages to read at a time on a cache miss. */
const READ_PAGES = threshold('packed-scan.READ_PAGES', 8, 1);
/**
 * Every page counts as at least this size, so that one batch covers a bounded number of pages even if they are empty.
 */
const PART_BYTES_MIN = threshold('packed-scan.PART_BYTES_MIN', 500, 8);
/** Maximum number of pages without rows that one read of their rows covers. */
const OUTLINES_AHEAD_MAX = threshold('packed-scan.OUTLINES_AHEAD_MAX', 64, 1);

type Versions = Pick<Mvcc, 'get' | 'scan' | 'newerInMemory' | 'windowFloor' | 'highestTs'>;

export interface PageSources {
  readonly versions: Versions;
  readonly pages: RowPages;
  readonly deadSpans: DeadSpans;
  /** The memtables and the engine, captured at the time of the call. */
  readonly layers: BulkLayers;
  readonly decodedOf?: DecodedColumns | undefined;
}

/** Returns one batch of packed rows. The batch ends no later than the page that reaches `limitBytes`. */
export function scanPacked(
  sources: PageSources,
  span: Span,
  ts: Timestamp,
  limitBytes: number,
): MaybePromise<PackedScanResult> {
  const { versions, pages } = sources;
  const parts: PackedPart[] = [];
  let bytes = 0;
  let { start } = span;
  while (start < span.end && bytes < limitBytes) {
    const page = pages.from(start);
    const isHere = page !== undefined && page.start <= start;
    if (!isHere || page.from > ts) {
      // Return the cached pages first, instead of delaying them for a read.
      if (parts.length > 0) break;
      const end = least(span.end, isHere ? page.end : page?.start);
      return readAndCache(sources, { start, end }, ts, span.end);
    }
    const rest = { start, end: least(span.end, page.end) };
    if (page.rows instanceof RowOutline) {
      const { firstKey, lastKey, count } = page.rows;
      if (start <= lastKey && rest.end > firstKey) {
        const isWhole = start <= firstKey && rest.end > lastKey;
        const decoded = isWhole ? decodedColumns(sources, page) : undefined;
        if (decoded === undefined) {
          if (parts.length > 0) break;
          // Caching a piece of the page would discard the columns of the whole page.
          if (!isWhole) return readAndCache(sources, rest, ts, span.end, false);
          const end = least(span.end, endOfUnusable(sources, page));
          return readAndCache(sources, { start, end }, ts, span.end);
        }
        parts.push({ rows: page.rows, from: 0, to: count, annex: page.annex, decoded });
        bytes += page.rows.sizeOf(0, count);
      }
      bytes += PART_BYTES_MIN.value;
      start = rest.end;
      continue;
    }
    const rows = rowsOf(versions, pages, page, ts);
    if (isPromise(rows)) {
      if (parts.length === 0)
        return rows.then((found) => resultOf([partOf(found, rest)], rest.end, span.end));
      abandon(rows);
      break;
    }
    const annex = rows === page.rows ? page.annex : undefined;
    const isWhole = start === page.start && rest.end === page.end;
    const part = isWhole ? { rows, from: 0, to: rows.count, annex } : partOf(rows, rest, annex);
    parts.push(part);
    bytes += Math.max(sizeOfPart(part), PART_BYTES_MIN.value);
    start = rest.end;
  }
  return resultOf(parts, start, span.end);
}

function decodedColumns({ decodedOf }: PageSources, { annex }: Page): object | undefined {
  return annex && decodedOf?.(annex);
}

/** Returns the end of a run of adjacent pages that have neither rows nor the reader's columns. */
function endOfUnusable(sources: PageSources, first: Page): Key {
  let { end } = first;
  for (let count = 1; count < OUTLINES_AHEAD_MAX.value; count++) {
    const page = sources.pages.peek(end);
    if (page?.start !== end || !(page.rows instanceof RowOutline)) break;
    if (decodedColumns(sources, page) !== undefined) break;
    end = page.end;
  }
  return end;
}

function least(a: Key, b: Key | undefined): Key {
  return b === undefined || a < b ? a : b;
}

function resultOf(parts: readonly PackedPart[], until: Key, end: Key): PackedScanResult {
  return until < end ? { parts, resume: until } : { parts };
}

/** Returns a page's rows as of `ts` by applying its pending changes. `ts` must be at or above `page.from`. */
export function rowsOf(
  versions: Versions,
  pages: RowPages,
  page: Page,
  ts: Timestamp,
): MaybePromise<PackedRows> {
  const { rows, changes } = page;
  if (ts < page.changedFrom) return rows;
  let isAll = true;
  const keys = [...changes.keys()].sort();
  const found: KeyChange[] = [];
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as Key;
    const value = versions.get(key, ts);
    if (isPromise(value)) {
      abandon(value);
      return changesOf(versions, keys, ts).then((all) => patched(rows, all));
    }
    found.push({ key, value });
    isAll &&= (changes.get(key) as Timestamp) <= ts;
  }
  const whole = patched(rows, found);
  if (isAll) pages.renew(page, whole);
  return whole;
}

async function changesOf(
  versions: Versions,
  keys: readonly Key[],
  ts: Timestamp,
): Promise<KeyChange[]> {
  const found: KeyChange[] = [];
  for (const key of keys) found.push({ key, value: await versions.get(key, ts) });
  return found;
}

/** Reads one batch from the start of the span, and caches its pages if they are still current. */
function readAndCache(
  sources: PageSources,
  span: Span,
  ts: Timestamp,
  end: Key,
  mayCache = true,
): MaybePromise<PackedScanResult> {
  const { versions, pages, decodedOf } = sources;
  const { generation } = pages;
  return thenMaybe(readPages(sources, span, ts), ({ packed, until }) => {
    // The rows are current if the memtables hold all versions above the snapshot, and have none in the span that was
    // read.
    const isNewest =
      versions.windowFloor() <= ts &&
      !versions.newerInMemory({ start: span.start, end: until }, ts);
    const isKept = mayCache && isNewest && pages.generation === generation;
    const read = { start: span.start, end: until };
    // An extent of tombstones is read without a scan of its keys, which would have recorded the span.
    const extent = isKept && packed.length === 0 ? sources.layers.engine.firstIn(read) : undefined;
    if (extent !== undefined && extent.rowCount >= bulkSizes.deadRunKeys.value)
      sources.deadSpans.add(read, minTimestamp(ts, versions.highestTs()));
    const annexes = isKept ? pages.addAll(read, packed, ts, decodedOf !== undefined) : [];
    const parts = packed.map((rows, i) => ({ rows, from: 0, to: rows.count, annex: annexes[i] }));
    return resultOf(parts, until, end);
  });
}

/** Reads one batch from the start of the span, without the cache. */
export function readPages(
  sources: PageSources,
  span: Span,
  ts: Timestamp,
): MaybePromise<PageBatch> {
  const stretch = firstStretch(sources.layers, span);
  // Only a scan of versions skips dead spans. Reading stretches would visit every extent whose rows are deleted.
  if (stretch !== undefined && sources.deadSpans.contains(stretch.start, ts, stretch.id.ts))
    return readVersions(sources, span, ts);
  return stretch?.start === span.start
    ? readBulk(sources, stretch, ts)
    : readVersions(sources, { start: span.start, end: stretch?.start ?? span.end }, ts);
}

async function readBulk(
  sources: PageSources,
  stretch: BulkStretch,
  ts: Timestamp,
): Promise<PageBatch> {
  const read = await readStretch(sources.layers, stretch, ts);
  if (read === undefined) return readVersions(sources, stretch, ts);
  const changes = await changesOf(sources.versions, read.otherKeys, ts);
  let parts: readonly PackedPart[] = read.pages.map((rows) => partOf(rows, stretch));
  for (const each of [...read.overlays, changes]) parts = patchedParts(parts, each);
  return { packed: parts.map(rowsOfPart).filter(({ count }) => count > 0), until: stretch.end };
}

function readVersions(
  { versions, pages: { rowsMax } }: PageSources,
  span: Span,
  ts: Timestamp,
): MaybePromise<PageBatch> {
  return thenMaybe(
    versions.scan(span, ts, { limitRows: READ_PAGES.value * rowsMax }),
    ({ rows, resume }) => {
      const packed: PackedRows[] = [];
      for (let from = 0; from < rows.length; from += rowsMax)
        packed.push(packRows(rows.slice(from, from + rowsMax)));
      return { packed, until: resume ?? span.end };
    },
  );
}
