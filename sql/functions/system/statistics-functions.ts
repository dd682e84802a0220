/**
 * The `pg_stat_get_*` functions that return one statistic of a table, index or database. Each returns the value of the
 * matching column in a `pg_stat_*` view (catalog-queries.ts). As in PostgreSQL, an unknown OID gives 0 or NULL.
 */
import type { ArrayValue, Datum, Value } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { FLOAT8, INT4, INT8, OID, TIMESTAMPTZ } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { serverSetColumns } from './server-sets.ts';
import { columnOfText } from '../../types/column-text.ts';

const STABLE = { volatility: 'stable' } as const;
/** The set-returning functions behind the views. Their first column is the OID of a table, index or database. */
const TABLE_SET = 'pg_stat_get_table_upkeep';
const ROW_SET = 'pg_stat_get_table_counts';
const DATABASE_SET = 'pg_stat_get_database_counts';
const SCAN_SET = 'pg_stat_get_scans';

/** Indexes a statement's rows of such a set, because a schema browser calls a function once for every table. */
const indexes = new WeakMap<readonly ArrayValue[], ReadonlyMap<Datum | undefined, ArrayValue>>();

function rowOf(rows: readonly ArrayValue[], table: number): ArrayValue | undefined {
  const index = indexes.getOrInsertComputed(
    rows,
    () => new Map(rows.map((row) => [row.elements[0], row])),
  );
  return index.get(table);
}

function tracked(name: string, column: string, type: SqlType, set = TABLE_SET): FunctionEntry {
  const at = serverSetColumns(set).findIndex((each) => each.startsWith(`${column}:`));
  const missing = type === INT8 ? 0n : type === INT4 ? 0 : null;
  return entry(
    `pg_stat_get_${name}`,
    [OID],
    type,
    (table, ctx) => rowOf(ctx.serverRows(set), table)?.elements[at] ?? missing,
    STABLE,
  );
}

/** Declares functions for statistics that Quorate does not track. They always return `value`. */
function untracked<T extends Value>(
  names: string,
  type: SqlType<T>,
  value: NoInfer<T> | null,
): FunctionEntry[] {
  return names
    .split(/\s+/)
    .map((name) => entry(`pg_stat_get_${name}`, [OID], type, () => value, STABLE));
}

/** The functions that read the session's rows, and may therefore wait. */
export const TRACKED_STATISTICS_FUNCTIONS: readonly FunctionEntry[] = [
  tracked('numscans', 'scans', INT8, SCAN_SET),
  tracked('tuples_returned', 'seq_tup_read', INT8, ROW_SET),
  tracked('tuples_fetched', 'idx_tup_fetch', INT8, ROW_SET),
  tracked('tuples_inserted', 'n_tup_ins', INT8, ROW_SET),
  tracked('tuples_updated', 'n_tup_upd', INT8, ROW_SET),
  tracked('tuples_deleted', 'n_tup_del', INT8, ROW_SET),
  ...serverSetColumns(DATABASE_SET)
    .slice(1)
    .map(columnOfText)
    .map(({ name, type }) =>
      tracked(`db_${name.replace('tup_', 'tuples_')}`, name, type, DATABASE_SET),
    ),
  tracked('live_tuples', 'n_live_tup', INT8),
  tracked('mod_since_analyze', 'n_mod_since_analyze', INT8),
  tracked('analyze_count', 'analyze_count', INT8),
  tracked('autoanalyze_count', 'autoanalyze_count', INT8),
  tracked('last_analyze_time', 'last_analyze', TIMESTAMPTZ),
  tracked('last_autoanalyze_time', 'last_autoanalyze', TIMESTAMPTZ),
];

export const STATISTICS_FUNCTIONS: readonly FunctionEntry[] = [
  ...TRACKED_STATISTICS_FUNCTIONS,
  ...untracked(
    `tuples_hot_updated blocks_fetched blocks_hit dead_tuples ins_since_vacuum vacuum_count autovacuum_count
    xact_numscans xact_tuples_returned xact_tuples_fetched xact_tuples_inserted xact_tuples_updated
    xact_tuples_deleted xact_tuples_hot_updated xact_blocks_fetched xact_blocks_hit
    db_blocks_fetched db_blocks_hit db_conflict_all db_temp_files db_temp_bytes`,
    INT8,
    0n,
  ),
  ...untracked('last_vacuum_time last_autovacuum_time db_stat_reset_time', TIMESTAMPTZ, null),
  // PostgreSQL also returns NULL for these unless `track_functions` is on.
  ...untracked('function_calls xact_function_calls', INT8, null),
  ...untracked(
    'function_total_time function_self_time xact_function_total_time xact_function_self_time',
    FLOAT8,
    null,
  ),
];
