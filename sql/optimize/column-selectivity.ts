/**
 * Selectivity estimates for equality and range conditions on a column, from the most common values and the histogram
 * that ANALYZE collected.
 */
import type { ConstantScalar } from '../algebra/scalar.ts';
import type { ColumnStatistics } from '../catalog/tables/statistics.ts';
import { positionOf } from '../catalog/tables/statistics.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { groupKeyFor } from '../types/compare.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { decodeText } from '../types/text-format.ts';
import { SqlError } from '../errors/sql-error.ts';

export interface KnownColumn {
  readonly statistics: ColumnStatistics;
  readonly type: SqlType;
}

interface Common {
  readonly place: unknown;
  readonly fraction: number;
}

/** Cache of the decoded most common values, shared by all estimates. */
const commonValuesCache = new WeakMap<ColumnStatistics, readonly Common[]>();

function commonIn({ statistics, type }: KnownColumn): readonly Common[] {
  let common = commonValuesCache.get(statistics);
  if (common === undefined) {
    common = (statistics.common ?? []).flatMap(({ text, fraction }) => {
      try {
        return { place: comparisonKeyOf(decodeText(type, text, FOLD_CONTEXT), type), fraction };
      } catch (error) {
        // The column's type or its enum labels have changed since ANALYZE, so the value is ignored.
        if (error instanceof SqlError) return [];
        throw error;
      }
    });
    commonValuesCache.set(statistics, common);
  }
  return common;
}

/** Returns a key that is identical for equal values, even for numbers of different types. */
function comparisonKeyOf(value: Datum, type: SqlType): unknown {
  return value === null ? undefined : (positionOf(value, type) ?? groupKeyFor(type)(value));
}

/** Returns the fraction of rows whose value is neither NULL nor one of the most common values. */
function uncommonFraction(column: KnownColumn): number {
  const common = commonIn(column).reduce((sum, { fraction }) => sum + fraction, 0);
  return Math.max(0, 1 - column.statistics.nullFraction - common);
}

/** Estimates the fraction of rows that equal `value`. Pass undefined if the value is known only at run time. */
export function fractionEqualTo(column: KnownColumn, value: ConstantScalar | undefined): number {
  const { distinct, nullFraction } = column.statistics;
  if (value === undefined) return (1 - nullFraction) / distinct;
  const place = comparisonKeyOf(value.value, value.type);
  const common = commonIn(column);
  const found = common.find((each) => each.place === place);
  return found?.fraction ?? uncommonFraction(column) / Math.max(1, distinct - common.length);
}

/**
 * Estimates the fraction of rows that are less than the value. Returns undefined if the column or the value cannot be
 * mapped to a numeric scale.
 */
export function fractionBelow(
  column: KnownColumn,
  { value, type }: ConstantScalar,
): number | undefined {
  const at = positionOf(value, type);
  const { bounds } = column.statistics;
  const common = commonIn(column);
  const isOnLine = bounds !== undefined || typeof common[0]?.place === 'number';
  if (at === undefined || !isOnLine) return undefined;
  const others = bounds === undefined ? 0 : uncommonFraction(column) * partBelow(bounds, at);
  return common.reduce((sum, { place, fraction }) => {
    return typeof place === 'number' && place < at ? sum + fraction : sum;
  }, others);
}

function partBelow(bounds: readonly number[], at: number): number {
  const next = bounds.findIndex((bound) => bound >= at);
  if (next < 0) return 1;
  if (next === 0) return 0;
  const [from = at, to = at] = [bounds[next - 1], bounds[next]];
  return (next - 1 + (at - from) / (to - from)) / (bounds.length - 1);
}
