/** Helpers for `collate` nodes. Such a node keeps the value of its operand, and its type says how that compares. */
import { isNondeterministic, orderedType } from '../types/text/collation.ts';
import type { TypeCollation } from '../types/text/collation.ts';
import type { Scalar } from './scalar.ts';
import { someScalar } from './walk.ts';

export function uncollated(scalar: Scalar): Scalar {
  return scalar.kind === 'collate' ? uncollated(scalar.operand) : scalar;
}

/** Makes an expression compare in `collation`. Returns it unchanged if `collation` is undefined. */
export function withCollation(scalar: Scalar, collation: TypeCollation | undefined): Scalar {
  if (collation === undefined) return scalar;
  if (scalar.kind === 'collate' && scalar.type.collation?.oid === collation.oid) return scalar;
  return {
    kind: 'collate',
    type: orderedType(scalar.type, { ...collation, isExplicit: false }),
    operand: scalar,
  };
}

/** Replaces the value of a sort key, and keeps its collation. */
export function withCollationAs(key: Scalar, operand: Scalar): Scalar {
  const isPlain =
    key.kind !== 'collate' && operand.type.collation?.isOrder === key.type.collation?.isOrder;
  return isPlain ? operand : { kind: 'collate', type: key.type, operand };
}

export function mentionsNondeterministic(scalar: Scalar): boolean {
  return someScalar(scalar, ({ type }) => isNondeterministic(type));
}
