/**
 * Buffers the rows of an INSERT that a routine runs repeatedly, in a loop or as a trigger, so that one request checks
 * the keys of many rows. The rows are written before anything could reveal the delay: before a message or an error,
 * before any other statement unless that is confined to other tables (sql/plan/confinement.ts), and when the routine or
 * the triggers of a statement end. Nothing is buffered while an exception handler could catch the failure of one row.
 */
import { must } from '../../../base/assert.ts';
import { NO_STEPS, type Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { needingRollback } from '../../errors/plan-dependent.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { datumBytes } from '../../exec/memory-budget.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Row } from '../../types/datum.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Number of times that an INSERT runs normally, locking its row, before its rows start to be buffered. */
const UNBUFFERED_RUNS = threshold('buffered-inserts.UNBUFFERED_RUNS', 2, 0);
const ROWS_MAX = threshold('buffered-inserts.ROWS_MAX', 500, 1);
const BYTES_MAX = threshold('buffered-inserts.BYTES_MAX', 1 << 20, 32);

/** The buffered rows of one table. */
interface BufferedRows {
  readonly writer: RowWriter;
  readonly rows: Row[];
  /** The position of each row among the buffered rows of all tables. */
  readonly places: number[];
}

export class BufferedInserts {
  /** How often each plan has run within the client's current statement. */
  #runs = new WeakMap<Plan, number>();
  readonly #buffered = new Map<number, BufferedRows>();
  /** The tables that have buffered rows. */
  readonly tables: TableDescriptor[] = [];
  #count = 0;
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  get isFull(): boolean {
    return this.#count >= ROWS_MAX.value || this.#bytes >= BYTES_MAX.value;
  }

  beginStatement(): void {
    this.#runs = new WeakMap();
  }

  /** Counts a run of the plan, and returns true once it has run often enough for its rows to be buffered. */
  isRepeated(plan: Plan): boolean {
    const runs = this.#runs.get(plan) ?? 0;
    if (runs < UNBUFFERED_RUNS.value) this.#runs.set(plan, runs + 1);
    return runs >= UNBUFFERED_RUNS.value;
  }

  readonly buffer = (writer: RowWriter, rows: readonly Row[]): void => {
    const { id } = writer.table;
    for (const row of rows) {
      writer.checkRow(row);
      let held = this.#buffered.get(id);
      if (held === undefined) {
        this.#buffered.set(id, (held = { writer, rows: [], places: [] }));
        this.tables.push(writer.table);
      }
      held.rows.push(row);
      held.places.push(this.#count++);
      for (const value of row) this.#bytes += datumBytes(value);
    }
  };

  /** Writes the buffered rows. If several rows fail, the error is that of the row that was inserted first. */
  write(): Steps<void> {
    return this.isEmpty ? NO_STEPS : this.#writeAll();
  }

  *#writeAll(): Steps<void> {
    const held = [...this.#buffered.values()];
    this.forget();
    let first: { readonly place: number; readonly error: SqlError } | undefined;
    for (const { writer, rows, places } of held) {
      try {
        // CHECK constraints were evaluated when the rows were buffered, as the user who was current then.
        yield* writer.insert(rows, false, true);
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        const place = must(places[writer.failedRow]);
        if (place < (first?.place ?? Infinity)) first = { place, error };
      }
    }
    if (first !== undefined) throw needingRollback(first.error);
  }

  /** Discards the buffered rows without writing them. */
  forget(): void {
    this.#buffered.clear();
    this.tables.length = this.#count = this.#bytes = 0;
  }
}
