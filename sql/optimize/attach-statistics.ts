/** Attaches the inputs of the estimator to the leaves of a query: statistics to scans, and sources to reads of CTEs. */
import type { EstimateSource, Rel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import { freeColumns, mapInputs, mapScalars, relsIn, rewriteScalar } from '../algebra/walk.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import type { TableStatistics } from '../catalog/tables/statistics.ts';
import { treeStatistics } from './tree-statistics.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';

export type StatisticsOf = (table: TableDescriptor) => TableStatistics | undefined;

/** The arrays in system catalogs, such as the columns of a key, are short. */
const CATALOG_ARRAY_ROWS = 2;

export function withStatistics(rel: Rel, statisticsOf: StatisticsOf): Rel {
  const parts = relsIn(rel);
  const isOfChange = parts.some(({ kind }) => kind === 'change');
  const scans = parts.filter((part) => part.kind === 'scan');
  const isOfCatalog = scans.length > 0 && scans.every(({ table }) => isSystemRelation(table));
  const change = (each: Rel): Rel => {
    if (isOfCatalog && each.kind === 'function' && freeColumns(each).size > 0)
      return mapParts({ ...each, rows: CATALOG_ARRAY_ROWS }, change);
    if (each.kind !== 'scan') return mapParts(each, change);
    if (each.tree === undefined)
      return mapParts({ ...each, isOfChange, statistics: statisticsOf(each.table) }, change);
    const statistics = treeStatistics(each.table, tablesOf(each), statisticsOf);
    return mapParts({ ...each, isOfChange, statistics, statisticsBelow: statisticsOf }, change);
  };
  return withCteSources(change(rel));
}

/** Links each read of a CTE to the present form of its query. Rewrites improve that form, so this runs more than once. */
export function withCteSources(rel: Rel): Rel {
  if (!relsIn(rel).some(({ kind }) => kind === 'with' || kind === 'recursion')) return rel;
  const sources = {
    shared: new Map<number, EstimateSource>(),
    working: new Map<number, EstimateSource>(),
  };
  const change = (each: Rel): Rel => {
    switch (each.kind) {
      case 'shared':
      case 'working':
        return { ...each, source: sources[each.kind].get(each.id) ?? each.source };
      case 'with': {
        const queries = each.queries.map((query) => {
          const linked = { ...query, rel: change(query.rel) };
          sources.shared.set(query.id, linked);
          return linked;
        });
        return { ...each, queries, input: change(each.input) };
      }
      case 'recursion': {
        const start = change(each.start);
        sources.working.set(each.id, { rel: start, columns: outputColumns(start) });
        return { ...each, start, step: change(each.step) };
      }
      default:
        return mapParts(each, change);
    }
  };
  return change(rel);
}

/** Rewrites the inputs and the subqueries of a relation. */
function mapParts(rel: Rel, change: (part: Rel) => Rel): Rel {
  return mapScalars(mapInputs(rel, change), (scalar) =>
    rewriteScalar(scalar, () => undefined, change),
  );
}
