/** System catalog rows for databases, schemas, tablespaces, access methods, extensions and languages. */
import { EXTENSIONS } from '../../objects/extension/extensions.ts';
import { ownedObject, ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { OWNER } from '../../catalog/system/oids.ts';
import { ownedColumnsOf } from '../../catalog/system/owned-columns.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { indexMethodRows } from './operator-class-rows.ts';
import { databasesOf } from '../../catalog/roles/databases.ts';

const UTF8 = 6;
const DEFAULT_TABLESPACE = 1663;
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

export function* tablespaceRows(): Iterable<SystemRow> {
  yield { oid: DEFAULT_TABLESPACE, spcname: 'pg_default', spcowner: OWNER };
  yield { oid: 1664, spcname: 'pg_global', spcowner: OWNER };
}

export function* accessMethodRows(): Iterable<SystemRow> {
  yield { oid: 2, amname: 'heap', amtype: 't' };
  yield* indexMethodRows();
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

export const LANGUAGE_OIDS = { internal: 12, sql: 14, plpgsql: 13563 } as const;

export function* languageRows(): Iterable<SystemRow> {
  for (const [lanname, oid] of Object.entries(LANGUAGE_OIDS)) {
    const [lanispl, lanpltrusted] = [lanname === 'plpgsql', lanname !== 'internal'];
    yield { oid, lanname, lanowner: OWNER, lanispl, lanpltrusted };
  }
}
