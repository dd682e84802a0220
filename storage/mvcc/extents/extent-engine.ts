/**
 * An engine wrapper that stores bulk-loaded rows in extents (extent.ts) instead of one entry per row. LevelDB spends
 * microseconds on every entry that it writes, compacts or reads, whatever its size. To callers, a row in an extent
 * looks like any other head (newest version).
 *
 * - An extent is written in one batch, and only if it overlaps no other extent and none of its keys has a head.
 * - A head that is written later is a separate entry, called a *loose* head. It hides the row in the extent.
 * - A batch that deletes a head also rewrites the extent's block without that row, and removes the extent if it becomes
 *   empty.
 * - A large change swaps extents for new ones, and moves the replaced rows to *history extents* (replace-rows.ts). Their
 *   rows look like any other older version, and are deleted like the rows of other extents.
 * - Hidden rows are never read again. They are removed when an extent has many of them (`dropHiddenRows`).
 *
 * A point read looks for the loose head first. If a concurrent batch has just deleted that head, it has also removed
 * the row from the block.
 *
 * The list of extents is kept in memory, at about 200 bytes per megabyte of rows, and is updated after each batch
 * completes. A cursor over versions must have both bounds among the heads, or both in the history.
 */
import { must } from '../../../base/assert.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { isPoint, keyAfter, pointSpan, spanCovers } from '../../../base/span.ts';
import { decodeBlock, encodeBlock, findInBlock } from '../../codec/row-block.ts';
import { ChunkWrites } from '../../codec/write-chunk.ts';
import type {
  BatchOptions,
  Engine,
  EngineCursor,
  EngineEntry,
  EngineWrite,
  IterateOptions,
} from '../../engine/engine.ts';
import { EngineError, ignoreDamagedEntry } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { spanOfPart } from '../memtable/bulk-rows.ts';
import { CompactionDebt } from '../maintenance/compaction-debt.ts';
import {
  BlockRows,
  ExtentCursor,
  ExtentSnapshot,
  engineKeyOf,
  engineValueOf,
  sourceOf,
} from './extent-cursor.ts';
import type { Extent } from './extent.ts';
import {
  decodeExtent,
  extentAt,
  extentsIn,
  firstEndingAbove,
  makeExtent,
  metadataWrites,
  withExtent,
} from './extent.ts';
import { HistoryExtents } from './history-extents.ts';
import {
  STORED_END,
  EXTENTS_SPAN,
  blockIndexKey,
  blockKey,
  decodeBlockKey,
  decodeHistoryKey,
  headKey,
  headSpan,
  isHeadKey,
  isHistoryKey,
  keyOfHead,
  keyOfEscaped,
  keyOfVersion,
} from '../mvcc-key.ts';
import type { MvccOptions } from '../mvcc-types.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Size of the cache of block indexes. This is enough for about a gigabyte of rows. */
const INDEX_BYTES_MAX = threshold('extent-engine.INDEX_BYTES_MAX', 4 << 20, 200);

/**
 * Maximum number of individually stored rows within a new extent's span, as a fraction of the extent's rows. They are
 * all examined without yielding.
 */
const BETWEEN_SHARE = 1 / 8;

/** Maximum number of hidden rows that one batch removes from an extent. */
const HIDDEN_AT_ONCE = threshold('extent-engine.HIDDEN_AT_ONCE', 2000, 2);

type ExtentSizes = Pick<MvccOptions, 'blockBytes' | 'extentBytesMin'>;

