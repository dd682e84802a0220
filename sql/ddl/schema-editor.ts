/**
 * Writes new versions of descriptors together with their schema fences and dependency edges. A schema change consists
 * of ordinary writes in an ordinary transaction. They commit or roll back with it, and its later statements see them.
 */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { garbageKey } from '../catalog/store/catalog-keys.ts';
import type { Address } from '../catalog/dependencies.ts';
import { encodeGarbage } from '../catalog/store/descriptor-codec.ts';
import type {
  ColumnDescriptor,
  Descriptor,
  IndexDescriptor,
  SequenceDescriptor,
  SequenceValue,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import { ownedSequenceIds } from '../catalog/descriptors.ts';
import { nameEntriesOf } from '../catalog/namespaces.ts';
import { withOids } from '../catalog/tables/part-oids.ts';
import type { RolesEdit } from '../catalog/roles/role-dependencies.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { TableBuilder } from '../catalog/tables/table-builder.ts';
import { TEMPORARY_SCHEMA, isTemporary } from '../catalog/temporary/temporary-ids.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { ROLES_KEY } from '../catalog/store/txn-catalog.ts';
import { updateGraph } from './dependency-graph.ts';
import { asMember, checkMemberChange, isScriptMember } from './extension-members.ts';
import { checkFencedTable } from './fenced-tables.ts';
import type { CatalogObject, ObjectSource } from './object-kind.ts';
import { findObject } from './object-kind.ts';
import { withNamedRelations } from './relation-literals.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { keepsLabels } from '../types/user-types.ts';
import { sameType } from '../types/sql-type.ts';
import { SchemaNames } from './schema-names.ts';
import { updateReplicaCount } from './table-replicas.ts';
import { propagateTypeChange } from './type-propagation.ts';
import { mayChangeRefusals } from '../catalog/tables/replica-identity.ts';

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
    yield* this.writeRoleEdits();
    return yield* this.ports.catalog.storedRoles();
  }

  /** Like `rolesInTxn`, but locks the descriptor first, so that the result is also its newest version. */
  *lockedRoles(): Steps<RolesDescriptor> {
    yield* wait(this.ports.txn.lockTable(ROLES_ID, this.ports.lock));
    const roles = yield* this.rolesInTxn();
    if (!this.catalog.roleDependencies.isLocked) this.catalog.noteCommittedRoles(roles);
    return roles;
  }

  /** Replaces the result of `rolesInTxn`, and locks the roles descriptor until the transaction ends. */
  *writeRoles(roles: RolesDescriptor): Steps<void> {
    const { roleDependencies } = this.catalog;
    if (roleDependencies.hasPendingConditions) roleDependencies.replayOn(yield* this.lockedRoles());
    yield* this.#writeLocked(roles);
  }

  /** Changes the roles descriptor without locking it. COMMIT applies `edit` again, to the newest version. */
  *editRoles(edit: RolesEdit): Steps<void> {
    const { catalog } = this.ports;
    const roles = yield* this.roles();
    const edited = edit(roles);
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
    yield* this.#writeLocked(catalog.roleDependencies.replayOn(yield* catalog.committedRoles()));
  }

  *#writeLocked(roles: RolesDescriptor): Steps<void> {
    const { ports } = this;
    const { catalog, txn, lock } = ports;
    const version = roles.version + 1;
    const saltKey =
      roles.saltKey ?? Buffer.from(ports.randomBytes(SALT_KEY_BYTES)).toString('base64');
    yield* wait(txn.bumpFence({ tableId: ROLES_ID, version, keepsReads: true }, lock));
    yield* catalog.write({ ...roles, version, saltKey });
    catalog.roleDependencies.noteLocked();
  }

  /**
   * Allocates an object id. Pass the `schema` of the relation that the id is for, so that a temporary object gets a
   * temporary id.
   */
  *newObjectId(schema?: string): Steps<number> {
    const { catalog, objectIds } = this.ports;
    if (schema === TEMPORARY_SCHEMA) return catalog.newTemporaryId();
    const id = yield* wait(objectIds.next());
    catalog.noteNewId(id);
    return id;
  }

  /** Locks the table against other writers until the transaction ends. Readers are not blocked. */
  *lockOutWriters({ id }: TableDescriptor): Steps<void> {
    const { txn, lock } = this.ports;
    yield* wait(txn.lockTable(id, { ...lock, strength: 'no key update' }));
  }

  /**
   * Writes a version of a descriptor with its schema fence and its dependency edges, and updates the descriptors that
   * embed it as a type. The caller must register or remove its names.
   */
  *write(given: Exclude<Descriptor, RolesDescriptor>): Steps<void> {
    const { catalog, txn, lock, unsettled } = this.ports;
    yield* this.ports.yieldIfDue();
    const { extensionOid } = this.ports;
    const owned = extensionOid === undefined ? given : asMember(given, extensionOid);
    const changed =
      owned.kind === 'table' ? yield* withOids(owned, () => this.newObjectId(owned.schema)) : owned;
    const { id, version } = changed;
    const before = yield* catalog.descriptorInTxn(id);
    if (extensionOid === undefined) checkMemberChange(before, changed);
    const known = before?.kind === 'table' ? before : undefined;
    const isAltered = known !== undefined && changed.kind === 'table';
    if (isAltered && this.ports.isChanging(id) && !isSameShape(known, changed))
      this.requireNotInUse(changed, 'alter');
    // Any role may reference `coord.leases`, and its open transaction must not block leases and locks. So such changes
    // wait only for each other, and lock the table at their commit (member-commit.ts).
    const skipsLock = isAltered && isScriptMember(known) && isSameShape(known, changed);
    if (skipsLock) yield* wait(txn.lock([catalog.keys.descriptor(id)], undefined, lock));
    // The schema fence must be written before the descriptor. Writing the fence waits for other schema changes and
    // moves the snapshot past them.
    yield* wait(
      txn.bumpFence(
        { tableId: id, version, keepsReads: isAltered && onlyAdds(known, changed), skipsLock },
        lock,
      ),
    );
    const after = yield* withNamedRelations(catalog, changed, before);
    yield* catalog.write(after);
    yield* updateGraph(this, before, after);
    if (after.kind === 'table') {
      yield* checkFencedTable(this, known, after);
      yield* updateReplicaCount(this, known, after);
      if (after.family !== undefined && !unsettled.has(id)) unsettled.set(id, known);
    }
    if (after.kind === 'table' ? mayChangeRefusals(known, after) : after.kind === 'publication')
      this.#noteRepublished(id, before);
    yield* propagateTypeChange(this, before, after);
  }

  #noteRepublished(id: number, before: Descriptor | undefined): void {
    if (!this.ports.republished.has(id)) this.ports.republished.set(id, before);
  }

  /** Removes a descriptor with its names and its dependency edges. It does not look for dependents (see drop.ts). */
  *remove(descriptor: Exclude<Descriptor, RolesDescriptor>): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id, schema } = descriptor;
    yield* this.ports.yieldIfDue();
    yield* wait(txn.bumpFence({ tableId: id, version: 0, keepsReads: false }, lock));
    for (const name of nameEntriesOf(descriptor).keys()) yield* catalog.removeName(schema, name);
    yield* catalog.remove(id);
    yield* updateGraph(this, descriptor, undefined);
    if (descriptor.kind === 'publication') this.#noteRepublished(id, descriptor);
  }

  /**
   * Discards indexes with all their entries. Index ids are never reused, so the entries become unreachable. The garbage
   * sweeper removes them later, which avoids deleting them row by row in this transaction.
   */
  *discard(table: TableDescriptor, indexes: readonly IndexDescriptor[]): Steps<void> {
    // A temporary table needs no drop record, because its entries are removed at commit.
    for (const { id } of isTemporary(table) ? [] : indexes) {
      const value = encodeGarbage({ tableId: table.id, indexId: id });
      yield* wait(this.ports.txn.put(garbageKey(table.id, id), value, undefined));
    }
  }

  *changeSequence(
    sequence: SequenceDescriptor,
    changes: SequenceChanges,
  ): Steps<SequenceDescriptor> {
    const changed = { ...sequence, ...changes, version: sequence.version + 1 };
    yield* this.write(changed);
    return changed;
  }

  /** Locks a sequence and returns its last value. Other sessions cannot advance it until this transaction ends. */
  *lockSequence(sequence: SequenceDescriptor): Steps<SequenceValue> {
    const { catalog, txn, lock } = this.ports;
    const key = catalog.keys.sequence(sequence.stateId);
    if (!isTemporary(sequence))
      yield* wait(txn.lock([key], undefined, { ...lock, strength: 'update' }));
    return yield* this.ports.lastNumber(sequence);
  }

  /** Restarts a sequence at `changes.first`, or at its START value if that is absent. */
  *restartSequence(
    sequence: SequenceDescriptor,
    changes: SequenceChanges = {},
  ): Steps<SequenceDescriptor> {
    yield* this.#forgetState(sequence);
    const stateId = this.newStateId();
    return yield* this.changeSequence(sequence, { first: undefined, ...changes, stateId });
  }

  /** Returns the sequences that the columns own. */
  *sequencesOf(columns: readonly ColumnDescriptor[]): Steps<readonly SequenceDescriptor[]> {
    const found: SequenceDescriptor[] = [];
    for (const id of columns.flatMap(ownedSequenceIds)) {
      const sequence = yield* this.ports.catalog.descriptorInTxn(id);
      if (sequence?.kind === 'sequence') found.push(sequence);
    }
    return found;
  }

  *dropSequence(sequence: SequenceDescriptor): Steps<void> {
    yield* this.remove(sequence);
    yield* this.#forgetState(sequence);
  }

  *#forgetState(sequence: SequenceDescriptor): Steps<void> {
    const { catalog, txn } = this.ports;
    if (isTemporary(sequence)) return;
    yield* wait(txn.delete(catalog.keys.sequence(sequence.stateId), undefined));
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
    return this.ports.uniqueInt().toString(16);
  }
}

