/**
 * Buffers the rows of one window partition, in order, for as long as they are needed. Rows that are equal under ORDER
 * BY form a peer group.
 *
 * A caller that accesses a spilled row, or has used up its time slice, is interrupted by an `EvaluationWait` and called
 * again afterwards. Any loop over many rows must therefore save its progress before it asks for the next row.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { EvaluationWait } from '../evaluation-wait.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Yielder, ExecPorts } from '../operator.ts';
import { RowStore } from '../spill/row-store.ts';

/**
 * The number of positions that one window function reads at a time: the current row, both ends of its frame, and both
 * ends of the gap.
 */
const PLACES_PER_CALL = 5;

export class Partition {
  readonly #rows: RowStore;
  /** The position of the first row of each peer group. */
  readonly #starts: RowStore;
  readonly #yielder: Yielder;
  /** Budget for the state that aggregates keep for the rows of a frame. */
  readonly states: MemoryBudget;
  /** Index of the first peer group that has not been released. */
  #firstGroup = 0;
  #group = 0;
  isComplete = false;
  /** Position of the current row, for which the window functions are being evaluated. */
  row = 0;
  /** Units of work done so far. `WindowOperator` resets it for each batch. */
  work = 0;

  constructor(ports: ExecPorts, yielder: Yielder, callCount: number) {
    const budget = new MemoryBudget('window', ports);
    const places = (callCount + 1) * PLACES_PER_CALL;
    this.#rows = new RowStore(budget, ports, places);
    this.#starts = new RowStore(budget, ports, places);
    this.#yielder = yielder;
    this.states = MemoryBudget.forUnspillable('window', ports);
  }

  /** The number of rows added so far, including released ones. */
  get size(): number {
    return this.#rows.count;
  }

  add(row: Row, isNewGroup: boolean): void {
    if (isNewGroup) this.#starts.add([this.size]);
    this.#rows.add(row);
  }

  rowAt(place: number): Row {
    return this.#rows.peek(place) ?? waitFor(this.#rows, place);
  }

  /** Index of the current row's peer group. The current row must already have been added. */
  get groupIndex(): number {
    while (this.startOfGroup(this.#group + 1) <= this.row) this.#group++;
    return this.#group;
  }

  get isGroupComplete(): boolean {
    return this.isComplete || this.groupIndex < this.#starts.count - 1;
  }

  /**
   * Returns the position of the first row of a peer group. That is 0 for a group before the first retained one, and
   * `size` past the last.
   */
  startOfGroup(index: number): number {
    if (index < this.#firstGroup) return 0;
    if (index >= this.#starts.count) return this.size;
    return (this.#starts.peek(index) ?? waitFor(this.#starts, index))[0] as number;
  }

  /**
   * Counts finished work, and throws an `EvaluationWait` if it is time to yield. The caller must have saved its
   * progress.
   */
  spend(steps: number): void {
    this.work += steps;
    if (this.#yielder.isDue(steps)) throw new EvaluationWait(this.#yieldNow);
  }

  /** Releases the rows before `place`, which must be before the current row. */
  release(place: number): void {
    while (this.startOfGroup(this.#firstGroup + 1) <= place) this.#firstGroup++;
    this.#group = Math.max(this.#group, this.#firstGroup);
    this.#rows.release(place);
    this.#starts.release(this.#firstGroup);
  }

  /** Frees all rows and memory, and resets the buffer for the next partition. */
  clear(): void {
    this.#rows.close();
    this.#starts.close();
    this.states.reset();
    this.#firstGroup = this.#group = this.row = 0;
    this.isComplete = false;
  }

  readonly #yieldNow = (): Steps<void> => this.#yielder.yieldNow();
}

function waitFor(store: RowStore, place: number): never {
  throw new EvaluationWait(() => load(store, place));
}

function* load(store: RowStore, place: number): Steps<void> {
  yield* store.get(place);
}
