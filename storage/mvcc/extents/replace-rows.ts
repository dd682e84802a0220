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
import { chunkOfBlocks } from '../../codec/row-block.ts';
import { ChunkBuilder } from '../../codec/write-chunk.ts';
import type { Engine } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { partOfChunk, sliceOfPart, spanOfPart } from '../memtable/bulk-rows.ts';
import { blockIndexKey, blockKey, decodeHead, headSpan, keyOfHead } from '../mvcc-key.ts';
import type { VersionInfo } from '../mvcc-types.ts';
import type { ExtentEngine, ExtentSwap } from './extent-engine.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limits on the loose heads that one replacement reads or creates: as a share of its rows, and in total. */
const LOOSE_SHARE = 1 / 4;
const LOOSE_MAX = threshold('replace-rows.LOOSE_MAX', 4000, 1);
const LOOSE_BYTES_MAX = threshold('replace-rows.LOOSE_BYTES_MAX', 4 << 20, 100);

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
    if (bytes < bulkSizes.partBytes.value * 0.75) continue;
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
  if (count < bulkSizes.replacedRowsMin.value || dropped.length === 0) return undefined;
  if (dropped.some(({ ts }) => ts >= part.id.ts) || !engine.hasRoomInHistory(span))
    return undefined;
  const looseMax = Math.min(LOOSE_MAX.value, Math.ceil(count * LOOSE_SHARE));
  const loose = await looseHeadsIn(engine.loose, span, looseMax);
  if (loose === undefined) return undefined;
  const replacedLoose = new Map([...loose].filter(([key]) => part.writes.indexOf(key) >= 0));
  if ([...replacedLoose.values()].some(({ ts }) => ts >= part.id.ts)) return undefined;
  const sorter = new RowSorter(part, loose);
  for (const { number, ts, attemptId } of dropped) {
    const cursor = engine.loose.iterate(blockKey(number, 0), blockIndexKey(number + 1));
    const blocks = (await readEntries(cursor)).map(([, block]) => block);
    const old = partOfChunk(chunkOfBlocks(blocks), { ts, attemptId });
    if (!sorter.tryAdd(old, looseMax - loose.size)) return undefined;
    await pause();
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
    for (let bytes = 0; heads.size <= countMax && bytes <= LOOSE_BYTES_MAX.value;) {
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
  /** The index of the part's first row that no old row has passed. */
  #at: number;

  constructor(part: BulkPart, loose: ReadonlyMap<Key, VersionInfo>) {
    this.#part = part;
    this.#loose = loose;
    this.#at = part.from;
  }

  /** Adds the rows of one extent. Returns false if more than `betweenMax` rows would become loose heads in total. */
  tryAdd(old: BulkPart, betweenMax: number): boolean {
    const { writes, id } = old;
    const from = writes.lowerBound(this.#part.first);
    const to = writes.lowerBound(this.#part.end);
    if (from > 0) this.remainders.push(sliceOfPart(old, 0, from));
    if (to < old.to) this.remainders.push(sliceOfPart(old, to, old.to));
    // A row that a loose head hides was moved to the history when that head was written.
    const hidden = new Set(Array.from(this.#loose.keys(), (key) => writes.indexOf(key)));
    const replaced = new ChunkBuilder();
    for (let at = from; at < to; at++) {
      const start = at;
      while (at < to && !hidden.has(at) && this.#isInPart(old, at)) at++;
      if (at > start)
        replaced.addPacked(writes.packed(start, at), at - start, writes.keyOf(at - 1));
      if (at === to || hidden.has(at)) continue;
      const value = writes.valueOf(at) ?? undefined;
      this.between.set(writes.keyOf(at), { ts: id.ts, attemptId: id.attemptId, value });
      if (this.between.size > betweenMax) return false;
    }
    if (replaced.count > 0) this.history.push(partOfChunk(replaced.finish(), id));
    return true;
  }

  /** The old row's key must lie in the part's span. */
  #isInPart(old: BulkPart, index: number): boolean {
    for (; ; this.#at++) {
      const order = this.#part.writes.compareKeys(this.#at, old.writes, index);
      if (order >= 0) return order === 0;
    }
  }
}
