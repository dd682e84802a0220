/** System catalog rows for databases, schemas and extensions. */
import { databasesOf } from '../../catalog/roles/databases.ts';
import { ownedObject, ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { ownedColumnsOf } from '../../catalog/system/owned-columns.ts';
import { DEFAULT_TABLESPACE } from '../../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { EXTENSIONS } from '../../objects/extension/extensions.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';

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

export function schemaRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  return schema.schemas.map(({ oid, name }) => {
    const owned = ownedColumnsOf(schema.roles, { owner: 'nspowner', acl: 'nspacl' }, 'n', name);
    return { oid, nspname: name, ...owned };
  });
}

export function* extensionRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { oid, name, schema: home } of schema.extensions) {
    yield {
      oid,
      extname: name,
      extnamespace: schema.schemaOid(home),
      extowner: ownerOf(ownedObject(schema.roles, 'e', oid)),
      extrelocatable: true,
      extversion: EXTENSIONS.get(name)?.version ?? '1.0',
    };
  }
}
