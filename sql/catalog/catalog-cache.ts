/**
 * What this node knows of the catalog: descriptors by name and by id, the newest seen, and what names without a schema
 * stand for under a search path. It may be behind: every request names the version it was planned with, the fence of
 * the table answers with the one in force, and then what is known here is dropped. That a relation is *not* there no
 * fence says; it is known only as part of what a name stands for, and `announce` ends that: see `CatalogNews`.
 * Bounded; shared by all sessions that a node has in one database.
 */
import type { Descriptor, TableDescriptor } from './descriptors.ts';
import { keyNameOf } from './descriptors.ts';
import type { AutoStatistics, TableStatistics } from './statistics.ts';
import { FIRST_DATABASE } from '../functions/databases.ts';
import { DatabaseKeys } from './catalog-keys.ts';
import { rolesIn } from './roles/databases.ts';
import type { RolesDescriptor } from './roles/roles-descriptor.ts';

const DESCRIPTORS_MAX = 20000;
const MEANINGS_MAX = 20000;

export class CatalogCache {
  /** Its OID. */
  readonly database: number;
  readonly keys: DatabaseKeys;
  readonly #byId = new Map<number, Descriptor>();
  readonly #ids = new Map<string, number>();
  /** By name, without the schema. */
  readonly #namesakes = new Map<string, Set<number>>();
  /** By name, then by search path: the relation that is found. Paths are compared as objects (`Settings`). */
  #meanings = new Map<string, Map<readonly string[], number>>();
  #meaningCount = 0;
  /** Raised whenever something known changes: who keeps conclusions compares it first. */
  #generation = 0;
  #epoch = 0;
  /** By table. Never wrong, only old: so they stay when all else is forgotten. */
  readonly #statistics: Map<number, AutoStatistics>;
  #statisticsVersion = 0;
  #overloadedNames: readonly string[] = [];
  /** Told when other roles are known than before. */
  onRoles: (roles: RolesDescriptor) => void = () => undefined;

  /** `other`: one with which it shares the statistics. */
  constructor(database = FIRST_DATABASE, other?: CatalogCache) {
    this.database = database;
    this.keys = new DatabaseKeys(database);
    this.#statistics = other === undefined ? new Map<number, AutoStatistics>() : other.#statistics;
  }

  get generation(): number {
    return this.#generation;
  }

  /** Raised by every announcement: what was looked up before it says nothing of what is not there. */
  get epoch(): number {
    return this.#epoch;
  }

  /** See `RolesDescriptor.overloadedNames`. A plan is stale once this list is longer than when it was made. */
  get overloadedNames(): readonly string[] {
    return this.#overloadedNames;
  }

  /** Raised whenever `statisticsOf` may answer otherwise for the same descriptor. */
  get statisticsVersion(): number {
    return this.#statisticsVersion;
  }

  /** The newer of what the statement ANALYZE has found, and a node by itself. */
  readonly statisticsOf = (table: TableDescriptor): TableStatistics | undefined => {
    const found = this.#statistics.get(table.id);
    const isNewer = found !== undefined && found.afterCount >= (table.analyses?.count ?? 0);
    return isNewer ? found.statistics : table.statistics;
  };

  /** `found` undefined: the table is gone. */
  learnStatistics(tableId: number, found: AutoStatistics | undefined): void {
    this.#statistics.delete(tableId);
    const hasRoom = this.#statistics.size < DESCRIPTORS_MAX;
    if (found !== undefined && hasRoom) this.#statistics.set(tableId, found);
    this.#statisticsVersion++;
    this.#generation++;
  }

  byId(id: number): Descriptor | undefined {
    return this.#byId.get(id);
  }

  byName(schema: string, name: string): Descriptor | undefined {
    const id = this.#ids.get(`${schema}\0${name}`);
    return id === undefined ? undefined : this.#byId.get(id);
  }

