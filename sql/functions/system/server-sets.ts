/**
 * Set-returning functions that report on the server and its sessions. The calling session supplies their rows (see
 * live-rows.ts in sql/monitoring). Most of them back a view in `pg_catalog`.
 */
import { columnOfText } from '../../types/column-text.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, INT4, INT8, OID, REGCLASS, TEXT, UUID, recordOf } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { optional, variadic } from '../signature.ts';
import type { SetEntry } from '../function-entry.ts';
import { setEntry } from '../function-entry.ts';

/** Returns the column definitions `param1` to `param20` of `pg_stat_get_progress_info`. */
function progressColumns(): string {
  return Array.from({ length: 20 }, (_, i) => `param${i + 1}:int8`).join(' ');
}

const PLANNING_COLUMNS = `plans:int8 total_plan_time:float8 min_plan_time:float8 max_plan_time:float8
  mean_plan_time:float8 stddev_plan_time:float8`;
const IO_AND_JIT_COLUMNS = `shared_blks_hit:int8 shared_blks_read:int8 shared_blks_dirtied:int8 shared_blks_written:int8
  local_blks_hit:int8 local_blks_read:int8 local_blks_dirtied:int8 local_blks_written:int8 temp_blks_read:int8
  temp_blks_written:int8 blk_read_time:float8 blk_write_time:float8 temp_blk_read_time:float8
  temp_blk_write_time:float8 wal_records:int8 wal_fpi:int8 wal_bytes:numeric jit_functions:int8
  jit_generation_time:float8 jit_inlining_count:int8 jit_inlining_time:float8 jit_optimization_count:int8
  jit_optimization_time:float8 jit_emission_count:int8 jit_emission_time:float8`;
/** Columns that pg_stat_queries has both in total and for the recent window. */
const RUN_COLUMNS =
  `calls:int8 failures:int8 total_time:float8 p50_time:float8 p95_time:float8 p99_time:float8
  max_time:float8 rows:int8 rows_read:int8`.split(/\s+/);
/** The columns of the view `quorate_subscriptions`. */
export const SUBSCRIPTION_COLUMNS: readonly string[] =
  `name:name state:text node:int4 applied_lsn:pg_lsn lag:interval tables:int4 tables_copied:int4 rows_copied:int8
  error:text error_hint:text error_lsn:pg_lsn deletes_missing:int8`.split(/\s+/);

/** Columns of pg_stat_statements that are always 0. */
export const UNTRACKED_COLUMNS: readonly string[] =
  `${PLANNING_COLUMNS} ${IO_AND_JIT_COLUMNS}`.split(/\s+/);

/**
 * Each function's name followed by its result columns, as in PostgreSQL 15. Quorate adds the column `usename` and the
 * functions `pg_stat_get_conflicts`, `pg_stat_get_table_upkeep`, `pg_stat_get_database_sizes`,
 * `pg_stat_get_replication_slots`, `pg_stat_get_scans`, `pg_stat_get_*_counts` and those that begin with `quorate_`.
 */
