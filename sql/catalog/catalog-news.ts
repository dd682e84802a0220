/**
 * Keeps what a node knows of the catalog (`CatalogCache`) in line with what others change. Who changes a schema tells
 * all nodes before its client hears of it, and waits for them: so no client meets a gateway that knows less than it. A
 * node that could not be told has lost its connection to the one who would have; when a peer is there again, nothing
 * that was known before is trusted.
 */
import { run } from '../../src/base/steps.ts';
import type { KvClient, TableFence } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import type { CatalogCache } from './catalog-cache.ts';
import { ROLES_ID } from './roles/roles-descriptor.ts';
import { newestAnywhere, newestIn } from './txn-catalog.ts';
import { isFixedOid } from '../types/enumeration.ts';

export class CatalogNews {
  readonly #kv: KvClient;
  /** Of the databases that the node works with now. */
  readonly #caches: () => readonly CatalogCache[];
  readonly #signal = new AbortController().signal;

  constructor(kv: KvClient, caches: () => readonly CatalogCache[]) {
    this.#kv = kv;
    this.#caches = caches;
  }

  /** `table`: a relation and its new version, 0 if it was dropped; undefined: anything may have changed. */
  async hear(table: TableFence | undefined): Promise<void> {
    if (table === undefined) {
      for (const cache of this.#caches()) cache.clear();
      // Sessions do not ask who they are, but are told.
      await this.hear({ tableId: ROLES_ID, version: -1 });
      return;
    }
    try {
      await (isFixedOid(table.tableId) ? this.#learnInAll(table.tableId) : this.#learn(table));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      for (const cache of this.#caches()) cache.clear();
    }
  }

  async #learn({ tableId, version }: TableFence): Promise<void> {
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

  /** Any of the databases may be meant. */
  async #learnInAll(id: number): Promise<void> {
    const learning = this.#caches().map(async (cache) => {
      const found = await run(newestIn(this.#kv, cache, id, this.#signal));
      if (found === undefined) cache.forget(id);
      else cache.announce(found);
    });
    await Promise.all(learning);
  }
}
