/**
 * An extent stores the rows of one part of a large transaction in the engine. The rows share one timestamp and are
 * packed into blocks of a few kilobytes (row-block.ts), instead of one engine entry each. The extent's *block index*
 * lists the last key that each block had when it was written.
 */
import { must } from '../../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { AttemptId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { ChunkBuilder } from '../../codec/write-chunk.ts';
import type { EngineWrite } from '../../engine/engine.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { spanOfPart } from '../memtable/bulk-rows.ts';
import { blockIndexKey, blockKey, extentKey } from '../mvcc-key.ts';
import type { VersionId } from '../memtable/version-rows.ts';

/**
 * What the blocks hold: heads that are all rows, heads that may be tombstones, older versions, or nothing that is still
 * needed. The position in this list is stored.
 */
const KINDS = ['rows', 'heads', 'history', 'dropped'] as const;

export interface Extent extends Span, VersionId {
  readonly kind: (typeof KINDS)[number];
  readonly number: number;
  /** Number and total size of the rows that remain in the extent's blocks. */
  readonly rowCount: number;
  readonly sizeBytes: number;
}

/** Builds an extent from a part, and returns it with the engine writes that store it. */
export function makeExtent(
  part: BulkPart,
  number: number,
  blockBytes: number,
  kind: Extent['kind'] = part.writes.hasDeletions ? 'heads' : 'rows',
): { extent: Extent; writes: EngineWrite[] } {
  const writes: EngineWrite[] = [];
  const index = new ChunkBuilder();
  for (let { from } = part; from < part.to;) {
    const to = part.writes.endOfBytes(from, part.to, blockBytes);
    writes.push({ key: blockKey(number, index.count), value: part.writes.packed(from, to) });
    index.add(part.writes.keyOf(to - 1), null);
    from = to;
  }
  const { start, end } = spanOfPart(part);
  const { ts, attemptId } = part.id;
  const sizeBytes = part.writes.packed(part.from, part.to).length;
  const extent = {
    kind,
    number,
    start,
    end,
    ts,
    attemptId,
    rowCount: part.to - part.from,
    sizeBytes,
  };
  writes.push({ key: blockIndexKey(number), value: index.finish() }, ...metadataWrites(extent));
  return { extent, writes };
}

/**
 * Returns the write that stores the extent's metadata. For an extent without rows, returns the deletions of its
 * metadata and block index.
 */
export function metadataWrites(extent: Extent): EngineWrite[] {
  const { number } = extent;
  if (extent.rowCount === 0)
    return [extentKey(number), blockIndexKey(number)].map((key) => ({ key, value: undefined }));
  const out = new ByteWriter();
  out.varint(number);
  out.key(extent.start);
  out.key(extent.end);
  out.varint(extent.ts);
  out.key(extent.attemptId);
  out.varint(extent.rowCount);
  out.varint(extent.sizeBytes);
  if (extent.kind !== 'rows') out.u8(KINDS.indexOf(extent.kind));
  return [{ key: extentKey(number), value: out.view() }];
}

export function decodeExtent(record: Buffer): Extent {
  const reader = new ByteReader(record);
  return {
    number: reader.varint(),
    start: reader.key(),
    end: reader.key(),
    ts: reader.varint() as Timestamp,
    attemptId: reader.key() as string as AttemptId,
    rowCount: reader.varint(),
    sizeBytes: reader.varint(),
    kind: must(KINDS[reader.remaining === 0 ? 0 : reader.u8()], 'unknown kind of extent'),
  };
}

/** Returns the index of the first extent that contains `key` or comes after it. `extents` must be in key order. */
export function firstEndingAbove(extents: readonly Extent[], key: Key): number {
  let low = 0;
  let high = extents.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (must(extents[middle]).end <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function extentAt(extents: readonly Extent[], key: Key): Extent | undefined {
  const extent = extents[firstEndingAbove(extents, key)];
  return extent !== undefined && extent.start <= key ? extent : undefined;
}

export function extentsIn(extents: readonly Extent[], { start, end }: Span): readonly Extent[] {
  const near = extents.slice(firstEndingAbove(extents, start), firstEndingAbove(extents, end) + 1);
  return near.filter((extent) => extent.start < end);
}

/** Returns a copy of the list with an extent that overlaps none of the others. */
export function withExtent(extents: readonly Extent[], extent: Extent): readonly Extent[] {
  return extents.toSpliced(firstEndingAbove(extents, extent.start), 0, extent);
}
