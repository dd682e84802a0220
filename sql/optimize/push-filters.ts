/**
 * Predicate pushdown. Moves each condition as far down as possible: to the scan of its table, where an index may serve
 * it, or into the lowest join that has all its columns. Columns of an outer query count as constants. Outer joins are
 * simplified on the way (outer-joins.ts). Running the pass again adds no condition twice.
 */
import { appended } from '../../base/short-list.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { JoinRel, ProjectItem, ProjectRel, Rel, SetRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import {
  canRepeat,
  columnsIn,
  freeColumns,
  isLeakproof,
  isVolatile,
  mapInputs,
  mayWait,
  operandsOf,
  relsIn,
  someScalar,
  usesAny,
} from '../algebra/walk.ts';
import { and } from '../binder/expressions/predicates.ts';
import { keyKeepsValue } from '../rowcodec/row-key.ts';
import { unreachable } from '../../base/assert.ts';
import { checksBeforeBarrier } from './barrier-conditions.ts';
import { conditionsOf, conjunctsOf, isRowCall } from './conditions.ts';
import { indexesOnExpression } from './index-terms.ts';
import { equalitiesWithin, impliedBy } from './implied.ts';
import { uncollated, mentionsNondeterministic } from '../algebra/collated.ts';
import { fallibleColumns, mayFailOn } from '../algebra/partial-operations.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import { constantsWithin, oneSidedOrs, onMergedKeys } from './derived-conditions.ts';
import { reducedJoin, selectsUnmatched, unmatchedRows } from './outer-joins.ts';
import { isRewriteOn } from './rewrites.ts';
import { branchItems, passedThrough, staysSmall, substitution } from './substitution.ts';

export function pushFilters(rel: Rel): Rel {
  return push(rel, []);
}

export function filtered(input: Rel, conjuncts: readonly Scalar[]): Rel {
  return conjuncts.length === 0 ? input : { kind: 'filter', input, condition: and(conjuncts) };
}

/**
 * Checks whether a condition has the same value for all rows of an execution, so that it can be evaluated once before
 * any row is read.
 */
export function isOneTime(conjunct: Scalar): boolean {
  return columnsIn(conjunct).size === 0 && !isVolatile(conjunct);
}

/**
 * Checks whether a condition reads only columns of an outer query. It guards all of `rel`: in `a.kind = 'person' AND
 * p.id = a.target::int`, the cast must not run for other kinds.
 */
export function isOuterGuard(conjunct: Scalar, rel: Rel): boolean {
  return (
    !usesAny(conjunct, outputIds(rel)) && columnsIn(conjunct).size > 0 && !isVolatile(conjunct)
  );
}

function push(rel: Rel, conjuncts: readonly Scalar[]): Rel {
  // A condition can tell apart the strings that a nondeterministic collation puts into one group.
  const isGrouping =
    rel.kind === 'set operation'
      ? rel.operator !== 'union' || !rel.isAll
      : ['aggregate', 'window', 'distinct'].includes(rel.kind);
  if (isGrouping && conjuncts.some(mentionsNondeterministic)) {
    const { yes, no } = split(conjuncts, mentionsNondeterministic);
    return filtered(push(rel, no), yes);
  }
  const { yes: oneTime, no: others } = split(conjuncts, isOneTime);
  const isTrue = (c: Scalar): boolean => c.kind === 'constant' && c.value === true;
  return filtered(pushInto(rel, others), split(oneTime, isTrue).no);
}

