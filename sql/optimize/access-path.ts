/**
 * Access path selection for a table scan: which index to use, which of its leading columns have equality conditions,
 * and what range of the next column to read. The path with the lowest estimated cost wins. Without statistics, the
 * estimate uses a fixed selectivity for each kind of condition.
 */
import { must } from '../../base/assert.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { ScanRel, SortKeyRel } from '../algebra/rel.ts';
import { columnsIn } from '../algebra/walk.ts';
import type { IndexColumn, IndexDescriptor } from '../catalog/descriptors.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { conjunctsOf } from './conditions.ts';
import { EQUAL_FRACTION, countOf, defaultFraction, isFlag } from './default-selectivity.ts';
import {
  TABLE_ROWS,
  correlationOf,
  dependenceOf,
  distinctIn,
  fractionOf,
  fractionOfValues,
  hasEstimate,
  isAnalyzed,
  isLarge,
  tableRows,
} from './estimate.ts';
import { virtualIndexFor } from './index-terms.ts';
import { keyKeepsValue } from '../rowcodec/row-key.ts';
import { includedColumns } from '../catalog/tables/index-parts.ts';
import { ascending } from '../catalog/tables/table-builder.ts';
import { ARRAY_COMBINATIONS, conditionsByColumn, isSingle, fitsOrder } from './index-conditions.ts';
import type { Condition, KeyPart } from './index-conditions.ts';
import type { Collation } from '../types/text/collation.ts';
import { activeCollation, orderName, equalityName } from '../types/text/collation.ts';
import { uncollated } from '../algebra/collated.ts';

export interface Bound {
  readonly expr: Scalar;
  readonly isInclusive: boolean;
  /** Bounds on the following index column, for the rows that are equal to `expr`. They come from a row comparison. */
  readonly within?: { readonly low: Bound | undefined; readonly high: Bound | undefined };
}

export interface AccessPath {
  readonly index: IndexDescriptor;
  readonly isPrimary: boolean;
  readonly equal: readonly KeyPart[];
  /** True for a lookup by `ctid`. `equal` then has one part, whose values are whole row keys. */
  readonly isByRowKey?: boolean;
  /** Bounds on the first index column after the `equal` prefix. They follow value order, even in a descending index. */
  readonly low: Bound | undefined;
  readonly high: Bound | undefined;
  /** True if the range column has an `IS NOT NULL` condition, so its NULLs are skipped even without bounds. */
  readonly isPresent: boolean;
  /**
   * True if the path pays off only when it finds few index entries. The executor checks that at run time, and otherwise
   * scans the whole table.
   */
  readonly isTentative: boolean;
  /** True if every column of a unique index has an equality condition, so each key finds at most one row. */
  readonly isPoint: boolean;
  /** Conditions that the index bounds enforce exactly, so they need no recheck. */
  readonly covered: ReadonlySet<Scalar>;
  readonly isReverse: boolean;
  /** True if the rows come out in the requested order. */
  readonly isOrdered: boolean;
  /** Estimated number of rows read. */
  readonly rows: number;
  /** True for an index-only scan: the secondary index has all needed columns, so no table row is fetched. */
  readonly isIndexOnly: boolean;
  /** Cost per row, where reading one row sequentially from the primary index costs 1. */
  readonly rowCost: number;
}

export interface RequestedOrder {
  readonly keys: readonly SortKeyRel[];
  /** Number of rows that the consumer is expected to read, if it may stop early. */
  readonly limit: number | undefined;
}

const RANGE_FRACTION = 0.05;
const OPEN_RANGE_FRACTION = 0.3;
/** Assumed fraction of a table's rows that a partial index contains. */
const PARTIAL_INDEX_FRACTION = 0.1;
/**
 * Cost of fetching a row through a secondary index whose order matches the table's order, or whose correlation is
 * unknown. A sequential read costs 1.
 */
const LOOKUP_COST = 4;
/**
 * Cost of fetching a row through a secondary index when the rows are scattered across a large table. A sequential read
 * costs 1.
 */
export const SCATTERED_COST = 10;
/**
 * Cost of reading one index entry. It is slightly above a row's cost of 1: an entry is smaller, but table rows are more
 * likely to be cached.
 */
