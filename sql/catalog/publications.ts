/**
 * Publications: which changes of which tables logical replication sends. A publication's descriptor lists its tables
 * and schemas, so the descriptors of a database at one timestamp are enough to decide how a commit is published.
 * The rules are those of PostgreSQL 15's `pgoutput`.
 */
import { notSupported, SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print/print.ts';
import type { Descriptor, TableDescriptor } from './descriptors.ts';
import { isPartitioned } from './partitions/inheritance-tree.ts';
import type { Owned } from './roles/role-privileges.ts';
import { FIRST_OBJECT_ID } from './store/catalog-keys.ts';
import { materializedOf, persistenceOf } from './tables/table-kinds.ts';
import { isLargeObjectTable } from './tables/large-object-tables.ts';

/** Publications and event triggers have their name entries under this name, which no schema can have. */
export const NO_SCHEMA = '';

export const PUBLISHED_OPERATIONS = ['insert', 'update', 'delete', 'truncate'] as const;
export type PublishedOperation = (typeof PUBLISHED_OPERATIONS)[number];
export type RowOperation = Exclude<PublishedOperation, 'truncate'>;

export interface PublicationDescriptor extends Owned {
  readonly kind: 'publication';
  readonly id: number;
  /** Always `NO_SCHEMA`. */
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly operations: readonly PublishedOperation[];
  readonly isForAllTables: boolean;
  /** The option `publish_via_partition_root`. */
  readonly isViaRoot: boolean;
  /** Set by `publish_generated_columns = stored`. A column list takes precedence. */
  readonly sendsGenerated?: boolean | undefined;
  /** Inheritance children are listed when their parent is added. Partitions are included without being listed. */
  readonly tables: readonly PublishedTable[];
  readonly schemas: readonly PublishedSchema[];
  readonly comment?: string | undefined;
}

/** A row of `pg_publication_rel`. */
export interface PublishedTable {
  readonly oid: number;
  readonly tableId: number;
  /** The column list. If absent, all columns are published, including those that are added later. */
  readonly columnIds?: readonly number[] | undefined;
  readonly filter?: RowFilter | undefined;
}

export interface RowFilter {
  /** The condition, with unqualified column names. It uses only built-in types and immutable built-in functions. */
  readonly sql: string;
  /** The columns that `sql` names, with the names that they had when it was stored. */
  readonly columns: readonly { readonly id: number; readonly name: string }[];
}

/** A row of `pg_publication_namespace`. */
export interface PublishedSchema {
  readonly oid: number;
  readonly schemaOid: number;
  /** The schema's current name. Renaming the schema rewrites the publication. */
  readonly name: string;
}

/** How the changes of one table are sent. */
export interface Publishing {
  /**
   * The table under whose name and columns the changes are sent: the table itself, or an ancestor of a partition. The
   * truncation of a partition is not sent if this is an ancestor.
   */
  readonly as: TableDescriptor;
  readonly operations: ReadonlySet<PublishedOperation>;
  /** The ids of the columns of `as` to send, in table order. Hidden and virtual columns are never sent. */
  readonly columnIds: readonly number[];
  /**
   * The row filters of each operation. A row is sent if any is true, or if there are none. The text refers to the
   * columns of `as` by their current names, so convert a partition's row first (`ordinalsIn`). `compileRowFilters` in
   * sql/compile/row-filters.ts turns a list into a predicate.
   */
  readonly filters: Readonly<Record<RowOperation, readonly string[]>>;
}

type TableById = (id: number) => Descriptor | undefined;

/**
 * Returns how a subscriber to `publications` receives the changes of a table, or undefined if it receives none. A
 * partitioned table has no rows, so its result matters only for TRUNCATE. Fails with 0A000 if the publications have
 * different column lists for the table.
 */
export function publishingOf(
  table: TableDescriptor,
  publications: readonly PublicationDescriptor[],
  tableById: TableById,
): Publishing | undefined {
  const lineage = lineageOf(table, tableById);
  const sending = publications.flatMap((publication) => {
    const as = publishedAs(publication, lineage);
    return as === undefined || (isPartitioned(table) && !publication.isViaRoot)
      ? []
      : { publication, level: lineage.indexOf(as) };
  });
  const operations = new Set(sending.flatMap(({ publication }) => publication.operations));
  const top = Math.max(...sending.map(({ level }) => level));
  const as = lineage[top];
  if (as === undefined || operations.size === 0) return undefined;
  // Every publication contributes its operations. Only those that reach the topmost table contribute the rest.
  const deciding = sending.filter(({ level }) => level === top).map((each) => each.publication);
  const filtersOf = (operation: RowOperation): string[] => {
    const all = deciding
      .filter((each) => each.operations.includes(operation))
      .map((each) => effectiveFilter(each, as));
    return all.every((filter) => filter !== undefined)
      ? all.map((filter) => filterSql(as, filter))
      : [];
  };
  const sendsRows = [...operations].some((operation) => operation !== 'truncate');
  return {
    as,
    operations,
    columnIds: commonColumnIds(as, sendsRows ? deciding : []),
    filters: {
      insert: filtersOf('insert'),
      update: filtersOf('update'),
      delete: filtersOf('delete'),
    },
  };
}

/** Checks that a relation is a permanent user table, which excludes unlogged tables and materialized views. */
export function isPublishable(relation: Descriptor): boolean {
  if (relation.kind !== 'table' || relation.id < FIRST_OBJECT_ID) return false;
  if (isLargeObjectTable(relation)) return false;
  return persistenceOf(relation) === 'permanent' && materializedOf(relation) === undefined;
}

/** Returns the table followed by the partitioned tables above it. The root is last. */
export function lineageOf(table: TableDescriptor, tableById: TableById): TableDescriptor[] {
  const ancestors = (table.family?.places ?? []).map(({ parentId }) => tableById(parentId));
  return [table, ...ancestors.filter((each) => each?.kind === 'table')];
}

/** Returns the member of a table's lineage as which a publication sends it, or undefined if it does not send it. */
export function publishedAs(
  publication: PublicationDescriptor,
  lineage: readonly TableDescriptor[],
): TableDescriptor | undefined {
  const [table] = lineage;
  if (table === undefined || !isPublishable(table)) return undefined;
  const topmost = lineage.findLast(
    (each) =>
      // A subscriber has no use for the leases and locks of an extension, and usually lacks their tables.
      (publication.isForAllTables && each.extensionOid === undefined) ||
      listingOf(publication, each.id) !== undefined ||
      coversSchema(publication, each.schema),
  );
  return topmost && (publication.isViaRoot ? topmost : table);
}

const listings = new WeakMap<PublicationDescriptor, ReadonlyMap<number, PublishedTable>>();

/** Returns the entry with which a publication lists a table. */
export function listingOf(
  publication: PublicationDescriptor,
  tableId: number,
): PublishedTable | undefined {
  let known = listings.get(publication);
  if (known === undefined) {
    known = new Map(publication.tables.map((each) => [each.tableId, each]));
    listings.set(publication, known);
  }
  return known.get(tableId);
}

export function coversSchema({ schemas }: PublicationDescriptor, schema: string): boolean {
  return schemas.some(({ name }) => name === schema);
}

/** A listed table's filter does not apply if the publication also covers the table's schema. */
export function effectiveFilter(
  publication: PublicationDescriptor,
  table: TableDescriptor,
): RowFilter | undefined {
  return coversSchema(publication, table.schema)
    ? undefined
    : listingOf(publication, table.id)?.filter;
}

/** Returns the ids of the columns that one publication sends, in table order. */
export function publishedColumnIds(
  table: TableDescriptor,
  publication?: PublicationDescriptor,
): number[] {
  const ids = publication && listingOf(publication, table.id)?.columnIds;
  const listed = ids && new Set(ids);
  return table.columns
    .filter(({ isHidden, isVirtual }) => !isHidden && !isVirtual)
    .filter(
      ({ id, generatedSql }) =>
        listed?.has(id) ?? (generatedSql === undefined || publication?.sendsGenerated === true),
    )
    .map(({ id }) => id);
}

function commonColumnIds(
  table: TableDescriptor,
  publications: readonly PublicationDescriptor[],
): number[] {
  const lists = publications.map((each) => publishedColumnIds(table, each));
  const [first = publishedColumnIds(table)] = lists;
  if (lists.every((list) => list.join() === first.join())) return first;
  throw notSupported(
    `cannot use different column lists for table "${table.schema}.${table.name}" in different publications`,
  );
}

/** Returns the text of a table's row filter with the current names of the columns. */
export function filterSql(table: TableDescriptor, { sql, columns }: RowFilter): string {
  const current = new Map(
    columns.map(({ id, name }) => [name, table.columns.find((each) => each.id === id)?.name]),
  );
  if ([...current].every(([stored, now]) => stored === now)) return sql;
  const renamed = <T>(node: T): T => {
    if (typeof node !== 'object' || node === null) return node;
    if (Array.isArray(node)) return node.map(renamed) as T;
    const expr = node as Partial<Expr>;
    if (expr.kind === 'column ref')
      return { ...node, parts: expr.parts?.map((name) => current.get(name) ?? name) };
    return Object.fromEntries(Object.entries(node).map(([key, part]) => [key, renamed(part)])) as T;
  };
  return printExpression(renamed(parseExpression(sql)));
}

export function undefinedPublication(name: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `publication "${name}" does not exist`);
}
