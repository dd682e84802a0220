/**
 * The right side of a hash join. The values of all rows lie in one array, so that there is no object for a row; rows are
 * known by their numbers, and those of one key are linked in the order in which they came. Its user bounds it.
 */
import type { Datum, Row } from '../../types/datum.ts';
import { ABSENT, NumberedKeys } from '../numbered-keys.ts';
import type { RowKey } from '../row-keys.ts';

export class JoinTable {
  count = 0;
  /** The most rows that one key has. */
  most = 0;
  readonly #keys = new NumberedKeys();
  /** By the number of the key. */
  readonly #first: number[] = [];
  readonly #last: number[] = [];
  readonly #counts: number[] = [];
  /** By row. */
  readonly #next: number[] = [];
  readonly #values: Datum[] = [];
  #row: Datum[] = [];

  /** Copies the row. `key` undefined: nothing finds it. */
  add(key: RowKey | undefined, row: Row): void {
    const at = this.count++;
    if (at === 0) this.#row = row.slice();
    for (const value of row) this.#values.push(value);
    this.#next.push(ABSENT);
    if (key === undefined) return;
    let number = this.#keys.find(key);
    if (number === ABSENT) {
      number = this.#keys.add(key);
      this.#first.push(at);
      this.#last.push(at);
      this.#counts.push(0);
    } else {
      this.#next[this.#last[number] ?? 0] = at;
      this.#last[number] = at;
    }
    const count = (this.#counts[number] ?? 0) + 1;
    this.#counts[number] = count;
    if (count > this.most) this.most = count;
  }

  first(key: RowKey | undefined): number {
    const number = key === undefined ? ABSENT : this.#keys.find(key);
    // Where each row has a key of its own, both have the same number.
    if (number === ABSENT || this.#keys.size === this.count) return number;
    return this.#first[number] ?? ABSENT;
  }

  next(at: number): number {
    return this.most === 1 ? ABSENT : (this.#next[at] ?? ABSENT);
  }

  /** In an array that the next call writes over. */
  row(at: number): Row {
    const row = this.#row;
    const start = at * row.length;
    for (let i = 0; i < row.length; i++) row[i] = this.#values[start + i] ?? null;
    return row;
  }
}
