/**
 * Moves each condition as far down as it can go: to the table it is about, where an index may serve it, or into the
 * join that first has all its columns. On the way right joins become left joins, and outer joins whose filled-in rows
 * a condition would drop become inner ones.
 */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { JoinRel, ProjectRel, Rel, SetRel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import {
  columnsIn,
  freeColumns,
  hasSubquery,
  isSilent,
  isVolatile,
  mapInputs,
  mayWait,
  rewriteScalar,
  someScalar,
  termCount,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { and } from '../binder/predicates.ts';
import { unreachable } from '../../src/base/assert.ts';
import { conditionsOf, conjunctsOf } from './conditions.ts';
import { impliedBy } from './implied.ts';

/** Nested subqueries that each select `a + a` double a condition at each level. It is not pushed beyond this size. */
const GROWN_TERMS_MAX = 10_000;

export function pushFilters(rel: Rel): Rel {
  return push(rel, []);
}

export function filtered(input: Rel, conjuncts: readonly Scalar[]): Rel {
  return conjuncts.length === 0 ? input : { kind: 'filter', input, condition: and(conjuncts) };
}

/** The same for all rows of an execution: told once, before anything is read. */
export function isOneTime(conjunct: Scalar): boolean {
  return columnsIn(conjunct).size === 0 && !isVolatile(conjunct);
}

function push(rel: Rel, conjuncts: readonly Scalar[]): Rel {
  const { yes: oneTime, no: others } = split(conjuncts, isOneTime);
  const isTrue = (c: Scalar): boolean => c.kind === 'constant' && c.value === true;
  return filtered(pushInto(rel, others), split(oneTime, isTrue).no);
}

function pushInto(rel: Rel, conjuncts: readonly Scalar[]): Rel {
  switch (rel.kind) {
    case 'filter':
      return push(rel.input, [...conditionsOf(rel.condition), ...conjuncts]);
    case 'project':
      return pushThroughProject(rel, conjuncts);
    case 'project set': {
      const made = new Set(rel.calls.map((call) => call.column.id));
      const { yes, no } = split(conjuncts, (c) => !isVolatile(c) && !uses(c, made));
      return filtered({ ...rel, input: push(rel.input, yes) }, no);
    }
    case 'join':
      return pushIntoJoin(rel, conjuncts);
    case 'sort':
    case 'lock': {
      const { input, oneTime } = lifted(push(rel.input, conjuncts));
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
      // What is the same for a whole partition drops all of it or nothing.
      const same = new Set(
        rel.partitionBy.flatMap(({ expr }) => (expr.kind === 'column' ? [expr.id] : [])),
      );
      const { yes, no } = split(
        conjuncts,
        (c) => !isVolatile(c) && !mayWait(c) && isWithin(columnsIn(c), same),
      );
      return filtered({ ...rel, input: push(rel.input, yes) }, no);
    }
    case 'distinct': {
      if (rel.on !== undefined) return filtered({ ...rel, input: push(rel.input, []) }, conjuncts);
      const { yes, no } = split(conjuncts, (c) => !isVolatile(c));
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

function pushThroughProject(rel: ProjectRel, conjuncts: readonly Scalar[]): Rel {
  const fixed = new Set(
    rel.items.filter(({ expr }) => isVolatile(expr) || mayWait(expr)).map((i) => i.column.id),
  );
  // NB: within the query of a subquery nothing is replaced: it may only use columns that keep their ids.
  const changed = new Set(
    rel.items
      .filter(({ column, expr }) => expr.kind !== 'column' || expr.id !== column.id)
      .map((item) => item.column.id),
  );
  const substitute = substitution(rel.items);
  const { yes, no } = split(conjuncts, (c) => {
    if (isVolatile(c) || (rel.isBarrier === true && !isSilent(substitute(c)))) return false;
    const blocked = hasSubquery(c) ? changed : fixed;
    return (
      ![...columnsIn(c)].some((id) => blocked.has(id)) && staysSmall(c, substitute(c), rel.items)
    );
  });
  const { input, oneTime } = lifted(push(rel.input, yes.map(substitute)));
  return filtered({ ...rel, input }, [...oneTime, ...no]);
}

/** A condition of any size may take in each of the items once, because that growth is linear in the text. */
function staysSmall(before: Scalar, after: Scalar, items: ProjectRel['items']): boolean {
  if (termCount(after, GROWN_TERMS_MAX) <= GROWN_TERMS_MAX) return true;
  const limit = items.reduce((sum, { expr }) => sum + termCount(expr), termCount(before));
  return termCount(after, limit) <= limit;
}

function substitution(items: ProjectRel['items']): (scalar: Scalar) => Scalar {
  const byId = new Map(items.map((item) => [item.column.id, item.expr]));
  return (scalar) =>
    rewriteScalar(scalar, (part) => (part.kind === 'column' ? byId.get(part.id) : undefined));
}

function pushIntoSet(rel: SetRel, conjuncts: readonly Scalar[]): Rel {
  // A condition such as `n::text = '1.0'` must not remove the equal row 1.00 from the right side of EXCEPT.
  const isSafe = (c: Scalar): boolean => rel.operator !== 'except' || isSilent(c);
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

// -- joins --------------------------------------------------------------------------------------------------------

function pushIntoJoin(join: JoinRel, conjuncts: readonly Scalar[]): Rel {
  const rel = normalized(join, conjuncts);
  const left = outputIds(rel.left);
  const right = outputIds(rel.right);
  const own = conditionsOf(rel.condition);
  const given = [...own, ...conjuncts];
  const implied = impliedBy(given, new Set([...left, ...right]));
  // NB: what holds for pairs says nothing of rows on the left that have no partner.
  const ofPairs = [...own, ...implied.filter((c) => !uses(c, left))];
  switch (rel.joinKind) {
    case 'inner': {
      const all = [...given, ...implied];
      const { yes: simple, no: above } = split(all, (c) => !isVolatile(c) && !mayWait(c));
      const { yes: onLeft, no: rest } = split(simple, (c) => !uses(c, right));
      const { yes: onRight, no: both } = split(rest, (c) => !uses(c, left));
      const ofLeft = both.flatMap((c) => alternativesWithout(c, right));
      const ofRight = both.flatMap((c) => alternativesWithout(c, left));
      return filtered(joined(rel, [...onLeft, ...ofLeft], [...onRight, ...ofRight], both), above);
    }
    case 'left': {
      const { yes: onLeft, no: above } = split(conjuncts, (c) => !isVolatile(c) && !uses(c, right));
      const { yes: onRight, no: condition } = split(
        ofPairs,
        (c) => !isVolatile(c) && !mayWait(c) && !uses(c, left),
      );
      return filtered(joined(rel, onLeft, onRight, condition), above);
    }
    case 'semi':
    case 'anti': {
      const { yes: onRight, no: condition } = split(
        ofPairs,
        (c) => !isVolatile(c) && !mayWait(c) && !uses(c, left),
      );
      // A query that runs for each row does so for those that are left.
      const { yes: above, no: onLeft } = split(conjuncts, runsForEachRow);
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
 * What alternatives that ask for something of both sides ask of one: `(a.x = 1 AND b.y = 2) OR (a.x = 3 AND b.y = 4)` holds
 * only where `a.x = 1 OR a.x = 3` does. Nothing, where one of them asks for nothing there.
 */
function alternativesWithout(conjunct: Scalar, others: ReadonlySet<ColumnId>): Scalar[] {
  if (conjunct.kind !== 'or') return [];
  const operands: Scalar[] = [];
  for (const operand of conjunct.operands) {
    const own = conjunctsOf(operand).filter((c) => !isVolatile(c) && !uses(c, others));
    if (own.length === 0) return [];
    operands.push(and(own));
  }
  return [{ ...conjunct, operands }];
}

/** A query that takes something from outside. */
export function runsForEachRow(scalar: Scalar): boolean {
  return someScalar(scalar, (part) => part.kind === 'subquery' && freeColumns(part.query).size > 0);
}

function joined(
  rel: JoinRel,
  onLeft: readonly Scalar[],
  onRight: readonly Scalar[],
  condition: readonly Scalar[],
): Rel {
  const left = lifted(push(rel.left, onLeft));
  const right = lifted(push(rel.right, onRight));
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

/** A relation without the conditions above it that are told once: they hold as well for what is made of its rows. */
function lifted(rel: Rel): { readonly input: Rel; readonly oneTime: readonly Scalar[] } {
  if (rel.kind !== 'filter') return { input: rel, oneTime: [] };
  const oneTime = conjunctsOf(rel.condition);
  return oneTime.every(isOneTime) ? { input: rel.input, oneTime } : { input: rel, oneTime: [] };
}

function normalized(rel: JoinRel, conjuncts: readonly Scalar[]): JoinRel {
  // Columns are known by id, so that the sides may be exchanged.
  const turned: JoinRel =
    rel.joinKind === 'right' ? { ...rel, joinKind: 'left', left: rel.right, right: rel.left } : rel;
  if (turned.joinKind !== 'left') return turned;
  const right = outputIds(turned.right);
  return conjuncts.some((c) => rejectsNull(c, right)) ? { ...turned, joinKind: 'inner' } : turned;
}

/** Not true for a row in which all the given columns are NULL; may miss cases. */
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
      // NB: all of no elements is true of NULL, too.
      return conjunct.quantifier === 'any' && conjunct.operator.isStrict && isColumn(conjunct.left);
    case 'is null':
      return conjunct.negated && isColumn(conjunct.operand);
    default:
      return false;
  }
}

function uses(scalar: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  for (const id of columnsIn(scalar)) if (ids.has(id)) return true;
  return false;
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
