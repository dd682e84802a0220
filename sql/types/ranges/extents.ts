/**
 * Approximates ranges by closed intervals of floating-point numbers, for indexes and statistics. The mapping may merge
 * nearby bounds, but never reverses two. Index keys store its results, so it must not change.
 */
import type { Datum } from '../datum.ts';
import type { Decimal } from '../numeric/decimal.ts';
import { decimalToNumber } from '../numeric/decimal.ts';
import type { SqlType } from '../sql-type.ts';
import { boundTypeOf } from '../sql-type.ts';
import { hullOf, spansOf } from './range.ts';

/** A missing bound is infinite. */
export interface Extent {
  readonly low: number;
  readonly high: number;
}

function powersOfFour(first: number, last: number): readonly number[] {
  const powers = [first];
  for (let power = first * 4; power <= last; power *= 4) powers.push(power);
  return powers;
}

/** In microseconds, from 17 seconds to 36 years. */
const DURATIONS = powersOfFour(2 ** 24, 2 ** 50);
const FRACTIONS = powersOfFour(1 / 64, 2 ** 32);
const LENGTH_CLASSES: Readonly<Record<string, readonly number[]>> = {
  int2: powersOfFour(4, 2 ** 14),
  int4: powersOfFour(4, 2 ** 28),
  int8: powersOfFour(4, 2 ** 40),
  numeric: FRACTIONS,
  float4: FRACTIONS,
  float8: FRACTIONS,
  date: powersOfFour(1, 2 ** 14),
  time: powersOfFour(2 ** 24, 2 ** 34),
  timestamp: DURATIONS,
  timestamptz: DURATIONS,
};

/** Returns the ascending limits by which an index classifies lengths, or undefined if the type has no extents. */
export function lengthClassesOf(type: SqlType): readonly number[] | undefined {
  return type.subtype === undefined ? undefined : LENGTH_CLASSES[boundTypeOf(type).name];
}

export function hasExtents(type: SqlType): boolean {
  return lengthClassesOf(type) !== undefined;
}

/** Returns the extent of a range, a multirange or one element. An empty range has none. */
export function extentOf(type: SqlType, value: Datum): Extent | undefined {
  if (type.subtype === undefined) return { low: numberOf(value), high: numberOf(value) };
  const hull = hullOf(spansOf(type, value));
  return (
    hull && {
      low: numberOf(hull.lower.value ?? -Infinity),
      high: numberOf(hull.upper.value ?? Infinity),
    }
  );
}

/** NaN sorts above all numbers. */
function numberOf(bound: Datum): number {
  const number = typeof bound === 'object' ? decimalToNumber(bound as Decimal) : Number(bound);
  return Number.isNaN(number) ? Infinity : number;
}

/** Inclusive limits on the extents of the ranges that can satisfy a condition. */
export interface ExtentLimits {
  readonly lowMin: number;
  readonly lowMax: number;
  readonly highMin: number;
  readonly admitsEmpty: boolean;
}

const UNLIMITED = { lowMin: -Infinity, lowMax: Infinity, highMin: -Infinity, admitsEmpty: false };

// prettier-ignore
const COMMUTATORS = {
  '&&': '&&', '-|-': '-|-', '@>': '<@', '<@': '@>', '<<': '>>', '>>': '<<', '&<': undefined, '&>': undefined,
} as const;

export type RangeOperator = keyof typeof COMMUTATORS;

/** Returns the operator as it applies to its left or right operand, if `limitsOf` supports that. */
export function rangeOperatorOf(symbol: string, isLeft: boolean): RangeOperator | undefined {
  if (!Object.hasOwn(COMMUTATORS, symbol)) return undefined;
  return isLeft ? (symbol as RangeOperator) : COMMUTATORS[symbol as RangeOperator];
}

/** Returns the limits that `range <operator> other` implies. `other` is undefined if it is empty. */
export function limitsOf(operator: RangeOperator, other: Extent | undefined): ExtentLimits {
  const admitsEmpty = operator === '<@';
  if (other === undefined) {
    if (operator === '@>') return { ...UNLIMITED, admitsEmpty: true };
    return { ...UNLIMITED, lowMin: Infinity, lowMax: -Infinity, admitsEmpty };
  }
  const { low, high } = other;
  switch (operator) {
    case '&&':
    case '-|-':
      return { ...UNLIMITED, lowMax: high, highMin: low };
    case '@>':
      return { ...UNLIMITED, lowMax: low, highMin: high };
    case '<@':
      return { ...UNLIMITED, lowMin: low, lowMax: high, admitsEmpty };
    case '<<':
      return { ...UNLIMITED, lowMax: low };
    case '&<':
      return { ...UNLIMITED, lowMax: high };
    case '>>':
      return { ...UNLIMITED, lowMin: high };
    case '&>':
      return { ...UNLIMITED, lowMin: low };
  }
}
