/**
 * WITH RECURSIVE. Returns the rows of the non-recursive term, and then repeatedly runs the recursive term on the rows
 * of the previous iteration (the working table). Rows are streamed, so that an outer LIMIT can stop an infinite
 * recursion. The working table can spill to a scratch file, but the keys that UNION has seen stay in memory.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import { RowStore } from '../spill/row-store.ts';
import { KeySet } from '../key-map.ts';

export interface Recursion {
  readonly name: string;
  readonly start: Operator;
  /** Opens the recursive term over the rows of the previous iteration. */
  readonly step: (rows: RowStore) => Operator;
  /** For UNION, computes the key by which duplicate rows are dropped. Undefined for UNION ALL. */
  readonly keyOf: ((row: Row) => RowKey) | undefined;
}

export class RecursionOperator implements Operator {
  readonly #recursion: Recursion;
  readonly #yielder: Yielder;
  readonly #seen = new KeySet();
  readonly #seenBudget: MemoryBudget;
  #running: Operator;
  /** `#last` is the working table that the current iteration reads, and `#rows` collects the rows that it produces. */
  #last: RowStore;
  #rows: RowStore;

  constructor(recursion: Recursion, ports: ExecPorts) {
    this.#recursion = recursion;
    this.#running = recursion.start;
    this.#yielder = new Yielder(ports);
    const what = `recursive query "${recursion.name}"`;
    const budget = new MemoryBudget(what, ports);
    this.#last = new RowStore(budget, ports);
    this.#rows = new RowStore(budget, ports);
    this.#seenBudget = MemoryBudget.forUnspillable(what, ports);
  }

  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = yield* this.#running.next();
      if (batch === undefined) {
        this.#running.close();
        if (this.#rows.count === 0) return undefined;
        this.#last.close();
        [this.#last, this.#rows] = [this.#rows, this.#last];
        this.#running = this.#recursion.step(this.#last);
        continue;
      }
      yield* this.#yielder.after(batch.length);
      const rows = this.#dropDuplicates(batch);
      for (const row of rows) this.#rows.add(row);
      if (rows.length > 0) return rows;
    }
  }

  #dropDuplicates(batch: Batch): Batch {
    const { keyOf } = this.#recursion;
    if (keyOf === undefined) return batch;
    return batch.filter((row) => {
      const key = keyOf(row);
      if (this.#seen.has(key)) return false;
      this.#seen.add(key);
      this.#seenBudget.addRow(row);
      return true;
    });
  }

  close(): void {
    this.#running.close();
    this.#last.close();
    this.#rows.close();
    this.#seenBudget.reset();
  }
}
