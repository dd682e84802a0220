/** Compiles the row filters of publications. They call only immutable built-in functions, so they need no session. */
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Row } from '../types/datum.ts';
import { conditionOfRow } from './row-expressions.ts';

/**
 * Returns a predicate that is true if any filter is, or if there are none. A row has one value for each of
 * `table.columns`. The predicate throws a `SqlError` if a filter fails, for example by dividing by zero.
 */
export function compileRowFilters(
  table: TableDescriptor,
  filters: readonly string[],
): (row: Row) => boolean {
  const alone = { ...table, family: undefined };
  const conditions = filters.map((sql) => conditionOfRow(alone, sql));
  return (row) => conditions.length === 0 || conditions.some((condition) => condition(row));
}