export const ENTRY_COST = 1.05;
/**
 * Limit on the key combinations of one path. It exceeds the maximum number of statement parameters, so any IN list of
 * parameters fits.
 */
const COMBINATIONS_MAX = 65_536;

/**
 * Chooses the cheapest access path for the conditions `others` and the scan's row security guard. `wanted` lists the
 * columns needed besides those in the conditions. Without `wanted`, no index-only scan is considered.
 */
export function chooseAccess(
  scan: ScanRel,
  others: readonly Scalar[],
  requested?: RequestedOrder,
  wanted?: ReadonlySet<ColumnId>,
): AccessPath {
  const conjuncts = [...conjunctsOf(scan.guard), ...others];
  const path = cheapestAccess(scan, conjuncts, requested, wanted);
  if (!isAnalyzed(scan) || isLarge(scan)) return path;
  const rows = path.isPoint ? path.rows : tableRows(scan) * fractionOf(scan, [...path.covered]);
  return { ...path, rows: Math.max(1, rows) };
}

function cheapestAccess(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  requested: RequestedOrder | undefined,
  wanted: ReadonlySet<ColumnId> | undefined,
): AccessPath {
  const { table } = scan;
  const conditions = conditionsByColumn(scan, conjuncts);
  const complete = table.indexes.filter((index) => index.isBuilding !== true && !index.isInverted);
  const paths = [table.primary, ...complete]
    .flatMap((index) =>
      isPlainIndex(index)
        ? pathOf(scan, index, conditions, requested)
        : (pathByPartialOrExpressionIndex(scan, index, conjuncts, requested) ?? []),
    )
    .map((path) => {
      const isIndexOnly = wanted !== undefined && isCoveringIndex(scan, path, conjuncts, wanted);
      return isIndexOnly ? { ...path, isIndexOnly, rowCost: ENTRY_COST } : path;
    });
  const byRowKey = pathByRowKey(scan, conditions, requested);
  if (byRowKey !== undefined) return byRowKey;
  let best = must(paths[0]);
  const fewestRows = Math.min(...paths.map(({ rows }) => rows));
  const cost = (path: AccessPath): number => {
    if (requested?.limit === undefined) return costOf(path, requested, 1);
    const rest = conjuncts.filter((each) => !path.covered.has(each));
    return costOf(path, requested, rowsReadPerMatch(scan, rest, path.rows / fewestRows));
  };
  for (const path of paths) if (cost(path) < cost(best)) best = path;
  const stopsEarly =
    requested !== undefined && requested.keys.length > 0 && requested.limit !== undefined;
  if (isBounded(best) || (best.isOrdered && stopsEarly) || isLarge(scan)) return best;
  const secondary = paths.filter(({ isPrimary, isPoint }) => !isPrimary && !isPoint);
  const open =
    secondary.find(isBounded) ?? secondary.find(({ index }) => index.where !== undefined);
  if (open === undefined) return best;
  if (open.isIndexOnly) return open;
  return { ...open, isTentative: true, isOrdered: false, isReverse: false };
}

/** Returns the point reads for an equality on `ctid` (see ctid-comparisons.ts), or undefined if there is none. */
function pathByRowKey(
  scan: ScanRel,
  conditions: ReadonlyMap<ColumnId, readonly Condition[]>,
  requested: RequestedOrder | undefined,
): AccessPath | undefined {
  const chosen = conditions.get(scan.keyColumn.id)?.find(({ kind }) => kind === 'equal');
  if (chosen === undefined) return undefined;
  return {
    ...pathOf(scan, scan.table.primary, new Map(), requested),
    equal: [chosen],
    isByRowKey: true,
    isPoint: true,
    covered: new Set(chosen.isExact ? [chosen.conjunct] : []),
    rows: countOf(chosen),
  };
}

