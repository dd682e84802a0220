/** Which changes of a column's type leave what is stored as it is. */
import type { SqlType } from '../types/sql-type.ts';
import { numericPrecision, numericScale } from '../types/decimal.ts';
import { sameType, typeOid } from '../types/sql-type.ts';

/** Every value of a column is one of the other type as well, and has the same form in rows and keys. */
export function isOnlyWidened(from: SqlType, to: SqlType): boolean {
  if (to.domain !== undefined) return typeOid(from) === typeOid(to);
  if (sameType(from, to)) return true;
  if (isText(from) && isText(to)) {
    return !isLimited(to) || (isLimited(from) && to.modifier >= from.modifier);
  }
  if (from.name !== 'numeric' || to.name !== 'numeric') return false;
  // NB: without limits the zeros behind the point belong to a value, and keys do not have them.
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
