/**
 * Takes the row and table locks of one transaction, and reconciles what they return with its snapshot.
 *
 * - TXN-1: the first lock request can double as the gather that takes the snapshot.
 * - TXN-6: lock grants are kept so that COMMIT can verify them.
 * - TXN-13: the snapshot advances only if all earlier reads are still valid at the new timestamp.
 * - TXN-39: the first lock request can also travel beside the opening round.
 * - TXN-34: a write to an uncontended table need not wait for its locks (optimistic-locks.ts).
 */
import type { NodeId } from '../../../base/ids.ts';
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { allEnded, isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { coveringSpan, spanContains, spanCovers, spanHasAll } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp } from '../../../base/timestamp.ts';
import type {
  FencedKey,
  SkipLockedOptions,
  SkipLockedResult,
  LockOptions,
  LockedRow,
  SessionTxn,
  TableFence,
  TxnStatement,
} from '../../../base/kv/kv-client.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockGrant, LockedReply, RangeReply, RowLock } from '../../protocol/requests.ts';
import type { KnownRows } from '../reads/known-rows.ts';
import type { FenceLockPorts } from './range-locks.ts';
import { lockFences, lockKeys } from './range-locks.ts';
import { keysWithUpcoming } from './lock-ahead.ts';
import type { OptimisticTxn } from './optimistic-locks.ts';
import { OptimisticLocks } from './optimistic-locks.ts';
import type { SkipLockedPorts } from './skip-locked.ts';
import { lockFreeRows } from './skip-locked.ts';
import type { WantedLocks } from './lock-client.ts';
import { LockClient } from './lock-client.ts';
import type { Change } from '../reads/revalidation.ts';
import type { TxnFences } from '../txn-fences.ts';
import type { TxnServices } from '../txn-services.ts';
import { MOVED_PAUSE_MS } from '../txn-services.ts';
import type { WriteBuffer } from '../writes/write-buffer.ts';
import type { TxnEnd } from '../contention-gate.ts';

/**
 * The largest read set, in spans, that is sent along with each lock request. A larger one is validated separately, and
 * only when the snapshot has to advance.
 */
const SENT_READS_MAX = 16;

type Values = readonly (Uint8Array | undefined)[];

/** The transaction that takes the locks. A replay replaces its buffers, so they must not be cached. */
export interface LockingTxn extends Pick<SessionTxn, 'getMany'>, OptimisticTxn {
  readonly writes: WriteBuffer;
  readonly fences: TxnFences;
  readonly hasSeveralRanges: boolean;
  readonly knownRows: KnownRows | undefined;
  /** Undefined if the locks of later statements must not be taken now. */
  readonly upcomingLocks: TxnStatement['upcomingLocks'];
  /** Reads keys at the snapshot, with the transaction's own writes, and adds nothing to the read set. */
  peek(keys: readonly Key[], table: TableFence): MaybePromise<readonly (Uint8Array | undefined)[]>;
  /** Returns whether a read of the range at the snapshot needs no round trip. */
  isLocal(range: RangeDescriptor): boolean;
  /** Starts an opening round if that is useful. It resolves to a gather, and does not set the snapshot. */
  openBesideLock(range: RangeDescriptor, isGather: boolean): Promise<Timestamp> | undefined;
  keepRow(
    key: Key,
    value: Uint8Array | undefined,
    table: TableFence | undefined,
    strength: LockStrength | undefined,
  ): void;
  revalidateReads(from: Timestamp, to: Timestamp): Promise<Change | undefined>;
  /** Returns the error for a snapshot that cannot advance, because a read has changed. */
  movedError(changedKey: Key | undefined): KvError;
  /** Records that the transaction aborts because of another one. */
  noteAborted(): void;
  /** Like `checkActive`, and also throws if the reply reports a changed schema or a snapshot that is too old. */
  check(reply: RangeReply): void;
}

interface Opening {
  readonly range: RangeDescriptor;
  /** This node's clock reading. */
  readonly reading: Timestamp;
  readonly round: Promise<Timestamp> | undefined;
}

export class TxnLocks {
  readonly optimistic: OptimisticLocks;
  readonly #services: TxnServices;
  readonly #txn: LockingTxn;
  #lockClient: LockClient | undefined;
  /** False once a request for the locks of several statements has been refused. */
  #mayLockAhead = true;
  /** Whether the last lock request included the read set for validation. */
  #hasSentReads = false;
  /** Whether an explicit lock has been requested after the snapshot was taken. */
  #hasExplicitLock = false;
  /** The first lock request, if it could take the snapshot without an opening round. */
  #first: { readonly tableId: number; readonly keyCount: number } | undefined;

