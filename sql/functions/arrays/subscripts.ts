/** Reads and assigns array subscripts (`a[1]`) and slices (`a[2:3]`). */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { EMPTY_ARRAY, countElements } from '../../types/arrays/array.ts';

/** The bounds of a slice in one dimension. An undefined bound defaults to the array's own bound. */
export interface Range {
  readonly lower: number | undefined;
  readonly upper: number | undefined;
}

/** Returns the element at the subscripts, or NULL if they are out of bounds. */
export function elementAt(array: ArrayValue, indexes: readonly number[]): Datum {
  const offset = offsetOf(array, indexes);
  return offset === undefined ? null : (array.elements[offset] ?? null);
}

/** Returns an element's offset in the flat `elements` list, or undefined if the subscripts are out of bounds. */
export function offsetOf(
  { lengths, lowerBounds }: ArrayValue,
  indexes: readonly number[],
): number | undefined {
  if (indexes.length !== lengths.length || indexes.length === 0) return undefined;
  let offset = 0;
  for (const [i, index] of indexes.entries()) {
    const length = lengths[i] ?? 0;
    const place = index - (lowerBounds[i] ?? 1);
    if (place < 0 || place >= length) return undefined;
    offset = offset * length + place;
  }
  return offset;
}

/** Returns a slice of an array, with all lower bounds reset to 1. Dimensions without a range are taken whole. */
export function sliceOf(array: ArrayValue, ranges: readonly Range[]): ArrayValue {
  const { lengths, lowerBounds, elements } = array;
  if (lengths.length < ranges.length) return EMPTY_ARRAY;
  const parts = lengths.map((length, i) => {
    const first = lowerBounds[i] ?? 1;
    const { lower = first, upper = first + length - 1 } = ranges[i] ?? {};
    return { from: Math.max(lower - first, 0), to: Math.min(upper - first + 1, length) };
  });
  if (parts.length === 0 || parts.some(({ from, to }) => from >= to)) return EMPTY_ARRAY;
  const [only] = parts;
  let kept = only !== undefined && parts.length === 1 ? elements.slice(only.from, only.to) : [];
  if (parts.length > 1) kept = [...offsetsIn(lengths, parts)].map((at) => elements[at] ?? null);
  return {
    lengths: parts.map(({ from, to }) => to - from),
    lowerBounds: parts.map(() => 1),
    elements: kept,
  };
}

export interface Part {
  readonly from: number;
  readonly to: number;
}

/** Yields the flat offsets of a slice's elements in row-major order. */
export function* offsetsIn(
  lengths: readonly number[],
  parts: readonly Part[],
  depth = 0,
  base = 0,
): Iterable<number> {
  const part = parts[depth];
  if (part === undefined) {
    yield base;
    return;
  }
  for (let i = part.from; i < part.to; i++) {
    yield* offsetsIn(lengths, parts, depth + 1, base * (lengths[depth] ?? 0) + i);
  }
}

/**
 * Returns a copy of the array with one element assigned. A one-dimensional array grows as needed, and any gap is filled
 * with NULLs.
 */
export function withElementAt(
  array: ArrayValue | null,
  indexes: readonly number[],
  element: Datum,
): ArrayValue {
  const { lengths, lowerBounds, elements } = array ?? EMPTY_ARRAY;
  if (lengths.length === 0) {
    return checkedArray({
      lengths: indexes.map(() => 1),
      lowerBounds: indexes,
      elements: [element],
    });
  }
  if (lengths.length !== indexes.length) throw subscriptError('wrong number of array subscripts');
  const [index = 1] = indexes;
  if (lengths.length === 1) return overwritten(array ?? EMPTY_ARRAY, index, [element]);
  const offset = offsetOf({ lengths, lowerBounds, elements }, indexes);
  if (offset === undefined) throw subscriptError('array subscript out of range');
  return { lengths, lowerBounds, elements: elements.with(offset, element) };
}

/**
 * Returns a copy of the array with a slice assigned from the elements of `source`. Surplus source elements are ignored.
 */
export function withSlice(
  array: ArrayValue | null,
  ranges: readonly Range[],
  source: ArrayValue | null,
): ArrayValue {
  const { lengths, lowerBounds, elements } = array ?? EMPTY_ARRAY;
  const whole = { lengths, lowerBounds, elements };
  if (source === null) return whole;
  if (lengths.length === 0) return assignSliceOfEmpty(ranges, source);
  if (lengths.length < ranges.length) throw subscriptError('wrong number of array subscripts');
  const parts = lengths.map((length, i) => {
    const first = lowerBounds[i] ?? 1;
    const { lower = first, upper = first + length - 1 } = ranges[i] ?? {};
    if (lower > upper) throw subscriptError('upper bound cannot be less than lower bound');
    const isOutside = lower < first || upper >= first + length;
    if (isOutside && lengths.length > 1) throw subscriptError('array subscript out of range');
    return { from: lower - first, to: upper - first + 1 };
  });
  const count = parts.reduce((product, { from, to }) => product * (to - from), 1);
  const values = firstOf(source, count);
  const [only] = parts;
  if (only !== undefined && parts.length === 1) {
    return overwritten(whole, only.from + (lowerBounds[0] ?? 1), values);
  }
  const changed = [...elements];
  let next = 0;
  for (const at of offsetsIn(lengths, parts)) changed[at] = values[next++] ?? null;
  return { lengths, lowerBounds, elements: changed };
}

/** Assigns a slice of an empty array. The result consists of just that slice. */
function assignSliceOfEmpty(ranges: readonly Range[], source: ArrayValue): ArrayValue {
  const shape = ranges.map(({ lower, upper }) => {
    if (lower !== undefined && upper !== undefined) return { lower, length: upper - lower + 1 };
    throw subscriptError(
      'array slice subscript must provide both boundaries',
      'When assigning to a slice of an empty array value, slice boundaries must be fully specified.',
    );
  });
  const lengths = shape.map(({ length }) => length);
  const lowerBounds = shape.map(({ lower }) => lower);
  const count = countElements(lengths, lowerBounds);
  return count === 0 ? EMPTY_ARRAY : { lengths, lowerBounds, elements: firstOf(source, count) };
}

function firstOf({ elements }: ArrayValue, count: number): readonly Datum[] {
  if (elements.length < count) throw subscriptError('source array too small');
  return elements.length === count ? elements : elements.slice(0, count);
}

/**
 * Writes `values` into a one-dimensional array starting at subscript `index`. The array grows at either end as needed,
 * padded with NULLs.
 */
function overwritten(
  { lowerBounds: [lower = 1], elements }: ArrayValue,
  index: number,
  values: readonly Datum[],
): ArrayValue {
  const first = Math.min(lower, index);
  const length = Math.max(lower + elements.length, index + values.length) - first;
  countElements([length], [first]);
  const before = elements.slice(0, Math.max(0, index - lower));
  const after = elements.slice(Math.max(0, index + values.length - lower));
  const hole = (size: number): readonly Datum[] => new Array<Datum>(Math.max(0, size)).fill(null);
  const changed = [
    before,
    hole(index - lower - elements.length),
    values,
    hole(lower - index - values.length),
    after,
  ].flat();
  return { lengths: [length], lowerBounds: [first], elements: changed };
}

function checkedArray(array: ArrayValue): ArrayValue {
  countElements(array.lengths, array.lowerBounds);
  return array;
}

function subscriptError(message: string, detail?: string): SqlError {
  return new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, message, { detail });
}
