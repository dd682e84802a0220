/**
 * Computes a role's effective privileges: its own, plus those of the roles that it is a member of through a chain of
 * INHERIT roles. The result is cached for each role and version of the roles descriptor.
 */
import type { Acl, AclKind } from './acl.ts';
import { PUBLIC, allPrivileges, common, defaultAcl, union, withNewOwner } from './acl.ts';
import { describedDatabase } from './databases.ts';
import type {
  OwnedObjectKind,
  OwnedObject,
  Role,
  RolesDescriptor,
  Membership,
} from './roles-descriptor.ts';
import {
  BOOTSTRAP,
  DATABASE_OWNER,
  INITIAL_TEMPLATE_ACLS,
  LIMITED_FUNCTIONS,
  READ_ALL_DATA,
  WRITE_ALL_DATA,
} from './roles-descriptor.ts';
import { TEMPORARY_SCHEMA } from '../temporary/temporary-ids.ts';

/**
 * The owner and ACL of an object. An absent owner means the bootstrap superuser, and an absent ACL means the default
 * privileges.
 */
export interface Owned {
  readonly owner?: number | undefined;
  readonly acl?: Acl | undefined;
}

export function roleNamed({ roles }: RolesDescriptor, name: string): Role | undefined {
  return roles.find((role) => role.name === name);
}

export function roleWithOid({ roles }: RolesDescriptor, oid: number): Role | undefined {
  return roles.find((role) => role.oid === oid);
}

export function ownerOf({ owner }: Owned): number {
  return owner ?? BOOTSTRAP;
}

export function aclOf(kind: AclKind, owned: Owned): Acl {
  return owned.acl ?? defaultAcl(kind, ownerOf(owned));
}

/** Returns a copy of the object with a new owner, which also replaces the old owner in the ACL. */
export function withOwner<T extends Owned>(before: T, owner: number): T {
  const { acl } = before;
  const next = acl === undefined ? undefined : withNewOwner(acl, ownerOf(before), owner);
  return { ...before, owner: owner === BOOTSTRAP ? undefined : owner, acl: next };
}

/** Updates the column ACLs of a relation whose owner changes from `before` to `owner`. */
export function columnsWithOwner<T extends { readonly acl?: Acl | undefined }>(
  columns: readonly T[],
  before: number,
  owner: number,
): T[] {
  return columns.map((column) => {
    const { acl } = column;
    return acl === undefined ? column : { ...column, acl: withNewOwner(acl, before, owner) };
  });
}

/** Returns the owner and ACL of an object that has no descriptor, such as a schema or database. */
export function ownedObject(
  { objects }: RolesDescriptor,
  kind: OwnedObjectKind,
  of: string | number,
): OwnedObject {
  const isIt = (each: OwnedObject): boolean => each.kind === kind && each.of === of;
  const first = kind === 'd' ? INITIAL_TEMPLATE_ACLS : LIMITED_FUNCTIONS;
  return objects.find(isIt) ?? first.find(isIt) ?? { kind, of };
}

export class RolePrivileges {
  readonly oid: number;
  readonly isSuperuser: boolean;
  /** The BYPASSRLS attribute, which is not inherited through membership. */
  readonly bypassesRowSecurity: boolean;
  readonly #roles: RolesDescriptor;
  /** The roles whose privileges this role has, including itself. */
  readonly #inherited: ReadonlySet<number>;
  /** The roles that this role is a direct or indirect member of. */
  readonly #reachable: ReadonlySet<number>;
  /** False for a role that does not exist, such as that of a session after DROP ROLE. */
  readonly #isInPublic: boolean;
  #lacksPublicFunction: boolean | undefined;

  constructor(roles: RolesDescriptor, oid: number) {
    this.oid = oid;
    this.#roles = roles;
    const role = roleWithOid(roles, oid);
    this.#isInPublic = role !== undefined || oid === PUBLIC;
    this.isSuperuser = role?.isSuperuser === true;
    this.bypassesRowSecurity = role?.bypassesRowSecurity === true;
    this.#inherited = membershipClosure(roles, oid, (each) => passesPrivileges(roles, each));
    this.#reachable = membershipClosure(roles, oid, () => true);
  }

