/** A role's privileges for a schema change. Each privilege that is found becomes a condition of the transaction. */
import type { AclKind } from './acl.ts';
import { common } from './acl.ts';
import type { RoleDependencies } from './role-dependencies.ts';
import type { Owned } from './role-privileges.ts';
import { RolePrivileges, ownedObject, privilegesOfRole, roleWithOid } from './role-privileges.ts';
import type { OwnedObject, RolesDescriptor } from './roles-descriptor.ts';
import { BOOTSTRAP } from './roles-descriptor.ts';

type Test = (privileges: RolePrivileges, roles: RolesDescriptor) => boolean;

export function trackedPrivileges(
  dependencies: RoleDependencies,
  roles: RolesDescriptor,
  oid: number,
): RolePrivileges {
  const plain = privilegesOfRole(roles, oid);
  if (!plain.isSuperuser) return new TrackedPrivileges(dependencies, roles, oid);
  // Most migrations run as the bootstrap superuser, which cannot be dropped. Their COMMIT then checks nothing.
  if (oid !== BOOTSTRAP)
    dependencies.dependOn(roles, `superuser ${oid}`, (now) => {
      return roleWithOid(now, oid)?.isSuperuser === true;
    });
  return plain;
}

class TrackedPrivileges extends RolePrivileges {
  readonly #dependencies: RoleDependencies;
  readonly #roles: RolesDescriptor;

  constructor(dependencies: RoleDependencies, roles: RolesDescriptor, oid: number) {
    super(roles, oid);
    this.#dependencies = dependencies;
    this.#roles = roles;
  }

  override hasPrivilegesOf(role: number): boolean {
    return this.#check(`inherits ${role}`, (now) => now.hasPrivilegesOf(role));
  }

  override canSetRole(role: number): boolean {
    return this.#check(`set ${role}`, (now) => now.canSetRole(role));
  }

  override owns(owned: Owned): boolean {
    if (!isInRoles(owned)) return super.owns(owned);
    const { kind, of } = owned;
    return this.#check(`owns ${kind} ${of}`, (now, roles) =>
      now.owns(ownedObject(roles, kind, of)),
    );
  }

  override has(kind: AclKind, owned: Owned, letters: string): boolean {
    const given = isInRoles(owned) ? owned : { owner: owned.owner, acl: owned.acl };
    const object = JSON.stringify(isInRoles(given) ? given.of : given);
    return this.#check(`has ${kind} ${letters} ${object}`, (now, roles) => {
      const current = isInRoles(given) ? ownedObject(roles, given.kind, given.of) : given;
      return common(letters, now.privileges(kind, current)).length === letters.length;
    });
  }

  override privileges(kind: AclKind, owned: Owned): string {
    const letters = super.privileges(kind, owned);
    this.has(kind, owned, letters);
    return letters;
  }

  #check(key: string, test: Test): boolean {
    const { oid } = this;
    return this.#dependencies.dependOn(this.#roles, `${oid} ${key}`, (roles) =>
      test(privilegesOfRole(roles, oid), roles),
    );
  }
}

/** Checks whether the object's owner and ACL are stored in the roles descriptor, and can therefore change with it. */
function isInRoles(owned: Owned): owned is OwnedObject {
  return 'of' in owned && !('id' in owned);
}
