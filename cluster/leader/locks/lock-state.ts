/**
 * The data of a lock table, and the steps that keep its indexes consistent. lock-table.ts has the rules and invariants.
 */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import { must } from '../../../base/assert.ts';
import type { TxnId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { EpochName } from '../../replica/transferred-locks.ts';
import { newName } from './epoch-names.ts';
import { Lock, compatible } from './row-lock.ts';
import { SpanLocks } from './span-locks.ts';

/**
 * The locks that a transaction has held in this range without a break, from its first lock until it releases them all.
 */
export interface LockEpoch {
  /** A sequence number, assigned when the epoch begins here or arrives from another leader. */
  readonly number: number;
  /** The names under which this epoch's grants are valid. New grants use the first. */
  names: readonly EpochName[];
  readonly keys: Set<Key>;
  /**
   * The schema fences that the transaction locked explicitly, as opposed to the shared locks that its row locks imply.
   */
  askedFences?: Set<Key>;
  /**
   * Row locks that replace span locks. The gateway does not know their keys, so they are released with the spans. The
   * next leader gets them as plain row locks, and keeps them until the transaction ends.
   */
  spanKeys?: Set<Key>;
  isCommitting?: boolean;
}

export class LockState {
  readonly locks = new ChurnMap<Key, Lock>();
  readonly spans = new SpanLocks();
  /** The current lock epoch of each transaction, with the keys that it holds. */
  readonly txns = new ChurnMap<TxnId, LockEpoch>();
  /** The lock that each transaction is waiting for. A request waits for only one key at a time. */
  readonly waitingAt = new ChurnMap<TxnId, Lock>();
  /** The schema fences whose implicit shared locks are materialized, each with the span of its table. */
  readonly claimed = new Map<Key, Span>();
  /** For each transaction with a reserved queue position, the key of that queue. */
  readonly heldPlaces = new Map<TxnId, Key>();
  readonly term: number;
  readonly rangeId: number;
  lastEpoch = 0;

  constructor(term: number, rangeId: number) {
    this.term = term;
    this.rangeId = rangeId;
  }

  lockOf(key: Key): Lock {
    if (!this.locks.has(key)) this.locks.set(key, new Lock());
    return must(this.locks.get(key));
  }

  /** Returns the transaction's lock epoch, and starts one if it has none. */
  epochOf(txnId: TxnId): LockEpoch {
    let epoch = this.txns.get(txnId);
    if (epoch === undefined) {
      const number = ++this.lastEpoch;
      epoch = { number, names: [newName(this.rangeId, this.term, number)], keys: new Set() };
      this.txns.set(txnId, epoch);
    }
    return epoch;
  }

  noteHeld(key: Key, txnId: TxnId): void {
    this.epochOf(txnId).keys.add(key);
  }

  removeHolder(key: Key, lock: Lock, txnId: TxnId): void {
    // Emptying a map would allocate a new hash table for it.
    if (lock.queue.length === 0 && lock.holders.size === 1 && lock.holders.has(txnId)) {
      this.forget(key);
      return;
    }
    lock.holders.delete(txnId);
    this.grantNext(key, lock);
  }

  /**
   * Drops the transaction's reserved queue position. If `among` is given, does so only if the position is for one of
   * those keys.
   */
  dropPlace(txnId: TxnId, among?: readonly Key[]): void {
    const key = this.heldPlaces.size === 0 ? undefined : this.heldPlaces.get(txnId);
    if (key === undefined || among?.includes(key) === false) return;
    this.heldPlaces.delete(txnId);
    const lock = must(this.locks.get(key));
    lock.dropPlaceOf(txnId);
    this.grantNext(key, lock);
  }

  grantNext(key: Key, lock: Lock): void {
    for (;;) {
      const first = lock.queue[0];
      if (first === undefined) break;
      if (first.grant === undefined || !compatible(lock, first.txnId, first.strength)) return;
      lock.queue.shift();
      this.leave(lock, first.txnId);
      lock.holders.set(first.txnId, first.strength);
      this.noteHeld(key, first.txnId);
      first.grant();
    }
    if (lock.holders.size === 0 && this.locks.get(key) === lock) this.forget(key);
  }

  forget(key: Key): void {
    this.locks.delete(key);
    if (this.claimed.size > 0) this.claimed.delete(key);
  }

  leave(lock: Lock, txnId: TxnId): void {
    if (this.waitingAt.get(txnId) === lock) this.waitingAt.delete(txnId);
  }
}
