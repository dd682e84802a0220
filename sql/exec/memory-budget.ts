/**
 * What one operator may hold, within what all statements of the node may; at either bound the statement fails with 53200
 * and a hint that names the operator. Sizes are estimates, cheap to make: the operator's is of its values, that of the node
 * has what keeps them, too, which for narrow rows is more.
 */
import { must } from '../../src/base/assert.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Row } from '../types/datum.ts';
import { rowBytes } from '../types/datum-size.ts';
import type { StatementMemory } from './node-memory.ts';
import { nodeIsFull } from './node-memory.ts';

export { datumBytes, rowBytes } from '../types/datum-size.ts';

/** What an operator has for a row beside its values, as measured: an entry in a table, a key, arrays. */
const KEEPING_BYTES = 128;
/** So much nobody asks the node for: most statements hold less. */
const FREE_BYTES = 64 * 1024;
/** In which it is asked for more. */
const STEP_BYTES = 1024 * 1024;
const MARK_STEP_BYTES = 4096;
/** Beside a list there are for a moment the parts of its result, and the whole. */
const LIST_COPIES = 2;
/** For one operator, of what cannot be put aside. */
const UNSPILLED_BYTES_MAX = 512 * 1024 * 1024;

export interface MemoryPorts {
  /** Bytes that one operator may hold. */
  readonly workMemBytes: number;
  /** Undefined: not counted for the node, as what is gone before the next row is made. */
  readonly memory?: StatementMemory | undefined;
}

export class MemoryBudget {
  readonly #operator: string;
  readonly #bytesMax: number;
  readonly #memory: StatementMemory | undefined;
  #bytes = 0;
  /** How often something was added. */
  #count = 0;
  /** What it may hold without asking. */
  #grantedBytes = FREE_BYTES;

  constructor(operator: string, { workMemBytes, memory }: MemoryPorts) {
    this.#operator = operator;
    this.#bytesMax = workMemBytes;
    this.#memory = memory;
  }

  /** For what cannot be put aside: it may outgrow `work_mem`, where the node has a budget to hold it to. */
  static ofNode(operator: string, { workMemBytes, memory }: MemoryPorts): MemoryBudget {
    const isBounded = memory !== undefined && memory.node.bytesMax < Infinity;
    const bytesMax = Math.max(workMemBytes, isBounded ? UNSPILLED_BYTES_MAX : 0);
    return new MemoryBudget(operator, { workMemBytes: bytesMax, memory });
  }

  addRow(row: Row): void {
    this.add(rowBytes(row));
  }

  /** Counts the rows if there is room for all of them. */
  tryAddRows(rows: readonly Row[]): boolean {
    let size = 0;
    for (const row of rows) size += rowBytes(row);
    return this.tryAdd(size, rows.length);
  }

  /** For callers that can spill instead. */
  tryAdd(bytes: number, count = 1): boolean {
    if (this.#isBeyond(bytes, count) || !this.#hasRoom(bytes, count, true)) return false;
    this.#bytes += bytes;
    this.#count += count;
    return true;
  }

  add(bytes: number, count = 1): void {
    if (this.#isBeyond(bytes, count)) throw this.#tooMuch();
    if (!this.#hasRoom(bytes, count, false))
      throw nodeIsFull(must(this.#memory).node, this.#operator);
    this.#bytes += bytes;
    this.#count += count;
  }

  /** Values in the list of `array_agg` or its kin: the node is asked for what will be made of them, too. */
  addListed(bytes: number): void {
    this.add(bytes, (bytes * LIST_COPIES) / KEEPING_BYTES);
  }

  /** For who has no other place for what there is no room for. */
  fail(): never {
    throw this.#tooMuch();
  }

  /** One thing alone may be as large as the node has room for: it is in memory already. */
  #isBeyond(bytes: number, count: number): boolean {
    return this.#bytes + bytes > this.#bytesMax && (this.#bytes > 0 || count > 1);
  }

  #hasRoom(addedBytes: number, count: number, canSpill: boolean): boolean {
    const bytes = this.#bytes + addedBytes + (this.#count + count) * KEEPING_BYTES;
    if (bytes <= this.#grantedBytes || this.#memory === undefined) return true;
    const more = Math.ceil((bytes - this.#grantedBytes) / STEP_BYTES) * STEP_BYTES;
    if (canSpill && this.#memory.node.shouldSpill(more)) return false;
    if (!this.#memory.take(more)) return false;
    this.#grantedBytes += more;
    return true;
  }

  #tooMuch(): SqlError {
    return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
      detail: `${this.#operator} needs more than ${this.#bytesMax} bytes.`,
      hint: `Raise work_mem, or make the input of the ${this.#operator} smaller.`,
    });
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** `count`: as it was added with them. */
  giveBack(bytes: number, count = 0): void {
    this.#count -= count;
    this.#bytes -= bytes;
    if (this.#bytes === 0) this.reset();
  }

  /** Nothing is held any more. */
  reset(): void {
    this.#bytes = 0;
    this.#count = 0;
    if (this.#grantedBytes === FREE_BYTES) return;
    this.#memory?.giveBack(this.#grantedBytes - FREE_BYTES);
    this.#grantedBytes = FREE_BYTES;
  }
}

/** Charges a budget with the most that something has taken which grows and shrinks. */
export class HighWaterMark {
  readonly #budget: MemoryBudget;
  readonly #isList: boolean;
  #bytes = 0;

  constructor(budget: MemoryBudget, isList = false) {
    this.#budget = budget;
    this.#isList = isList;
  }

  reach(bytes: number): void {
    if (bytes < this.#bytes + MARK_STEP_BYTES) return;
    if (this.#isList) this.#budget.addListed(bytes - this.#bytes);
    else this.#budget.add(bytes - this.#bytes);
    this.#bytes = bytes;
  }
}
