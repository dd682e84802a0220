/**
 * FETCH FIRST n ROWS WITH TIES: returns n rows, plus the following rows whose sort keys equal those of the n-th row.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Batch, Operator } from '../operator.ts';
import type { SortKey } from '../key-order.ts';
import { compareKeys } from '../key-order.ts';

export class TiedLimitOperator implements Operator {
  readonly #input: Operator;
  readonly #keys: readonly SortKey[];
  #skip: number;
  #left: number;
  /** The sort keys of the last row within the limit. */
  #last: readonly Datum[] | undefined;

  constructor(
    input: Operator,
    counts: { readonly offset: number; readonly limit: number },
    keys: readonly SortKey[],
  ) {
    this.#input = input;
    this.#keys = keys;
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
    if (this.#left > 0) {
      this.#left--;
      if (this.#left === 0) this.#last = this.#keysOf(row);
      return true;
    }
    if (this.#last === undefined) return false;
    const isTied = compareKeys(this.#keys, this.#last, this.#keysOf(row)) === 0;
    if (!isTied) this.close();
    return isTied;
  }

  #keysOf(row: Row): readonly Datum[] {
    return this.#keys.map((key) => key.evaluate(row));
  }
}
