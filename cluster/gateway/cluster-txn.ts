/**
 * A transaction at its gateway. It implements `KvTxn` for the SQL layer. Concurrency control is optimistic: writes stay
 * here until COMMIT, which validates the reads.
 *
 *   reads/txn-snapshot.ts  takes and advances the snapshot
 *   footprint.ts           remembers what the transaction has read, written, locked and assumed
 *   reading-txn.ts         reads
 *   locks/txn-locks.ts     locks
 *   reservations/          avoids conflicts
 *   seals/txn-seals.ts     keeps conflicts away from the commit
 *   commit/commit.ts       commits
 *
 * kv-txn.ts says which calls may overlap. That is asserted (txn-lifecycle.ts, lock-client.ts). A commit itself reads,
 * locks and writes to confirm its assumptions. A call that resumes after the transaction has ended throws `cancelled`.
 */
import { cancellationOf } from '../../base/cancellation.ts';
import type { TableUse } from '../../base/kv/lock-queue.ts';
import { type MaybePromise, isPromise, thenMaybe } from '../../base/maybe-promise.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { type Key, type Span, spanContains } from '../../base/span.ts';
import { type Timestamp, TS_ZERO } from '../../base/timestamp.ts';
import type {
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
  KvWrite,
} from '../../base/kv/kv-txn.ts';
import { CandidateReads } from '../../base/kv/candidate-reads.ts';
import { MESSAGES_SPAN, tableIdOf } from '../../base/kv/keyspace.ts';
import type { ReadConflict } from '../../base/kv/kv-errors.ts';
import { BlockedCommit, KvError, isStaleSnapshot } from '../../base/kv/kv-errors.ts';
import { UnconfirmedRead } from './commit/unconfirmed-read.ts';
import type { PendingConfirmation } from '../../base/kv/confirmation.ts';
import { FinalStep } from './commit/final-step.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { SourceReads } from './commit/source-reads.ts';
import { commitWrites } from './commit/commit.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { TxnEnd } from './txn.ts';
import { Footprint } from './footprint.ts';
import type { Change } from './reads/revalidation.ts';
import { revalidate, revalidateReads } from './reads/revalidation.ts';
import { TxnSnapshot } from './reads/txn-snapshot.ts';
import { SpilledKeys } from './writes/spilled-keys.ts';
import { unchangedRows } from './writes/unchanged-rows.ts';
import { ReadingTxn } from './reading-txn.ts';
import { TableLocks } from './locks/table-locks.ts';
import { SpareLocks } from './locks/spare-locks.ts';
import { TxnLocks } from './locks/txn-locks.ts';
import type { DeferrableProgram } from '../../base/kv/row-programs.ts';
import { TxnParentLocks } from './locks/parent-locks.ts';
import { ConstraintLocks } from './locks/constraint-locks.ts';
import type { ReadSelection } from '../../base/kv/selected-reads.ts';
import { TxnReservations } from './reservations/txn-reservations.ts';
import { InvariantViolation, assert } from '../../base/assert.ts';
import type { TxnState } from './txn-lifecycle.ts';
import { wholeRows } from '../../base/kv/whole-rows.ts';
import { SAFE_DEFAULTS_VERSION } from '../../base/version.ts';
import { threshold } from '../../base/thresholds.ts';
import { TxnSeals } from './seals/txn-seals.ts';
import type { AssumedLocks } from './seals/unsealed-work.ts';
import { type Steps, run, wait } from '../../base/steps.ts';

/** A transaction with this many locks is a bulk load, and no longer waits for each key after a savepoint. */
const CATCHING_LOCKS_MAX = threshold('cluster-txn.CATCHING_LOCKS_MAX', 10_000, 2);

/** Smaller writes are grouped into parts of about 1 MiB, which flow control limits. */
const CHARGED_WRITE_BYTES = 2 << 20;
/** The copies of a written row that are alive at one time. */
const WRITE_COPIES = 3;

