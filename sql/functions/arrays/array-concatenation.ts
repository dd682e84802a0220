/** Array concatenation and construction: adding an element at either end, joining two arrays, and nesting arrays. */
import { SqlError, outOfRange } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  countElements,
  listArray,
  tooManyDimensions,
  MAX_DIMENSIONS,
} from '../../types/arrays/array.ts';
import { EMPTY_ARRAY } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';

const INT4_MAX = 2147483647;
const INT4_MIN = -2147483648;

/** Appends or prepends an element. The array's lower bound stays the same in both cases. */
export function withElement(
  array: ArrayValue | null,
  element: Datum,
  end: 'first' | 'last',
): ArrayValue {
  const { lengths, lowerBounds, elements } = array ?? EMPTY_ARRAY;
  if (lengths.length > 1) {
    throw new SqlError(SQLSTATE.DATA_EXCEPTION, 'argument must be empty or one-dimensional array');
  }
  const [lower = 1] = lowerBounds;
  const isTooFar = end === 'last' ? lower + elements.length > INT4_MAX : lower - 1 < INT4_MIN;
  if (isTooFar) throw outOfRange('integer');
  return listArray(end === 'last' ? [...elements, element] : [element, ...elements], lower);
}

/**
 * Concatenates two arrays of the same dimensionality. If one has one dimension fewer, it becomes a sub-array of the
 * other.
 */
export function concatenate(left: ArrayValue | null, right: ArrayValue | null): ArrayValue | null {
  if (left === null || right === null) return left ?? right;
  if (left.lengths.length === 0) return right;
  if (right.lengths.length === 0) return left;
  const difference = left.lengths.length - right.lengths.length;
  if (Math.abs(difference) > 1) {
    throw incompatible(
      `Arrays of ${left.lengths.length} and ${right.lengths.length} dimensions are not ` +
        'compatible for concatenation.',
    );
  }
  const whole = difference < 0 ? right : left;
  const isFitting =
    difference === 0 ? membersFit(left, right) : fits(whole, difference < 0 ? left : right);
  if (!isFitting) {
    const what = difference === 0 ? 'element dimensions' : 'dimensions';
    throw incompatible(`Arrays with differing ${what} are not compatible for concatenation.`);
  }
  const added = difference === 0 ? (right.lengths[0] ?? 0) : 1;
  const lengths = [(whole.lengths[0] ?? 0) + added, ...whole.lengths.slice(1)];
  countElements(lengths, whole.lowerBounds);
  const elements = [...left.elements, ...right.elements];
  return { lengths, lowerBounds: whole.lowerBounds, elements };
}

function membersFit(left: ArrayValue, right: ArrayValue): boolean {
  return (
    isSame(left.lengths.slice(1), right.lengths.slice(1)) &&
    isSame(left.lowerBounds.slice(1), right.lowerBounds.slice(1))
  );
}

/** Whether `member` has the same shape as the sub-arrays of `whole`. */
function fits(whole: ArrayValue, member: ArrayValue): boolean {
  return (
    isSame(whole.lengths.slice(1), member.lengths) &&
    isSame(whole.lowerBounds.slice(1), member.lowerBounds)
  );
}

function isSame(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((value, i) => value === b[i]);
}

function incompatible(detail: string): SqlError {
  return new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, 'cannot concatenate incompatible arrays', {
    detail,
  });
}

/**
 * Nests arrays into an array with one more dimension. Empty and NULL members are allowed only if all members are empty
 * or NULL; the result is then empty.
 */
export function arrayOfArrays(members: readonly (ArrayValue | null)[]): ArrayValue {
  const filled = members
    .filter((member) => member !== null)
    .filter((member) => member.lengths.length > 0);
  const [first] = filled;
  if (first === undefined) return EMPTY_ARRAY;
  const isFitting = filled.every(
    ({ lengths, lowerBounds }) =>
      isSame(lengths, first.lengths) && isSame(lowerBounds, first.lowerBounds),
  );
  if (!isFitting || filled.length < members.length) {
    throw new SqlError(
      SQLSTATE.ARRAY_SUBSCRIPT_ERROR,
      'multidimensional arrays must have array expressions with matching dimensions',
    );
  }
  const lengths = [members.length, ...first.lengths];
  const lowerBounds = [1, ...first.lowerBounds];
  if (lengths.length > MAX_DIMENSIONS) throw tooManyDimensions(lengths.length);
  countElements(lengths, lowerBounds);
  const elements = filled.flatMap((member) => member.elements);
  return { lengths, lowerBounds, elements };
}
