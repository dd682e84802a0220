/**
 * Takes the row locks of one transaction, and reconciles what they return with its snapshot.
 *
 * - TXN-1: the first lock request can double as the gather that takes the snapshot.
 * - TXN-6: lock grants are kept so that COMMIT can verify them.
 * - TXN-13: the snapshot advances only if all earlier reads are still valid at the new timestamp.
 * - TXN-31: the first lock request can also travel beside the opening round.
 * - TXN-34: a write to an uncontended table need not wait for its locks (optimistic-locks.ts).
 * - TXN-64: neither need a locking clause of a statement that is a whole transaction.
 * - TXN-60: locks that were taken ahead are released before any wait (lock-ahead.ts).
 */
import { must, assert } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { allEnded, isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { coveringSpan, spanCovers, spanHasAll, KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type {
  SkipLockedOptions,
  SkipLockedResult,
  LockOptions,
  LockedRow,
  TableFence,
  KvTxn,
  UpcomingLock,
} from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockGrant } from '../../protocol/requests.ts';
import type { LockedReply, RangeReply } from '../../protocol/replies.ts';
import type { Opener, TxnSnapshot } from '../reads/txn-snapshot.ts';
import { byRange, placeKey } from '../routing/by-range.ts';
import {
  AHEAD_KEYS_MAX,
  type AheadLock,
  type AheadRequests,
  tryLockAll,
  withUpcoming,
} from './lock-ahead.ts';
import { OptimisticLocks } from './optimistic-locks.ts';
import type { SpareLocks } from './spare-locks.ts';
import { lockFreeRows } from './skip-locked.ts';
import type { WantedLocks, LockOwner, LockRequests } from './lock-client.ts';
import { LockClient, lockedReplyOf } from './lock-client.ts';
import type { TxnEnd } from '../txn.ts';
import { type KvError, isSnapshotMoved } from '../../../base/kv/kv-errors.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { Values } from '../reads/known-rows.ts';
import type { Prefetches } from '../reads/prefetch.ts';
import type { FollowerReads } from '../reads/follower-reads.ts';
import type { OptimisticTxn } from './optimistic-locks.ts';
import type { AccessExecutor } from '../access/access-executor.ts';
import type { AccessPlan, WriteAccess } from '../access/access-plan.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import { type LargeValueReader, wholeValues } from '../../../base/kv/whole-rows.ts';
import { threshold } from '../../../base/thresholds.ts';
import { FirstLock, type LockCall, valueOf } from './first-lock.ts';

type Txn = TxnContext<'clock' | 'openingRounds' | 'shortcuts'> &
  LockOwner &
  OptimisticTxn &
  LargeValueReader &
  Pick<KvTxn, 'getMany'> & {
    readonly snapshot: Pick<TxnSnapshot, 'read' | 'advance' | 'requireMovable'>;
    readonly footprint: Pick<Footprint, 'writes' | 'rows' | 'deferred'>;
    readonly followerReads: Pick<FollowerReads, 'isLocal'>;
    readonly access: AccessExecutor;
    readonly spareLocks: Pick<SpareLocks, 'noteAhead' | 'isAhead' | 'hasAhead' | 'releaseAhead'>;
    readonly avoidance: { excludesWriters(keys: readonly Key[]): boolean };
    readonly prefetches: Pick<Prefetches, 'unopened'> | undefined;
    waitCount: number;
    peek(keys: readonly Key[], table: TableFence): MaybePromise<Values>;
    /** Returns the error for a snapshot that cannot advance, because a read has changed. */
    movedError(changedKey: Key | undefined): KvError;
  };

/**
 * The largest read set, in spans, that is sent along with each lock request. A larger one is validated separately, and
 * only when the snapshot has to advance.
 */
const SENT_READS_MAX = threshold('txn-locks.SENT_READS_MAX', 16, 0);

export class TxnLocks implements LockRequests, AheadRequests {
  readonly optimistic: OptimisticLocks;
  readonly #services: Txn['services'];
  readonly #txn: Txn;
  readonly client: LockClient;
  /** False once a request for the locks of several statements has been refused. */
  #mayLockAhead = true;
  /** Whether the transaction may hold locks whose turn has not come. */
  #hasAhead = false;
  /** Whether a request for such locks is in flight. They cannot be released before its reply. */
  #isLockingAhead = false;
  /** Whether the last lock request included the read set for validation. */
  #hasSentReads = false;
  /** Whether an explicit lock has been requested after the snapshot was taken. */
  #hasExplicitLock = false;
  /** The first lock request, if it could take the snapshot without an opening round. */
  #first: { readonly tableId: number; readonly keyCount: number } | undefined;

  constructor(txn: Txn) {
    this.#services = txn.services;
    this.#txn = txn;
    this.client = new LockClient(txn, txn.footprint.grants);
    this.optimistic = new OptimisticLocks(txn, this);
  }

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    const call: LockCall = { keys, table, options, rows: undefined, skipsValues: false };
    if (table === undefined) return this.#confirmAndLock(call);
    const isImplicit = options.isImplicit === true;
    const sharing = this.optimistic.noteRequest(table.tableId, isImplicit);
    if (sharing instanceof Promise) return sharing.then(this.lock.bind(this, keys, table, options));
    this.#txn.footprint.reads.addTable(table.tableId);
    if (options.inSpans === true || keys.length === 0) return this.#confirmAndLock(call);
    const plan = isImplicit ? this.#planWrite(call, table) : undefined;
    if (plan === undefined || plan.readsAt === 'leader') {
      const isLone =
        this.#txn.statement?.isLone === true && (isImplicit || options.isClause === true);
      if (!isLone || !this.#maySkipWait(keys, table, options)) return this.#confirmAndLock(call);
      this.optimistic.skipWait();
    }
    const values =
      plan?.waitsFor === 'locks' && plan.readsAt === undefined
        ? this.#lockWhileOpening(call, table)
        : this.#lockOptimistically(call, table);
    if (values instanceof Promise) return values.then(this.#rowsOrLock.bind(this, call));
    return this.#rowsOrLock(call, values);
  }

  #rowsOrLock(call: LockCall, values: Values | undefined): MaybePromise<LockedRow[]> {
    if (values === undefined) return this.#confirmAndLock(call);
    return this.rowsOf(call.keys, values, call.options);
  }

  /**
   * Releases the locks that were taken ahead, unless the request for these keys was predicted. Call this before
   * `SpareLocks` learns of the request. Its predicted keys would otherwise stay locked while it waits for the others.
   */
  releaseAheadUnlessPredicted(keys: readonly Key[], strength: LockStrength): MaybePromise<void> {
    if (!this.#hasAhead) return undefined;
    const { footprint, spareLocks } = this.#txn;
    for (const key of keys) {
      const held = footprint.grants.locks.get(key);
      // A stronger lock was predicted for a later request, which may never come.
      const isPredicted = spareLocks.isAhead(key) ? held === strength : includes(held, strength);
      if (!isPredicted) return this.#releaseAhead();
    }
    return undefined;
  }

  /** Whether a request that can wait would first release locks that were taken ahead. */
  get hasAhead(): boolean {
    return this.#hasAhead && this.#txn.spareLocks.hasAhead && !isBroken('TXN-60');
  }

  /**
   * Releases the locks that were taken ahead, beside a request for reservations. Such a request cannot be tried without
   * waiting. If it has not waited, the next lock request takes those locks again.
   */
  releaseAheadDuring(request: Promise<RangeReply>): Promise<RangeReply> {
    if (!this.hasAhead) return request;
    const mayResume = this.#mayLockAhead && !this.#isLockingAhead;
    return allEnded([request, Promise.resolve(this.#releaseAhead())]).then(([reply]) => {
      this.#mayLockAhead = mayResume && !(reply.kind === 'reserved' && reply.hasWaited);
      return reply;
    });
  }

  #releaseAhead(): MaybePromise<void> {
    if (this.#isLockingAhead) this.#mayLockAhead = false;
    if (!this.#hasAhead || this.#isLockingAhead) return undefined;
    this.#hasAhead = false;
    if (!this.#txn.spareLocks.releaseAhead()) return undefined;
    this.#mayLockAhead = false;
    return thenMaybe(this.#txn.footprint.grants.whenUnlocked(), () => this.#txn.checkActive());
  }

  /* ---------- optimistic locks (TXN-34) ---------- */

  #planWrite({ keys, options }: LockCall, table: TableFence): AccessPlan {
    const { self, router, clock, contention, openingRounds, shortcuts } = this.#services;
    const {
      snapshot: { ts },
      footprint,
      followerReads,
    } = this.#txn;
    const { optimistic } = this;
    const { tableId } = table;
    const range = router.find(keys[0] as Key);
    const leader = router.leaderOf(range.rangeId);
    const isInOneRange = spanHasAll(range, keys);
    const earlierLocks = !optimistic.mustPrecede(keys, options.isClaim === true)
      ? 'none'
      : optimistic.hasAll(keys, options.strength)
        ? 'same'
        : 'unconfirmed';
    const isRemote = leader !== undefined && leader !== self;
    const isModeOptimistic = contention.locksOptimistically(
      tableId,
      this.#txn.avoidance.excludesWriters(keys),
    );
    const mayBeOptimistic = isModeOptimistic && optimistic.mayAdd(keys, options);
    // `isLocal` tells the forecast that the range is read, so it is asked only where the rows could be read here.
    const mayReadHere = mayBeOptimistic && isRemote && isInOneRange && earlierLocks === 'none';
    const access: WriteAccess = {
      kind: 'write',
      leader: isRemote ? 'remote' : leader === self ? 'here' : 'unknown',
      isOnlyRange: range.start === KEY_MIN && range.end === KEY_MAX,
      isMajority: ts === undefined && isRemote && clock.isMajorityWith(leader),
      expectsReadsAfterLock:
        ts === undefined &&
        (!shortcuts['first-lock-forecast'] ||
          openingRounds.forecasts.expectsReadsAfterLock(tableId)),
      hasSnapshot: ts !== undefined,
      isModeOptimistic,
      mayBeOptimistic,
      earlierLocks,
      isInOneRange,
      needsLeader:
        mayReadHere &&
        ts !== undefined &&
        options.ignoresValues !== true &&
        !followerReads.isLocal(range, ts) &&
        footprint.rows.find(keys, table, ts) === undefined,
    };
    const plan = this.#txn.access.plan(access, range.rangeId);
    if (plan.trains === 'first lock') this.#first = { tableId, keyCount: keys.length };
    return plan;
  }

  /** TXN-64: a wait is skipped only if the rows are here, which also shows that their leader has seen the snapshot. */
  #maySkipWait(keys: readonly Key[], table: TableFence, options: LockOptions): boolean {
    const { statement, snapshot, followerReads, access } = this.#txn;
    const { self, router, contention } = this.#services;
    if (statement?.isLone !== true || !contention.isUncontended(table.tableId)) return false;
    if (!this.optimistic.maySkipWaits || !this.optimistic.mayAdd(keys, options)) return false;
    const range = router.find(must(keys[0]));
    if ((router.leaderOf(range.rangeId) ?? self) === self || !spanHasAll(range, keys)) return false;
    const plan = access.plan(
      { kind: 'lone lock', isClosed: followerReads.isLocal(range, must(snapshot.ts)) },
      range.rangeId,
    );
    return plan.waitsFor === undefined;
  }

  noteEnd(outcome: TxnEnd): void {
    this.optimistic.noteEnd(outcome);
    if (this.#first === undefined) return;
    const { tableId, keyCount } = this.#first;
    const hasFurtherReads = this.#txn.footprint.reads.count > keyCount;
    this.#services.openingRounds.forecasts.noteFirstLock(tableId, hasFurtherReads);
  }

  /** Returns the values at the snapshot, or undefined if the keys need an ordinary request. */
  #lockOptimistically(
    { keys, options }: LockCall,
    table: TableFence,
  ): MaybePromise<Values | undefined> {
    const reading = options.ignoresValues === true ? [] : this.#txn.peek(keys, table);
    return thenMaybe(reading, (values: Values) => {
      // An INSERT of a key that is in use waits for a transaction that may be deleting it.
      if (options.isClaim === true && keys.some((_, i) => values[i] !== undefined))
        return undefined;
      const ts = must(this.#txn.snapshot.ts);
      return this.optimistic.add(keys, table, options, ts) ? values : undefined;
    });
  }

  /**
   * Takes the transaction's first locks in the round trip that takes its snapshot. Unlike a lock request that doubles
   * as the gather, that round trip lets the local replicas serve the later statements.
   */
  async #lockWhileOpening(
    { keys, options }: LockCall,
    table: TableFence,
  ): Promise<Values | undefined> {
    const [replies, values] = await allEnded([
      this.optimistic.tryAll(keys, table, options),
      (async () => this.#txn.peek(keys, table))(),
    ]);
    const ts = await this.#txn.snapshot.read();
    if (replies === false || replies.some(({ newestTs }) => newestTs > ts)) return undefined;
    for (let i = 0; i < replies.length; i++) {
      const reply = replies[i] as LockedReply;
      await this.optimistic.noteReply(table.tableId, reply, false);
    }
    this.#keepPeeked(keys, values, table, options.strength);
    return values;
  }

  /** `values` are the result of `peek`, so they include the transaction's own writes. */
  #keepPeeked(
    keys: readonly Key[],
    values: Values,
    table: TableFence,
    strength: LockStrength,
  ): void {
    keys.forEach((key, i) => {
      if (this.#txn.footprint.writes.get(key) === undefined)
        this.keepRows([key], [values[i]], table, strength);
    });
  }

  /** Confirms the optimistic locks, if they must be granted before the transaction waits for these keys. */
  confirmBefore(keys: readonly Key[], isClaim = false): Promise<void> | undefined {
    return this.optimistic.mustPrecede(keys, isClaim) ? this.#confirm() : undefined;
  }

  #confirm(): Promise<void> {
    return this.optimistic.takeAll().then((changedKey) => {
      if (changedKey !== undefined) throw this.#txn.movedError(changedKey);
    });
  }

  /* ---------- ordinary locks ---------- */

  #confirmAndLock(call: LockCall): MaybePromise<LockedRow[]> {
    const { keys, table, options } = call;
    if (keys.length > 0 && table !== undefined) {
      const { footprint, snapshot } = this.#txn;
      const known = footprint.rows.find(keys, table, snapshot.ts, options.strength);
      if (known !== undefined) return this.rowsOf(keys, known, options);
    }
    const confirming =
      options.isFinal === true ? undefined : this.confirmBefore(keys, options.isClaim);
    return confirming?.then(this.#lockFirst.bind(this, call)) ?? this.#lockFirst(call);
  }

  /** Locks the keys, and takes the snapshot if there is none yet. */
  #lockFirst(call: LockCall): MaybePromise<LockedRow[]> {
    return this.#txn.snapshot.ts === undefined ? this.#openAndLock(call) : this.#lock(call);
  }

  #openAndLock(call: LockCall): MaybePromise<LockedRow[]> {
    const { snapshot, access } = this.#txn;
    const open: Opener = () => thenMaybe(this.#openByLock(call), (ts) => ts ?? access.open());
    return thenMaybe(snapshot.read(open), (ts) => {
      if (call.rows !== undefined) return call.rows;
      const isLocked = call.lockedSince !== undefined && call.lockedSince <= ts;
      return isLocked ? this.#readLocked(call) : this.#lock(call);
    });
  }

  /** Reads rows that the first request has locked. Unlike a lock request, a read may be served by a local replica. */
  async #readLocked({ keys, table, options }: LockCall): Promise<LockedRow[]> {
    reached('lock: the rows of a first lock were read again');
    const txn = this.#txn;
    const read = (): MaybePromise<Values> =>
      table === undefined ? txn.getMany(keys, undefined) : txn.peek(keys, table);
    const values = await (txn.access.rounds?.withoutTraining(read) ?? read());
    if (table !== undefined) this.#keepPeeked(keys, values, table, options.strength);
    return this.rowsOf(keys, values, options);
  }

  /**
   * Requests the locks in the round trip that takes the snapshot. The request can double as the gather (TXN-1), or an
   * opening round goes beside it (TXN-31). Returns undefined if the snapshot must be taken first.
   */
  #openByLock(call: LockCall): MaybePromise<Timestamp | undefined> {
    const { keys } = call;
    const { footprint, access } = this.#txn;
    if (keys.length === 0 || footprint.reads.count > 0) return undefined;
    const range = this.#services.router.find(must(keys[0]));
    if (!spanHasAll(range, keys)) return undefined;
    const first = new FirstLock(footprint, this, range, call, this.#txn.prefetches?.unopened);
    if (call.options.isClause === true && call.table !== undefined) {
      const { tableId } = call.table;
      this.#first = { tableId, keyCount: keys.length };
      first.expectsReads = this.#services.openingRounds.forecasts.expectsReadsAfterLock(tableId);
    }
    return access.open(range, first);
  }

  #lock(call: LockCall): MaybePromise<LockedRow[]> {
    this.#hasExplicitLock ||= call.options.isImplicit !== true;
    const first = call.keys[0];
    if (first === undefined) return this.#lockSlow(call);
    const range = this.#services.router.find(first);
    const later = call.options.upcoming && this.#lockWithLaterRows(call);
    return later ?? this.#lockAhead(range, call) ?? this.#lockOwn(range, call);
  }

  /** `range` has the first key. */
  #lockOwn(range: RangeDescriptor, call: LockCall): MaybePromise<LockedRow[]> {
    if (!spanHasAll(range, call.keys)) return this.#lockSlow(call);
    const reply = this.#requestFor(range, call);
    if (reply instanceof Promise) return reply.then(this.#rowsOrRegroup.bind(this, range, call));
    return this.#rowsOrRegroup(range, call, reply);
  }

  #rowsOrRegroup(
    range: RangeDescriptor,
    call: LockCall,
    reply: LockedReply | undefined,
  ): MaybePromise<LockedRow[]> {
    return reply === undefined ? this.#lockSlow(call) : this.#accept(range, call, reply);
  }

  /** Locks the keys together with those of the next statements. Returns undefined if that would save no request. */
  #lockAhead(range: RangeDescriptor, call: LockCall): MaybePromise<LockedRow[]> | undefined {
    const { table, options } = call;
    const upcoming = this.#txn.statement?.upcoming;
    if (upcoming === undefined || table === undefined || !this.#mayLockAhead) return undefined;
    if (options.inSpans === true || options.wait !== 'block') return undefined;
    const { router, self, shortcuts } = this.#services;
    if (!shortcuts['look-ahead-locks'] || router.leaderOf(range.rangeId) === self) return undefined;
    // A claim can pass unconfirmed locks, but the rows of the later statements must not.
    if (this.optimistic.mustPrecede([], false)) return undefined;
    const predicted = this.#txn.footprint.deferred.isEmpty ? upcoming.locks() : undefined;
    return (
      predicted && thenMaybe(predicted, this.#lockWithPredicted.bind(this, range, call, table))
    );
  }

  #lockWithPredicted(
    range: RangeDescriptor,
    call: LockCall,
    table: TableFence,
    later: Iterable<UpcomingLock>,
  ): MaybePromise<LockedRow[]> {
    const { keys, options } = call;
    const { grants } = this.#txn.footprint;
    const own = { keys, table, strength: options.strength };
    const all = withUpcoming(own, later, grants.locks, AHEAD_KEYS_MAX.value);
    if (all === undefined || grants.needsSpans(all.map(({ key }) => key)))
      return this.#lockOwn(range, call);
    this.#hasAhead = true;
    this.#txn.spareLocks.noteAhead(all.slice(new Set(keys).size));
    return this.#lockAll(all, call);
  }

  /** Like `#lockAhead`, for the later rows of the same statement. */
  #lockWithLaterRows(call: LockCall): Promise<LockedRow[]> | undefined {
    const { keys, table, options } = call;
    const { upcoming, strength } = options;
    if (upcoming === undefined || table === undefined || !this.#mayLockAhead) return undefined;
    const { router, self } = this.#services;
    const { deferred, grants, rows } = this.#txn.footprint;
    const isRemote = keys.some((key) => router.leaderOf(router.find(key).rangeId) !== self);
    if (
      !isRemote ||
      !rows.mayEnlarge ||
      !deferred.isEmpty ||
      keys.some((key) => grants.locks.has(key))
    )
      return undefined;
    const all = withUpcoming({ keys, table, strength }, upcoming(), grants.locks, Infinity);
    if (all === undefined || grants.needsSpans(all.map(({ key }) => key))) return undefined;
    this.#hasAhead = true;
    this.#txn.spareLocks.noteAhead(all.slice(new Set(keys).size));
    return this.#lockAll(all, call);
  }

  /** `all` begins with the call's own keys. */
  async #lockAll(all: readonly AheadLock[], call: LockCall): Promise<LockedRow[]> {
    const { keys, options } = call;
    let values: ReadonlyMap<Key, Values[number]> | undefined;
    this.#isLockingAhead = true;
    try {
      values = await tryLockAll(this.#txn, this, all, options);
      // If the snapshot has moved beyond a reply, one more round trip gets all those rows.
      if (values !== undefined && values.size < all.length)
        values = await tryLockAll(this.#txn, this, all, options);
    } finally {
      this.#isLockingAhead = false;
    }
    this.#mayLockAhead &&= values !== undefined;
    if (!this.#mayLockAhead) await this.#releaseAhead();
    if (!keys.every((key) => values?.has(key) === true)) return this.#lockSlow(call);
    return this.rowsOf(
      keys,
      keys.map((key) => values?.get(key)),
      options,
    );
  }

  async #lockSlow({ keys, table, options }: LockCall): Promise<LockedRow[]> {
    const found = new Map<Key, LockedRow>();
    let moved: KvError | undefined;
    await byRange(this.#services.router, new Set(keys), placeKey, async (range, here) => {
      const part = {
        keys: here,
        table,
        options,
        rows: undefined,
        skipsValues: false,
      };
      try {
        const locked = await thenMaybe(
          this.#requestFor(range, part),
          (reply) => reply && this.#accept(range, part, reply),
        );
        for (const row of locked ?? []) found.set(row.key, row);
        return locked !== undefined;
      } catch (error) {
        if (!isSnapshotMoved(error)) throw error;
        // The other ranges are locked too, because a restart may use new versions only of locked rows (TXN-41).
        moved ??= error;
        return true;
      }
    });
    if (moved !== undefined) throw moved;
    return keys.map((key) => must(found.get(key)));
  }

  /** Requests keys that lie in one range. Returns undefined if the range has split or merged. */
  #requestFor(range: RangeDescriptor, call: LockCall): MaybePromise<LockedReply | undefined> {
    const { keys, table, options } = call;
    call.skipsValues =
      options.ignoresValues === true && keys.length >= bulkSizes.valuelessLocks.value;
    const fences = this.#txn.footprint.fences.fencesToCheck(table);
    // `releaseAheadUnlessPredicted` has seen these keys.
    return this.#send(range, { keys, fences, options, skipsValues: call.skipsValues });
  }

  #accept(range: RangeDescriptor, call: LockCall, reply: LockedReply): MaybePromise<LockedRow[]> {
    const advancing = this.onLocked(range, reply);
    if (advancing instanceof Promise) return advancing.then(this.#rowsIn.bind(this, call, reply));
    return this.#rowsIn(call, reply);
  }

  #rowsIn(call: LockCall, reply: LockedReply): LockedRow[] {
    const { keys, table, options } = call;
    const ts = must(this.#txn.snapshot.ts);
    assert(reply.newestTs <= ts, 'a locked row is above the snapshot');
    if (call.skipsValues) {
      if (!isBroken('TXN-6')) this.#addLockedReads(keys, options);
      return keys.map((key) => ({ key, value: undefined }));
    }
    assert(reply.rows.length === keys.length, 'a lock reply has the wrong number of rows');
    const values = reply.rows.map(valueOf);
    this.keepRows(keys, values, table, options.strength, ts);
    return this.rowsOf(keys, values, options);
  }

  /** A caller that asks for span locks has scanned all rows from the first key to the last. */
  #addLockedReads(keys: readonly Key[], { inSpans }: LockOptions): void {
    const { reads } = this.#txn.footprint;
    if (inSpans === true) reads.addSpan(coveringSpan(keys));
    else if (!reads.tryAddList(keys)) reads.addPoints(keys);
  }

  /** The snapshot must already include the values. */
  keepRows(
    keys: readonly Key[],
    values: Values,
    table: TableFence | undefined,
    strength: LockStrength,
    ts = must(this.#txn.snapshot.ts),
  ): void {
    if (table !== undefined) this.#txn.footprint.rows.add(keys, values, table, ts, ts, strength);
  }

  /** Adds the keys to the read set, and overlays their values with the transaction's own writes. */
  rowsOf(keys: readonly Key[], values: Values, { ignoresValues }: LockOptions): LockedRow[] {
    const { reads, writes } = this.#txn.footprint;
    const isAdded = isBroken('TXN-6') || (ignoresValues === true && reads.tryAddList(keys));
    const hasWrites = !writes.isEmpty;
    const rows = new Array<LockedRow>(keys.length);
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (!isAdded) reads.addPoint(key, undefined, ignoresValues === true ? undefined : 'lock');
      const own = hasWrites ? writes.get(key) : undefined;
      rows[i] = { key, value: own === undefined ? values[i] : (own ?? undefined) };
    }
    return rows;
  }

  /**
   * Sends one request, and leaves the grant and the snapshot to the caller. Returns undefined if the range has split or
   * merged.
   */
  request(range: RangeDescriptor, wanted: WantedLocks): MaybePromise<LockedReply | undefined> {
    const releasing = this.hasAhead && mayQueue(wanted) ? this.#releaseAhead() : undefined;
    return isPromise(releasing)
      ? releasing.then(this.#send.bind(this, range, wanted))
      : this.#send(range, wanted);
  }

  #send(range: RangeDescriptor, wanted: WantedLocks): MaybePromise<LockedReply | undefined> {
    const { reads } = this.#txn.footprint;
    const readTs = wanted.opening ?? this.#txn.snapshot.ts ?? TS_ZERO;
    this.#hasSentReads = reads.spans().length <= SENT_READS_MAX.value;
    const revalidate = this.#hasSentReads ? reads.within(range) : [];
    const sent = this.client.send(range, wanted, readTs, revalidate);
    if (sent instanceof Promise) return sent.then(this.#noteReply.bind(this, wanted, readTs));
    return this.#noteReply(wanted, readTs, sent);
  }

  #noteReply(
    wanted: WantedLocks,
    readTs: Timestamp,
    answer: RangeReply,
  ): MaybePromise<LockedReply | undefined> {
    this.#txn.check(answer);
    const reply = lockedReplyOf(answer);
    if (reply === undefined) return undefined;
    const isSkipping = wanted.options.wait === 'skip';
    if (isSkipping) this.#txn.footprint.grants.noteSkipped(skippedKeys(wanted.keys, reply));
    if (reply.hasWaited) this.#txn.waitCount++;
    const table = wanted.fences[0];
    if (table === undefined) return reply;
    if (reply.hasWaited) this.#services.contention.noteLockWait(table.tableId);
    const isNewer = wanted.opening === undefined && reply.newestTs > readTs;
    const hasSkipped = isSkipping && reply.rows.some(({ isGranted }) => !isGranted);
    const sharing = this.optimistic.noteReply(table.tableId, reply, isNewer, hasSkipped);
    return sharing instanceof Promise ? after(sharing, reply) : reply;
  }

  lockSkipLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    const sharing = table && this.optimistic.noteRequest(table.tableId, false);
    if (isPromise(sharing)) return sharing.then(() => this.lockSkipLocked(keys, table, options));
    if (table !== undefined) this.#txn.footprint.reads.addTable(table.tableId);
    const assumed = table && this.#assumeFree(keys.slice(0, options.limit), table, options);
    return thenMaybe(assumed, (result) => result ?? this.#lockFreeRows(keys, table, options));
  }

  /** TXN-64: takes the first candidates as if none were locked. Returns undefined if their leader must be asked. */
  #assumeFree(
    keys: readonly Key[],
    table: TableFence,
    { strength, accepts }: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult | undefined> {
    const options = { strength, wait: 'block', timeoutMs: 0 } as const;
    if (keys.length === 0 || !this.#maySkipWait(keys, table, options)) return undefined;
    const txn = this.#txn;
    const rows = thenMaybe(txn.peek(keys, table), (stored) =>
      wholeValues(txn, keys, stored, table),
    );
    return thenMaybe(rows, (values) => {
      // The snapshot may have moved since the scan.
      if (!values.every((value, i) => value !== undefined && accepts?.(i, value) !== false))
        return undefined;
      this.optimistic.skipWait();
      if (!this.optimistic.add(keys, table, options, must(txn.snapshot.ts))) return undefined;
      for (const key of keys) txn.footprint.reads.addPoint(key);
      return { taken: keys.map((_, i) => i), skipped: [], tried: keys.length };
    });
  }

  #lockFreeRows(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    const confirming = this.confirmBefore(keys);
    if (confirming !== undefined)
      return confirming.then(() => this.#lockFreeRows(keys, table, options));
    this.optimistic.stop();
    return thenMaybe(this.#txn.snapshot.read(), () =>
      lockFreeRows(this.#txn, this, keys, table, options),
    );
  }

  keepGrant(grant: LockGrant, range: RangeDescriptor): void {
    this.#txn.checkActive();
    this.#txn.footprint.grants.keep(grant, range);
  }

  /**
   * Records the grant. If a locked row is newer than the snapshot, advances the snapshot after validating the earlier
   * reads (TXN-13).
   */
  onLocked(descriptor: RangeDescriptor, reply: LockedReply): MaybePromise<void> {
    this.keepGrant(reply.grant, descriptor);
    return this.catchUpWith(descriptor, reply);
  }

  catchUpWith(descriptor: RangeDescriptor, reply: LockedReply): MaybePromise<void> {
    // An explicit lock often guards other rows. Its previous holder may have changed them after the snapshot, and only
    // an ordinary request advances the snapshot.
    if (this.#hasExplicitLock && reply.hasNoLaterCommit !== true) this.optimistic.stop();
    const isNewer = reply.newestTs > (this.#txn.snapshot.ts ?? TS_ZERO);
    return isNewer ? this.#advanceTo(descriptor, reply) : undefined;
  }

  #advanceTo(descriptor: RangeDescriptor, reply: LockedReply): MaybePromise<void> {
    const { snapshot, footprint } = this.#txn;
    snapshot.requireMovable();
    reached('lock: the snapshot was advanced to a newer row version');
    const isChanged = !reply.isRevalidated && !isBroken('TXN-13');
    if (isChanged && footprint.reads.predicateReadsAt(reply.changedKey).length === 0)
      throw this.#txn.movedError(reply.changedKey);
    // TXN-61: the lock request has not said which tables were read as whole rows.
    const mayLackColumns =
      reply.changedKey !== undefined && footprint.reads.wholeRows() !== undefined;
    const isAll =
      this.#hasSentReads &&
      !mayLackColumns &&
      footprint.reads.spans().every((span) => spanCovers(descriptor, span));
    return thenMaybe(
      snapshot.advance(reply.hlc, (isAll && !isChanged) || isBroken('TXN-13')),
      (change) => {
        if (change !== undefined) throw this.#txn.movedError(change.key);
      },
    );
  }
}

/** NOWAIT and SKIP LOCKED still queue for their tables. */
function mayQueue({ options, fences, isAhead }: WantedLocks): boolean {
  return isAhead !== true && (options.wait === 'block' || fences.length > 0);
}

function skippedKeys(keys: readonly Key[], { rows }: LockedReply): Set<Key> {
  return new Set(keys.filter((_, i) => rows[i]?.isGranted !== true));
}

function after<T>(promise: Promise<unknown>, value: T): Promise<T> {
  return promise.then(() => value);
}
