/**
 * A transaction of `LocalKv`: its snapshot, its locks and the validation of its reads, which are recorded as spans. See
 * base/kv/kv-txn.ts for the contract of each method.
 *
 * Where the contract leaves a choice, it takes the plain one: it presumes, defers and prefetches nothing,
 * takes no constraint locks, keeps its spare locks, and validates all its reads.
 */
import { assert, must } from '../../base/assert.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { eachMaybe, thenMaybe } from '../../base/maybe-promise.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { unpacked } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import {
  isExistenceCheck,
  KEY_MIN,
  keyAfter,
  pointSpan,
  existenceCheckOf,
  spanContains,
  spanCovers,
} from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import { fenceKey, tableSpan } from '../../base/kv/keyspace.ts';
import type {
  BeginOptions,
  SkipLockedOptions,
  SkipLockedResult,
  KvCursor,
  KvKeySet,
  KvMark,
  KvSources,
  KvSpareLocks,
  LeaderReads,
  KvReads,
  KvRow,
  KvVersion,
  LockedRow,
  LockOptions,
  NewFence,
  ScanOptions,
  SessionTxn,
  StateBeforeReplay,
  TableFence,
  KvWrite,
} from '../../base/kv/kv-txn.ts';
import type { LockGroup } from '../../base/lock-group.ts';
import type { TableUse } from '../../base/kv/lock-queue.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import { CandidateReads } from '../../base/kv/candidate-reads.ts';
import { KvError, ReadConflict, isStaleSnapshot } from '../../base/kv/kv-errors.ts';
import type { LockOwner } from './local-kv-locks.ts';
import type { LocalStore } from './local-kv-store.ts';
import { LocalWrites } from './local-kv-writes.ts';
import type { FilteredRead, ReadFilter } from '../../base/kv/read-filter.ts';
import { type ReadSelection, selectReads } from '../../base/kv/selected-reads.ts';
import type { LargeValue } from '../../base/kv/value-references.ts';
import { cancellationOf } from '../../base/cancellation.ts';

/** A SKIP LOCKED scan is one entry with an empty span, which stands for its `candidates`. */
interface Read extends FilteredRead {
  readonly candidates?: CandidateReads;
  readonly isByLock?: boolean;
}

const ignore = (): void => undefined;

export class LocalTxn implements SessionTxn, LockOwner {
  readonly order: number;
  /** No read takes a reservation here, which gives the plain protocol. */
  readonly reservations: SessionTxn['reservations'] = {
    isLarge: false,
    failed: () => ({ txnId: this.txnId, reads: [], writtenIds: [], isLarge: false }),
    beginRerun: () => undefined,
    beginOnlyRun: () => undefined,
    noteOutdatedDraws: () => undefined,
    needsTableTurn: () => false,
    takeTableTurns: () => undefined,
  };
  readonly reservationReasons = [];
  readonly group: LockGroup | undefined;
  readonly #kv: LocalStore;
  readonly #options: BeginOptions;
  #signal: AbortSignal;
  #writes: LocalWrites;
  #reads: Read[] = [];
  /** The reads that `forgetReads` must not remove. */
  readonly #keptChecks = new Set<Span>();
  /** Each statement with the length of `#reads` when it began. */
  #statements: { readonly from: number; readonly statement: object }[] = [];
  #tables = new Set<number>();
  waitCount = 0;
  #guards: readonly Key[] | undefined;
  #wholeRows: readonly number[] = [];
  #wholeRowsAtMark = 0;
  #isHeld = false;
  #wasHeldAtMark = false;
  /** The locks in order of acquisition, each with a function that releases it. */
  readonly #unlocks: { readonly key: Key; readonly undo: () => void }[] = [];
  #readTs: Timestamp | undefined;
  /** If this is a read-only view, the transaction that it belongs to. That transaction's snapshot may advance. */
  #owner: LocalTxn | undefined;
  #lastMark = 0;
  #isEnded = false;
  #beforeFinalStep: KvMark | undefined;
  #isExported = false;
  /** Set by `assumeEmpty`, until the commit or a rollback. */
  #assumed: { readonly span: Span; readonly otherwise: () => Promise<void> } | undefined;

