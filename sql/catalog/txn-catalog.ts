/**
 * The catalog of a database as one transaction sees it. As long as the transaction has not changed the schema itself, names are
 * answered from the node's cache, or by a short read of their own: so an ordinary transaction never has the catalog
 * in its read set, and the fences of the tables say whether what was found is in force. Once it has changed the
 * schema, or met a version other than the newest, everything is read within the transaction.
 *
 * Absence is never remembered beyond the statement's own reads, so a name that was just created elsewhere is found.
 * What is temporary is answered by the session's store, and to change it is no change of the schema.
 */
import type { Key, Span } from '../../src/base/span.ts';
import type { KvClient, KvRow, KvTxn } from '../../src/kv/kv-client.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { FIRST_DATABASE } from '../functions/databases.ts';
import { CatalogCache, seenFrom } from './catalog-cache.ts';
import { DatabaseKeys, FIRST_KEYS, FIRST_OBJECT_ID, databaseKey, homeKey } from './catalog-keys.ts';
import type { NameEntry } from './descriptor-codec.ts';
import { decodeDescriptor, decodeName, encodeDescriptor, encodeName } from './descriptor-codec.ts';
import type { Descriptor } from './descriptors.ts';
import { derivedSchemaOid } from './part-oids.ts';
import type { Rights } from './roles/rights.ts';
import { asReadableNow, mustReachByName } from './roles/rights-now.ts';
import type { RolesDescriptor } from './roles/roles-descriptor.ts';
import { FIRST_ROLES, ROLES_ID } from './roles/roles-descriptor.ts';
import { rolesIn } from './roles/databases.ts';
import { SHARED_CLASSES } from './system/oids.ts';
import { isFixedOid } from '../types/enumeration.ts';
import { must } from '../../src/base/assert.ts';
import { mustBeStored, mustKeepApart, mustNotNeed } from './temporary/kept-apart.ts';
import { TEMPORARY_SCHEMA, isTemporary, isTemporaryId } from './temporary/temporary-ids.ts';
import type { TemporaryStore } from './temporary/temporary-store.ts';
import { mustKeepLayout, sharedTypeIds, withTypesNow } from './temporary/types-now.ts';
import { enumOidOf } from '../types/enumeration.ts';

/** Schemas that always exist. */
export const SYSTEM_SCHEMAS: readonly string[] = ['pg_catalog', 'information_schema'];
/** Exists without having been made, but can be dropped: then this is in its place. */
export const FIRST_SCHEMA = 'public';
const DROPPED = 'dropped';

export interface SchemaEntry {
  readonly name: string;
  readonly oid: number;
  readonly comment?: string | undefined;
  /** It would exist otherwise. */
  readonly isDropped?: boolean;
}

export interface ExtensionEntry {
  readonly name: string;
  readonly oid: number;
  readonly schema: string;
}

/** On an object by its OID, and that of the catalog that it is in. */
export interface CatalogComment {
  readonly catalog: number;
  readonly object: number;
  readonly text: string | undefined;
}

export interface CatalogMark {
  readonly changes: readonly Descriptor[];
  readonly dropped: readonly number[];
  readonly hasChanged: boolean;
}

export interface NamedDescriptor {
  readonly kind: NameEntry['kind'];
  /** The table that has the index, for an index. */
  readonly descriptor: Descriptor;
}

export interface PlacedDescriptor {
  /** Its OID. */
  readonly database: number;
  readonly descriptor: Descriptor;
}

const READ_BYTES = 1 << 20;

interface Caller {
  readonly signal: AbortSignal;
  /** Missing: it is no session. */
  readonly temporary?: TemporaryStore;
  /** The rights that limit what an old snapshot shows (rights-now.ts). Missing: nothing does. */
  readonly clientRights?: Rights | undefined;
  /** Called for each object that is read or written, so that every loop over the catalog yields. */
  pauseIfDue?(): Promise<void> | undefined;
}

