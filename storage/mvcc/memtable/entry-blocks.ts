/**
 * The ordered index of a memtable: a list of sorted blocks of entries. Each block, and each section of adjacent blocks,
 * stores its highest timestamp. A search for newer versions can therefore skip most of a span.
 *
 * Insertion is lazy. New entries are buffered until an ordered operation needs them or the buffer reaches a fraction of
 * the table. They are then merged into the blocks in one pass. This is cheaper than a search for each entry, which has
 * poor memory locality, and point reads and writes never need the order. The buffer is sorted in runs as it fills,
 * which keeps the final merge short.
 *
 * All methods are synchronous. A change invalidates cursors, so a cursor must not be kept across an await while entries
 * may be added.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { MemEntries } from './mem-entries.ts';
import type { MemVersion } from './version-rows.ts';
import { RowVersion } from './version-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Up to this many split blocks are replaced in place. After more splits, the list of blocks is rebuilt. */
const FEW_SPLITS = threshold('entry-blocks.FEW_SPLITS', 8, 0);
/** The buffered entries that are sorted together as one run would fill this many blocks. */
const RUN_BLOCKS = threshold('entry-blocks.RUN_BLOCKS', 16, 1);
/**
 * The buffer is merged when it exceeds this fraction of the entries in blocks. This bounds the amortized copying per
 * entry, whatever the table size.
 */
const WAITING_SHARE = 1 / 16;

/** A sorted list of entry numbers, with the highest timestamp of their versions. */
interface Block {
  entries: number[];
  /** The key of the first entry. */
  first: Key;
  tsMax: number;
  section: Section;
}

/** The blocks with an index in `[from, to)`, which all share this object, and their highest timestamp. */
interface Section {
  from: number;
  to: number;
  tsMax: number;
}

export class EntryBlocks {
  readonly #entries: MemEntries;
  readonly #blockMax = bulkSizes.memtableBlockKeys.value;
  readonly #sectionBlocks = bulkSizes.memtableSectionBlocks.value;
  readonly #runLength = RUN_BLOCKS.value * this.#blockMax;
  /** The blocks, in key order. No block is empty. */
  #blocks: Block[] = [];
  /** The block of each entry, by entry number. It is undefined while the entry is buffered. */
  readonly #blockOf: (Block | undefined)[] = [];
  /** Number of entries in blocks. */
  #placed = 0;
  /** Buffered entries that are already sorted, in full runs. */
  #runs: number[][] = [];
  /** Buffered entries that are not sorted yet, in insertion order. They do not fill a run. */
  #waiting: number[] = [];

  constructor(entries: MemEntries) {
    this.#entries = entries;
  }

