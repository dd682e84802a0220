/**
 * Access path selection for a table scan: which index to use, and how to search it (key-search.ts). The path with the
 * lowest estimated cost wins. Without statistics, the estimate uses a fixed selectivity for each kind of condition.
 */
import { must } from '../../base/assert.ts';
import { filtered, appended } from '../../base/short-list.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { type ScanRel, type SortKeyRel, positionOfColumn } from '../algebra/rel.ts';
import { columnsIn, isImmutable, mayWait, usesAny } from '../algebra/walk.ts';
import type { IndexColumn, IndexDescriptor } from '../catalog/descriptors.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { conjunctsOf, conjunctsWith } from './conditions.ts';
import { countOf, isFlag } from './default-selectivity.ts';
import {
  correlationOf,
  fractionOf,
  hasEstimate,
  isAnalyzed,
  isLarge,
  tableRows,
} from './estimate.ts';
import { estimatedOnce } from './expected-values.ts';
import { predicateOf, virtualIndexFor } from './index-terms.ts';
import { keyKeepsValue } from '../rowcodec/row-key.ts';
import { includedColumns } from '../catalog/tables/index-parts.ts';
import { ascending } from '../catalog/tables/table-builder.ts';
import { conditionsByColumn, isSingle } from './index-conditions.ts';
import type { ConditionsByColumn, KeyPart } from './index-conditions.ts';
import type { Collation } from '../types/text/collation.ts';
import { activeCollation, orderName, equalityName } from '../types/text/collation.ts';
import { implies } from '../algebra/implication.ts';
import { withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type { KeyRange, KeySearch, SearchedIndex } from './key-search.ts';
import { RANGE_FRACTION, branchSearch, keysIn, rangeSearch, skipSearch } from './key-search.ts';
import { isRewriteOn } from './rewrites.ts';
import { intervalSearches } from './interval-search.ts';
import { PAIR_COST } from './cost.ts';

export interface AccessPath extends KeySearch {
  readonly index: IndexDescriptor;
  readonly isPrimary: boolean;
  /** True for a lookup by `ctid`. `equal` then has one part, whose values are whole row keys. */
  readonly isByRowKey?: boolean;
  /**
   * True if the path pays off only when it finds few index entries. The executor checks that at run time, and otherwise
   * scans the whole table.
   */
  readonly isTentative: boolean;
  readonly isReverse: boolean;
  /** True if the rows come out in the requested order. */
  readonly isOrdered: boolean;
  /** Estimated number of rows read, at least 1. */
  readonly rows: number;
  /** True for an index-only scan: the secondary index has all needed columns, so no table row is fetched. */
  readonly isIndexOnly: boolean;
  /** Cost per row, where reading one row sequentially from the primary index costs 1. It includes any probes. */
  readonly rowCost: number;
}

export interface RequestedOrder {
  readonly keys: readonly SortKeyRel[];
  /** Number of rows that the consumer is expected to read, if it may stop early. */
  readonly limit: number | undefined;
}

/** Assumed fraction of a table's rows that a partial index contains, if the statistics do not say. */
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
/** Cost of finding one group of a skip scan, which cannot overlap with other requests. */
const PROBE_COST = 100;
/** Cost of starting to read one span of an index. */
export const SPAN_COST = 20;
/** Rows that a search of interval keys fetches for each match. */
const INTERVAL_READS = 2;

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
  const conjuncts = conjunctsWith(scan.guard, others);
  const path = cheapestAccess(scan, conjuncts, requested, wanted);
  if (!isAnalyzed(scan) || isLarge(scan)) return path;
  const rows = path.isPoint ? path.rows : tableRows(scan) * fractionOf(scan, [...path.served]);
  return { ...path, rows: Math.max(1, rows) };
}

