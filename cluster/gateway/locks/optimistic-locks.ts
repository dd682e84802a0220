/**
 * Optimistic locks (TXN-34): row locks that a transaction has requested without waiting for the reply. A statement that
 * writes to an uncontended table reads its rows from the snapshot, casts a `tryLock` request, and continues. The
 * prepare then checks the locks, and validates the rows like any other read.
 *
 * A transaction *confirms* its optimistic locks with a seal, before it waits for any other lock, before a replay, and
 * when a prepare is refused because of one. That takes one round trip, and turns them into ordinary locks. If one is not available,
 * the transaction releases that lock and the later ones, and waits for them in statement order. So transactions that
 * lock rows in the same order still cannot deadlock.
 *
 * A lone statement may also *skip a wait* that clients rely on, such as that of FOR UPDATE (TXN-64). Its locks must then
 * have been free since its snapshot. If one is refused, the transaction aborts, and its retry waits for each lock.
 *
 * This class also reports to the contention tracker, which decides which tables are uncontended (contention-policy.ts).
 */
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { allEnded, isPromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { LockOptions, TableFence, KvMark, TxnStatement } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockGrant, RowLock, TryLockRequest } from '../../protocol/requests.ts';
import type { LockedReply } from '../../protocol/replies.ts';
import type { Assumptions } from '../commit/assumptions.ts';
import type { Participants } from '../commit/participants.ts';
import type { Refusal } from '../commit/vote.ts';
import type { TxnEnd } from '../txn.ts';
import { groupByKey, atKey } from '../routing/by-range.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { SAFE_DEFAULTS_VERSION } from '../../../base/version.ts';
import { appended } from '../../../base/short-list.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import type { LockRequests } from './lock-client.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { AssumedLocks } from '../seals/unsealed-work.ts';

export type OptimisticTxn = TxnContext<
  'self' | 'env' | 'shortcuts' | 'router' | 'replicas' | 'contention' | 'version'
> & {
  readonly snapshot: Pick<TxnSnapshot, 'ts' | 'isPinned'>;
  readonly footprint: Pick<
    Footprint,
    'reads' | 'fences' | 'grants' | 'addAssumptions' | 'presumed'
  >;
  /** The monotonic time at which the transaction began, and the contention tracker's `remoteWriterSightings` then. */
  readonly beganMs: number;
  readonly sightingsAtBegin: number;
  readonly avoidance: { readonly reservesAll: boolean };
  /** True if the running statement ends with a seal, which carries its lock requests. */
  readonly willSeal: boolean;
  readonly statement: TxnStatement | undefined;
  mayCatchErrors(): boolean;
};

/** The limit on a transaction's unconfirmed locks. It keeps the prepare small, and the leader's check short. */
const OPTIMISTIC_LOCKS_MAX = threshold('optimistic-locks.OPTIMISTIC_LOCKS_MAX', 256, 1);
/** After a skipped wait, each request repeats the unconfirmed locks. With more than this, they are confirmed instead. */
const REPEATED_LOCKS_MAX = threshold('optimistic-locks.REPEATED_LOCKS_MAX', 32, 1);
/**
 * An older transaction waits for its locks, unless its seal does. Its snapshot is more likely to be outdated, a round
 * trip adds little to its duration, and its client may be a person who expects to see the wait.
 */
const OPTIMISTIC_AGE_MAX_MS = 1000;
const NO_TABLES: readonly number[] = [];
const NO_LOCKS: readonly RowLock[] = [];

interface Unconfirmed extends RowLock {
  readonly table: TableFence;
  readonly isClaim: boolean;
}

export class OptimisticLocks implements Assumptions, AssumedLocks {
  /** The snapshot at which the transaction first skipped a wait. */
  skippedAt: Timestamp | undefined;
  readonly #services: OptimisticTxn['services'];
  readonly #txn: OptimisticTxn;
  readonly #locks: LockRequests;
  /** In the order in which they were requested. */
  #unconfirmed: Map<Key, Unconfirmed> | undefined;
  /** The tables in which the transaction has requested locks of either kind. */
  #tables: number[] = [];
  /** Whether an optimistic lock was not available, or its row had changed. */
  #hasFailed = false;
  /** Whether another open transaction has held row locks at the same time as this one. */
  #hasOverlap = false;
  /** Whether a request has been sent without waiting for its reply. */
  #hasCast = false;
  #isStopped = false;

