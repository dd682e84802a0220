/**
 * A node's cache of the catalog. It holds the newest descriptors seen, by name and by id, and the resolution of
 * unqualified names under each search path. The cache is shared by all of the node's sessions in one database. Any
 * descriptor can be evicted at any time, except for the roles and those that are pinned.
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
import type { Descriptor } from '../descriptors.ts';
import { storageIdOf } from '../descriptors.ts';
import { keyNameOf } from '../namespaces.ts';
import { rolesIn } from '../roles/databases.ts';
import type { RolesDescriptor } from '../roles/roles-descriptor.ts';
import type { Collation } from '../../types/text/collation.ts';
import { isSameBehavior } from '../../types/text/collation.ts';
import { defaultCollationIn } from '../roles/database-locale.ts';
import { CacheMemory } from '../../../base/cache/cache-memory.ts';
import { Charge } from '../../../base/cache/cache-pool.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { usedDescriptorBytes } from './descriptor-size.ts';
import { StatisticsCache } from './statistics-cache.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { NodeRoles } from './node-roles.ts';

const RESOLUTIONS_MAX = threshold('catalog-cache.RESOLUTIONS_MAX', 20000, 1);
const RESOLUTION_BYTES = 300;
const EVICTED_VERSIONS_MAX = threshold('catalog-cache.EVICTED_VERSIONS_MAX', 1024, 1);
/** The budget of a cache that serves one task, and is garbage afterwards. */
const PRIVATE_BYTES = threshold('catalog-cache.PRIVATE_BYTES', 4 << 20, 8192);

interface Entry {
  readonly descriptor: Descriptor;
  readonly charge: Charge;
}

export class CatalogCache {
  /** The OID of the database. */
  readonly database: number;
  readonly keys: DatabaseKeys;
  /** True once the database is known to have its dependency graph, which it then keeps (schema-version.ts). */
  hasGraph = false;
  /** True if a read has found no event trigger, and none has been announced since. Like any absence, it may be stale. */
  lacksEventTriggers = false;
  /** A descriptor that was read before a `clear` must not stay cached, because it may have changed unnoticed. */
  clearCount = 0;
  readonly memory: CacheMemory;
  readonly decoded: DecodedDescriptors;
  /** Statistics can be outdated but never cause wrong results, so `clear` keeps them. */
  readonly statistics: StatisticsCache;
  readonly statisticsOf: StatisticsCache['forPlanning'];
  readonly #byId = new Map<number, Entry>();
  /** The cached tables that have moved, by storage id. */
  readonly #moved = new Map<number, Descriptor>();
  readonly #ids = new Map<string, number>();
  readonly #pinnedNames = new Set<string>();
  /**
   * The versions of recently evicted descriptors, by id. A read that began before a change can end after the new
   * version is evicted. Its result must not be cached, because types and some other objects have no schema fence.
   */
  readonly #evictedVersions = new LruCache<number, number>(EVICTED_VERSIONS_MAX.value);
  /** The ids of the cached descriptors, by unqualified name. */
  readonly #idsByUnqualifiedName = new Map<string, Set<number>>();
  /**
   * The id that an unqualified name resolves to, by name and then by search path. Paths are compared by object identity
   * (see `Settings`).
   */
  #resolutions = new Map<string, Map<readonly string[], number>>();
  #resolutionCount = 0;
  readonly #resolutionCharge: Charge;
  /**
   * Incremented on every change to the cache. Code that caches derived results, such as plans, compares it before using
   * them.
   */
  #generation = 0;
  #stamp = { generation: 0 };
  #epoch = 0;
  #overloadedNames: readonly string[] = [];
  #collation: Collation | undefined;
  /** Tells whether the cached roles are stale. Undefined for a cache that serves only one task. */
  nodeRoles: NodeRoles | undefined;
  /** Called when a new version of the roles descriptor is cached. */
  onRoles: (roles: RolesDescriptor) => void = () => undefined;

