/**
 * Rewrites an optimized query so that a condition raises an error only for rows that the rest of its join accepts. In
 * `a.kind = k.id AND k.name = 'order' AND o.id = a.ref::int`, the cast then cannot fail for other kinds, whatever the
 * join order. The result is slower, so it runs only after the usual plan has failed (error-fallback.ts).
 *
 * A block is a tree of joins and filters. Its fallible conditions yield NULL instead of an error, and so still serve as
 * join keys. A check for each of them runs first. It searches the block for a row on which that condition fails, with
 * the earlier conditions yielding NULL on failure and the later ones passing. If no check finds a row, no failed
 * evaluation can affect the result: replacing them by NULL, one condition at a time, never changes it.
 *
 * The error of a subquery or of a user's function cannot be caught, so such conditions run after the joins instead.
 */
import { must } from '../../base/assert.ts';
import { fallibleColumns, mayFail } from '../algebra/partial-operations.ts';
import type { FilterRel, JoinRel, Rel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import type { BinaryScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import { sessionCall } from '../algebra/session-call.ts';
import {
  freeColumns,
  hasSubquery,
  inputsOf,
  mapInputs,
  mapScalars,
  mayWait,
  relsIn,
  rewriteScalar,
  usesAny,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { TRUE } from '../binder/expressions/coerce.ts';
import { and, or } from '../binder/expressions/predicates.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import { BOOL } from '../types/sql-type.ts';
import { conjunctsOf, isRowCall } from './conditions.ts';
import type { JoinContext } from './join-look-ups.ts';
import { filtered, pushFilters, split } from './push-filters.ts';
import { isCallKey } from './subquery-join-keys.ts';
import { isPassedThrough, passedThrough } from './substitution.ts';

/** The most relations in all checks of a block. Each check copies the block, including the checks of nested blocks. */
const CHECKED_RELS_MAX = 2000;

type Part = FilterRel | JoinRel;

/** A fallible condition, and its place in a block. */
interface Site {
  readonly part: Part;
  readonly condition: Scalar;
}

/** Returns false if `deferErrors` would avoid no error. */
export function hasEarlyErrors(rel: Rel): boolean {
  const rels = relsIn(rel);
  const isDeferred = (each: Scalar): boolean => hasSubquery(each) || isFallible(each);
  if (!rels.some(({ kind }) => kind === 'join')) return false;
  return (
    rels.some((each) => isPart(each) && conjunctsOf(each.condition).some(isDeferred)) ||
    withoutEarlyCalls(rel) !== rel
  );
}

/** Removes the conditions whose calls of a user's function may run before a join. */
export function withoutEarlyCalls(given: Rel, isJoined = false): Rel {
  const inputs = inputsOf(given);
  const stripped = inputs.map((input) =>
    withoutEarlyCalls(input, isJoined || given.kind === 'join'),
  );
  const rel = stripped.every((each, i) => each === inputs[i])
    ? given
    : mapInputs(given, (input) => must(stripped[inputs.indexOf(input)]));
  if (rel.kind !== 'filter' && rel.kind !== 'join') return rel;
  const isEarly = isJoined && rel.kind === 'filter' ? isRowCall : isCallKey;
  const { yes, no } = split(conjunctsOf(rel.condition), isEarly);
  return yes.length === 0 ? rel : withConjuncts(rel, no);
}

export function deferErrors(rel: Rel, search: JoinContext): Rel {
  const defer = (each: Rel): Rel => deferErrors(each, search);
  const inside = (each: Rel): Rel =>
    mapScalars(
      mapInputs(each, (input) => (isPart(each) && isPart(input) ? inside(input) : defer(input))),
      (scalar) => rewriteScalar(scalar, () => undefined, defer),
    );
  const block = inside(rel);
  const parts = partsOf(block);
  if (!parts.some(({ kind }) => kind === 'join')) return block;
  const sites = parts.flatMap((part) =>
    conjunctsOf(part.condition)
      .filter(isFallible)
      .map((condition) => ({ part, condition })),
  );
  if (sites.length * relsIn(block).length > CHECKED_RELS_MAX) return block;
  const ordered = (each: Rel): Rel => search.orderJoins(subqueriesLast(pushFilters(each)));
  const checks = sites.flatMap((site, i) =>
    fallibleOperands(site.condition).map((operand) =>
      assertEmpty(ordered(failingRows(block, site, operand, sites.slice(i + 1)))),
    ),
  );
  return filtered(ordered(withoutErrors(block)), checks);
}

function isPart(rel: Rel): rel is Part {
  if (rel.kind !== 'join') return rel.kind === 'filter';
  return rel.joinKind !== 'right' && rel.joinKind !== 'full';
}

function partsOf(rel: Rel): Part[] {
  return isPart(rel) ? [...inputsOf(rel).flatMap(partsOf), rel] : [];
}

function withConjuncts(part: Part, conjuncts: readonly Scalar[]): Rel {
  if (part.kind === 'filter') return filtered(part.input, conjuncts);
  return { ...part, condition: conjuncts.length === 0 ? undefined : and(conjuncts) };
}

// ---------- catching errors ----------

function isFallible(scalar: Scalar): boolean {
  return !mayWait(scalar) && fallibleColumns(scalar).size > 0;
}

/** The operands of a comparison catch their own errors, so that they can be hash keys and index bounds. */
export function isComparison(condition: Scalar): condition is BinaryScalar {
  return (
    (condition.kind === 'binary' || condition.kind === 'quantified') &&
    COMPARISONS.has(condition.operator.symbol)
  );
}

function fallibleOperands(condition: Scalar): Scalar[] {
  return isComparison(condition)
    ? [condition.left, condition.right].filter(isFallible)
    : [condition];
}

function orNull(scalar: Scalar): Scalar {
  if (!isFallible(scalar)) return scalar;
  const call = sessionCall('null on error', scalar.type, scalar, ([value = null]) => value);
  return { ...call, fn: { ...call.fn, resultOnError: null } };
}

export function fails(scalar: Scalar): Scalar {
  const call = sessionCall('fails', BOOL, scalar, () => false);
  return { ...call, fn: { ...call.fn, isStrict: false, resultOnError: true } };
}

function lenient(condition: Scalar): Scalar {
  if (!isFallible(condition) || !isComparison(condition)) return orNull(condition);
  return { ...condition, left: orNull(condition.left), right: orNull(condition.right) };
}

function withoutErrors(rel: Rel): Rel {
  if (!isPart(rel)) return rel;
  return withConjuncts(
    mapInputs(rel, withoutErrors) as Part,
    conjunctsOf(rel.condition).map(lenient),
  );
}

// ---------- checks ----------

/** Returns a relation that has a row if a failure of `operand` at `site` could affect the result of the block. */
function failingRows(block: Rel, site: Site, operand: Scalar, later: readonly Site[]): Rel {
  /** Columns whose values may depend on a failed evaluation. No condition on them may reject a row. */
  const unknown = new Set<ColumnId>();
  const conditionsAt = (part: Part): Scalar[] =>
    conjunctsOf(part.condition).flatMap((condition) => {
      const isHere = (each: Site): boolean => each.part === part && each.condition === condition;
      if (usesAny(condition, unknown)) return [];
      if (isHere(site)) return fails(operand);
      if (!later.some(isHere)) return lenient(condition);
      return or([...fallibleOperands(condition).map(fails), lenient(condition)]);
    });
  const visit = (rel: Rel): Rel => {
    if (!isPart(rel)) return rel;
    if (rel.kind === 'filter') return filtered(visit(rel.input), conditionsAt(rel));
    const left = visit(rel.left);
    const own = [rel, ...partsOf(rel.right)];
    const isOuter = rel.joinKind === 'left' || rel.joinKind === 'anti';
    const hasSite = own.includes(site.part);
    // Further matches would remove the unmatched rows of an outer join, so its conditions cannot be relaxed.
    const isUncertain =
      later.some(({ part }) => own.includes(part)) || usesAny(rel.condition ?? TRUE, unknown);
    const isDropped =
      [...freeColumns(rel.right)].some((id) => unknown.has(id)) ||
      (isOuter && isUncertain && !hasSite);
    const joinKind = hasSite ? 'inner' : rel.joinKind;
    const result = isDropped
      ? left
      : withConjuncts({ ...rel, joinKind, left, right: visit(rel.right) }, conditionsAt(rel));
    if (isDropped || (isOuter && hasSite)) for (const id of outputIds(rel.right)) unknown.add(id);
    return result;
  };
  return visit(block);
}

/**
 * Returns a condition that raises an error if `rel` has a row. The aggregate keeps the planner from expecting one
 * early.
 */
function assertEmpty(rel: Rel): Scalar {
  // Without an argument, the call would run before the first row is read.
  const call = sessionCall(
    'raise',
    BOOL,
    outputColumns(rel)
      .slice(0, 1)
      .map((each) => columnScalar(each)),
    () => {
      throw new SqlError(SQLSTATE.DATA_EXCEPTION, 'a condition failed for a row of its join');
    },
  );
  const input = filtered(rel, [{ ...call, fn: { ...call.fn, isStrict: false } }]);
  const query: Rel = { kind: 'aggregate', input, groupBy: [], calls: [] };
  return {
    kind: 'subquery',
    mode: 'exists',
    type: BOOL,
    query,
    column: undefined,
    comparisons: [],
  };
}

// ---------- subqueries ----------

function subqueriesLast(rel: Rel): Rel {
  if (!partsOf(rel).some(({ kind }) => kind === 'join')) return mapInputs(rel, subqueriesLast);
  const late: Scalar[] = [];
  return filtered(withoutSubqueries(rel, late), late);
}

/**
 * Moves the filters with subqueries or calls to `late`, or to the condition of the outer or semi join that they belong
 * to.
 */
function withoutSubqueries(rel: Rel, late: Scalar[]): Rel {
  if (rel.kind === 'project' && rel.isBarrier !== true) {
    const computed = rel.items.filter((item) => !isPassedThrough(item));
    if (
      computed.every(({ column, expr }) => !outputIds(rel.input).has(column.id) && !mayFail(expr))
    ) {
      const input = withoutSubqueries(rel.input, late);
      return { ...rel, input, items: [...computed, ...passedThrough(input)] };
    }
  }
  if (!isPart(rel)) return subqueriesLast(rel);
  const conjuncts = conjunctsOf(rel.condition);
  if (rel.kind === 'filter') {
    const input = withoutSubqueries(rel.input, late);
    const { yes, no } = split(
      conjuncts,
      (c) => (hasSubquery(c) || isRowCall(c)) && usesAny(c, outputIds(input)),
    );
    late.push(...yes);
    return filtered(input, no);
  }
  const own = [...conjuncts];
  const left = withoutSubqueries(rel.left, late);
  const right = withoutSubqueries(rel.right, rel.joinKind === 'inner' ? late : own);
  return withConjuncts({ ...rel, left, right }, own);
}
