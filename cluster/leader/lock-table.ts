/**
 * Row locks of a range, in the memory of its leader (TXN-6). They order waiters first come, first served, per key;
 * they are never what serializability rests on, and vanish with the leader, or with the transaction's gateway: a grant
 * therefore names the transaction's *lock epoch*, for which it has held locks here without a break, and the term in which
 * that began. A leader that hands over, or splits the range, gives them to the next one, where each epoch goes on.
 *
 *   key ──> Lock { holders: txn id → strength, queue: [waiting requests in order] }
 *
 * Invariants: no holder of a lock excludes another (lock-strength.ts); a request is granted only when no earlier
 * request of another transaction waits for the same key, except that a holder may strengthen its own lock before the
 * queue. Synchronous; grants run their callback in the turn in which the lock became free. Bounded: a transaction holds
 * at most `LOCKS_PER_TXN_MAX` keys here, beyond which the request is refused.
 *
 * Whoever has locked rows of a table has a share in the lock of its schema fence, so that a schema change waits for it,
 * and it for schema changes that came first. These shares are written down only from when somebody asks for the fence
 * (`claimTable`) until nobody has anything to do with it any more: statements on rows pay for them only then.
 */
import { ChurnMap } from '../../src/base/churn-map.ts';
import { assert } from '../../src/base/assert.ts';
import type { NodeId, TxnId } from '../../src/base/ids.ts';
import { txnNode } from '../../src/base/ids.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { KEY_MIN, spanContains } from '../../src/base/span.ts';
import { isFenceKey } from '../../src/kv/keyspace.ts';
import type { LockQueue } from '../../src/kv/lock-queue.ts';
import type { LockStrength } from '../../src/kv/lock-strength.ts';
import { excludes, includes } from '../../src/kv/lock-strength.ts';
import type { HandedLocks } from '../replica/handed-locks.ts';

export const LOCKS_PER_TXN_MAX = 100_000;
/** To end them one by one holds the event loop. */
const MANY_LOCKS = 1000;
/** What is handed over, in bytes of keys: transactions beyond lose their locks, and are told at their COMMIT. */
const HANDED_BYTES_MAX = 4 << 20;

interface Waiting {
  readonly txnId: TxnId;
  readonly strength: LockStrength;
  readonly grant: () => void;
}

/** What a transaction has held without a break, from its first lock until its release. */
interface LockEpoch {
  readonly term: number;
  readonly number: number;
  readonly keys: Set<Key>;
}

interface Lock {
  readonly holders: Map<TxnId, LockStrength>;
  queue: Waiting[];
}

export interface Wait {
  /** Leaves the queue; the callback will not run. */
  cancel(): void;
}

export class LockTable {
  readonly #locks = new ChurnMap<Key, Lock>();
  /** Keys held, by transaction. A transaction without locks is absent. */
  readonly #txns = new ChurnMap<TxnId, LockEpoch>();
  /** Where a transaction waits: a request waits for one key after the other. */
  readonly #waitingAt = new ChurnMap<TxnId, Lock>();
  /** Fences whose shares are written down, and where the rows of their tables lie. */
  readonly #claimed = new Map<Key, Span>();
  readonly #term: number;
  #lastEpoch = 0;
  #lastEpochBeforeSplit = 0;

  constructor(term: number) {
    this.#term = term;
  }

  get lockCount(): number {
    return this.#locks.size;
  }

  /** The number of the epoch that began last. */
  get lastEpoch(): number {
    return this.#lastEpoch;
  }

  /** Transactions that have held locks since an epoch of this number began, or longer: by gateway. */
  txnsUpTo(epoch: number): Map<NodeId, TxnId[]> {
    const found = new Map<NodeId, TxnId[]>();
    for (const [txnId, { number }] of this.#txns) {
      if (number > epoch) continue;
      const gateway = txnNode(txnId);
      const txns = found.get(gateway);
      if (txns === undefined) found.set(gateway, [txnId]);
      else txns.push(txnId);
    }
    return found;
  }

  /** Does somebody ask for the fence of any table? */
  get hasClaims(): boolean {
    return this.#claimed.size > 0;
  }

  /** Must a transaction that locks rows of the table have its share in the fence first? */
  isClaimed(fence: Key): boolean {
    return this.#claimed.has(fence);
  }

