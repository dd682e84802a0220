/** Arrays as values: making them within Postgres' bounds, and what their dimensions say. */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ArrayValue, Datum } from './datum.ts';
import { requireHeap } from '../errors/out-of-memory.ts';

export const MAX_DIMENSIONS = 6;
/** A sixteenth of Postgres': a node stands still while it reads, writes or copies one, for two seconds at most. */
export const MAX_ELEMENTS = 2 ** 23;
const ELEMENT_BYTES = 8;
const INT4_MAX = 2147483647;

export const EMPTY_ARRAY: ArrayValue = { lengths: [], lowerBounds: [], elements: [] };

/** Of one dimension; without elements it has none. */
export function listArray(elements: readonly Datum[], lowerBound = 1): ArrayValue {
  if (elements.length === 0) return EMPTY_ARRAY;
  checkCount(elements.length);
  return { lengths: [elements.length], lowerBounds: [lowerBound], elements };
}

/** An array that is not in memory, so `elements` is empty. Only `unnest` may get one, from a spilled transition table. */
export interface StreamedArray extends ArrayValue {
  stream(): Iterable<Datum>;
}

export function eachElement(array: ArrayValue | StreamedArray): Iterable<Datum> {
  return 'stream' in array ? array.stream() : array.elements;
}

export function checkCount(count: number): void {
  if (count <= MAX_ELEMENTS) return;
  const message = `array size exceeds the maximum allowed (${MAX_ELEMENTS})`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

/** Counts the elements of such dimensions, and refuses what is beyond the bounds or the heap. */
export function countElements(lengths: readonly number[], lowerBounds: readonly number[]): number {
  if (lengths.length === 0) return 0;
  const count = lengths.reduce((product, length) => product * length, 1);
  checkCount(lengths.some((length) => length < 0) ? Infinity : count);
  lowerBounds.forEach((lower, i) => {
    if (lower + (lengths[i] ?? 0) <= INT4_MAX) return;
    const message = `array lower bound is too large: ${lower}`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
  });
  requireHeap(count * ELEMENT_BYTES);
  return count;
}

export function tooManyDimensions(count: number): SqlError {
  return new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    `number of array dimensions (${count}) exceeds the maximum allowed (${MAX_DIMENSIONS})`,
  );
}

export function mapArray(array: ArrayValue, change: (element: Datum) => Datum): ArrayValue {
  return { ...array, elements: array.elements.map(change) };
}