  constructor(
    database = FIRST_DATABASE,
    memory = new CacheMemory(PRIVATE_BYTES.value),
    statistics = new StatisticsCache(memory.statistics),
  ) {
    this.database = database;
    this.keys = new DatabaseKeys(database);
    this.memory = memory;
    this.decoded = new DecodedDescriptors(memory.descriptors);
    this.statistics = statistics;
    this.statisticsOf = statistics.forPlanning;
    this.#resolutionCharge = new Charge(memory.descriptors, {
      evict: () => this.#clearResolutions(),
    });
  }

  get generation(): number {
    return this.#generation + this.statistics.version;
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

  byId(id: number): Descriptor | undefined {
    const entry = this.#byId.get(id);
    if (entry === undefined) return undefined;
    entry.charge.isUsed = true;
    return entry.descriptor;
  }

  /** Like `byId`, for an id from a key, a fence or an error of the key-value layer. It also accepts an OID. */
  byStorageId(id: number): Descriptor | undefined {
    return this.byId(id) ?? this.#moved.get(id);
  }

  /** Returns the OID of a cached table with this storage id, or else the id itself. */
  oidOf(storageId: number): number {
    return this.#moved.get(storageId)?.id ?? storageId;
  }

  byName(schema: string, name: string): Descriptor | undefined {
    const id = this.#ids.get(`${schema}\0${name}`);
    return id === undefined ? undefined : this.byId(id);
  }

  /**
   * Resolves an unqualified name from the cache. Returns undefined unless it is known that no earlier schema in `path`
   * has that name.
   */
  inPath(path: readonly string[], name: string): Descriptor | undefined {
    const [first] = path;
    const known = first === undefined ? undefined : this.byName(first, name);
    if (known !== undefined) return known;
    this.#resolutionCharge.isUsed = true;
    const id = this.#resolutions.get(name)?.get(path);
    const found = id === undefined ? undefined : this.byId(id);
    return found !== undefined && keyNameOf(found) === name ? found : undefined;
  }

  /**
   * Caches the resolution of an unqualified name for `inPath`. `epoch` is the cache's epoch at the start of the search
   * through the path.
   */
  putInPath(path: readonly string[], descriptor: Descriptor, epoch: number): void {
    if (epoch !== this.#epoch || descriptor.schema === path[0]) return;
    if (this.#resolutionCount >= RESOLUTIONS_MAX.value) this.#clearResolutions();
    const name = keyNameOf(descriptor);
    let meanings = this.#resolutions.get(name);
    if (meanings === undefined) {
      meanings = new Map();
      this.#resolutions.set(name, meanings);
    }
    if (!meanings.has(path)) this.#resolutionCount++;
    meanings.set(path, descriptor.id);
    this.#resolutionCharge.resize(this.#resolutionCount * RESOLUTION_BYTES);
  }

  /** Exempts the descriptor with this name from eviction and from the budget. It can still be invalidated. */
  pin(schema: string, name: string): void {
    this.#pinnedNames.add(`${schema}\0${name}`);
    const known = this.byName(schema, name);
    if (known !== undefined) this.#byId.get(known.id)?.charge.release();
  }

  /** Caches a committed descriptor. Does nothing if the same or a newer version is already cached. */
  put(descriptor: Descriptor, encoded?: Uint8Array): void {
    if (descriptor.version < (this.#evictedVersions.get(descriptor.id) ?? 0)) return;
    const known = this.byId(descriptor.id);
    if (known !== undefined) {
      if (known.version >= descriptor.version) return;
      this.#remove(known);
    }
    const own = seenFrom(this.database, descriptor);
    const charge = new Charge(this.memory.descriptors, { evict: () => this.#evict(own) });
    this.#byId.set(own.id, { descriptor: own, charge });
    if (storageIdOf(own) !== own.id) this.#moved.set(storageIdOf(own), own);
    this.#ids.set(nameOf(descriptor), descriptor.id);
    const name = keyNameOf(descriptor);
    this.#idsByUnqualifiedName.set(
      name,
      (this.#idsByUnqualifiedName.get(name) ?? new Set<number>()).add(descriptor.id),
    );
    this.#generation++;
    if (own.kind === 'event trigger') this.lacksEventTriggers = false;
    // Sessions check privileges without waiting for a read, so the roles must stay.
    if (own.kind === 'roles') {
      this.#noteRoles(own);
      return;
    }
    this.decoded.handOver(this.keys.descriptor(own.id), own, encoded);
    if (!this.#pinnedNames.has(nameOf(own))) charge.resize(usedDescriptorBytes(own));
  }

  /** Like `put`, for the result of a read that began when the cache had this `clearCount`. */
  putRead(descriptor: Descriptor, clearCount: number): void {
    if (clearCount === this.clearCount) this.put(descriptor);
  }

  #evict({ id, version }: Descriptor): void {
    this.forget(id);
    if (version > 1) this.#evictedVersions.set(id, version);
  }

  #noteRoles(own: RolesDescriptor): void {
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
   * `clearCount` is as for `putRead`.
   */
  announce(descriptor: Descriptor, clearCount: number, encoded?: Uint8Array): void {
    const { id } = descriptor;
    const name = keyNameOf(descriptor);
    const known = this.byId(id);
    if (known === undefined || nameOf(known) !== nameOf(descriptor)) {
      this.#epoch++;
      this.#forgetResolutions(name);
      for (const other of this.#idsByUnqualifiedName.get(name) ?? []) this.forget(other);
      if (descriptor.kind === 'overloads' && this.#overloadedNames.includes(descriptor.name)) {
        // A plan that calls the built-in function depends only on the identity of this list.
        this.#overloadedNames = [...this.#overloadedNames];
        this.#generation++;
      }
    }
    if (clearCount === this.clearCount || descriptor.kind === 'roles')
      this.put(descriptor, encoded);
    else this.forget(id);
  }

  forget(oidOrStorageId: number): void {
    const known = this.byStorageId(oidOrStorageId);
    const id = known?.id ?? oidOrStorageId;
    // An object with a fixed OID starts at version 1 if it is created again.
    this.#evictedVersions.delete(id);
    // A later read must give a new object. Otherwise old plans would be valid again, although `announce` has not
    // checked their names in the meantime.
    this.decoded.forget(this.keys.descriptor(id));
    if (known === undefined) return;
    this.#remove(known);
    const name = keyNameOf(known);
    if (!this.#idsByUnqualifiedName.has(name)) this.#forgetResolutions(name);
  }

  #remove(known: Descriptor): void {
    const { id } = known;
    this.#byId.get(id)?.charge.release();
    this.#moved.delete(storageIdOf(known));
    this.#byId.delete(id);
    const name = nameOf(known);
    if (this.#ids.get(name) === id) this.#ids.delete(name);
    const namesakes = this.#idsByUnqualifiedName.get(keyNameOf(known));
    namesakes?.delete(id);
    if (namesakes?.size === 0) this.#idsByUnqualifiedName.delete(keyNameOf(known));
    this.#generation++;
    this.memory.noteRemovedDescriptor(usedDescriptorBytes(known));
  }

  /** Releases all charges. Sessions that are still ending can go on using the cache. */
  evictAll(): void {
    for (const { charge } of this.#byId.values()) if (charge.bytes > 0) charge.evict();
    this.decoded.clear();
    this.#clearResolutions();
  }

  clear(): void {
    this.evictAll();
    this.clearCount++;
    this.lacksEventTriggers = false;
    this.#byId.clear();
    this.#moved.clear();
    this.#evictedVersions.clear();
    this.#ids.clear();
    this.#idsByUnqualifiedName.clear();
    this.#epoch++;
    this.#generation++;
  }

  #forgetResolutions(name: string): void {
    this.#resolutionCount -= this.#resolutions.get(name)?.size ?? 0;
    this.#resolutions.delete(name);
    this.#resolutionCharge.resize(this.#resolutionCount * RESOLUTION_BYTES);
  }

  #clearResolutions(): void {
    this.#resolutionCharge.release();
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