  /**
   * Somebody is about to ask for the fence of a table, whose rows lie in `span`: those who have locked some share it.
   */
  claimTable(fence: Key, span: Span): void {
    if (this.#claimed.has(fence)) return;
    this.#claimed.set(fence, span);
    for (const [key, { holders }] of [...this.#locks]) {
      if (!spanContains(span, key) || key === fence) continue;
      for (const txnId of holders.keys()) this.tryAcquire(fence, txnId, 'share');
    }
  }

  heldCount(txnId: TxnId): number {
    return this.#txns.get(txnId)?.keys.size ?? 0;
  }

  /** The number of the transaction's present epoch; 0 when it holds nothing. Once it has lost its locks it differs. */
  epochOf(txnId: TxnId): number {
    return this.#txns.get(txnId)?.number ?? 0;
  }

  /** When the transaction's present epoch began. */
  termOf(txnId: TxnId): number {
    return this.#txns.get(txnId)?.term ?? this.#term;
  }

  /** Would the transaction get the lock now? */
  isFree(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) return true;
    const held = lock.holders.get(txnId);
    if (includes(held, strength)) return true;
    return (held !== undefined || lock.queue.length === 0) && compatible(lock, txnId, strength);
  }

  /** Takes the lock if it is free for this transaction now. */
  tryAcquire(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) {
      this.#locks.set(key, { holders: new Map([[txnId, strength]]), queue: [] });
      this.#noteHeld(key, txnId);
      return true;
    }
    if (!this.isFree(key, txnId, strength)) return false;
    if (includes(lock.holders.get(txnId), strength)) return true;
    lock.holders.set(txnId, strength);
    this.#noteHeld(key, txnId);
    return true;
  }

