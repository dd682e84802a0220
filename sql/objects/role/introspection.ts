/** Roles in the system catalogs: their attributes, memberships, settings, dependent objects and default privileges. */
import { databasesOf, describedDatabase } from '../../catalog/roles/databases.ts';
import { passesPrivileges } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import {
  INITIAL_ROLES,
  LIMITED_FUNCTIONS,
  ROLES_ID,
} from '../../catalog/roles/roles-descriptor.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { aclTexts } from '../../catalog/system/owned-columns.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { DERIVED_OIDS } from '../../catalog/tables/part-oids.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { globalNaming } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations, ofRoles, ofSchema } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { isClusterWide, roleUses } from './role-uses.ts';

export const ROLE_INTROSPECTION: Introspection = {
  rows: {
    pg_authid: [ofRoles(roleRows)],
    pg_auth_members: [ofRoles(memberRows)],
    pg_db_role_setting: [ofRoles(roleSettingRows)],
    pg_default_acl: [ofNonRelations(defaultPrivilegeRows)],
    pg_init_privs: [ofNonRelations(initialPrivilegeRows)],
    pg_shdepend: [ofSchema(roleDependencyRows)],
  },
  ...globalNaming('role', CLASS.role, ({ roles }) => roles.roles),
};

function roleRows({ roles }: RolesDescriptor): Iterable<SystemRow> {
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

function memberRows(roles: RolesDescriptor): Iterable<SystemRow> {
  return roles.members.map((each, i) => ({
    oid: DERIVED_OIDS + i,
    roleid: each.role,
    member: each.member,
    grantor: each.grantor,
    admin_option: each.isAdmin,
    inherit_option: passesPrivileges(roles, each),
    set_option: each.canSet ?? true,
  }));
}

function* roleSettingRows(roles: RolesDescriptor): Iterable<SystemRow> {
  for (const { oid, parts } of databasesOf(roles)) {
    for (const { role, isOfDatabase, values } of (parts ?? roles).settings ?? []) {
      yield { setdatabase: isOfDatabase ? oid : 0, setrole: role, setconfig: values };
    }
  }
}

function defaultPrivilegeRows(schema: SchemaSnapshot): Iterable<SystemRow> {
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
function initialPrivilegeRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  return [...INITIAL_ROLES.objects, ...LIMITED_FUNCTIONS].map(({ kind, of, acl }) => ({
    ...(kind === 'f'
      ? { objoid: of, classoid: CLASS.function }
      : { objoid: schema.schemaOid(String(of)), classoid: CLASS.schema }),
    privtype: 'i',
    initprivs: aclTexts(schema.roles, acl ?? []),
  }));
}

const USES = { owner: 'o', privileges: 'a', policy: 'r' } as const;

function* roleDependencyRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { at, role, type } of roleUses(schema)) {
    const [classid, objid, objsubid = 0] = at;
    const dbid = isClusterWide(at) ? 0 : describedDatabase(schema.roles);
    yield {
      dbid,
      classid,
      objid,
      objsubid,
      refclassid: ROLES_ID,
      refobjid: role,
      deptype: USES[type],
    };
  }
}
