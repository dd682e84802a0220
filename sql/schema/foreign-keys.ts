/**
 * Foreign keys in the catalog. The referring table has the key; the table referred to knows who refers to it
 * (`referencedBy`), since its writers have to keep it too. So whatever changes a table's keys gives both tables a new
 * version, with a fence each, in one transaction: from then on no node can write to either by what it knew before.
 */
import type { Steps } from '../../src/base/steps.ts';
import { SqlError, undefinedTable } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ForeignKeyConstraint } from '../parser/ast-schema.ts';
import type { Identifier, QualifiedName } from '../parser/ast.ts';
import { keyConversion } from '../types/key-conversion.ts';
import { displayName } from '../types/sql-type.ts';
import type { Dependent } from './dependents.ts';
import type {
  ConstraintTiming,
  ForeignKeyDescriptor,
  Referrer,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import { referencedIndex } from '../catalog/descriptors.ts';
import type { SchemaEditor } from './schema-change.ts';
import { shownName } from './schema-names.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { persistenceOf } from '../catalog/table-kinds.ts';
import { mustLetRefer } from './generated-columns.ts';
import { isPartitioned, readTree } from '../catalog/family-tree.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { mustKeepRows } from './temporary-objects.ts';

const KEY_COLUMNS_MAX = 32;

/** Adds a foreign key to the definition of a table. */
export function* addForeignKey(
  editor: SchemaEditor,
  builder: TableBuilder,
  constraint: ForeignKeyConstraint,
): Steps<ForeignKeyDescriptor> {
  const referenced = yield* referencedTable(editor, builder, constraint.table);
  mustLastAsLong(builder.finish(), referenced);
  const columnIds = columnsOf(builder.finish(), constraint.columns);
  const referencedColumnIds = referencedColumns(referenced, constraint.referenced);
  if (referenced.id !== builder.id) {
    const columns = referenced.columns.filter(({ id }) => referencedColumnIds.includes(id));
    const names = columns.map(({ name }) => name);
    yield* editor.mustHave(referenced, 'x', names);
  }
  if (columnIds.length !== referencedColumnIds.length) {
    throw invalidKey('number of referencing and referenced columns for foreign key disagree');
  }
  const names = constraint.columns.map(({ name }) => name);
  const name = constraint.name ?? builder.chooseConstraintName(names, 'fkey');
  if (constraint.name !== undefined && builder.hasConstraint(name)) {
    throw new SqlError(
      SQLSTATE.DUPLICATE_OBJECT,
      `constraint "${name}" for relation "${builder.name}" already exists`,
    );
  }
  const key: ForeignKeyDescriptor = {
    name,
    columnIds,
    referencedTableId: referenced.id,
    referencedColumnIds,
    match: constraint.match,
    onDelete: constraint.onDelete,
    onUpdate: constraint.onUpdate,
    setColumnIds: setColumns(builder.finish(), constraint, columnIds),
    isNotValidated: constraint.notValid ? true : undefined,
    timing: timingOf(constraint),
  };
  checkTypes(builder.finish(), key, referenced);
  mustLetRefer(builder, key);
  builder.foreignKeys = [...builder.foreignKeys, key];
  return key;
}

/** Rows that are referred to do not go by themselves, nor belong to other sessions. */
function mustLastAsLong(from: TableDescriptor, to: TableDescriptor): void {
  mustKeepRows(from, to);
  const [own, other] = [persistenceOf(from), persistenceOf(to)];
  if (own === other || (own === 'unlogged' && other === 'permanent')) return;
  const allowed = own === 'unlogged' ? 'permanent or unlogged' : own;
  const message = `constraints on ${own} tables may reference only ${allowed} tables`;
  throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
}

export function timingOf(constraint: {
  readonly deferrable: boolean;
  readonly initiallyDeferred: boolean;
}): ConstraintTiming | undefined {
  if (!constraint.deferrable) return undefined;
  return constraint.initiallyDeferred ? 'deferred' : 'immediate';
}

/** The table itself may be on its way into the catalog. */
function* referencedTable(
  editor: SchemaEditor,
  builder: TableBuilder,
  name: QualifiedName,
): Steps<TableDescriptor> {
  const self = builder.finish();
  const { searchPath } = editor.ports;
  // The temporary schema joins the search path only once it has an object.
  const isFirstTemporary = isTemporary(self) && !searchPath.includes(self.schema);
  const path = isFirstTemporary ? [self.schema, ...searchPath] : searchPath;
  for (const schema of name.schema === undefined ? path : [name.schema]) {
    if (schema === self.schema && name.name === self.name) return self;
    const found = yield* editor.find({ ...name, schema });
    if (found === undefined) continue;
    if (found.kind === 'table' && found.descriptor.kind === 'table') return found.descriptor;
    throw new SqlError(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `referenced relation "${name.name}" is not a table`,
    );
  }
  throw yield* editor.missing(name, undefinedTable(shownName(name)));
}

function columnsOf(table: TableDescriptor, names: readonly Identifier[]): number[] {
  if (names.length > KEY_COLUMNS_MAX) {
    throw new SqlError(
      SQLSTATE.TOO_MANY_COLUMNS,
      `cannot have more than ${KEY_COLUMNS_MAX} keys in a foreign key`,
    );
  }
  return names.map(({ name }) => {
    const column = table.columns.find((other) => other.name === name && !other.isHidden);
    if (column !== undefined) return column.id;
    throw new SqlError(
      SQLSTATE.UNDEFINED_COLUMN,
      `column "${name}" referenced in foreign key constraint does not exist`,
    );
  });
}

function referencedColumns(table: TableDescriptor, names: readonly Identifier[]): number[] {
  if (names.length === 0) {
    if (table.hasPrimaryKey) return table.primary.columns.map(({ columnId }) => columnId);
    if (table.indexes.some((index) => index.isPrimaryKey)) {
      throw notDeferrable(`a deferrable primary key for referenced table "${table.name}"`);
    }
    throw new SqlError(
      SQLSTATE.UNDEFINED_OBJECT,
      `there is no primary key for referenced table "${table.name}"`,
    );
  }
  const ids = columnsOf(table, names);
  if (new Set(ids).size < ids.length) {
    throw invalidKey('foreign key referenced-columns list must not contain duplicates');
  }
  if (referencedIndex(table, ids) !== undefined) return ids;
  const isDeferrable = table.indexes.some(({ timing, columns }) => {
    const isSame = columns.length === ids.length;
    return timing && isSame && columns.every(({ columnId }) => ids.includes(columnId));
  });
  if (isDeferrable) {
    throw notDeferrable(`a deferrable unique constraint for referenced table "${table.name}"`);
  }
  throw invalidKey(
    `there is no unique constraint matching given keys for referenced table "${table.name}"`,
  );
}

function notDeferrable(what: string): SqlError {
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, `cannot use ${what}`);
}

