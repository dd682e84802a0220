/**
 * A priority queue that spills to scratch files, for sorting more data than fits in memory. Items may be added between
 * two calls of `take`. Calls must not overlap.
 *
 * Added items collect in memory. At `memoryBytes` they are sorted and written as a run. `FAN_IN` runs of one level are
 * merged into a run of the next level, so the number of runs grows with the logarithm of the size. Each run keeps one
 * block in memory. An item that is larger than a block stays in its file until it is taken.
 */
import { must } from '../assert.ts';
import { ByteReader, ByteWriter } from '../bytes.ts';
import type { ScratchFile, ScratchFiles } from '../scratch.ts';
import { KEY_MAX, type Key } from '../span.ts';
import { KeyHeap } from './key-heap.ts';
import { threshold } from '../thresholds.ts';

export interface SpoolFormat<T> {
  /** Returns the item's sort key, which must be below `KEY_MAX`. Items with equal keys come out in any order. */
  keyOf(item: T): Key;
  /** Returns the size of the item's variable parts in bytes. */
  sizeOf(item: T): number;
  write(out: ByteWriter, item: T): void;
  /** The item may share memory with the reader. */
  read(reader: ByteReader): T;
}

export interface SpoolOptions {
  /** Without scratch files, all items stay in memory. */
  readonly scratch: ScratchFiles | undefined;
  readonly memoryBytes: number;
}

export interface Taken<T> {
  readonly items: T[];
  /** The sort key of the first item that the size limit left behind, if there is one. */
  readonly nextKey: Key | undefined;
}

interface Entry<T> {
  readonly key: Key;
  readonly item: T;
}

const FAN_IN = threshold('sorted-spool.FAN_IN', 32, 2);
/** The memory of a spool divided by the size of a block. */
const BLOCKS_IN_MEMORY = 256;
/** The estimated memory of an item, apart from `sizeOf`. */
const ITEM_BYTES = 200;

interface Block {
  readonly length: number;
  /** Set if the block is a single large item. The key lets the run take part in a merge without reading the item. */
  readonly largeKey: Key | undefined;
}

/** Sorted items: the current block in memory, and the remaining blocks in a file. */
class Run<T> {
  key: Key | undefined;
  entries: Entry<T>[] = [];
  at = 0;
  /** The unread blocks, last block first. */
  blocks: Block[] = [];
  offset = 0;
  readonly file: ScratchFile | undefined;
  readonly level: number;

  constructor(file: ScratchFile | undefined, level: number) {
    this.file = file;
    this.level = level;
  }

  setEntries(entries: Entry<T>[]): void {
    this.entries = entries;
    this.at = 0;
    this.key = entries[0]?.key;
  }
}

export class SortedSpool<T> {
  readonly #format: SpoolFormat<T>;
  readonly #options: SpoolOptions;
  readonly #inMemory = new Run<T>(undefined, 0);
  /** The items added since `#inMemory` was last sorted. */
  #added: Entry<T>[] = [];
  /** The estimated memory of `#inMemory` and `#added`, including items that were taken since the last sort. */
  #bytes = 0;
  /** The runs in files, in descending order of level. */
  #spilled: Run<T>[] = [];
  #isClosed = false;

  constructor(format: SpoolFormat<T>, options: SpoolOptions) {
    this.#format = format;
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#added.length + this.#spilled.length === 0 && this.#inMemory.key === undefined;
  }

