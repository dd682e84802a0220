/**
 * A transaction at its gateway. It holds the snapshot, the buffered writes, the read set and the locks, and implements
 * `KvTxn` for the SQL layer. Concurrency control is optimistic: writes stay here until COMMIT, which validates the read
 * set.
 *
 * reading-txn.ts has the reads. txn-locks.ts takes the locks, and may advance the snapshot.
 *
 * Calls must not overlap, except that `rollback` may be called at any time. A call that resumes after the transaction
 * has ended throws `cancelled`.
 */
import { cancellationOf } from '../../base/cancellation.ts';
import {
  type MaybePromise,
  allEnded,
  eachMaybe,
  isPromise,
  thenMaybe,
} from '../../base/maybe-promise.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { type Key, type Span, KEY_MIN, spanContains } from '../../base/span.ts';
import { type Timestamp, TS_ZERO } from '../../base/timestamp.ts';
import type {
  BeginOptions,
  ConstraintLockOptions,
  SkipLockedOptions,
  SkipLockedResult,
  KvKeySet,
  KvMark,
  LockOptions,
  LockedRow,
  NewFence,
  SessionTxn,
  StateBeforeReplay,
  TableFence,
  TxnStatement,
  KvWrite,
  ReadSelector,
} from '../../base/kv/kv-client.ts';
import { CandidateReads } from '../../base/kv/candidate-reads.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { BlockedCommit, KvError, isStaleSnapshot, ReadConflict } from '../../base/kv/kv-errors.ts';
import { Backdating, isTableScan } from './commit/backdating.ts';
import { commitDeferred, commitTxn } from './commit/commit.ts';
import type { TxnEnd } from './contention-gate.ts';
import { DeferredPrograms } from './programs/deferred-programs.ts';
import type { OptimisticLocks } from './locks/optimistic-locks.ts';
import { Grants } from './locks/grants.ts';
import type { CommitInput } from './commit/participants.ts';
import { ReadSet } from './reads/read-set.ts';
import { usesOf } from './table-uses.ts';
import type { Change } from './reads/revalidation.ts';
import { SpilledKeys } from './writes/spilled-keys.ts';
import { checkDiskSpace, isRowKey } from './writes/txn-disk-use.ts';
import { TxnFences } from './txn-fences.ts';
import type { TxnServices } from './txn-services.ts';
import { unchangedRows } from './writes/unchanged-rows.ts';
import { WriteBuffer } from './writes/write-buffer.ts';
import { meterOf } from '../../base/kv/meter.ts';
import { meterRound } from './routing/metering.ts';
import { PREDICATE_ROUNDS_MAX, ReadingTxn } from './reading-txn.ts';
import { TxnLocks } from './locks/txn-locks.ts';
import type { DeferrableProgram } from '../../base/kv/row-programs.ts';
import { PresumedChecks } from './writes/presumed-checks.ts';
import { SINCE } from '../../base/version.ts';
import { TxnParentLocks } from './locks/parent-locks.ts';
import { ConstraintLocks, type ConstrainedTxn } from './locks/constraint-locks.ts';

/** Locking scans that follow this many reads do not prepare for backdating, which looks at every read. */
const BACKDATED_READS_MAX = 2000;
/** A transaction with this many locks is a bulk load, and no longer waits for each key after a savepoint. */
const CATCHING_LOCKS_MAX = 10_000;

export class ClusterTxn extends ReadingTxn implements SessionTxn, ConstrainedTxn {
  readonly #options: BeginOptions;
  readonly grants: Grants;
  readonly presumptions: PresumedChecks | undefined;
  readonly beganMs: number;
  readonly sightingsAtBegin: number;
  /** Created on the first lock request, because many transactions lock nothing. */
  #createdLocks: TxnLocks | undefined;
  #constraintLocks: ConstraintLocks | undefined;
  /** Created by the first lock on a partitioned table. */
  #parentLocks: TxnParentLocks | undefined;
  /** Created by the first locking scan of a transaction block. */
  #backdating: Backdating | undefined;
  /** The value of `reads.count` at the last mark. Later reads belong to the current statement. */
  #markedReads = 0;
  #wasHeldAtMark = false;
  /** The value of `grants.count` at the last mark. */
  #markedLocks = 0;
  #keySets: KvKeySet[] | undefined;
  /**
   * The key and sequence number of the first row that the transaction put. The key selects the replicas whose free disk
   * space is checked at commit.
   */
  #firstPut: Key | undefined;
  #firstPutSeq = 0;
  /** Resolves when the prepare records of a refused commit attempt are gone. They would block the next attempt. */
  #aborting: Promise<void> | undefined;
  #outcome: TxnEnd = 'abandoned';

