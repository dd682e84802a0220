/**
 * Cardinality estimation: the number of rows of a relation, and the number of distinct values in its columns. Without
 * statistics from ANALYZE, the estimates rely on unique keys, foreign keys and on default constants.
 */
import { columnUnder } from '../algebra/lossless-casts.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { AggregateRel, JoinRel, Rel, ScanRel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import { columnsIn, inputsOf, usesAny } from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import type { SqlType } from '../types/sql-type.ts';
import { chooseAccess } from './access-path.ts';
import type { Distribution } from './column-selectivity.ts';
import { evenDistribution } from './column-selectivity.ts';
import { selectivityOf } from './condition-selectivity.ts';
import { conjunctsOf, isEquality, conjunctsWith } from './conditions.ts';
import { REFERENCE_DISTINCT, defaultFilterFraction, isReference } from './default-selectivity.ts';
import {
  analyzedColumn,
  distinctIn,
  distributionIn,
  fractionOf,
  isAnalyzed,
  scanIn,
  tableRows,
} from './estimate.ts';
import { expectedRows } from './expected-values.ts';
import { DEFAULT_DISTINCT, DEFAULT_NULLS, distributionFrom } from './expression-distribution.ts';
import { rowsOfCalls } from './function-rows.ts';

/** Default row count for a relation with no better estimate. */
const DEFAULT_ROWS = 10_000;
/** Keeps the products of many estimates finite. */
const ROWS_MAX = 1e100;
/** A recursion is assumed to take this many steps, each from a few times as many rows as it started with. */
const RECURSION_STEPS = 10;
const RECURSION_GROWTH = 3;
/** Minimum fraction of the left rows that are assumed to have no match, because queries look for those that exist. */
const UNMATCHED_MIN = 0.1;

/** Memoizes row estimates, because every ancestor of a relation asks for its estimate again. */
const known = new WeakMap<Rel, number>();

/** An outer column counts as an unknown constant, so the estimate of a correlated relation is for one outer row. */
export function rowsOf(rel: Rel): number {
  let rows = known.get(rel);
  if (rows === undefined) known.set(rel, (rows = Math.max(1, Math.min(ROWS_MAX, estimated(rel)))));
  return rows;
}

function estimated(rel: Rel): number {
  switch (rel.kind) {
    case 'scan':
    case 'filter':
      return passing(rel, []);
    case 'values':
      return rel.rows.length;
    case 'function':
      return rel.rows ?? rowsOfCalls(rel.calls);
    case 'project set':
      return rowsOf(rel.input) * rowsOfCalls(rel.calls);
    case 'join':
      return rel.rows ?? joinedRows(rel);
    case 'aggregate':
      return aggregatedRows(rel);
    case 'distinct':
      return groupsOf(rel.input, rel.on ?? outputColumns(rel).map((each) => columnScalar(each)));
    case 'limit':
      return Math.min(
        rowsOf(rel.input),
        expectedRows({ limit: rel.limit, offset: undefined }) ?? Infinity,
      );
    case 'set operation': {
      const rows = rel.inputs.map(rowsOf);
      if (rel.operator === 'union') return rows.reduce((sum, each) => sum + each, 0);
      return rel.operator === 'intersect' ? Math.min(...rows) : (rows[0] ?? 1);
    }
    case 'shared':
      return rel.source ? rowsOf(rel.source.rel) : DEFAULT_ROWS;
    case 'working':
      return rel.source ? RECURSION_GROWTH * rowsOf(rel.source.rel) : DEFAULT_ROWS;
    case 'recursion':
      return rowsOf(rel.start) + RECURSION_STEPS * rowsOf(rel.step);
    case 'change':
      return rowsOf(rel.change.source);
    default:
      return rowsOf(rel.input);
  }
}

