/**
 * Limits the batches of one operator in rows and in bytes, and counts the current batch against the node's memory. When
 * the node is short of memory, batches end early; a statement fails only if even a short batch does not fit.
 */
import type { Row } from '../types/datum.ts';
import { datumBytes, rowBytes } from '../types/datum-size.ts';
import type { MemoryPorts } from './memory-budget.ts';
import type { StatementMemory } from './node-memory.ts';
import { nodeIsFull } from './node-memory.ts';
import { BATCH_BYTES, BATCH_ROWS } from './operator.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * Memory is reserved in steps of this size. The first step is free, so that small statements still run when the node is
 * out of memory.
 */
const STEP_BYTES = threshold('batch-meter.STEP_BYTES', 32 << 10, 64);

/**
 * A value of at least this size is counted only once, although it is in the batch of every operator that passes it on.
 */
const WIDE_BYTES = threshold('batch-meter.WIDE_BYTES', 1 << 20, 32);

const WRITE_ROWS = threshold('batch-meter.WRITE_ROWS', 500, 1);
const WRITE_BYTES = threshold('batch-meter.WRITE_BYTES', 1 << 20, 64);

const READ_BATCH = { rows: BATCH_ROWS, bytes: BATCH_BYTES };
/** The limits for a batch of rows that are written together. */
export const WRITE_BATCH = { rows: WRITE_ROWS, bytes: WRITE_BYTES };

export class BatchMeter {
  readonly #rowsMax: number;
  readonly #bytesMax: number;
  readonly #memory: StatementMemory | undefined;
  #rows = 0;
  #bytes = 0;
  #grantedBytes = STEP_BYTES.value;
  /** The sizes of the wide values that are counted by `StatementMemory.retainWide`. */
  #wideSizes: Set<number> | undefined;

  constructor({ memory }: Pick<MemoryPorts, 'memory'>, limits = READ_BATCH) {
    this.#rowsMax = limits.rows.value;
    this.#bytesMax = limits.bytes.value;
    this.#memory = memory;
  }

  /** True if the batch should end. An empty batch is never full. */
  get isFull(): boolean {
    if (this.#wideSizes !== undefined) return true;
    return (
      this.#rows >= this.#rowsMax ||
      this.#bytes >= this.#bytesMax ||
      this.#bytes > this.#grantedBytes
    );
  }

  /** Counts a row of the batch, and returns it. */
  add<T extends Row>(row: T): T {
    this.#rows++;
    const bytes = rowBytes(row);
    this.#bytes += bytes < WIDE_BYTES.value ? bytes : bytes - this.#chargeWide(row);
    if (this.#bytes > this.#grantedBytes) this.#takeMemory();
    return row;
  }

  /**
   * Starts a new batch and releases the memory of the last one. Called before each batch and when the operator closes.
   */
  reset(): void {
    this.#rows = 0;
    this.#bytes = 0;
    if (this.#wideSizes !== undefined) this.#releaseWide(this.#wideSizes);
    if (this.#grantedBytes === STEP_BYTES.value) return;
    this.#memory?.giveBack(this.#grantedBytes - STEP_BYTES.value);
    this.#grantedBytes = STEP_BYTES.value;
  }

  /**
   * Accounts for the wide values in a row and returns their total size. Values are identified by size, so a second one
   * of the same size in this batch is counted normally.
   */
  #chargeWide(row: Row): number {
    const memory = this.#memory;
    if (memory === undefined) return 0;
    let held = 0;
    for (const datum of row) {
      const bytes = datumBytes(datum);
      if (bytes < WIDE_BYTES.value || this.#wideSizes?.has(bytes) === true) continue;
      if (!memory.retainWide(bytes)) throw nodeIsFull(memory.node, 'next batch of rows');
      (this.#wideSizes ??= new Set()).add(bytes);
      held += bytes;
    }
    return held;
  }

  #releaseWide(sizes: ReadonlySet<number>): void {
    for (const bytes of sizes) this.#memory?.releaseWide(bytes);
    this.#wideSizes = undefined;
  }

  #takeMemory(): void {
    const missing = this.#bytes - this.#grantedBytes;
    const more = Math.ceil(missing / STEP_BYTES.value) * STEP_BYTES.value;
    if (this.#memory === undefined || this.#memory.take(more)) this.#grantedBytes += more;
    else if (missing > STEP_BYTES.value) throw nodeIsFull(this.#memory.node, 'next batch of rows');
  }
}
