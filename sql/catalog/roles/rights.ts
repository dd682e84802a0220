/**
 * What a role may do, by the roles whose privileges it has: its own, and those it is a member of, as far as roles on
 * the way inherit. Computed once for each role and state of the roles.
 */
import type { Acl, AclKind } from './acl.ts';
import { PUBLIC, allPrivileges, common, defaultAcl, union, withNewOwner } from './acl.ts';
import { ownDatabase } from './databases.ts';
import type { ObjectKind, OwnedObject, Role, RolesDescriptor } from './roles-descriptor.ts';
import {
  BOOTSTRAP,
  DATABASE_OWNER,
  FIRST_TEMPLATES,
  LIMITED_FUNCTIONS,
  READ_ALL_DATA,
  WRITE_ALL_DATA,
} from './roles-descriptor.ts';
import { TEMPORARY_SCHEMA } from '../temporary/temporary-ids.ts';

/** As descriptors have it. Missing: of the bootstrap superuser, with default privileges. */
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

/** The same with another owner, who takes the place of the old one. */
export function givenTo<T extends Owned>(before: T, owner: number): T {
  const { acl } = before;
  const next = acl === undefined ? undefined : withNewOwner(acl, ownerOf(before), owner);
  return { ...before, owner: owner === BOOTSTRAP ? undefined : owner, acl: next };
}

/** Of a relation that another owns now. */
export function columnsGivenTo<T extends { readonly acl?: Acl | undefined }>(
  columns: readonly T[],
  before: number,
  owner: number,
): T[] {
  return columns.map((column) => {
    const { acl } = column;
    return acl === undefined ? column : { ...column, acl: withNewOwner(acl, before, owner) };
  });
}

/** What is said of an object that has no descriptor. */
export function ownedObject(
  { objects }: RolesDescriptor,
  kind: ObjectKind,
  of: string | number,
): OwnedObject {
  const isIt = (each: OwnedObject): boolean => each.kind === kind && each.of === of;
  const first = kind === 'd' ? FIRST_TEMPLATES : LIMITED_FUNCTIONS;
  return objects.find(isIt) ?? first.find(isIt) ?? { kind, of };
}

export class Rights {
  readonly oid: number;
  readonly isSuperuser: boolean;
  /** BYPASSRLS, which is nobody's by membership. */
  readonly bypassesRowSecurity: boolean;
  readonly #roles: RolesDescriptor;
  /** Whose privileges it has. */
  readonly #inherited: ReadonlySet<number>;
  /** What it can become by SET ROLE. */
  readonly #reachable: ReadonlySet<number>;

  constructor(roles: RolesDescriptor, oid: number) {
    this.oid = oid;
    this.#roles = roles;
    const role = roleWithOid(roles, oid);
    this.isSuperuser = role?.isSuperuser === true;
    this.bypassesRowSecurity = role?.bypassesRowSecurity === true;
    this.#inherited = rolesAbove(roles, oid, true);
    this.#reachable = rolesAbove(roles, oid, false);
  }

  /** The rights of another role in the same state of the roles. */
  ofRole(oid: number): Rights {
    return rightsOf(this.#roles, oid);
  }

  /** Whether what the other may do is its right too; so it owns what the other owns. */
  hasRightsOf(role: number): boolean {
    return this.isSuperuser || this.#inherited.has(role);
  }

  /** Whether it can become the other. */
  isMemberOf(role: number): boolean {
    return this.isSuperuser || this.reaches(role);
  }

  /** By its memberships alone. */
  reaches(role: number): boolean {
    return this.#reachable.has(role);
  }

  isAdminOf(role: number): boolean {
    if (this.isSuperuser) return true;
    return this.#roles.members.some(
      (each) => each.role === role && each.isAdmin && this.#reachable.has(each.member),
    );
  }

  owns(owned: Owned): boolean {
    return this.hasRightsOf(ownerOf(owned));
  }

  /** Letters of the privileges that it has. */
  privileges(kind: AclKind, owned: Owned): string {
    if (this.isSuperuser) return allPrivileges(kind);
    const own = this.#fromList(aclOf(kind, owned), 'privileges');
    return union(own, common(this.#ofAllData(kind), allPrivileges(kind)));
  }

  mayCall(fn: number): boolean {
    return this.privileges('f', ownedObject(this.#roles, 'f', fn)).includes('X');
  }

  /** Whether names in a schema mean anything to it. */
  canUse(schema: string): boolean {
    if (schema === TEMPORARY_SCHEMA) return true;
    return (
      this.isSuperuser || this.privileges('n', ownedObject(this.#roles, 'n', schema)).includes('U')
    );
  }

  /** What a list alone gives it. */
  inList(acl: Acl): string {
    return this.#fromList(acl, 'privileges');
  }

  /** Of these, those that it can grant. */
  options(kind: AclKind, owned: Owned): string {
    if (this.owns(owned)) return allPrivileges(kind);
    return this.#fromList(aclOf(kind, owned), 'options');
  }

  #fromList(acl: Acl, what: 'privileges' | 'options'): string {
    const isMine = (grantee: number): boolean =>
      grantee === PUBLIC ? what === 'privileges' : this.#inherited.has(grantee);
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

function rolesAbove(roles: RolesDescriptor, oid: number, inherits: boolean): ReadonlySet<number> {
  const found = new Set([oid]);
  const databaseOwner = ownerOf(ownedObject(roles, 'd', ownDatabase(roles)));
  // NB: grows on the way.
  for (const member of found) {
    if (member === databaseOwner) found.add(DATABASE_OWNER);
    if (inherits && roleWithOid(roles, member)?.inherits !== true) continue;
    for (const each of roles.members) if (each.member === member) found.add(each.role);
  }
  return found;
}

const known = new WeakMap<RolesDescriptor, Map<number, Rights>>();

export function rightsOf(roles: RolesDescriptor, oid: number): Rights {
  const ofAll = known.get(roles) ?? new Map<number, Rights>();
  known.set(roles, ofAll);
  let rights = ofAll.get(oid);
  if (rights === undefined) ofAll.set(oid, (rights = new Rights(roles, oid)));
  return rights;
}
