/**
 * `array_agg`. It collects scalar values into a one-dimensional array, and arrays into an array with one more
 * dimension.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { AggregateSteps } from './aggregate-steps.ts';
import { arrayOfArrays } from '../arrays/array-concatenation.ts';

function collectingAggregate<T extends Datum>(
  check: (first: T | undefined, next: T | null) => asserts next is T,
  finish: (values: readonly T[]) => ArrayValue | null,
): AggregateSteps<T[], T | null, ArrayValue | null> {
  return {
    init: () => [],
    step: (values, next) => {
      check(values[0], next);
      values.push(next);
      return values;
    },
    merge: (values, others) => {
      for (const other of others) {
        check(values[0], other);
        values.push(other);
      }
      return values;
    },
    final: (values) => (values.length === 0 ? null : finish(values)),
  };
}

/** The result is a copy, because a window aggregate keeps adding to the state after producing it. */
export const ARRAY_AGG_VALUES = collectingAggregate<Datum>(
  () => undefined,
  (values) => listArray([...values]),
);
export const ARRAY_AGG_ARRAYS = collectingAggregate<ArrayValue>(checkMember, arrayOfArrays);

function checkMember(
  first: ArrayValue | undefined,
  next: ArrayValue | null,
): asserts next is ArrayValue {
  if (next === null) {
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'cannot accumulate null arrays');
  }
  const shapeOf = ({ lengths, lowerBounds }: ArrayValue): string =>
    [...lengths, ...lowerBounds].join();

  const isFitting =
    first === undefined ? next.lengths.length > 0 : shapeOf(next) === shapeOf(first);
  if (isFitting) return;
  const what = first === undefined ? 'empty arrays' : 'arrays of different dimensionality';
  throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, `cannot accumulate ${what}`);
}
