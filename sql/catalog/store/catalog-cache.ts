/**
 * A node's cache of the catalog. It holds the newest descriptors seen, by name and by id, and the resolution of
 * unqualified names under each search path. The cache is bounded, and is shared by all of the node's sessions in one
 * database.
 *
 * The cache may be stale. Every request carries the schema version that it was planned with. If the table's schema
 * fence has another version, the cached descriptor is dropped.
 *
 * No fence can confirm that a relation does *not* exist. Absence is therefore cached only implicitly, in the resolution
 * of an unqualified name, and `announce` invalidates it (see `CatalogInvalidator`).
 */
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import { DatabaseKeys } from './catalog-keys.ts';
import { DecodedDescriptors } from './decoded-descriptors.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import { storageIdOf } from '../descriptors.ts';
import { keyNameOf } from '../namespaces.ts';
import { rolesIn } from '../roles/databases.ts';
import type { RolesDescriptor } from '../roles/roles-descriptor.ts';
import type { AutoStatistics, TableStatistics } from '../tables/statistics.ts';
import type { Collation } from '../../types/text/collation.ts';
import { isSameBehavior } from '../../types/text/collation.ts';
import { defaultCollationIn } from '../roles/database-locale.ts';

const DESCRIPTORS_MAX = 20000;
const RESOLUTIONS_MAX = 20000;

export class CatalogCache {
  /** The OID of the database. */
  readonly database: number;
  readonly keys: DatabaseKeys;
  /** True once the database is known to have its dependency graph, which it then keeps (schema-version.ts). */
  hasGraph = false;
  /** True if a read has found no event trigger, and none has been announced since. Like any absence, it may be stale. */
  lacksEventTriggers = false;
  readonly decoded = new DecodedDescriptors();
  readonly #byId = new Map<number, Descriptor>();
  /** The cached tables that have moved, by storage id. */
  readonly #moved = new Map<number, Descriptor>();
  readonly #ids = new Map<string, number>();
  /** The ids of the cached descriptors, by unqualified name. */
  readonly #idsByUnqualifiedName = new Map<string, Set<number>>();
  /**
   * The id that an unqualified name resolves to, by name and then by search path. Paths are compared by object identity
   * (see `Settings`).
   */
  #resolutions = new Map<string, Map<readonly string[], number>>();
  #resolutionCount = 0;
  /**
   * Incremented on every change to the cache. Code that caches derived results, such as plans, compares it before using
   * them.
   */
  #generation = 0;
  #stamp = { generation: 0 };
  #epoch = 0;
  /**
   * Automatically collected statistics, by table id. They can be outdated but never cause wrong results, so `clear`
   * keeps them.
   */
  readonly #statistics: Map<number, AutoStatistics>;
  #statisticsVersion = 0;
  #overloadedNames: readonly string[] = [];
  #collation: Collation | undefined;
  /** Called when a new version of the roles descriptor is cached. */
  onRoles: (roles: RolesDescriptor) => void = () => undefined;

  /** If `other` is given, the new cache shares its statistics. */
  constructor(database = FIRST_DATABASE, other?: CatalogCache) {
    this.database = database;
    this.keys = new DatabaseKeys(database);
    this.#statistics = other === undefined ? new Map<number, AutoStatistics>() : other.#statistics;
  }

  get generation(): number {
    return this.#generation;
  }

