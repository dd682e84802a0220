/**
 * Indexes that are filled before any descriptor has them. A *load record* in the catalog lists them. The loader keeps a
 * key locked, as an index build does, and the sweeper discards the load once that lock is gone.
 *
 * **A restore** loads new tables, whose schema fences have `LOADING_VERSION`. It ends in one of two transactions, which
 * both read and delete the record, so only one of them can commit. The first writes the descriptors. The second
 * discards the indexes, for the garbage sweeper to remove. Both change the fences, so that a late write of the loader
 * fails (TXN-7).
 *
 * **An online schema change** loads indexes of live tables, so it cannot use their fences. All its transactions read
 * its *step record* instead. That record also tells `discardLoad` whether the indexes have been published.
 */
import { cancellationOf } from '../../../../base/cancellation.ts';
import type { KvClient } from '../../../../base/kv/kv-client.ts';
import type { KvTxn, LockOptions } from '../../../../base/kv/kv-txn.ts';
import { releaseIn } from '../../../../base/kv/protection-rows.ts';
import { runTransaction } from '../../../../base/kv/run-transaction.ts';
import type { Key } from '../../../../base/span.ts';
import { keyAfter } from '../../../../base/span.ts';
import { run } from '../../../../base/steps.ts';
import { LOAD_SPAN, garbageKey, stepKeyOf } from '../../../catalog/store/catalog-keys.ts';
import type { Garbage } from '../../../catalog/store/descriptor-codec.ts';
import { encodeGarbage } from '../../../catalog/store/descriptor-codec.ts';
import { rowsIn } from '../../../catalog/store/catalog-reads.ts';
import type { StoredIds } from '../../../ddl/repeated-ids.ts';
import type { Checkpoint } from '../../../exec/online/copy-ports.ts';
import { unusedFence } from '../../database/contents.ts';
import { BuildLock, ifUnlocked } from './index-build.ts';

/** The schema version of a table that is being loaded. Its descriptor must get a higher one. */
export const LOADING_VERSION = 1;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

/** The interval at which a load's lock is renewed, in case it was lost in a leader failure. */
const RENEW_MS = 2000;

export interface LoadedIndex extends Garbage {
  /** True if the index is discarded even when the load is published. */
  readonly isTemporary?: boolean;
}

export interface StepRecord {
  /** The number of steps that have committed. */
  readonly count: number;
  readonly isPublished: boolean;
  /** The states of the sequences that the change creates. They are written outside its transaction. */
  readonly sequenceKeys: readonly Key[];
  /** The digests that a statement must match to resume the load, and the ids of the objects that it creates. */
  readonly origin: {
    readonly statement: string;
    readonly schema: string;
    readonly objectIds: StoredIds;
  };
  /** Undefined if the load cannot be resumed. */
  readonly checkpoint: Checkpoint | undefined;
}

interface Scheduler {
  after(delayMs: number, fn: () => void): { cancel(): void };
}

/**
 * Holds the lock that keeps the garbage sweeper from discarding the load. Returns a function that releases it. The lock
 * belongs to the session of `signal` (TXN-45), but outlasts a cancellation, because the cleanup needs it.
 */
export function keepLoadLocked(
  kv: KvClient,
  { scheduler, signal }: { readonly scheduler: Scheduler; readonly signal: AbortSignal },
  key: Key,
): () => void {
  const abort = new AbortController();
  cancellationOf(abort.signal).group = cancellationOf(signal).group;
  const lock = new BuildLock(kv, abort.signal, keyAfter(key));
  let timer: { cancel(): void } | undefined;
  const renew = async (): Promise<void> => {
    // A failed renewal is repeated. At worst the sweeper discards the load, and the loader notices.
    await lock.renew().catch(() => undefined);
    if (abort.signal.aborted) lock.release();
    else timer = scheduler.after(RENEW_MS, () => void renew());
  };
  void renew();
  return () => {
    timer?.cancel();
    abort.abort();
    lock.release();
  };
}

