/**
 * How each built-in function that is not immutable relates to the snapshot and to a replay (TXN-13). A test fails if
 * such a function is missing here. When in doubt, declare `SAFE_CHOICE`.
 *
 * A rule takes effect when its function is called, so a user-defined function inherits the rules of what it calls.
 */
import { assert } from '../../base/assert.ts';
import { lazy } from '../../base/lazy.ts';
import type { Signature } from './function-types.ts';

/** A source of values that rise with time. Such a value must stay in order with the snapshot (TXN-27, XID-4). */
export type DrawSource = 'now' | 'clock' | 'sequence' | 'id';

export interface ReplayRule {
  /**
   * - `independent`: the result stays right if the snapshot moves.
   * - `held`: the result describes the snapshot, which cannot move unless the call is discarded.
   * - a `DrawSource`: the snapshot may move, but the commit checks the order of the result.
   */
  readonly snapshot: 'independent' | 'held' | DrawSource;
  /**
   * - `runs again`: the function has no effect, or only effects that a rerun undoes.
   * - `reuses`: it gets its value from the session, which can give a replay the same one.
   * - `restart only`: only a restart of its statement may repeat the call.
   * - `forbidden`: the call prevents every restart, retry and replay (TXN-25).
   */
  readonly replay: 'runs again' | 'reuses' | 'restart only' | 'forbidden';
}

/** Right for any function, at the price of more serialization failures. */
export const SAFE_CHOICE: ReplayRule = { snapshot: 'held', replay: 'forbidden' };
export const REPEATABLE: ReplayRule = { snapshot: 'independent', replay: 'runs again' };
export const RESTARTABLE: ReplayRule = { snapshot: 'independent', replay: 'restart only' };
export const SHOWS_SNAPSHOT: ReplayRule = { snapshot: 'held', replay: 'runs again' };
const LASTING: ReplayRule = { snapshot: 'independent', replay: 'forbidden' };

const drawn = (source: DrawSource): ReplayRule => ({ snapshot: source, replay: 'reuses' });

