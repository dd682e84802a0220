/** RENAME TO, SET SCHEMA and OWNER TO for every kind of object that has a descriptor. */
import type { Steps } from '../../base/steps.ts';
import type { Ownable } from '../catalog/descriptors.ts';
import { isOwnable } from '../catalog/descriptors.ts';
import { nameEntriesOf } from '../catalog/namespaces.ts';
import type { Owned } from '../catalog/roles/role-privileges.ts';
import { columnsWithOwner, ownerOf, withOwner } from '../catalog/roles/role-privileges.ts';
import type { RoleSpec } from '../parser/ast/ast-roles.ts';
import type { ObjectMove } from '../parser/ast/ast-schema.ts';
import { changedOwner } from './names/role-names.ts';
import type { SchemaEditor } from './schema-editor.ts';
import { edgesAround } from './dependency-graph.ts';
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
  yield* kindOfDescriptor(editor.ports.kinds, object).checkAlter(editor, object, kind);
  if (kind === 'rename')
    return yield* moveObject(editor, object, { schema: object.schema, name: to.name });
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

/** Gives an object another name or schema. The names of its parts, such as indexes, move with it. */
export function* moveObject(editor: SchemaEditor, before: Ownable, to: Place): Steps<void> {
  const { catalog, kinds } = editor.ports;
  yield* kindOfDescriptor(kinds, before).checkMove(editor, before, to);
  const isSameSchema = to.schema === before.schema;
  const [had, has] = [nameEntriesOf(before), nameEntriesOf({ ...before, ...to })];
  for (const name of had.keys())
    if (!isSameSchema || !has.has(name)) yield* catalog.removeName(before.schema, name);
  for (const [name, entry] of has) {
    if (isSameSchema && had.has(name)) continue;
    yield* editor.takeName(to.schema, name, entry);
  }
  yield* changeObject(editor, before, to);
}

/** Returns the objects that share the owner of this one: a table's sequences, or a range's multirange. */
function* objectsSharingOwner(editor: SchemaEditor, { id }: Ownable): Steps<Ownable[]> {
  const found: Ownable[] = [];
  for (const { from, to, type } of yield* edgesAround(editor, id)) {
    const belongs = type === 'internal' || (type === 'auto' && to.kind === 'column');
    const other = belongs && from.id !== id ? yield* editor.descriptor(from.id) : undefined;
    if (other !== undefined && isOwnable(other)) found.push(other);
  }
  return found;
}

/**
 * Checks the privileges for an ownership change and returns the new owner's OID. Returns undefined if the owner stays
 * the same.
 */
export function* ownerAfter(
  editor: SchemaEditor,
  object: Ownable,
  spec: RoleSpec,
): Steps<number | undefined> {
  const role = yield* changedOwner(editor, spec);
  if (role === undefined || role.oid === ownerOf(object)) return undefined;
  yield* kindOfDescriptor(editor.ports.kinds, object).checkOwner(
    editor,
    object,
    role.oid,
    'owner to',
  );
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
  for (const each of yield* objectsSharingOwner(editor, object))
    yield* setOwner(editor, each, owner);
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
