/** What the parts of a transaction share: its snapshot, locks, reservations and commit. `ClusterTxn` implements it. */
import type { Cancellation } from '../../base/cancellation.ts';
import type { TxnId } from '../../base/ids.ts';
import type {
  BeginOptions,
  TableFence,
  TxnStatement,
  LockOptions,
} from '../../base/kv/kv-client.ts';
import type { KvError } from '../../base/kv/kv-errors.ts';
import type { RowTxn } from '../../base/kv/row-programs.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Key } from '../../base/span.ts';
import type { RangeReply } from '../protocol/requests.ts';
import type { Footprint } from './footprint.ts';
import type { FollowerReads } from './reads/follower-reads.ts';
import type { TxnSnapshot } from './reads/txn-snapshot.ts';
import type { SendOptions } from './routing/range-router.ts';
import type { TxnServices } from './txn-services.ts';
import type { TxnReservations } from './reservations/txn-reservations.ts';

export interface Txn extends RowTxn {
  readonly txnId: TxnId;
  readonly services: TxnServices;
  readonly options: BeginOptions;
  readonly snapshot: TxnSnapshot;
  readonly footprint: Footprint;
  readonly followerReads: FollowerReads;
  readonly reservations: TxnReservations | undefined;
  /** The running statement of a transaction block. */
  readonly statement: TxnStatement | undefined;
  /** The cancellation of the current call. */
  readonly cancellation: Cancellation;
  /** The monotonic time at which the transaction began, and the contention tracker's `remoteWriterSightings` then. */
  readonly beganMs: number;
  readonly sightingsAtBegin: number;
  readonly hasSeveralRanges: boolean;
  /** Resolves when the prepare records of the last refused attempt are gone. */
  aborting: Promise<void> | undefined;

  /** Throws `cancelled` if the transaction has ended. */
  checkActive(): void;
  /** Also throws if the reply reports a changed schema, or a snapshot that is too old. */
  check(reply: RangeReply): void;
  sendOptions(): SendOptions;
  /** Reads keys at the snapshot, with the transaction's own writes, and adds nothing to the read set. */
  peek(keys: readonly Key[], table: TableFence): MaybePromise<Values>;
  /** Reads keys like `getMany`, but ignores the transaction's own writes. */
  getStored(keys: readonly Key[], table: TableFence): MaybePromise<Values>;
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