type SequenceChanges = Partial<Omit<SequenceDescriptor, 'kind' | 'id' | 'version'>>;

/**
 * Returns true if both versions have the same columns, indexes and constraints, so that rows written under one are
 * valid under the other.
 */
function isSameShape(before: TableDescriptor, after: TableDescriptor): boolean {
  const shapeOf = ({ columns, primary, indexes, checks, foreignKeys }: TableDescriptor): string =>
    [columns, [primary, ...indexes]].map((all) => all.map(({ id }) => id)).join(';') +
    [...checks, ...foreignKeys].map(({ name }) => name).join();
  return shapeOf(before) === shapeOf(after);
}

/**
 * Returns true if the change only adds to the table. Anything read under the old descriptor then still exists, is
 * decoded the same way and is subject to the same row security.
 */
function onlyAdds(before: TableDescriptor, after: TableDescriptor): boolean {
  const isColumnKept = (column: ColumnDescriptor, ordinal: number): boolean => {
    const now = after.columns[ordinal];
    if (now?.id !== column.id || now.name !== column.name) return false;
    return sameType(now.type, column.type) && keepsLabels(column.type, now.type);
  };
  const isIndexKept = ({ id }: IndexDescriptor): boolean =>
    after.indexes.some((index) => index.id === id);
  return (
    before.schema === after.schema &&
    before.name === after.name &&
    before.primary.id === after.primary.id &&
    before.rowSecurity === after.rowSecurity &&
    before.family?.children === after.family?.children &&
    before.columns.every(isColumnKept) &&
    before.indexes.every(isIndexKept)
  );
}

export function refuse(isRefused: boolean, what: string, hint?: string): void {
  if (isRefused) throw notSupported(`${what} is not supported`, hint);
}