  /** An object that is replaced on every change to the cache. Unlike `generation`, it differs between two caches. */
  get stamp(): object {
    if (this.#stamp.generation !== this.#generation) this.#stamp = { generation: this.#generation };
    return this.#stamp;
  }

  /**
   * Incremented whenever a name may have come into existence. A lookup that began in an earlier epoch does not prove
   * that a name is absent.
   */
  get epoch(): number {
    return this.#epoch;
  }

  /**
   * The built-in names that user-defined routines overload (`RolesDescriptor.overloadedNames`). A plan is stale if this
   * is no longer the list that it was planned with. The list is also replaced when the database's locale changes.
   */
  get overloadedNames(): readonly string[] {
    return this.#overloadedNames;
  }

  /** Incremented whenever `statisticsOf` may return a different result for the same descriptor. */
  get statisticsVersion(): number {
    return this.#statisticsVersion;
  }

  /** Returns the newer of the statistics from an ANALYZE statement and those from automatic analysis. */
  readonly statisticsOf = (table: TableDescriptor): TableStatistics | undefined => {
    const found = this.#statistics.get(table.id);
    const isNewer = found !== undefined && found.afterCount >= (table.analyses?.count ?? 0);
    return isNewer ? found.statistics : table.statistics;
  };

  /** Caches the automatic statistics of a table. `found` is undefined if the table was dropped. */
  putStatistics(tableId: number, found: AutoStatistics | undefined): void {
    this.#statistics.delete(tableId);
    const hasRoom = this.#statistics.size < DESCRIPTORS_MAX;
    if (found !== undefined && hasRoom) this.#statistics.set(tableId, found);
    this.#statisticsVersion++;
    this.#generation++;
  }

  byId(id: number): Descriptor | undefined {
    return this.#byId.get(id);
  }

  /** Like `byId`, for an id from a key, a fence or an error of the key-value layer. It also accepts an OID. */
  byStorageId(id: number): Descriptor | undefined {
    return this.#byId.get(id) ?? this.#moved.get(id);
  }

  /** Returns the OID of a cached table with this storage id, or else the id itself. */
  oidOf(storageId: number): number {
    return this.#moved.get(storageId)?.id ?? storageId;
  }

  byName(schema: string, name: string): Descriptor | undefined {
    const id = this.#ids.get(`${schema}\0${name}`);
    return id === undefined ? undefined : this.#byId.get(id);
  }

  /**
   * Resolves an unqualified name from the cache. Returns undefined unless it is known that no earlier schema in `path`
   * has that name.
   */
  inPath(path: readonly string[], name: string): Descriptor | undefined {
    const [first] = path;
    const known = first === undefined ? undefined : this.byName(first, name);
    if (known !== undefined) return known;
    const id = this.#resolutions.get(name)?.get(path);
    const found = id === undefined ? undefined : this.#byId.get(id);
    return found !== undefined && keyNameOf(found) === name ? found : undefined;
  }

  /**
   * Caches the resolution of an unqualified name for `inPath`. `epoch` is the cache's epoch at the start of the search
   * through the path.
   */
  putInPath(path: readonly string[], descriptor: Descriptor, epoch: number): void {
    if (epoch !== this.#epoch || descriptor.schema === path[0]) return;
    if (this.#resolutionCount >= RESOLUTIONS_MAX) this.#clearResolutions();
    const name = keyNameOf(descriptor);
    let meanings = this.#resolutions.get(name);
    if (meanings === undefined) {
      meanings = new Map();
      this.#resolutions.set(name, meanings);
    }
    if (!meanings.has(path)) this.#resolutionCount++;
    meanings.set(path, descriptor.id);
  }

  /** Caches a committed descriptor. Does nothing if the same or a newer version is already cached. */
  put(descriptor: Descriptor): void {
    const known = this.#byId.get(descriptor.id);
    if (known !== undefined) {
      if (known.version >= descriptor.version) return;
      this.forget(descriptor.id);
    }
    if (this.#byId.size >= DESCRIPTORS_MAX) this.clear();
    const own = seenFrom(this.database, descriptor);
    this.#byId.set(descriptor.id, own);
    if (storageIdOf(own) !== own.id) this.#moved.set(storageIdOf(own), own);
    this.#ids.set(nameOf(descriptor), descriptor.id);
    const name = keyNameOf(descriptor);
    this.#idsByUnqualifiedName.set(
      name,
      (this.#idsByUnqualifiedName.get(name) ?? new Set<number>()).add(descriptor.id),
    );
    this.#generation++;
    if (own.kind === 'event trigger') this.lacksEventTriggers = false;
    if (own.kind !== 'roles') return;
    const { overloadedNames = [] } = own;
    if (overloadedNames.length > this.#overloadedNames.length) {
      this.#overloadedNames = overloadedNames;
      this.#epoch++;
    }
    if (!isSameBehavior(this.#collation, defaultCollationIn(own))) {
      this.#collation = defaultCollationIn(own);
      this.#overloadedNames = [...this.#overloadedNames];
      this.#epoch++;
    }
    this.onRoles(own);
  }

  /**
   * Caches a descriptor whose change has just committed. If the object has a new name, it may now shadow objects of
   * that name in other schemas. Those are evicted, which also invalidates the plans that use them.
   */
  announce(descriptor: Descriptor): void {
    const { id } = descriptor;
    const name = keyNameOf(descriptor);
    const known = this.#byId.get(id);
    if (known === undefined || nameOf(known) !== nameOf(descriptor)) {
      this.#epoch++;
      this.#resolutionCount -= this.#resolutions.get(name)?.size ?? 0;
      this.#resolutions.delete(name);
      for (const other of this.#idsByUnqualifiedName.get(name) ?? []) this.forget(other);
      if (descriptor.kind === 'overloads' && this.#overloadedNames.includes(descriptor.name)) {
        // A plan that calls the built-in function depends only on the identity of this list.
        this.#overloadedNames = [...this.#overloadedNames];
        this.#generation++;
      }
    }
    this.put(descriptor);
  }

  forget(oidOrStorageId: number): void {
    const known = this.byStorageId(oidOrStorageId);
    if (known === undefined) return;
    const { id } = known;
    this.#moved.delete(storageIdOf(known));
    this.#byId.delete(id);
    const name = nameOf(known);
    if (this.#ids.get(name) === id) this.#ids.delete(name);
    const namesakes = this.#idsByUnqualifiedName.get(keyNameOf(known));
    namesakes?.delete(id);
    if (namesakes?.size === 0) this.#idsByUnqualifiedName.delete(keyNameOf(known));
    this.#generation++;
  }

  clear(): void {
    this.lacksEventTriggers = false;
    this.#byId.clear();
    this.#moved.clear();
    this.#ids.clear();
    this.#idsByUnqualifiedName.clear();
    this.#clearResolutions();
    this.#epoch++;
    this.#generation++;
  }

  #clearResolutions(): void {
    this.#resolutions = new Map();
    this.#resolutionCount = 0;
  }
}

/**
 * Returns the descriptor as `database` sees it. Only the roles descriptor differs, because it contains per-database
 * privileges and settings.
 */
export function seenFrom(database: number, descriptor: Descriptor): Descriptor {
  return descriptor.kind === 'roles' ? rolesIn(descriptor, database) : descriptor;
}

function nameOf(descriptor: Descriptor): string {
  return `${descriptor.schema}\0${keyNameOf(descriptor)}`;
}
