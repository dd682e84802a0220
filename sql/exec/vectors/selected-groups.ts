/** The groups that the rows of a selection belong to. Most are found by the vectors of their keys, without a look at the row. */
import { must } from '../../../src/base/assert.ts';
import type { Row } from '../../types/datum.ts';
import type { Load, Selection } from './selection.ts';
import type { ColumnCodes, ColumnNumbers } from './vector.ts';

/** What rows are grouped by, where that is nothing but columns. */
export interface GroupColumns {
  readonly slots: readonly number[];
  /** There is one, and its number is the key of the group. */
  readonly isNumber: boolean;
}

interface Groups<G> {
  byKey(key: number): G | undefined;
  /** Makes it if need be. Undefined: the row has been dealt with. */
  ofRow(row: Row): G | undefined;
}

/** Combinations of codes whose groups are remembered for a page. */
const COMBINATIONS_MAX = 1024;

export class SelectedGroups<G> {
  /** For each row that is selected. */
  readonly found: G[] = [];
  readonly #columns: GroupColumns | undefined;
  readonly #groups: Groups<G>;
  #byCodes: (G | undefined)[] = [];
  /** One of the page that `#byCodes` is about. */
  #codesOfPage: ColumnCodes | undefined;

  constructor(columns: GroupColumns | undefined, groups: Groups<G>) {
    this.#columns = columns;
    this.#groups = groups;
  }

  /** Leaves the rows selected that have a group. */
  find(selection: Selection): void {
    let load: Load | undefined;
    const ofRow = (place: number): G | undefined => {
      load ??= selection.loader();
      return this.#groups.ofRow(load(place));
    };
    const groupAt = this.#shortcut(selection, ofRow) ?? ofRow;
    const { places, count } = selection;
    let kept = 0;
    for (let i = 0; i < count; i++) {
      const place = places[i] ?? 0;
      const group = groupAt(place);
      if (group === undefined) continue;
      this.found[kept] = group;
      places[kept++] = place;
    }
    selection.count = kept;
  }

  #shortcut(selection: Selection, ofRow: GroupAt<G>): GroupAt<G> | undefined {
    if (this.#columns === undefined) return undefined;
    const vectors = this.#columns.slots.map((slot) => selection.vector(slot));
    const numbers = this.#columns.isNumber ? vectors[0]?.numbers : undefined;
    if (numbers !== undefined) return this.#byNumber(numbers, ofRow);
    const coded = vectors.flatMap((vector) => vector?.coded ?? []);
    const combinations = coded.reduce((product, each) => product * each.dictionary.length, 1);
    if (coded.length < vectors.length || combinations > COMBINATIONS_MAX) return undefined;
    if (coded[0] !== this.#codesOfPage) this.#byCodes = new Array<undefined>(combinations);
    this.#codesOfPage = coded[0];
    return this.#byCombination(coded, ofRow);
  }

  #byNumber({ values }: ColumnNumbers, ofRow: GroupAt<G>): GroupAt<G> {
    // NB: NULL is NaN here, which is no key.
    return (place) => this.#groups.byKey(values[place] ?? NaN) ?? ofRow(place);
  }

  #byCombination(coded: readonly ColumnCodes[], ofRow: GroupAt<G>): GroupAt<G> {
    const known = this.#byCodes;
    return (place) => {
      let combination = 0;
      for (let i = 0; i < coded.length; i++) {
        const { codes, dictionary } = must(coded[i]);
        combination = combination * dictionary.length + (codes[place] ?? 0);
      }
      return (known[combination] ??= ofRow(place));
    };
  }
}

type GroupAt<G> = (place: number) => G | undefined;
