/**
 * Rewrites joins whose sides are linked only through a subquery or a user's function into equi-joins. Otherwise every
 * pair of rows would be tested.
 */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { FilterRel, JoinRel, ProjectItem, Rel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import {
  columnsIn,
  hasSubquery,
  isVolatile,
  mapInputs,
  mayWait,
  usesAny,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { and } from '../binder/expressions/predicates.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf, guardedKey, isEquality, isHashable, isRowCall } from './conditions.ts';
import { filtered } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';

/**
 * Turns a semi join above a join without equality keys into an inner join on deduplicated rows. Join ordering can then
 * place the subquery between the two sides and connect them.
 */
export function joinThroughSemiJoins(rel: Rel): Rel {
  if (!isRewriteOn('join through semi joins')) return rel;
  const inside = mapInputs(rel, joinThroughSemiJoins);
  if (inside.kind !== 'join' || inside.joinKind !== 'semi' || !inside.condition) return inside;
  const below = lowestJoin(inside.left, columnsIn(inside.condition));
  const right =
    below?.joinKind === 'inner' && !hasKeys(below) ? deduplicatedRightSide(inside) : undefined;
  return right === undefined ? inside : { ...inside, joinKind: 'inner', right };
}

/**
 * Returns the right side of a semi join, deduplicated on the join keys so that each left row has at most one match.
 * Returns undefined unless all conditions are hashable equalities.
 */
export function deduplicatedRightSide({ right: input, condition }: JoinRel): Rel | undefined {
  const given = outputIds(input);
  const conjuncts = conjunctsOf(condition);
  const on = conjuncts.flatMap((conjunct) => {
    if (!isEquality(conjunct) || !isHashable(conjunct) || isVolatile(conjunct)) return [];
    const { left, right } = conjunct;
    const [own, other] = usesAny(left, given) ? [left, right] : [right, left];
    const isOwn = [...columnsIn(own)].every((id) => given.has(id));
    return isOwn && !usesAny(other, given) ? [own] : [];
  });
  return on.length > 0 && on.length === conjuncts.length
    ? { kind: 'distinct', input, on }
    : undefined;
}

export function hasKeys({ left, right, condition }: JoinRel): boolean {
  return conjunctsOf(condition).some((conjunct) => {
    return (
      isHashable(conjunct) && [left, right].every((side) => usesAny(conjunct, outputIds(side)))
    );
  });
}

/** Estimates the pairs of rows that pass those conditions of a join that cannot wait. */
export function pairsOf(join: JoinRel): number {
  const direct = conjunctsOf(join.condition).filter((each) => !mayWait(each));
  const condition = direct.length === 0 ? undefined : and(direct);
  return rowsOf({ ...join, joinKind: 'inner', condition, rows: undefined });
}

export function isCallKey(conjunct: Scalar): boolean {
  return isEquality(conjunct) && isRowCall(conjunct) && isRewriteOn('calls as join keys');
}

/**
 * Turns a condition such as `a.x = (SELECT ... b.y)` or `a.x = f(b.y)` into a join key, by computing the subquery or
 * the call as a column of its side. Returns undefined if there is no such condition. Without `takesCalls`, calls stay.
 */
export function withSubqueryKey(
  rel: FilterRel | JoinRel,
  newId: () => ColumnId,
  takesCalls: boolean,
): Rel | undefined {
  const conjuncts = conjunctsOf(rel.condition);
  for (const conjunct of conjuncts) {
    const isCall = takesCalls && isCallKey(conjunct);
    if (!isEquality(conjunct) || !(isCall || hasSubquery(conjunct)) || isVolatile(conjunct))
      continue;
    const others = conjuncts.filter((other) => other !== conjunct);
    const join = rel.kind === 'join' ? rel : lowestJoin(rel.input, columnsIn(conjunct));
    if (join === undefined || (hasKeys(join) && !isCall)) continue;
    const [ofLeft, ofRight] = [outputIds(join.left), outputIds(join.right)];
    const isTurned = usesAny(conjunct.left, ofRight);
    const operands = isTurned ? [conjunct.right, conjunct.left] : [conjunct.left, conjunct.right];
    const [a, b] = operands as [Scalar, Scalar];
    if (!usesAny(a, ofLeft) || usesAny(a, ofRight) || !usesAny(b, ofRight) || usesAny(b, ofLeft))
      continue;
    const calls = (mayWait(a) ? rowsOf(join.left) : 0) + (mayWait(b) ? rowsOf(join.right) : 0);
    if (hasKeys(join) && pairsOf(join) <= calls) continue;
    const earlier = isCall ? conjuncts.slice(0, conjuncts.indexOf(conjunct)) : [];
    const left = computed(join.left, a, earlier, newId);
    const right = computed(join.right, b, earlier, newId);
    const [first, second] = isTurned ? [right, left] : [left, right];
    const key = { ...conjunct, left: first.value, right: second.value };
    // The operator itself may be a user's function.
    if (mayWait(key)) continue;
    const sides = { ...join, left: left.rel, right: right.rel, rows: undefined };
    if (rel.kind === 'join') return { ...sides, condition: and([key, ...others]) };
    if (join.joinKind !== 'inner') continue;
    const keyed = { ...sides, condition: and([key, ...conjunctsOf(join.condition)]) };
    const replace = (each: Rel): Rel => (each === join ? keyed : mapInputs(each, replace));
    return filtered(replace(rel.input), others);
  }
  return undefined;
}

/** The key is NULL for a row that one of the `earlier` conditions rejects, because the call may fail for it. */
function computed(
  input: Rel,
  expr: Scalar,
  earlier: readonly Scalar[],
  newId: () => ColumnId,
): { readonly rel: Rel; readonly value: Scalar } {
  if (!mayWait(expr)) return { rel: input, value: expr };
  const own = outputIds(input);
  const guards = earlier.filter(
    (each) =>
      !hasSubquery(each) && !isVolatile(each) && [...columnsIn(each)].every((id) => own.has(id)),
  );
  const column = { id: newId(), name: 'key', type: expr.type };
  const items = outputColumns(input).map((each): ProjectItem => {
    return { column: each, expr: columnScalar(each) };
  });
  return {
    rel: { kind: 'project', input, items: [...items, { column, expr: guardedKey(expr, guards) }] },
    value: columnScalar(column),
  };
}

/**
 * Returns the lowest join that has some of the columns `ids` on each side. A condition on these columns could be placed
 * there.
 */
function lowestJoin(rel: Rel, ids: ReadonlySet<ColumnId>): JoinRel | undefined {
  if (rel.kind !== 'join' || rel.joinKind === 'right' || rel.joinKind === 'full') return undefined;
  const has = (side: Rel): boolean => [...ids].some((id) => outputIds(side).has(id));
  if (!has(rel.right)) return lowestJoin(rel.left, ids);
  if (has(rel.left)) return rel;
  return rel.joinKind === 'inner' ? lowestJoin(rel.right, ids) : undefined;
}
