/**
 * What every part of a transaction knows about it. A part declares the rest of its needs in its own file: the node's
 * services by name, and the members of other parts. `ClusterTxn` satisfies all these types, and no part imports it.
 */
import type { SendOptions } from './routing/range-sender.ts';
import type { TxnId } from '../../base/ids.ts';
import type { BeginOptions } from '../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { Cancellation } from '../../base/cancellation.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { TxnServices } from './txn-services.ts';

export interface TxnContext<Service extends keyof TxnServices> {
  readonly txnId: TxnId;
  readonly options: BeginOptions;
  readonly services: Pick<TxnServices, Service>;
  /** The cancellation of the current call. */
  readonly cancellation: Cancellation;
  /** Throws `cancelled` if the transaction has ended. A part calls this after every wait. */
  checkActive(): void;
  /** Like `checkActive`, but also throws if the reply reports a changed schema, or a snapshot that is too old. */
  check(reply: RangeReply): void;
  sendOptions(): SendOptions;
}

/** The snapshot, for a part that may take it but never moves it. */
export interface SnapshotView {
  /** Undefined until the snapshot is taken. */
  readonly ts: Timestamp | undefined;
  read(): MaybePromise<Timestamp>;
}

/** `aborted` means a serialization conflict or a deadlock. `abandoned` is any other end without a commit. */
export type TxnEnd = 'committed' | 'aborted' | 'abandoned';
