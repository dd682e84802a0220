/**
 * Writes new versions of descriptors together with their schema fences. A schema change consists of ordinary writes in
 * an ordinary transaction. Descriptors, names and fences commit or roll back with the transaction, and its later
 * statements see them immediately. The individual statements are in create-table.ts, alter-table.ts, drop-objects.ts
 * and the other files of this folder.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { NewFence } from '../../src/base/kv/kv-client.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { keepsLabels } from '../types/enumeration.ts';
import { sameType } from '../types/sql-type.ts';
import { rolesIn } from '../catalog/roles/databases.ts';
import { garbageKey } from '../catalog/catalog-keys.ts';
import { encodeGarbage } from '../catalog/descriptor-codec.ts';
import type {
  CollationDescriptor,
  ColumnDescriptor,
  IndexDescriptor,
  SequenceDescriptor,
  SequenceValue,
  TableDescriptor,
  TypeDescriptor,
  ViewDescriptor,
} from '../catalog/descriptors.ts';
import { ownedSequenceIds, withOwnedSequences } from '../catalog/descriptors.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { withOids } from '../catalog/part-oids.ts';
import { readByPolicies } from '../catalog/row-security.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, INITIAL_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { propagateTypeChange } from './type-propagation.ts';
import { TEMPORARY_SCHEMA, isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { definitionOf } from '../catalog/table-kinds.ts';
import type { OverloadsDescriptor, RoutineDescriptor } from '../catalog/routines.ts';
import { usedByTrigger } from '../catalog/routines.ts';
import type { SearchDescriptor } from '../catalog/search-objects.ts';
import { updateReplicaCount, removeReplicaCount } from './table-replicas.ts';
import { SchemaNames } from './schema-names.ts';

const RENAMES: ReadonlySet<string> = new Set([
  'rename table',
  'rename column',
  'rename constraint',
  'set schema',
]);

const SALT_KEY_BYTES = 32;

export class SchemaEditor extends SchemaNames {
  /**
   * Returns an editor that acts as the bootstrap superuser, for the side effects of a change that the user is allowed
   * to make.
   */
  asSuperuser(): SchemaEditor {
    const user = { ...this.ports.user, oid: BOOTSTRAP };
    return new SchemaEditor({ ...this.ports, user });
  }

  /**
   * Reads the roles descriptor in the transaction, so that a concurrent change to it causes a conflict. Use it before
   * changing the roles or depending on them.
   */
  *rolesInTxn(): Steps<RolesDescriptor> {
    const { catalog } = this.ports;
    const found = yield* catalog.descriptorInTxn(ROLES_ID);
    return found?.kind === 'roles' ? found : rolesIn(INITIAL_ROLES, catalog.database);
  }

  *writeRoles(roles: RolesDescriptor): Steps<void> {
    const { ports } = this;
    const { catalog, txn, lock } = ports;
    const version = roles.version + 1;
    const saltKey =
      roles.saltKey ?? Buffer.from(ports.randomBytes(SALT_KEY_BYTES)).toString('base64');
    yield* wait(txn.bumpFence({ tableId: ROLES_ID, version, keepsReads: true }, lock));
    yield* catalog.write({ ...roles, version, saltKey });
  }

  /**
   * Allocates an object id. Pass the `schema` of the relation that the id is for, so that a temporary object gets a
   * temporary id.
   */
  *newObjectId(schema?: string): Steps<number> {
    const { catalog, objectIds } = this.ports;
    return schema === TEMPORARY_SCHEMA ? catalog.newTemporaryId() : yield* wait(objectIds.next());
  }

  /** Locks the table against other writers until the transaction ends. Readers are not blocked. */
  *lockOutWriters({ id }: TableDescriptor): Steps<void> {
    const { txn, lock } = this.ports;
    yield* wait(txn.lockTable(id, { ...lock, strength: 'no key update' }));
  }

  /**
   * Writes a new version of a table and its schema fence. The caller must register or remove the names of its indexes.
   */
  *writeTable(changed: TableDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* this.ports.yieldIfDue();
    const table = yield* withOids(changed, () => this.newObjectId(changed.schema));
    // The schema fence must be written before the descriptor. Writing the fence waits for other schema changes and
    // moves the snapshot past them.
    const before = yield* catalog.descriptorInTxn(table.id);
    const known = before?.kind === 'table' ? before : undefined;
    const isReshaped = known !== undefined && !isSameShape(known, table);
    if (isReshaped && this.ports.isChanging(table.id)) this.requireNotInUse(table, 'alter');
    const keepsReads = known !== undefined && onlyAdds(known, table);
    yield* wait(txn.bumpFence({ tableId: table.id, version: table.version, keepsReads }, lock));
    yield* catalog.write(table);
    yield* updateReplicaCount(this, known, table);
    const { unsettled } = this.ports;
    if (table.family !== undefined && !unsettled.has(table.id)) unsettled.set(table.id, known);
    yield* this.#writeUses(table.id, known && readByTable(known), readByTable(table));
    yield* propagateTypeChange(this, known, table);
  }

  *dropTable(table: TableDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* this.ports.yieldIfDue();
    yield* wait(txn.bumpFence(droppedFence(table.id), lock));
    yield* catalog.removeName(table.schema, table.name);
    for (const name of relationNames(table)) yield* catalog.removeName(table.schema, name);
    for (const sequence of yield* this.sequencesOf(table.columns))
      yield* this.dropSequence(sequence);
    yield* catalog.remove(table.id);
    yield* removeReplicaCount(this, table);
    yield* this.#writeUses(table.id, readByTable(table), []);
    yield* propagateTypeChange(this, table, undefined);
    yield* this.discard(table, [table.primary, ...table.indexes]);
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

  /**
   * Writes a new version of a sequence. The fence only notifies the other nodes, because `nextval` checks the
   * descriptor itself.
   */
  *writeSequence(sequence: SequenceDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id: tableId, version } = sequence;
    yield* wait(txn.bumpFence({ tableId, version, keepsReads: false }, lock));
    yield* catalog.write(sequence);
  }

  *changeSequence(
    sequence: SequenceDescriptor,
    changes: SequenceChanges,
  ): Steps<SequenceDescriptor> {
    const changed = { ...sequence, ...changes, version: sequence.version + 1 };
    yield* this.writeSequence(changed);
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

  /** Removes the sequence from the column that owns it. */
  *disown({ id, ownedBy }: SequenceDescriptor): Steps<void> {
    if (ownedBy === undefined) return;
    const table = yield* this.ports.catalog.descriptorInTxn(ownedBy.tableId);
    const column =
      table?.kind === 'table'
        ? table.columns.find((other) => other.id === ownedBy.columnId)
        : undefined;
    if (table?.kind !== 'table' || column === undefined) return;
    const builder = TableBuilder.change(table);
    const left = ownedSequenceIds(column).filter((other) => other !== id);
    builder.replaceColumn(withOwnedSequences(column, left));
    yield* this.writeTable(builder.finish());
  }

  *dropSequence(sequence: SequenceDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* wait(txn.bumpFence(droppedFence(sequence.id), lock));
    yield* catalog.removeName(sequence.schema, sequence.name);
    yield* catalog.remove(sequence.id);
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

  /** Writes a new version of a view, with its schema fence and its dependency records. */
  *writeView(view: ViewDescriptor, before: ViewDescriptor | undefined): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id: tableId, version } = view;
    yield* wait(txn.bumpFence({ tableId, version, keepsReads: false }, lock));
    yield* catalog.write(view);
    yield* this.#writeUses(tableId, before && readByView(before), readByView(view));
    yield* propagateTypeChange(this, before, view);
  }

  /** Updates the dependency records of the view or table `reader`, from the object ids in `had` to those in `has`. */
  *#writeUses(reader: number, had: readonly number[] = [], has: readonly number[]): Steps<void> {
    const { catalog } = this.ports;
    for (const id of had) if (!has.includes(id)) yield* catalog.removeUse(id, reader);
    for (const id of has) if (!had.includes(id)) yield* catalog.writeUse(id, reader);
  }

  /** Writes a new version of a type, collation, text search object or routine. Its fence notifies the other nodes. */
  *writeType(
    type:
      | TypeDescriptor
      | CollationDescriptor
      | SearchDescriptor
      | RoutineDescriptor
      | OverloadsDescriptor,
  ): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id: tableId, version } = type;
    const before = yield* catalog.descriptorInTxn(tableId);
    yield* wait(txn.bumpFence({ tableId, version, keepsReads: false }, lock));
    yield* catalog.write(type);
    yield* propagateTypeChange(this, before, type);
  }

  *dropView(view: ViewDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* wait(txn.bumpFence(droppedFence(view.id), lock));
    yield* catalog.removeName(view.schema, view.name);
    yield* catalog.remove(view.id);
    yield* this.#writeUses(view.id, readByView(view), []);
    yield* propagateTypeChange(this, view, undefined);
  }

  newStateId(): string {
    return this.ports.uniqueInt().toString(16);
  }
}

type SequenceChanges = Partial<Omit<SequenceDescriptor, 'kind' | 'id' | 'version'>>;

function readByView({ uses = [], triggers = [] }: ViewDescriptor): readonly number[] {
  return [...uses.map(({ relationId }) => relationId), ...triggers.flatMap(usedByTrigger)];
}

function readByTable(table: TableDescriptor): readonly number[] {
  const view = definitionOf(table);
  if (view !== undefined) return readByView(view);
  return [...readByPolicies(table), ...(table.triggers ?? []).flatMap(usedByTrigger)];
}

function droppedFence(tableId: number): NewFence {
  return { tableId, version: 0, keepsReads: false };
}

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

/** Returns the names that the table's indexes occupy in its schema. */
export function relationNames(table: TableDescriptor): string[] {
  const names = table.indexes.map((index) => index.name);
  return table.hasPrimaryKey ? [table.primary.name, ...names] : names;
}

export function refuse(isRefused: boolean, what: string, hint?: string): void {
  if (isRefused) throw notSupported(`${what} is not supported`, hint);
}
