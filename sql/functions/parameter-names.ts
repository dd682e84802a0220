/** Parameter names of the built-in functions that support named notation, as in `make_interval(days => 10)`. */

export interface ParameterNames {
  readonly names: readonly string[];
  /**
   * Literal to use for a parameter that a call skips while naming a later one. If it is undefined, no parameter may be
   * skipped.
   */
  readonly missing?: string;
}

const PATH = { names: ['target', 'path', 'vars', 'silent'], missing: '{}' };
const SET = ['jsonb_in', 'path', 'replacement', 'create_if_missing'];

const PARAMETERS: ReadonlyMap<string, ParameterNames> = new Map([
  ...['exists', 'match', 'query', 'query_array', 'query_first'].flatMap((name) => [
    [`jsonb_path_${name}`, PATH] as const,
    [`jsonb_path_${name}_tz`, PATH] as const,
  ]),
  ['json_strip_nulls', { names: ['target', 'strip_in_arrays'] }],
  ['jsonb_strip_nulls', { names: ['target', 'strip_in_arrays'] }],
  ['jsonb_insert', { names: ['jsonb_in', 'path', 'replacement', 'insert_after'] }],
  ['jsonb_set', { names: SET }],
  ['jsonb_set_lax', { names: [...SET, 'null_value_treatment'], missing: 'true' }],
  ['make_date', { names: ['year', 'month', 'day'] }],
  [
    'make_interval',
    { names: ['years', 'months', 'weeks', 'days', 'hours', 'mins', 'secs'], missing: '0' },
  ],
  ['make_time', { names: ['hour', 'min', 'sec'] }],
  ['make_timestamp', { names: ['year', 'month', 'mday', 'hour', 'min', 'sec'] }],
  ['make_timestamptz', { names: ['year', 'month', 'mday', 'hour', 'min', 'sec', 'timezone'] }],
  ['parse_ident', { names: ['str', 'strict'] }],
  ['pg_backup_start', { names: ['label', 'fast'] }],
  [
    'pg_copy_logical_replication_slot',
    { names: ['src_slot_name', 'dst_slot_name', 'temporary', 'plugin'] },
  ],
  [
    'pg_create_logical_replication_slot',
    { names: ['slot_name', 'plugin', 'temporary', 'twophase'], missing: 'false' },
  ],
  ['pg_logical_emit_message', { names: ['transactional', 'prefix', 'message', 'flush'] }],
  ['pg_replication_slot_advance', { names: ['slot_name', 'upto_lsn'] }],
  ['pg_stat_statements', { names: ['showtext'] }],
  ['pg_stat_statements_reset', { names: ['userid', 'dbid', 'queryid'], missing: '0' }],
  ['pg_terminate_backend', { names: ['pid', 'timeout'] }],
]);

export function parameterNames(functionName: string): ParameterNames | undefined {
  return PARAMETERS.get(functionName);
}
