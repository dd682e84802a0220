/** Limits the work of text search computations whose time is proportional to the document size times the query size. */
import { SqlError } from '../../errors/sql-error.ts';
import { spend } from '../../../base/work-budget.ts';

const STEPS_MAX = 50_000_000;

export class SearchSteps {
  readonly #what: string;
  #left = STEPS_MAX;

  constructor(what: string) {
    this.#what = what;
  }

  take(steps: number): void {
    spend(steps / 2);
    this.#left -= steps;
    if (this.#left >= 0) return;
    throw new SqlError('54000', `${this.#what} takes more than ${STEPS_MAX} steps for one value`);
  }
}
