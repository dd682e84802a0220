/**
 * A transaction at its gateway. It holds the snapshot, the buffered writes, the read set and the locks, and implements
 * `KvTxn` for the SQL layer. Concurrency control is optimistic: writes stay here until COMMIT, which validates the read
 * set.
 *
 * Reads all use the snapshot (TXN-2), which txn-snapshot.ts takes. txn-locks.ts takes the locks, and may advance it.
 *
 * Calls must not overlap, except that `rollback` may be called at any time. A call that resumes after the transaction
 * has ended throws `cancelled`.
 */
import type { Cancellation } from '../../base/cancellation.ts';
import { cancellationOf } from '../../base/cancellation.ts';
import type { TxnId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { eachMaybe, isPromise, thenMaybe } from '../../base/maybe-promise.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MIN, spanContains, spanHasAll } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type {
  BeginOptions,
  SkipLockedOptions,
  SkipLockedResult,
  KvCursor,
  KvKeySet,
  KvMark,
  KvReads,
  KvVersion,
  LeaderReads,
  LockOptions,
  LockedRow,
  NewFence,
  ScanOptions,
  SessionTxn,
  StateBeforeReplay,
  TableFence,
  TxnStatement,
} from '../../base/kv/kv-client.ts';
import { CandidateReads } from '../../base/kv/candidate-reads.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { KvError, SchemaMismatch, isStaleSnapshot, ReadConflict } from '../../base/kv/kv-errors.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import type { ReadAdvisor } from '../../base/kv/read-advisor.ts';
import type { ReadFilter } from '../../base/kv/read-filter.ts';
import type { RangeReply } from '../protocol/requests.ts';
import { decodeVersioned } from '../protocol/versioned-values.ts';
import type { SendOptions } from './routing/range-router.ts';
import { Backdating, isTableScan } from './commit/backdating.ts';
import { commitDeferred, commitTxn } from './commit/commit.ts';
import type { TxnEnd } from './contention-gate.ts';
import { DeferredPrograms } from './programs/deferred-programs.ts';
import { KnownRows } from './reads/known-rows.ts';
import { Grants } from './locks/grants.ts';
import { getKeys } from './reads/range-gets.ts';
import type { CommitInput } from './commit/participants.ts';
import { ReadSet } from './reads/read-set.ts';
import type { Reader } from './reservations/txn-reservations.ts';
import { TxnReservations } from './reservations/txn-reservations.ts';
import { usesOf } from './table-uses.ts';
import type { Change } from './reads/revalidation.ts';
import { revalidate } from './reads/revalidation.ts';
import { FollowerReads } from './reads/follower-reads.ts';
import { DistributedScan, hasSeveralLeaders } from './reads/distributed-scan.ts';
import { SpilledKeys } from './writes/spilled-keys.ts';
import { checkDiskSpace, isRowKey } from './writes/txn-disk-use.ts';
import { TxnFences } from './txn-fences.ts';
import { TxnCursor } from './reads/txn-cursor.ts';
import type { TxnServices } from './txn-services.ts';
import { TxnSnapshot } from './reads/txn-snapshot.ts';
import { REQUEST_TIMEOUT_MS } from './txn-services.ts';
import type { ViewedTxn } from './reads/txn-view.ts';
import { TxnView } from './reads/txn-view.ts';
import { unchangedRows } from './writes/unchanged-rows.ts';
import { WriteBuffer } from './writes/write-buffer.ts';
import { meterOf } from '../../base/kv/meter.ts';
import { meterRound } from './routing/metering.ts';
import { TxnLocks } from './locks/txn-locks.ts';
import type { LockingTxn } from './locks/txn-locks.ts';
import type { DeferrableProgram } from '../../base/kv/row-programs.ts';

/** Locking scans that follow this many reads do not prepare for backdating, which looks at every read. */
const BACKDATED_READS_MAX = 2000;

