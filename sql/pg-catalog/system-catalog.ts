/**
 * The tables of `pg_catalog` for one version of the schema. They are read by key and by span like any other table, but
 * from this node's memory. A table's rows are built when it is first read.
 */
import { assert } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { lazy } from '../../base/lazy.ts';
import { type Span, prefixSpan, spanCovers } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { run } from '../../base/steps.ts';
import type { LongWork } from '../../base/long-work.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import type { SortedRows } from './sorted-rows.ts';
import { isSystemRelation, systemRelation } from '../catalog/system/system-table.ts';
import type { BuiltTable } from './system-table-rows.ts';
import { SystemTableRows } from './system-table-rows.ts';
import { type SystemRow, rowMaker } from '../catalog/system/system-row.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { codecOf } from '../exec/tables/table-codec.ts';

/**
 * A table that is not read again keeps an old snapshot in memory. It is dropped once descriptors of this total encoded
 * size have been replaced since it was built.
 */
const OUTDATED_BYTES_MAX = 4 * 1024 * 1024;

const PG_ATTRIBUTE = 1249;
/**
 * The id under which `pg_attribute` is kept without the 2,000 columns of the system relations, which few queries read.
 * System relations and their indexes have OIDs below `FIRST_OBJECT_ID`, so no omitted row lies in `userAttributeSpan`.
 * Only scans within that span use this table. `system-catalogs.test.ts` compares it with the whole one.
 */
const USER_ATTRIBUTES = -PG_ATTRIBUTE;

/** The primary keys of `USER_ATTRIBUTES`. They begin with `attrelid`, and are the same in all server versions. */
const userAttributeSpan = lazy((): Span => {
  const table = systemRelation('pg_catalog', 'pg_attribute');
  assert(table?.kind === 'table', 'pg_attribute is not a table');
  const codec = codecOf(table);
  const lastSystemRow = rowMaker(table)({ attrelid: FIRST_OBJECT_ID - 1, attnum: 2 ** 15 - 1 });
  return { start: codec.primaryKey(lastSystemRow), end: prefixSpan(codec.prefix).end };
});

export class SystemCatalog {
  readonly schema: SchemaSnapshot;
  /** The tables of large objects, if the database has them. Their rows are too many to keep in memory. */
  readonly hidden: readonly TableDescriptor[];
  readonly #tables: LatestTables;
  readonly #rows = new Map<number, MaybePromise<SortedRows>>();

  constructor(
    schema: SchemaSnapshot,
    tables: LatestTables,
    hidden: readonly TableDescriptor[] = [],
  ) {
    this.hidden = hidden;
    this.schema = schema;
    this.#tables = tables;
  }

  /** Returns the rows of a table. With `span`, rows outside it may be missing. */
  rows(tableId: number, span?: Span): MaybePromise<SortedRows> {
    if (tableId === PG_ATTRIBUTE && span !== undefined && spanCovers(userAttributeSpan(), span))
      return this.rows(USER_ATTRIBUTES);
    const known = this.#rows.get(tableId);
    if (known !== undefined) return known;
    const found = run(this.#find(tableId));
    if (found instanceof Promise) this.#rows.set(tableId, found);
    return found;
  }

  /** Returns a table whose rows change without a schema change. It is not cached. */
  withRows(tableId: number, rows: Iterable<SystemRow>): Steps<SortedRows> {
    return this.#tables.builders.of(tableId, this.schema).withRows(rows);
  }

  *#find(tableId: number): Steps<SortedRows> {
    const rows = yield* this.#tables.rows(tableId, this.schema);
    this.#rows.set(tableId, rows);
    return rows;
  }
}

/** The most recently built contents of each system table in one database. The next version is derived from them. */
export class LatestTables {
  readonly builders: SystemTables;
  readonly #built = new Map<number, { readonly table: BuiltTable; readonly atBytes: number }>();
  #replacedBytes = 0;

  constructor(builders: SystemTables) {
    this.builders = builders;
  }

  *rows(id: number, schema: SchemaSnapshot): Steps<SortedRows> {
    const [tableId, firstId] = id === USER_ATTRIBUTES ? [PG_ATTRIBUTE, FIRST_OBJECT_ID] : [id, 0];
    const builder = this.builders.of(tableId, schema);
    const table = yield* builder.in(schema, this.#built.get(id)?.table, firstId);
    this.#built.set(id, { table, atBytes: this.#replacedBytes });
    return table.rows;
  }

  noteReplaced(bytes: number): void {
    this.#replacedBytes += bytes;
    for (const [id, { atBytes }] of this.#built) {
      if (this.#replacedBytes - atBytes > OUTDATED_BYTES_MAX) this.#built.delete(id);
    }
  }
}

/** A node's builders of system tables. All databases share them, and with them the rows of built-in objects. */
export class SystemTables {
  readonly #work: LongWork;
  readonly #counters: Counters;
  readonly #tables = new Map<TableDescriptor, SystemTableRows>();

  constructor(work: LongWork, counters: Counters) {
    this.#work = work;
    this.#counters = counters;
  }

  of(id: number, schema: SchemaSnapshot): SystemTableRows {
    const found = schema.relation(id);
    assert(found?.kind === 'table' && isSystemRelation(found), 'the table is not a system table');
    let table = this.#tables.get(found);
    if (table === undefined) {
      table = new SystemTableRows(found, this.#work, this.#counters);
      this.#tables.set(found, table);
    }
    return table;
  }
}
