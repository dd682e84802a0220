/** Collations in the system catalogs. */
import { CLASS, OWNER } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { SYSTEM_COLLATIONS } from '../../catalog/types/collations.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { inSchema, joinedNames } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { REGCOLLATION } from '../../types/sql-type.ts';

export const COLLATION_INTROSPECTION: Introspection = {
  rows: { pg_collation: [ofNonRelations(userCollationRows)] },
  identities: {
    [CLASS.collation](schema, shown, { object }) {
      const found =
        schema.collations.find(({ id }) => id === object) ??
        [...SYSTEM_COLLATIONS.values()].find(({ oid }) => oid === object);
      return found && inSchema('collation', found, shown.nameOf(REGCOLLATION.oid, object));
    },
  },
  addresses: {
    collation(_schema, known, { names }) {
      const object = known.oidOf(REGCOLLATION.oid, joinedNames(names));
      return { catalog: CLASS.collation, object, column: 0 };
    },
  },
};

function* userCollationRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const { id, schema: of, name, locale, owner = OWNER } of schema.collations) {
    const common = {
      oid: id,
      collname: name,
      collnamespace: schema.schemaOid(of),
      collowner: owner,
      collisdeterministic: true,
      collencoding: -1,
    };
    if (locale !== undefined) yield { ...common, collprovider: 'i', colliculocale: locale };
    else yield { ...common, collprovider: 'c', collcollate: 'C', collctype: 'C' };
  }
}