function setColumns(
  table: TableDescriptor,
  { setColumns: names }: ForeignKeyConstraint,
  columnIds: readonly number[],
): readonly number[] | undefined {
  if (names.length === 0) return undefined;
  const ids = columnsOf(table, names);
  const stray = names.find((_, i) => !columnIds.includes(ids[i] ?? 0));
  if (stray === undefined) return ids;
  throw new SqlError(
    SQLSTATE.INVALID_COLUMN_REFERENCE,
    `column "${stray.name}" referenced in ON DELETE SET action must be part of foreign key`,
  );
}

/** 42804 for columns that cannot be compared. */
export function checkTypes(
  table: TableDescriptor,
  key: ForeignKeyDescriptor,
  referenced: TableDescriptor,
): void {
  for (const [i, id] of key.columnIds.entries()) {
    const from = table.columns.find((column) => column.id === id);
    const to = referenced.columns.find((column) => column.id === key.referencedColumnIds[i]);
    if (from === undefined || to === undefined) continue;
    if (keyConversion(from.type, to.type) !== undefined) continue;
    const types = `${displayName(from.type)} and ${displayName(to.type)}`;
    throw new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      `foreign key constraint "${key.name}" cannot be implemented`,
      {
        detail: `Key columns "${from.name}" and "${to.name}" are of incompatible types: ${types}.`,
      },
    );
  }
}

