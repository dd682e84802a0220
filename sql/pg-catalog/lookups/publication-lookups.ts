/** Answers the functions that describe publications and replica identities from one catalog snapshot. */
import { must, assert } from '../../../base/assert.ts';
import type { PublicationDescriptor, PublishedTable } from '../../catalog/publications.ts';
import {
  coversSchema,
  filterSql,
  isPublishable,
  lineageOf,
  listingOf,
  publishedAs,
  publishedColumnIds,
  undefinedPublication,
} from '../../catalog/publications.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { replicaIdentityIndex } from '../../catalog/tables/replica-identity.ts';
import type {
  PublicationHooks,
  PublicationTable,
} from '../../functions/system/publication-functions.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import { columnNumbers } from '../table-parts.ts';

/** A subscriber asks for a publication's tables several times for each table that it copies. */
const cached = new WeakMap<object, Map<string, readonly PublicationTable[]>>();

export class PublicationLookups implements PublicationHooks {
  readonly #schema: SchemaSnapshot;

  constructor(schema: SchemaSnapshot) {
    this.#schema = schema;
  }

  tables(name: string): readonly PublicationTable[] {
    const schema = this.#schema;
    const known = cached.get(schema.identity) ?? new Map<string, readonly PublicationTable[]>();
    const tables = known.get(name) ?? [...this.#tablesOf(publicationNamed(schema, name))];
    cached.set(schema.identity, known.set(name, tables));
    return tables;
  }

  *#tablesOf(publication: PublicationDescriptor): Iterable<PublicationTable> {
    const schema = this.#schema;
    for (const table of schema.descriptors) {
      if (table.kind !== 'table' || (isPartitioned(table) && !publication.isViaRoot)) continue;
      if (publishedAs(publication, this.#lineageOf(table)) !== table) continue;
      const isListed = !coversSchema(publication, table.schema);
      const listing = isListed ? listingOf(publication, table.id) : undefined;
      const found = { pubid: publication.id, relid: table.id, ...listingFacts(schema, listing) };
      yield schema.version === 15 ? found : this.#withAllColumns(found);
    }
  }

  combinedTables(names: readonly string[]): readonly PublicationTable[] {
    const all = [...new Set(names)].flatMap((name) => this.tables(name));
    const ids = new Set(all.map(({ relid }) => relid));
    return all.flatMap((each) => {
      const table = must(this.#table(each.relid));
      if (table.family?.places?.some(({ parentId }) => ids.has(parentId)) === true) return [];
      return this.#withAllColumns(each);
    });
  }

  /** Since PostgreSQL 16, a table without a column list shows the columns that are sent. */
  #withAllColumns(published: PublicationTable): PublicationTable {
    const table = must(this.#table(published.relid));
    const publication = this.#schema.descriptor(published.pubid);
    assert(publication?.kind === 'publication', 'the publication does not exist');
    return { ...published, attrs: numbersOf(table, publishedColumnIds(table, publication)) };
  }

  isPublishable(oid: number): boolean | null {
    const relation = this.#schema.relation(oid);
    if (relation === undefined) return this.#schema.composite(oid) === undefined ? null : false;
    return relation.kind !== 'index' && isPublishable(relation);
  }

  replicaIdentityIndex(oid: number): number | null {
    const table = this.#table(oid);
    return (table && replicaIdentityIndex(table)?.oid) ?? null;
  }

  #lineageOf(table: TableDescriptor): TableDescriptor[] {
    return lineageOf(table, (id) => this.#table(id));
  }

  #table(oid: number): TableDescriptor | undefined {
    const found = this.#schema.descriptor(oid);
    return found?.kind === 'table' ? found : undefined;
  }
}

export function publicationNamed(schema: SchemaSnapshot, name: string): PublicationDescriptor {
  const found = schema.publications.find((each) => each.name === name);
  if (found === undefined) throw undefinedPublication(name);
  return found;
}

/** Returns the column list and the row filter of a listed table, as the system catalogs show them. */
export function listingFacts(
  schema: SchemaSnapshot,
  listing: PublishedTable | undefined,
): Pick<PublicationTable, 'attrs' | 'qual'> {
  const table = listing && schema.descriptor(listing.tableId);
  if (listing === undefined || table?.kind !== 'table') return {};
  const { columnIds, filter } = listing;
  return {
    attrs: columnIds && numbersOf(table, columnIds),
    qual: filter && filterSql(table, filter),
  };
}

function numbersOf(table: TableDescriptor, columnIds: readonly number[]): number[] {
  return columnIds.map((id) => must(columnNumbers(table).get(id))).sort((a, b) => a - b);
}
