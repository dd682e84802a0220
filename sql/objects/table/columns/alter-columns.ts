/** The column actions of ALTER TABLE: ADD COLUMN, DROP COLUMN, SET and DROP NOT NULL, and ALTER TYPE. */
import type { Steps } from '../../../../base/steps.ts';
import type { Address } from '../../../catalog/dependencies.ts';
import { addressAt } from '../../../catalog/dependencies.ts';
import type { ColumnDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { isPartition } from '../../../catalog/partitions/inheritance-tree.ts';
import { rejectsNull } from '../../../catalog/tables/not-null.ts';
import { withEmbeddedTypes, defaultSqlOf } from '../../../catalog/types/embedded-types.ts';
import { resolveTypeName, writtenType } from '../../../catalog/types/type-names.ts';
import { REWRITE_REASON } from '../../../ddl/ddl-journal.ts';
import { directDependents } from '../../../ddl/dependency-graph.ts';
import { dropAll } from '../../../ddl/drop.ts';
import { requireExecuteOnExpression } from '../../../ddl/execute-privileges.ts';
import { typesNamedIn } from '../../../ddl/names/named-types.ts';
import { describeObject } from '../../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { checkColumnType } from '../../../ddl/names/type-usage.ts';
import { SqlError, notSupported } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { removeStaleOperators } from './stale-operators.ts';
import { evaluating } from '../../../exec/evaluation-wait.ts';
import { parseExpression } from '../../../parser/parse.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import { isIntegerType, sameType } from '../../../types/sql-type.ts';
import { displayName } from '../../../types/type-registry.ts';
import { hasDomains } from '../../../types/user-types.ts';
import type { Action, Alteration } from '../alteration.ts';
import { verifyLater } from '../alteration.ts';
import { replaceInForeignKeys } from '../constraints/foreign-keys.ts';
import { addNotNull } from '../constraints/not-null-constraints.ts';
import { addColumn, collatedType } from '../create-table.ts';
import { descendantsOf } from '../partitions/inheritance-links.ts';
import { refuseDefault, setIdentityType } from './alter-identity.ts';
import { checkGenerated, checkGeneratedTypeChange } from './generated-columns.ts';
import { setVirtualType, verifyVirtual } from './set-expression.ts';
import { isOnlyWidened } from './stored-form.ts';
import { changeSequence, sequencesOf } from '../../sequence/stored-sequences.ts';
import { usesColumn, namesIn } from '../../../catalog/tables/index-parts.ts';
import { isSameBehavior } from '../../../types/text/collation.ts';
import { naturalCollation } from '../../../catalog/tables/key-collations.ts';
import { requirePeriodType } from '../constraints/exclusion.ts';

export function* addColumnAction(
  alteration: Alteration,
  action: Action<'add column'>,
): Steps<boolean> {
  const { editor, before, builder } = alteration;
  const { name } = action.column;
  if (action.ifNotExists && builder.columns.some((c) => c.name === name && !c.isHidden)) {
    const relation = `column "${name}" of relation "${before.name}"`;
    editor.ports.notice('42701', `${relation} already exists, skipping`);
    return false;
  }
  const { schema } = before;
  const column = yield* addColumn(editor, builder, {
    schema,
    definition: action.column,
    constraints: alteration.columnConstraints,
  });
  yield* checkGenerated(editor, builder, action.column);
  const { generatedSql: sql, defaultTypes: types } = builder.requireColumn(name);
  yield* requireExecuteOnExpression(editor, { sql, types });
  if (column.isVirtual) verifyVirtual(alteration, column);
  else yield* fillNewColumn(alteration, column);
  return true;
}

/**
 * Gives existing rows a value for a new column. A constant default is only recorded in the catalog. A value that can
 * differ between rows requires a table rewrite.
 */
function* fillNewColumn(alteration: Alteration, column: ColumnDescriptor): Steps<void> {
  const { editor, before, builder } = alteration;
  const { rows, expressions } = editor.ports;
  if (column.generatedSql !== undefined) {
    // This is a placeholder. The rewrite computes generated columns after the rest of the row.
    (alteration.rewrite ??= new Map()).set(column.id, () => null);
    alteration.rewriteReason |= REWRITE_REASON.computedValue;
    return;
  }
  const { type, defaultTypes } = column;
  const defaultSql = defaultSqlOf(column);
  if (hasDomains(type) && (yield* rows.isEmpty(before))) return;
  if (defaultSql === undefined) yield* evaluating(() => expressions.valueCheck(type)(null));
  const constant =
    defaultSql === undefined ? null : yield* expressions.constantOf(defaultSql, type, defaultTypes);
  if (defaultSql !== undefined && constant !== null) {
    if (constant !== undefined) {
      builder.replaceColumn({ ...column, missing: constant });
      return;
    }
    alteration.rewriteReason |= REWRITE_REASON.computedValue;
    if (yield* rows.isEmpty(before)) return;
    alteration.rewrite ??= new Map();
    alteration.rewrite.set(column.id, expressions.valueOf(defaultSql, type, defaultTypes));
  } else if (column.isNotNull && !(yield* rows.isEmpty(before))) {
    throw new SqlError(
      SQLSTATE.NOT_NULL_VIOLATION,
      `column "${column.name}" of relation "${before.name}" contains null values`,
      { table: before.name, column: column.name },
    );
  }
}

export function* dropColumn(alteration: Alteration, action: Action<'drop column'>): Steps<boolean> {
  const { editor, before, builder } = alteration;
  const { name } = action.column;
  const column = builder.columns.find((other) => other.name === name && !other.isHidden);
  if (column === undefined && action.ifExists) {
    const relation = `column "${name}" of relation "${before.name}"`;
    editor.ports.notice('00000', `${relation} does not exist, skipping`);
    return false;
  }
  const dropped = column ?? builder.requireColumn(name);
  const later = alteration.recurses ? yield* inheritedCopies(editor, before, name) : [];
  yield* dropAll(editor, [addressAt('column', before.id, dropped.id)], {
    cascade: action.cascade,
    later,
  });
  return true;
}

/** Returns the columns that the descendants of a table have only because they inherit this one. */
function* inheritedCopies(
  editor: SchemaEditor,
  table: TableDescriptor,
  name: string,
): Steps<Address[]> {
  const copies = new Map<number, Address>();
  for (const child of yield* descendantsOf(editor, table)) {
    const copy = child.columns.find((each) => each.name === name && !each.isHidden);
    const isOnlyInherited = isPartition(child) || copy?.isInherited === true;
    const losesAll =
      child.family?.parentIds.every((id) => id === table.id || copies.has(id)) === true;
    if (copy !== undefined && isOnlyInherited && losesAll)
      copies.set(child.id, addressAt('column', child.id, copy.id));
  }
  return [...copies.values()];
}

export function setNotNull(alteration: Alteration, action: Action<'set not null'>): boolean {
  const { builder, before } = alteration;
  const column = builder.requireColumn(action.column.name);
  if (action.notNull) return addNotNull(alteration, column, action.constraint);
  if (!rejectsNull(column)) return false;
  if (column.identity !== undefined) refuseDefault(before, column, false);
  const primary = builder.indexes.find((index) => index.isPrimaryKey) ?? builder.primary;
  const isKey = primary.columns.some((key) => key.columnId === column.id);
  if (isKey) {
    throw new SqlError(
      SQLSTATE.INVALID_TABLE_DEFINITION,
      `column "${column.name}" is in a primary key`,
    );
  }
  const identity = builder.indexes.find((index) => index.isReplicaIdentity);
  if (identity?.columns.some((key) => key.columnId === column.id) === true) {
    const message = `column "${column.name}" is in index used as replica identity`;
    throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
  }
  builder.replaceColumn({ ...column, isNotNull: false, notNull: undefined });
  return true;
}

/**
 * Changes a column's type. Rows and indexes are left alone if there is no USING clause and the type is only widened
 * (see `isOnlyWidened`). Otherwise the column gets a new id, keeping its name and position, and the table is rewritten.
 * A column id therefore never has two incompatible encodings.
 */
export function* setType(alteration: Alteration, action: Action<'set type'>): Steps<void> {
  const { builder, before, editor } = alteration;
  const column = builder.requireColumn(action.column.name);
  if (!before.columns.some(({ id, type }) => id === column.id && sameType(type, column.type))) {
    throw notSupported(`cannot alter type of column "${column.name}" twice`);
  }
  const named = resolveTypeName(action.type, yield* editor.typesFor(action.type));
  const type = yield* collatedType(editor, named, action.collation);
  if (type.name === 'unknown' || type.name === 'void') {
    const message = `column "${column.name}" has pseudo-type ${type.name}`;
    throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
  }
  yield* checkColumnType(editor, type);
  yield* rejectTypeChangeIfUsed(editor, addressAt('column', before.id, column.id), column.name);
  checkGeneratedTypeChange(builder, column, action.using !== undefined);
  if (builder.indexes.some((key) => key.isTemporal && key.columns.at(-1)?.columnId === column.id))
    requirePeriodType(column.name, type);
  if (column.isVirtual) return yield* setVirtualType(alteration, { ...column, type });
  const inUsing = action.using && (yield* typesNamedIn(editor, action.using, before.columns));
  yield* requireExecuteOnExpression(editor, { types: inUsing });
  const convert = editor.ports.expressions.conversion(
    withEmbeddedTypes(before, inUsing),
    column,
    type,
    action.using,
  );
  if (column.identity !== undefined) yield* setIdentityType(editor, column, type);
  else if (column.defaultSql !== undefined) checkDefaultType(editor, column, type);
  const [had, has] = [column.type, type].map((each) => naturalCollation(before, each));
  const keepsOrder = isSameBehavior(had, has) || !isStoredUse(builder, column);
  if (action.using === undefined && keepsOrder && isOnlyWidened(column.type, type)) {
    builder.replaceColumn({ ...column, type });
    return;
  }
  const { id } = builder.addColumn({ name: `${column.name}\0`, type });
  const changed = { ...column, id, type, missing: null };
  builder.columns = builder.columns
    .filter((other) => other.id !== id)
    .map((other) => (other.id === column.id ? changed : other));
  builder.replaceInIndexes(column, id);
  builder.replaceInGroups(column.id, id);
  removeStaleOperators(builder);
  const references = yield* replaceInForeignKeys(editor, builder, column.id, id);
  // A cast between integer types keeps the value, or fails.
  const isImplied = action.using === undefined && [column.type, type].every(isIntegerType);
  for (const reference of references) {
    if (reference.key.isNotValidated !== true) verifyLater(alteration, { ...reference, isImplied });
  }
  for (const sequence of yield* sequencesOf(editor, [column])) {
    yield* changeSequence(editor, sequence, { ownedBy: { tableId: before.id, columnId: id } });
  }
  alteration.rewrite ??= new Map();
  alteration.rewrite.set(id, convert);
  alteration.rewriteReason |= REWRITE_REASON.newType;
}

/** Whether index entries or validated constraints may depend on the column's collation. */
function isStoredUse(
  { primary, indexes, checks }: Alteration['builder'],
  column: ColumnDescriptor,
): boolean {
  return (
    [primary, ...indexes].some((index) => usesColumn(index, column)) ||
    checks.some(({ sql }) => namesIn(sql).includes(column.name))
  );
}

/** The kinds of dependents whose stored SQL would not follow a change of a column's type. */
const TYPE_CHANGE_BLOCKERS: Partial<Record<Address['kind'], string>> = {
  policy: 'in a policy definition',
  trigger: 'in a trigger definition',
  routine: 'by a function or procedure',
  rule: 'by a view or rule',
  'published table': 'by a publication WHERE clause',
  default: 'by a generated column',
};

/** If several objects prevent the change, the error may name another one than PostgreSQL does. */
export function* rejectTypeChangeIfUsed(
  editor: SchemaEditor,
  column: Address,
  name: string,
): Steps<void> {
  for (const dependent of yield* directDependents(editor, column)) {
    const how = TYPE_CHANGE_BLOCKERS[dependent.address.kind];
    // The table's own generated columns are checked with the new type (generated-columns.ts).
    if (
      how === undefined ||
      (dependent.address.kind === 'default' && dependent.address.id === column.id)
    )
      continue;
    throw notSupported(`cannot alter type of a column used ${how}`).with({
      detail: `${describeObject(editor, dependent)} depends on column "${name}"`,
    });
  }
}

/** Checks that the column's default, as a value of the old type, has an assignment cast to the new type. */
function checkDefaultType(editor: SchemaEditor, column: ColumnDescriptor, type: SqlType): void {
  const typed = `(${column.defaultSql ?? 'NULL'})::${writtenType(column.type)}`;
  try {
    const named = [column.type, ...(column.defaultTypes ?? [])];
    editor.ports.expressions
      .keepingLiterals()
      .defaultSql(parseExpression(typed), column.name, type, named);
  } catch (error) {
    if (!(error instanceof SqlError) || error.sqlState !== SQLSTATE.DATATYPE_MISMATCH) throw error;
    throw new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      `default for column "${column.name}" cannot be cast automatically to type ${displayName(type)}`,
    );
  }
}
