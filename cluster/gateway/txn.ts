/** What the parts of a transaction share: its snapshot, locks, reservations and commit. `ClusterTxn` implements it. */
import type { LockOptions } from '../../base/kv/kv-txn.ts';
import type { KvError } from '../../base/kv/kv-errors.ts';
import type { RowTxn } from '../../base/kv/row-programs.ts';
import type { Key } from '../../base/span.ts';
import type { ReadingTxn } from './reading-txn.ts';

export interface Txn extends ReadingTxn, Omit<RowTxn, keyof ReadingTxn> {
  /** The monotonic time at which the transaction began, and the contention tracker's `remoteWriterSightings` then. */
  readonly beganMs: number;
  readonly sightingsAtBegin: number;

  /** Resolves when the prepare records of the last refused attempt are gone. */
  aborting: Promise<void> | undefined;

  /** Advances the snapshot to the present, and throws like `lock`. Without `isNeeded`, it may leave the snapshot. */
  catchUp(isNeeded: boolean): Promise<void>;
  lockTable(tableId: number, options: LockOptions): Promise<void>;
  /** Like `lockTable`, but changes neither the snapshot nor the read set. */
  waitForTable(tableId: number, options: LockOptions): Promise<void>;
  /** Returns the error for a snapshot that cannot advance, because a read has changed. */
  movedError(changedKey: Key | undefined): KvError;
  /** See `KvTxn.mayCatchErrors`. */
  mayCatchErrors(): boolean;
  mayBackdate(): boolean;
  /** Records that the transaction aborts because of another one. */
  noteAborted(): void;
  /** Records that the commit releases everything in a range, which then needs no `release` request. */
  noteReleased(rangeId: number): void;
}

/** The values of some keys, with undefined for a key that has no row. */
export type Values = readonly (Uint8Array | undefined)[];
