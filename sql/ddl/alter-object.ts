/** RENAME TO, SET SCHEMA and OWNER TO for every kind of object that has a descriptor. */
import type { Steps } from '../../base/steps.ts';
import type { Dependency } from '../catalog/dependencies.ts';
import type { Descriptor, Ownable } from '../catalog/descriptors.ts';
import { asRelation, isOwnable } from '../catalog/descriptors.ts';
import { mayNameRelations, withRelationRenamed } from '../catalog/named-relations.ts';
import { nameEntriesOf } from '../catalog/namespaces.ts';
import type { Owned } from '../catalog/roles/role-privileges.ts';
import { columnsWithOwner, ownerOf, withOwner } from '../catalog/roles/role-privileges.ts';
import { withRowRenamed } from '../catalog/tables/own-references.ts';
import { notSupported } from '../errors/sql-error.ts';
import type { RoleSpec } from '../parser/ast/ast-roles.ts';
import type { ObjectMove } from '../parser/ast/ast-schema.ts';
import { newOwner } from './role-names.ts';
import type { SchemaEditor } from './schema-editor.ts';
import { descriptorsReferring, edgesAround } from './dependency-graph.ts';
import type { Place } from './object-kind.ts';
import { kindOfDescriptor } from './object-kind.ts';

/** Checks the user's privileges, and applies the change. */
export function* alterObject(
  editor: SchemaEditor,
  object: Ownable,
  { kind, name: to }: ObjectMove,
): Steps<void> {
  if (kind === 'owner to') {
    const owner = yield* ownerAfter(editor, object, to);
    if (owner !== undefined) yield* setOwner(editor, object, owner);
    return;
  }
  yield* editor.requireOwner(object);
  if (kind === 'rename') {
    if (object.kind !== 'type') yield* editor.requireCreatePrivilege(object.schema);
    return yield* moveObject(editor, object, { schema: object.schema, name: to.name });
  }
  yield* rejectIfOwnedByColumn(editor, object, 'cannot move an owned sequence into another schema');
  const schema = yield* editor.schemaToMoveTo(to.name, object.schema);
  if (schema !== object.schema) yield* moveObject(editor, object, { schema, name: object.name });
}

/** Writes the next version of an object. */
export function changeObject(
  editor: SchemaEditor,
  before: Ownable,
  changes: Partial<Place> | Owned | { readonly comment: string | undefined },
): Steps<void> {
  const after = { ...before, ...changes, version: before.version + 1 };
  return kindOfDescriptor(editor.ports.kinds, before).replace(editor, before, after);
}

/** Gives an object another name or schema. Its indexes and owned sequences move to that schema too. */
export function* moveObject(editor: SchemaEditor, before: Ownable, to: Place): Steps<void> {
  const { catalog, kinds } = editor.ports;
  yield* kindOfDescriptor(kinds, before).checkMove(editor, before, to);
  const isSameSchema = to.schema === before.schema;
  const [had, has] = [nameEntriesOf(before), nameEntriesOf({ ...before, ...to })];
  for (const name of had.keys())
    if (!isSameSchema || !has.has(name)) yield* catalog.removeName(before.schema, name);
  for (const [name, entry] of has) {
    if (isSameSchema && had.has(name)) continue;
    if (entry.kind === 'index') yield* editor.requireFreeName(to.schema, name);
    yield* editor.takeName(to.schema, name, entry);
  }
  const moved = { ...before, ...to };
  const isRenamedTable = moved.kind === 'table' && to.name !== before.name;
  yield* changeObject(editor, before, isRenamedTable ? withRowRenamed(moved) : to);
  if (asRelation(before) !== undefined) yield* renameInStrings(editor, moved);
  for (const each of isSameSchema ? [] : yield* belongings(editor, before)) {
    if (each.kind === 'sequence' && each.schema !== to.schema)
      yield* moveObject(editor, each, { schema: to.schema, name: each.name });
  }
}

/** Rewrites the defaults and checks that name the relation in a string. */
function* renameInStrings(editor: SchemaEditor, relation: Descriptor): Steps<void> {
  // The default of an identity column is not an object. Its table has an edge from the sequence instead.
  const mayName = ({ from, type }: Dependency): boolean =>
    type === 'internal' ||
    (type === 'normal' && ['default', 'constraint', 'type'].includes(from.kind));
  for (const { id } of [relation, ...(yield* descriptorsReferring(editor, relation.id, mayName))]) {
    // Changing a domain changes the descriptors that embed it, so each one is read again.
    const holder = yield* editor.descriptor(id);
    if (holder === undefined || !mayNameRelations(holder)) continue;
    const renamed = withRelationRenamed(holder, relation);
    if (renamed !== holder) yield* editor.write({ ...renamed, version: holder.version + 1 });
  }
}

/** Returns the objects that share the owner of this one: a table's sequences, or a range's multirange. */
function* belongings(editor: SchemaEditor, { id }: Ownable): Steps<Ownable[]> {
  const found: Ownable[] = [];
  for (const { from, to, type } of yield* edgesAround(editor, id)) {
    const belongs = type === 'internal' || (type === 'auto' && to.kind === 'column');
    const other = belongs && from.id !== id ? yield* editor.descriptor(from.id) : undefined;
    if (other !== undefined && isOwnable(other)) found.push(other);
  }
  return found;
}

function* rejectIfOwnedByColumn(
  editor: SchemaEditor,
  object: Ownable,
  message: string,
): Steps<void> {
  if (object.kind !== 'sequence' || object.ownedBy === undefined) return;
  const table = yield* editor.descriptor(object.ownedBy.tableId);
  throw notSupported(message).with({
    detail: `Sequence "${object.name}" is linked to table "${table?.name}".`,
  });
}

/**
 * Checks the privileges for an ownership change and returns the new owner's OID. Returns undefined if the role already
 * owns the object.
 */
export function* ownerAfter(
  editor: SchemaEditor,
  object: Ownable,
  spec: RoleSpec,
): Steps<number | undefined> {
  const role = yield* newOwner(editor, spec);
  if (role.oid === ownerOf(object)) return undefined;
  yield* rejectIfOwnedByColumn(editor, object, `cannot change owner of sequence "${object.name}"`);
  yield* editor.requireOwner(object);
  if (!(yield* editor.userPrivileges()).isSuperuser)
    yield* editor.requireCreatePrivilege(object.schema, role.oid);
  return role.oid;
}

export function* setOwner(editor: SchemaEditor, object: Ownable, owner: number): Steps<void> {
  const columns = 'columns' in object && {
    columns: columnsWithOwner<Owned>(object.columns, ownerOf(object), owner),
  };
  yield* changeObject(editor, object, {
    ...withOwner<Owned>({ owner: object.owner, acl: object.acl }, owner),
    ...columns,
  });
  for (const each of yield* belongings(editor, object)) yield* setOwner(editor, each, owner);
}

/** Converts the form in which ALTER TABLE, ALTER VIEW and ALTER SEQUENCE give the change. */
export function moveOf({
  kind,
  name,
}: {
  readonly kind: 'rename table' | 'set schema' | 'owner to';
  readonly name: RoleSpec;
}): ObjectMove {
  return { kind: kind === 'rename table' ? 'rename' : kind, name };
}
