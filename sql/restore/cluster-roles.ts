/**
 * Merges the roles of a backup with the live ones, for RESTORE CLUSTER.
 *
 * Predefined roles are matched by OID, because objects without an explicit owner belong to the bootstrap superuser
 * whatever its name is. All other roles are matched by name. A live role keeps its OID, so its sessions go on, and
 * takes the backup's definition. Live roles that the backup lacks stay. The roles of the restoring session keep their
 * access.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { roleNamed, roleWithOid } from '../catalog/roles/role-privileges.ts';
import type { Membership, Role, RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP } from '../catalog/roles/roles-descriptor.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import type { Restore } from './restore-plan.ts';
import { nameAt } from './table-names.ts';

export interface MergedRoles {
  readonly roles: readonly Role[];
  readonly members: readonly Membership[];
  /** Maps the OIDs in the backup to those in the target. */
  readonly oids: ReadonlyMap<number, number>;
  /** The live roles that the backup lacks. */
  readonly others: ReadonlySet<number>;
}

/** `ofSession` has the OIDs of the roles that run the restore. */
export function* mergeRoles(
  restore: Restore,
  live: RolesDescriptor,
  ofSession: readonly number[],
): Steps<MergedRoles> {
  const { cluster, ids, notices } = restore;
  const stored = cluster.roles.roles.toSorted((a, b) => a.oid - b.oid);
  const merged = new Map(live.roles.map((role) => [role.oid, role]));
  const others = new Set(merged.keys());
  const byName = new Map(live.roles.filter(isOrdinary).map((role) => [role.name, role]));
  const matchOf = (role: Role): Role | undefined =>
    isOrdinary(role) ? byName.get(role.name) : roleWithOid(live, role.oid);
  yield* ids.reserve(stored.flatMap((role) => (matchOf(role) === undefined ? role.oid : [])));
  const oids = new Map<number, number>();
  for (const role of stored) {
    const known = matchOf(role);
    const oid = known?.oid ?? ids.of(role.oid);
    oids.set(role.oid, oid);
    others.delete(oid);
    if (known !== undefined && known.name !== role.name)
      notices.add(`role "${known.name}" is renamed to "${role.name}", as in the backup`);
    const namesake = byName.get(role.name);
    if (namesake !== undefined && namesake !== known)
      merged.set(namesake.oid, displaced(restore, live, namesake));
    const operator = [namesake, known].find((each) => each && ofSession.includes(each.oid));
    merged.set(oid, { ...(operator ? withAccessOf(restore, operator, role) : role), oid });
  }
  const members = restoredMembers(restore, oids, merged);
  const isSame = (a: Membership, b: Membership): boolean =>
    a.role === b.role && a.member === b.member;
  for (const each of live.members) {
    const isKept =
      others.has(each.role) || others.has(each.member) || ofSession.includes(each.member);
    if (isKept && !members.some((other) => isSame(other, each))) members.push(each);
  }
  return { roles: [...merged.values()], members, oids, others };
}

function isOrdinary({ oid }: Role): boolean {
  return oid >= FIRST_OBJECT_ID;
}

/** Renames a live role whose name the bootstrap superuser takes. Dropping it would end the rights of its sessions. */
function displaced({ cluster, notices }: Restore, live: RolesDescriptor, role: Role): Role {
  for (let attempt = 1; ; attempt++) {
    const name = nameAt([`${role.name}_`], attempt);
    if ((roleNamed(live, name) ?? roleNamed(cluster.roles, name)) !== undefined) continue;
    const { name: taken } = must(roleWithOid(cluster.roles, BOOTSTRAP));
    notices.add(
      `role "${role.name}" is renamed to "${name}" and can no longer log in, because "${taken}" is the bootstrap superuser of the backup`,
    );
    return { ...role, name, canLogin: false, password: undefined };
  }
}

/** Returns the backup's role, changed so that the operator can still log in to it as a superuser. */
function withAccessOf({ notices }: Restore, operator: Role, role: Role): Role {
  const { canLogin, connectionLimit, validUntil } = operator;
  // An MD5 password is salted with the role's name.
  const isLost = operator.name !== role.name && operator.password?.startsWith('md5') === true;
  const password = (isLost ? undefined : operator.password) ?? role.password;
  if (password !== role.password)
    notices.add(`role "${role.name}" keeps its current password, because it runs the restore`);
  const isSuperuser = operator.isSuperuser || role.isSuperuser;
  return { ...role, isSuperuser, canLogin, connectionLimit, validUntil, password };
}

/** Omits the members of a role that is a superuser only because it runs the restore. They could switch to it. */
function restoredMembers(
  { cluster, warnings }: Restore,
  oids: ReadonlyMap<number, number>,
  merged: ReadonlyMap<number, Role>,
): Membership[] {
  const map = (oid: number): number => oids.get(oid) ?? oid;
  let { members } = cluster.roles;
  for (const { oid, name, isSuperuser } of cluster.roles.roles) {
    if (isSuperuser || merged.get(map(oid))?.isSuperuser !== true) continue;
    const names = members
      .filter(({ role }) => role === oid)
      .map(({ member }) => `"${roleWithOid(cluster.roles, member)?.name}"`);
    members = members.filter(({ role }) => role !== oid);
    const again =
      names.length === 0
        ? ''
        : ` Its members are not restored, so then grant it to ${names.join(', ')}.`;
    warnings.set(
      `role "${name}" stays a superuser because it runs the restore, although it is not one in the backup`,
      `Make it NOSUPERUSER from another superuser's session.${again}`,
    );
  }
  return members.map((each) => ({
    ...each,
    role: map(each.role),
    member: map(each.member),
    grantor: map(each.grantor),
  }));
}
