/**
 * A read-only view of a transaction at one moment, which does not see the transaction's later writes. It serves cursors
 * whose rows are fetched across several statements. The write buffer is copied lazily, only once there are later
 * writes.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type {
  KvCursor,
  KvReads,
  KvVersion,
  ScanOptions,
  TableFence,
} from '../../../base/kv/kv-client.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { WriteBuffer } from '../writes/write-buffer.ts';

export type Found = readonly (Uint8Array | undefined)[];

export interface ViewedTxn {
  /** Reads committed values at the snapshot, ignoring the transaction's own writes. */
  fetch(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Found>;
  versions(
    keys: readonly Key[],
    table: TableFence,
    writes: () => WriteBuffer,
  ): MaybePromise<readonly (KvVersion | undefined)[]>;
  scan(
    span: Span,
    table: TableFence | undefined,
    options: ScanOptions | undefined,
    writes: () => WriteBuffer,
  ): KvCursor;
}

export class TxnView implements KvReads {
  readonly #txn: ViewedTxn;
  readonly #seq: number;
  #writes: WriteBuffer;

  constructor(txn: ViewedTxn, writes: WriteBuffer) {
    this.#txn = txn;
    this.#seq = writes.seq;
    this.#writes = writes;
  }

  get(
    k: Key,
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Uint8Array | undefined> {
    return thenMaybe(this.getMany([k], table, filter), ([value]) => value);
  }

  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Found> {
    return this.#frozenWrites().overlay(keys, (missing) => this.#txn.fetch(missing, table, filter));
  }

  getVersions(
    keys: readonly Key[],
    table: TableFence,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    return this.#txn.versions(keys, table, () => this.#frozenWrites());
  }

  scan(span: Span, table: TableFence | undefined, options?: ScanOptions): KvCursor {
    return this.#txn.scan(span, table, options, () => this.#frozenWrites());
  }

  #frozenWrites(): WriteBuffer {
    if (this.#writes.seq > this.#seq) this.#writes = this.#writes.upTo(this.#seq);
    return this.#writes;
  }
}
