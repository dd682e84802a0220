/**
 * Serves the rows of system tables to a session. A node caches the last few versions of the catalog in full
 * (`SystemCatalogs`). Each statement makes one read to find out which version its snapshot sees.
 */
import { must } from '../../src/base/assert.ts';
import { run } from '../../src/base/steps.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../src/base/maybe-promise.ts';
import type { Counters } from '../../src/base/counters.ts';
import type { LongWork } from '../../src/base/long-work.ts';
import type { KvCursor, TableFence } from '../../src/base/kv/kv-client.ts';
import { SortedRows } from '../introspection/sorted-rows.ts';
import type { SystemTables } from '../introspection/system-catalog.ts';
import { LatestTables, SystemCatalog } from '../introspection/system-catalog.ts';
import type { TxnCatalog } from '../catalog/txn-catalog.ts';
import type { RowSource } from '../exec/operators/scan-operators.ts';
import { LruCache } from './lru-cache.ts';
import type { SessionContext } from './session-context.ts';
import { withCatalog, withNewestCatalog } from './table-lookup.ts';
import type { CatalogCache } from '../catalog/catalog-cache.ts';
import type { CatalogState, StatePorts } from './catalog-state.ts';
import { readState } from './catalog-state.ts';
import type { TemporaryStore } from '../catalog/temporary/temporary-store.ts';

/** Number of catalog versions cached: the newest, and older ones that transactions with older snapshots still see. */
const STATES_MAX = 3;
const PG_STATISTIC = 2619;
const NO_ROWS = new SortedRows([]);

interface Version {
  readonly name: string;
  readonly state: CatalogState;
  readonly found: SystemCatalog;
}

/** A node's cache of one database's catalog: the most recent versions. Each is derived from an earlier one. */
export class SystemCatalogs {
  readonly #ports: StatePorts;
  readonly #tables: LatestTables;
  readonly #shared = new LruCache<string, Version>(STATES_MAX);
  /** Private catalog states, for transactions that have changed the schema and for sessions with temporary objects. */
  readonly #private = new WeakMap<TxnCatalog | TemporaryStore, Version>();
  #latest: CatalogState | undefined;

  /** `tables` is shared by the whole node, and has the rows that are the same in all databases. */
  constructor(work: LongWork, tables: SystemTables, cache: CatalogCache, counters: Counters) {
    this.#tables = new LatestTables(tables);
    this.#ports = {
      work,
      cache,
      counters,
      onReplaced: (bytes) => this.#tables.noteReplaced(bytes),
    };
  }

  *seenBy(catalog: TxnCatalog): Steps<SystemCatalog> {
    const stored = yield* catalog.withoutReadSet(catalog.version());
    const name = `${stored} ${this.#ports.cache.statisticsVersion}`;
    // A state with uncommitted changes must not be cached under its version. Other changes may commit before this
    // transaction does, and that version would then include them too.
    const { hasChanged, temporary } = catalog;
    const owner = hasChanged ? catalog : temporary?.isInUse === true ? temporary : undefined;
    if (owner !== undefined)
      return yield* this.#privateTo(owner, catalog, `${name} ${temporary?.version}`);
    const known = this.#shared.get(name);
    if (known !== undefined) {
      // A state that is known to hold at a later snapshot stays usable after older row versions are collected.
      if (known.state.schema === this.#latest?.schema)
        this.#latest = { ...known.state, view: catalog.view };
      return known.found;
    }
    const read = yield* this.#read(catalog, name, this.#latest);
    // Another session may have cached the same version during the read.
    const version = this.#shared.get(name) ?? read;
    this.#shared.set(name, version);
    return version.found;
  }

  *#privateTo(
    owner: TxnCatalog | TemporaryStore,
    catalog: TxnCatalog,
    name: string,
  ): Steps<SystemCatalog> {
    const known = this.#private.get(owner);
    if (known?.name === name) return known.found;
    const version = yield* this.#read(catalog, name, known?.state ?? this.#latest);
    this.#private.set(owner, version);
    return version.found;
  }

  *#read(catalog: TxnCatalog, name: string, from: CatalogState | undefined): Steps<Version> {
    const state = yield* readState(this.#ports, catalog, from);
    this.#latest = state;
    return { name, state, found: new SystemCatalog(state.schema, this.#tables) };
  }
}

export function* systemCatalog(ctx: SessionContext): Steps<SystemCatalog> {
  return yield* withCatalog(ctx, (catalog) => ctx.shared.systemCatalogs.seenBy(catalog));
}

/** Returns the current system catalog, even in a historical transaction. */
export function newestSystemCatalog(ctx: SessionContext): Steps<SystemCatalog> {
  return withNewestCatalog(ctx, (catalog) => ctx.shared.systemCatalogs.seenBy(catalog));
}

/**
 * Returns a source of system table rows for one statement. The catalog is read when the first row is requested. `then`
 * selects a historical catalog.
 */
export function openSystemRows(ctx: SessionContext, then?: TxnCatalog): RowSource {
  const find = (): MaybePromise<SystemCatalog> =>
    run(then === undefined ? systemCatalog(ctx) : ctx.shared.systemCatalogs.seenBy(then));
  let catalog: MaybePromise<SystemCatalog> | undefined;
  const use = <T>(
    table: TableFence | undefined,
    read: (rows: SortedRows) => MaybePromise<T>,
  ): MaybePromise<T> => {
    const { tableId } = must(table, 'the system table does not exist');
    // Historical statistics contain column values that current privileges cannot protect, so only superusers see them.
    const isPast = then !== undefined || ctx.block?.asOf !== undefined;
    if (isPast && tableId === PG_STATISTIC && ctx.clientPrivileges !== undefined)
      return read(NO_ROWS);
    const rows = thenMaybe((catalog ??= find()), (found) => found.rows(tableId));
    return thenMaybe(rows, read);
  };
  return {
    get: (key, table) => use(table, (rows) => rows.get(key)),
    getMany: (keys, table) => use(table, (rows) => keys.map((key) => rows.get(key))),
    scan: (span, table, options) => {
      let cursor: KvCursor | undefined;
      return {
        next: () => use(table, (rows) => (cursor ??= rows.scan(span, options)).next()),
        close: () => cursor?.close(),
      };
    },
  };
}