/** Returns true if the index covers the query: its entries yield the exact value of every column that is needed. */
function isCoveringIndex(
  scan: ScanRel,
  { index, isPrimary, covered }: AccessPath,
  conjuncts: readonly Scalar[],
  wanted: ReadonlySet<ColumnId>,
): boolean {
  if (isPrimary || isSystemRelation(scan.table)) return false;
  const used = new Set(wanted);
  for (const conjunct of conjuncts) if (!covered.has(conjunct)) columnsIn(conjunct, used);
  const kept = [...index.columns, ...scan.table.primary.columns]
    .filter(({ expression }) => expression === undefined)
    .map((column) => idOf(scan, column));
  const lost = index.columns
    .filter(
      ({ expression, collation }) => expression === undefined && collation?.isNondeterministic,
    )
    .map((column) => idOf(scan, column));
  const held = includedColumns(scan.table, index).map(({ id }) => idOf(scan, ascending(id)));
  return [...scan.columns, scan.keyColumn].every(({ id, type }) => {
    return (
      !used.has(id) ||
      held.includes(id) ||
      (kept.includes(id) && !lost.includes(id) && keyKeepsValue(type))
    );
  });
}

/**
 * Returns a path for each plain index whose scan the conditions can restrict. Partial and expression indexes are not
 * considered.
 */
export function boundedPaths(scan: ScanRel, conjuncts: readonly Scalar[]): AccessPath[] {
  const conditions = conditionsByColumn(scan, conjuncts);
  return [scan.table.primary, ...scan.table.indexes]
    .filter((index) => index.isBuilding !== true && isPlainIndex(index))
    .map((index) => pathOf(scan, index, conditions, undefined))
    .filter(isBounded);
}

/**
 * Returns the path through the given index, regardless of cost. Returns undefined for a partial index that may lack
 * some of the wanted rows.
 */
export function pathByIndex(
  scan: ScanRel,
  index: IndexDescriptor,
  conjuncts: readonly Scalar[],
): AccessPath | undefined {
  return isPlainIndex(index)
    ? pathOf(scan, index, conditionsByColumn(scan, conjuncts), undefined)
    : pathByPartialOrExpressionIndex(scan, index, conjuncts, undefined);
}

export function isBounded({ equal, low, high }: AccessPath): boolean {
  return equal.length > 0 || (low ?? high) !== undefined;
}

/**
 * Returns the path through an expression index or a partial index, or undefined if the index may lack some of the
 * wanted rows.
 */
function pathByPartialOrExpressionIndex(
  scan: ScanRel,
  index: IndexDescriptor,
  conjuncts: readonly Scalar[],
  requested: RequestedOrder | undefined,
): AccessPath | undefined {
  const standIn = virtualIndexFor(scan, index, conjuncts);
  if (standIn === undefined) return undefined;
  const { replace } = standIn;
  const written = new Map(conjuncts.map((conjunct) => [replace(conjunct), conjunct]));
  const conditions = conditionsByColumn(standIn.scan, [...written.keys()]);
  const keys = requested?.keys.map((key) => ({ ...key, expr: replace(key.expr) })) ?? [];
  const path = pathOf(standIn.scan, standIn.index, conditions, requested && { ...requested, keys });
  const covered = new Set([...path.covered].flatMap((conjunct) => written.get(conjunct) ?? []));
  // A flag usually repeats the predicate, as in an index on `deleted_at` with `WHERE deleted_at IS NULL`.
  const isNarrowed = !path.equal.every(isFlag) || (path.low ?? path.high) !== undefined;
  const isFewer = index.where !== undefined && isNarrowed;
  const rows = isFewer ? Math.max(1, path.rows * PARTIAL_INDEX_FRACTION) : path.rows;
  return { ...path, index, covered, rows };
}

/** Returns the path for a full table scan. */
export function wholeTable(scan: ScanRel): AccessPath {
  return pathOf(scan, scan.table.primary, new Map(), undefined);
}

/**
 * Assumed number of rows read for each row that passes the remaining filters. It determines how early an ordered scan
 * reaches its LIMIT.
 */
const ROWS_PER_MATCH = 10;
/** Allows for matching rows that are not spread evenly over an index, so that the first ones come late. */
const SKEW_FACTOR = 3;

/**
 * Estimates how many rows a path reads for each one that passes `filters`. The path finds `widthRatio` times as many
 * rows as the narrowest path, so it has to read past at least that many.
 */
