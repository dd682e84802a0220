/**
 * Object ownership. The creator of an object owns it, and its initial ACL comes from the creator's default privileges.
 * An object of the bootstrap superuser with the built-in ACL stores neither owner nor ACL.
 */
import type { Steps } from '../../../base/steps.ts';
import type { RoleSpec } from '../../parser/ast/ast-roles.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Acl, AclKind } from '../../catalog/roles/acl.ts';
import { changedAcl, defaultAcl, sameAcl, sortedAcl } from '../../catalog/roles/acl.ts';
import { checkSchemaChange } from '../extension/members.ts';
import { changedOwner, dependOnRole } from '../../ddl/names/role-names.ts';
import type { Owned } from '../../catalog/roles/role-privileges.ts';
import { withOwner, ownedObject } from '../../catalog/roles/role-privileges.ts';
import type {
  DefaultPrivileges,
  OwnedObjectKind,
  OwnedObject,
  RolesDescriptor,
} from '../../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';

export const DEFAULT_KINDS: Readonly<Record<DefaultPrivileges['kind'], AclKind>> = {
  r: 'r',
  S: 's',
  f: 'f',
  T: 'T',
  n: 'n',
  L: 'L',
};

/** Returns the owner and initial ACL for an object that the current user creates. */
export function* ownedByUser(
  editor: SchemaEditor,
  kind: DefaultPrivileges['kind'],
  schema: string | undefined,
): Steps<Owned> {
  return yield* ownedBy(editor, editor.ports.user.oid, kind, schema);
}

export function* ownedBy(
  editor: SchemaEditor,
  owner: number,
  kind: DefaultPrivileges['kind'],
  schema: string | undefined,
): Steps<Owned> {
  // Default privileges do not apply to the members of an extension.
  if (editor.ports.extensionOid !== undefined) return {};
  const roles = yield* editor.roles();
  if (owner === BOOTSTRAP && roles.defaults.length === 0) return {};
  const made = { owner, kind, schema };
  const acl = initialAcl(roles, made);
  if (schema === TEMPORARY_SCHEMA) return owned(owner, acl);
  dependOnRole(editor, roles, owner);
  const text = JSON.stringify(acl);
  editor.dependOn(roles, `defaults ${owner} ${kind} ${text} ${schema}`, (now) => {
    return JSON.stringify(initialAcl(now, made)) === text;
  });
  return owned(owner, acl);
}

/**
 * Computes a new object's ACL by adding the per-schema default privileges to the global ones. Returns undefined if the
 * result is the built-in ACL for this kind of object.
 */
export function initialAcl(
  { defaults }: RolesDescriptor,
  made: { owner: number; kind: DefaultPrivileges['kind']; schema: string | undefined },
): Acl | undefined {
  const { owner, kind, schema } = made;
  const applicable = defaults.filter((each) => each.role === owner && each.kind === kind);
  const general = applicable.find((each) => each.schema === undefined)?.acl;
  const inSchema = applicable.find(
    (each) => each.schema !== undefined && each.schema === schema,
  )?.acl;
  if (general === undefined && inSchema === undefined) return undefined;
  const builtIn = defaultAcl(DEFAULT_KINDS[kind], owner);
  const acl = (inSchema ?? []).reduce<Acl>((all, item) => {
    const { grantee, grantor, privileges, options } = item;
    const change = { isGrant: true, grantee, grantor, cascade: false };
    const plain = changedAcl(all, owner, { ...change, privileges, isOption: false });
    return options === ''
      ? plain
      : changedAcl(plain, owner, { ...change, privileges: options, isOption: true });
  }, general ?? builtIn);
  return sameAcl(acl, builtIn) ? undefined : sortedAcl(acl);
}

/** Builds the ownership fields of a descriptor, omitting the default values. */
export function owned(owner: number, acl: Acl | undefined): Owned {
  return {
    ...(owner === BOOTSTRAP ? {} : { owner }),
    ...(acl === undefined ? {} : { acl }),
  };
}

export function* alterSchemaOwner(editor: SchemaEditor, name: string, spec: RoleSpec): Steps<void> {
  yield* editor.requireSchema(name);
  yield* editor.requireSchemaOwner(name);
  yield* checkSchemaChange(editor.catalog, name);
  const role = yield* changedOwner(editor, spec);
  if (role === undefined) return;
  yield* editor.requireCreateSchemaPrivilege();
  yield* editor.editRoles((roles) => withObjectOwner(roles, 'n', name, role.oid));
}

/** Changes the owner of an object that has no descriptor of its own, such as a schema or database. */
export function withObjectOwner(
  roles: RolesDescriptor,
  kind: OwnedObjectKind,
  of: string | number,
  owner: number,
): RolesDescriptor {
  const before = ownedObject(roles, kind, of);
  return withObject(roles, { ...before, ...withOwner(before, owner) });
}

export function withObject(roles: RolesDescriptor, object: OwnedObject): RolesDescriptor {
  const isSame = (each: OwnedObject): boolean => each.kind === object.kind && each.of === object.of;
  const others = roles.objects.filter((each) => !isSame(each));
  const isPlain = object.owner === undefined && object.acl === undefined;
  return { ...roles, objects: isPlain ? others : [...others, object] };
}

/** Removes the ownership and privilege entries of a dropped object. */
export function* forgetPrivileges(
  editor: SchemaEditor,
  kind: OwnedObjectKind,
  of: string | number,
): Steps<void> {
  yield* editor.editRoles((roles) => {
    const objects = roles.objects.filter((each) => each.kind !== kind || each.of !== of);
    const defaults = roles.defaults.filter((each) => kind !== 'n' || each.schema !== of);
    const isSame =
      objects.length === roles.objects.length && defaults.length === roles.defaults.length;
    return isSame ? roles : { ...roles, objects, defaults };
  });
}

/** Updates a schema's ownership, privileges and default privileges for its new name. */
export function withSchemaName(roles: RolesDescriptor, name: string, to: string): RolesDescriptor {
  const isAbout = (each: OwnedObject): boolean => each.kind === 'n' && each.of === name;
  const isMentioned =
    roles.objects.some(isAbout) || roles.defaults.some(({ schema }) => schema === name);
  if (!isMentioned) return roles;
  return {
    ...roles,
    objects: roles.objects.map((each) => (isAbout(each) ? { ...each, of: to } : each)),
    defaults: roles.defaults.map((each) => (each.schema === name ? { ...each, schema: to } : each)),
  };
}