  constructor(kv: LocalStore, options: BeginOptions, order: number) {
    this.#kv = kv;
    this.#options = options;
    this.#writes = new LocalWrites(kv, options.txnMaxBytes);
    this.#signal = options.signal;
    this.#readTs = options.asOf;
    this.order = order;
    this.group = options.group ?? cancellationOf(options.signal).group;
  }

  /** The timestamps of this store are never ahead of the time of day. */
  get snapshotTime(): SessionTxn['snapshotTime'] {
    const ts = this.#readTs;
    return ts === undefined ? undefined : { ms: this.#kv.timeOf(ts), ts };
  }

  readonly isTimeBehind = false;
  readonly hasSeveralRanges = false;
  readonly hasMissedLockWait = false;
  readonly hasDeferred = false;
  readonly presumptions = undefined;
  readonly sources: KvSources = { readPast: ignore, forgetPast: ignore, forgetAll: ignore };

  get needsExactReads(): boolean {
    return this.#options.isQuery !== true && this.#options.asOf === undefined;
  }

  mayCatchErrors(): boolean {
    return this.#options.hasSavepoints?.() === true;
  }

  get snapshotTs(): Timestamp | undefined {
    return this.#readTs;
  }

  takeSnapshot(): Timestamp {
    return this.#snapshot();
  }

  pinSnapshot(): Timestamp {
    this.#isExported = true;
    return this.#snapshot();
  }

  dependOnColumns(tableIds: readonly number[]): void {
    this.#wholeRows = [...new Set([...this.#wholeRows, ...tableIds])];
  }

  guardSnapshot(keys: readonly Key[]): void {
    this.#guards = keys;
  }

  get lockCount(): number {
    return this.#unlocks.length;
  }

  holdSnapshot(): void {
    this.#isHeld = true;
  }

  get txnId(): string {
    return String(this.order);
  }

  beginStatement(statement: object): void {
    this.#statements.push({ from: this.#reads.length, statement });
  }

  #addRead({ start, end }: Span, filter: ReadFilter | undefined): void {
    const candidates = filter?.candidates;
    if (candidates === undefined) {
      this.#reads.push({ start, end, filter });
      return;
    }
    candidates.add({ start, end }, filter);
    if (this.#reads.some((read) => read.candidates === candidates)) return;
    this.#reads.push({ start: KEY_MIN, end: KEY_MIN, candidates });
  }

  /** Returns the first read that has changed, and its position in `#reads`. */
  #firstChanged(
    from: Timestamp,
    to: Timestamp,
    select: (read: Read, at: number) => readonly Read[] = (read) => [read],
  ): readonly [Span, number] | undefined {
    for (const [at, entry] of this.#reads.entries()) {
      const reads = entry.candidates?.toValidate() ?? [entry];
      const changed = reads
        .flatMap((read) => select(read, at))
        .find((read) => this.#hasChanged(read, from, to));
      if (changed !== undefined) return [changed, at];
    }
    return undefined;
  }

  #endVoidClaims(): void {
    const scans = this.#reads.flatMap(({ candidates }) => candidates ?? []);
    for (const claim of CandidateReads.voidClaims(scans, (span) => this.#writes.keysIn(span))) {
      claim.isClaim = false;
      const to = this.#snapshot();
      if (claim.unvalidated().some((read) => this.#hasChanged(read, claim.firstTs ?? to, to))) {
        throw new ReadConflict();
      }
    }
  }

  #conflictOn(
    [read, at]: readonly [Span, number],
    to: Timestamp,
    from = this.#snapshot(),
  ): ReadConflict {
    return new ReadConflict(
      this.#kv.changedKey(read, from, to) ?? read.start,
      this.#statements.findLast((each) => each.from <= at)?.statement,
      read,
    );
  }

  tableUses(): readonly TableUse[] {
    return [...this.#tables].map((tableId) => {
      const span = tableSpan(tableId);
      const isIn = (key: string): boolean => key !== span.start && spanContains(span, key as Key);
      if (this.#writes.fences.has(tableId)) return { tableId, how: 'schema changed' };
      if (this.#writes.keysIn(span).some(isIn)) return { tableId, how: 'written' };
      const hasLocked = this.#kv.locks.keysOf(this).some(isIn);
      return { tableId, how: hasLocked ? 'locked rows' : 'read' };
    });
  }

  get hasWrites(): boolean {
    return this.#writes.rows.size > 0 || this.#writes.fences.size > 0;
  }

  /** `LocalKv` never defers an update until the commit. */
  mayDefer(): boolean {
    return false;
  }

  tryDefer(): boolean {
    return false;
  }

  get(
    k: Key,
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Uint8Array | undefined> {
    return this.#kv.answer(() => this.#get(k, table, filter));
  }

  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<(Uint8Array | undefined)[]> {
    return this.#kv.answer(() => keys.map((k) => this.#get(k, table, filter)));
  }

  getVersions(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<(KvVersion | undefined)[]> {
    return this.#kv.answer(() =>
      keys.map((k) => {
        const value = this.#get(k, table);
        const ts = this.wrote(k) ? undefined : this.#kv.read(k, this.#snapshot())?.ts;
        return value && { value, ts };
      }),
    );
  }

  /** Returns a view that shares this transaction's snapshot and read set, but sees only the writes made so far. */
  view(): KvReads {
    const viewed = new LocalTxn(this.#kv, this.#options, this.order);
    viewed.#owner = this;
    viewed.#reads = this.#reads;
    viewed.#tables = this.#tables;
    viewed.#writes = this.#writes.copyForReading();
    return viewed;
  }

  wrote(k: Key): boolean {
    return this.#writes.rows.get(k) !== undefined;
  }

  trackWrites(): (k: Key) => boolean {
    const { rows } = this.#writes.copyForReading();
    return (k) => this.#writes.rows.get(k) !== rows.get(k);
  }

  haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]> {
    return this.#kv.answer(() =>
      keys.map((k) => {
        const own = this.#writes.rows.get(k);
        if (own !== undefined) return own !== null;
        const exists = this.#get(k, table) !== undefined;
        if (exists) this.#reads.splice(-1, 1, existenceCheckOf(k));
        return exists;
      }),
    );
  }

  requireRow(k: Key, table: TableFence): MaybePromise<Uint8Array | undefined> {
    return this.#kv.answer(() => {
      const value = this.#get(k, table);
      if (value === undefined || this.wrote(k)) return value;
      const check = existenceCheckOf(k);
      this.#reads.splice(-1, 1, check);
      this.#keptChecks.add(check);
      return value;
    });
  }

