/**
 * Cache invalidation: keeps a node's `CatalogCache` consistent with schema changes on other nodes. The node that
 * changes a schema notifies all nodes and waits for them before it answers its client. The client therefore never
 * reaches a gateway that has not seen the change. A node that misses a notification learns that from `NodeRoles`
 * (SCHEMA-2). The sender may have failed before it recorded that, so a node also clears its caches when a peer
 * reconnects.
 *
 * A sender that dies may never reconnect, so a node also refreshes its caches when the schema is in doubt. The reads
 * that refill them wait for the recovery of a prepared change.
 */
import { run } from '../../../base/steps.ts';
import type { KvClient, SchemaListener } from '../../../base/kv/kv-client.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { CatalogCache } from './catalog-cache.ts';
import { ROLES_ID } from '../roles/roles-descriptor.ts';
import { newestAnywhere, newestIn } from './catalog-reads.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import type { NodeRoles } from './node-roles.ts';

interface Timer {
  cancel(): void;
}

interface Scheduler {
  after(delayMs: number, fn: () => void): Timer;
}

/**
 * The delay before each refresh of a schema in doubt. A prepare can reach its leader after a refresh, so the last one
 * follows the outcome horizon of 60 s, after which leaders reject the prepare (TXN-12).
 */
const REFRESH_DELAYS_MS = [0, 2000, 8000, 60_000];
const RETRY_MS = 1000;

export class CatalogInvalidator {
  readonly #kv: KvClient;
  readonly #roles: NodeRoles;
  /** Returns the caches of the databases that the node currently uses. */
  readonly #caches: () => readonly CatalogCache[];
  readonly #signal = new AbortController().signal;
  readonly #scheduler: Scheduler;
  /** The timer of the next or the running refresh. A new doubt replaces it, and starts the series again. */
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(
    kv: KvClient,
    scheduler: Scheduler,
    roles: NodeRoles,
    caches: () => readonly CatalogCache[],
  ) {
    this.#roles = roles;
    this.#scheduler = scheduler;
    this.#kv = kv;
    this.#caches = caches;
  }

  /**
   * Handles an invalidation. `table` is an object's storage id and new version, which is 0 if it was dropped or has
   * moved. Undefined means that anything may have changed.
   */
  async invalidate(table: Parameters<SchemaListener>[0]): Promise<void> {
    if (table === 'in doubt') {
      this.#scheduleRefresh(0);
      return;
    }
    if (table === undefined) {
      for (const cache of this.#caches()) cache.clear();
      // Reload the roles immediately, because sessions are notified of role changes instead of looking them up.
      await this.invalidate({ tableId: ROLES_ID, version: -1 });
      return;
    }
    try {
      await (isFixedOid(table.tableId)
        ? this.#reloadInAllDatabases(table.tableId)
        : this.#reload(table));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      for (const cache of this.#caches()) cache.clear();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #scheduleRefresh(step: number, delayMs = REFRESH_DELAYS_MS[step]): void {
    this.#timer?.cancel();
    if (delayMs === undefined || this.#isStopped) return;
    const timer = this.#scheduler.after(delayMs, () => {
      void this.#tryRefresh().then((isDone) => {
        if (this.#timer !== timer) return;
        if (isDone) this.#scheduleRefresh(step + 1);
        else this.#scheduleRefresh(step, RETRY_MS);
      });
    });
    this.#timer = timer;
  }

  /** Keeps the caches while the catalog is unavailable, because statements on other ranges can still run with them. */
  async #tryRefresh(): Promise<boolean> {
    const roles = { tableId: ROLES_ID, version: -1 };
    try {
      await this.#reload(roles);
      if (this.#isStopped) return true;
      for (const cache of this.#caches()) cache.clear();
      await this.#reload(roles);
      return true;
    } catch (error) {
      ignoreKvError(error);
      return false;
    }
  }

  async #reload({ tableId, version }: TableFence): Promise<void> {
    if (tableId === ROLES_ID) {
      await this.#roles.read();
      return;
    }
    if (this.#caches().some((cache) => cache.byStorageId(tableId)?.version === version)) return;
    const clearCounts = new Map(this.#caches().map((cache) => [cache, cache.clearCount]));
    const found =
      version === 0 ? undefined : await run(newestAnywhere(this.#kv, tableId, this.#signal));
    for (const cache of this.#caches()) {
      if (found === undefined) cache.forget(tableId);
      else if (found.database === cache.database)
        cache.announce(found.descriptor, clearCounts.get(cache) ?? 0);
    }
  }

  /** Reloads a descriptor in every database. A fixed OID does not identify the database that changed. */
  async #reloadInAllDatabases(id: number): Promise<void> {
    const learning = this.#caches().map(async (cache) => {
      const { clearCount } = cache;
      const found = await run(newestIn(this.#kv, cache, id, this.#signal));
      if (found === undefined) cache.forget(id);
      else cache.announce(found, clearCount);
    });
    await Promise.all(learning);
  }
}