  /** Indexes the most recently created entry. Its key must not be in the index yet. */
  add(entry: number): void {
    this.#blockOf.push(undefined);
    this.#waiting.push(entry);
    if (this.#waiting.length < this.#runLength) return;
    this.#runs.push(this.#entries.sorted(this.#waiting));
    this.#waiting = [];
    if (this.#runs.length * this.#runLength > this.#placed * WAITING_SHARE) this.#mergeBuffered();
  }

  /** Records that the entry's newest version is now at `ts`. */
  noteNewer(entry: number, ts: Timestamp): void {
    const block = this.#blockOf[entry];
    if (block !== undefined) raise(block, ts);
  }

  /** Returns the first key in the span with a version above `afterTs`, or the last such key if `step` is -1. */
  findNewer(span: Span, afterTs: number, step: 1 | -1): Key | undefined {
    const blocks = this.#ordered();
    const first = this.#blockFor(span.start);
    const last = this.#blockFor(span.end, first);
    for (let b = step === 1 ? first : last; b >= first && b <= last; b += step) {
      const block = blocks[b];
      if (block === undefined) break;
      if (block.section.tsMax <= afterTs) {
        b = step === 1 ? block.section.to - 1 : block.section.from;
      } else if (block.tsMax > afterTs) {
        const from = b === first ? this.#entries.lowerBound(block.entries, span.start) : 0;
        const to =
          b === last
            ? this.#entries.lowerBound(block.entries, span.end, from)
            : block.entries.length;
        const key =
          step === 1
            ? this.#entries.findNewer(block.entries, from, to, afterTs)
            : this.#entries.findNewer(block.entries, to - 1, from - 1, afterTs);
        if (key !== undefined) return key;
      }
    }
    return undefined;
  }

  /**
   * Returns a forward cursor over the first `count` entries in the span with a version above `afterTs`, or a few more.
   */
  cursorOverNewer({ start, end }: Span, afterTs: number, count: number): TableCursor {
    const blocks = this.#ordered();
    const entries: number[] = [];
    const first = this.#blockFor(start);
    const last = this.#blockFor(end, first);
    for (let b = first; b <= last && entries.length < count; b++) {
      const block = blocks[b];
      if (block === undefined || block.tsMax <= afterTs) continue;
      const from = b === first ? this.#entries.lowerBound(block.entries, start) : 0;
      const to = b === last ? this.#entries.lowerBound(block.entries, end, from) : Infinity;
      for (const entry of block.entries.slice(from, to))
        if (this.#entries.newestTs(entry) > afterTs) entries.push(entry);
    }
    const found = {
      entries,
      first: start,
      tsMax: TS_MAX,
      section: { from: 0, to: 1, tsMax: TS_MAX },
    };
    return new BlockCursor(this.#entries, [found], { block: 0, index: 0, step: 1 });
  }

  countIn(span: Span): number {
    const blocks = this.#ordered();
    let count = 0;
    const first = this.#blockFor(span.start);
    for (let b = first; b < blocks.length; b++) {
      const block = blocks[b];
      if (block === undefined || block.first >= span.end) break;
      const from = b === first ? this.#entries.lowerBound(block.entries, span.start) : 0;
      count += this.#entries.lowerBound(block.entries, span.end, from) - from;
    }
    return count;
  }

  /** Removes every entry in the span and passes it to `onRemoved`. */
  removeSpan(span: Span, onRemoved: (entry: number) => void): void {
    const kept: Block[] = [];
    for (const block of this.#ordered()) {
      const entries = block.entries.filter((entry) => {
        const key = this.#entries.keyOf(entry);
        if (key < span.start || key >= span.end) return true;
        onRemoved(entry);
        this.#blockOf[entry] = undefined;
        this.#placed--;
        return false;
      });
      block.entries = entries;
      if (entries.length === 0) continue;
      block.first = this.#firstKey(entries);
      kept.push(block);
    }
    this.#setBlocks(kept);
  }

  /** Returns a forward cursor at the first entry at or above `start`. */
  cursorFrom(start: Key): TableCursor {
    const blocks = this.#ordered();
    const block = this.#blockFor(start);
    const index = this.#entries.lowerBound(blocks[block]?.entries ?? [], start);
    return new BlockCursor(this.#entries, blocks, { block, index, step: 1 });
  }

  /** Returns a reverse cursor at the last entry below `end`. */
  cursorBelow(end: Key): TableCursor {
    const blocks = this.#ordered();
    const block = this.#blockFor(end);
    const index = this.#entries.lowerBound(blocks[block]?.entries ?? [], end) - 1;
    return new BlockCursor(this.#entries, blocks, { block, index, step: -1 });
  }

  #ordered(): readonly Block[] {
    if (this.#waiting.length + this.#runs.length > 0) this.#mergeBuffered();
    return this.#blocks;
  }

  /** Merges the buffered entries into the blocks. */
  #mergeBuffered(): void {
    const lastRun = this.#entries.sorted(this.#waiting);
    const waiting =
      this.#runs.length === 0
        ? lastRun
        : this.#entries.sorted(([] as number[]).concat(...this.#runs, lastRun), this.#runLength);
    this.#placed += waiting.length;
    this.#runs = [];
    this.#waiting = [];
    if (this.#blocks.length === 0) {
      this.#setBlocks(this.#cut(waiting, this.#blockMax, { from: 0, to: 0, tsMax: 0 }));
      return;
    }
    /** The replacements of blocks that had to be split, by block index. */
    const cuts: [number, Block[]][] = [];
    let at = 0;
    let from = 0;
    while (from < waiting.length) {
      at = this.#blockFor(this.#entries.keyOf(must(waiting[from])), at);
      const block = must(this.#blocks[at]);
      const next = this.#blocks[at + 1];
      const to = next === undefined ? waiting.length : this.#endBelow(waiting, from, next);
      const pieces = this.#merge(block, waiting.slice(from, to));
      if (pieces !== undefined) cuts.push([at, pieces]);
      from = to;
    }
    if (cuts.length <= FEW_SPLITS.value) {
      // A workload that scans between its writes merges a few entries at a time, and must not touch every block.
      for (const [place, pieces] of cuts.reverse()) this.#replace(place, pieces);
      return;
    }
    const blocks: Block[] = [];
    let copied = 0;
    for (const [place, pieces] of cuts) {
      while (copied < place) blocks.push(this.#blocks[copied++] as Block);
      for (const piece of pieces) blocks.push(piece);
      copied++;
    }
    this.#setBlocks(blocks.concat(this.#blocks.slice(copied)));
  }

  #setBlocks(blocks: Block[]): void {
    this.#blocks = blocks;
    this.#divideIntoSections(0, blocks.length);
  }

  /** Replaces a block with its pieces, which join its section. */
  #replace(place: number, pieces: readonly Block[]): void {
    const blocks = this.#blocks;
    const { section } = must(blocks[place]);
    const added = pieces.length - 1;
    // Another replacement may have divided the section that the block had when it was cut.
    for (const piece of pieces) join(piece, section);
    blocks.splice(place, 1, ...pieces);
    section.to += added;
    for (
      let next = blocks[section.to]?.section;
      next !== undefined;
      next = blocks[next.to]?.section
    ) {
      next.from += added;
      next.to += added;
    }
    if (section.to - section.from > 2 * this.#sectionBlocks)
      this.#divideIntoSections(section.from, section.to);
  }

  #divideIntoSections(start: number, end: number): void {
    for (let from = start; from < end; from += this.#sectionBlocks) {
      const section = { from, to: Math.min(from + this.#sectionBlocks, end), tsMax: 0 };
      for (let i = from; i < section.to; i++) join(this.#blocks[i] as Block, section);
    }
  }

  /**
   * Returns the index of the last block at or after `low` whose first key is at or below `key`, or `low` if there is
   * none.
   */
  #blockFor(key: Key, low = 0): number {
    let first = low;
    let last = this.#blocks.length - 1;
    while (first < last) {
      const middle = (first + last + 1) >>> 1;
      const block = this.#blocks[middle];
      if (block !== undefined && block.first <= key) first = middle;
      else last = middle - 1;
    }
    return first;
  }

  #firstKey(entries: readonly number[]): Key {
    return this.#entries.keyOf(must(entries[0]));
  }

  /** Merges sorted entries into a block. If the block overflows, returns the blocks that replace it. */
  #merge(block: Block, added: readonly number[]): Block[] | undefined {
    const { entries } = block;
    const first = must(added[0]);
    const last = entries[entries.length - 1];
    const isAppend = last === undefined || this.#entries.keyOf(last) < this.#entries.keyOf(first);
    this.#entries.insertAll(entries, added);
    if (entries.length > this.#blockMax) {
      // When keys are appended in order, fill each block completely. An even split would leave them all half full.
      const pieces = Math.ceil(entries.length / this.#blockMax);
      return this.#cut(
        entries,
        isAppend ? this.#blockMax : Math.ceil(entries.length / pieces),
        block.section,
      );
    }
    block.first = this.#firstKey(entries);
    this.#settle(block, added);
    return undefined;
  }

  /** Divides sorted entries into blocks of at most `size` entries. */
  #cut(entries: readonly number[], size: number, section: Section): Block[] {
    const blocks: Block[] = [];
    for (let from = 0; from < entries.length; from += size) {
      const own = entries.slice(from, from + size);
      const block: Block = { entries: own, first: this.#firstKey(own), tsMax: 0, section };
      this.#settle(block, block.entries);
      blocks.push(block);
    }
    return blocks;
  }

  /** Assigns the entries to the block and raises its highest timestamp. */
  #settle(block: Block, entries: readonly number[]): void {
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as number;
      this.#blockOf[entry] = block;
    }
    raise(block, this.#entries.highestTs(entries));
  }

  /** Returns the index of the first entry after `from` that does not sort before the block. */
  #endBelow(sorted: readonly number[], from: number, block: Block): number {
    const end = block.first;
    let to = from + 1;
    for (let entry = sorted[to]; entry !== undefined; entry = sorted[to]) {
      if (this.#entries.keyOf(entry) >= end) break;
      to++;
    }
    return to;
  }
}

function join(block: Block, section: Section): void {
  block.section = section;
  if (block.tsMax > section.tsMax) section.tsMax = block.tsMax;
}

function raise(block: Block, ts: number): void {
  if (ts <= block.tsMax) return;
  block.tsMax = ts;
  if (ts > block.section.tsMax) block.section.tsMax = ts;
}

/** A position in a memtable. Adding or removing entries invalidates the cursor. */
export interface TableCursor {
  /** The current key, or undefined past the end. */
  readonly key: Key | undefined;
  move(): void;
  /** Returns the newest version of the current key. */
  newest(): MemVersion | undefined;
  /** Returns the newest version of the current key at or below `ts`. */
  at(ts: Timestamp): MemVersion | undefined;
}

class BlockCursor implements TableCursor {
  readonly #entries: MemEntries;
  readonly #blocks: readonly Block[];
  readonly #step: 1 | -1;
  #block: number;
  #index: number;
  #entry: number | undefined;
  key: Key | undefined;

  constructor(
    entries: MemEntries,
    blocks: readonly Block[],
    place: { readonly block: number; readonly index: number; readonly step: 1 | -1 },
  ) {
    this.#entries = entries;
    this.#blocks = blocks;
    this.#block = place.block;
    this.#index = place.index;
    this.#step = place.step;
    this.#settle();
  }

  move(): void {
    this.#index += this.#step;
    this.#settle();
  }

  newest(): MemVersion | undefined {
    return this.at(TS_MAX);
  }

  at(ts: Timestamp): MemVersion | undefined {
    if (this.#entry === undefined) return undefined;
    const { versions } = this.#entries;
    const row = versions.visible(this.#entries.newestOf(this.#entry), ts);
    return RowVersion.at(versions, row);
  }

  #settle(): void {
    this.#entry = this.#blocks[this.#block]?.entries[this.#index];
    if (this.#entry === undefined) {
      this.#block += this.#step;
      const entries = this.#blocks[this.#block]?.entries ?? [];
      this.#index = this.#step === 1 ? 0 : entries.length - 1;
      this.#entry = entries[this.#index];
    }
    this.key = this.#entry === undefined ? undefined : this.#entries.keyOf(this.#entry);
  }
}
