/**
 * Spilling for aggregates with ORDER BY. Values that do not fit in memory are written to a file, tagged with the
 * aggregate state that they belong to. At the end they are sorted together, by state and then by sort key.
 */
import type { Steps } from '../../../base/steps.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { SortedRow } from '../../functions/aggregates/ordered-sets.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { Row } from '../../types/datum.ts';
import { INT4 } from '../../types/sql-type.ts';
import type { SortKey } from '../key-order.ts';
import type { Yielder, ExecPorts } from '../operator.ts';
import { visitRows } from '../operator.ts';
import { SortOperator } from '../operators/sort-operator.ts';
import { RowFile } from './row-file.ts';

interface Owner<State> {
  readonly state: State;
  count: number;
}

export class OrderedAggregateSpill<State> {
  readonly #scratch: ScratchFiles;
  readonly #keys: readonly SortKey[];
  readonly #owners: Owner<State>[] = [];
  readonly #places = new Map<State, number>();
  #file: RowFile | undefined;

  constructor(scratch: ScratchFiles, keys: readonly SortKey[]) {
    this.#scratch = scratch;
    this.#keys = keys;
  }

  get isUsed(): boolean {
    return this.#file !== undefined;
  }

  add(state: State, { keys, args }: SortedRow): void {
    let place = this.#places.get(state);
    if (place === undefined) {
      place = this.#owners.push({ state, count: 0 }) - 1;
      this.#places.set(state, place);
    }
    const owner = this.#owners[place];
    if (owner !== undefined) owner.count++;
    this.#file ??= new RowFile(this.#scratch);
    this.#file.add([place, ...keys, ...args]);
  }

  countOf(state: State): number {
    const place = this.#places.get(state);
    return place === undefined ? 0 : (this.#owners[place]?.count ?? 0);
  }

  /** Visits all spilled rows, grouped by state and in sort order. `index` counts from 0 within each state. */
  *visit(
    visit: (state: State, row: SortedRow, index: number) => void,
    ports: ExecPorts,
    yielder: Yielder,
  ): Steps<void> {
    if (this.#file === undefined) return;
    const width = this.#keys.length + 1;
    const byState: SortKey = {
      evaluate: (row) => row[0] ?? null,
      compare: comparatorFor(INT4),
      isDescending: false,
      isNullsFirst: false,
    };
    const byKeys = this.#keys.map((key, i): SortKey => {
      return { ...key, evaluate: (row) => row[i + 1] ?? null };
    });
    const sorted = new SortOperator(this.#file.reader(), [byState, ...byKeys], ports);
    let last = -1;
    let index = 0;
    const take = (row: Row): void => {
      const place = row[0] as number;
      index = place === last ? index + 1 : 0;
      last = place;
      const owner = this.#owners[place];
      const parts = { keys: row.slice(1, width), args: row.slice(width) };
      if (owner !== undefined) visit(owner.state, parts, index);
    };
    try {
      yield* visitRows(sorted, take, yielder);
    } finally {
      sorted.close();
    }
  }

  close(): void {
    this.#file?.close();
  }
}
