/**
 * The information_schema views about roles and privileges, and the visibility conditions that the other views share.
 */
import type { ViewQuery } from './view-query.ts';

const DATABASE = 'current_database()';
const ANY_OF_TABLE = 'INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES, TRIGGER';

/** SQL condition: the user owns relation `c` or has any privilege on it. */
export const RELATION_IS_VISIBLE = `(pg_has_role(c.relowner, 'USAGE')
  OR has_table_privilege(c.oid, 'SELECT, ${ANY_OF_TABLE}')
  OR has_any_column_privilege(c.oid, 'SELECT, INSERT, UPDATE, REFERENCES'))`;
/** SQL condition: the user owns relation `c` or has a privilege other than SELECT on it. */
export const CONSTRAINT_IS_VISIBLE = `(pg_has_role(c.relowner, 'USAGE')
  OR has_table_privilege(c.oid, '${ANY_OF_TABLE}')
  OR has_any_column_privilege(c.oid, 'INSERT, UPDATE, REFERENCES'))`;
export const OWNS_RELATION = `pg_has_role(c.relowner, 'USAGE')`;

export function yesNo(condition: string): string {
  return `CASE WHEN ${condition} THEN 'YES' ELSE 'NO' END`;
}

/**
 * Returns SQL that expands an ACL into its grants. It keeps the grants to PUBLIC and those to or by one of the user's
 * roles.
 */
function grantedIn(acl: string): string {
  return `CROSS JOIN LATERAL aclexplode(${acl}) AS x
    JOIN pg_catalog.pg_authid gr ON gr.oid = x.grantor
    JOIN (SELECT oid, rolname FROM pg_catalog.pg_authid UNION ALL SELECT 0::oid, 'PUBLIC'::name)
      AS ge (oid, rolname) ON ge.oid = x.grantee
    WHERE (pg_has_role(gr.oid, 'USAGE') OR pg_has_role(ge.oid, 'USAGE') OR ge.rolname = 'PUBLIC')`;
}

function grantColumns(owner: string): ViewQuery['columns'] {
  return {
    grantor: 'gr.rolname',
    grantee: 'ge.rolname',
    privilege_type: 'x.privilege_type',
    is_grantable: yesNo(`x.is_grantable OR pg_has_role(x.grantee, ${owner}, 'USAGE')`),
  };
}

const TABLE_NAME = { table_catalog: DATABASE, table_schema: 'n.nspname', table_name: 'c.relname' };
const RELATIONS = `FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace`;

const TABLES: ViewQuery = {
  columns: {
    ...grantColumns('c.relowner'),
    ...TABLE_NAME,
    with_hierarchy: yesNo(`x.privilege_type = 'SELECT'`),
  },
  from: `${RELATIONS} ${grantedIn(`COALESCE(c.relacl, acldefault('r', c.relowner))`)}
    AND c.relkind IN ('r', 'v', 'p')`,
};

/** A privilege on a table is listed for each of its columns. */
const COLUMNS: ViewQuery = {
  columns: { ...grantColumns('c.relowner'), ...TABLE_NAME, column_name: 'a.attname' },
  from: `${RELATIONS} JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
    ${grantedIn(`COALESCE(c.relacl, acldefault('r', c.relowner)) || COALESCE(a.attacl, '{}')`)}
    AND c.relkind IN ('r', 'v', 'p')
    AND x.privilege_type IN ('INSERT', 'SELECT', 'UPDATE', 'REFERENCES')`,
};

const SEQUENCES: ViewQuery = {
  columns: {
    ...grantColumns('c.relowner'),
    object_catalog: DATABASE,
    object_schema: 'n.nspname',
    object_name: 'c.relname',
    object_type: `'SEQUENCE'`,
  },
  from: `${RELATIONS} ${grantedIn(`COALESCE(c.relacl, acldefault('s', c.relowner))`)}
    AND c.relkind = 'S' AND x.privilege_type = 'USAGE'
    AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_depend p
      WHERE p.classid = 1259 AND p.objid = c.oid AND p.deptype = 'i')`,
};

export const ROUTINES = `FROM pg_catalog.pg_proc p
  JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace`;
export const SPECIFIC_NAME = {
  specific_catalog: DATABASE,
  specific_schema: 'n.nspname',
  specific_name: `left(p.proname, 62 - length(p.oid::text)) || '_' || p.oid`,
};

const CALLS: ViewQuery = {
  columns: {
    ...grantColumns('p.proowner'),
    ...SPECIFIC_NAME,
    routine_catalog: DATABASE,
    routine_schema: 'n.nspname',
    routine_name: 'p.proname',
  },
  from: `${ROUTINES} ${grantedIn(`COALESCE(p.proacl, acldefault('f', p.proowner))`)}`,
};

const MEMBERS: ViewQuery = {
  columns: {
    grantee: 'a.rolname',
    role_name: 'b.rolname',
    is_grantable: yesNo('m.admin_option'),
  },
  from: `FROM (SELECT member, roleid, admin_option FROM pg_catalog.pg_auth_members
      UNION SELECT d.datdba, r.oid, false FROM pg_catalog.pg_database d
        JOIN pg_catalog.pg_authid r ON r.rolname = 'pg_database_owner') m
    JOIN pg_catalog.pg_authid a ON a.oid = m.member
    JOIN pg_catalog.pg_authid b ON b.oid = m.roleid
    WHERE pg_has_role(a.oid, 'USAGE')`,
};

/** Restricts a privileges view to grants made to or by one of the user's roles, for the `role_*_grants` views. */
function ofRoles({ columns, from }: ViewQuery): ViewQuery {
  return {
    columns,
    from: `${from} AND (pg_has_role(gr.oid, 'USAGE') OR pg_has_role(x.grantee, 'USAGE'))`,
  };
}

export const PRIVILEGE_QUERIES: Readonly<Record<string, ViewQuery>> = {
  enabled_roles: {
    columns: { role_name: 'r.rolname' },
    from: `FROM pg_catalog.pg_authid r WHERE pg_has_role(r.oid, 'USAGE')`,
  },
  applicable_roles: MEMBERS,
  administrable_role_authorizations: {
    columns: MEMBERS.columns,
    from: `${MEMBERS.from} AND m.admin_option`,
  },
  table_privileges: TABLES,
  role_table_grants: ofRoles(TABLES),
  column_privileges: COLUMNS,
  role_column_grants: ofRoles(COLUMNS),
  routine_privileges: CALLS,
  role_routine_grants: ofRoles(CALLS),
  usage_privileges: SEQUENCES,
  role_usage_grants: ofRoles(SEQUENCES),
};
