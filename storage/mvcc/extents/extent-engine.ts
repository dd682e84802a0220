/**
 * An engine wrapper that stores bulk-loaded rows in extents (extent.ts) instead of one entry per row. LevelDB spends
 * microseconds on every entry that it writes, compacts or reads, whatever its size. To callers, a row in an extent
 * looks like any other head (newest version).
 *
 * - An extent is written in one batch, and only if it overlaps no other extent and none of its keys has a head.
 * - A head that is written later is a separate entry, called a *loose* head. It hides the row in the extent.
 * - A batch that deletes a head also rewrites the extent's block without that row, and removes the extent if it becomes
 *   empty.
 * - Hidden rows are never read again. They are removed when an extent has many of them (`dropHiddenRows`).
 *
 * A point read looks for the loose head first. If a concurrent batch has just deleted that head, it has also removed
 * the row from the block.
 *
 * The list of extents is kept in memory, at about 200 bytes per megabyte of rows, and is updated after each batch
 * completes. A cursor over heads must have both bounds within the key space of heads.
 */
import { must } from '../../../base/assert.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, keyAfter, pointSpan, spanCovers } from '../../../base/span.ts';
import { decodeBlock, encodeBlock, findInBlock } from '../../codec/row-block.ts';
import { ChunkWrites } from '../../codec/write-chunk.ts';
import type {
  BatchOptions,
  Engine,
  EngineCursor,
  EngineSnapshot,
  EngineWrite,
  IterateOptions,
} from '../../engine/engine.ts';
import { EngineError, ignoreDamagedEntry } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { spanOfPart } from '../memtable/bulk-rows.ts';
import { CompactionDebt } from '../maintenance/compaction-debt.ts';
import { ExtentCursor, ExtentSnapshot } from './extent-cursor.ts';
import type { Extent } from './extent.ts';
import { decodeExtent, firstEndingAbove, makeExtent, metadataWrites } from './extent.ts';
import {
  EXTENTS_SPAN,
  blockIndexKey,
  blockKey,
  decodeBlockKey,
  encodeHead,
  headKey,
  headSpan,
  isHeadKey,
  keyOfHead,
  keyOfVersion,
} from '../mvcc-key.ts';
import type { MvccOptions } from '../mvcc-types.ts';

/** Size of the cache of block indexes. This is enough for about a gigabyte of rows. */
const INDEX_BYTES_MAX = 4 << 20;

/**
 * Maximum number of individually stored rows within a new extent's span, as a fraction of the extent's rows. They are
 * all examined without yielding.
 */
const BETWEEN_SHARE = 1 / 8;

/** Maximum number of hidden rows that one batch removes from an extent. */
const HIDDEN_AT_ONCE = 2000;

type ExtentSizes = Pick<MvccOptions, 'blockBytes' | 'extentBytesMin'>;

/** The block that a synchronous series of lookups has read last. Adjacent keys often lie in the same block. */
interface LastBlock {
  key: string | undefined;
  bytes: Buffer | undefined;
}

export class ExtentEngine implements Engine {
  /**
   * The underlying engine. Reading heads (newest versions) from it returns only the individually stored ones, not the
   * rows of extents.
   */
  readonly loose: Engine;
  readonly debt: CompactionDebt;
  /** Counts the point reads that had to search a block. */
  blockReads = 0;
  readonly #sizes: ExtentSizes;
  /** All extents, in key order. The array is replaced and never mutated, because snapshots keep a reference to it. */
  #extents: readonly Extent[] = [];
  #nextNumber = 0;
  /** Cache of block indexes by extent number, evicted in FIFO order. An index never changes once it is written. */
  readonly #indexes = new Map<number, ChunkWrites>();
  #indexBytes = 0;
  /**
   * For each extent number, how many individual versions this process has written into the extent's span. Each may hide
   * a row of the extent.
   */
  readonly #hiddenCounts = new Map<number, number>();

  constructor(loose: Engine, sizes: ExtentSizes) {
    this.loose = loose;
    this.debt = new CompactionDebt(loose);
    this.#sizes = sizes;
  }

  /** Loads the list of extents. The underlying engine must already be open. */
  async open(): Promise<void> {
    const records = await readEntries(this.loose.iterate(EXTENTS_SPAN.start, EXTENTS_SPAN.end));
    const extents = records.map(([, record]) => decodeExtent(record));
    this.#nextNumber = (extents.at(-1)?.number ?? -1) + 1;
    this.#extents = extents.sort((a, b) => (a.start < b.start ? -1 : 1));
  }

