/**
 * Moves NOT into comparisons, so that an index can serve `NOT (a < 5)` as `a >= 5`. Every step also keeps the
 * difference between false and NULL.
 */
import type { BinaryScalar, Scalar } from '../algebra/scalar.ts';
import { fallibleColumns } from '../algebra/partial-operations.ts';
import { columnsIn, isLeakproof, isVolatile, mayWait, someScalar } from '../algebra/walk.ts';
import { not } from '../binder/expressions/predicates.ts';
import { negatorOf, resolveBinary } from '../functions/operators/operators.ts';
import { isComparable } from '../types/compare.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import { BOOL, isScalarType } from '../types/sql-type.ts';
import { threshold } from '../../base/thresholds.ts';

/** A larger condition, such as a long NOT IN list of rows, would become too many conjuncts to plan. */
const PARTS_MAX = threshold('negations.PARTS_MAX', 64, 2);

/** Returns the same object if nothing changes. */
export function withoutNegations(condition: Scalar): Scalar {
  switch (condition.kind) {
    case 'and':
    case 'or': {
      const operands = condition.operands.map(withoutNegations);
      return operands.every((each, i) => each === condition.operands[i])
        ? condition
        : { ...condition, operands };
    }
    case 'not':
      return (
        (canRestate(condition.operand) ? negationOf(condition.operand) : undefined) ?? condition
      );
    case 'is distinct': {
      const { left, right, negated } = condition;
      const isNullTest =
        right.kind === 'constant' && right.value === null && isScalarType(left.type);
      return isNullTest
        ? { kind: 'is null', type: BOOL, operand: left, negated: !negated }
        : condition;
    }
    case 'binary':
      return booleanTestOf(condition) ?? condition;
    default:
      return condition;
  }
}

/** The new parts may move apart or become join keys. None may fail for a row that another would have rejected. */
function canRestate(condition: Scalar): boolean {
  let parts = 0;
  if (someScalar(condition, () => ++parts > PARTS_MAX.value)) return false;
  if (isLeakproof(condition)) return true;
  if (isVolatile(condition) || mayWait(condition) || fallibleColumns(condition).size > 0)
    return false;
  // A value such as `$1::int` fails for all rows or for none. A test such as `$1 = ''` may be there to guard it.
  const isGuard = (part: Scalar): boolean =>
    (part.kind === 'and' || part.kind === 'or') &&
    part.operands.some((each) => columnsIn(each).size === 0);
  return !someScalar(condition, isGuard);
}

/** Restates `(a = 1) = true` and `flag <> false`. An index already serves `flag = true`. */
function booleanTestOf({ operator: { symbol }, left, right }: BinaryScalar): Scalar | undefined {
  if (right.kind !== 'constant' || typeof right.value !== 'boolean') return undefined;
  const isTest = symbol === '<>' || (symbol === '=' && left.kind !== 'column');
  if (!isTest || !canRestate(left)) return undefined;
  return withoutNegations(not(left, right.value !== (symbol === '=')));
}

function negationOf(condition: Scalar): Scalar | undefined {
  switch (condition.kind) {
    case 'and':
    case 'or': {
      const operands = condition.operands.map((each) => negationOf(each) ?? not(each));
      return { kind: condition.kind === 'and' ? 'or' : 'and', type: BOOL, operands };
    }
    case 'not':
      return withoutNegations(condition.operand);
    case 'is null':
    case 'is boolean':
    case 'is distinct':
    case 'in':
      return withoutNegations({ ...condition, negated: !condition.negated });
    case 'binary': {
      const { operator } = condition;
      const { leftType, rightType } = operator;
      const symbol = COMPARISONS.has(operator.symbol) ? negatorOf(operator.symbol) : undefined;
      const isTotalOrder =
        operator.impl === operator.builtInImpl && isScalarType(leftType) && isComparable(leftType);
      if (symbol === undefined || !isTotalOrder) return undefined;
      return withoutNegations({
        ...condition,
        operator: resolveBinary(symbol, leftType, rightType),
      });
    }
    default:
      return undefined;
  }
}