function rowsReadPerMatch(scan: ScanRel, filters: readonly Scalar[], widthRatio: number): number {
  if (filters.length === 0) return 1;
  // Without statistics, an equality that another index serves may match next to nothing.
  if (!isLarge(scan) && widthRatio > 1 / RANGE_FRACTION) return Infinity;
  const isKnown = isLarge(scan) && filters.every((each) => hasEstimate(scan, each));
  const byFilters = isKnown ? SKEW_FACTOR / fractionOf(scan, filters) : ROWS_PER_MATCH;
  return Math.max(byFilters, SKEW_FACTOR * widthRatio);
}

function costOf(
  path: AccessPath,
  requested: RequestedOrder | undefined,
  rowsPerMatch: number,
): number {
  const perRow = path.rowCost;
  if (requested === undefined || !path.isOrdered) return path.rows * perRow;
  const { limit } = requested;
  const read = limit === undefined ? path.rows : Math.min(path.rows, limit * rowsPerMatch);
  return read * perRow * 0.9;
}

// -- paths --------------------------------------------------------------------------------------------------------

function pathOf(
  scan: ScanRel,
  index: IndexDescriptor,
  conditions: ReadonlyMap<ColumnId, readonly Condition[]>,
  requested: RequestedOrder | undefined,
): AccessPath {
  const isPrimary = index === scan.table.primary;
  const covered = new Set<Scalar>();
  const cover = (condition: Condition | undefined): void => {
    if (condition?.isExact === true) covered.add(condition.conjunct);
  };
  const usableOn = (column: IndexColumn): readonly Condition[] =>
    conditions.get(idOf(scan, column))?.filter((each) => fitsOrder(each, column)) ?? [];
  const equal: KeyPart[] = [];
  let combinations = 1;
  const isKnown = isLarge(scan);
  let rows = isKnown ? tableRows(scan) : TABLE_ROWS;
  for (const column of index.columns) {
    const known = usableOn(column);
    // Use the equality with the fewest values. Other conditions on the column remain as filters.
    const [chosen] = known
      .filter((c) => c.kind === 'equal' && combinationsOf(c) * combinations <= COMBINATIONS_MAX)
      .sort((a, b) => countOf(a) - countOf(b));
    if (chosen === undefined) break;
    const { values, isArray } = chosen;
    equal.push({ values, isArray });
    combinations *= combinationsOf(chosen);
    rows = isKnown
      ? rows * fractionOfKey(scan, idOf(scan, column), chosen)
      : Math.max(1, rows * defaultFraction(scan, idOf(scan, column), chosen)) * countOf(chosen);
    cover(chosen);
  }
  if (isKnown) rows *= dependenceOf(scan, [...covered]);
  const isPoint =
    index.isUnique &&
    equal.length === index.columns.length &&
    equal.every((part) => !part.values.includes(undefined));
  if (isPoint) rows = equal.reduce((product, part) => product * countOf(part), 1);
  const next = index.columns[equal.length];
  const known = next === undefined ? [] : usableOn(next);
  const low = known.find((c) => c.kind === 'low');
  const high = known.find((c) => c.kind === 'high');
  const present = known.find((c) => c.kind === 'present');
  [low, high, present].forEach(cover);
  if (isKnown) {
    const range = [low, high].flatMap((condition) => condition?.conjunct ?? []);
    rows *= fractionOf(scan, [...new Set(range)]);
  } else if (low !== undefined && high !== undefined) rows *= RANGE_FRACTION;
  else if (low !== undefined || high !== undefined) rows *= OPEN_RANGE_FRACTION;
  const following = index.columns[equal.length + 1];
  const order = requested === undefined ? undefined : orderOf(scan, index, equal, requested.keys);
  return {
    index,
    isPrimary,
    equal,
    isPoint,
    covered,
    rows: Math.max(1, rows),
    low: boundOf(low, scan, following),
    high: boundOf(high, scan, following),
    isPresent: present !== undefined,
    isTentative: false,
    isIndexOnly: false,
    rowCost: isPrimary ? 1 : fetchCost(scan, index),
    isReverse: order === 'reverse',
    isOrdered: order !== undefined,
  };
}

/**
 * Returns the cost of fetching one row through a secondary index. It is lower if the index order correlates with the
 * table order, because adjacent rows share blocks and a range.
 */
