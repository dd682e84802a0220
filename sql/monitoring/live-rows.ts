/**
 * Produces the rows of the set-returning functions in sql/functions/system/server-sets.ts, such as those behind
 * `pg_stat_activity` and `pg_locks`. The rows reflect the live state at the time of the statement. Those of replication
 * are in `ReplicationService`.
 */
import { indexPrefix, isGroupId } from '../../base/kv/keyspace.ts';
import { prefixSpan } from '../../base/span.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { databaseCountRows, scanRows, tableCountRows } from './cluster-usage.ts';
import { must } from '../../base/assert.ts';
import { COORD } from '../coord/coord-schema.ts';
import { EXTENSIONS } from '../extensions/all-extensions.ts';
import { socketAddress } from '../functions/system/socket-address.ts';
import type { TimeZone } from '../types/zones/time-zone.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import { databaseSizeRows } from './database-sizes.ts';
import {
  allAbbreviations,
  allZones,
  isDaylightSavingTime,
  zoneByAbbreviation,
} from '../types/zones/zone-names.ts';
import { LockView, advisoryObject } from '../activity/lock-view.ts';
import { allNodes, sessionVisibility } from '../activity/peer-sessions.ts';
import type {
  SessionContext,
  CatalogContext,
  PrivilegeContext,
  SessionWith,
} from '../session/state/session-context.ts';
import { microsOf } from '../exec/session-env.ts';
import { ALL_SETTINGS } from '../session/settings/setting-definitions.ts';
import type { SettingDefinition } from '../session/settings/setting-kinds.ts';
import { SUPERUSER_SETTINGS } from '../session/settings/superuser-settings.ts';
import { run } from '../../base/steps.ts';
import { readAllMaintenance, maintenanceOf } from '../statistics/table-maintenance.ts';
import { withCatalog } from '../session/catalog/table-lookup.ts';
import { inetOfHost } from '../types/modules/inet.ts';
import {
  queryNodeRows,
  queryRows,
  statementStatsInfoRows,
  statementStatsRows,
  resetStatementStats,
} from './statement-stats-rows.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { conflictStatsRows, resetConflictStats } from './conflict-stats-rows.ts';
import { INT8, OID } from '../types/sql-type.ts';
import { requireExecutePrivilege } from '../session/statements/privilege-checks.ts';
import { catalogProblemRows } from './catalog-check.ts';
import { indexSuggestionRows } from './index-suggestion-rows.ts';
import { leaderRows } from './leader-rows.ts';
import { progressRows } from './progress-rows.ts';
import { isSlotLock } from '../catalog/replication/slot-lock.ts';
import type { SessionEncryption } from '../activity/known-session.ts';
import type { ServerRows } from '../session/node/features.ts';
import { explainMode, modeSetting } from '../catalog/tables/concurrency-mode.ts';
import { isLargeObjectTable } from '../catalog/tables/large-object-tables.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import { inBaseUnit } from '../session/settings/setting-kinds.ts';
import { traceRows } from './trace-rows.ts';
import { largeValueFaultRows } from './large-value-faults.ts';

const INTERVAL_ZERO = { months: 0, days: 0 };
const MICROS_PER_SECOND = 1_000_000n;

function* settingRows(ctx: Pick<SessionContext, 'settings'>): Iterable<SystemRow> {
  for (const definition of ALL_SETTINGS) {
    if (!ctx.settings.isVisible(definition.name)) continue;
    const { name, defaultValue, description } = definition;
    yield {
      name,
      setting: inBaseUnit(definition, ctx.settings.show(name)),
      unit: definition.unit,
      category: 'Quorate',
      vartype: typeOfSetting(definition),
      short_desc: description ?? '',
      boot_val: inBaseUnit(definition, defaultValue),
      reset_val: inBaseUnit(definition, defaultValue),
      context: contextOf(definition),
      source: ctx.settings.show(name) === defaultValue ? 'default' : 'session',
      pending_restart: false,
    };
  }
}

/** Monitoring agents export only numbers and booleans. Other settings that can change are shown as text. */
function typeOfSetting({ fixed, defaultValue, unit }: SettingDefinition): string {
  if (unit !== undefined) return 'integer';
  if (fixed === undefined) return 'string';
  if (/^\d+$/.test(defaultValue)) return 'integer';
  return /^(on|off)$/.test(defaultValue) ? 'bool' : 'string';
}

