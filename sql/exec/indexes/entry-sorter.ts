/**
 * External merge sort of the entries of one index, by key. Entries are kept as bytes (entry-list.ts). Whenever they
 * fill `work_mem`, they are sorted and spilled to a scratch file as a run. The runs are merged at the end. The caller
 * must close the sorter.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { KeyHeap } from '../../../base/collections/key-heap.ts';
import type { PackedRows } from '../../../base/packed-rows.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { ScratchFile } from '../../../base/scratch.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Memory } from './entry-list.ts';
import { EntryList, endOf, memoryOf } from './entry-list.ts';
import { LENGTH_BYTES, sortKeys } from '../key-sort.ts';
import type { ExecPorts } from '../operator.ts';
import { BATCH_ROWS, Yielder } from '../operator.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Memory overhead per entry: its offset and the working arrays of the radix sort. */
const ENTRY_BYTES = 16;
/**
 * Minimum size of a run, in blocks. The merge keeps one block of each run in memory, so tiny runs would save nothing.
 */
const RUN_BLOCKS_MIN = threshold('entry-sorter.RUN_BLOCKS_MIN', 16, 1);

export class EntrySorter {
  readonly #prefix: Key;
  readonly #ports: ExecPorts;
  readonly #yielder: Yielder;
  readonly #runBytes: number;
  readonly #entries: EntryList;
  readonly #runs: Run[] = [];
  #batches: Iterator<PackedRows, undefined> | undefined;
  #file: ScratchFile | undefined;
  #fileBytes = 0;

  constructor(prefix: Key, ports: ExecPorts) {
    this.#prefix = prefix;
    this.#ports = ports;
    this.#yielder = new Yielder(ports);
    const least = RUN_BLOCKS_MIN.value * bulkSizes.sortBlockBytes.value;
    this.#runBytes = Math.min(bulkSizes.sortRunBytesMax.value, Math.max(ports.workMemBytes, least));
    this.#entries = new EntryList(this.#runBytes);
  }

  /** Adds an entry. `rest` is the key without the index prefix. Both arguments are binary strings. */
  add(rest: string, value: string): void {
    this.#entries.add(rest, value);
  }

  /**
   * Spills the buffered entries as a sorted run if they have reached the memory limit. Call between batches of `add`.
   */
  *spillIfFull(): Steps<void> {
    const { scratch } = this.#ports;
    const entries = this.#entries;
    const heldBytes = entries.sizeBytes + entries.count * ENTRY_BYTES;
    if (scratch === undefined || heldBytes < this.#runBytes) return;
    reached('index: entries spilled to a scratch file');
    this.#file ??= scratch.open();
    const start = this.#fileBytes;
    const sizes: number[] = [];
    yield* this.#sort();
    for (const { bytes } of memoryBlocks(entries)) {
      this.#file.append(bytes);
      this.#fileBytes += bytes.length;
      sizes.push(bytes.length);
      yield* this.#yielder.after(BATCH_ROWS.value / 4);
    }
    this.#runs.push(new Run(fileBlocks(this.#file, start, sizes)));
    entries.clear();
  }

  /** Returns the next non-empty batch of sorted entries, or undefined at the end. Call only after the last `add`. */
  *next(): Steps<PackedRows | undefined> {
    if (this.#batches === undefined) {
      yield* this.#sort();
      this.#batches =
        this.#runs.length === 0
          ? memoryBatches(this.#entries, this.#prefix)
          : mergedBatches([...this.#runs, new Run(memoryBlocks(this.#entries))], this.#prefix);
    }
    return this.#batches.next().value;
  }

  close(): void {
    this.#file?.close();
  }

  #sort(): Steps<void> {
    const { memory, offsets } = this.#entries;
    return this.#yielder.through(sortKeys(memory.view, offsets));
  }
}

function* memoryBatches(entries: EntryList, prefix: Key): Generator<PackedRows, undefined> {
  const { offsets } = entries;
  const count = bulkSizes.sortedRows.value;
  for (let at = 0; at < offsets.length; at += count)
    yield entries.packed(offsets.subarray(at, at + count), prefix);
}

function* mergedBatches(runs: readonly Run[], prefix: Key): Generator<PackedRows, undefined> {
  const heap = new KeyHeap(runs);
  const batch = new EntryList();
  while (heap.top !== undefined) {
    fillBatch(batch, heap);
    yield batch.packed(batch.offsets, prefix);
  }
}

function fillBatch(batch: EntryList, heap: KeyHeap<Run>): void {
  batch.clear();
  for (let run = heap.top; run && batch.count < bulkSizes.sortedRows.value; run = heap.top) {
    run.moveTo(batch);
    heap.settle();
  }
}

function* memoryBlocks(entries: EntryList): Generator<Memory, undefined> {
  const { offsets } = entries;
  // The number of entries per block is estimated from the average entry size.
  const count = Math.ceil((bulkSizes.sortBlockBytes.value * offsets.length) / entries.sizeBytes);
  for (let at = 0; at < offsets.length; at += count)
    yield entries.block(offsets.subarray(at, at + count));
}

function* fileBlocks(
  file: ScratchFile,
  start: number,
  sizes: readonly number[],
): Generator<Memory, undefined> {
  let at = start;
  for (const size of sizes) {
    yield memoryOf(file.readSync(at, size));
    at += size;
  }
}

/** A cursor over one sorted run. */
class Run {
  readonly #blocks: Iterator<Memory, undefined>;
  #block: Memory | undefined;
  #at = 0;
  /** Key of the current entry, without the index prefix. Undefined once the run is exhausted. */
  key: Key | undefined;

  constructor(blocks: Iterator<Memory, undefined>) {
    this.#blocks = blocks;
    this.#readKey();
  }

  moveTo(batch: EntryList): void {
    if (this.#block !== undefined) this.#at = batch.addFrom(this.#block, this.#at);
    this.#readKey();
  }

  #readKey(): void {
    if (this.#block === undefined || this.#at === this.#block.bytes.length) {
      this.#block = this.#blocks.next().value;
      this.#at = 0;
    }
    const block = this.#block;
    const at = this.#at;
    this.key = block?.bytes.latin1Slice(at + LENGTH_BYTES, endOf(block.view, at)) as
      | Key
      | undefined;
  }
}
