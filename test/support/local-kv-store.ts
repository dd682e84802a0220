/** What a `LocalTxn` needs from the store of committed data. */
import type { NewFence, TableFence } from '../../base/kv/kv-txn.ts';
import type { FilteredRead } from '../../base/kv/read-filter.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { LocalLocks, LockOwner } from './local-kv-locks.ts';

export interface LocalStore {
  timeOf(ts: Timestamp): number;
  readonly locks: LocalLocks;
  readonly batchRows: number;
  answer<T>(fn: () => T): MaybePromise<T>;
  now(): Timestamp;
  /** Returns the newest version at or below `ts`. A null value is a tombstone. */
  read(
    k: Key,
    ts: Timestamp,
  ): { readonly ts: Timestamp; readonly value: Uint8Array | null } | undefined;
  visit(
    span: Span,
    ts: Timestamp,
    reverse: boolean,
    visitor: (key: Key, value: Uint8Array) => boolean,
  ): boolean;
  /** Returns a key of the read that has changed in (from, to], in a way that its filter does not exclude (TXN-20). */
  changedKey(read: FilteredRead, from: Timestamp, to: Timestamp): Key | undefined;
  fenceAt(tableId: number, ts: Timestamp): number;
  hasFenceChanged(tableId: number, from: Timestamp, to: Timestamp): boolean;
  /** Returns true if a schema change in (from, to] has invalidated earlier reads of the table. */
  hasInvalidatedReads(
    tableId: number,
    from: Timestamp,
    to: Timestamp,
    wholeRows: readonly number[],
  ): boolean;
  checkFence(table: TableFence, ts: Timestamp): void;
  install(
    writes: Iterable<readonly [string, Uint8Array | null]>,
    fences: Iterable<NewFence>,
  ): Timestamp;
  after(delayMs: number, fn: () => void): { cancel(): void };
  onWait(key: string, waiter: LockOwner, holders: readonly LockOwner[]): void;
}
