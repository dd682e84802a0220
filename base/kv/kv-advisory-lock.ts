/**
 * Cluster-wide named locks, which implement SQL advisory locks. A lock belongs to a session rather than a transaction,
 * and survives a change of range leader.
 *
 * A lock ends when it is released, when its session's node dies, or when that node is partitioned from the majority for
 * so long that the others consider it dead. In the last case, `onLost` is called, and the transactions of its group
 * cannot commit once another session has acquired the lock.
 */
import type { LockGroup } from '../lock-group.ts';
import type { Timestamp } from '../timestamp.ts';
import type { LockWait } from './kv-txn.ts';

/**
 * A lock name is a byte string. A name whose first byte is at least this value has the long form, which ends with a
 * database OID.
 */
export const LONG_NAMES = 0x80;

/**
 * Returns the length of a lock name, given its first byte. Because that byte fixes the length, no name is a prefix of
 * another.
 */
export function advisoryLockNameLength(first: number): number {
  return first < LONG_NAMES ? 9 : 13;
}

/** `update` is an exclusive lock. `share` conflicts only with `update`. */
export type AdvisoryLockStrength = 'share' | 'update';

export interface AdvisoryLockOptions {
  readonly group: LockGroup;
  /** Process id of the owning session, reported when locks are listed. */
  readonly processId: number;
  /** Called when this node can no longer guarantee the lock. The session must then be terminated. */
  readonly onLost: () => void;
}

export interface AdvisoryLockWait {
  readonly wait: LockWait;
  /** 0 means no limit. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** A session's handle on one advisory lock. Calls must not overlap, except for `release`. */
export interface KvAdvisoryLock {
  /**
   * Acquires or upgrades the lock. Throws `lock_not_available` (with `nowait`), `lock_timeout`, `deadlock`, `cancelled`
   * or `unavailable`. After a failure, the session still holds the lock in its previous mode, if any.
   */
  acquire(strength: AdvisoryLockStrength, how: AdvisoryLockWait): Promise<void>;
  /**
   * Acquires the lock without a message, if this node has kept it (ADVISORY-6). Returns a timestamp above which no
   * earlier holder has committed, or undefined if `acquire` is needed. Only a commit, or `verifyAdvisoryLocks`, shows
   * that the other nodes have not presumed this one dead. While `isInDoubt`, the transaction may turn out to have
   * passed a row lock, so other sessions wait for an answer instead of being refused.
   */
  retake(strength: AdvisoryLockStrength, isInDoubt: () => boolean): Timestamp | undefined;
  /** Downgrades the lock from `update` to `share`. */
  downgrade(): Promise<void>;
  /**
   * Releases the lock, and resolves once other sessions can acquire it. Never rejects. A pending `acquire` fails. If a
   * commit of its group is still undecided, it resolves at once, and the release follows that decision. With
   * `mayKeep`, the node may keep the lock for `retake`.
   */
  release(mayKeep?: boolean): Promise<void>;
}

export interface HeldAdvisoryLock {
  readonly name: string;
  readonly strength: AdvisoryLockStrength;
  readonly processId: number;
}
