/** Collations in the system catalogs. */
import { CLASS, OWNER } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { inSchema, joinedNames } from '../../pg-catalog/object-naming.ts';
import { ofNonRelations } from '../../pg-catalog/row-sources.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { REGCOLLATION } from '../../types/sql-type.ts';
import { systemCollations, collationColumns } from '../../catalog/types/collations.ts';

export const COLLATION_INTROSPECTION: Introspection = {
  rows: { pg_collation: [ofNonRelations(userCollationRows)] },
  identities: {
    [CLASS.collation](schema, shown, { object }) {
      const found =
        schema.collations.find(({ id }) => id === object) ??
        [...systemCollations().values()].find(({ oid }) => oid === object);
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
  for (const collation of schema.collations) {
    const { id, schema: of, name, owner = OWNER } = collation;
    yield {
      oid: id,
      collname: name,
      collnamespace: schema.schemaOid(of),
      collowner: owner,
      collencoding: -1,
      ...collationColumns(collation),
    };
  }
}
