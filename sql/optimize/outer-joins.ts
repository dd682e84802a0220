/** Rewrites outer joins into forms that leave the join search more freedom. */
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { rejectsNull } from '../algebra/strictness.ts';
import {
  canRepeat,
  freeColumns,
  isLeakproof,
  isVolatile,
  mapInputs,
  operandsOf,
  usesAny,
} from '../algebra/walk.ts';
import { constant } from '../binder/expressions/coerce.ts';
import { conjunctsOf } from './conditions.ts';
import { isNeverNull } from './nullability.ts';
import { isRewriteOn } from './rewrites.ts';
import { passedThrough } from './substitution.ts';
import { mayFailOn } from '../algebra/partial-operations.ts';

/**
 * Stops a join from producing the null-extended rows that the conditions above it reject: a full join becomes a left
 * join, and a left join an inner join. A right join always becomes a left join with swapped sides.
 *
 * After a reduction, the conditions also see rows without a match. If one could fail on such a row, only a plain column
 * test among the `filters` directly above a one-sided join reduces it.
 */
export function reducedJoin(
  join: JoinRel,
  above: readonly Scalar[],
  filters: readonly Scalar[] = [],
): JoinRel {
  const { joinKind, left, right } = join;
  if (joinKind !== 'left' && joinKind !== 'right' && joinKind !== 'full') return join;
  const mayBeNull = (side: Rel): boolean => {
    const ids = outputIds(side);
    const tests = above.some((c) => mayFailOn(c, ids))
      ? filters.filter((c) => joinKind !== 'full' && testsColumn(c, ids))
      : above;
    return !isRewriteOn('reduce outer joins') || !tests.some((c) => rejectsNull(c, ids));
  };
  const keepsLeft = joinKind !== 'right' && mayBeNull(right);
  const keepsRight = joinKind !== 'left' && mayBeNull(left);
  if (keepsLeft && keepsRight) return join;
  const sides = keepsRight || joinKind === 'right' ? { left: right, right: left } : { left, right };
  return { ...join, ...sides, joinKind: keepsLeft || keepsRight ? 'left' : 'inner' };
}

function testsColumn(condition: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  const isColumn = (part: Scalar): boolean =>
    part.kind === 'cast' ? isColumn(part.operand) : part.kind === 'column' && ids.has(part.id);
  const isTest = ['binary', 'in', 'quantified', 'is null'].includes(condition.kind);
  return isTest && operandsOf(condition).some(isColumn);
}

/**
 * Reduces each outer join by all conditions above it, including those that cannot move down to it. For example,
 * `a LEFT JOIN b ON ... JOIN c ON c.id = b.x` needs no outer join.
 */
export function reduceOuterJoins(rel: Rel): Rel {
  return reduced(rel, []);
}

function reduced(rel: Rel, above: readonly Scalar[]): Rel {
  if (rel.kind === 'filter') {
    const conditions = isVolatile(rel.condition) ? [] : [rel.condition, ...above];
    return mapInputs(rel, (input) => reduced(input, conditions));
  }
  if (rel.kind !== 'join') return mapInputs(rel, reduceOuterJoins);
  const join = reducedJoin(rel, above);
  const { joinKind, left, right } = join;
  if (joinKind === 'full') return mapInputs(join, reduceOuterJoins);
  const own = conjunctsOf(join.condition);
  const onLeft = joinKind === 'inner' || joinKind === 'semi' ? [...own, ...above] : above;
  const onRight = joinKind === 'inner' ? onLeft : own;
  return { ...join, left: reduced(left, onLeft), right: reduced(right, onRight) };
}

/** Recognizes a condition such as `b.id IS NULL` above a left join, which holds exactly for the unmatched rows. */
export function selectsUnmatched(test: Scalar, { right, condition }: JoinRel): boolean {
  if (test.kind !== 'is null' || test.negated || test.operand.kind !== 'column') return false;
  const matched: Rel = condition ? { kind: 'filter', input: right, condition } : right;
  return isNeverNull(test.operand, matched) && canRepeat(matched);
}

/** Returns the unmatched rows of a left join, which an anti join finds without reading all matches. */
export function unmatchedRows(join: JoinRel): Rel {
  const nulls = outputColumns(join.right).map((column) => ({
    column,
    expr: constant(column.type, null),
  }));
  const items = [...passedThrough(join.left), ...nulls];
  return { kind: 'project', input: { ...join, joinKind: 'anti' }, items };
}

/**
 * Turns `a LEFT JOIN (b LEFT JOIN c ON q) ON p` into `(a LEFT JOIN b ON p) LEFT JOIN c ON q`, which puts all three in
 * one join graph. That is valid if `p` does not use `c`, and `q` rejects a null-extended `b` without failing.
 */
export function reassociateLeftJoins(given: Rel): Rel {
  const rel = mapInputs(given, reassociateLeftJoins);
  return rel.kind === 'join' && rel.joinKind === 'left' ? leftDeep(rel) : rel;
}

function leftDeep(outer: JoinRel): JoinRel {
  const { right: inner, condition: p } = outer;
  if (inner.kind !== 'join' || inner.joinKind !== 'left') return outer;
  if (!isRewriteOn('reassociate left joins')) return outer;
  const { left: b, right: c, condition: q } = inner;
  if (q === undefined || !isLeakproof(q) || !rejectsNull(q, outputIds(b))) return outer;
  if (p !== undefined && (isVolatile(p) || usesAny(p, outputIds(c)))) return outer;
  if (freeColumns(c).size > 0 || !canRepeat(c)) return outer;
  return { ...inner, left: leftDeep({ ...outer, right: b }) };
}
