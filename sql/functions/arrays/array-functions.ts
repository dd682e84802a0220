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
import { comparatorFor } from '../../types/compare.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { INT4, TEXT, arrayOf, elementOf } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { concatenate, withElement } from './array-concatenation.ts';
import type { EvalContext } from '../eval-context.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import { sliceOf } from './subscripts.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';

type MaybeArray = ArrayValue | null;

const INT4_ARRAY = arrayOf(INT4) as SqlType;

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
  return entry(name, ['anyarray', INT4], INT4, ([array, number]) => {
    const dimension = dimensionOf(array as ArrayValue, number as number);
    return dimension === undefined ? null : valueOf(dimension);
  });
}

function formatDimensions({ lengths, lowerBounds }: ArrayValue): Datum {
  if (lengths.length === 0) return null;
  return lengths
    .map((length, i) => `[${lowerBounds[i] ?? 1}:${(lowerBounds[i] ?? 1) + length - 1}]`)
    .join('');
}

const DIMENSION_FUNCTIONS: readonly FunctionEntry[] = [
  ofDimension('array_length', ({ length }) => length),
  ofDimension('array_lower', ({ lower }) => lower),
  ofDimension('array_upper', ({ length, lower }) => lower + length - 1),
  entry('array_dims', ['anyarray'], TEXT, ([array]) => formatDimensions(array as ArrayValue)),
  entry(
    'array_ndims',
    ['anyarray'],
    INT4,
    ([array]) => (array as ArrayValue).lengths.length || null,
  ),
  entry('cardinality', ['anyarray'], INT4, ([array]) => (array as ArrayValue).elements.length),
];

// -- elements -----------------------------------------------------------------------------------------------------

/** Returns a matcher for array elements with IS NOT DISTINCT FROM semantics: NULL matches NULL. */
function finder(array: SqlType): (wanted: Datum) => (element: Datum) => boolean {
  const compare = comparatorFor(elementOf(array));
  return (wanted) => (element) =>
    element === null || wanted === null ? element === wanted : compare(element, wanted) === 0;
}

type Finder = ReturnType<typeof finder>;

/** Defines a function that searches an array for a value. It is not strict, because that value may be NULL. */
function searchFunction(
  name: string,
  rest: readonly DeclaredType[],
  result: DeclaredType,
  compute: (find: Finder, array: ArrayValue, args: readonly Datum[]) => Datum,
): FunctionEntry {
  const argTypes = ['anycompatiblearray', 'anycompatible', ...rest] as const;
  const implFor: FunctionEntry['implFor'] = ([type]) => {
    const find = finder(type as SqlType);
    return ([array, ...args]) => (array === null ? null : compute(find, array as ArrayValue, args));
  };
  return typedEntry(name, argTypes, result, implFor, { isStrict: false });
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
  [wanted = null, start]: readonly Datum[],
): Datum {
  refuseDimensions(array, 'searching for elements in');
  if (array.elements.length === 0 || (wanted === null && !array.elements.includes(null))) {
    return null;
  }
  if (start === null) {
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'initial position must not be null');
  }
  const [lower = 1] = array.lowerBounds;
  const from = start === undefined ? 0 : Math.max(0, (start as number) - lower);
  const isWanted = find(wanted);
  const at = array.elements.findIndex((element, i) => i >= from && isWanted(element));
  return at < 0 ? null : at + lower;
}

function positionsOf(find: Finder, array: ArrayValue, [wanted = null]: readonly Datum[]): Datum {
  refuseDimensions(array, 'searching for elements in');
  const [lower = 1] = array.lowerBounds;
  const isWanted = find(wanted);
  return listArray(array.elements.flatMap((element, i) => (isWanted(element) ? [i + lower] : [])));
}

function without(find: Finder, array: ArrayValue, [unwanted = null]: readonly Datum[]): Datum {
  refuseDimensions(array, 'removing elements from');
  const isUnwanted = find(unwanted);
  return listArray(
    array.elements.filter((element) => !isUnwanted(element)),
    array.lowerBounds[0],
  );
}

