/**
 * Rewrites all schema fences from the catalog after a cluster recovery. A recovery can roll ranges back to different
 * points in time, or leave them empty. Their fences then disagree with the catalog and would reject every statement.
 */
import type { Key } from '../../base/span.ts';
import { CATALOG_SPAN } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { LockOptions, SessionTxn } from '../../base/kv/kv-txn.ts';
import { isDescriptorKey } from '../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import { isFixedOid } from '../types/enumeration.ts';
import { storageIdOf } from '../catalog/descriptors.ts';

const TXN_BYTES = 1 << 20;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

/**
 * Rewrites the fence of every descriptor whose key is not in `done`, and adds the key to `done`. After a `KvError` the
 * caller can call it again with the same set.
 */
export async function renewFences(kv: KvClient, done: Set<Key>): Promise<void> {
  for (const [key, tableId] of await within(kv, descriptorsIn)) {
    if (done.has(key) || isFixedOid(tableId)) continue;
    await within(kv, async (txn) => {
      await txn.lockTable(tableId, LOCK);
      const bytes = await txn.get(key, undefined);
      const found = bytes && decodeDescriptor(bytes);
      const version = found !== undefined && storageIdOf(found) === tableId ? found.version : 0;
      await txn.bumpFence({ tableId, version, keepsReads: false }, LOCK);
      await txn.commit();
    });
    done.add(key);
  }
}

/** Returns the storage ids of all descriptors, by catalog key. */
async function descriptorsIn(txn: SessionTxn): Promise<ReadonlyMap<Key, number>> {
  const ids = new Map<Key, number>();
  const cursor = txn.scan(CATALOG_SPAN, undefined);
  for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
    for (const { key, value } of rows) {
      if (isDescriptorKey(key)) ids.set(key, storageIdOf(decodeDescriptor(value)));
    }
  }
  return ids;
}

async function within<T>(kv: KvClient, work: (txn: SessionTxn) => Promise<T>): Promise<T> {
  const txn = kv.begin({ txnMaxBytes: TXN_BYTES, signal: new AbortController().signal });
  try {
    return await work(txn);
  } finally {
    txn.rollback();
  }
}
