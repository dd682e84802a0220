/**
 * How many rows there are, and how many of them pass: by what ANALYZE has found, else by what kind of condition it is.
 */
import type { BinaryScalar, ColumnId, ConstantScalar, Scalar } from '../algebra/scalar.ts';
import type { Rel, ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { inputsOf } from '../algebra/walk.ts';
import type { ColumnStatistics } from '../catalog/statistics.ts';
import { commutatorOf } from '../functions/operators.ts';
import type { KnownColumn } from './value-fractions.ts';
import { fractionBelow, fractionWith } from './value-fractions.ts';
import { isEquality } from './conditions.ts';

/** Of a table that nothing is known of. */
export const TABLE_ROWS = 100_000;
/** Of a condition that nothing is known of. */
export const FILTER_FRACTION = 0.3;
const PATTERN_FRACTION = 0.05;
/** Of one open range, when its bound is not known yet; of a range with two. */
const OPEN_RANGE_FRACTION = 0.3;
const RANGE_FRACTION = 0.05;

/**
 * A table with fewer rows may have been analyzed when it was new, and be large by now. To read it by an index costs little
 * where it still is small, and to read it whole would cost much where it is not.
 */
export const FEW_ROWS = 1000;

export function tableRows({ statistics }: ScanRel): number {
  return statistics?.rows ?? TABLE_ROWS;
}

/** Whether there are statistics by which an index may be left aside. */
export function isLarge({ statistics }: ScanRel): boolean {
  return statistics !== undefined && statistics.rows >= FEW_ROWS;
}

export function isAnalyzed({ statistics }: ScanRel): boolean {
  return statistics !== undefined;
}

/** Of the rows, how many fulfil all conditions. */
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

/** How many times more rows fulfil the equalities than would if their columns had nothing to do with each other. */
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
  // No more rows fulfil all of them than the rarest one.
  const [, ...others] = key.ids.map((id) => fractions.get(id) ?? 1).sort((a, b) => a - b);
  return Math.min(key.dependence, 1 / productOf(others));
}

interface KnownKey {
  readonly ids: readonly ColumnId[];
  /** Of the combinations that their values could make, one in so many is there. */
  readonly dependence: number;
}

/** The most of these columns that ANALYZE has looked at together. */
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

/** Of the rows of an analyzed table, how many have one of the values in a column; undefined is NULL. */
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
    return sum + fractionWith({ statistics, type }, constantIn(value));
  }, 0);
}

/** Different values of some columns together; undefined: one of them is of no table, or of one not analyzed. */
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

/** The table that a relation gives rows of, and nothing else. */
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

function single(scan: ScanRel, conjunct: Scalar): number {
  switch (conjunct.kind) {
    case 'and':
      return fractionOf(scan, conjunct.operands);
    case 'or':
      return 1 - conjunct.operands.reduce((none, each) => none * (1 - fractionOf(scan, [each])), 1);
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
        (sum, item) => sum + fractionWith(column, constantIn(item)),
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
      const equal = fractionWith(column, value);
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
  if (scalar.kind === 'cast') return knownIn(scan, scalar.operand);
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
  /** Of the rows, how many lie below it; undefined: not known. */
  readonly below: number | undefined;
  /** Of the rows, how many are not NULL there. */
  readonly present: number;
}

interface Range {
  readonly low?: Bound;
  readonly high?: Bound;
}

function boundIn(scan: ScanRel, { operator, left, right }: BinaryScalar): Bound | undefined {
  const isTurned = left.kind !== 'column';
  const [column, value] = isTurned ? [right, left] : [left, right];
  const symbol = isTurned ? commutatorOf(operator.symbol) : operator.symbol;
  const side = symbol === undefined ? undefined : SIDES[symbol];
  if (column.kind !== 'column' || side === undefined) return undefined;
  const found = statisticsOf(scan, column.id);
  if (found === undefined) return undefined;
  // Of two columns of the row neither bounds the other.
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
  return Math.max(LEAST_FRACTION, to - from);
}

/** What lies between two known places may still be there. */
const LEAST_FRACTION = 0.0005;