const SETS = `
pg_available_extension_versions
  name:name version:text superuser:bool trusted:bool relocatable:bool schema:name requires:name[] comment:text
pg_available_extensions
  name:name default_version:text comment:text
pg_control_checkpoint
  checkpoint_lsn:pg_lsn redo_lsn:pg_lsn redo_wal_file:text timeline_id:int4 prev_timeline_id:int4
  full_page_writes:bool next_xid:text next_oid:oid next_multixact_id:xid next_multi_offset:xid oldest_xid:xid
  oldest_xid_dbid:oid oldest_active_xid:xid oldest_multi_xid:xid oldest_multi_dbid:oid oldest_commit_ts_xid:xid
  newest_commit_ts_xid:xid checkpoint_time:timestamptz
pg_control_system
  pg_control_version:int4 catalog_version_no:int4 system_identifier:int8 pg_control_last_modified:timestamptz
pg_cursor
  name:text statement:text is_holdable:bool is_binary:bool is_scrollable:bool creation_time:timestamptz
pg_get_replication_slots
  slot_name:name plugin:name slot_type:text datoid:oid temporary:bool active:bool active_pid:int4 xmin:xid
  catalog_xmin:xid restart_lsn:pg_lsn confirmed_flush_lsn:pg_lsn wal_status:text safe_wal_size:int8 two_phase:bool
pg_hba_file_rules
  line_number:int4 type:text database:text[] user_name:text[] address:text netmask:text auth_method:text
  options:text[] error:text
pg_lock_status
  locktype:text database:oid relation:oid page:int4 tuple:int2 virtualxid:text transactionid:xid
  classid:oid objid:oid objsubid:int2 virtualtransaction:text pid:int4 mode:text granted:bool
  fastpath:bool waitstart:timestamptz
pg_ls_tmpdir
  name:text size:int8 modification:timestamptz
pg_ls_waldir
  name:text size:int8 modification:timestamptz
pg_prepared_statement
  name:text statement:text prepare_time:timestamptz parameter_types:regtype[] from_sql:bool
  generic_plans:int8 custom_plans:int8
pg_show_all_settings
  name:text setting:text unit:text category:text short_desc:text extra_desc:text context:text vartype:text
  source:text min_val:text max_val:text enumvals:text[] boot_val:text reset_val:text sourcefile:text
  sourceline:int4 pending_restart:bool
pg_stat_get_activity
  datid:oid pid:int4 usesysid:oid application_name:text state:text query:text wait_event_type:text
  wait_event:text xact_start:timestamptz query_start:timestamptz backend_start:timestamptz
  state_change:timestamptz client_addr:inet client_hostname:text client_port:int4 backend_xid:xid
  backend_xmin:xid backend_type:text ssl:bool sslversion:text sslcipher:text sslbits:int4
  ssl_client_dn:text ssl_client_serial:numeric ssl_issuer_dn:text gss_auth:bool gss_princ:text
  gss_enc:bool leader_pid:int4 query_id:int8 usename:name reservation_reason:text
pg_stat_get_conflicts
  userid:oid dbid:oid queryid:int8 query:text relid:oid schemaname:name relname:name failures:int8 retries:int8
  replays:int8 reservation_waits:int8 last_event:timestamptz cause:text
pg_stat_get_database_counts
  datid:oid numbackends:int4 xact_commit:int8 xact_rollback:int8 tup_returned:int8 tup_fetched:int8 tup_inserted:int8
  tup_updated:int8 tup_deleted:int8 deadlocks:int8 sessions:int8
pg_stat_get_database_sizes
  datid:oid datname:name bytes:int8
pg_stat_get_index_suggestions
  userid:oid dbid:oid queryid:int8 query:text relid:oid schemaname:name relname:name command:text calls:int8
  total_time:float8 rows_read:int8 rows_needed:int8 last_call:timestamptz
pg_stat_get_progress_info
  pid:int4 datid:oid relid:oid ${progressColumns()}
pg_stat_get_queries
  userid:oid dbid:oid toplevel:bool queryid:int8 query:text ${RUN_COLUMNS.join(' ')}
  ${RUN_COLUMNS.map((column) => `recent_${column}`).join(' ')}
  last_call:timestamptz last_failure:timestamptz last_sqlstate:text plan:text plan_changed:timestamptz
  wait_time:float8 recent_wait_time:float8
pg_stat_get_query_nodes
  node_id:int4 state:text evictions:int8 stats_reset:timestamptz
pg_stat_get_replication_slots
  slot_name:text total_txns:int8 total_bytes:int8
pg_stat_get_scans
  relid:oid scans:int8 index_scans:int8 last_scan:timestamptz counted_since:timestamptz
pg_stat_get_subscriptions
  subid:oid subdbid:oid is_in_current_database:bool ${SUBSCRIPTION_COLUMNS.join(' ')} is_connected:bool received_lsn:pg_lsn
  last_msg_send_time:timestamptz last_msg_receipt_time:timestamptz latest_end_lsn:pg_lsn
  latest_end_time:timestamptz apply_error_count:int8 sync_error_count:int8
pg_stat_get_table_counts
  relid:oid seq_tup_read:int8 idx_tup_fetch:int8 n_tup_ins:int8 n_tup_upd:int8 n_tup_del:int8
pg_stat_get_table_upkeep
  relid:oid n_live_tup:int8 n_mod_since_analyze:int8 last_analyze:timestamptz last_autoanalyze:timestamptz
  analyze_count:int8 autoanalyze_count:int8
pg_stat_get_wal_senders
  pid:int4 state:text sent_lsn:pg_lsn write_lsn:pg_lsn flush_lsn:pg_lsn replay_lsn:pg_lsn write_lag:interval
  flush_lag:interval replay_lag:interval sync_priority:int4 sync_state:text reply_time:timestamptz
pg_stat_statements
  userid:oid dbid:oid toplevel:bool queryid:int8 query:text ${PLANNING_COLUMNS} calls:int8
  total_exec_time:float8 min_exec_time:float8 max_exec_time:float8 mean_exec_time:float8
  stddev_exec_time:float8 rows:int8 ${IO_AND_JIT_COLUMNS}
pg_stat_statements_info
  dealloc:int8 stats_reset:timestamptz
pg_timezone_abbrevs
  abbrev:text utc_offset:interval is_dst:bool
pg_timezone_names
  name:text abbrev:text utc_offset:interval is_dst:bool
quorate_check_catalog
  datname:name problem:text
quorate_check_large_values
  node_id:int4 range_id:int8 storage_id:int8 key:text problem:text
quorate_get_table_modes
  relid:oid schemaname:name relname:name mode:text reason:text defers_updates:bool
quorate_get_trace
  step:int4 start_ms:float8 duration_ms:float8 event:text sent_by:int4 node_id:int4 range_id:int8 detail:text
quorate_leader
  node_id:int4 host:text port:int4 range_id:int8
`;