export class ClusterTxn implements SessionTxn, LockingTxn {
  readonly txnId: TxnId;
  readonly #services: TxnServices;
  readonly #options: BeginOptions;
  cancellation: Cancellation;
  writes: WriteBuffer;
  reads = new ReadSet();
  #deferred: DeferredPrograms;
  readonly #followerReads: FollowerReads;
  readonly grants: Grants;
  /** Created on the first lock request, because many transactions lock nothing. */
  #createdLocks: TxnLocks | undefined;
  knownRows: KnownRows | undefined;
  #statement: TxnStatement | undefined;
  #advisor: ReadAdvisor | undefined;
  /** Created on the first read of a statement that has an advisor. */
  #reservations: TxnReservations | undefined;
  /** Created by the first locking scan of a transaction block. */
  #backdating: Backdating | undefined;
  fences = new TxnFences();
  /** The value of `reads.count` at the last mark. Later reads belong to the current statement. */
  #markedReads = 0;
  readonly snapshot: TxnSnapshot;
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
  #isEnded = false;

  constructor(services: TxnServices, options: BeginOptions) {
    this.#services = services;
    this.writes = new WriteBuffer(services.writeRoom);
    this.#followerReads = new FollowerReads(services);
    this.#options = options;
    this.grants = new Grants(options.group);
    this.cancellation = cancellationOf(options.signal);
    this.#deferred = new DeferredPrograms(services);
    this.snapshot = new TxnSnapshot(services, {
      isGated: options.hasRecentConflict === true && !services.contention.isOff('admission'),
      cancellation: () => this.cancellation,
      live: () => this.checkActive(),
    });
    if (options.asOf !== undefined) this.snapshot.choose(options.asOf);
    this.txnId = services.ids.next() as string as TxnId;
    services.env.counters.txnsBegun++;
  }

  beginStatement(statement: TxnStatement): void {
    this.reads.statement = this.#statement = statement;
    this.#advisor = statement.advisor;
    this.#reservations?.reportProgress();
  }

  tableUses(): ReturnType<typeof usesOf> {
    return usesOf(this.reads, this.writes, this.fences, this.grants.locks);
  }

  get hasUsedTables(): boolean {
    return this.reads.tables.length > 0;
  }

  get snapshotTs(): Timestamp | undefined {
    return this.snapshot.ts;
  }

  takeSnapshot(): MaybePromise<Timestamp> {
    return this.#readTs();
  }

  pinSnapshot(): MaybePromise<Timestamp> {
    return this.snapshot.pin();
  }

  get hasWrites(): boolean {
    return !this.writes.isEmpty || this.fences.hasBumps || !this.#deferred.isEmpty;
  }