export async function writeLoad(
  txn: KvTxn,
  key: Key,
  indexes: readonly LoadedIndex[],
): Promise<void> {
  const ids = indexes.map(({ tableId, indexId, isTemporary }) =>
    isTemporary === true ? [tableId, indexId, 1] : [tableId, indexId],
  );
  await txn.put(key, Buffer.from(JSON.stringify(ids), 'latin1'), undefined);
}

export async function readLoad(txn: KvTxn, key: Key): Promise<readonly LoadedIndex[] | undefined> {
  const value = await txn.get(key, undefined);
  return value && decodeLoad(value);
}

export function decodeLoad(value: Uint8Array): readonly LoadedIndex[] {
  const ids = JSON.parse(Buffer.from(value).toString('latin1')) as [number, number, number?][];
  return ids.map(([tableId, indexId, flag]) => ({ tableId, indexId, isTemporary: flag === 1 }));
}

export async function writeSteps(txn: KvTxn, key: Key, steps: StepRecord): Promise<void> {
  await txn.put(stepKeyOf(key), Buffer.from(JSON.stringify(steps)), undefined);
}

export async function readSteps(txn: KvTxn, key: Key): Promise<StepRecord | undefined> {
  const value = await txn.get(stepKeyOf(key), undefined);
  return value && (JSON.parse(Buffer.from(value).toString()) as StepRecord);
}

/** Returns the owner of the protection that keeps the history for an online schema change. */
export function protectionOwnerOfLoad(key: Key): string {
  return `schema change ${Buffer.from(key.slice(LOAD_SPAN.start.length), 'latin1').toString('hex')}`;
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
    await writeLoad(txn, key, indexes);
    await setFences(txn, indexes, LOADING_VERSION);
  });
}

/** Deletes the load record and returns its indexes. Returns undefined if the load has already ended. */
export async function endLoad(txn: KvTxn, key: Key): Promise<readonly LoadedIndex[] | undefined> {
  const indexes = await readLoad(txn, key);
  if (indexes !== undefined) await txn.delete(key, undefined);
  return indexes;
}

/** Ends a load, and discards what it has not published. Does nothing if it has ended. It cannot be canceled. */
export function discardLoad(kv: KvClient, key: Key): Promise<void> {
  return retrying(kv, new AbortController().signal, async (txn) => {
    const indexes = await endLoad(txn, key);
    if (indexes === undefined) return;
    const steps = await readSteps(txn, key);
    for (const index of indexes) {
      if (steps?.isPublished !== true || index.isTemporary === true)
        await txn.put(garbageKey(index.tableId, index.indexId), encodeGarbage(index), undefined);
    }
    if (steps === undefined) return setFences(txn, indexes, 0);
    for (const each of [stepKeyOf(key), ...(steps.isPublished ? [] : steps.sequenceKeys)])
      await txn.delete(each, undefined);
    await releaseIn(txn, protectionOwnerOfLoad(key));
  });
}

/** Returns whether the load is abandoned. With `keepsResumable`, a load that has a checkpoint is not discarded. */
export function discardIfAbandoned(
  kv: KvClient,
  key: Key,
  keepsResumable: boolean,
): Promise<boolean> {
  return ifUnlocked(kv, keyAfter(key), async () => {
    const steps = await retrying(kv, new AbortController().signal, (txn) => readSteps(txn, key));
    if (!keepsResumable || steps?.checkpoint === undefined) await discardLoad(kv, key);
  });
}

/** Returns the keys of the loads that have not ended. */
export function loadsIn(kv: KvClient, signal: AbortSignal): Promise<readonly Key[]> {
  return retrying(kv, signal, async (txn) =>
    (await run(rowsIn(txn, LOAD_SPAN))).map(({ key }) => key),
  );
}

export function isBeingLoaded(kv: KvClient, signal: AbortSignal, id: number): Promise<boolean> {
  return retrying(kv, signal, async (txn) => {
    for (const { key } of await run(rowsIn(txn, LOAD_SPAN)))
      if ((await readLoad(txn, key))?.some(({ tableId }) => tableId === id)) return true;
    return false;
  });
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
