/** Separates a correlated subquery into an uncorrelated relation and the conditions on which to join it. */
import type { JoinRel, ProjectRel, Rel } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { columnsIn, freeColumns, usesAny } from '../algebra/walk.ts';
import { and } from '../binder/expressions/predicates.ts';
import { conjunctsOf } from './conditions.ts';
import { filtered, split } from './push-filters.ts';
import { passedThrough } from './substitution.ts';
import { mayFailOnRows } from '../algebra/partial-operations.ts';

export interface Pulled {
  readonly rel: Rel;
  readonly conditions: readonly Scalar[];
}

/** What the join needs of the subquery. Order and duplicates do not matter for the existence of a match. */
type Need = 'rows' | 'existence';

/** Returns undefined if anything but a movable condition refers to the `outside` columns. */
export function pullConditions(
  rel: Rel,
  outside: ReadonlySet<ColumnId>,
  need: Need,
  mayFail: boolean = mayFailOnRows(rel),
): Pulled | undefined {
  if (!isCorrelated(rel, outside)) return { rel, conditions: [] };
  // Without its correlated conditions, the relation is computed for further rows.
  if ((rel.kind === 'join' || rel.kind === 'distinct') && mayFail) return undefined;
  if (rel.kind === 'join') return pullFromJoin(rel, outside, need);
  if (rel.kind === 'filter') {
    const { yes, no } = split(conjunctsOf(rel.condition), (c) => usesAny(c, outside));
    const inner = pullConditions(rel.input, outside, need, mayFail);
    return inner && { rel: filtered(inner.rel, no), conditions: [...inner.conditions, ...yes] };
  }
  if (need === 'rows') return undefined;
  if (rel.kind === 'sort' || (rel.kind === 'distinct' && rel.on === undefined))
    return pullConditions(rel.input, outside, need, mayFail);
  if (rel.kind !== 'project' || rel.isBarrier === true) return undefined;
  if (rel.items.some(({ expr }) => usesAny(expr, outside))) return undefined;
  const inner = pullConditions(rel.input, outside, need, mayFail);
  return inner && projected(rel, inner);
}

function pullFromJoin(
  join: JoinRel,
  outside: ReadonlySet<ColumnId>,
  need: Need,
): Pulled | undefined {
  if (join.joinKind === 'right' || join.joinKind === 'full') return undefined;
  const left = pullConditions(join.left, outside, need, false);
  const right = pullConditions(join.right, outside, need, false);
  if (left === undefined || right === undefined) return undefined;
  const { yes, no } = split(conjunctsOf(join.condition), (c) => usesAny(c, outside));
  const ofMatches = [...right.conditions, ...yes];
  // Without a condition of its own, the join would become a cross join.
  if (ofMatches.length > 0 && (join.joinKind !== 'inner' || no.length === 0)) return undefined;
  const condition = no.length === 0 ? undefined : and(no);
  return {
    rel: { ...join, left: left.rel, right: right.rel, condition },
    conditions: [...left.conditions, ...ofMatches],
  };
}

/** Applies the projection to `inner`, extended by the columns that the pulled-out conditions need. */
function projected(rel: ProjectRel, { rel: input, conditions }: Pulled): Pulled {
  const missing = new Set<ColumnId>();
  for (const condition of conditions) columnsIn(condition, missing);
  for (const { column } of rel.items) missing.delete(column.id);
  const more = passedThrough(input).filter(({ column }) => missing.has(column.id));
  return { rel: { ...rel, input, items: [...rel.items, ...more] }, conditions };
}

function isCorrelated(rel: Rel, outside: ReadonlySet<ColumnId>): boolean {
  for (const id of freeColumns(rel)) if (outside.has(id)) return true;
  return false;
}
