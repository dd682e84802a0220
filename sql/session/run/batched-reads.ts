/**
 * Batches the latest reads of several pipelined statements into one request. Each statement runs until it reads, and
 * resumes when all reads have been served at a single point in time. A read that cannot be batched rejects with
 * `NotBatchable`, and its statement must be run alone.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { QuorateError } from '../../../base/errors.ts';
import type { Key } from '../../../base/span.ts';
import type { KvClient, LatestGet, LatestScan, TableFence } from '../../../base/kv/kv-client.ts';
import type { Execution } from '../../plan/execution.ts';

class NotBatchable extends QuorateError<'not_together'> {
  override readonly name = 'NotBatchable';

  constructor() {
    super('not_together', 'the read cannot be batched');
  }
}

interface PendingGet extends LatestGet {
  readonly resolve: (value: Uint8Array | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class BatchedReads implements Pick<KvClient, keyof Execution['kv']> {
  readonly #kv: Pick<KvClient, 'latestGets'>;
  readonly #pending: PendingGet[] = [];
  #isSent = false;

  constructor(kv: Pick<KvClient, 'latestGets'>) {
    this.#kv = kv;
  }

  latestGet(key: Key, table: TableFence): Promise<Uint8Array | undefined> {
    if (this.#isSent) return Promise.reject(new NotBatchable());
    return new Promise((resolve, reject) => this.#pending.push({ key, table, resolve, reject }));
  }

  latestScan(): MaybePromise<LatestScan> {
    throw new NotBatchable();
  }

  uniqueInt(): bigint {
    throw new NotBatchable();
  }

  /** Sends all collected reads as one request. Never rejects. */
  async send(signal: AbortSignal): Promise<void> {
    this.#isSent = true;
    const asked = this.#pending;
    if (asked.length === 0) return;
    try {
      const values = await this.#kv.latestGets(asked, signal);
      if (values === undefined) throw new NotBatchable();
      asked.forEach(({ resolve }, i) => resolve(values[i]));
    } catch (error) {
      for (const { reject } of asked) reject(error);
    }
  }
}
