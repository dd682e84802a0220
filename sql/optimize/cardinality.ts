/**
 * Cardinality estimation: the number of rows of a relation, and the number of distinct values in its columns. Without
 * statistics from ANALYZE, the estimates rely on unique keys, foreign keys and on default constants.
 */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { AggregateRel, JoinRel, Rel, ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { inputsOf } from '../algebra/walk.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import { chooseAccess } from './access-path.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { REFERENCE_DISTINCT, defaultFilterFraction, isReference } from './default-selectivity.ts';
import { FILTER_FRACTION, distinctIn, fractionOf, isAnalyzed, tableRows } from './estimate.ts';

/** Default row count for a relation with no better estimate. */
const DEFAULT_ROWS = 10_000;
/** Default number of distinct values in a column without statistics. */
const DEFAULT_DISTINCT = 200;
const FUNCTION_ROWS = 1000;
/** Assumed value of a LIMIT that is not a constant. It is about one page of an application's list. */
export const DEFAULT_LIMIT = 50;
const GROUP_FRACTION = 0.1;
/** Minimum fraction of the left rows that a semi-join or anti-join is assumed to keep. */
const MIN_KEPT_FRACTION = 0.1;

/** Memoizes row estimates, because every ancestor of a relation asks for its estimate again. */
const known = new WeakMap<Rel, number>();

export function rowsOf(rel: Rel): number {
  let rows = known.get(rel);
  if (rows === undefined) known.set(rel, (rows = Math.max(1, estimated(rel))));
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
      return rel.rows ?? FUNCTION_ROWS;
    case 'join':
      return rel.rows ?? joinedRows(rel);
    case 'aggregate':
      return groups(rel);
    case 'limit': {
      const { limit } = rel;
      if (limit === undefined) return rowsOf(rel.input);
      const count = limit.kind === 'constant' ? Number(limit.value ?? Infinity) : DEFAULT_LIMIT;
      return Math.min(rowsOf(rel.input), count);
    }
    case 'set operation': {
      const rows = rel.inputs.map(rowsOf);
      if (rel.operator === 'union') return rows.reduce((sum, each) => sum + each, 0);
      return rows[0] ?? 1;
    }
    case 'shared':
      // Cap the estimate. It was made before the query's filters were pushed into its joins, so it may be far too high.
      return Math.min(rel.rows ?? Infinity, DEFAULT_ROWS);
    case 'change':
      return rowsOf(rel.change.source);
    case 'working':
    case 'recursion':
      return DEFAULT_ROWS;
    default:
      return rowsOf(rel.input);
  }
}

/** Estimates how many rows of a relation satisfy the conditions. */
function passing(rel: Rel, conjuncts: readonly Scalar[]): number {
  switch (rel.kind) {
    case 'scan': {
      if (isAnalyzed(rel)) {
        return tableRows(rel) * fractionOf(rel, [...conjunctsOf(rel.guard), ...conjuncts]);
      }
      const { rows, covered } = chooseAccess(rel, conjuncts);
      const filters = conjuncts.filter((condition) => !covered.has(condition));
      return rows * filters.reduce((part, each) => part * defaultFilterFraction(rel, each), 1);
    }
    case 'filter':
      return passing(rel.input, [...conjunctsOf(rel.condition), ...conjuncts]);
    case 'project':
      return conjuncts.length === 0 ? rowsOf(rel.input) : passing(rel.input, conjuncts);
    default:
      return conjuncts.reduce((rows, each) => rows * passingFraction(rel, each), rowsOf(rel));
  }
}

function passingFraction(rel: Rel, conjunct: Scalar): number {
  if (!isEquality(conjunct)) return FILTER_FRACTION;
  const given = outputIds(rel);
  const columns = [conjunct.left, conjunct.right].flatMap((side) => {
    return side.kind === 'column' && given.has(side.id) ? distinctOf(rel, side.id) : [];
  });
  return columns.length === 0 ? FILTER_FRACTION : 1 / Math.max(...columns);
}

function groups({ groupBy, input }: AggregateRel): number {
  if (groupBy.length === 0) return 1;
  const rows = rowsOf(input);
  const ids = groupBy.flatMap(({ expr }) => (expr.kind === 'column' ? [expr.id] : []));
  if (ids.length < groupBy.length) return rows * GROUP_FRACTION;
  return Math.min(rows, distinctTogether(input, ids));
}

