/** The messages that detect deadlocks and abandoned locks. */
import type { NodeId, TxnId } from '../../../base/ids.ts';
import type { LockWaits } from '../requests.ts';

/** The lock waits of one gateway's transactions. */
export interface WaitReport {
  readonly waits: readonly LockWaits[];
  /** Older releases neither send nor read the waits for reservations. */
  readonly reservationWaits?: readonly LockWaits[];
  /** Pairs of ids that belong to one session: it may hold locks under the first, and is waiting under the second. */
  readonly aliases: readonly (readonly [TxnId, TxnId])[];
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
}

export interface Probe {
  /** The path from the transaction that started the probe to the one whose blockers are requested next. */
  readonly path: readonly TxnId[];
}

export interface Verdict {
  readonly victim: TxnId;
  /** The length of the cycle. The previous release does not send it. */
  readonly length?: number;
}

/** The messages that a third node can relay, by name. */
export interface DeadlockBodies {
  'deadlock.waits': SentReport;
  'deadlock.confirm': Confirmation;
  'deadlock.probe': Probe;
  'deadlock.victim': Verdict;
}

export interface Relayed<Name extends keyof DeadlockBodies = keyof DeadlockBodies> {
  /** A transaction id that names the receiving gateway. Older releases address these messages by transaction. */
  readonly lockId: string;
  readonly method: Name;
  readonly body: DeadlockBodies[Name];
}

export interface CensusBody {
  readonly rangeId: number;
  readonly lockIds: readonly TxnId[];
}
