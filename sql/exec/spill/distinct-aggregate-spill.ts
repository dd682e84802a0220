/**
 * Spilling for DISTINCT aggregates. When the set of seen values has no more memory, values that may be new are spilled
 * to hash partitions. At the end, each partition is deduplicated separately.
 */
import { must } from '../../../base/assert.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { MemoryBudget } from '../memory-budget.ts';
import { rowBytes } from '../memory-budget.ts';
import type { Yielder, Operator } from '../operator.ts';
import { visitRows } from '../operator.ts';
import type { RowKey, RowKeyOf } from '../row-keys.ts';
import { LEVELS_MAX, Partitions } from './partitions.ts';

interface Owner<State> {
  readonly state: State;
  readonly keyOf: RowKeyOf;
}

/** Memory overhead of one value in a `Set`, in addition to its characters. */
const VALUE_BYTES = 80;

export class DistinctAggregateSpill<State> {
  readonly #scratch: ScratchFiles;
  readonly #budget: MemoryBudget;
  readonly #owners: Owner<State>[] = [];
  readonly #places = new Map<State, number>();
  readonly #parts: Partitions[] = [];
  /** Bytes charged for the in-memory sets of seen values. */
  #keptBytes = 0;

  constructor(scratch: ScratchFiles, budget: MemoryBudget) {
    this.#scratch = scratch;
    this.#budget = budget;
  }

  get isUsed(): boolean {
    return this.#parts.length > 0;
  }

  /** Charges `args` to the budget so that it can join the set of seen values. Returns false if it has to be spilled. */
  hasRoomFor(args: Row): boolean {
    const bytes = rowBytes(args);
    if (this.isUsed || !this.#budget.tryAdd(bytes)) return false;
    this.#keptBytes += bytes;
    return true;
  }

  /** Spills the arguments of the aggregate call with `state`. `keyOf` computes the key that identifies duplicates. */
  add(state: State, keyOf: RowKeyOf, args: Row): void {
    let place = this.#places.get(state);
    if (place === undefined) {
      place = this.#owners.push({ state, keyOf }) - 1;
      this.#places.set(state, place);
    }
    const parts = this.#parts[0] ?? this.#newParts(0);
    parts.add(keyIn(place, keyOf(args)), [place, ...args]);
  }

  /**
   * Visits each distinct spilled value once. The caller must already have dropped its in-memory sets of seen values.
   */
  *visit(visit: (state: State, args: Row) => void, yielder: Yielder): Steps<void> {
    this.#budget.giveBack(this.#keptBytes);
    for (const file of this.#parts[0]?.files ?? []) {
      yield* this.#visitPart(file.reader(), 1, visit, yielder);
    }
  }

  close(): void {
    for (const parts of this.#parts) parts.close();
  }

  *#visitPart(
    part: Operator,
    level: number,
    visit: (state: State, args: Row) => void,
    yielder: Yielder,
  ): Steps<void> {
    const seen = new Set<string>();
    let bytes = 0;
    let rest: Partitions | undefined;
    const take = (row: Row): void => {
      const place = row[0] as number;
      const args = row.slice(1);
      const { state, keyOf } = must(this.#owners[place]);
      const key = keyIn(place, keyOf(args));
      if (seen.has(key)) return;
      const size = VALUE_BYTES + key.length;
      if (rest === undefined && !this.#budget.tryAdd(size)) {
        if (level >= LEVELS_MAX) this.#budget.fail();
        rest = this.#newParts(level);
      }
      if (rest !== undefined) {
        rest.add(key, row);
        return;
      }
      seen.add(key);
      bytes += size;
      visit(state, args);
    };
    yield* visitRows(part, take, yielder);
    this.#budget.giveBack(bytes);
    seen.clear();
    for (const file of rest?.files ?? []) {
      yield* this.#visitPart(file.reader(), level + 1, visit, yielder);
    }
  }

  #newParts(level: number): Partitions {
    const parts = new Partitions(this.#scratch, level, this.#budget.memory);
    this.#parts.push(parts);
    return parts;
  }
}

function keyIn(place: number, key: RowKey): string {
  return `${place}/${key === null ? '' : `=${key}`}`;
}