const DECLARATIONS: readonly (readonly [ReplayRule, names: string])[] = [
  // The time of the transaction or the statement.
  [
    drawn('now'),
    `now transaction_timestamp current_timestamp statement_timestamp current_date current_time localtime
     localtimestamp`,
  ],
  // The time of the call.
  [drawn('clock'), `uuidv7 clock_timestamp timeofday`],
  // Positions that rise with the clock.
  [
    { snapshot: 'clock', replay: 'runs again' },
    `pg_current_wal_lsn pg_current_wal_flush_lsn pg_current_wal_insert_lsn`,
  ],
  // This publishes the time that it returns.
  [{ snapshot: 'clock', replay: 'forbidden' }, `quorate_timestamp`],
  // Sequence numbers.
  [drawn('sequence'), `nextval currval lastval`],
  // The id of the transaction.
  [
    drawn('id'),
    `pg_current_xact_id txid_current pg_current_xact_id_if_assigned txid_current_if_assigned`,
  ],
  // The ids that the snapshot contains.
  [SHOWS_SNAPSHOT, `pg_current_snapshot txid_current_snapshot`],
  // Other transactions go on using the exported snapshot.
  [SAFE_CHOICE, `pg_export_snapshot`],
  // Random values. A version 1 UUID contains the time, but does not sort by it.
  [
    { snapshot: 'independent', replay: 'reuses' },
    `random array_shuffle array_sample random_normal uuidv4 gen_random_uuid uuid_generate_v1 uuid_generate_v1mc
     uuid_generate_v4 gen_random_bytes gen_salt pgp_sym_encrypt pgp_sym_encrypt_bytea normal_rand`,
  ],
  // Effects that a rollback does not undo.
  [
    LASTING,
    `setval pg_stat_reset_conflicts pg_stat_reset_queries pg_cancel_backend pg_terminate_backend pg_reload_conf
     pg_advisory_unlock pg_advisory_unlock_shared pg_advisory_unlock_all lo_import lo_export
     pg_create_logical_replication_slot pg_create_physical_replication_slot pg_backup_start
     pg_copy_logical_replication_slot pg_drop_replication_slot pg_replication_slot_advance
     pg_stat_statements_reset pg_logical_slot_get_binary_changes pg_logical_slot_get_changes
     pg_logical_slot_peek_binary_changes pg_logical_slot_peek_changes`,
  ],
  // A restart releases these locks, but a rollback does not.
  [
    RESTARTABLE,
    `pg_advisory_lock pg_advisory_lock_shared pg_try_advisory_lock pg_try_advisory_lock_shared`,
  ],
  // This reports its own effect to `Effects`, because that depends on the call.
  [REPEATABLE, `pg_logical_emit_message`],
  // Effects that a rerun undoes. A replay does not sleep.
  [
    REPEATABLE,
    `set_config pg_notify pg_sleep pg_sleep_for pg_sleep_until setseed pg_advisory_xact_lock
     pg_advisory_xact_lock_shared pg_try_advisory_xact_lock pg_try_advisory_xact_lock_shared lo_creat lo_create
     lo_from_bytea lo_unlink lo_get lo_put lo_open lo_close loread lowrite lo_lseek lo_lseek64 lo_tell lo_tell64
     lo_truncate lo_truncate64 set_limit`,
  ],
  // These run queries, whose reads are validated like any others.
  [REPEATABLE, `crosstab crosstab2 crosstab3 crosstab4 connectby ts_rewrite ts_stat`],
  // The present state of the cluster, which is not transactional.
  [
    REPEATABLE,
    `follower_read_timestamp pg_relation_size pg_table_size pg_indexes_size pg_total_relation_size
     pg_database_size pg_tablespace_size pg_stat_get_numscans pg_stat_get_live_tuples
     pg_stat_get_mod_since_analyze pg_stat_get_analyze_count pg_stat_get_autoanalyze_count
     pg_stat_get_last_analyze_time pg_stat_get_last_autoanalyze_time pg_stat_get_tuples_returned
     pg_stat_get_tuples_fetched pg_stat_get_tuples_inserted pg_stat_get_tuples_updated pg_stat_get_tuples_deleted
     pg_stat_get_tuples_hot_updated pg_stat_get_blocks_fetched pg_stat_get_blocks_hit pg_stat_get_dead_tuples
     pg_stat_get_ins_since_vacuum pg_stat_get_vacuum_count pg_stat_get_autovacuum_count pg_stat_get_xact_numscans
     pg_stat_get_xact_tuples_returned pg_stat_get_xact_tuples_fetched pg_stat_get_xact_tuples_inserted
     pg_stat_get_xact_tuples_updated pg_stat_get_xact_tuples_deleted pg_stat_get_xact_tuples_hot_updated
     pg_stat_get_xact_blocks_fetched pg_stat_get_xact_blocks_hit pg_stat_get_db_xact_commit
     pg_stat_get_db_xact_rollback pg_stat_get_db_blocks_fetched pg_stat_get_db_blocks_hit
     pg_stat_get_db_tuples_returned pg_stat_get_db_tuples_fetched pg_stat_get_db_tuples_inserted
     pg_stat_get_db_tuples_updated pg_stat_get_db_tuples_deleted pg_stat_get_db_conflict_all
     pg_stat_get_db_temp_files pg_stat_get_db_temp_bytes pg_stat_get_db_deadlocks pg_stat_get_db_sessions
     pg_stat_get_db_numbackends pg_stat_get_last_vacuum_time pg_stat_get_last_autovacuum_time
     pg_stat_get_db_stat_reset_time pg_stat_get_function_calls pg_stat_get_xact_function_calls
     pg_stat_get_function_total_time pg_stat_get_function_self_time pg_stat_get_xact_function_total_time
     pg_stat_get_xact_function_self_time pg_control_checkpoint pg_control_system pg_get_replication_slots
     pg_lock_status pg_ls_tmpdir pg_stat_get_activity pg_stat_get_conflicts pg_stat_get_database_sizes
     pg_stat_get_index_suggestions pg_stat_get_progress_info pg_stat_get_queries pg_stat_get_query_nodes
     pg_stat_get_replication_slots pg_stat_get_scans pg_stat_get_subscriptions pg_stat_get_table_upkeep
     pg_stat_get_wal_senders pg_stat_statements pg_stat_statements_info quorate_check_catalog pg_blocking_pids
     pg_stat_get_database_counts pg_stat_get_table_counts pg_ls_waldir pg_last_xact_replay_timestamp mxid_age
     quorate_check_large_values quorate_get_table_modes quorate_get_trace quorate_leader
     pg_sequence_last_value pg_notification_queue_usage pg_xact_status txid_status pg_last_wal_receive_lsn
     pg_last_wal_replay_lsn pg_get_sequence_data`,
  ],
  // Properties of the session and its node.
  [
    REPEATABLE,
    `pg_client_encoding getdatabaseencoding version current_database current_catalog current_schema
     current_schemas current_user current_role user system_user session_user pg_settings_get_flags pg_backend_pid
     pg_postmaster_start_time pg_conf_load_time pg_is_in_recovery pg_trigger_depth inet_client_addr
     inet_client_port inet_server_addr inet_server_port current_setting pg_event_trigger_table_rewrite_oid
     pg_event_trigger_table_rewrite_reason get_current_ts_config show_limit pg_listening_channels pg_cursor
     pg_hba_file_rules pg_prepared_statement pg_show_all_settings pg_event_trigger_ddl_commands
     pg_event_trigger_dropped_objects current_query pg_jit_available pg_current_logfile`,
  ],
  // Results that depend only on the arguments, the settings and the catalog.
  [
    REPEATABLE,
    `array_to_string pg_get_acl pg_input_is_valid pg_input_error_info pg_basetype to_regtypemod to_char to_number
     length quote_literal concat concat_ws format quote_nullable unicode_version icu_unicode_version extract
     date_part date_trunc age timezone make_timestamptz to_timestamp to_date overlaps date_add date_subtract
     convert_to convert_from convert pg_encoding_to_char pg_char_to_encoding pg_get_serial_sequence
     pg_column_size pg_collation_for pg_typeof format_type pg_get_expr pg_get_indexdef pg_get_constraintdef
     pg_get_viewdef pg_get_userbyid pg_get_ruledef pg_get_statisticsobjdef pg_get_statisticsobjdef_columns
     pg_get_partkeydef pg_get_partition_constraintdef pg_partition_root pg_relation_is_publishable
     oidvectortypes pg_get_replica_identity_index pg_function_is_visible pg_get_function_arguments
     pg_get_function_identity_arguments pg_get_function_arg_default pg_get_function_result
     pg_get_function_sqlbody pg_get_functiondef pg_get_triggerdef pg_describe_object pg_identify_object
     pg_identify_object_as_address pg_get_object_address obj_description shobj_description col_description
     pg_table_is_visible pg_type_is_visible pg_operator_is_visible pg_collation_is_visible pg_opclass_is_visible
     pg_opfamily_is_visible pg_conversion_is_visible pg_ts_config_is_visible pg_ts_dict_is_visible
     pg_ts_parser_is_visible pg_ts_template_is_visible pg_statistics_obj_is_visible to_regclass to_regcollation
     to_regnamespace to_regoper to_regoperator to_regproc to_regprocedure to_regrole to_regtype
     has_table_privilege has_sequence_privilege has_any_column_privilege has_schema_privilege has_type_privilege
     has_function_privilege has_database_privilege has_tablespace_privilege has_language_privilege
     has_server_privilege has_foreign_data_wrapper_privilege has_parameter_privilege has_column_privilege
     pg_has_role row_security_active makeaclitem acldefault pg_index_has_property pg_index_column_has_property
     pg_relation_is_updatable pg_column_is_updatable pg_relation_filenode pg_tablespace_location
     pg_my_temp_schema pg_is_other_temp_schema to_json to_jsonb row_to_json array_to_json json_build_array
     jsonb_build_array json_build_object jsonb_build_object jsonb_populate_record_valid has_largeobject_privilege
     enum_first enum_last enum_range jsonb_path_exists_tz jsonb_path_match_tz jsonb_path_query_array_tz
     jsonb_path_query_first_tz crypt pgp_sym_decrypt pgp_sym_decrypt_bytea to_tsvector to_tsquery plainto_tsquery
     phraseto_tsquery websearch_to_tsquery ts_headline json_to_tsvector jsonb_to_tsvector unaccent xmlelement
     xmlattributes xmlforest hstore populate_record generate_series pg_get_catalog_foreign_keys
     pg_partition_ancestors pg_partition_tree pg_get_publication_tables pg_get_keywords pg_options_to_table
     aclexplode pg_available_extension_versions pg_available_extensions pg_timezone_abbrevs pg_timezone_names
     json_to_record json_populate_record json_to_recordset json_populate_recordset jsonb_to_record
     jsonb_populate_record jsonb_to_recordset jsonb_populate_recordset jsonb_path_query_tz ts_debug ts_token_type
     ts_parse`,
  ],
];

const rules = lazy(() => {
  const byName = new Map<string, ReplayRule>();
  for (const [rule, names] of DECLARATIONS) {
    for (const name of names.split(/\s+/)) {
      assert(!byName.has(name), 'a function has two replay rules');
      byName.set(name, rule);
    }
  }
  return byName;
});

type Declared = Pick<Signature, 'name' | 'volatility'>;

export function replayRuleOf({ name, volatility }: Declared): ReplayRule {
  return volatility === 'immutable' ? REPEATABLE : (rules().get(name) ?? SAFE_CHOICE);
}

/** Throws unless the rules name exactly those of `functions` that are not immutable. */
export function checkReplayRules(functions: readonly Declared[]): void {
  const names = new Set(
    functions.flatMap((each) => (each.volatility === 'immutable' ? [] : each.name)),
  );
  const problems = [
    ...[...names].filter((name) => !rules().has(name)).map((name) => `add a rule for ${name}()`),
    ...[...rules().keys()].filter((name) => !names.has(name)).map((name) => `remove ${name}()`),
  ];
  if (problems.length > 0) throw new Error(`sql/functions/replay-rules.ts: ${problems.join(', ')}`);
}
