/** Says which tables a range holds, and names it after them, such as `shop.orders and 3 more`. */
import { indexPrefix, indexPrefixOf, TABLES_SPAN, tableSpan } from '../../base/kv/keyspace.ts';
import type { Key, Span } from '../../base/span.ts';
import { prefixSpan, spansOverlap } from '../../base/span.ts';
import type { IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import { FIRST_SCHEMA } from '../catalog/store/catalog-entries.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import { DEFAULT_FORMAT } from '../types/format-context.ts';
import { formatIndexKey } from '../session/statements/range-statements.ts';
import type { DatabaseTables } from './table-directory.ts';
import { must } from '../../base/assert.ts';

export interface PlacedTable {
  readonly database: string;
  readonly table: TableDescriptor;
}

export class RangeContents {
  /** In key order. */
  readonly #tables: readonly PlacedTable[];
  /** Names include the database unless only one database has tables. */
  readonly #namesDatabases: boolean;

  constructor(databases: readonly Pick<DatabaseTables, 'database' | 'tables'>[]) {
    this.#tables = databases
      .flatMap(({ database: { name }, tables }) =>
        tables.map((table) => ({ database: name, table })),
      )
      .sort((a, b) => storageIdOf(a.table) - storageIdOf(b.table));
    this.#namesDatabases = databases.filter(({ tables }) => tables.length > 0).length > 1;
  }

  /** Returns the tables whose rows or index entries may be in the span, in key order. */
  tablesIn(span: Span): readonly PlacedTable[] {
    const from = this.#firstWhere(({ end }) => end > span.start);
    const to = this.#firstWhere(({ start }) => start >= span.end);
    // Only the first and the last table can be cut by a bound.
    return this.#tables
      .slice(from, to)
      .filter(({ table }, i) => (i > 0 && i < to - from - 1) || indexesIn(table, span).length > 0);
  }

  /** Names a range. Tables that `isNamed` rejects are only counted. */
  nameOf(range: Span, isNamed: (placed: PlacedTable) => boolean = () => true): string {
    const tables = this.tablesIn(range);
    const named = tables.filter(isNamed);
    const [first] = named;
    const hasSystem = range.start < TABLES_SPAN.start;
    if (tables.length === 0) return hasSystem ? 'system' : 'no tables';
    const prefix = hasSystem ? 'system and ' : '';
    if (first !== undefined && tables.length === 1)
      return prefix + this.tableName(first) + onlyIndexText(first.table, range);
    const databases = new Set(tables.map(({ database }) => database)).size;
    const across = databases > 1 ? ` in ${databases} databases` : '';
    if (first !== undefined && !hasSystem)
      return `${this.tableName(first)} and ${tables.length - 1} more${across}`;
    const isInOne = first !== undefined && databases === 1 && this.#namesDatabases;
    const where = isInOne ? ` in ${quoteIdentifier(first.database)}` : across;
    return `${prefix}${tables.length} ${tables.length === 1 ? 'table' : 'tables'}${where}`;
  }

  /** Returns a name such as `orders`, `shop.orders` or `shop.archive.orders`. The schema `public` is left out. */
  tableName({ database, table: { schema, name } }: PlacedTable): string {
    const parts = [
      ...(this.#namesDatabases ? [database] : []),
      ...(schema === FIRST_SCHEMA ? [] : [schema]),
      name,
    ];
    return parts.map(quoteIdentifier).join('.');
  }

  /**
   * Returns the column values in a range bound, such as `(7, north)`, and the index that they belong to. Returns
   * undefined if the bound is not inside an index. The values are user data, so the caller must check privileges.
   */
  valuesAt(bound: Key): (PlacedTable & { index: IndexDescriptor; text: string }) | undefined {
    const placed = this.#tables[this.#firstWhere(({ end }) => end > bound)];
    const prefix = indexPrefixOf(bound);
    if (placed === undefined || prefix === bound) return undefined;
    const { table } = placed;
    const index = indexesOf(table).find(({ id }) => indexPrefix(storageIdOf(table), id) === prefix);
    return index && { ...placed, index, text: formatIndexKey(DEFAULT_FORMAT, bound, table, index) };
  }

  #firstWhere(isReached: (table: Span) => boolean): number {
    let [low, high] = [0, this.#tables.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isReached(tableSpan(storageIdOf(must(this.#tables[middle]).table)))) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

function indexesOf({ primary, indexes }: TableDescriptor): readonly IndexDescriptor[] {
  return [primary, ...indexes];
}

function indexesIn(table: TableDescriptor, span: Span): readonly IndexDescriptor[] {
  return indexesOf(table).filter(({ id }) =>
    spansOverlap(span, prefixSpan(indexPrefix(storageIdOf(table), id))),
  );
}

/** Names the index if the range has nothing else of the table. */
function onlyIndexText(table: TableDescriptor, range: Span): string {
  const [only, other] = indexesIn(table, range);
  if (only === undefined || other !== undefined || only === table.primary) return '';
  return ` (index ${quoteIdentifier(only.name)})`;
}
