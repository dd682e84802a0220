/** Finds the equi-join keys in join conditions, and compiles their hash keys. */
import { must } from '../../../base/assert.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { mayWait, usesAny } from '../../algebra/walk.ts';
import type { JoinKeyOf } from '../../exec/operators/join-operators.ts';
import { type RowKey, rowKeyFor, valueKeyFor } from '../../exec/row-keys.ts';
import { isEquality } from '../../optimize/conditions.ts';
import type { Datum } from '../../types/datum.ts';
import { FLOAT8, INT8, TEXT, isIntegerType, type SqlType } from '../../types/sql-type.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { isSameShape } from '../../types/records/mixed-records.ts';
import { isFloat } from '../../algebra/implication.ts';
import { hasSameDatums, isWiderTime } from '../../algebra/lossless-casts.ts';
import { sessionCall } from '../../algebra/session-call.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { placerFor } from '../../types/casts/key-placement.ts';
import { isNondeterministic } from '../../types/text/collation.ts';

/**
 * An equality `left = right` in which each operand uses only its own side. The operands are compared as values of
 * `type`.
 */
export interface EquiKey {
  readonly left: Scalar;
  readonly right: Scalar;
  readonly type: SqlType;
}

export function equiKey(
  conjunct: Scalar,
  ids: { readonly left: ReadonlySet<ColumnId>; readonly right: ReadonlySet<ColumnId> },
): EquiKey | undefined {
  if (!isEquality(conjunct) || mayWait(conjunct)) return undefined;
  const left = convertedFor(conjunct.left, conjunct.right.type);
  const right = convertedFor(conjunct.right, conjunct.left.type);
  const type = keyType(left.type, right.type);
  if (type === undefined) return undefined;
  const uses = (scalar: Scalar, side: ReadonlySet<ColumnId>): boolean => usesAny(scalar, side);
  if (uses(left, ids.left) && !uses(left, ids.right) && uses(right, ids.right)) {
    if (!uses(right, ids.left)) return { left, right, type };
  }
  if (uses(left, ids.right) && !uses(left, ids.left) && uses(right, ids.left)) {
    if (!uses(right, ids.right)) return { left: right, right: left, type };
  }
  return undefined;
}

/** Converts a date or timestamp as its comparison with `other` does. Unlike a cast, that never fails. */
function convertedFor(operand: Scalar, other: SqlType): Scalar {
  if (!isWiderTime(operand.type, other) || !isRewriteOn('keys of other types')) return operand;
  const place = must(placerFor(other, operand.type));
  return sessionCall(
    `as ${other.name}`,
    other,
    operand,
    ([value = null], ctx) => place(value, ctx) as Datum,
  );
}

/** Returns a type whose hash keys decide equality between values of the two types, or undefined if there is none. */
export function keyType(left: SqlType, right: SqlType): SqlType | undefined {
  if (isSameShape(left, right)) return left;
  if (isIntegerType(left) && isIntegerType(right)) return INT8;
  if ([left, right].every((type) => hasSameDatums(type, TEXT) && !isNondeterministic(type)))
    return TEXT;
  return isFloat(left) && isFloat(right) ? FLOAT8 : undefined;
}

/**
 * Returns a function that computes the hash key of a list of values. The key is undefined if any value is NULL, because
 * NULL matches nothing.
 */
export function matchKeyFor(
  types: readonly SqlType[],
): (values: readonly Datum[]) => RowKey | undefined {
  const keyOf = rowKeyFor(types);
  return (values) => (values.includes(null) ? undefined : (keyOf(values) ?? undefined));
}

/**
 * Compiles a hash key. The result gives the key function for one execution. The key is undefined if any value is NULL.
 * The types are resolved here, because a join in a subquery or routine may be opened once for each outer row.
 */
export function compileKey(
  compiled: readonly Compiled[],
  types: readonly SqlType[],
): (frame: Frame) => JoinKeyOf {
  const [only] = compiled;
  if (only !== undefined && compiled.length === 1) {
    const keyOfValue = valueKeyFor(must(types[0]));
    return (frame) => (row) => {
      const value = only(row, frame);
      return value === null ? undefined : keyOfValue(value);
    };
  }
  const keyOf = matchKeyFor(types);
  return (frame) => {
    const values = new Array<Datum>(compiled.length).fill(null);
    return (row) => {
      for (let i = 0; i < values.length; i++) values[i] = must(compiled[i])(row, frame);
      return keyOf(values);
    };
  };
}
