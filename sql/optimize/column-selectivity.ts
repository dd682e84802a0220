/**
 * Selectivity estimates for equality and range conditions on a column, from the most common values and the histogram
 * that ANALYZE collected.
 */
import type { ColumnStatistics } from '../catalog/tables/statistics.ts';
import { positionOf } from '../catalog/tables/statistics.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { groupKeyFor } from '../types/compare.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { decodeText } from '../types/text-format.ts';
import { SqlError } from '../errors/sql-error.ts';

/** What is known about the values of a column or an expression. */
export interface Distribution {
  readonly statistics: ColumnStatistics;
  readonly type: SqlType;
  /** True if the user may read every row that the statistics describe. */
  readonly isReadable: boolean;
}

/** Returns a distribution of which only the number of values is known. */
export function evenDistribution(type: SqlType, distinct: number, nullFraction = 0): Distribution {
  return { statistics: { distinct: Math.max(1, distinct), nullFraction }, type, isReadable: false };
}

interface CommonValues {
  /** The fraction of rows that have each value, by `comparisonKeyOf`. */
  readonly fractions: ReadonlyMap<unknown, number>;
  /** The values that have a position on the column's scale. */
  readonly placed: readonly { readonly place: number; readonly fraction: number }[];
  /** The fraction of rows whose value is neither NULL nor one of the most common values. */
  readonly others: number;
}

/** Cache of the decoded most common values, shared by all estimates. */
const commonValuesCache = new WeakMap<ColumnStatistics, CommonValues>();

function commonIn({ statistics, type }: Distribution): CommonValues {
  const known = commonValuesCache.get(statistics);
  if (known !== undefined) return known;
  const fractions = new Map<unknown, number>();
  let others = 1 - statistics.nullFraction;
  for (const { text, fraction } of statistics.common ?? []) {
    const value = sampledValue(type, text);
    if (value === undefined) continue;
    fractions.set(comparisonKeyOf(value, type), fraction);
    others -= fraction;
  }
  const placed = [...fractions].flatMap(([place, fraction]) =>
    typeof place === 'number' ? { place, fraction } : [],
  );
  const common = { fractions, placed, others: Math.max(0, others) };
  commonValuesCache.set(statistics, common);
  return common;
}

/** Returns undefined if the text is no longer valid, because the type or its enum labels have changed since ANALYZE. */
export function sampledValue(type: SqlType, text: string): Datum | undefined {
  try {
    return decodeText(type, text, FOLD_CONTEXT);
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

/** Returns a key that is identical for equal values, even for numbers of different types. */
function comparisonKeyOf(value: Datum, type: SqlType): unknown {
  return value === null ? undefined : (positionOf(value, type) ?? groupKeyFor(type)(value));
}

export function averageFraction({ statistics }: Distribution): number {
  return (1 - statistics.nullFraction) / statistics.distinct;
}

/** Estimates the fraction of rows that equal `value`. Pass undefined if the value is known only at run time. */
export function fractionEqualTo(
  column: Distribution,
  value: Datum | undefined,
  type: SqlType,
): number {
  if (value === null) return 0;
  if (value === undefined || column.statistics.common === undefined) return averageFraction(column);
  const { fractions, others } = commonIn(column);
  const found = fractions.get(comparisonKeyOf(value, type));
  return found ?? others / Math.max(1, column.statistics.distinct - fractions.size);
}

/** Returns true if the statistics place the column's values on the scale of `positionOf`. */
export function hasScale(column: Distribution): boolean {
  const { bounds, common } = column.statistics;
  if (bounds !== undefined) return true;
  return common !== undefined && typeof commonIn(column).fractions.keys().next().value === 'number';
}

/** Estimates the fraction of rows below a position on the column's scale. */
export function fractionBelow(column: Distribution, at: number, isInclusive: boolean): number {
  const { bounds } = column.statistics;
  const { placed, others } = commonIn(column);
  let below = bounds === undefined ? 0 : others * partBelow(bounds, at);
  for (let i = 0; i < placed.length; i++) {
    const { place, fraction } = placed[i] as (typeof placed)[number];
    if (isInclusive ? place <= at : place < at) below += fraction;
  }
  return below;
}

/** Returns the fraction of a histogram that lies below a position. */
export function partBelow(bounds: readonly number[], at: number): number {
  let next = 0;
  while ((bounds[next] ?? at) < at) next++;
  if (next === bounds.length) return 1;
  if (next === 0) return 0;
  const from = bounds[next - 1] ?? at;
  return (next - 1 + (at - from) / ((bounds[next] ?? at) - from)) / (bounds.length - 1);
}
