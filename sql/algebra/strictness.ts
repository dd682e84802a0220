/** Proves that an expression is NULL, or not true, when some of its parts are NULL. The proofs may miss cases. */
import type { ArrayValue } from '../types/datum.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import { operandsOf } from './walk.ts';

type IsNull = (part: Scalar) => boolean;

/** Returns true if the expression is NULL whenever all the parts that `isNull` selects are. */
export function propagatesNull(scalar: Scalar, isNull: IsNull): boolean {
  if (isNull(scalar)) return true;
  const follows = (operand: Scalar): boolean => propagatesNull(operand, isNull);
  switch (scalar.kind) {
    case 'cast':
    case 'collate':
    case 'unary':
    case 'not':
    case 'in':
      return follows(scalar.operand);
    case 'nullif':
      return follows(scalar.left);
    case 'binary':
      return scalar.operator.isStrict && operandsOf(scalar).some(follows);
    case 'chain':
      return (
        scalar.steps.every(({ operator }) => operator.isStrict) && operandsOf(scalar).some(follows)
      );
    case 'call':
      return scalar.fn.isStrict && scalar.args.some(follows);
    case 'and':
    case 'or':
    case 'coalesce':
    case 'greatest':
    case 'least':
      return scalar.operands.every(follows);
    case 'case': {
      const { branches, otherwise } = scalar;
      const isFalse = (when: Scalar): boolean =>
        when.kind === 'is null' && when.negated && follows(when.operand);
      const endsInNull = otherwise.kind === 'constant' && otherwise.value === null;
      return endsInNull && branches.every(({ when }) => isFalse(when));
    }
    default:
      return false;
  }
}

/** Returns true if the expression is NULL whenever all the given columns are. */
export function isStrictIn(scalar: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  return propagatesNull(scalar, (part) => part.kind === 'column' && ids.has(part.id));
}

/** Returns true if the condition cannot be true when all the given columns are NULL. */
export function rejectsNull(condition: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  switch (condition.kind) {
    case 'constant':
      return condition.value !== true;
    case 'and':
      return condition.operands.some((operand) => rejectsNull(operand, ids));
    case 'or':
      return condition.operands.every((operand) => rejectsNull(operand, ids));
    case 'not': {
      const { operand } = condition;
      const isNullTest = operand.kind === 'is null' && !operand.negated;
      return isStrictIn(isNullTest ? operand.operand : operand, ids);
    }
    case 'is null':
      return condition.negated && isStrictIn(condition.operand, ids);
    case 'is boolean':
      return !condition.negated && isStrictIn(condition.operand, ids);
    case 'quantified': {
      // ALL is true over an empty array, whatever the left operand is.
      const { quantifier, operator, left, right } = condition;
      const hasElements =
        right.kind === 'constant' && (right.value as ArrayValue | null)?.elements.length !== 0;
      const needsLeft = (quantifier === 'any' || hasElements) && operator.isStrict;
      return isStrictIn(right, ids) || (needsLeft && isStrictIn(left, ids));
    }
    default:
      return isStrictIn(condition, ids);
  }
}
