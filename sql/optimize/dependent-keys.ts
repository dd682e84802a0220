/** Finds the keys of a GROUP BY or DISTINCT that are functionally dependent on other keys. */
import type { Rel } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { relsIn } from '../algebra/walk.ts';
import { isNondeterministic } from '../types/text/collation.ts';
import { isRewriteOn } from './rewrites.ts';

/**
 * Returns the keys that are further columns of a table whose whole primary key is among the keys. They cannot split a
 * group, so the hash key omits them.
 */
export function dependentKeys(input: Rel, keys: readonly Scalar[]): ReadonlySet<Scalar> {
  if (keys.length < 2 || !isRewriteOn('drop dependent keys')) return new Set();
  const below = relsIn(input);
  // Grouping sets in the input break the dependency. They keep the column ids, but return one key with different values
  // in the other columns.
  if (below.some((rel) => rel.kind === 'aggregate' && rel.sets !== undefined)) return new Set();
  const sources = keys.map((key) => sourceOf(key, input));
  const given = new Set(sources);
  const dependent = new Set<ColumnId | undefined>();
  for (const scan of below) {
    if (scan.kind !== 'scan' || !scan.table.hasPrimaryKey || scan.tree !== undefined) continue;
    const primary = new Set(scan.table.primary.columns.map((column) => column.columnId));
    const [ofKey, others]: [ColumnId[], ColumnId[]] = [[], []];
    scan.columns.forEach(({ id }, ordinal) => {
      const column = scan.table.columns[ordinal];
      (column !== undefined && primary.has(column.id) ? ofKey : others).push(id);
    });
    if (ofKey.every((id) => given.has(id))) for (const id of others) dependent.add(id);
  }
  return new Set(keys.filter((_, i) => dependent.has(sources[i])));
}

/** Follows a column through the projections that only rename it. */
function sourceOf(expr: Scalar | undefined, rel: Rel): ColumnId | undefined {
  if (expr?.kind !== 'column' || isNondeterministic(expr.type)) return undefined;
  if (rel.kind !== 'project') return expr.id;
  return sourceOf(rel.items.find(({ column }) => column.id === expr.id)?.expr, rel.input);
}
