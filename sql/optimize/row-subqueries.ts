/**
 * Derives conditions that an index can serve from the comparison of a row with a subquery. For example,
 * `(a, b) < (SELECT x, y ...)` implies `a <= (SELECT x, y ...).x`.
 */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import {
  canRepeat,
  isVolatile,
  mapInputs,
  mayWait,
  someInRel,
  freeColumns,
} from '../algebra/walk.ts';
import { must } from '../../base/assert.ts';
import { fieldAt } from '../binder/expressions/rows.ts';
import { conjunctsOf } from './conditions.ts';
import { filtered } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';

export function splitRowSubqueries(given: Rel): Rel {
  const rel = mapInputs(given, splitRowSubqueries);
  if (rel.kind !== 'filter' || !isRewriteOn('split row subqueries')) return rel;
  const conjuncts = conjunctsOf(rel.condition);
  const split = conjuncts.flatMap(byFields);
  return split.length === conjuncts.length ? rel : filtered(rel.input, split);
}

function byFields(conjunct: Scalar): Scalar[] {
  if (conjunct.kind !== 'binary' || conjunct.fieldOperators === undefined) return [conjunct];
  const { type, left, right, fieldOperators } = conjunct;
  if (left.kind !== 'call' || isVolatile(left) || mayWait(left) || !canCopy(right))
    return [conjunct];
  const implied = fieldOperators.map((operator, i): Scalar => ({
    kind: 'binary',
    type,
    operator,
    left: must(left.args[i]),
    right: fieldAt(right, i),
  }));
  const isEquivalent = conjunct.operator.symbol === 'ROW =';
  return isEquivalent ? implied : [...implied, conjunct];
}

/** Each copy must run only once, and return the same row. Nested subqueries would multiply the copies. */
function canCopy(scalar: Scalar): boolean {
  if (scalar.kind !== 'subquery') return false;
  const { query } = scalar;
  return canRepeat(query) && freeColumns(query).size === 0 && !someInRel(query, mayWait);
}