function invalidKey(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_FOREIGN_KEY, message);
}

/* ---------- who refers to whom ---------- */

/**
 * The keys of a table have changed, from `before` to those it has now: the other tables that they refer to, or did, get
 * a new version that says so.
 */
export function* tellReferenced(
  editor: SchemaEditor,
  before: readonly ForeignKeyDescriptor[],
  { id, version, foreignKeys }: Pick<TableDescriptor, 'id' | 'version' | 'foreignKeys'>,
): Steps<void> {
  const tables = new Set([...before, ...foreignKeys].map((key) => key.referencedTableId));
  tables.delete(id);
  for (const tableId of tables) {
    const isTo = (key: ForeignKeyDescriptor): boolean => key.referencedTableId === tableId;
    const [then, now] = [before.filter(isTo), foreignKeys.filter(isTo)];
    if (then.length === now.length && then.every((key, i) => key === now[i])) continue;
    const table = yield* editor.ports.catalog.descriptorInTxn(tableId);
    if (table?.kind !== 'table') continue;
    const builder = TableBuilder.change(table);
    noteReferrer(builder, { tableId: id, version }, now.length > 0);
    yield* editor.writeTable(builder.finish());
  }
}

function noteReferrer(builder: TableBuilder, referrer: Referrer, isOne: boolean): void {
  const others = builder.referencedBy.filter(({ tableId }) => tableId !== referrer.tableId);
  builder.referencedBy = isOne ? [...others, referrer] : others;
}

/** A foreign key that refers to a table. */
export interface Reference {
  readonly from: TableDescriptor;
  readonly key: ForeignKeyDescriptor;
}

/** 23503 for a row that refers to none, as both tables are by now. Partitions are verified by their own keys. */
export function* verifyReference(editor: SchemaEditor, { from, key }: Reference): Steps<void> {
  const { catalog, rows } = editor.ports;
  const table = yield* catalog.descriptorInTxn(from.id);
  const referenced = yield* catalog.descriptorInTxn(key.referencedTableId);
  if (table?.kind !== 'table' || referenced?.kind !== 'table' || isPartitioned(table)) return;
  const tree = isPartitioned(referenced)
    ? yield* readTree(referenced, (id) => catalog.descriptorInTxn(id))
    : undefined;
  yield* rows.verifyForeignKey(table, key, referenced, tree);
}

/** To the tables that it is a partition of. */
export function* referencesAbove(
  editor: SchemaEditor,
  { family }: TableDescriptor,
): Steps<Reference[]> {
  const found: Reference[] = [];
  for (const { parentId, referrers } of family?.places ?? []) {
    const parent = referrers && (yield* editor.ports.catalog.descriptorInTxn(parentId));
    if (parent?.kind === 'table') found.push(...(yield* referencesTo(editor, parent)));
  }
  return found;
}

/** Of others and of itself, in the order in which they were made. Their parts in partitions go with them, and are left out. */
export function* referencesTo(editor: SchemaEditor, table: TableDescriptor): Steps<Reference[]> {
  const found: Reference[] = [];
  const ids = new Set([table.id, ...(table.referencedBy ?? []).map(({ tableId }) => tableId)]);
  for (const id of ids) {
    const from = id === table.id ? table : yield* editor.ports.catalog.descriptorInTxn(id);
    if (from?.kind !== 'table') continue;
    for (const key of from.foreignKeys) {
      if (key.referencedTableId === table.id && key.parentOid === undefined)
        found.push({ from, key });
    }
  }
  return found.sort((a, b) => (a.key.oid ?? Infinity) - (b.key.oid ?? Infinity));
}

/**
 * The foreign key as what stands in the way of dropping `on`. `referenced`: the table referred to, where it is being
 * changed; undefined: it goes.
 */
