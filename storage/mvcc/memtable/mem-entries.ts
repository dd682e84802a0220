/**
 * The entries of a memtable: each key with its newest version. They are stored as parallel arrays indexed by entry
 * number. Numbers are assigned in insertion order and are never reused.
 */
import type { Key } from '../../../base/span.ts';
import { KEY_MIN } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { NO_ROW, VersionRows } from './version-rows.ts';

export class MemEntries {
  readonly versions = new VersionRows();
  readonly #keys: Key[] = [];
  /** For each entry, the row number of its newest version in `versions`. */
  readonly #newest: number[] = [];

  /** Compares two different entries. */
  readonly byKey = (a: number, b: number): number =>
    (this.#keys[a] ?? KEY_MIN) < (this.#keys[b] ?? KEY_MIN) ? -1 : 1;

  /** Adds an entry and returns its number. */
  add(key: Key, newest: number): number {
    this.#newest.push(newest);
    return this.#keys.push(key) - 1;
  }

  keyOf(entry: number): Key {
    return this.#keys[entry] ?? KEY_MIN;
  }

  newestOf(entry: number): number {
    return this.#newest[entry] ?? NO_ROW;
  }

  setNewest(entry: number, row: number): void {
    this.#newest[entry] = row;
  }

  newestTs(entry: number): Timestamp {
    return this.versions.tsOf(this.newestOf(entry));
  }

  /** Releases the entry's key. The entry number must not be used afterwards. */
  forget(entry: number): void {
    this.#keys[entry] = KEY_MIN;
    this.#newest[entry] = NO_ROW;
  }
}
