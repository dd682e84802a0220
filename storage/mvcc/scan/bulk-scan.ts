/**
 * A fast path for scanning bulk-loaded rows. It reads them in their encoded form from a memtable (bulk-rows.ts) or an
 * extent (extent.ts), and reports which keys in that span have other versions that the caller must look up.
 *
 * As in every scan (mvcc-scan.ts), the memtables are inspected and the engine snapshot is taken synchronously in the
 * call.
 */
import type { KeyChange, PackedRows } from '../../../base/packed-rows.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Slots } from '../../../base/slots.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter, pointSpan, spansOverlap } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { packBlocks } from '../../codec/row-block.ts';
import type { EngineSnapshot } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { sliceOfPart, spanOfPart } from '../memtable/bulk-rows.ts';
import type { ExtentEngine } from '../extents/extent-engine.ts';
import type { Extent } from '../extents/extent.ts';
import type { Memtable } from '../memtable/memtable.ts';
import { blockKey, headSpan, keyOfHead } from '../mvcc-key.ts';
import type { VersionId } from '../memtable/version-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limit on the overlaid writes of one stretch, in pages. They are merged without yielding. */
const OVERLAY_PAGES_MAX = threshold('bulk-scan.OVERLAY_PAGES_MAX', 16, 1);

export interface BulkLayers {
  readonly tables: readonly Memtable[];
  readonly engine: ExtentEngine;
  readonly pageRows: number;
  /** Reading a stretch takes a slot, like a long read of heads. */
  readonly slots: Slots;
}

/** A span of bulk-loaded rows that were all written by one commit. */
export interface BulkStretch extends Span {
  /** Reads the rows as pages. The result may include rows outside the span. */
  read(snapshot: EngineSnapshot): Promise<PackedRows[]>;
  readonly id: VersionId;
}

export interface BulkRead {
  readonly pages: readonly PackedRows[];
  /** The visible writes of later large transactions that are still in the memtables, oldest transaction first. */
  readonly overlays: readonly (readonly KeyChange[])[];
  /** Sorted keys in the stretch that have other versions, which the caller must look up individually. */
  readonly otherKeys: readonly Key[];
}

/** Returns the first stretch of bulk-loaded rows in the span. It covers at most one part or extent. */
export function firstStretch(
  { tables, engine, pageRows }: BulkLayers,
  span: Span,
): BulkStretch | undefined {
  const extent = engine.firstIn(span);
  let first = extent && stretchOfExtent(engine, extent, within(extent, span), pageRows);
  for (const table of tables) {
    const before = { start: span.start, end: first?.start ?? span.end };
    const part = before.start < before.end ? table.bulk.firstIn(before) : undefined;
    if (part?.writes.hasDeletions === false)
      first = stretchOfPart(part, within(spanOfPart(part), before), pageRows);
  }
  return first;
}

/** Returns the start of the extent or part around the key, if it can be read as a stretch. */
export function bulkStartAt({ tables, engine }: BulkLayers, key: Key): Key | undefined {
  const span = pointSpan(key);
  const parts = tables.map(({ bulk }) => bulk.firstIn(span));
  return (
    engine.firstIn(span)?.start ?? parts.find((part) => part?.writes.hasDeletions === false)?.first
  );
}

/**
 * Reads a stretch. This must be called synchronously after `firstStretch`. Returns undefined if the stretch is newer
 * than `ts`, or too many of its keys have other versions.
 */
export async function readStretch(
  { tables, engine, pageRows, slots }: BulkLayers,
  stretch: BulkStretch,
  ts: Timestamp,
): Promise<BulkRead | undefined> {
  if (stretch.id.ts > ts) return undefined;
  // Each key with other versions costs a point lookup. Above this limit a normal merging scan is faster.
  const limit = pageRows;
  const isOther = ({ id }: BulkPart): boolean =>
    id.ts < stretch.id.ts || (id.ts === stretch.id.ts && id.attemptId !== stretch.id.attemptId);
  const later = laterSlices(tables, stretch, ts);
  const overlaid = later.reduce((count, { from, to }) => count + to - from, 0);
  if (overlaid > OVERLAY_PAGES_MAX.value * pageRows) return undefined;
  const others = new Set<Key>();
  for (const table of tables) {
    const cursor = table.cursorWith(stretch.start, table.bulk.parts.filter(isOther));
    while (cursor.key !== undefined && cursor.key < stretch.end) {
      if (others.add(cursor.key).size > limit) return undefined;
      cursor.move();
    }
  }
  const snapshot = engine.loose.snapshot();
  const read = async (): Promise<BulkRead | undefined> => {
    const { start, end } = headSpan(stretch);
    const loose = await readEntries(
      engine.loose.iterate(start, end, { snapshot, limit: limit + 1 }),
    );
    for (const [key] of loose) others.add(keyOfHead(key));
    if (others.size > limit) return undefined;
    const pages = await stretch.read(snapshot);
    const overlays = later.map(({ writes, from, to }) => writes.slice(from, to));
    return { pages, overlays, otherKeys: [...others].sort() };
  };
  try {
    return await slots.run(read);
  } finally {
    await snapshot.close();
  }
}

/** Returns the memtables' bulk rows in the stretch that are newer than it and visible at `ts`, oldest first. */
function laterSlices(tables: readonly Memtable[], stretch: BulkStretch, ts: Timestamp): BulkPart[] {
  const slices: BulkPart[] = [];
  for (const part of tables.flatMap(({ bulk }) => bulk.parts)) {
    const { writes, id } = part;
    if (id.ts <= stretch.id.ts || id.ts > ts || !spansOverlap(spanOfPart(part), stretch)) continue;
    const from = writes.lowerBound(stretch.start, part.from, part.to);
    const to = writes.lowerBound(stretch.end, from, part.to);
    if (from < to) slices.push(sliceOfPart(part, from, to));
  }
  return slices.sort((a, b) => a.id.ts - b.id.ts);
}

function within(a: Span, b: Span): Span {
  return { start: a.start > b.start ? a.start : b.start, end: a.end < b.end ? a.end : b.end };
}

function stretchOfPart(
  { writes, id, from, to }: BulkPart,
  { start, end }: Span,
  pageRows: number,
): BulkStretch {
  const read = (): Promise<PackedRows[]> => {
    const pages: PackedRows[] = [];
    const last = writes.lowerBound(end, from, to);
    for (let at = writes.lowerBound(start, from, to); at < last; at += pageRows) {
      pages.push(packBlocks([writes.packed(at, Math.min(last, at + pageRows))]));
    }
    return Promise.resolve(pages);
  };
  return { start, end, id, read };
}

function stretchOfExtent(
  engine: ExtentEngine,
  extent: Extent,
  { start, end }: Span,
  pageRows: number,
): BulkStretch {
  const { number, rowCount } = extent;
  const index = engine.indexOf(extent);
  const read = async (snapshot: EngineSnapshot): Promise<PackedRows[]> => {
    if (index === undefined) return [];
    reached('bulk: blocks were scanned');
    const first = blockKey(number, index.lowerBound(start));
    const last = blockKey(number, index.lowerBound(end)) as Key;
    const entries = await readEntries(engine.loose.iterate(first, keyAfter(last), { snapshot }));
    const blocks = entries.map(([, block]) => block);
    const pageBlocks = Math.ceil((index.count * pageRows) / rowCount);
    const pages: PackedRows[] = [];
    for (let at = 0; at < blocks.length; at += pageBlocks)
      pages.push(packBlocks(blocks.slice(at, at + pageBlocks)));
    return pages;
  };
  return { start, end, id: extent, read };
}
