/**
 * Decides when an aggregation can stream and when a join can be a merge join, because indexes deliver the rows in key
 * order. Inputs are never sorted for this purpose, because a sort costs more than hashing.
 */
import { must } from '../../base/assert.ts';
import type { AggregateRel, JoinRel, Rel, ScanRel, SortKeyRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId, ColumnScalar, Scalar } from '../algebra/scalar.ts';
import { columnsIn } from '../algebra/walk.ts';
import type { IndexDescriptor } from '../catalog/descriptors.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import { isIntegerType } from '../types/sql-type.ts';
import type { RequestedOrder } from './access-path.ts';
import { chooseAccess, idOf } from './access-path.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { isLarge, tableRows } from './estimate.ts';
import type { ScanFound } from './join-look-ups.ts';
import { scanOf } from './join-look-ups.ts';
import { equalityName, ownCollation } from '../types/text/collation.ts';
import { uncollated, withCollation, withCollationAs } from '../algebra/collated.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * Minimum number of groups for a streaming aggregation, and of rows for a merge join. For less, hashing is just as
 * cheap.
 */
const GROUPS_MIN = threshold('sorted-inputs.GROUPS_MIN', 1000, 1);
const MERGED_ROWS_MIN = threshold('sorted-inputs.MERGED_ROWS_MIN', 5000, 1);
/**
 * A join side below both limits is selective enough to prefer a hash join. Its hash table lets the scan of the other
 * side skip most rows before they are materialized.
 */
const SELECTIVE_ROWS_MAX = threshold('sorted-inputs.SELECTIVE_ROWS_MAX', 100_000, 1);
const SELECTIVE_PART = 1 / 4;

/**
 * Returns an index order that begins with `requested` and covers all group keys, for an aggregation whose groups are
 * all read. `wanted` lists the input columns that it uses.
 */
export function groupOrder(
  rel: AggregateRel,
  requested: readonly SortKeyRel[],
  wanted: ReadonlySet<ColumnId>,
): readonly SortKeyRel[] | undefined {
  const found = scanOf(rel.input);
  const columns = rel.groupBy.map(({ expr }) => expr).filter((expr) => expr.kind === 'column');
  if (found === undefined || columns.length < rel.groupBy.length) return undefined;
  const { scan } = found;
  if (!isLarge(scan) || rowsOf(rel) < GROUPS_MIN.value) return undefined;
  const starts =
    requested.length > 0
      ? [requested]
      : indexesOf(scan).map((index) => keysBy(scan, index, columns));
  return starts
    .map((start) => {
      const rest = columns.filter(({ id }) => !start.some(({ expr }) => columnsIn(expr).has(id)));
      return [...start, ...rest.map((column) => ascending(scan, column))];
    })
    .find((keys) => givesOrder(found, { keys, limit: undefined }, wanted));
}

export interface MergeOrder {
  readonly left: RequestedOrder;
  readonly right: RequestedOrder;
  /** The pair of join columns for each sort key. */
  readonly pairs: readonly Pair[];
  /** The join conditions other than the equalities in `pairs`. */
  readonly rest: readonly Scalar[];
}

/**
 * Returns the input orders for a merge join of two large tables, or undefined if a merge join does not apply. The join
 * key must be unique in the right table, so that the join holds only one right row at a time.
 */