/** Estimates how many rows of a relation satisfy the conditions. */
function passing(rel: Rel, conjuncts: readonly Scalar[]): number {
  if (rel.kind === 'filter') return passing(rel.input, conjunctsWith(rel.condition, conjuncts));
  if (
    rel.kind === 'project' &&
    rel.items.every(({ column, expr }) => columnUnder(expr)?.id === column.id)
  )
    return passing(rel.input, conjuncts);
  if (rel.kind !== 'scan') return rowsOf(rel) * fractionIn([rel], conjuncts);
  if (isAnalyzed(rel)) return tableRows(rel) * fractionOf(rel, conjunctsWith(rel.guard, conjuncts));
  const { rows, served } = chooseAccess(rel, conjuncts);
  const filters = conjuncts.filter((condition) => !served.has(condition));
  return rows * filters.reduce((part, each) => part * defaultFilterFraction(rel, each), 1);
}

/** Estimates which fraction of all combinations of the relations' rows satisfies the conditions. */
export function fractionIn(rels: readonly Rel[], conjuncts: readonly Scalar[]): number {
  if (conjuncts.length === 0) return 1;
  const given = rels.map(outputIds);
  const population = {
    id: 0,
    rows: Math.max(1, ...rels.map(rowsOf)),
    inputOf: (id: ColumnId) => given.findIndex((ids) => ids.has(id)),
    distributionOf: (scalar: Scalar) => distributionOver(rels, scalar),
  };
  return selectivityOf(population, conjuncts);
}

function aggregatedRows({ groupBy, input, sets }: AggregateRel): number {
  const keys = groupBy.map(({ expr }) => expr);
  // The other grouping sets are coarser, and add at least a row each.
  return groupsOf(input, keys) + (sets === undefined ? 0 : sets.members.length - 1);
}

/** Estimates the number of distinct combinations of the expressions in the rows of a relation. */
function groupsOf(rel: Rel, keys: readonly Scalar[]): number {
  if (keys.length === 0) return 1;
  const ids = keys.flatMap((key) => columnUnder(key)?.id ?? []);
  const computed = keys.filter((key) => columnUnder(key) === undefined);
  const groups = computed.reduce(
    (all, key) => all * distributionOver([rel], key).statistics.distinct,
    distinctTogether(rel, ids),
  );
  return Math.min(rowsOf(rel), groups);
}

// -- distributions ----------------------------------------------------------------------------------------------------

/** Filters on other columns are ignored, because they have little effect on how the values match in a join. */
export function distinctOf(rel: Rel, id: ColumnId): number {
  return columnOf(rel, id)?.statistics.distinct ?? 1;
}

function distributionOver(rels: readonly Rel[], scalar: Scalar): Distribution {
  const used = columnUnder(scalar) === undefined ? [...columnsIn(scalar)] : [];
  for (const scan of used.length === 0 ? [] : rels.map(scanIn)) {
    if (scan && isAnalyzed(scan) && used.every((id) => outputIds(scan).has(id)))
      return distributionIn(scan, scalar);
  }
  return distributionFrom(scalar, (id) => rels.map((rel) => columnOf(rel, id)).find(Boolean));
}

const knownColumns = new WeakMap<Rel, Map<ColumnId, Distribution | undefined>>();

/** Returns undefined if the relation does not have the column. */
function columnOf(rel: Rel, id: ColumnId): Distribution | undefined {
  if (rel.kind === 'join') return outputIds(rel).has(id) ? joinedColumn(rel, id) : undefined;
  const columns = knownColumns.getOrInsertComputed(
    rel,
    () => new Map<ColumnId, Distribution | undefined>(),
  );
  if (!columns.has(id)) {
    const type = outputColumns(rel).find((column) => column.id === id)?.type;
    columns.set(id, type && (derivedColumn(rel, id, type) ?? evenDistribution(type, rowsOf(rel))));
  }
  return columns.get(id);
}

