/**
 * The row locks of a range, held in its leader's memory (TXN-6). Waiters are served first come, first served, per key.
 * Serializability never depends on these locks, and they are lost if the leader or the transaction's gateway fails. To
 * detect that loss, a grant names the transaction's *lock epoch*: the period for which it has held locks here without a
 * break (epoch-names.ts).
 *
 * A leadership transfer, split or merge passes the locks to the next leader, where each epoch continues. Waiters must
 * resend their requests there. Their queue positions (*places*) are reserved until they do, or until `dropPlaces`.
 *
 *   key ──> Lock { holders: txn id → strength, queue: [waiting requests in order] }
 *
 * Invariants: the holders of a lock have compatible strengths (lock-strength.ts). A request is granted only if no
 * earlier request of another transaction waits for the key, except that a holder's upgrade goes ahead of the queue. So
 * does a shared constraint lock, because references to one key must not wait for each other. All methods are
 * synchronous, and a grant's callback runs as soon as the lock becomes free.
 *
 * A large transaction asks for span locks (span-locks.ts). When the first request has to wait for a key, each span lock
 * on that key becomes a row lock of its owner. So all holders of a key with a queue are in its `Lock`, and span locks
 * count only for keys without a queue.
 *
 * A transaction with row locks in a table implicitly holds a shared lock on the table's schema fence, like an intention
 * lock. So schema changes and row lockers wait for each other in arrival order. These shared locks are materialized
 * only from when a transaction requests the fence (`claimTable`) until the fence has no holders or waiters. At other
 * times they cost nothing. Constraint locks (TXN-18) imply no lock on the fence.
 */