  /**
   * Returns the snapshot timestamp, and takes the snapshot if there is none yet. `byRead` sends a first read whose
   * reply may supply the snapshot.
   */
  #readTs(byRead?: () => MaybePromise<Timestamp | undefined>): MaybePromise<Timestamp> {
    return this.snapshot.read(byRead);
  }

  /* ---------- reads ---------- */

  get(
    k: Key,
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Uint8Array | undefined> {
    if (this.#deferred.needsFlush(table))
      return thenMaybe(this.#flush(table), () => this.get(k, table, filter));
    const own = this.writes.isEmpty ? undefined : this.writes.get(k);
    if (own !== undefined) return own ?? undefined;
    return thenMaybe(this.#fetch([k], table, filter), ([value]) => value);
  }

  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    if (this.#deferred.needsFlush(table))
      return thenMaybe(this.#flush(table), () => this.getMany(keys, table, filter));
    return this.writes.overlay(keys, (missing) => this.#fetch(missing, table, filter));
  }

  getVersions(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    if (this.#deferred.needsFlush(table))
      return thenMaybe(this.#flush(table), () => this.getVersions(keys, table));
    return this.#versionsOf(keys, table, this.writes);
  }

  #versionsOf(
    keys: readonly Key[],
    table: TableFence | undefined,
    writes: WriteBuffer,
  ): MaybePromise<readonly (KvVersion | undefined)[]> {
    this.#checkOwnWrites(table);
    const values = writes.overlay(keys, (missing) => {
      if (table !== undefined) this.reads.addTable(table.tableId);
      this.reads.addPoints(missing, undefined);
      return this.#readKeys(missing, table, true);
    });
    return thenMaybe(values, (found) =>
      keys.map((key, i) => {
        const value = found[i];
        const isOwn = writes.get(key) !== undefined;
        return value && (isOwn ? { value, ts: undefined } : decodeVersioned(value));
      }),
    );
  }

  haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]> {
    return this.#deferred.haveRows(keys, (others) => {
      const rows = this.writes.overlay(others, (missing) => {
        this.reads.addTable(table.tableId);
        const values = this.#valuesOf(missing, table);
        return thenMaybe(values, (found) => this.reads.addExistenceChecks(missing, found));
      });
      return thenMaybe(rows, (found) => found.map((row) => row !== undefined));
    });
  }

  requireRow(key: Key, table: TableFence): MaybePromise<Uint8Array | undefined> {
    if (this.#deferred.needsFlush(table))
      return thenMaybe(this.#flush(table), () => this.requireRow(key, table));
    const own = this.writes.get(key);
    if (own !== undefined) return own ?? undefined;
    this.reads.addTable(table.tableId);
    return thenMaybe(this.#valuesOf([key], table), ([value]) => {
      this.reads.addExistenceChecks([key], [value]);
      if (value !== undefined) this.reads.keepExistenceCheck(key);
      return value;
    });
  }

  wrote(key: Key): boolean {
    return this.writes.get(key) !== undefined;
  }

  scan(span: Span, table: TableFence | undefined, options?: ScanOptions): KvCursor {
    return this.#scan(span, table, options, () => this.writes);
  }

  get atLeaders(): LeaderReads {
    return {
      maySpread: (span) => !this.hasWrites && hasSeveralLeaders(this.#services, span),
      scan: (spans, table, program, filter) =>
        thenMaybe(this.#readTs(), (ts) => {
          this.reads.addTable(table.tableId);
          for (const span of spans) this.reads.addSpan(span, filter);
          return new DistributedScan(
            this.#services,
            spans,
            { program, table, ts },
            this.cancellation,
          );
        }),
    };
  }

  view(): KvReads {
    const ports: ViewedTxn = {
      fetch: (keys, table, filter) =>
        thenMaybe(this.#flush(table), () => this.#fetch(keys, table, filter)),
      versions: (keys, table, writes) =>
        thenMaybe(this.#flush(table), () => this.#versionsOf(keys, table, writes())),
      scan: (...asked) => this.#scan(...asked),
    };
    return new TxnView(ports, this.writes);
  }

  #scan(
    span: Span,
    table: TableFence | undefined,
    options: ScanOptions = {},
    writes: () => WriteBuffer,
  ): KvCursor {
    this.#checkOwnWrites(table);
    if (table !== undefined) this.reads.addTable(table.tableId);
    const reader = this.#readerOf(table, options.filter);
    return new TxnCursor(
      {
        router: this.#services.router,
        reads: this.#followerReads,
        writes,
        cancellation: () => this.cancellation,
        readTs: (byRead, next) =>
          thenMaybe(this.#flush(table), () => {
            const reserving = reader && this.#reservations?.beforeBatch(reader, next);
            return reserving?.then(() => this.#readTs(byRead)) ?? this.#readTs(byRead);
          }),
        fences: () => this.fences.fencesToCheck(table),
        onRead: (part) => {
          if (reader !== undefined) this.#reservations?.afterBatch(reader, part);
          // The TXN-22 mutant leaves reserved reads out of the read set.
          if (isBroken('TXN-22') && reader?.advisor.adviceFor(reader.tableId) !== undefined) return;
          this.reads.addSpan(part, options.filter);
        },
        check: (reply) => this.check(reply),
      },
      span,
      options,
    );
  }

  #fetch(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter: ReadFilter | undefined,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    this.#checkOwnWrites(table);
    if (table !== undefined) this.reads.addTable(table.tableId);
    const reader = this.#readerOf(table, filter);
    const reserving =
      reader && this.#reservations?.beforeGet(reader, keys, this.fences.fencesToCheck(table));
    // The keys join the read set afterwards, because they must not keep the snapshot from moving.
    return thenMaybe(reserving, () => {
      if (isBroken('TXN-22') && reader?.advisor.adviceFor(reader.tableId) !== undefined)
        return this.#valuesOf(keys, table);
      this.reads.addPoints(keys, filter);
      return this.#valuesOf(keys, table);
    });
  }

  /** Returns undefined if the current statement's reads of the table cannot take reservations (TXN-22). */
  #readerOf(table: TableFence | undefined, filter: ReadFilter | undefined): Reader | undefined {
    const advisor = this.#advisor;
    if (advisor === undefined || table === undefined) return undefined;
    // A pinned snapshot cannot move after a wait, so waiting would not help.
    if (this.snapshot.isPinned) return undefined;
    this.#reservations ??= new TxnReservations(this.#services, {
      txnId: this.txnId,
      snapshot: this.snapshot,
      reads: this.#followerReads,
      cancellation: () => this.cancellation,
      live: () => this.checkActive(),
      hasWritesIn: (span) => !this.writes.isEmpty && this.writes.touches(span),
      findConflict: async (from, to) => {
        const change = await this.revalidate(this.reads.spans(), from, to);
        return change && this.reads.conflictAt(change.key);
      },
    });
    return { advisor, tableId: table.tableId, filter };
  }

  #valuesOf(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const known = table && this.knownRows?.find(keys, table, this.snapshot.ts);
    if (known !== undefined) return known;
    const values = this.#readKeys(keys, table, false);
    // Only statements in a block have an advisor. Reads of several keys are seldom repeated.
    const key = keys.length === 1 && this.#advisor !== undefined ? keys[0] : undefined;
    if (key === undefined) return values;
    return thenMaybe(values, (found) => {
      this.keepRow(key, found[0], table, undefined);
      return found;
    });
  }

  #readKeys(
    keys: readonly Key[],
    table: TableFence | undefined,
    isVersioned: boolean,
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    const fences = this.fences.fencesToCheck(table);
    const byRead = (): MaybePromise<Timestamp | undefined> =>
      this.#takeSnapshotByRead(keys, fences, isVersioned);
    return thenMaybe(this.#readTs(byRead), (readTs) => {
      const ts = isBroken('TXN-2') ? this.#services.hlc.read() : readTs;
      const options = this.#sendOptions();
      const check = (reply: RangeReply): void => this.check(reply);
      const reads = this.#followerReads;
      return getKeys(this.#services, keys, { options, reads, ts, fences, isVersioned, check });
    });
  }

  /**
   * Tries to take the snapshot with a read of these keys, which saves a clock round (TXN-1). Returns undefined if that
   * is not possible.
   */
  #takeSnapshotByRead(
    keys: readonly Key[],
    fences: readonly TableFence[],
    isVersioned: boolean,
  ): MaybePromise<Timestamp | undefined> {
    const [first] = keys;
    if (first === undefined) return undefined;
    const range = this.#services.router.find(first);
    if (!spanHasAll(range, keys)) return undefined;
    const request = {
      kind: 'get',
      keys,
      ts: TS_ZERO,
      fences,
      openedBy: undefined,
      isVersioned,
    } as const;
    return this.#followerReads.open(range, request, this.#sendOptions());
  }

  /* ---------- locks ---------- */

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    this.#checkOwnWrites(table);
    if (this.#options.skipsRowLocks === true) {
      const wanted = [...keys, ...(options.alsoRead ?? [])];
      return thenMaybe(this.getMany(wanted, table), (values) =>
        wanted.map((key, i) => ({ key, value: values[i] })),
      );
    }
    // Deferred statements run first, so that locks are taken in statement order. Otherwise two transactions that use
    // the same order could deadlock.
    const before = options.isClaim === true ? table : 'any';
    if (this.#deferred.needsFlush(before)) {
      return thenMaybe(this.#flush(before), () => this.lock(keys, table, options));
    }
    this.#reservations?.tracker.noteLock(this.#advisor, table, keys, options);
    const entering = this.snapshot.enter();
    if (isPromise(entering)) return entering.then(() => this.lock(keys, table, options));
    return this.#locks.lock(keys, table, options);
  }

  lockSkipLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    this.#checkOwnWrites(table);
    if (this.#deferred.needsFlush('any')) {
      return thenMaybe(this.#flush('any'), () => this.lockSkipLocked(keys, table, options));
    }
    return this.#locks.lockSkipLocked(keys, table, options);
  }

  noteLockingScan(): void {
    const { ts } = this.snapshot;
    if (ts === undefined || this.#isEnded) return;
    if (this.reads.count > BACKDATED_READS_MAX || this.#options.mayBackdate?.() !== true) return;
    this.#backdating ??= new Backdating(this.#services.router, this.txnId);
    this.#backdating.noteReads(this.reads.spans(), ts);
  }

  get #locks(): TxnLocks {
    return (this.#createdLocks ??= new TxnLocks(this.#services, this));
  }

  get upcomingLocks(): TxnStatement['upcomingLocks'] {
    return this.#deferred.isEmpty ? this.#statement?.upcomingLocks : undefined;
  }

  noteAborted(): void {
    this.#outcome = 'aborted';
  }

  /** Keeps the value of a row that was locked or read. The snapshot must already include that value. */
  keepRow(
    key: Key,
    value: Uint8Array | undefined,
    table: TableFence | undefined,
    strength: LockStrength | undefined,
  ): void {
    const { ts } = this.snapshot;
    if (table === undefined || ts === undefined) return;
    (this.knownRows ??= new KnownRows()).add({ key, value, strength, table }, ts);
  }

  movedError(changedKey: Key | undefined): KvError {
    if (this.reads.count > this.#markedReads) {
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
    this.#reservations?.noteFailure(conflict);
    return conflict;
  }

  revalidate(
    spans: readonly Span[],
    from: Timestamp,
    to: Timestamp,
    looksBack?: boolean,
  ): Promise<Change | undefined> {
    return revalidate(this.#services, spans, {
      from,
      to,
      looksBack,
      options: this.#sendOptions(),
      check: (reply) => this.check(reply),
    });
  }

  /* ---------- writes ---------- */

  put(k: Key, value: Uint8Array, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, value, table);
  }

  delete(k: Key, table: TableFence | undefined): MaybePromise<void> {
    return this.#write(k, null, table);
  }

  #write(k: Key, value: Uint8Array | null, table: TableFence | undefined): MaybePromise<void> {
    if (this.#deferred.needsFlush(table)) {
      return thenMaybe(this.#flush(table), () => this.#write(k, value, table));
    }
    this.#beforeWrite(table);
    if (table !== undefined) this.#reservations?.tracker.noteWrite(this.#advisor, table.tableId, k);
    this.#backdating?.noteWrite(k, this.snapshot.ts ?? TS_ZERO);
    this.writes.set(k, value);
    this.#checkSize(k, value === null ? 'delete' : 'put');
  }

  putPacked(part: PackedPart, table: TableFence, isBulk = false): MaybePromise<void> {
    return thenMaybe(this.#flush(table), () => {
      this.#beforeWrite(table);
      this.writes.setAll(part, isBulk || this.writes.isLarge);
      if (part.from < part.to) this.#checkSize(part.rows.key(part.from), 'put');
    });
  }

  async putUnchanged(parts: readonly PackedPart[], table: TableFence): Promise<boolean> {
    const unchanged = await unchangedRows(this.#services.versions, parts, await this.#readTs());
    this.#beforeWrite(table);
    for (const span of unchanged.spans) this.reads.addSpan(span);
    for (const part of unchanged.parts) {
      this.writes.setAll(part, unchanged.isBulk);
      if (part.from < part.to) this.#checkSize(part.rows.key(part.from), 'put');
    }
    return unchanged.isAll;
  }

  newKeySet(): KvKeySet {
    this.checkActive();
    const keys = new SpilledKeys(this.#services.writeRoom);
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
    checkDiskSpace(this.#services, key, this.writes.sizeBytes, write);
    if (this.writes.sizeBytes > this.#options.txnMaxBytes) {
      const max = this.#options.txnMaxBytes;
      throw new KvError(
        'too_large',
        `the writes of the transaction exceed txn_max_bytes, which is ${max} bytes`,
      );
    }
  }

  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    await this.#flush('any');
    await this.#locks.lockTable(tableId, options);
  }

  async bumpFence(fence: NewFence, options: LockOptions): Promise<void> {
    if (fence.isUnused === true || fence.skipsLock === true) {
      await this.#readTs();
      this.reads.addTable(fence.tableId);
    } else await this.lockTable(fence.tableId, options);
    // The fence update gets its own write sequence number, so that ROLLBACK TO can undo it.
    this.fences.bump(fence, this.writes.takeSeq());
  }

  /* ---------- deferred programs (TXN-17) ---------- */

  mayDefer(table: TableFence): boolean {
    // A deferred statement would write without checking the free disk space.
    if (this.#services.disks.isTight) return false;
    // After a recent serialization conflict, the session locks its rows instead, which is less likely to abort.
    return this.#options.hasRecentConflict !== true && this.#deferred.mayAdd(table);
  }

  tryDefer(program: DeferrableProgram): boolean {
    this.checkActive();
    const { table } = program;
    const isKnown = (row: Key): boolean =>
      this.writes.get(row) !== undefined || this.reads.has(row);
    const { seq } = this.writes;
    if (!this.#deferred.tryAdd(program, seq + 1, isKnown)) return false;
    this.writes.takeSeq();
    if (this.fences.notePlanned(table, seq)) this.reads.addTable(table.tableId);
    return true;
  }

  /**
   * A request would miss the transaction's own writes if they belong to another schema version, because a TRUNCATE or a
   * rewrite gives the table new keys. A replay plans them again.
   */
  #checkOwnWrites(table: TableFence | undefined): void {
    if (table !== undefined && this.fences.wroteOtherVersion(table))
      throw new ReadConflict(undefined, undefined, undefined, [table.tableId]);
  }

  #flush(table: TableFence | 'any' | undefined): MaybePromise<void> {
    return this.#deferred.flush(this, () => this.writes.seq, table);
  }

  /* ---------- savepoints and statement restarts ---------- */

  mark(): KvMark {
    this.#markedReads = this.reads.mark();
    return {
      writeSeq: this.writes.seq,
      readCount: this.reads.count,
      lockCount: this.grants.count,
    };
  }

  rollbackTo(mark: KvMark): void {
    this.#dropWrites(mark);
    this.reads.dropFiltersSince(mark.readCount);
    this.knownRows = undefined;
    this.grants.releaseSince(mark.lockCount, this.#services.router, this.txnId);
  }

  whenUnlocked(): MaybePromise<void> {
    return this.grants.whenUnlocked();
  }

  get readCount(): number {
    return this.reads.count;
  }

  forgetReads({ readCount }: Pick<KvMark, 'readCount'>, within?: Span): void {
    this.reads.dropSince(readCount, within);
  }

  #dropWrites(mark: KvMark): void {
    this.writes.rollbackTo(mark.writeSeq);
    if (mark.writeSeq < this.#firstPutSeq) this.#firstPut = undefined;
    this.#deferred.rollbackTo(mark.writeSeq);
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
    const change = await this.#advance();
    if (change !== undefined) throw this.#conflictAt(change.key);
  }

  async tryAdvance(): Promise<ReadConflict | undefined> {
    this.snapshot.requireMovable();
    const change = await this.#advance();
    return change && this.reads.conflictAt(change.key);
  }

  /** Moves the snapshot to the present, unless a read has changed. */
  async #advance(): Promise<Change | undefined> {
    const from = await this.#readTs();
    await this.#aborting;
    const to = await meterRound(meterOf(this.cancellation), this.#services.clock.tryGather());
    this.checkActive();
    const change = await this.revalidate(this.reads.spans(), from, to);
    if (change === undefined) this.snapshot.move(to);
    return change;
  }

  async findChangedScan(
    tableIds: ReadonlySet<number>,
    ts: Timestamp,
  ): Promise<ReadConflict | undefined> {
    const to = this.snapshot.ts ?? ts;
    if (to <= ts) return undefined;
    try {
      const change = await this.revalidate(this.reads.scansOf(tableIds), ts, to, true);
      return change && this.reads.conflictAt(change.key);
    } catch (error) {
      // Only the snapshot is protected from garbage collection, and `ts` is older.
      if (error instanceof KvError && error.code === 'too_old')
        return this.reads.conflictAt(undefined);
      throw error;
    }
  }

  async beginReplay(): Promise<StateBeforeReplay> {
    if (this.#options.asOf !== undefined) {
      throw new KvError('conflict', 'a historical read cannot advance to a newer snapshot');
    }
    const from = await this.#readTs();
    await this.#aborting;
    const to = await meterRound(meterOf(this.cancellation), this.#services.clock.tryGather());
    this.checkActive();
    const old = [this.writes, this.reads, this.#deferred, this.fences] as const;
    const counts = [this.#markedReads, this.#firstPut, this.#firstPutSeq] as const;
    this.writes = new WriteBuffer(this.#services.writeRoom);
    this.reads = new ReadSet();
    this.#deferred = new DeferredPrograms(this.#services);
    this.fences = new TxnFences();
    [this.#markedReads, this.#firstPut, this.#firstPutSeq] = [0, undefined, 0];
    this.snapshot.move(to);
    return {
      keep: () => old[0].close(),
      undo: () => {
        this.writes.close();
        [this.writes, this.reads, this.#deferred, this.fences] = old;
        [this.#markedReads, this.#firstPut, this.#firstPutSeq] = counts;
        this.snapshot.move(from);
      },
    };
  }

  /* ---------- commit and rollback ---------- */

  commit(mayReplay = false): MaybePromise<Timestamp> {
    this.checkActive();
    if (!this.hasWrites) return this.#commitReadOnly();
    const ts = this.#readTs();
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
        return this.#services.schemaInvalidations
          .broadcast(this.fences.invalidations())
          .then(() => done);
      },
      (error: unknown) => {
        if (error instanceof KvError && error.code === 'conflict') this.#outcome = 'aborted';
        this.#reservations?.noteFailure(error);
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
    for (const { key } of this.#deferred.list) if (spanContains(span, key)) yield key;
    for (const { key } of this.writes.iterate(span)) yield key;
  }

  #commitWithDiskCheck(readTs: Timestamp): MaybePromise<Timestamp> {
    const { disks, router } = this.#services;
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

  #commitWrites(readTs: Timestamp): MaybePromise<Timestamp> {
    if (this.#deferred.isEmpty) return commitTxn(this.#services, this.#commitInput(readTs));
    const done = commitDeferred(this.#services, this.#commitInput(readTs));
    return thenMaybe(done, (ts) => {
      this.#deferred.noteSent(ts !== undefined);
      if (ts !== undefined) return ts;
      this.#services.env.counters.deferralsUndone++;
      // The last statement has finished and cannot be restarted. After this mark, a change to what it read is reported
      // as a conflict.
      this.mark();
      return thenMaybe(this.#flush('any'), () =>
        commitTxn(this.#services, this.#commitInput(this.snapshot.ts ?? readTs)),
      );
    });
  }

  #commitInput(readTs: Timestamp): CommitInput {
    return {
      txnId: this.txnId,
      readTs,
      reads: this.reads,
      writes: this.writes,
      deferred: this.#deferred.list,
      locks: this.grants.locks,
      grants: this.grants,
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
        this.#reservations?.noteReleased(rangeId);
      },
    };
  }

  /** TXN-24: only ordinary writes to tables are backdated. Everything else relies on the order of its commits. */
  #mayBackdate(): boolean {
    const { writes, reads } = this;
    if (writes.isLarge || !this.#deferred.isEmpty || this.fences.hasBumps) return false;
    if (reads.hasKeptChecks || this.#options.mayBackdate?.() !== true) return false;
    const isOfTables = !writes.touches({ start: KEY_MIN, end: TABLES_SPAN.start });
    return isOfTables && reads.spans().some(isTableScan);
  }

  /** Commits a transaction without writes. It only has to verify that it still holds its locks (TXN-6). */
  #commitReadOnly(): MaybePromise<Timestamp> {
    const readTs = this.snapshot.ts ?? (0 as Timestamp);
    const { counters } = this.#services.env;
    if (this.grants.isEmpty) {
      counters.txnsReadOnly++;
      this.#end();
      return readTs;
    }
    const checked = this.grants.check(this.#services.router, this.txnId, this.#sendOptions());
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
    if (this.#isEnded) return;
    this.#isEnded = true;
    const { router, census, env } = this.#services;
    env.counters.txnsEnded++;
    this.#reservations?.end(this.hasWrites, this.#outcome === 'aborted');
    this.#backdating?.end();
    this.writes.close();
    if (this.#keySets !== undefined) for (const keys of this.#keySets) keys.close();
    this.snapshot.close(this.#outcome);
    if (this.grants.release(router, this.txnId, isAwaited)) census.leave(this.txnId);
  }

  /* ---------- helpers ---------- */

  checkActive(): void {
    if (this.#isEnded) throw new KvError('cancelled', 'the transaction has ended');
  }

  check(reply: RangeReply): void {
    this.checkActive();
    if (reply.kind === 'schemaMismatch')
      throw new SchemaMismatch(reply.tableId, reply.foundVersion);
    if (reply.kind === 'tooOld')
      throw new KvError(
        'too_old',
        'the snapshot is older than the row versions that the range keeps',
      );
  }

  #sendOptions(): SendOptions {
    return { timeoutMs: REQUEST_TIMEOUT_MS, cancellation: this.cancellation };
  }
}