/** Returns undefined if nothing suggests that the column's values repeat. */
function derivedColumn(rel: Rel, id: ColumnId, type: SqlType): Distribution | undefined {
  const atMost = (distinct: number): Distribution =>
    evenDistribution(type, Math.min(rowsOf(rel), distinct), DEFAULT_NULLS);
  const place = (): number => outputColumns(rel).findIndex((column) => column.id === id);
  switch (rel.kind) {
    case 'scan':
      if (isFixedIn(rel, id)) return evenDistribution(type, 1);
      return (
        analyzedColumn(rel, id) ??
        evenDistribution(type, type.name === 'bool' ? 2 : assumed(rel, id), DEFAULT_NULLS)
      );
    case 'filter':
      return isFixedIn(rel, id) ? evenDistribution(type, 1) : columnOf(rel.input, id);
    case 'project': {
      const item = rel.items[place()];
      const found = item && distributionOver([rel.input], item.expr);
      return found && rel.isBarrier === true ? { ...found, isReadable: false } : found;
    }
    case 'aggregate': {
      const key = rel.groupBy[place()]?.expr;
      if (key === undefined) return atMost(DEFAULT_DISTINCT);
      return atMost(distributionOver([rel.input], key).statistics.distinct);
    }
    case 'set operation': {
      const at = place();
      const counts = rel.inputs.map((input) =>
        distinctOf(input, outputColumns(input)[at]?.id ?? NaN),
      );
      return evenDistribution(
        type,
        counts.reduce((a, b) => Math.max(a, b), counts.length),
        DEFAULT_NULLS,
      );
    }
    case 'shared':
      return rel.source && columnOf(rel.source.rel, rel.source.columns[place()]?.id ?? NaN);
    case 'window':
      // A condition such as `row_number = 1` keeps one row of each partition.
      return (
        columnOf(rel.input, id) ??
        atMost(
          rowsOf(rel) /
            groupsOf(
              rel.input,
              rel.partitionBy.map(({ expr }) => expr),
            ),
        )
      );
    default: {
      const [input] = inputsOf(rel);
      return input && columnOf(input, id);
    }
  }
}

/** An outer join adds a NULL for each row without a match. */
function joinedColumn(join: JoinRel, id: ColumnId): Distribution | undefined {
  const { left, right, joinKind } = join;
  const onRight = columnOf(right, id);
  const found = onRight ?? columnOf(left, id);
  const isPadded = joinKind === 'full' || joinKind === (onRight ? 'left' : 'right');
  if (found === undefined || !isPadded) return found;
  const unmatched = Math.max(UNMATCHED_MIN, joinKind === 'left' ? 1 - foundFraction(join) : 0);
  const { distinct, nullFraction } = found.statistics;
  return evenDistribution(found.type, distinct, Math.max(nullFraction, unmatched));
}

/** Returns true if a filter at the top of the relation, or a scan's policy, allows only one value in the column. */
function isFixedIn(rel: Rel, id: ColumnId): boolean {
  if (rel.kind !== 'filter' && rel.kind !== 'scan')
    return rel.kind === 'project' && isFixedIn(rel.input, id);
  const scan = scanIn(rel);
  // Without statistics, the estimate for the filter is too high to stand for a single value.
  if (scan !== undefined && !isAnalyzed(scan)) return false;
  const fixes = (side: Scalar, other: Scalar): boolean =>
    columnUnder(side)?.id === id && !usesAny(other, outputIds(rel));
  const equalities = conjunctsOf(rel.kind === 'scan' ? rel.guard : rel.condition).filter(
    isEquality,
  );
  return equalities.some(({ left, right }) => fixes(left, right) || fixes(right, left));
}

/** Estimates the number of distinct value combinations in several columns. */
export function distinctTogether(rel: Rel, ids: readonly ColumnId[]): number {
  const apart = ids.reduce((combinations, id) => combinations * distinctOf(rel, id), 1);
  if (ids.length < 2) return apart;
  if (rel.kind === 'join') {
    const of = (side: Rel): number =>
      distinctTogether(
        side,
        ids.filter((id) => outputIds(side).has(id)),
      );
    const [left, right] = [of(rel.left), of(rel.right)];
    return Math.min(left * right, Math.max(left, right, rowsOf(rel)));
  }
  const scan = scanIn(rel);
  if (scan === undefined) return Math.min(rowsOf(rel), apart);
  const all = isKey(scan, ids) ? tableRows(scan) : distinctIn(scan, ids);
  if (all === undefined) return Math.min(tableRows(scan), apart);
  const fixed = ids.filter((id) => isFixedIn(rel, id));
  return fixed.length === 0
    ? all
    : Math.max(1, Math.min(apart, all / distinctTogether(scan, fixed)));
}

