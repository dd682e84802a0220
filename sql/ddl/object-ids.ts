/**
 * Allocates the ids of catalog objects. Ids are reserved in batches by separate small transactions, so that sessions
 * creating different objects do not block each other. A reserved id that is not used is lost.
 */
import { sha256 } from '../functions/crypto/digests.ts';
import { GROUP_IDS, RECOVERY_KEY, isGroupId } from '../../base/kv/keyspace.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { type Key, pointSpan, prefixSpan } from '../../base/span.ts';
import { cancellationOf } from '../../base/cancellation.ts';
import { type WaitingSession, delegatedWait } from '../../base/waits.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvTxn, LockOptions } from '../../base/kv/kv-txn.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import {
  FIRST_OBJECT_ID,
  GROUP_COUNTER_KEY,
  ID_COUNTER_KEY,
  groupKey,
} from '../catalog/store/catalog-keys.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { threshold } from '../../base/thresholds.ts';

const BATCH_SIZE = threshold('object-ids.BATCH_SIZE', 64, 1);
const DIGEST_BYTES = 16;
const TXN_BYTES = 1 << 16;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

interface Batch {
  readonly size: number;
  next: number;
  end: number;
  /** The reservation in progress. Concurrent callers wait for it instead of starting another. */
  reserving?: Promise<void> | undefined;
}

export class ObjectIds {
  readonly #kv: KvClient;
  readonly #batch: Batch;
  readonly #session: WaitingSession;

  constructor(
    kv: KvClient,
    batch: Batch = emptyBatch(BATCH_SIZE.value),
    session: WaitingSession = {},
  ) {
    this.#kv = kv;
    this.#batch = batch;
    this.#session = session;
  }

  /** Returns an allocator of the same ids, whose calls appear as waits of the session that has `signal` (TXN-46). */
  forSession(signal: AbortSignal): ObjectIds {
    return new ObjectIds(this.#kv, this.#batch, cancellationOf(signal));
  }

  /** Returns a separate allocator, whose first `count` ids are consecutive. */
  consecutive(count: number): ObjectIds {
    // Later objects must get higher ids, because DROP visits dependents in the order of their ids.
    this.#batch.next = this.#batch.end;
    return new ObjectIds(this.#kv, emptyBatch(count), this.#session);
  }

  next(): MaybePromise<number> {
    const batch = this.#batch;
    return batch.next === batch.end ? this.#nextAfterRefill() : batch.next++;
  }

  async #nextAfterRefill(): Promise<number> {
    const batch = this.#batch;
    while (batch.next === batch.end) {
      if (batch.reserving !== undefined) await this.#asWait(batch.reserving);
      else await (batch.reserving = this.#refill().finally(() => (batch.reserving = undefined)));
    }
    return batch.next++;
  }

  async #refill(): Promise<void> {
    const batch = this.#batch;
    batch.next = await this.reserve(batch.size);
    batch.end = batch.next + batch.size;
  }

  /** Reserves `count` consecutive ids below those of the partition groups, and returns the first. */
  reserve(count: number): Promise<number> {
    return this.#inTransaction(async (txn) => {
      const last = (await lockCounter(txn, ID_COUNTER_KEY)) ?? FIRST_OBJECT_ID - 1;
      if (last + count >= GROUP_IDS.first) {
        const message = 'the cluster has used up its object ids';
        const hint = 'Restore a backup into a new cluster, which renumbers all objects.';
        throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, { hint });
      }
      await writeCounter(txn, ID_COUNTER_KEY, last + count);
      return last + 1;
    });
  }

  /**
   * Allocates a table id in the block of a partition group. A group that has used up its block gets a
   * new one. If no block is left, the result is an ordinary id.
   */
  async nextInGroup(name: string): Promise<number> {
    const { first, end, perGroup } = GROUP_IDS;
    const id = await this.#inTransaction(async (txn) => {
      const key = await counterOf(txn, name);
      let next = ((await lockCounter(txn, key)) ?? -1) + 1;
      if (next % perGroup === 0) {
        const blocks = (await lockCounter(txn, GROUP_COUNTER_KEY)) ?? 0;
        next = first + blocks * perGroup;
        if (next >= end) return undefined;
        await writeCounter(txn, GROUP_COUNTER_KEY, blocks + 1);
      }
      await writeCounter(txn, key, next);
      return next;
    });
    return id ?? this.next();
  }

  /** Returns whether the id lies in the current block of a partition group. */
  async isInGroup(name: string, id: number): Promise<boolean> {
    if (!isGroupId(id)) return false;
    const last = await this.#inTransaction(async (txn) =>
      decodeCounter(await txn.get(await counterOf(txn, name), undefined)),
    );
    return Math.floor((last ?? 0) / GROUP_IDS.perGroup) === Math.floor(id / GROUP_IDS.perGroup);
  }

  #inTransaction<T>(work: (txn: KvTxn) => Promise<T>): Promise<T> {
    const { signal } = new AbortController();
    // Retrying after an ambiguous commit is safe. At worst, some ids are lost.
    const options = { txnMaxBytes: TXN_BYTES, signal, retry: 'ambiguous' } as const;
    return this.#asWait(runTransaction(this.#kv, options, work));
  }

  #asWait<T>(work: Promise<T>): Promise<T> {
    return delegatedWait(this.#session, 'object id wait', work, () => [
      pointSpan(ID_COUNTER_KEY),
      pointSpan(GROUP_COUNTER_KEY),
      prefixSpan(groupKey('')),
    ]);
  }
}

function emptyBatch(size: number): Batch {
  return { size, next: 0, end: 0 };
}

async function counterOf(txn: KvTxn, name: string): Promise<Key> {
  // `quorate recover` may set a group's counter back, so all groups get new blocks after it.
  const recovery = (await txn.get(RECOVERY_KEY, undefined)) ?? [];
  const digest = sha256(Buffer.concat([Buffer.from(recovery), Buffer.from(`\0${name}`)]));
  return groupKey(Buffer.from(digest).toString('latin1', 0, DIGEST_BYTES));
}

async function lockCounter(txn: KvTxn, key: Key): Promise<number | undefined> {
  const [row] = await txn.lock([key], undefined, LOCK);
  return decodeCounter(row?.value);
}

function decodeCounter(value: Uint8Array | undefined): number | undefined {
  const text = Buffer.from(value ?? []).toString('latin1');
  return text === '' ? undefined : Number(text);
}

async function writeCounter(txn: KvTxn, key: Key, value: number): Promise<void> {
  await txn.put(key, Buffer.from(String(value), 'latin1'), undefined);
}
