/**
 * The rows of one partition, in order, as far as they are needed. Rows that ORDER BY does not tell apart are a group.
 *
 * Who asks for what is in a scratch file, or has worked for long, is interrupted by an `EvaluationWait` and called again
 * afterwards. So whatever goes through many rows notes its progress before it asks for the next.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { EvaluationWait } from '../evaluation-wait.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Breather, ExecPorts } from '../operator.ts';
import { RowStore } from '../spill/row-store.ts';

/** Where one call may look at a time: at the current row, at the ends of its frame, and at those of the gap in it. */
const PLACES_PER_CALL = 5;

export class Partition {
  readonly #rows: RowStore;
  /** Where each group begins. */
  readonly #starts: RowStore;
  readonly #breather: Breather;
  /** Of what aggregates keep for the rows of a frame. */
  readonly states: MemoryBudget;
  /** Nobody looks at earlier ones any more. */
  #firstGroup = 0;
  #group = 0;
  isComplete = false;
  /** The row that functions are asked for. */
  row = 0;
  /** Steps that have been spent; who drives this sets it back. */
  work = 0;

  constructor(ports: ExecPorts, breather: Breather, callCount: number) {
    const budget = new MemoryBudget('window', ports);
    const places = (callCount + 1) * PLACES_PER_CALL;
    this.#rows = new RowStore(budget, ports, places);
    this.#starts = new RowStore(budget, ports, places);
    this.#breather = breather;
    this.states = MemoryBudget.ofNode('window', ports);
  }

  /** Rows that have been read, those that are gone included. */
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

  /** Of the current row, which is there. */
  get groupIndex(): number {
    while (this.startOfGroup(this.#group + 1) <= this.row) this.#group++;
    return this.#group;
  }

  get isGroupComplete(): boolean {
    return this.isComplete || this.groupIndex < this.#starts.count - 1;
  }

  /** 0 before the first group that is kept, `size` behind the last. */
  startOfGroup(index: number): number {
    if (index < this.#firstGroup) return 0;
    if (index >= this.#starts.count) return this.size;
    return (this.#starts.peek(index) ?? waitFor(this.#starts, index))[0] as number;
  }

  /** Counts steps that are done, and will not be done again. */
  spend(steps: number): void {
    this.work += steps;
    if (this.#breather.isDue(steps)) throw new EvaluationWait(this.#giveWay);
  }

  /** Rows before `place`, which is before the current one, are not needed any more. */
  release(place: number): void {
    while (this.startOfGroup(this.#firstGroup + 1) <= place) this.#firstGroup++;
    this.#group = Math.max(this.#group, this.#firstGroup);
    this.#rows.release(place);
    this.#starts.release(this.#firstGroup);
  }

  /** Gives back all that it holds, and is ready for the rows of another partition. */
  clear(): void {
    this.#rows.close();
    this.#starts.close();
    this.states.reset();
    this.#firstGroup = this.#group = this.row = 0;
    this.isComplete = false;
  }

  readonly #giveWay = (): Steps<void> => this.#breather.giveWay();
}

function waitFor(store: RowStore, place: number): never {
  throw new EvaluationWait(() => load(store, place));
}

function* load(store: RowStore, place: number): Steps<void> {
  yield* store.get(place);
}
