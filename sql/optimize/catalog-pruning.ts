/**
 * Removes unused columns and left joins from a query that reads only system tables. For example,
 * `information_schema.columns` computes 44 columns from 11 tables, and most queries need a few of them. Later passes
 * then have less to visit, and the node does not build the system tables of the removed joins.
 *
 * The result is unchanged for these reasons:
 * - The walk goes from the root down, and keeps every column that an enclosing relation, a subquery or a lateral join
 *   names. Below a relation that may use its input's columns without naming them, it keeps all of them.
 * - The plan builder would not evaluate an unused column either, unless it is volatile. Volatile columns stay.
 * - A removed join returns each left row once (`isRemovable`). This relies on the unique keys of the system tables,
 *   which nothing enforces. Privileges were checked before the optimizer runs.
 *
 * `system-catalogs.test.ts` checks those keys, and compares random queries with the optimizer on and off.
 */
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import {
  columnsIn,
  freeColumns,
  isVolatile,
  mapInputs,
  mayBeObserved,
  relsIn,
  scalarsOf,
  usesAny,
} from '../algebra/walk.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { idOf } from './access-path.ts';
import { conjunctsOf } from './conditions.ts';

export function pruneCatalogQuery(rel: Rel): Rel {
  const parts = relsIn(rel);
  const scans = parts.filter((each) => each.kind === 'scan');
  const isOfCatalog = scans.length > 0 && scans.every(({ table }) => isSystemRelation(table));
  return isOfCatalog && !parts.some(({ kind }) => kind === 'change') ? withAllColumns(rel) : rel;
}

function withAllColumns(rel: Rel): Rel {
  return pruned(rel, new Set(outputIds(rel)));
}

/** `used` has the columns that the enclosing relations need. The walk adds those that `rel` needs. */
function pruned(rel: Rel, used: Set<ColumnId>): Rel {
  switch (rel.kind) {
    case 'project': {
      const items = rel.items.filter(({ column, expr }) => used.has(column.id) || isVolatile(expr));
      return withPrunedInputs({ ...rel, items }, used);
    }
    case 'join':
      if (isRemovable(rel, used)) return pruned(rel.left, used);
      for (const id of freeColumns(rel.right)) used.add(id);
      return withPrunedInputs(rel, used);
    case 'filter':
    case 'sort':
    case 'limit':
    case 'aggregate':
      return withPrunedInputs(rel, used);
    default:
      // DISTINCT, set operations and CTEs use columns that no expression names.
      return mapInputs(rel, withAllColumns);
  }
}

function withPrunedInputs(rel: Rel, used: Set<ColumnId>): Rel {
  for (const scalar of scalarsOf(rel)) columnsIn(scalar, used);
  return mapInputs(rel, (input) => pruned(input, used));
}

/** A left join on a unique key returns each left row exactly once, so it is needed only for its right columns. */
function isRemovable(
  { joinKind, right, condition }: JoinRel,
  used: ReadonlySet<ColumnId>,
): boolean {
  if (joinKind !== 'left' || right.kind !== 'scan' || condition === undefined) return false;
  const own = outputIds(right);
  if ([...own].some((id) => used.has(id)) || mayBeObserved(condition)) return false;
  const fixed = conjunctsOf(condition).flatMap((each) => columnsFixedBy(each, own));
  const { primary, indexes } = right.table;
  return [primary, ...indexes].some(
    ({ isUnique, columns }) =>
      isUnique && columns.every((each) => fixed.includes(idOf(right, each))),
  );
}

/** Only OIDs and column numbers count, because a cast or collation can make different keys of other types equal. */
function columnsFixedBy(condition: Scalar, own: ReadonlySet<ColumnId>): ColumnId[] {
  if (condition.kind !== 'binary' || condition.operator.symbol !== '=') return [];
  const { left, right } = condition;
  if (left.type.name !== right.type.name || !['oid', 'int2'].includes(left.type.name)) return [];
  const fixed = (key: Scalar, value: Scalar): ColumnId[] =>
    key.kind === 'column' && !usesAny(value, own) ? [key.id] : [];
  return [...fixed(left, right), ...fixed(right, left)];
}
