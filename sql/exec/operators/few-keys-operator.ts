/** Reads ahead in one side of a hash join to find out whether it has only a few keys, and then passes all its rows on. */
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import { ABSENT, NumberedKeys } from '../numbered-keys.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { Yielder, visitRows } from '../operator.ts';
import type { Narrow } from '../vectors/selection.ts';
import type { JoinKeyOf } from './join-operators.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Reading ahead ends after this many rows, or at `work_mem`. */
export const READ_AHEAD_ROWS_MAX = threshold('few-keys-operator.READ_AHEAD_ROWS_MAX', 4000, 1);

export class FewKeysOperator implements Operator {
  readonly #input: Operator;
  readonly #keyOf: JoinKeyOf;
  readonly #keysMax: number;
  readonly #budget: MemoryBudget;
  readonly #yielder: Yielder;
  #batches: Batch[] = [];
  #hasStarted = false;
  /** Set only if the input ended while it was read ahead. */
  #rowPerKey: Row[] | undefined;

  constructor(input: Operator, keyOf: JoinKeyOf, keysMax: number, ports: ExecPorts) {
    this.#input = input;
    this.#keyOf = keyOf;
    this.#keysMax = keysMax;
    this.#budget = new MemoryBudget('hash join', ports);
    this.#yielder = new Yielder(ports);
  }

  /** Returns one row for each key of the input that is not NULL, or undefined if there are too many. */
  *rowPerKey(): Steps<Row[] | undefined> {
    if (this.#hasStarted) return this.#rowPerKey;
    this.#hasStarted = true;
    const keys = new NumberedKeys();
    const found: Row[] = [];
    for (let rows = 0; rows <= READ_AHEAD_ROWS_MAX.value && found.length <= this.#keysMax;) {
      const batch = yield* this.#input.next();
      if (batch === undefined) return (this.#rowPerKey = found);
      this.#batches.push(batch);
      if (!this.#budget.tryAddRows(batch)) break;
      rows += batch.length;
      yield* this.#yielder.each(batch, (row) => {
        const key = this.#keyOf(row);
        if (key === undefined || keys.find(key) !== ABSENT) return;
        keys.add(key);
        found.push(row);
      });
    }
    return undefined;
  }

  skipReadAhead(): void {
    this.#hasStarted = true;
  }

  *next(): Steps<Batch | undefined> {
    const hasEnded = (yield* this.rowPerKey()) !== undefined;
    const batch = this.#batches.shift();
    if (batch !== undefined || hasEnded) return batch;
    this.#budget.reset();
    return yield* this.#input.next();
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    const hasEnded = (yield* this.rowPerKey()) !== undefined;
    for (const batch of this.#batches.splice(0)) yield* this.#yielder.each(batch, visit);
    if (hasEnded) return;
    this.#budget.reset();
    yield* visitRows(this.#input, visit, this.#yielder, first);
  }

  close(): void {
    this.#batches = [];
    this.#budget.reset();
    this.#input.close();
  }
}
