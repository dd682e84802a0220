/** Fetches the large values of a query's result, once its sorts, limits and joins have chosen the rows. */
import type { LargeValueReader } from '../../../base/kv/whole-rows.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Batch, Operator } from '../operator.ts';
import type { LargeSlot } from '../tables/unfetched-values.ts';
import { LateRows } from '../tables/unfetched-values.ts';
import { hasUnfetched } from '../../types/unfetched-value.ts';

export class FetchOperator implements Operator {
  readonly #input: Operator;
  readonly #slots: readonly LargeSlot[];
  readonly #reader: LargeValueReader;
  #late: LateRows | undefined;

  constructor(input: Operator, slots: readonly LargeSlot[], reader: LargeValueReader) {
    this.#input = input;
    this.#slots = slots;
    this.#reader = reader;
  }

  *next(): Steps<Batch | undefined> {
    if (this.#late?.isEmpty !== false) {
      const batch = yield* this.#input.next();
      if (batch?.some(hasUnfetched) !== true) return batch;
      this.#late ??= new LateRows(this.#reader, this.#slots);
      for (const row of batch) this.#late.add(row);
    }
    return yield* this.#late.take();
  }

  close(): void {
    this.#late = undefined;
    this.#input.close();
  }
}
