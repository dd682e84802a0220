/** REASSIGN OWNED and DROP OWNED, which remove a role's dependencies so that it can be dropped. */
import type { Steps } from '../../../base/steps.ts';
import { addressAt, addressOf } from '../../catalog/dependencies.ts';
import type { Ownable } from '../../catalog/descriptors.ts';
import { isOwnable } from '../../catalog/descriptors.ts';
import type { Acl } from '../../catalog/roles/acl.ts';
import { mentions, withoutRole } from '../../catalog/roles/acl.ts';
import type { Owned, RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { OwnedObject, Role } from '../../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { changeObject, setOwner } from '../../ddl/alter-object.ts';
import { dropAll } from '../../ddl/drop.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { OwnedObjects } from '../../parser/ast/ast-roles.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { policiesIn } from '../policy/policies.ts';
import { withObject, withObjectOwner } from './owners.ts';
import { requireRole } from '../../ddl/names/role-names.ts';
import { kindOfDescriptor } from '../../ddl/object-kind.ts';
import { LISTED_KINDS, reassignListed } from './listed-objects.ts';
import { dropOwnedLargeObjects, reassignLargeObjects } from '../large-object/statements.ts';

export function* changeOwned(editor: SchemaEditor, statement: OwnedObjects): Steps<void> {
  const isDrop = statement.kind === 'drop owned';
  const privileges = yield* editor.userPrivileges();
  const roles = yield* editor.rolesInTxn();
  const owners = statement.roles.map((spec) => requireRole(editor, roles, spec));
  const to = statement.to === undefined ? undefined : requireRole(editor, roles, statement.to);
  const verb = isDrop ? 'drop' : 'reassign';
  const needed = to === undefined ? owners : [...owners, to];
  if (!needed.every(({ oid }) => privileges.hasPrivilegesOf(oid))) {
    const message = `permission denied to ${verb} objects`;
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
  }
  const system = owners.find(({ oid }) => oid === BOOTSTRAP);
  if (system !== undefined) {
    const doing = isDrop ? 'drop objects' : 'reassign ownership of objects';
    throw new SqlError(
      SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
      `cannot ${doing} owned by role ${system.name} because they are required by the database system`,
    );
  }
  if (to === undefined) return yield* dropOwned(editor, owners, statement.cascade);
  for (const owner of owners) if (owner.oid !== to.oid) yield* reassign(editor, owner, to);
}

function* descriptorsOf(editor: SchemaEditor): Steps<readonly Ownable[]> {
  return (yield* editor.ports.catalog.scans.all()).filter(isOwnable);
}

/** Transfers everything that `from` owns to `to`. */
function* reassign(editor: SchemaEditor, from: Role, to: Role): Steps<void> {
  for (const { id } of yield* descriptorsOf(editor)) {
    // Read the object again, because reassigning a function writes new versions of the tables that call it.
    const object = yield* editor.ports.catalog.descriptorInTxn(id);
    if (object === undefined || !isOwnable(object) || ownerOf(object) !== from.oid) continue;
    yield* kindOfDescriptor(editor.ports.kinds, object).checkOwner(
      editor,
      object,
      to.oid,
      'reassign',
    );
    yield* setOwner(editor, object, to.oid);
  }
  yield* reassignListed(editor, from, to);
  yield* reassignLargeObjects(editor, from.oid, to.oid);
}

function* dropOwned(editor: SchemaEditor, owners: readonly Role[], cascade: boolean): Steps<void> {
  const isOwned = (object: Owned): boolean => owners.some(({ oid }) => oid === ownerOf(object));
  const privileges = yield* editor.userPrivileges();
  const all = yield* descriptorsOf(editor);
  const owned = all.filter(isOwned).map(addressOf);
  // A policy that applies only to these roles is dropped too, so it must not block the drop of what it uses.
  for (const object of all.filter((each) => !isOwned(each) && privileges.owns(each))) {
    for (const { oid, roles } of policiesIn(object)) {
      if (roles.every((role) => owners.some((owner) => owner.oid === role)))
        owned.push(addressAt('policy', object.id, oid));
    }
  }
  for (const { kind, of } of (yield* editor.rolesInTxn()).objects.filter(isOwned)) {
    const address = LISTED_KINDS[kind].address?.(editor, of);
    if (address !== undefined) owned.push(yield* address);
  }
  yield* dropAll(
    editor,
    owned.sort((a, b) => b.id - a.id),
    { cascade },
  );
  for (const { oid } of owners) {
    yield* dropOwnedLargeObjects(editor, oid, (object) =>
      mayRevoke(editor, privileges, object, `large object ${object.oid}`),
    );
    yield* revokeAll(editor, oid);
  }
}

function mayRevoke(
  editor: SchemaEditor,
  privileges: RolePrivileges,
  object: Owned,
  name: string,
): boolean {
  if (privileges.owns(object)) return true;
  const message = `no privileges could be revoked for "${name}"`;
  editor.ports.warn(SQLSTATE.PRIVILEGE_NOT_REVOKED, message);
  return false;
}

/**
 * Revokes the privileges that the role has received or granted on the remaining objects, and removes the role from
 * policies.
 */
function* revokeAll(editor: SchemaEditor, role: number): Steps<void> {
  const { kinds } = editor.ports;
  for (const object of yield* descriptorsOf(editor))
    yield* kindOfDescriptor(kinds, object).removeRole(editor, object, role);
  const left = (acl: Acl | undefined): Acl | undefined => acl && withoutRole(acl, role);
  const privileges = yield* editor.userPrivileges();
  for (const object of yield* descriptorsOf(editor)) {
    const isNamed = kindOfDescriptor(kinds, object)
      .roleReferences(object)
      .some((each) => each.role === role && each.type === 'privileges');
    if (!isNamed || !mayRevoke(editor, privileges, object, object.name)) continue;

    const without = <T extends { readonly acl?: Acl | undefined }>(column: T): T => {
      const rest = left(column.acl);
      return { ...column, acl: rest?.length === 0 ? undefined : rest };
    };
    const ofColumns = 'columns' in object && { columns: object.columns.map(without) };
    yield* changeObject(editor, object, { acl: left(object.acl), ...ofColumns });
  }
  let roles = yield* editor.rolesInTxn();
  const nameOf = ({ kind, of }: OwnedObject): string =>
    LISTED_KINDS[kind].name?.(roles, of) ?? String(of);
  for (const object of roles.objects) {
    if (ownerOf(object) === role && LISTED_KINDS[object.kind].outlivesDropOwned) continue;
    if (ownerOf(object) === role) roles = withObjectOwner(roles, object.kind, object.of, BOOTSTRAP);
    else if (mentions(object.acl, role) && mayRevoke(editor, privileges, object, nameOf(object)))
      roles = withObject(roles, { ...object, acl: left(object.acl) });
  }
  const defaults = roles.defaults
    .filter((each) => each.role !== role)
    .map((each) => ({ ...each, acl: withoutRole(each.acl, role) }));
  yield* editor.writeRoles({ ...roles, defaults });
}
