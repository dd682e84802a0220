/**
 * Spilling for hash joins and set operations whose right side exceeds memory. Both sides are spilled to hash partitions
 * (partitions.ts), and a new operator of the same kind processes each pair of partitions.
 */
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { Batch, Operator } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import { Partitions } from './partitions.ts';
import type { StatementMemory } from '../node-memory.ts';

export class PartitionedSides {
  readonly #left: Partitions;
  readonly #right: Partitions;
  readonly #open: (left: Operator, right: Operator) => Operator;
  #nextPart = 0;
  #running: Operator | undefined;

  /** `open` creates the operator that processes one pair of partitions, at the next recursion level. */
  constructor(
    scratch: ScratchFiles,
    level: number,
    memory: StatementMemory | undefined,
    open: (left: Operator, right: Operator) => Operator,
  ) {
    this.#left = new Partitions(scratch, level, memory);
    this.#right = new Partitions(scratch, level, memory);
    this.#open = open;
  }

  /** Spills a left row. `key` is undefined if the row can match nothing. */
  addLeft(row: Row, key: RowKey | undefined): void {
    this.#left.add(key, row);
  }

  addRight(row: Row, key: RowKey | undefined): void {
    this.#right.add(key, row);
  }

  /** Returns the next batch of results. Call only after all rows of both sides have been added. */
  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = this.#running === undefined ? undefined : yield* this.#running.next();
      if (batch !== undefined) return batch;
      this.#running?.close();
      this.#running = undefined;
      const left = this.#left.files[this.#nextPart];
      const right = this.#right.files[this.#nextPart++];
      if (left === undefined || right === undefined) return undefined;
      if (left.count + right.count === 0) continue;
      this.#running = this.#open(left.reader(), right.reader());
    }
  }

  close(): void {
    this.#running?.close();
    this.#left.close();
    this.#right.close();
  }
}
