/**
 * Decides which conditions may enter a security barrier. Besides the leakproof ones, these are comparisons with a value
 * that is the same for all rows and cannot fail, as in `id = (SELECT max(id) FROM t)`.
 *
 * Such a value could still exceed a resource limit. If it were computed for the first row that needs it, that error
 * would reveal a hidden row. It is therefore also tested above the barrier, before any row is read.
 */
import { mayFail } from '../algebra/partial-operations.ts';
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { columnsIn, isLeakproof, mayBeObserved, relsIn, scalarsOf } from '../algebra/walk.ts';
import { withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import { constant } from '../binder/expressions/coerce.ts';
import { BOOL } from '../types/sql-type.ts';
import { isRewriteOn } from './rewrites.ts';
import { matchesAtMostOne } from './unique-keys.ts';

/** Returns the one-time conditions that must precede the barrier, or undefined if the condition may not enter it. */
export function checksBeforeBarrier(condition: Scalar): readonly Scalar[] | undefined {
  if (isLeakproof(condition)) return [];
  if (condition.kind !== 'binary' || !isRewriteOn('push values into barriers')) return undefined;
  const side = columnsIn(condition.left).size === 0 ? 'left' : 'right';
  const value = condition[side];
  if (columnsIn(value).size > 0 || mayBeObserved(value) || !isTotal(value)) return undefined;
  if (!isLeakproof({ ...condition, [side]: constant(value.type, null) })) return undefined;
  return [{ kind: 'is null', type: BOOL, operand: value, negated: true }];
}

function isTotal(scalar: Scalar): boolean {
  const value = withoutLosslessCasts(scalar);
  if (value.kind !== 'subquery' || value.mode !== 'scalar') return !mayFail(value);
  return (
    matchesAtMostOne(value.query, []) &&
    relsIn(value.query).every((rel) => isTotalOperator(rel) && !scalarsOf(rel).some(mayFail))
  );
}

function isTotalOperator(rel: Rel): boolean {
  if (rel.kind === 'aggregate')
    return rel.calls.every(({ aggregate }) => ['min', 'max', 'count'].includes(aggregate.name));
  if (rel.kind === 'limit')
    return scalarsOf(rel).every((each) => each.kind === 'constant' && Number(each.value) >= 0);
  return ['scan', 'values', 'filter', 'project', 'join', 'sort'].includes(rel.kind);
}
