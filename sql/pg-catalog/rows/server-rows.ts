/** The rows of `pg_database`. */
import { databasesOf } from '../../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { ownedColumnsOf } from '../../catalog/system/owned-columns.ts';
import { DEFAULT_TABLESPACE } from '../../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { INITIAL_LOCALE } from '../../catalog/roles/database-locale.ts';

const UTF8 = 6;

export function* databaseRows(roles: RolesDescriptor): Iterable<SystemRow> {
  for (const {
    oid,
    name,
    isTemplate,
    allowsConnections,
    connectionLimit,
    locale = INITIAL_LOCALE,
  } of databasesOf(roles)) {
    yield {
      oid,
      datname: name,
      encoding: UTF8,
      datlocprovider: { libc: 'c', icu: 'i', builtin: 'b' }[locale.provider],
      ...ownedColumnsOf(roles, { owner: 'datdba', acl: 'datacl' }, 'd', oid),
      datistemplate: isTemplate,
      datallowconn: allowsConnections,
      datconnlimit: connectionLimit,
      dattablespace: DEFAULT_TABLESPACE,
      datcollate: locale.collate,
      datctype: locale.ctype,
      daticulocale: locale.name ?? null,
    };
  }
}
