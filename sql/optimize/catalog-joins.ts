/**
 * Prepares joins over system tables for join ordering. It moves the projections of views and subqueries above the
 * joins that use them, so that all tables become part of one join graph. A condition on one view, such as a table name
 * in `table_constraints`, can then lead to index lookups in another, such as `key_column_usage`.
 */
import type { JoinRel, ProjectItem, Rel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import {
  columnsIn,
  freeColumns,
  hasSubquery,
  isVolatile,
  mapInputs,
  mayWait,
  relsIn,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { substitution } from './push-filters.ts';

/** Estimated rows of a function that expands a value of a catalog row, such as the columns of a key. */
const EXPANDED_ROWS = 2;

export function flattenCatalogJoins(rel: Rel): Rel {
  if (rel.kind !== 'join') return mapInputs(rel, flattenCatalogJoins);
  const scans = relsIn(rel).filter((each) => each.kind === 'scan');
  return scans.length > 0 && scans.every(({ table }) => isSystemRelation(table))
    ? flattened(rel)
    : rel;
}

function flattened(given: Rel): Rel {
  const rel = mapInputs(given, flattened);
  if (rel.kind === 'function' && freeColumns(rel).size > 0) return { ...rel, rows: EXPANDED_ROWS };
  return rel.kind === 'join' ? belowProjections(rel) : rel;
}

function belowProjections(rel: JoinRel): Rel {
  if (rel.joinKind !== 'inner' && rel.joinKind !== 'left') return rel;
  if (rel.condition !== undefined && hasSubquery(rel.condition)) return rel;
  // A lateral right side refers to the columns of the left projection. The right projection of a left join must stay
  // below it, because its expressions need not be NULL for an unmatched row.
  const left = freeColumns(rel.right).size === 0 ? movable(rel.left, rel) : undefined;
  const right = rel.joinKind === 'inner' ? movable(rel.right, rel) : undefined;
  if (left === undefined && right === undefined) return rel;
  const items = [
    ...(left?.items ?? passedThrough(rel.left)),
    ...(right?.items ?? passedThrough(rel.right)),
  ];
  const input: JoinRel = {
    ...rel,
    left: left?.input ?? rel.left,
    right: right?.input ?? rel.right,
    condition: rel.condition && substitution(items)(rel.condition),
  };
  return { kind: 'project', input: belowProjections(input), items };
}

/**
 * Returns the input of a join if it is a projection that can be evaluated later, and any number of times. A subquery
 * can move unless the join's condition needs its value. It then runs only for the rows that the join keeps.
 */
function movable(rel: Rel, { condition }: JoinRel): Extract<Rel, { kind: 'project' }> | undefined {
  if (rel.kind !== 'project' || rel.isBarrier === true) return undefined;
  const used = condition && columnsIn(condition);
  const isFixed = ({ column, expr }: ProjectItem): boolean =>
    isVolatile(expr) || (mayWait(expr) && used?.has(column.id) === true);
  return rel.items.some(isFixed) ? undefined : rel;
}

function passedThrough(rel: Rel): ProjectItem[] {
  return outputColumns(rel).map((column) => ({ column, expr: columnScalar(column) }));
}
