/**
 * CREATE, ALTER, COMMENT ON and DROP for user-defined types, domains and the types of extensions. This file has the
 * logic that all kinds share. A change to a type propagates to every descriptor that embeds it (see type-propagation.ts).
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt, addressOf } from '../../catalog/dependencies.ts';
import type { TypeDescriptor } from '../../catalog/descriptors.ts';
import { typeOf } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { notOwner } from '../../catalog/roles/denials.ts';
import { alterObject } from '../../ddl/alter-object.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterType, CreateType, Drop } from '../../parser/ast/ast-schema.ts';
import type { TypeModule } from '../../types/modules/type-module.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName, typeByName } from '../../types/type-registry.ts';
import { alterAttributes, defineAttributes } from './composite-types.ts';
import { alterDomain, defineDomain } from './domains.ts';
import { alterLabels, defineLabels } from './enum-types.ts';
import { defineRange } from './range-types.ts';
import { ownedByUser } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';

export function* createType(editor: SchemaEditor, statement: CreateType): Steps<void> {
  const { name } = statement.name;
  const schema = yield* editor.creationSchema(statement.name);
  yield* requireFreeTypeName(editor, schema, name);
  const id = yield* editor.newObjectId();
  const own = yield* defined(editor, { id, schema }, statement);
  if (own.attributes !== undefined) yield* editor.requireFreeName(schema, name);
  const owned = yield* ownedByUser(editor, 'T', schema);
  const { extensionOid } = editor.ports;
  const multirange = own.ranges?.multirange;
  for (const made of [{ oid: id, name }, ...(multirange === undefined ? [] : [multirange])]) {
    if (made === multirange) yield* requireFreeTypeName(editor, schema, made.name);
    yield* editor.takeName(schema, keyName('type', made.name), { kind: 'type', id: made.oid });
    const base = { kind: 'type', id: made.oid, schema, name: made.name, version: 1 } as const;
    yield* editor.write({ ...base, labels: [], ...own, ...owned, extensionOid });
  }
}

function* defined(
  editor: SchemaEditor,
  { id, schema }: Pick<TypeDescriptor, 'id' | 'schema'>,
  { name, definition }: CreateType,
): Steps<Partial<TypeDescriptor>> {
  switch (definition.kind) {
    case 'enum':
      return { labels: yield* defineLabels(editor, id, definition.labels) };
    case 'range':
      return {
        ranges: yield* defineRange(editor, { id, schema, name: name.name }, definition.options),
      };
    case 'composite':
      return yield* defineAttributes(editor, definition.attributes);
    case 'domain':
      return { domain: yield* defineDomain(editor, name.name, definition) };
  }
}

/**
 * Creates a type of an extension. The type has a fixed id, so only the version distinguishes it from
 * an earlier, dropped installation. The version therefore starts at a fresh object id instead of 1.
 */
export function* createTypeOfExtension(
  editor: SchemaEditor,
  schema: string,
  { name, type: { oid: id } }: TypeModule,
): Steps<void> {
  yield* requireFreeTypeName(editor, schema, name);
  const version = yield* editor.newObjectId();
  yield* editor.takeName(schema, keyName('type', name), { kind: 'type', id });
  yield* editor.write({ kind: 'type', id, schema, name, version, labels: [] });
}

/**
 * Throws 42710 if the type name is taken. Tables and views count too, because each has a row type with the same name.
 */
export function* requireFreeTypeName(
  editor: SchemaEditor,
  schema: string,
  name: string,
): Steps<void> {
  const relation = yield* editor.ports.catalog.nameInTxn(schema, name);
  const isTaken =
    relation?.kind === 'table' ||
    relation?.kind === 'view' ||
    (yield* editor.isNameTaken(schema, keyName('type', name)));
  if (isTaken) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `type "${name}" already exists`);
}

export function* alterType(editor: SchemaEditor, statement: AlterType): Steps<void> {
  const { name, change, isDomain = false } = statement;
  const type = yield* editor.findType(name.schema, name.name);
  if (type === undefined) throw yield* notUserDefinedError(editor, statement);
  yield* editor.requireOwner(type);
  const wrongKind = (): SqlError => notOfKind(statement, editor.typeDisplayName(typeOf(type)));
  const { domain, attributes } = type;
  if (isDomain && domain === undefined) throw wrongKind();
  switch (change.kind) {
    case 'add value':
    case 'rename value':
      if ((domain ?? attributes ?? type.ranges) !== undefined || isFixedOid(type.id))
        throw wrongKind();
      return yield* alterLabels(editor, type, change);
    case 'attributes':
      if (attributes === undefined) throw wrongKind();
      return yield* alterAttributes(editor, type, change.changes);
    case 'domain':
      if (domain === undefined) throw wrongKind();
      return yield* alterDomain(editor, type, domain, change.change);
    default:
      return yield* alterObject(editor, type, change);
  }
}

