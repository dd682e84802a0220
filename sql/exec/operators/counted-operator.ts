/** Passes on the rows of its input, and reports their number. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Batch, Operator, Visit } from '../operator.ts';
import type { Narrow } from '../vectors/selection.ts';

export class CountedOperator implements Operator {
  readonly #input: Operator;
  readonly #count: (rows: number) => void;
  visit?: (visit: Visit, first?: Narrow) => Steps<void>;

  constructor(input: Operator, count: (rows: number) => void) {
    this.#input = input;
    this.#count = count;
    if (input.visit !== undefined) this.visit = (visit, first) => this.#visit(visit, first);
  }

  get atLeaders(): string | undefined {
    return this.#input.atLeaders;
  }

  *next(): Steps<Batch | undefined> {
    const batch = yield* this.#input.next();
    if (batch !== undefined) this.#count(batch.length);
    return batch;
  }

  *#visit(visit: Visit, first: Narrow | undefined): Steps<void> {
    let rows = 0;
    const show: Visit = (row) => {
      rows++;
      visit(row);
    };
    const narrow: Narrow = (selection) => {
      rows += selection.count;
      first?.(selection);
      rows -= selection.count;
    };
    yield* must(this.#input.visit?.(show, first && narrow));
    this.#count(rows);
  }

  close(): void {
    this.#input.close();
  }
}
