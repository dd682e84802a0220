/**
 * A transition table: the old or the new rows of a statement, for its AFTER triggers. It spills to a scratch file
 * beyond `work_mem`.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { StreamedArray } from '../../types/arrays/array.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { ExecPorts } from '../operator.ts';
import { RowStore } from '../spill/row-store.ts';

export class TransitionTable {
  readonly #rows: RowStore;
  #value: ArrayValue | StreamedArray | undefined;
  #isClosed = false;

  constructor(ports: ExecPorts) {
    this.#rows = new RowStore(new MemoryBudget('transition table', ports), ports);
  }

  add(record: Datum): void {
    this.#rows.add([record]);
  }

  /**
   * The rows as an array. A query on the transition table is bound to `unnest` of this value. No row may be added
   * afterwards.
   */
  get value(): ArrayValue {
    return (this.#value ??= this.#rows.hasSpilled
      ? { ...listArray([]), stream: () => this.#records() }
      : listArray([...this.#records()]));
  }

  close(): void {
    this.#isClosed = true;
    this.#value = undefined;
    this.#rows.close();
  }

  *#records(): Iterable<Datum> {
    for (let at = 0; !this.#isClosed; at++) {
      if (at === this.#rows.count) return;
      yield this.#rows.getSync(at)[0] ?? null;
    }
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      'cannot read a transition table after its statement has ended',
      { hint: 'Fetch from the cursor within the trigger, or copy the rows to a table.' },
    );
  }
}
