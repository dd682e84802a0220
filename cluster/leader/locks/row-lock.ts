/** The lock on one key: its holders, and the queue of requests for it. */
import type { TxnId } from '../../../base/ids.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';

export interface Lock {
  readonly holders: Map<TxnId, LockStrength>;
  queue: Waiting[];
}

export interface Waiting {
  readonly txnId: TxnId;
  readonly strength: LockStrength;
  /** Called when the lock is granted. Undefined for a reserved queue position whose request has not been resent yet. */
  readonly grant: (() => void) | undefined;
}

export function isPlaceOf(waiting: Waiting, txnId: TxnId): boolean {
  return waiting.grant === undefined && waiting.txnId === txnId;
}

export function compatible(lock: Lock, txnId: TxnId, strength: LockStrength): boolean {
  for (const [holder, held] of lock.holders) {
    if (holder === txnId) continue;
    if (excludes(strength, held)) return false;
  }
  return true;
}