function cheapestAccess(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  requested: RequestedOrder | undefined,
  wanted: ReadonlySet<ColumnId> | undefined,
): AccessPath {
  const searches = searchesFor(scan, conjuncts);
  const paths = orderedIndexes(scan)
    .flatMap((index) => pathsOf(searches, index, requested))
    .map((path) => (wanted && asIndexOnly(scan, path, conjuncts, wanted)) ?? path);
  const byRowKey = pathByRowKey(scan, searches.conditions, requested);
  if (byRowKey !== undefined) return byRowKey;
  let best = must(paths[0]);
  const fewestRows = Math.min(...paths.map(({ rows }) => rows));
  const sortCost = requested === undefined ? 0 : firstRowsCost(scan, conjuncts, requested);
  const cost = (path: AccessPath): number => {
    if (requested?.limit === undefined) return costOf(path, requested, 1);
    const rest = unserved(path, conjuncts);
    return costOf(path, requested, rowsReadPerMatch(scan, rest, path.rows / fewestRows));
  };
  let least = Infinity;
  for (const path of paths) {
    const total = cost(path) + probeCost(path) + (path.isOrdered ? 0 : sortCost);
    if (total < least) {
      best = path;
      least = total;
    }
  }
  if (best.skip !== undefined)
    return { ...best, rowCost: best.rowCost + probeCost(best) / best.rows };
  const stopsEarly =
    requested !== undefined && requested.keys.length > 0 && requested.limit !== undefined;
  if (isBounded(best) || (best.isOrdered && stopsEarly)) return best;
  if (isLarge(scan) && !best.isPrimary) return best;
  const isGuessed = ({ index, low, high }: AccessPath): boolean =>
    !isLarge(scan) ||
    [low, high].some((bound) => bound !== undefined && isComputedLate(bound.expr)) ||
    conjunctsOf(predicateOf(scan, index)).some((each) => !hasEstimate(scan, each));
  const secondary = paths.filter(
    (path) => !path.isPrimary && !path.isPoint && path.skip === undefined && isGuessed(path),
  );
  const open =
    secondary.find(isBounded) ?? secondary.find(({ index }) => index.where !== undefined);
  if (open === undefined) return best;
  if (open.isIndexOnly) return open;
  return { ...open, isTentative: true, isOrdered: false, isReverse: false };
}

/** Recognizes a value that is the same for all rows, but that no estimate can see, such as a subquery's result. */
function isComputedLate(value: Scalar): boolean {
  return mayWait(value) && columnsIn(value).size === 0 && isRewriteOn('try subquery bounds');
}

/** Returns the point reads for an equality on `ctid` (see ctid-comparisons.ts), or undefined if there is none. */
function pathByRowKey(
  scan: ScanRel,
  conditions: ConditionsByColumn,
  requested: RequestedOrder | undefined,
): AccessPath | undefined {
  const chosen = conditions.get(scan.keyColumn.id)?.find(({ kind }) => kind === 'equal');
  if (chosen === undefined) return undefined;
  return {
    ...wholeTable(scan, requested),
    equal: [chosen],
    isByRowKey: true,
    isPoint: true,
    covered: new Set(chosen.isExact ? [chosen.conjunct] : []),
    served: new Set([chosen.conjunct]),
    rows: countOf(chosen),
  };
}

/** Returns the path as an index-only scan, if that is possible. */
function asIndexOnly(
  scan: ScanRel,
  path: AccessPath,
  conjuncts: readonly Scalar[],
  wanted: ReadonlySet<ColumnId>,
): AccessPath | undefined {
  if (path.interval !== undefined) return undefined;
  let { covered } = path;
  const predicate = predicateOf(scan, path.index);
  // Every entry of a partial index satisfies the predicate, so its columns are not needed to test that.
  if (predicate !== undefined && isRewriteOn('predicate covers conditions'))
    covered = new Set([...covered, ...impliedByPredicate(predicate, conjuncts)]);
  if (!isCoveringIndex(scan, path, covered, conjuncts, wanted)) return undefined;
  return { ...path, covered, isIndexOnly: true, rowCost: ENTRY_COST };
}

function impliedByPredicate(predicate: Scalar, conjuncts: readonly Scalar[]): Scalar[] {
  const tested = columnsIn(predicate);
  return conjuncts.filter(
    (each) =>
      usesAny(each, tested) && isImmutable(each) && !mayWait(each) && implies([predicate], each),
  );
}