  async add(items: readonly T[]): Promise<void> {
    for (const item of items) {
      this.#added.push({ key: this.#format.keyOf(item), item });
      this.#bytes += this.#memoryOf(item);
    }
    const { scratch, memoryBytes } = this.#options;
    if (scratch === undefined || this.#bytes < memoryBytes) return;
    this.#sortAdded();
    if (this.#isClosed || this.#bytes < memoryBytes / 2) return;
    await this.#mergeInto(scratch, [this.#inMemory], 0);
    this.#bytes = 0;
    for (let level = 0; this.#spilled.at(-FAN_IN.value)?.level === level; level++) {
      await this.#mergeInto(scratch, this.#spilled.slice(-FAN_IN.value), level + 1);
    }
  }

  /** Removes the lowest items whose keys are below `end`. It stops after the item that reaches `limitBytes`. */
  take(end: Key, limitBytes: number): Promise<Taken<T>> {
    this.#sortAdded();
    return this.#takeFrom([...this.#spilled, this.#inMemory], end, limitBytes);
  }

  /** Frees the files. A call that is still running returns early, or throws. */
  close(): void {
    this.#isClosed = true;
    for (const run of this.#spilled.splice(0)) run.file?.close();
    this.#inMemory.setEntries([]);
    this.#added = [];
  }

  #memoryOf(item: T): number {
    return ITEM_BYTES + this.#format.sizeOf(item);
  }

  #sortAdded(): void {
    if (this.#added.length === 0) return;
    const { entries, at } = this.#inMemory;
    for (const { item } of entries.slice(0, at)) this.#bytes -= this.#memoryOf(item);
    const all = entries.slice(at).concat(this.#added);
    this.#inMemory.setEntries(all.sort((a, b) => (a.key < b.key ? -1 : 1)));
    this.#added = [];
  }

  async #takeFrom(runs: readonly Run<T>[], end: Key, limitBytes: number): Promise<Taken<T>> {
    const heap = new KeyHeap(runs);
    const items: T[] = [];
    let bytes = 0;
    for (let run = heap.top; run?.key !== undefined && run.key < end; run = heap.top) {
      if (bytes >= limitBytes) return { items, nextKey: run.key };
      if (run.entries.length === 0) await this.#loadBlock(run);
      const { item } = must(run.entries[run.at++]);
      items.push(item);
      bytes += this.#memoryOf(item);
      run.key = run.entries[run.at]?.key;
      if (run.key === undefined) await this.#nextBlock(run);
      if (this.#isClosed) break;
      heap.settle();
    }
    return { items, nextKey: undefined };
  }

  /** Moves the run to its next block, or ends the run. */
  async #nextBlock(run: Run<T>): Promise<void> {
    const block = run.blocks.at(-1);
    run.setEntries([]);
    if (block === undefined) {
      run.file?.close();
      this.#spilled = this.#spilled.filter((each) => each !== run);
      if (run === this.#inMemory) this.#bytes = 0;
    } else if (block.largeKey === undefined) await this.#loadBlock(run);
    else run.key = block.largeKey;
  }

  async #loadBlock(run: Run<T>): Promise<void> {
    const { length } = must(run.blocks.pop());
    const reader = new ByteReader(await must(run.file).read(run.offset, length));
    run.offset += length;
    const entries: Entry<T>[] = [];
    while (reader.remaining > 0) {
      const item = this.#format.read(reader);
      entries.push({ key: this.#format.keyOf(item), item });
    }
    run.setEntries(entries);
  }

  /** Moves all items of the runs into a new run in a file. */
  async #mergeInto(scratch: ScratchFiles, runs: readonly Run<T>[], level: number): Promise<void> {
    const file = scratch.open();
    const merged = new Run<T>(file, level);
    this.#spilled.push(merged);
    const blockBytes = this.#options.memoryBytes / BLOCKS_IN_MEMORY;
    const out = new ByteWriter();
    const write = (items: readonly T[], largeKey: Key | undefined): void => {
      if (items.length === 0) return;
      for (const item of items) this.#format.write(out, item);
      merged.blocks.push({ length: out.length, largeKey });
      file.append(out.copy());
      out.reset();
    };
    for (;;) {
      const { items } = await this.#takeFrom(runs, KEY_MAX, blockBytes);
      if (this.#isClosed) return;
      const last = items.at(-1);
      if (last === undefined) break;
      // Only the last item can be large, because it reaches the limit by itself.
      if (this.#memoryOf(last) > blockBytes) {
        write(items.slice(0, -1), undefined);
        write([last], this.#format.keyOf(last));
      } else write(items, undefined);
      await scratch.whenWritten();
    }
    merged.blocks.reverse();
    await this.#nextBlock(merged);
  }
}
