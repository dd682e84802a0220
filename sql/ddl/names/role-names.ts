/** Resolves the role names in statements. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { RoleSpec } from '../../parser/ast/ast-roles.ts';
import type { SchemaEditor } from '../schema-editor.ts';
import { PUBLIC } from '../../catalog/roles/acl.ts';
import { roleNamed, roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type { Role, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';

export function noRole(name: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `role "${name}" does not exist`);
}

/** Makes COMMIT fail if the role has been dropped. */
export function dependOnRole(editor: SchemaEditor, roles: RolesDescriptor, oid: number): void {
  if (oid === BOOTSTRAP) return;
  const exists = (now: RolesDescriptor): boolean => roleWithOid(now, oid) !== undefined;
  if (!editor.dependOn(roles, `role ${oid}`, exists))
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `role ${oid} was concurrently dropped`);
}

/** Resolves a role name, CURRENT_USER or SESSION_USER. Throws 42704 if the role does not exist. */
export function requireRole(editor: SchemaEditor, roles: RolesDescriptor, spec: RoleSpec): Role {
  const { user } = editor.ports;
  const role =
    spec.who === undefined
      ? roleNamed(roles, spec.name)
      : roleWithOid(roles, spec.who === 'current' ? user.oid : user.sessionOid);
  if (role === undefined) throw noRole(spec.name);
  dependOnRole(editor, roles, role.oid);
  return role;
}

/**
 * Resolves a role that is to become an owner or grantee. If the name is the session's login name and no role has it, it
 * stands for the bootstrap superuser.
 */
function requireRecipient(editor: SchemaEditor, roles: RolesDescriptor, spec: RoleSpec): Role {
  const isLogin = spec.who === undefined && spec.name === editor.ports.user.login;
  const own = isLogin && roleNamed(roles, spec.name) === undefined;
  return own ? must(roleWithOid(roles, BOOTSTRAP)) : requireRole(editor, roles, spec);
}

/** Resolves a grantee to its OID, which is 0 for PUBLIC. */
export function granteeOid(editor: SchemaEditor, roles: RolesDescriptor, spec: RoleSpec): number {
  return spec.name === 'public' ? PUBLIC : requireRecipient(editor, roles, spec).oid;
}

/** Validates the name for a new or renamed role. Throws 42939 for a reserved name. */
export function newRoleName(editor: SchemaEditor, { name, who, position }: RoleSpec): string {
  const refuse = (message: string): never =>
    editor.ports.at(position, () => {
      throw new SqlError(SQLSTATE.RESERVED_NAME, message);
    });
  if (who !== undefined) {
    const word = who === 'current' ? 'CURRENT_USER' : 'SESSION_USER';
    return refuse(`${word} cannot be used as a role name here`);
  }
  if (name === 'public' || name === 'none') return refuse(`role name "${name}" is reserved`);
  if (!name.startsWith('pg_')) return name;
  throw new SqlError(SQLSTATE.RESERVED_NAME, `role name "${name}" is reserved`, {
    detail: 'Role names starting with "pg_" are reserved.',
  });
}

/** Resolves the owner of a new object, and checks that the user is a member of that role. */
export function* newOwner(editor: SchemaEditor, spec: RoleSpec): Steps<Role> {
  const role = requireRecipient(editor, yield* editor.newestRoles(), spec);
  if ((yield* editor.userPrivileges()).canSetRole(role.oid)) return role;
  const message = `must be member of role "${role.name}"`;
  throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
}

/**
 * Like `newOwner`, for OWNER TO. A dump must load without its roles. So if a superuser's dump names a role that does
 * not exist, this warns and returns undefined, and the object keeps its owner.
 */
export function* changedOwner(editor: SchemaEditor, spec: RoleSpec): Steps<Role | undefined> {
  const { ports } = editor;
  const { who, name } = spec;
  const roles = yield* editor.newestRoles();
  const isUnknown =
    who === undefined && name !== ports.user.login && roleNamed(roles, name) === undefined;
  // Every version of pg_dump turns this setting off. Only newer versions also empty the search path.
  const isMissingInDump = isUnknown && ports.currentSetting('check_function_bodies') === 'off';
  if (!isMissingInDump || !(yield* editor.userPrivileges()).isSuperuser)
    return yield* newOwner(editor, spec);
  ports.warn(SQLSTATE.WARNING, `role "${name}" does not exist, so the owner is not changed`);
  return undefined;
}
