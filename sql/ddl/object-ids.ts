/**
 * Allocates the ids of catalog objects. Ids are reserved in batches by separate small transactions, so that sessions
 * creating different objects do not block each other. A reserved id that is not used is lost.
 */
import type { KvClient, LockOptions } from '../../src/base/kv/kv-client.ts';
import { KvError } from '../../src/base/kv/kv-errors.ts';
import { FIRST_OBJECT_ID, ID_COUNTER_KEY } from '../catalog/store/catalog-keys.ts';

const BATCH_SIZE = 64;
const TXN_BYTES = 1 << 16;
const TRIES_MAX = 50;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10_000 };

export class ObjectIds {
  readonly #kv: KvClient;
  #next = 0;
  #end = 0;
  /** The reservation in progress. Concurrent callers wait for it instead of starting another. */
  #reserving: Promise<void> | undefined;

  constructor(kv: KvClient) {
    this.#kv = kv;
  }

  async next(): Promise<number> {
    while (this.#next === this.#end) {
      this.#reserving ??= this.#reserveBatch().finally(() => (this.#reserving = undefined));
      await this.#reserving;
    }
    return this.#next++;
  }

  async #reserveBatch(): Promise<void> {
    this.#next = await this.reserve(BATCH_SIZE);
    this.#end = this.#next + BATCH_SIZE;
  }

  /** Reserves `count` consecutive ids, and returns the first. */
  async reserve(count: number): Promise<number> {
    for (let tries = 1; ; tries++) {
      const txn = this.#kv.begin({
        txnMaxBytes: TXN_BYTES,
        signal: new AbortController().signal,
      });
      try {
        const [row] = await txn.lock([ID_COUNTER_KEY], undefined, LOCK);
        const text = Buffer.from(row?.value ?? []).toString('latin1');
        // The counter stores the highest id reserved so far.
        const last = text === '' ? FIRST_OBJECT_ID - 1 : Number(text);
        const end = Buffer.from(String(last + count), 'latin1');
        await txn.put(ID_COUNTER_KEY, end, undefined);
        await txn.commit();
        return last + 1;
      } catch (error) {
        txn.rollback();
        // Retrying after an ambiguous commit is safe. At worst, one batch of ids is lost.
        const canRepeat =
          error instanceof KvError && (error.retry === 'transaction' || error.code === 'ambiguous');
        if (!canRepeat || tries >= TRIES_MAX) throw error;
      }
    }
  }
}
