/**
 * COMMENT ON. A comment is stored in its object's descriptor and is dropped with the object. Built-in objects and
 * extensions have no descriptor, so their comments are separate catalog rows.
 */
import type { Steps } from '../../src/base/steps.ts';
import { SqlError, notSupported, undefinedTable } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import type { Comment } from '../parser/ast/ast-statement.ts';
import type { ViewDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { databaseNamed } from '../catalog/roles/databases.ts';
import { commentOnCollation } from './collations.ts';
import { commentOnAttribute, commentOnType } from './user-types.ts';
import { findFunction } from './function-lookup.ts';
import { commentOnPolicy } from './policies.ts';
import { notOwner } from '../catalog/roles/denials.ts';
import type { Owned } from '../catalog/roles/role-privileges.ts';
import { ownedObject } from '../catalog/roles/role-privileges.ts';
import { requireRoleAdmin } from './roles/role-changes.ts';
import { requireRole } from './roles/role-names.ts';
import type { Found } from './schema-names.ts';
import type { SchemaEditor } from './schema-change.ts';
import { CLASS } from '../catalog/system/oids.ts';
import { namedObject } from '../introspection/named-objects.ts';
import { systemRelationInPath } from '../catalog/system/system-table.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { commentOnStatistics } from './column-groups.ts';
import { findRoutine } from './routines/named-routines.ts';
import { replaceRoutine } from './routines/stored-routines.ts';
import { commentOnTrigger } from './triggers/trigger-changes.ts';
import { commentOnSearchObject } from './search-objects.ts';
import { requireRoutine } from './routines/routine-changes.ts';
import type { TriggerDescriptor } from '../catalog/routines.ts';

export function* commentOn(editor: SchemaEditor, statement: Comment): Steps<void> {
  const { objectType, name, position } = statement;
  const text = statement.text === '' ? undefined : statement.text;
  const named = nameOf(name, position);
  const keep = function* (catalog: number, object: number, owned: Owned = {}): Steps<void> {
    if (!(yield* editor.userPrivileges()).owns(owned)) throw notOwner(objectType, named.name);
    yield* editor.ports.catalog.writeComment({ catalog, object, text });
  };
  const roles = yield* editor.ports.catalog.roles();
  switch (objectType) {
    case 'table':
    case 'view':
    case 'index':
    case 'sequence':
    case 'materialized view':
    case 'foreign table':
      yield* commentOnRelation(editor, objectType, named, text);
      return;
    case 'column':
      yield* commentOnColumn(editor, { ...statement, text });
      return;
    case 'statistics':
      yield* commentOnStatistics(editor, named, text);
      return;
    case 'policy':
      yield* commentOnPolicy(editor, nameOf(statement.on ?? [], position), named.name, text);
      return;
    case 'trigger':
      yield* commentOnTrigger(editor, nameOf(statement.on ?? [], position), named.name, text);
      return;
    case 'constraint':
    case 'rule': {
      const on = nameOf(statement.on ?? [], position);
      const table = yield* requireRelation(editor, on);
      yield* editor.requireOwner(table.descriptor, { kind: 'relation', name: on.name });
      if (objectType === 'constraint' && table.descriptor.kind === 'table') {
        yield* editor.writeTable(withConstraintComment(table.descriptor, named.name, text));
        return;
      }
      const relation = objectType === 'rule' ? 'relation' : 'table';
      throw missing(`${objectType} "${named.name}" for ${relation} "${on.name}"`);
    }
    case 'domain constraint':
      yield* commentOnType(editor, nameOf(statement.on ?? [], position), text, {
        isDomain: true,
        constraint: named.name,
      });
      return;
    case 'type':
    case 'domain':
      yield* commentOnType(editor, named, text, { isDomain: objectType === 'domain' });
      return;
    case 'schema':
      yield* editor.requireSchema(named.name);
      yield* editor.requireSchemaOwner(named.name);
      yield* editor.ports.catalog.commentOnSchema(named.name, text);
      return;
    case 'database': {
      const oid = databaseNamed(roles, named.name)?.oid;
      if (oid === undefined) editor.ports.warn('3D000', `database "${named.name}" does not exist`);
      else yield* keep(CLASS.database, oid, ownedObject(roles, 'd', oid));
      return;
    }
    case 'extension': {
      const extensions = yield* editor.ports.catalog.extensions();
      const found = extensions.find((extension) => extension.name === named.name);
      if (found === undefined) throw missing(`extension "${named.name}"`);
      yield* keep(CLASS.extension, found.oid, ownedObject(roles, 'e', found.oid));
      return;
    }
    case 'aggregate':
    case 'function':
    case 'procedure':
    case 'routine': {
      const own = yield* findRoutine(editor, objectType, { name: named, args: statement.args });
      if (own === undefined) {
        yield* keep(CLASS.function, yield* findFunction(editor, { ...statement, objectType }));
        return;
      }
      yield* editor.requireOwner(own, { kind: own.word, name: own.name });
      yield* replaceRoutine(editor, own, { comment: text });
      return;
    }
    case 'operator':
    case 'cast': {
      const own = yield* requireRoutine(editor, objectType, { name: named, args: statement.args });
      yield* editor.requireOwner(own, { kind: own.word, name: own.name });
      yield* replaceRoutine(editor, own, { comment: text });
      return;
    }
    case 'role': {
      const role = requireRole(editor, roles, { name: named.name, position });
      requireRoleAdmin(yield* editor.userPrivileges(), roles, role);
      yield* editor.ports.catalog.writeComment({ catalog: CLASS.role, object: role.oid, text });
      return;
    }
    default: {
      if (objectType === 'collation' && (yield* commentOnCollation(editor, named, text))) return;
      if (yield* commentOnSearchObject(editor, objectType, named, text)) return;
      const found = namedObject(objectType, named);
      if (found === undefined) {
        throw notSupported(`COMMENT ON ${objectType.toUpperCase()} is not supported`);
      }
      yield* keep(found.catalog, found.object);
    }
  }
}

function missing(what: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${what} does not exist`);
}

function nameOf(parts: readonly string[], position: number): QualifiedName {
  const [name = '', schema, catalog] = parts.toReversed();
  return { name, schema, catalog, position };
}

function* requireRelation(editor: SchemaEditor, name: QualifiedName): Steps<Found> {
  const found = yield* editor.find(name);
  if (found !== undefined) return found;
  throw yield* editor.notFoundError(name, undefinedTable(name.name));
}

function* commentOnRelation(
  editor: SchemaEditor,
  kind: string,
  name: QualifiedName,
  comment: string | undefined,
): Steps<void> {
  const { catalog, searchPath } = editor.ports;
  const system = systemRelationInPath(searchPath, name.schema, name.name);
  if (system !== undefined) {
    if (system.kind !== kind) throw wrongKind(name, kind);
    yield* editor.requireOwner(system);
    yield* catalog.writeComment({ catalog: CLASS.relation, object: system.id, text: comment });
    return;
  }
  const found = yield* requireRelation(editor, name);
  if (found.kind !== kind) throw wrongKind(name, kind);
  const { descriptor } = found;
  yield* editor.requireOwner(descriptor, { kind, name: name.name });
  switch (descriptor.kind) {
    case 'sequence':
      yield* editor.changeSequence(descriptor, { comment });
      return;
    case 'view':
      yield* writeView(editor, descriptor, { comment });
      return;
    case 'table': {
      const table = TableBuilder.change(descriptor).finish();
      const commented = <T extends { readonly name: string }>(index: T): T =>
        index.name === name.name ? { ...index, comment } : index;
      const indexes = table.indexes.map(commented);
      const ofIndex = { indexes, primary: commented(table.primary) };
      yield* editor.writeTable({ ...table, ...(kind === 'index' ? ofIndex : { comment }) });
    }
  }
}

function wrongKind({ name }: QualifiedName, kind: string): SqlError {
  const article = kind === 'index' ? 'an' : 'a';
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name}" is not ${article} ${kind}`);
}

