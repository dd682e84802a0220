/** The messages that detect deadlocks and abandoned locks. */
import type { NodeId, TxnId } from '../../../base/ids.ts';
import type { LockWaits } from '../replies.ts';

/** The lock waits of one gateway's transactions. */
export interface WaitReport {
  readonly waits: readonly LockWaits[];
  /** The waits that can end without an error: those for reservations, seals and turns. */
  readonly reservationWaits: readonly LockWaits[];
  /** Pairs of ids that belong to one session: it may hold locks under the first, and is waiting under the second. */
  readonly aliases: readonly (readonly [TxnId, TxnId])[];
  /** The waiters that are sealed blocks in their COMMIT (TXN-63). */
  readonly committing?: readonly TxnId[];
}

export interface SentReport extends WaitReport {
  readonly from: NodeId;
}

export interface Confirmation {
  /** The unchecked part of the cycle. Each transaction should be waiting for the next one. The last is the victim. */
  readonly rest: readonly TxnId[];
  readonly length: number;
  /** Identifies the victim's wait, so that a later wait of the same transaction is not aborted. */
  readonly wait: number;
  /** True if waits for reservations count as edges. */
  readonly isForReservation?: boolean;
}

/** What the session of a transaction is doing while others wait for it. */
export interface HolderState {
  readonly txnId: TxnId;
  /** How long it has been waiting for its client. */
  readonly clientMs: number;
  /** Whether it waits for another session. */
  readonly isWaiting: boolean;
}

/** Tells the gateway of a sealed block that a session is waiting for it. */
export interface SealWait {
  readonly holder: TxnId;
  /** The process id of the waiting session, or 0 for a background task. */
  readonly waiter: number;
}

export interface SealHolderState {
  readonly txnId: TxnId;
  readonly processId: number;
  readonly idleMs: number;
}

export interface CensusBody {
  readonly rangeId: number;
  readonly lockIds: readonly TxnId[];
}

/** Tells a gateway of a lock on a partitioned table that conflicts with its writers (RANGE-8). */
export interface ParentLockNotice {
  readonly tableId: number;
  readonly txnId: TxnId;
  /** False before the lock is requested, and true once it is granted. */
  readonly isGranted: boolean;
}
