/**
 * FETCH FIRST n ROWS WITH TIES: returns n rows, plus the following rows whose sort keys equal those of the n-th row.
 * With `isDense`, it returns the rows of the first n values of the keys.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Batch, Operator } from '../operator.ts';
import type { SortKey } from '../key-order.ts';
import { compareKeys } from '../key-order.ts';

export class TiedLimitOperator implements Operator {
  readonly #input: Operator;
  readonly #keys: readonly SortKey[];
  readonly #isDense: boolean;
  #skip: number;
  #left: number;
  /** The sort keys of the last row within the limit. */
  #last: readonly Datum[] | undefined;

  constructor(
    input: Operator,
    counts: {
      readonly offset: number;
      readonly limit: number;
      readonly isDense?: boolean | undefined;
    },
    keys: readonly SortKey[],
  ) {
    this.#input = input;
    this.#keys = keys;
    this.#isDense = counts.isDense === true;
    this.#skip = counts.offset;
    this.#left = counts.limit;
  }

  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch =
        this.#left > 0 || this.#last !== undefined ? yield* this.#input.next() : undefined;
      if (batch === undefined) return undefined;
      const kept = batch.filter((row) => this.#takes(row));
      if (kept.length > 0) return kept;
    }
  }

  close(): void {
    this.#input.close();
    this.#left = 0;
    this.#last = undefined;
  }

  #takes(row: Row): boolean {
    if (this.#skip > 0) {
      this.#skip--;
      return false;
    }
    if (this.#last !== undefined && compareKeys(this.#keys, this.#last, this.#keysOf(row)) === 0)
      return true;
    if (this.#left === 0) {
      this.close();
      return false;
    }
    if (--this.#left === 0 || this.#isDense) this.#last = this.#keysOf(row);
    return true;
  }

  #keysOf(row: Row): readonly Datum[] {
    return this.#keys.map((key) => key.evaluate(row));
  }
}
