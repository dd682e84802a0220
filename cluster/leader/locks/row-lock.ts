/** The lock on one key: its holders, and the queue of requests for it. */
import type { TxnId } from '../../../base/ids.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';

const NO_WAITERS: Waiting[] = [];

export class Lock {
  readonly holders = new Holders();
  /** Most locks never get a waiter, and share one empty queue. So only `enqueue` may add to it. */
  queue = NO_WAITERS;

  enqueue(waiting: Waiting, isFirst = false): void {
    if (this.queue === NO_WAITERS) this.queue = [waiting];
    else if (isFirst) this.queue.unshift(waiting);
    else this.queue.push(waiting);
  }

  dropPlaceOf(txnId: TxnId): void {
    this.queue = this.queue.filter((each) => !isPlaceOf(each, txnId));
  }
}

/** A map from holders to strengths, in the order of their grants. Most locks have one holder, and need no hash table. */
class Holders {
  #only: TxnId | undefined;
  #strength: LockStrength = 'update';
  /** Replaces the other fields once the lock is shared or contended. */
  #several: Map<TxnId, LockStrength> | undefined;

  get size(): number {
    return this.#several?.size ?? (this.#only === undefined ? 0 : 1);
  }

  get(txnId: TxnId): LockStrength | undefined {
    return txnId === this.#only ? this.#strength : this.#several?.get(txnId);
  }

  has(txnId: TxnId): boolean {
    return txnId === this.#only || this.#several?.has(txnId) === true;
  }

  set(txnId: TxnId, strength: LockStrength): void {
    if (this.#several === undefined && (this.#only ?? txnId) === txnId) {
      this.#only = txnId;
      this.#strength = strength;
    } else this.#asMap().set(txnId, strength);
  }

  /** Returns whether no other holder excludes this strength. */
  admits(txnId: TxnId, strength: LockStrength): boolean {
    if (this.#several === undefined)
      return (this.#only ?? txnId) === txnId || !excludes(strength, this.#strength);
    for (const [holder, held] of this.#several)
      if (holder !== txnId && excludes(strength, held)) return false;
    return true;
  }

  delete(txnId: TxnId): void {
    this.#asMap().delete(txnId);
  }

  others(txnId: TxnId): TxnId[] {
    if (this.#only !== undefined) return this.#only === txnId ? [] : [this.#only];
    const all = [...this.#asMap().keys()];
    if (this.has(txnId)) all.splice(all.indexOf(txnId), 1);
    return all;
  }

  keys(): Iterable<TxnId> {
    return this.#only === undefined ? this.#asMap().keys() : [this.#only];
  }

  [Symbol.iterator](): Iterator<[TxnId, LockStrength]> {
    return this.#asMap().entries();
  }

  #asMap(): Map<TxnId, LockStrength> {
    this.#several ??= new Map();
    if (this.#only !== undefined) this.#several.set(this.#only, this.#strength);
    this.#only = undefined;
    return this.#several;
  }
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
  return lock.holders.admits(txnId, strength);
}