function contextOf({ name, fixed }: SettingDefinition): string {
  if (fixed !== undefined) return 'internal';
  return SUPERUSER_SETTINGS.has(name) ? 'superuser' : 'user';
}

function* preparedRows(ctx: Pick<SessionContext, 'prepared'>): Iterable<SystemRow> {
  for (const [name, { prepared, preparedMs }] of ctx.prepared.named()) {
    const { text, source, description } = prepared;
    const types = description?.parameterTypes ?? [];
    yield {
      name,
      statement: source ?? text,
      prepare_time: microsOf(preparedMs),
      parameter_types: types.map((type) => type.oid),
      from_sql: source !== undefined,
      generic_plans: 0n,
      custom_plans: 0n,
    };
  }
}

/** Returns a predicate for whether the current user may see the activity of a role's sessions. */
function canSeeSessionsOf({ settings, roles }: PrivilegeContext): (role: number) => boolean {
  return sessionVisibility(roles, settings.config.user);
}

/** Returns the rows of `pg_stat_activity` for all nodes that respond in time. */
async function activityRows(
  ctx: PrivilegeContext & SessionWith<'warn' | 'shared.kv' | 'shared.sessions'>,
): Promise<Iterable<SystemRow>> {
  const micros = (ms: number | undefined): bigint | null =>
    ms === undefined ? null : microsOf(ms);
  const isSeen = canSeeSessionsOf(ctx);
  const nodes = await allNodes(ctx.shared, (node) =>
    ctx.warn(SQLSTATE.WARNING, `node ${node} did not report its sessions`),
  );
  const locks = new LockView(nodes);
  return nodes
    .flatMap((node) => node.sessions)
    .map((session) => {
      const waiting = locks.waitOf(session.pid);
      const { pid, user, role, remote, state, query, applicationName } = session;
      const id = { datid: session.database ?? FIRST_DATABASE, pid, usesysid: role, usename: user };
      if (!isSeen(role)) return { ...id, query: '<insufficient privilege>' };
      const { startedMs, queryMs, transactionMs } = session;
      const client = socketAddress(remote);
      return {
        ...id,
        application_name: applicationName,
        state,
        query,
        backend_type: session.isReplication === true ? 'walsender' : 'client backend',
        client_addr: inetOfHost(client?.host),
        client_port: client?.port,
        wait_event: waiting?.event ?? session.clientWait,
        wait_event_type: waiting?.type ?? (session.clientWait && 'Client'),
        reservation_reason: session.transaction?.reservationReasons?.join(', ') || null,
        ...encryptionOf(session.encryption),
        gss_auth: false,
        gss_enc: false,
        backend_start: micros(startedMs),
        query_start: micros(queryMs),
        xact_start: micros(transactionMs),
        state_change: micros(queryMs),
      };
    });
}

/**
 * Returns each table's row count, change count and ANALYZE history. Changes committed on other nodes are included once
 * those nodes have reported them.
 */
async function maintenanceRows(
  ctx: CatalogContext & SessionWith<'shared.changes'>,
): Promise<Iterable<SystemRow>> {
  const { kv, catalogCache, changes } = ctx.shared;
  const stored = await readAllMaintenance(kv, ctx.signal);
  const all = await run(withCatalog(ctx, (catalog) => catalog.withoutReadSet(catalog.scans.all())));
  const tables = all.filter((each) => each.kind === 'table');
  const spans = tables.map((table) =>
    prefixSpan(indexPrefix(storageIdOf(table), table.primary.id)),
  );
  const sizes = await kv.cluster.liveSizes(spans, ctx.signal);
  return tables.map((table, i) => {
    const rows = isTemporary(table) ? undefined : sizes[i]?.rows;
    const maintenance = maintenanceOf(table, stored.get(table.id));
    return {
      relid: table.id,
      n_live_tup: BigInt(rows ?? catalogCache.statistics.of(table)?.rows ?? 0),
      n_mod_since_analyze: BigInt(maintenance.changes + (changes.byTable.get(table.id) ?? 0)),
      last_analyze: table.analyses && microsOf(table.analyses.lastMs),
      last_autoanalyze: maintenance.analyses && microsOf(maintenance.analyses.lastMs),
      analyze_count: BigInt(table.analyses?.count ?? 0),
      autoanalyze_count: BigInt(maintenance.analyses?.count ?? 0),
    };
  });
}

