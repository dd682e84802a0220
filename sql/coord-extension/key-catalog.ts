/**
 * The tables of etcd's keys, and the privileges on them, for calls outside a session. They are computed once for each
 * state of the node's catalog cache, and are outdated while the node's roles are stale (ACCESS-1).
 */
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { run, wait, type Steps } from '../../base/steps.ts';
import { relationPrivileges } from '../catalog/roles/relation-privileges.ts';
import { ownedObject, privilegesOfRole, roleWithOid } from '../catalog/roles/role-privileges.ts';
import { BOOTSTRAP, ROLES_ID, type RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import type { CatalogCache } from '../catalog/store/catalog-cache.ts';
import { isSubjectToPolicies } from '../catalog/tables/row-security.ts';
import { COORD } from '../coord/coord-schema.ts';
import { newestCoordTable } from '../coord/coord-tables.ts';
import { KeyTables } from '../coord/keys/key-tables.ts';
import { databaseFor, knownRoles } from '../login/login.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import { threshold } from '../../base/thresholds.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { describedDatabase, rolesIn } from '../catalog/roles/databases.ts';
import { isKnownCurrentAt, tableAt } from '../catalog/store/past-tables.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';

const USERS_MAX = threshold('key-catalog.USERS_MAX', 1024, 1);

export interface KeyRole {
  readonly oid: number;
  /** The ACL letters of the role's privileges on the keys. Undefined if it may not even use the extension. */
  readonly privileges: string | undefined;
}

export class KeyCatalogVersion {
  readonly cache: CatalogCache;
  readonly generation: number;
  readonly tables: KeyTables;
  readonly roles: RolesDescriptor;
  readonly #users = new Map<number, KeyRole>();

  constructor(cache: CatalogCache, generation: number, tables: KeyTables, roles: RolesDescriptor) {
    this.cache = cache;
    this.generation = generation;
    this.tables = tables;
    this.roles = roles;
  }

  roleOf(oid: number): KeyRole {
    let role = this.#users.get(oid);
    if (role === undefined) {
      if (this.#users.size === USERS_MAX.value) this.#users.clear();
      this.#users.set(oid, (role = this.#describe(oid)));
    }
    return role;
  }

  #describe(oid: number): KeyRole {
    if (roleWithOid(this.roles, oid)?.canLogin !== true) return { oid, privileges: undefined };
    return { oid, privileges: privilegesOnKeys(this.roles, this.tables.keys.table, oid) };
  }

  isSuperuser(oid: number): boolean {
    return roleWithOid(this.roles, oid)?.isSuperuser === true;
  }
}

function privilegesOnKeys(
  roles: RolesDescriptor,
  table: TableDescriptor,
  oid: number,
): string | undefined {
  const granted = privilegesOfRole(roles, oid);
  const database = ownedObject(roles, 'd', describedDatabase(roles));
  if (!granted.has('d', database, 'c') || !granted.canUse(COORD)) return undefined;
  const onTable = relationPrivileges(granted, table);
  return isSubjectToPolicies(table, granted) ? '' : onTable;
}

export class KeyCatalog {
  readonly kv: KvClient;
  readonly #shared: SharedState;
  readonly #database: string;
  readonly #aliases: readonly string[];
  #known: KeyCatalogVersion | undefined;

  /** `shared` is the state of the first database, and `aliases` are its other names. */
  constructor(shared: SharedState, database: string, aliases: readonly string[]) {
    this.kv = shared.kv;
    this.#shared = shared;
    this.#database = database;
    this.#aliases = aliases;
  }

  /** The revocation mark that a current version accounts for. */
  get verifiedTs(): Timestamp {
    return this.#shared.nodeRoles.verifiedTs;
  }

  isCurrent({ cache, generation }: KeyCatalogVersion): boolean {
    if (cache.generation !== generation || this.#shared.nodeRoles.isStale) return false;
    // The state of an idle database can be evicted, and its cache then gets no invalidations.
    return this.#shared.databases.stateOf(cache.database).catalogCache === cache;
  }

  /** Fails with 42704 if the extension is not installed, and with 3D000 if the database does not exist. */
  load(signal: AbortSignal): MaybePromise<KeyCatalogVersion> {
    return run(this.#load(signal));
  }

  /**
   * ACCESS-2: returns whether a role that may read the keys now could also read them at `ts`. Throws `too_old` if the
   * catalog's history does not tell.
   */
  couldRead(
    version: KeyCatalogVersion,
    oid: number,
    ts: Timestamp,
    signal: AbortSignal,
  ): MaybePromise<boolean> {
    const { nodeRoles, kv } = this.#shared;
    const { cache, tables } = version;
    const { table } = tables.keys;
    const isUnchanged = nodeRoles.isUnchangedSince(ts) && isKnownCurrentAt(table, ts);
    if (isUnchanged || version.isSuperuser(oid)) return true;
    const reading = Promise.all([
      nodeRoles.at(ts, signal),
      tableAt({ kv, catalogCache: cache }, table, ts, signal),
    ]);
    return reading.then(([roles, then]) => {
      const privileges = then && privilegesOnKeys(rolesIn(roles, cache.database), then, oid);
      return privileges?.includes('r') === true;
    });
  }

  /** ACCESS-1: returns false if the role may have been unable to read the keys at some time from `first` to `last`. */
  couldReadSince(first: KeyCatalogVersion, last: KeyCatalogVersion, oid: number): boolean {
    if (oid === BOOTSTRAP) return true;
    const { table } = last.tables.keys;
    if (table.version !== first.tables.keys.table.version) return false;
    const seen = this.#shared.nodeRoles.versionsSince(first.roles) ?? [];
    const hasGap = (seen.at(-1)?.version ?? Infinity) - first.roles.version >= seen.length;
    return (
      !hasGap &&
      seen.every((roles) =>
        privilegesOnKeys(rolesIn(roles, last.cache.database), table, oid)?.includes('r'),
      )
    );
  }

  /** Must be called after a `SchemaMismatch`. */
  forget(tableId: number): void {
    this.#known?.cache.forget(tableId);
  }

  *#load(signal: AbortSignal): Steps<KeyCatalogVersion> {
    for (;;) {
      const first = yield* wait(knownRoles(this.#shared));
      const { oid } = databaseFor(first, { database: this.#database, user: '' }, this.#aliases);
      const state = this.#shared.databases.stateOf(oid);
      const cache = state.catalogCache;
      // This loop ends only when all three tables are cached at once, which a full budget would prevent.
      for (const name of ['kv', 'kv_state', 'leases']) cache.pin(COORD, name);
      cache.put(first);
      // The cache has the roles as this database sees them, and possibly a newer version.
      const roles = cache.byId(ROLES_ID) as RolesDescriptor;
      const { generation } = cache;
      const tables = KeyTables.reusing(this.#known?.tables, {
        keys: yield* newestCoordTable(state, 'kv', signal),
        state: yield* newestCoordTable(state, 'kv_state', signal),
        leases: yield* newestCoordTable(state, 'leases', signal),
      });
      // Reads that had to wait may have seen different installations of the extension.
      if (cache.generation !== generation) continue;
      return (this.#known = new KeyCatalogVersion(cache, generation, tables, roles));
    }
  }
}