  close(): Promise<void> {
    return this.loose.close();
  }

  getSync(key: string): Buffer | undefined {
    return this.loose.getSync(key) ?? this.#headInExtent(key);
  }

  async getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    const values = await this.loose.getMany(keys);
    const last: LastBlock = { key: undefined, bytes: undefined };
    return keys.map((key, i) => values[i] ?? this.#headInExtent(key, last));
  }

  async batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    const deleted = new Map<Extent, Set<Key>>();
    // Batches are mostly in key order, so most heads lie in the same extent as the previous one, or in the same gap.
    let near: { start: string; end: string; extent?: Extent | undefined } = { start: '', end: '' };
    for (const { key, value } of writes) {
      if (!isHeadKey(key)) continue;
      if (key < near.start || key >= near.end) {
        const next = this.#extents[firstEndingAbove(this.#extents, keyOfHead(key))];
        const extent = next !== undefined && next.start <= keyOfHead(key) ? next : undefined;
        near = { start: key, end: headKey(extent?.end ?? next?.start ?? KEY_MAX), extent };
      }
      const { extent } = near;
      if (extent === undefined) continue;
      if (value === undefined) {
        deleted.set(extent, (deleted.get(extent) ?? new Set<Key>()).add(keyOfHead(key)));
      } else {
        this.#hiddenCounts.set(extent.number, (this.#hiddenCounts.get(extent.number) ?? 0) + 1);
      }
    }
    if (deleted.size === 0) return this.#write(writes, options);
    const all = [...writes];
    const rests = new Map(
      [...deleted].map(([extent, keys]) => [extent, this.#removeRows(extent, keys, all)]),
    );
    await this.#write(all, options);
    this.#replace(rests);
  }

  /** Durably deletes an extent with all its rows. Individually stored versions in its span are kept. */
  async drop(extent: Extent): Promise<void> {
    const rest = { ...extent, rowCount: 0 };
    const blocks = Array.from({ length: must(this.indexOf(extent)).count }, (_, place) => ({
      key: blockKey(extent.number, place),
      value: undefined,
    }));
    await this.#write([...blocks, ...metadataWrites(rest)], { sync: true });
    this.#replace(new Map([[extent, rest]]));
  }

  async #write(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    await this.loose.batch(writes, options);
    for (const { key, value } of writes) {
      if (value === undefined || decodeBlockKey(key) !== undefined) this.debt.note(key);
    }
  }