/** Returns the rows of `quorate_table_modes`, as this node sees them. */
async function modeRows(ctx: CatalogContext): Promise<Iterable<SystemRow>> {
  const { contention } = ctx.shared.kv;
  const all = await run(withCatalog(ctx, (catalog) => catalog.withoutReadSet(catalog.scans.all())));
  return all
    .filter((each) => each.kind === 'table')
    .filter((table) => !isTemporary(table) && !isLargeObjectTable(table))
    .map((table) => ({
      relid: table.id,
      schemaname: table.schema,
      relname: table.name,
      ...explainMode(table, ctx.roles, contention.automaticMode(storageIdOf(table))),
      defers_updates:
        modeSetting(table, ctx.roles) === undefined && contention.defersUpdates(storageIdOf(table)),
    }));
}

function encryptionOf(encryption: SessionEncryption | undefined): SystemRow {
  if (encryption === undefined) return { ssl: false };
  const { version, cipher, clientName } = encryption;
  return {
    ssl: true,
    sslversion: version,
    sslcipher: cipher,
    sslbits: /AES_?128/.test(cipher) ? 128 : 256,
    ssl_client_dn: clientName === undefined ? null : `/CN=${clientName}`,
  };
}

/** Returns the rows of `pg_cursors`: declared cursors and named portals. */
function* cursorRows(ctx: Pick<SessionContext, 'portals' | 'time'>): Iterable<SystemRow> {
  for (const { name, prepared, declared, cursor } of ctx.portals.all()) {
    if (name === '') continue;
    yield {
      name,
      statement: declared?.text ?? prepared.text,
      is_holdable: declared?.isHeld === true,
      is_binary: declared?.isBinary === true,
      is_scrollable: cursor?.canGoBack === true,
      creation_time: declared?.createdMicros ?? microsOf(ctx.time.statementMs),
    };
  }
}

function ruleRows({ shared }: SessionWith<'shared.clientRules'>): Iterable<SystemRow> {
  const rules = shared.clientRules?.written() ?? [];
  return rules.map((rule) => ({
    line_number: rule.line,
    type: rule.type,
    database: rule.databases,
    user_name: rule.users,
    address: rule.address,
    netmask: rule.mask,
    auth_method: rule.method,
    options: rule.options,
    error: rule.error,
  }));
}

async function lockRows(
  ctx: SessionWith<'signal' | 'shared.databases' | 'shared.kv' | 'shared.sessions'>,
): Promise<Iterable<SystemRow>> {
  const { kv } = ctx.shared;
  const [held, nodes] = await Promise.all([kv.listAdvisoryLocks(), allNodes(ctx.shared)]);
  const ofClients = held.filter(({ name }) => !isSlotLock(name));
  const advisory = ofClients.map(({ name, strength, processId }): SystemRow => {
    const mode = strength === 'share' ? 'ShareLock' : 'ExclusiveLock';
    return { ...advisoryObject(name), mode, pid: processId, granted: true, fastpath: false };
  });
  return [...advisory, ...(await withOids(ctx, [...new LockView(nodes).rows()]))];
}

/** Locks name their tables by storage id. */
async function withOids(
  { shared, signal }: SessionWith<'signal' | 'shared.databases'>,
  locks: readonly SystemRow[],
): Promise<SystemRow[]> {
  const oids = new Map<unknown, number>();
  for (const id of new Set(locks.map((lock) => lock['relation']))) {
    if (typeof id !== 'number' || !isGroupId(id)) continue;
    const state = await shared.databases.findStateWith(id, signal);
    if (state !== undefined) oids.set(id, state.catalogCache.oidOf(id));
  }
  return locks.map((lock) => ({
    ...lock,
    relation: oids.get(lock['relation']) ?? lock['relation'],
  }));
}

function* zoneRows(ctx: Pick<SessionContext, 'time'>): Iterable<SystemRow> {
  const now = Number(microsOf(ctx.time.statementMs) / MICROS_PER_SECOND);
  for (const zone of allZones()) {
    yield { name: zone.name, abbrev: zone.abbreviationAt(now), ...offsetOf(zone, now) };
  }
}

