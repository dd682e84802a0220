/**
 * WITH RECURSIVE: the rows of a first query, then again and again those of a second one, which reads what came last.
 * They are given as they come, so that a LIMIT outside ends what would go on for ever. The rows of a step may go to a
 * scratch file; the keys that UNION has seen stay in memory.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Breather } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import { RowStore } from '../spill/row-store.ts';
import { KeySet } from '../key-map.ts';

export interface Recursion {
  readonly name: string;
  readonly start: Operator;
  /** The next step, over the rows that the last one has given. */
  readonly step: (rows: RowStore) => Operator;
  /** UNION: a row that was there before is none. Undefined: UNION ALL. */
  readonly keyOf: ((row: Row) => RowKey) | undefined;
}

export class RecursionOperator implements Operator {
  readonly #recursion: Recursion;
  readonly #breather: Breather;
  readonly #seen = new KeySet();
  readonly #seenBudget: MemoryBudget;
  #running: Operator;
  /** What the running step reads, and what it has given. */
  #last: RowStore;
  #rows: RowStore;

  constructor(recursion: Recursion, ports: ExecPorts) {
    this.#recursion = recursion;
    this.#running = recursion.start;
    this.#breather = new Breather(ports);
    const what = `recursive query "${recursion.name}"`;
    const budget = new MemoryBudget(what, ports);
    this.#last = new RowStore(budget, ports);
    this.#rows = new RowStore(budget, ports);
    this.#seenBudget = MemoryBudget.ofNode(what, ports);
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
      yield* this.#breather.after(batch.length);
      const rows = this.#newOf(batch);
      for (const row of rows) this.#rows.add(row);
      if (rows.length > 0) return rows;
    }
  }

  #newOf(batch: Batch): Batch {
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