export class ClusterTxn extends ReadingTxn implements SessionTxn {
  readonly snapshot: TxnSnapshot = new TxnSnapshot(this);
  readonly footprint: Footprint = new Footprint(this);
  readonly presumptions: SessionTxn['presumptions'] = this.footprint.presumed;
  readonly beganMs = this.services.env.clock.monotonicMs();
  readonly sightingsAtBegin = this.services.contention.remoteWriterSightings;
  aborting: Promise<void> | undefined;
  /** Created on the first lock request, because many transactions lock nothing. */
  #createdLocks: TxnLocks | undefined;
  #reservations: TxnReservations | undefined;
  #seals: TxnSeals | undefined;
  #spareLocks: SpareLocks | undefined;
  #constraintLocks: ConstraintLocks | undefined;
  #finalStep: FinalStep | undefined;
  /** Set while the commit counts against the free disk space. */
  #releaseDiskRoom: (() => void) | undefined;
  #keySets: KvKeySet[] | undefined;
  #outcome: TxnEnd = 'abandoned';

  tableUses(): readonly TableUse[] {
    return this.footprint.tableUses();
  }

  /* ---------- locks ---------- */

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    this.checkOwnWrites(table);
    if (this.options.skipsRowLocks === true) return this.#readUnlocked(keys, table);
    const waiting = this.#beforeLock(keys, table, options);
    if (waiting !== undefined) return waiting.then(this.lock.bind(this, keys, table, options));
    const rows = this.#checkedLocks(this.#lockRows(keys, table, options));
    if (table?.largeColumns?.length === 0) return rows;
    return rows instanceof Promise ? this.#wholeRows(rows, table) : wholeRows(this, rows, table);
  }

  /** Returns a promise if the request has to wait, and must begin again afterwards. */
  #beforeLock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): Promise<unknown> | undefined {
    // Deferred statements run first, so that locks are taken in statement order. Otherwise two transactions that use
    // the same order could deadlock.
    const before = options.isClaim === true ? table : 'any';
    if (this.footprint.deferred.needsFlush(before)) {
      const flushing = this.flush(before);
      if (flushing instanceof Promise) return flushing;
      this.checkOwnWrites(table);
    }
    const releasing = this.#createdLocks?.releaseAheadUnlessPredicted(keys, options.strength);
    if (releasing instanceof Promise) return releasing;
    if (table !== undefined && !this.#parents().tryAddWriter(table.tableId))
      return this.#parents().queueAsWriter(table.tableId, options);
    return this.avoidance.beforeLock(keys, table, options);
  }

  releaseAheadDuring(request: Promise<RangeReply>): Promise<RangeReply> {
    return this.#createdLocks?.releaseAheadDuring(request) ?? request;
  }

  #readUnlocked(keys: readonly Key[], table: TableFence | undefined): MaybePromise<LockedRow[]> {
    return thenMaybe(this.getMany(keys, table), (values) =>
      keys.map((key, i) => ({ key, value: values[i] })),
    );
  }

  #wholeRows(rows: Promise<LockedRow[]>, table: TableFence | undefined): Promise<LockedRow[]> {
    return rows.then((locked) => wholeRows(this, locked, table));
  }

  #lockRows(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    if (options.isTentative === true) return this.#lockTentatively(keys, table, options);
    this.#spareLocks?.keep(keys);
    const locking = this.#locks.lock(keys, table, options);
    // The plans of the next requests depend on which rows are known.
    const fetching = this.prefetches?.running;
    return fetching === undefined
      ? locking
      : thenMaybe(locking, (rows) => fetching.then(() => rows));
  }

  #lockTentatively(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    const { spareLocks } = this;
    spareLocks.add(keys, this.lockCount);
    return thenMaybe(this.#locks.lock(keys, table, options), (rows) => {
      spareLocks.keepMissing(rows);
      return rows;
    });
  }

  /** An optimistic lock does not count, because its leader may have refused it. */
  holdsLock(key: Key): boolean {
    return this.footprint.grants.locks.has(key) && !this.#locks.optimistic.has(key);
  }

  get spareLocks(): SpareLocks {
    return (this.#spareLocks ??= new SpareLocks(this.footprint));
  }

  releaseSpareLocks(): MaybePromise<void> {
    if (this.#spareLocks === undefined || this.lifecycle.isEnded || !this.#spareLocks.release())
      return undefined;
    this.#locks.optimistic.forgetReleased();
    return this.whenUnlocked();
  }

  lockSkipLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    this.checkOwnWrites(table);
    if (this.footprint.deferred.needsFlush('any')) {
      return thenMaybe(this.flush('any'), () => this.lockSkipLocked(keys, table, options));
    }
    if (table !== undefined && !this.#parents().tryAddWriter(table.tableId))
      return this.#parents()
        .queueAsWriter(table.tableId, { timeoutMs: this.options.lockTimeoutMs?.() ?? 0 })
        .then(() => this.lockSkipLocked(keys, table, options));
    this.#spareLocks?.keep(keys);
    return this.#checkedLocks(this.#locks.lockSkipLocked(keys, table, options));
  }

  /** A lock may move the snapshot, so the rights are checked at the timestamp that it leaves. */
  #checkedLocks<T>(locking: MaybePromise<T>): MaybePromise<T> {
    // Without a snapshot, the request takes one, and that includes the check.
    if (this.snapshot.ts === undefined || this.options.rights?.verifiedTs === undefined)
      return locking;
    return isPromise(locking) ? this.#checkedAfter(locking) : this.checked(locking);
  }

  #checkedAfter<T>(locking: Promise<T>): Promise<T> {
    return locking.then((result) => this.checked(result));
  }

  lockConstraintKeys(
    keys: readonly Key[],
    table: TableFence,
    options: ConstraintLockOptions,
  ): MaybePromise<boolean> {
    if (this.options.skipsRowLocks === true) return false;
    this.#constraintLocks ??= new ConstraintLocks(this, this.#locks);
    return this.#constraintLocks.lock(keys, table, options);
  }

  async catchUp(): Promise<void> {
    if (this.snapshot.isPinned || this.snapshot.isHeld) return;
    const change = await this.advanceSnapshot();
    if (change !== undefined) throw this.movedError(change.key);
  }

  confirmLocks(): MaybePromise<void> {
    return this.#createdLocks?.confirmBefore([]);
  }

  tryPassLocks(): boolean {
    const optimistic = this.#createdLocks?.optimistic;
    if (optimistic?.mustPrecede([], false) !== true) return true;
    if (!optimistic.maySkipWaits) return false;
    optimistic.skipWait();
    return true;
  }

  get hasSkippedWait(): boolean {
    return this.#createdLocks?.optimistic.skippedAt !== undefined;
  }

  get hasMissedLockWait(): boolean {
    return (
      this.#createdLocks?.optimistic.hasFailed === true ||
      this.#constraintLocks?.hasMissedWait === true
    );
  }

  get #locks(): TxnLocks {
    return (this.#createdLocks ??= new TxnLocks(this));
  }

  get tableLocks(): TableLocks {
    return new TableLocks(this, this.#locks);
  }

  mayCatchErrors(): boolean {
    return (
      this.options.hasSavepoints?.() === true &&
      this.footprint.grants.locks.size < CATCHING_LOCKS_MAX.value
    );
  }

  noteAborted(): void {
    this.#outcome = 'aborted';
  }

  movedError(changedKey: Key | undefined): KvError {
    const { reads, lastMark } = this.footprint;
    if (
      reads.count > lastMark.readCount ||
      (changedKey === undefined && reads.wholeRowTables.length > (lastMark.wholeRowCount ?? 0)) ||
      (this.snapshot.guards !== undefined && lastMark.guards === undefined) ||
      (this.snapshot.isHeld && lastMark.holdsSnapshot !== true)
    ) {
      return new KvError(
        'snapshot_moved',
        'another transaction changed data that this statement read',
      );
    }
    return this.#conflictAt(changedKey);
  }

  #conflictAt(key: Key | undefined): KvError {
    this.#outcome = 'aborted';
    const conflict = this.footprint.reads.conflictAt(key);
    this.avoidance.noteFailure(conflict);
    return conflict;
  }

  /* ---------- seals (TXN-63) ---------- */

  /** Older leaders know no seals. */
  get #isSealing(): boolean {
    return (
      this.options.isSealing?.() === true && this.services.version.current >= SAFE_DEFAULTS_VERSION
    );
  }

  get willSeal(): boolean {
    return this.statement?.willSeal === true && this.#isSealing;
  }

  get isSealedCommit(): boolean {
    return this.#seals?.isCommitting === true;
  }

  get assumedLocks(): readonly AssumedLocks[] {
    const optimistic = this.#createdLocks?.optimistic;
    if (optimistic === undefined) return [];
    return this.#constraintLocks === undefined ? [optimistic] : [optimistic, this.#constraintLocks];
  }

  seal(willWrite: boolean): MaybePromise<void> {
    if (!this.hasWrites && !willWrite) return this.#seals?.releaseAll();
    return this.#isSealing ? run(this.#seal()) : undefined;
  }

  *#seal(): Steps<void> {
    const { reads, grants } = this.footprint;
    if (this.snapshot.ts === undefined) yield* wait(this.snapshot.read());
    if (reads.skippingScans !== undefined) yield* wait(this.#endVoidClaims(reads.skippingScans));
    const change = yield* (this.#seals ??= new TxnSeals(this)).seal();
    if (change === undefined) return;
    const { key } = change;
    if (key !== undefined && grants.locks.has(key))
      this.#createdLocks?.optimistic.noteChanged(tableIdOf(key) ?? 0);
    const conflict = this.footprint.reads.conflictAt(key);
    const isEarlier = conflict.statement !== undefined && conflict.statement !== this.statement;
    if (isEarlier || this.snapshot.isPinned) throw this.#conflictAt(key);
    throw new KvError(
      'snapshot_moved',
      'another transaction changed data that this statement read',
      {},
      conflict,
    );
  }

  noteCommit(): void {
    if (this.#seals !== undefined) this.#seals.isCommitting = true;
  }

  noteSealCycle(): void {
    this.#reservations?.noteLostCycle();
  }

  /** Waits until the commit may ignore the seals of other transactions. */
  async clearCommit(): Promise<void> {
    await run((this.#seals ??= new TxnSeals(this)).clearCommit());
  }

  get sealLosses(): number {
    return this.#seals?.losses ?? 0;
  }

  get hasSeals(): boolean {
    return this.#seals !== undefined;
  }

  /* ---------- writes ---------- */

  put(k: Key, value: Uint8Array, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, value, table);
  }

  delete(k: Key, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, null, table);
  }

  #write(k: Key, value: Uint8Array | null, table: TableFence | undefined): MaybePromise<void> {
    if (this.footprint.deferred.needsFlush(table))
      return thenMaybe(this.flush(table), this.#write.bind(this, k, value, table));
    this.#beforeWrite(table);
    if (value !== null && value.length > CHARGED_WRITE_BYTES) this.#charge(value.length);
    if (table !== undefined) this.avoidance.noteWrite(k, table);
    this.footprint.writes.set(k, value);
    this.#checkSize(k, value === null ? 'delete' : 'put');
  }

  putPacked(part: PackedPart, table: TableFence | undefined, isBulk = false): MaybePromise<void> {
    return thenMaybe(this.flush(table), () => {
      this.#beforeWrite(table);
      const bytes = part.rows.sizeOf(part.from, part.to);
      if (bytes > CHARGED_WRITE_BYTES) this.#charge(bytes);
      this.footprint.writes.setAll(part, isBulk || this.footprint.writes.isLarge);
      if (part.from < part.to) this.#checkSize(part.rows.key(part.from), 'put');
    });
  }

  #charge(bytes: number): void {
    if (this.cancellation.memory?.coverPeak(bytes * WRITE_COPIES) === false)
      throw new KvError('out_of_memory', `There is no room to write ${bytes} bytes in one piece.`);
  }

  async putUnchanged(parts: readonly PackedPart[], table: TableFence): Promise<boolean> {
    const unchanged = await unchangedRows(
      this.services.versions,
      parts,
      await this.snapshot.read(),
    );
    this.#beforeWrite(table);
    for (const span of unchanged.spans) this.footprint.reads.addSpan(span);
    for (const part of unchanged.parts) {
      this.footprint.writes.setAll(part, unchanged.isBulk);
      if (part.from < part.to) this.#checkSize(part.rows.key(part.from), 'put');
    }
    return unchanged.isAll;
  }

  ownWrites(span: Span, bytesMax: number): MaybePromise<readonly KvWrite[]> {
    const isDeferred = this.footprint.deferred.list.some(({ key }) => spanContains(span, key));
    return thenMaybe(isDeferred ? this.flush('any') : undefined, () => {
      this.checkActive();
      const writes: KvWrite[] = [];
      let bytes = 0;
      for (const write of this.footprint.writes.iterate(span)) {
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
    if (this.footprint.writes.isEmpty && this.#isSealing) this.footprint.writes.startLog();
    // Add the table's schema fence to the read set. The commit checks that the planned schema version is still current.
    if (
      table !== undefined &&
      this.footprint.fences.notePlanned(table, this.footprint.writes.seq)
    ) {
      this.footprint.reads.addTable(table.tableId);
      if (this.options.skipsRowLocks !== true) this.#parents().tryAddWriter(table.tableId);
    }
  }

  /**
   * Only rows, index entries and logical decoding messages are checked against the free disk space at the replicas.
   * Catalog writes are allowed while their range can commit, so that DROP and TRUNCATE work on a nearly full disk.
   */
  #checkSize(key: Key, write: 'put' | 'delete'): void {
    const { disks, router } = this.services;
    const { sizeBytes, seq } = this.footprint.writes;
    const exhausted = disks.isTight ? router.exhaustionOf(router.find(key)) : undefined;
    if (exhausted !== undefined) throw exhausted;
    // Only tables follow the messages in the key space.
    if (key >= MESSAGES_SPAN.start) {
      if (write === 'put') this.footprint.firstPut ??= { key, seq };
      if (!disks.fitsEverywhere(sizeBytes))
        disks.check(router.find(key).replicas, sizeBytes, write);
    }
    const max = this.options.txnMaxBytes;
    if (sizeBytes > max) {
      throw new KvError(
        'too_large',
        `the writes of the transaction exceed txn_max_bytes, which is ${max} bytes`,
      );
    }
  }

  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    await this.flush('any');
    await this.tableLocks.lockTable(tableId, options);
    if (options.strength !== 'key share' && this.services.parentLocks.isClosed(tableId))
      this.#parents().tryAddWriter(tableId, true);
  }

  shareParents(tableIds: readonly number[], options: LockOptions): MaybePromise<void> {
    if (this.options.skipsRowLocks === true) return undefined;
    return this.#parents().share(tableIds, options);
  }

  lockParent(tableId: number, options: LockOptions): Promise<() => Promise<boolean>> {
    return this.#parents().lock(tableId, options);
  }

  #parents(): TxnParentLocks {
    this.checkActive();
    return (this.footprint.parents ??= new TxnParentLocks(this));
  }

  async waitForTable(tableId: number, options: LockOptions): Promise<void> {
    await this.flush('any');
    await this.tableLocks.waitForTable(tableId, options);
  }

  bumpFence(fence: NewFence, options: LockOptions): MaybePromise<void> {
    // Older nodes cannot tell reads of whole rows from others, so a new column invalidates both kinds.
    if (fence.addsColumns === true && this.services.version.current < SAFE_DEFAULTS_VERSION)
      return this.bumpFence({ ...fence, keepsReads: false, addsColumns: false }, options);
    // The fence update gets its own write sequence number, so that ROLLBACK TO can undo it.
    const bump = (): void => this.footprint.fences.bump(fence, this.footprint.writes.takeSeq());
    const mayReuse = this.services.shortcuts['reused-table-locks'];
    if (this.footprint.fences.needsLock(fence, mayReuse))
      return this.lockTable(fence.tableId, options).then(bump);
    return thenMaybe(this.snapshot.read(), () => {
      this.footprint.reads.addTable(fence.tableId);
      bump();
    });
  }

  /* ---------- deferred programs (TXN-34) ---------- */

  mayDefer(table: TableFence): boolean {
    // A deferred statement would write without checking the free disk space.
    if (this.services.disks.isTight) return false;
    // After a recent serialization conflict, the session locks its rows instead, which is less likely to abort.
    return (
      this.options.repeats === undefined &&
      !this.avoidance.reservesAll &&
      this.footprint.deferred.mayAdd(table)
    );
  }

  get hasDeferred(): boolean {
    return !this.footprint.deferred.isEmpty;
  }

  tryDefer(program: DeferrableProgram): boolean {
    this.checkActive();
    if (!this.#parents().tryAddWriter(program.table.tableId)) return false;
    return this.footprint.deferred.tryAdd(
      program,
      this.#isSealing && this.statement?.precedesCommit !== true,
    );
  }

  /* ---------- savepoints, statement restarts and replays ---------- */

  get reservations(): TxnReservations {
    if (this.#reservations !== undefined) return this.#reservations;
    this.#reservations = new TxnReservations(this);
    if (!this.services.contention.isOff('reservations')) this.avoidance = this.#reservations;
    return this.#reservations;
  }

  get reservationReasons(): readonly string[] {
    return this.avoidance.reasons;
  }

  mark(): KvMark {
    return this.footprint.mark();
  }

  rollbackTo(mark: KvMark): void {
    this.#assertIdle('rollbackTo');
    this.footprint.rollbackTo(mark, 'savepoint');
    this.#seals?.rollbackTo(mark.writeSeq);
  }

  whenUnlocked(): MaybePromise<void> {
    return this.footprint.grants.whenUnlocked();
  }

  get lockCount(): number {
    return this.footprint.grants.count;
  }

  get readCount(): number {
    return this.footprint.reads.count;
  }

  dependOn(span: Span): void {
    this.footprint.reads.addSpan(span);
  }

  async assumeEmpty(span: Span, otherwise: () => Promise<void>): Promise<boolean> {
    const { footprint } = this;
    const { readCount } = this.mark();
    const cursor = this.scan(span, undefined, { limit: 1 });
    const isEmpty = (await cursor.next()) === undefined;
    cursor.close();
    if (!isEmpty || isBroken('NOTIFY-1 commit')) footprint.reads.dropSince(readCount, span);
    else this.#ensureFinalStep().runUnlessEmpty(span, readCount, otherwise);
    return isEmpty;
  }

  assumeConfirmed(pending: PendingConfirmation): void {
    const { footprint } = this;
    if (footprint.unconfirmed === undefined)
      footprint.addAssumptions((footprint.unconfirmed = new UnconfirmedRead(pending)));
  }

  runFinalStep(step: () => MaybePromise<void>): Promise<void> {
    return this.#ensureFinalStep().run(step);
  }

  #ensureFinalStep(): FinalStep {
    return (this.#finalStep ??= new FinalStep(this, this.lifecycle));
  }

  get sources(): SourceReads {
    return new SourceReads(this.footprint);
  }

  forgetReads({ readCount }: Pick<KvMark, 'readCount'>, within?: Span): void {
    this.footprint.reads.dropSince(readCount, within);
  }

  async restart(mark: KvMark): Promise<void> {
    this.snapshot.requireMovable();
    const change = await this.#whileAdvancing('restart', () => {
      this.footprint.rollbackTo(mark, 'restart');
      return this.advanceSnapshot();
    });
    if (change !== undefined) throw this.#conflictAt(change.key);
  }

  guardSnapshot(keys: readonly Key[]): void {
    this.snapshot.guards = keys;
  }

  dependOnColumns(tableIds: readonly number[]): void {
    if (this.services.version.current >= SAFE_DEFAULTS_VERSION)
      this.footprint.reads.addWholeRows(tableIds);
  }

  holdSnapshot(): void {
    this.snapshot.isHeld = true;
  }

  async tryAdvance(to?: Timestamp): Promise<ReadConflict | undefined> {
    this.snapshot.requireMovable();
    const change = await this.#whileAdvancing('tryAdvance', () => this.advanceSnapshot(to));
    return change && this.footprint.reads.conflictAt(change.key);
  }

  #assertIdle(call: string): void {
    this.lifecycle.assertIdle(call);
    if (!this.lifecycle.isEnded && this.#createdLocks?.client.isWaiting === true)
      throw new InvariantViolation(`${call} was called while the transaction waits for a lock`);
  }

  /** Runs `work` in the state `advancing`. The earlier state returns, unless it succeeds and there is a `next` one. */
  async #whileAdvancing<T>(call: string, work: () => Promise<T>, next?: TxnState): Promise<T> {
    this.#assertIdle(call);
    let after = this.lifecycle.state;
    this.lifecycle.enter('advancing');
    try {
      const result = await work();
      after = next ?? after;
      return result;
    } finally {
      this.lifecycle.enter(after);
    }
  }

  /** Moves the snapshot to `target` or the present, unless a read has changed. Parts call this in any state. */
  async advanceSnapshot(target?: Timestamp): Promise<Change | undefined> {
    await this.snapshot.read();
    await this.aborting;
    if (target !== undefined) return this.snapshot.advance(target);
    const gather = this.snapshot.readClocks();
    return this.snapshot.advance(await this.#present(), false, gather);
  }

  async #present(): Promise<Timestamp> {
    const ts = await this.access.gather();
    this.checkActive();
    return ts;
  }

  async findChangedRead(
    selection: ReadSelection,
    ts: Timestamp,
  ): Promise<ReadConflict | undefined> {
    const to = this.snapshot.ts ?? ts;
    if (to <= ts) return undefined;
    try {
      const change = await revalidateReads(this, ts, to, selection);
      return change && this.footprint.reads.conflictAt(change.key);
    } catch (error) {
      // Only the snapshot is protected from garbage collection, and `ts` is older.
      if (error instanceof KvError && error.code === 'too_old')
        return new BlockedCommit('tooOld', this.footprint.reads.conflictAt(undefined));
      throw error;
    }
  }

  async beginReplay(): Promise<StateBeforeReplay> {
    if (this.options.asOf !== undefined) {
      throw new KvError('conflict', 'a historical read cannot advance to a newer snapshot');
    }
    const { lifecycle } = this;
    assert(lifecycle.state !== 'replaying', 'a replay began within a replay');
    const before = await this.#whileAdvancing('beginReplay', () => this.#setAside(), 'replaying');
    const end = (how: keyof StateBeforeReplay): void => {
      this.#assertIdle(how);
      lifecycle.enter('open');
      before[how]();
    };
    return { keep: () => end('keep'), undo: () => end('undo') };
  }

  async #setAside(): Promise<StateBeforeReplay> {
    await this.snapshot.read();
    await this.aborting;
    this.#locks.optimistic.stop();
    await this.#locks.optimistic.takeAll();
    const gather = this.snapshot.readClocks();
    return this.footprint.beginReplay(await this.#present(), this.snapshot.readingsAfter(gather));
  }

  /* ---------- commit and rollback ---------- */

  commit(mayReplay = false): MaybePromise<Timestamp> {
    this.checkActive();
    this.#assertIdle('commit');
    this.lifecycle.enter('committing');
    if (this.footprint.parents !== undefined) this.footprint.parents.isCommitting = true;
    return this.hasWrites ? this.#commitWrites(mayReplay) : this.#commitReadOnly();
  }

  async #commitWrites(mayReplay: boolean): Promise<Timestamp> {
    const { fences, reads, presumed } = this.footprint;
    const { schemaInvalidations } = this.services;
    let ts: Timestamp;
    try {
      // TXN-1: a transaction that has presumed everything needs no snapshot.
      if (this.snapshot.ts === undefined && presumed === undefined) await this.snapshot.read();
      if (reads.skippingScans !== undefined) await this.#endVoidClaims(reads.skippingScans);
      const admitting = this.#takeDiskRoom();
      if (admitting !== undefined) await admitting;
      ts = await commitWrites(this);
    } catch (error) {
      const code = error instanceof KvError ? error.code : undefined;
      if (code === 'conflict') this.#outcome = 'aborted';
      if (code === 'ambiguous' && fences.hasBumps) schemaInvalidations.broadcastDoubt();
      this.avoidance.noteFailure(error);
      if (!mayReplay || !isStaleSnapshot(error)) this.#end('abandoned', true);
      else {
        this.#finalStep?.undo();
        this.lifecycle.enter('open');
      }
      throw error;
    } finally {
      this.#releaseDiskRoom?.();
    }
    this.#outcome = 'committed';
    this.footprint.deferred.noteSent(true);
    this.#end('committed');
    if (fences.hasBumps) {
      const announced = schemaInvalidations.broadcast(fences.invalidations());
      this.cancellation.meter?.trace?.watch({ name: 'schema broadcast' }, announced);
      await announced;
    }
    return ts;
  }

  /** TXN-23: returns the reads of the queue claims that have lost their exemption to the read set. */
  async #endVoidClaims(scans: readonly CandidateReads[]): Promise<void> {
    const { ts = TS_ZERO } = this.snapshot;
    for (const claim of CandidateReads.voidClaims(scans, (span) =>
      this.footprint.keysWrittenIn(span),
    )) {
      claim.isClaim = false;
      const from = claim.firstTs ?? ts;
      const change = from < ts ? await revalidate(this, claim.unvalidated(), from, ts) : undefined;
      if (change !== undefined) throw this.footprint.reads.conflictAt(change.key);
    }
  }

  /** TXN-53: performs a wait of the commit without the locks and the disk space that unrelated transactions need. */
  async waitInCommit(wait: () => Promise<unknown>): Promise<void> {
    this.#releaseDiskRoom?.();
    // TXN-64: a seal would take the optimistic locks without checking since when they are free.
    if (this.hasSkippedWait) await this.confirmLocks();
    await (this.#finalStep?.suspendDuring(wait) ?? wait());
    await this.#takeDiskRoom();
  }

  #takeDiskRoom(): Promise<void> | undefined {
    const { disks } = this.services;
    const { writes, firstPut } = this.footprint;
    if (firstPut === undefined || !disks.isCounted(writes.sizeBytes)) return undefined;
    return this.#admitToDisks(firstPut.key, writes.sizeBytes);
  }

  #admitToDisks(key: Key, sizeBytes: number): Promise<void> {
    const { disks, router } = this.services;
    const admitting = disks.admit(router.find(key).replicas, sizeBytes, {
      session: this.cancellation,
      checkLive: () => {
        this.checkActive();
        if (this.cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
      },
    });
    return admitting.then((release) => {
      this.#releaseDiskRoom = () => {
        this.#releaseDiskRoom = undefined;
        release();
      };
    });
  }

  noteReleased(rangeId: number): void {
    this.footprint.grants.noteReleased(rangeId);
    this.avoidance.noteReleased(rangeId);
  }

  /** Commits a transaction without writes. It only has to verify that it still holds its locks (TXN-6). */
  #commitReadOnly(): MaybePromise<Timestamp> {
    const readTs = this.snapshot.ts ?? (0 as Timestamp);
    const { counters } = this.services.env;
    if (this.footprint.grants.isEmpty && !this.hasSkippedWait) {
      counters.txnsReadOnly++;
      this.#end('committed');
      return readTs;
    }
    const check = (): Promise<unknown> => this.footprint.grants.check(this.sendOptions());
    const confirming = this.hasSkippedWait ? this.#locks.confirmBefore([]) : undefined;
    const held = (confirming?.then(check) ?? check()).then(() => {
      counters.txnsReadOnly++;
      this.#end('committed', true);
      return readTs;
    });
    return held.finally(() => {
      this.#end('abandoned', true);
      return this.whenUnlocked();
    });
  }

  rollback(): void {
    this.#end('abandoned', true);
  }

  listenTo(signal: AbortSignal): void {
    this.cancellation = cancellationOf(signal);
  }

  /**
   * Ends the transaction and releases its locks. If `isAwaited` is true, `whenUnlocked` waits for the leaders to
   * confirm the release.
   */
  #end(state: 'committed' | 'abandoned', isAwaited = false): void {
    if (this.lifecycle.isEnded) return;
    this.lifecycle.enter(state);
    this.services.env.counters.txnsEnded++;
    this.#reservations?.end(this.#outcome);
    this.footprint.parents?.end();
    this.#createdLocks?.noteEnd(this.#outcome);
    this.footprint.writes.close();
    this.footprint.rows.close();
    this.footprint.reads.close();
    if (this.#keySets !== undefined) for (const keys of this.#keySets) keys.close();
    this.snapshot.close();
    this.footprint.grants.release(isAwaited);
  }
}