function offsetOf(zone: TimeZone, now: number): SystemRow {
  const micros = BigInt(zone.offsetAt(now)) * MICROS_PER_SECOND;
  return { utc_offset: { ...INTERVAL_ZERO, micros }, is_dst: isDaylightSavingTime(zone, now) };
}

function* extensionRows(): Iterable<SystemRow> {
  for (const [name, { version: default_version, comment }] of EXTENSIONS) {
    yield { name, default_version, comment };
  }
}

function* extensionVersionRows(): Iterable<SystemRow> {
  for (const [name, { version, comment, isTrusted, requires }] of EXTENSIONS) {
    yield {
      name,
      version,
      comment,
      superuser: true,
      trusted: isTrusted,
      requires,
      relocatable: name !== COORD,
      schema: name === COORD ? COORD : undefined,
    };
  }
}

function* abbreviationRows(ctx: Pick<SessionContext, 'time'>): Iterable<SystemRow> {
  const now = Number(microsOf(ctx.time.statementMs) / MICROS_PER_SECOND);
  for (const abbrev of allAbbreviations()) {
    yield { abbrev, ...offsetOf(must(zoneByAbbreviation(abbrev)), now) };
  }
}

export const LIVE_ROWS: Readonly<Record<string, ServerRows>> = {
  pg_available_extension_versions: extensionVersionRows,
  pg_available_extensions: extensionRows,
  pg_cursor: cursorRows,
  pg_hba_file_rules: ruleRows,
  pg_lock_status: lockRows,
  // Spill files have no names, so there is nothing to list.
  pg_ls_tmpdir: () => [],
  // There are no WAL files. One empty segment is listed, because monitoring agents fail if the sum of sizes is NULL.
  pg_ls_waldir: ({ shared }) => [
    { name: '000000010000000000000001', size: 0n, modification: microsOf(shared.startedMs) },
  ],
  pg_prepared_statement: preparedRows,
  pg_show_all_settings: settingRows,
  pg_stat_get_activity: activityRows,
  pg_stat_get_conflicts: (ctx) => conflictStatsRows(ctx, canSeeSessionsOf(ctx)),
  pg_stat_get_database_counts: databaseCountRows,
  pg_stat_get_database_sizes: databaseSizeRows,
  pg_stat_get_index_suggestions: (ctx) => indexSuggestionRows(ctx, canSeeSessionsOf(ctx)),
  pg_stat_get_progress_info: (ctx, [view]) => progressRows(ctx, view, canSeeSessionsOf(ctx)),
  pg_stat_get_queries: (ctx) => queryRows(ctx, canSeeSessionsOf(ctx)),
  pg_stat_get_query_nodes: queryNodeRows,
  pg_stat_get_scans: scanRows,
  pg_stat_get_table_counts: tableCountRows,
  pg_stat_get_table_upkeep: maintenanceRows,
  pg_stat_reset_conflicts: (ctx) => {
    requireExecutePrivilege(ctx, 'pg_stat_reset_conflicts', []);
    return resetConflictStats(ctx);
  },
  pg_stat_reset_queries: (ctx) => {
    requireExecutePrivilege(ctx, 'pg_stat_reset_queries', []);
    return resetStatementStats(ctx, []);
  },
  pg_stat_statements: (ctx, args) => statementStatsRows(ctx, args, canSeeSessionsOf(ctx)),
  pg_stat_statements_info: statementStatsInfoRows,
  pg_stat_statements_reset: (ctx, args) => {
    requireExecutePrivilege(
      ctx,
      'pg_stat_statements_reset',
      [OID, OID, INT8].slice(0, args.length),
    );
    return resetStatementStats(ctx, args);
  },
  pg_timezone_abbrevs: abbreviationRows,
  pg_timezone_names: zoneRows,
  quorate_get_table_modes: modeRows,
  quorate_get_trace: (ctx) => traceRows(ctx, canSeeSessionsOf(ctx)),
  quorate_leader: leaderRows,
  quorate_check_catalog: (ctx) => {
    requireExecutePrivilege(ctx, 'quorate_check_catalog', []);
    return catalogProblemRows(ctx);
  },
  quorate_check_large_values: (ctx) => {
    requireExecutePrivilege(ctx, 'quorate_check_large_values', []);
    return largeValueFaultRows(ctx.shared.kv, ctx.signal);
  },
};
