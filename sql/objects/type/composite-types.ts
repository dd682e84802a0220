/** Defines the attributes of composite types for CREATE TYPE, and changes them for ALTER TYPE. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import type { Attribute, TableDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts';
import { resolveAnyType } from '../../catalog/types/type-names.ts';
import { dropAll } from '../../ddl/drop.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterTable, AlterTableAction } from '../../parser/ast/ast-schema.ts';
import type { AttributeChange, AttributeDefinition } from '../../parser/ast/ast-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf, displayName } from '../../types/type-registry.ts';
import { rejectTypeChangeIfUsed } from '../table/columns/alter-columns.ts';
import { collatedType } from '../table/create-table.ts';
import { alterTableWithDescendants } from '../table/partitions/inheritance-alter.ts';
import { checkColumnType } from '../../ddl/names/type-usage.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { actionFor, tablesOfType, withTypeDetached } from '../table/typed-tables.ts';

const ATTRIBUTES_MAX = 1600;

interface Attributes {
  readonly attributes: readonly Attribute[];
  readonly nextAttributeId: number;
}

export function* defineAttributes(
  editor: SchemaEditor,
  definitions: readonly AttributeDefinition[],
): Steps<Attributes> {
  let all: Attributes = { attributes: [], nextAttributeId: 1 };
  for (const definition of definitions) {
    if (all.attributes.some(({ name }) => name === definition.name)) {
      const message = `column "${definition.name}" specified more than once`;
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
    }
    all = yield* withAttribute(editor, all, definition);
  }
  return all;
}

function* withAttribute(
  editor: SchemaEditor,
  { attributes, nextAttributeId: id }: Attributes,
  definition: AttributeDefinition,
): Steps<Attributes> {
  if (attributes.length >= ATTRIBUTES_MAX) {
    const message = `tables can have at most ${ATTRIBUTES_MAX} columns`;
    throw new SqlError(SQLSTATE.TOO_MANY_COLUMNS, message);
  }
  const added = { id, name: definition.name, type: yield* typeOfAttribute(editor, definition) };
  return { attributes: [...attributes, added], nextAttributeId: id + 1 };
}

function* typeOfAttribute(
  editor: SchemaEditor,
  { name, type, collation }: AttributeDefinition,
): Steps<SqlType> {
  const named = resolveAnyType(type, yield* editor.typesFor(type));
  if (['P', 'X'].includes(categoryOf(named.element ?? named))) {
    const message = `column "${name}" has pseudo-type ${displayName(named)}`;
    throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
  }
  yield* checkColumnType(editor, named);
  return yield* collatedType(editor, named, collation);
}

export function* alterAttributes(
  editor: SchemaEditor,
  type: TypeDescriptor,
  changes: readonly AttributeChange[],
): Steps<void> {
  const { attributes = [], nextAttributeId = 1 } = type;
  let all: Attributes = { attributes, nextAttributeId };
  for (const change of changes) all = yield* changed(editor, type.name, all, change);
  const tables = yield* tablesOfType(editor, type.id);
  if (tables.length > 0 && changes.some(({ cascade }) => !cascade)) {
    const message = `cannot alter type "${type.name}" because it is the type of a typed table`;
    throw new SqlError(SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST, message, {
      hint: 'Use ALTER ... CASCADE to alter the typed tables too.',
    });
  }
  for (const change of changes) yield* handleDependents(editor, type, change);
  const { version } = must(yield* editor.descriptor(type.id));
  yield* editor.write({ ...type, ...all, version: version + 1 });
  for (const table of tables) {
    const statement = alterStatement(table, changes.map(actionFor));
    yield* withTypeDetached(editor, table.id, () => alterTableWithDescendants(editor, statement));
  }
}

/** Drops an attribute with its dependents, or rejects changing the type of one that stored SQL reads. */
function* handleDependents(
  editor: SchemaEditor,
  type: TypeDescriptor,
  change: AttributeChange,
): Steps<void> {
  const attribute = type.attributes?.find(({ name }) => name === change.name);
  if (change.kind === 'add' || attribute === undefined) return;
  const address = addressAt('column', type.id, attribute.id);
  if (change.kind === 'drop') return yield* dropAll(editor, [address], change);
  if (change.kind === 'set type') yield* rejectTypeChangeIfUsed(editor, address, change.name);
}

function* changed(
  editor: SchemaEditor,
  typeName: string,
  all: Attributes,
  change: AttributeChange,
): Steps<Attributes> {
  const { attributes } = all;
  const mustBeFree = (name: string): void => {
    if (attributes.every((other) => other.name !== name)) return;
    const message = `column "${name}" of relation "${typeName}" already exists`;
    throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
  };
  if (change.kind === 'add') {
    mustBeFree(change.name);
    return yield* withAttribute(editor, all, change);
  }
  const at = attributes.findIndex(({ name }) => name === change.name);
  const found = attributes[at];
  if (found === undefined) {
    const of = change.kind === 'rename' ? '' : ` of relation "${typeName}"`;
    const message = `column "${change.name}"${of} does not exist`;
    if (change.kind !== 'drop' || !change.ifExists) {
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
    }
    editor.ports.notice('00000', `${message}, skipping`);
    return all;
  }
  if (change.kind === 'drop') return { ...all, attributes: attributes.toSpliced(at, 1) };
  if (change.kind === 'rename') {
    mustBeFree(change.to);
    return { ...all, attributes: attributes.with(at, { ...found, name: change.to }) };
  }
  const type = yield* typeOfAttribute(editor, change);
  return { ...all, attributes: attributes.with(at, { ...found, type }) };
}

function alterStatement(
  { schema, name }: TableDescriptor,
  actions: readonly AlterTableAction[],
): AlterTable {
  const position = 0;
  const table = { catalog: undefined, schema, name, position };
  const how = { kind: 'alter table', objectType: 'table', ifExists: false, only: false } as const;
  return { ...how, table, actions, position };
}
