/**
 * The catalog of a database as one transaction sees it.
 *
 * Until the transaction changes the schema, names are resolved from the node's cache or by a short separate read. An
 * ordinary transaction therefore never has the catalog in its read set. Instead, each table's schema fence verifies
 * that the descriptor is current. After the transaction changes the schema, or encounters a version other than the
 * newest, all lookups read within the transaction.
 *
 * TXN-54: a lookup for a query then puts the *change marker* of a table or view in the read set, instead of its
 * descriptor. Only the changes that can alter a query's result write that key, so ANALYZE or GRANT is no conflict.
 *
 * The absence of a name is never cached beyond the statement's own reads, so an object that another node has just
 * created is found. Temporary objects come from the session's store, and changing them does not count as a schema
 * change.
 */
import { must } from '../../../base/assert.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { type Key, pointSpan } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import type { Descriptor, TableDescriptor, ViewDescriptor } from '../descriptors.ts';
import { isTruncated } from '../descriptors.ts';
import type { EventTriggerDescriptor } from '../event-triggers.ts';
import { NO_SCHEMA } from '../publications.ts';
import { rolesIn } from '../roles/databases.ts';
import type { RoleMark } from '../roles/role-dependencies.ts';
import { RoleDependencies } from '../roles/role-dependencies.ts';
import type { RolePrivileges } from '../roles/role-privileges.ts';
import { privilegesOfRole } from '../roles/role-privileges.ts';
import type { RolesDescriptor } from '../roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../roles/roles-descriptor.ts';
import { withCurrentPrivileges, requireCurrentSchemaUsage } from '../roles/snapshot-privileges.ts';
import { checkTemporarySchema } from '../temporary/temporary-checks.ts';
import { TEMPORARY_SCHEMA, isTemporary, isTemporaryId } from '../temporary/temporary-ids.ts';
import type { TemporaryStore } from '../temporary/temporary-store.ts';
import {
  requireNoNewConstraints,
  requireSameLayout,
  sharedTypeIds,
  withCurrentTypes,
} from '../temporary/type-refresh.ts';
import { CatalogCache, seenFrom } from './catalog-cache.ts';
import type { CatalogView, CatalogWrite } from './catalog-changes.ts';
import { changedIds } from './catalog-changes.ts';
import type { DatabaseKeys } from './catalog-keys.ts';
import {
  FIRST_KEYS,
  FIRST_OBJECT_ID,
  changeMarkerKey,
  databaseKey,
  owningDatabaseKey,
} from './catalog-keys.ts';
import type { NameEntry } from './descriptor-codec.ts';
import { decodeName, encodeDescriptor, encodeName } from './descriptor-codec.ts';
import { encodeSchemaVersion, hasGraphStamp } from './schema-version.ts';
import { writeOwningDatabase, rowsIn, readDescriptor } from './catalog-reads.ts';
import { CatalogScans } from './catalog-scans.ts';
import { NewestCatalog } from './newest-catalog.ts';
import { isTableOrView, keepsQueryResults } from './query-effects.ts';
import { TxnEntries } from './txn-entries.ts';
import { permissionDenied } from '../roles/denials.ts';
import type { PastRoles, SessionRoles } from '../roles/past-privileges.ts';
import { deniedThen, wasAdmitted } from '../roles/past-privileges.ts';

export interface CatalogMark {
  readonly changes: readonly Descriptor[];
  readonly ownRoles: RolesDescriptor | undefined;
  readonly dropped: readonly number[];
  readonly writes: CatalogWrite | undefined;
  readonly hasChanged: boolean;
  readonly roles: RoleMark | undefined;
}

/** A `query` only reads or writes the rows of the object. It must not store anything else from the descriptor. */
type LookupPurpose = 'query' | 'any';

