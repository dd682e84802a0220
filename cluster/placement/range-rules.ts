/**
 * Pure lookups of the per-table placement rules that apply to a range: preferred leader locations and replication
 * factor.
 */
import type { Span } from '../../base/span.ts';
import { KEY_MIN, spansOverlap } from '../../base/span.ts';
import { tableIdOf, tableSpan } from '../../base/kv/keyspace.ts';
import type { LeaderPreferences } from '../../base/kv/leader-preference.ts';
import type { TableCopies } from '../../base/kv/table-copies.ts';

export interface RangeRules {
  readonly preferences: LeaderPreferences;
  readonly copies: TableCopies;
}

export function preferenceOf({ preferences }: RangeRules, range: Span): readonly string[] {
  return preferences.get(tableWithin(range) ?? 0) ?? [];
}

/**
 * Returns a range's replication factor. `usual` is the cluster's default. The first range gets the highest factor of
 * any table, because no table can be used without that range.
 */
export function copiesOf({ copies }: RangeRules, usual: number, range: Span): number {
  if (copies.size === 0) return usual;
  const own = copies.get(tableWithin(range) ?? 0);
  if (own !== undefined) return own;
  let most = usual;
  for (const [tableId, count] of copies) {
    const isConcerned = range.start === KEY_MIN || spansOverlap(range, tableSpan(tableId));
    if (isConcerned) most = Math.max(most, count);
  }
  return most;
}

/** Returns the id of the table whose span contains the whole range, or undefined if there is no such table. */
function tableWithin({ start, end }: Span): number | undefined {
  const tableId = tableIdOf(start);
  return tableId !== undefined && end <= tableSpan(tableId).end ? tableId : undefined;
}
