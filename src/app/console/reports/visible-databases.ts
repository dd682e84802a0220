/** Finds the databases that a viewer could open a SQL session in, with the viewer's privileges in each. */
import { rolesIn } from '../../../../sql/catalog/roles/databases.ts';
import type { RolePrivileges } from '../../../../sql/catalog/roles/role-privileges.ts';
import { ownedObject, privilegesOfRole } from '../../../../sql/catalog/roles/role-privileges.ts';
import { FIRST_OBJECT_ID } from '../../../../sql/catalog/store/catalog-keys.ts';
import type { DatabaseTables, TableDirectory } from '../../../../sql/monitoring/table-directory.ts';
import type { ReportPorts } from './report.ts';
import type { Viewer } from './viewer.ts';
import type { ExplainedMode } from '../../../../base/contention/contention-policy.ts';
import type { TableDescriptor } from '../../../../sql/catalog/descriptors.ts';
import { storageIdOf } from '../../../../sql/catalog/descriptors.ts';
import { explainMode } from '../../../../sql/catalog/tables/concurrency-mode.ts';

export interface VisibleDatabase extends DatabaseTables {
  readonly privileges: RolePrivileges;
  /** True for the database of the viewer's session. */
  readonly isOwn: boolean;
  readonly modeOf: (table: TableDescriptor) => ExplainedMode;
}

export async function visibleDatabases(
  viewer: Viewer,
  { inspector, rulesAdmit }: ReportPorts,
  { roles, databases }: TableDirectory,
): Promise<readonly VisibleDatabase[]> {
  const session = inspector.session(viewer.processId);
  const own = databases.find(({ database }) => database.oid === session?.database);
  if (session === undefined || own === undefined) return [];
  const role = session.role().oid;
  const privileges = privilegesOfRole(roles, role);
  const isAdmitted = await rulesAdmit(
    { ...viewer.connection, user: session.user },
    own.database.name,
  );
  return databases
    .filter(({ database: { oid, name, isTemplate, allowsConnections }, tables }) => {
      const isEmptyTemplate = isTemplate && oid < FIRST_OBJECT_ID && tables.length === 0;
      const mayConnect = privileges.privileges('d', ownedObject(roles, 'd', oid)).includes('c');
      const isOpen = allowsConnections || privileges.isSuperuser;
      return !isEmptyTemplate && mayConnect && isOpen && isAdmitted(name);
    })
    .map((each): VisibleDatabase => {
      const ownRoles = rolesIn(roles, each.database.oid);
      return {
        ...each,
        privileges: privilegesOfRole(ownRoles, role),
        isOwn: each === own,
        modeOf: (table) =>
          explainMode(table, ownRoles, inspector.automaticMode(storageIdOf(table))),
      };
    });
}