interface Caller {
  readonly signal: AbortSignal;
  /** The session's temporary objects. Absent if the caller is not a session. */
  readonly temporary?: TemporaryStore;
  /** The privileges that limit what an old snapshot exposes (snapshot-privileges.ts). If absent, there is no limit. */
  readonly clientPrivileges?: RolePrivileges | undefined;
  /** The session's users. Present if `clientPrivileges` can be. */
  readonly settings?: {
    readonly config: SessionRoles & { readonly user: SessionRoles['sessionUser'] };
  };
  /** Called for each object that is read or written, so that every loop over the catalog yields. */
  pauseIfDue?(): Promise<void> | undefined;
}

export class TxnCatalog {
  #txn: SessionTxn;
  readonly #kv: KvClient;
  readonly #cache: CatalogCache;
  /** The cache's epoch before the transaction took its snapshot. */
  readonly #firstEpoch: number;
  readonly #firstClearCount: number;
  /**
   * The caller's `signal` cancels reads outside the transaction. It is read on each use, because it is replaced after
   * every cancellation.
   */
  readonly #caller: Caller;
  /** The descriptors that this transaction has written, oldest first. The last one for an id wins. */
  #changes: readonly Descriptor[] = [];
  /** The last roles descriptor among `#changes`. Every privilege check asks for it. */
  #ownRoles: RolesDescriptor | undefined;
  /** The result of `pastRoles`. Privileges are cached by the identity of the descriptor. */
  #pastRoles: RolesDescriptor | undefined;
  #dropped: readonly number[] = [];
  /** The encodings of `#changes`. With them, the node's next schema change need not decode what this one wrote. */
  #encoded: Map<number, { descriptor: Descriptor; bytes: Uint8Array }> | undefined;
  /** The written descriptors that have truncated their tables. Only those in `#changes` count. */
  #truncations: Set<Descriptor> | undefined;
  #writes: CatalogWrite | undefined;
  #hasChanged = false;
  #lastMark: CatalogMark | undefined;
  #isAtSnapshot = false;
  #newest: NewestCatalog | undefined;
  /** Created on first use, because most transactions change no schema. */
  #roleDependencies: RoleDependencies | undefined;
  /** True if a statement has changed the roles, or has found that they need no change (ACCESS-1). */
  hasRoleStatement = false;
  /** True if the transaction reads AS OF SYSTEM TIME. */
  readonly isHistorical: boolean;
  /** Caches the descriptors that were read or written within the transaction. */
  #local: Map<number, Descriptor | undefined> | undefined;
  #localNames: Map<Key, NameEntry | undefined> | undefined;
  /** Caches the descriptors that are not in the read set. They may differ at another snapshot. */
  #queried: Map<number, { descriptor: Descriptor; ts: Timestamp | undefined }> | undefined;
  /** Caches `namesIn(NO_SCHEMA)`, which most DDL needs both for event triggers and for publications. */
  #namesWithoutSchema: readonly NameEntry[] | undefined;

  constructor(txn: SessionTxn, kv: KvClient, cache: CatalogCache, caller: Caller, isPast = false) {
    this.isHistorical = isPast;
    this.#txn = txn;
    this.#kv = kv;
    this.#cache = cache;
    this.#firstEpoch = cache.epoch;
    this.#firstClearCount = cache.clearCount;
    this.#caller = caller;
  }

  /** The OID of the database. */
  get database(): number {
    return this.#cache.database;
  }

  get signal(): AbortSignal {
    return this.#caller.signal;
  }

  pauseIfDue(): Promise<void> | undefined {
    return this.#caller.pauseIfDue?.();
  }

  get keys(): DatabaseKeys {
    return this.#cache.keys;
  }