export function mergeOrder(join: JoinRel, wanted: ReadonlySet<ColumnId>): MergeOrder | undefined {
  const [left, right] = [scanOf(join.left), scanOf(join.right)];
  if (left === undefined || right === undefined) return undefined;
  if (join.joinKind === 'full' || join.joinKind === 'right') return undefined;
  const fewest = Math.min(rowsOf(join.left), rowsOf(join.right));
  if (!isLarge(left.scan) || !isLarge(right.scan) || fewest < MERGED_ROWS_MIN.value)
    return undefined;
  if (isSelectiveSide(join.left, left.scan) || isSelectiveSide(join.right, right.scan))
    return undefined;
  const pairs = pairsOf(join);
  for (const index of indexesOf(right.scan).filter(({ isUnique }) => isUnique)) {
    const keys = keysBy(
      right.scan,
      index,
      pairs.map((pair) => pair.right),
    );
    if (keys.length < index.columns.length || !keys.every(keepsEqualsTogether)) continue;
    const used = keys.map(({ expr }) =>
      must(pairs.find((pair) => pair.right === uncollated(expr))),
    );
    const orders = {
      left: {
        keys: keys.map((key, i) => ({
          ...key,
          expr: withCollationAs(key.expr, must(used[i]).left),
        })),
        limit: undefined,
      },
      right: { keys, limit: undefined },
    };
    if (!givesOrder(left, orders.left, wanted) || !givesOrder(right, orders.right, wanted))
      continue;
    const rest = conjunctsOf(join.condition).filter(
      (c) => !used.some((pair) => pair.equality === c),
    );
    return { ...orders, pairs: used, rest };
  }
  return undefined;
}

function isSelectiveSide(side: Rel, scan: ScanRel): boolean {
  return rowsOf(side) < Math.min(SELECTIVE_ROWS_MAX.value, tableRows(scan) * SELECTIVE_PART);
}

interface Pair {
  readonly equality: Scalar;
  readonly left: ColumnScalar;
  readonly right: ColumnScalar;
}

/** Returns the column equalities of the join whose two columns have the same sort order. */
function pairsOf(join: JoinRel): readonly Pair[] {
  const onLeft = outputIds(join.left);
  return conjunctsOf(join.condition)
    .filter(isEquality)
    .flatMap((equality) => {
      const { left: a, right: b } = equality;
      if (a.kind !== 'column' || b.kind !== 'column') return [];
      const [left, right] = onLeft.has(a.id) ? [a, b] : [b, a];
      const areAlike =
        a.type.oid === b.type.oid || (isIntegerType(a.type) && isIntegerType(b.type));
      return onLeft.has(left.id) && areAlike ? { equality, left, right } : [];
    });
}

function indexesOf({ table }: ScanRel): readonly IndexDescriptor[] {
  return [table.primary, ...table.indexes].filter(
    (index) => isPlainIndex(index) && index.isBuilding !== true,
  );
}

/** Returns sort keys for those `columns` that are in the index, with the index's column order and directions. */
function keysBy(
  scan: ScanRel,
  index: IndexDescriptor,
  columns: readonly ColumnScalar[],
): SortKeyRel[] {
  return index.columns.flatMap((column) => {
    const expr = columns.find(({ id }) => id === idOf(scan, column));
    const { isDescending, isNullsFirst } = column;
    return expr === undefined
      ? []
      : { expr: withCollation(expr, column.collation), isDescending, isNullsFirst };
  });
}

function keepsEqualsTogether({ expr }: SortKeyRel): boolean {
  return (
    equalityName(ownCollation(expr.type)) === equalityName(ownCollation(uncollated(expr).type))
  );
}

/** Returns a sort key in the collation of some index on the column. */
function ascending(scan: ScanRel, column: ColumnScalar): SortKeyRel {
  const expr =
    indexesOf(scan)
      .flatMap((index) => keysBy(scan, index, [column]))
      .find(keepsEqualsTogether)?.expr ?? column;
  return { expr, isDescending: false, isNullsFirst: false };
}

/**
 * Checks whether the chosen access path, which is the cheapest or nearly so, delivers the order. A reverse scan reads
 * rows one at a time, so it is not accepted.
 */
function givesOrder(
  { scan, conjuncts }: ScanFound,
  order: RequestedOrder,
  wanted: ReadonlySet<ColumnId>,
): boolean {
  const { isOrdered, isReverse } = chooseAccess(scan, conjuncts, order, wanted);
  return isOrdered && !isReverse;
}
