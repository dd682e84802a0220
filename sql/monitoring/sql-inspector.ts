/**
 * Gives monitoring tools, such as the console, table names and lock waits without a session. It checks no privileges,
 * so the caller must.
 */
import type { SpanMeasure } from '../../base/span-measure.ts';
import type { Key, Span } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import { run } from '../../base/steps.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { ADVISORY_LOCKS_SPAN, indexPrefixOf, tableIdOf } from '../../base/kv/keyspace.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { LockParty } from '../../base/kv/lock-queue.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { databaseWithOid } from '../catalog/roles/databases.ts';
import { roleWithOid } from '../catalog/roles/role-privileges.ts';
import { ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import { knownRoles } from '../login/login.ts';
import { newestAnywhere } from '../catalog/store/catalog-reads.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import { DEFAULT_FORMAT } from '../types/format-context.ts';
import type { ClusterScans } from './cluster-usage.ts';
import { clusterScans } from './cluster-usage.ts';
import type { KnownSession } from '../activity/known-session.ts';
import { allNodes, sessionVisibility } from '../activity/peer-sessions.ts';
import type { TableDirectory } from './table-directory.ts';
import { TableDirectoryReader } from './table-directory.ts';
import { formatRangeKey } from '../session/statements/range-statements.ts';
import type { KnownDatabases } from '../session/node/shared-state.ts';
import type { ExplainedMode } from '../../base/contention/contention-policy.ts';
import { TURNS_PREFIX } from '../catalog/store/catalog-keys.ts';

/** A lock that has waiters. `holders` and `waiters` are session process ids. */
export interface Wait {
  readonly key: Key;
  readonly isOfTable: boolean;
  readonly holders: readonly number[];
  readonly waiters: readonly number[];
}

export interface KeyDescription {
  readonly table: string;
  /** The primary key values, such as `(7, north)`. Empty if the key is not that of a row. */
  readonly row: string;
}

export interface TransactionSession {
  readonly txnIds: readonly string[];
  readonly user: string;
  readonly role: string;
  readonly database: string;
  readonly query: string | undefined;
  readonly startMs: number;
}

export class SqlInspector {
  readonly #databases: KnownDatabases;
  readonly #directory: TableDirectoryReader;

  constructor(databases: KnownDatabases) {
    this.#databases = databases;
    this.#directory = new TableDirectoryReader(databases.first);
  }

  /** Returns the table's name if this node has it cached. */
  tableName(id: number): string | undefined {
    return this.#databases.byId(id)?.name;
  }

  /** Reads the tables of all databases. `RangeContents` finds those of a range in the result. */
  tableDirectory(signal: AbortSignal, asOf?: Timestamp): Promise<TableDirectory | undefined> {
    return this.#directory.read(signal, asOf);
  }

  measure(spans: readonly Span[]): Promise<readonly SpanMeasure[]> {
    return this.#databases.first.kv.cluster.measure(spans);
  }

  automaticMode(tableId: number): ExplainedMode {
    return this.#databases.first.kv.contention.automaticMode(tableId);
  }

  scans(): Promise<ClusterScans> {
    return clusterScans(this.#databases.first);
  }

  /** Returns a session of this node. */
  session(pid: number): Pick<KnownSession, 'database' | 'role' | 'user'> | undefined {
    return this.#databases.first.sessions.get(pid);
  }

  /**
   * Returns the sessions that have a transaction, on all nodes that respond in time. Statements are left out unless
   * `pg_stat_activity` would show them to the session `viewerPid` of this node. Unlike a query of that view, this takes
   * no snapshot, which would add an entry to the first range's log.
   */
  async transactionSessions(viewerPid: number): Promise<readonly TransactionSession[]> {
    const shared = this.#databases.first;
    const [roles, nodes] = await Promise.all([knownRoles(shared), allNodes(shared)]);
    const viewer = shared.sessions.get(viewerPid)?.role();
    if (viewer === undefined) return [];
    const isShown = sessionVisibility(roles, viewer);
    return nodes
      .flatMap(({ sessions }) => sessions)
      .filter(({ lockIds }) => lockIds.length > 0)
      .map(({ lockIds, user, role, database = FIRST_DATABASE, query, transactionMs, queryMs }) => ({
        txnIds: lockIds,
        user,
        role: roleWithOid(roles, role)?.name ?? user,
        database: databaseWithOid(roles, database)?.name ?? '',
        query: isShown(role) ? query : undefined,
        startMs: transactionMs ?? queryMs,
      }));
  }

  /** Returns the name of a local session's role. It asks only the catalog cache, so that it also answers in an outage. */
  roleName(pid: number): string | undefined {
    const { catalogCache, sessions } = this.#databases.first;
    const roles = catalogCache.byId(ROLES_ID);
    const oid = sessions.get(pid)?.role().oid;
    return roles?.kind === 'roles' && oid !== undefined ? roleWithOid(roles, oid)?.name : undefined;
  }

  /** Returns the lock waits on all nodes that respond in time. `onSilent` receives the remaining nodes. */
  async waits(onSilent: (node: number) => void): Promise<readonly Wait[]> {
    const nodes = await allNodes(this.#databases.first, onSilent);
    const sessions = nodes.flatMap((node) => node.sessions);
    const pids = new Map(sessions.flatMap(({ pid, lockIds }) => lockIds.map((id) => [id, pid])));
    const pidsOf = (parties: readonly LockParty[]): readonly number[] =>
      parties.flatMap(({ id }) => pids.get(id) ?? []);
    return nodes
      .flatMap((node) => node.queues)
      .map(({ key, isOfTable, holders, waiting }) => {
        return { key, isOfTable, holders: pidsOf(holders), waiters: pidsOf(waiting) };
      });
  }

  /**
   * Describes keys by table name and primary key. A table whose descriptor cannot be read before `signal` aborts is
   * shown by its id.
   */
  async describeKeys(
    keys: readonly Key[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<Key, KeyDescription>> {
    const ids = [...new Set(keys.flatMap((key) => tableIdOf(key) ?? []))];
    const found = await Promise.all(ids.map((id) => this.#descriptor(id, signal)));
    const tables = new Map(ids.map((id, i) => [id, found[i]]));
    return new Map(keys.map((key) => [key, describeKey(key, tables.get(tableIdOf(key) ?? 0))]));
  }

  async #descriptor(id: number, signal: AbortSignal): Promise<Descriptor | undefined> {
    const known = this.#databases.byId(id);
    if (known !== undefined || signal.aborted || !Number.isSafeInteger(id)) return known;
    try {
      return (await run(newestAnywhere(this.#databases.first.kv, id, signal)))?.descriptor;
    } catch (error) {
      if (error instanceof KvError || error === signal.reason) return undefined;
      throw error;
    }
  }
}

function describeKey(key: Key, table: Descriptor | undefined): KeyDescription {
  if (key.startsWith(TURNS_PREFIX)) return { table: 'turn', row: '' };
  const id = tableIdOf(key);
  if (id === undefined)
    return { table: spanContains(ADVISORY_LOCKS_SPAN, key) ? 'advisory lock' : 'system', row: '' };
  if (table?.kind !== 'table') return { table: table?.name ?? `table ${id}`, row: '' };
  const { prefix } = codecOf(table);
  const isRow = indexPrefixOf(key) === prefix && key.length > prefix.length;
  return { table: table.name, row: isRow ? formatRangeKey(DEFAULT_FORMAT, key, table) : '' };
}
