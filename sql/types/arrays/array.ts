/** Array values: constructors, size limits and dimension checks. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue, Datum } from '../datum.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';

export const MAX_DIMENSIONS = 6;
/**
 * One sixteenth of PostgreSQL's limit. Reading, writing or copying an array blocks the node, and this limit keeps the
 * stall under two seconds.
 */
export const MAX_ELEMENTS = 2 ** 23;
const ELEMENT_BYTES = 8;
const INT4_MAX = 2147483647;

export const EMPTY_ARRAY: ArrayValue = { lengths: [], lowerBounds: [], elements: [] };

/** The lists `[0]`, `[1]` and so on. Short arrays and composite values share them, which saves most of their size. */
const SHORT_BOUNDS: readonly (readonly number[])[] = Array.from({ length: 64 }, (_, n) => [n]);

function listOf(bound: number): readonly number[] {
  return (bound >= 0 && bound < SHORT_BOUNDS.length ? SHORT_BOUNDS[bound] : undefined) ?? [bound];
}

/** Creates a one-dimensional array. An empty list gives the empty array, which has no dimensions. */
export function listArray(elements: readonly Datum[], lowerBound = 1): ArrayValue {
  if (elements.length === 0) return EMPTY_ARRAY;
  checkCount(elements.length);
  const lengths = listOf(elements.length);
  return { lengths, lowerBounds: listOf(lowerBound), elements };
}

/**
 * An array that is not in memory, so `elements` is empty. It comes from a spilled transition table and may be passed
 * only to `unnest`.
 */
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

/**
 * Returns the number of elements for the given dimensions. Throws if the array would exceed the size limits or the free
 * heap.
 */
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

export function mapArray<E>(array: ArrayValue<E>, change: (element: E) => Datum): ArrayValue {
  return { ...array, elements: array.elements.map(change) };
}
