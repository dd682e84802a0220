/**
 * Typed tables (CREATE TABLE ... OF type). Their columns are the attributes of a composite type, and change only when
 * the type does.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Attribute, TableDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts';
import { columnsByName, typeOf } from '../../catalog/descriptors.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { resolveTypeName } from '../../catalog/types/type-names.ts';
import { descriptorsReferring } from '../../ddl/dependency-graph.ts';
import { SqlError, datatypeMismatch, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterTableAction, ColumnDefinition } from '../../parser/ast/ast-schema.ts';
import type { AttributeChange, TypedTableClause } from '../../parser/ast/ast-types.ts';
import type { QualifiedName, TypeName } from '../../parser/ast/ast.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import { typeOid } from '../../types/sql-type.ts';
import { checkColumnType } from '../../ddl/names/type-usage.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

interface TypedColumn {
  readonly definition: ColumnDefinition;
  readonly type: SqlType;
}

/** Marks the new table as a typed table, and returns the columns that it must have. */
export function* columnsOfType(
  editor: SchemaEditor,
  builder: TableBuilder,
  { type: name, columns }: TypedTableClause,
): Steps<readonly TypedColumn[]> {
  const { id, attributes = [] } = yield* requireCompositeType(editor, name);
  builder.setTraits({ ofTypeId: id });
  for (const column of columns) {
    if (attributes.every((each) => each.name !== column.name)) {
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `column "${column.name}" does not exist`);
    }
    if (column.constraints.some(({ kind }) => kind === 'identity' || kind === 'generated')) {
      throw notSupported('identity and generated columns are not supported on typed tables');
    }
    if (columns.some((other) => other !== column && other.name === column.name)) {
      const message = `column "${column.name}" specified more than once`;
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
    }
  }
  return attributes.map(({ name: column, type }) => {
    const { constraints = [], position = 0 } = columns.find((each) => each.name === column) ?? {};
    const written = { name: column, type: asTypeName(name), collation: undefined };
    return { definition: { ...written, constraints, position }, type };
  });
}

function asTypeName(name: QualifiedName): TypeName {
  return { ...name, modifiers: [], arrayDimensions: 0, intervalFields: undefined };
}

function* requireCompositeType(editor: SchemaEditor, name: QualifiedName): Steps<TypeDescriptor> {
  const found = yield* editor.findType(name.schema, name.name);
  if (found?.attributes !== undefined) {
    yield* checkColumnType(editor, typeOf(found));
    return found;
  }
  const type = resolveTypeName(asTypeName(name), yield* editor.typesFor(asTypeName(name)));
  const message = `type ${displayName(type)} is not a composite type`;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
}

/** Runs ALTER TABLE ... OF, or NOT OF if `name` is undefined. */
export function* setTableType(
  editor: SchemaEditor,
  builder: TableBuilder,
  name: QualifiedName | undefined,
): Steps<void> {
  if (name === undefined && builder.traits?.ofTypeId === undefined) {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${builder.name}" is not a typed table`);
  }
  const type = name && (yield* requireCompositeType(editor, name));
  if (type !== undefined) checkTableMatchesType(builder.finish(), type.attributes ?? []);
  builder.setTraits({ ofTypeId: type?.id });
}

function checkTableMatchesType(table: TableDescriptor, attributes: readonly Attribute[]): void {
  const columns = columnsByName(table);
  const keyOf = (type: SqlType): string =>
    `${typeOid(type)} ${type.modifier} ${type.collation?.oid}`;
  for (const [i, { name, type }] of attributes.entries()) {
    const column = columns[i];
    if (column === undefined) throw datatypeMismatch(`table is missing column "${name}"`);
    if (column.name !== name) {
      throw datatypeMismatch(`table has column "${column.name}" where type requires "${name}"`);
    }
    if (keyOf(column.type) !== keyOf(type)) {
      throw datatypeMismatch(`table "${table.name}" has different type for column "${name}"`);
    }
  }
  const extra = columns[attributes.length];
  if (extra !== undefined) throw datatypeMismatch(`table has extra column "${extra.name}"`);
}

const FORBIDDEN_ON_TYPED_TABLE: Partial<Record<AlterTableAction['kind'], string>> = {
  'add column': 'add column to',
  'drop column': 'drop column from',
  'rename column': 'rename column of',
  'set type': 'alter column type of',
};

export function refuseForTypedTable({ traits }: TableBuilder, { kind }: AlterTableAction): void {
  const what = traits?.ofTypeId === undefined ? undefined : FORBIDDEN_ON_TYPED_TABLE[kind];
  if (what === undefined) return;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `cannot ${what} typed table`);
}

export function* tablesOfType(editor: SchemaEditor, id: number): Steps<readonly TableDescriptor[]> {
  const all = yield* descriptorsReferring(
    editor,
    id,
    ({ from, type }) => from.kind === 'relation' && type === 'normal',
  );
  return all
    .filter((each) => each.kind === 'table')
    .filter(({ traits }) => traits?.ofTypeId === id);
}

/**
 * Runs `work` with the table temporarily detached from its type, so that `work` can alter the columns to follow a
 * change of the type's attributes.
 */
export function* withTypeDetached(
  editor: SchemaEditor,
  id: number,
  work: () => Steps<void>,
): Steps<void> {
  const ofTypeId = yield* replaceType(editor, id, undefined);
  yield* work();
  yield* replaceType(editor, id, ofTypeId);
}

/** Sets the type of a typed table, and returns the id of its previous type. */
function* replaceType(
  editor: SchemaEditor,
  id: number,
  ofTypeId: number | undefined,
): Steps<number | undefined> {
  const table = yield* editor.ports.catalog.descriptorInTxn(id);
  if (table?.kind !== 'table' || table.traits?.ofTypeId === ofTypeId) return ofTypeId;
  const builder = TableBuilder.change(table);
  builder.setTraits({ ofTypeId });
  yield* editor.write(builder.finish());
  return table.traits?.ofTypeId;
}

/** Translates an ALTER TYPE attribute change into the matching ALTER TABLE action for a typed table. */
export function actionFor(change: AttributeChange): AlterTableAction {
  const position = 0;
  const column = { name: change.name, position };
  switch (change.kind) {
    case 'add': {
      const { type, collation } = change;
      const definition = { ...column, type, collation, constraints: [] };
      return { kind: 'add column', ifNotExists: false, column: definition, position };
    }
    case 'set type': {
      const { type, collation } = change;
      return { kind: 'set type', column, type, collation, using: undefined, position };
    }
    case 'drop':
      return { kind: 'drop column', ifExists: change.ifExists, column, cascade: true, position };
    case 'rename':
      return { kind: 'rename column', from: column, to: { name: change.to, position }, position };
  }
}