export function referenceAsDependent(
  editor: SchemaEditor,
  { from, key }: Reference,
  on: string,
  referenced: TableBuilder | undefined,
): Dependent {
  const without = (keys: readonly ForeignKeyDescriptor[]): ForeignKeyDescriptor[] =>
    keys.filter((other) => other.name !== key.name);
  return {
    what: `constraint ${key.name} on table ${editor.shown(from)}`,
    on,
    *drop(): Steps<void> {
      if (referenced?.id === from.id) {
        referenced.foreignKeys = without(referenced.foreignKeys);
        return;
      }
      const newest = yield* editor.ports.catalog.descriptorInTxn(from.id);
      if (newest?.kind !== 'table') return;
      const changed = yield* changeKeys(editor, newest, without(newest.foreignKeys));
      if (referenced !== undefined) noteChanged(referenced, changed);
    },
  };
}

/** Where the table referred to stays as it is. */
export function* dropForeignKey(editor: SchemaEditor, { from, key }: Reference): Steps<void> {
  const table = yield* editor.ports.catalog.descriptorInTxn(from.id);
  if (table?.kind !== 'table') return;
  const left = table.foreignKeys.filter(({ name }) => name !== key.name);
  yield* tellReferenced(editor, table.foreignKeys, yield* changeKeys(editor, table, left));
}

function* changeKeys(
  editor: SchemaEditor,
  table: TableDescriptor,
  keys: ForeignKeyDescriptor[],
): Steps<TableDescriptor> {
  const builder = TableBuilder.change(table);
  builder.foreignKeys = keys;
  const changed = builder.finish();
  yield* editor.writeTable(changed);
  return changed;
}

/** `referenced` is being changed, and is written later. */
function noteChanged(
  referenced: TableBuilder,
  { id, version, foreignKeys }: TableDescriptor,
): void {
  const isOne = foreignKeys.some((key) => key.referencedTableId === referenced.id);
  noteReferrer(referenced, { tableId: id, version }, isOne);
}

/* ---------- columns of another type ---------- */

/**
 * A column of a table that is being changed has another type now, and with it another id. Gives the keys that have to do
 * with it, which are to be verified.
 */
export function* replaceInForeignKeys(
  editor: SchemaEditor,
  builder: TableBuilder,
  from: number,
  to: number,
): Steps<Reference[]> {
  const { id } = builder;
  const place = (ids: readonly number[]): number[] =>
    ids.map((each) => (each === from ? to : each));
  const moved = (key: ForeignKeyDescriptor, isOwn: boolean): ForeignKeyDescriptor => {
    const isReferenced = key.referencedTableId === id && key.referencedColumnIds.includes(from);
    if (!isReferenced && !(isOwn && key.columnIds.includes(from))) return key;
    return {
      ...key,
      columnIds: isOwn ? place(key.columnIds) : key.columnIds,
      setColumnIds: isOwn && key.setColumnIds ? place(key.setColumnIds) : key.setColumnIds,
      referencedColumnIds: isReferenced ? place(key.referencedColumnIds) : key.referencedColumnIds,
    };
  };
  const found: Reference[] = [];
  const own = builder.foreignKeys.map((key) => moved(key, true));
  const changed = own.filter((key, i) => key !== builder.foreignKeys[i]);
  builder.foreignKeys = own;
  const table = builder.finish();
  for (const key of changed) {
    const isSelf = key.referencedTableId === id;
    const to = isSelf ? table : yield* editor.ports.catalog.descriptorInTxn(key.referencedTableId);
    if (to?.kind === 'table') checkTypes(table, key, to);
    found.push({ from: table, key });
  }
  for (const { tableId } of builder.referencedBy) {
    const other = yield* editor.ports.catalog.descriptorInTxn(tableId);
    if (other?.kind !== 'table') continue;
    const keys = other.foreignKeys.map((key) => moved(key, false));
    const theirs = keys.filter((key, i) => key !== other.foreignKeys[i]);
    if (theirs.length === 0) continue;
    for (const key of theirs) checkTypes(other, key, table);
    const written = yield* changeKeys(editor, other, keys);
    noteChanged(builder, written);
    found.push(...theirs.map((key) => ({ from: written, key })));
  }
  return found;
}
