/**
 * A stable merge sort that can be interrupted. Short runs are sorted with `Array.prototype.sort` and then merged in
 * pairs.
 */
import type { Work } from '../work.ts';

/** Number of items that are sorted or merged between two yields. */
const STEP_ITEMS = 256;

type Compare<T> = (a: T, b: T) => number;

/** Sorts the array in place. */
export function mergeSort<T>(items: T[], compare: Compare<T>): Work {
  return sortPart(items, 0, items.length, compare);
}

function* sortPart<T>(items: T[], from: number, to: number, compare: Compare<T>): Work {
  if (to - from <= STEP_ITEMS) {
    const run = items.slice(from, to).sort(compare);
    for (let i = 0; i < run.length; i++) items[from + i] = run[i] as T;
    yield run.length;
    return;
  }
  const middle = (from + to) >>> 1;
  yield* sortPart(items, from, middle, compare);
  yield* sortPart(items, middle, to, compare);
  if (compare(items[middle - 1] as T, items[middle] as T) <= 0) return;
  const first = items.slice(from, middle);
  // Once the first half is used up, the rest of the second half is already in place.
  for (let a = 0, b = middle, at = from; a < first.length; at++) {
    const isSecond = b < to && compare(items[b] as T, first[a] as T) < 0;
    items[at] = (isSecond ? items[b++] : first[a++]) as T;
    if (at % STEP_ITEMS === 0) yield STEP_ITEMS;
  }
}
