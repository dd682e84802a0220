/**
 * CREATE, ALTER, COMMENT ON and DROP for user-defined types, domains and the types of extensions. This file has the
 * logic that all kinds share. A change to a type propagates to every descriptor that embeds it (see type-propagation.ts).
 */
import type { Steps } from '../../src/base/steps.ts';
import type { TypeDescriptor } from '../catalog/descriptors.ts';
import { typeOf } from '../catalog/descriptors.ts';
import { keyName } from '../catalog/namespaces.ts';
import { notOwner } from '../catalog/roles/denials.ts';
import { CLASS } from '../catalog/system/oids.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { AlterType, CreateType, Drop, ObjectMove } from '../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import { TYPES_OF_EXTENSIONS, isFixedOid } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { displayName, subtypeOf, typeByName } from '../types/sql-type.ts';
import { alterAttributes, defineAttributes } from './composite-types.ts';
import type { Dependent } from './dependents.ts';
import { dropDependents } from './dependents.ts';
import { alterDomain, defineDomain } from './domains.ts';
import { alterLabels, defineLabels } from './enum-types.ts';
import { defineRange, isMultirange } from './range-types.ts';
import { changeOwner, ownedByUser } from './roles/owners.ts';
import type { SchemaEditor } from './schema-change.ts';
import { writtenName } from './schema-names.ts';
import { dependentsOf, dropType, typeDisplayName } from './type-dependents.ts';