function notOfKind({ name, change, isDomain }: AlterType, shown: string): SqlError {
  if (change.kind === 'attributes') {
    return new SqlError(SQLSTATE.UNDEFINED_TABLE, `relation "${writtenName(name)}" does not exist`);
  }
  const kind = isDomain === true ? 'a domain' : 'an enum';
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${shown} is not ${kind}`);
}

/** Returns the error for ALTER TYPE on a built-in type, a relation's row type or a type that does not exist. */
function* notUserDefinedError(editor: SchemaEditor, statement: AlterType): Steps<SqlError> {
  const { name, change, isDomain } = statement;
  const type = yield* builtInOrRowType(editor, name);
  if (change.kind === 'attributes' && type?.relation !== undefined) {
    return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not a composite type`);
  }
  if (change.kind === 'attributes') return notOfKind(statement, name.name);
  if (type === undefined) return yield* missingType(editor, name);
  const shown = displayName(type);
  if (isDomain === true || !('name' in change)) return notOfKind(statement, shown);
  if (type.relation === undefined) return notSupported(`changing type ${shown} is not supported`);
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${shown} is a table's row type`, {
    hint: 'Use ALTER TABLE instead.',
  });
}

function* builtInOrRowType(editor: SchemaEditor, name: QualifiedName): Steps<SqlType | undefined> {
  const isBuiltIn = name.schema === undefined || name.schema === 'pg_catalog';
  const written = { ...name, modifiers: [], arrayDimensions: 0, intervalFields: undefined };
  const builtIn = isBuiltIn ? typeByName(name.name) : undefined;
  return builtIn ?? (yield* editor.typesFor(written))(name.schema, name.name);
}

function missingType(editor: SchemaEditor, name: QualifiedName): Steps<SqlError> {
  const message = `type "${writtenName(name)}" does not exist`;
  return editor.notFoundError(name, new SqlError(SQLSTATE.UNDEFINED_OBJECT, message));
}

/** Resolves the type of COMMENT ON, and checks that the user owns it. A built-in type is returned as its OID. */
export function* typeToComment(
  editor: SchemaEditor,
  name: QualifiedName,
  isDomain: boolean,
): Steps<TypeDescriptor | number> {
  const type = yield* editor.findType(name.schema, name.name);
  const other = type === undefined ? yield* builtInOrRowType(editor, name) : undefined;
  if (type === undefined && other === undefined) throw yield* missingType(editor, name);
  if (isDomain && type?.domain === undefined) throw notDomain(name);
  if (type !== undefined) {
    yield* editor.requireOwner(type);
    return type;
  }
  const builtIn = must(other);
  if (builtIn.relation !== undefined)
    throw notSupported('a comment on the row type of a relation is not supported');
  if (!(yield* editor.userPrivileges()).isSuperuser) throw notOwner('type', displayName(builtIn));
  return builtIn.oid;
}

function notDomain(name: QualifiedName): SqlError {
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${writtenName(name)}" is not a domain`);
}

export function* typeToDrop(
  editor: SchemaEditor,
  { objectType, ifExists }: Drop,
  name: QualifiedName,
): Steps<Address | undefined> {
  const { schema } = name;
  const type = yield* editor.findType(schema, name.name);
  if (type !== undefined) {
    if (objectType === 'domain' && type.domain === undefined) throw notDomain(name);
    yield* editor.requireDropPrivilege(type);
    return addressOf(type);
  }
  const builtIn =
    schema === undefined || schema === 'pg_catalog' ? typeByName(name.name) : undefined;
  if (builtIn !== undefined) {
    throw new SqlError(
      SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
      `cannot drop type ${displayName(builtIn)} because it is required by the database system`,
    );
  }
  // A row type belongs to its relation, so dropping it fails.
  const relation = yield* editor.find(name);
  if (relation?.kind === 'table' || relation?.kind === 'view') {
    if (objectType === 'domain') throw notDomain(name);
    const { descriptor } = relation;
    yield* editor.requireDropPrivilege(descriptor, { kind: 'type', name: writtenName(name) });
    return addressAt('type', descriptor.id);
  }
  const error = yield* missingType(editor, name);
  if (!ifExists) throw error;
  editor.ports.notice('00000', `${error.message}, skipping`);
  return undefined;
}
