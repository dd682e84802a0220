/**
 * Estimates which fraction of rows satisfies a condition, given the distributions of its operands. The same rules serve
 * scans, filters and joins. No function or operator of the query is ever applied to a value from the statistics.
 */
import { hasSameDatums, withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type { BinaryScalar, ColumnId, QuantifiedScalar, Scalar } from '../algebra/scalar.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import { columnsIn, isVolatile } from '../algebra/walk.ts';
import { positionOf } from '../catalog/tables/statistics.ts';
import type { ArrayValue } from '../types/datum.ts';
import { BOOL } from '../types/sql-type.ts';
import type { Distribution } from './column-selectivity.ts';
import { averageFraction, fractionBelow, fractionEqualTo, hasScale } from './column-selectivity.ts';
import type { Estimate, ValueOf } from './expected-values.ts';
import { HANDFUL, expected, hasParameter, isKnownAhead, lengthOf } from './expected-values.ts';
import { fractionMatching } from './pattern-selectivity.ts';
import { patternMatchOf, withoutEscapeClause } from './prefix-bounds.ts';
import { fractionBelowValue, hasQuantiles } from './quantile-selectivity.ts';
import { SEARCH_FRACTION, searchEstimate } from './search-selectivity.ts';
import { datumBytes } from '../types/datum-size.ts';
import { threshold } from '../../base/thresholds.ts';

/** The rows that conditions are tested on: those of one input, or all combinations of the rows of several. */
export interface Population {
  /** Tells apart populations with the same columns, such as the partitions of a table. */
  readonly id: number;
  readonly rows: number;
  /** Returns the position of the input that has the column, or -1 for an outer column. */
  inputOf(id: ColumnId): number;
  distributionOf(scalar: Scalar): Distribution;
}

/** Default selectivity of a condition, and of a range with one unknown bound. */
export const FILTER_FRACTION = 0.3;
/** Default selectivity of a range with two bounds. */
const RANGE_FRACTION = 0.005;
/** Minimum selectivity of a range at either end of the histogram, where rows may have been added since ANALYZE. */
const EDGE_FRACTION = 0.0005;
const SEARCHES: ReadonlySet<string> = new Set(
  '@> <@ && @@ @@@ @? ? ?| ?& % <% %> <<% %>> <<= >>='.split(' '),
);
const PATTERNS = /^(!?)(~~?\*?)$/;
/** Callers divide by fractions, so none is 0. */
const FRACTION_MIN = 1e-15;
/** A longer list is estimated from a sample of its values. */
const LISTED_MAX = threshold('condition-selectivity.LISTED_MAX', 128, 1);
/** A larger bound counts as unknown. */
const BOUND_BYTES_MAX = threshold('condition-selectivity.BOUND_BYTES_MAX', 1024, 8);

/** Estimates the fraction of rows that satisfy all the conditions, which are assumed to be independent. */
export function selectivityOf(of: Population, conjuncts: readonly Scalar[]): number {
  let fraction = 1;
  const factors = factorsOf(of, conjuncts);
  for (let i = 0; i < factors.length; i++) {
    const { tested, estimate } = factors[i] as Factor;
    fraction *= expectedFraction(of, [...columnsIn(tested)], estimate);
  }
  return fraction;
}

export function expectedFraction(
  of: Population,
  columns: readonly ColumnId[],
  estimate: Estimate,
): number {
  const fraction = expected(`${of.id} ${columns.join()}`, HANDFUL.value / of.rows, estimate);
  return Math.max(FRACTION_MIN, Math.min(1, fraction));
}

/** Returns the position of an input whose columns the expression uses, or -1 if it is the same for all rows. */
function inputUnder(of: Population, scalar: Scalar): number {
  if (scalar.kind === 'column') return of.inputOf(scalar.id);
  if (scalar.kind === 'parameter' || scalar.kind === 'constant') return -1;
  if (scalar.kind === 'binary')
    return Math.max(inputUnder(of, scalar.left), inputUnder(of, scalar.right));
  let input = -1;
  for (const id of columnsIn(scalar)) input = Math.max(input, of.inputOf(id));
  return input;
}

interface Factor {
  readonly tested: Scalar;
  readonly estimate: Estimate;
}

/** Returns a factor for each condition, except that all bounds on one expression form a single range. */
function factorsOf(of: Population, conjuncts: readonly Scalar[]): Factor[] {
  if (!conjuncts.some(isInequality)) return conjuncts.map((conjunct) => factorOf(of, conjunct));
  const readings = conjuncts.map((conjunct) => boundsIn(of, conjunct));
  const sides = new Set(readings.flat().map(({ key, isLow }) => `${isLow}${key}`));
  const ranges = new Map<string, { readonly tested: Scalar; readonly bounds: Bound[] }>();
  const factors: Factor[] = [];
  conjuncts.forEach((conjunct, i) => {
    const found = readings[i] ?? [];
    const bound = found.find(({ key, isLow }) => sides.has(`${!isLow}${key}`)) ?? found[0];
    if (bound === undefined) factors.push(factorOf(of, conjunct));
    else if (ranges.has(bound.key)) ranges.get(bound.key)?.bounds.push(bound);
    else ranges.set(bound.key, { tested: bound.tested, bounds: [bound] });
  });
  for (const { tested, bounds } of ranges.values())
    factors.push({ tested, estimate: rangeEstimate(of.distributionOf(tested), bounds) });
  return factors;
}

function factorOf(of: Population, conjunct: Scalar): Factor {
  return { tested: conjunct, estimate: estimateOf(of, withoutEscapeClause(conjunct)) };
}

function allOf(of: Population, conjuncts: readonly Scalar[]): Estimate {
  const factors = factorsOf(of, conjuncts);
  return (valueOf) => factors.reduce((all, { estimate }) => all * estimate(valueOf), 1);
}

function fixed(fraction: number): Estimate {
  return () => fraction;
}

/** `nullFraction` is the fraction of rows for which neither the condition nor its negation holds. */
function negatedIf(isNegated: boolean, estimate: Estimate, nullFraction = 0): Estimate {
  return isNegated ? (valueOf) => Math.max(0, 1 - nullFraction - estimate(valueOf)) : estimate;
}

function estimateOf(of: Population, condition: Scalar): Estimate {
  if (condition.kind === 'constant') return fixed(condition.value === true ? 1 : 0);
  // Such a condition keeps all rows or none, and the plan matters only if it keeps them.
  if (inputUnder(of, condition) < 0) return fixed(isVolatile(condition) ? FILTER_FRACTION : 1);
  switch (condition.kind) {
    case 'and':
      return allOf(of, condition.operands);
    case 'or': {
      // Executions in which a branch such as `$1 IS NULL` holds get another plan (parameter-cases.ts).
      const branches = condition.operands
        .filter((each) => !isKnownAhead(each) || !hasParameter(each))
        .map((each) => allOf(of, [each]));
      return (valueOf) => 1 - branches.reduce((none, each) => none * (1 - each(valueOf)), 1);
    }
    case 'column':
      return fixed(fractionEqualTo(of.distributionOf(condition), true, BOOL));
    case 'not':
      return negatedIf(true, allOf(of, [condition.operand]));
    case 'is boolean':
      return negatedIf(condition.value === condition.negated, allOf(of, [condition.operand]));
    case 'is null': {
      const { nullFraction } = of.distributionOf(condition.operand).statistics;
      return fixed(condition.negated ? 1 - nullFraction : nullFraction);
    }
    case 'is distinct':
      return negatedIf(!condition.negated, equality(of, condition.left, condition.right));
    case 'in': {
      const { operand, items, negated, isLong } = condition;
      if (isLong !== true && items.some((item) => inputUnder(of, item) >= 0)) {
        const each = items.map((item) => equality(of, operand, item));
        return negatedIf(negated, (valueOf) => sumOver(each, (estimate) => estimate(valueOf)));
      }
      const column = of.distributionOf(operand);
      return negatedIf(negated, listEstimate(of, column, items), column.statistics.nullFraction);
    }
    case 'quantified':
      return quantified(of, condition);
    case 'binary':
      return comparison(of, condition);
    default:
      return prefixMatch(of, condition) ?? fixed(FILTER_FRACTION);
  }
}

/** Estimates `starts_with` and `^@`. */
function prefixMatch(of: Population, condition: Scalar): Estimate | undefined {
  const match = patternMatchOf(condition);
  if (match === undefined) return undefined;
  const column = of.distributionOf(match.subject);
  return (valueOf) => fractionMatching(column, match.symbol, valueOf(match.pattern));
}

function search(of: Population, condition: BinaryScalar): Estimate {
  const ofSide = (side: Scalar, isLeft: boolean): Estimate | undefined =>
    inputUnder(of, side) < 0
      ? undefined
      : searchEstimate(of.distributionOf(side), condition, isLeft);
  const guess = SEARCHES.has(condition.operator.symbol) ? SEARCH_FRACTION : FILTER_FRACTION;
  return ofSide(condition.left, true) ?? ofSide(condition.right, false) ?? fixed(guess);
}

function comparison(of: Population, condition: BinaryScalar): Estimate {
  const { left, right } = condition;
  const { symbol } = condition.operator;
  if (symbol === '=' || symbol === '<>') return equality(of, left, right, symbol === '<>');
  const [, not, match] = PATTERNS.exec(symbol) ?? [];
  if (match === undefined) return prefixMatch(of, condition) ?? search(of, condition);
  const column = of.distributionOf(left);
  const matching: Estimate = (valueOf) => fractionMatching(column, match, valueOf(right));
  return negatedIf(not === '!', matching, column.statistics.nullFraction);
}

// -- equalities -------------------------------------------------------------------------------------------------------

function equality(of: Population, left: Scalar, right: Scalar, isNegated = false): Estimate {
  const isOnLeft = inputUnder(of, left) >= 0;
  const tested = isOnLeft ? left : right;
  const other = isOnLeft ? right : left;
  const column = of.distributionOf(tested);
  const { distinct, nullFraction } = column.statistics;
  if (inputUnder(of, other) < 0)
    return negatedIf(isNegated, listEstimate(of, column, [other]), nullFraction);
  const isSame = scalarKey(tested) === scalarKey(other);
  const values = isSame ? 1 : Math.max(distinct, of.distributionOf(other).statistics.distinct);
  return negatedIf(isNegated, fixed((1 - nullFraction) / values), nullFraction);
}

function quantified(
  of: Population,
  { operator, quantifier, left, right }: QuantifiedScalar,
): Estimate {
  const isNegated = quantifier === 'all';
  if (operator.symbol !== (isNegated ? '<>' : '=')) return fixed(FILTER_FRACTION);
  if (inputUnder(of, left) < 0) return negatedIf(isNegated, fixed(SEARCH_FRACTION));
  const column = of.distributionOf(left);
  return negatedIf(isNegated, arrayEstimate(of, column, right), column.statistics.nullFraction);
}

/** Returns true if some value occurs so often that it may need another plan than the rest. */
function hasFrequentValue({ rows }: Population, { statistics }: Distribution): boolean {
  return (statistics.common?.[0]?.fraction ?? 0) * rows > 2 * HANDFUL.value;
}

/** Estimates the fraction of rows that equal one of the values. An undefined value stands for `IS NULL`. */
export function listEstimate(
  of: Population,
  column: Distribution,
  values: readonly (Scalar | undefined)[],
): Estimate {
  const valuesMatter = hasFrequentValue(of, column);
  const plain = values.map((value) => value && withoutLosslessCasts(value));
  return (valueOf) =>
    sumOver(plain, (value) => {
      if (value === undefined) return column.statistics.nullFraction;
      const isAsked = valuesMatter || value.kind === 'constant';
      return fractionEqualTo(column, isAsked ? valueOf(value) : undefined, value.type);
    });
}

/** Estimates the fraction of rows that equal an element of the array. */
export function arrayEstimate(of: Population, column: Distribution, array: Scalar): Estimate {
  const type = hasFrequentValue(of, column) ? array.type.element : undefined;
  const average = averageFraction(column);
  return (valueOf) => {
    const value = type && (valueOf(array) as ArrayValue | null | undefined);
    if (type && value)
      return sumOver(value.elements, (each) => fractionEqualTo(column, each, type));
    return Math.min(1, lengthOf(array, valueOf) * average);
  };
}

function sumOver<T>(values: readonly T[], fractionOf: (value: T) => number): number {
  const step = Math.ceil(values.length / LISTED_MAX.value);
  let sum = 0;
  for (let i = 0; i < values.length; i += step) sum += step * fractionOf(values[i] as T);
  return Math.min(1, sum);
}

// -- ranges -----------------------------------------------------------------------------------------------------------

interface Bound {
  readonly tested: Scalar;
  readonly key: string;
  readonly value: Scalar;
  readonly isLow: boolean;
  readonly isInclusive: boolean;
}

const INEQUALITIES: ReadonlySet<string> = new Set(['<', '<=', '>', '>=']);
const TIMES: ReadonlySet<string> = new Set(['date', 'timestamp', 'timestamptz']);

function isInequality(conjunct: Scalar): boolean {
  return conjunct.kind === 'binary' && INEQUALITIES.has(conjunct.operator.symbol);
}

/** Returns the ways to read a condition as a bound. A comparison between two inputs bounds either side. */
function boundsIn(of: Population, conjunct: Scalar): Bound[] {
  if (conjunct.kind !== 'binary' || !isInequality(conjunct)) return [];
  const { left, right, operator } = conjunct;
  const onLeft = inputUnder(of, left);
  const onRight = inputUnder(of, right);
  if (onLeft === onRight) return [];
  const bound = (side: Scalar, value: Scalar, isLow: boolean): Bound => {
    const tested = onSameScale(side);
    const isInclusive = operator.symbol.endsWith('=');
    return {
      tested,
      key: scalarKey(tested),
      value: withoutLosslessCasts(value),
      isLow,
      isInclusive,
    };
  };
  const isGreater = operator.symbol.startsWith('>');
  return [
    ...(onLeft < 0 ? [] : [bound(left, right, isGreater)]),
    ...(onRight < 0 ? [] : [bound(right, left, !isGreater)]),
  ];
}

/** A cast between dates and timestamps moves a value by at most a day, so the histogram still applies. */
function onSameScale(scalar: Scalar): Scalar {
  const plain = withoutLosslessCasts(scalar);
  const isOfTime =
    plain.kind === 'cast' && TIMES.has(plain.type.name) && TIMES.has(plain.operand.type.name);
  return isOfTime ? plain.operand : plain;
}

function rangeEstimate(column: Distribution, bounds: readonly Bound[]): Estimate {
  const isClosed = bounds.some(({ isLow }) => isLow) && bounds.some(({ isLow }) => !isLow);
  const guess = isClosed ? Math.max(RANGE_FRACTION, averageFraction(column)) : FILTER_FRACTION;
  if (!hasScale(column) && !hasQuantiles(column)) return fixed(guess);
  const present = hasScale(column)
    ? fractionBelow(column, Infinity, true)
    : 1 - column.statistics.nullFraction;
  return (valueOf) => {
    let from = 0;
    let to = present;
    let unknown = 0;
    for (let i = 0; i < bounds.length; i++) {
      const bound = bounds[i] as Bound;
      const below = fractionBeforeBound(column, bound, valueOf);
      if (below === undefined) unknown++;
      else if (bound.isLow) from = Math.max(from, below);
      else to = Math.min(to, below);
    }
    if (unknown > 1) return guess;
    const isInside = from > 0 && to < present;
    const least = Math.min(EDGE_FRACTION, isInside ? averageFraction(column) : 1);
    return Math.max(least, (to - from) * FILTER_FRACTION ** unknown);
  };
}

function fractionBeforeBound(
  column: Distribution,
  { value, isLow, isInclusive }: Bound,
  valueOf: ValueOf,
): number | undefined {
  const known = valueOf(value);
  if (known === null) return isLow ? 1 : 0;
  if (known === undefined) return undefined;
  if (!hasScale(column)) {
    const isUsable =
      hasSameDatums(column.type, value.type) && datumBytes(known) <= BOUND_BYTES_MAX.value;
    return isUsable ? fractionBelowValue(column, known, isLow !== isInclusive) : undefined;
  }
  const at = positionOf(known, value.type);
  return at === undefined ? undefined : fractionBelow(column, at, isLow !== isInclusive);
}
