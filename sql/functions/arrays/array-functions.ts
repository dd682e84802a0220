/**
 * Array functions: dimensions, searching and editing elements, `array_fill` and `array_to_string`. Functions that split
 * text into arrays are in text-lists.ts.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  EMPTY_ARRAY,
  MAX_DIMENSIONS,
  countElements,
  listArray,
  mapArray,
  tooManyDimensions,
} from '../../types/arrays/array.ts';
import { comparatorFor, groupKeyFor } from '../../types/compare.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { INT4, TEXT, elementOf } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import { encodeText } from '../../types/text-format.ts';
import { concatenate, withElement } from './array-concatenation.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { sliceOf } from './subscripts.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { must } from '../../../base/assert.ts';
import { optional } from '../signature.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { datumBytes } from '../../types/datum-size.ts';
import { threshold } from '../../../base/thresholds.ts';

type MaybeArray = ArrayValue | null;

const INT4_ARRAY = must(arrayOf(INT4));
const NOT_STRICT = { isStrict: false } as const;

// -- dimensions ---------------------------------------------------------------------------------------------------

interface Dimension {
  readonly length: number;
  readonly lower: number;
}

export function dimensionOf(
  { lengths, lowerBounds }: ArrayValue,
  number: number,
): Dimension | undefined {
  const [length, lower] = [lengths[number - 1], lowerBounds[number - 1]];
  return length === undefined || lower === undefined ? undefined : { length, lower };
}

function ofDimension(name: string, valueOf: (dimension: Dimension) => number): FunctionEntry {
  return entry(name, ['anyarray', INT4], INT4, (array, number) => {
    const dimension = dimensionOf(array, number);
    return dimension === undefined ? null : valueOf(dimension);
  });
}

function formatDimensions({ lengths, lowerBounds }: ArrayValue): string | null {
  if (lengths.length === 0) return null;
  return lengths
    .map((length, i) => `[${lowerBounds[i] ?? 1}:${(lowerBounds[i] ?? 1) + length - 1}]`)
    .join('');
}

const DIMENSION_FUNCTIONS: readonly FunctionEntry[] = [
  ofDimension('array_length', ({ length }) => length),
  ofDimension('array_lower', ({ lower }) => lower),
  ofDimension('array_upper', ({ length, lower }) => lower + length - 1),
  entry('array_dims', ['anyarray'], TEXT, (array) => formatDimensions(array)),
  entry('array_ndims', ['anyarray'], INT4, (array) => array.lengths.length || null),
  // PL/pgSQL may have appended to `elements` in place since it passed the array to a query.
  entry('cardinality', ['anyarray'], INT4, ({ lengths }) =>
    lengths.reduce((count, length) => count * length, Math.sign(lengths.length)),
  ),
];

// -- elements -----------------------------------------------------------------------------------------------------

/** A larger value is found by its hash key, because each comparison might read all of it. */
const COMPARED_BYTES_MAX = threshold('array-functions.COMPARED_BYTES_MAX', 256, 0);

/** Returns a matcher for array elements with IS NOT DISTINCT FROM semantics: NULL matches NULL. */
function finder(array: SqlType): (wanted: Datum) => (element: Datum) => boolean {
  const compare = comparatorFor(elementOf(array));
  const keyOf = groupKeyFor(elementOf(array));
  return (wanted) => {
    if (wanted === null) return (element) => element === null;
    if (datumBytes(wanted) < COMPARED_BYTES_MAX.value)
      return (element) => element !== null && compare(element, wanted) === 0;
    const key = keyOf(wanted);
    return (element) => element !== null && keyOf(element) === key;
  };
}

type Finder = ReturnType<typeof finder>;

/** Builds a function that searches an array for `wanted`. It returns NULL for a NULL array. */
function searching<More, Result>(
  compute: (find: Finder, array: ArrayValue, wanted: Datum, more: More) => Result,
) {
  return ([type]: readonly [SqlType, ...SqlType[]]) => {
    const find = finder(type);
    return (array: MaybeArray, wanted: Datum, more: More): Result | null =>
      array === null ? null : compute(find, array, wanted, more);
  };
}

function refuseDimensions({ lengths }: ArrayValue, what: string): void {
  if (lengths.length < 2) return;
  throw new SqlError(
    SQLSTATE.FEATURE_NOT_SUPPORTED,
    `${what} multidimensional arrays is not supported`,
  );
}

function positionOf(
  find: Finder,
  array: ArrayValue,
  wanted: Datum,
  start: number | null | undefined,
): number | null {
  refuseDimensions(array, 'searching for elements in');
  if (array.elements.length === 0 || (wanted === null && !array.elements.includes(null))) {
    return null;
  }
  if (start === null) {
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'initial position must not be null');
  }
  const [lower = 1] = array.lowerBounds;
  const from = start === undefined ? 0 : Math.max(0, start - lower);
  const isWanted = find(wanted);
  const at = array.elements.findIndex((element, i) => i >= from && isWanted(element));
  return at < 0 ? null : at + lower;
}