/** The extents that one batch removes, and the rows of those that it adds. */
export interface ExtentSwap {
  readonly dropped: readonly Extent[];
  readonly heads: readonly BulkPart[];
  readonly history: readonly BulkPart[];
}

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
  /** The extents of heads, in key order. The array is replaced and never mutated, because snapshots keep a reference to it. */
  #extents: readonly Extent[] = [];
  #history = new HistoryExtents();
  /** The extents that were swapped out, and whose blocks are still to be deleted. */
  readonly #dropped: Extent[] = [];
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
    extents.sort((a, b) => (a.start < b.start ? -1 : 1));
    this.#extents = extents.filter(({ kind }) => kind === 'rows' || kind === 'heads');
    for (const extent of extents) {
      if (extent.kind === 'history') this.#history = this.#history.with(extent);
      else if (extent.kind === 'dropped') this.#dropped.push(extent);
    }
  }

  close(): Promise<void> {
    return this.loose.close();
  }

  getSync(key: string): Buffer | undefined {
    return this.loose.getSync(key) ?? this.#inExtent(key);
  }

  /** Must not run during `swap`, which may move a row out of an extent between the two lookups. */
  async getMany(keys: readonly string[]): Promise<readonly (Buffer | undefined)[]> {
    const values = await this.loose.getMany(keys);
    const last: LastBlock = { key: undefined, bytes: undefined };
    return keys.map((key, i) => values[i] ?? this.#inExtent(key, last));
  }

  async batch(writes: readonly EngineWrite[], options: BatchOptions): Promise<void> {
    const deleted = new Map<Extent, Set<Key>>();
    // Batches are mostly in key order, so most heads lie in the same extent as the previous one, or in the same gap.
    let near: { start: string; end: string; extent?: Extent | undefined } = { start: '', end: '' };
    const noteDeleted = (extent: Extent, key: Key): void =>
      void deleted.set(extent, (deleted.get(extent) ?? new Set<Key>()).add(key));
    for (const { key, value } of writes) {
      if (!isHeadKey(key)) {
        for (const [extent, row] of value === undefined ? this.#historyFor(key) : [])
          noteDeleted(extent, row);
        continue;
      }
      if (key < near.start || key >= near.end) {
        const next = this.#extents[firstEndingAbove(this.#extents, keyOfHead(key))];
        const extent = next !== undefined && next.start <= keyOfHead(key) ? next : undefined;
        near = { start: key, end: headKey(extent?.end ?? next?.start ?? STORED_END), extent };
      }
      const { extent } = near;
      if (extent === undefined) continue;
      if (value === undefined) noteDeleted(extent, keyOfHead(key));
      else this.#hiddenCounts.set(extent.number, (this.#hiddenCounts.get(extent.number) ?? 0) + 1);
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

  /**
   * Durably swaps extents, in one batch with `writes`, which must delete nothing. The old blocks stay until
   * `finishDrops`, because reads use the old list of extents until this batch has completed.
   */
  async swap(
    { dropped, heads, history }: ExtentSwap,
    writes: readonly EngineWrite[],
  ): Promise<void> {
    const { blockBytes } = this.#sizes;
    const made = [
      ...heads.map((part) => makeExtent(part, this.#nextNumber++, blockBytes)),
      ...history.map((part) => makeExtent(part, this.#nextNumber++, blockBytes, 'history')),
    ];
    const gone = dropped.map((extent): Extent => ({ ...extent, kind: 'dropped' }));
    const all = [
      ...writes,
      ...made.flatMap((each) => each.writes),
      ...gone.flatMap(metadataWrites),
    ];
    await this.loose.batch(all, { sync: true });
    this.#replace(new Map(dropped.map((extent) => [extent, { ...extent, rowCount: 0 }])));
    for (const { extent } of made) {
      if (extent.kind === 'history') this.#history = this.#history.with(extent);
      else this.#extents = withExtent(this.#extents, extent);
    }
    this.#dropped.push(...gone);
  }

  /** Deletes the blocks of the extents that were swapped out, also before a crash. */
  async finishDrops(): Promise<void> {
    for (const extent of this.#dropped.splice(0)) await this.drop(extent);
  }

  hasRoomInHistory(span: Span): boolean {
    return this.#history.hasRoomFor(span);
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
        const heads = await cursor.nextBatch(HIDDEN_AT_ONCE.value);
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
    this.#extents = withExtent(this.#extents, extent);
    return true;
  }

  snapshot(): ExtentSnapshot {
    return new ExtentSnapshot(this.loose.snapshot(), this.#extents, this.#history);
  }

  iterate(start: string, end: string, options: IterateOptions = {}): EngineCursor {
    const given = options.snapshot instanceof ExtentSnapshot ? options.snapshot : undefined;
    const { span, layers } = this.#layersOf(start, end, given);
    // A property that is added after a spread would give each object a hidden class of its own.
    const looseIn = (snapshot: ExtentSnapshot | undefined): EngineCursor =>
      this.loose.iterate(
        start,
        end,
        snapshot ? Object.assign({}, options, { snapshot: snapshot.loose }) : options,
      );
    if (layers.length === 0) return looseIn(given);
    // A read at an old snapshot looks up the history of every changed row, and must not open a cursor for each layer.
    if (given === undefined && isHistoryKey(start) && isPoint(span)) {
      const found = this.#historyOf(span.start).filter(([key]) => start <= key && key < end);
      return new ExtentCursor([looseIn(undefined), ...found.map(sourceOf)], options);
    }
    const snapshot = given ?? this.snapshot();
    const query = {
      start,
      end,
      span,
      isReverse: options.reverse === true,
      snapshot: snapshot.loose,
    };
    const sources = [
      looseIn(snapshot),
      ...layers.map((layer) => new BlockRows(this, layer, query)),
    ];
    return new ExtentCursor(sources, options, given === undefined ? snapshot : undefined);
  }

  /** Returns the user keys between two engine keys, and the lists of extents that have rows among them. */
  #layersOf(
    start: string,
    end: string,
    snapshot?: ExtentSnapshot,
  ): { span: Span; layers: readonly (readonly Extent[])[] } {
    const { layers } = snapshot?.history ?? this.#history;
    const isHistory = layers.length > 0 && isHistoryKey(start);
    const span = isHistory
      ? { start: keyOfEscaped(start), end: keyAfter(keyOfEscaped(end)) }
      : { start: keyOfHead(start), end: keyOfHead(end) };
    const all = isHistory ? layers : isHeadKey(start) ? [snapshot?.extents ?? this.#extents] : [];
    return { span, layers: all.filter((layer) => firstIn(layer, span) !== undefined) };
  }

  async approximateSize(start: string, end: string): Promise<number> {
    let bytes = await this.loose.approximateSize(start, end);
    const { span, layers } = this.#layersOf(start, end);
    for (const extent of layers.flatMap((layer) => extentsIn(layer, span))) {
      const index = spanCovers(span, extent) ? undefined : this.indexOf(extent);
      const share =
        index === undefined
          ? 1
          : (index.lowerBound(span.end) - index.lowerBound(span.start)) / index.count;
      bytes += Math.round(extent.sizeBytes * share);
    }
    return bytes;
  }

  /** Returns an engine with the span's heads above `afterTs`. It leaves out the extents if they are all older. */
  withNewerHeads(span: Span, afterTs: number): Engine {
    const extents = this.allIn(span);
    return extents.length > 0 && extents.every(({ ts }) => ts <= afterTs) ? this.loose : this;
  }

  /** Like `withNewerHeads`, and the engine also has the span's whole history. */
  withNewer(span: Span, afterTs: number): Engine {
    return this.#history.allIn(span).length > 0 ? this : this.withNewerHeads(span, afterTs);
  }

  firstIn(span: Span): Extent | undefined {
    return firstIn(this.#extents, span);
  }

  allIn(span: Span): readonly Extent[] {
    return extentsIn(this.#extents, span);
  }

  /** Returns the extent's block index, or undefined if the extent has been dropped. */
  indexOf({ number }: Extent): ChunkWrites | undefined {
    const known = this.#indexes.get(number);
    if (known !== undefined) return known;
    const stored = this.loose.getSync(blockIndexKey(number));
    if (stored === undefined) return undefined;
    for (const [oldest, { sizeBytes }] of this.#indexes) {
      if (this.#indexBytes <= INDEX_BYTES_MAX.value) break;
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
    const replaced = (extents: readonly Extent[]): readonly Extent[] =>
      extents.map((extent) => rests.get(extent) ?? extent).filter(({ rowCount }) => rowCount > 0);
    this.#extents = replaced(this.#extents);
    this.#history = this.#history.map(replaced);
    for (const { number, rowCount } of rests.values()) {
      if (rowCount === 0) this.#hiddenCounts.delete(number);
    }
  }

  #blockAt(engineKey: string): { extent: Extent; place: number } | undefined {
    const block = decodeBlockKey(engineKey);
    const all = [this.#extents, ...this.#history.layers].flat();
    const extent = block && all.find(({ number }) => number === block.extent);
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

  /** Returns the history extents that may have the older version with this engine key, each with its user key. */
  #historyFor(engineKey: string): (readonly [Extent, Key])[] {
    if (this.#history.layers.length === 0 || !isHistoryKey(engineKey)) return [];
    const { key, ts, attemptId } = decodeHistoryKey(engineKey);
    const own = this.#history
      .at(key)
      .filter((each) => each.ts === ts && each.attemptId === attemptId);
    return own.map((extent) => [extent, key]);
  }

  /** Returns the key's versions in history extents, in no order. */
  #historyOf(key: Key): EngineEntry[] {
    return this.#history.at(key).flatMap((extent): EngineEntry[] => {
      const value = this.#valueIn(extent, key);
      return value === undefined ? [] : [[engineKeyOf(extent, key), value]];
    });
  }

  #inExtent(engineKey: string, last?: LastBlock): Buffer | undefined {
    if (!isHeadKey(engineKey)) {
      const values = this.#historyFor(engineKey).map(([each, key]) =>
        this.#valueIn(each, key, last),
      );
      return values.find((value) => value !== undefined);
    }
    if (this.#extents.length === 0) return undefined;
    const key = keyOfHead(engineKey);
    const extent = extentAt(this.#extents, key);
    return extent && this.#valueIn(extent, key, last);
  }

  #valueIn(extent: Extent, key: Key, last?: LastBlock): Buffer | undefined {
    const index = this.indexOf(extent);
    if (index === undefined) return undefined;
    const wanted = blockKey(extent.number, index.lowerBound(key));
    const block = wanted === last?.key ? last.bytes : this.#readBlock(wanted);
    if (last !== undefined) [last.key, last.bytes] = [wanted, block];
    const value = block && findInBlock(block, key);
    return value === undefined ? undefined : engineValueOf(extent, value);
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
