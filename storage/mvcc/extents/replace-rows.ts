/**
 * Plans how a part of a large UPDATE or DELETE replaces the rows of existing extents, block by block. Writing the part
 * row by row would take two engine entries for each row: the new head, and the old one in the history.
 *
 * ```text
 * before   heads    [a b c d e f g h]               the part has c, d and f
 * after    heads    [a b] [C D F] [g h]             and e as a loose head
 *          history        [c d f]
 * ```
 *
 * The engine then has the same versions as after a checkpoint of single rows. A key with a loose head keeps that form,
 * so that no loose head is deleted and no hidden row can reappear.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import { decodeBlock } from '../../codec/row-block.ts';
import { ChunkBuilder, ChunkWrites } from '../../codec/write-chunk.ts';
import type { Engine } from '../../engine/engine.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { sliceOfPart, spanOfPart } from '../memtable/bulk-rows.ts';
import type { VersionId } from '../memtable/version-rows.ts';
import { blockIndexKey, blockKey, decodeHead, headSpan, keyOfHead } from '../mvcc-key.ts';
import type { VersionInfo } from '../mvcc-types.ts';
import type { ExtentEngine, ExtentSwap } from './extent-engine.ts';
import type { Extent } from './extent.ts';

/** Limits on the loose heads that one replacement reads or creates: as a share of its rows, and in total. */
const LOOSE_SHARE = 1 / 4;
const LOOSE_MAX = 4000;
const LOOSE_BYTES_MAX = 4 << 20;
/** The number of blocks that are read at a time, and processed without yielding. */
const BLOCKS_AT_ONCE = 32;

export interface Replacement extends ExtentSwap {
  /** Rows between the part's keys, which become loose heads. */
  readonly between: ReadonlyMap<Key, VersionInfo>;
  /** The loose heads that the part replaces. */
  readonly replacedLoose: ReadonlyMap<Key, VersionInfo>;
}

/** Divides a part so that each slice overlaps about one part's size of existing extents, which bounds its batch. */
export function slicesOf(engine: ExtentEngine, part: BulkPart): BulkPart[] {
  const slices: BulkPart[] = [];
  let { from } = part;
  let bytes = 0;
  for (const { sizeBytes, end } of engine.allIn(spanOfPart(part)).slice(0, -1)) {
    bytes += sizeBytes;
    if (bytes < bulkSizes.partBytes * 0.75) continue;
    const to = part.writes.lowerBound(end, from, part.to);
    if (from < to) slices.push(sliceOfPart(part, from, to));
    [from, bytes] = [to, 0];
  }
  return from < part.to ? [...slices, sliceOfPart(part, from, part.to)] : slices;
}

/**
 * Returns undefined if the part must be written row by row. That is so if it has few of the rows in its span, or if a
 * head there is not older, as when the log is replayed. Nothing may write to the engine meanwhile.
 */
export async function planReplacement(
  engine: ExtentEngine,
  part: BulkPart,
  pause: () => Promise<void>,
): Promise<Replacement | undefined> {
  const span = spanOfPart(part);
  const count = part.to - part.from;
  const dropped = engine.allIn(span);
  if (count < bulkSizes.replacedRowsMin || dropped.length === 0) return undefined;
  if (dropped.some(({ ts }) => ts >= part.id.ts) || !engine.hasRoomInHistory(span))
    return undefined;
  const looseMax = Math.min(LOOSE_MAX, Math.ceil(count * LOOSE_SHARE));
  const loose = await looseHeadsIn(engine.loose, span, looseMax);
  if (loose === undefined) return undefined;
  const replacedLoose = new Map([...loose].filter(([key]) => part.writes.indexOf(key) >= 0));
  if ([...replacedLoose.values()].some(({ ts }) => ts >= part.id.ts)) return undefined;
  const sorter = new RowSorter(part, loose);
  for (const extent of dropped) {
    const [start, end] = [blockKey(extent.number, 0), blockIndexKey(extent.number + 1)];
    const cursor = engine.loose.iterate(start, end);
    try {
      for (let blocks; (blocks = await cursor.nextBatch(BLOCKS_AT_ONCE)).length > 0;) {
        for (const [, block] of blocks) sorter.addBlock(extent, block);
        if (sorter.between.size + loose.size > looseMax) return undefined;
        await pause();
      }
    } finally {
      await cursor.close();
    }
    sorter.endExtent(extent);
  }
  const { between, history, remainders } = sorter;
  return { dropped, heads: [...remainders, part], history, between, replacedLoose };
}

/** Returns undefined if the span has too many loose heads. */
async function looseHeadsIn(
  loose: Engine,
  span: Span,
  countMax: number,
): Promise<Map<Key, VersionInfo> | undefined> {
  const { start, end } = headSpan(span);
  const cursor = loose.iterate(start, end, { limit: countMax + 1 });
  const heads = new Map<Key, VersionInfo>();
  try {
    for (let bytes = 0; heads.size <= countMax && bytes <= LOOSE_BYTES_MAX;) {
      const entries = await cursor.nextBatch(countMax + 1);
      if (entries.length === 0) return heads;
      for (const [engineKey, head] of entries) {
        heads.set(keyOfHead(engineKey), decodeHead(head));
        bytes += head.length;
      }
    }
    return undefined;
  } finally {
    await cursor.close();
  }
}

/** Decides where each row of the old extents goes. The rows must arrive in key order. */
class RowSorter {
  /** The rows before and after the part's span. */
  readonly remainders: BulkPart[] = [];
  readonly history: BulkPart[] = [];
  readonly between = new Map<Key, VersionInfo>();
  readonly #part: BulkPart;
  readonly #loose: ReadonlyMap<Key, VersionInfo>;
  #before: ChunkBuilder | undefined;
  #replaced: ChunkBuilder | undefined;
  #after: ChunkBuilder | undefined;
  /** The index of the part's first row that no old row has passed. */
  #at: number;

  constructor(part: BulkPart, loose: ReadonlyMap<Key, VersionInfo>) {
    this.#part = part;
    this.#loose = loose;
    this.#at = part.from;
  }

  addBlock({ ts, attemptId }: Extent, block: Buffer): void {
    const { first, end } = this.#part;
    for (const { key, value } of decodeBlock(block)) {
      if (key < first) (this.#before ??= new ChunkBuilder()).add(key, value);
      else if (key >= end) (this.#after ??= new ChunkBuilder()).add(key, value);
      // A row that a loose head hides was moved to the history when that head was written.
      else if (this.#loose.size > 0 && this.#loose.has(key)) continue;
      else if (this.#isInPart(key)) (this.#replaced ??= new ChunkBuilder()).add(key, value);
      else this.between.set(key, { ts, attemptId, value: value ?? undefined });
    }
  }

  /** The key must lie in the part's span. */
  #isInPart(key: Key): boolean {
    const { writes } = this.#part;
    while (writes.isBelow(this.#at, key)) this.#at++;
    return writes.hasKeyAt(this.#at, key);
  }

  endExtent({ ts, attemptId }: Extent): void {
    const id = { ts, attemptId };
    for (const rows of [this.#before, this.#after])
      if (rows !== undefined) this.remainders.push(partOf(rows, id));
    if (this.#replaced !== undefined) this.history.push(partOf(this.#replaced, id));
    this.#before = this.#replaced = this.#after = undefined;
  }
}

function partOf(rows: ChunkBuilder, id: VersionId): BulkPart {
  const writes = new ChunkWrites(rows.finish());
  const { count } = writes;
  const end = keyAfter(writes.keyOf(count - 1));
  return { writes, id, from: 0, to: count, first: writes.keyOf(0), end };
}
