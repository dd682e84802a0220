/**
 * Selectivity estimation for conditions on a table. It uses the statistics from ANALYZE if they exist, and otherwise a
 * fixed selectivity for each kind of condition.
 */
import type { BinaryScalar, ColumnId, ConstantScalar, Scalar } from '../algebra/scalar.ts';
import type { Rel, ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { inputsOf } from '../algebra/walk.ts';
import type { ColumnStatistics } from '../catalog/tables/statistics.ts';
import { commutatorOf } from '../functions/operators/operators.ts';
import type { KnownColumn } from './column-selectivity.ts';
import { fractionBelow, fractionEqualTo } from './column-selectivity.ts';
import { isEquality } from './conditions.ts';
import { uncollated } from '../algebra/collated.ts';

/** Assumed row count of a table without statistics. */
export const TABLE_ROWS = 100_000;
/** Default selectivity of a condition. */
export const FILTER_FRACTION = 0.3;
const PATTERN_FRACTION = 0.05;
/**
 * Default selectivity of a one-sided range whose bound is not a constant. `RANGE_FRACTION` applies to a two-sided
 * range.
 */
const OPEN_RANGE_FRACTION = 0.3;
const RANGE_FRACTION = 0.05;

/**
 * Statistics that report fewer rows are not trusted to rule out an index, because the table may have grown since
 * ANALYZE. An index scan costs little if the table is still small, while a full scan costs a lot if it is not.
 */
export const FEW_ROWS = 1000;

export function tableRows({ statistics }: ScanRel): number {
  return statistics?.rows ?? TABLE_ROWS;
}

/**
 * Returns true if statistics show that the table is large enough to trust them when choosing between an index and a
 * full scan.
 */
export function isLarge({ statistics }: ScanRel): boolean {
  return statistics !== undefined && statistics.rows >= FEW_ROWS;
}

export function isAnalyzed({ statistics }: ScanRel): boolean {
  return statistics !== undefined;
}

/** Estimates the fraction of rows that satisfy all the conditions. */
export function fractionOf(scan: ScanRel, conjuncts: readonly Scalar[]): number {
  if (!isAnalyzed(scan)) return FILTER_FRACTION ** conjuncts.length;
  const ranges = new Map<ColumnId, Range>();
  let fraction = 1;
  for (const conjunct of conjuncts) {
    const bound = conjunct.kind === 'binary' ? boundIn(scan, conjunct) : undefined;
    if (bound === undefined) fraction *= single(scan, conjunct);
    else ranges.set(bound.id, within(ranges.get(bound.id), bound));
  }
  for (const range of ranges.values()) fraction *= rangeFraction(range);
  return fraction * dependenceOf(scan, conjuncts);
}

/**
 * Returns the correction factor for correlated columns: how many times more rows satisfy the equalities than if the
 * columns were independent.
 */
export function dependenceOf(scan: ScanRel, conjuncts: readonly Scalar[]): number {
  if (conjuncts.length < 2) return 1;
  const fractions = new Map<ColumnId, number>();
  for (const equality of conjuncts.filter(isEquality)) {
    const [own, other] = [equality.left, equality.right].flatMap((side) => {
      const column = side.kind === 'cast' ? side.operand : side;
      return column.kind === 'column' && statisticsOf(scan, column.id) ? column.id : [];
    });
    if (own !== undefined && other === undefined) fractions.set(own, comparison(scan, equality));
  }
  const key = keyAmong(scan, [...fractions.keys()]);
  if (key === undefined) return 1;
  // The combined selectivity cannot exceed that of the most selective equality.
  const [, ...others] = key.ids.map((id) => fractions.get(id) ?? 1).sort((a, b) => a - b);
  return Math.min(key.dependence, 1 / productOf(others));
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
    const ids = columnIds.map(
      (id) => columns[table.columns.findIndex((c) => c.id === id)]?.id ?? NaN,
    );
    if (ids.length <= (best?.ids.length ?? 0) || !ids.every((id) => among.includes(id))) continue;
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
 * for NULL.
 */
export function fractionOfValues(
  scan: ScanRel,
  id: ColumnId,
  values: readonly (Scalar | undefined)[],
): number {
  const statistics = statisticsOf(scan, id);
  const type = scan.columns.find((column) => column.id === id)?.type;
  if (statistics === undefined || type === undefined) return 1;
  return values.reduce((sum, value) => {
    if (value === undefined) return sum + statistics.nullFraction;
    return sum + fractionEqualTo({ statistics, type }, constantIn(value));
  }, 0);
}

/**
 * Estimates the number of distinct value combinations in the columns. Returns undefined unless every column comes from
 * an analyzed table.
 */
export function distinctIn(rel: Rel, ids: readonly ColumnId[]): number | undefined {
  if (rel.kind === 'scan') {
    const found = ids.map((id) => statisticsOf(rel, id)?.distinct ?? NaN);
    const product = productOf(found) / (keyAmong(rel, ids)?.dependence ?? 1);
    return Number.isNaN(product) ? undefined : Math.min(product, tableRows(rel));
  }
  let combinations = 1;
  let count = 0;
  for (const input of inputsOf(rel)) {
    const given = outputIds(input);
    const own = ids.filter((id) => given.has(id));
    if (own.length === 0) continue;
    const found = distinctIn(input, own);
    if (found === undefined) return undefined;
    combinations *= found;
    count += own.length;
  }
  return count === ids.length ? combinations : undefined;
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
  const ordinal = columns.findIndex((column) => column.id === id);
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
      return hasEstimate(scan, conjunct.operand);
    case 'is null':
    case 'in':
      return knownIn(scan, conjunct.operand) !== undefined;
    case 'binary': {
      const { operator, left, right } = conjunct;
      if (!['=', '<>'].includes(operator.symbol))
        return boundIn(scan, conjunct)?.below !== undefined;
      return (knownIn(scan, left) === undefined) !== (knownIn(scan, right) === undefined);
    }
    default:
      return knownIn(scan, conjunct) !== undefined;
  }
}

function single(scan: ScanRel, conjunct: Scalar): number {
  switch (conjunct.kind) {
    case 'and':
      return fractionOf(scan, conjunct.operands);
    case 'or':
      return 1 - conjunct.operands.reduce((none, each) => none * (1 - fractionOf(scan, [each])), 1);
    case 'column': {
      const column = knownIn(scan, conjunct);
      if (column === undefined) return FILTER_FRACTION;
      return fractionEqualTo(column, { kind: 'constant', type: conjunct.type, value: true });
    }
    case 'not':
      return 1 - fractionOf(scan, [conjunct.operand]);
    case 'is null': {
      const found = knownIn(scan, conjunct.operand);
      const fraction = found?.statistics.nullFraction ?? FILTER_FRACTION;
      return conjunct.negated ? 1 - fraction : fraction;
    }
    case 'in': {
      const column = knownIn(scan, conjunct.operand);
      if (column === undefined) return FILTER_FRACTION;
      const found = conjunct.items.reduce(
        (sum, item) => sum + fractionEqualTo(column, constantIn(item)),
        0,
      );
      const { nullFraction } = column.statistics;
      return Math.max(0, conjunct.negated ? 1 - nullFraction - found : Math.min(1, found));
    }
    case 'binary':
      return comparison(scan, conjunct);
    default:
      return FILTER_FRACTION;
  }
}

function comparison(scan: ScanRel, { operator, left, right }: BinaryScalar): number {
  switch (operator.symbol) {
    case '=':
    case '<>': {
      const sides = [knownIn(scan, left), knownIn(scan, right)].filter(
        (side) => side !== undefined,
      );
      const [column, other] = sides.sort((a, b) => b.statistics.distinct - a.statistics.distinct);
      if (column === undefined) return FILTER_FRACTION;
      const value = other === undefined ? (constantIn(left) ?? constantIn(right)) : undefined;
      const equal = fractionEqualTo(column, value);
      return operator.symbol === '=' ? equal : 1 - column.statistics.nullFraction - equal;
    }
    case '~~':
    case '~~*':
    case '~':
    case '~*':
      return PATTERN_FRACTION;
    case '!~~':
    case '!~~*':
    case '!~':
    case '!~*':
      return 1 - PATTERN_FRACTION;
    default:
      return FILTER_FRACTION;
  }
}

function knownIn(scan: ScanRel, scalar: Scalar): KnownColumn | undefined {
  if (scalar.kind === 'cast' || scalar.kind === 'collate') return knownIn(scan, scalar.operand);
  const statistics = scalar.kind === 'column' ? statisticsOf(scan, scalar.id) : undefined;
  return statistics && { statistics, type: scalar.type };
}

function constantIn(scalar: Scalar): ConstantScalar | undefined {
  if (scalar.kind === 'cast') return constantIn(scalar.operand);
  return scalar.kind === 'constant' ? scalar : undefined;
}

// -- ranges -------------------------------------------------------------------------------------------------------

interface Bound {
  readonly id: ColumnId;
  readonly side: 'low' | 'high';
  /** Fraction of the rows that are below the bound, or undefined if unknown. */
  readonly below: number | undefined;
  /** Fraction of the rows in which the column is not NULL. */
  readonly present: number;
}

interface Range {
  readonly low?: Bound;
  readonly high?: Bound;
}

function boundIn(scan: ScanRel, bound: BinaryScalar): Bound | undefined {
  const [operator, left, right] = [bound.operator, uncollated(bound.left), uncollated(bound.right)];
  const isTurned = left.kind !== 'column';
  const [column, value] = isTurned ? [right, left] : [left, right];
  const symbol = isTurned ? commutatorOf(operator.symbol) : operator.symbol;
  const side = symbol === undefined ? undefined : SIDES[symbol];
  if (column.kind !== 'column' || side === undefined) return undefined;
  const found = statisticsOf(scan, column.id);
  if (found === undefined) return undefined;
  // A comparison between two columns of the same row is not a range bound.
  if (value.kind === 'column' && statisticsOf(scan, value.id) !== undefined) return undefined;
  const known = { statistics: found, type: column.type };
  const below = value.kind === 'constant' ? fractionBelow(known, value) : undefined;
  return { id: column.id, side, below, present: 1 - found.nullFraction };
}

const SIDES: Readonly<Record<string, Bound['side']>> = {
  '<': 'high',
  '<=': 'high',
  '>': 'low',
  '>=': 'low',
};

function within(range: Range = {}, bound: Bound): Range {
  return { ...range, [bound.side]: bound };
}

function rangeFraction({ low, high }: Range): number {
  const isOpen = low === undefined || high === undefined;
  const from = low === undefined ? 0 : low.below;
  const to = high === undefined ? low?.present : high.below;
  if (from === undefined || to === undefined) {
    return isOpen ? OPEN_RANGE_FRACTION : RANGE_FRACTION;
  }
  return Math.max(MIN_RANGE_FRACTION, to - from);
}

/** Minimum selectivity of a range. Rows may exist in a range that the statistics show as empty. */
const MIN_RANGE_FRACTION = 0.0005;
