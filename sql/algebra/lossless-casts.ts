/**
 * The one place where the planner looks through casts. A cast is lossless if any two values compare after it as they
 * did before it, such as `varchar` to `text`, or `integer` to `bigint`. The indexes, order, uniqueness and statistics
 * of its operand then apply to its result. A domain needs no cast, because its values already have the base type.
 */
import type { Cast } from '../types/casts/casts.ts';
import type { SqlType, TypeName } from '../types/sql-type.ts';
import { equalityName, ownCollation } from '../types/text/collation.ts';
import type { ColumnScalar, Scalar } from './scalar.ts';

/** For each type, the other types that can represent all its values. */
const WIDER: Readonly<Partial<Record<TypeName, readonly TypeName[]>>> = {
  int2: ['int4', 'int8', 'numeric', 'float4', 'float8'],
  int4: ['int8', 'numeric', 'float8'],
  int8: ['numeric'],
  float4: ['float8'],
};

/** Types whose datums are those of another type, in the same order. */
const ALIASES: Readonly<Partial<Record<TypeName, TypeName>>> = {
  varchar: 'text',
  name: 'text',
  reg: 'oid',
};

/** For two types that can be compared, returns true if they have the same datums in the same order. */
export function hasSameDatums(a: SqlType, b: SqlType): boolean {
  if ((ALIASES[a.name] ?? a.name) !== (ALIASES[b.name] ?? b.name)) return false;
  return a.element === undefined || b.element === undefined || hasSameDatums(a.element, b.element);
}

/** A lossless cast never fails, and does not depend on the session. */
export function isLosslessCast({ from, to, isRelabel, context }: Cast): boolean {
  if (isRelabel) return hasSameDatums(from, to);
  const isBuiltIn = context !== undefined;
  return isBuiltIn && to.modifier < 0 && WIDER[from.name]?.includes(to.name) === true;
}

/**
 * Removes the lossless casts and the collations around an expression. A caller that depends on the order or equality of
 * strings must take the collation from the original expression.
 */
export function withoutLosslessCasts(scalar: Scalar): Scalar {
  const isWrapper =
    scalar.kind === 'collate' || (scalar.kind === 'cast' && isLosslessCast(scalar.cast));
  return isWrapper ? withoutLosslessCasts(scalar.operand) : scalar;
}

/** Returns the column under an expression, if two rows agree in the expression exactly when they agree in the column. */
export function columnUnder(scalar: Scalar): ColumnScalar | undefined {
  const column = withoutLosslessCasts(scalar);
  if (column.kind !== 'column') return undefined;
  const own = ownCollation(column.type);
  const outer = ownCollation(scalar.type);
  return equalityName(own) === equalityName(outer) ? column : undefined;
}

const TIME_TYPES: readonly TypeName[] = ['date', 'timestamp', 'timestamptz'];

/** Returns true if both are date or timestamp types, and a comparison between them converts `from` to `to`. */
export function isWiderTime(from: SqlType, to: SqlType): boolean {
  const rank = TIME_TYPES.indexOf(from.name);
  return rank >= 0 && rank < TIME_TYPES.indexOf(to.name);
}

/**
 * Removes the casts that do not affect a comparison with a value of type `other`. Besides the lossless ones, that is a
 * conversion that the operator would also make, as in `day::timestamptz < now()`.
 */
export function comparedOperand(scalar: Scalar, other: SqlType): Scalar {
  const bare = withoutLosslessCasts(scalar);
  if (bare.kind !== 'cast' || bare.type.name !== other.name || bare.type.modifier >= 0) return bare;
  return isWiderTime(bare.operand.type, bare.type) ? withoutLosslessCasts(bare.operand) : bare;
}