  constructor(services: TxnServices, options: BeginOptions) {
    super(services, options);
    this.#options = options;
    this.grants = new Grants(options.group);
    const mayPresume =
      options.mayPresume === true &&
      services.shortcuts['presumed-checks'] &&
      services.version.current >= SINCE.presumedChecks;
    this.presumptions = mayPresume ? new PresumedChecks(services, this) : undefined;
    this.sightingsAtBegin = services.contention.remoteWriterSightings;
    this.beganMs = services.env.clock.monotonicMs();
  }

  tableUses(): ReturnType<typeof usesOf> {
    const parents = this.#parentLocks?.sharedTableIds ?? [];
    return usesOf(this.reads, this.writes, this.fences, this.grants.locks, parents);
  }

  /* ---------- locks ---------- */

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    this.checkOwnWrites(table);
    if (this.#options.skipsRowLocks === true) {
      const wanted = [...keys, ...(options.alsoRead ?? [])];
      return thenMaybe(this.getMany(wanted, table), (values) =>
        wanted.map((key, i) => ({ key, value: values[i] })),
      );
    }
    // Deferred statements run first, so that locks are taken in statement order. Otherwise two transactions that use
    // the same order could deadlock.
    const before = options.isClaim === true ? table : 'any';
    if (this.deferred.needsFlush(before)) {
      return thenMaybe(this.flush(before), () => this.lock(keys, table, options));
    }
    this.reservations?.tracker.noteLock(this.advisor, table, keys, options);
    const entering = this.snapshot.enter();
    if (isPromise(entering)) return entering.then(() => this.lock(keys, table, options));
    if (options.prefetch !== undefined && this.snapshot.ts === undefined)
      return this.prefetchWhile(options.prefetch, () => this.#locks.lock(keys, table, options));
    const fetching = options.prefetch && this.prefetch(options.prefetch);
    if (!isPromise(fetching)) return this.#locks.lock(keys, table, options);
    const locking = (async () => this.#locks.lock(keys, table, options))();
    return allEnded([locking, fetching]).then(([rows]) => rows);
  }

  lockSkipLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    this.checkOwnWrites(table);
    if (this.deferred.needsFlush('any')) {
      return thenMaybe(this.flush('any'), () => this.lockSkipLocked(keys, table, options));
    }
    return this.#locks.lockSkipLocked(keys, table, options);
  }

