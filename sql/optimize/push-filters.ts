/**
 * Predicate pushdown. Moves each condition as far down as possible: to the scan of its table, where an index may serve
 * it, or into the lowest join that has all its columns. The pass also turns right joins into left joins. A left join
 * becomes an inner join if a condition would reject its null-extended rows.
 */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { JoinRel, ProjectRel, Rel, SetRel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import {
  columnsIn,
  freeColumns,
  hasSubquery,
  isLeakproof,
  isVolatile,
  mapInputs,
  mayWait,
  rewriteScalar,
  someScalar,
  termCount,
  usesAny,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { and } from '../binder/expressions/predicates.ts';
import { keyKeepsValue } from '../rowcodec/row-key.ts';
import { unreachable } from '../../base/assert.ts';
import { conditionsOf, conjunctsOf } from './conditions.ts';
import { equalitiesWithin, impliedBy } from './implied.ts';
import { uncollated, mentionsNondeterministic } from '../algebra/collated.ts';

/**
 * Maximum size, in terms, to which pushdown may grow a condition. Nested subqueries that each select `a + a` would
 * double the size at every level.
 */
const GROWN_TERMS_MAX = 10_000;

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
      return filtered(push(input, [...no, ...conjuncts]), yes);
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
          !mayWait(c) &&
          isWithin(columnsIn(c), grouped) &&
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
        (c) => !isVolatile(c) && !mayWait(c) && isWithin(columnsIn(c), same),
      );
      return filtered({ ...rel, input: push(rel.input, yes) }, no);
    }
    case 'distinct': {
      const keys = rel.on && columnsEqualInGroups(rel.on);
      const { yes, no } = split(
        conjuncts,
        (c) =>
          !isVolatile(c) && (keys === undefined || (!mayWait(c) && isWithin(columnsIn(c), keys))),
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
  const fixed = new Set(
    rel.items.filter(({ expr }) => isVolatile(expr) || mayWait(expr)).map((i) => i.column.id),
  );
  // Substitution does not descend into subqueries. A condition with a subquery can therefore be pushed only if the
  // columns that it uses keep their ids.
  const changed = new Set(
    rel.items
      .filter(({ column, expr }) => expr.kind !== 'column' || expr.id !== column.id)
      .map((item) => item.column.id),
  );
  const substitute = substitution(rel.items);
  const { yes, no } = split(conjuncts, (c) => {
    if (isVolatile(c) || (rel.isBarrier === true && !isLeakproof(substitute(c)))) return false;
    const blocked = hasSubquery(c) ? changed : fixed;
    return !usesAny(c, blocked) && staysSmall(c, substitute(c), rel.items);
  });
  const { input, oneTime } = liftOneTimeFilter(push(rel.input, yes.map(substitute)));
  return filtered({ ...rel, input }, [...oneTime, ...no]);
}

/**
 * Checks that substituting `items` has not grown a condition too much. A condition of any size may include each item
 * once, because that growth is linear in the size of the statement.
 */
function staysSmall(before: Scalar, after: Scalar, items: ProjectRel['items']): boolean {
  if (termCount(after, GROWN_TERMS_MAX) <= GROWN_TERMS_MAX) return true;
  const limit = items.reduce((sum, { expr }) => sum + termCount(expr), termCount(before));
  return termCount(after, limit) <= limit;
}

export function substitution(items: ProjectRel['items']): (scalar: Scalar) => Scalar {
  const byId = new Map(items.map((item) => [item.column.id, item.expr]));
  return (scalar) =>
    rewriteScalar(scalar, (part) => (part.kind === 'column' ? byId.get(part.id) : undefined));
}

function pushIntoSet(rel: SetRel, conjuncts: readonly Scalar[]): Rel {
  // A condition such as `n::text = '1.0'` must not remove the equal row 1.00 from the right side of EXCEPT.
  const isSafe = (c: Scalar): boolean => rel.operator !== 'except' || isLeakproof(c);
  const { yes, no } = split(conjuncts, (c) => !mayWait(c) && !isVolatile(c) && isSafe(c));
  const side = (input: Rel): Rel => {
    const columns = outputColumns(input);
    const items = rel.columns.map((column, i) => {
      const given = columns[i];
      return { column, expr: columnScalar(given ?? column) };
    });
    return push(input, yes.map(substitution(items)));
  };
  return filtered({ ...rel, inputs: rel.inputs.map(side) }, no);
}

// ---------- joins ----------

function pushIntoJoin(join: JoinRel, conjuncts: readonly Scalar[]): Rel {
  const rel = normalized(join, conjuncts);
  const left = outputIds(rel.left);
  const right = outputIds(rel.right);
  const own = conditionsOf(rel.condition);
  const given = [...own, ...conjuncts];
  const columns = new Set([...left, ...right]);
  const fromBelow = equalitiesWithin(rel.left, conjuncts, columns);
  const implied = impliedBy([...given, ...fromBelow], columns);
  // Implied conditions hold only for matched pairs. Those on left columns are left out, because they need not hold for
  // unmatched left rows.
  const ofPairs = [...own, ...implied.filter((c) => !usesAny(c, left))];
  switch (rel.joinKind) {
    case 'inner': {
      const all = [...given, ...implied];
      const guards = own.filter((c) => isOuterGuard(c, rel));
      const { yes: simple, no: above } = split(
        all,
        (c) => !isVolatile(c) && !mayWait(c) && !guards.includes(c),
      );
      const { yes: onLeft, no: rest } = split(simple, (c) => !usesAny(c, right));
      const { yes: onRight, no: both } = split(rest, (c) => !usesAny(c, left));
      const ofLeft = both.flatMap((c) => impliedOneSidedOr(c, right));
      const ofRight = both.flatMap((c) => impliedOneSidedOr(c, left));
      return filtered(joined(rel, [...onLeft, ...ofLeft], [...onRight, ...ofRight], both), above);
    }
    case 'left': {
      const { yes: onLeft, no: above } = split(
        conjuncts,
        (c) => !isVolatile(c) && !usesAny(c, right),
      );
      const { yes: onRight, no: condition } = split(
        ofPairs,
        (c) => !isVolatile(c) && !mayWait(c) && !usesAny(c, left),
      );
      return filtered(joined(rel, onLeft, onRight, condition), above);
    }
    case 'semi':
    case 'anti': {
      const { yes: onRight, no: condition } = split(
        ofPairs,
        (c) => !isVolatile(c) && !mayWait(c) && !usesAny(c, left),
      );
      // A correlated subquery stays above the join, so that it runs only for the rows that the join keeps.
      const { yes: above, no: onLeft } = split(conjuncts, hasCorrelatedSubquery);
      return filtered(joined(rel, onLeft, onRight, condition), above);
    }
    case 'right':
    case 'full':
      return filtered(joined(rel, [], [], own), conjuncts);
    default:
      return unreachable(rel.joinKind);
  }
}

/**
 * Derives a condition on one side of a join from an OR over both sides. For example, `(a.x = 1 AND b.y = 2) OR (a.x = 3
 * AND b.y = 4)` implies `a.x = 1 OR a.x = 3`. Returns an empty list if some branch has no condition on that side.
 */
function impliedOneSidedOr(conjunct: Scalar, others: ReadonlySet<ColumnId>): Scalar[] {
  if (conjunct.kind !== 'or') return [];
  const operands: Scalar[] = [];
  for (const operand of conjunct.operands) {
    const own = conjunctsOf(operand).filter((c) => !isVolatile(c) && !usesAny(c, others));
    if (own.length === 0) return [];
    operands.push(and(own));
  }
  return [{ ...conjunct, operands }];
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

function normalized(rel: JoinRel, conjuncts: readonly Scalar[]): JoinRel {
  // Columns are identified by id and not by position, so the sides can be swapped.
  const turned: JoinRel =
    rel.joinKind === 'right' ? { ...rel, joinKind: 'left', left: rel.right, right: rel.left } : rel;
  if (turned.joinKind !== 'left') return turned;
  const right = outputIds(turned.right);
  return conjuncts.some((c) => rejectsNull(c, right)) ? { ...turned, joinKind: 'inner' } : turned;
}

/**
 * Checks that the condition cannot be true when all the given columns are NULL. The check is conservative and may miss
 * cases.
 */
function rejectsNull(conjunct: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  const isColumn = (scalar: Scalar): boolean =>
    (scalar.kind === 'column' && ids.has(scalar.id)) ||
    (scalar.kind === 'cast' && isColumn(scalar.operand));
  switch (conjunct.kind) {
    case 'binary':
      return conjunct.operator.isStrict && (isColumn(conjunct.left) || isColumn(conjunct.right));
    case 'in':
      return isColumn(conjunct.operand);
    case 'quantified':
      // ALL does not reject NULL: over an empty array it is true for any operand.
      return conjunct.quantifier === 'any' && conjunct.operator.isStrict && isColumn(conjunct.left);
    case 'is null':
      return conjunct.negated && isColumn(conjunct.operand);
    default:
      return false;
  }
}

function isWithin(used: ReadonlySet<ColumnId>, given: ReadonlySet<ColumnId>): boolean {
  for (const id of used) if (!given.has(id)) return false;
  return true;
}

export function split<T>(
  items: readonly T[],
  test: (item: T) => boolean,
): { readonly yes: readonly T[]; readonly no: readonly T[] } {
  return { yes: items.filter(test), no: items.filter((item) => !test(item)) };
}
