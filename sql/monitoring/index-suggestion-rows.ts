/**
 * Builds the rows of `pg_stat_index_suggestions`. Each suggestion is checked against the current catalog, which also
 * supplies its names. It disappears once a suitable index exists, or its table or one of its columns is gone.
 */
import { run } from '../../base/steps.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isPartition } from '../catalog/partitions/inheritance-tree.ts';
import { newestAnywhere } from '../catalog/store/catalog-reads.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { indexDefinition, isSuperseded } from '../catalog/tables/suggested-index.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import { microsOf } from '../exec/session-env.ts';
import type { SessionWith } from '../session/state/session-context.ts';
import { clusterStatements } from './cluster-statements.ts';
import type { Suggestion } from '../activity/statement-entry.ts';
import { queryIdOf } from './statement-stats-rows.ts';
import type { StatsContext } from './cluster-statements.ts';

type Context = StatsContext & SessionWith<'signal' | 'shared.databases'>;
type Tables = (id: number) => Promise<TableDescriptor | undefined>;

/** Returns one row for each statement and index, for the roles for which `isSeen` returns true. */
export async function indexSuggestionRows(
  ctx: Context,
  isSeen: (role: number) => boolean,
): Promise<Iterable<SystemRow>> {
  const tables = tablesOf(ctx);
  const rows: SystemRow[] = [];
  for (const { user, database, id, text, suggestions } of await clusterStatements(
    ctx,
    'with suggestions',
  )) {
    for (const [command, { table, parts }] of await byCommand(
      isSeen(user) ? suggestions : [],
      tables,
    )) {
      const sum = (of: (part: Suggestion) => number): number =>
        parts.reduce((all, part) => all + of(part), 0);
      rows.push({
        userid: user,
        dbid: database,
        queryid: queryIdOf(id),
        query: text,
        relid: table.id,
        schemaname: table.schema,
        relname: table.name,
        command,
        calls: BigInt(sum(({ executions }) => executions)),
        total_time: sum(({ ms }) => ms),
        rows_read: BigInt(sum(({ rowsRead }) => rowsRead)),
        rows_needed: BigInt(sum(({ rowsNeeded }) => rowsNeeded)),
        last_call: microsOf(Math.max(...parts.map(({ lastMs }) => lastMs))),
      });
    }
  }
  return rows;
}

/** Groups the suggestions that still apply by their CREATE INDEX statement. */
async function byCommand(
  suggestions: readonly Suggestion[],
  tables: Tables,
): Promise<ReadonlyMap<string, { readonly table: TableDescriptor; readonly parts: Suggestion[] }>> {
  const groups = new Map<string, { table: TableDescriptor; parts: Suggestion[] }>();
  for (const suggestion of suggestions) {
    const scanned = await tables(suggestion.index.tableId);
    if (scanned === undefined || isSuperseded(scanned, suggestion.index)) continue;
    const definition = indexDefinition(scanned, suggestion.index);
    if (definition === undefined) continue;
    const table = await rootOf(scanned, tables);
    const command = `CREATE INDEX ON ${quoteIdentifier(table.schema)}.${quoteIdentifier(table.name)} ${definition}`;
    groups.set(command, { table, parts: [...(groups.get(command)?.parts ?? []), suggestion] });
  }
  return groups;
}

/** Returns the partitioned table at the top of a partition's tree, or else the table itself. */
async function rootOf(table: TableDescriptor, tables: Tables): Promise<TableDescriptor> {
  const parentId = isPartition(table) ? table.family?.parentIds[0] : undefined;
  const parent = parentId === undefined ? undefined : await tables(parentId);
  return parent === undefined ? table : rootOf(parent, tables);
}

/** Finds tables in any database. Each one that this node has not cached is read once. */
function tablesOf({ shared: { databases, kv }, signal }: Context): Tables {
  const known = new Map<number, TableDescriptor | undefined>();
  return async (id) => {
    if (known.has(id)) return known.get(id);
    const cached = databases.cachedStateWith(id)?.catalogCache.byId(id);
    const found = cached ?? (await run(newestAnywhere(kv, id, signal)))?.descriptor;
    known.set(id, found?.kind === 'table' ? found : undefined);
    return known.get(id);
  };
}
