/** The references to roles that every owned object has: its owner, and the roles in its privileges. */
import { addressAt, addressOf } from '../catalog/dependencies.ts';
import type { Ownable } from '../catalog/descriptors.ts';
import { asRelation, columnsByName } from '../catalog/descriptors.ts';
import type { Acl } from '../catalog/roles/acl.ts';
import type { Owned } from '../catalog/roles/role-privileges.ts';
import { ownerOf } from '../catalog/roles/role-privileges.ts';
import type { RoleReference } from '../ddl/object-kind.ts';

type NamedRole = Omit<RoleReference, 'from'>;

export function ownerAndPrivileges(object: Ownable): RoleReference[] {
  const own = addressOf(object);
  const references = rolesOfOwned(object).map(({ role, type }) => ({ from: own, role, type }));
  const relation = asRelation(object);
  for (const { id, acl } of relation === undefined ? [] : columnsByName(relation)) {
    for (const { role, type } of acl === undefined ? [] : rolesOfAcl(acl, ownerOf(object)))
      references.push({ from: addressAt('column', object.id, id), role, type });
  }
  return references;
}

export function rolesOfOwned(owned: Owned): NamedRole[] {
  const owner = ownerOf(owned);
  return [{ role: owner, type: 'owner' }, ...rolesOfAcl(owned.acl ?? [], owner)];
}

function rolesOfAcl(acl: Acl, owner: number): NamedRole[] {
  const roles = new Set(acl.flatMap(({ grantee, grantor }) => [grantee, grantor]));
  roles.delete(owner);
  return Array.from(roles, (role) => ({ role, type: 'privileges' }));
}
