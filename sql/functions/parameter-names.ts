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
  ['array_sort', { names: ['array', 'descending', 'nulls_first'] }],
  ['pg_get_acl', { names: ['classid', 'objid', 'objsubid'] }],
  ['pg_input_error_info', { names: ['value', 'type_name'] }],
  ['random', { names: ['min', 'max'] }],
  ['random_normal', { names: ['mean', 'stddev'], missing: '0' }],
  ['uuidv7', { names: ['shift'] }],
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

/** The parameters after `string` and `pattern`, by function. */
const REGEXP_PARAMETERS: Readonly<Record<string, readonly string[]>> = {
  regexp_count: ['start', 'flags'],
  regexp_instr: ['start', 'N', 'endoption', 'flags', 'subexpr'],
  regexp_replace: ['replacement', 'start', 'N', 'flags'],
  regexp_substr: ['start', 'N', 'flags', 'subexpr'],
};

/** Returns the names for a call of a regular expression function. The catalog omits them, as in PostgreSQL 15. */
export function regexpParameterNames(
  name: string,
  given: readonly (string | undefined)[],
): ParameterNames | undefined {
  if (!name.startsWith('regexp_')) return undefined;
  const isShort = name === 'regexp_replace' && given.length === 4 && given.includes('flags');
  const rest = isShort ? ['replacement', 'flags'] : (REGEXP_PARAMETERS[name] ?? ['flags']);
  return { names: ['string', 'pattern', ...rest] };
}
