/**
 * Row locks of a range, in the memory of its leader (TXN-6). They order waiters first come, first served, per key;
 * they are never what serializability rests on, and vanish with the leader, or with the transaction's gateway: a grant
 * therefore names the transaction's *lock epoch*, for which it has held locks here without a break (epoch-names.ts). A
 * leader that hands over, splits the range or merges it gives them to the next one, where each epoch goes on. Those who
 * waited have to ask again there: until they do, or `dropPlaces`, their *places* in the queues are kept.
 *
 *   key ──> Lock { holders: txn id → strength, queue: [waiting requests in order] }
 *
 * Invariants: no holder of a lock excludes another (lock-strength.ts); a request is granted only when no earlier
 * request of another transaction waits for the same key, except that a holder may strengthen its own lock before the
 * queue. Synchronous; grants run their callback in the turn in which the lock became free.
 *
 * A large transaction asks for span locks (span-locks.ts). When the first request has to wait for a key, each span lock
 * on that key becomes a row lock of its owner. So all holders of a key with a queue are in its `Lock`, and span locks
 * count only for keys without a queue.
 *
 * Whoever has locked rows of a table has a share in the lock of its schema fence, so that a schema change waits for it,
 * and it for schema changes that came first. These shares are written down only from when somebody asks for the fence
 * (`claimTable`) until nobody has anything to do with it any more: statements on rows pay for them only then.
 */
import { ChurnMap } from '../../src/base/churn-map.ts';
import { assert, must } from '../../src/base/assert.ts';
import type { NodeId, TxnId } from '../../src/base/ids.ts';
import { txnNode } from '../../src/base/ids.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { spanContains, spansOverlap } from '../../src/base/span.ts';
import { isFenceKey } from '../../src/kv/keyspace.ts';
import type { LockQueue } from '../../src/kv/lock-queue.ts';
import type { LockStrength } from '../../src/kv/lock-strength.ts';
import { excludes, includes } from '../../src/kv/lock-strength.ts';
import type { LockWaits } from '../protocol/requests.ts';
import type {
  EpochName,
  HandedLocks,
  HeldLocks,
  Place,
  SpanLock,
} from '../replica/handed-locks.ts';
import { areSpread, isSameName, joinNames, newName, spreadOver } from './epoch-names.ts';
import { SpanLocks, spansRightOf } from './span-locks.ts';

/** To end them one by one holds the event loop. */
const MANY_LOCKS = 1000;
/** The limit on key bytes passed to the next leader. A transaction that does not fit loses its locks and cannot commit. */
const HANDED_BYTES_MAX = 4 << 20;
/** Who waited beyond these goes to the end of its queue. */
const HANDED_PLACES_MAX = 1000;

interface Waiting {
  readonly txnId: TxnId;
  readonly strength: LockStrength;
  /** Undefined: a place that is kept for a request to come. */
  readonly grant: (() => void) | undefined;
}

/** What a transaction has held without a break, from its first lock until its release. */
interface LockEpoch {
  /** Epochs are counted as they begin here, or come from another leader. */
  readonly number: number;
  /** Grants say the first. */
  names: readonly EpochName[];
  readonly keys: Set<Key>;
  /** Fences that it has asked for, and has not only a share in by its rows. */
  askedFences?: Set<Key>;
  /**
   * Row locks that replace span locks. The gateway does not know their keys, so they are released with the spans. The
   * next leader gets them as plain row locks, and keeps them until the transaction ends.
   */
  spanKeys?: Set<Key>;
}

interface Lock {
  readonly holders: Map<TxnId, LockStrength>;
  queue: Waiting[];
}

/** The fence of the table that a boundary of ranges lies in: its key here, and in the range that gets the locks. */
export interface MovedFence {
  readonly key: Key;
  readonly as: Key;
}

/** Where the rows lie of the table whose fence that is; undefined for other keys. */
type TableOf = (fence: Key) => Span | undefined;

export interface Wait {
  /** Leaves the queue; the callback will not run. */
  cancel(): void;
}

export class LockTable {
  readonly #locks = new ChurnMap<Key, Lock>();
  readonly #spans = new SpanLocks();
  /** Keys held, by transaction. A transaction without locks is absent. */
  readonly #txns = new ChurnMap<TxnId, LockEpoch>();
  /** Where a transaction waits: a request waits for one key after the other. */
  readonly #waitingAt = new ChurnMap<TxnId, Lock>();
  /** Fences whose shares are written down, and where the rows of their tables lie. */
  readonly #claimed = new Map<Key, Span>();
  /** In the queue of which key a place is kept. */
  readonly #places = new Map<TxnId, Key>();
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