  constructor(services: TxnServices, txn: LockingTxn) {
    this.#services = services;
    this.#txn = txn;
    this.optimistic = new OptimisticLocks(services, txn);
  }

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    if (table === undefined) return this.#confirmAndLock(keys, table, options);
    const isImplicit = options.isImplicit === true;
    const sharing = this.optimistic.noteRequest(table.tableId, isImplicit);
    if (isPromise(sharing)) return sharing.then(() => this.lock(keys, table, options));
    if (!isImplicit || options.inSpans === true || !this.#isOptimistic(keys, table, options))
      return this.#confirmAndLock(keys, table, options);
    this.#txn.reads.addTable(table.tableId);
    const wanted = options.alsoRead === undefined ? keys : [...keys, ...options.alsoRead];
    const values =
      this.#txn.snapshot.ts === undefined
        ? this.#lockWhileOpening(keys, wanted, table, options)
        : this.#lockOptimistically(keys, wanted, table, options);
    return thenMaybe(values, (found) =>
      found === undefined
        ? this.#confirmAndLock(keys, table, options)
        : wanted.map((key, i) => this.#lockedRow(key, found[i])),
    );
  }

  /* ---------- optimistic locks (TXN-34) ---------- */

  /** Returns whether optimistic locks are allowed for the keys, and would save a round trip. */
  #isOptimistic(keys: readonly Key[], table: TableFence, options: LockOptions): boolean {
    const { router, self } = this.#services;
    const { snapshot, knownRows } = this.#txn;
    const [first] = keys;
    if (first === undefined) return false;
    if (this.optimistic.hasAll(keys, options.strength)) return true;
    const range = router.find(first);
    const leader = router.leaderOf(range.rangeId);
    const isOneRange = spanHasAll(range, keys) && spanHasAll(range, options.alsoRead ?? []);
    const mustConfirm = this.optimistic.mustPrecede(keys, options.isClaim === true);
    if (leader === undefined || (leader === self && isOneRange && !mustConfirm)) return false;
    if (snapshot.ts === undefined && this.#isPlainGatherEnough(leader, keys, table, options))
      return false;
    if (!this.optimistic.mayAdd(keys, table.tableId, options)) return false;
    if (snapshot.ts === undefined || mustConfirm || !isOneRange) return true;
    if (options.ignoresValues === true) return true;
    return this.#txn.isLocal(range) || knownRows?.find(keys, table, snapshot.ts) !== undefined;
  }

  /** Returns whether the first lock request can double as the gather, and will probably be the only read. */
  #isPlainGatherEnough(
    leader: NodeId,
    keys: readonly Key[],
    { tableId }: TableFence,
    { alsoRead }: LockOptions,
  ): boolean {
    const { clock, openingRounds } = this.#services;
    if (this.#txn.hasSeveralRanges || !clock.isMajorityWith(leader)) return false;
    this.#first = { tableId, keyCount: keys.length + (alsoRead?.length ?? 0) };
    return !openingRounds.firstLocks.expectsFurtherReads(tableId);
  }

  noteEnd(outcome: TxnEnd): void {
    this.optimistic.noteEnd(outcome);
    if (this.#first === undefined) return;
    const { tableId, keyCount } = this.#first;
    this.#services.openingRounds.firstLocks.noteTransaction(
      tableId,
      this.#txn.reads.count > keyCount,
    );
  }

  /** Returns the values of `wanted` at the snapshot, or undefined if the keys need an ordinary request. */
  #lockOptimistically(
    keys: readonly Key[],
    wanted: readonly Key[],
    table: TableFence,
    options: LockOptions,
  ): MaybePromise<Values | undefined> {
    const reading = options.ignoresValues === true ? [] : this.#txn.peek(wanted, table);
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
    keys: readonly Key[],
    wanted: readonly Key[],
    table: TableFence,
    options: LockOptions,
  ): Promise<Values | undefined> {
    const [replies, values] = await this.#services.router.together(() =>
      allEnded([
        this.optimistic.tryAll(keys, table, options),
        (async () => this.#txn.peek(wanted, table))(),
      ]),
    );
    const ts = await this.#txn.snapshot.read();
    if (replies === false || replies.some(({ newestTs }) => newestTs > ts)) return undefined;
    for (const reply of replies) await this.optimistic.noteReply(table.tableId, reply, false);
    keys.forEach((key, i) => {
      if (this.#txn.writes.get(key) === undefined)
        this.#txn.keepRow(key, values[i], table, options.strength);
    });
    return values;
  }

  /** Confirms the optimistic locks. Resolves to a key whose row has changed since it was read, if it finds one. */
  confirm(): Promise<Key | undefined> {
    return this.optimistic.confirm((lock, table) => this.#waitFor(lock, table));
  }

  /** Confirms the optimistic locks, if they must be granted before the transaction waits for these keys. */
  confirmBefore(keys: readonly Key[], isClaim = false): Promise<void> | undefined {
    if (!this.optimistic.mustPrecede(keys, isClaim)) return undefined;
    return this.confirm().then((changedKey) => {
      if (changedKey !== undefined) throw this.#txn.movedError(changedKey);
    });
  }

  async #waitFor({ key, strength }: RowLock, table: TableFence): Promise<boolean> {
    const options = { strength, wait: 'block', timeoutMs: 0 } as const;
    const fences = this.#txn.fences.fencesToCheck(table);
    for (;;) {
      const range = this.#services.router.find(key);
      try {
        const reply = await this.request(range, { keys: [key], fences, options });
        if (reply !== undefined) {
          this.#keepGrant(reply.grant, range);
          return reply.newestTs <= must(this.#txn.snapshot.ts);
        }
      } catch (error) {
        // The statement has ended and cannot be planned again, so a change of the schema is a conflict.
        if (error instanceof SchemaMismatch) return false;
        throw error;
      }
      await this.#pause();
    }
  }

  /* ---------- ordinary locks ---------- */

  #confirmAndLock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    if (keys.length > 0 && table !== undefined && options.alsoRead === undefined) {
      const known = this.#txn.knownRows?.find(keys, table, this.#txn.snapshot.ts, options.strength);
      if (known !== undefined) {
        this.#txn.reads.addTable(table.tableId);
        return keys.map((key, i) => this.#lockedRow(key, known[i]));
      }
    }
    const confirming = this.confirmBefore(keys, options.isClaim);
    if (confirming !== undefined)
      return confirming.then(() => this.#lockFirst(keys, table, options));
    return this.#lockFirst(keys, table, options);
  }

  /** Locks the keys, and takes the snapshot if there is none yet. */
  #lockFirst(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    const wanted = options.alsoRead === undefined ? keys : [...keys, ...options.alsoRead];
    const opening = this.#txn.snapshot.ts === undefined ? this.#openWith(wanted) : undefined;
    if (table !== undefined) this.#txn.reads.addTable(table.tableId);
    if (opening === undefined) {
      return thenMaybe(this.#txn.snapshot.read(), () => this.#lock(keys, table, options));
    }
    const { range: descriptor, reading, round } = opening;
    // Only the first request prefetches. Later, a row that is newer than the snapshot would force it to advance.
    const extra = this.#keysToPrefetch(descriptor, options);
    const request = (): MaybePromise<LockedReply | undefined> =>
      this.request(descriptor, {
        keys,
        fences: this.#txn.fences
          .fencesToCheck(table)
          .concat(...extra.map((each) => this.#txn.fences.fencesToCheck(each.table))),
        options:
          extra.length === 0 ? options : { ...options, alsoRead: extra.map(({ key }) => key) },
        opening: reading,
      });
    const replies: MaybePromise<readonly [LockedReply | undefined, Timestamp?]> =
      round === undefined
        ? thenMaybe(request(), (answer) => [answer] as const)
        : allEnded([(async () => request())(), round]);
    return thenMaybe(replies, ([answer, gathered]): MaybePromise<LockedRow[]> => {
      const ts = answer && firstSnapshotOf(answer, gathered);
      // The reply is not valid at a snapshot, so take one and repeat the request. Any locks already granted are kept.
      if (answer === undefined || ts === undefined) {
        if (gathered !== undefined && answer?.hasWaited === false)
          this.#txn.snapshot.open(gathered);
        return thenMaybe(this.#txn.snapshot.read(), () => this.#lock(keys, table, options));
      }
      reached('lock: the reply served as the gather');
      this.#keepGrant(answer.grant, descriptor);
      this.#txn.snapshot.open(ts);
      extra.forEach((each, i) => {
        this.#txn.keepRow(each.key, answer.rows[keys.length + i]?.value, each.table, undefined);
      });
      this.#keepRows(keys, answer, table, options.strength);
      return wanted.map((key, i) => this.#lockedRow(key, answer.rows[i]?.value));
    });
  }

  #keysToPrefetch(
    range: RangeDescriptor,
    { prefetch, alsoRead }: LockOptions,
  ): readonly FencedKey[] {
    const { router, self } = this.#services;
    if (prefetch === undefined || alsoRead !== undefined) return [];
    if (router.leaderOf(range.rangeId) === self) return [];
    return prefetch().filter(({ key }) => spanContains(range, key));
  }

  /**
   * Prepares to take the snapshot in the round trip that requests these locks. The request can double as the gather
   * (TXN-1), or an opening round goes beside it (TXN-39). Returns undefined if the snapshot must be taken first.
   */
  #openWith(keys: readonly Key[]): Opening | undefined {
    const { router, clock, self } = this.#services;
    const { snapshot, reads } = this.#txn;
    const [first] = keys;
    if (first === undefined || snapshot.isGathering || reads.count > 0 || isBroken('TXN-1'))
      return undefined;
    const range = router.find(first);
    const leader = router.leaderOf(range.rangeId);
    if (leader === undefined || leader === self || !spanHasAll(range, keys)) return undefined;
    const reading = clock.reading();
    if (reading === undefined) return undefined;
    snapshot.register();
    const isGather = clock.isMajorityWith(leader);
    const round = this.#txn.openBesideLock(range, isGather);
    return isGather || round !== undefined ? { range, reading, round } : undefined;
  }

  #lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    this.#hasExplicitLock ||= options.isImplicit !== true;
    if (keys.length > 0) {
      const isPlain = table !== undefined && options.alsoRead === undefined;
      const descriptor = this.#services.router.find(keys[0] ?? ('' as Key));
      if (spanHasAll(descriptor, keys) && spanHasAll(descriptor, options.alsoRead ?? [])) {
        const ahead = isPlain ? this.#lockAhead(descriptor, keys, table, options) : undefined;
        return ahead ?? this.#lockInRange(descriptor, keys, table, options);
      }
    }
    return this.#lockSlow(keys, table, options);
  }

  /** Locks the keys together with those of the next statements. Returns undefined if that would save no request. */
  #lockAhead(
    range: RangeDescriptor,
    keys: readonly Key[],
    table: TableFence,
    options: LockOptions,
  ): Promise<LockedRow[]> | undefined {
    const upcoming = this.#txn.upcomingLocks;
    if (upcoming === undefined || !this.#mayLockAhead || options.inSpans === true) return undefined;
    const { router, self } = this.#services;
    if (options.wait !== 'block' || router.leaderOf(range.rangeId) === self) return undefined;
    // The lock is being upgraded, or the snapshot has moved since it was taken ahead.
    if (keys.some((key) => this.#txn.grants.locks.has(key))) return undefined;
    const { strength } = options;
    const tables = keysWithUpcoming(
      { keys, table, strength },
      upcoming(),
      range,
      this.#txn.grants.locks,
    );
    if (tables === undefined || this.#txn.grants.needsSpans([...tables.keys()])) return undefined;
    return this.#tryLockAll(range, tables, options).then((values) =>
      values === undefined
        ? this.#lock(keys, table, options)
        : keys.map((key) => this.#lockedRow(key, values.get(key))),
    );
  }

  /** Locks all the keys and returns their values. Returns undefined if one is not free, or the range has changed. */
  async #tryLockAll(
    range: RangeDescriptor,
    tables: ReadonlyMap<Key, TableFence>,
    { strength, timeoutMs }: LockOptions,
  ): Promise<ReadonlyMap<Key, Uint8Array | undefined> | undefined> {
    const keys = [...tables.keys()];
    const fences = [...new Set(tables.values())].flatMap((each) =>
      this.#txn.fences.fencesToCheck(each),
    );
    const options = { strength, timeoutMs, wait: 'nowait' } as const;
    let reply: LockedReply | undefined;
    try {
      reply = await this.request(range, { keys, fences, options, isAhead: true });
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'lock_not_available') throw error;
      this.#txn.grants.noteSkipped(new Set(keys));
    }
    this.#mayLockAhead = reply !== undefined;
    if (reply === undefined) return undefined;
    await this.#onLocked(range, reply);
    const values = new Map(keys.map((key, i) => [key, reply.rows[i]?.value]));
    for (const [key, table] of tables) this.#txn.keepRow(key, values.get(key), table, strength);
    return values;
  }

  async #lockSlow(
    keys: readonly Key[],
    table: TableFence | undefined,
    { alsoRead = [], ...options }: LockOptions,
  ): Promise<LockedRow[]> {
    const rows = await lockKeys(this.#services.router, keys, (range, here) =>
      this.#lockInRange(range, here, table, options),
    );
    if (alsoRead.length === 0) return rows;
    const values = await this.#txn.getMany(alsoRead, undefined);
    return [...rows, ...alsoRead.map((key, i) => ({ key, value: values[i] }))];
  }

  /** Locks keys that lie in one range. If the range has split or merged, the keys are routed again. */
  #lockInRange(
    descriptor: RangeDescriptor,
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    const skipsValues =
      options.ignoresValues === true &&
      options.alsoRead === undefined &&
      keys.length >= bulkSizes.valuelessLocks;
    const reply = this.request(descriptor, {
      keys,
      fences: this.#txn.fences.fencesToCheck(table),
      options,
      skipsValues,
    });
    return thenMaybe(reply, (answer): MaybePromise<LockedRow[]> => {
      if (answer === undefined) {
        return this.#pause().then(() => this.#lockSlow(keys, table, options));
      }
      const wanted = options.alsoRead === undefined ? keys : [...keys, ...options.alsoRead];
      return thenMaybe(this.#onLocked(descriptor, answer), () => {
        if (skipsValues) {
          if (!isBroken('TXN-6')) this.#addLockedReads(keys, options);
          return keys.map((key) => ({ key, value: undefined }));
        }
        this.#keepRows(keys, answer, table, options.strength);
        return wanted.map((key, i) => this.#lockedRow(key, answer.rows[i]?.value));
      });
    });
  }

  /** A caller that asks for span locks has scanned all rows from the first key to the last. */
  #addLockedReads(keys: readonly Key[], { inSpans }: LockOptions): void {
    const { reads } = this.#txn;
    if (inSpans === true) reads.addSpan(coveringSpan(keys));
    else reads.addPoints(keys);
  }

  #keepRows(
    keys: readonly Key[],
    { rows }: LockedReply,
    table: TableFence | undefined,
    strength: LockStrength,
  ): void {
    keys.forEach((key, i) => this.#txn.keepRow(key, rows[i]?.value, table, strength));
  }

  #lockedRow(key: Key, value: Uint8Array | undefined): LockedRow {
    if (!isBroken('TXN-6')) this.#txn.reads.addPoint(key);
    const own = this.#txn.writes.isEmpty ? undefined : this.#txn.writes.get(key);
    return { key, value: own === undefined ? value : (own ?? undefined) };
  }

