/**
 * Settings for PostgreSQL's internals that clients and dumps commonly set. They are validated, stored and shown as in
 * PostgreSQL, but almost all have no effect here (`check_function_bodies` is an exception). A non-default value is
 * rejected if it would change query results.
 */
import { notSupported } from '../../errors/sql-error.ts';
import type { BaseUnit, SettingDefinition } from './setting-kinds.ts';
import {
  bool,
  countOf,
  durationMs,
  enumerated,
  fixed,
  integer,
  measured,
  real,
  text,
} from './setting-kinds.ts';

const INT_MAX = 2 ** 31 - 1;

const ON = [
  'check_function_bodies',
  'debug_pretty_print',
  'escape_string_warning',
  'geqo',
  'jit_expressions',
  'jit_tuple_deforming',
  'parallel_leader_participation',
  'synchronize_seqscans',
  'track_activities',
  'track_counts',
  'update_process_title',
  'wal_init_zero',
  'wal_recycle',
  ...['async_append', 'bitmapscan', 'gathermerge', 'hashagg', 'hashjoin', 'incremental_sort']
    .concat(['indexonlyscan', 'material', 'memoize', 'mergejoin', 'nestloop'])
    .concat(['parallel_append', 'parallel_hash', 'partition_pruning', 'seqscan', 'sort', 'tidscan'])
    .map((what) => `enable_${what}`),
];

const OFF = [
  'allow_in_place_tablespaces',
  'allow_system_table_mods',
  'debug_print_parse',
  'debug_print_plan',
  'debug_print_rewritten',
  'enable_partitionwise_aggregate',
  'enable_partitionwise_join',
  'ignore_checksum_failure',
  'ignore_system_indexes',
  'jit',
  'lo_compat_privileges',
  'log_connections',
  'log_disconnections',
  'log_duration',
  'log_executor_stats',
  'log_lock_waits',
  'log_parser_stats',
  'log_planner_stats',
  'log_replication_commands',
  'log_statement_stats',
  'trace_notify',
  'trace_sort',
  'track_io_timing',
  'track_wal_io_timing',
  'zero_damaged_pages',
];

const INTEGERS: readonly (readonly [name: string, value: number, min: number, max?: number])[] = [
  ['commit_delay', 0, 0, 100000],
  ['commit_siblings', 5, 0, 1000],
  ['default_statistics_target', 100, 1, 10000],
  ['effective_io_concurrency', 1, 0, 1000],
  ['from_collapse_limit', 8, 1],
  ['geqo_effort', 5, 1, 10],
  ['geqo_generations', 0, 0],
  ['geqo_pool_size', 0, 0],
  ['geqo_threshold', 12, 2],
  ['gin_fuzzy_search_limit', 0, 0],
  ['join_collapse_limit', 8, 1],
  ['maintenance_io_concurrency', 10, 0, 1000],
  ['max_parallel_maintenance_workers', 2, 0, 1024],
  ['max_parallel_workers', 8, 0, 1024],
  ['ssl_renegotiation_limit', 0, 0, 0],
  ['vacuum_cost_limit', 200, 1, 10000],
  ['vacuum_cost_page_dirty', 20, 0, 10000],
  ['vacuum_cost_page_hit', 1, 0, 10000],
  ['vacuum_cost_page_miss', 2, 0, 10000],
  ['vacuum_failsafe_age', 1600000000, 0, 2100000000],
  ['vacuum_freeze_min_age', 50000000, 0, 1000000000],
  ['vacuum_freeze_table_age', 150000000, 0, 2000000000],
  ['vacuum_multixact_failsafe_age', 1600000000, 0, 2100000000],
  ['vacuum_multixact_freeze_min_age', 5000000, 0, 1000000000],
  ['vacuum_multixact_freeze_table_age', 150000000, 0, 2000000000],
];

const MEASURED: readonly Parameters<typeof measured>[] = [
  ['backend_flush_after', '0', '8kB', 0, 256],
  ['deadlock_timeout', '1s', 'ms'],
  ['effective_cache_size', '4GB', '8kB'],
  ['gin_pending_list_limit', '4MB', 'kB'],
  ['log_min_duration_sample', '-1', 'ms', -1],
  ['log_min_duration_statement', '-1', 'ms', -1],
  ['log_parameter_max_length', '-1', 'B', -1],
  ['log_parameter_max_length_on_error', '0', 'B', -1],
  ['log_temp_files', '-1', 'kB', -1],
  ['logical_decoding_work_mem', '64MB', 'kB'],
  ['maintenance_work_mem', '64MB', 'kB', 1024],
  ['max_stack_depth', '2MB', 'kB'],
  ['min_parallel_index_scan_size', '512kB', '8kB'],
  ['min_parallel_table_scan_size', '8MB', '8kB'],
  ['temp_buffers', '8MB', '8kB'],
  ['temp_file_limit', '-1', 'kB', -1],
  ['wal_sender_timeout', '1min', 'ms'],
  ['wal_skip_threshold', '2MB', 'kB'],
];

const REALS: readonly (readonly [name: string, value: string, min: number, max?: number])[] = [
  ['cpu_index_tuple_cost', '0.005', 0],
  ['cpu_operator_cost', '0.0025', 0],
  ['cpu_tuple_cost', '0.01', 0],
  ['cursor_tuple_fraction', '0.1', 0, 1],
  ['geqo_seed', '0', 0, 1],
  ['geqo_selection_bias', '2', 1.5, 2],
  ['hash_mem_multiplier', '2', 1, 1000],
  ['jit_above_cost', '100000', -1],
  ['jit_inline_above_cost', '500000', -1],
  ['jit_optimize_above_cost', '500000', -1],
  ['log_statement_sample_rate', '1', 0, 1],
  ['log_transaction_sample_rate', '0', 0, 1],
  ['parallel_setup_cost', '1000', 0],
  ['parallel_tuple_cost', '0.1', 0],
  ['random_page_cost', '4', 0],
  ['recursive_worktable_factor', '10', 0.001, 1000000],
  ['seq_page_cost', '1', 0],
];

