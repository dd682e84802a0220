/**
 * The row source for a latest read: a statement that needs no transaction, because it makes one request to one leader
 * (TXN-3).
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { allOf, packRows } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { KvClient, LatestScan } from '../../../base/kv/kv-client.ts';
import type { KvCursor, ScanOptions, TableFence } from '../../../base/kv/kv-txn.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { RowSource } from './scan-operators.ts';

/** Thrown when a latest read needs more than one request. The statement must then be run again on a snapshot. */
export class NeedsSnapshot extends Error {
  override readonly name = 'NeedsSnapshot';
}

export class LatestSource implements RowSource {
  readonly #kv: Pick<KvClient, 'latestGet' | 'latestScan'>;
  readonly #signal: AbortSignal;

  constructor(kv: Pick<KvClient, 'latestGet' | 'latestScan'>, signal: AbortSignal) {
    this.#kv = kv;
    this.#signal = signal;
  }

  get(key: Key, fence: TableFence | undefined): MaybePromise<Uint8Array | undefined> {
    if (fence === undefined) throw internalError('a latest read has no table');
    return this.#kv.latestGet(key, fence, this.#signal);
  }

  getMany(keys: readonly Key[], fence: TableFence | undefined): never {
    throw internalError(
      `unexpected latest read of ${keys.length} keys in table ${fence?.tableId ?? 0}`,
    );
  }

  prefetcher(): undefined {
    return undefined;
  }

  scan(span: Span, fence: TableFence | undefined, options: ScanOptions = {}): KvCursor {
    if (fence === undefined) throw internalError('a latest read has no table');
    let isRead = false;
    const read = (isPacked: boolean): MaybePromise<LatestScan | undefined> => {
      if (isRead) return undefined;
      isRead = true;
      const asked = isPacked ? { isPacked } : options;
      return thenMaybe(this.#kv.latestScan(span, fence, asked, this.#signal), (answer) => {
        const isEnough = answer.isComplete || answer.rows.length >= (options.limit ?? Infinity);
        if (!isEnough) throw new NeedsSnapshot('the rows do not fit in one request');
        return answer;
      });
    };
    return {
      next: () => thenMaybe(read(false), (found) => unlessEmpty(found?.rows)),
      nextPacked: () => {
        const isPacked = options.reverse !== true && options.limit === undefined;
        return thenMaybe(read(isPacked), (found) => {
          return found && unlessEmpty(found.parts ?? [allOf(packRows(found.rows))]);
        });
      },
      close: () => {
        isRead = true;
      },
    };
  }
}

function unlessEmpty<T>(items: readonly T[] | undefined): readonly T[] | undefined {
  return items?.length === 0 ? undefined : items;
}