  /** Returns the catalog of another database, for reading within the same transaction. */
  ofDatabase(database: number): TxnCatalog {
    const { signal } = this.#caller;
    const caller = { signal, pauseIfDue: () => this.#caller.pauseIfDue?.() };
    return new TxnCatalog(this.#txn, this.#kv, new CatalogCache(database), caller);
  }

  /** Takes over the uncommitted changes and the view of another catalog of the same transaction. */
  continueFrom(other: TxnCatalog): void {
    this.#isAtSnapshot = other.#isAtSnapshot;
    this.hasRoleStatement ||= other.hasRoleStatement;
    this.rollbackTo(other.mark());
  }

  /** Switches to a wrapper of the same transaction that also covers the session's temporary objects. */
  switchTxn(txn: SessionTxn): void {
    this.#txn = txn;
  }

  get temporary(): TemporaryStore | undefined {
    return this.#caller.temporary;
  }

  newTemporaryId(): number {
    return must(this.temporary).newId();
  }

  /**
   * True if the transaction has changed the schema or reads an older one. Its plans must then not be shared with other
   * transactions.
   */
  get isPrivate(): boolean {
    return this.#hasChanged || this.#isAtSnapshot;
  }

  get hasChanged(): boolean {
    return this.#hasChanged;
  }

  /** Makes later lookups read the catalog at the transaction's snapshot. */
  useSnapshot(): void {
    this.#isAtSnapshot = true;
    this.refresh();
  }

  get isAtSnapshot(): boolean {
    return this.#isAtSnapshot;
  }

  /** Returns to the newest catalog, after the transaction's snapshot has moved to the present. */
  useNewest(): void {
    this.#isAtSnapshot = false;
    this.refresh();
  }

  /** Clears the cache of lookups made within the transaction, whose results may have changed. */
  refresh(): void {
    this.#local = this.#localNames = this.#queried = undefined;
    this.#namesWithoutSchema = undefined;
  }

  /** Resolves a name to the object in the first of `schemas` that has it. */
  *inPath(
    schemas: readonly string[],
    name: string,
    purpose: LookupPurpose = 'any',
  ): Steps<Descriptor | undefined> {
    const own = this.temporary?.byName(name);
    const at = own === undefined ? -1 : schemas.indexOf(TEMPORARY_SCHEMA);
    if (at >= 0)
      return (
        (yield* this.inPath(schemas.slice(0, at), name, purpose)) ??
        (yield* this.#withCurrentTypes(own))
      );
    if (!this.isPrivate) return yield* this.newest.inPath(schemas, name);
    const found = yield* this.#readAtSnapshot(this.#firstNamed(schemas, name, purpose));
    return found && (yield* this.#withCurrentPrivileges(found.id, found, 'by name'));
  }

  /**
   * Applies current privileges to a descriptor from an old snapshot. Every lookup for a statement passes through here,
   * so revoked privileges never apply.
   */
  *#withCurrentPrivileges(
    id: number,
    then: Descriptor | undefined,
    how: 'by name' | 'by id',
  ): Steps<Descriptor | undefined> {
    const privileges = this.#isAtSnapshot ? this.#caller.clientPrivileges : undefined;
    if (privileges === undefined) return then;
    if (this.#dropped.includes(id) || this.#changes.some((each) => each.id === id)) return then;
    let now = yield* this.newest.byId(id);
    // This node has missed an invalidation.
    if (then !== undefined && now !== undefined && now.version < then.version)
      now = yield* this.newest.readById(id);
    const past = yield* this.pastRoles();
    if (then !== undefined && how === 'by name') {
      requireCurrentSchemaUsage(then, now, privileges);
      this.#requirePastSchemaUsage(then.schema, past, privileges);
    }
    return withCurrentPrivileges(then, now, { privileges, past });
  }

  #requirePastSchemaUsage(schema: string, past: PastRoles, client: RolePrivileges): void {
    const now = client.ofRole(must(this.#caller.settings).config.user.oid);
    if (now.isSuperuser || !now.canUse(schema)) return;
    if (!privilegesOfRole(past.roles, now.oid).canUse(schema))
      throw deniedThen(past, permissionDenied('schema', schema));
  }

  /** Returns the roles at the snapshot (ACCESS-2). A transaction that has changed the roles gets its own version. */
  *pastRoles(): Steps<PastRoles> {
    const { isHistorical } = this;
    const now = yield* this.roles();
    const { nodeRoles } = this.#cache;
    if (nodeRoles === undefined || this.#ownRoles !== undefined)
      return { roles: now, isAdmitted: true, isHistorical };
    const ts = yield* wait(this.#txn.takeSnapshot());
    const stored = yield* wait(nodeRoles.at(ts, this.signal));
    if (stored.version >= now.version) return { roles: now, isAdmitted: true, isHistorical };
    if (this.#pastRoles?.version !== stored.version)
      this.#pastRoles = rolesIn(stored, this.database);
    const roles = this.#pastRoles;
    const isAdmitted = wasAdmitted(roles, now, must(this.#caller.settings).config);
    return { roles, isAdmitted, isHistorical };
  }

  /** True if the roles may have changed since the snapshot, and the client is not a superuser. */
  get hasOlderRoles(): boolean {
    const ts = this.#txn.snapshotTs;
    if (ts === undefined || this.#cache.nodeRoles?.isUnchangedSince(ts) !== false) return false;
    return this.#caller.clientPrivileges !== undefined;
  }

  /**
   * Runs a catalog read at the snapshot. Unless the transaction has changed the schema, the read stays out of the read
   * set, like a cache hit. The schema fences verify that the result is valid.
   */
  *#readAtSnapshot<T>(read: Steps<T>): Steps<T> {
    if (this.#hasChanged) return yield* read;
    const { readCount } = this.#txn;
    const found = yield* read;
    this.#txn.forgetReads({ readCount });
    this.refresh();
    return found;
  }

  /**
   * Resolves a name to the newest descriptor, regardless of the transaction's snapshot. The transaction's own
   * uncommitted changes take precedence and are flagged by `isOwn`. Used for sequences, which are not transactional.
   */
  *newestOrUncommitted(
    schemas: readonly string[],
    name: string,
  ): Steps<{ readonly descriptor: Descriptor; readonly isOwn: boolean } | undefined> {
    const resolved = this.temporary?.byName(name) && (yield* this.inPath(schemas, name));
    if (resolved !== undefined && isTemporary(resolved))
      return { descriptor: resolved, isOwn: true };
    const own = this.#hasChanged ? yield* this.#firstNamed(schemas, name, 'any') : undefined;
    if (this.#hasChanged && own === undefined) return undefined;
    if (own !== undefined && this.#changes.some(({ id }) => id === own.id)) {
      return { descriptor: own, isOwn: true };
    }
    const path = own === undefined ? schemas : [own.schema];
    const descriptor = this.#cache.inPath(path, name) ?? (yield* this.newest.inPath(path, name));
    return descriptor === undefined ? undefined : { descriptor, isOwn: false };
  }

  *#firstNamed(
    schemas: readonly string[],
    name: string,
    purpose: LookupPurpose,
  ): Steps<Descriptor | undefined> {
    for (const schema of schemas) {
      const entry = yield* this.nameInTxn(schema, name);
      if (entry === undefined || entry.kind === 'index') continue;
      const found = yield* this.#describe(entry.id, purpose);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Updates the types embedded in a temporary table to their current definitions (see type-refresh.ts). */
  *#withCurrentTypes(own: Descriptor | undefined): Steps<Descriptor | undefined> {
    if (own?.kind !== 'table') return own;
    const types: (Descriptor | undefined)[] = [];
    for (const id of sharedTypeIds(own)) {
      types.push(yield* this.#hasChanged ? this.byId(id) : this.newest.byId(id));
    }
    const now = withCurrentTypes(own, types);
    if (now === own) return own;
    requireSameLayout(own, now);
    requireNoNewConstraints(own, now);
    this.temporary?.write(now.id, now);
    return now;
  }

  byId(id: number, purpose: LookupPurpose = 'any'): Steps<Descriptor | undefined> {
    return isTemporaryId(id) || this.isPrivate ? this.#ownById(id, purpose) : this.newest.byId(id);
  }

  *#ownById(id: number, purpose: LookupPurpose): Steps<Descriptor | undefined> {
    if (isTemporaryId(id)) return yield* this.#withCurrentTypes(this.temporary?.byId(id));
    return yield* this.#withCurrentPrivileges(
      id,
      yield* this.#readAtSnapshot(this.#describe(id, purpose)),
      'by id',
    );
  }

  /** While this is the same object, `byId` repeats its results for permanent objects. Undefined if it may not. */
  get stamp(): object | undefined {
    return this.isPrivate ? undefined : this.#cache.stamp;
  }

  get roleDependencies(): RoleDependencies {
    return (this.#roleDependencies ??= new RoleDependencies());
  }

  /**
   * The roles descriptor with this transaction's changes, if it has any. Edits are shown on top of the newest version,
   * so that a privilege that is revoked meanwhile stops working.
   */
  get uncommittedRoles(): RolesDescriptor | undefined {
    const own = this.#ownRoles;
    if (own === undefined) return undefined;
    const newest = this.#cache.byId(ROLES_ID);
    if (newest?.kind !== 'roles' || !this.roleDependencies.hasPendingEdits) return own;
    return this.roleDependencies.withEdits(newest) ?? own;
  }

  /** Returns the newest roles descriptor regardless of the snapshot, including this transaction's own changes. */
  *roles(): Steps<RolesDescriptor> {
    const refreshing = this.#cache.nodeRoles?.refresh(this.#caller.signal);
    if (refreshing !== undefined) yield* wait(refreshing);
    const known = this.uncommittedRoles ?? this.#cache.byId(ROLES_ID);
    return known?.kind === 'roles' ? known : yield* this.newest.readRoles();
  }

  /** Reads the roles descriptor within the transaction. */
  *storedRoles(): Steps<RolesDescriptor> {
    const found = yield* readDescriptor(this.#txn, this.#cache, ROLES_ID);
    return found?.kind === 'roles' ? found : rolesIn(INITIAL_ROLES, this.database);
  }

  /** Looks up a name within the transaction. The lookup joins the read set, even if the name does not exist. */
  *nameInTxn(schema: string, name: string): Steps<NameEntry | undefined> {
    if (schema === TEMPORARY_SCHEMA) return this.temporary?.entry(name);
    yield* wait(this.#caller.pauseIfDue?.());
    const key = this.keys.name(schema, name);
    if (this.#localNames?.has(key) === true) return this.#localNames.get(key);
    const bytes = yield* wait(this.#txn.get(key, undefined));
    const entry = bytes === undefined ? undefined : decodeName(bytes);
    (this.#localNames ??= new Map()).set(key, entry);
    return entry;
  }

  /** Reads several names with one request, so that `nameInTxn` needs none for them. */
  *prefetchNames(schema: string, names: readonly string[]): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) return;
    const keys = [...new Set(names)]
      .map((name) => this.keys.name(schema, name))
      .filter((key) => this.#localNames?.has(key) !== true);
    if (keys.length === 0) return;
    const values = yield* wait(this.#txn.getMany(keys, undefined));
    keys.forEach((key, i) =>
      (this.#localNames ??= new Map()).set(key, values[i] && decodeName(values[i])),
    );
  }

  *descriptorInTxn(id: number): Steps<Descriptor | undefined> {
    yield* wait(this.#caller.pauseIfDue?.());
    return yield* this.#describe(id, 'any');
  }

  /** Records that an id has just been allocated. Ids are never reused, so no read is needed to find it unused. */
  noteNewId(id: number): void {
    (this.#local ??= new Map()).set(id, undefined);
  }

  /** The schemas, extensions and comments. Do not keep the result, because `switchTxn` replaces its transaction. */
  get entries(): TxnEntries {
    return new TxnEntries(this.#txn, this.#cache, (keys) => this.#change(keys));
  }

  /** Do not keep the result, because `switchTxn` replaces its transaction. */
  get scans(): CatalogScans {
    return new CatalogScans(this.#txn, this.#cache, this);
  }

  get newest(): NewestCatalog {
    return (this.#newest ??= new NewestCatalog(this.#kv, this.#cache, this.#caller));
  }

  /**
   * Returns an opaque schema version that changes with every schema change, including this transaction's own. It is
   * blank before the first change.
   */
  *version(): Steps<string> {
    const values = yield* wait(this.#txn.getMany(this.versionKeys, undefined));
    return values.map((bytes) => Buffer.from(bytes ?? []).toString('latin1')).join(' ');
  }

  /** Every schema change writes one of these keys. The first database's key covers the objects that all share. */
  get versionKeys(): readonly Key[] {
    return [...new Set([FIRST_KEYS.key('version'), this.keys.key('version')])];
  }

  /**
   * Runs `read` without adding to the read set. As in PostgreSQL, a transaction that merely queries the catalog does
   * not fail because of a concurrent schema change.
   */
  *withoutReadSet<T>(read: Steps<T>): Steps<T> {
    const { readCount } = this.#txn;
    const found = yield* read;
    this.#txn.forgetReads({ readCount });
    return found;
  }

  get view(): CatalogView {
    return { ts: this.#txn.snapshotTs, writes: this.#writes };
  }

  /** Returns the ids of the descriptors that may differ from those in another view (see `changedIds`). */
  *idsChangedSince(other: CatalogView): Steps<number[] | undefined> {
    // Finding the changes needs the range's leader, but a historical read must also work without one.
    if (this.isHistorical) return undefined;
    const ports = { kv: this.#kv, cache: this.#cache, signal: this.#caller.signal };
    return yield* changedIds(ports, other, this.view);
  }

  /**
   * Returns whether the database has its dependency graph. If not, the read joins the read set, so that a concurrent
   * migration aborts this transaction, which would otherwise repeat it or overwrite its stamp.
   */
  *hasGraph(keys = this.keys): Steps<boolean> {
    if (this.#cache.hasGraph && keys === this.keys) return true;
    const { readCount } = this.#txn;
    const version = yield* wait(this.#txn.get(keys.key('version'), undefined));
    // A database without a schema version needs no migration if it is empty.
    if (!(version === undefined ? yield* this.#isEmpty(keys) : hasGraphStamp(version)))
      return false;
    this.#txn.forgetReads({ readCount });
    // The transaction's own stamp does not count, because it may be rolled back.
    if (keys === this.keys && !this.#hasChanged) this.#cache.hasGraph = true;
    return true;
  }

  *#isEmpty(keys: DatabaseKeys): Steps<boolean> {
    const cursor = this.#txn.scan(keys.span('descriptors'), undefined, { limit: 1 });
    const rows = yield* wait(cursor.next());
    cursor.close();
    return rows === undefined;
  }

  /** Returns true if this transaction has created the permanent object. */
  hasCreated(id: number): boolean {
    return this.#changes.some((each) => each.id === id && each.version === 1);
  }

  /** Returns true if this transaction has truncated the permanent table. */
  hasTruncated(id: number): boolean {
    const truncations = this.#truncations;
    if (truncations === undefined) return false;
    return this.#changes.some((each) => each.id === id && truncations.has(each));
  }

  /** Returns true if this transaction has dropped the descriptor. */
  hasDropped(id: number): boolean {
    return isTemporaryId(id) ? this.temporary?.byId(id) === undefined : this.#dropped.includes(id);
  }

  /** Returns the name entries of a schema. The scan conflicts with a concurrent creation of an object in it. */
  *namesIn(schema: string): Steps<readonly NameEntry[]> {
    if (schema === NO_SCHEMA && this.#namesWithoutSchema !== undefined)
      return this.#namesWithoutSchema;
    const rows = yield* rowsIn(this.#txn, this.keys.namesIn(schema));
    const names = rows.map(({ value }) => decodeName(value));
    if (schema === NO_SCHEMA) this.#namesWithoutSchema = names;
    return names;
  }

  /** Returns the event triggers in the order of their names. A concurrent change to any of them is a conflict. */
  *eventTriggers(): Steps<EventTriggerDescriptor[]> {
    const found: EventTriggerDescriptor[] = [];
    for (const { kind, id } of yield* this.namesIn(NO_SCHEMA)) {
      const trigger = kind === 'event' ? yield* this.descriptorInTxn(id) : undefined;
      if (trigger?.kind === 'event trigger') found.push(trigger);
    }
    const isCurrent = !this.isPrivate && this.#firstEpoch === this.#cache.epoch;
    if (isCurrent || found.length > 0) this.#cache.lacksEventTriggers = found.length === 0;
    return found;
  }

  // -- changes ------------------------------------------------------------------------------------------------

  /**
   * Records a schema change by writing a new schema version. That invalidates cached copies of the whole catalog
   * (`SystemCatalog`). `id` is that of the changed descriptor, if there is one.
   */
  *#change(keys = this.keys, id?: number, isRebuilt = false): Steps<void> {
    yield* this.#begin();
    const hasGraph = (yield* this.hasGraph(keys)) || isRebuilt;
    this.#writes = { id, count: (this.#writes?.count ?? 0) + 1, previous: this.#writes };
    const version = encodeSchemaVersion(this.#kv.uniqueInt(), hasGraph);
    yield* wait(this.#txn.put(keys.key('version'), version, undefined));
  }

  /** Records that the dependency graph has been rebuilt from the descriptors. */
  stampGraph(): Steps<void> {
    return this.#change(this.keys, undefined, true);
  }

  *#begin(): Steps<void> {
    if (!this.#hasChanged) yield* this.#requireDatabaseExists();
    this.#hasChanged = true;
  }

  /**
   * Fails if the database has been dropped. A session may not have been notified yet, and must not create objects in
   * it.
   */
  *#requireDatabaseExists(): Steps<void> {
    const { database } = this;
    if (database === FIRST_DATABASE) return;
    const entry = yield* wait(this.#txn.get(databaseKey(database), undefined));
    if (database < FIRST_OBJECT_ID ? entry === undefined : entry !== undefined) return;
    throw new SqlError(SQLSTATE.INVALID_CATALOG_NAME, 'the current database has been dropped');
  }

  /** Stores a descriptor. `SchemaEditor.write` also writes its fence and its dependency edges. */
  *write(given: Descriptor): Steps<void> {
    checkTemporarySchema(given);
    if (isTemporary(given)) return this.temporary?.write(given.id, given);
    yield* wait(this.#caller.pauseIfDue?.());
    const descriptor = seenFrom(this.database, given);
    const { id } = descriptor;
    const keys = id === ROLES_ID ? FIRST_KEYS : this.keys;
    yield* this.#change(keys, id);
    if (isTableOrView(descriptor) && this.#mayChangeQueries(descriptor))
      yield* this.#writeMarker(id);
    const before = this.#local?.get(id);
    if (before?.kind === 'table' && descriptor.kind === 'table' && isTruncated(before, descriptor))
      (this.#truncations ??= new Set()).add(descriptor);
    this.#changes = [...this.#changes, descriptor];
    if (descriptor.kind === 'roles') this.#ownRoles = descriptor;
    const bytes = encodeDescriptor(seenFrom(FIRST_DATABASE, descriptor));
    yield* wait(this.#txn.put(keys.descriptor(id), bytes, undefined));
    if (id !== ROLES_ID) {
      yield* writeOwningDatabase(this.#txn, id, this.database);
      (this.#encoded ??= new Map()).set(id, { descriptor, bytes });
    }
    (this.#local ??= new Map()).set(descriptor.id, descriptor);
  }

  *remove(id: number): Steps<void> {
    if (isTemporaryId(id)) return this.temporary?.write(id, undefined);
    yield* wait(this.#caller.pauseIfDue?.());
    yield* this.#change(this.keys, id);
    const before = this.#local?.get(id);
    if (before === undefined || isTableOrView(before)) yield* this.#writeMarker(id);
    this.#dropped = [...this.#dropped, id];
    yield* wait(this.#txn.delete(this.keys.descriptor(id), undefined));
    if (this.database !== FIRST_DATABASE)
      yield* wait(this.#txn.delete(owningDatabaseKey(id), undefined));
    (this.#local ??= new Map()).set(id, undefined);
  }

  #mayChangeQueries(after: TableDescriptor | ViewDescriptor): boolean {
    const before = this.#local?.get(after.id);
    return isTableOrView(before) ? !keepsQueryResults(before, after) : after.version > 1;
  }

  /** A deletion conflicts with earlier reads like any write, and leaves nothing to clean up. */
  *#writeMarker(id: number): Steps<void> {
    if (!isBroken('TXN-54')) yield* wait(this.#txn.delete(changeMarkerKey(id), undefined));
  }

  *writeName(schema: string, name: string, entry: NameEntry): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) return this.temporary?.writeName(name, entry);
    yield* this.#begin();
    const key = this.keys.name(schema, name);
    yield* wait(this.#txn.put(key, encodeName(entry), undefined));
    if (schema === NO_SCHEMA) this.#namesWithoutSchema = undefined;
    (this.#localNames ??= new Map()).set(key, entry);
  }

  *removeName(schema: string, name: string): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) return this.temporary?.writeName(name, undefined);
    yield* this.#begin();
    const key = this.keys.name(schema, name);
    yield* wait(this.#txn.delete(key, undefined));
    if (schema === NO_SCHEMA) this.#namesWithoutSchema = undefined;
    (this.#localNames ??= new Map()).set(key, undefined);
  }

  mark(): CatalogMark {
    const isUntouched = !this.#hasChanged && this.#roleDependencies === undefined;
    const last = this.#lastMark;
    // Every statement takes a mark, and few change the catalog.
    const isSame =
      last?.changes === this.#changes &&
      last.ownRoles === this.#ownRoles &&
      last.dropped === this.#dropped &&
      last.writes === this.#writes &&
      last.roles === undefined &&
      !last.hasChanged;
    if (isUntouched && isSame) return last;
    return (this.#lastMark = {
      changes: this.#changes,
      ownRoles: this.#ownRoles,
      dropped: this.#dropped,
      writes: this.#writes,
      hasChanged: this.#hasChanged,
      roles: this.#roleDependencies?.mark(),
    });
  }

  rollbackTo(mark: CatalogMark): void {
    this.#changes = mark.changes;
    this.#ownRoles = mark.ownRoles;
    this.#dropped = mark.dropped;
    this.#writes = mark.writes;
    this.#hasChanged = mark.hasChanged;
    this.#roleDependencies?.rollbackTo(mark.roles);
    this.refresh();
  }

  /** Applies the committed changes to the node's cache immediately. */
  onCommitted(): void {
    if (this.#dropped.length === 0 && this.#changes.length === 0) return;
    const dropped = new Set(this.#dropped);
    for (const id of dropped) this.#cache.forget(id);
    // The written roles descriptor may lack what other transactions have committed since.
    const roles = this.uncommittedRoles;
    const last = new Map(this.#changes.map((each) => [each.id, each]));
    for (const descriptor of last.values()) {
      if (descriptor.kind === 'roles' && descriptor !== roles) continue;
      if (dropped.has(descriptor.id)) continue;
      const encoded = this.#encoded?.get(descriptor.id);
      this.#cache.announce(
        descriptor,
        this.#firstClearCount,
        encoded?.descriptor === descriptor ? encoded.bytes : undefined,
      );
    }
  }

  *#describe(id: number, purpose: LookupPurpose): Steps<Descriptor | undefined> {
    if (isTemporaryId(id)) return this.temporary?.byId(id);
    if (this.#local?.has(id) === true) return this.#local.get(id);
    const txn = this.#txn;
    const usesMarker = purpose === 'query' && this.#hasChanged;
    const known = usesMarker ? this.#queried?.get(id) : undefined;
    if (known !== undefined && known.ts === txn.snapshotTs) return known.descriptor;
    const { readCount } = txn;
    const descriptor = yield* readDescriptor(txn, this.#cache, id);
    if (usesMarker && isTableOrView(descriptor)) {
      txn.forgetReads({ readCount }, pointSpan(this.keys.descriptor(id)));
      txn.dependOn(pointSpan(changeMarkerKey(id)));
      (this.#queried ??= new Map()).set(id, { descriptor, ts: txn.snapshotTs });
    } else (this.#local ??= new Map()).set(id, descriptor);
    return descriptor;
  }
}