function pushInto(rel: Rel, conjuncts: readonly Scalar[]): Rel {
  switch (rel.kind) {
    case 'filter': {
      const { input } = rel;
      const { yes, no } = split(
        conditionsOf(rel.condition),
        (c) => input.kind !== 'scan' && isOuterGuard(c, input),
      );
      return filtered(push(input, withNew(no, conjuncts)), yes);
    }
    case 'project':
      return pushThroughProject(rel, conjuncts);
    case 'project set': {
      const made = new Set(rel.calls.map((call) => call.column.id));
      const { yes, no } = split(conjuncts, (c) => !isVolatile(c) && !usesAny(c, made));
      return filtered({ ...rel, input: push(rel.input, yes) }, no);
    }
    case 'join':
      return pushIntoJoin(rel, conjuncts);
    case 'sort':
    case 'lock': {
      const { input, oneTime } = liftOneTimeFilter(push(rel.input, conjuncts));
      return filtered({ ...rel, input }, oneTime);
    }
    case 'with': {
      const queries = rel.queries.map((query) => ({ ...query, rel: pushFilters(query.rel) }));
      return { ...rel, input: push(rel.input, conjuncts), queries };
    }
    case 'aggregate': {
      const isInAll = (i: number): boolean => rel.sets?.members.every((set) => set[i]) ?? true;
      const repeatable = rel.groupBy.filter(({ expr }, i) => isInAll(i) && !isVolatile(expr));
      const grouped = new Set(repeatable.map((item) => item.column.id));
      const substitute = substitution(rel.groupBy);
      const { yes, no } = split(
        conjuncts,
        (c) =>
          grouped.size > 0 &&
          !isVolatile(c) &&
          isCheap(c) &&
          readsOnly(c, rel, grouped) &&
          staysSmall(c, substitute(c), rel.groupBy),
      );
      return filtered({ ...rel, input: push(rel.input, yes.map(substitute)) }, no);
    }
    case 'window': {
      // A condition on PARTITION BY columns keeps or drops whole partitions, so it can be pushed below the window.
      const same = new Set(
        rel.partitionBy
          .map(({ expr }) =>
            expr.type.collation?.isNondeterministic === true ? expr : uncollated(expr),
          )
          .flatMap((expr) => (expr.kind === 'column' ? [expr.id] : [])),
      );
      const { yes, no } = split(
        conjuncts,
        (c) => !isVolatile(c) && isCheap(c) && readsOnly(c, rel, same),
      );
      return filtered({ ...rel, input: push(rel.input, yes) }, no);
    }
    case 'distinct': {
      const keys = rel.on && columnsEqualInGroups(rel.on);
      const { yes, no } = split(
        conjuncts,
        (c) => !isVolatile(c) && (keys === undefined || (isCheap(c) && readsOnly(c, rel, keys))),
      );
      return filtered({ ...rel, input: push(rel.input, yes) }, no);
    }
    case 'set operation':
      return pushIntoSet(rel, conjuncts);
    case 'limit':
      return filtered({ ...rel, input: push(rel.input, []) }, conjuncts);
    case 'scan':
    case 'values':
    case 'function':
    case 'shared':
    case 'recursion':
    case 'working':
    case 'change':
      return filtered(mapInputs(rel, pushFilters), conjuncts);
    default:
      return unreachable(rel);
  }
}

/**
 * Returns the DISTINCT ON columns whose value is the same in all rows of a group. A condition on them keeps or drops
 * whole groups. That excludes `numeric`, for example, because `n::text = '1.0'` tells the equal values 1.0 and 1.00
 * apart.
 */
function columnsEqualInGroups(on: readonly Scalar[]): ReadonlySet<ColumnId> {
  return new Set(
    on.flatMap((key) => (key.kind === 'column' && keyKeepsValue(key.type) ? [key.id] : [])),
  );
}

function pushThroughProject(rel: ProjectRel, conjuncts: readonly Scalar[]): Rel {
  const isFixed = ({ expr }: ProjectItem): boolean =>
    isVolatile(expr) || (mayWait(expr) && !isIndexedCall(expr, rel.input));
  const fixed = new Set(rel.items.filter(isFixed).map(({ column }) => column.id));
  // A subquery would compute a substituted expression for each of its rows.
  const computed = new Set(
    rel.items.filter(({ expr }) => expr.kind !== 'column').map((item) => item.column.id),
  );
  const substitute = substitution(rel.items);
  const checksOf = (c: Scalar): readonly Scalar[] | undefined =>
    rel.isBarrier === true ? checksBeforeBarrier(substitute(c)) : [];
  const { yes, no } = split(conjuncts, (c) => {
    if (isVolatile(c) || checksOf(c) === undefined) return false;
    if (rel.guarded !== undefined && mayFailOn(substitute(c), rel.guarded)) return false;
    const blocked = hasCorrelatedSubquery(c) ? computed : fixed;
    return !usesAny(c, blocked) && staysSmall(c, substitute(c), rel.items);
  });
  const pushed = push(rel.input, yes.map(substitute));
  const above = [...yes.flatMap((c) => checksOf(c) ?? []), ...no];
  if (rel.guarded !== undefined) return filtered({ ...rel, input: pushed }, above);
  const { input, oneTime } = liftOneTimeFilter(pushed);
  return filtered({ ...rel, input }, [...oneTime, ...above]);
}

/** A condition on such a call repeats it, but lets the index find the rows. */
function isIndexedCall(expr: Scalar, input: Rel): boolean {
  const source = input.kind === 'filter' ? input.input : input;
  if (source.kind !== 'scan' || !isRowCall(expr) || !isRewriteOn('calls as join keys'))
    return false;
  return indexesOnExpression(source, expr).length > 0;
}

function pushIntoSet(rel: SetRel, conjuncts: readonly Scalar[]): Rel {
  // A condition such as `n::text = '1.0'` must not remove the equal row 1.00 from the right side of EXCEPT.
  const isSafe = (c: Scalar): boolean => rel.operator !== 'except' || isLeakproof(c);
  const { yes, no } = split(conjuncts, (c) => isCheap(c, canCopy) && !isVolatile(c) && isSafe(c));
  const side = (input: Rel): Rel => push(input, yes.map(substitution(branchItems(rel, input))));
  return filtered({ ...rel, inputs: rel.inputs.map(side) }, no);
}

