/**
 * An append-only list of rows with random access, like PostgreSQL's tuplestore. Rows are stored in blocks. Blocks that
 * fit the memory budget stay in memory, and the others spill to a scratch file. The block being filled and the few most
 * recently read back are not charged to the budget.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import { rowBytes } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { RowFile } from './row-file.ts';
import { appended } from '../../../base/short-list.ts';
import { threshold } from '../../../base/thresholds.ts';

const BLOCK_BYTES = threshold('row-store.BLOCK_BYTES', 48 << 10, 128);

interface Block {
  /** Position of the block's first row in the store. */
  readonly first: number;
  count: number;
  bytes: number;
  /** The rows, or undefined if the block is only in the scratch file. */
  rows: Row[] | undefined;
  /** Index of the block in the scratch file. Undefined if it has not been spilled. */
  filed: number | undefined;
}

/** If `memory` is set, the scratch file is closed no later than the end of the statement. */
export type StorePorts = Pick<ExecPorts, 'scratch' | 'memory'>;

export class RowStore {
  readonly #budget: MemoryBudget;
  readonly #ports: StorePorts;
  readonly #loadedMax: number;
  /** The completed blocks, in order. */
  readonly #blocks: Block[] = [];
  #open = emptyBlock(0);
  /** The block that was accessed last. */
  #recent = this.#open;
  /** The spilled blocks that are currently loaded, oldest first. */
  readonly #loaded: Block[] = [];
  #file: RowFile | undefined;

  /**
   * `loadedMax` is the number of spilled blocks to keep loaded. It should match the number of positions that are read
   * concurrently.
   */
  constructor(budget: MemoryBudget, ports: StorePorts, loadedMax = 2) {
    this.#budget = budget;
    this.#ports = ports;
    this.#loadedMax = loadedMax;
  }

  /** The number of rows, including those that have been released. */
  get count(): number {
    return this.#open.first + this.#open.count;
  }

  add(row: Row, bytes = rowBytes(row)): void {
    const block = this.#open;
    block.rows = appended(must(block.rows), row);
    block.count = block.rows.length;
    block.bytes += bytes;
    if (block.bytes < BLOCK_BYTES.value) return;
    if (!this.#budget.tryAdd(block.bytes, block.count)) this.#spill(block);
    this.#blocks.push(block);
    this.#open = emptyBlock(this.count);
  }

  /** Returns the row if it is in memory. Otherwise returns undefined, and the caller must use `get`. */
  peek(place: number): Row | undefined {
    const { rows, first } = this.#blockOf(place);
    return rows?.[place - first];
  }

  *get(place: number): Steps<Row> {
    const block = this.#blockOf(place);
    return must((block.rows ?? (yield* this.#load(block)))[place - block.first]);
  }

  /** Returns the rows from `place` to the end of its block, or undefined past the last row. */
  *batchAt(place: number): Steps<Batch | undefined> {
    if (place >= this.count) return undefined;
    const block = this.#blockOf(place);
    return (block.rows ?? (yield* this.#load(block))).slice(place - block.first);
  }

  /** Returns an operator that reads all rows from the start. Closing it does not close the store. */
  reader(): Operator {
    return new StoreReader(this);
  }

  /** Frees the blocks that lie entirely before `place`. The rows before `place` must not be accessed again. */
  release(place: number): void {
    const kept = this.#blocks.findIndex(({ first, count }) => first + count > place);
    for (const { filed, bytes, count } of this.#blocks.splice(0, kept < 0 ? Infinity : kept)) {
      if (filed === undefined) this.#budget.giveBack(bytes, count);
    }
  }

  /** Drops all rows after the first `count`. Their space in the scratch file is freed only by `close`. */
  truncate(count: number): void {
    if (count >= this.count) return;
    const last = this.#blockOf(count);
    const isOpen = last === this.#open;
    const dropped = isOpen ? [] : this.#blocks.splice(this.#blocks.lastIndexOf(last));
    for (const block of dropped) {
      if (block.filed === undefined) this.#budget.giveBack(block.bytes, block.count);
    }
    last.count = count - last.first;
    if (last.filed === undefined) {
      for (const row of must(last.rows).splice(last.count)) last.bytes -= rowBytes(row);
      this.#recent = this.#open = last;
      return;
    }
    last.rows &&= last.rows.slice(0, last.count);
    this.#blocks.push(last);
    this.#recent = this.#open = emptyBlock(count);
  }

  get hasSpilled(): boolean {
    return this.#file !== undefined;
  }

  /** Returns the row at `place`, reading the scratch file synchronously if needed. For callers that cannot wait. */
  getSync(place: number): Row {
    const block = this.#blockOf(place);
    const rows = block.rows ?? this.#keep(block, must(this.#file).blockSync(must(block.filed)));
    return must(rows[place - block.first]);
  }

  /** Frees all rows and the scratch file. The store is then empty and can be reused. */
  close(): void {
    if (this.#blocks.length > 0) this.release(Infinity);
    this.#recent = this.#open = emptyBlock(0);
    if (this.#file === undefined) return;
    this.#loaded.length = 0;
    this.#file.close();
    this.#file = undefined;
    this.#ports.memory?.closedAtEnd.delete(this);
  }

  #spill(block: Block): void {
    const { scratch, memory } = this.#ports;
    if (scratch === undefined) this.#budget.fail();
    this.#file ??= new RowFile(scratch);
    memory?.closedAtEnd.add(this);
    block.filed = this.#file.addBlock(must(block.rows));
    block.rows = undefined;
  }

  *#load(block: Block): Steps<Row[]> {
    return this.#keep(block, must(yield* must(this.#file).block(must(block.filed))));
  }

  #keep(block: Block, rows: Row[]): Row[] {
    // The block may have been truncated since it was written.
    rows.length = block.count;
    block.rows = rows;
    if (this.#loaded.push(block) > this.#loadedMax) must(this.#loaded.shift()).rows = undefined;
    return block.rows;
  }

  #blockOf(place: number): Block {
    if (place >= this.#open.first) return this.#open;
    const recent = this.#recent;
    if (place >= recent.first && place < recent.first + recent.count) return recent;
    let low = 0;
    for (let high = this.#blocks.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (must(this.#blocks[middle]).first <= place) low = middle + 1;
      else high = middle;
    }
    return (this.#recent = must(this.#blocks[low - 1], 'the row was already released'));
  }
}

function emptyBlock(first: number): Block {
  return { first, count: 0, bytes: 0, rows: [], filed: undefined };
}

class StoreReader implements Operator {
  readonly #store: RowStore;
  #place = 0;

  constructor(store: RowStore) {
    this.#store = store;
  }

  *next(): Steps<Batch | undefined> {
    const batch = yield* this.#store.batchAt(this.#place);
    this.#place += batch?.length ?? 0;
    return batch;
  }

  close(): void {
    this.#place = Infinity;
  }
}
