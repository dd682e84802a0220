/**
 * Memory accounting for one operator. The operator has its own limit (`work_mem`) and also draws on the node's budget
 * for all statements. An operator that reaches either limit and cannot spill fails the statement with 53200, and the
 * error names the operator.
 *
 * Sizes are cheap estimates. The operator's limit counts only the values. The node's budget also counts the data
 * structures that hold them, which for narrow rows are larger than the values.
 */
import { must } from '../../base/assert.ts';
import { isHeapTight } from '../../base/heap-gauge.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Row } from '../types/datum.ts';
import { rowBytes } from '../types/datum-size.ts';
import type { StatementMemory } from './node-memory.ts';
import { nodeIsFull } from './node-memory.ts';
import { threshold } from '../../base/thresholds.ts';

export { datumBytes, rowBytes } from '../types/datum-size.ts';

/** Measured overhead per row, in addition to its values: a hash table entry, a key and arrays. */
const ROW_OVERHEAD_BYTES = 128;
/** An operator may use this much without reserving it from the node's budget. Most statements need less. */
const UNRESERVED_BYTES = threshold('memory-budget.UNRESERVED_BYTES', 64 * 1024, 128);
/** Memory is reserved from the node's budget in multiples of this size. */
const STEP_BYTES = threshold('memory-budget.STEP_BYTES', 1024 * 1024, 128);
/** An operator may hold this much even if the heap is tight, so that its runs and partitions do not become tiny. */
const TIGHT_HEAP_BYTES = threshold('memory-budget.TIGHT_HEAP_BYTES', 2 * 1024 * 1024, 1024);
const MARK_STEP_BYTES = threshold('memory-budget.MARK_STEP_BYTES', 4096, 16);
/** While the result of a list aggregate is built, two extra copies exist briefly: its parts and the joined whole. */
const LIST_COPIES = 2;
/** Per-operator limit for data that cannot be spilled. */
const UNSPILLED_BYTES_MAX = 512 * 1024 * 1024;

export interface MemoryPorts {
  /** Bytes that one operator may hold. */
  readonly workMemBytes: number;
  /**
   * The statement's share of the node's budget. Undefined for memory that is not charged to the node, such as data that
   * is freed before the next row is produced.
   */
  readonly memory?: StatementMemory | undefined;
}

export class MemoryBudget {
  readonly #operator: string;
  readonly #bytesMax: number;
  readonly memory: StatementMemory | undefined;
  #bytes = 0;
  /** The number of items held. Each is charged `ROW_OVERHEAD_BYTES` of overhead. */
  #count = 0;
  /** The bytes that the operator may hold without reserving more from the node. */
  #grantedBytes = UNRESERVED_BYTES.value;

  constructor(operator: string, { workMemBytes, memory }: MemoryPorts) {
    this.#operator = operator;
    this.#bytesMax = workMemBytes;
    this.memory = memory;
  }

  /**
   * Creates a budget for data that cannot be spilled. It may exceed `work_mem` if the node has a finite memory limit.
   */
  static forUnspillable(operator: string, { workMemBytes, memory }: MemoryPorts): MemoryBudget {
    const isBounded = memory !== undefined && memory.node.bytesMax < Infinity;
    const bytesMax = Math.max(workMemBytes, isBounded ? UNSPILLED_BYTES_MAX : 0);
    return new MemoryBudget(operator, { workMemBytes: bytesMax, memory });
  }

  addRow(row: Row): void {
    this.add(rowBytes(row));
  }

  /** Charges all of the rows, or returns false and charges none if they do not fit. */
  tryAddRows(rows: readonly Row[]): boolean {
    let size = 0;
    for (const row of rows) size += rowBytes(row);
    return this.tryAdd(size, rows.length);
  }

  /** Charges `bytes`, or returns false if they do not fit. For callers that can spill. */
  tryAdd(bytes: number, count = 1): boolean {
    if (this.#exceedsLimit(bytes, count) || !this.#tryReserve(bytes, count, true)) return false;
    this.#bytes += bytes;
    this.#count += count;
    return true;
  }

  add(bytes: number, count = 1): void {
    if (this.#exceedsLimit(bytes, count)) throw this.#outOfMemory();
    if (!this.#tryReserve(bytes, count, false))
      throw nodeIsFull(must(this.memory).node, this.#operator);
    this.#bytes += bytes;
    this.#count += count;
  }

  /**
   * Charges a value collected by an aggregate such as `array_agg`. Node memory is also reserved for the final result.
   */
  addListed(bytes: number): void {
    this.add(bytes, (bytes * LIST_COPIES) / ROW_OVERHEAD_BYTES);
  }

  /** Throws the out-of-memory error. For callers that cannot spill after `tryAdd` has failed. */
  fail(): never {
    throw this.#outOfMemory();
  }

  /**
   * Whether adding `bytes` would exceed the operator's limit. A single first item is exempt, because it is already in
   * memory; only the node's budget limits it.
   */
  #exceedsLimit(bytes: number, count: number): boolean {
    return this.#bytes + bytes > this.#bytesMax && (this.#bytes > 0 || count > 1);
  }

  #tryReserve(addedBytes: number, count: number, canSpill: boolean): boolean {
    const bytes = this.#bytes + addedBytes + (this.#count + count) * ROW_OVERHEAD_BYTES;
    if (bytes <= this.#grantedBytes || this.memory === undefined) return true;
    const more = Math.ceil((bytes - this.#grantedBytes) / STEP_BYTES.value) * STEP_BYTES.value;
    if (canSpill && this.memory.node.shouldSpill(more)) return false;
    // The budget does not see all of the heap. For example, a statement keeps using a catalog that has been evicted.
    if (canSpill && this.#grantedBytes > TIGHT_HEAP_BYTES.value && isHeapTight()) return false;
    if (!this.memory.take(more)) return false;
    this.#grantedBytes += more;
    return true;
  }

  #outOfMemory(): SqlError {
    return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
      detail: `The ${this.#operator} needs more than ${this.#bytesMax} bytes.`,
      hint: `Increase work_mem, or reduce the input of the ${this.#operator}.`,
    });
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** Releases `bytes`. `count` is the number of items that they were added with. */
  giveBack(bytes: number, count = 0): void {
    this.#count -= count;
    this.#bytes -= bytes;
    if (this.#bytes === 0) this.reset();
  }

  reset(): void {
    this.#bytes = 0;
    this.#count = 0;
    if (this.#grantedBytes === UNRESERVED_BYTES.value) return;
    this.memory?.giveBack(this.#grantedBytes - UNRESERVED_BYTES.value);
    this.#grantedBytes = UNRESERVED_BYTES.value;
  }
}

/** Charges a budget with the peak size of a structure that grows and shrinks. */
export class HighWaterMark {
  readonly #budget: MemoryBudget;
  readonly #isList: boolean;
  #bytes = 0;

  constructor(budget: MemoryBudget, isList = false) {
    this.#budget = budget;
    this.#isList = isList;
  }

  reach(bytes: number): void {
    if (bytes < this.#bytes + MARK_STEP_BYTES.value) return;
    if (this.#isList) this.#budget.addListed(bytes - this.#bytes);
    else this.#budget.add(bytes - this.#bytes);
    this.#bytes = bytes;
  }
}
