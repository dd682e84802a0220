/**
 * The list of all settings, with their defaults and accepted values. A value that would change query results but is not
 * implemented is rejected with 0A000.
 */
import { VERSION_SETTING, serverVersionText } from '../../catalog/system/server-version.ts';
import { splitNames } from '../../parser/names/name-lists.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { encodingName, textEncoding } from '../../types/text/encoding.ts';
import { COMPATIBILITY_SETTINGS } from './compatibility-settings.ts';
import { SERVER_SETTINGS } from './server-settings.ts';
import { SETTING_DESCRIPTIONS } from './setting-descriptions.ts';
import type { SettingDefinition } from './setting-kinds.ts';
import {
  enumerated,
  exactSize,
  integer,
  invalidValue,
  milliseconds,
  readOnly,
  text,
  bool,
  withoutShownUnit,
} from './setting-kinds.ts';
import { parseDateStyle, parseTimeZone } from './time-settings.ts';
import { LANGUAGE_SETTINGS } from './language-settings.ts';
import { SEARCH_SETTINGS } from './search-settings.ts';
import { VECTOR_SETTINGS } from './vector-settings.ts';
import { CONCURRENCY_MODE, MODE_VALUES } from '../../catalog/tables/concurrency-mode.ts';

/** Message levels, from least to most severe. */
export const MESSAGE_LEVELS: readonly string[] = [
  'debug5',
  'debug4',
  'debug3',
  'debug2',
  'debug1',
  'log',
  'notice',
  'warning',
  'error',
];

export const ISOLATION_LEVELS = [
  'serializable',
  'repeatable read',
  'read committed',
  'read uncommitted',
];

const DEFINITIONS: readonly SettingDefinition[] = [
  readOnly('server_version', serverVersionText(15), true),
  readOnly('server_version_num', '150000'),
  enumerated(VERSION_SETTING, '15', ['15', '18']),
  readOnly('server_encoding', 'UTF8', true),
  readOnly('integer_datetimes', 'on', true),
  readOnly('is_superuser', 'on', true),
  readOnly('role_oid', '10'),
  readOnly('in_hot_standby', 'off', true),
  { ...text('application_name', '', true), parse: asciiOnly },
  { name: 'client_encoding', defaultValue: 'UTF8', isReported: true, parse: parseEncoding },
  { name: 'DateStyle', defaultValue: 'ISO, MDY', isReported: true, parse: parseDateStyle },
  {
    ...enumerated('IntervalStyle', 'postgres', [
      'postgres',
      'postgres_verbose',
      'sql_standard',
      'iso_8601',
    ]),
    isReported: true,
  },
  { name: 'TimeZone', defaultValue: 'UTC', isReported: true, parse: parseTimeZone },
  { ...bool('standard_conforming_strings', 'on'), isReported: true },
  enumerated('default_transaction_isolation', 'serializable', ISOLATION_LEVELS),
  enumerated('transaction_isolation', 'serializable', ISOLATION_LEVELS),
  { ...bool('default_transaction_read_only', 'off'), isReported: true },
  bool('transaction_read_only', 'off'),
  bool('default_transaction_deferrable', 'off'),
  bool('transaction_deferrable', 'off'),
  integer('extra_float_digits', '1', -15, 3),
  enumerated('bytea_output', 'hex', ['hex', 'escape']),
  { ...text('search_path', '"$user", public'), parse: parseNames },
  milliseconds('statement_timeout'),
  milliseconds('transaction_timeout'),
  milliseconds('lock_timeout'),
  bool('backdate_commits', 'on'),
  bool('historical_copies', 'off'),
  enumerated(CONCURRENCY_MODE, 'auto', MODE_VALUES),
  bool('read_reservations', 'on'),
  milliseconds('reservation_timeout', '1s'),
  milliseconds('idle_blocker_timeout', '5s'),
  milliseconds('idle_blocker_session_timeout', '30s'),
  milliseconds('idle_in_transaction_session_timeout'),
  milliseconds('idle_session_timeout'),
  withoutShownUnit(milliseconds('tcp_user_timeout')),
  milliseconds('client_connection_check_interval'),
  enumerated('row_programs', 'on', ['on', 'off', 'always']),
  bool('transaction_replay', 'on'),
  bool('transaction_trace', 'off'),
  exactSize('txn_max_bytes', '4GB'),
  exactSize('work_mem', '64MB', 64),
  integer('max_parallel_workers_per_gather', '2', 0, 1024),
  enumerated('force_parallel_mode', 'off', ['off', 'on', 'regress']),
  {
    ...enumerated('client_min_messages', 'notice', MESSAGE_LEVELS),
    parse: parseMessageLevel,
  },
  enumerated('session_replication_role', 'origin', ['origin', 'replica', 'local']),
  bool('event_triggers', 'on'),
  bool('row_security', 'on'),
  enumerated('pg_stat_statements.track', 'top', ['none', 'top', 'all']),
  text('session_authorization', '', true),
  text('role', 'none'),
  ...SERVER_SETTINGS,
  ...COMPATIBILITY_SETTINGS,
  ...SEARCH_SETTINGS,
  ...VECTOR_SETTINGS,
  ...LANGUAGE_SETTINGS,
];

const BY_NAME = new Map(
  DEFINITIONS.map((definition) => [definition.name.toLowerCase(), definition]),
);

export function settingDefinition(name: string): SettingDefinition | undefined {
  return BY_NAME.get(name.toLowerCase());
}

/** All settings with their descriptions, in the order of SHOW ALL. */
export const ALL_SETTINGS: readonly SettingDefinition[] = DEFINITIONS.map((definition) => ({
  ...definition,
  description: SETTING_DESCRIPTIONS[definition.name],
})).sort((a, b) => (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1));

export const REPORTED_SETTINGS = ALL_SETTINGS.filter(
  (definition) => definition.isReported === true,
);

function parseMessageLevel(value: string): string {
  const word = value.toLowerCase();
  if (word === 'debug') return 'debug2';
  if (MESSAGE_LEVELS.includes(word)) return word;
  // PostgreSQL also accepts `info`, although it does not list it among the values.
  if (word === 'info') return word;
  const names = MESSAGE_LEVELS.join(', ');
  throw invalidValue('client_min_messages', value, `Available values: ${names}.`);
}

/**
 * Replaces each byte that is not printable ASCII with a question mark, as PostgreSQL does for names that appear in
 * logs.
 */
function asciiOnly(value: string): string {
  return Buffer.from(value, 'utf8')
    .latin1Slice()
    .replaceAll(/[^ -~]/g, '?');
}

function parseNames(value: string): string {
  if (splitNames(value, ',') !== undefined) return value;
  throw invalidValue('search_path', value, undefined, 'List syntax is invalid.');
}

function parseEncoding(value: string): string {
  const name = encodingName(value);
  if (name === undefined) throw invalidValue('client_encoding', value);
  if (textEncoding(name) !== undefined) return name;
  throw notSupported(`client encoding "${name}" is not supported`, 'Use UTF8.');
}
