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
  readonly #ranges: R[];

  constructor(ranges: Iterable<R> = []) {
    this.#ranges = [...ranges].sort((a, b) => (startOf(a) < startOf(b) ? -1 : 1));
  }

  get all(): readonly R[] {
    return this.#ranges;
  }

  add(range: R): void {
    this.#ranges.splice(this.#countUpTo(startOf(range)), 0, range);
  }

  delete(range: R): void {
    const at = this.#ranges.lastIndexOf(range, this.#countUpTo(startOf(range)) - 1);
    if (at >= 0) this.#ranges.splice(at, 1);
  }

  at(key: Key): R | undefined {
    const found = this.#ranges[this.#countUpTo(key) - 1];
    return found !== undefined && key < found.state.descriptor.end ? found : undefined;
  }

  /** Returns the first `countMax` ranges that overlap the span. */
  overlapping({ start, end }: Span, countMax: number): R[] {
    const from = this.#countUpTo(start) - (this.at(start) === undefined ? 0 : 1);
    const to = Math.min(this.#countUpTo(end), from + countMax);
    return this.#ranges.slice(from, to).filter((range) => startOf(range) < end);
  }

  /** Returns the ranges that are directly adjacent to the given range, on its left and right. */
  nextTo({ start, end }: Span): R[] {
    const left = this.#ranges[this.#countUpTo(start) - 2];
    const right = this.at(end);
    return [
      ...(left?.state.descriptor.end === start ? [left] : []),
      ...(right?.state.descriptor.start === end ? [right] : []),
    ];
  }

  /** Returns the number of ranges that start at or before `key`. */
  #countUpTo(key: Key): number {
    let low = 0;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const range = this.#ranges[middle];
      if (range !== undefined && startOf(range) <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function startOf({ state }: Located): Key {
  return state.descriptor.start;
}