function fetchCost(scan: ScanRel, { columns }: IndexDescriptor): number {
  const correlation = isLarge(scan) ? correlationOf(scan, idOf(scan, must(columns[0]))) : undefined;
  return SCATTERED_COST - (SCATTERED_COST - LOOKUP_COST) * (correlation ?? 1) ** 2;
}

function fractionOfKey(scan: ScanRel, id: ColumnId, part: KeyPart): number {
  // The virtual column of an indexed expression has a negative id, and no statistics.
  if (id < 0) return Math.min(1, countOf(part) * EQUAL_FRACTION);
  if (part.isArray) return countOf(part) / (distinctIn(scan, [id]) ?? 1);
  return Math.min(1, fractionOfValues(scan, id, part.values));
}

function combinationsOf({ values, isArray }: KeyPart): number {
  return isArray ? ARRAY_COMBINATIONS : values.length;
}

function boundOf(
  condition: Condition | undefined,
  scan: ScanRel,
  following?: IndexColumn,
): Bound | undefined {
  const expr = condition?.values[0];
  if (condition === undefined || expr === undefined) return undefined;
  const { isInclusive, atBound } = condition;
  if (!isInclusive || atBound === undefined || following === undefined)
    return { expr, isInclusive };
  const [low, high] = ['low', 'high'].map((kind) => {
    const found = atBound.find(
      (each) =>
        each.column.id === idOf(scan, following) &&
        fitsOrder(each.condition, following) &&
        each.condition.kind === kind,
    );
    return boundOf(found?.condition, scan);
  });
  return { expr, isInclusive, within: { low, high } };
}

export function idOf(scan: ScanRel, column: IndexColumn): ColumnId {
  return scan.columns[ordinalIn(scan, column)]?.id ?? -1;
}

function ordinalIn(scan: ScanRel, column: IndexColumn): number {
  return scan.table.columns.findIndex((candidate) => candidate.id === column.columnId);
}

/** Returns the scan direction in which the index yields rows sorted by `keys`, or undefined if neither does. */
function orderOf(
  scan: ScanRel,
  index: IndexDescriptor,
  equal: readonly KeyPart[],
  keys: readonly SortKeyRel[],
): 'forward' | 'reverse' | undefined {
  if (keys.length === 0) return 'forward';
  // The columns with one value. In a nondeterministic collation, that value has spellings that other collations order.
  const fixed = new Map<ColumnId, string>();
  const isFixed = (id: ColumnId, collation: Collation | undefined): boolean =>
    fixed.get(id) === '' || fixed.get(id) === orderName(collation);
  const { primary } = scan.table;
  const order: IndexColumn[] = [];
  index.columns.forEach((column, i) => {
    const part = equal[i];
    if (part !== undefined && isSingle(part))
      fixed.set(idOf(scan, column), equalityName(column.collation));
    else order.push(column);
  });
  // A non-unique index orders entries with equal values by the primary key.
  if (!index.isUnique)
    order.push(...primary.columns.filter((c) => !isFixed(idOf(scan, c), c.collation)));
  let direction: 'forward' | 'reverse' | undefined;
  let at = 0;
  for (const key of keys) {
    const [expr, collation] = [uncollated(key.expr), activeCollation(key.expr.type)];
    if (expr.kind !== 'column') return undefined;
    if (isFixed(expr.id, collation)) continue;
    const column = order[at++];
    // Once the whole primary key is matched, further sort keys cannot change the order. A unique secondary index gives
    // no such guarantee.
    if (column === undefined) return index === primary || !index.isUnique ? direction : undefined;
    if (idOf(scan, column) !== expr.id || orderName(column.collation) !== orderName(collation))
      return undefined;
    const isNotNull = scan.table.columns[ordinalIn(scan, column)]?.isNotNull === true;
    const wanted = column.isDescending === key.isDescending ? 'forward' : 'reverse';
    const nullsFirst = wanted === 'forward' ? column.isNullsFirst : !column.isNullsFirst;
    if (!isNotNull && nullsFirst !== key.isNullsFirst) return undefined;
    if (direction !== undefined && direction !== wanted) return undefined;
    direction = wanted;
  }
  return direction ?? 'forward';
}
