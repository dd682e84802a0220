/** Decides which column type changes need no table rewrite. */
import type { SqlType } from '../../../types/sql-type.ts';
import { numericPrecision, numericScale } from '../../../types/numeric/decimal.ts';
import { sameType, typeOid } from '../../../types/sql-type.ts';

/**
 * Returns true for the type changes that need no table rewrite: to the same type, to a longer or unlimited text type,
 * or to a `numeric` with more precision and the same scale. Widening an integer type does not count.
 */
export function isOnlyWidened(from: SqlType, to: SqlType): boolean {
  if (to.domain !== undefined) return typeOid(from) === typeOid(to);
  if (sameType(from, to)) return true;
  if (isText(from) && isText(to)) {
    return !isLimited(to) || (isLimited(from) && to.modifier >= from.modifier);
  }
  if (from.name !== 'numeric' || to.name !== 'numeric') return false;
  // In an unconstrained `numeric`, trailing fractional zeros are part of the value, but the key encoding drops them.
  if (!isLimited(from) || !isLimited(to)) return false;
  const isSameScale = numericScale(from.modifier) === numericScale(to.modifier);
  return isSameScale && numericPrecision(to.modifier) >= numericPrecision(from.modifier);
}

function isText({ name }: SqlType): boolean {
  return name === 'text' || name === 'varchar';
}

function isLimited({ modifier }: SqlType): boolean {
  return modifier >= 4;
}
