/**
 * Reads the keys that a series of changes will need with one request for each table, so that the changes can then run
 * in their order without waiting. A key that was not requested, or that the transaction has written, is read from the
 * transaction. The choice of keys therefore affects only speed.
 */
import type { KvTxn, LockOptions, TableFence } from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';

export class PrefetchedRows implements Pick<KvTxn, 'get' | 'getMany'> {
  readonly #txn: KvTxn;
  readonly #lock: LockOptions | undefined;
  readonly #requested = new Map<TableFence, Key[]>();
  /** Null for a key without a value. */
  readonly #values = new Map<Key, Uint8Array | null>();
  /** The size of the values that have been fetched. */
  bytes = 0;

  /** With `lock`, the keys are also locked. Otherwise the commit fails if another transaction has changed one. */
  constructor(txn: KvTxn, lock: LockOptions | undefined) {
    this.#txn = txn;
    this.#lock = lock;
  }

  request(key: Key, table: TableFence): void {
    const keys = this.#requested.get(table);
    if (keys === undefined) this.#requested.set(table, [key]);
    else keys.push(key);
  }

  /** Reads the keys that were requested since the last call. */
  *fetch(): Steps<void> {
    for (const [table, all] of this.#requested) {
      const keys = [...new Set(all)];
      const values =
        this.#lock === undefined
          ? yield* wait(this.#txn.getMany(keys, table))
          : (yield* wait(this.#txn.lock(keys, table, this.#lock))).map(({ value }) => value);
      keys.forEach((key, i) => {
        this.#values.set(key, values[i] ?? null);
        this.bytes += values[i]?.length ?? 0;
      });
    }
    this.#requested.clear();
  }

  /** Returns the value that the key had when it was fetched. */
  fetched(key: Key): Uint8Array | undefined {
    return this.#values.get(key) ?? undefined;
  }

  get(key: Key, table: TableFence | undefined): MaybePromise<Uint8Array | undefined> {
    const value = this.#values.get(key);
    return value === undefined || this.#txn.wrote(key)
      ? this.#txn.get(key, table)
      : (value ?? undefined);
  }

  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const own = keys.filter((key) => !this.#values.has(key) || this.#txn.wrote(key));
    if (own.length === 0) return keys.map((key) => this.fetched(key));
    if (own.length === keys.length) return this.#txn.getMany(keys, table);
    return thenMaybe(this.#txn.getMany(own, table), (values) => {
      let next = 0;
      return keys.map((key) => (key === own[next] ? values[next++] : this.fetched(key)));
    });
  }
}