/** Returns true if the index covers the query: its entries yield the exact value of every column that is needed. */
function isCoveringIndex(
  scan: ScanRel,
  { index, isPrimary }: AccessPath,
  covered: ReadonlySet<Scalar>,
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

function orderedIndexes({ table }: ScanRel): readonly IndexDescriptor[] {
  return filtered([table.primary].concat(table.indexes), isOrderedIndex);
}

function isOrderedIndex({ isBuilding, isInverted }: IndexDescriptor): boolean {
  return isBuilding !== true && !isInverted;
}

/** Returns the paths of each index that the conditions restrict, by its keys or by its predicate. None is a skip scan. */
export function boundedPaths(scan: ScanRel, conjuncts: readonly Scalar[]): AccessPath[] {
  const searches = searchesFor(scan, conjuncts);
  return orderedIndexes(scan)
    .flatMap((index) => pathsOf(searches, index, undefined))
    .filter(
      (path) => path.skip === undefined && (isBounded(path) || path.index.where !== undefined),
    );
}

/**
 * Returns the narrowest path that one branch of an OR restricts. The conditions `others` hold besides the OR. They can
 * supply leading index columns, and prove the predicates of partial indexes.
 */
export function pathOfBranch(
  scan: ScanRel,
  branch: readonly Scalar[],
  others: readonly Scalar[],
): AccessPath | undefined {
  const isOfBranch = ({ served, index }: AccessPath): boolean => {
    if (branch.some((each) => served.has(each))) return true;
    const predicate = predicateOf(scan, index);
    return predicate !== undefined && !implies(others, predicate);
  };
  // Leaving out other ORs keeps planning linear in the number of branches.
  return boundedPaths(scan, [...branch, ...others.filter(({ kind }) => kind !== 'or')])
    .filter(isOfBranch)
    .sort((a, b) => a.rows - b.rows)[0];
}

/**
 * Returns the path through the given index, regardless of cost. It is not a skip scan. Returns undefined for a partial
 * index that may lack some of the wanted rows.
 */
export function pathByIndex(
  scan: ScanRel,
  index: IndexDescriptor,
  conjuncts: readonly Scalar[],
): AccessPath | undefined {
  return pathsOf(searchesFor(scan, conjuncts), index, undefined)[0];
}

/** Returns the conditions that `path.rows` does not account for. */
export function unserved({ served }: AccessPath, conjuncts: readonly Scalar[]): Scalar[] {
  return conjuncts.filter((each) => !served.has(each));
}

export function isBounded({ equal, low, high }: KeyRange): boolean {
  return equal.length > 0 || (low ?? high) !== undefined;
}

/** Returns the path for a full table scan. */
export function wholeTable(scan: ScanRel, requested?: RequestedOrder): AccessPath {
  return must(pathsOf(searchesFor(scan, []), scan.table.primary, requested)[0]);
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
  if (!isKnown) return Math.max(ROWS_PER_MATCH, SKEW_FACTOR * widthRatio);
  const rejected = Math.max(1 / fractionOf(scan, filters), widthRatio) - 1;
  return 1 + SKEW_FACTOR * rejected;
}

/** Returns the cost of sorting for a LIMIT, which matters under a large OFFSET. Only rows that are ever kept count. */
function firstRowsCost(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
  { keys, limit }: RequestedOrder,
): number {
  if (limit === undefined || keys.length === 0 || !isLarge(scan)) return 0;
  const rows = Math.max(1, tableRows(scan) * fractionOf(scan, conjuncts));
  const kept = Math.max(1, Math.min(rows, limit));
  return kept * (1 + Math.log(rows / kept)) * 2 * Math.log2(kept) * PAIR_COST;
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

export function probeCost({ skip, interval }: AccessPath): number {
  if (interval !== undefined) return interval.spans * SPAN_COST;
  return skip === undefined ? 0 : skip.groups * (PROBE_COST + keysIn(skip.inner) * SPAN_COST);
}

// -- paths --------------------------------------------------------------------------------------------------------

/** What is known about searching one scan by one list of conditions, whatever order and columns are wanted. */
interface ScanSearches {
  readonly scan: ScanRel;
  readonly conjuncts: readonly Scalar[];
  /** The conditions of `conjuncts` on the table's columns. */
  readonly conditions: ConditionsByColumn;
  /** The indexes that have been searched so far. */
  indexes: IndexSearches[];
}

interface IndexSearches {
  readonly index: IndexDescriptor;
  /** The scan and the index, with a virtual column for each indexed expression. */
  readonly view: { readonly scan: ScanRel; readonly index: IndexDescriptor };
  /** Substitutes those columns in an expression. */
  readonly replace: ((scalar: Scalar) => Scalar) | undefined;
  /** The paths, for a scan that requests no order. */
  readonly paths: readonly AccessPath[];
}

/** The search for a plan, the test for a bitmap scan and the builder all ask for the paths of the same scan. */
function searchesFor(scan: ScanRel, conjuncts: readonly Scalar[]): ScanSearches {
  return estimatedOnce(scan, conjuncts, newSearches);
}

function newSearches(scan: ScanRel, given: readonly Scalar[]): ScanSearches {
  // The caller may extend its list later.
  const conjuncts = given.slice();
  return { scan, conjuncts, conditions: conditionsByColumn(scan, conjuncts), indexes: [] };
}

/**
 * Returns the narrowest ordinary path through an index, then any skip scan and interval searches. Returns no path for a
 * partial index that may lack some of the wanted rows.
 */
function pathsOf(
  searches: ScanSearches,
  index: IndexDescriptor,
  requested: RequestedOrder | undefined,
): readonly AccessPath[] {
  let found = searches.indexes.find((each) => each.index === index);
  if (found === undefined) {
    found = searchIndex(searches, index);
    if (found === undefined) return [];
    searches.indexes = appended(searches.indexes, found);
  }
  return requested === undefined ? found.paths : inOrder(found, requested);
}

/** Marks the paths that yield the requested order. */
function inOrder({ view, replace, paths }: IndexSearches, requested: RequestedOrder): AccessPath[] {
  const keys = replace
    ? requested.keys.map((key) => ({ ...key, expr: replace(key.expr) }))
    : requested.keys;
  return paths.map((path) => {
    const mayBeOrdered = path.interval === undefined || keys.length === 0;
    const order = mayBeOrdered ? orderOf(view.scan, view.index, path.equal, keys) : undefined;
    return order === undefined
      ? path
      : { ...path, isReverse: order === 'reverse', isOrdered: true };
  });
}

function searchIndex(
  { scan, conjuncts, conditions }: ScanSearches,
  index: IndexDescriptor,
): IndexSearches | undefined {
  const view = isPlainIndex(index)
    ? { scan, index, replace: undefined }
    : virtualIndexFor(scan, index, conjuncts);
  if (view === undefined) return undefined;
  const replace = index.columns.some(({ expression }) => expression !== undefined)
    ? view.replace
    : undefined;
  const conditionsOf: SearchedIndex['conditionsOf'] = (parts) =>
    conditionsByColumn(view.scan, parts, replace);
  const ids = view.index.columns.map((column) => idOf(view.scan, column));
  const searched = {
    scan,
    index,
    ids,
    conditionsOf,
    conditions: replace ? conditionsOf(conjuncts) : conditions,
  };
  const isPrimary = index === scan.table.primary;
  const predicate = predicateOf(scan, index);
  const searches = searchesOf(searched, conjuncts).concat(
    intervalSearches(searched, conjuncts, replace),
  );
  const paths = searches.map((search): AccessPath => {
    const { equal, low, high, isPresent, isPoint, branches, skip, covered, served, rows } = search;
    const { interval } = search;
    return {
      index,
      isPrimary,
      equal,
      low,
      high,
      isPresent,
      isPoint,
      branches,
      skip,
      interval,
      covered,
      served: predicate
        ? new Set([...served, ...impliedByPredicate(predicate, conjuncts)])
        : served,
      rows: Math.max(1, predicate ? rows * fractionInIndex(scan, search, predicate) : rows),
      isTentative: false,
      isIndexOnly: false,
      rowCost: isPrimary ? 1 : fetchCost(view.scan, view.index) * (interval ? INTERVAL_READS : 1),
      isReverse: false,
      isOrdered: false,
    };
  });
  return { index, view, replace, paths };
}

function searchesOf(searched: SearchedIndex, conjuncts: readonly Scalar[]): KeySearch[] {
  const plain = rangeSearch(searched);
  if (plain.isPoint && plain.equal.every(isSingle)) return [plain];
  let best = plain;
  for (let i = 0; i < conjuncts.length; i++) {
    const search = branchSearch(searched, plain, conjuncts[i] as Scalar);
    if (search !== undefined && search.rows <= best.rows) best = search;
  }
  const skipping = skipSearch(searched, plain);
  return skipping === undefined ? [best] : [best, skipping];
}

/** Estimates which fraction of the rows that match a search are in a partial index. */
function fractionInIndex(scan: ScanRel, search: KeySearch, predicate: Scalar): number {
  // A flag usually repeats the predicate, as in an index on `deleted_at` with `WHERE deleted_at IS NULL`.
  const isNarrowed = !search.equal.every(isFlag) || (search.low ?? search.high) !== undefined;
  const guess = isNarrowed ? PARTIAL_INDEX_FRACTION : 1;
  if (!isLarge(scan)) return guess;
  const further = conjunctsOf(predicate).filter((each) => !implies([...search.served], each));
  const known = further.filter((each) => hasEstimate(scan, each));
  return fractionOf(scan, known) * (known.length < further.length ? guess : 1);
}

/**
 * Returns the cost of fetching one row through a secondary index. It is lower if the index order correlates with the
 * table order, because adjacent rows share blocks and a range.
 */
function fetchCost(scan: ScanRel, { columns }: IndexDescriptor): number {
  const correlation = isLarge(scan) ? correlationOf(scan, idOf(scan, must(columns[0]))) : undefined;
  return SCATTERED_COST - (SCATTERED_COST - LOOKUP_COST) * (correlation ?? 1) ** 2;
}

export function idOf(scan: ScanRel, column: IndexColumn): ColumnId {
  return scan.columns[ordinalIn(scan, column)]?.id ?? -1;
}

function ordinalIn(scan: ScanRel, column: IndexColumn): number {
  return positionOfColumn(scan.table.columns, column.columnId);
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
    const [expr, collation] = [withoutLosslessCasts(key.expr), activeCollation(key.expr.type)];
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
