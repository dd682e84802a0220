/** Publications, and the tables and schemas that they list, in the system catalogs. */
import type { PublicationDescriptor } from '../../catalog/publications.ts';
import { listingOf } from '../../catalog/publications.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ObjectAddress } from '../../functions/catalog-lookups.ts';
import type { Introspection, PartIntrospection } from '../../pg-catalog/introspection.ts';
import { NO_INTROSPECTION } from '../../pg-catalog/introspection.ts';
import { listingFacts, publicationNamed } from '../../pg-catalog/lookups/publication-lookups.ts';
import { mentionedIds } from '../../pg-catalog/mentioned-objects.ts';
import {
  globalNaming,
  onlyName,
  relationIdentity,
  relationWithNames,
  UNNAMED,
} from '../../pg-catalog/object-naming.ts';
import type { RowSource } from '../../pg-catalog/row-sources.ts';
import { declaredRows } from '../../pg-catalog/rows/dependency-rows.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';

function ofPublications(
  rows: (publication: PublicationDescriptor, schema: SchemaSnapshot) => Iterable<SystemRow>,
): RowSource {
  return {
    perObject(schema, of) {
      if (of.kind !== 'publication') return undefined;
      const inputs = mentionedIds(of).map((id) => schema.descriptor(id));
      return { origin: of, inputs, rows: () => rows(of, schema) };
    },
  };
}

export const PUBLICATION_INTROSPECTION: Introspection = {
  rows: {
    pg_publication: [ofPublications((publication) => [publicationRow(publication)])],
    pg_depend: [ofPublications(declaredRows)],
  },
  ...globalNaming('publication', CLASS.publication, ({ publications }) =>
    publications.map(({ id, name }) => ({ oid: id, name })),
  ),
};

function publicationRow(publication: PublicationDescriptor): SystemRow {
  const { id, name, isForAllTables, isViaRoot, operations } = publication;
  return {
    oid: id,
    pubname: name,
    pubowner: ownerOf(publication),
    puballtables: isForAllTables,
    ...Object.fromEntries(operations.map((operation) => [`pub${operation}`, true])),
    pubviaroot: isViaRoot,
    pubgencols: publication.sendsGenerated === true ? 's' : 'n',
  };
}

export const PUBLISHED_TABLE_INTROSPECTION: PartIntrospection = {
  ...NO_INTROSPECTION,
  rows: { pg_publication_rel: [ofPublications(tableRows)] },
  identities: {
    [CLASS.publishedTable](schema, shown, { object }) {
      for (const { name, tables } of schema.publications) {
        const table = schema.relation(tables.find(({ oid }) => oid === object)?.tableId ?? 0);
        if (table === undefined) continue;
        const { identity, names, description } = relationIdentity(shown, table);
        return {
          ...UNNAMED,
          kind: 'publication relation',
          identity: `${identity} in publication ${name}`,
          names,
          args: [name],
          description: `publication of ${description} in publication ${name}`,
        };
      }
      return undefined;
    },
  },
  addresses: {
    'publication relation'(schema, known, { kind, names, args }) {
      const { id, name } = relationWithNames(schema, known, names);
      return entryAddress(schema, { kind, name, args }, CLASS.publishedTable, (publication) =>
        listingOf(publication, id),
      );
    },
  },
};

function* tableRows(
  { id, tables }: PublicationDescriptor,
  schema: SchemaSnapshot,
): Iterable<SystemRow> {
  for (const listing of tables) {
    const { attrs, qual } = listingFacts(schema, listing);
    yield { oid: listing.oid, prpubid: id, prrelid: listing.tableId, prqual: qual, prattrs: attrs };
  }
}

export const PUBLISHED_SCHEMA_INTROSPECTION: PartIntrospection = {
  ...NO_INTROSPECTION,
  rows: {
    pg_publication_namespace: [
      ofPublications(({ id, schemas }) =>
        schemas.map(({ oid, schemaOid }) => ({ oid, pnpubid: id, pnnspid: schemaOid })),
      ),
    ],
  },
  identities: {
    [CLASS.publishedSchema](schema, _shown, { object }) {
      for (const { name, schemas } of schema.publications) {
        const found = schemas.find(({ oid }) => oid === object);
        if (found === undefined) continue;
        return {
          ...UNNAMED,
          kind: 'publication namespace',
          identity: `${found.name} in publication ${name}`,
          names: [found.name],
          args: [name],
          description: `publication of schema ${found.name} in publication ${name}`,
        };
      }
      return undefined;
    },
  },
  addresses: {
    'publication namespace'(schema, _known, { names, args }) {
      const wanted = { kind: 'publication schema', name: onlyName(names), args };
      return entryAddress(schema, wanted, CLASS.publishedSchema, ({ schemas }) =>
        schemas.find(({ name }) => name === wanted.name),
      );
    },
  },
};

/** `args` holds the name of the publication, and `name` is that of the table or schema. */
function entryAddress(
  schema: SchemaSnapshot,
  { kind, name, args }: { kind: string; name: string; args: readonly string[] },
  catalog: number,
  find: (publication: PublicationDescriptor) => { readonly oid: number } | undefined,
): ObjectAddress {
  const [of] = args;
  if (of === undefined || args.length > 1)
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'argument list length must be exactly 1');
  const object = find(publicationNamed(schema, of))?.oid;
  if (object !== undefined) return { catalog, object, column: 0 };
  const message = `${kind} "${name}" in publication "${of}" does not exist`;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}