  lockConstraintKeys(
    keys: readonly Key[],
    table: TableFence,
    options: ConstraintLockOptions,
  ): MaybePromise<boolean> {
    const { services } = this;
    if (this.#options.skipsRowLocks === true || services.version.current < SINCE.optimisticLocks)
      return false;
    this.#constraintLocks ??= new ConstraintLocks(services, this, this.#locks);
    return this.#constraintLocks.lock(keys, table, options);
  }

  statementLocks(): readonly Key[] {
    return this.grants.keysSince(this.#markedLocks);
  }

  async catchUp(isNeeded: boolean): Promise<void> {
    if (this.snapshot.isPinned || this.snapshot.isHeld) return;
    const change = await this.#advance();
    // A backdated commit may still succeed in spite of the change (TXN-24).
    if (change !== undefined && (isNeeded || this.#backdating === undefined))
      throw this.movedError(change.key);
  }

  confirmLocks(): MaybePromise<void> {
    // An advisory lock waits under its own id. The census links that wait to this transaction's reservations.
    if (this.reservations !== undefined && !this.isEnded)
      this.services.census.enter(this.txnId, this.grants);
    return this.#createdLocks?.confirmBefore([]);
  }

  get hasMissedLockWait(): boolean {
    return (
      this.#createdLocks?.optimistic.hasFailed === true ||
      this.#constraintLocks?.hasMissedWait === true
    );
  }

  noteLockingScan(): void {
    const { ts } = this.snapshot;
    if (ts === undefined || this.isEnded) return;
    if (this.reads.count > BACKDATED_READS_MAX || this.#options.mayBackdate?.() !== true) return;
    this.avoidFurtherRounds();
    this.#backdating ??= new Backdating(this.services.router, this.txnId);
    this.#backdating.noteReads(this.reads.spans(), ts);
  }

  get #locks(): TxnLocks {
    return (this.#createdLocks ??= new TxnLocks(this.services, this));
  }

  protected get optimisticLocks(): OptimisticLocks {
    return this.#locks.optimistic;
  }

  protected get lockGroup(): BeginOptions['group'] {
    return this.grants.group;
  }

  get upcomingLocks(): TxnStatement['upcomingLocks'] {
    return this.deferred.isEmpty ? this.statement?.upcomingLocks : undefined;
  }

  mayRunAgain(): boolean {
    // The locks that confirm refused presumptions must wait, because a retry would only presume again (TXN-35).
    return this.presumptions?.isEmpty !== false && this.#options.mayRunAgain?.() === true;
  }

  mayCatchErrors(): boolean {
    return this.#options.hasSavepoints?.() === true && this.grants.locks.size < CATCHING_LOCKS_MAX;
  }

  isInBlock(): boolean {
    return this.#options.isInBlock?.() === true;
  }

  noteAborted(): void {
    this.#outcome = 'aborted';
  }

  movedError(changedKey: Key | undefined): KvError {
    if (this.reads.count > this.#markedReads || (this.snapshot.isHeld && !this.#wasHeldAtMark)) {
      return new KvError(
        'snapshot_moved',
        'another transaction changed data that this statement read',
      );
    }
    return this.#conflictAt(changedKey);
  }

  #conflictAt(key: Key | undefined): KvError {
    this.#outcome = 'aborted';
    const conflict = this.reads.conflictAt(key);
    this.reservations?.noteFailure(conflict);
    return conflict;
  }

  /* ---------- writes ---------- */

  put(k: Key, value: Uint8Array, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, value, table);
  }

  delete(k: Key, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, null, table);
  }

  #write(k: Key, value: Uint8Array | null, table: TableFence | undefined): MaybePromise<void> {
    if (this.deferred.needsFlush(table)) {
      return thenMaybe(this.flush(table), () => this.#write(k, value, table));
    }
    this.#beforeWrite(table);
    if (table !== undefined) this.reservations?.tracker.noteWrite(this.advisor, table.tableId, k);
    this.#backdating?.noteWrite(k, this.snapshot.ts ?? TS_ZERO);
    this.writes.set(k, value);
    this.#checkSize(k, value === null ? 'delete' : 'put');
  }

  putPacked(part: PackedPart, table: TableFence | undefined, isBulk = false): MaybePromise<void> {
    return thenMaybe(this.flush(table), () => {
      this.#beforeWrite(table);
      this.writes.setAll(part, isBulk || this.writes.isLarge);
      if (part.from < part.to) this.#checkSize(part.rows.key(part.from), 'put');
    });
  }

  async putUnchanged(parts: readonly PackedPart[], table: TableFence): Promise<boolean> {
    const unchanged = await unchangedRows(this.services.versions, parts, await this.readTs());
    this.#beforeWrite(table);
    for (const span of unchanged.spans) this.reads.addSpan(span);
    for (const part of unchanged.parts) {
      this.writes.setAll(part, unchanged.isBulk);
      if (part.from < part.to) this.#checkSize(part.rows.key(part.from), 'put');
    }
    return unchanged.isAll;
  }

  ownWrites(span: Span, bytesMax: number): MaybePromise<readonly KvWrite[]> {
    const isDeferred = this.deferred.list.some(({ key }) => spanContains(span, key));
    return thenMaybe(isDeferred ? this.flush('any') : undefined, () => {
      this.checkActive();
      const writes: KvWrite[] = [];
      let bytes = 0;
      for (const write of this.writes.iterate(span)) {
        writes.push(write);
        bytes += write.key.length + (write.value?.length ?? 0);
        if (bytes >= bytesMax) break;
      }
      return writes;
    });
  }

  newKeySet(): KvKeySet {
    this.checkActive();
    const keys = new SpilledKeys(this.services.writeRoom);
    (this.#keySets ??= []).push(keys);
    return keys;
  }

  #beforeWrite(table: TableFence | undefined): void {
    this.checkActive();
    // Add the table's schema fence to the read set. The commit checks that the planned schema version is still current.
    if (table !== undefined && this.fences.notePlanned(table, this.writes.seq)) {
      this.reads.addTable(table.tableId);
    }
  }

  #checkSize(key: Key, write: 'put' | 'delete'): void {
    if (this.#firstPut === undefined && write === 'put' && isRowKey(key)) {
      this.#firstPut = key;
      this.#firstPutSeq = this.writes.seq;
    }
    checkDiskSpace(this.services, key, this.writes.sizeBytes, write);
    if (this.writes.sizeBytes > this.#options.txnMaxBytes) {
      const max = this.#options.txnMaxBytes;
      throw new KvError(
        'too_large',
        `the writes of the transaction exceed txn_max_bytes, which is ${max} bytes`,
      );
    }
  }

  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    await this.flush('any');
    await this.#locks.lockTable(tableId, options);
  }

