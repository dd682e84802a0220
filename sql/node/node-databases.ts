/**
 * The per-database state of a node. Each database has its own `SharedState`, with its catalog cache and everything
 * derived from it. The other parts of that state belong to the node and are shared.
 *
 * A state is created on first use. It is discarded when its database is dropped, or when it has neither sessions nor
 * the coord extension and too many other states are idle. Sessions of a dropped database are terminated.
 */
import { run } from '../../base/steps.ts';
import { CatalogCache } from '../catalog/store/catalog-cache.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { databaseWithOid, databasesOf } from '../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { newestAnywhere } from '../catalog/store/catalog-reads.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import type { KnownDatabases, SharedState } from '../session/node/shared-state.ts';
import type { CacheMemory } from '../../base/cache/cache-memory.ts';
import type { StatisticsCache } from '../catalog/store/statistics-cache.ts';
import { clearProgramTriggers } from '../session/run/program-triggers.ts';
import { clearPlans } from '../session/run/temporary-plans.ts';
import { threshold } from '../../base/thresholds.ts';
import type { NodeRoles } from '../catalog/store/node-roles.ts';

/** Maximum number of database states kept without a session. */
const IDLE_MAX = threshold('node-databases.IDLE_MAX', 32, 1);

export class NodeDatabases implements KnownDatabases {
  readonly first: SharedState;
  /** Called with each newer version of the roles. */
  onNewRoles: (roles: RolesDescriptor) => void = () => undefined;
  readonly #make: (cache: CatalogCache, databases: KnownDatabases) => SharedState;
  /** States by database OID, oldest first. */
  readonly #states = new Map<number, SharedState>();
  /** The newest version of the roles seen so far. */
  #roles = INITIAL_ROLES;
  readonly #nodeRoles: NodeRoles;

  constructor(
    memory: CacheMemory,
    nodeRoles: NodeRoles,
    make: (cache: CatalogCache, databases: KnownDatabases) => SharedState,
  ) {
    this.#make = make;
    this.#nodeRoles = nodeRoles;
    this.first = this.#add(new CatalogCache(FIRST_DATABASE, memory));
  }

  /** Returns the state of the database with this OID, creating it if needed. */
  stateOf(database: number): SharedState {
    const known = this.#states.get(database);
    if (known !== undefined) return known;
    this.#evictIdle();
    const { catalogCache } = this.first;
    const state = this.#add(
      new CatalogCache(database, catalogCache.memory, catalogCache.statistics),
    );
    const roles = catalogCache.byId(ROLES_ID);
    if (roles !== undefined) state.catalogCache.put(roles);
    return state;
  }

  /** Returns the state of the database whose catalog cache contains the object, if any. */
  cachedStateWith(id: number): SharedState | undefined {
    if (this.first.catalogCache.byStorageId(id) !== undefined) return this.first;
    for (const state of this.#states.values()) {
      if (state.catalogCache.byStorageId(id) !== undefined) return state;
    }
    return undefined;
  }

  /**
   * Returns the state of the database that contains the object, reading the catalog if the object is not cached.
   * Returns undefined if the object does not exist.
   */
  async findStateWith(id: number, signal: AbortSignal): Promise<SharedState | undefined> {
    const known = this.cachedStateWith(id);
    if (known !== undefined) return known;
    const found = await run(newestAnywhere(this.first.kv, id, signal));
    if (found === undefined) return undefined;
    const state = this.stateOf(found.database);
    state.catalogCache.put(found.descriptor);
    return state;
  }

  caches(): readonly CatalogCache[] {
    return Array.from(this.#states.values(), ({ catalogCache }) => catalogCache);
  }

  // -- a single `CatalogCache` view, for services that span all databases -------------------------------------

  byId(id: number): Descriptor | undefined {
    return this.cachedStateWith(id)?.catalogCache.byStorageId(id);
  }

  /** Removes a descriptor from its cache if it is older than `version`. */
  forgetOlder(id: number, version: number): void {
    const cache = this.cachedStateWith(id)?.catalogCache;
    if ((cache?.byId(id)?.version ?? version) < version) cache?.forget(id);
  }

  get statistics(): StatisticsCache {
    return this.first.catalogCache.statistics;
  }

  #add(cache: CatalogCache): SharedState {
    const state = this.#make(cache, this);
    this.#states.set(cache.database, state);
    cache.nodeRoles = this.#nodeRoles;
    cache.onRoles = (roles) => this.#onRoles(cache, roles);
    return state;
  }

  #discard(oid: number): void {
    const state = this.#states.get(oid);
    if (state === undefined) return;
    this.#states.delete(oid);
    clearPlans(state);
    clearProgramTriggers(state);
    for (const each of Object.values(state.systemCatalogs)) each.clear();
    state.catalogCache.evictAll();
  }

  #evictIdle(): void {
    const inUse = new Set(Array.from(this.first.sessions.values(), ({ database }) => database));
    for (const { oid, hasCoord } of databasesOf(this.#roles)) if (hasCoord === true) inUse.add(oid);
    const idle = [...this.#states.keys()].filter((id) => id !== FIRST_DATABASE && !inUse.has(id));
    for (const oid of idle.slice(0, -IDLE_MAX.value)) this.#discard(oid);
  }

  /** Shares a new version of the roles, read through one database, with the caches of all databases. */
  #onRoles(cache: CatalogCache, roles: RolesDescriptor): void {
    const before = this.#roles;
    // A slow read can put an old version into a cache that has been cleared meanwhile.
    if (roles.version < before.version) {
      cache.put(before);
      return;
    }
    if (roles.version > before.version) {
      this.#roles = roles;
      this.#nodeRoles.note(roles);
      this.#closeDroppedOrRenamed(before, roles);
      for (const each of this.caches()) each.put(roles);
      // No statement will look up the plans of a dropped role.
      this.first.memory.caches.statements.evictOutdated();
      this.onNewRoles(roles);
    }
    for (const session of this.first.sessions.values()) {
      if (session.database === cache.database) session.renewUser();
    }
  }

  /**
   * Discards the state of each dropped or renamed database, and terminates its sessions. Sessions and plans depend on
   * the database's name.
   */
  #closeDroppedOrRenamed(before: RolesDescriptor, roles: RolesDescriptor): void {
    for (const oid of this.#states.keys()) {
      const had = databaseWithOid(before, oid)?.name;
      const has = databaseWithOid(roles, oid)?.name;
      if (has !== undefined && (had ?? has) === has) continue;
      this.#discard(oid);
      for (const session of this.first.sessions.values()) {
        if (session.database === oid) session.terminate();
      }
    }
  }
}