function replaced(
  find: Finder,
  array: ArrayValue,
  [old = null, by = null]: readonly Datum[],
): Datum {
  const isOld = find(old);
  return mapArray(array, (element) => (isOld(element) ? by : element));
}

const EACH_END = [
  { name: 'array_append', end: 'last', argTypes: ['anycompatiblearray', 'anycompatible'] },
  { name: 'array_prepend', end: 'first', argTypes: ['anycompatible', 'anycompatiblearray'] },
] as const;

const ELEMENT_FUNCTIONS: readonly FunctionEntry[] = [
  searchFunction('array_position', [], INT4, positionOf),
  searchFunction('array_position', [INT4], INT4, positionOf),
  searchFunction('array_positions', [], INT4_ARRAY, positionsOf),
  searchFunction('array_remove', [], 'anycompatiblearray', without),
  searchFunction('array_replace', ['anycompatible'], 'anycompatiblearray', replaced),
  ...EACH_END.map(({ name, end, argTypes }) =>
    entry(
      name,
      argTypes,
      'anycompatiblearray',
      (args) => {
        const [array, element = null] = end === 'last' ? args : args.toReversed();
        return withElement(array as MaybeArray, element, end);
      },
      { isStrict: false },
    ),
  ),
  entry(
    'array_cat',
    ['anycompatiblearray', 'anycompatiblearray'],
    'anycompatiblearray',
    ([left, right]) => concatenate(left as MaybeArray, right as MaybeArray),
    { isStrict: false },
  ),
  entry('trim_array', ['anyarray', INT4], 'anyarray', ([value, count]) => {
    const array = value as ArrayValue;
    const { length, lower } = dimensionOf(array, 1) ?? { length: 0, lower: 1 };
    const trimmed = count as number;
    if (trimmed < 0 || trimmed > length) {
      const message = `number of elements to trim must be between 0 and ${length}`;
      throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, message);
    }
    return sliceOf(array, [{ lower: undefined, upper: lower + length - 1 - trimmed }]);
  }),
];

// -- construction and output --------------------------------------------------------------------------------------

function filled([value = null, ...shape]: readonly Datum[]): Datum {
  const [dimensions, bounds] = shape as (MaybeArray | undefined)[];
  if (dimensions === null || dimensions === undefined || bounds === null) {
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

function numbersOf({ lengths, elements }: ArrayValue): readonly number[] {
  if (lengths.length > 1) throw wrongSubscripts('Dimension array must be one dimensional.');
  if (elements.includes(null)) throw nullNotAllowed('dimension values cannot be null');
  return elements as readonly number[];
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
function joined(array: SqlType): (args: readonly Datum[], ctx: EvalContext) => Datum {
  const element = elementOf(array);
  return ([value, delimiter, nullText], ctx) => {
    if (value === null || delimiter === null) return null;
    const texts = (value as ArrayValue).elements.map((datum) =>
      datum === null ? (nullText as string | null | undefined) : encodeText(element, datum, ctx),
    );
    const parts = texts.filter((text) => typeof text === 'string');
    requireHeap(parts.reduce((sum, part) => sum + part.length + (delimiter as string).length, 0));
    return parts.join(delimiter as string);
  };
}

export const ARRAY_FUNCTIONS: readonly FunctionEntry[] = [
  ...DIMENSION_FUNCTIONS,
  ...ELEMENT_FUNCTIONS,
  entry('array_fill', ['anyelement', INT4_ARRAY], 'anyarray', filled, { isStrict: false }),
  entry('array_fill', ['anyelement', INT4_ARRAY, INT4_ARRAY], 'anyarray', filled, {
    isStrict: false,
  }),
  ...[['anyarray', TEXT] as const, ['anyarray', TEXT, TEXT] as const].map((argTypes) =>
    typedEntry('array_to_string', argTypes, TEXT, ([array]) => joined(array as SqlType), {
      isStrict: false,
      volatility: 'stable',
    }),
  ),
];
