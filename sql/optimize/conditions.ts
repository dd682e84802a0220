/** Conditions taken apart. */
import type { BinaryScalar, LogicalScalar, Scalar } from '../algebra/scalar.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import { isVolatile, mayWait } from '../algebra/walk.ts';
import { TRUE } from '../binder/coerce.ts';
import { and } from '../binder/predicates.ts';

/** The operands of nested ANDs. */
export function conjunctsOf(condition: Scalar | undefined): readonly Scalar[] {
  if (condition === undefined) return [];
  return condition.kind === 'and' ? condition.operands.flatMap(conjunctsOf) : [condition];
}

/**
 * The same, and what all alternatives of an OR ask for stands beside it: `(a AND b) OR (a AND c)` is `a AND (b OR c)`,
 * and `a` may then find rows by an index, or join them.
 */
export function conditionsOf(condition: Scalar | undefined): readonly Scalar[] {
  return conjunctsOf(condition).flatMap((conjunct) => {
    return conjunct.kind === 'or' ? withShared(conjunct) : [conjunct];
  });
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
  // One that asks for nothing more is as good as all of them.
  if (operands.includes(TRUE)) return shared;
  return [...shared, { ...alternatives, operands }];
}

/** `a = b`, and nothing else. */
export function isEquality(scalar: Scalar): scalar is BinaryScalar {
  return scalar.kind === 'binary' && scalar.operator.symbol === '=';
}

/** An equality that leaves few pairs for conditions that are slow to evaluate. */
export function isHashable(conjunct: Scalar): boolean {
  return isEquality(conjunct) && !mayWait(conjunct);
}
