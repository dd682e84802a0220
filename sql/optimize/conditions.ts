/** Helpers that split conditions into conjuncts and classify them. */
import type { BinaryScalar, LogicalScalar, Scalar } from '../algebra/scalar.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import {
  columnsIn,
  hasSubquery,
  isLeakproof,
  isVolatile,
  mayBeObserved,
  mayWait,
} from '../algebra/walk.ts';
import { TRUE } from '../binder/expressions/coerce.ts';
import { and, onlyWhere } from '../binder/expressions/predicates.ts';
import { expandArrayComparison } from './array-comparisons.ts';
import { withoutNegations } from './negations.ts';
import { isRewriteOn } from './rewrites.ts';

/** Flattens nested ANDs into a list of conjuncts. */
export function conjunctsOf(condition: Scalar | undefined): readonly Scalar[] {
  if (condition === undefined) return NO_CONJUNCTS;
  if (condition.kind !== 'and') return [condition];
  const { operands } = condition;
  return operands.some(isConjunction) ? operands.flatMap(conjunctsOf) : operands;
}

const NO_CONJUNCTS: readonly Scalar[] = [];

function isConjunction({ kind }: Scalar): boolean {
  return kind === 'and';
}

/** Returns the conjuncts of `condition`, followed by `others`. */
export function conjunctsWith(
  condition: Scalar | undefined,
  others: readonly Scalar[],
): readonly Scalar[] {
  if (condition === undefined) return others;
  return others.length === 0 ? conjunctsOf(condition) : conjunctsOf(condition).concat(others);
}

/**
 * Splits a condition into conjuncts, and factors out terms common to all branches of an OR. `(a AND b) OR (a AND c)`
 * becomes `a AND (b OR c)`, so that `a` can drive an index scan or a join.
 */
export function conditionsOf(condition: Scalar | undefined): readonly Scalar[] {
  const plain =
    condition && isRewriteOn('push negations') ? withoutNegations(condition) : condition;
  return conjunctsOf(plain)
    .map(expandArrayComparison)
    .flatMap((each) => (each.kind === 'or' ? withShared(each) : conjunctsOf(each)));
}

function withShared(alternatives: LogicalScalar): readonly Scalar[] {
  const [first, ...others] = alternatives.operands;
  let shared = conjunctsOf(first).filter((conjunct) => !isVolatile(conjunct));
  for (const other of others) {
    if (shared.length === 0) return [alternatives];
    const keys = new Set(conjunctsOf(other).map(scalarKey));
    shared = shared.filter((conjunct) => keys.has(scalarKey(conjunct)));
  }
  if (shared.length === 0) return [alternatives];
  const keys = new Set(shared.map(scalarKey));
  const operands = alternatives.operands.map((operand) => {
    const rest = conjunctsOf(operand).filter((conjunct) => !keys.has(scalarKey(conjunct)));
    return rest.length === 0 ? TRUE : and(rest);
  });
  // If one branch consists of only the shared terms, the rest of the OR is always true.
  if (operands.includes(TRUE)) return shared;
  return [...shared, { ...alternatives, operands }];
}

export function isEquality(scalar: Scalar): scalar is BinaryScalar {
  return scalar.kind === 'binary' && scalar.operator.symbol === '=';
}

/** Returns true for an equality that can be a hash join key. Its evaluation must never suspend, as a subquery can. */
export function isHashable(conjunct: Scalar): boolean {
  return isEquality(conjunct) && !mayWait(conjunct);
}

/** Recognizes an expression that passes columns to a user's function, and that the planner may evaluate for any row. */
export function isRowCall(scalar: Scalar): boolean {
  return (
    mayWait(scalar) &&
    mayBeObserved(scalar) &&
    !hasSubquery(scalar) &&
    !isVolatile(scalar) &&
    columnsIn(scalar).size > 0
  );
}

/**
 * Returns a hash key that is NULL unless the guards hold. A key is computed before other conditions are tested, so it
 * could otherwise fail for a row that a guard rejects.
 */
export function guardedKey(key: Scalar, guards: readonly Scalar[]): Scalar {
  return guards.length === 0 || isLeakproof(key) ? key : onlyWhere(and(guards), key);
}