function writeView(
  editor: SchemaEditor,
  view: ViewDescriptor,
  changes: Partial<ViewDescriptor>,
): Steps<void> {
  return editor.writeView({ ...view, ...changes, version: view.version + 1 }, view);
}

function* commentOnColumn(
  editor: SchemaEditor,
  { name, text: comment, position }: Comment,
): Steps<void> {
  const column = name.at(-1) ?? '';
  if (name.length < 2) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'column name must be qualified');
  }
  const owner = nameOf(name.slice(0, -1), position);
  const isRelation = (yield* editor.find(owner)) !== undefined;
  if (!isRelation && (yield* commentOnAttribute(editor, owner, column, comment))) return;
  const { kind, descriptor } = yield* requireRelation(editor, owner);
  yield* editor.requireOwner(descriptor, { kind: 'relation', name: descriptor.name });
  if (kind !== 'index' && descriptor.kind === 'table') {
    const builder = TableBuilder.change(descriptor);
    builder.replaceColumn({ ...builder.requireColumn(column), comment });
    yield* editor.writeTable(builder.finish());
  } else if (descriptor.kind === 'view') {
    if (!descriptor.columns.some((each) => each.name === column)) {
      const message = `column "${column}" of relation "${descriptor.name}" does not exist`;
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
    }
    const commented = (each: ViewDescriptor['columns'][number]): typeof each =>
      each.name === column ? { ...each, comment } : each;
    yield* writeView(editor, descriptor, { columns: descriptor.columns.map(commented) });
  } else {
    const relation = name.at(-2) ?? '';
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `cannot set comment on relation "${relation}"`, {
      detail: `This operation is not supported for ${kind === 'index' ? 'indexes' : 'sequences'}.`,
    });
  }
}

function withConstraintComment(
  table: TableDescriptor,
  name: string,
  comment: string | undefined,
): TableDescriptor {
  const builder = TableBuilder.change(table);
  const isOfTrigger = ({ name: own, constraint }: TriggerDescriptor): boolean =>
    own === name && constraint !== undefined;
  if (table.triggers?.some(isOfTrigger) === true) {
    builder.triggers = table.triggers.map((each) =>
      isOfTrigger(each) ? { ...each, constraintComment: comment } : each,
    );
    return builder.finish();
  }
  if (!builder.hasConstraint(name)) throw missing(`constraint "${name}" for table "${table.name}"`);
  const ofRows = <T extends { readonly name: string }>(each: T): T =>
    each.name === name ? { ...each, comment } : each;
  const ofKeys = <T extends { readonly name: string; readonly isConstraint: boolean }>(
    each: T,
  ): T =>
    each.isConstraint && each.name === name ? { ...each, constraintComment: comment } : each;
  const changed = builder.finish();
  return {
    ...changed,
    checks: changed.checks.map(ofRows),
    foreignKeys: changed.foreignKeys.map(ofRows),
    primary: ofKeys(changed.primary),
    indexes: changed.indexes.map(ofKeys),
  };
}