  /** Sends one request, and leaves the grant and the snapshot to the caller. */
  request(descriptor: RangeDescriptor, wanted: WantedLocks): MaybePromise<LockedReply | undefined> {
    this.#lockClient ??= new LockClient(this.#services, {
      txnId: this.#txn.txnId,
      grants: this.#txn.grants,
      cancellation: () => this.#txn.cancellation,
      live: () => this.#txn.checkActive(),
      onAborted: () => this.#txn.noteAborted(),
      snapshot: () => this.#txn.snapshot.ts ?? (0 as Timestamp),
      readsIn: (range) => {
        this.#hasSentReads = this.#txn.reads.spans().length <= SENT_READS_MAX;
        return this.#hasSentReads ? this.#txn.reads.within(range) : [];
      },
      check: (reply) => this.#txn.check(reply),
      onReply: (tableId, reply, isNewer) => this.optimistic.noteReply(tableId, reply, isNewer),
    });
    return this.#lockClient.lock(descriptor, wanted);
  }

  lockSkipLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    const before =
      (table && this.optimistic.noteRequest(table.tableId, false)) ?? this.confirmBefore(keys);
    if (isPromise(before)) return before.then(() => this.lockSkipLocked(keys, table, options));
    this.optimistic.stop();
    if (table !== undefined) this.#txn.reads.addTable(table.tableId);
    const ports: SkipLockedPorts = {
      router: this.#services.router,
      lock: (descriptor, wanted) => {
        const fences = this.#txn.fences.fencesToCheck(table);
        const skipping = { strength: options.strength, wait: 'skip', timeoutMs: 0 } as const;
        return this.request(descriptor, { ...wanted, fences, options: skipping });
      },
      onLocked: (descriptor, reply) => this.#onLocked(descriptor, reply),
      giveBack: (unwanted) =>
        this.#txn.grants.giveBack(unwanted, this.#services.router, this.#txn.txnId),
      ownValue: (key) => (this.#txn.writes.isEmpty ? undefined : this.#txn.writes.get(key)),
      onRow: (key, value) => {
        this.#txn.reads.addPoint(key);
        this.#txn.keepRow(key, value, table, options.strength);
      },
      pause: () => this.#pause(),
    };
    return thenMaybe(this.#txn.snapshot.read(), () => lockFreeRows(ports, keys, options));
  }

  #keepGrant(grant: LockGrant, range: RangeDescriptor): void {
    this.#txn.checkActive();
    this.#txn.grants.keep(grant, range);
  }

  /**
   * Records the grant. If a locked row is newer than the snapshot, advances the snapshot after validating the earlier
   * reads (TXN-13).
   */
  #onLocked(descriptor: RangeDescriptor, reply: LockedReply): MaybePromise<void> {
    this.#keepGrant(reply.grant, descriptor);
    // An explicit lock often guards other rows. Its previous holder may have changed them after the snapshot, and only
    // an ordinary request advances the snapshot.
    if (this.#hasExplicitLock && reply.hasNoLaterCommit !== true) this.optimistic.stop();
    const from = this.#txn.snapshot.ts ?? (0 as Timestamp);
    if (reply.newestTs <= from) return undefined;
    this.#txn.snapshot.requireMovable();
    // TXN-41: a result describes the present snapshot.
    if (this.#txn.snapshot.isHeld) throw this.#txn.movedError(reply.changedKey);
    reached('lock: the snapshot was advanced to a newer row version');
    const isChanged = !reply.isRevalidated && !isBroken('TXN-13');
    if (isChanged && this.#txn.reads.predicateReadsAt(reply.changedKey).length === 0)
      throw this.#txn.movedError(reply.changedKey);
    const others =
      !this.#hasSentReads || this.#txn.reads.spans().some((span) => !spanCovers(descriptor, span));
    if ((!others && !isChanged) || isBroken('TXN-13')) {
      this.#txn.snapshot.move(reply.hlc);
      return undefined;
    }
    return this.#txn.revalidateReads(from, reply.hlc).then((change) => {
      if (change !== undefined) throw this.#txn.movedError(change.key);
      this.#txn.snapshot.move(reply.hlc);
    });
  }

  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    await this.#txn.snapshot.read();
    const keepsSnapshot = this.#txn.snapshot.isPinned && options.strength === 'key share';
    await this.lockFences(tableId, options, keepsSnapshot);
    this.#txn.reads.addTable(tableId);
  }

  async lockFences(tableId: number, options: LockOptions, keepsSnapshot: boolean): Promise<void> {
    await this.confirmBefore([]);
    const ports: FenceLockPorts = {
      router: this.#services.router,
      pause: () => this.#pause(),
      lock: (range, wanted) => this.request(range, wanted),
      onLocked: (range, reply) =>
        keepsSnapshot ? this.#keepGrant(reply.grant, range) : this.#onLocked(range, reply),
    };
    await lockFences(ports, tableId, options);
  }

  #pause(): Promise<void> {
    return this.#services.env.scheduler.sleep(MOVED_PAUSE_MS);
  }
}

/**
 * Returns a snapshot at which the reply to a first lock request is valid, if there is one (TXN-39). `gathered` is the
 * result of the opening round beside it. The lowest such snapshot is best, because more ranges are closed at it. After
 * a wait, it would be needlessly old.
 */
function firstSnapshotOf(
  { hlc, newestTs, isGather, hasWaited }: LockedReply,
  gathered: Timestamp | undefined,
): Timestamp | undefined {
  const lowest = gathered && maxTimestamp(gathered, newestTs);
  if (lowest === undefined || (lowest > hlc && !isBroken('TXN-39')))
    return isGather ? hlc : undefined;
  return hasWaited ? maxTimestamp(lowest, hlc) : lowest;
}