  /** The number of the epoch that began last. */
  get lastEpoch(): number {
    return this.#lastEpoch;
  }

  /** Transactions that have held locks since an epoch of this number began, or longer, or have a place kept: by gateway. */
  txnsUpTo(epoch: number): Map<NodeId, TxnId[]> {
    const found = new Map<NodeId, TxnId[]>();
    const all = new Set(this.#places.keys());
    for (const [txnId, { number }] of this.#txns) if (number <= epoch) all.add(txnId);
    for (const txnId of all) {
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
    for (const held of this.#spans.all()) {
      if (spansOverlap(span, held)) this.tryAcquire(fence, held.txnId, 'share');
    }
  }

  /** Row locks and span locks. */
  heldCount(txnId: TxnId): number {
    const rows = this.#txns.get(txnId)?.keys.size ?? 0;
    return this.#spans.isEmpty ? rows : rows + this.#spans.of(txnId).length;
  }

  /** What a grant says of the transaction's present epoch; number 0 when it has none. Once it has lost its locks it differs. */
  nameOf(txnId: TxnId): EpochName {
    return this.#txns.get(txnId)?.names[0] ?? { term: this.#term, epoch: 0, reach: undefined };
  }

  /** Has the transaction all that it was granted under that name, of the keys of this range? */
  vouchesFor(txnId: TxnId, name: Omit<EpochName, 'reach'>): boolean {
    return this.#txns.get(txnId)?.names.some((each) => isSameName(each, name)) ?? false;
  }

  /** Would the transaction get the lock now? */
  isFree(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) return !this.#isInOthersSpan(key, txnId, strength);
    const held = lock.holders.get(txnId);
    if (includes(held, strength)) return true;
    if (this.#isInOthersSpan(key, txnId, strength)) return false;
    const [first] = lock.queue;
    const isNext = held !== undefined || first === undefined || isPlaceOf(first, txnId);
    return isNext && compatible(lock, txnId, strength);
  }

  /** Does a span lock of another transaction exclude this lock? */
  #isInOthersSpan(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    if (this.#spans.isEmpty) return false;
    return this.#spanLocksOn(key).some(
      (span) => span.txnId !== txnId && excludes(strength, span.strength),
    );
  }

  /** A span that has grown over a conflicting row lock was not granted that key, and does not count for it. */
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
    if (!hasQueue && this.#spans.tryCover(key, txnId, strength)) {
      this.#epochOf(txnId);
      return true;
    }
    this.tryAcquire(key, txnId, strength);
    if (held === undefined) this.noteSpanKey(txnId, key);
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

  /** The gateway has requested this row lock by its key, so it is not released with the spans. */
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

  /** Takes the lock if it is free for this transaction now. */
  tryAcquire(key: Key, txnId: TxnId, strength: LockStrength): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) {
      if (this.#isInOthersSpan(key, txnId, strength)) return false;
      this.#locks.set(key, { holders: new Map([[txnId, strength]]), queue: [] });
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

  /** Queues for a lock that `tryAcquire` did not give; `onGrant` runs when it is this request's turn. */
  wait(key: Key, txnId: TxnId, strength: LockStrength, onGrant: () => void): Wait {
    if (!this.#spans.isEmpty) this.#materialize(key);
    const lock = this.#locks.get(key);
    assert(lock !== undefined, 'waiting for a free lock');
    const waiting: Waiting = { txnId, strength, grant: onGrant };
    if (this.#places.get(txnId) === key) {
      this.#places.delete(txnId);
      lock.queue[lock.queue.findIndex((each) => isPlaceOf(each, txnId))] = waiting;
    }
    // A holder that strengthens its lock goes before those who wait for it to let go.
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

  /** Ends all locks of a transaction, and its place in every queue is the caller's to cancel. */
  release(txnId: TxnId): void {
    this.#dropPlace(txnId);
    const epoch = this.#txns.get(txnId);
    if (epoch === undefined) return;
    this.#txns.delete(txnId);
    if (!this.#spans.isEmpty) this.#spans.release(txnId);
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
    if (epoch === undefined || areSpread(epoch.names)) return;
    if (this.heldCount(txnId) === 0) this.#txns.delete(txnId);
  }

  /** The same for a transaction that goes on: its epoch does, too, also without a lock, until its release. */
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
    // With its last row of a table goes the share in the fence that it has not asked for.
    for (const [fence, span] of [...this.#claimed]) {
      const isShare = this.#locks.get(fence)?.holders.get(txnId) === 'share';
      if (!isShare || epoch.askedFences?.has(fence) === true) continue;
      const hasRow = [...epoch.keys].some((key) => key !== fence && spanContains(span, key));
      const hasSpan = this.#spans.of(txnId).some((held) => spansOverlap(span, held));
      if (!hasRow && !hasSpan) this.#end(fence, txnId, epoch);
    }
  }

  /** The transaction has asked for this fence, and holds it: that does not end with its rows. */
  noteAsked(txnId: TxnId, fence: Key): void {
    const epoch = this.#txns.get(txnId);
    if (epoch?.keys.has(fence) === true) (epoch.askedFences ??= new Set()).add(fence);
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
   * through one of them is a cycle without it; following them too would multiply edges with every place in a queue.
   */
  blockersOf(txnId: TxnId): TxnId[] {
    const lock = this.#waitingAt.get(txnId);
    return lock === undefined ? [] : [...lock.holders.keys()].filter((holder) => holder !== txnId);
  }

  /** Returns the locks that these transactions wait for, each with its waiters and holders. */
  waitsOf(txnIds: readonly TxnId[]): LockWaits[] {
    const byLock = new Map<Lock, TxnId[]>();
    for (const txnId of txnIds) {
      const lock = this.#waitingAt.get(txnId);
      if (lock === undefined) continue;
      const others = byLock.get(lock);
      if (others === undefined) byLock.set(lock, [txnId]);
      else others.push(txnId);
    }
    return Array.from(byLock, ([lock, waiters]) => ({
      waiters,
      holders: [...lock.holders.keys()],
    }));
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

  /** Who has the key for update. */
  ownerOf(key: Key): TxnId | undefined {
    const holders = [...(this.#locks.get(key)?.holders ?? [])];
    return holders.find(([, strength]) => strength === 'update')?.[0];
  }

  /* ---------- from one leader to the next ---------- */

  /**
   * What is held and waited for, but by transactions whose end is on its way. These are all epochs, also those of which a
   * split has left the name only.
   */
  handAll(ending: ReadonlySet<TxnId>, fence?: MovedFence): HandedLocks {
    const there = (key: Key): Key => (key === fence?.key ? fence.as : key);
    const held = this.#held(ending, there, (txnId) => this.#spans.of(txnId));
    return { held, places: this.#waiting(ending, there) };
  }

  /** The same for the right half of `range`. The holders of the fence get one there, too. */
  handFrom(at: Key, range: Span, ending: ReadonlySet<TxnId>, fence?: MovedFence): HandedLocks {
    const row = (key: Key): Key | undefined => (key >= at ? key : undefined);
    const there = (key: Key): Key | undefined => (key === fence?.key ? fence.as : row(key));
    const spansThere = (txnId: TxnId): SpanLock[] => spansRightOf(at, this.#spans.of(txnId));
    const staying = new Set(ending);
    for (const [txnId, epoch] of this.#txns) {
      const isThere =
        areSpread(epoch.names) ||
        spansThere(txnId).length > 0 ||
        [...epoch.keys].some((key) => there(key) !== undefined);
      if (isThere) epoch.names = spreadOver(epoch.names, range);
      else staying.add(txnId);
    }
    return { held: this.#held(staying, there, spansThere), places: this.#waiting(ending, row) };
  }

  #held(
    but: ReadonlySet<TxnId>,
    there: (key: Key) => Key | undefined,
    spansThere: (txnId: TxnId) => readonly SpanLock[],
  ): HeldLocks[] {
    const found: HeldLocks[] = [];
    let bytes = 0;
    for (const [txnId, { names, keys: all }] of this.#txns) {
      if (but.has(txnId)) continue;
      const keys: [Key, LockStrength][] = [];
      let ownBytes = 0;
      for (const key of all) {
        const name = there(key);
        const strength = this.#locks.get(key)?.holders.get(txnId);
        if (name === undefined || strength === undefined) continue;
        keys.push([name, strength]);
        ownBytes += name.length;
      }
      if (bytes + ownBytes > HANDED_BYTES_MAX) continue;
      bytes += ownBytes;
      const spans = spansThere(txnId);
      found.push(spans.length === 0 ? { txnId, names, keys } : { txnId, names, keys, spans });
    }
    return found;
  }

  #waiting(but: ReadonlySet<TxnId>, there: (key: Key) => Key | undefined): Place[] {
    const found: Place[] = [];
    for (const [here, { queue }] of this.#locks) {
      const key = queue.length === 0 ? undefined : there(here);
      if (key === undefined) continue;
      for (const { txnId, strength } of queue) {
        if (!but.has(txnId)) found.push({ key, txnId, strength });
      }
    }
    return found.slice(0, HANDED_PLACES_MAX);
  }

  /** From the leader before, into a table that is still empty: nobody else can have locked anything meanwhile. */
  adopt(handed: HandedLocks, tableOf: TableOf): void {
    assert(this.#locks.size === 0, 'locks are handed to a new leader');
    this.#takeIn(handed, tableOf);
  }

  /** After a merge, from the leader of the right half. No key is in both but a fence that has one owner. */
  join(handed: HandedLocks, [left, right]: readonly [Span, Span], tableOf: TableOf): void {
    const ofLeft = new Map(Array.from(this.#txns, ([txnId, { names }]) => [txnId, names]));
    const ofRight = new Map(handed.held.map(({ txnId, names }) => [txnId, names]));
    this.#takeIn(handed, tableOf);
    for (const [txnId, epoch] of this.#txns) {
      const names = joinNames(
        { span: left, names: ofLeft.get(txnId) ?? [] },
        { span: right, names: ofRight.get(txnId) ?? [] },
      );
      epoch.names =
        names.length > 0 ? names : [newName(this.#rangeId, this.#term, ++this.#lastEpoch)];
    }
  }

  #takeIn({ held, places }: HandedLocks, tableOf: TableOf): void {
    const lockOf = (key: Key): Lock => {
      // A fence that somebody holds or waits for was claimed there.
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
        // Why it is held is not handed over: a share is rather kept too long.
        if (this.#claimed.has(key)) this.noteAsked(txnId, key);
      }
    }
    for (const { key, txnId, strength } of places) {
      if (this.#places.has(txnId)) continue;
      this.#places.set(txnId, key);
      lockOf(key).queue.push({ txnId, strength, grant: undefined });
    }
  }

  /** Those of them that nobody has come for are kept no longer. */
  dropPlaces(places: readonly Place[]): void {
    for (const { txnId, key } of places) this.#dropPlace(txnId, [key]);
  }

  /** `among`: only if it is in the queue of one of these. */
  #dropPlace(txnId: TxnId, among?: readonly Key[]): void {
    const key = this.#places.size === 0 ? undefined : this.#places.get(txnId);
    if (key === undefined || among?.includes(key) === false) return;
    this.#places.delete(txnId);
    const lock = must(this.#locks.get(key));
    lock.queue = lock.queue.filter((each) => !isPlaceOf(each, txnId));
    this.#grantNext(key, lock);
  }

  /**
   * After a split: locks at or right of `at` are the right half's. Whoever waited for one is woken to find the range
   * moved.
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
    for (const [txnId, key] of this.#places) if (key >= at) this.#places.delete(txnId);
    for (const { txnId } of woken) this.#waitingAt.delete(txnId);
    for (const waiting of woken) waiting.grant?.();
  }

  /** Leadership ended: everything goes; whoever waits is woken to find that. */
  clear(): void {
    const woken: Waiting[] = [];
    for (const lock of this.#locks.values()) woken.push(...lock.queue);
    this.#locks.clear();
    this.#spans.clear();
    this.#claimed.clear();
    this.#txns.clear();
    this.#waitingAt.clear();
    this.#places.clear();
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

  /** Starts a lock epoch if the transaction has none. */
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

function isPlaceOf(waiting: Waiting, txnId: TxnId): boolean {
  return waiting.grant === undefined && waiting.txnId === txnId;
}

function compatible(lock: Lock, txnId: TxnId, strength: LockStrength): boolean {
  for (const [holder, held] of lock.holders) {
    if (holder === txnId) continue;
    if (excludes(strength, held)) return false;
  }
  return true;
}
