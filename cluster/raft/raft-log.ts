/**
 * The in-memory tail of a range's Raft log. The entries follow a boundary entry, of which only the index and term are
 * kept. This class does no I/O. The caller writes entries to disk and reports that with `persisted`.
 *
 *   boundary | entries ....... | persisted ... | last
 *
 * Invariants:
 * - Indexes are contiguous.
 * - A committed entry is never replaced (RAFT-4).
 * - The boundary advances only over entries that are both applied and persisted.
 *
 * The owner limits the tail's size with `trimIndex` and `compact`.
 */
import { InvariantViolation, assert } from '../../base/assert.ts';
import type { Entry } from './messages.ts';

/** Memory overhead charged per entry, so that a limit in bytes also limits the number of small entries. */
const ENTRY_OVERHEAD_BYTES = 64;

function entryBytes(entry: Entry): number {
  return entry.data.length + ENTRY_OVERHEAD_BYTES;
}

export class RaftLog {
  #boundaryIndex: number;
  #boundaryTerm: number;
  #entries: Entry[];
  /** Index of the first entry in memory. */
  firstIndex: number;
  lastIndex: number;
  /** Running totals of the entries' sizes. The first belongs to the boundary, and one follows for each entry. */
  readonly #totals = [0];
  /** Highest index that is durable on this node. */
  persistedIndex: number;
  /** Highest index that is known to be committed. */
  commitIndex: number;

  constructor(boundary: { index: number; term: number }, entries: readonly Entry[]) {
    this.#boundaryIndex = boundary.index;
    this.#boundaryTerm = boundary.term;
    this.#entries = [...entries];
    this.firstIndex = boundary.index + 1;
    this.lastIndex = boundary.index + entries.length;
    entries.forEach((entry, i) => {
      assert(entry.index === boundary.index + 1 + i, 'recovered entries are not contiguous');
      this.#totals.push((this.#totals.at(-1) as number) + entryBytes(entry));
    });
    this.persistedIndex = this.lastIndex;
    this.commitIndex = boundary.index;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#boundaryTerm;
  }

  /**
   * Returns the term of the entry at `index`, or undefined if the index is before the boundary or after the last entry.
   */
  termAt(index: number): number | undefined {
    if (index === this.#boundaryIndex) return this.#boundaryTerm;
    return this.#entries[index - this.#boundaryIndex - 1]?.term;
  }

  matches(index: number, term: number): boolean {
    return this.termAt(index) === term;
  }

  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /** Appends an entry, and returns its size in bytes including overhead. */
  append(entry: Entry): number {
    assert(
      entry.index === this.lastIndex + 1,
      'RAFT-2: appended entry does not follow the last index',
    );
    this.#entries.push(entry);
    this.lastIndex++;
    const bytes = entryBytes(entry);
    this.#totals.push((this.#totals.at(-1) as number) + bytes);
    return bytes;
  }

  /** Removes the entry at index `from` and all later entries. */
  truncateFrom(from: number): void {
    assert(from > this.commitIndex, 'RAFT-4: cannot truncate a committed entry');
    this.#entries.splice(from - this.#boundaryIndex - 1);
    this.lastIndex = this.#boundaryIndex + this.#entries.length;
    this.#totals.length = this.#entries.length + 1;
    this.persistedIndex = Math.min(this.persistedIndex, from - 1);
  }

  /**
   * Returns the entries from `from` to `to` inclusive, limited to `bytesMax`. The first entry is returned even if it
   * exceeds the limit.
   */
  slice(from: number, to: number, bytesMax: number): Entry[] {
    let end = Math.min(to, this.lastIndex);
    if (end < from) return [];
    if (this.bytesBetween(from - 1, end) > bytesMax) {
      const last = end;
      for (end = from; end < last && this.bytesBetween(from - 1, end + 1) <= bytesMax;) end++;
    }
    return this.#entries.slice(from - this.#boundaryIndex - 1, end - this.#boundaryIndex);
  }

  /** Advances the commit index to `index`, and returns the total size of the newly committed entries. */
  commitTo(index: number): number {
    assert(index <= this.lastIndex, 'RAFT-4: commit index is past the end of the log');
    const from = this.commitIndex;
    this.commitIndex = Math.max(from, index);
    return this.bytesBetween(from, this.commitIndex);
  }

  /** Returns the total size of the entries after `after`, up to and including `to`. */
  bytesBetween(after: number, to: number): number {
    const before = this.#totals[after - this.#boundaryIndex];
    const total = this.#totals[to - this.#boundaryIndex];
    if (before === undefined || total === undefined)
      throw new InvariantViolation('log entry is not in memory');
    return total - before;
  }

  /**
   * Returns the last index at or below `at` whose term is at most `term`. A log with that term at `at` cannot match
   * this one at any later index.
   */
  lastAtOrBelowTerm(at: number, term: number): number {
    let index = Math.min(at, this.lastIndex);
    while (index > this.#boundaryIndex && (this.termAt(index) ?? 0) > term) index--;
    return index;
  }

  /**
   * Records that the log is durable up to this entry. Does nothing if the entry has been overwritten in the meantime.
   */
  persisted(index: number, term: number): void {
    if (index > this.persistedIndex && this.matches(index, term)) this.persistedIndex = index;
  }

  /** Drops the entries up to `index` from memory. All of them must be applied and persisted. */
  compact(index: number): void {
    if (index <= this.#boundaryIndex) return;
    assert(index <= this.persistedIndex, 'cannot compact entries that are not persisted');
    const term = this.termAt(index);
    assert(term !== undefined, 'cannot compact past the end of the log');
    this.#entries.splice(0, index - this.#boundaryIndex);
    this.#totals.splice(0, index - this.#boundaryIndex);
    this.#boundaryIndex = index;
    this.firstIndex = index + 1;
    this.#boundaryTerm = term;
  }

  /**
   * Returns the index to compact to if more than `bytesMax` is in memory, at most `limit`. Compaction shifts the array,
   * so it is done in large steps. It aims for three quarters of `bytesMax`, and waits until at least a quarter of the
   * entries can be dropped. The wait matters after a restart, when a long log is loaded and its entries are applied one
   * by one.
   */
  trimIndex(bytesMax: number, limit: number): number {
    let index = this.#boundaryIndex;
    const bytes = this.bytesBetween(index, this.lastIndex);
    if (bytes <= bytesMax) return index;
    const end = Math.min(limit, this.persistedIndex);
    if ((end - index) * 4 < this.#entries.length) return index;
    let excess = bytes - bytesMax * 0.75;
    while (excess > 0 && index < end) {
      const entry = this.#entries[index - this.#boundaryIndex];
      if (entry !== undefined) excess -= entryBytes(entry);
      index++;
    }
    return index;
  }
}
