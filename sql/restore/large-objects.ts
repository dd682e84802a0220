/** Restores the owners and privileges of large objects. These are stored in rows, and name roles by their OIDs. */
import { isLargeObjectTable } from '../catalog/tables/large-object-tables.ts';
import { objectOfRow, rolesOf, rowOfObject } from '../objects/large-object/store.ts';
import { largeObjectTablesOf } from '../objects/large-object/tables.ts';
import type { TableLoad } from './restore-plan.ts';
import type { RoleMap } from './role-map.ts';

/** `loads` are the tables of one database. The index by role is rebuilt from the objects. */
export function withLargeObjectRoles(
  loads: readonly TableLoad[],
  roleMap: RoleMap,
): readonly TableLoad[] {
  const hidden = loads.map(({ after }) => after).filter(isLargeObjectTable);
  if (hidden.length === 0) return loads;
  const { objects, roles } = largeObjectTablesOf(hidden);
  const rewrite: TableLoad['rewrite'] = (row) => {
    const object = roleMap.owned(objectOfRow(row));
    const uses = rolesOf(object).map((role) => [roles.table, [role, object.oid]] as const);
    return [[objects.table, rowOfObject(object)], ...uses];
  };
  return loads.map((load) => {
    if (load.after.id === roles.table.id) return { ...load, rewrite: () => [] };
    return load.after.id === objects.table.id ? { ...load, rewrite } : load;
  });
}
