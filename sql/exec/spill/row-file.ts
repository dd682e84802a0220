/**
 * Spilled rows in a scratch file. They are written in blocks and read back one block at a time. Once all rows have been
 * added, several readers can each read them from the beginning.
 */
import { must } from '../../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { ScratchFile, ScratchFiles } from '../../../base/scratch.ts';
import { ScratchError } from '../../../base/scratch.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { StatementMemory } from '../node-memory.ts';
import type { Batch, Operator } from '../operator.ts';
import { readRow, writeRow } from './datum-codec.ts';
import { scratchFileError } from '../../errors/from-kv.ts';
import { threshold } from '../../../base/thresholds.ts';

const BLOCK_BYTES = threshold('row-file.BLOCK_BYTES', 32 << 10, 32);
/** A file gets small blocks while less than this much of the budget is free. */
const FREE_BYTES_MIN = 8 << 20;
const SMALL_BLOCK_BYTES = 6 << 10;

export class RowFile {
  readonly #scratch: ScratchFiles;
  /** The scratch file, opened when the first block is written. */
  #file: ScratchFile | undefined;
  #block = new ByteWriter(1 << 10);
  /** The file offset at which each block ends. */
  readonly #ends: number[] = [];
  readonly #blockBytes = BLOCK_BYTES.value;
  #charged: StatementMemory | undefined;
  count = 0;

  /** An operator that fills many files at once passes its `memory`, to which their buffers are then charged. */
  constructor(scratch: ScratchFiles, memory?: StatementMemory) {
    this.#scratch = scratch;
    if (memory === undefined) return;
    if (memory.node.freeBytes >= FREE_BYTES_MIN && memory.take(2 * BLOCK_BYTES.value))
      this.#charged = memory;
    else this.#blockBytes = Math.min(SMALL_BLOCK_BYTES, BLOCK_BYTES.value);
  }

  add(row: Row): void {
    writeRow(this.#block, row);
    this.count++;
    if (this.#block.length >= this.#blockBytes) this.#flush();
  }

  /**
   * Writes `rows` as one block and returns its index. For callers that form their own blocks instead of calling `add`.
   */
  addBlock(rows: readonly Row[]): number {
    for (const row of rows) writeRow(this.#block, row);
    this.count += rows.length;
    this.#flush();
    return this.#ends.length - 1;
  }

  /** Reads the block with this index. Returns undefined past the last block. */
  *block(index: number): Steps<Batch | undefined> {
    const start = this.#ends[index - 1] ?? 0;
    const end = this.#ends[index];
    if (end === undefined || this.#file === undefined) return undefined;
    return rowsIn(yield* wait(this.#file.read(start, end - start).catch(throwScratchError)));
  }

  blockSync(index: number): Batch {
    const start = this.#ends[index - 1] ?? 0;
    try {
      return rowsIn(must(this.#file).readSync(start, must(this.#ends[index]) - start));
    } catch (error) {
      return throwScratchError(error);
    }
  }

  reader(): Operator {
    if (this.#block.length > 0) this.#flush();
    this.#dropBuffer();
    let next = 0;
    return {
      next: () => this.block(next++),
      close: () => {
        next = this.#ends.length;
      },
    };
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
    this.#dropBuffer();
  }

  #dropBuffer(): void {
    this.#block = new ByteWriter(1 << 10);
    this.#charged?.giveBack(2 * BLOCK_BYTES.value);
    this.#charged = undefined;
  }

  #flush(): void {
    this.#file ??= this.#scratch.open();
    this.#file.append(this.#block.copy());
    this.#ends.push((this.#ends.at(-1) ?? 0) + this.#block.length);
    // A buffer that grew for a wide row is dropped: an operator may have many files open.
    if (this.#block.length > 2 * this.#blockBytes) this.#block = new ByteWriter(1 << 10);
    else this.#block.reset();
  }
}

function rowsIn(block: Uint8Array): Batch {
  const from = new ByteReader(block);
  const rows: Batch = [];
  while (from.remaining > 0) rows.push(readRow(from));
  return rows;
}

function throwScratchError(error: unknown): never {
  if (!(error instanceof ScratchError)) throw error;
  throw scratchFileError(
    error,
    'Free disk space on the node, increase work_mem, or process fewer rows.',
  );
}
