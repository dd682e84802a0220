/**
 * Keeps a node's key store attached to the tables of the `coord` extension, and admits calls to it. It installs the
 * extension only until it has found it once, so that an administrator can drop it, for example before a restore.
 */
import { keyFeedOf, type KeyChange } from '../../../../sql/coord/keys/key-feed.ts';
import { KeyHistory } from '../../../../sql/coord/keys/key-history.ts';
import type { KeyMemory } from '../../../../sql/coord/keys/key-memory.ts';
import { KeyReads } from '../../../../sql/coord/keys/key-reads.ts';
import type { KeyTables } from '../../../../sql/coord/keys/key-tables.ts';
import { KeyWrites } from '../../../../sql/coord/keys/key-writes.ts';
import { isOverloaded } from '../../../../sql/coord/keys/response-memory.ts';
import type { StorePorts } from '../../../../sql/coord/keys/store-ports.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { SQLSTATE } from '../../../../sql/errors/sqlstate.ts';
import type {
  KeyCatalog,
  KeyCatalogVersion,
  KeyRole,
} from '../../../../sql/coord-extension/key-catalog.ts';
import type { Env, Timer } from '../../../../base/env/env.ts';
import { ChangedRights, KvError, SchemaMismatch } from '../../../../base/kv/kv-errors.ts';
import type { SharedFeed } from '../../../../base/kv/shared-feed/shared-feed.ts';
import { isPromise, thenMaybe, type MaybePromise } from '../../../../base/maybe-promise.ts';
import type { EtcdCall } from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import { permissionDenied, translated } from './service-errors.ts';
import type { RightsCheck } from '../../../../base/kv/revocations.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { Compacted } from '../../../../sql/coord/keys/key-errors.ts';
import { isTooOld } from '../../../../sql/coord/keys/key-history.ts';

/** How often the node notices a change of the extension or of privileges, while no call or event makes it look. */
const TICK_MS = 1000;
const HISTORY_INTERVAL_MS = 180_000;
const CATALOG_TRIES_MAX = 5;

export interface KeyStore {
  /** The OID of the database. */
  readonly database: number;
  readonly reads: KeyReads;
  readonly writes: KeyWrites;
  readonly feed: SharedFeed<KeyChange>;
}

export type Caller = EtcdCall;

export interface StoreHostPorts {
  readonly env: Env;
  readonly catalog: KeyCatalog;
  readonly memory: KeyMemory;
  readonly database: string;
  /** Runs `CREATE EXTENSION`. */
  install(): Promise<void>;
  onTick(): void;
}

interface Opened {
  readonly store: KeyStore;
  readonly version: KeyCatalogVersion;
}

export class StoreHost {
  readonly memory: KeyMemory;
  readonly #ports: StoreHostPorts;
  readonly #storePorts: StorePorts;
  readonly #stopping = new AbortController();
  #opened: Opened | undefined;
  #opening: Promise<void> | undefined;
  #wasInstalled = false;
  #timer: Timer | undefined;
  #isMaintaining = false;
  #historyDueMs = 0;
  /** The last failure of the background work, which is logged only once. */
  #problem: string | undefined;

  constructor(ports: StoreHostPorts) {
    const { clock, scheduler } = ports.env;
    this.#ports = ports;
    const { catalog, memory } = ports;
    this.memory = memory;
    this.#storePorts = { kv: catalog.kv, memory, clock, scheduler, signal: this.#stopping.signal };
  }

  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** The store as the node last knew it, without any check. */
  get lastStore(): KeyStore | undefined {
    return this.#opened?.store;
  }

  /** Returns the last store, and opens one only if there is none. */
  async anyStore(): Promise<KeyStore> {
    return this.lastStore ?? (await this.#open()).store;
  }

  start(): void {
    this.#timer = this.#ports.env.scheduler.after(TICK_MS, () => this.start());
    if (!this.#isMaintaining) void this.#maintain();
    this.#ports.onTick();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#stopping.abort();
    this.#opened?.store.feed.close();
  }

  /**
   * Runs `work` if the caller has all `privileges`, which are ACL letters. It runs again after a schema change, and
   * after it has waited for memory. The result is withheld if the replies have revealed a revocation (ACCESS-1). If
   * `privileges` has `r`, the work must not write, because it may then run again.
   */
  call<T>(
    caller: Caller,
    privileges: string,
    work: (store: KeyStore, role: KeyRole) => MaybePromise<T>,
  ): Promise<T> {
    return this.#retrying(caller.memory, ({ store, version }) => {
      const { verifiedTs } = this.#ports.catalog;
      return thenMaybe(work(store, admit(version, caller, privileges)), (result) => {
        return (
          this.#checkSince(version, verifiedTs, caller, privileges)?.then(() => result) ?? result
        );
      });
    });
  }