  /** Queues for a lock that `tryAcquire` did not give; `onGrant` runs when it is this request's turn. */
  wait(key: Key, txnId: TxnId, strength: LockStrength, onGrant: () => void): Wait {
    const lock = this.#locks.get(key);
    assert(lock !== undefined, 'waiting for a free lock');
    const waiting: Waiting = { txnId, strength, grant: onGrant };
    // A holder that strengthens its lock goes before those who wait for it to let go.
    if (lock.holders.has(txnId)) lock.queue.unshift(waiting);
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

  /** Ends all locks of a transaction, and its place in every queue is the caller's to cancel. */
  release(txnId: TxnId): void {
    const epoch = this.#txns.get(txnId);
    if (epoch === undefined) return;
    this.#txns.delete(txnId);
    if (epoch.keys.size >= MANY_LOCKS && this.#isNobodyElse()) {
      this.#locks.clear();
      return;
    }
    for (const key of epoch.keys) {
      const lock = this.#locks.get(key);
      if (lock === undefined) continue;
      lock.holders.delete(txnId);
      this.#grantNext(key, lock);
    }
  }

  /** No transaction holds, waits or asks for a fence: all locks there are can go at once. */
  #isNobodyElse(): boolean {
    if (this.#txns.size > 0 || this.#claimed.size > 0) return false;
    for (const { queue } of this.#locks.values()) if (queue.length > 0) return false;
    return true;
  }

  /** Ends the locks of all transactions of a gateway: it is gone, or not heard any more. True: there were some. */
  releaseNode(node: NodeId): boolean {
    const gone = [...this.#txns.keys()].filter((txnId) => txnNode(txnId) === node);
    for (const txnId of gone) this.release(txnId);
    return gone.length > 0;
  }

  /** Gives back single keys: a NOWAIT request that could not have all it asked for. */
  releaseKeys(txnId: TxnId, keys: readonly Key[]): void {
    this.unlock(txnId, keys);
    const epoch = this.#txns.get(txnId);
    // NB: a grant of before a split names the epoch, whatever is left of it here.
    if (epoch?.keys.size === 0 && epoch.number > this.#lastEpochBeforeSplit) {
      this.#txns.delete(txnId);
    }
  }

  /** The same for a transaction that goes on: its epoch does, too, also without a lock, until its release. */
  unlock(txnId: TxnId, keys: readonly Key[]): void {
    const epoch = this.#txns.get(txnId);
    if (epoch === undefined) return;
    for (const key of keys) this.#end(key, txnId, epoch);
    // With its last row of a table goes its share in the fence.
    for (const [fence, span] of [...this.#claimed]) {
      if (this.#locks.get(fence)?.holders.get(txnId) !== 'share') continue;
      const hasRow = [...epoch.keys].some((key) => key !== fence && spanContains(span, key));
      if (!hasRow) this.#end(fence, txnId, epoch);
    }
  }

  #end(key: Key, txnId: TxnId, epoch: LockEpoch): void {
    const lock = this.#locks.get(key);
    if (lock === undefined || !epoch.keys.delete(key)) return;
    lock.holders.delete(txnId);
    this.#grantNext(key, lock);
  }

  /** A lock goes back to what it was before it was strengthened. */
  weaken(txnId: TxnId, key: Key, strength: LockStrength): void {
    const lock = this.#locks.get(key);
    if (lock?.holders.has(txnId) !== true) return;
    lock.holders.set(txnId, strength);
    this.#grantNext(key, lock);
  }

  holdsKey(key: Key, txnId: TxnId): boolean {
    return this.#locks.get(key)?.holders.has(txnId) ?? false;
  }

  /** Is the key locked for update by another transaction? */
  isHeldByOther(key: Key, txnId: TxnId): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) return false;
    for (const [holder, strength] of lock.holders) {
      if (holder !== txnId && strength === 'update') return true;
    }
    return false;
  }

  /**
   * Whom a transaction waits for here: the holders. Those queued before it wait for the same holders, so that a cycle
   * through one of them is a cycle without it; following them too would multiply probes with every place in a queue.
   */
  blockersOf(txnId: TxnId): TxnId[] {
    const lock = this.#waitingAt.get(txnId);
    return lock === undefined ? [] : [...lock.holders.keys()].filter((holder) => holder !== txnId);
  }

  /** Where somebody waits. `start`: of the range. */
  queues(start: Key): readonly LockQueue[] {
    if (this.#waitingAt.size === 0) return [];
    return [...this.#locks].flatMap(([key, { holders, queue }]) => {
      if (queue.length === 0) return [];
      const held = Array.from(holders, ([id, strength]) => ({ id, strength }));
      const waiting = queue.map(({ txnId: id, strength }) => ({ id, strength }));
      return { key, isOfTable: isFenceKey(key, start), holders: held, waiting };
    });
  }

  /**
   * For the next leader: what is held from `from` on, but by transactions whose end is on its way. From `KEY_MIN` on
   * these are all epochs, also those of which a split has left the name only. `also` names a key whose holders get
   * another one there.
   */
  heldFrom(
    from: Key,
    ending: ReadonlySet<TxnId>,
    also?: { readonly key: Key; readonly as: Key },
  ): readonly HandedLocks[] {
    const found: HandedLocks[] = [];
    let bytes = 0;
    for (const [txnId, { term, number: epoch, keys: all }] of this.#txns) {
      if (ending.has(txnId)) continue;
      const keys: [Key, LockStrength][] = [];
      for (const key of all) {
        const name = key >= from ? key : key === also?.key ? also.as : undefined;
        const strength = this.#locks.get(key)?.holders.get(txnId);
        if (name === undefined || strength === undefined) continue;
        keys.push([name, strength]);
        bytes += name.length;
      }
      if (bytes > HANDED_BYTES_MAX) break;
      if (keys.length > 0 || from === KEY_MIN) found.push({ txnId, term, epoch, keys });
    }
    return found;
  }

  /**
   * From the leader before, into a table that is still empty: nobody else can have locked anything meanwhile. A fence
   * that somebody holds was claimed there; `tableOf` is undefined for other keys.
   */
  adopt(held: readonly HandedLocks[], tableOf: (fence: Key) => Span | undefined): void {
    assert(this.#locks.size === 0, 'locks are handed to a new leader');
    for (const { txnId, term, epoch: number, keys } of held) {
      this.#txns.set(txnId, { term, number, keys: new Set(keys.map(([key]) => key)) });
      if (number > this.#lastEpoch) this.#lastEpoch = number;
      for (const [key, strength] of keys) {
        const table = tableOf(key);
        if (table !== undefined) this.#claimed.set(key, table);
        const lock = this.#locks.get(key);
        if (lock !== undefined) lock.holders.set(txnId, strength);
        else this.#locks.set(key, { holders: new Map([[txnId, strength]]), queue: [] });
      }
    }
  }

  /**
   * After a split: locks at or right of `at` are the right half's. Whoever waited for one is woken to find the range
   * moved.
   */
  dropFrom(at: Key): void {
    const woken: Waiting[] = [];
    for (const [key, lock] of this.#locks) {
      if (key < at) continue;
      for (const holder of lock.holders.keys()) this.#txns.get(holder)?.keys.delete(key);
      woken.push(...lock.queue);
      this.#forget(key);
    }
    this.#lastEpochBeforeSplit = this.#lastEpoch;
    for (const { txnId } of woken) this.#waitingAt.delete(txnId);
    for (const waiting of woken) waiting.grant();
  }

  /** Leadership ended: everything goes; whoever waits is woken to find that. */
  clear(): void {
    const woken: Waiting[] = [];
    for (const lock of this.#locks.values()) woken.push(...lock.queue);
    this.#locks.clear();
    this.#claimed.clear();
    this.#txns.clear();
    this.#waitingAt.clear();
    for (const waiting of woken) waiting.grant();
  }

  #grantNext(key: Key, lock: Lock): void {
    for (;;) {
      const first = lock.queue[0];
      if (first === undefined) break;
      if (!compatible(lock, first.txnId, first.strength)) return;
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
    const epoch = this.#txns.get(txnId);
    if (epoch !== undefined) epoch.keys.add(key);
    else {
      const [term, number] = [this.#term, ++this.#lastEpoch];
      this.#txns.set(txnId, { term, number, keys: new Set([key]) });
    }
  }
}

function compatible(lock: Lock, txnId: TxnId, strength: LockStrength): boolean {
  for (const [holder, held] of lock.holders) {
    if (holder === txnId) continue;
    if (excludes(strength, held)) return false;
  }
  return true;
}