  scan(span: Span, table: TableFence | undefined, options: ScanOptions = {}): KvCursor {
    const reverse = options.reverse === true;
    const { filter } = options;
    let from = reverse ? span.end : span.start;
    let left = options.limit ?? Infinity;
    let batchRows = Math.max(1, Math.min(options.expectedRows ?? Infinity, this.#kv.batchRows));
    let isDone = false;
    const next = (): readonly KvRow[] | undefined => {
      this.#checkLive();
      if (isDone || left <= 0) return undefined;
      this.#touch(table, this.#snapshot());
      const rest = reverse ? { start: span.start, end: from } : { start: from, end: span.end };
      // An empty span in the read set would stand for an existence check.
      if (rest.start >= rest.end) return undefined;
      const rows = this.#writes.merged(rest, this.#snapshot(), reverse, Math.min(left, batchRows));
      left -= rows.length;
      const last = rows.at(-1);
      isDone = rows.length < batchRows && left > 0;
      batchRows = Math.min(batchRows * 4, this.#kv.batchRows);
      if (last === undefined || isDone) this.#addRead(rest, filter);
      else if (reverse) this.#addRead({ start: last.key, end: rest.end }, filter);
      else this.#addRead({ start: rest.start, end: keyAfter(last.key) }, filter);
      if (last !== undefined) from = reverse ? last.key : keyAfter(last.key);
      return rows.length === 0 ? undefined : rows;
    };
    return {
      next: () => this.#kv.answer(next),
      close: () => {
        isDone = true;
      },
    };
  }

  /** There are no leaders, so a pushed-down scan leaves all its spans to the caller. */
  get atLeaders(): LeaderReads {
    return {
      maySpread: () => false,
      scan: (spans, table, _program, filter) => {
        this.#touch(table, this.#snapshot());
        for (const span of spans) this.#addRead(span, filter);
        const pieces = spans.map((span) => ({ kind: 'span', span }) as const);
        return { next: () => pieces.shift(), close: ignore };
      },
    };
  }

  prefetch(): void {
    // All rows are local.
  }

  prefetcher(): undefined {
    return undefined;
  }

  peek(keys: readonly Key[]): (Uint8Array | undefined)[] {
    return keys.map((key) => this.#writes.newest(key, this.#snapshot()));
  }

  largeValues(references: readonly LargeValue[]): Uint8Array[] {
    assert(references.length === 0, 'this store keeps its rows whole');
    return [];
  }

  lockConstraintKeys(): boolean {
    return false;
  }

  seal(): void {
    // Its commit validates, as in a block that asks for SERIALIZABLE.
  }

  readonly hasSeals = false;

  noteCommit(): void {
    // It has no seals.
  }

  readonly hasSkippedWait = false;

  /** The caller then checks the newest version. */
  matchesFence(): boolean {
    return false;
  }

  tryPassLocks(): boolean {
    return true;
  }

  confirmLocks(): void {
    // No lock is optimistic.
  }

  get spareLocks(): KvSpareLocks {
    return { lockCount: this.lockCount, releaseCount: 0, add: ignore, keep: ignore };
  }

  releaseSpareLocks(): void {
    // They are kept until the transaction ends.
  }

  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    // Locking rows also takes a shared lock on the schema fence, so that schema changes wait for this transaction.
    const shared = table === undefined ? undefined : this.#shareFence(table.tableId, options);
    return thenMaybe(shared, () => this.#lockFrom(keys, 0, table, options));
  }

  #shareFence(tableId: number, options: LockOptions): MaybePromise<void> {
    const fence = fenceKey(tableId, '' as Key);
    if (this.#tryLock(fence, 'share')) return undefined;
    return this.#lockKey(fence, { ...options, strength: 'share' });
  }

  lockSkipLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    { strength, limit, accepts, skippedFilter }: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult> {
    return this.#kv.answer(() => {
      this.#touch(table, TS_MAX);
      const taken: number[] = [];
      const skipped: number[] = [];
      let tried = 0;
      for (; tried < keys.length && taken.length < limit; tried++) {
        const key = keys[tried] as Key;
        const mark = this.#unlocks.length;
        if (!this.#tryLock(key, strength)) {
          if (skippedFilter !== undefined) this.#addRead(pointSpan(key), skippedFilter);
          skipped.push(tried);
          continue;
        }
        const value = this.#writes.newest(key, TS_MAX);
        const isChanged = (this.#kv.read(key, TS_MAX)?.ts ?? 0) > this.#snapshot();
        const isUnknown = isChanged && accepts === undefined;
        const isWanted = !isUnknown && value !== undefined && accepts?.(tried, value) !== false;
        if (!isWanted) while (this.#unlocks.length > mark) this.#unlocks.pop()?.undo();
        if (isUnknown) {
          throw new KvError(
            'snapshot_moved',
            'another transaction changed a row that SKIP LOCKED selected',
          );
        }
        if (isChanged) this.#moveSnapshot();
        if (!isWanted) continue;
        this.#reads.push(pointSpan(key));
        taken.push(tried);
      }
      return { taken, skipped, tried };
    });
  }

  put(k: Key, value: Uint8Array, table: TableFence | undefined): MaybePromise<void> {
    return this.#kv.answer(() => this.#write(k, value, table));
  }

  delete(k: Key, table: TableFence | undefined): MaybePromise<void> {
    return this.#kv.answer(() => this.#write(k, null, table));
  }

  putPacked(part: PackedPart, table: TableFence | undefined): MaybePromise<void> {
    return eachMaybe(unpacked(part), ({ key, value }) => this.put(key, value, table));
  }

  newKeySet(): KvKeySet {
    const keys = new Set<Key>();
    return { has: (k) => keys.has(k), add: (k) => void keys.add(k), close: () => keys.clear() };
  }

  async putUnchanged(parts: readonly PackedPart[], table: TableFence): Promise<boolean> {
    const all = parts.flatMap(unpacked);
    const rows = all.filter(
      ({ key }) => !this.#hasChanged(pointSpan(key), this.#snapshot(), TS_MAX),
    );
    for (const { key, value } of rows) {
      this.#reads.push(pointSpan(key));
      await this.put(key, value, table);
    }
    return rows.length === all.length;
  }

  async lockTable(tableId: number, options: LockOptions): Promise<void> {
    await this.#lockKey(fenceKey(tableId, '' as Key), options);
    this.#tables.add(tableId);
    const isPinned = this.#isExported || this.#options.asOf !== undefined;
    const isHeld = this.#isHeld || this.#guards !== undefined;
    if (isHeld && !this.#kv.hasFenceChanged(tableId, this.#snapshot(), TS_MAX)) return;
    if (options.strength !== 'key share') this.#moveSnapshot();
    else if (!isPinned) await this.tryAdvance();
  }

  async shareParents(tableIds: readonly number[], { timeoutMs }: LockOptions): Promise<void> {
    for (const tableId of tableIds) {
      const options = { strength: 'share', wait: 'block', timeoutMs } as const;
      await this.#lockKey(fenceKey(tableId, '' as Key), options);
    }
  }

  async lockParent(tableId: number, options: LockOptions): Promise<() => Promise<boolean>> {
    await this.lockTable(tableId, options);
    return () => Promise.resolve(true);
  }

  async bumpFence(fence: NewFence, options: LockOptions): Promise<void> {
    const { tableId } = fence;
    if (fence.skipsLock !== true) await this.#lockKey(fenceKey(tableId, '' as Key), options);
    this.#tables.add(tableId);
    if (this.#kv.hasFenceChanged(tableId, this.#snapshot(), TS_MAX)) this.#moveSnapshot();
    this.#writes.setFence(fence);
  }

  mark(): KvMark {
    this.#wasHeldAtMark = this.#isHeld;
    this.#lastMark = this.#reads.length;
    return {
      writeSeq: this.#writes.count,
      readCount: this.#reads.length,
      lockCount: this.#unlocks.length,
      holdsSnapshot: this.#isHeld,
      guards: this.#guards,
      wholeRowCount: (this.#wholeRowsAtMark = this.#wholeRows.length),
    };
  }

  rollbackTo(mark: KvMark): void {
    this.#assumed = undefined;
    this.#writes.undoTo(mark.writeSeq);
    for (const read of this.#reads.splice(mark.readCount)) {
      read.candidates?.dropFilters();
      this.#reads.push(read.filter === undefined ? read : { start: read.start, end: read.end });
    }
    while (this.#unlocks.length > mark.lockCount) this.#unlocks.pop()?.undo();
  }

  whenUnlocked(): void {
    // Locks are released synchronously, so there is nothing to wait for.
  }

  get readCount(): number {
    return this.#reads.length;
  }

  dependOn(span: Span): void {
    this.#reads.push(span);
  }

  assumeConfirmed(): void {
    throw new Error('a local store answers no read without a confirmation');
  }

  assumeEmpty(span: Span, otherwise: () => Promise<void>): Promise<boolean> {
    const isEmpty = this.#writes.merged(span, this.#snapshot(), false, 1).length === 0;
    if (isEmpty) this.#assumed = { span, otherwise };
    return Promise.resolve(isEmpty);
  }

  forgetReads({ readCount }: Pick<KvMark, 'readCount'>, within?: Span): void {
    const kept = this.#reads.splice(readCount).filter((span) => {
      return this.#keptChecks.has(span) || (within !== undefined && !spanCovers(within, span));
    });
    this.#reads.push(...kept);
  }

  restart(mark: KvMark): Promise<void> {
    if (this.#options.asOf !== undefined) {
      return Promise.reject(
        new KvError('conflict', 'a historical read cannot advance to a newer snapshot'),
      );
    }
    this.#writes.undoTo(mark.writeSeq);
    this.forgetReads(mark);
    this.#lastMark = mark.readCount;
    this.#guards = mark.guards;
    this.#wholeRows = this.#wholeRows.slice(0, mark.wholeRowCount ?? 0);
    this.#isHeld = this.#wasHeldAtMark = mark.holdsSnapshot === true;
    try {
      if (this.#readTs !== undefined) this.#moveSnapshot();
      return Promise.resolve();
    } catch (error) {
      return Promise.reject(error instanceof Error ? error : new Error(String(error)));
    }
  }

  ownWrites(span: Span): readonly KvWrite[] {
    return this.#writes.firstBatchIn(span);
  }

  tryAdvance(to?: Timestamp): Promise<ReadConflict | undefined> {
    this.mark();
    try {
      this.#moveSnapshot(undefined, to);
      return Promise.resolve(undefined);
    } catch (error) {
      if (error instanceof ReadConflict) return Promise.resolve(error);
      throw error;
    }
  }

  findChangedRead(selection: ReadSelection, ts: Timestamp): Promise<ReadConflict | undefined> {
    const lockedBy = (count: number): Key[] => this.#unlocks.slice(0, count).map(({ key }) => key);
    const select = (read: Read, at: number): readonly Read[] => {
      const statement = this.#statements.findLast((each) => each.from <= at)?.statement;
      return selectReads([{ isByLock: false, ...read, statement }], selection, lockedBy);
    };
    const changed = this.#snapshot() > ts ? this.#firstChanged(ts, TS_MAX, select) : undefined;
    return Promise.resolve(changed && this.#conflictOn(changed, TS_MAX, ts));
  }

  get hasUsedTables(): boolean {
    return this.#tables.size > 0;
  }

  beginReplay(): Promise<StateBeforeReplay> {
    const writes = this.#writes;
    const reads = [this.#reads, this.#statements, this.#tables, this.#lastMark] as const;
    const from = this.#snapshot();
    this.#writes = new LocalWrites(this.#kv, this.#options.txnMaxBytes);
    [this.#reads, this.#statements, this.#tables, this.#lastMark] = [[], [], new Set(), 0];
    const [isHeld, guards, wholeRows] = [this.#isHeld, this.#guards, this.#wholeRows];
    this.#wholeRows = [];
    this.#guards = undefined;
    this.#isHeld = this.#wasHeldAtMark = false;
    this.#readTs = this.#kv.now();
    return Promise.resolve({
      keep: () => undefined,
      undo: () => {
        this.#writes = writes;
        this.#wholeRows = wholeRows;
        [this.#reads, this.#statements, this.#tables, this.#lastMark] = reads;
        this.#isHeld = this.#wasHeldAtMark = isHeld;
        this.#guards = guards;
        this.#readTs = from;
      },
    });
  }

  /** Unlike a cluster's transaction, this one keeps the step's locks while its commit waits for a table lock. */
  async runFinalStep(step: () => MaybePromise<void>): Promise<void> {
    this.#beforeFinalStep = this.mark();
    try {
      await step();
    } catch (error) {
      if (isStaleSnapshot(error)) this.#undoFinalStep();
      throw error;
    }
  }

  #undoFinalStep(): void {
    const mark = this.#beforeFinalStep;
    this.#beforeFinalStep = undefined;
    if (mark === undefined) return;
    this.rollbackTo(mark);
    this.forgetReads(mark);
  }

  commit(mayReplay = false): MaybePromise<Timestamp> {
    this.#checkLive();
    if (!this.hasWrites) {
      this.rollback();
      return this.#kv.now();
    }
    const waiting = this.#waitForFences();
    const attempt = (): Timestamp | undefined => this.#commitNow(mayReplay);
    return thenMaybe(
      waiting === undefined ? this.#kv.answer(attempt) : waiting.then(attempt),
      (ts) => ts ?? this.#commitOtherwise(mayReplay),
    );
  }

  /** Does the work that replaces a wrong assumption, and commits again. */
  async #commitOtherwise(mayReplay: boolean): Promise<Timestamp> {
    const { otherwise } = must(this.#assumed);
    this.#assumed = undefined;
    try {
      await this.runFinalStep(otherwise);
    } catch (error) {
      if (!mayReplay || !isStaleSnapshot(error)) this.rollback();
      throw error;
    }
    return this.commit(mayReplay);
  }

  rollback(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#kv.locks.releaseAll(this);
  }

  listenTo(signal: AbortSignal): void {
    this.#signal = signal;
  }

  /** Returns undefined, having done nothing, if the span of `assumeEmpty` has changed. */
  #commitNow(mayReplay: boolean): Timestamp | undefined {
    const from = this.#snapshot();
    if (this.#assumed !== undefined && this.#hasChanged(this.#assumed.span, from, TS_MAX))
      return undefined;
    this.#assumed = undefined;
    let staysOpen = false;
    try {
      this.#endVoidClaims();
      const changed = this.#firstChanged(from, TS_MAX);
      if (changed !== undefined) throw this.#conflictOn(changed, TS_MAX);
      for (const tableId of this.#tables) {
        const planned = this.#writes.fences.has(tableId)
          ? undefined
          : this.#writes.planned.get(tableId);
        const isOld = planned !== undefined && planned !== this.#kv.fenceAt(tableId, TS_MAX);
        if (isOld || this.#kv.hasInvalidatedReads(tableId, from, TS_MAX, this.#wholeRows)) {
          throw new ReadConflict();
        }
      }
      return this.#kv.install(this.#writes.rows.entries(), this.#writes.fences.values());
    } catch (error) {
      staysOpen = mayReplay && isStaleSnapshot(error);
      throw error;
    } finally {
      if (staysOpen) this.#undoFinalStep();
      else this.rollback();
    }
  }

  /** COMMIT waits for locks on schema fences, but not for row locks (TXN-14). */
  #waitForFences(): Promise<void> | undefined {
    const blocked = [...this.#tables].filter((id) => {
      return this.#kv.locks.holders(fenceKey(id, '' as Key), this).length > 0;
    });
    if (blocked.length === 0) return undefined;
    const options: LockOptions = { strength: 'share', wait: 'block', timeoutMs: 0 };
    const lockAll = async (): Promise<void> => {
      for (const id of blocked) await this.#lockKey(fenceKey(id, '' as Key), options);
    };
    return lockAll().catch((error: unknown) => {
      this.rollback();
      throw error;
    });
  }

  #hasChanged(read: Span, from: Timestamp, to: Timestamp): boolean {
    if (!isExistenceCheck(read)) return this.#kv.changedKey(read, from, to) !== undefined;
    return (this.#kv.read(read.start, to)?.value ?? null) === null;
  }

  #snapshot(): Timestamp {
    this.#checkLive();
    if (this.#owner !== undefined) return this.#owner.#snapshot();
    this.#readTs ??= this.#kv.now();
    return this.#readTs;
  }

  #get(k: Key, table: TableFence | undefined, filter?: ReadFilter): Uint8Array | undefined {
    const ts = this.#snapshot();
    this.#touch(table, ts);
    this.#addRead(pointSpan(k), filter);
    return this.#writes.newest(k, ts);
  }

  #write(k: Key, value: Uint8Array | null, table: TableFence | undefined): void {
    this.#touch(table, undefined);
    this.#writes.set(k, value, table);
  }

  #touch(table: TableFence | undefined, ts: Timestamp | undefined): void {
    if (this.#signal.aborted) throw new KvError('cancelled', 'cancelled');
    if (table === undefined) return;
    const isChecked = ts !== undefined && !this.#writes.fences.has(table.tableId);
    if (isChecked) this.#kv.checkFence(table, ts);
    this.#tables.add(table.tableId);
  }

  #lockFrom(
    keys: readonly Key[],
    index: number,
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]> {
    this.#checkLive();
    for (let i = index; i < keys.length; i++) {
      const k = keys[i] as Key;
      if (this.#tryLock(k, options.strength)) continue;
      if (options.wait === 'nowait') throw new KvError('lock_not_available', 'the row is locked');
      return this.#lockKey(k, options).then(() => this.#lockFrom(keys, i + 1, table, options));
    }
    return this.#kv.answer(() => this.#readLocked(keys, table, options));
  }

  #tryLock(k: Key, strength: LockStrength): boolean {
    const before = this.#kv.locks.strengthOf(k, this);
    if (!this.#kv.locks.tryLock(k, this, strength)) return false;
    this.#noteLocked(k, before);
    return true;
  }

  #noteLocked(k: Key, before: LockStrength | undefined): void {
    const { locks } = this.#kv;
    if (before === undefined) this.#unlocks.push({ key: k, undo: () => locks.release(k, this) });
    else if (before !== locks.strengthOf(k, this)) {
      this.#unlocks.push({ key: k, undo: () => locks.weaken(k, this, before) });
    }
  }

  async #lockKey(k: Key, options: LockOptions): Promise<void> {
    this.#snapshot();
    if (this.#tryLock(k, options.strength)) return;
    if (options.wait === 'nowait') throw new KvError('lock_not_available', 'the key is locked');
    const before = this.#kv.locks.strengthOf(k, this);
    this.waitCount++;
    await this.#kv.locks.wait(k, this, options.strength, {
      timeoutMs: options.timeoutMs,
      signal: this.#signal,
      after: (delayMs, fn) => this.#kv.after(delayMs, fn),
      onWait: (key, holders) => this.#kv.onWait(key, this, holders),
    });
    this.#noteLocked(k, before);
  }

  #readLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): LockedRow[] {
    const before = this.#snapshot();
    const isKnown = table === undefined || this.#tables.has(table.tableId);
    this.#touch(table, TS_MAX);
    const isNewer = keys.some((k) => (this.#kv.read(k, TS_MAX)?.ts ?? 0) > before);
    // A locking read uses the newest schema, so its snapshot must advance past the change that created that schema.
    const isChanged =
      table !== undefined && this.#kv.hasFenceChanged(table.tableId, before, TS_MAX);
    if (isNewer || isChanged) this.#moveSnapshot(isKnown ? undefined : table.tableId);
    return keys.map((k) => {
      this.#reads.push({ ...pointSpan(k), isByLock: options.ignoresValues !== true });
      return { key: k, value: this.#writes.newest(k, this.#snapshot()) };
    });
  }

  /**
   * Advances the snapshot. TXN-13: everything read so far must be unchanged at the new snapshot. `fresh` is a table
   * that has not been read yet, and so needs no check.
   */
  #moveSnapshot(fresh?: number, target?: Timestamp): void {
    const from = this.#snapshot();
    const to = target ?? this.#kv.now();
    if (this.#isExported && to > from) {
      const message =
        'a transaction that has exported its snapshot cannot advance to a newer snapshot';
      throw new KvError('conflict', message);
    }
    if (this.#isHeld && to > from) {
      if (this.#wasHeldAtMark) throw new ReadConflict();
      throw new KvError('snapshot_moved', 'the statement has to restart');
    }
    if (this.#guards?.some((key) => this.#hasChanged(pointSpan(key), from, to)))
      throw new ReadConflict();
    const changed = this.#firstChanged(from, to);
    if (changed !== undefined) {
      if (changed[1] < this.#lastMark) throw this.#conflictOn(changed, to);
      throw new KvError('snapshot_moved', 'the statement has to restart');
    }
    for (const tableId of this.#tables) {
      if (this.#writes.fences.has(tableId) || tableId === fresh) continue;
      const earlier = this.#wholeRows.slice(0, this.#wholeRowsAtMark);
      if (this.#kv.hasInvalidatedReads(tableId, from, to, earlier)) throw new ReadConflict();
      if (this.#kv.hasInvalidatedReads(tableId, from, to, this.#wholeRows))
        throw new KvError('snapshot_moved', 'the statement has to restart');
    }
    this.#readTs = to;
  }

  #checkLive(): void {
    if (this.#isEnded) throw new KvError('cancelled', 'the transaction has ended');
  }
}
