/**
 * A routine that runs one INSERT again and again, in a loop or as a trigger, has its rows written in batches: whether their
 * keys are free is asked once for many. They are held only while nothing can tell. Any other statement has them written
 * first, and so has the end of the routine, or of the triggers that wait. Nothing is held where a handler could catch the
 * failure of one row.
 */
import type { Steps } from '../../../src/base/steps.ts';
import { datumBytes } from '../../exec/memory-budget.ts';
import type { RowWriter } from '../../exec/table-writer.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Row } from '../../types/datum.ts';

/** So often a statement is run as one of a client would be, with a lock for its row. */
const RUNS_ALONE = 2;
const ROWS_MAX = 500;
const BYTES_MAX = 1 << 20;

export class HeldInserts {
  /** In the running statement of the client. */
  #runs = new WeakMap<Plan, number>();
  readonly #held = new Map<number, { readonly writer: RowWriter; readonly rows: Row[] }>();
  #count = 0;
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  get isFull(): boolean {
    return this.#count >= ROWS_MAX || this.#bytes >= BYTES_MAX;
  }

  beginStatement(): void {
    this.#runs = new WeakMap();
  }

  /** Counts a run. */
  isRepeated(plan: Plan): boolean {
    const runs = this.#runs.get(plan) ?? 0;
    if (runs < RUNS_ALONE) this.#runs.set(plan, runs + 1);
    return runs >= RUNS_ALONE;
  }

  readonly hold = (writer: RowWriter, rows: readonly Row[]): void => {
    const { id } = writer.table;
    const held = this.#held.get(id) ?? { writer, rows: [] };
    this.#held.set(id, held);
    for (const row of rows) {
      writer.checkRow(row);
      held.rows.push(row);
      this.#count++;
      for (const value of row) this.#bytes += datumBytes(value);
    }
  };

  *write(): Steps<void> {
    const held = [...this.#held.values()];
    this.forget();
    // NB: their checks have been asked as the user of then.
    for (const { writer, rows } of held) yield* writer.insert(rows, false, true);
  }

  /** Their statement has failed. */
  forget(): void {
    this.#held.clear();
    this.#count = this.#bytes = 0;
  }
}
