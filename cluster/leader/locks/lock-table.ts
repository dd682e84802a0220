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
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import { assert, must } from '../../../base/assert.ts';
import type { NodeId, TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { pointSpan, spanContains, spansOverlap } from '../../../base/span.ts';
import { isConstraintLockKey, isFenceKey } from '../../../base/kv/keyspace.ts';
import type { LockQueue } from '../../../base/kv/lock-queue.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes, includes } from '../../../base/kv/lock-strength.ts';
import type { LockWaits } from '../../protocol/replies.ts';
import type {
  EpochName,
  TransferredLocks,
  QueuePosition,
} from '../../replica/transferred-locks.ts';
import { areSharedBySplit, isSameName, namesAfterMerge, newName } from './epoch-names.ts';
import type { Lock, Waiting } from './row-lock.ts';
import { compatible, isPlaceOf } from './row-lock.ts';
import { SpanLocks } from './span-locks.ts';
import { exportAll, exportRightHalf } from './lock-export.ts';
import type { LockContents, MovedFence } from './lock-export.ts';
import { groupBy } from '../../../base/collections/group-by.ts';

/**
 * From this many locks on, `release` tries to clear the whole table at once, because releasing them one by one would
 * block the event loop.
 */
const MANY_LOCKS = 1000;
const SAMPLED_HOLDERS = 8;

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

/** Returns the span of the table whose schema fence is at this key, or undefined if the key is not a fence. */
type TableOf = (fence: Key) => Span | undefined;

export interface Wait {
  /** Removes the request from the queue. Its callback will not run. */
  cancel(): void;
}

function firstRowKey(keys: Iterable<Key>): Key | undefined {
  for (const key of keys) if (!isConstraintLockKey(key)) return key;
  return undefined;
}

export class LockTable {
  readonly #locks = new ChurnMap<Key, Lock>();
  readonly #spans = new SpanLocks();
  /** The current lock epoch of each transaction, with the keys that it holds. */
  readonly #txns = new ChurnMap<TxnId, LockEpoch>();
  /** The lock that each transaction is waiting for. A request waits for only one key at a time. */
  readonly #waitingAt = new ChurnMap<TxnId, Lock>();
  /** The schema fences whose implicit shared locks are materialized, each with the span of its table. */
  readonly #claimed = new Map<Key, Span>();
  /** For each transaction with a reserved queue position, the key of that queue. */
  readonly #heldPlaces = new Map<TxnId, Key>();
  readonly #term: number;
  readonly #rangeId: number;
  #lastEpoch = 0;

  constructor(term: number, rangeId: number) {
    this.#term = term;
    this.#rangeId = rangeId;
  }

  get lockCount(): number {
    return this.#locks.size + this.#spans.count;
  }

  get waitingCount(): number {
    return this.#waitingAt.size;
  }

  /** The number of the most recent lock epoch. */
  get lastEpoch(): number {
    return this.#lastEpoch;
  }

  /**
   * Returns the transactions whose lock epoch number is at most `epoch`, and those with a reserved queue position,
   * grouped by gateway.
   */
  txnsUpTo(epoch: number): Map<NodeId, TxnId[]> {
    const all = new Set(this.#heldPlaces.keys());
    for (const [txnId, { number }] of this.#txns) if (number <= epoch) all.add(txnId);
    return groupBy(all, txnNode);
  }

  /** Whether a transaction holds or awaits the schema fence of any table. */
  get hasClaims(): boolean {
    return this.#claimed.size > 0;
  }

  /**
   * Returns whether a transaction holds or awaits a lock on this schema fence. Other transactions must then take a
   * shared lock on the fence before they lock rows of the table.
   */
  isClaimed(fence: Key): boolean {
    return this.#claimed.has(fence);
  }

  /**
   * Prepares for a lock request on a table's schema fence: gives a shared lock on the fence to every transaction that
   * has locks in the table's `span`.
   */
  claimTable(fence: Key, span: Span): void {
    if (this.#claimed.has(fence)) return;
    this.#claimed.set(fence, span);
    const holding = new Set<TxnId>();
    for (const key of this.#locks.keys()) {
      if (!spanContains(span, key) || key === fence || isConstraintLockKey(key)) continue;
      for (const txnId of this.#locks.get(key)?.holders.keys() ?? []) holding.add(txnId);
    }
    for (const txnId of holding) this.tryAcquire(fence, txnId, 'share');
    for (const held of this.#spans.all()) {
      if (spansOverlap(span, held)) this.tryAcquire(fence, held.txnId, 'share');
    }
  }

  /** Returns the number of row locks and span locks that the transaction holds. */
  heldCount(txnId: TxnId): number {
    const rows = this.#txns.get(txnId)?.keys.size ?? 0;
    return this.#spans.isEmpty ? rows : rows + this.#spans.of(txnId).length;
  }

  /**
   * Returns the name of the transaction's current lock epoch for a grant, with `epoch` 0 if it has none. A transaction
   * that loses its locks never gets the same name again.
   */
  nameOf(txnId: TxnId): EpochName {
    return this.#txns.get(txnId)?.names[0] ?? { term: this.#term, epoch: 0, reach: undefined };
  }

  /** Returns whether the transaction still holds every lock in this range that was granted under this epoch name. */
  knowsEpoch(txnId: TxnId, name: Omit<EpochName, 'reach'>): boolean {
    return this.#txns.get(txnId)?.names.some((each) => isSameName(each, name)) ?? false;
  }

  /** Returns whether the transaction could get the lock without waiting. */
  isFree(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) return !this.#isInOthersSpan(key, txnId, strength);
    const held = lock.holders.get(txnId);
    if (includes(held, strength)) return true;
    if (this.#isInOthersSpan(key, txnId, strength)) return false;
    const [first] = lock.queue;
    const isNext = held !== undefined || first === undefined || isPlaceOf(first, txnId);
    const mayOvertake = strength === 'key share' && isConstraintLockKey(key);
    return (isNext || mayOvertake) && compatible(lock, txnId, strength);
  }

  /** Returns whether a span lock of another transaction conflicts with this lock. */
  #isInOthersSpan(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    if (this.#spans.isEmpty) return false;
    return this.#spanLocksOn(key).some(
      (span) => span.txnId !== txnId && excludes(strength, span.strength),
    );
  }

  /**
   * Returns the span locks in effect on a key. A span that has grown over a conflicting row lock was never granted that
   * key, and is left out.
   */
  #spanLocksOn(key: Key): ReturnType<SpanLocks['at']> {
    const lock = this.#locks.get(key);
    if (lock === undefined) return this.#spans.at(key);
    if (lock.queue.length > 0) return [];
    return this.#spans.at(key).filter(({ txnId, strength }) => compatible(lock, txnId, strength));
  }

  /** Acquires the lock without waiting. Takes a span lock if possible, and otherwise a row lock. */
  tryAcquireInSpan(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    if (!this.isFree(key, txnId, strength)) return false;
    const lock = this.#locks.get(key);
    const held = lock?.holders.get(txnId);
    if (includes(held, strength)) return true;
    const hasQueue = lock !== undefined && lock.queue.length > 0;
    if (!hasQueue && this.#spans.tryCover(pointSpan(key), txnId, strength)) {
      this.#epochOf(txnId);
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
    let work = this.#txns.size;
    if (work > count || this.#waitingAt.size + this.#heldPlaces.size > 0) return false;
    for (const [other, { keys }] of this.#txns) {
      if (other === txnId) continue;
      if ((work += keys.size) > count) return false;
      for (const key of keys) if (spanContains(span, key)) return false;
    }
    if (!this.#spans.tryCover(span, txnId, strength)) return false;
    this.#epochOf(txnId);
    return true;
  }

  /** Records that the transaction got a row lock where it asked for a span lock. */
  noteSpanKey(txnId: TxnId, key: Key): void {
    (this.#epochOf(txnId).spanKeys ??= new Set()).add(key);
  }

  /** Releases the span locks of a transaction that continues. */
  unlockSpans(txnId: TxnId): void {
    const epoch = this.#txns.get(txnId);
    if (epoch === undefined) return;
    this.#spans.release(txnId);
    const keys = [...(epoch.spanKeys ?? [])];
    epoch.spanKeys?.clear();
    this.unlock(txnId, keys);
  }

  /**
   * Records that the gateway has requested this row lock by its key, so that it is not released with the span locks.
   */
  noteRowKey(txnId: TxnId, key: Key): void {
    this.#txns.get(txnId)?.spanKeys?.delete(key);
  }

  /** Turns the span locks on a key into row locks, so that a request can wait for their owners. */
  #materialize(key: Key): void {
    for (const { txnId, strength } of this.#spanLocksOn(key)) {
      const { holders } = this.#lockOf(key);
      const held = holders.get(txnId);
      if (includes(held, strength)) continue;
      holders.set(txnId, strength);
      this.#noteHeld(key, txnId);
      if (held === undefined) this.noteSpanKey(txnId, key);
    }
  }

  #lockOf(key: Key): Lock {
    if (!this.#locks.has(key)) this.#locks.set(key, { holders: new Map(), queue: [] });
    return must(this.#locks.get(key));
  }

  /** Acquires the lock if that is possible without waiting, and returns whether it did. */
  tryAcquire(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) {
      if (this.#isInOthersSpan(key, txnId, strength)) return false;
      this.#locks.set(key, {
        holders: new Map<TxnId, LockStrength>().set(txnId, strength),
        queue: [],
      });
      this.#noteHeld(key, txnId);
      return true;
    }
    if (!this.isFree(key, txnId, strength)) return false;
    if (includes(lock.holders.get(txnId), strength)) return true;
    lock.holders.set(txnId, strength);
    this.#noteHeld(key, txnId);
    this.#dropPlace(txnId, [key]);
    return true;
  }

  /**
   * Queues a request for which `tryAcquire` failed. `onGrant` runs when the lock is granted, and also if a split or the
   * end of the term removes the queue.
   */
  wait(key: Key, txnId: TxnId, strength: LockStrength, onGrant: () => void): Wait {
    if (!this.#spans.isEmpty) this.#materialize(key);
    const lock = this.#locks.get(key);
    assert(lock !== undefined, 'cannot wait for a lock that is not held');
    const waiting: Waiting = { txnId, strength, grant: onGrant };
    if (this.#heldPlaces.get(txnId) === key) {
      this.#heldPlaces.delete(txnId);
      lock.queue[lock.queue.findIndex((each) => isPlaceOf(each, txnId))] = waiting;
    }
    // An upgrade goes to the front of the queue, because the other waiters are waiting for this holder.
    else if (lock.holders.has(txnId)) lock.queue.unshift(waiting);
    else lock.queue.push(waiting);
    this.#waitingAt.set(txnId, lock);
    return {
      cancel: () => {
        const index = lock.queue.indexOf(waiting);
        if (index < 0) return;
        lock.queue.splice(index, 1);
        this.#leave(lock, txnId);
        this.#grantNext(key, lock);
      },
    };
  }

  /**
   * Releases all locks of a transaction, and its reserved queue position. The caller must cancel any request of the
   * transaction that is still waiting.
   */
  release(txnId: TxnId): void {
    this.#dropPlace(txnId);
    const epoch = this.#txns.get(txnId);
    if (epoch === undefined) return;
    this.#txns.delete(txnId);
    if (!this.#spans.isEmpty) this.#spans.release(txnId);
    if (epoch.keys.size >= MANY_LOCKS && this.#isUnused()) {
      this.#locks.clear();
      return;
    }
    for (const key of epoch.keys) {
      const lock = this.#locks.get(key);
      if (lock !== undefined) this.#removeHolder(key, lock, txnId);
    }
  }

  /**
   * Returns whether no transaction holds or awaits a lock and no fence is claimed, so that the table can be cleared at
   * once.
   */
  #isUnused(): boolean {
    if (this.#txns.size > 0 || this.#claimed.size > 0) return false;
    for (const { queue } of this.#locks.values()) if (queue.length > 0) return false;
    return true;
  }

  /**
   * Releases the locks of all transactions of a gateway that has failed or gone silent. Returns whether there were any.
   */
  releaseNode(node: NodeId): boolean {
    const gone = [...this.#txns.keys()].filter((txnId) => txnNode(txnId) === node);
    for (const txnId of gone) this.release(txnId);
    return gone.length > 0;
  }

  /**
   * Releases locks that were never reported to the gateway, such as those of a failed NOWAIT request. Ends the lock
   * epoch if no lock remains.
   */
  releaseKeys(txnId: TxnId, keys: readonly Key[]): void {
    this.unlock(txnId, keys);
    const epoch = this.#txns.get(txnId);
    // A grant from before a split may name this epoch, so the epoch must survive even without locks in this half.
    if (epoch === undefined || areSharedBySplit(epoch.names)) return;
    if (this.heldCount(txnId) === 0) this.#txns.delete(txnId);
  }

  /**
   * Releases some locks of a transaction that continues. Its lock epoch lasts until `release`, even if no lock remains.
   */
  unlock(txnId: TxnId, keys: readonly Key[]): void {
    this.#dropPlace(txnId, keys);
    const epoch = this.#txns.get(txnId);
    if (epoch === undefined) return;
    for (const key of keys) {
      if (!this.#claimed.has(key)) this.#end(key, txnId, epoch);
      else {
        epoch.askedFences?.delete(key);
        this.weaken(txnId, key, 'share');
      }
    }
    // An implicit shared lock on a schema fence ends with the transaction's last lock in that table.
    for (const [fence, span] of [...this.#claimed]) {
      const isShare = this.#locks.get(fence)?.holders.get(txnId) === 'share';
      if (!isShare || epoch.askedFences?.has(fence) === true) continue;
      const hasRow = [...epoch.keys].some(
        (key) => key !== fence && spanContains(span, key) && !isConstraintLockKey(key),
      );
      const hasSpan = this.#spans.of(txnId).some((held) => spansOverlap(span, held));
      if (!hasRow && !hasSpan) this.#end(fence, txnId, epoch);
    }
  }

  /**
   * Records that the transaction locked this schema fence explicitly, so that the lock outlasts its row locks in the
   * table.
   */
  noteExplicitFenceLock(txnId: TxnId, fence: Key): void {
    const epoch = this.#txns.get(txnId);
    if (epoch?.keys.has(fence) === true) (epoch.askedFences ??= new Set()).add(fence);
  }

  #end(key: Key, txnId: TxnId, epoch: LockEpoch): void {
    const lock = this.#locks.get(key);
    if (lock !== undefined && epoch.keys.delete(key)) this.#removeHolder(key, lock, txnId);
  }

  #removeHolder(key: Key, lock: Lock, txnId: TxnId): void {
    // Emptying a map would allocate a new hash table for it.
    if (lock.queue.length === 0 && lock.holders.size === 1 && lock.holders.has(txnId)) {
      this.#forget(key);
      return;
    }
    lock.holders.delete(txnId);
    this.#grantNext(key, lock);
  }

  /** Downgrades a held lock to `strength`, and grants it to any waiters that are now compatible. */
  weaken(txnId: TxnId, key: Key, strength: LockStrength): void {
    const lock = this.#locks.get(key);
    if (lock?.holders.has(txnId) !== true) return;
    lock.holders.set(txnId, strength);
    this.#grantNext(key, lock);
  }

  holdsKey(key: Key, txnId: TxnId): boolean {
    return this.#locks.get(key)?.holders.has(txnId) ?? false;
  }

  /** Returns whether the transaction has a row lock or a span lock on the key. */
  isHeldBy(key: Key, txnId: TxnId): boolean {
    if (this.holdsKey(key, txnId)) return true;
    return !this.#spans.isEmpty && this.#spanLocksOn(key).some((span) => span.txnId === txnId);
  }

  /** Samples the transactions of other gateways, and returns whether `isWanted` accepts the first key of one. */
  hasHolderBeside(gateway: NodeId, isWanted: (key: Key) => boolean): boolean {
    let count = 0;
    for (const holder of this.#txns.keys()) {
      const epoch = txnNode(holder) === gateway ? undefined : this.#txns.get(holder);
      const first = epoch && firstRowKey(epoch.keys);
      if (first !== undefined && isWanted(first)) return true;
      if (++count === SAMPLED_HOLDERS) break;
    }
    return false;
  }

  /** Unlike `isFree`, this ignores waiters and span locks. */
  hasConflictingHolder(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.#locks.get(key);
    return lock !== undefined && !compatible(lock, txnId, strength);
  }

  noteCommitting(txnId: TxnId): void {
    const epoch = this.#txns.get(txnId);
    if (epoch !== undefined) epoch.isCommitting = true;
  }

  /** Returns whether another transaction holds the key with strength `update`, and has asked for this range's vote. */
  isOwnerCommitting(key: Key, txnId: TxnId): boolean {
    const owner = this.ownerOf(key) ?? txnId;
    return owner !== txnId && this.#txns.get(owner)?.isCommitting === true;
  }

  /** Returns the transactions that wait for a schema fence only because an earlier request does, each with that fence. */
  queuedBehindWaiters(): Map<TxnId, Key> {
    const found = new Map<TxnId, Key>();
    for (const fence of this.#claimed.keys()) {
      for (const { txnId, strength, grant } of this.#locks.get(fence)?.queue ?? [])
        if (grant && !this.hasConflictingHolder(fence, txnId, strength)) found.set(txnId, fence);
    }
    return found;
  }

  /** Grants such a request out of order. As in PostgreSQL, that breaks a cycle without an abort (TXN-49). */
  overtake(txnId: TxnId): void {
    const fence = this.queuedBehindWaiters().get(txnId);
    if (fence === undefined) return;
    const lock = must(this.#locks.get(fence));
    const at = lock.queue.findIndex((each) => each.txnId === txnId);
    lock.queue.unshift(...lock.queue.splice(at, 1));
    this.#grantNext(fence, lock);
  }

  /**
   * Returns the holders of the lock that the transaction is waiting for. Earlier waiters are left out: they wait for
   * the same holders, so a cycle through one of them implies a cycle without it. Including them would make the number
   * of edges quadratic in the queue length.
   */
  blockersOf(txnId: TxnId): TxnId[] {
    const lock = this.#waitingAt.get(txnId);
    return lock === undefined ? [] : [...lock.holders.keys()].filter((holder) => holder !== txnId);
  }

  /**
   * Returns the transactions whose row locks allow them to write one of `keys`. Without `keys`, it searches the oldest
   * `MANY_LOCKS` locks for those that `isWanted` accepts. Span locks are ignored.
   */
  writersOf(keys: Iterable<Key> | undefined, isWanted: (key: Key) => boolean): TxnId[] {
    const writers: TxnId[] = [];
    let count = 0;
    for (const key of keys ?? this.#locks.keys()) {
      if (++count > MANY_LOCKS) break;
      const holders = this.#locks.get(key)?.holders;
      if (holders === undefined || isConstraintLockKey(key) || !isWanted(key)) continue;
      for (const [txnId, held] of holders) if (excludes(held, 'share')) writers.push(txnId);
    }
    return writers;
  }

  /** Returns the locks that these transactions wait for, each with its waiters and holders. */
  waitsOf(txnIds: readonly TxnId[]): LockWaits[] {
    const byLock = groupBy(txnIds, (txnId) => this.#waitingAt.get(txnId));
    return Array.from(byLock, ([lock, waiters]) => ({
      waiters,
      holders: [...lock.holders.keys()],
    }));
  }

  /** Returns the locks that have waiters, for introspection. `start` is the range's start key. */
  queues(start: Key): readonly LockQueue[] {
    if (this.#waitingAt.size === 0) return [];
    return [...this.#locks].flatMap(([key, { holders, queue }]) => {
      if (queue.length === 0) return [];
      const held = Array.from(holders, ([id, strength]) => ({ id, strength }));
      const waiting = queue.map(({ txnId: id, strength }) => ({ id, strength }));
      return { key, isOfTable: isFenceKey(key, start), holders: held, waiting };
    });
  }

  /** Returns the transaction that holds the key with strength `update`, if any. */
  ownerOf(key: Key): TxnId | undefined {
    const holders = [...(this.#locks.get(key)?.holders ?? [])];
    return holders.find(([, strength]) => strength === 'update')?.[0];
  }

  /* ---------- transfer to the next leader ---------- */

  exportAll(ending: ReadonlySet<TxnId>, fence?: MovedFence): TransferredLocks {
    return exportAll(this.#contents, ending, fence);
  }

  exportRightHalf(
    at: Key,
    range: Span,
    ending: ReadonlySet<TxnId>,
    fence?: MovedFence,
  ): TransferredLocks {
    return exportRightHalf(this.#contents, at, range, ending, fence);
  }

  get #contents(): LockContents {
    return { locks: this.#locks, txns: this.#txns, spans: this.#spans };
  }

  /**
   * Installs the previous leader's locks. The table must still be empty, which guarantees that no conflicting lock was
   * granted meanwhile.
   */
  adopt(transferred: TransferredLocks, tableOf: TableOf): void {
    assert(this.#locks.size === 0, 'transferred locks require an empty lock table');
    this.#import(transferred, tableOf);
  }

  /**
   * Adds the right half's locks after a merge. The only key that both halves can have locked is a schema fence, which
   * then has the same owner in both.
   */
  join(
    transferred: TransferredLocks,
    [left, right]: readonly [Span, Span],
    tableOf: TableOf,
  ): void {
    const ofLeft = new Map(Array.from(this.#txns, ([txnId, { names }]) => [txnId, names]));
    const ofRight = new Map(transferred.held.map(({ txnId, names }) => [txnId, names]));
    this.#import(transferred, tableOf);
    for (const [txnId, epoch] of this.#txns) {
      const names = namesAfterMerge(
        { span: left, names: ofLeft.get(txnId) ?? [] },
        { span: right, names: ofRight.get(txnId) ?? [] },
      );
      epoch.names =
        names.length > 0 ? names : [newName(this.#rangeId, this.#term, ++this.#lastEpoch)];
    }
  }

  #import({ held, places }: TransferredLocks, tableOf: TableOf): void {
    const lockOf = (key: Key): Lock => {
      // A schema fence with a holder or waiter was claimed at the previous leader, so it is claimed here too.
      const table = tableOf(key);
      if (table !== undefined) this.#claimed.set(key, table);
      return this.#lockOf(key);
    };
    for (const { txnId, names, keys, spans = [] } of held) {
      for (const span of spans) this.#spans.add(txnId, span);
      const epoch = this.#txns.get(txnId) ?? { number: ++this.#lastEpoch, names, keys: new Set() };
      this.#txns.set(txnId, epoch);
      for (const [key, strength] of keys) {
        epoch.keys.add(key);
        lockOf(key).holders.set(txnId, strength);
        // The transfer does not say whether a fence lock was explicit or implied by row locks. Assume explicit, which
        // at worst holds it too long.
        if (this.#claimed.has(key)) this.noteExplicitFenceLock(txnId, key);
      }
    }
    for (const { key, txnId, strength } of places) {
      if (this.#heldPlaces.has(txnId)) continue;
      this.#heldPlaces.set(txnId, key);
      lockOf(key).queue.push({ txnId, strength, grant: undefined });
    }
  }

  /** Drops those of the reserved queue positions whose requests have not been resent. */
  dropPlaces(places: readonly QueuePosition[]): void {
    for (const { txnId, key } of places) this.#dropPlace(txnId, [key]);
  }

  /**
   * Drops the transaction's reserved queue position. If `among` is given, does so only if the position is for one of
   * those keys.
   */
  #dropPlace(txnId: TxnId, among?: readonly Key[]): void {
    const key = this.#heldPlaces.size === 0 ? undefined : this.#heldPlaces.get(txnId);
    if (key === undefined || among?.includes(key) === false) return;
    this.#heldPlaces.delete(txnId);
    const lock = must(this.#locks.get(key));
    lock.queue = lock.queue.filter((each) => !isPlaceOf(each, txnId));
    this.#grantNext(key, lock);
  }

  /**
   * Removes the locks at or above `at`, which belong to the right half after a split. Their waiters are woken, and find
   * that the range has split.
   */
  dropFrom(at: Key): void {
    this.#spans.dropFrom(at);
    const woken: Waiting[] = [];
    for (const [key, lock] of this.#locks) {
      if (key < at) continue;
      for (const holder of lock.holders.keys()) this.#txns.get(holder)?.keys.delete(key);
      woken.push(...lock.queue);
      this.#forget(key);
    }
    for (const [txnId, key] of this.#heldPlaces) if (key >= at) this.#heldPlaces.delete(txnId);
    for (const { txnId } of woken) this.#waitingAt.delete(txnId);
    for (const waiting of woken) waiting.grant?.();
  }

  /** Drops all locks when leadership ends. The waiters are woken, and find that this node no longer leads. */
  clear(): void {
    const woken: Waiting[] = [];
    for (const lock of this.#locks.values()) woken.push(...lock.queue);
    this.#locks.clear();
    this.#spans.clear();
    this.#claimed.clear();
    this.#txns.clear();
    this.#waitingAt.clear();
    this.#heldPlaces.clear();
    for (const waiting of woken) waiting.grant?.();
  }

  #grantNext(key: Key, lock: Lock): void {
    for (;;) {
      const first = lock.queue[0];
      if (first === undefined) break;
      if (first.grant === undefined || !compatible(lock, first.txnId, first.strength)) return;
      lock.queue.shift();
      this.#leave(lock, first.txnId);
      lock.holders.set(first.txnId, first.strength);
      this.#noteHeld(key, first.txnId);
      first.grant();
    }
    if (lock.holders.size === 0 && this.#locks.get(key) === lock) this.#forget(key);
  }

  #forget(key: Key): void {
    this.#locks.delete(key);
    if (this.#claimed.size > 0) this.#claimed.delete(key);
  }

  #leave(lock: Lock, txnId: TxnId): void {
    if (this.#waitingAt.get(txnId) === lock) this.#waitingAt.delete(txnId);
  }

  #noteHeld(key: Key, txnId: TxnId): void {
    this.#epochOf(txnId).keys.add(key);
  }

  /** Returns the transaction's lock epoch, and starts one if it has none. */
  #epochOf(txnId: TxnId): LockEpoch {
    let epoch = this.#txns.get(txnId);
    if (epoch === undefined) {
      const number = ++this.#lastEpoch;
      epoch = { number, names: [newName(this.#rangeId, this.#term, number)], keys: new Set() };
      this.#txns.set(txnId, epoch);
    }
    return epoch;
  }
}