export function* createType(editor: SchemaEditor, statement: CreateType): Steps<void> {
  const { name } = statement.name;
  const schema = yield* editor.creationSchema(statement.name);
  yield* requireFreeTypeName(editor, schema, name);
  const id = yield* editor.newObjectId();
  const own = yield* defined(editor, { id, schema }, statement);
  if (own.attributes !== undefined) yield* editor.requireFreeName(schema, name);
  const owned = yield* ownedByUser(editor, 'T', schema);
  const multirange = own.ranges?.multirange;
  for (const made of [{ oid: id, name }, ...(multirange === undefined ? [] : [multirange])]) {
    if (made === multirange) yield* requireFreeTypeName(editor, schema, made.name);
    yield* editor.takeName(schema, keyName('type', made.name), { kind: 'type', id: made.oid });
    const base = { kind: 'type', id: made.oid, schema, name: made.name, version: 1 } as const;
    yield* editor.writeType({ ...base, labels: [], ...own, ...owned });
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
 * Creates the type of an extension, if it has one. The type has a fixed id, so only the version distinguishes it from
 * an earlier, dropped installation. The version therefore starts at a fresh object id instead of 1.
 */
export function* createTypeOfExtension(
  editor: SchemaEditor,
  schema: string,
  name: string,
): Steps<void> {
  const id = TYPES_OF_EXTENSIONS.get(name);
  if (id === undefined) return;
  yield* requireFreeTypeName(editor, schema, name);
  const version = yield* editor.newObjectId();
  yield* editor.takeName(schema, keyName('type', name), { kind: 'type', id });
  yield* editor.writeType({ kind: 'type', id, schema, name, version, labels: [] });
}

/**
 * Throws 42710 if the type name is taken. Tables and views count too, because each has a row type with the same name.
 */
function* requireFreeTypeName(editor: SchemaEditor, schema: string, name: string): Steps<void> {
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
  const wrongKind = (): SqlError => notOfKind(statement, typeDisplayName(editor, typeOf(type)));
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
      return yield* moveType(editor, type, change);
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

function* moveType(editor: SchemaEditor, type: TypeDescriptor, move: ObjectMove): Steps<void> {
  if (move.kind === 'owner to') return yield* changeOwner(editor, type, move.name);
  const isRenamed = move.kind === 'rename';
  // Extension types and range types cannot be renamed. They may move to another schema, which renaming a schema
  // requires.
  if (isRenamed && (isFixedOid(type.id) || type.ranges !== undefined)) {
    throw notSupported(`renaming type ${type.name} is not supported`);
  }
  const name = isRenamed ? move.name.name : type.name;
  const schema = isRenamed ? type.schema : yield* editor.schemaToMoveTo(move.name.name);
  if (!isRenamed && schema === type.schema) return;
  yield* requireFreeTypeName(editor, schema, name);
  if (type.attributes !== undefined) yield* editor.requireFreeName(schema, name);
  yield* editor.ports.catalog.removeName(type.schema, keyName('type', type.name));
  yield* editor.takeName(schema, keyName('type', name), { kind: 'type', id: type.id });
  yield* editor.writeType({ ...type, schema, name, version: type.version + 1 });
}

/**
 * Sets the comment on a type or domain, or on the domain's `constraint` if one is given. The comment on a built-in type
 * is stored separately, by OID.
 */
export function* commentOnType(
  editor: SchemaEditor,
  name: QualifiedName,
  comment: string | undefined,
  { isDomain, constraint }: { readonly isDomain: boolean; readonly constraint?: string },
): Steps<void> {
  const type = yield* editor.findType(name.schema, name.name);
  const other = type === undefined ? yield* builtInOrRowType(editor, name) : undefined;
  if (type === undefined && other === undefined) throw yield* missingType(editor, name);
  if (isDomain && type?.domain === undefined) throw notDomain(name);
  if (other !== undefined) {
    if (other.relation !== undefined)
      throw notSupported('a comment on the row type of a relation is not supported');
    if (!(yield* editor.userPrivileges()).isSuperuser) throw notOwner('type', displayName(other));
    yield* editor.ports.catalog.writeComment({
      catalog: CLASS.type,
      object: other.oid,
      text: comment,
    });
  }
  if (type === undefined) return;
  yield* editor.requireOwner(type);
  const { domain } = type;
  const version = type.version + 1;
  if (constraint === undefined || domain === undefined) {
    return yield* editor.writeType({ ...type, comment, version });
  }
  if (domain.checks.every((check) => check.name !== constraint)) {
    const message = `constraint "${constraint}" for domain ${type.name} does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }
  const checks = domain.checks.map((each) =>
    each.name === constraint ? { ...each, comment } : each,
  );
  yield* editor.writeType({ ...type, domain: { ...domain, checks }, version });
}

/** Sets the comment on an attribute of a composite type. Returns false if `name` is not a composite type. */
export function* commentOnAttribute(
  editor: SchemaEditor,
  name: QualifiedName,
  attribute: string,
  comment: string | undefined,
): Steps<boolean> {
  const type = yield* editor.findType(name.schema, name.name);
  if (type?.attributes === undefined) return false;
  yield* editor.requireOwner(type, { kind: 'relation', name: type.name });
  if (type.attributes.every((each) => each.name !== attribute)) {
    const message = `column "${attribute}" of relation "${type.name}" does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
  }
  const attributes = type.attributes.map((each) =>
    each.name === attribute ? { ...each, comment } : each,
  );
  yield* editor.writeType({ ...type, attributes, version: type.version + 1 });
  return true;
}

function notDomain(name: QualifiedName): SqlError {
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${writtenName(name)}" is not a domain`);
}

/** Runs DROP TYPE or DROP DOMAIN. `typedTables` returns the tables that were created with `OF type`. */
export function* dropTypes(
  editor: SchemaEditor,
  statement: Drop,
  typedTables: (type: TypeDescriptor) => Steps<readonly Dependent[]>,
): Steps<void> {
  const found: TypeDescriptor[] = [];
  for (const name of statement.names) {
    const type = yield* findToDrop(editor, name, statement.ifExists);
    if (type === undefined || found.includes(type)) continue;
    if (statement.objectType === 'domain' && type.domain === undefined) throw notDomain(name);
    yield* editor.requireDropPrivilege(type);
    if (isFixedOid(type.id)) throw belongsToExtension(type);
    if (isMultirange(type)) throw belongsToRange(editor, type);
    found.push(type);
  }
  const [only] = found;
  if (only === undefined) return;
  const target = found.length === 1 ? `type ${typeDisplayName(editor, typeOf(only))}` : undefined;
  const dependents: Dependent[] = [];
  const gone = new Set(found.map(({ id }) => id));
  for (const type of found) {
    dependents.push(...(yield* dependentsOf(editor, type, gone)), ...(yield* typedTables(type)));
  }
  yield* dropDependents(editor, target, dependents, statement.cascade);
  for (const type of found) yield* dropType(editor, type);
}

function belongsToRange(editor: SchemaEditor, type: TypeDescriptor): SqlError {
  const [own, range] = [typeOf(type), subtypeOf(typeOf(type))].map((of) =>
    typeDisplayName(editor, of),
  );
  return new SqlError(
    SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
    `cannot drop type ${own} because type ${range} requires it`,
    { hint: `You can drop type ${range} instead.` },
  );
}

function belongsToExtension({ name }: TypeDescriptor): SqlError {
  const extension = `extension ${name}`;
  return new SqlError(
    SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
    `cannot drop type ${name} because ${extension} requires it`,
    { hint: `You can drop ${extension} instead.` },
  );
}

function* findToDrop(
  editor: SchemaEditor,
  name: QualifiedName,
  ifExists: boolean,
): Steps<TypeDescriptor | undefined> {
  const found = yield* editor.findType(name.schema, name.name);
  if (found !== undefined) return found;
  const { schema } = name;
  const hasSchema = schema === undefined || (yield* editor.ports.catalog.hasSchema(schema));
  const builtIn =
    schema === undefined || schema === 'pg_catalog' ? typeByName(name.name) : undefined;
  if (builtIn !== undefined) {
    throw new SqlError(
      SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
      `cannot drop type ${displayName(builtIn)} because it is required by the database system`,
    );
  }
  const relation = yield* editor.find(name);
  if (relation?.kind === 'table' || relation?.kind === 'view') {
    const table = `${relation.kind} ${editor.displayName(relation.descriptor)}`;
    throw new SqlError(
      SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
      `cannot drop type ${editor.displayName(relation.descriptor)} because ${table} requires it`,
      { hint: `You can drop ${table} instead.` },
    );
  }
  const what = hasSchema ? `type "${writtenName(name)}"` : `schema "${schema}"`;
  const message = `${what} does not exist`;
  if (!ifExists) {
    const code = hasSchema ? SQLSTATE.UNDEFINED_OBJECT : SQLSTATE.INVALID_SCHEMA_NAME;
    throw new SqlError(code, message);
  }
  editor.ports.notice('00000', `${message}, skipping`);
  return undefined;
}