import { assert, must } from '../../../base/assert.ts';
import type { NodeId, TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { pointSpan, spanContains, spansOverlap } from '../../../base/span.ts';
import { isConstraintLockKey } from '../../../base/kv/keyspace.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes, includes } from '../../../base/kv/lock-strength.ts';
import type { EpochName } from '../../replica/transferred-locks.ts';
import { areSharedBySplit, isSameName } from './epoch-names.ts';
import type { Waiting } from './row-lock.ts';
import { Lock, compatible, isPlaceOf } from './row-lock.ts';
import type { SpanLocks } from './span-locks.ts';
import type { LockEpoch } from './lock-state.ts';
import { LockState } from './lock-state.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * From this many locks on, `release` tries to clear the whole table at once, because releasing them one by one would
 * block the event loop.
 */
const MANY_LOCKS = threshold('lock-table.MANY_LOCKS', 1000, 1);

export interface Wait {
  /** Removes the request from the queue. Its callback will not run. */
  cancel(): void;
}

export class LockTable {
  /** Outside this class, only leader-state.ts, lock-export.ts, lock-import.ts and lock-reports.ts look inside. */
  readonly state: LockState;

  constructor(term: number, rangeId: number) {
    this.state = new LockState(term, rangeId);
  }

  get lockCount(): number {
    return this.state.locks.size + this.state.spans.count;
  }

  get waitingCount(): number {
    return this.state.waitingAt.size;
  }

  /** The number of the most recent lock epoch. */
  get lastEpoch(): number {
    return this.state.lastEpoch;
  }

  /** Whether a transaction holds or awaits the schema fence of any table. */
  get hasClaims(): boolean {
    return this.state.claimed.size > 0;
  }

  /**
   * Returns whether a transaction holds or awaits a lock on this schema fence. Other transactions must then take a
   * shared lock on the fence before they lock rows of the table.
   */
  isClaimed(fence: Key): boolean {
    return this.state.claimed.has(fence);
  }

  /**
   * Prepares for a lock request on a table's schema fence: gives a shared lock on the fence to every transaction that
   * has locks in the table's `span`.
   */
  claimTable(fence: Key, span: Span): void {
    if (this.state.claimed.has(fence)) return;
    this.state.claimed.set(fence, span);
    const holding = new Set<TxnId>();
    for (const key of this.state.locks.keys()) {
      if (!spanContains(span, key) || key === fence || isConstraintLockKey(key)) continue;
      for (const txnId of this.state.locks.get(key)?.holders.keys() ?? []) holding.add(txnId);
    }
    for (const txnId of holding) this.tryAcquire(fence, txnId, 'share');
    for (const held of this.state.spans.all()) {
      if (spansOverlap(span, held)) this.tryAcquire(fence, held.txnId, 'share');
    }
  }

  /** Returns the number of row locks and span locks that the transaction holds. */
  heldCount(txnId: TxnId): number {
    const rows = this.state.txns.get(txnId)?.keys.size ?? 0;
    return this.state.spans.isEmpty ? rows : rows + this.state.spans.of(txnId).length;
  }

  /**
   * Returns the name of the transaction's current lock epoch for a grant, with `epoch` 0 if it has none. A transaction
   * that loses its locks never gets the same name again.
   */
  nameOf(txnId: TxnId): EpochName {
    return (
      this.state.txns.get(txnId)?.names[0] ?? { term: this.state.term, epoch: 0, reach: undefined }
    );
  }

  /** Returns whether the transaction still holds every lock in this range that was granted under this epoch name. */
  knowsEpoch(txnId: TxnId, name: Omit<EpochName, 'reach'>): boolean {
    return this.state.txns.get(txnId)?.names.some((each) => isSameName(each, name)) ?? false;
  }

  /** Returns whether the transaction could get the lock without waiting. */
  isFree(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.state.locks.get(key);
    if (lock === undefined) return !this.#isInOthersSpan(key, txnId, strength);
    const held = lock.holders.get(txnId);
    if (includes(held, strength)) return true;
    if (this.#isInOthersSpan(key, txnId, strength)) return false;
    const first = lock.queue[0];
    const isNext = held !== undefined || first === undefined || isPlaceOf(first, txnId);
    const mayOvertake = strength === 'key share' && isConstraintLockKey(key);
    return (isNext || mayOvertake) && compatible(lock, txnId, strength);
  }

  /** Returns whether a span lock of another transaction conflicts with this lock. */
  #isInOthersSpan(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    if (this.state.spans.isEmpty) return false;
    for (const span of this.#spanLocksOn(key))
      if (span.txnId !== txnId && excludes(strength, span.strength)) return true;
    return false;
  }

  /**
   * Returns the span locks in effect on a key. A span that has grown over a conflicting row lock was never granted that
   * key, and is left out.
   */
  #spanLocksOn(key: Key): ReturnType<SpanLocks['at']> {
    const lock = this.state.locks.get(key);
    if (lock === undefined) return this.state.spans.at(key);
    if (lock.queue.length > 0) return [];
    return this.state.spans
      .at(key)
      .filter(({ txnId, strength }) => compatible(lock, txnId, strength));
  }

  /** Acquires the lock without waiting. Takes a span lock if possible, and otherwise a row lock. */
  tryAcquireInSpan(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    if (!this.isFree(key, txnId, strength)) return false;
    const lock = this.state.locks.get(key);
    const held = lock?.holders.get(txnId);
    if (includes(held, strength)) return true;
    const hasQueue = lock !== undefined && lock.queue.length > 0;
    if (!hasQueue && this.state.spans.tryCover(pointSpan(key), txnId, strength)) {
      this.state.epochOf(txnId);
      return true;
    }
    this.tryAcquire(key, txnId, strength);
    if (held === undefined) this.noteSpanKey(txnId, key);
    return true;
  }

  /**
   * Does in one step what `tryAcquireInSpan` does for `count` keys that the span covers. Returns false, having done
   * nothing, if another transaction may hold or await a key of the span, or if finding that out would cost more.
   */
  tryAcquireSpan(span: Span, count: number, txnId: TxnId, strength: LockStrength): boolean {
    let work = this.state.txns.size;
    if (work > count || this.state.waitingAt.size + this.state.heldPlaces.size > 0) return false;
    for (const [other, { keys }] of this.state.txns) {
      if (other === txnId) continue;
      if ((work += keys.size) > count) return false;
      for (const key of keys) if (spanContains(span, key)) return false;
    }
    if (!this.state.spans.tryCover(span, txnId, strength)) return false;
    this.state.epochOf(txnId);
    return true;
  }

  /** Records that the transaction got a row lock where it asked for a span lock. */
  noteSpanKey(txnId: TxnId, key: Key): void {
    (this.state.epochOf(txnId).spanKeys ??= new Set()).add(key);
  }

  /** Releases the span locks of a transaction that continues. */
  unlockSpans(txnId: TxnId): void {
    const epoch = this.state.txns.get(txnId);
    if (epoch === undefined) return;
    this.state.spans.release(txnId);
    const keys = [...(epoch.spanKeys ?? [])];
    epoch.spanKeys?.clear();
    this.unlock(txnId, keys);
  }

  /**
   * Records that the gateway has requested this row lock by its key, so that it is not released with the span locks.
   */
  noteRowKey(txnId: TxnId, key: Key): void {
    this.state.txns.get(txnId)?.spanKeys?.delete(key);
  }

  /** Turns the span locks on a key into row locks, so that a request can wait for their owners. */
  #materialize(key: Key): void {
    for (const { txnId, strength } of this.#spanLocksOn(key)) {
      const { holders } = this.state.lockOf(key);
      const held = holders.get(txnId);
      if (includes(held, strength)) continue;
      holders.set(txnId, strength);
      this.state.noteHeld(key, txnId);
      if (held === undefined) this.noteSpanKey(txnId, key);
    }
  }

  /** Acquires the lock if that is possible without waiting, and returns whether it did. */
  tryAcquire(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.state.locks.get(key);
    if (lock === undefined) {
      if (this.#isInOthersSpan(key, txnId, strength)) return false;
      const created = new Lock();
      created.holders.set(txnId, strength);
      this.state.locks.set(key, created);
      this.state.noteHeld(key, txnId);
      return true;
    }
    if (!this.isFree(key, txnId, strength)) return false;
    if (includes(lock.holders.get(txnId), strength)) return true;
    lock.holders.set(txnId, strength);
    this.state.noteHeld(key, txnId);
    this.state.dropPlace(txnId, [key]);
    return true;
  }

  /**
   * Queues a request for which `tryAcquire` failed. `onGrant` runs when the lock is granted, and also if a split or the
   * end of the term removes the queue.
   */
  wait(key: Key, txnId: TxnId, strength: LockStrength, onGrant: () => void): Wait {
    if (!this.state.spans.isEmpty) this.#materialize(key);
    const lock = this.state.locks.get(key);
    assert(lock !== undefined, 'cannot wait for a lock that is not held');
    const waiting: Waiting = { txnId, strength, grant: onGrant };
    if (this.state.heldPlaces.get(txnId) === key) {
      this.state.heldPlaces.delete(txnId);
      lock.queue[lock.queue.findIndex((each) => isPlaceOf(each, txnId))] = waiting;
    }
    // An upgrade goes to the front of the queue, because the other waiters are waiting for this holder.
    else lock.enqueue(waiting, lock.holders.has(txnId));
    this.state.waitingAt.set(txnId, lock);
    return {
      cancel: () => {
        const index = lock.queue.indexOf(waiting);
        if (index < 0) return;
        lock.queue.splice(index, 1);
        this.state.leave(lock, txnId);
        this.state.grantNext(key, lock);
      },
    };
  }

  /**
   * Releases all locks of a transaction, and its reserved queue position. The caller must cancel any request of the
   * transaction that is still waiting.
   */
  release(txnId: TxnId): void {
    this.state.dropPlace(txnId);
    const epoch = this.state.txns.get(txnId);
    if (epoch === undefined) return;
    this.state.txns.delete(txnId);
    if (!this.state.spans.isEmpty) this.state.spans.release(txnId);
    if (epoch.keys.size >= MANY_LOCKS.value && this.#isUnused()) {
      this.state.locks.clear();
      return;
    }
    for (const key of epoch.keys) {
      const lock = this.state.locks.get(key);
      if (lock !== undefined) this.state.removeHolder(key, lock, txnId);
    }
  }

  /**
   * Returns whether no transaction holds or awaits a lock and no fence is claimed, so that the table can be cleared at
   * once.
   */
  #isUnused(): boolean {
    if (this.state.txns.size > 0 || this.state.claimed.size > 0) return false;
    for (const { queue } of this.state.locks.values()) if (queue.length > 0) return false;
    return true;
  }

  /**
   * Releases the locks of all transactions of a gateway that has failed or gone silent. Returns whether there were any.
   */
  releaseNode(node: NodeId): boolean {
    const gone = [...this.state.txns.keys()].filter((txnId) => txnNode(txnId) === node);
    for (const txnId of gone) this.release(txnId);
    return gone.length > 0;
  }

  /**
   * Releases locks that were never reported to the gateway, such as those of a failed NOWAIT request. Ends the lock
   * epoch if no lock remains.
   */
  releaseKeys(txnId: TxnId, keys: readonly Key[]): void {
    this.unlock(txnId, keys);
    const epoch = this.state.txns.get(txnId);
    // A grant from before a split may name this epoch, so the epoch must survive even without locks in this half.
    if (epoch === undefined || areSharedBySplit(epoch.names)) return;
    if (this.heldCount(txnId) === 0) this.state.txns.delete(txnId);
  }

  /**
   * Releases some locks of a transaction that continues. Its lock epoch lasts until `release`, even if no lock remains.
   */
  unlock(txnId: TxnId, keys: readonly Key[]): void {
    this.state.dropPlace(txnId, keys);
    const epoch = this.state.txns.get(txnId);
    if (epoch === undefined) return;
    for (const key of keys) {
      if (!this.state.claimed.has(key)) this.#end(key, txnId, epoch);
      else {
        epoch.askedFences?.delete(key);
        this.weaken(txnId, key, 'share');
      }
    }
    // An implicit shared lock on a schema fence ends with the transaction's last lock in that table.
    for (const [fence, span] of [...this.state.claimed]) {
      const isShare = this.state.locks.get(fence)?.holders.get(txnId) === 'share';
      if (!isShare || epoch.askedFences?.has(fence) === true) continue;
      const hasRow = [...epoch.keys].some(
        (key) => key !== fence && spanContains(span, key) && !isConstraintLockKey(key),
      );
      const hasSpan = this.state.spans.of(txnId).some((held) => spansOverlap(span, held));
      if (!hasRow && !hasSpan) this.#end(fence, txnId, epoch);
    }
  }

  /**
   * Records that the transaction locked this schema fence explicitly, so that the lock outlasts its row locks in the
   * table.
   */
  noteExplicitFenceLock(txnId: TxnId, fence: Key): void {
    const epoch = this.state.txns.get(txnId);
    if (epoch?.keys.has(fence) === true) (epoch.askedFences ??= new Set()).add(fence);
  }

  #end(key: Key, txnId: TxnId, epoch: LockEpoch): void {
    const lock = this.state.locks.get(key);
    if (lock !== undefined && epoch.keys.delete(key)) this.state.removeHolder(key, lock, txnId);
  }

  /** Downgrades a held lock to `strength`, and grants it to any waiters that are now compatible. */
  weaken(txnId: TxnId, key: Key, strength: LockStrength): void {
    const lock = this.state.locks.get(key);
    if (lock?.holders.has(txnId) !== true) return;
    lock.holders.set(txnId, strength);
    this.state.grantNext(key, lock);
  }

  /**
   * ADVISORY-3: makes the owner of an advisory lock its holder at exactly `strength`. A conflicting holder cannot be an
   * owner at its strength, and loses what conflicts. The owner's waiting request becomes an upgrade.
   */
  restore(key: Key, txnId: TxnId, strength: LockStrength): void {
    const lock = this.state.lockOf(key);
    for (const [other, held] of [...lock.holders]) {
      if (other === txnId || !excludes(strength, held)) continue;
      if (strength === 'share') lock.holders.set(other, 'share');
      else {
        lock.holders.delete(other);
        this.state.txns.get(other)?.keys.delete(key);
      }
    }
    const at = lock.holders.has(txnId) ? -1 : lock.queue.findIndex((each) => each.txnId === txnId);
    if (at > 0) lock.queue.unshift(...lock.queue.splice(at, 1));
    lock.holders.set(txnId, strength);
    this.state.noteHeld(key, txnId);
    this.state.grantNext(key, lock);
  }

  /** Returns whether another transaction shares or awaits one of the transaction's row locks. */
  isAwaited(txnId: TxnId): boolean {
    const keys = this.state.txns.get(txnId)?.keys;
    // The locks are lost, so their waiters are unknown.
    if (keys === undefined || keys.size === 0) return true;
    return keys.values().some((key) => {
      const { queue, holders } = must(this.state.locks.get(key));
      return queue.length > 0 || holders.size > 1;
    });
  }

  holdsKey(key: Key, txnId: TxnId): boolean {
    return this.state.locks.get(key)?.holders.has(txnId) ?? false;
  }

  /** Returns whether the transaction has a row lock or a span lock on the key. */
  isHeldBy(key: Key, txnId: TxnId): boolean {
    if (this.holdsKey(key, txnId)) return true;
    return !this.state.spans.isEmpty && this.#spanLocksOn(key).some((span) => span.txnId === txnId);
  }

  /** Unlike `isFree`, this ignores waiters and span locks. */
  hasConflictingHolder(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.state.locks.get(key);
    return lock !== undefined && !compatible(lock, txnId, strength);
  }

  noteCommitting(txnId: TxnId): void {
    const epoch = this.state.txns.get(txnId);
    if (epoch !== undefined) epoch.isCommitting = true;
  }

  /** Returns whether another transaction holds the key with strength `update`, and has asked for this range's vote. */
  isOwnerCommitting(key: Key, txnId: TxnId): boolean {
    const owner = this.ownerOf(key) ?? txnId;
    return owner !== txnId && this.state.txns.get(owner)?.isCommitting === true;
  }

  /** Returns the transactions that wait for a schema fence only because an earlier request does, each with that fence. */
  queuedBehindWaiters(): Map<TxnId, Key> {
    const found = new Map<TxnId, Key>();
    for (const fence of this.state.claimed.keys()) {
      for (const { txnId, strength, grant } of this.state.locks.get(fence)?.queue ?? [])
        if (grant && !this.hasConflictingHolder(fence, txnId, strength)) found.set(txnId, fence);
    }
    return found;
  }

  /** Grants such a request out of order. As in PostgreSQL, that breaks a cycle without an abort (TXN-49). */
  overtake(txnId: TxnId): void {
    const fence = this.queuedBehindWaiters().get(txnId);
    if (fence === undefined) return;
    const lock = must(this.state.locks.get(fence));
    const at = lock.queue.findIndex((each) => each.txnId === txnId);
    lock.queue.unshift(...lock.queue.splice(at, 1));
    this.state.grantNext(fence, lock);
  }

  /**
   * Returns the holders of the lock that the transaction is waiting for. Earlier waiters are left out: they wait for
   * the same holders, so a cycle through one of them implies a cycle without it. Including them would make the number
   * of edges quadratic in the queue length.
   */
  blockersOf(txnId: TxnId): TxnId[] {
    const lock = this.state.waitingAt.get(txnId);
    return lock === undefined ? [] : lock.holders.others(txnId);
  }

  /**
   * Returns the transactions whose row locks allow them to write one of `keys`. Without `keys`, it searches the oldest
   * `MANY_LOCKS` locks for those that `isWanted` accepts. Span locks are ignored.
   */
  writersOf(keys: readonly Key[] | undefined, isWanted: (key: Key) => boolean): TxnId[] {
    const writers: TxnId[] = [];
    const searched = keys ?? this.#oldestKeys();
    for (let i = 0; i < searched.length && i < MANY_LOCKS.value; i++) {
      const key = searched[i] as Key;
      const holders = this.state.locks.get(key)?.holders;
      if (holders === undefined || isConstraintLockKey(key) || !isWanted(key)) continue;
      for (const [txnId, held] of holders) if (excludes(held, 'share')) writers.push(txnId);
    }
    return writers;
  }

  #oldestKeys(): Key[] {
    const { locks } = this.state;
    if (locks.size <= MANY_LOCKS.value) return [...locks.keys()];
    const keys: Key[] = [];
    for (const key of locks.keys()) if (keys.push(key) === MANY_LOCKS.value) break;
    return keys;
  }

  /** Returns the transaction that holds the key with strength `update`, if any. */
  ownerOf(key: Key): TxnId | undefined {
    const holders = [...(this.state.locks.get(key)?.holders ?? [])];
    return holders.find(([, strength]) => strength === 'update')?.[0];
  }

  /** Drops all locks when leadership ends. The waiters are woken, and find that this node no longer leads. */
  clear(): void {
    const woken: Waiting[] = [];
    for (const lock of this.state.locks.values()) woken.push(...lock.queue);
    this.state.locks.clear();
    this.state.spans.clear();
    this.state.claimed.clear();
    this.state.txns.clear();
    this.state.waitingAt.clear();
    this.state.heldPlaces.clear();
    for (const waiting of woken) waiting.grant?.();
  }
}