export class TxnCatalog {
  #txn: KvTxn;
  readonly #kv: KvClient;
  readonly #cache: CatalogCache;
  /** Whose signal it is that cancels what is read outside of the transaction: another one after each cancellation. */
  readonly #caller: Caller;
  /** Descriptors this transaction has written, oldest first; the last of an id counts. */
  #changes: readonly Descriptor[] = [];
  #dropped: readonly number[] = [];
  #hasChanged = false;
  #isAtSnapshot = false;
  /** Its transaction reads AS OF SYSTEM TIME. */
  readonly #isPast: boolean;
  /** What was read within the transaction. */
  #local = new Map<number, Descriptor | undefined>();
  #localNames = new Map<Key, NameEntry | undefined>();

  constructor(txn: KvTxn, kv: KvClient, cache: CatalogCache, caller: Caller, isPast = false) {
    this.#isPast = isPast;
    this.#txn = txn;
    this.#kv = kv;
    this.#cache = cache;
    this.#caller = caller;
  }

  /** The OID of the one that it is of. */
  get database(): number {
    return this.#cache.database;
  }

  get keys(): DatabaseKeys {
    return this.#cache.keys;
  }

  /** That of another database, to be read within the same transaction. */
  ofDatabase(database: number): TxnCatalog {
    const { signal } = this.#caller;
    const caller = { signal, pauseIfDue: () => this.#caller.pauseIfDue?.() };
    return new TxnCatalog(this.#txn, this.#kv, new CatalogCache(database), caller);
  }

  /** The same transaction, from now on with the session's temporary objects. */
  goOnWith(txn: KvTxn): void {
    this.#txn = txn;
  }

  get temporary(): TemporaryStore | undefined {
    return this.#caller.temporary;
  }

  /** For what is made in the temporary schema. */
  newTemporaryId(): number {
    return must(this.temporary).newId();
  }

  /** Own schema changes, or a snapshot below the newest schema: nothing planned here is of use to others. */
  get isPrivate(): boolean {
    return this.#hasChanged || this.#isAtSnapshot;
  }

  /** Own schema changes. */
  get hasChanged(): boolean {
    return this.#hasChanged;
  }

  /** From now on the catalog is read at the transaction's snapshot. */
  useSnapshot(): void {
    this.#isAtSnapshot = true;
    this.refresh();
  }

  get isAtSnapshot(): boolean {
    return this.#isAtSnapshot;
  }

  /** The snapshot has moved to now. */
  useNewest(): void {
    this.#isAtSnapshot = false;
    this.refresh();
  }

  /** What was read within the transaction may have changed. */
  refresh(): void {
    this.#local = new Map();
    this.#localNames = new Map();
  }

  /** The relation that a name stands for: that of the first schema that has it. */
  *inPath(schemas: readonly string[], name: string): Steps<Descriptor | undefined> {
    const own = this.temporary?.byName(name);
    const at = own === undefined ? -1 : schemas.indexOf(TEMPORARY_SCHEMA);
    if (at >= 0)
      return (yield* this.inPath(schemas.slice(0, at), name)) ?? (yield* this.#caughtUp(own));
    if (!this.isPrivate) return yield* this.newestInPath(schemas, name);
    const found = yield* this.#lookingBack(this.#firstNamed(schemas, name));
    return found && (yield* this.#asReadableNow(found.id, found, 'by name'));
  }

  /** Every lookup for a statement passes here, so that an old snapshot never comes with old privileges. */
  *#asReadableNow(
    id: number,
    then: Descriptor | undefined,
    how: 'by name' | 'by id',
  ): Steps<Descriptor | undefined> {
    const rights = this.#isAtSnapshot ? this.#caller.clientRights : undefined;
    if (rights === undefined) return then;
    if (this.#dropped.includes(id) || this.#changes.some((each) => each.id === id)) return then;
    const now = yield* this.newestById(id);
    if (then !== undefined && how === 'by name') mustReachByName(then, now, rights);
    return asReadableNow(then, now, { rights, isPast: this.#isPast });
  }

  /**
   * A schema that is only read to plan by it is not in the read set, as it is not where it comes from the node's cache: the
   * fences say whether it is in force.
   */
  *#lookingBack<T>(read: Steps<T>): Steps<T> {
    if (this.#hasChanged) return yield* read;
    const { readCount } = this.#txn;
    const found = yield* read;
    this.#txn.forgetReads({ readCount });
    this.refresh();
    return found;
  }

  /**
   * As it is now, whatever snapshot the transaction reads; its own changes come first, and nobody else knows them
   * (`isOwn`). For sequences, whose numbers are not transactional.
   */
  *inForce(
    schemas: readonly string[],
    name: string,
  ): Steps<{ readonly descriptor: Descriptor; readonly isOwn: boolean } | undefined> {
    const meant = this.temporary?.byName(name) && (yield* this.inPath(schemas, name));
    if (meant !== undefined && isTemporary(meant)) return { descriptor: meant, isOwn: true };
    const own = this.#hasChanged ? yield* this.#firstNamed(schemas, name) : undefined;
    if (this.#hasChanged && own === undefined) return undefined;
    if (own !== undefined && this.#changes.some(({ id }) => id === own.id)) {
      return { descriptor: own, isOwn: true };
    }
    const descriptor = yield* this.newestInPath(own === undefined ? schemas : [own.schema], name);
    return descriptor === undefined ? undefined : { descriptor, isOwn: false };
  }

  /** What the first of the schemas that has the name calls so, as it is now: from the node's cache, if that can tell. */
  *newestInPath(schemas: readonly string[], name: string): Steps<Descriptor | undefined> {
    const cache = this.#cache;
    const known = cache.inPath(schemas, name);
    if (known !== undefined) return known;
    const { epoch } = cache;
    for (const schema of schemas) {
      if (schema === TEMPORARY_SCHEMA) continue;
      const found = cache.byName(schema, name) ?? (yield* this.#lookUp(schema, name));
      if (found === undefined) continue;
      cache.learnInPath(schemas, found, epoch);
      return found;
    }
    return undefined;
  }

  /** Not the table of an index of this name. */
  *#lookUp(schema: string, name: string): Steps<Descriptor | undefined> {
    const found = yield* this.newestByName(schema, name);
    if (found === undefined || found.kind === 'index') return undefined;
    this.#cache.put(found.descriptor);
    return found.descriptor;
  }

  *#firstNamed(schemas: readonly string[], name: string): Steps<Descriptor | undefined> {
    for (const schema of schemas) {
      const found = yield* this.#named(schema, name);
      if (found !== undefined && found.kind !== 'index') return found.descriptor;
    }
    return undefined;
  }

  /** As it is now, whatever the node knows. */
  *newestByName(schema: string, name: string): Steps<NamedDescriptor | undefined> {
    const reader = this.#kv.begin({ txnMaxBytes: READ_BYTES, signal: this.#caller.signal });
    try {
      const bytes = yield* wait(reader.get(this.keys.name(schema, name), undefined));
      if (bytes === undefined) return undefined;
      const entry = decodeName(bytes);
      const descriptor = yield* readDescriptor(reader, this.#cache, entry.id);
      return descriptor === undefined ? undefined : { kind: entry.kind, descriptor };
    } finally {
      reader.rollback();
    }
  }

  /** Of what is temporary: see types-now.ts. */
  *#caughtUp(own: Descriptor | undefined): Steps<Descriptor | undefined> {
    if (own?.kind !== 'table') return own;
    const types: (Descriptor | undefined)[] = [];
    for (const id of sharedTypeIds(own)) {
      types.push(yield* this.#hasChanged ? this.byId(id) : this.newestById(id));
    }
    const now = withTypesNow(own, types);
    if (now === own) return own;
    mustKeepLayout(own, now);
    this.temporary?.write(now.id, now);
    return now;
  }

  *byId(id: number): Steps<Descriptor | undefined> {
    if (isTemporaryId(id)) return yield* this.#caughtUp(this.temporary?.byId(id));
    if (!this.isPrivate) return yield* this.newestById(id);
    return yield* this.#asReadableNow(id, yield* this.#lookingBack(this.#describe(id)), 'by id');
  }

  /** As it is now: from the node's cache, if that can tell. */
  *newestById(id: number): Steps<Descriptor | undefined> {
    if (isTemporaryId(id)) return this.temporary?.byId(id);
    const known = this.#cache.byId(id);
    if (known !== undefined) return known;
    const descriptor = yield* newestIn(this.#kv, this.#cache, id, this.#caller.signal);
    if (descriptor !== undefined) this.#cache.put(descriptor);
    return descriptor;
  }

  /** Those that this transaction has written. */
  get ownRoles(): RolesDescriptor | undefined {
    const own = this.#changes.findLast(({ kind }) => kind === 'roles');
    return own?.kind === 'roles' ? own : undefined;
  }

  /** As they are now, whatever the transaction reads; with its own changes. */
  *roles(): Steps<RolesDescriptor> {
    const known = this.ownRoles ?? this.#cache.byId(ROLES_ID);
    if (known?.kind === 'roles') return known;
    const found = yield* newestIn(this.#kv, this.#cache, ROLES_ID, this.#caller.signal);
    const roles = found?.kind === 'roles' ? found : rolesIn(FIRST_ROLES, this.database);
    this.#cache.put(roles);
    return roles;
  }

  /** Within the transaction: the answer, also that there is nothing, joins its read set. */
  *nameInTxn(schema: string, name: string): Steps<NameEntry | undefined> {
    if (schema === TEMPORARY_SCHEMA) return this.temporary?.entry(name);
    yield* wait(this.#caller.pauseIfDue?.());
    const key = this.keys.name(schema, name);
    if (this.#localNames.has(key)) return this.#localNames.get(key);
    const bytes = yield* wait(this.#txn.get(key, undefined));
    const entry = bytes === undefined ? undefined : decodeName(bytes);
    this.#localNames.set(key, entry);
    return entry;
  }

  *descriptorInTxn(id: number): Steps<Descriptor | undefined> {
    yield* wait(this.#caller.pauseIfDue?.());
    return yield* this.#describe(id);
  }

  *hasSchema(name: string): Steps<boolean> {
    if (SYSTEM_SCHEMAS.includes(name) || name === TEMPORARY_SCHEMA) return true;
    const bytes = yield* wait(this.#txn.get(this.keys.schema(name), undefined));
    if (bytes === undefined) return name === FIRST_SCHEMA;
    return Buffer.from(bytes).toString('utf8') !== DROPPED;
  }

  /** Those that were made, and those that always exist if something was said of them; in the order of their names. */
  *schemas(): Steps<SchemaEntry[]> {
    const found: SchemaEntry[] = [];
    const cursor = this.#txn.scan(this.keys.span('schemas'), undefined);
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      for (const { key, value } of rows) {
        const name = this.keys.nameOf(key);
        const [number = '', ...words] = Buffer.from(value).toString('utf8').split(' ');
        if (number === DROPPED) {
          found.push({ name, oid: 0, isDropped: true });
          continue;
        }
        const oid = Number(number);
        const comment = words.length === 0 ? undefined : words.join(' ');
        found.push({ name, oid: oid < FIRST_OBJECT_ID ? derivedSchemaOid(name) : oid, comment });
      }
    }
    return found;
  }

  *extensions(): Steps<ExtensionEntry[]> {
    const found: ExtensionEntry[] = [];
    const cursor = this.#txn.scan(this.keys.span('extensions'), undefined);
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      for (const { key, value } of rows) {
        const [oid = '', ...schema] = Buffer.from(value).toString('utf8').split(' ');
        found.push({ name: this.keys.nameOf(key), oid: Number(oid), schema: schema.join(' ') });
      }
    }
    return found;
  }

  /** With those on what all databases share. */
  *comments(): Steps<CatalogComment[]> {
    const own = yield* commentsIn(this.#txn, this.keys);
    if (this.database === FIRST_DATABASE) return own;
    const ofFirst = yield* commentsIn(this.#txn, FIRST_KEYS);
    return [...own, ...ofFirst.filter(({ catalog }) => SHARED_CLASSES.has(catalog))];
  }

  /** Another one after each change, also of this transaction; empty as long as there was none. */
  *version(): Steps<string> {
    // NB: what all databases share changes the version of the first.
    const keys = [...new Set([FIRST_KEYS.key('version'), this.keys.key('version')])];
    const values = yield* wait(this.#txn.getMany(keys, undefined));
    return values.map((bytes) => Buffer.from(bytes ?? []).toString('latin1')).join(' ');
  }

  /**
   * Reads that do not join the read set. Who looks at the catalog does not depend on it: as in Postgres, a schema change
   * of others is no reason for the transaction to fail.
   */
  *aside<T>(read: Steps<T>): Steps<T> {
    const { readCount } = this.#txn;
    const found = yield* read;
    this.#txn.forgetReads({ readCount });
    return found;
  }

  /** All descriptors at the transaction's snapshot. */
  *all(): Steps<Descriptor[]> {
    const stored: Descriptor[] = [];
    for (const { value } of yield* this.rows()) {
      yield* wait(this.#caller.pauseIfDue?.());
      stored.push(seenFrom(this.database, decodeDescriptor(value)));
    }
    return [...stored, ...(this.temporary?.all() ?? [])];
  }

  /** The descriptors as they are stored, with the roles. */
  *rows(): Steps<KvRow[]> {
    const found = yield* rowsIn(this.#txn, this.keys.span('descriptors'));
    if (this.database === FIRST_DATABASE) return found;
    const key = FIRST_KEYS.descriptor(ROLES_ID);
    const value = yield* wait(this.#txn.get(key, undefined));
    return [{ key, value: value ?? encodeDescriptor(FIRST_ROLES) }, ...found];
  }

  /** Of the views that read a relation, and of the tables whose policies do. */
  *readersOf(relationId: number): Steps<number[]> {
    const own = this.temporary?.readersOf(relationId) ?? [];
    if (isTemporaryId(enumOidOf(relationId))) return [...own];
    const found: number[] = [];
    const cursor = this.#txn.scan(this.keys.usesOf(relationId), undefined);
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      for (const { value } of rows) found.push(Number(Buffer.from(value).toString('latin1')));
    }
    return [...found, ...own];
  }

  // -- changes ------------------------------------------------------------------------------------------------

  /** Whoever keeps all of the catalog (`SystemCatalog`) sees by the version that it is another one. */
  *#change(keys = this.keys): Steps<void> {
    yield* this.#begin();
    const version = Buffer.from(this.#kv.uniqueInt().toString(16), 'latin1');
    yield* wait(this.#txn.put(keys.key('version'), version, undefined));
  }

  *#begin(): Steps<void> {
    if (!this.#hasChanged) yield* this.#mustBeThere();
    this.#hasChanged = true;
  }

  /** A session may not have heard that its database is gone: nothing is to be made there. */
  *#mustBeThere(): Steps<void> {
    const { database } = this;
    if (database === FIRST_DATABASE) return;
    const said = yield* wait(this.#txn.get(databaseKey(database), undefined));
    if (database < FIRST_OBJECT_ID ? said === undefined : said !== undefined) return;
    throw new SqlError(SQLSTATE.INVALID_CATALOG_NAME, 'the current database has been dropped');
  }

  *writeSchema({ name, oid, comment }: SchemaEntry): Steps<void> {
    mustBeStored(name);
    yield* this.#change();
    const value = comment === undefined ? String(oid) : `${oid} ${comment}`;
    yield* wait(this.#txn.put(this.keys.schema(name), Buffer.from(value, 'utf8'), undefined));
  }

  *commentOnSchema(name: string, comment: string | undefined): Steps<void> {
    const known = (yield* this.schemas()).find((schema) => schema.name === name);
    yield* this.writeSchema({ name, oid: known?.oid ?? FIRST_OBJECT_ID, comment });
  }

  *writeExtension({ name, oid, schema }: ExtensionEntry): Steps<void> {
    yield* this.#change();
    const value = Buffer.from(`${oid} ${schema}`, 'utf8');
    yield* wait(this.#txn.put(this.keys.extension(name), value, undefined));
  }

  /** On what has no descriptor. Text undefined: none any more. */
  *writeComment({ catalog, object, text }: CatalogComment): Steps<void> {
    const keys = SHARED_CLASSES.has(catalog) ? FIRST_KEYS : this.keys;
    yield* this.#change(keys);
    const key = keys.comment(catalog, object);
    const value = Buffer.from(`${catalog} ${object} ${text}`, 'utf8');
    yield* wait(
      text === undefined ? this.#txn.delete(key, undefined) : this.#txn.put(key, value, undefined),
    );
  }

  *removeExtension(name: string): Steps<void> {
    yield* this.#change();
    yield* wait(this.#txn.delete(this.keys.extension(name), undefined));
  }

  *removeSchema(name: string): Steps<void> {
    mustBeStored(name);
    yield* this.#change();
    const key = this.keys.schema(name);
    if (name === FIRST_SCHEMA) yield* wait(this.#txn.put(key, Buffer.from(DROPPED), undefined));
    else yield* wait(this.#txn.delete(key, undefined));
  }

  *write(given: Descriptor): Steps<void> {
    mustKeepApart(given);
    if (isTemporary(given)) return this.temporary?.write(given.id, given);
    yield* wait(this.#caller.pauseIfDue?.());
    const descriptor = seenFrom(this.database, given);
    const { id } = descriptor;
    const keys = id === ROLES_ID ? FIRST_KEYS : this.keys;
    yield* this.#change(keys);
    this.#changes = [...this.#changes, descriptor];
    const bytes = encodeDescriptor(seenFrom(FIRST_DATABASE, descriptor));
    yield* wait(this.#txn.put(keys.descriptor(id), bytes, undefined));
    if (id !== ROLES_ID) yield* writeHome(this.#txn, id, this.database);
    this.#local.set(descriptor.id, descriptor);
  }

  *remove(id: number): Steps<void> {
    if (isTemporaryId(id)) return this.temporary?.write(id, undefined);
    yield* wait(this.#caller.pauseIfDue?.());
    yield* this.#change();
    this.#dropped = [...this.#dropped, id];
    yield* wait(this.#txn.delete(this.keys.descriptor(id), undefined));
    if (this.database !== FIRST_DATABASE) yield* wait(this.#txn.delete(homeKey(id), undefined));
    this.#local.set(id, undefined);
  }

  *writeName(schema: string, name: string, entry: NameEntry): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) return this.temporary?.writeName(name, entry);
    yield* this.#begin();
    const key = this.keys.name(schema, name);
    yield* wait(this.#txn.put(key, encodeName(entry), undefined));
    this.#localNames.set(key, entry);
  }

  *removeName(schema: string, name: string): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) return this.temporary?.writeName(name, undefined);
    yield* this.#begin();
    const key = this.keys.name(schema, name);
    yield* wait(this.#txn.delete(key, undefined));
    this.#localNames.set(key, undefined);
  }

  *writeUse(relationId: number, readerId: number): Steps<void> {
    mustNotNeed(readerId, relationId);
    if (isTemporaryId(readerId)) return this.temporary?.writeUse(relationId, readerId, true);
    const value = Buffer.from(String(readerId), 'latin1');
    yield* wait(this.#txn.put(this.keys.use(relationId, readerId), value, undefined));
  }

  *removeUse(relationId: number, readerId: number): Steps<void> {
    if (isTemporaryId(readerId)) return this.temporary?.writeUse(relationId, readerId, false);
    yield* wait(this.#txn.delete(this.keys.use(relationId, readerId), undefined));
  }

  mark(): CatalogMark {
    return { changes: this.#changes, dropped: this.#dropped, hasChanged: this.#hasChanged };
  }

  rollbackTo(mark: CatalogMark): void {
    this.#changes = mark.changes;
    this.#dropped = mark.dropped;
    this.#hasChanged = mark.hasChanged;
    this.refresh();
  }

  /** The changes are in force: the node knows them at once. */
  onCommitted(): void {
    if (this.#dropped.length === 0 && this.#changes.length === 0) return;
    const dropped = new Set(this.#dropped);
    for (const id of dropped) this.#cache.forget(id);
    for (const descriptor of this.#changes) {
      if (!dropped.has(descriptor.id)) this.#cache.announce(descriptor);
    }
  }

  *#named(schema: string, name: string): Steps<NamedDescriptor | undefined> {
    const entry = yield* this.nameInTxn(schema, name);
    if (entry === undefined) return undefined;
    const descriptor = yield* this.#describe(entry.id);
    return descriptor === undefined ? undefined : { kind: entry.kind, descriptor };
  }

  *#describe(id: number): Steps<Descriptor | undefined> {
    if (isTemporaryId(id)) return this.temporary?.byId(id);
    if (this.#local.has(id)) return this.#local.get(id);
    const descriptor = yield* readDescriptor(this.#txn, this.#cache, id);
    this.#local.set(id, descriptor);
    return descriptor;
  }
}

/** In the database of the cache, whatever that knows. */
export function* newestIn(
  kv: KvClient,
  cache: CatalogCache,
  id: number,
  signal: AbortSignal,
): Steps<Descriptor | undefined> {
  const reader = kv.begin({ txnMaxBytes: READ_BYTES, signal });
  try {
    return yield* readDescriptor(reader, cache, id);
  } finally {
    reader.rollback();
  }
}

/** In whatever database it is. */
export function* newestById(
  kv: KvClient,
  id: number,
  signal: AbortSignal,
): Steps<Descriptor | undefined> {
  return (yield* newestAnywhere(kv, id, signal))?.descriptor;
}

export function* newestAnywhere(
  kv: KvClient,
  id: number,
  signal: AbortSignal,
): Steps<PlacedDescriptor | undefined> {
  const reader = kv.begin({ txnMaxBytes: READ_BYTES, signal });
  try {
    return yield* readAnywhere(reader, id);
  } finally {
    reader.rollback();
  }
}

export function* readAnywhere(txn: KvTxn, id: number): Steps<PlacedDescriptor | undefined> {
  const ofFirst = yield* wait(txn.get(FIRST_KEYS.descriptor(id), undefined));
  if (ofFirst !== undefined) {
    return { database: FIRST_DATABASE, descriptor: decodeDescriptor(ofFirst) };
  }
  const home = id === ROLES_ID ? undefined : yield* wait(txn.get(homeKey(id), undefined));
  if (home === undefined) return undefined;
  const database = Number(Buffer.from(home).toString('latin1'));
  const descriptor = yield* readDescriptor(txn, { database, keys: new DatabaseKeys(database) }, id);
  return descriptor && { database, descriptor };
}

/** Says where a descriptor is found by who has only its id. */
export function* writeHome(txn: KvTxn, id: number, database: number): Steps<void> {
  if (database === FIRST_DATABASE || isFixedOid(id)) return;
  yield* wait(txn.put(homeKey(id), Buffer.from(String(database), 'latin1'), undefined));
}

export function* rowsIn(txn: KvTxn, span: Span): Steps<KvRow[]> {
  const found: KvRow[] = [];
  const cursor = txn.scan(span, undefined);
  for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
    for (const row of rows) found.push(row);
  }
  return found;
}

function* commentsIn(txn: KvTxn, keys: DatabaseKeys): Steps<CatalogComment[]> {
  return (yield* rowsIn(txn, keys.span('comments'))).map(({ value }) => {
    const [catalog, object, ...words] = Buffer.from(value).toString('utf8').split(' ');
    return { catalog: Number(catalog), object: Number(object), text: words.join(' ') };
  });
}

function* readDescriptor(
  txn: KvTxn,
  { database, keys }: Pick<CatalogCache, 'database' | 'keys'>,
  id: number,
): Steps<Descriptor | undefined> {
  const key = (id === ROLES_ID ? FIRST_KEYS : keys).descriptor(id);
  const bytes = yield* wait(txn.get(key, undefined));
  return bytes === undefined ? undefined : seenFrom(database, decodeDescriptor(bytes));
}
