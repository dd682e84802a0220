/** Builds the owner and ACL columns of pg_catalog rows. */
import type { Acl, AclKind } from '../roles/acl.ts';
import { aclText } from '../roles/acl.ts';
import type { Owned } from '../roles/role-privileges.ts';
import { ownedObject, ownerOf, roleWithOid } from '../roles/role-privileges.ts';
import type { OwnedObjectKind, RolesDescriptor } from '../roles/roles-descriptor.ts';
import type { SystemRow } from './system-row.ts';

export function aclTexts(roles: RolesDescriptor, acl: Acl): readonly string[] {
  const nameOf = (oid: number): string => roleWithOid(roles, oid)?.name ?? String(oid);
  return acl.map((item) => aclText(item, nameOf));
}

/** Returns the owner and ACL columns for a row. The ACL is NULL while the object has its default privileges. */
export function ownedColumns(
  roles: RolesDescriptor,
  { owner, acl }: { readonly owner: string; readonly acl: string },
  owned: Owned,
): SystemRow {
  const list = owned.acl === undefined ? undefined : aclTexts(roles, owned.acl);
  return { [owner]: ownerOf(owned), [acl]: list };
}

/** Returns the owner and ACL columns for an object that has no descriptor. */
export function ownedColumnsOf(
  roles: RolesDescriptor,
  names: { readonly owner: string; readonly acl: string },
  kind: OwnedObjectKind & AclKind,
  of: string | number,
): SystemRow {
  return ownedColumns(roles, names, ownedObject(roles, kind, of));
}