  /** Returns the numbers of the extents in which at least half of the rows may be hidden. */
  mostlyHidden(): number[] {
    return this.#extents
      .filter(({ number, rowCount }) => (this.#hiddenCounts.get(number) ?? 0) * 2 >= rowCount)
      .map(({ number }) => number);
  }

  /** Durably removes the hidden rows from an extent. The caller must not write other batches meanwhile. */
  async dropHiddenRows(number: number): Promise<void> {
    this.#hiddenCounts.delete(number);
    let extent = this.#extents.find((each) => each.number === number);
    if (extent === undefined) return;
    const { start, end } = headSpan(extent);
    const cursor = this.loose.iterate(start, end);
    try {
      while (extent.rowCount > 0) {
        const heads = await cursor.nextBatch(HIDDEN_AT_ONCE);
        if (heads.length === 0) break;
        const writes: EngineWrite[] = [];
        const rest = this.#removeRows(
          extent,
          new Set(heads.map(([key]) => keyOfHead(key))),
          writes,
        );
        if (rest.rowCount === extent.rowCount) continue;
        await this.#write(writes, { sync: true });
        this.#replace(new Map([[extent, rest]]));
        extent = rest;
      }
    } finally {
      await cursor.close();
    }
  }

  /**
   * Returns the span of user keys whose versions an engine entry may contain, or undefined if the entry stores no
   * versions.
   */
  spanOf(engineKey: string): Span | undefined {
    const key = keyOfVersion(engineKey);
    if (key !== undefined) return pointSpan(key);
    const { extent, place } = this.#blockAt(engineKey) ?? {};
    const index = extent && this.indexOf(extent);
    if (extent === undefined || index === undefined || place === undefined) return undefined;
    const start = place === 0 ? extent.start : keyAfter(index.keyOf(place - 1));
    return { start, end: keyAfter(index.keyOf(place)) };
  }

  /**
   * Durably deletes a damaged entry without reading it. Throws if the entry may contain anything other than versions in
   * `within`.
   */
  async dropDamaged(engineKey: string, within: Span): Promise<void> {
    const span = this.spanOf(engineKey);
    if (span === undefined || !spanCovers(within, span))
      throw new EngineError(
        'engine_corrupt',
        'state is damaged: the corrupt data is not confined to one range',
      );
    const deletion = { key: engineKey, value: undefined };
    const block = this.#blockAt(engineKey);
    if (block === undefined) return this.batch([deletion], { sync: true });
    const rest = this.#withoutBlock(block.extent, block.place);
    await this.loose.batch([deletion, ...metadataWrites(rest)], { sync: true });
    this.#replace(new Map([[block.extent, rest]]));
  }

  /**
   * Durably writes the part's rows as a new extent. Returns false if the caller must write them one by one instead. The
   * caller must not write other batches meanwhile.
   */
  async tryAdd(part: BulkPart): Promise<boolean> {
    const span = spanOfPart(part);
    const isLarge = part.writes.packed(part.from, part.to).length >= this.#sizes.extentBytesMin;
    if (!isLarge || part.writes.hasDeletions || this.firstIn(span) !== undefined) return false;
    if ((await this.#conflictsWithHeads(part).catch(ignoreDamagedEntry)) ?? true) return false;
    reached('bulk: an extent was written');
    const { extent, writes } = makeExtent(part, this.#nextNumber++, this.#sizes.blockBytes);
    await this.loose.batch(writes, { sync: true });
    this.#extents = this.#extents.toSpliced(firstEndingAbove(this.#extents, span.start), 0, extent);
    return true;
  }

  snapshot(): EngineSnapshot {
    return new ExtentSnapshot(this.loose.snapshot(), this.#extents);
  }

  iterate(start: string, end: string, options: IterateOptions = {}): EngineCursor {
    const given = options.snapshot instanceof ExtentSnapshot ? options.snapshot : undefined;
    const extents = given?.extents ?? this.#extents;
    const span = { start: keyOfHead(start), end: keyOfHead(end) };
    if (!isHeadKey(start) || firstIn(extents, span) === undefined) {
      return this.loose.iterate(
        start,
        end,
        given === undefined ? options : { ...options, snapshot: given.loose },
      );
    }
    const snapshot = given ?? new ExtentSnapshot(this.loose.snapshot(), extents);
    return new ExtentCursor(this, snapshot, span, options);
  }

  async approximateSize(start: string, end: string): Promise<number> {
    const span = { start: keyOfHead(start), end: keyOfHead(end) };
    let bytes = await this.loose.approximateSize(start, end);
    for (const extent of isHeadKey(start) ? this.allIn(span) : []) {
      const index = spanCovers(span, extent) ? undefined : this.indexOf(extent);
      const share =
        index === undefined
          ? 1
          : (index.lowerBound(span.end) - index.lowerBound(span.start)) / index.count;
      bytes += Math.round(extent.sizeBytes * share);
    }
    return bytes;
  }

  /** Returns an engine with the span's versions above `afterTs`. It leaves out the extents if they are all older. */
  withNewer(span: Span, afterTs: number): Engine {
    const extents = this.allIn(span);
    return extents.length > 0 && extents.every(({ ts }) => ts <= afterTs) ? this.loose : this;
  }

  firstIn(span: Span): Extent | undefined {
    return firstIn(this.#extents, span);
  }

  allIn({ start, end }: Span): readonly Extent[] {
    const extents = this.#extents;
    const near = extents.slice(
      firstEndingAbove(extents, start),
      firstEndingAbove(extents, end) + 1,
    );
    return near.filter((extent) => extent.start < end);
  }

  /** Returns the extent's block index, or undefined if the extent has been dropped. */
  indexOf({ number }: Extent): ChunkWrites | undefined {
    const known = this.#indexes.get(number);
    if (known !== undefined) return known;
    const stored = this.loose.getSync(blockIndexKey(number));
    if (stored === undefined) return undefined;
    for (const [oldest, { sizeBytes }] of this.#indexes) {
      if (this.#indexBytes <= INDEX_BYTES_MAX) break;
      this.#indexes.delete(oldest);
      this.#indexBytes -= sizeBytes;
    }
    const index = new ChunkWrites(stored);
    this.#indexes.set(number, index);
    this.#indexBytes += index.sizeBytes;
    return index;
  }

  /** Returns whether a key of the part already has a head, or too many other heads lie within its span. */
  async #conflictsWithHeads(part: BulkPart): Promise<boolean> {
    const { writes, from, to } = part;
    const { start, end } = headSpan(spanOfPart(part));
    const limit = Math.floor((to - from) * BETWEEN_SHARE) + 1;
    const isRow = ([engineKey]: readonly [string, Buffer]): boolean => {
      const key = keyOfHead(engineKey);
      return writes.keyOf(writes.lowerBound(key, from, to)) === key;
    };
    // Read a single head first. When a part overwrites existing rows, the first head usually reveals it.
    for (const count of [1, limit]) {
      const heads = await readEntries(this.loose.iterate(start, end, { limit: count }));
      if (heads.length === limit || heads.some(isRow)) return true;
      if (heads.length === 0) return false;
    }
    reached('bulk: an extent was written in a span with existing keys');
    return false;
  }

  #replace(rests: ReadonlyMap<Extent, Extent>): void {
    this.#extents = this.#extents
      .map((extent) => rests.get(extent) ?? extent)
      .filter(({ rowCount }) => rowCount > 0);
    for (const { number, rowCount } of rests.values()) {
      if (rowCount === 0) this.#hiddenCounts.delete(number);
    }
  }

  #blockAt(engineKey: string): { extent: Extent; place: number } | undefined {
    const block = decodeBlockKey(engineKey);
    const extent = block && this.#extents.find(({ number }) => number === block.extent);
    return block && extent && { extent, place: block.place };
  }

  /**
   * Returns the extent's metadata without a damaged block. That block cannot be read, so the remaining blocks are
   * recounted. Another damaged block counts as one row.
   */
  #withoutBlock(extent: Extent, dropped: number): Extent {
    const { count } = must(this.indexOf(extent));
    let [rowCount, sizeBytes] = [0, 0];
    for (let place = 0; place < count; place++) {
      if (place === dropped) continue;
      try {
        const block = this.loose.getSync(blockKey(extent.number, place));
        rowCount += block === undefined ? 0 : decodeBlock(block).length;
        sizeBytes += block?.length ?? 0;
      } catch (error) {
        ignoreDamagedEntry(error);
        rowCount++;
      }
    }
    return { ...extent, rowCount, sizeBytes };
  }

  #extentOf(engineKey: string): Extent | undefined {
    if (this.#extents.length === 0 || !isHeadKey(engineKey)) return undefined;
    const key = keyOfHead(engineKey);
    const extent = this.#extents[firstEndingAbove(this.#extents, key)];
    return extent !== undefined && extent.start <= key ? extent : undefined;
  }

  #headInExtent(engineKey: string, last?: LastBlock): Buffer | undefined {
    const extent = this.#extentOf(engineKey);
    const index = extent && this.indexOf(extent);
    if (extent === undefined || index === undefined) return undefined;
    const key = keyOfHead(engineKey);
    const wanted = blockKey(extent.number, index.lowerBound(key));
    const block = wanted === last?.key ? last.bytes : this.#readBlock(wanted);
    if (last !== undefined) [last.key, last.bytes] = [wanted, block];
    const value = block && findInBlock(block, key);
    return value && encodeHead({ ts: extent.ts, attemptId: extent.attemptId, value });
  }

  #readBlock(key: string): Buffer | undefined {
    this.blockReads++;
    return this.loose.getSync(key);
  }

  /**
   * Appends to `out` the writes that remove `keys` from the extent. Returns the extent's metadata after those writes.
   */
  #removeRows(extent: Extent, keys: ReadonlySet<Key>, out: EngineWrite[]): Extent {
    const index = must(this.indexOf(extent));
    let { rowCount, sizeBytes } = extent;
    for (const place of new Set([...keys].map((key) => index.lowerBound(key)))) {
      const key = blockKey(extent.number, place);
      const block = this.loose.getSync(key);
      if (block === undefined) continue;
      const rows = decodeBlock(block);
      const kept = rows.filter((row) => !keys.has(row.key));
      if (kept.length === rows.length) continue;
      reached('bulk: an extent block was rewritten');
      const value = kept.length === 0 ? undefined : encodeBlock(kept);
      out.push({ key, value });
      rowCount -= rows.length - kept.length;
      sizeBytes -= block.length - (value?.length ?? 0);
    }
    const rest = { ...extent, rowCount, sizeBytes };
    out.push(...metadataWrites(rest));
    return rest;
  }
}

function firstIn(extents: readonly Extent[], { start, end }: Span): Extent | undefined {
  const extent = extents[firstEndingAbove(extents, start)];
  return extent !== undefined && extent.start < end && start < end ? extent : undefined;
}
