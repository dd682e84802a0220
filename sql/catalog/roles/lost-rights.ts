/** Compares what a role may do under two versions of the roles descriptor. */
import { common } from './acl.ts';
import type { RolePrivileges } from './role-privileges.ts';
import { ownedObject, privilegesOfRole, roleWithOid } from './role-privileges.ts';
import type { OwnedObject, RolesDescriptor } from './roles-descriptor.ts';

const ATTRIBUTES = [
  'isSuperuser',
  'createsRoles',
  'createsDatabases',
  'replicates',
  'bypassesRowSecurity',
] as const;

/**
 * Returns false only if the role may do under `after` everything that it may do under `before`. Both must describe the
 * same database. Logins are not compared, because they do not concern a session that is already open.
 */
export function hasLostRights(
  before: RolesDescriptor,
  after: RolesDescriptor,
  oid: number,
): boolean {
  const [was, is] = [roleWithOid(before, oid), roleWithOid(after, oid)];
  if (was === undefined || is === undefined) return was !== undefined;
  if (is.isSuperuser) return false;
  if (ATTRIBUTES.some((name) => was[name] && !is[name])) return true;
  const [had, has] = [privilegesOfRole(before, oid), privilegesOfRole(after, oid)];
  // A new membership counts too, because a restrictive policy may name that role.
  if (!had.hasSameMemberships(has)) return true;
  return changedObjects(before, after).some(({ kind, of }) =>
    hasLostAccess(had, ownedObject(before, kind, of), has, ownedObject(after, kind, of)),
  );
}

function hasLostAccess(
  had: RolePrivileges,
  before: OwnedObject,
  has: RolePrivileges,
  after: OwnedObject,
): boolean {
  if (had.owns(before) && !has.owns(after)) return true;
  if (before.kind === 'e') return false;
  const letters = had.privileges(before.kind, before);
  return common(letters, has.privileges(before.kind, after)).length < letters.length;
}

/** Returns the entries that only one of the versions has. */
function changedObjects(before: RolesDescriptor, after: RolesDescriptor): OwnedObject[] {
  const changed = new Map<string, OwnedObject>();
  for (const each of [...before.objects, ...after.objects]) {
    const text = JSON.stringify(each);
    if (!changed.delete(text)) changed.set(text, each);
  }
  return [...changed.values()];
}
