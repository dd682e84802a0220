/**
 * Expands a comparison with a short `ARRAY[...]` into one for each element. For example, `u.id = ANY (ARRAY[m.sender,
 * m.recipient])` becomes an OR, which a hash join or the indexes of either table can serve.
 */
import { fallibleColumns } from '../algebra/partial-operations.ts';
import type { QuantifiedScalar, Scalar } from '../algebra/scalar.ts';
import { columnsIn, isVolatile, mayWait } from '../algebra/walk.ts';
import { constant } from '../binder/expressions/coerce.ts';
import { and, or } from '../binder/expressions/predicates.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import type { ArrayValue } from '../types/datum.ts';
import { BOOL, elementOf, isScalarType } from '../types/sql-type.ts';
import { isRewriteOn } from './rewrites.ts';
import { threshold } from '../../base/thresholds.ts';

const ELEMENTS_MAX = threshold('array-comparisons.ELEMENTS_MAX', 8, 1);

/** Also expands the branches of an OR. Returns any other condition unchanged. */
export function expandArrayComparison(condition: Scalar): Scalar {
  if (condition.kind === 'or') {
    const operands = condition.operands.map(expandArrayComparison);
    return operands.every((each, i) => each === condition.operands[i]) ? condition : or(operands);
  }
  if (condition.kind !== 'quantified' || !canExpand(condition)) return condition;
  const { operator, quantifier, left } = condition;
  const parts = elementsOf(condition.right).map((right): Scalar => {
    return { kind: 'binary', type: BOOL, operator, left, right };
  });
  if (parts.length === 0) return condition;
  return quantifier === 'any' ? or(parts) : and(parts);
}

function canExpand(condition: QuantifiedScalar): boolean {
  const { symbol } = condition.operator;
  // An index already serves `= ANY` of fixed values, as one list.
  const isList = (symbol === '=' || symbol === '<>') && columnsIn(condition.right).size === 0;
  if (isList || !COMPARISONS.has(symbol) || !isRewriteOn('expand array comparisons')) return false;
  if (isVolatile(condition) || mayWait(condition)) return false;
  return isPlain(condition.left) && condition.right.type.collation === undefined;
}

/** An operand must not fail for a row, because a hash join computes its keys before it tests other conditions. */
function isPlain(operand: Scalar): boolean {
  const { type } = operand;
  return isScalarType(type) && type.collation === undefined && fallibleColumns(operand).size === 0;
}

/** Returns no elements unless all are known and plain. */
function elementsOf(array: Scalar): readonly Scalar[] {
  if (array.kind === 'constant') {
    const values = (array.value as ArrayValue | null)?.elements ?? [];
    if (values.length > ELEMENTS_MAX.value) return [];
    return values.map((value) => constant(elementOf(array.type), value));
  }
  if (array.kind !== 'call' || array.fn.name !== 'array' || (array.fn.routine ?? array.body))
    return [];
  return array.args.length <= ELEMENTS_MAX.value && array.args.every(isPlain) ? array.args : [];
}
