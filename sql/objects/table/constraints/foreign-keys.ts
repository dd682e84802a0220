/**
 * Maintains foreign keys in the catalog. The referencing table stores the key. The referenced table lists the tables
 * that reference it (`referencedBy`), because writes to it must enforce the key too. So a change to a foreign key gives
 * both tables a new version and a new schema fence in one transaction. After that, no node can write to either table
 * with a stale descriptor.
 */
import type { Steps } from '../../../../base/steps.ts';
import type { Dependency } from '../../../catalog/dependencies.ts';
import type {
  ConstraintTiming,
  ForeignKeyDescriptor,
  Referrer,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import { referencedIndex } from '../../../catalog/descriptors.ts';
import { isPartitioned, readTree } from '../../../catalog/partitions/inheritance-tree.ts';
import { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { persistenceOf } from '../../../catalog/tables/table-kinds.ts';
import { isTemporary } from '../../../catalog/temporary/temporary-ids.ts';
import { isLeaseTable } from '../../../catalog/tables/lease-table.ts';
import { descriptorsReferring } from '../../../ddl/dependency-graph.ts';
import { SqlError, undefinedTable, notSupported } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { ForeignKeyConstraint } from '../../../parser/ast/ast-schema.ts';
import type { Identifier, QualifiedName } from '../../../parser/ast/ast.ts';
import { keyConversion } from '../../../types/casts/key-conversion.ts';
import { displayName } from '../../../types/type-registry.ts';
import { checkGeneratedForeignKey } from '../columns/generated-columns.ts';
import { changeTable, tableWithId } from '../partitions/inheritance-links.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { writtenName } from '../../../ddl/names/schema-names.ts';
import { checkOnCommitReference } from '../../../ddl/temporary-objects.ts';
import { immediatePrimaryKey } from '../../../catalog/tables/exclusion.ts';

const KEY_COLUMNS_MAX = 32;

export function* addForeignKey(
  editor: SchemaEditor,
  builder: TableBuilder,
  constraint: ForeignKeyConstraint,
): Steps<ForeignKeyDescriptor> {
  const table = builder.finish();
  const referenced = yield* referencedTable(editor, table, constraint.table);
  checkReferencedPersistence(table, referenced);
  const columnIds = columnsOf(table, constraint.columns);
  const referencedColumnIds = referencedColumns(referenced, constraint);
  if (referenced.id !== builder.id) {
    const columns = referenced.columns.filter(({ id }) => referencedColumnIds.includes(id));
    const names = columns.map(({ name }) => name);
    yield* editor.requirePrivilege(referenced, 'x', names);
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
    setColumnIds: setColumns(table, constraint, columnIds),
    hasPeriod: constraint.hasPeriod === true || undefined,
    isNotValidated: constraint.notValid || constraint.enforced === false || undefined,
    isNotEnforced: constraint.enforced === false || undefined,
    timing: timingOf(constraint),
  };
  checkTypes(table, key, referenced);
  checkGeneratedForeignKey(builder, key);
  checkLeaseReference(key, referenced);
  for (const [event, action] of Object.entries({ UPDATE: key.onUpdate, DELETE: key.onDelete })) {
    if (key.hasPeriod && action !== 'no action')
      throw notSupported(`unsupported ON ${event} action for foreign key constraint using PERIOD`);
  }
  builder.foreignKeys = [...builder.foreignKeys, key];
  return key;
}

/**
 * Checks that the referenced rows live at least as long as the referencing rows. They must not be deleted automatically
 * or belong to another session.
 */
function checkReferencedPersistence(from: TableDescriptor, to: TableDescriptor): void {
  checkOnCommitReference(from, to);
  const [own, other] = [persistenceOf(from), persistenceOf(to)];
  if (own === other || (own === 'unlogged' && other === 'permanent')) return;
  const allowed = own === 'unlogged' ? 'permanent or unlogged' : own;
  const message = `constraints on ${own} tables may reference only ${allowed} tables`;
  throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
}

function checkLeaseReference({ onDelete }: ForeignKeyDescriptor, to: TableDescriptor): void {
  if (!isLeaseTable(to) || (onDelete !== 'restrict' && onDelete !== 'no action')) return;
  throw invalidKey('a foreign key must not prevent the deletion of a lease').with({
    hint: 'Add ON DELETE CASCADE or ON DELETE SET NULL.',
  });
}

/** The caller must validate a key that becomes enforced. */
export function withEnforcement(
  key: ForeignKeyDescriptor,
  isEnforced: boolean,
): ForeignKeyDescriptor {
  const isNotEnforced = isEnforced ? undefined : true;
  if (isNotEnforced === key.isNotEnforced) return key;
  return { ...key, isNotEnforced, isNotValidated: isNotEnforced };
}

export function timingOf(constraint: {
  readonly deferrable: boolean;
  readonly initiallyDeferred: boolean;
}): ConstraintTiming | undefined {
  if (!constraint.deferrable) return undefined;
  return constraint.initiallyDeferred ? 'deferred' : 'immediate';
}

/** Resolves the referenced table. It may be the table that is being built, which is not yet in the catalog. */
function* referencedTable(
  editor: SchemaEditor,
  self: TableDescriptor,
  name: QualifiedName,
): Steps<TableDescriptor> {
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
  throw yield* editor.notFoundError(name, undefinedTable(writtenName(name)));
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

function referencedColumns(
  table: TableDescriptor,
  { referenced: names, hasPeriod = false, referencesPeriod }: ForeignKeyConstraint,
): number[] {
  const requirePeriod = (isReferenced: boolean): void => {
    if (isReferenced === hasPeriod) return;
    const [one, other] = hasPeriod ? ['referencing', 'referenced'] : ['referenced', 'referencing'];
    throw invalidKey(`foreign key uses PERIOD on the ${one} table but not the ${other} table`);
  };
  if (names.length === 0) {
    const primary = immediatePrimaryKey(table);
    if (primary !== undefined) {
      requirePeriod(primary.isTemporal === true);
      return primary.columns.map(({ columnId }) => columnId);
    }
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
  requirePeriod(referencesPeriod);
  if (referencedIndex(table, ids, hasPeriod) !== undefined) return ids;
  if (referencedIndex(table, ids, true) !== undefined)
    throw invalidKey(
      'foreign key must use PERIOD when referencing a primary key using WITHOUT OVERLAPS',
    );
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
  const outsideKey = names.find((_, i) => !columnIds.includes(ids[i] ?? 0));
  if (outsideKey === undefined) return ids;
  throw new SqlError(
    SQLSTATE.INVALID_COLUMN_REFERENCE,
    `column "${outsideKey.name}" referenced in ON DELETE SET action must be part of foreign key`,
  );
}

/** Throws 42804 if a referencing column's type cannot be compared with the type of the column that it references. */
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

/* ---------- tracking references ---------- */

/**
 * Updates `referencedBy` after a table's foreign keys have changed from `before` to `foreignKeys`. Each other table
 * whose references changed gets a new version.
 */
export function* updateReferencedTables(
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
    if (editor.catalog.hasDropped(tableId)) continue;
    yield* changeTable(editor, tableId, (builder) =>
      noteReferrer(builder, { tableId: id, version }, now.length > 0),
    );
  }
}

function noteReferrer(builder: TableBuilder, referrer: Referrer, isOne: boolean): void {
  const others = builder.referencedBy.filter(({ tableId }) => tableId !== referrer.tableId);
  builder.referencedBy = isOne ? [...others, referrer] : others;
}

/** A foreign key together with its referencing table. */
export interface Reference {
  readonly from: TableDescriptor;
  readonly key: ForeignKeyDescriptor;
  /** See `ForeignKeyCheck`. */
  readonly isImplied?: boolean | undefined;
}

/**
 * Validates a foreign key against the current versions of both tables. Throws 23503 for a row without a referenced row.
 * A partitioned table is skipped, because each partition validates its own copy of the key.
 */
export function* verifyReference(
  editor: SchemaEditor,
  { from, key, isImplied }: Reference,
): Steps<void> {
  if (key.isNotEnforced) return;
  const { catalog, rows } = editor.ports;
  const table = yield* catalog.descriptorInTxn(from.id);
  const referenced = yield* catalog.descriptorInTxn(key.referencedTableId);
  if (table?.kind !== 'table' || referenced?.kind !== 'table' || isPartitioned(table)) return;
  const tree = isPartitioned(referenced)
    ? yield* readTree(referenced, (id) => catalog.descriptorInTxn(id))
    : undefined;
  yield* rows.verifyForeignKey({ table, key, referenced, tree, isImplied });
}

export function* referencesToAncestors(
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

/**
 * Returns the foreign keys that reference the table, including self-references, in creation order. Their copies in
 * partitions are omitted, because those follow the parent's key.
 */
export function* referencesTo(editor: SchemaEditor, table: TableDescriptor): Steps<Reference[]> {
  const found: Reference[] = [];
  for (const from of [table, ...(yield* referencingTables(editor, table.id))]) {
    for (const key of from.foreignKeys) {
      if (key.referencedTableId === table.id && key.parentOid === undefined)
        found.push({ from, key });
    }
  }
  return found.sort((a, b) => (a.key.oid ?? Infinity) - (b.key.oid ?? Infinity));
}

/** Returns the other tables that have a constraint that depends on a column of the table. */
function* referencingTables(editor: SchemaEditor, id: number): Steps<TableDescriptor[]> {
  const isKey = ({ from, to }: Dependency): boolean =>
    from.kind === 'constraint' && from.id !== id && to.kind === 'column';
  return (yield* descriptorsReferring(editor, id, isKey)).filter((each) => each.kind === 'table');
}

function* changeKeys(
  editor: SchemaEditor,
  table: TableDescriptor,
  keys: ForeignKeyDescriptor[],
): Steps<TableDescriptor> {
  const builder = TableBuilder.change(table);
  builder.foreignKeys = keys;
  const changed = builder.finish();
  yield* editor.write(changed);
  return changed;
}

/** Updates `referencedBy` in the builder of a table that is being altered. The caller writes that table later. */
function noteChanged(
  referenced: TableBuilder,
  { id, version, foreignKeys }: TableDescriptor,
): void {
  const isOne = foreignKeys.some((key) => key.referencedTableId === referenced.id);
  noteReferrer(referenced, { tableId: id, version }, isOne);
}

/* ---------- column type changes ---------- */

/**
 * Replaces column id `from` with `to` in all foreign keys, after a type change has given the column a new id. Returns
 * the affected keys, which the caller must validate again.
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
  for (const { id: otherId } of yield* referencingTables(editor, id)) {
    // Read the table again, because writing an earlier one may have changed it.
    const other = yield* tableWithId(editor, otherId);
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
