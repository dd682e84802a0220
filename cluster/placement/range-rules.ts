/** What tables say of their ranges: where they are led, and how many replicas they have. Pure. */
import type { Span } from '../../src/base/span.ts';
import { KEY_MIN, spansOverlap } from '../../src/base/span.ts';
import { tableIdOf, tableSpan } from '../../src/kv/keyspace.ts';
import type { LeaderPreferences } from '../../src/kv/leader-preference.ts';
import type { TableCopies } from '../../src/kv/table-copies.ts';

export interface RangeRules {
  readonly preferences: LeaderPreferences;
  readonly copies: TableCopies;
}

export function preferenceOf({ preferences }: RangeRules, range: Span): readonly string[] {
  return preferences.get(tableWithin(range) ?? 0) ?? [];
}

/** `usual`: of the cluster. No table can be used without the first range, which so has as many as any. */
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

/** The table whose keys the range has, and no others. */
function tableWithin({ start, end }: Span): number | undefined {
  const tableId = tableIdOf(start);
  return tableId !== undefined && end <= tableSpan(tableId).end ? tableId : undefined;
}