const LOG_LEVELS = [
  'debug5',
  'debug4',
  'debug3',
  'debug2',
  'debug1',
  'info',
  'notice',
  'warning',
  'error',
  'log',
  'fatal',
  'panic',
];

const ENUMERATED: readonly (readonly [name: string, value: string, values: readonly string[]])[] = [
  ['backslash_quote', 'safe_encoding', ['safe_encoding', 'on', 'off']],
  ['compute_query_id', 'auto', ['auto', 'regress', 'on', 'off']],
  ['constraint_exclusion', 'partition', ['partition', 'on', 'off']],
  ['default_toast_compression', 'pglz', ['pglz', 'lz4']],
  ['log_error_verbosity', 'default', ['terse', 'default', 'verbose']],
  ['log_min_error_statement', 'error', LOG_LEVELS],
  ['log_min_messages', 'warning', LOG_LEVELS],
  ['log_statement', 'none', ['none', 'ddl', 'mod', 'all']],
  ['password_encryption', 'scram-sha-256', ['md5', 'scram-sha-256']],
  ['plan_cache_mode', 'auto', ['auto', 'force_generic_plan', 'force_custom_plan']],
  ['stats_fetch_consistency', 'cache', ['none', 'cache', 'snapshot']],
  ['synchronous_commit', 'on', ['local', 'remote_write', 'remote_apply', 'on', 'off']],
  ['track_functions', 'none', ['none', 'pl', 'all']],
  ['wal_compression', 'off', ['pglz', 'lz4', 'zstd', 'on', 'off']],
];

/** Defines a keepalive setting. As in PostgreSQL, it is shown without a unit, and 0 selects the default. */
function tcpSetting(name: string, value: string, unit?: BaseUnit): SettingDefinition {
  const kind = integer(name, value, 0, INT_MAX);
  const parse: SettingDefinition['parse'] = (text, ...rest) => {
    const wanted = kind.parse(
      unit === undefined ? text : String(countOf(name, text, unit)),
      ...rest,
    );
    return wanted === '0' ? value : wanted;
  };
  return { ...kind, unit, parse };
}

/**
 * Defines a locale for reading and printing values. Quorate has only the formats of `C`, so it also accepts English in
 * the `countries` that have the same formats. In German, for example, '12,50' is not $1,250.00.
 */
function formatLocale(name: string, countries: string): SettingDefinition {
  const kind = text(name, 'C');
  const supported = new RegExp(`^((C|POSIX|en[_-](${countries}))(\\.[\\w-]+)?)?$`, 'i');
  const parse: SettingDefinition['parse'] = (value, ...rest) => {
    const wanted = kind.parse(value, ...rest);
    if (supported.test(wanted)) return wanted;
    throw notSupported(
      `${name} = ${wanted} is not supported`,
      'Use C or en_US, and convert other formats in the application.',
    );
  };
  return { ...kind, parse };
}

/** Defines a duration that keeps fractions of a millisecond. */
function fractionalDuration(name: string): SettingDefinition {
  const kind = measured(name, '0', 'ms');
  const parse: SettingDefinition['parse'] = (text, ...rest) => {
    const rounded = kind.parse(text, ...rest);
    const micros = Math.round(durationMs(text) * 1000);
    return micros > 0 && micros % 1000 !== 0 ? `${micros}us` : rounded;
  };
  return { ...kind, parse };
}

export const COMPATIBILITY_SETTINGS: readonly SettingDefinition[] = [
  ...ON.map((name) => bool(name, 'on')),
  ...OFF.map((name) => bool(name, 'off')),
  ...INTEGERS.map(([name, value, min, max = INT_MAX]) => integer(name, String(value), min, max)),
  ...REALS.map(([name, value, min, max]) => real(name, value, min, max)),
  ...ENUMERATED.map(([name, value, values]) => enumerated(name, value, values)),
  ...MEASURED.map((setting) => measured(...setting)),
  fractionalDuration('vacuum_cost_delay'),
  ...[
    ['default_tablespace', ''],
    ['lc_messages', 'C'],
    ['restrict_nonsystem_relation_kind', ''],
    ['temp_tablespaces', ''],
  ].map(([name = '', value = '']) => text(name, value)),
  formatLocale('lc_monetary', 'US'),
  formatLocale('lc_numeric', 'AU|CA|GB|IE|NZ|US'),
  formatLocale('lc_time', '[A-Z]{2}'),
  fixed('array_nulls', 'on'),
  fixed('default_table_access_method', 'heap', text('default_table_access_method', 'heap')),
  fixed('default_with_oids', 'off', undefined, 'tables declared WITH OIDS are not supported'),
  fixed('exit_on_error', 'off'),
  fixed('quote_all_identifiers', 'off'),
  fixed('timezone_abbreviations', 'Default', text('timezone_abbreviations', 'Default')),
  fixed('transform_null_equals', 'off'),
  fixed('xmlbinary', 'base64', enumerated('xmlbinary', 'base64', ['base64', 'hex'])),
  fixed('xmloption', 'content', enumerated('xmloption', 'content', ['content', 'document'])),
  // These match base/env/node/net/tcp-watchdog.ts. Node.js can change only the first.
  tcpSetting('tcp_keepalives_idle', '20', 's'),
  fixed('tcp_keepalives_interval', '1', tcpSetting('tcp_keepalives_interval', '1', 's')),
  fixed('tcp_keepalives_count', '10', tcpSetting('tcp_keepalives_count', '10')),
];
