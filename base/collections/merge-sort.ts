/**
 * A stable merge sort that can be interrupted. Short runs are sorted with `Array.prototype.sort` and then merged in
 * pairs. Expensive comparisons (work-budget.ts) are made only while merging, which can yield after each.
 */
import type { Work } from '../work.ts';
import { BULK_STEPS, NOTABLE_STEPS, stepsDone } from '../work-budget.ts';
import { threshold } from '../thresholds.ts';

/** Number of items that are sorted or merged between two yields. */
const STEP_ITEMS = threshold('merge-sort.STEP_ITEMS', 256, 2);

type Compare<T> = (a: T, b: T) => number;

/** Sorts the array in place. */
export function mergeSort<T>(items: T[], compare: Compare<T>, from = 0, to = items.length): Work {
  return sortPart(items, from, to, { compare, runItems: STEP_ITEMS.value });
}

const INSERTION_SORT_MAX = threshold('merge-sort.INSERTION_SORT_MAX', 16, 1);

/** Sorts strings in place, without yielding. `Array.prototype.sort` allocates about a kilobyte however few they are. */
export function sortStrings<T extends string>(items: T[]): T[] {
  if (items.length > INSERTION_SORT_MAX.value) return items.sort();
  for (let next = 1; next < items.length; next++) {
    const item = items[next] as T;
    let at = next;
    for (; at > 0 && (items[at - 1] as T) > item; at--) items[at] = items[at - 1] as T;
    items[at] = item;
  }
  return items;
}

interface Sort<T> {
  readonly compare: Compare<T>;
  /** The longest run that is sorted without yielding. */
  runItems: number;
}

/** Sorts without yielding. Returns false if the comparisons are too expensive. Equal items always keep their order. */
export function trySortRun<T>(items: T[], from: number, to: number, compare: Compare<T>): boolean {
  const endSteps = stepsDone() + BULK_STEPS.value;
  if (to - from <= INSERTION_SORT_MAX.value) return tryInsertionSort(items, from, to, compare);
  const run = items.slice(from, to).sort((a, b) => (stepsDone() < endSteps ? compare(a, b) : 0));
  if (stepsDone() >= endSteps) return false;
  for (let i = 0; i < run.length; i++) items[from + i] = run[i] as T;
  return true;
}

function tryInsertionSort<T>(items: T[], from: number, to: number, compare: Compare<T>): boolean {
  const endSteps = stepsDone() + BULK_STEPS.value;
  for (let next = from + 1; next < to; next++) {
    const item = items[next] as T;
    for (let at = next; at > from; at--) {
      if (stepsDone() >= endSteps) return false;
      if (compare(item, items[at - 1] as T) >= 0) break;
      items[at] = items[at - 1] as T;
      items[at - 1] = item;
    }
  }
  return true;
}

function* sortPart<T>(items: T[], from: number, to: number, sort: Sort<T>): Work {
  const { compare } = sort;
  if (to - from <= sort.runItems) {
    const isSorted = trySortRun(items, from, to, compare);
    yield to - from;
    if (isSorted) return;
    sort.runItems = Math.ceil((to - from) / 4);
  }
  const middle = (from + to) >>> 1;
  yield* sortPart(items, from, middle, sort);
  yield* sortPart(items, middle, to, sort);
  yield 0;
  let yieldAtSteps = stepsDone() + NOTABLE_STEPS.value;
  if (compare(items[middle - 1] as T, items[middle] as T) <= 0) return;
  const first = items.slice(from, middle);
  // Once the first half is used up, the rest of the second half is already in place.
  for (let a = 0, b = middle, at = from; a < first.length; at++) {
    const isSecond = b < to && compare(items[b] as T, first[a] as T) < 0;
    items[at] = (isSecond ? items[b++] : first[a++]) as T;
    if (at % STEP_ITEMS.value === 0) yield STEP_ITEMS.value;
    else if (stepsDone() >= yieldAtSteps) {
      yield 0;
      yieldAtSteps = stepsDone() + NOTABLE_STEPS.value;
    }
  }
}
