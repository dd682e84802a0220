/**
 * A selection vector: the positions of up to a few hundred rows of a page that are passing through a scan. The rows are
 * not materialized. Filters remove the rows that fail, and operators remove those that they have consumed. Both use the
 * page's column vectors where these exist, and otherwise decode the columns that they need.
 */
import { must } from '../../../base/assert.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { ScanColumns } from './scan-columns.ts';
import type { Vector } from './vector.ts';
import { BULK_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { threshold } from '../../../base/thresholds.ts';

export const SELECTION_ROWS = threshold('selection.SELECTION_ROWS', 256, 2);

/** Removes rows from a selection. */
export type Narrow = (selection: Selection) => void;

/** Returns the row at a position of the page, in an array that the next call overwrites. */
export type Load = (place: number) => Row;

export class Selection {
  /** Positions of the selected rows in their page, in ascending order. Only the first `count` are valid. */
  readonly places = new Int32Array(SELECTION_ROWS.usual);
  count = 0;
  /** The position at which the scan continues. An expensive filter lowers it, to leave rows for later. */
  end = 0;
  #endSteps = 0;
  readonly #columns: ScanColumns;
  readonly #withKey: boolean;
  readonly #row: Datum[];
  /** The page's vector for each slot: null if it has none, and undefined if not looked up yet. */
  readonly #vectors: (Vector | null | undefined)[];
  /** For each slot, the largest number of values that a lookup without a result has expected to read. */
  readonly #wanted: number[];
  /** The number of rows before any filter. */
  #initialCount = 0;
  #part: PackedPart | undefined;

  /** `withKey` means that complete rows have their key appended after the columns. */
  constructor(columns: ScanColumns, withKey: boolean) {
    this.#columns = columns;
    this.#withKey = withKey;
    this.#row = new Array<Datum>(columns.slots.length + (withKey ? 1 : 0)).fill(null);
    this.#vectors = columns.slots.map(() => undefined);
    this.#wanted = columns.slots.map(() => 0);
  }

  /** Selects all rows from `from` up to `to`, which must be at most `SELECTION_ROWS` apart. */
  select(part: PackedPart, from: number, to: number): void {
    if (part !== this.#part) this.#vectors.fill(undefined);
    this.#part = part;
    this.end = to;
    this.#endSteps = stepsDone() + BULK_STEPS.value;
    this.count = this.#initialCount = to - from;
    for (let i = 0; i < this.count; i++) this.places[i] = from + i;
  }

  /** Whether a row of the page has a large value that the read has not fetched. */
  get mayHaveReferences(): boolean {
    return must(this.#part).rows.hasReferences;
  }

  /** Whether these rows have taken so much work that the scan should get a chance to yield. */
  get isOverdue(): boolean {
    return stepsDone() >= this.#endSteps;
  }

  /** Removes the selected rows and passes each, with all its columns, to `visit`. Stops early after much work. */
  visit(visit: (row: Row) => void): void {
    const { places, count } = this;
    if (count === 0) return;
    const load = this.loader();
    const endSteps = stepsDone() + BULK_STEPS.value;
    let at = 0;
    while (at < count && stepsDone() < endSteps) visit(load(places[at++] ?? 0));
    this.remove(0, at);
  }

  /** Removes the selected rows with the indexes from `from` up to `to`. */
  remove(from: number, to: number): void {
    if (to < this.count) this.places.copyWithin(from, to, this.count);
    this.count -= to - from;
  }

  /** Returns a column's vector for a loop over the selected rows. The column is decoded now if enough are selected. */
  vector(slot: number): Vector | undefined {
    const { from, to } = must(this.#part);
    return this.#vector(slot, ((to - from) * this.count) / this.#initialCount);
  }

  #vector(slot: number, wanted: number): Vector | undefined {
    if (slot >= this.#vectors.length) return undefined;
    let vector = this.#vectors[slot];
    if (vector === undefined || (vector === null && wanted > 2 * (this.#wanted[slot] ?? 0))) {
      this.#wanted[slot] = wanted;
      vector = this.#vectors[slot] = this.#columns.vector(must(this.#part), slot, wanted) ?? null;
    }
    return vector ?? undefined;
  }

  /** Returns a function that loads the currently selected rows. If `slots` is given, only those columns are valid. */
  loader(slots?: readonly number[]): Load {
    const { rows, annex } = must(this.#part);
    const row = this.#row;
    const keySlot = this.#columns.slots.length;
    const withKey = slots === undefined ? this.#withKey : slots.includes(keySlot);
    const decoded: { readonly slot: number; readonly vector: Vector }[] = [];
    const others: number[] = [];
    for (const slot of slots ?? this.#columns.slots) {
      const vector = this.#vector(slot, 0);
      if (vector !== undefined) decoded.push({ slot, vector });
      else if (slot !== keySlot) others.push(slot);
    }
    if (annex !== undefined) {
      for (const slot of others) this.#columns.recordReads(annex, slot, this.count);
    }
    const read = others.length === 0 ? undefined : this.#columns.reader(others);
    return (place) => {
      for (let i = 0; i < decoded.length; i++) {
        const { slot, vector } = must(decoded[i]);
        row[slot] = vector.at(place);
      }
      read?.(rows, place, row);
      if (withKey) row[keySlot] = rows.key(place);
      return row;
    };
  }
}