// ---------- joins ----------

function pushIntoJoin(join: JoinRel, conjuncts: readonly Scalar[]): Rel {
  const rel = reducedJoin(join, conjuncts, conjuncts);
  if (rel.joinKind === 'left' && isRewriteOn('anti joins from null tests')) {
    const { yes, no } = split(conjuncts, (c) => selectsUnmatched(c, rel));
    if (yes.length > 0) return push(unmatchedRows(rel), no);
  }
  const reduced = reducedBelowFallible(rel, conjuncts);
  if (reduced !== undefined) return reduced;
  const left = outputIds(rel.left);
  const right = outputIds(rel.right);
  const own = conditionsOf(rel.condition);
  const given = withNew(own, conjuncts);
  const columns = new Set([...left, ...right]);
  const fromBelow = equalitiesWithin(rel.left, conjuncts, columns);
  const constants = [...constantsWithin(rel.left), ...constantsWithin(rel.right)];
  const implied = impliedBy([...constants, ...given, ...fromBelow], columns);
  // Implied conditions hold only for matched pairs. Those on left columns are left out, because they need not hold for
  // unmatched left rows.
  const ofPairs = [...own, ...implied.filter((c) => !usesAny(c, left))];
  switch (rel.joinKind) {
    case 'inner': {
      const all = [...given, ...implied];
      const guards = own.filter((c) => isOuterGuard(c, rel));
      const canMove = (c: Scalar): boolean =>
        !mayWait(c) || (isCheap(c) && !(usesAny(c, left) && usesAny(c, right)));
      const { yes: simple, no: above } = split(
        all,
        (c) => !isVolatile(c) && canMove(c) && !guards.includes(c),
      );
      const { yes: onLeft, no: rest } = split(simple, (c) => !usesAny(c, right));
      const { yes: onRight, no: both } = split(rest, (c) => !usesAny(c, left));
      const without = (side: ReadonlySet<ColumnId>): Scalar[] => [
        ...oneSidedOrs(both, side, () => true),
        ...oneSidedOrs(above.filter(mayWait), side),
      ];
      const [ofLeft, ofRight] = [without(right), without(left)];
      return filtered(joined(rel, [...onLeft, ...ofLeft], [...onRight, ...ofRight], both), above);
    }
    case 'left': {
      const { yes: onLeft, no: above } = split(
        conjuncts,
        (c) => !isVolatile(c) && !usesAny(c, right),
      );
      const { yes: onRight, no: condition } = split(
        ofPairs,
        (c) => !isVolatile(c) && isCheap(c) && !usesAny(c, left),
      );
      const ofLeft = [...onLeft, ...oneSidedOrs(above, right)];
      const ofRight = [...onRight, ...oneSidedOrs(condition, left)];
      return filtered(joined(rel, ofLeft, ofRight, condition), above);
    }
    case 'semi':
    case 'anti': {
      const { yes: onRight, no: condition } = split(
        ofPairs,
        (c) => !isVolatile(c) && isCheap(c) && !usesAny(c, left),
      );
      // A correlated subquery stays above the join, so that it runs only for the rows that the join keeps.
      const { yes: above, no: onLeft } = split(conjuncts, hasCorrelatedSubquery);
      const ofMatched = rel.joinKind === 'semi' ? implied.filter((c) => !usesAny(c, right)) : [];
      const ofRight = [...onRight, ...oneSidedOrs(condition, left)];
      return filtered(joined(rel, [...onLeft, ...ofMatched], ofRight, condition), above);
    }
    case 'right':
    case 'full':
      return pushIntoFullJoin(rel, conjuncts);
    default:
      return unreachable(rel.joinKind);
  }
}

/**
 * Reduces an outer join by its other conditions, if some could fail on a row without a match. Those stay above a
 * guarding projection, so that they still see only joined rows.
 */
function reducedBelowFallible(join: JoinRel, conjuncts: readonly Scalar[]): Rel | undefined {
  if (join.joinKind !== 'left' && join.joinKind !== 'full') return undefined;
  const guarded = outputIds(join.joinKind === 'left' ? join.right : join);
  const { yes: above, no: total } = split(conjuncts, (c) => mayFailOn(c, guarded));
  if (above.length === 0 || conjuncts.some(isVolatile)) return undefined;
  if (reducedJoin(join, total).joinKind === join.joinKind) return undefined;
  return filtered(
    { kind: 'project', input: push(join, total), items: passedThrough(join), guarded },
    above,
  );
}