function positionsOf(find: Finder, array: ArrayValue, wanted: Datum): ArrayValue {
  refuseDimensions(array, 'searching for elements in');
  const [lower = 1] = array.lowerBounds;
  const isWanted = find(wanted);
  return listArray(array.elements.flatMap((element, i) => (isWanted(element) ? [i + lower] : [])));
}

function without(find: Finder, array: ArrayValue, unwanted: Datum): ArrayValue {
  refuseDimensions(array, 'removing elements from');
  const isUnwanted = find(unwanted);
  return listArray(
    array.elements.filter((element) => !isUnwanted(element)),
    array.lowerBounds[0],
  );
}

function replaced(find: Finder, array: ArrayValue, old: Datum, by: Datum): ArrayValue {
  const isOld = find(old);
  return mapArray(array, (element) => (isOld(element) ? by : element));
}

const SEARCH = ['anycompatiblearray', 'anycompatible'] as const;

const ELEMENT_FUNCTIONS: readonly FunctionEntry[] = [
  typedEntry(
    'array_position',
    [...SEARCH, optional(INT4)],
    INT4,
    searching(positionOf),
    NOT_STRICT,
  ),
  typedEntry('array_positions', SEARCH, INT4_ARRAY, searching(positionsOf), NOT_STRICT),
  typedEntry('array_remove', SEARCH, 'anycompatiblearray', searching(without), NOT_STRICT),
  typedEntry(
    'array_replace',
    [...SEARCH, 'anycompatible'],
    'anycompatiblearray',
    searching(replaced),
    NOT_STRICT,
  ),
  entry(
    'array_append',
    ['anycompatiblearray', 'anycompatible'],
    'anycompatiblearray',
    (array, element) => withElement(array, element, 'last'),
    NOT_STRICT,
  ),
  entry(
    'array_prepend',
    ['anycompatible', 'anycompatiblearray'],
    'anycompatiblearray',
    (element, array) => withElement(array, element, 'first'),
    NOT_STRICT,
  ),
  entry(
    'array_cat',
    ['anycompatiblearray', 'anycompatiblearray'],
    'anycompatiblearray',
    (left, right) => concatenate(left, right),
    { isStrict: false },
  ),
  entry('trim_array', ['anyarray', INT4], 'anyarray', (array, trimmed) => {
    const { length, lower } = dimensionOf(array, 1) ?? { length: 0, lower: 1 };

    if (trimmed < 0 || trimmed > length) {
      const message = `number of elements to trim must be between 0 and ${length}`;
      throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, message);
    }
    return sliceOf(array, [{ lower: undefined, upper: lower + length - 1 - trimmed }]);
  }),
];

// -- construction and output --------------------------------------------------------------------------------------

function filled(
  value: Datum,
  dimensions: ArrayValue<number | null> | null,
  bounds: ArrayValue<number | null> | null | undefined,
): ArrayValue {
  if (dimensions === null || bounds === null) {
    throw nullNotAllowed('dimension array or low bound array cannot be null');
  }
  const lengths = numbersOf(dimensions);
  if (lengths.length > MAX_DIMENSIONS) throw tooManyDimensions(lengths.length);
  const lowerBounds = bounds === undefined ? lengths.map(() => 1) : numbersOf(bounds);
  if (lowerBounds.length !== lengths.length) {
    throw wrongSubscripts('Low bound array has different size than dimensions array.');
  }
  const count = countElements(lengths, lowerBounds);
  if (count === 0) return EMPTY_ARRAY;
  return { lengths, lowerBounds, elements: new Array<Datum>(count).fill(value) };
}

function numbersOf({ lengths, elements }: ArrayValue<number | null>): readonly number[] {
  if (lengths.length > 1) throw wrongSubscripts('Dimension array must be one dimensional.');
  if (elements.every((element) => element !== null)) return elements;
  throw nullNotAllowed('dimension values cannot be null');
}

function nullNotAllowed(message: string): SqlError {
  return new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
}

function wrongSubscripts(detail: string): SqlError {
  return new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, 'wrong number of array subscripts', {
    detail,
  });
}

/** Implements `array_to_string`. NULL elements are omitted unless a replacement text is given. */
function joined(array: SqlType) {
  const element = elementOf(array);
  return (
    value: MaybeArray,
    delimiter: string | null,
    nullText: string | null | undefined,
    ctx: FormatContext,
  ): string | null => {
    if (value === null || delimiter === null) return null;
    const texts = value.elements.map((datum) =>
      datum === null ? nullText : encodeText(element, datum, ctx),
    );
    const parts = texts.filter((text) => typeof text === 'string');
    requireHeap(parts.reduce((sum, part) => sum + part.length + delimiter.length, 0));
    return parts.join(delimiter);
  };
}

export const ARRAY_FUNCTIONS: readonly FunctionEntry[] = [
  ...DIMENSION_FUNCTIONS,
  ...ELEMENT_FUNCTIONS,
  entry(
    'array_fill',
    ['anyelement', INT4_ARRAY, optional(INT4_ARRAY)],
    'anyarray',
    filled,
    NOT_STRICT,
  ),
  typedEntry(
    'array_to_string',
    ['anyarray', TEXT, optional(TEXT)],
    TEXT,
    ([array]) => joined(array),
    { isStrict: false, volatility: 'stable' },
  ),
];
