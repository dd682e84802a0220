/**
 * Looks up the newest committed descriptors, regardless of any transaction's snapshot. They come from the node's cache
 * or from a short separate read, and never join a read set.
 */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Descriptor } from '../descriptors.ts';
import { rolesIn } from '../roles/databases.ts';
import type { RolesDescriptor } from '../roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../roles/roles-descriptor.ts';
import { TEMPORARY_SCHEMA, isTemporaryId } from '../temporary/temporary-ids.ts';
import type { TemporaryStore } from '../temporary/temporary-store.ts';
import type { CatalogCache } from './catalog-cache.ts';
import type { NameEntry } from './descriptor-codec.ts';
import { decodeName } from './descriptor-codec.ts';
import { READ_BYTES, newestIn, readDescriptor } from './catalog-reads.ts';

export interface NamedDescriptor {
  readonly kind: NameEntry['kind'];
  /** The named object or, if the name is that of an index, its table. */
  readonly descriptor: Descriptor;
}

interface Caller {
  readonly signal: AbortSignal;
  readonly temporary?: TemporaryStore;
}

export class NewestCatalog {
  readonly #kv: KvClient;
  readonly #cache: CatalogCache;
  readonly #caller: Caller;

  constructor(kv: KvClient, cache: CatalogCache, caller: Caller) {
    this.#kv = kv;
    this.#cache = cache;
    this.#caller = caller;
  }

  /**
   * Resolves a name to the newest descriptor in the first of `schemas` that has it. Uses the node's cache if possible.
   */
  *inPath(schemas: readonly string[], name: string): Steps<Descriptor | undefined> {
    const cache = this.#cache;
    const known = cache.inPath(schemas, name);
    if (known !== undefined) return known;
    const { epoch } = cache;
    for (const schema of schemas) {
      if (schema === TEMPORARY_SCHEMA) continue;
      const found = cache.byName(schema, name) ?? (yield* this.#lookUp(schema, name));
      if (found === undefined) continue;
      cache.putInPath(schemas, found, epoch);
      return found;
    }
    return undefined;
  }

  /** Reads and caches the newest descriptor with this name. Returns undefined for the name of an index. */
  *#lookUp(schema: string, name: string): Steps<Descriptor | undefined> {
    const { clearCount } = this.#cache;
    const found = yield* this.readByName(schema, name);
    if (found === undefined || found.kind === 'index') return undefined;
    this.#cache.putRead(found.descriptor, clearCount);
    return found.descriptor;
  }

  /** Reads the newest descriptor with this name in a separate transaction, bypassing the cache. */
  *readByName(schema: string, name: string): Steps<NamedDescriptor | undefined> {
    const reader = this.#kv.begin({ txnMaxBytes: READ_BYTES, signal: this.#caller.signal });
    try {
      const bytes = yield* wait(reader.get(this.#cache.keys.name(schema, name), undefined));
      if (bytes === undefined) return undefined;
      const entry = decodeName(bytes);
      const descriptor = yield* readDescriptor(reader, this.#cache, entry.id);
      return descriptor === undefined ? undefined : { kind: entry.kind, descriptor };
    } finally {
      reader.rollback();
    }
  }

  /** Returns the newest descriptor with this id. Uses the node's cache if possible. */
  *byId(id: number): Steps<Descriptor | undefined> {
    if (isTemporaryId(id)) return this.#caller.temporary?.byId(id);
    return this.#cache.byId(id) ?? (yield* this.readById(id));
  }

  /** Reads and caches the newest committed descriptor with this id, in a separate transaction. */
  *readById(id: number): Steps<Descriptor | undefined> {
    const { clearCount } = this.#cache;
    const descriptor = yield* newestIn(this.#kv, this.#cache, id, this.#caller.signal);
    if (descriptor !== undefined) this.#cache.putRead(descriptor, clearCount);
    return descriptor;
  }

  /** Reads and caches the newest committed roles descriptor, in a separate transaction. */
  *readRoles(): Steps<RolesDescriptor> {
    const found = yield* newestIn(this.#kv, this.#cache, ROLES_ID, this.#caller.signal);
    const roles = found?.kind === 'roles' ? found : rolesIn(INITIAL_ROLES, this.#cache.database);
    this.noteRoles(roles);
    return roles;
  }

  noteRoles(roles: RolesDescriptor): void {
    this.#cache.put(roles);
  }
}
