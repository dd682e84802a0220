/**
 * Tables whose rows are written before they have a descriptor, as in a restore. A *load record* in the catalog lists
 * their indexes, and their schema fences have `LOADING_VERSION`.
 *
 * A load ends in one of two transactions, which both read and delete the record, so only one of them can commit. The
 * first writes the descriptors. The second discards the indexes, for the garbage sweeper to remove. Both change the
 * fences, so that a late write of the loader fails (TXN-7).
 *
 * The loader keeps a key locked, as an index build does. The sweeper discards the tables once that lock is gone.
 */
import type { KvClient, KvTxn, LockOptions } from '../../../../base/kv/kv-client.ts';
import { runTransaction } from '../../../../base/kv/run-transaction.ts';
import type { Key } from '../../../../base/span.ts';
import { keyAfter } from '../../../../base/span.ts';
import { run } from '../../../../base/steps.ts';
import { LOAD_SPAN, garbageKey } from '../../../catalog/store/catalog-keys.ts';
import type { Garbage } from '../../../catalog/store/descriptor-codec.ts';
import { encodeGarbage } from '../../../catalog/store/descriptor-codec.ts';
import { rowsIn } from '../../../catalog/store/catalog-reads.ts';
import { unusedFence } from '../../database/contents.ts';
import { BuildLock, ifUnlocked } from './index-build.ts';

/** The schema version of a table that is being loaded. Its descriptor must get a higher one. */
export const LOADING_VERSION = 1;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

export function loadLock(kv: KvClient, signal: AbortSignal, key: Key): BuildLock {
  return new BuildLock(kv, signal, keyAfter(key));
}

/**
 * Writes the load record and the fences. An ambiguous commit is not retried, because the first attempt could commit
 * after the load has ended.
 */
export function beginLoad(
  kv: KvClient,
  signal: AbortSignal,
  key: Key,
  indexes: readonly Garbage[],
): Promise<void> {
  return retrying(kv, signal, async (txn) => {
    const ids = indexes.map(({ tableId, indexId }) => [tableId, indexId]);
    await txn.put(key, Buffer.from(JSON.stringify(ids), 'latin1'), undefined);
    await setFences(txn, indexes, LOADING_VERSION);
  });
}

/** Deletes the load record and returns its indexes. Returns undefined if the load has already ended. */
export async function endLoad(txn: KvTxn, key: Key): Promise<readonly Garbage[] | undefined> {
  const value = await txn.get(key, undefined);
  if (value === undefined) return undefined;
  await txn.delete(key, undefined);
  const ids = JSON.parse(Buffer.from(value).toString('latin1')) as [number, number][];
  return ids.map(([tableId, indexId]) => ({ tableId, indexId }));
}

/** Discards the tables of a load. Does nothing if they have been published or discarded. It cannot be canceled. */
export function discardLoad(kv: KvClient, key: Key): Promise<void> {
  return retrying(kv, new AbortController().signal, async (txn) => {
    const indexes = (await endLoad(txn, key)) ?? [];
    for (const index of indexes)
      await txn.put(garbageKey(index.tableId, index.indexId), encodeGarbage(index), undefined);
    await setFences(txn, indexes, 0);
  });
}

export function discardIfAbandoned(kv: KvClient, key: Key): Promise<boolean> {
  return ifUnlocked(kv, keyAfter(key), () => discardLoad(kv, key));
}

/** Returns the keys of the loads that have not ended. */
export function loadsIn(kv: KvClient, signal: AbortSignal): Promise<readonly Key[]> {
  return retrying(kv, signal, async (txn) =>
    (await run(rowsIn(txn, LOAD_SPAN))).map(({ key }) => key),
  );
}

async function setFences(txn: KvTxn, indexes: readonly Garbage[], version: number): Promise<void> {
  for (const id of new Set(indexes.map(({ tableId }) => tableId)))
    await txn.bumpFence(unusedFence(id, version), LOCK);
}

function retrying<T>(
  kv: KvClient,
  signal: AbortSignal,
  work: (txn: KvTxn) => Promise<T>,
): Promise<T> {
  return runTransaction(kv, { txnMaxBytes: Infinity, signal, retry: 'conflict' }, work);
}