  /** What a name without schema stands for, if nothing can be in front of it. */
  inPath(path: readonly string[], name: string): Descriptor | undefined {
    const [first] = path;
    const known = first === undefined ? undefined : this.byName(first, name);
    if (known !== undefined) return known;
    const id = this.#meanings.get(name)?.get(path);
    const found = id === undefined ? undefined : this.#byId.get(id);
    return found !== undefined && keyNameOf(found) === name ? found : undefined;
  }

  /** Learns what `inPath` answers. `epoch`: when the schemas of the path were begun to be looked through. */
  learnInPath(path: readonly string[], descriptor: Descriptor, epoch: number): void {
    if (epoch !== this.#epoch || descriptor.schema === path[0]) return;
    if (this.#meaningCount >= MEANINGS_MAX) this.#forgetMeanings();
    const name = keyNameOf(descriptor);
    let meanings = this.#meanings.get(name);
    if (meanings === undefined) {
      meanings = new Map();
      this.#meanings.set(name, meanings);
    }
    if (!meanings.has(path)) this.#meaningCount++;
    meanings.set(path, descriptor.id);
  }

  /** Learns a committed descriptor; one older than what is known changes nothing. */
  put(descriptor: Descriptor): void {
    const known = this.#byId.get(descriptor.id);
    if (known !== undefined) {
      if (known.version >= descriptor.version) return;
      this.forget(descriptor.id);
    }
    if (this.#byId.size >= DESCRIPTORS_MAX) this.clear();
    const own = seenFrom(this.database, descriptor);
    this.#byId.set(descriptor.id, own);
    this.#ids.set(nameOf(descriptor), descriptor.id);
    const name = keyNameOf(descriptor);
    this.#namesakes.set(name, (this.#namesakes.get(name) ?? new Set<number>()).add(descriptor.id));
    this.#generation++;
    if (own.kind !== 'roles') return;
    const { overloadedNames = [] } = own;
    if (overloadedNames.length > this.#overloadedNames.length) {
      this.#overloadedNames = overloadedNames;
      this.#epoch++;
    }
    this.onRoles(own);
  }

  /**
   * A change of the catalog has just committed. Where it gave a relation its name, that may stand in front of others of
   * the same name: those are forgotten, and with them the plans that were made with them.
   */
  announce(descriptor: Descriptor): void {
    const { id } = descriptor;
    const name = keyNameOf(descriptor);
    const known = this.#byId.get(id);
    if (known === undefined || nameOf(known) !== nameOf(descriptor)) {
      this.#epoch++;
      this.#meaningCount -= this.#meanings.get(name)?.size ?? 0;
      this.#meanings.delete(name);
      for (const other of this.#namesakes.get(name) ?? []) this.forget(other);
    }
    this.put(descriptor);
  }

  forget(id: number): void {
    const known = this.#byId.get(id);
    if (known === undefined) return;
    this.#byId.delete(id);
    const name = nameOf(known);
    if (this.#ids.get(name) === id) this.#ids.delete(name);
    const namesakes = this.#namesakes.get(keyNameOf(known));
    namesakes?.delete(id);
    if (namesakes?.size === 0) this.#namesakes.delete(keyNameOf(known));
    this.#generation++;
  }

  clear(): void {
    this.#byId.clear();
    this.#ids.clear();
    this.#namesakes.clear();
    this.#forgetMeanings();
    this.#epoch++;
    this.#generation++;
  }

  #forgetMeanings(): void {
    this.#meanings = new Map();
    this.#meaningCount = 0;
  }
}

/** Roles are the same in all databases, but what they say of the things in one. */
export function seenFrom(database: number, descriptor: Descriptor): Descriptor {
  return descriptor.kind === 'roles' ? rolesIn(descriptor, database) : descriptor;
}

function nameOf(descriptor: Descriptor): string {
  return `${descriptor.schema}\0${keyNameOf(descriptor)}`;
}
