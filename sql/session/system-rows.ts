/**
 * System tables as a session reads them. A node keeps the newest states of the catalog whole (`SystemCatalogs`); each
 * statement asks by one read which of them its snapshot has.
 */
import { must } from '../../src/base/assert.ts';
import { run } from '../../src/base/steps.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../src/base/maybe-promise.ts';
import type { Key } from '../../src/base/span.ts';
import type { LongWork } from '../../src/base/long-work.ts';
import type { KvCursor, KvRow, TableFence } from '../../src/kv/kv-client.ts';
import { decodeDescriptor } from '../catalog/descriptor-codec.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { SchemaSnapshot } from '../introspection/schema-snapshot.ts';
import { SortedRows } from '../introspection/sorted-rows.ts';
import type { SystemTables } from '../introspection/system-catalog.ts';
import { SystemCatalog } from '../introspection/system-catalog.ts';
import type { TxnCatalog } from '../catalog/txn-catalog.ts';
import type { RowSource } from '../exec/operators/scan-operators.ts';
import { LruCache } from './lru-cache.ts';
import type { SessionContext } from './session-context.ts';
import { withCatalog, withNewestCatalog } from './table-lookup.ts';
import type { CatalogCache } from '../catalog/catalog-cache.ts';
import { seenFrom } from '../catalog/catalog-cache.ts';
import { SHOWN_TEMPORARY_SCHEMA, TEMPORARY_IDS } from '../catalog/temporary/temporary-ids.ts';
import type { TemporaryStore } from '../catalog/temporary/temporary-store.ts';

/** The newest, and those that transactions with older snapshots or changes of their own still see. */
const STATES_MAX = 3;
const PG_STATISTIC = 2619;
const NO_ROWS = new SortedRows([]);

interface Decoded {
  readonly value: Uint8Array;
  readonly stored: Descriptor;
  /** With the newest statistics. */
  readonly descriptor: Descriptor;
}

interface OwnState {
  readonly version: string;
  readonly found: SystemCatalog;
}

/** What a node keeps of a database: the newest states of the catalog by their versions, and what they were made from. */
export class SystemCatalogs {
  readonly #work: LongWork;
  readonly #cache: CatalogCache;
  readonly #tables: SystemTables;
  readonly #states = new LruCache<string, SystemCatalog>(STATES_MAX);
  /** Of transactions that have changed the schema, and sessions with temporary objects: nobody else sees these. */
  readonly #own = new WeakMap<TxnCatalog | TemporaryStore, OwnState>();
  #decoded: ReadonlyMap<Key, Decoded> = new Map();

  /** `tables`: the node's, with the rows that are the same in all databases. */
  constructor(work: LongWork, tables: SystemTables, cache: CatalogCache) {
    this.#cache = cache;
    this.#work = work;
    this.#tables = tables;
  }

  *seenBy(catalog: TxnCatalog): Steps<SystemCatalog> {
    const version = `${yield* catalog.aside(catalog.version())} ${this.#cache.statisticsVersion}`;
    // NB: what others change meanwhile may be committed before this transaction, and its version is then that of all.
    const { hasChanged, temporary } = catalog;
    const owner = hasChanged ? catalog : temporary?.isInUse === true ? temporary : undefined;
    if (owner !== undefined)
      return yield* this.#ownState(catalog, owner, `${version} ${temporary?.version}`);
    const known = this.#states.get(version);
    if (known !== undefined) return known;
    const schema = yield* this.#read(catalog);
    // Others may have asked for the same one.
    const found = this.#states.get(version) ?? new SystemCatalog(schema, this.#tables);
    this.#states.set(version, found);
    return found;
  }

  *#ownState(
    catalog: TxnCatalog,
    owner: TxnCatalog | TemporaryStore,
    version: string,
  ): Steps<SystemCatalog> {
    const known = this.#own.get(owner);
    if (known?.version === version) return known.found;
    const found = new SystemCatalog(yield* this.#read(catalog), this.#tables);
    this.#own.set(owner, { version, found });
    return found;
  }

  *#read(catalog: TxnCatalog): Steps<SchemaSnapshot> {
    const schemas = yield* catalog.aside(catalog.schemas());
    const rows = yield* catalog.aside(catalog.rows());
    const extensions = yield* catalog.aside(catalog.extensions());
    const comments = yield* catalog.aside(catalog.comments());
    const { temporary } = catalog;
    const descriptors = [...(yield* this.#decode(rows)), ...(temporary?.all() ?? [])];
    if (temporary?.isInUse === true)
      schemas.push({ name: SHOWN_TEMPORARY_SCHEMA, oid: TEMPORARY_IDS.first });
    return new SchemaSnapshot(schemas, descriptors, extensions, comments);
  }

  /** Descriptors that are as they were stay the same objects, with all that is made of them. */
  *#decode(rows: readonly KvRow[]): Steps<readonly Descriptor[]> {
    const decoded = new Map<Key, Decoded>();
    for (const { key, value } of rows) {
      let known = this.#decoded.get(key);
      if (known === undefined || Buffer.compare(known.value, value) !== 0) {
        const stored = seenFrom(this.#cache.database, decodeDescriptor(value));
        known = { value, stored, descriptor: stored };
        yield* this.#work.giveWay();
      }
      decoded.set(key, this.#withStatistics(known));
    }
    this.#decoded = decoded;
    return [...decoded.values()].map(({ descriptor }) => descriptor);
  }

  #withStatistics(known: Decoded): Decoded {
    const { stored, descriptor } = known;
    if (stored.kind !== 'table' || descriptor.kind !== 'table') return known;
    const statistics = this.#cache.statisticsOf(stored);
    if (statistics === descriptor.statistics) return known;
    return { ...known, descriptor: { ...stored, statistics } };
  }
}

export function* systemCatalog(ctx: SessionContext): Steps<SystemCatalog> {
  return yield* withCatalog(ctx, (catalog) => ctx.shared.systemCatalogs.seenBy(catalog));
}

/** Today's, even in a block that reads the past. */
export function newestSystemCatalog(ctx: SessionContext): Steps<SystemCatalog> {
  return withNewestCatalog(ctx, (catalog) => ctx.shared.systemCatalogs.seenBy(catalog));
}

/** For one statement: the catalog is found when the first row is asked for. `then`: as it was at another time. */
export function openSystemRows(ctx: SessionContext, then?: TxnCatalog): RowSource {
  const find = (): MaybePromise<SystemCatalog> =>
    run(then === undefined ? systemCatalog(ctx) : ctx.shared.systemCatalogs.seenBy(then));
  let catalog: MaybePromise<SystemCatalog> | undefined;
  const use = <T>(
    table: TableFence | undefined,
    read: (rows: SortedRows) => MaybePromise<T>,
  ): MaybePromise<T> => {
    const { tableId } = must(table, 'a table of the system');
    // Old statistics have values of columns that today's privileges say nothing about.
    const isPast = then !== undefined || ctx.block?.asOf !== undefined;
    if (isPast && tableId === PG_STATISTIC && ctx.clientRights !== undefined) return read(NO_ROWS);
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
