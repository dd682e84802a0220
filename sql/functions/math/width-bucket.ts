/**
 * The two forms of `width_bucket`. `width_bucket(operand, low, high, count)` finds a number's bucket in an equal-width
 * histogram. `width_bucket(operand, thresholds)` counts the ascending thresholds that are less than or equal to the
 * operand.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import {
  absDecimal,
  compareDecimals,
  decimalOfInteger,
  divideTruncated,
  multiplyDecimals,
  subtractDecimals,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { FLOAT8, INT4, NUMERIC } from '../../types/sql-type.ts';
import { checkInt4 } from './arithmetic.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';

interface Range<T> {
  readonly operand: T;
  readonly low: T;
  readonly high: T;
  readonly count: number;
}

function invalid(message: string): SqlError {
  return new SqlError('2201G', message);
}

/**
 * Returns 0 for an operand before the range, `count` + 1 for one after it, and otherwise the result of `inside`. `low`
 * may be greater than `high`.
 */
function bucket<T>(
  { operand, low, high, count }: Range<T>,
  compare: (a: T, b: T) => number,
  inside: () => number,
): number {
  const order = compare(low, high);
  if (order === 0) throw invalid('lower bound cannot equal upper bound');
  if (compare(operand, low) * order > 0) return 0;
  if (compare(operand, high) * order <= 0) return checkInt4(count + 1);
  return inside();
}

function checkRange(count: number, hasNaN: boolean, isFinite: boolean): void {
  if (count <= 0) throw invalid('count must be greater than zero');
  if (hasNaN) throw invalid('operand, lower bound, and upper bound cannot be NaN');
  if (!isFinite) throw invalid('lower and upper bounds must be finite');
}

function bucketOfDecimal(range: Range<Decimal>): number {
  const { operand, low, high, count } = range;
  const hasNaN = [operand, low, high].some(({ kind }) => kind === 'nan');
  checkRange(count, hasNaN, low.kind === 'finite' && high.kind === 'finite');
  return bucket(range, compareDecimals, () => {
    const distance = absDecimal(subtractDecimals(operand, low));
    const width = absDecimal(subtractDecimals(high, low));
    const scaled = multiplyDecimals(distance, decimalOfInteger(count));
    return Number(divideTruncated(scaled, width).unscaled) + 1;
  });
}

function bucketOfFloat(range: Range<number>): number {
  const { operand, low, high, count } = range;
  const hasNaN = [operand, low, high].some(Number.isNaN);
  checkRange(count, hasNaN, Number.isFinite(low) && Number.isFinite(high));
  return bucket(
    range,
    (a, b) => Math.sign(a - b),
    () => {
      // Halve all values if the width of the range overflows a float.
      const unit = Number.isFinite(high - low) ? 1 : 2;
      const part = (operand / unit - low / unit) / (high / unit - low / unit);
      // Rounding must not push the result past the last bucket.
      return Math.min(Math.trunc(count * part), count - 1) + 1;
    },
  );
}

/**
 * Counts the thresholds that are at most `operand`. It uses the same binary search as PostgreSQL, so that unsorted
 * thresholds also give the same result.
 */
function countThresholds(
  operand: Datum,
  { lengths, elements }: ArrayValue,
  compare: (a: Datum, b: Datum) => number,
): number {
  if (lengths.length > 1) {
    const message = 'thresholds must be one-dimensional array';
    throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, message);
  }
  if (elements.includes(null)) {
    const message = 'thresholds array must not contain NULLs';
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
  }
  let [left, right] = [0, elements.length];
  while (left < right) {
    const middle = Math.floor((left + right) / 2);
    if (compare(operand, elements[middle] ?? null) < 0) right = middle;
    else left = middle + 1;
  }
  return left;
}

export const WIDTH_BUCKET: readonly FunctionEntry[] = [
  typedEntry('width_bucket', ['anycompatible', 'anycompatiblearray'], INT4, ([type]) => {
    const compare = comparatorFor(type);
    return (operand, thresholds) => countThresholds(operand, thresholds, compare);
  }),
  entry('width_bucket', [NUMERIC, NUMERIC, NUMERIC, INT4], INT4, (operand, low, high, count) =>
    bucketOfDecimal({ operand, low, high, count }),
  ),
  entry('width_bucket', [FLOAT8, FLOAT8, FLOAT8, INT4], INT4, (operand, low, high, count) =>
    bucketOfFloat({ operand, low, high, count }),
  ),
];
