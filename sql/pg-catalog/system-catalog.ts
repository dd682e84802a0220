/**
 * The tables of `pg_catalog` for one version of the schema. They are read by key and by span like any other table, but
 * from this node's memory. A table's rows are built when it is first read.
 */
import { assert } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import { type MaybePromise, thenMaybe } from '../../base/maybe-promise.ts';
import { lazy } from '../../base/lazy.ts';
import { type Span, prefixSpan, spanCovers } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { run } from '../../base/steps.ts';
import type { LongWork } from '../../base/long-work.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import type { SortedRows, TableRows } from './sorted-rows.ts';
import { isSystemRelation, systemRelation } from '../catalog/system/system-table.ts';
import type { BuiltTable } from './system-table-rows.ts';
import { SystemTableRows } from './system-table-rows.ts';
import { type SystemRow, rowMaker } from '../catalog/system/system-row.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import { type CachePool, Charge } from '../../base/cache/cache-pool.ts';
import { AttributeRows } from './attribute-rows.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * A table that is not read again keeps an old snapshot in memory. It is dropped once descriptors of this total
 * size have been replaced since it was built.
 */
const OUTDATED_BYTES_MAX = threshold('system-catalog.OUTDATED_BYTES_MAX', 4 * 1024 * 1024, 1024);

/** `pg_attribute` is computed as it is read if it would take more than this fraction of its pool. */
const ATTRIBUTES_FRACTION = 1 / 4;
/** Estimated size of `pg_attribute` for each column, including a share of the system columns and index columns. */
const ATTRIBUTE_BYTES = 1000;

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

/** The tables that one statement has read. It keeps them, so that an eviction does not make it build one again. */
export type PinnedTables = Map<number, SortedRows>;

export class SystemCatalog {
  readonly schema: SchemaSnapshot;
  /** The schema version, and that of the session's temporary objects if it has any. Nodes agree on it. */
  readonly version: string;
  /** The tables of large objects, if the database has them. Their rows are too many to keep in memory. */
  readonly hidden: readonly TableDescriptor[];
  readonly #tables: LatestTables;
  readonly #computesAttributes: boolean;
  #attributes: AttributeRows | undefined;
  readonly #building = new Map<number, Promise<SortedRows>>();

  constructor(
    schema: SchemaSnapshot,
    version: string,
    tables: LatestTables,
    hidden: readonly TableDescriptor[] = [],
    columnCount = 0,
  ) {
    this.#computesAttributes =
      columnCount * ATTRIBUTE_BYTES > tables.pool.bytesMax * ATTRIBUTES_FRACTION;
    this.hidden = hidden;
    this.schema = schema;
    this.version = version;
    this.#tables = tables;
  }

  /** Returns the rows of a table. With `span`, rows outside it may be missing. */
  rows(tableId: number, span?: Span, pinned?: PinnedTables): MaybePromise<TableRows> {
    const { schema } = this;
    if (tableId === PG_ATTRIBUTE && this.#computesAttributes)
      return (this.#attributes ??= new AttributeRows(
        schema,
        this.#tables.builders.of(tableId, schema),
      ));
    const isOfUser =
      tableId === PG_ATTRIBUTE && span !== undefined && spanCovers(userAttributeSpan(), span);
    const id = isOfUser ? USER_ATTRIBUTES : tableId;
    return (
      pinned?.get(id) ??
      thenMaybe(this.#find(id), (rows) => {
        pinned?.set(id, rows);
        return rows;
      })
    );
  }

  /** Returns a table whose rows change without a schema change. It is not cached. */
  withRows(tableId: number, rows: Iterable<SystemRow>): Steps<SortedRows> {
    return this.#tables.builders.of(tableId, this.schema).withRows(rows);
  }

  #find(id: number): MaybePromise<SortedRows> {
    const known = this.#building.get(id);
    if (known !== undefined) return known;
    const found = run(this.#tables.rows(id, this.schema));
    if (!(found instanceof Promise)) return found;
    const building = found.finally(() => this.#building.delete(id));
    this.#building.set(id, building);
    return building;
  }
}

interface CachedTable {
  readonly table: BuiltTable;
  readonly atBytes: number;
  /** The rows in the snapshots that are still in use. They share most pages with `table`. */
  readonly versions: WeakMap<SchemaSnapshot, SortedRows>;
  readonly charge: Charge;
}

/** The most recently built contents of each system table in one database. The next version is derived from them. */
export class LatestTables {
  readonly builders: SystemTables;
  readonly pool: CachePool;
  readonly #snapshotCharge: Charge;
  readonly #built = new Map<number, CachedTable>();
  #replacedBytes = 0;
  #isClosed = false;

  constructor(builders: SystemTables, snapshotCharge: Charge) {
    this.#snapshotCharge = snapshotCharge;
    this.builders = builders;
    this.pool = snapshotCharge.pool;
  }

  *rows(id: number, schema: SchemaSnapshot): Steps<SortedRows> {
    const cached = this.#built.get(id);
    if (cached !== undefined) cached.charge.isUsed = true;
    const known = cached?.versions.get(schema);
    if (known !== undefined) return known;
    const [tableId, firstId] = id === USER_ATTRIBUTES ? [PG_ATTRIBUTE, FIRST_OBJECT_ID] : [id, 0];
    const table = yield* this.builders.of(tableId, schema).in(schema, cached?.table, firstId);
    this.#keep(id, table);
    return table.rows;
  }

  #keep(id: number, table: BuiltTable): void {
    if (this.#isClosed) return;
    const { versions = new WeakMap<SchemaSnapshot, SortedRows>(), charge = this.#newCharge(id) } =
      this.#built.get(id) ?? {};
    versions.set(table.schema, table.rows);
    this.#built.set(id, { table, atBytes: this.#replacedBytes, versions, charge });
    charge.resize(table.bytes);
  }

  #newCharge(id: number): Charge {
    return new Charge(this.pool, { evict: () => this.#built.delete(id) }, this.#snapshotCharge);
  }

  noteReplaced(bytes: number): void {
    this.#replacedBytes += bytes;
    for (const { atBytes, charge } of this.#built.values()) {
      if (this.#replacedBytes - atBytes > OUTDATED_BYTES_MAX.value) charge.evict();
    }
  }

  /** Stops caching, because a table would keep its evicted snapshot alive. Running statements can still build tables. */
  close(): void {
    this.#isClosed = true;
    for (const { charge } of this.#built.values()) charge.evict();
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
    return this.#tables.getOrInsertComputed(
      found,
      () => new SystemTableRows(found, this.#work, this.#counters),
    );
  }
}
