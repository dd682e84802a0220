/**
 * Subquery unnesting. EXISTS and IN become semi joins, and NOT EXISTS becomes an anti join, if the correlated
 * conditions can be pulled out of the subquery. Other subqueries remain and are evaluated for each row. NOT IN becomes
 * an anti join only if neither side can be NULL, because a comparison with NULL makes it unknown instead of true.
 */
import type { ColumnId, Scalar, SubqueryScalar } from '../algebra/scalar.ts';
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import {
  canRepeat,
  columnsIn,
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
import { and } from '../binder/expressions/predicates.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf, isHashable, guardedKey } from './conditions.ts';
import { filtered, hasCorrelatedSubquery, split, isOuterGuard } from './push-filters.ts';
import { isNeverNull } from './nullability.ts';
import type { Pulled } from './pull-conditions.ts';
import { pullConditions } from './pull-conditions.ts';
import { isRewriteOn } from './rewrites.ts';
import { hasKeys, deduplicatedRightSide, isCallKey } from './subquery-join-keys.ts';
import { mayFailOnRows } from '../algebra/partial-operations.ts';
import { threshold } from '../../base/thresholds.ts';

/** One run of a correlated subquery: opening its plan, and searching an index. */
const SUBQUERY_COST = 200;
/** An underestimate of the runs is costly, so a lower estimate than this is not trusted. */
const SUBQUERY_RUNS_MIN = threshold('semi-joins.SUBQUERY_RUNS_MIN', 30, 1);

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
      if (!isNegated) return join(left, subquery, 'semi', outside);
      return isNeverUnknown(subquery, left) ? join(left, subquery, 'anti', outside) : undefined;
    case 'scalar':
      return undefined;
  }
}

function isNeverUnknown({ query, comparisons }: SubqueryScalar, outer: Rel): boolean {
  return (
    isRewriteOn('anti joins from not in') &&
    canRepeat(query) &&
    !mayFailOnRows(query) &&
    comparisons.every(
      (each) =>
        isHashable(each) &&
        each.left.type.name !== 'record' &&
        isNeverNull(each.left, outer) &&
        isNeverNull(each.right, query),
    )
  );
}

/** Removes the limit from `EXISTS (... LIMIT 1)`, as ORMs write it, unless a further row could raise an error. */
function unlimited(query: Rel): Rel {
  if (query.kind !== 'limit' || query.offset !== undefined || !canRepeat(query)) return query;
  if (mayFailOnRows(query)) return query;
  const isPositive = query.limit?.kind === 'constant' && Number(query.limit.value) > 0;
  return isPositive && isRewriteOn('unnest limited exists') ? query.input : query;
}

function join(
  left: Rel,
  { mode, query, comparisons }: SubqueryScalar,
  joinKind: 'semi' | 'anti',
  outside: ReadonlySet<ColumnId>,
): JoinRel | undefined {
  const pulled = pullConditions(mode === 'exists' ? unlimited(query) : query, outside, 'existence');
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
  const isKey = (c: Scalar): boolean => isHashable(c) || isCallKey(c);
  if (conditions.some(mayWait) && !conditions.some(isKey)) return undefined;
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
  const found = deferrableFilters(rel);
  if (found === undefined || rowsOf(rel.left) >= runsOver(found.right)) return rel;
  const condition = and([...conjunctsOf(rel.condition), ...found.late]);
  return { ...rel, right: found.right, condition };
}

/** Returns the cost of the subqueries that `deferSubqueryFilters` can move, by the number of left rows. */
export function subqueryFilterCost(rel: JoinRel): ((leftRows: number) => number) | undefined {
  const right = deferrableFilters(rel)?.right;
  if (right === undefined) return undefined;
  const all = runsOver(right);
  const perRow = rowsOf({ ...rel, joinKind: 'inner', right, rows: undefined }) / rowsOf(rel.left);
  return (leftRows) => SUBQUERY_COST * (leftRows < all ? Math.min(all, leftRows * perRow) : all);
}

function runsOver(rel: Rel): number {
  return Math.max(SUBQUERY_RUNS_MIN.value, rowsOf(rel));
}

/** Splits the right side into the conditions that can run after the join, and the relation without them. */
function deferrableFilters(rel: JoinRel): { right: Rel; late: readonly Scalar[] } | undefined {
  const { joinKind, right } = rel;
  if ((joinKind !== 'semi' && joinKind !== 'anti') || right.kind !== 'filter') return undefined;
  const own = conjunctsOf(rel.condition);
  const { yes: late, no: early } = split(conjunctsOf(right.condition), hasCorrelatedSubquery);
  if (late.length === 0 || !own.some(isHashable) || isVolatile(right.condition)) return undefined;
  // An expression that can fail must only be evaluated for rows that have passed the filter.
  return own.every(isLeakproof) ? { right: filtered(right.input, early), late } : undefined;
}

/** Checks whether the column is produced inside the relation but is not among its outputs. */
function insideOnly(rel: Rel, id: ColumnId): boolean {
  if (outputIds(rel).has(id)) return false;
  return inputsOf(rel).some((input) => outputIds(input).has(id) || insideOnly(input, id));
}
