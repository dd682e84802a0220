/**
 * The databases that a node works with. Each has a `SharedState` of its own, with what is known of its catalog and all
 * that is made of that; the rest of it is the node's. One is made when it is first asked for, and goes with its database,
 * or when it has no sessions and too many others are there. Sessions of a database that was dropped are ended.
 */
import { run } from '../../src/base/steps.ts';
import { CatalogCache } from '../catalog/catalog-cache.ts';
import type { Descriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { databaseWithOid, databasesOf } from '../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { FIRST_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { AutoStatistics, TableStatistics } from '../catalog/statistics.ts';
import { newestAnywhere } from '../catalog/txn-catalog.ts';
import { FIRST_DATABASE } from '../functions/databases.ts';
import type { KnownDatabases, SharedState } from './session-context.ts';

/** Besides those that have sessions. */
const IDLE_MAX = 32;

export class NodeDatabases implements KnownDatabases {
  readonly first: SharedState;
  readonly #make: (cache: CatalogCache, databases: KnownDatabases) => SharedState;
  /** By OID, the oldest in front. */
  readonly #states = new Map<number, SharedState>();
  /** The newest that were known. */
  #roles = FIRST_ROLES;

  constructor(make: (cache: CatalogCache, databases: KnownDatabases) => SharedState) {
    this.#make = make;
    this.first = this.#add(new CatalogCache());
  }

  /** Of the database with this OID. */
  stateOf(database: number): SharedState {
    const known = this.#states.get(database);
    if (known !== undefined) return known;
    this.#makeRoom();
    const { catalogCache } = this.first;
    const state = this.#add(new CatalogCache(database, catalogCache));
    const roles = catalogCache.byId(ROLES_ID);
    if (roles !== undefined) state.catalogCache.put(roles);
    return state;
  }

  /** Of the database that an object is known to be in. */
  knowing(id: number): SharedState | undefined {
    if (this.first.catalogCache.byId(id) !== undefined) return this.first;
    for (const state of this.#states.values()) {
      if (state.catalogCache.byId(id) !== undefined) return state;
    }
    return undefined;
  }

  /** The same whatever is known; undefined: there is no such object. */
  async having(id: number, signal: AbortSignal): Promise<SharedState | undefined> {
    const known = this.knowing(id);
    if (known !== undefined) return known;
    const found = await run(newestAnywhere(this.first.kv, id, signal));
    return found && this.stateOf(found.database);
  }

  caches(): readonly CatalogCache[] {
    return Array.from(this.#states.values(), ({ catalogCache }) => catalogCache);
  }

  // -- as one `CatalogCache`, for what works for all of them ----------------------------------------------------

  byId(id: number): Descriptor | undefined {
    return this.knowing(id)?.catalogCache.byId(id);
  }

  readonly statisticsOf = (table: TableDescriptor): TableStatistics | undefined =>
    this.first.catalogCache.statisticsOf(table);

  learnStatistics(tableId: number, found: AutoStatistics | undefined): void {
    for (const cache of this.caches()) cache.learnStatistics(tableId, found);
  }

  #add(cache: CatalogCache): SharedState {
    const state = this.#make(cache, this);
    this.#states.set(cache.database, state);
    cache.onRoles = (roles) => this.#onRoles(cache, roles);
    return state;
  }

  #makeRoom(): void {
    const inUse = new Set(Array.from(this.first.sessions.values(), ({ database }) => database));
    const idle = [...this.#states.keys()].filter((id) => id !== FIRST_DATABASE && !inUse.has(id));
    for (const oid of idle.slice(0, -IDLE_MAX)) this.#states.delete(oid);
  }

  /** What one database has learned of the roles, all know. */
  #onRoles({ database }: CatalogCache, roles: RolesDescriptor): void {
    const before = this.#roles;
    if (roles.version > before.version) {
      this.#roles = roles;
      this.#endChanged(before, roles);
      this.first.statementCounts.turn(
        databasesOf(roles).some((each) => each.countsStatements === true),
      );
      for (const cache of this.caches()) cache.put(roles);
    }
    for (const session of this.first.sessions.values()) {
      if (session.database === database) session.renewUser();
    }
  }

  /** Sessions and plans go by the name that their database had. */
  #endChanged(before: RolesDescriptor, roles: RolesDescriptor): void {
    for (const oid of this.#states.keys()) {
      const had = databaseWithOid(before, oid)?.name;
      const has = databaseWithOid(roles, oid)?.name;
      if (has !== undefined && (had ?? has) === has) continue;
      this.#states.delete(oid);
      for (const session of this.first.sessions.values()) {
        if (session.database === oid) session.terminate();
      }
    }
  }
}