function assumed(scan: ScanRel, id: ColumnId): number {
  if (isKey(scan, [id])) return tableRows(scan);
  return isReference(scan, id) ? REFERENCE_DISTINCT : DEFAULT_DISTINCT;
}

/** Returns true if the columns include all columns of a unique index. */
function isKey({ table, columns }: ScanRel, ids: readonly ColumnId[]): boolean {
  const wanted = new Set(ids);
  const given = new Set(
    table.columns.flatMap((column, i) => (wanted.has(columns[i]?.id ?? -1) ? column.id : [])),
  );
  return [table.primary, ...table.indexes].some((index) => {
    const isComplete = index.isUnique && isPlainIndex(index) && index.isBuilding !== true;
    return isComplete && index.columns.every(({ columnId }) => given.has(columnId));
  });
}

// -- joins ------------------------------------------------------------------------------------------------------------

function joinedRows(join: JoinRel): number {
  const [left, right] = [rowsOf(join.left), rowsOf(join.right)];
  switch (join.joinKind) {
    case 'semi':
    case 'anti':
    case 'left':
      return left * rowsPerLeftRow(join);
    case 'inner':
      return left * right * matchingFraction(join);
    case 'right':
      return Math.max(right, left * right * matchingFraction(join));
    case 'full':
      return Math.max(left + right, left * right * matchingFraction(join));
  }
}

/** Estimates the output rows per left row of a left join, semi-join or anti-join. */
export function rowsPerLeftRow(join: JoinRel): number {
  if (join.joinKind === 'left') return Math.max(1, rowsOf(join.right) * matchingFraction(join));
  const found = foundFraction(join);
  return join.joinKind === 'semi' ? found : Math.max(UNMATCHED_MIN, 1 - found);
}

const knownFound = new WeakMap<JoinRel, number>();

/** Estimates the fraction of left rows that have at least one match. */
function foundFraction(join: JoinRel): number {
  let found = knownFound.get(join);
  if (found !== undefined) return found;
  const { pairs, others } = comparedIn(join);
  const shares = pairs.map(
    ([left, right]) => distinctOf(join.right, right) / distinctOf(join.left, left),
  );
  const isExact = pairs.length > 0 && others.length === 0;
  // A left row cannot be more likely to have a match than its expected number of matches.
  found = Math.min(
    Math.min(1, ...shares) * (isExact ? 1 : 0.5),
    rowsOf(join.right) * matchingFraction(join),
  );
  knownFound.set(join, found);
  return found;
}

/** Estimates the join selectivity: the fraction of all row pairs that match. */
function matchingFraction(join: JoinRel): number {
  const { pairs, others } = comparedIn(join);
  const rest = fractionIn([join.left, join.right], others);
  if (pairs.length === 0) return rest;
  const left = distinctTogether(
    join.left,
    pairs.map(([id]) => id),
  );
  const right = distinctTogether(
    join.right,
    pairs.map(([, id]) => id),
  );
  const single = pairs.flatMap(([a, b]) => [distinctOf(join.left, a), distinctOf(join.right, b)]);
  // In a multi-column join, the side with fewer distinct combinations is usually the referenced one. But the join keeps
  // no more pairs than its most selective equality.
  return (
    rest / Math.max(Math.min(left, right), Math.min(Math.max(...single), Math.max(left, right)))
  );
}

interface Compared {
  /** The equi-join column pairs, each as (left, right). */
  readonly pairs: readonly (readonly [ColumnId, ColumnId])[];
  readonly others: readonly Scalar[];
}

function comparedIn({ left, right, condition }: JoinRel): Compared {
  const [onLeft, onRight] = [outputIds(left), outputIds(right)];
  const pairs: [ColumnId, ColumnId][] = [];
  const others: Scalar[] = [];
  for (const conjunct of conjunctsOf(condition)) {
    const [a, b] = isEquality(conjunct) ? [conjunct.left, conjunct.right].map(columnUnder) : [];
    if (a && b && onLeft.has(a.id) && onRight.has(b.id)) pairs.push([a.id, b.id]);
    else if (a && b && onLeft.has(b.id) && onRight.has(a.id)) pairs.push([b.id, a.id]);
    else others.push(conjunct);
  }
  return { pairs, others };
}
