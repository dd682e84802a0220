/**
 * A node caches the last few versions of each database's catalog in full, for the system tables. Each statement makes
 * one read to find out which version its snapshot sees.
 */
import { type Steps, run, wait } from '../../../base/steps.ts';
import type { Counters } from '../../../base/counters.ts';
import type { LongWork } from '../../../base/long-work.ts';
import type { ServerVersion } from '../../catalog/system/server-version.ts';
import type { SystemTables } from '../../pg-catalog/system-catalog.ts';
import { LatestTables, SystemCatalog } from '../../pg-catalog/system-catalog.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { CatalogCache } from '../../catalog/store/catalog-cache.ts';
import type { CatalogState, StatePorts } from './catalog-state.ts';
import { readState } from './catalog-state.ts';
import type { TemporaryStore } from '../../catalog/temporary/temporary-store.ts';
import { Charge } from '../../../base/cache/cache-pool.ts';
import { Slots } from '../../../base/slots.ts';
import { sessionBlockerId, sessionWait } from '../../../base/waits.ts';
import { cancellationOf } from '../../../base/cancellation.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Number of catalog versions cached: the newest, and older ones that transactions with older snapshots still see. */
const STATES_MAX = threshold('system-catalogs.STATES_MAX', 3, 1);

interface Label {
  readonly schemaVersion: string;
  /** The cache key. It also covers the statistics, whose version differs between nodes. */
  readonly name: string;
}

interface Version {
  readonly name: string;
  readonly state: CatalogState;
  readonly found: SystemCatalog;
}

/** A node's cache of one database's catalog: the most recent versions. Each is derived from an earlier one. */
export class SystemCatalogs {
  readonly #ports: StatePorts;
  #tables: LatestTables;
  readonly #shared = new LruCache<string, Version>(STATES_MAX.value);
  /** Private catalog states, for transactions that have changed the schema and for sessions with temporary objects. */
  #private = new WeakMap<TxnCatalog | TemporaryStore, Version>();
  #latest: CatalogState | undefined;
  /** For the latest state. The others share most of their memory with it. */
  readonly #charge: Charge;
  /** Sessions that find the cache empty take turns, so that they do not each build a copy of the catalog. */
  readonly #firstRead = new Slots(1);
  #firstReader: readonly string[] = [];

  /** `tables` is shared by the whole node, and has the rows that are the same in all databases. */
  constructor(
    work: LongWork,
    tables: SystemTables,
    cache: CatalogCache,
    counters: Counters,
    serverVersion: ServerVersion,
  ) {
    this.#charge = new Charge(cache.memory.catalogs, { evict: () => this.clear() });
    this.#tables = new LatestTables(tables, this.#charge);
    this.#ports = {
      serverVersion,
      work,
      cache,
      counters,
      onReplaced: (bytes) => this.#tables.noteReplaced(bytes),
    };
  }

  clear(): void {
    this.#charge.release();
    this.#shared.clear();
    this.#private = new WeakMap();
    this.#latest = undefined;
    this.#tables.close();
    this.#tables = new LatestTables(this.#tables.builders, this.#charge);
  }

  *seenBy(catalog: TxnCatalog): Steps<SystemCatalog> {
    this.#charge.isUsed = true;
    // Another session's read may be waiting for this transaction's writes, or for a leader that an old snapshot does
    // not need.
    if (this.#latest !== undefined || catalog.isPrivate || catalog.isHistorical)
      return yield* this.#find(catalog);
    const session = cancellationOf(catalog.signal);
    const read = (): MaybePromise<SystemCatalog> => {
      this.#firstReader = [sessionBlockerId(session.group?.processId ?? 0)];
      return run(this.#find(catalog));
    };
    const waiter = this.#firstRead.hasFree ? undefined : session;
    const reading = this.#firstRead.run(read, catalog.signal);
    return yield* wait(sessionWait(waiter, 'catalog wait', reading, () => this.#firstReader));
  }

  *#find(catalog: TxnCatalog): Steps<SystemCatalog> {
    const stored = yield* catalog.withoutReadSet(catalog.version());
    const { hasChanged, temporary } = catalog;
    const schemaVersion = temporary?.isInUse === true ? `${stored} ${temporary.version}` : stored;
    const label = {
      schemaVersion,
      name: `${schemaVersion} ${this.#ports.cache.statistics.version}`,
    };
    const { name } = label;
    // A state with uncommitted changes must not be cached under its version. Other changes may commit before this
    // transaction does, and that version would then include them too.
    const owner = hasChanged ? catalog : temporary?.isInUse === true ? temporary : undefined;
    if (owner !== undefined) return yield* this.#privateTo(owner, catalog, label);
    const known = this.#shared.get(name);
    if (known !== undefined) {
      // A state that is known to hold at a later snapshot stays usable after older row versions are collected.
      if (known.state.schema === this.#latest?.schema)
        this.#latest = { ...known.state, view: catalog.view };
      return known.found;
    }
    const read = yield* this.#read(catalog, label, this.#latest);
    // Another session may have cached the same version during the read.
    const version = this.#shared.get(name) ?? read;
    this.#shared.set(name, version);
    return version.found;
  }

  *#privateTo(
    owner: TxnCatalog | TemporaryStore,
    catalog: TxnCatalog,
    label: Label,
  ): Steps<SystemCatalog> {
    const known = this.#private.get(owner);
    if (known?.name === label.name) return known.found;
    const version = yield* this.#read(catalog, label, known?.state ?? this.#latest);
    this.#private.set(owner, version);
    return version.found;
  }

  *#read(
    catalog: TxnCatalog,
    { name, schemaVersion }: Label,
    from: CatalogState | undefined,
  ): Steps<Version> {
    const state = yield* readState(this.#ports, catalog, from);
    this.#latest = state;
    this.#charge.resize(state.bytes);
    return {
      name,
      state,
      found: new SystemCatalog(
        state.schema,
        schemaVersion,
        this.#tables,
        state.hidden,
        state.columnCount,
      ),
    };
  }
}
