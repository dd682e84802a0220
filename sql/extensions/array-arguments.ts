/** Checks the arrays that the functions of extensions receive. */
import { SqlError } from '../errors/sql-error.ts';
import type { ArrayValue, Value } from '../types/datum.ts';

export function withoutNulls<T extends Value>({ elements }: ArrayValue<T | null>): readonly T[] {
  if (elements.includes(null)) throw new SqlError('22004', 'array must not contain nulls');
  return elements as readonly T[];
}
