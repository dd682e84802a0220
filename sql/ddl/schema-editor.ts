/**
 * Writes new versions of descriptors together with their schema fences and dependency edges. A schema change consists
 * of ordinary writes in an ordinary transaction. They commit or roll back with it, and its later statements see them.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { garbageKey } from '../catalog/store/catalog-keys.ts';
import type { Address } from '../catalog/dependencies.ts';
import { encodeGarbage } from '../catalog/store/descriptor-codec.ts';
import type { Descriptor, IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { isOwnable, storageIdOf } from '../catalog/descriptors.ts';
import { nameEntriesOf } from '../catalog/namespaces.ts';
import type { RolesEdit } from '../catalog/roles/role-dependencies.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { TableBuilder } from '../catalog/tables/table-builder.ts';
import { TEMPORARY_SCHEMA, isTemporary } from '../catalog/temporary/temporary-ids.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { ROLES_KEY } from '../catalog/store/catalog-scans.ts';
import type { ObjectAddress } from '../functions/catalog-lookups.ts';
import { updateGraph } from './dependency-graph.ts';
import {
  type CatalogObject,
  type ObjectSource,
  type PreparedWrite,
  kindAt,
} from './object-kind.ts';
import { findObject, kindOfDescriptor } from './object-kind.ts';
import { withNamedRelations } from './names/relation-literals.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { SchemaNames } from './names/schema-names.ts';
import { hasParentLock } from '../catalog/partitions/partition-groups.ts';
import { requireStorable } from './upgrade/storable-descriptor.ts';
import type { Collation } from '../types/text/collation.ts';
import { isSameBehavior } from '../types/text/collation.ts';
import { defaultCollationIn } from '../catalog/roles/database-locale.ts';
import { removeStorageIds } from '../catalog/store/catalog-reads.ts';
import type { LockOptions } from '../../base/kv/kv-txn.ts';

const RENAMES: ReadonlySet<string> = new Set([
  'rename table',
  'rename column',
  'rename constraint',
  'set schema',
]);

const SALT_KEY_BYTES = 32;

export class SchemaEditor extends SchemaNames implements ObjectSource {
  /** The tables that ALTER TABLE is changing. Other changes to them must go into these builders. */
  readonly openTables = new Map<number, TableBuilder>();
  /** True once it has created an object whose lock may have been skipped, together with its advance of the snapshot. */
  hasNewObject = false;
  /** The ids that this editor has allocated, and that no earlier run of the statement has used. */
  readonly #newIds = new Set<number>();

  get catalog(): TxnCatalog {
    return this.ports.catalog;
  }

  /** Reads a descriptor in the transaction. That of an open table includes the changes that are not written yet. */
  *descriptor(id: number): Steps<Descriptor | undefined> {
    return this.openTables.get(id)?.finish() ?? (yield* this.catalog.descriptorInTxn(id));
  }

  object(address: Address): Steps<CatalogObject | undefined> {
    return findObject(this.ports.kinds, this, address);
  }

  /** Returns the address that the system catalogs have for an object. They lack the changes to open tables. */
  *objectAddress(address: Address): Steps<ObjectAddress> {
    const holder = yield* this.catalog.descriptorInTxn(address.id);
    const kind = kindAt(this.ports.kinds, address, holder);
    const [catalog, object, column = 0] = kind.catalogAddress(address, holder);
    return { catalog, object, column };
  }

  /**
   * Returns an editor that acts as the bootstrap superuser, for the side effects of a change that the user is allowed
   * to make.
   */
  asSuperuser(): SchemaEditor {
    const user = { ...this.ports.user, oid: BOOTSTRAP };
    return new SchemaEditor({ ...this.ports, user });
  }

  /**
   * Reads the roles descriptor in the transaction, so that any concurrent change to it causes a conflict. Only
   * statements about roles, databases and subscriptions use it, before `writeRoles`. Other statements use `roles`,
   * `dependOn` and `editRoles`.
   */
  *rolesInTxn(): Steps<RolesDescriptor> {
    this.catalog.hasRoleStatement = true;
    yield* this.writeRoleEdits();
    return yield* this.ports.catalog.storedRoles();
  }

  /** Returns the database's default collation. COMMIT fails if it has changed in the meantime. */
  *defaultCollation(): Steps<Collation | undefined> {
    const roles = yield* this.roles();
    const collation = defaultCollationIn(roles);
    this.dependOn(roles, `collation ${JSON.stringify(collation)}`, (now) =>
      isSameBehavior(defaultCollationIn(now), collation),
    );
    return collation;
  }

  /** Like `rolesInTxn`, but locks the descriptor first, so that the result is also its newest version. */
  *lockedRoles(): Steps<RolesDescriptor> {
    yield* wait(this.ports.txn.lockTable(ROLES_ID, this.ports.lock));
    const roles = yield* this.rolesInTxn();
    if (!this.catalog.roleDependencies.isLocked) this.catalog.newest.noteRoles(roles);
    return roles;
  }

  /** Replaces the result of `rolesInTxn`, and locks the roles descriptor until the transaction ends. */
  *writeRoles(roles: RolesDescriptor): Steps<void> {
    const { roleDependencies } = this.catalog;
    requireStorable(this.ports.clusterVersion(), yield* this.catalog.roles(), roles);
    if (roleDependencies.hasPendingConditions) roleDependencies.replayOn(yield* this.lockedRoles());
    yield* this.#writeLocked(roles);
  }

  /** Changes the roles descriptor without locking it. COMMIT applies `edit` again, to the newest version. */
  *editRoles(edit: RolesEdit): Steps<void> {
    const { catalog } = this.ports;
    catalog.hasRoleStatement = true;
    const roles = yield* this.roles();
    const edited = edit(roles);
    requireStorable(this.ports.clusterVersion(), roles, edited);
    if (edited === roles) {
      this.dependOn(roles, `unchanged ${this.ports.uniqueInt()}`, (now) => edit(now) === now);
      return;
    }
    if (catalog.roleDependencies.isLocked) return yield* this.#writeLocked(edited);
    // The system catalogs show this write. `writeRoleEdits` replaces it before the transaction commits.
    yield* catalog.write(edited);
    catalog.roleDependencies.addEdit(edit);
  }

  /** Locks the roles descriptor, and applies the edits of `editRoles` to its newest version. */
  *writeRoleEdits(): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    if (!catalog.roleDependencies.hasPendingEdits) return;
    yield* wait(txn.lockTable(ROLES_ID, lock));
    // A read would return the transaction's own write. A lock adds the key to the read set nevertheless.
    yield* wait(txn.lock([ROLES_KEY], undefined, lock));
    yield* this.#writeLocked(catalog.roleDependencies.replayOn(yield* catalog.newest.readRoles()));
  }

  *#writeLocked(roles: RolesDescriptor): Steps<void> {
    const { ports } = this;
    const { catalog, txn, lock } = ports;
    catalog.hasRoleStatement = true;
    const version = roles.version + 1;
    const saltKey =
      roles.saltKey ?? Buffer.from(ports.randomBytes(SALT_KEY_BYTES)).toString('base64');
    yield* wait(txn.bumpFence({ tableId: ROLES_ID, version, keepsReads: true }, lock));
    yield* catalog.write({ ...roles, version, saltKey });
    catalog.roleDependencies.noteLocked();
  }

  /**
   * Allocates an object id. Pass the `schema` of the relation that the id is for, so that a temporary object gets a
   * temporary id. A table with a `group` gets an id next to the other tables of that partition group.
   */
  *newObjectId(schema?: string, group?: string): Steps<number> {
    const { catalog, objectIds, repeatedIds } = this.ports;
    if (schema === TEMPORARY_SCHEMA) return catalog.newTemporaryId();
    const allocate = (): MaybePromise<number> =>
      group === undefined ? objectIds.next() : objectIds.nextInGroup(group);
    const id = yield* wait(repeatedIds?.objectId(group, allocate) ?? allocate());
    catalog.noteNewId(id);
    if (repeatedIds === undefined) this.#newIds.add(id);
    return id;
  }

  /** TXN-48: a copy can lock its targets although its sources have changed. Any other lock may need a newer snapshot. */
  #lockOn({ id }: Descriptor, isNew = false): LockOptions {
    const { catalog, copies, lock, txn } = this.ports;
    if (copies === undefined) return lock;
    if (isNew || catalog.hasCreated(id) || copies.targetIds.has(id))
      return { ...lock, mayKeepSnapshot: true };
    copies.releaseSnapshot(txn);
    return lock;
  }

  /** Locks the table against other writers until the transaction ends. Readers are not blocked. */
  *lockOutWriters(table: TableDescriptor): Steps<void> {
    const { txn } = this.ports;
    const options = { ...this.#lockOn(table), strength: 'no key update' } as const;
    if (hasParentLock(table)) yield* wait(txn.lockParent(storageIdOf(table), options));
    else yield* wait(txn.lockTable(storageIdOf(table), options));
  }

  /**
   * Writes a version of a descriptor with its schema fence and its dependency edges, between the `beforeWrite` and
   * `afterWrite` of its kind. The caller must register or remove its names.
   */
  *write(given: Exclude<Descriptor, RolesDescriptor>): Steps<void> {
    const { kinds, catalog } = this.ports;
    yield* this.ports.yieldIfDue();
    const stored = yield* catalog.descriptorInTxn(given.id);
    if (!isOwnable(given)) {
      yield* this.#store(stored, { descriptor: given });
      return;
    }
    const kind = kindOfDescriptor(kinds, given);
    const before = stored?.kind === given.kind ? stored : undefined;
    const after = yield* this.#store(stored, yield* kind.beforeWrite(this, before, given));
    yield* kind.afterWrite(this, before, after);
  }

  *#store<D extends Descriptor>(
    before: Descriptor | undefined,
    {
      descriptor,
      keepsReads = false,
      addsColumns = false,
      skipsLock: isAsked = false,
      reusesLock = false,
    }: PreparedWrite<D>,
  ): Steps<D> {
    const { catalog, txn } = this.ports;
    const lock = this.#lockOn(descriptor, before === undefined);
    const { version } = descriptor;
    const tableId = storageIdOf(descriptor);
    const skipsLock = isAsked || (before === undefined && this.ports.createsMany === true);
    const isNew =
      before === undefined && this.ports.fillsLater !== true && this.#newIds.has(tableId);
    this.hasNewObject ||= isNew;
    // The schema fence must be written before the descriptor. Writing the fence waits for other schema changes and
    // moves the snapshot past them.
    const fence = { tableId, version, keepsReads, addsColumns, skipsLock, reusesLock, isNew };
    yield* wait(txn.bumpFence(fence, lock));
    requireStorable(this.ports.clusterVersion(), before, descriptor);
    const after = yield* withNamedRelations(catalog, descriptor, before);
    yield* catalog.write(after);
    this.ports.replaced?.getOrInsert(after.id, before);
    this.ports.journal?.writes.push({ before, after });
    yield* updateGraph(this, before, after);
    return after;
  }

  /** Removes a descriptor with its names and its dependency edges. It does not look for dependents (see drop.ts). */
  *remove(descriptor: Exclude<Descriptor, RolesDescriptor>): Steps<void> {
    const { catalog } = this.ports;
    const { id, schema } = descriptor;
    yield* this.ports.yieldIfDue();
    yield* this.retireStorageId(descriptor);
    yield* removeStorageIds(this.ports.txn, descriptor);
    for (const name of nameEntriesOf(descriptor).keys()) yield* catalog.removeName(schema, name);
    this.ports.replaced?.getOrInsert(id, descriptor);
    yield* catalog.remove(id);
    yield* updateGraph(this, descriptor, undefined);
  }

  /** Waits for the object's writers, and makes its schema fence reject every later request. */
  *retireStorageId(descriptor: Descriptor): Steps<void> {
    const { txn } = this.ports;
    const lock = this.#lockOn(descriptor);
    const tableId = storageIdOf(descriptor);
    yield* wait(txn.bumpFence({ tableId, version: 0, keepsReads: false }, lock));
  }

  /**
   * Discards indexes with all their entries. Index ids are never reused, so the entries become unreachable. The garbage
   * sweeper removes them later, which avoids deleting them row by row in this transaction.
   */
  *discard(table: TableDescriptor, indexes: readonly IndexDescriptor[]): Steps<void> {
    const tableId = storageIdOf(table);
    // A temporary table needs no drop record, because its entries are removed at commit.
    for (const { id } of isTemporary(table) ? [] : indexes) {
      const value = encodeGarbage({ tableId, indexId: id });
      yield* wait(this.ports.txn.put(garbageKey(tableId, id), value, undefined));
    }
  }

  /**
   * Throws 55006 if a running statement of this session is changing the table, or if the table has pending trigger
   * events.
   */
  requireNotInUse(
    { id, name }: TableDescriptor,
    command: string,
    actions: readonly { readonly kind: string }[] = [],
  ): void {
    if (this.ports.isChanging(id)) {
      const why = 'because it is being used by active queries in this session';
      throw new SqlError(SQLSTATE.OBJECT_IN_USE, `cannot ${command} "${name}" ${why}`);
    }
    // Deferred events refer to tables, columns and constraints by id, so names may change.
    const onlyRenames = actions.length > 0 && actions.every(({ kind }) => RENAMES.has(kind));
    if (onlyRenames || !this.ports.hasPendingEvents(id)) return;
    throw new SqlError(
      SQLSTATE.OBJECT_IN_USE,
      `cannot ${command} "${name}" because it has pending trigger events`,
    );
  }

  newStateId(): string {
    const allocate = (): string => this.ports.uniqueInt().toString(16);
    return this.ports.repeatedIds?.stateId(allocate) ?? allocate();
  }
}

export function refuse(isRefused: boolean, what: string, hint?: string): void {
  if (isRefused) throw notSupported(`${what} is not supported`, hint);
}
