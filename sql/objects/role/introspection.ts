/** System catalog rows for roles: their attributes, memberships, settings, dependent objects and default privileges. */
import { roleUses } from './role-uses.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import {
  INITIAL_ROLES,
  LIMITED_FUNCTIONS,
  ROLES_ID,
} from '../../catalog/roles/roles-descriptor.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { aclTexts } from '../../catalog/system/owned-columns.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { databasesOf, describedDatabase } from '../../catalog/roles/databases.ts';

export function roleRows({ roles }: RolesDescriptor): Iterable<SystemRow> {
  return roles.map((role) => ({
    oid: role.oid,
    rolname: role.name,
    rolsuper: role.isSuperuser,
    rolinherit: role.inherits,
    rolcreaterole: role.createsRoles,
    rolcreatedb: role.createsDatabases,
    rolcanlogin: role.canLogin,
    rolreplication: role.replicates,
    rolbypassrls: role.bypassesRowSecurity,
    rolconnlimit: role.connectionLimit,
    rolpassword: role.password,
    rolvaliduntil: role.validUntil,
  }));
}

export function memberRows({ members }: RolesDescriptor): Iterable<SystemRow> {
  return members.map(({ role, member, grantor, isAdmin }) => ({
    roleid: role,
    member,
    grantor,
    admin_option: isAdmin,
  }));
}

export function* roleSettingRows(roles: RolesDescriptor): Iterable<SystemRow> {
  for (const { oid, parts } of databasesOf(roles)) {
    for (const { role, isOfDatabase, values } of (parts ?? roles).settings ?? []) {
      yield { setdatabase: isOfDatabase ? oid : 0, setrole: role, setconfig: values };
    }
  }
}

export function defaultPrivilegeRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  return schema.roles.defaults.map(({ oid, role, schema: of, kind, acl }) => ({
    oid,
    defaclrole: role,
    defaclobjtype: kind,
    defaclacl: aclTexts(schema.roles, acl),
    defaclnamespace: of === undefined ? 0 : schema.schemaOid(of),
  }));
}

/**
 * Returns the `pg_init_privs` rows: the initial privileges of built-in schemas and functions. Dumps use them to emit
 * only later changes.
 */
export function initialPrivilegeRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  return [...INITIAL_ROLES.objects, ...LIMITED_FUNCTIONS].map(({ kind, of, acl }) => ({
    ...(kind === 'f'
      ? { objoid: of, classoid: CLASS.function }
      : { objoid: schema.schemaOid(String(of)), classoid: CLASS.schema }),
    privtype: 'i',
    initprivs: aclTexts(schema.roles, acl ?? []),
  }));
}

const USES = { owner: 'o', privileges: 'a', policy: 'r' } as const;

export function* roleDependencyRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  const { roles, descriptors, schemas, extensions } = schema;
  const shown = ({ name }: { readonly name: string }): string => name;
  for (const use of roleUses({
    roles,
    descriptors,
    schemas,
    extensions,
    formatObjectName: shown,
  })) {
    const isShared = use.catalog === CLASS.database;
    yield {
      dbid: isShared ? 0 : describedDatabase(roles),
      classid: use.catalog,
      objid: use.object,
      objsubid: use.column,
      refclassid: ROLES_ID,
      refobjid: use.role,
      deptype: USES[use.kind],
    };
  }
}
