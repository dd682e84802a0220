/** The messages that announce advisory locks to the acceptors (ADVISORY-1). */
import type { TxnId } from '../../../base/ids.ts';
import type { HeldAdvisoryLock } from '../../../base/kv/kv-advisory-lock.ts';

/** An advisory lock that a session holds or is acquiring. */
export interface AnnouncedLock extends HeldAdvisoryLock {
  /** Counts the announcements of one registration. A number is never used again. */
  readonly number: number;
  readonly txnId: TxnId;
}

export interface LockAnnouncement {
  readonly registration: TxnId;
  readonly lock: AnnouncedLock;
}

export interface WitnessReply {
  /** The acceptor generation in which the witness has stored the announcement. */
  readonly generation: number;
  /** The other registrations that may have a conflicting lock. */
  readonly suspects: readonly TxnId[];
}

export interface LockWithdrawal {
  readonly registration: TxnId;
  /** Null if the whole registration has ended. */
  readonly number: number | null;
}

/** All announcements of a registration. */
export interface AnnouncementList {
  readonly registration: TxnId;
  /** The witness's last reply to such a list. It shows that this list was made after the witness lost its memory. */
  readonly token: string | null;
  /** The number of the registration's last announcement, even if that has been withdrawn. */
  readonly lastNumber: number;
  readonly locks: readonly AnnouncedLock[];
}
