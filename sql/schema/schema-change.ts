/**
 * Schema changes are ordinary writes of an ordinary transaction: descriptors, names and fences go with its commit or
 * its rollback, and its own later statements see them at once (docs/protocol.md, schema changes). Here a new version is
 * written with its fence. What each statement does is in `create-table.ts`, `alter-table.ts`, `drop-objects.ts` and their kin.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { NewFence } from '../../src/kv/kv-client.ts';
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
import { ownedSequenceIds, owning } from '../catalog/descriptors.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { withOids } from '../catalog/part-oids.ts';
import { readByPolicies } from '../catalog/held-by-policies.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, FIRST_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { tellHolders } from './type-holders.ts';
import { TEMPORARY_SCHEMA, isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { definitionOf } from '../catalog/table-kinds.ts';
import type { OverloadsDescriptor, RoutineDescriptor } from '../catalog/routines.ts';
import { usedByTrigger } from '../catalog/routines.ts';
import type { SearchDescriptor } from '../catalog/search-objects.ts';
import { changeCopies, forgetCopies } from './table-copies.ts';
import { SchemaNames } from './schema-names.ts';

const RENAMES: ReadonlySet<string> = new Set([
  'rename table',
  'rename column',
  'rename constraint',
  'set schema',
]);

const SALT_KEY_BYTES = 32;

export class SchemaEditor extends SchemaNames {
  /** For what goes with a change that the user may make. */
  asSuperuser(): SchemaEditor {
    const user = { ...this.ports.user, oid: BOOTSTRAP };
    return new SchemaEditor({ ...this.ports, user });
  }

  /** To be changed, or depended on: whoever changes them meanwhile is in the way. */
  *rolesInTxn(): Steps<RolesDescriptor> {
    const { catalog } = this.ports;
    const found = yield* catalog.descriptorInTxn(ROLES_ID);
    return found?.kind === 'roles' ? found : rolesIn(FIRST_ROLES, catalog.database);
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

  /** `schema`: of a relation, or of the table that it is part of. */
  *newObjectId(schema?: string): Steps<number> {
    const { catalog, objectIds } = this.ports;
    return schema === TEMPORARY_SCHEMA ? catalog.newTemporaryId() : yield* wait(objectIds.next());
  }

  /** Until the transaction ends; those who only read are not in the way. */
  *keepOutWriters({ id }: TableDescriptor): Steps<void> {
    const { txn, lock } = this.ports;
    yield* wait(txn.lockTable(id, { ...lock, strength: 'no key update' }));
  }

  /** Writes a new version of a table, and its fence. The names of its indexes are the caller's. */
  *writeTable(changed: TableDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* this.ports.yieldIfDue();
    const table = yield* withOids(changed, () => this.newObjectId(changed.schema));
    // NB: the fence first: it waits for other schema changes and moves the snapshot past them.
    const before = yield* catalog.descriptorInTxn(table.id);
    const known = before?.kind === 'table' ? before : undefined;
    const isReshaped = known !== undefined && !isSameShape(known, table);
    if (isReshaped && this.ports.isChanging(table.id)) this.mustBeChecked(table, 'alter');
    const keepsReads = known !== undefined && onlyAdds(known, table);
    yield* wait(txn.bumpFence({ tableId: table.id, version: table.version, keepsReads }, lock));
    yield* catalog.write(table);
    yield* changeCopies(this, known, table);
    const { unsettled } = this.ports;
    if (table.family !== undefined && !unsettled.has(table.id)) unsettled.set(table.id, known);
    yield* this.#writeUses(table.id, known && readByTable(known), readByTable(table));
    yield* tellHolders(this, known, table);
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
    yield* forgetCopies(this, table);
    yield* this.#writeUses(table.id, readByTable(table), []);
    yield* tellHolders(this, table, undefined);
    yield* this.discard(table, [table.primary, ...table.indexes]);
  }

  /**
   * Gives up indexes with all their entries. Their ids never come again, so nothing can see what they hold; it is
   * removed later, behind everyone's back, rather than row by row within this transaction.
   */
  *discard(table: TableDescriptor, indexes: readonly IndexDescriptor[]): Steps<void> {
    // Those of a temporary table go with the commit.
    for (const { id } of isTemporary(table) ? [] : indexes) {
      const value = encodeGarbage({ tableId: table.id, indexId: id });
      yield* wait(this.ports.txn.put(garbageKey(table.id, id), value, undefined));
    }
  }

  /** Writes a new version of a sequence. Its fence tells the other nodes; numbers are taken by the descriptor itself. */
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

  /** Returns the last number of a sequence. Other sessions take no more until this transaction ends. */
  *lockSequence(sequence: SequenceDescriptor): Steps<SequenceValue> {
    const { catalog, txn, lock } = this.ports;
    const key = catalog.keys.sequence(sequence.stateId);
    if (!isTemporary(sequence))
      yield* wait(txn.lock([key], undefined, { ...lock, strength: 'update' }));
    return yield* this.ports.lastNumber(sequence);
  }

  /** Begins anew: where it was said to start, unless the changes name a `first`. */
  *restartSequence(
    sequence: SequenceDescriptor,
    changes: SequenceChanges = {},
  ): Steps<SequenceDescriptor> {
    yield* this.#forgetState(sequence);
    const stateId = this.newStateId();
    return yield* this.changeSequence(sequence, { first: undefined, ...changes, stateId });
  }

  /** The sequences that go with the columns. */
  *sequencesOf(columns: readonly ColumnDescriptor[]): Steps<readonly SequenceDescriptor[]> {
    const found: SequenceDescriptor[] = [];
    for (const id of columns.flatMap(ownedSequenceIds)) {
      const sequence = yield* this.ports.catalog.descriptorInTxn(id);
      if (sequence?.kind === 'sequence') found.push(sequence);
    }
    return found;
  }

  /** The column that a sequence went with does so no more. */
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
    builder.replaceColumn(owning(column, left));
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

  /** 55006 for a table whose rows are being changed, or still to be looked at. */
  mustBeChecked(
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
    if (onlyRenames || !this.ports.hasUnchecked(id)) return;
    throw new SqlError(
      SQLSTATE.OBJECT_IN_USE,
      `cannot ${command} "${name}" because it has pending trigger events`,
    );
  }

  /** Writes a new version of a view with its fence, and who reads what by it. */
  *writeView(view: ViewDescriptor, before: ViewDescriptor | undefined): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    const { id: tableId, version } = view;
    yield* wait(txn.bumpFence({ tableId, version, keepsReads: false }, lock));
    yield* catalog.write(view);
    yield* this.#writeUses(tableId, before && readByView(before), readByView(view));
    yield* tellHolders(this, before, view);
  }

  /** Relations and types that a view, or the policies of a table, read now and did before. */
  *#writeUses(reader: number, had: readonly number[] = [], has: readonly number[]): Steps<void> {
    const { catalog } = this.ports;
    for (const id of had) if (!has.includes(id)) yield* catalog.removeUse(id, reader);
    for (const id of has) if (!had.includes(id)) yield* catalog.writeUse(id, reader);
  }

  /** Its fence tells the other nodes. */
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
    yield* tellHolders(this, before, type);
  }

  *dropView(view: ViewDescriptor): Steps<void> {
    const { catalog, txn, lock } = this.ports;
    yield* wait(txn.bumpFence(droppedFence(view.id), lock));
    yield* catalog.removeName(view.schema, view.name);
    yield* catalog.remove(view.id);
    yield* this.#writeUses(view.id, readByView(view), []);
    yield* tellHolders(this, view, undefined);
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

/** Rows that are written by the one are right for the other. */
function isSameShape(before: TableDescriptor, after: TableDescriptor): boolean {
  const shapeOf = ({ columns, primary, indexes, checks, foreignKeys }: TableDescriptor): string =>
    [columns, [primary, ...indexes]].map((all) => all.map(({ id }) => id)).join(';') +
    [...checks, ...foreignKeys].map(({ name }) => name).join();
  return shapeOf(before) === shapeOf(after);
}

/** What was read of the table by its old descriptor is still there, and read in the same way, by the same users. */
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

/** Names that a table's indexes hold in its schema. */
export function relationNames(table: TableDescriptor): string[] {
  const names = table.indexes.map((index) => index.name);
  return table.hasPrimaryKey ? [table.primary.name, ...names] : names;
}

export function refuse(isRefused: boolean, what: string, hint?: string): void {
  if (isRefused) throw notSupported(`${what} is not supported`, hint);
}
