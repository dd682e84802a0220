/** Schemas in the system catalogs. */
import { CLASS } from '../../catalog/system/oids.ts';
import { ownedColumnsOf } from '../../catalog/system/owned-columns.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { globalNaming } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';

export const SCHEMA_INTROSPECTION: Introspection = {
  rows: { pg_namespace: [ofNonRelations(schemaRows)] },
  ...globalNaming('schema', CLASS.schema, ({ schemas }) => schemas, SQLSTATE.INVALID_SCHEMA_NAME),
};

function schemaRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  return schema.schemas.map(({ oid, name }) => {
    const owned = ownedColumnsOf(schema.roles, { owner: 'nspowner', acl: 'nspacl' }, 'n', name);
    return { oid, nspname: name, ...owned };
  });
}
