/** Decides which rows of a table a role may read. A role must not be able to delay the writers of other rows. */
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import { isSubjectToPolicies } from '../tables/row-security.ts';
import { hasPrivilege } from './relation-privileges.ts';
import type { RolePrivileges } from './role-privileges.ts';

/** With `policy`, the role may read the rows that the table's policies show it. */
export type RowAccess = 'all' | 'policy' | 'none';

/** Considers only the table itself. Undefined `privileges` means unrestricted access. */
export function rowAccessOf(
  table: TableDescriptor,
  privileges: RolePrivileges | undefined,
): RowAccess {
  if (privileges === undefined) return 'all';
  if (!hasPrivilege(privileges, table, 'r', [])) return 'none';
  return isSubjectToPolicies(table, privileges) ? 'policy' : 'all';
}

/** Returns the widest access through the table or one of its ancestors. An unknown table gives none. */
export function inheritedRowAccessOf(
  tableId: number,
  privileges: RolePrivileges,
  catalog: { byId(id: number): Descriptor | undefined },
): RowAccess {
  let widest: RowAccess = 'none';
  const ids = new Set([tableId]);
  for (const id of ids) {
    const table = catalog.byId(id);
    if (table?.kind !== 'table') continue;
    const access = rowAccessOf(table, privileges);
    if (access === 'all') return access;
    if (access === 'policy') widest = access;
    for (const parentId of table.family?.parentIds ?? []) ids.add(parentId);
  }
  return widest;
}
