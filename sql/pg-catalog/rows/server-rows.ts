/** The rows of `pg_database`. */
import { databasesOf } from '../../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { ownedColumnsOf } from '../../catalog/system/owned-columns.ts';
import { DEFAULT_TABLESPACE } from '../../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';

const UTF8 = 6;
/** The locale of every database. Text sorts by code point, and character classes follow Unicode. */
const LOCALE = 'C.UTF-8';

export function* databaseRows(roles: RolesDescriptor): Iterable<SystemRow> {
  for (const { oid, name, isTemplate, allowsConnections, connectionLimit } of databasesOf(roles)) {
    yield {
      oid,
      datname: name,
      encoding: UTF8,
      datlocprovider: 'c',
      ...ownedColumnsOf(roles, { owner: 'datdba', acl: 'datacl' }, 'd', oid),
      datistemplate: isTemplate,
      datallowconn: allowsConnections,
      datconnlimit: connectionLimit,
      dattablespace: DEFAULT_TABLESPACE,
      datcollate: LOCALE,
      datctype: LOCALE,
    };
  }
}