// -- distinct values --------------------------------------------------------------------------------------------------

export function distinctOf(rel: Rel, id: ColumnId): number {
  switch (rel.kind) {
    case 'scan':
      return distinctIn(rel, [id]) ?? assumed(rel, id);
    case 'project': {
      const expr = rel.items.find(({ column }) => column.id === id)?.expr;
      if (expr?.kind === 'column') return distinctOf(rel.input, expr.id);
      return Math.min(rowsOf(rel), DEFAULT_DISTINCT);
    }
    case 'aggregate': {
      const expr = rel.groupBy.find(({ column }) => column.id === id)?.expr;
      if (rel.groupBy.length === 1 && expr !== undefined) return rowsOf(rel);
      if (expr?.kind === 'column') return Math.min(rowsOf(rel), distinctOf(rel.input, expr.id));
      return Math.min(rowsOf(rel), DEFAULT_DISTINCT);
    }
    default: {
      const input = inputsOf(rel).find((each) => outputIds(each).has(id));
      return input === undefined ? rowsOf(rel) : distinctOf(input, id);
    }
  }
}

/** Estimates the number of distinct value combinations in several columns. */
export function distinctTogether(rel: Rel, ids: readonly ColumnId[]): number {
  const { scan, rows } = tableIn(rel);
  if (scan !== undefined && isKey(scan, ids)) return rows;
  const found = scan && distinctIn(scan, ids);
  if (found !== undefined) return found;
  return Math.min(
    rows,
    ids.reduce((combinations, id) => combinations * distinctOf(rel, id), 1),
  );
}

/**
 * Returns the table under any filters and projections, with its unfiltered row count. Filters have little effect on how
 * its values match in a join.
 */
function tableIn(rel: Rel): { readonly scan?: ScanRel; readonly rows: number } {
  if (rel.kind === 'scan') return { scan: rel, rows: tableRows(rel) };
  if (rel.kind === 'filter' || rel.kind === 'project') return tableIn(rel.input);
  return { rows: rowsOf(rel) };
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
  return Math.max(MIN_KEPT_FRACTION, join.joinKind === 'semi' ? found : 1 - found);
}

/** Estimates the fraction of left rows that have at least one match. */
function foundFraction(join: JoinRel): number {
  const { pairs, others } = comparedIn(join);
  const found = pairs.map(([left, right]) => {
    const distinct = Math.min(distinctOf(join.right, right), rowsOf(join.right));
    return Math.min(1, distinct / distinctOf(join.left, left));
  });
  return Math.min(1, ...found) * 0.5 ** (others + (pairs.length === 0 ? 1 : 0));
}

/** Estimates the join selectivity: the fraction of all row pairs that match. */
function matchingFraction(join: JoinRel): number {
  const { pairs, others } = comparedIn(join);
  const rest = FILTER_FRACTION ** others;
  if (pairs.length === 0) return rest;
  const left = distinctTogether(
    join.left,
    pairs.map(([id]) => id),
  );
  const right = distinctTogether(
    join.right,
    pairs.map(([, id]) => id),
  );
  // In a multi-column join, the side with fewer distinct combinations is usually the referenced one.
  return rest / (pairs.length === 1 ? Math.max(left, right) : Math.min(left, right));
}

interface Compared {
  /** The equi-join column pairs, each as (left, right). */
  readonly pairs: readonly (readonly [ColumnId, ColumnId])[];
  /** Number of other join conditions. */
  readonly others: number;
}

function comparedIn({ left, right, condition }: JoinRel): Compared {
  const [onLeft, onRight] = [outputIds(left), outputIds(right)];
  const conjuncts = conjunctsOf(condition);
  const pairs = conjuncts.flatMap((conjunct): [ColumnId, ColumnId][] => {
    if (!isEquality(conjunct)) return [];
    const [a, b] = [conjunct.left, conjunct.right];
    if (a.kind !== 'column' || b.kind !== 'column') return [];
    if (onLeft.has(a.id) && onRight.has(b.id)) return [[a.id, b.id]];
    return onLeft.has(b.id) && onRight.has(a.id) ? [[b.id, a.id]] : [];
  });
  return { pairs, others: conjuncts.length - pairs.length };
}