  /** Returns the privileges of another role under the same roles descriptor. */
  ofRole(oid: number): RolePrivileges {
    return privilegesOfRole(this.#roles, oid);
  }

  /** Checks whether this role has the privileges of `role`, including ownership of its objects. */
  hasPrivilegesOf(role: number): boolean {
    return this.isSuperuser || this.#inherited.has(role);
  }

  /** Checks whether this role may SET ROLE to `role`. A superuser always may. */
  canSetRole(role: number): boolean {
    if (this.isSuperuser) return true;
    return membershipClosure(this.#roles, this.oid, ({ canSet = true }) => canSet).has(role);
  }

  isMemberOf(role: number): boolean {
    return this.isSuperuser || this.reaches(role);
  }

  /** Checks for direct or indirect membership in `role`, ignoring superuser status. */
  reaches(role: number): boolean {
    return this.#reachable.has(role);
  }

  hasSameMemberships(other: RolePrivileges): boolean {
    const isSame = (a: ReadonlySet<number>, b: ReadonlySet<number>): boolean =>
      a.size === b.size && a.isSubsetOf(b);
    return isSame(this.#inherited, other.#inherited) && isSame(this.#reachable, other.#reachable);
  }

  isAdminOf(role: number): boolean {
    if (this.isSuperuser) return true;
    return this.#roles.members.some(
      (each) => each.role === role && each.isAdmin && this.#reachable.has(each.member),
    );
  }

  owns(owned: Owned): boolean {
    return this.hasPrivilegesOf(ownerOf(owned));
  }

  /** Returns the letters of the role's privileges on an object. */
  privileges(kind: AclKind, owned: Owned): string {
    if (this.isSuperuser) return allPrivileges(kind);
    const own = this.#fromList(aclOf(kind, owned), 'privileges');
    return union(own, common(this.#ofAllData(kind), allPrivileges(kind)));
  }

  /** Checks whether the role has the privilege with this letter on an object. */
  has(kind: AclKind, owned: Owned, letter: string): boolean {
    return this.privileges(kind, owned).includes(letter);
  }

  mayCall(fn: number): boolean {
    return this.has('f', ownedObject(this.#roles, 'f', fn), 'X');
  }

  /** True if the role may not call some built-in function that PUBLIC may call by default. */
  get lacksPublicFunction(): boolean {
    return (this.#lacksPublicFunction ??= this.#roles.objects.some(
      (each) =>
        each.kind === 'f' &&
        !this.privileges('f', each).includes('X') &&
        !LIMITED_FUNCTIONS.some(({ of }) => of === each.of),
    ));
  }

  /** Checks whether the role has USAGE on a schema. */
  canUse(schema: string): boolean {
    if (schema === TEMPORARY_SCHEMA) return true;
    return this.isSuperuser || this.has('n', ownedObject(this.#roles, 'n', schema), 'U');
  }

  /**
   * Returns the privileges that `acl` grants to the role, ignoring superuser status, `pg_read_all_data` and
   * `pg_write_all_data`.
   */
  grantedBy(acl: Acl): string {
    return this.#fromList(acl, 'privileges');
  }

  /** Returns the privileges on an object that the role may grant to others. */
  options(kind: AclKind, owned: Owned): string {
    if (this.owns(owned)) return allPrivileges(kind);
    return this.#fromList(aclOf(kind, owned), 'options');
  }

  #fromList(acl: Acl, what: 'privileges' | 'options'): string {
    const isMine = (grantee: number): boolean =>
      grantee === PUBLIC ? what === 'privileges' && this.#isInPublic : this.#inherited.has(grantee);
    return acl.reduce((all, item) => (isMine(item.grantee) ? union(all, item[what]) : all), '');
  }

  #ofAllData(kind: AclKind): string {
    const isRelation = kind === 'r' || kind === 's';
    const reads = this.#inherited.has(READ_ALL_DATA);
    const writes = this.#inherited.has(WRITE_ALL_DATA);
    if (kind === 'n') return reads || writes ? 'U' : '';
    return isRelation ? (reads ? 'r' : '') + (writes ? 'awd' : '') : '';
  }
}

export function passesPrivileges(
  roles: RolesDescriptor,
  { member, inherits }: Membership,
): boolean {
  return inherits ?? roleWithOid(roles, member)?.inherits === true;
}

function membershipClosure(
  roles: RolesDescriptor,
  oid: number,
  follows: (membership: Membership) => boolean,
): ReadonlySet<number> {
  const found = new Set([oid]);
  const databaseOwner = ownerOf(ownedObject(roles, 'd', describedDatabase(roles)));
  // The set grows while the loop iterates over it.
  for (const member of found) {
    if (member === databaseOwner) found.add(DATABASE_OWNER);
    for (const each of roles.members)
      if (each.member === member && follows(each)) found.add(each.role);
  }
  return found;
}

const known = new WeakMap<RolesDescriptor, Map<number, RolePrivileges>>();

export function privilegesOfRole(roles: RolesDescriptor, oid: number): RolePrivileges {
  const ofAll = known.get(roles) ?? new Map<number, RolePrivileges>();
  known.set(roles, ofAll);
  let privileges = ofAll.get(oid);
  if (privileges === undefined) ofAll.set(oid, (privileges = new RolePrivileges(roles, oid)));
  return privileges;
}
