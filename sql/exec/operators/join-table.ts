/**
 * The hash table for the right side of a hash join. The values of all rows are stored in one flat array, which avoids
 * an object per row. Rows are identified by number, and rows with the same key are chained in insertion order. The
 * caller is responsible for the memory budget.
 */
import type { Datum, Row } from '../../types/datum.ts';
import { ABSENT, NumberedKeys } from '../numbered-keys.ts';
import type { RowKey } from '../row-keys.ts';

export class JoinTable {
  count = 0;
  /** The largest number of rows that share a key. */
  most = 0;
  readonly #keys = new NumberedKeys();
  /** The first row, last row and row count of each key, indexed by key number. */
  readonly #first: number[] = [];
  readonly #last: number[] = [];
  readonly #counts: number[] = [];
  /** For each row, the next row with the same key, or `ABSENT`. */
  readonly #next: number[] = [];
  readonly #values: Datum[] = [];
  #row: Datum[] = [];

  /** Adds a copy of the row. If `key` is undefined, the row is stored but no lookup finds it. */
  add(key: RowKey | undefined, row: Row): void {
    const at = this.count++;
    if (at === 0) this.#row = row.slice();
    for (let i = 0; i < row.length; i++) this.#values.push(row[i] as Datum);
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
    // If every row has a distinct key, the key number equals the row number.
    if (number === ABSENT || this.#keys.size === this.count) return number;
    return this.#first[number] ?? ABSENT;
  }

  next(at: number): number {
    return this.most === 1 ? ABSENT : (this.#next[at] ?? ABSENT);
  }

  copyOfRow(at: number): Row {
    const width = this.#row.length;
    return this.#values.slice(at * width, (at + 1) * width);
  }

  /** Returns the row with number `at`, in an array that the next call overwrites. */
  row(at: number): Row {
    const row = this.#row;
    const start = at * row.length;
    for (let i = 0; i < row.length; i++) row[i] = this.#values[start + i] ?? null;
    return row;
  }
}
