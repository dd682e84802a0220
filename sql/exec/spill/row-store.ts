/**
 * A list of rows that grows at its end and is read at any place. It is kept in blocks: in memory those that the budget has
 * room for, the others in a scratch file. Beside the budget it holds the block that is being filled, and the few that were
 * read back last.
 */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import { rowBytes } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { RowFile } from './row-file.ts';

const BLOCK_BYTES = 48 << 10;

interface Block {
  /** The place of its first row. */
  readonly first: number;
  count: number;
  bytes: number;
  /** Undefined: only in the file. */
  rows: Row[] | undefined;
  /** Its number in the file; undefined: it is not there. */
  filed: number | undefined;
}

/** With `memory` the file is closed when the statement ends, at the latest. */
export type StorePorts = Pick<ExecPorts, 'scratch' | 'memory'>;

export class RowStore {
  readonly #budget: MemoryBudget;
  readonly #ports: StorePorts;
  readonly #loadedMax: number;
  /** Full ones, in order. */
  readonly #blocks: Block[] = [];
  #open = emptyBlock(0);
  /** Looked at last. */
  #recent = this.#open;
  /** Read back from the file, the oldest first. */
  readonly #loaded: Block[] = [];
  #file: RowFile | undefined;

  /** `loadedMax`: at how many places it is read side by side. */
  constructor(budget: MemoryBudget, ports: StorePorts, loadedMax = 2) {
    this.#budget = budget;
    this.#ports = ports;
    this.#loadedMax = loadedMax;
  }

  /** With those that have been released. */
  get count(): number {
    return this.#open.first + this.#open.count;
  }

  add(row: Row): void {
    const block = this.#open;
    block.count = must(block.rows).push(row);
    block.bytes += rowBytes(row);
    if (block.bytes < BLOCK_BYTES) return;
    if (!this.#budget.tryAdd(block.bytes, block.count)) this.#putAside(block);
    this.#blocks.push(block);
    this.#open = emptyBlock(this.count);
  }

  /** Undefined: it is not in memory, as it will be after `get`. */
  peek(place: number): Row | undefined {
    const { rows, first } = this.#blockOf(place);
    return rows?.[place - first];
  }

  *get(place: number): Steps<Row> {
    const block = this.#blockOf(place);
    return must((block.rows ?? (yield* this.#load(block)))[place - block.first]);
  }

  /** Some rows from a place on; undefined behind the last. */
  *batchAt(place: number): Steps<Batch | undefined> {
    if (place >= this.count) return undefined;
    const block = this.#blockOf(place);
    return (block.rows ?? (yield* this.#load(block))).slice(place - block.first);
  }

  /** All rows from the first. They stay when it is closed. */
  reader(): Operator {
    return new StoreReader(this);
  }

  /** Nobody will ask for rows before the place. */
  release(place: number): void {
    const kept = this.#blocks.findIndex(({ first, count }) => first + count > place);
    for (const { filed, bytes, count } of this.#blocks.splice(0, kept < 0 ? Infinity : kept)) {
      if (filed === undefined) this.#budget.giveBack(bytes, count);
    }
  }

  /** Drops the rows from a place on. Their room in the file is given back only by `close`. */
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

  /** The same as `get`, for a reader that cannot wait. */
  getSync(place: number): Row {
    const block = this.#blockOf(place);
    const rows = block.rows ?? this.#keep(block, must(this.#file).blockSync(must(block.filed)));
    return must(rows[place - block.first]);
  }

  /** It is empty afterwards. */
  close(): void {
    if (this.#blocks.length > 0) this.release(Infinity);
    this.#recent = this.#open = emptyBlock(0);
    if (this.#file === undefined) return;
    this.#loaded.length = 0;
    this.#file.close();
    this.#file = undefined;
    this.#ports.memory?.closedAtEnd.delete(this);
  }

  #putAside(block: Block): void {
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
    return (this.#recent = must(this.#blocks[low - 1], 'a row that is not released'));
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
