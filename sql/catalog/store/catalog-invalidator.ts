/**
 * Cache invalidation: keeps a node's `CatalogCache` consistent with schema changes on other nodes. The node that
 * changes a schema notifies all nodes and waits for them before it answers its client. The client therefore never
 * reaches a gateway that has not seen the change. A node that misses a notification must have lost its connection to
 * the sender, so a node clears its caches whenever a peer reconnects.
 */
import { run } from '../../../base/steps.ts';
import type { KvClient, TableFence } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { CatalogCache } from './catalog-cache.ts';
import { ROLES_ID } from '../roles/roles-descriptor.ts';
import { newestAnywhere, newestIn } from './catalog-reads.ts';
import { isFixedOid } from '../../types/enumeration.ts';

export class CatalogInvalidator {
  readonly #kv: KvClient;
  /** Returns the caches of the databases that the node currently uses. */
  readonly #caches: () => readonly CatalogCache[];
  readonly #signal = new AbortController().signal;

  constructor(kv: KvClient, caches: () => readonly CatalogCache[]) {
    this.#kv = kv;
    this.#caches = caches;
  }

  /**
   * Handles an invalidation. `table` is an object's id and new version, which is 0 if it was dropped. Undefined means
   * that anything may have changed.
   */
  async invalidate(table: TableFence | undefined): Promise<void> {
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

  async #reload({ tableId, version }: TableFence): Promise<void> {
    if (this.#caches().some((cache) => cache.byId(tableId)?.version === version)) return;
    const found =
      version === 0 ? undefined : await run(newestAnywhere(this.#kv, tableId, this.#signal));
    for (const cache of this.#caches()) {
      if (found === undefined) cache.forget(tableId);
      else if (found.database === cache.database || tableId === ROLES_ID) {
        cache.announce(found.descriptor);
      }
    }
  }

  /** Reloads a descriptor in every database. A fixed OID does not identify the database that changed. */
  async #reloadInAllDatabases(id: number): Promise<void> {
    const learning = this.#caches().map(async (cache) => {
      const found = await run(newestIn(this.#kv, cache, id, this.#signal));
      if (found === undefined) cache.forget(id);
      else cache.announce(found);
    });
    await Promise.all(learning);
  }
}
