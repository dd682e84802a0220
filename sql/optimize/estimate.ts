/**
 * Selectivity estimation for conditions on a table. It uses the statistics from ANALYZE if they exist, and otherwise a
 * fixed selectivity for each kind of condition.
 */
import { columnUnder, withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { type Rel, type ScanRel, positionOfColumn } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { columnsIn, usesAny } from '../algebra/walk.ts';
import type { ColumnStatistics } from '../catalog/tables/statistics.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Distribution } from './column-selectivity.ts';
import { evenDistribution, hasScale } from './column-selectivity.ts';
import type { Population } from './condition-selectivity.ts';
import {
  FILTER_FRACTION,
  arrayEstimate,
  expectedFraction,
  listEstimate,
  selectivityOf,
} from './condition-selectivity.ts';
import { isEquality } from './conditions.ts';
import { estimatedOnce, isKnownAhead } from './expected-values.ts';
import { DEFAULT_DISTINCT, DEFAULT_NULLS, distributionFrom } from './expression-distribution.ts';
import { indexesOnExpression } from './index-terms.ts';
import { hasQuantiles } from './quantile-selectivity.ts';
import { searchEstimate } from './search-selectivity.ts';
import { threshold } from '../../base/thresholds.ts';

export { FILTER_FRACTION };

/** Assumed row count of a table without statistics. */
export const TABLE_ROWS = 100_000;
/** An expression would not be indexed unless it were selective, so it is assumed to have this many values. */
const INDEXED_DISTINCT = 2000;

/**
 * Statistics that report fewer rows are not trusted to rule out an index, because the table may have grown since
 * ANALYZE. An index scan costs little if the table is still small, while a full scan costs a lot if it is not.
 */
export const FEW_ROWS = threshold('estimate.FEW_ROWS', 1000, 1);

export function tableRows({ statistics }: ScanRel): number {
  return statistics?.rows ?? TABLE_ROWS;
}

/**
 * Returns true if statistics show that the table is large enough to trust them when choosing between an index and a
 * full scan.
 */
export function isLarge({ statistics }: ScanRel): boolean {
  return statistics !== undefined && statistics.rows >= FEW_ROWS.value;
}

export function isAnalyzed({ statistics }: ScanRel): boolean {
  return statistics !== undefined;
}

/** Estimates the fraction of rows that satisfy all the conditions. */
export function fractionOf(scan: ScanRel, conjuncts: readonly Scalar[]): number {
  if (!isAnalyzed(scan)) return FILTER_FRACTION ** conjuncts.length;
  return conjuncts.length === 0 ? 1 : estimatedOnce(scan, conjuncts, analyzedFraction);
}

function analyzedFraction(scan: ScanRel, conjuncts: readonly Scalar[]): number {
  return selectivityOf(populationOf(scan), conjuncts) * dependenceOf(scan, conjuncts);
}

function populationOf(scan: ScanRel): Population {
  return {
    id: scan.table.id,
    rows: tableRows(scan),
    inputOf: (id) => (id === scan.keyColumn.id || positionOfColumn(scan.columns, id) >= 0 ? 0 : -1),
    distributionOf: (scalar) => distributionIn(scan, scalar),
  };
}

function typeOfColumn({ columns }: ScanRel, id: ColumnId): SqlType | undefined {
  const ordinal = positionOfColumn(columns, id);
  return ordinal < 0 ? undefined : columns[ordinal]?.type;
}

/** Returns undefined if the column has no statistics. */
export function analyzedColumn(scan: ScanRel, id: ColumnId): Distribution | undefined {
  if (id === scan.keyColumn.id) return evenDistribution(scan.keyColumn.type, tableRows(scan));
  const statistics = statisticsOf(scan, id);
  const type = typeOfColumn(scan, id);
  return statistics && type && { statistics, type, isReadable: scan.restriction === undefined };
}

/** Returns the distribution of an expression over the rows of an analyzed table. */
export function distributionIn(scan: ScanRel, scalar: Scalar): Distribution {
  const plain = withoutLosslessCasts(scalar);
  const known = knownIn(scan, plain);
  if (known !== undefined) return known;
  const ofColumn = (id: ColumnId): Distribution | undefined => {
    const type = typeOfColumn(scan, id);
    return (
      analyzedColumn(scan, id) ?? (type && evenDistribution(type, DEFAULT_DISTINCT, DEFAULT_NULLS))
    );
  };
  const derived = distributionFrom(plain, ofColumn);
  const indexes = plain.kind === 'column' ? [] : indexesOnExpression(scan, plain);
  if (indexes.some(({ index }) => index.isUnique && index.columns.length === 1))
    return evenDistribution(plain.type, tableRows(scan));
  if (indexes.length === 0 || derived.statistics.distinct !== DEFAULT_DISTINCT) return derived;
  const most = distinctIn(scan, [...columnsIn(plain)]) ?? Infinity;
  return evenDistribution(plain.type, Math.min(most, INDEXED_DISTINCT), DEFAULT_NULLS);
}

/**
 * Returns the correction factor for correlated columns: how many times more rows satisfy the equalities than if the
 * columns were independent.
 */
export function dependenceOf(scan: ScanRel, conjuncts: readonly Scalar[]): number {
  if (conjuncts.length < 2 || (scan.statistics?.keys ?? []).length === 0) return 1;
  const equalities = new Map<ColumnId, Scalar>();
  for (let i = 0; i < conjuncts.length; i++) {
    const equality = conjuncts[i] as Scalar;
    if (!isEquality(equality)) continue;
    const left = analyzedIdUnder(scan, equality.left);
    const right = analyzedIdUnder(scan, equality.right);
    const own = left ?? right;
    if (own !== undefined && (left === undefined || right === undefined))
      equalities.set(own, equality);
  }
  const key = keyAmong(scan, [...equalities.keys()]);
  if (key === undefined) return 1;
  // The combined selectivity cannot exceed that of the most selective equality.
  const [, ...others] = [...equalities]
    .flatMap(([id, equality]) => (key.ids.includes(id) ? fractionOf(scan, [equality]) : []))
    .sort((a, b) => a - b);
  return Math.min(key.dependence, 1 / productOf(others));
}

function analyzedIdUnder(scan: ScanRel, scalar: Scalar): ColumnId | undefined {
  const id = columnUnder(scalar)?.id;
  return id !== undefined && statisticsOf(scan, id) !== undefined ? id : undefined;
}

interface KnownKey {
  readonly ids: readonly ColumnId[];
  /** Ratio of the possible value combinations of the columns to the combinations that actually occur. */
  readonly dependence: number;
}

/** Returns the largest subset of the columns for which ANALYZE collected multi-column statistics. */
function keyAmong(scan: ScanRel, among: readonly ColumnId[]): KnownKey | undefined {
  const { table, columns, statistics } = scan;
  let best: KnownKey | undefined;
  for (const { columnIds, distinct } of statistics?.keys ?? []) {
    if (columnIds.length > among.length || columnIds.length <= (best?.ids.length ?? 0)) continue;
    const ids = columnIds.map((id) => columns[positionOfColumn(table.columns, id)]?.id ?? NaN);
    if (!ids.every((id) => among.includes(id))) continue;
    const apart = productOf(ids.map((id) => statisticsOf(scan, id)?.distinct ?? 1));
    best = { ids, dependence: Math.max(1, apart / distinct) };
  }
  return best;
}

function productOf(factors: readonly number[]): number {
  return factors.reduce((product, factor) => product * factor, 1);
}

export function correlationOf(scan: ScanRel, id: ColumnId): number | undefined {
  return statisticsOf(scan, id)?.correlation;
}

/**
 * Estimates the fraction of an analyzed table's rows whose column equals one of the values. An undefined value stands
 * for NULL. With `isArray`, the only value is an array of the values.
 */
export function fractionOfValues(
  scan: ScanRel,
  id: ColumnId,
  values: readonly (Scalar | undefined)[],
  isArray = false,
): number {
  const column = analyzedColumn(scan, id);
  if (column === undefined) return Math.min(1, values.length / DEFAULT_DISTINCT);
  const all = populationOf(scan);
  const array = isArray ? values[0] : undefined;
  return expectedFraction(
    all,
    [id],
    array ? arrayEstimate(all, column, array) : listEstimate(all, column, values),
  );
}

/** Estimates the number of distinct value combinations in the columns. Returns undefined unless all have statistics. */
export function distinctIn(scan: ScanRel, ids: readonly ColumnId[]): number | undefined {
  const found = ids.map((id) => statisticsOf(scan, id)?.distinct ?? NaN);
  const product = productOf(found) / (keyAmong(scan, ids)?.dependence ?? 1);
  return Number.isNaN(product) ? undefined : Math.min(product, tableRows(scan));
}

/** Returns the scan under any filters and projections, or undefined if the relation is anything else. */
export function scanIn(rel: Rel): ScanRel | undefined {
  if (rel.kind === 'scan') return rel;
  return rel.kind === 'filter' || rel.kind === 'project' ? scanIn(rel.input) : undefined;
}

function statisticsOf(
  { table, columns, statistics }: ScanRel,
  id: ColumnId,
): ColumnStatistics | undefined {
  const ordinal = positionOfColumn(columns, id);
  const column = table.columns[ordinal];
  return column === undefined ? undefined : statistics?.columns[column.id];
}

/** Returns true if the estimate for a condition comes from statistics, and is not just a default. */
export function hasEstimate(scan: ScanRel, conjunct: Scalar): boolean {
  switch (conjunct.kind) {
    case 'and':
    case 'or':
      return conjunct.operands.every((each) => hasEstimate(scan, each));
    case 'not':
    case 'is boolean':
      return hasEstimate(scan, conjunct.operand);
    case 'is null':
    case 'in':
      return knownIn(scan, conjunct.operand) !== undefined;
    case 'is distinct':
    case 'quantified':
    case 'binary': {
      const { operator, left, right } = conjunct;
      const own = outputIds(scan);
      const isOnLeft = usesAny(left, own);
      const tested = isOnLeft ? left : right;
      const other = isOnLeft ? right : left;
      const column = knownIn(scan, tested);
      if (usesAny(other, own)) return false;
      if (operator.symbol === '=' || operator.symbol === '<>')
        return (
          column !== undefined ||
          (isAnalyzed(scan) &&
            indexesOnExpression(scan, tested).some(({ index }) => index.isUnique))
        );
      if (column === undefined || !isKnownAhead(other)) return false;
      if (/^[<>]=?$/.test(operator.symbol)) return hasScale(column) || hasQuantiles(column);
      if (conjunct.kind !== 'binary') return false;
      if (operator.symbol.includes('~~')) return tested === left && hasQuantiles(column);
      return searchEstimate(column, conjunct, tested === left) !== undefined;
    }
    default:
      return knownIn(scan, conjunct) !== undefined;
  }
}

function knownIn(scan: ScanRel, scalar: Scalar): Distribution | undefined {
  const plain = withoutLosslessCasts(scalar);
  if (plain.kind === 'column') return analyzedColumn(scan, plain.id);
  const expressions = scan.statistics?.expressions;
  if (expressions === undefined) return undefined;
  const [statistics] = indexesOnExpression(scan, plain).flatMap(
    ({ sql }) => expressions[sql] ?? [],
  );
  if (statistics === undefined) return undefined;
  return scan.restriction === undefined
    ? { statistics, type: plain.type, isReadable: true }
    : evenDistribution(plain.type, statistics.distinct, statistics.nullFraction);
}
