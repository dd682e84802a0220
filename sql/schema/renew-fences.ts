/**
 * After a recovery ranges may have gone back, each to another moment, or be empty: the fences there are not those of the
 * catalog, and no statement would get past them. This writes every fence anew, as the catalog has it.
 */
import type { Key } from '../../src/base/span.ts';
import { CATALOG_SPAN } from '../../src/kv/keyspace.ts';
import type { KvClient, LockOptions, SessionTxn } from '../../src/kv/kv-client.ts';
import { isDescriptorKey } from '../catalog/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/descriptor-codec.ts';
import { isFixedOid } from '../types/enumeration.ts';

const TXN_BYTES = 1 << 20;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

/** Throws `KvError`; it may be begun again then, and leaves out the keys in `done`. */
export async function renewFences(kv: KvClient, done: Set<Key>): Promise<void> {
  for (const [key, tableId] of await within(kv, descriptorsIn)) {
    if (done.has(key) || isFixedOid(tableId)) continue;
    await within(kv, async (txn) => {
      await txn.lockTable(tableId, LOCK);
      const bytes = await txn.get(key, undefined);
      const version = bytes === undefined ? 0 : decodeDescriptor(bytes).version;
      await txn.bumpFence({ tableId, version, keepsReads: false }, LOCK);
      await txn.commit();
    });
    done.add(key);
  }
}

/** Their ids, by their keys. */
async function descriptorsIn(txn: SessionTxn): Promise<ReadonlyMap<Key, number>> {
  const ids = new Map<Key, number>();
  const cursor = txn.scan(CATALOG_SPAN, undefined);
  for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
    for (const { key, value } of rows) {
      if (isDescriptorKey(key)) ids.set(key, decodeDescriptor(value).id);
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
