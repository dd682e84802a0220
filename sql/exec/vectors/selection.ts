/**
 * Some hundred rows of a page on their way through a scan, none of which is made: conditions and operators take out those that
 * they have dealt with. They look at the page's vectors where it has them, and else have a row's columns loaded.
 */
import { must } from '../../../src/base/assert.ts';
import type { PackedPart } from '../../../src/base/packed-rows.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { ScanColumns } from './scan-columns.ts';
import type { Vector } from './vector.ts';

export const SELECTION_ROWS = 256;

/** Takes rows out. */
export type Narrow = (selection: Selection) => void;

/** The row at a place of the page, in an array that the next one writes over. */
export type Load = (place: number) => Row;

export class Selection {
  /** The first `count` are the places of the rows in their page, ascending. */
  readonly places = new Int32Array(SELECTION_ROWS);
  count = 0;
  readonly #columns: ScanColumns;
  readonly #withKey: boolean;
  readonly #row: Datum[];
  /** By slot; null: the page has none. */
  readonly #vectors: (Vector | null | undefined)[];
  #part: PackedPart | undefined;

  /** `withKey`: whole rows have their key behind the columns. */
  constructor(columns: ScanColumns, withKey: boolean) {
    this.#columns = columns;
    this.#withKey = withKey;
    this.#row = new Array<Datum>(columns.slots.length + (withKey ? 1 : 0)).fill(null);
    this.#vectors = columns.slots.map(() => undefined);
  }

  /** All rows between two places, which are no more than `SELECTION_ROWS` apart. */
  select(part: PackedPart, from: number, to: number): void {
    if (part !== this.#part) this.#vectors.fill(undefined);
    this.#part = part;
    this.count = to - from;
    for (let i = 0; i < this.count; i++) this.places[i] = from + i;
  }

  /** Shows the rows, whole. */
  visit(visit: (row: Row) => void): void {
    if (this.count === 0) return;
    const load = this.loader();
    for (let i = 0; i < this.count; i++) visit(load(this.places[i] ?? 0));
  }

  vector(slot: number): Vector | undefined {
    const { rows, annex } = must(this.#part);
    if (annex === undefined || slot >= this.#vectors.length) return undefined;
    let vector = this.#vectors[slot];
    if (vector === undefined) {
      vector = this.#vectors[slot] = this.#columns.vector(rows, annex, slot) ?? null;
    }
    return vector ?? undefined;
  }

  /** For the rows that are selected now. Without `slots` they are whole; else the other columns hold anything. */
  loader(slots?: readonly number[]): Load {
    const { rows, annex } = must(this.#part);
    const row = this.#row;
    const keySlot = this.#columns.slots.length;
    const withKey = slots === undefined ? this.#withKey : slots.includes(keySlot);
    const decoded: { readonly slot: number; readonly vector: Vector }[] = [];
    const others: number[] = [];
    for (const slot of slots ?? this.#columns.slots) {
      const vector = this.vector(slot);
      if (vector !== undefined) decoded.push({ slot, vector });
      else if (slot !== keySlot) others.push(slot);
    }
    if (annex !== undefined) {
      for (const slot of others) this.#columns.noteAsked(annex, slot, this.count);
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
