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
    return this.versions.tsOf(this.#newest[entry] ?? NO_ROW);
  }

  /** Returns the first key with a version above `afterTs`, going up or down from index `from` and stopping before `to`. */
  findNewer(
    entries: readonly number[],
    from: number,
    to: number,
    afterTs: number,
  ): Key | undefined {
    for (let i = from; i !== to; i += from < to ? 1 : -1) {
      const entry = entries[i] as number;
      if (this.versions.tsOf(this.#newest[entry] ?? NO_ROW) > afterTs) return this.#keys[entry];
    }
    return undefined;
  }

  /** Returns the highest timestamp of the entries, or 0 if there are none. */
  highestTs(entries: readonly number[]): number {
    let highest = 0;
    for (const entry of entries)
      highest = Math.max(highest, this.versions.tsOf(this.#newest[entry] ?? NO_ROW));
    return highest;
  }

  /** Returns the first index in `[low, high)` whose entry is at or above `key`, or `high` if there is none. */
  lowerBound(sorted: readonly number[], key: Key, low = 0, high = sorted.length): number {
    const keys = this.#keys;
    if (low < high && (keys[sorted[high - 1] as number] as Key) < key) return high;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((keys[sorted[middle] as number] as Key) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Returns the entries in key order, and may overwrite the array. Each run of `runLength` entries must be sorted already.
   * This merge sort avoids the call that `Array.prototype.sort` makes for each comparison.
   */
  sorted(entries: number[], runLength = 1): number[] {
    const { length } = entries;
    if (length <= runLength) return entries;
    let source = entries;
    let target = entries.slice();
    for (let width = runLength; width < length; width *= 2) {
      this.#mergeRuns(source, target, width);
      const merged = target;
      target = source;
      source = merged;
    }
    return source;
  }

  /** Merges each pair of adjacent runs of `width` entries into `target`. */
  #mergeRuns(source: readonly number[], target: number[], width: number): void {
    const keys = this.#keys;
    for (let at = 0; at < source.length;) {
      const middle = Math.min(at + width, source.length);
      const end = Math.min(middle + width, source.length);
      let a = at;
      let b = middle;
      const overlaps =
        b < end && (keys[source[b] as number] as Key) < (keys[source[b - 1] as number] as Key);
      if (overlaps) {
        while (a < middle && b < end) {
          const isFirst = (keys[source[a] as number] as Key) < (keys[source[b] as number] as Key);
          target[at++] = source[isFirst ? a++ : b++] as number;
        }
      }
      while (a < middle) target[at++] = source[a++] as number;
      while (b < end) target[at++] = source[b++] as number;
    }
  }

  /** Inserts the entries of `added` into `sorted`. Both are in key order. */
  insertAll(sorted: number[], added: readonly number[]): void {
    let end = sorted.length;
    for (const entry of added) sorted.push(entry);
    for (let i = added.length - 1; i >= 0; i--) {
      const entry = added[i] as number;
      const place = this.lowerBound(sorted, this.#keys[entry] as Key, 0, end);
      for (; end > place; end--) sorted[end + i] = sorted[end - 1] as number;
      sorted[place + i] = entry;
    }
  }

  /** Releases the entry's key. The entry number must not be used afterwards. */
  forget(entry: number): void {
    this.#keys[entry] = KEY_MIN;
    this.#newest[entry] = NO_ROW;
  }
}