  async waitForTable(tableId: number, options: LockOptions): Promise<void> {
    await this.flush('any');
    await this.#locks.lockFences(tableId, options, true);
  }

  shareParents(tableIds: readonly number[], options: LockOptions): MaybePromise<void> {
    if (this.#options.skipsRowLocks === true) return undefined;
    return this.#parents().share(tableIds, options);
  }

  lockParent(tableId: number, options: LockOptions): Promise<() => Promise<boolean>> {
    return this.#parents().lock(tableId, options);
  }

  #parents(): TxnParentLocks {
    this.checkActive();
    return (this.#parentLocks ??= new TxnParentLocks(this.services.parentLocks, this));
  }

  async bumpFence(fence: NewFence, options: LockOptions): Promise<void> {
    const mayReuse = this.services.shortcuts['reused-table-locks'];
    if (this.fences.needsLock(fence, mayReuse)) await this.lockTable(fence.tableId, options);
    else {
      await this.readTs();
      this.reads.addTable(fence.tableId);
    }
    // The fence update gets its own write sequence number, so that ROLLBACK TO can undo it.
    this.fences.bump(fence, this.writes.takeSeq());
  }

  /* ---------- deferred programs (TXN-17) ---------- */

  mayDefer(table: TableFence): boolean {
    // A deferred statement would write without checking the free disk space.
    if (this.services.disks.isTight) return false;
    // After a recent serialization conflict, the session locks its rows instead, which is less likely to abort.
    return this.#options.hasRecentConflict !== true && this.deferred.mayAdd(table);
  }

  tryDefer(program: DeferrableProgram): boolean {
    this.checkActive();
    const { table } = program;
    const isKnown = (row: Key): boolean =>
      this.writes.get(row) !== undefined || this.reads.has(row);
    const { seq } = this.writes;
    if (!this.deferred.tryAdd(program, seq + 1, isKnown)) return false;
    this.writes.takeSeq();
    if (this.fences.notePlanned(table, seq)) this.reads.addTable(table.tableId);
    return true;
  }

  protected flush(table: TableFence | 'any' | undefined): MaybePromise<void> {
    return this.deferred.flush(this, () => this.writes.seq, table);
  }

  /* ---------- savepoints and statement restarts ---------- */

  mark(): KvMark {
    this.#markedReads = this.reads.mark();
    this.#wasHeldAtMark = this.snapshot.isHeld;
    this.#markedLocks = this.grants.count;
    return {
      writeSeq: this.writes.seq,
      readCount: this.reads.count,
      lockCount: this.grants.count,
      parentCount: this.#parentLocks?.count,
      holdsSnapshot: this.snapshot.isHeld,
    };
  }

  rollbackTo(mark: KvMark): void {
    this.#dropWrites(mark);
    this.reads.dropFiltersSince(mark.readCount);
    this.knownRows = undefined;
    this.#parentLocks?.rollbackTo(mark.parentCount ?? 0, mark.lockCount);
    if (mark.lockCount >= this.grants.count) return;
    this.grants.releaseSince(mark.lockCount, this.services.router, this.txnId);
    this.#locks.optimistic.dropReleased();
    this.#constraintLocks?.dropReleased();
  }

  whenUnlocked(): MaybePromise<void> {
    return this.grants.whenUnlocked();
  }

  get readCount(): number {
    return this.reads.count;
  }

  dependOn(span: Span): void {
    this.reads.addSpan(span);
  }

  forgetReads({ readCount }: Pick<KvMark, 'readCount'>, within?: Span): void {
    this.reads.dropSince(readCount, within);
  }

  #dropWrites(mark: KvMark): void {
    this.writes.rollbackTo(mark.writeSeq);
    if (mark.writeSeq < this.#firstPutSeq) this.#firstPut = undefined;
    this.deferred.rollbackTo(mark.writeSeq);
    this.presumptions?.rollbackTo(mark.writeSeq);
    this.fences.rollbackTo(mark.writeSeq);
  }

  /**
   * Restarts the current statement at a newer snapshot. Its locks are kept, so that the same rows cannot change under
   * it again.
   */
  async restart(mark: KvMark): Promise<void> {
    this.snapshot.requireMovable();
    this.#dropWrites(mark);
    this.forgetReads(mark);
    this.snapshot.isHeld = this.#wasHeldAtMark = mark.holdsSnapshot === true;
    const change = await this.#advance();
    if (change !== undefined) throw this.#conflictAt(change.key);
  }

  /** TXN-41: every path that moves the snapshot checks `isHeld`. */
  holdSnapshot(): void {
    this.snapshot.isHeld = true;
  }

  async tryAdvance(to?: Timestamp): Promise<ReadConflict | undefined> {
    this.snapshot.requireMovable();
    const change = await this.#advance(to);
    return change && this.reads.conflictAt(change.key);
  }

  /** Moves the snapshot to `target` or the present, unless a read has changed. */
  async #advance(target?: Timestamp): Promise<Change | undefined> {
    if (this.snapshot.isHeld) return { key: undefined };
    const from = await this.readTs();
    await this.#aborting;
    const to =
      target ?? (await meterRound(meterOf(this.cancellation), this.services.clock.tryGather()));
    this.checkActive();
    const change = await this.revalidateReads(from, to);
    if (change === undefined) this.snapshot.move(to);
    return change;
  }