  constructor(txn: OptimisticTxn, locks: LockRequests) {
    txn.footprint.addAssumptions(this);
    this.#locks = locks;
    this.#services = txn.services;
    this.#txn = txn;
  }

  /** An empty list still makes a leader ignore the requests that the prepare has overtaken. */
  addTo(participants: Participants): void {
    if (this.#unconfirmed !== undefined || this.#hasCast)
      participants.addLocks([...(this.#unconfirmed?.values() ?? [])], this.skippedAt);
  }

  mayHaveCaused({ key }: Refusal): boolean {
    return key !== undefined && this.has(key);
  }

  async confirm({ key }: Refusal): Promise<void> {
    this.#noteFailure(must(this.#unconfirmed?.get(must(key))).table.tableId);
    const changedKey = this.skippedAt === undefined ? await this.takeAll() : key;
    if (changedKey !== undefined) throw this.#txn.footprint.reads.conflictAt(changedKey);
  }

  rollbackTo(_: KvMark, hasReleasedLocks: boolean): void {
    if (hasReleasedLocks) this.forgetReleased();
  }

  forgetReleased(): void {
    for (const key of this.#unconfirmed?.keys() ?? [])
      if (!this.#txn.footprint.grants.locks.has(key)) this.#remove(key);
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  has(key: Key): boolean {
    return this.#unconfirmed?.has(key) === true;
  }

  /** Returns whether all the keys have an optimistic lock of at least this strength. */
  hasAll(keys: readonly Key[], strength: LockStrength): boolean {
    const unconfirmed = this.#unconfirmed;
    if (unconfirmed === undefined) return false;
    return keys.every((key) => includes(unconfirmed.get(key)?.strength, strength));
  }

  /** Whether the transaction may continue without waiting for a lock, in a table that allows it. */
  get isAllowed(): boolean {
    const { shortcuts, env } = this.#services;
    const { snapshot, beganMs, footprint, options } = this.#txn;
    if (!shortcuts['optimistic-locks'] || this.#isStopped) return false;
    if (this.#txn.avoidance.reservesAll) return false;
    if (footprint.grants.hasReleasedLocks || snapshot.isPinned) return false;
    // The locks that confirm refused presumptions must wait, because a retry would only presume again (TXN-34).
    if (footprint.presumed?.isEmpty === false || options.mayRunAgain?.() !== true) return false;
    return this.#txn.willSeal || env.clock.monotonicMs() - beganMs <= OPTIMISTIC_AGE_MAX_MS;
  }

  /** Whether the transaction may skip waits. A savepoint could release a lock that has never been checked. */
  get maySkipWaits(): boolean {
    const { shortcuts, version } = this.#services;
    const { statement, snapshot, options } = this.#txn;
    if (statement?.isLone !== true || snapshot.ts === undefined) return false;
    if (!shortcuts['optimistic-clauses'] || version.current < SAFE_DEFAULTS_VERSION) return false;
    return options.hasSavepoints?.() !== true && this.isAllowed;
  }

  skipWait(): void {
    this.skippedAt ??= this.#txn.snapshot.ts;
  }

  /** Returns whether these keys may get optimistic locks, in a table whose mode allows them. */
  mayAdd(keys: readonly Key[], options: LockOptions): boolean {
    const { grants } = this.#txn.footprint;
    // A session with a `lock_timeout` expects the error from the statement that would wait.
    if (options.wait !== 'block' || options.timeoutMs > 0) return false;
    // Likewise, a client that wraps a write in a savepoint expects a duplicate key to fail that statement.
    if ((options.isClaim === true || options.isUpsert === true) && this.#txn.mayCatchErrors())
      return false;
    if (!this.isAllowed) return false;
    if ((this.#unconfirmed?.size ?? 0) + keys.length > OPTIMISTIC_LOCKS_MAX.value) return false;
    // Releasing an optimistic lock must not release one that the transaction already had.
    const { locks } = grants;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (locks.has(key) && !includes(this.#unconfirmed?.get(key)?.strength, options.strength))
        return false;
    }
    return !grants.needsSpans(keys);
  }

  /**
   * Returns whether the optimistic locks must be confirmed before an ordinary request for these keys. The order of
   * locks on new rows does not matter, because other transactions rarely wait for them.
   */
  mustPrecede(keys: readonly Key[], isClaim: boolean): boolean {
    const unconfirmed = this.#unconfirmed;
    if (unconfirmed === undefined) return false;
    for (const key of keys) if (unconfirmed.has(key)) return true;
    if (!isClaim) for (const lock of unconfirmed.values()) if (!lock.isClaim) return true;
    return false;
  }

  /**
   * Requests the locks without waiting. Returns false if this node can tell that one is not available, or that its row
   * has changed since the snapshot `ts`. The caller must then make an ordinary request.
   */
  add(keys: readonly Key[], table: TableFence, options: LockOptions, ts: Timestamp): boolean {
    const { router, replicas, self, env } = this.#services;
    const { strength, isClaim = false } = options;
    let fresh: Unconfirmed[] = [];
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (!this.has(key)) fresh = appended(fresh, { key, strength, table, isClaim });
    }
    const earlier = this.skippedAt === undefined || isClaim ? undefined : this.#earlierLocks(fresh);
    const groups = this.#byRange(earlier?.concat(fresh) ?? fresh);
    if (earlier !== undefined && (groups.length > 1 || earlier.length > REPEATED_LOCKS_MAX.value))
      return false;
    for (let i = 0; i < groups.length; i++) {
      const { range, items: locks } = groups[i] as (typeof groups)[number];
      for (let j = 0; j < locks.length; j++) {
        const { key } = locks[j] as Unconfirmed;
        if (replicas.hasNewerLocal(range.rangeId, key, ts)) return false;
      }
    }
    for (let i = 0; i < groups.length; i++) {
      const { range, items: locks } = groups[i] as (typeof groups)[number];
      const request = this.#requestFor(range, locks, false, this.skippedAt);
      for (let j = 0; j < locks.length; j++) {
        const lock = locks[j] as Unconfirmed;
        (this.#unconfirmed ??= new Map()).set(lock.key, lock);
      }
      env.counters.locksOptimistic += locks.length;
      if (router.leaderOf(range.rangeId) !== self) {
        if (this.#txn.willSeal) continue;
        this.#hasCast = true;
        router.cast(request);
      } else if (!this.#tryHere(range, request)) return this.#giveUp(fresh, groups.length);
    }
    return true;
  }

  /**
   * TXN-64: returns the locks that must be granted before the `fresh` ones. A leader stops at the first lock that it
   * refuses, so the holder of that lock finds the later rows free, as it would if this transaction were waiting.
   */
  #earlierLocks(fresh: readonly Unconfirmed[]): Unconfirmed[] | undefined {
    if (fresh.length === 0) return undefined;
    return [...(this.#unconfirmed?.values() ?? [])].filter(({ isClaim }) => !isClaim);
  }

  /** Requests locks without waiting. The caller must pass them to the prepare. */
  cast(all: readonly RowLock[]): void {
    for (const { range, items: locks } of this.#byRange(all)) {
      const request = this.#requestFor(range, locks, false);
      if (!this.#txn.willSeal) this.#services.router.cast(request);
    }
  }

  get unconfirmed(): readonly RowLock[] {
    return this.#unconfirmed === undefined ? NO_LOCKS : [...this.#unconfirmed.values()];
  }

  noteGranted(locks: readonly RowLock[], grant: LockGrant, range: RangeDescriptor): void {
    for (const { key } of locks) {
      if (!this.has(key)) continue;
      this.#txn.footprint.grants.keep(grant, range, { keys: [key], fenceLocks: NO_TABLES });
      this.#remove(key);
    }
  }

  /** Reports that a seal has found a newer version of a row that the transaction has locked. */
  noteChanged(tableId: number): void {
    if (this.#tables.includes(tableId)) this.#noteFailure(tableId);
  }

  /**
   * Leaves the keys to an ordinary request. One leader has taken a prefix of them, which the request can continue. With
   * several leaders, the locks may be out of order, and must be confirmed first.
   */
  #giveUp(locks: readonly RowLock[], rangeCount: number): false {
    if (rangeCount === 1) for (const { key } of locks) this.#remove(key);
    return false;
  }

  #tryHere(range: RangeDescriptor, request: TryLockRequest): boolean {
    const sent = this.#services.router.sendOnce(range, request, { timeoutMs: REQUEST_TIMEOUT_MS });
    return !isPromise(sent) && sent.kind === 'reply' && sent.reply.kind === 'done';
  }

  /**
   * Takes ordinary locks if they are free, in all ranges at once. The request needs no snapshot. Resolves to the
   * replies, or to false if a lock was not available.
   */
  tryAll(
    keys: readonly Key[],
    table: TableFence,
    { strength, isClaim = false }: LockOptions,
  ): Promise<readonly LockedReply[] | false> {
    const locks = keys.map((key) => ({ key, strength, table, isClaim }));
    for (const lock of locks) (this.#unconfirmed ??= new Map()).set(lock.key, lock);
    const rangeCount = this.#byRange(locks).length;
    return this.#tryUnconfirmed().then((replies) =>
      this.#unconfirmed === undefined ? replies : this.#giveUp(locks, rangeCount),
    );
  }

  /**
   * Turns the optimistic locks into ordinary ones, and waits for those that are not available. Resolves to a key that
   * the transaction has read and that has changed since the snapshot, if it finds one.
   */
  async takeAll(): Promise<Key | undefined> {
    const tables = new Map(this.#unconfirmed);
    if (tables.size === 0) return undefined;
    const replies = await this.#tryUnconfirmed();
    const { snapshot } = this.#txn;
    const newer = replies.find(({ newestTs }) => newestTs > must(snapshot.ts));
    let changedKey = newer?.changedKey;
    const left = [...(this.#unconfirmed?.values() ?? [])];
    const failedKey = left[0]?.key ?? changedKey;
    if (this.skippedAt !== undefined && failedKey !== undefined) {
      reached('lock: a lone statement should have waited');
      this.#noteFailure(must(tables.get(failedKey)).table.tableId);
      throw this.#txn.footprint.reads.conflictAt(failedKey);
    }
    this.skippedAt = undefined;
    if (left.length > 0) {
      reached('lock: an optimistic lock was not available');
      const keys = left.map(({ key }) => key);
      await this.#txn.footprint.grants.unlock({ keys });
    }
    for (const lock of left) {
      if (!(await this.#waitFor(lock))) changedKey ??= lock.key;
      this.#remove(lock.key);
    }
    if (changedKey === undefined || !this.#txn.footprint.reads.has(changedKey)) return undefined;
    this.#noteFailure(must(tables.get(changedKey)).table.tableId);
    return changedKey;
  }

  /** Waits for a lock with an ordinary request. Resolves to false if its row or table has changed since the snapshot. */
  async #waitFor({ key, strength, table }: Unconfirmed): Promise<boolean> {
    const options = { strength, wait: 'block', timeoutMs: 0 } as const;
    const fences = this.#txn.footprint.fences.fencesToCheck(table);
    try {
      return await atKey(this.#services.router, key, async (range) => {
        const reply = await this.#locks.request(range, { keys: [key], fences, options });
        if (reply !== undefined) this.#locks.keepGrant(reply.grant, range);
        return reply && reply.newestTs <= must(this.#txn.snapshot.ts);
      });
    } catch (error) {
      // The statement has ended and cannot be planned again, so a change of the schema is a conflict.
      if (error instanceof SchemaMismatch) return false;
      throw error;
    }
  }

  /** Asks all leaders at once, and confirms the locks that precede the first one that is not available. */
  async #tryUnconfirmed(): Promise<readonly LockedReply[]> {
    const { router } = this.#services;
    const { grants } = this.#txn.footprint;
    const all = [...(this.#unconfirmed?.values() ?? [])];
    const groups = this.#byRange(all);
    const options = this.#txn.sendOptions();
    const replies = await allEnded(
      groups.map(async ({ range, items: locks }) => {
        const request = this.#requestFor(range, locks, true, this.skippedAt);
        try {
          return await router.send(range, request, options);
        } catch (error) {
          grants.noteUnanswered();
          throw error;
        }
      }),
    );
    this.#txn.checkActive();
    const groupOf = new Map<Key, number>();
    if (groups.length > 1)
      groups.forEach(({ items }, i) => items.forEach(({ key }) => groupOf.set(key, i)));
    for (let i = 0; i < all.length; i++) {
      const { key } = all[i] as Unconfirmed;
      const at = groupOf.get(key) ?? 0;
      const reply = replies[at];
      if (reply?.kind !== 'locked') break;
      grants.keep(reply.grant, must(groups[at]).range, { keys: [key], fenceLocks: NO_TABLES });
      this.#remove(key);
    }
    return replies.filter((reply) => reply.kind === 'locked');
  }

  #byRange<Lock extends RowLock>(locks: readonly Lock[]): ReturnType<typeof groupByKey<Lock>> {
    return groupByKey(this.#services.router, locks);
  }

  /** Records the locks before they are requested, so that the end of the transaction releases them. */
  #requestFor(
    { rangeId, generation }: RangeDescriptor,
    locks: readonly (RowLock & Partial<Unconfirmed>)[],
    isAwaited: boolean,
    freeSince?: Timestamp,
  ): TryLockRequest {
    const { txnId } = this.#txn;
    const { grants } = this.#txn.footprint;
    this.#txn.checkActive();
    for (const { key, strength, isClaim } of locks)
      grants.recordRequest(rangeId, { keys: [key], strength, fenceLocks: NO_TABLES }, isClaim);
    return { kind: 'tryLock', rangeId, generation, txnId, locks, isAwaited, freeSince };
  }

  #remove(key: Key): void {
    this.#unconfirmed?.delete(key);
    if (this.#unconfirmed?.size === 0) this.#unconfirmed = undefined;
  }

  /** Takes no further optimistic locks. */
  stop(): void {
    this.#isStopped = true;
  }

  /* ---------- reports to the contention tracker ---------- */

  /**
   * Reports a lock request before it is made. Returns a promise if the request must wait until the other nodes have
   * stopped taking optimistic locks in the table.
   */
  noteRequest(tableId: number, isImplicit: boolean): MaybePromise<void> {
    const { contention } = this.#services;
    const sharing = isImplicit ? undefined : contention.noteLocking(tableId, 'explicit');
    if (sharing !== undefined) return sharing;
    this.#txn.checkActive();
    if (this.#tables.length === 0) contention.openWriters++;
    if (!this.#tables.includes(tableId)) this.#tables = appended(this.#tables, tableId);
    this.#hasOverlap ||=
      contention.openWriters > 1 || contention.remoteWriterSightings > this.#txn.sightingsAtBegin;
    return this.#hasOverlap ? contention.noteLocking(tableId, 'overlap') : undefined;
  }

  /** Reports what an ordinary request has found. Returns a promise like `noteRequest`. */
  noteReply(
    tableId: number,
    reply: LockedReply,
    isNewer: boolean,
    hasSkipped = false,
  ): MaybePromise<void> {
    const { contention } = this.#services;
    // The caller holds a lock that others want, so it does not wait for the other nodes here.
    if (isNewer || hasSkipped || reply.hasCollided === true)
      void contention.noteLocking(tableId, 'collision');
    if (reply.hasOverlap !== true) return undefined;
    this.#hasOverlap = true;
    return contention.noteLocking(tableId, 'overlap');
  }

  #noteFailure(tableId: number): void {
    if (!this.#hasFailed) this.#services.env.counters.txnsOptimisticFailed++;
    this.#hasFailed = true;
    this.stop();
    void this.#services.contention.noteLocking(tableId, 'collision');
  }

  noteEnd(outcome: TxnEnd): void {
    const { contention } = this.#services;
    if (this.#tables.length > 0) contention.openWriters--;
    if (outcome === 'committed')
      for (let i = 0; i < this.#tables.length; i++) {
        const id = this.#tables[i] as number;
        contention.noteLocksFree(id);
      }
  }
}
