/**
 * Puts the entries of one index in the order of their keys. They are kept as bytes; whenever these reach `work_mem` they
 * are sorted and go to a scratch file as a run, and the runs are merged at the end. Must be closed.
 */
import { ByteWriter, copyBytes } from '../../src/base/bytes.ts';
import { KeyHeap } from '../../src/base/key-heap.ts';
import type { ScratchFile } from '../../src/base/scratch.ts';
import type { Key } from '../../src/base/span.ts';
import type { Steps } from '../../src/base/steps.ts';
import { LENGTH_BYTES, lengthAt, sortKeys } from './key-sort.ts';
import type { ExecPorts } from './operator.ts';
import { BATCH_ROWS, Breather } from './operator.ts';
import type { IndexEntry } from './table-codec.ts';

/** What it takes to find and sort an entry. */
const ENTRY_BYTES = 14;
/** The merge holds a block of each run, which has some at least. */
const BLOCK_BYTES = 16 << 10;
const RUN_BLOCKS_MIN = 16;
/** Offsets have 32 bits. */
const RUN_BYTES_MAX = 1 << 30;

export class EntrySorter {
  readonly #prefix: Key;
  readonly #ports: ExecPorts;
  readonly #breather: Breather;
  /** Key and value of entry after entry, each behind its length. */
  readonly #bytes = new ByteWriter(BLOCK_BYTES);
  #offsets = new Uint32Array(BATCH_ROWS);
  #count = 0;
  readonly #runs: Run[] = [];
  #merged: KeyHeap<Run> | undefined;
  #file: ScratchFile | undefined;
  #fileBytes = 0;

  constructor(prefix: Key, ports: ExecPorts) {
    this.#prefix = prefix;
    this.#ports = ports;
    this.#breather = new Breather(ports);
  }

  /** Binary strings: the key without the index's prefix, and the value. */
  add(rest: string, value: string): void {
    const bytes = this.#bytes;
    if (this.#count === this.#offsets.length) {
      const grown = new Uint32Array(this.#count * 2);
      grown.set(this.#offsets);
      this.#offsets = grown;
    }
    this.#offsets[this.#count++] = bytes.length;
    bytes.u32(this.#prefix.length + rest.length);
    bytes.latin1(this.#prefix);
    bytes.latin1(rest);
    bytes.u32(value.length);
    bytes.latin1(value);
  }

  /** Between batches of `add`. */
  *makeRoom(): Steps<void> {
    const { scratch, workMemBytes } = this.#ports;
    const sizeMax = Math.min(RUN_BYTES_MAX, Math.max(workMemBytes, RUN_BLOCKS_MIN * BLOCK_BYTES));
    if (scratch === undefined || this.#bytes.length + this.#count * ENTRY_BYTES < sizeMax) return;
    this.#file ??= scratch.open();
    const start = this.#fileBytes;
    const sizes: number[] = [];
    for (const block of yield* this.#sorted()) {
      this.#file.append(block);
      this.#fileBytes += block.length;
      sizes.push(block.length);
      yield* this.#breather.after(BATCH_ROWS / 4);
    }
    this.#runs.push(new Run(fileBlocks(this.#file, start, sizes)));
    this.#bytes.reset();
    this.#count = 0;
  }

  /** Once all have been added; undefined at the end. */
  *next(): Steps<IndexEntry[] | undefined> {
    this.#merged ??= new KeyHeap([...this.#runs, new Run(yield* this.#sorted())]);
    const batch = takeBatch(this.#merged);
    return batch.length === 0 ? undefined : batch;
  }

  close(): void {
    this.#file?.close();
  }

  *#sorted(): Steps<Generator<Buffer, undefined>> {
    const bytes = this.#bytes.view();
    const offsets = this.#offsets.subarray(0, this.#count);
    yield* sortKeys(bytes, offsets, this.#prefix.length, this.#breather);
    return memoryBlocks(bytes, offsets);
  }
}

function* memoryBlocks(bytes: Buffer, offsets: Uint32Array): Generator<Buffer, undefined> {
  // By their average size: a loop that waits for no entry has the processor fetch many at once.
  const count = Math.ceil((BLOCK_BYTES * offsets.length) / bytes.length);
  for (let at = 0; at < offsets.length; at += count)
    yield blockOf(bytes, offsets.subarray(at, at + count));
}

function blockOf(bytes: Buffer, offsets: Uint32Array): Buffer {
  let size = 0;
  for (const start of offsets) size += endOf(bytes, endOf(bytes, start)) - start;
  const block = Buffer.allocUnsafe(size);
  let at = 0;
  for (const start of offsets)
    at = copyBytes(bytes, start, endOf(bytes, endOf(bytes, start)), block, at);
  return block;
}

function* fileBlocks(
  file: ScratchFile,
  start: number,
  sizes: readonly number[],
): Generator<Buffer, undefined> {
  let at = start;
  for (const size of sizes) {
    yield Buffer.from(file.readSync(at, size).buffer);
    at += size;
  }
}

/** Of the key or value whose length stands there. */
function endOf(bytes: Buffer, at: number): number {
  return at + LENGTH_BYTES + lengthAt(bytes, at);
}

function takeBatch(runs: KeyHeap<Run>): IndexEntry[] {
  const batch: IndexEntry[] = [];
  for (let run = runs.top; run?.key !== undefined && batch.length < BATCH_ROWS; run = runs.top) {
    batch.push({ key: run.key, value: run.take() });
    runs.settle();
  }
  return batch;
}

/** A position among entries that are in order. */
class Run {
  readonly #blocks: Iterator<Buffer, undefined>;
  #block: Buffer = Buffer.alloc(0);
  #at = 0;
  /** Undefined at the end. */
  key: Key | undefined;

  constructor(blocks: Iterator<Buffer, undefined>) {
    this.#blocks = blocks;
    this.#readKey();
  }

  /** The value of that key; moves on. */
  take(): Uint8Array {
    const start = this.#at + LENGTH_BYTES;
    this.#at = endOf(this.#block, this.#at);
    const value = this.#block.subarray(start, this.#at);
    this.#readKey();
    return value;
  }

  #readKey(): void {
    if (this.#at === this.#block.length) {
      const block = this.#blocks.next().value;
      this.key = undefined;
      if (block === undefined) return;
      this.#block = block;
      this.#at = 0;
    }
    const start = this.#at + LENGTH_BYTES;
    this.#at = endOf(this.#block, this.#at);
    this.key = this.#block.latin1Slice(start, this.#at) as Key;
  }
}
