/** Selectivity estimates for containment, overlap and text search in arrays, documents and ranges. */
import { attempt } from '../../base/kv/read-filter.ts';
import type { BinaryScalar } from '../algebra/scalar.ts';
import { defaultKeyRulesOf } from '../catalog/tables/operator-classes.ts';
import type { ElementStatistics, ValueDetails } from '../catalog/tables/statistics.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import type { KeyQuery } from '../functions/inverted/key-query.ts';
import { COMMUTATORS } from '../functions/inverted/key-query.ts';
import { datumBytes } from '../types/datum-size.ts';
import type { ExtentLimits } from '../types/ranges/extents.ts';
import { extentOf, hasExtents, limitsOf, rangeOperatorOf } from '../types/ranges/extents.ts';
import type { Distribution } from './column-selectivity.ts';
import { partBelow } from './column-selectivity.ts';
import type { Estimate } from './expected-values.ts';
import { threshold } from '../../base/thresholds.ts';

/** Default selectivity of containment, overlap, similarity and text search. */
export const SEARCH_FRACTION = 0.01;
/** Each execution repeats the estimate, so a larger value gets the default. */
const VALUE_BYTES_MAX = threshold('search-selectivity.VALUE_BYTES_MAX', 4096, 8);

/** `column` describes the left or the right operand. Returns undefined if its statistics do not cover the operator. */
export function searchEstimate(
  { statistics, type, isReadable }: Distribution,
  { operator: { symbol }, left, right }: BinaryScalar,
  isLeft: boolean,
): Estimate | undefined {
  if (!isReadable) return undefined;
  const { extents, elements, distinct } = statistics;
  const other = isLeft ? right : left;
  const operator = rangeOperatorOf(symbol, isLeft);
  if (extents !== undefined && operator !== undefined && hasExtents(type)) {
    const least = Math.min(SEARCH_FRACTION, 1 / distinct);
    // An unknown value is assumed to be a point, and to be distributed like the lower bounds.
    const usual = extents.low.bounds.reduce(
      (sum, at, _, { length }) =>
        sum + fractionWithin(extents, limitsOf(operator, { low: at, high: at })) / length,
      least,
    );
    return (valueOf) => {
      const value = valueOf(other);
      if (value === undefined || value === null) return usual;
      return least + fractionWithin(extents, limitsOf(operator, extentOf(other.type, value)));
    };
  }
  const turned = isLeft ? symbol : COMMUTATORS[symbol];
  if (elements === undefined || turned === undefined) return undefined;
  const queryOf = defaultKeyRulesOf(type)?.queryFor(turned, type, other.type);
  if (queryOf === undefined) return undefined;
  return (valueOf) => {
    const value = valueOf(other);
    if (value === null) return 0;
    if (value === undefined || datumBytes(value) > VALUE_BYTES_MAX.value) return SEARCH_FRACTION;
    const query = attempt(() => queryOf(value, FOLD_CONTEXT));
    return query === undefined ? SEARCH_FRACTION : fractionWithKeys(elements, query);
  };
}

function fractionWithin(
  { low, high }: NonNullable<ValueDetails['extents']>,
  { lowMin, lowMax, highMin }: ExtentLimits,
): number {
  const begun = (at: number): number => low.infinite + low.finite * partBelow(low.bounds, at);
  const ended = high.finite * partBelow(high.bounds, highMin);
  return Math.max(0, begun(lowMax) - (lowMin === -Infinity ? ended : begun(lowMin)));
}

/** Keys are assumed to occur independently. */
function fractionWithKeys(elements: ElementStatistics, query: KeyQuery): number {
  const { common, otherFraction } = elements;
  switch (query.kind) {
    case 'any':
      return SEARCH_FRACTION;
    case 'key': {
      const wanted = btoa(query.key);
      return common.find(({ text }) => text === wanted)?.fraction ?? otherFraction;
    }
    case 'prefix':
      return (
        common.find(({ text }) => atob(text).startsWith(query.key))?.fraction ?? SEARCH_FRACTION
      );
    case 'all':
      return query.operands.reduce((all, each) => all * fractionWithKeys(elements, each), 1);
    case 'some':
      return (
        1 - query.operands.reduce((none, each) => none * (1 - fractionWithKeys(elements, each)), 1)
      );
  }
}
