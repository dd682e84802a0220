/**
 * Finds the aggregation group of each row in a selection. Most groups are found from the vectors of the grouping
 * columns, without decoding the row.
 */
import { must } from '../../../base/assert.ts';
import type { Numbers } from '../../functions/aggregates/aggregate-steps.ts';
import type { Row } from '../../types/datum.ts';
import type { Load, Selection } from './selection.ts';
import type { ColumnCodes } from './vector.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The grouping keys, if none of them is volatile. */
export interface GroupColumns {
  /** All columns that the keys read. */
  readonly slots: readonly number[];
  /** Computes the key of each selected row, if there is a single key whose value as a number is also its hash key. */
  readonly numbers: ((selection: Selection) => Numbers | undefined) | undefined;
}

interface Groups<G> {
  byKey(key: number): G | undefined;
  /** Like `ofRow`, for a row in which only the columns of the keys are valid. It does not spill the row. */
  byValues(row: Row): G | undefined;
  /** Returns the group of a row, creating it if necessary. Returns undefined if the row was spilled instead. */
  ofRow(row: Row): G | undefined;
}

/** The most combinations of dictionary codes for which the groups are cached per page. */
const COMBINATIONS_MAX = threshold('selected-groups.COMBINATIONS_MAX', 1024, 1);

export class SelectedGroups<G> {
  /** After `find`, the groups of the leading rows. */
  readonly found: G[] = [];
  readonly #columns: GroupColumns | undefined;
  readonly #groups: Groups<G>;
  #byCodes: (G | undefined)[] = [];
  /** Identifies the page for which `#byCodes` is valid: the codes of its first grouping column. */
  #codesOfPage: ColumnCodes | undefined;

  constructor(columns: GroupColumns | undefined, groups: Groups<G>) {
    this.#columns = columns;
    this.#groups = groups;
  }

  /**
   * Fills `found` with the group of each selected row, and removes the rows that have no group. Stops early if the keys
   * are expensive. Returns the number of leading rows that have their group.
   */
  find(selection: Selection): number {
    let load: Load | undefined;
    const ofRow = (place: number): G | undefined => {
      load ??= selection.loader();
      return this.#groups.ofRow(load(place));
    };
    const keys = this.#columns?.numbers?.(selection)?.values;
    const groupAt = keys === undefined ? this.#withoutNumbers(selection, ofRow) : ofRow;
    const { places, count } = selection;
    let kept = 0;
    let i = 0;
    for (; i < count && !selection.isOverdue; i++) {
      const place = places[i] ?? 0;
      // NULL is NaN in a vector. No group has that key here, so NULLs fall back to `ofRow`.
      const group = (keys && this.#groups.byKey(keys[i] ?? NaN)) ?? groupAt(place);
      if (group === undefined) continue;
      this.found[kept] = group;
      places[kept++] = place;
    }
    selection.remove(kept, i);
    return kept;
  }

  #withoutNumbers(selection: Selection, ofRow: GroupAt<G>): GroupAt<G> {
    if (this.#columns === undefined) return ofRow;
    const { slots } = this.#columns;
    const coded = slots.flatMap((slot) => selection.vector(slot)?.coded ?? []);
    const combinations = coded.reduce((product, each) => product * each.dictionary.length, 1);
    if (
      coded.length === 0 ||
      coded.length < slots.length ||
      combinations > COMBINATIONS_MAX.value
    ) {
      const load = selection.loader(slots);
      return (place) => this.#groups.byValues(load(place)) ?? ofRow(place);
    }
    if (coded[0] !== this.#codesOfPage) this.#byCodes = new Array<undefined>(combinations);
    this.#codesOfPage = coded[0];
    return this.#byCombination(coded, ofRow);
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
