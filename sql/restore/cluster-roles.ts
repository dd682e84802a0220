/**
 * Merges the roles of a backup with the live ones, for RESTORE CLUSTER.
 *
 * Predefined roles are matched by OID, because objects without an explicit owner belong to the bootstrap superuser
 * whatever its name is. All other roles are matched by name. A live role keeps its OID, so its sessions go on, and
 * takes the backup's definition. Live roles that the backup lacks stay.
 *
 * The operator's roles, through which the restoring session is a superuser, keep that access. The merge gives no other
 * role and no password a way to become a superuser that it did not have.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { privilegesOfRole, roleNamed, roleWithOid } from '../catalog/roles/role-privileges.ts';
import type { Membership, Role, RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP } from '../catalog/roles/roles-descriptor.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import type { ActingUser } from '../ddl/schema-ports.ts';
import type { Restore } from './restore-plan.ts';
import { nameAt } from './table-names.ts';

export interface MergedRoles {
  readonly roles: readonly Role[];
  readonly members: readonly Membership[];
  /** Maps the OIDs in the backup to those in the target. */
  readonly oids: ReadonlyMap<number, number>;
  /** The live roles that the backup lacks. */
  readonly others: ReadonlySet<number>;
  /** The operator's roles that keep a superuser's access which they lack in the backup, by their OIDs in the backup. */
  readonly promoted: ReadonlySet<number>;
}

export function* mergeRoles(
  restore: Restore,
  live: RolesDescriptor,
  user: ActingUser,
): Steps<MergedRoles> {
  const { cluster, ids, notices } = restore;
  const operators = operatorRoles(live, user);
  const stored = cluster.roles.roles.toSorted((a, b) => a.oid - b.oid);
  const merged = new Map(live.roles.map((role) => [role.oid, role]));
  const others = new Set(merged.keys());
  const byName = new Map(live.roles.filter(isOrdinary).map((role) => [role.name, role]));
  const matchOf = (role: Role): Role | undefined =>
    isOrdinary(role) ? byName.get(role.name) : roleWithOid(live, role.oid);
  yield* ids.reserve(stored.flatMap((role) => (matchOf(role) === undefined ? role.oid : [])));
  const oids = new Map<number, number>();
  const promoted = new Set<number>();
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
    const operator = operators.find((each) => each === namesake || each === known);
    if (operator === undefined) {
      merged.set(oid, { ...role, oid });
      continue;
    }
    const isPromoted = operator.isSuperuser
      ? !role.isSuperuser
      : !canBecomeSuperuser(cluster.roles, role.oid);
    if (isPromoted) promoted.add(role.oid);
    merged.set(oid, { ...withAccessOf(restore, operator, role, isPromoted), oid });
  }
  const members = restoredMembers(restore, oids, promoted);
  const restored = { roles: [...merged.values()], members, oids, others, promoted };
  return { ...restored, members: [...members, ...keptMembers(restore, live, restored, operators)] };
}

/**
 * Returns the session's roles and the groups through which it has switched to the current one, the login role first.
 */
function operatorRoles(live: RolesDescriptor, { login, sessionOid, oid }: ActingUser): Role[] {
  const reaches = (from: number, to: number): boolean => privilegesOfRole(live, from).reaches(to);
  const groups = live.roles.filter(
    (each) => reaches(sessionOid, each.oid) && reaches(each.oid, oid),
  );
  const own = [roleNamed(live, login), roleWithOid(live, sessionOid), roleWithOid(live, oid)];
  return [...own.filter((each) => each !== undefined), ...groups];
}

function isOrdinary({ oid }: Role): boolean {
  return oid >= FIRST_OBJECT_ID;
}

function canBecomeSuperuser(all: RolesDescriptor, oid: number): boolean {
  const privileges = privilegesOfRole(all, oid);
  return all.roles.some((role) => role.isSuperuser && privileges.canSetRole(role.oid));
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

/** Returns the backup's role, changed so that the operator can still log in to it and be a superuser. */
function withAccessOf({ notices }: Restore, operator: Role, role: Role, isPromoted: boolean): Role {
  const note = (what: string): void =>
    void notices.add(`role "${role.name}" ${what}, because it runs the restore`);
  const canLogin = operator.canLogin || (role.canLogin && !isPromoted);
  if (canLogin && !role.canLogin) note('can still log in');
  // An MD5 password is salted with the role's name.
  const isLost = operator.name !== role.name && operator.password?.startsWith('md5') === true;
  const own = isLost ? undefined : operator.password;
  // The backup's password must not open more than it did.
  const isStoredUsed = own === undefined && !isPromoted && canLogin === role.canLogin;
  const { password, validUntil } = isStoredUsed ? role : { ...operator, password: own };
  if (password !== role.password)
    note(password === undefined ? 'does not get its password back' : 'keeps its current password');
  const isSuperuser = operator.isSuperuser || role.isSuperuser;
  const { connectionLimit } = operator;
  return { ...role, isSuperuser, canLogin, connectionLimit, validUntil, password };
}

/** Omits the members of promoted roles, because they could switch to those. */
function restoredMembers(
  { cluster: { roles: backup }, warnings }: Restore,
  oids: ReadonlyMap<number, number>,
  promoted: ReadonlySet<number>,
): Membership[] {
  const quoted = (oid: number): string => `"${roleWithOid(backup, oid)?.name}"`;
  for (const oid of promoted) {
    const names = backup.members.flatMap((each) => (each.role === oid ? quoted(each.member) : []));
    const again =
      names.length === 0
        ? ''
        : ` Its members are not restored, so then grant it to ${names.join(', ')}.`;
    warnings.set(
      `role ${quoted(oid)} keeps its superuser access because it runs the restore, although it has none in the backup`,
      `Revoke that access from another superuser's session.${again}`,
    );
  }
  const map = (oid: number): number => oids.get(oid) ?? oid;
  return backup.members
    .filter(({ role }) => !promoted.has(role))
    .map((each) => ({
      ...each,
      role: map(each.role),
      member: map(each.member),
      grantor: map(each.grantor),
    }));
}

/** Returns the live memberships that stay: those of the operator's roles, and those that the backup cannot know. */
function keptMembers(
  { cluster, notices }: Restore,
  live: RolesDescriptor,
  { roles, members, oids, others }: MergedRoles,
  operators: readonly Role[],
): Membership[] {
  const isOperator = (member: number): boolean => operators.some(({ oid }) => oid === member);
  const candidates = live.members.filter(
    ({ role, member }) =>
      (others.has(role) || others.has(member) || isOperator(member)) &&
      !members.some((each) => each.role === role && each.member === member),
  );
  const merged = { ...live, roles, members: [...members, ...candidates] };
  const storedOids = new Map(Array.from(oids, ([stored, oid]) => [oid, stored]));
  return candidates.filter(({ role, member }) => {
    if (isOperator(member) || !canBecomeSuperuser(merged, role)) return true;
    const stored = storedOids.get(member);
    if (canBecomeSuperuser(stored === undefined ? live : cluster.roles, stored ?? member))
      return true;
    const [group, name] = [role, member].map((oid) => roleWithOid(merged, oid)?.name);
    notices.add(
      `role "${name}" is no longer a member of "${group}", because it would gain superuser access`,
    );
    return false;
  });
}