  /** Like `call`, for work that writes. It must pass `rights` to its transactions, which check them before they commit. */
  write<T>(
    caller: Caller,
    privileges: string,
    work: (store: KeyStore, rights: RightsCheck) => MaybePromise<T>,
  ): Promise<T> {
    return this.#retrying(caller.memory, ({ store, version }) => {
      admit(version, caller, privileges);
      const { verifiedTs } = this.#ports.catalog;
      const check = (): Promise<void> | undefined =>
        this.#checkSince(version, verifiedTs, caller, privileges);
      return work(store, { verifiedTs, afterGather: check, afterRead: check });
    });
  }

  /** Must precede a call that writes outside the store's transactions. It takes a round trip. */
  async confirm(caller: Caller): Promise<void> {
    try {
      await this.#ports.catalog.kv.revocations.gather();
      await caller.confirmLogin?.();
    } catch (error) {
      throw translated(error);
    }
  }

  #checkSince(
    first: KeyCatalogVersion,
    verifiedTs: Timestamp,
    caller: Caller,
    privileges: string,
  ): Promise<void> | undefined {
    if (this.#ports.catalog.kv.revocations.mark <= verifiedTs) return undefined;
    return this.#checkAgain(first, caller, privileges);
  }

  async #checkAgain(first: KeyCatalogVersion, caller: Caller, privileges: string): Promise<void> {
    const { version } = await this.#open();
    admit(version, caller, privileges);
    await caller.confirmLogin?.();
    // The snapshot may lie between a REVOKE and a new GRANT.
    if (
      privileges.includes('r') &&
      !this.#ports.catalog.couldReadSince(first, version, caller.roleOid)
    )
      throw new ChangedRights();
  }

  /** Like `call`, for the node's own work. That needs no role, because any role can lose its privileges. */
  callAsNode<T>(work: (store: KeyStore) => MaybePromise<T>): Promise<T> {
    return this.#retrying(undefined, ({ store }) => work(store));
  }

  /** Returns the current store if the caller still has `privileges`. It waits only after a change of the catalog. */
  recheck(caller: Caller, privileges: string): MaybePromise<KeyStore> {
    return thenMaybe(this.#open(), ({ store, version }) => {
      admit(version, caller, privileges);
      return store;
    });
  }

  /**
   * ACCESS-2: fails unless the caller could already read the keys at `ts`. For the caller, the revisions before its
   * GRANT are compacted. Clients react to that by reading the present.
   */
  requirePastRead(caller: Caller, ts: Timestamp): MaybePromise<void> {
    return thenMaybe(this.#open(), ({ store, version }) => {
      const answer = this.#ports.catalog.couldRead(version, caller.roleOid, ts, this.signal);
      return answer === true ? undefined : requireTrue(answer, store, ts);
    });
  }

  /** Like `requirePastRead`, for a change, which shows the keys both before and after its commit at `ts`. */
  requireChangeRead(caller: Caller, ts: Timestamp): MaybePromise<void> {
    const before = this.requirePastRead(caller, (ts - 1) as Timestamp);
    return thenMaybe(before, () => this.requirePastRead(caller, ts));
  }

  async #retrying<T>(
    memory: Caller['memory'],
    work: (opened: Opened) => MaybePromise<T>,
  ): Promise<T> {
    for (let tries = 1; ;) {
      try {
        const opening = this.#open();
        return await work(isPromise(opening) ? await opening : opening);
      } catch (error) {
        if (isOverloaded(error) && (await memory?.wait()) === true) continue;
        const isOutdated = error instanceof SchemaMismatch || error instanceof ChangedRights;
        if (!isOutdated || tries++ === CATALOG_TRIES_MAX) throw translated(error);
        memory?.clear();
        if (error instanceof SchemaMismatch) this.#ports.catalog.forget(error.tableId);
      }
    }
  }

  #open(): MaybePromise<Opened> {
    if (this.signal.aborted) throw new EtcdError('UNAVAILABLE', 'etcdserver: server stopped');
    const opened = this.#opened;
    if (opened !== undefined && this.#ports.catalog.isCurrent(opened.version)) return opened;
    this.#opening ??= this.#attach().finally(() => (this.#opening = undefined));
    return this.#opening.then(() => this.#open());
  }

  async #attach(): Promise<void> {
    const version = await this.#loadCatalog();
    const { tables, cache } = version;
    let store = this.#opened?.store;
    if (store?.reads.tables.keys.prefix !== tables.keys.prefix) {
      await this.#detach();
      store = await this.#openStore(tables, cache.database);
    }
    store.reads.tables = tables;
    this.#opened = { store, version };
  }

  async #loadCatalog(): Promise<KeyCatalogVersion> {
    const { catalog, database } = this.#ports;
    try {
      const version = await catalog.load(this.signal);
      this.#wasInstalled = true;
      return version;
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      const lacksExtension = error.sqlState === SQLSTATE.UNDEFINED_OBJECT;
      if (!lacksExtension && error.sqlState !== SQLSTATE.INVALID_CATALOG_NAME) throw error;
      if (lacksExtension && !this.#wasInstalled) return this.#install();
      await this.#detach();
      const problem = lacksExtension
        ? `extension "coord" is not installed: run CREATE EXTENSION coord in database "${database}"`
        : error.message;
      throw new EtcdError('FAILED_PRECONDITION', `etcdserver: ${problem}`);
    }
  }

  /** The nodes of a new cluster all do this at once, so a failure counts only if the extension is still missing. */
  async #install(): Promise<KeyCatalogVersion> {
    let failure: unknown;
    await this.#ports.install().catch((error: unknown) => (failure = error));
    try {
      const version = await this.#ports.catalog.load(this.signal);
      this.#wasInstalled = true;
      return version;
    } catch (error) {
      throw failure ?? error;
    }
  }

  async #openStore(tables: KeyTables, database: number): Promise<KeyStore> {
    const ports = this.#storePorts;
    const reads = new KeyReads(ports, tables, await KeyHistory.open(ports, tables));
    const feed = keyFeedOf(ports, tables, () =>
      this.#ports.catalog.forget(tables.keys.fence.tableId),
    );
    return { database, reads, writes: new KeyWrites(ports, reads), feed };
  }

  /** Closes the store of dropped tables. */
  async #detach(): Promise<void> {
    const store = this.#opened?.store;
    await store?.reads.history.release();
    this.#opened = undefined;
    store?.feed.close();
  }

  async #maintain(): Promise<void> {
    const { clock, log } = this.#ports.env;
    this.#isMaintaining = true;
    try {
      const { reads } = (await this.#open()).store;
      if (clock.monotonicMs() >= this.#historyDueMs) {
        await reads.history.advance((await reads.state()).compacted);
        this.#historyDueMs = clock.monotonicMs() + HISTORY_INTERVAL_MS;
      }
      this.#problem = undefined;
    } catch (error) {
      if (error instanceof SchemaMismatch) this.#ports.catalog.forget(error.tableId);
      if (isTransient(error) || this.signal.aborted || this.#problem === String(error)) return;
      this.#problem = String(error);
      log.warn({ error: this.#problem }, 'etcd: the keys are unavailable');
    } finally {
      this.#isMaintaining = false;
    }
  }
}

async function requireTrue(
  couldRead: MaybePromise<boolean>,
  { reads }: KeyStore,
  ts: Timestamp,
): Promise<void> {
  try {
    if (await couldRead) return;
  } catch (error) {
    if (!isTooOld(error)) throw error;
  }
  throw new Compacted(Math.max(ts, reads.knownRevision) + 1);
}

function admit(version: KeyCatalogVersion, { roleOid }: Caller, needed: string): KeyRole {
  const role = version.roleOf(roleOid);
  const { privileges } = role;
  if (privileges === undefined) throw permissionDenied();
  for (const letter of needed) if (!privileges.includes(letter)) throw permissionDenied();
  return role;
}

/** The node reports a start-up or a lost quorum elsewhere. */
function isTransient(error: unknown): boolean {
  if (error instanceof EtcdError) return error.status === 'UNAVAILABLE';
  if (!(error instanceof SqlError)) return error instanceof KvError;
  return error.sqlState === SQLSTATE.CANNOT_CONNECT_NOW || error.sqlState === SQLSTATE.SYSTEM_ERROR;
}
