/**
 * The materialized right side of a nested loop join. The rows are kept in a list. If they do not fit in memory, both
 * sides spill to scratch files, and a block nested loop join (spill/chunked-join.ts) produces the whole result.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { ExecPorts, Operator } from '../operator.ts';
import { Yielder, visitRows } from '../operator.ts';
import { ChunkedJoin } from '../spill/chunked-join.ts';
import type { JoinShape, RightRow } from './join-operators.ts';

/** An in-memory index that finds the right rows that may match a left row. */
export interface RowIndex {
  add(entry: RightRow): void;
  find(left: Row): readonly RightRow[];
  clear(): void;
}

export class MaterializedSide {
  rows: RightRow[] = [];
  spilled: ChunkedJoin | undefined;
  readonly #inputs: { readonly left: Operator; readonly right: Operator };
  readonly #shape: JoinShape;
  readonly #ports: ExecPorts;
  readonly #budget: MemoryBudget;
  readonly #yielder: Yielder;
  readonly #index: RowIndex | undefined;
  #isFilled = false;

  constructor(
    inputs: { readonly left: Operator; readonly right: Operator },
    shape: JoinShape,
    ports: ExecPorts,
    index?: RowIndex,
  ) {
    this.#inputs = inputs;
    this.#shape = shape;
    this.#ports = ports;
    this.#budget = new MemoryBudget('join', ports);
    this.#yielder = new Yielder(ports);
    this.#index = index;
  }

  *fill(): Steps<void> {
    if (this.#isFilled) return;
    this.#isFilled = true;
    const { left, right } = this.#inputs;
    for (let b = yield* right.next(); b !== undefined; b = yield* right.next()) {
      for (const row of b) {
        if (this.spilled === undefined && !this.#budget.tryAddRows([row])) yield* this.#spill();
        if (this.spilled !== undefined) this.spilled.addRight(row);
        else {
          const entry = { row, isMatched: false };
          this.rows.push(entry);
          this.#index?.add(entry);
        }
        if (this.#yielder.isDue(0)) yield* this.#yielder.yieldNow();
      }
      yield* this.#yielder.after(b.length);
    }
    const { spilled } = this;
    if (spilled === undefined) return;
    const add = (row: Row): void => {
      spilled.addLeft(row);
    };
    yield* visitRows(left, add, this.#yielder);
  }

  candidatesOf(left: Row): readonly RightRow[] {
    return this.#index?.find(left) ?? this.rows;
  }

  close(): void {
    this.#inputs.right.close();
    this.#isFilled = true;
    this.rows = [];
    this.#index?.clear();
    this.spilled?.close();
    this.#budget.reset();
  }

  *#spill(): Steps<void> {
    const { scratch } = this.#ports;
    if (scratch === undefined) this.#budget.fail();
    const spilled = new ChunkedJoin(scratch, this.#shape, undefined, this.#ports);
    this.spilled = spilled;
    yield* this.#yielder.each(this.rows, ({ row }) => spilled.addRight(row));
    this.rows = [];
    this.#index?.clear();
    this.#budget.reset();
  }
}
