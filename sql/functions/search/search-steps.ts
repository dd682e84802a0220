/** Bounds what may take as long as the product of a document and a query, and gives no way meanwhile. */
import { SqlError } from '../../errors/sql-error.ts';

const STEPS_MAX = 50_000_000;

export class SearchSteps {
  readonly #what: string;
  #left = STEPS_MAX;

  constructor(what: string) {
    this.#what = what;
  }

  take(steps: number): void {
    this.#left -= steps;
    if (this.#left >= 0) return;
    throw new SqlError('54000', `${this.#what} takes more than ${STEPS_MAX} steps for one value`);
  }
}