  async findChangedRead(selects: ReadSelector, ts: Timestamp): Promise<ReadConflict | undefined> {
    const to = this.snapshot.ts ?? ts;
    if (to <= ts) return undefined;
    try {
      const change = await this.revalidateReads(ts, to, selects);
      return change && this.reads.conflictAt(change.key);
    } catch (error) {
      // Only the snapshot is protected from garbage collection, and `ts` is older.
      if (error instanceof KvError && error.code === 'too_old')
        return new BlockedCommit('tooOld', this.reads.conflictAt(undefined));
      throw error;
    }
  }

  async beginReplay(): Promise<StateBeforeReplay> {
    if (this.#options.asOf !== undefined) {
      throw new KvError('conflict', 'a historical read cannot advance to a newer snapshot');
    }
    const from = await this.readTs();
    await this.#aborting;
    this.#locks.optimistic.stop();
    if (!this.#locks.optimistic.isEmpty) await this.#locks.confirm();
    const to = await meterRound(meterOf(this.cancellation), this.services.clock.tryGather());
    this.checkActive();
    const old = [this.writes, this.reads, this.deferred, this.fences] as const;
    const counts = [this.#markedReads, this.#firstPut, this.#firstPutSeq] as const;
    this.writes = new WriteBuffer(this.services.writeRoom);
    this.reads = new ReadSet();
    this.deferred = new DeferredPrograms(this.services);
    this.fences = new TxnFences();
    [this.#markedReads, this.#firstPut, this.#firstPutSeq] = [0, undefined, 0];
    const { isHeld } = this.snapshot;
    this.snapshot.isHeld = this.#wasHeldAtMark = false;
    this.snapshot.move(to);
    return {
      keep: () => old[0].close(),
      undo: () => {
        this.writes.close();
        [this.writes, this.reads, this.deferred, this.fences] = old;
        [this.#markedReads, this.#firstPut, this.#firstPutSeq] = counts;
        this.snapshot.isHeld = this.#wasHeldAtMark = isHeld;
        this.snapshot.move(from);
      },
    };
  }

  /* ---------- commit and rollback ---------- */

  commit(mayReplay = false): MaybePromise<Timestamp> {
    this.checkActive();
    if (this.#parentLocks !== undefined) this.#parentLocks.isCommitting = true;
    if (!this.hasWrites) return this.#commitReadOnly();
    // TXN-36: a transaction that has presumed everything needs no snapshot.
    const ts = this.presumptions === undefined ? this.readTs() : (this.snapshot.ts ?? TS_ZERO);
    const committing = thenMaybe(ts, (readTs) =>
      thenMaybe(this.#endVoidClaims(readTs), () => this.#commitWithDiskCheck(readTs)),
    );
    if (!isPromise(committing)) {
      this.#outcome = 'committed';
      this.#end();
      return committing;
    }
    return committing.then(
      (done) => {
        this.#outcome = 'committed';
        this.#end();
        if (!this.fences.hasBumps) return done;
        return this.services.schemaInvalidations
          .broadcast(this.fences.invalidations())
          .then(() => done);
      },
      (error: unknown) => {
        if (error instanceof KvError && error.code === 'conflict') this.#outcome = 'aborted';
        if (error instanceof KvError && error.code === 'ambiguous' && this.fences.hasBumps)
          this.services.schemaInvalidations.broadcastDoubt();
        this.reservations?.noteFailure(error);
        if (!mayReplay || !isStaleSnapshot(error)) this.#end(true);
        throw error;
      },
    );
  }

  /** TXN-23: returns the reads of the queue claims that have lost their exemption to the read set. */
  #endVoidClaims(readTs: Timestamp): MaybePromise<void> {
    const scans = this.reads.skippingScans;
    if (scans === undefined) return undefined;
    const claims = CandidateReads.voidClaims(scans, (span) => this.#keysWrittenIn(span));
    return eachMaybe(claims, (claim) => {
      claim.isClaim = false;
      const from = claim.firstTs ?? readTs;
      if (from >= readTs) return undefined;
      return this.revalidate(claim.unvalidated(), from, readTs).then((change) => {
        if (change !== undefined) throw this.reads.conflictAt(change.key);
      });
    });
  }

  *#keysWrittenIn(span: Span): Iterable<Key> {
    for (const { key } of this.deferred.list) if (spanContains(span, key)) yield key;
    for (const { key } of this.writes.iterate(span)) yield key;
  }

  #commitWithDiskCheck(readTs: Timestamp): MaybePromise<Timestamp> {
    const { disks, router } = this.services;
    const { sizeBytes } = this.writes;
    if (this.#firstPut === undefined || !disks.isCounted(sizeBytes)) {
      return this.#commitWrites(readTs);
    }
    return disks.admit(router.find(this.#firstPut).replicas, sizeBytes, {
      checkLive: () => {
        this.checkActive();
        if (this.cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
      },
      commit: () => this.#commitWrites(readTs),
    });
  }

  /** TXN-34: if an optimistic lock was not available, waits for it, and commits again unless its row has changed. */
  #commitWrites(readTs: Timestamp): MaybePromise<Timestamp> {
    const optimistic = this.#createdLocks?.optimistic;
    const constraints = this.#constraintLocks;
    if (optimistic === undefined || (optimistic.isEmpty && constraints === undefined))
      return this.#commitValidated(readTs);
    return (async () => this.#commitValidated(readTs))().catch(async (error: unknown) => {
      const key = error instanceof ReadConflict ? error.key : undefined;
      if (key !== undefined && constraints?.isUnconfirmed(key) === true) {
        await this.#aborting;
        // The last statement cannot be restarted, so a change to what it read must be reported as a conflict.
        this.mark();
        await constraints.confirm(key);
        return this.#commitWrites(await this.readTs());
      }
      if (key === undefined || !optimistic.has(key)) throw error;
      optimistic.noteRefusal(key);
      await this.#aborting;
      const changedKey = await this.#locks.confirm();
      if (changedKey !== undefined) throw this.reads.conflictAt(changedKey);
      return this.#commitWrites(this.snapshot.ts ?? readTs);
    });
  }

  /** TXN-20: after a conflict that predicate reads avoid, commits again with them. */
  #commitValidated(readTs: Timestamp, round = 0): MaybePromise<Timestamp> {
    if (!this.reads.hasPredicateReads || round === PREDICATE_ROUNDS_MAX)
      return this.#commitOnce(readTs);
    return (async () => this.#commitOnce(readTs))().catch(async (error: unknown) => {
      const key = error instanceof ReadConflict ? error.key : undefined;
      const ts = this.snapshot.ts ?? readTs;
      if (!(await this.tryPredicateReads(key, ts))) throw error;
      await this.#aborting;
      this.checkActive();
      return this.#commitValidated(ts, round + 1);
    });
  }

  #commitOnce(readTs: Timestamp): MaybePromise<Timestamp> {
    const { presumptions } = this;
    if (presumptions !== undefined && (!presumptions.isEmpty || readTs === TS_ZERO))
      return this.#commitPresumed(presumptions);
    if (this.deferred.isEmpty) return commitTxn(this.services, this.#commitInput(readTs));
    const done = commitDeferred(this.services, this.#commitInput(readTs));
    return thenMaybe(done, (ts) => {
      this.deferred.noteSent(ts !== undefined);
      if (ts !== undefined) return ts;
      this.services.env.counters.deferralsUndone++;
      // The last statement has finished and cannot be restarted. After this mark, a change to what it read is reported
      // as a conflict.
      this.mark();
      return thenMaybe(this.flush('any'), () =>
        commitTxn(this.services, this.#commitInput(this.snapshot.ts ?? readTs)),
      );
    });
  }

  /** TXN-35: if the leaders refuse the presumed checks, makes them in the ordinary way and commits again. */
  async #commitPresumed(presumptions: PresumedChecks): Promise<Timestamp> {
    const presumed = await presumptions.forCommit();
    this.checkActive();
    try {
      if (presumed !== undefined)
        return await commitTxn(this.services, this.#commitInput(presumed.readTs, presumed));
    } catch (error) {
      if (!(error instanceof ReadConflict)) throw error;
    }
    await this.#aborting;
    await presumptions.confirm('all');
    return commitTxn(this.services, this.#commitInput(await this.readTs()));
  }

  #commitInput(readTs: Timestamp, presumed?: CommitInput['presumed']): CommitInput {
    const rowLocks = this.#createdLocks?.optimistic.unconfirmed;
    const constraintLocks = this.#constraintLocks?.unconfirmed;
    return {
      presumed,
      txnId: this.txnId,
      readTs,
      reads: this.reads,
      writes: this.writes,
      deferred: this.deferred.list,
      locks: this.grants.locks,
      grants: this.grants,
      optimisticLocks: constraintLocks ? [...(rowLocks ?? []), ...constraintLocks] : rowLocks,
      checkActive: () => this.checkActive(),
      fenceWrites: this.fences.bumps(),
      planned: this.fences.planned(),
      mayBackdate: this.#backdating !== undefined && this.#mayBackdate(),
      meter: meterOf(this.cancellation),
      onAborting: (aborting) => {
        this.#aborting = aborting;
      },
      onReleased: (rangeId) => {
        this.grants.noteReleased(rangeId);
        this.#backdating?.noteReleased(rangeId);
        this.reservations?.noteReleased(rangeId);
      },
    };
  }

  /** TXN-24: only ordinary writes to tables are backdated. Everything else relies on the order of its commits. */
  #mayBackdate(): boolean {
    const { writes, reads } = this;
    if (writes.isLarge || !this.deferred.isEmpty || this.fences.hasBumps) return false;
    if (reads.hasKeptChecks || this.#options.mayBackdate?.() !== true) return false;
    const isOfTables = !writes.touches({ start: KEY_MIN, end: TABLES_SPAN.start });
    return isOfTables && reads.spans().some(isTableScan);
  }

  /** Commits a transaction without writes. It only has to verify that it still holds its locks (TXN-6). */
  #commitReadOnly(): MaybePromise<Timestamp> {
    const readTs = this.snapshot.ts ?? (0 as Timestamp);
    const { counters } = this.services.env;
    if (this.grants.isEmpty) {
      counters.txnsReadOnly++;
      this.#end();
      return readTs;
    }
    const checked = this.grants.check(this.services.router, this.txnId, this.sendOptions());
    const held = checked.then(() => {
      counters.txnsReadOnly++;
      return readTs;
    });
    return held.finally(() => {
      this.#end(true);
      return this.whenUnlocked();
    });
  }

  rollback(): void {
    this.#end(true);
  }

  listenTo(signal: AbortSignal): void {
    this.cancellation = cancellationOf(signal);
  }

  /**
   * Ends the transaction and releases its locks. If `isAwaited` is true, `whenUnlocked` waits for the leaders to
   * confirm the release.
   */
  #end(isAwaited = false): void {
    if (this.isEnded) return;
    this.isEnded = true;
    const { router, census, env } = this.services;
    env.counters.txnsEnded++;
    this.reservations?.end(this.hasWrites, this.#outcome === 'aborted');
    this.#backdating?.end();
    this.#parentLocks?.end();
    this.#createdLocks?.noteEnd(this.#outcome);
    this.writes.close();
    if (this.#keySets !== undefined) for (const keys of this.#keySets) keys.close();
    this.snapshot.close(this.#outcome);
    if (this.grants.release(router, this.txnId, isAwaited) || this.reservations !== undefined)
      census.leave(this.txnId);
  }
}
