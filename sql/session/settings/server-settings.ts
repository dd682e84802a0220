/**
 * Read-only server settings that clients and monitoring tools query. Their values describe a Quorate node. Those that
 * vary by node come from the session factory's `serverSettings`.
 */
import type { BaseUnit, SettingDefinition } from './setting-kinds.ts';
import { readOnly } from './setting-kinds.ts';
import { SLOTS_MAX } from '../../catalog/replication/slot-store.ts';

type Row = readonly [name: string, value: string, unit?: BaseUnit];

const BUILT_IN: readonly Row[] = [
  ['block_size', '8192'],
  ['data_checksums', 'on'],
  ['data_directory_mode', '0700'],
  ['debug_assertions', 'off'],
  ['lc_collate', 'C'],
  ['lc_ctype', 'C'],
  ['max_identifier_length', '63'],
  ['max_index_keys', '32'],
  ['wal_segment_size', '16MB', 'B'],
];

const SET_AT_STARTUP: readonly Row[] = [
  ['archive_mode', 'off'],
  ['autovacuum_max_workers', '1'],
  ['cluster_name', ''],
  ['data_directory', ''],
  ['hot_standby', 'off'],
  ['listen_addresses', 'localhost'],
  ['max_connections', '1000'],
  ['max_logical_replication_workers', '0'],
  ['max_prepared_transactions', '0'],
  ['max_replication_slots', String(SLOTS_MAX)],
  ['max_wal_senders', String(SLOTS_MAX)],
  ['max_worker_processes', '0'],
  ['port', '5432'],
  ['shared_preload_libraries', ''],
  ['superuser_reserved_connections', '0'],
  ['track_commit_timestamp', 'off'],
  ['unix_socket_directories', ''],
  ['wal_level', 'logical'],
];

const SET_BY_CONFIGURATION: readonly Row[] = [
  ['authentication_timeout', '20s', 's'],
  ['autovacuum', 'on'],
  ['autovacuum_analyze_scale_factor', '0.1'],
  ['autovacuum_analyze_threshold', '50'],
  ['autovacuum_naptime', '15s', 's'],
  ['autovacuum_vacuum_scale_factor', '0.2'],
  ['autovacuum_vacuum_threshold', '50'],
  ['fsync', 'on'],
  ['full_page_writes', 'on'],
  ['ssl', 'off'],
  ['synchronous_standby_names', ''],
];

function definitionsOf(rows: readonly Row[], fixed: string): SettingDefinition[] {
  return rows.map(([name, value, unit]) => ({ ...readOnly(name, value), unit, fixed }));
}

export const SERVER_SETTINGS: readonly SettingDefinition[] = [
  ...definitionsOf(BUILT_IN, ''),
  ...definitionsOf(SET_AT_STARTUP, ' without restarting the server'),
  ...definitionsOf(SET_BY_CONFIGURATION, ' now'),
];
