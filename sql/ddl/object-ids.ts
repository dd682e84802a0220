/**
 * Allocates the ids of catalog objects. Ids are reserved in batches by separate small transactions, so that sessions
 * creating different objects do not block each other. A reserved id that is not used is lost.
 */
import type { KvClient, LockOptions } from '../../base/kv/kv-client.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import { FIRST_OBJECT_ID, ID_COUNTER_KEY } from '../catalog/store/catalog-keys.ts';

const BATCH_SIZE = 64;
const TXN_BYTES = 1 << 16;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

export class ObjectIds {
  readonly #kv: KvClient;
  readonly #batchSize: number;
  #next = 0;
  #end = 0;
  /** The reservation in progress. Concurrent callers wait for it instead of starting another. */
  #reserving: Promise<void> | undefined;

  constructor(kv: KvClient, batchSize = BATCH_SIZE) {
    this.#kv = kv;
    this.#batchSize = batchSize;
  }

  /** Returns a separate allocator, whose first `count` ids are consecutive. */
  consecutive(count: number): ObjectIds {
    // Later objects must get higher ids, because DROP visits dependents in the order of their ids.
    this.#next = this.#end;
    return new ObjectIds(this.#kv, count);
  }

  async next(): Promise<number> {
    while (this.#next === this.#end) {
      this.#reserving ??= this.#reserveBatch().finally(() => (this.#reserving = undefined));
      await this.#reserving;
    }
    return this.#next++;
  }

  async #reserveBatch(): Promise<void> {
    this.#next = await this.reserve(this.#batchSize);
    this.#end = this.#next + this.#batchSize;
  }

  /** Reserves `count` consecutive ids, and returns the first. */
  reserve(count: number): Promise<number> {
    const { signal } = new AbortController();
    // Retrying after an ambiguous commit is safe. At worst, one batch of ids is lost.
    return runTransaction(
      this.#kv,
      { txnMaxBytes: TXN_BYTES, signal, retry: 'ambiguous' },
      async (txn) => {
        const [row] = await txn.lock([ID_COUNTER_KEY], undefined, LOCK);
        const text = Buffer.from(row?.value ?? []).toString('latin1');
        // The counter stores the highest id reserved so far.
        const last = text === '' ? FIRST_OBJECT_ID - 1 : Number(text);
        await txn.put(ID_COUNTER_KEY, Buffer.from(String(last + count), 'latin1'), undefined);
        return last + 1;
      },
    );
  }
}
