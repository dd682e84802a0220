/**
 * Operators that combine the tables of an inheritance or partition tree. They return one table after another (Append),
 * or merge sorted inputs (Merge Append).
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { SortKey } from '../key-order.ts';
import { compareKeys } from '../key-order.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { BATCH_ROWS, Yielder, visitRows } from '../operator.ts';
import type { Narrow } from '../vectors/selection.ts';

/**
 * Determines at run time which tables to read. Returns one function per table, which opens its operator when needed.
 */
export type ChooseTables = () => Steps<readonly (() => Operator)[]>;

export class TableAppendOperator implements Operator {
  readonly #choose: ChooseTables;
  readonly #yielder: Yielder;
  #left: (() => Operator)[] | undefined;
  #input: Operator | undefined;

  constructor(choose: ChooseTables, ports: ExecPorts) {
    this.#choose = choose;
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    for (let input = yield* this.#current(); input; input = yield* this.#current()) {
      const batch = yield* input.next();
      if (batch !== undefined) return batch;
      this.#finish();
    }
    return undefined;
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    for (let input = yield* this.#current(); input; input = yield* this.#current()) {
      yield* visitRows(input, visit, this.#yielder, first);
      this.#finish();
    }
  }

  close(): void {
    this.#left = [];
    this.#finish();
  }

  *#current(): Steps<Operator | undefined> {
    this.#left ??= (yield* this.#choose()).toReversed();
    if (this.#input === undefined) yield* this.#yielder.after(1);
    return (this.#input ??= this.#left.pop()?.());
  }

  #finish(): void {
    this.#input?.close();
    this.#input = undefined;
  }
}

/** The current row of one merge input, with its sort key values. */
interface Head {
  readonly input: Operator;
  readonly batch: Batch;
  readonly at: number;
  readonly values: Row;
}

export class TableMergeAppendOperator implements Operator {
  readonly #choose: ChooseTables;
  readonly #keys: readonly SortKey[];
  #inputs: readonly Operator[] | undefined;
  /** Inputs whose batch is used up. Each must be refilled before another row can be returned. */
  #empty: Operator[] = [];
  /** The current row of each input, in reverse sort order, so that `pop` returns the next output row. */
  #heads: Head[] = [];

  constructor(choose: ChooseTables, keys: readonly SortKey[]) {
    this.#choose = choose;
    this.#keys = keys;
  }

  *next(): Steps<Batch | undefined> {
    if (this.#inputs === undefined) {
      this.#inputs = (yield* this.#choose()).map((open) => open());
      this.#empty = [...this.#inputs];
    }
    for (const input of this.#empty.splice(0)) {
      const batch = yield* input.next();
      if (batch !== undefined) this.#put(input, batch, 0);
    }
    const rows: Batch = [];
    while (this.#empty.length === 0 && rows.length < BATCH_ROWS.value) {
      const head = this.#heads.pop();
      if (head === undefined) break;
      const { input, batch, at } = head;
      rows.push(must(batch[at]));
      if (at + 1 < batch.length) this.#put(input, batch, at + 1);
      else this.#empty.push(input);
    }
    return rows.length === 0 ? undefined : rows;
  }

  close(): void {
    for (const input of this.#inputs ?? []) input.close();
    this.#inputs = [];
    this.#empty = [];
    this.#heads = [];
  }

  #put(input: Operator, batch: Batch, at: number): void {
    const row = must(batch[at]);
    const values = this.#keys.map((key) => key.evaluate(row));
    let [low, high] = [0, this.#heads.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareKeys(this.#keys, must(this.#heads[middle]).values, values) > 0) low = middle + 1;
      else high = middle;
    }
    this.#heads.splice(low, 0, { input, batch, at, values });
  }
}
