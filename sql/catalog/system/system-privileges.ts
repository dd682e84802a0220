/** Privileges on the system catalogs. Every role may read them, except for those that hold sensitive data. */
import type { RelationDescriptor } from '../descriptors.ts';
import type { RolePrivileges } from '../roles/role-privileges.ts';
import { BOOTSTRAP, READ_ALL_DATA, READ_ALL_STATS } from '../roles/roles-descriptor.ts';
import type { Acl } from '../roles/acl.ts';
import { PUBLIC } from '../roles/acl.ts';

const SECRET: ReadonlySet<string> = new Set([
  'pg_authid',
  'pg_shadow',
  'pg_config',
  'pg_file_settings',
  'pg_hba_file_rules',
  'pg_ident_file_mappings',
  'pg_largeobject',
  'pg_replication_origin_status',
  'pg_statistic',
  'pg_statistic_ext_data',
  'pg_user_mapping',
]);
const OF_STATISTICS: ReadonlySet<string> = new Set([
  'pg_backend_memory_contexts',
  'pg_shmem_allocations',
]);

/**
 * Returns the ACL letters of a role's privileges on a system relation. Catalog rows change only through DDL, whatever
 * the privileges are.
 */
export function systemPrivileges(
  { schema, name }: RelationDescriptor,
  privileges: RolePrivileges,
): string {
  if (privileges.isSuperuser) return 'arwdDxt';
  if (schema !== 'pg_catalog') return 'r';
  if (name === 'pg_settings') return 'rw';
  if (name === 'pg_subscription') return '';
  if (SECRET.has(name)) return privileges.hasPrivilegesOf(READ_ALL_DATA) ? 'r' : '';
  if (OF_STATISTICS.has(name)) return privileges.hasPrivilegesOf(READ_ALL_STATS) ? 'r' : '';
  return 'r';
}

/** Returns the ACL of a system table's column. Every role may read `pg_subscription`, except its connection strings. */
export function systemColumnAcl(table: string, column: string): Acl | undefined {
  if (table !== 'pg_subscription' || column === 'subconninfo') return undefined;
  return [{ grantee: PUBLIC, grantor: BOOTSTRAP, privileges: 'r', options: '' }];
}
