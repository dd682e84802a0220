/**
 * For operators that keep something by key: what they have no memory for. Rows whose keys are not there yet are put aside
 * in parts (partitions.ts), each of which is then given to another operator of the same kind.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import type { Row } from '../../types/datum.ts';
import type { RowKey } from '../row-keys.ts';
import { LEVELS_MAX, Partitions } from './partitions.ts';

export class PartedRows {
  readonly #ports: ExecPorts;
  readonly #level: number;
  readonly #open: (part: Operator) => Operator;
  #parts: Partitions | undefined;
  #nextPart = 0;
  #running: Operator | undefined;

  /** `open`: works on one part, on the next level. */
  constructor(ports: ExecPorts, level: number, open: (part: Operator) => Operator) {
    this.#ports = ports;
    this.#level = level;
    this.#open = open;
  }

  /** Takes the row of a new key, unless there is memory for what is to be kept of it. */
  take(key: RowKey, row: Row, budget: MemoryBudget, bytes: number): boolean {
    const { scratch } = this.#ports;
    if (this.#parts === undefined) {
      if (scratch === undefined || this.#level >= LEVELS_MAX) budget.add(bytes);
      else if (!budget.tryAdd(bytes)) this.#parts = new Partitions(scratch, this.#level);
    }
    this.#parts?.add(key, row);
    return this.#parts !== undefined;
  }

  /** What is kept of the keys so far has grown: no more are taken, if there is another place for them. */
  noteFull(): void {
    const { scratch } = this.#ports;
    if (scratch === undefined || this.#level >= LEVELS_MAX) return;
    this.#parts ??= new Partitions(scratch, this.#level);
  }

  /** What comes of the rows that were put aside, when all have been. */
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
