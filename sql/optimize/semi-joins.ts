/**
 * Subquery unnesting. EXISTS and IN become semi joins, and NOT EXISTS becomes an anti join, if the correlated
 * conditions can be pulled out of the subquery. Other subqueries remain and are evaluated for each row. NOT IN also
 * remains: it is never true if the subquery returns a NULL, and an anti join cannot express that.
 */
import type { ColumnId, Scalar, SubqueryScalar } from '../algebra/scalar.ts';
import type { JoinRel, ProjectRel, Rel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import {
  columnsIn,
  freeColumns,
  hasSubquery,
  inputsOf,
  isLeakproof,
  isVolatile,
  mapInputs,
  mapScalars,
  mayWait,
  rewriteScalar,
  usesAny,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { and } from '../binder/expressions/predicates.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf, isHashable, guardedKey } from './conditions.ts';
import { filtered, hasCorrelatedSubquery, split, isOuterGuard } from './push-filters.ts';
import { hasKeys, deduplicatedRightSide } from './subquery-join-keys.ts';

export function makeSemiJoins(rel: Rel): Rel {
  const inside = mapScalars(mapInputs(rel, makeSemiJoins), (scalar) =>
    rewriteScalar(scalar, () => undefined, makeSemiJoins),
  );
  if (inside.kind === 'filter')
    return filterWithSemiJoins(inside.input, conjunctsOf(inside.condition));
  if (inside.kind !== 'join') return inside;
  const { yes, no } = split(conjunctsOf(inside.condition), hasSubquery);
  if (yes.length === 0) return inside;
  switch (inside.joinKind) {
    case 'inner':
      return filterWithSemiJoins(
        { ...inside, condition: no.length === 0 ? undefined : and(no) },
        yes,
      );
    case 'left':
      return unnestIntoSide(inside, 'right');
    case 'right':
      return unnestIntoSide(inside, 'left');
    default:
      return inside;
  }
}

/**
 * Unnests the subqueries in an outer join's condition into its nullable side, where they filter rows before the join.
 */
function unnestIntoSide(rel: JoinRel, side: 'left' | 'right'): Rel {
  const others = outputIds(side === 'left' ? rel.right : rel.left);
  let input = rel[side];
  const kept: Scalar[] = [];
  for (const conjunct of conjunctsOf(rel.condition)) {
    const turned = usesAny(conjunct, others) ? undefined : semiJoin(input, conjunct);
    const between =
      turned !== undefined || hasKeys(rel)
        ? undefined
        : unnestBetweenSides(input, conjunct, others);
    if (turned === undefined) kept.push(...(between?.conditions ?? [conjunct]));
    input = turned ?? between?.rel ?? input;
  }
  return { ...rel, [side]: input, condition: kept.length === 0 ? undefined : and(kept) };
}

/**
 * Unnests a subquery that is correlated with both sides of a join by equalities. The subquery is joined to `side`, and
 * the returned conditions link the result to the other side.
 */
function unnestBetweenSides(
  side: Rel,
  conjunct: Scalar,
  others: ReadonlySet<ColumnId>,
): Pulled | undefined {
  const join = semiJoin(side, conjunct, others);
  const right =
    join?.joinKind === 'semi' && join.left === side ? deduplicatedRightSide(join) : undefined;
  if (join === undefined || right === undefined) return undefined;
  const { yes: conditions, no: own } = split(conjunctsOf(join.condition), (c) =>
    usesAny(c, others),
  );
  if (!own.some((c) => usesAny(c, outputIds(side)))) return undefined;
  return { rel: { ...join, joinKind: 'inner', right, condition: and(own) }, conditions };
}

/** Filters `rel` by the conditions, using a semi or anti join for each subquery that can be unnested. */
function filterWithSemiJoins(rel: Rel, conjuncts: readonly Scalar[]): Rel {
  let input = rel;
  const kept: Scalar[] = [];
  for (const conjunct of conjuncts) {
    const turned = semiJoin(input, conjunct);
    if (turned === undefined) kept.push(conjunct);
    else input = turned;
  }
  return filtered(input, kept);
}

/**
 * Converts a subquery condition to a semi or anti join with `left`, or returns undefined if it cannot. Conditions on
 * the additional outer columns in `beside` are also pulled into the join condition.
 */
function semiJoin(
  left: Rel,
  conjunct: Scalar,
  beside: Iterable<ColumnId> = [],
): JoinRel | undefined {
  const isNegated = conjunct.kind === 'not';
  const subquery = isNegated ? conjunct.operand : conjunct;
  if (subquery.kind !== 'subquery' || isVolatile(subquery)) return undefined;
  // A subquery that is not correlated with `left` has the same result for all rows, so a join gains nothing.
  if (!usesAny(subquery, outputIds(left))) return undefined;
  const outside = new Set([...outputIds(left), ...beside]);
  switch (subquery.mode) {
    case 'exists':
      return join(left, subquery, isNegated ? 'anti' : 'semi', outside);
    case 'any':
      return isNegated ? undefined : join(left, subquery, 'semi', outside);
    case 'scalar':
      return undefined;
  }
}

function join(
  left: Rel,
  { query, comparisons }: SubqueryScalar,
  joinKind: 'semi' | 'anti',
  outside: ReadonlySet<ColumnId>,
): JoinRel | undefined {
  const pulled = pullConditions(query, outside);
  if (pulled === undefined) return undefined;
  const given = outputIds(pulled.rel);
  const isAbout = (c: Scalar): boolean => joinKind === 'anti' || usesAny(c, given) || isVolatile(c);
  // In a semi join, a condition on the left row alone is tested once before the join instead of once per match.
  const { yes: ties, no: ofLeft } = split(pulled.conditions, isAbout);
  const guards = ties.filter((c) => isOuterGuard(c, pulled.rel));
  const side = (key: Scalar): Scalar =>
    isOuterGuard(key, pulled.rel) ? guardedKey(key, guards) : key;
  const conditions = [...comparisons, ...ties].map((c) =>
    guards.length > 0 && c.kind === 'binary' && usesAny(c, given)
      ? { ...c, left: side(c.left), right: side(c.right) }
      : c,
  );
  if (conditions.some(mayWait) && !conditions.some(isHashable)) return undefined;
  // Every column in the conditions must be an output of one side or come from an outer query.
  const known = (id: ColumnId): boolean => given.has(id) || !insideOnly(pulled.rel, id);
  if (!conditions.every((c) => [...columnsIn(c)].every(known))) return undefined;
  return {
    kind: 'join',
    joinKind,
    left: filterWithSemiJoins(left, ofLeft),
    right: pruneProjection(pulled.rel, conditions),
    condition: conditions.length === 0 ? undefined : and(conditions),
  };
}

/**
 * Removes the projected columns that no condition uses, such as the constant in `SELECT 1`. The remaining query may
 * then qualify for an index lookup.
 */
function pruneProjection(rel: Rel, conditions: readonly Scalar[]): Rel {
  if (rel.kind !== 'project') return rel;
  const used = new Set(conditions.flatMap((condition) => [...columnsIn(condition)]));
  return { ...rel, items: rel.items.filter(({ column }) => used.has(column.id)) };
}

/**
 * Moves correlated subqueries from the right side's filter into the condition of a semi or anti join, if the left side
 * has fewer rows. The subqueries then run only for right rows that have a match.
 */
export function deferSubqueryFilters(rel: JoinRel): JoinRel {
  const { joinKind, right } = rel;
  const own = conjunctsOf(rel.condition);
  if ((joinKind !== 'semi' && joinKind !== 'anti') || !own.some(isHashable)) return rel;
  if (right.kind !== 'project' || right.input.kind !== 'filter' || right.isBarrier === true)
    return rel;
  const { input, condition } = right.input;
  const { yes: late, no: early } = split(conjunctsOf(condition), hasCorrelatedSubquery);
  // An expression that can fail must only be evaluated for rows that have passed the filter.
  const isPlain = right.items.every(({ expr }) => isLeakproof(expr)) && own.every(isLeakproof);
  if (late.length === 0 || !isPlain || isVolatile(condition) || rowsOf(rel.left) >= rowsOf(right))
    return rel;
  const pulled = projected(right, { rel: filtered(input, early), conditions: late });
  return { ...rel, right: pulled.rel, condition: and([...own, ...late]) };
}

/** Checks whether the column is produced inside the relation but is not among its outputs. */
function insideOnly(rel: Rel, id: ColumnId): boolean {
  if (outputIds(rel).has(id)) return false;
  return inputsOf(rel).some((input) => outputIds(input).has(id) || insideOnly(input, id));
}

interface Pulled {
  readonly rel: Rel;
  readonly conditions: readonly Scalar[];
}

/**
 * Separates a subquery into an uncorrelated relation and its correlated conditions. Returns undefined if the conditions
 * cannot be pulled out.
 */
function pullConditions(rel: Rel, outside: ReadonlySet<ColumnId>): Pulled | undefined {
  if (!isCorrelated(rel, outside)) return { rel, conditions: [] };
  switch (rel.kind) {
    case 'filter': {
      const { yes, no } = split(conjunctsOf(rel.condition), (c) => usesAny(c, outside));
      const inner = pullConditions(rel.input, outside);
      if (inner === undefined) return undefined;
      return { rel: filtered(inner.rel, no), conditions: [...yes, ...inner.conditions] };
    }
    case 'project': {
      if (rel.items.some(({ expr }) => usesAny(expr, outside))) return undefined;
      const inner = pullConditions(rel.input, outside);
      if (inner === undefined) return undefined;
      return projected(rel, inner);
    }
    case 'sort':
      return pullConditions(rel.input, outside);
    default:
      return undefined;
  }
}

/** Applies the projection to `inner`, extended by the columns that the pulled-out conditions need. */
function projected(rel: ProjectRel, inner: Pulled): Pulled {
  const made = new Set(rel.items.map((item) => item.column.id));
  const kept = [...inner.conditions.flatMap((c) => [...columnsIn(c)])];
  const given = outputIds(inner.rel);
  const more = [...new Set(kept)].filter((id) => given.has(id) && !made.has(id));
  const passing = more.map((id) => passThrough(inner.rel, id)).filter((i) => i !== undefined);
  return {
    rel: { ...rel, input: inner.rel, items: [...rel.items, ...passing] },
    conditions: inner.conditions,
  };
}

function passThrough(
  rel: Rel,
  id: ColumnId,
): Extract<Rel, { kind: 'project' }>['items'][number] | undefined {
  const column = outputColumns(rel).find((candidate) => candidate.id === id);
  return column === undefined ? undefined : { column, expr: columnScalar(column) };
}

function isCorrelated(rel: Rel, outside: ReadonlySet<ColumnId>): boolean {
  for (const id of freeColumns(rel)) if (outside.has(id)) return true;
  return false;
}
