/**
 * Spilling for hash aggregation and DISTINCT. Once memory is full, rows with new keys are spilled to hash partitions
 * (partitions.ts). Each partition is later processed by a new operator of the same kind.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import type { Row } from '../../types/datum.ts';
import type { RowKey } from '../row-keys.ts';
import { LEVELS_MAX, Partitions } from './partitions.ts';

export class PartitionedRows {
  readonly #ports: ExecPorts;
  readonly #level: number;
  readonly #open: (part: Operator) => Operator;
  #parts: Partitions | undefined;
  #nextPart = 0;
  #running: Operator | undefined;

  /** `open` creates the operator that processes one partition, at the next recursion level. */
  constructor(ports: ExecPorts, level: number, open: (part: Operator) => Operator) {
    this.#ports = ports;
    this.#level = level;
    this.#open = open;
  }

  /**
   * Handles a row with a new key. Returns true if it was spilled. Otherwise `bytes` have been charged to `budget`, and
   * the caller keeps the key in memory.
   */
  spillIfFull(key: RowKey, row: Row, budget: MemoryBudget, bytes: number): boolean {
    if (this.tryKeep(budget, bytes)) return false;
    this.spill(key, row);
    return true;
  }

  /** Spills a row whose key `tryKeep` has refused. */
  spill(key: RowKey, row: Row): void {
    must(this.#parts).add(key, row);
  }

  /** Charges a new key to `budget`. Returns false if its rows, and those of all further keys, have to be spilled. */
  tryKeep(budget: MemoryBudget, bytes: number): boolean {
    const { scratch } = this.#ports;
    if (this.#parts === undefined) {
      if (scratch === undefined || this.#level >= LEVELS_MAX) budget.add(bytes);
      else if (!budget.tryAdd(bytes))
        this.#parts = new Partitions(scratch, this.#level, this.#ports.memory);
    }
    return this.#parts === undefined;
  }

  /** Starts spilling new keys, if that is possible, because the state of the existing keys has grown too large. */
  noteFull(): void {
    const { scratch } = this.#ports;
    if (scratch === undefined || this.#level >= LEVELS_MAX) return;
    this.#parts ??= new Partitions(scratch, this.#level, this.#ports.memory);
  }

  /** Returns the next batch of results from the spilled partitions. Call only after all input has been consumed. */
  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = this.#running === undefined ? undefined : yield* this.#running.next();
      if (batch !== undefined) return batch;
      this.#running?.close();
      this.#running = undefined;
      const file = this.#parts?.files[this.#nextPart++];
      if (file === undefined) return undefined;
      if (file.count > 0) this.#running = this.#open(file.reader());
    }
  }

  close(): void {
    this.#running?.close();
    this.#parts?.close();
  }
}