function pushIntoFullJoin(rel: JoinRel, conjuncts: readonly Scalar[]): Rel {
  const { yes, no } = split(
    conjuncts,
    (c) => isRewriteOn('filter full joins') && onMergedKeys(c, rel, rel.left) !== undefined,
  );
  const on = (side: Rel): Scalar[] => yes.flatMap((c) => onMergedKeys(c, rel, side) ?? []);
  return filtered(joined(rel, on(rel.left), on(rel.right), conditionsOf(rel.condition)), no);
}

/** Checks whether the expression contains a correlated subquery. */
export function hasCorrelatedSubquery(scalar: Scalar): boolean {
  return someScalar(scalar, (part) => part.kind === 'subquery' && freeColumns(part.query).size > 0);
}

function joined(
  rel: JoinRel,
  onLeft: readonly Scalar[],
  onRight: readonly Scalar[],
  condition: readonly Scalar[],
): Rel {
  const left = liftOneTimeFilter(push(rel.left, onLeft));
  const right = liftOneTimeFilter(push(rel.right, onRight));
  const isLeftAll = rel.joinKind === 'full' || rel.joinKind === 'right';
  const isRightAll = rel.joinKind !== 'inner';
  const whole: JoinRel = {
    ...rel,
    left: isLeftAll ? filtered(left.input, left.oneTime) : left.input,
    right: isRightAll ? filtered(right.input, right.oneTime) : right.input,
    condition: condition.length === 0 ? undefined : and(condition),
  };
  return filtered(whole, [
    ...(isLeftAll ? [] : left.oneTime),
    ...(isRightAll ? [] : right.oneTime),
  ]);
}

/** Splits a one-time filter off the top of a relation, so that the caller can apply it higher in the tree. */
function liftOneTimeFilter(rel: Rel): { readonly input: Rel; readonly oneTime: readonly Scalar[] } {
  if (rel.kind !== 'filter') return { input: rel, oneTime: [] };
  const oneTime = conjunctsOf(rel.condition);
  return oneTime.every(isOneTime) ? { input: rel.input, oneTime } : { input: rel, oneTime: [] };
}

/** Appends the conditions of `more` that are not in `known` yet. */
function withNew(known: readonly Scalar[], more: readonly Scalar[]): readonly Scalar[] {
  if (known.length === 0 || more.length === 0) return [...known, ...more];
  const mayBeDerived = (c: Scalar): boolean =>
    (c.kind === 'or' || c.kind === 'binary') && !isVolatile(c) && !mayWait(c);
  const keys = new Set(known.filter(mayBeDerived).map(scalarKey));
  return [...known, ...more.filter((c) => !mayBeDerived(c) || !keys.has(scalarKey(c)))];
}

/**
 * Checks whether a condition may move to a place with more rows. A subquery or routine may do so only as a comparison
 * value that is the same for all rows, as in `id = (SELECT ...)`, because an index can serve that. `accepts` tests
 * the subqueries. The branches of an OR are copied to the sides of a join.
 */
function isCheap(conjunct: Scalar, accepts: (query: Rel) => boolean = canRepeat): boolean {
  if (!mayWait(conjunct)) return true;
  if (conjunct.kind === 'and' || conjunct.kind === 'or')
    return (
      conjunct.operands.every((c) => isCheap(c, canCopy)) && fallibleColumns(conjunct).size === 0
    );
  if (!['binary', 'quantified', 'in'].includes(conjunct.kind)) return false;
  const isFixed = (side: Scalar): boolean =>
    isOneTime(side) &&
    !someScalar(side, (part) => part.kind === 'subquery' && !accepts(part.query));
  return (
    isRewriteOn('push subquery values') &&
    fallibleColumns(conjunct).size === 0 &&
    operandsOf(conjunct).every((side) => !mayWait(side) || isFixed(side))
  );
}

/** Each branch of a set operation gets a copy of a condition, so nested set operations would multiply the copies. */
function canCopy(query: Rel): boolean {
  const isComplex = ({ kind }: Rel): boolean =>
    kind === 'set operation' || kind === 'with' || kind === 'recursion';
  return canRepeat(query) && !relsIn(query).some(isComplex);
}

/** Checks that a condition reads no columns of `rel` but the allowed ones. */
function readsOnly(conjunct: Scalar, rel: Rel, allowed: ReadonlySet<ColumnId>): boolean {
  const own = outputIds(rel);
  return [...columnsIn(conjunct)].every((id) => allowed.has(id) || !own.has(id));
}

export function split<T>(
  items: readonly T[],
  test: (item: T) => boolean,
): { readonly yes: readonly T[]; readonly no: readonly T[] } {
  let yes: T[] = [];
  let no: T[] = [];
  for (let i = 0; i < items.length; i++) {
    const item = items[i] as T;
    if (test(item)) yes = appended(yes, item);
    else no = appended(no, item);
  }
  return { yes, no };
}
