/** Collects the server's responses to one query, up to a size limit. Rows beyond the limit are counted and dropped. */
import type { QueryDone, SqlProblem, StatementResult } from '../api.ts';

interface Open {
  tag: string;
  readonly columns: StatementResult['columns'];
  readonly rows: (readonly (string | null)[])[];
  rowsLeftOut: number;
}

export interface ResultLimits {
  readonly rows: number;
  /** Limit on the total size of rows and column names, in characters. */
  readonly size: number;
}

const ROWS_MAX = 1000;
const SIZE_MAX = 1 << 20;
const RESULTS_MAX = 1000;
const NOTICES_MAX = 100;
/** The overhead counted for each value in addition to its characters. */
const VALUE_SIZE = 4;

export class QueryOutcome {
  readonly #results: Open[] = [];
  readonly #notices: SqlProblem[] = [];
  #open: Open | undefined;
  #error: SqlProblem | undefined;
  #rowCount = 0;
  #size = 0;
  readonly #limits: ResultLimits;

  constructor(limits: ResultLimits = { rows: ROWS_MAX, size: SIZE_MAX }) {
    this.#limits = limits;
  }

  onColumns(columns: StatementResult['columns']): void {
    const hasRoom = this.#take(columns.map(({ name }) => name));
    this.#open = { tag: '', columns: hasRoom ? columns : [], rows: [], rowsLeftOut: 0 };
  }

  onRow(row: readonly (string | null)[]): void {
    if (this.#open === undefined) return;
    if (++this.#rowCount <= this.#limits.rows && this.#take(row)) this.#open.rows.push(row);
    else this.#open.rowsLeftOut++;
  }

  onComplete(tag: string): void {
    const result = this.#open ?? { tag, columns: [], rows: [], rowsLeftOut: 0 };
    result.tag = tag;
    this.#open = undefined;
    // At the limit, overwrite the last result, because the final command tag shows the current state.
    this.#results[Math.min(this.#results.length, RESULTS_MAX - 1)] = result;
  }

  onNotice(notice: SqlProblem): void {
    if (this.#notices.length < NOTICES_MAX) this.#notices.push(notice);
  }

  onError(error: SqlProblem): void {
    this.#error ??= error;
  }

  done(transaction: QueryDone['transaction'], ms: number): QueryDone {
    const [results, notices, error] = [this.#results, this.#notices, this.#error];
    return { state: 'done', results, notices, error, transaction, ms };
  }

  #take(values: readonly (string | null)[]): boolean {
    for (const value of values) this.#size += VALUE_SIZE + (value?.length ?? 0);
    return this.#size <= this.#limits.size;
  }
}