const COLUMNS: ReadonlyMap<string, readonly string[]> = new Map(
  SETS.trim()
    .split(/\n(?=\S)/)
    .map((text) => text.split(/\s+/))
    .map(([name = '', ...columns]) => [name, columns]),
);

/**
 * Returns a function's result columns as `name:type` strings for `columnOfText`. The list is empty for a function that
 * is called only for its side effect.
 */
export function serverSetColumns(name: string): readonly string[] {
  return COLUMNS.get(name) ?? [];
}

/** The parameter of each function that has one. */
const PARAMETERS = new Map<string, SqlType | ReturnType<typeof optional>>([
  ['pg_ls_tmpdir', optional(OID)],
  ['pg_stat_get_activity', INT4],
  ['pg_stat_get_progress_info', TEXT],
  ['pg_stat_statements', BOOL],
]);

export const SERVER_SETS: readonly SetEntry[] = [...COLUMNS].flatMap(([name, columns]) =>
  name === 'quorate_leader' ? leaderSets(name, columns) : serverSet(name, columns),
);

/** Key values of any type can be passed as text. The overloads spare the usual types of tenant ids a cast. */
function leaderSets(name: string, columns: readonly string[]): SetEntry[] {
  const types: readonly SqlType[] = [TEXT, INT8, UUID];
  return types.map((type) =>
    setEntry(
      name,
      [REGCLASS, variadic(type)],
      recordOf(columns.map(columnOfText)),
      (table, values, ctx) =>
        // The check for NULL arguments does not look into a VARIADIC array.
        (values as readonly Datum[]).includes(null)
          ? []
          : ctx.serverRows(name, [table, ...values.map((value) => encodeText(type, value, ctx))]),
      { volatility: 'stable' },
    ),
  );
}

function serverSet(name: string, columns: readonly string[]): SetEntry {
  const resultType = recordOf(columns.map(columnOfText));
  const options = { volatility: 'stable', isStrict: false } as const;
  const parameter = PARAMETERS.get(name);
  if (parameter === undefined)
    return setEntry(name, [], resultType, (ctx) => ctx.serverRows(name, []), options);
  return setEntry(
    name,
    [parameter],
    resultType,
    (given, ctx) => {
      const argument = given ?? null;
      const isPassed = name === 'pg_stat_statements' || name === 'pg_stat_get_progress_info';
      const rows = ctx.serverRows(name, isPassed ? [argument] : []);
      // The argument selects one process id. NULL or -1 selects all.
      const isOfOne = name === 'pg_stat_get_activity' && argument !== null && argument !== -1;
      return isOfOne ? rows.filter((row) => row.elements[1] === argument) : rows;
    },
    options,
  );
}
