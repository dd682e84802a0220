/**
 * Finds a node's ranges by key, using binary search. It relies on two invariants: a range's start key never changes,
 * and ranges on one node never overlap.
 */
import type { Key, Span } from '../../base/span.ts';

interface Located {
  readonly state: { readonly descriptor: Span };
}

export class RangeFinder<R extends Located> {
  /** Sorted by start key. */
  readonly all: R[];

  constructor(ranges: Iterable<R> = []) {
    this.all = [...ranges].sort((a, b) => (startOf(a) < startOf(b) ? -1 : 1));
  }

  add(range: R): void {
    this.all.splice(this.#countUpTo(startOf(range)), 0, range);
  }

  delete(range: R): void {
    const at = this.all.lastIndexOf(range, this.#countUpTo(startOf(range)) - 1);
    if (at >= 0) this.all.splice(at, 1);
  }

  at(key: Key): R | undefined {
    const found = this.all[this.#countUpTo(key) - 1];
    return found !== undefined && key < found.state.descriptor.end ? found : undefined;
  }

  /** Returns the first `countMax` ranges that overlap the span. */
  overlapping({ start, end }: Span, countMax: number): R[] {
    const from = this.#countUpTo(start) - (this.at(start) === undefined ? 0 : 1);
    const to = Math.min(this.#countUpTo(end), from + countMax);
    return this.all.slice(from, to).filter((range) => startOf(range) < end);
  }

  /** Returns the ranges that are directly adjacent to the given range, on its left and right. */
  nextTo({ start, end }: Span): R[] {
    const left = this.all[this.#countUpTo(start) - 2];
    const right = this.at(end);
    return [
      ...(left?.state.descriptor.end === start ? [left] : []),
      ...(right?.state.descriptor.start === end ? [right] : []),
    ];
  }

  /** Returns the number of ranges that start at or before `key`. */
  #countUpTo(key: Key): number {
    let low = 0;
    let high = this.all.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const range = this.all[middle];
      if (range !== undefined && startOf(range) <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function startOf({ state }: Located): Key {
  return state.descriptor.start;
}
