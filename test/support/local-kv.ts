/**
 * An in-process `KvClient`, which serves as the executable specification of base/kv/kv-client.ts. It has MVCC
 * versions in a sorted map, snapshots by timestamp, FIFO locks with deadlock detection, read validation at commit, and
 * schema fences. Its range directory only records splits.
 *
 * A call returns synchronously unless it waits for a lock. With `isAsync`, every call returns a promise, so that tests
 * cover both code paths of the callers.
 *
 * Not implemented: shared locks for retried transactions (which only help progress), two-phase commit, and garbage
 * collection.
 */
import type { SpaceAdmin } from '../../base/kv/space-admin.ts';
import { BTree } from './btree.ts';
import { nodeId, rangeId } from '../../base/ids.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Key, Span } from '../../base/span.ts';
import { fenceKey, tablePrefix } from '../../base/kv/keyspace.ts';
import { KEY_MAX, KEY_MIN, spanContains, spansOverlap } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_MAX, TS_ZERO, addMs, timestampOfUnixMs, unixMsOf } from '../../base/timestamp.ts';
import type {
  KvClient,
  LatestGet,
  LatestScan,
  NodeInfo,
  RangeInfo,
} from '../../base/kv/kv-client.ts';
import type {
  BeginOptions,
  KvRow,
  NewFence,
  ScanOptions,
  SessionTxn,
  TableFence,
} from '../../base/kv/kv-txn.ts';
import { ANY_TABLE } from '../../base/kv/kv-txn.ts';
import type {
  HeldAdvisoryLock,
  AdvisoryLockOptions,
  KvAdvisoryLock,
} from '../../base/kv/kv-advisory-lock.ts';
import type { LockQueue } from '../../base/kv/lock-queue.ts';
import { KvError, SchemaMismatch } from '../../base/kv/kv-errors.ts';
import { LocalFeed } from './local-kv-feed.ts';
import type { FeedChange, FeedOptions, KvFeed } from '../../base/kv/kv-feed.ts';
import { ProtectionRows } from '../../base/kv/protection-rows.ts';
import { LocalAdvisoryLock } from './local-kv-advisory-locks.ts';
import { LocalLocks } from './local-kv-locks.ts';
import type { LockOwner } from './local-kv-locks.ts';
import { LocalTxn } from './local-kv-txn.ts';
import type { LocalStore } from './local-kv-store.ts';
import { localCluster } from './local-cluster.ts';
import type { FilterDecoder, FilteredRead, VersionsOf } from '../../base/kv/read-filter.ts';
import { FILTER_STEPS_MAX, isUnaffected } from '../../base/kv/read-filter.ts';
import { ContentionTracker } from '../../base/contention/contention-tracker.ts';
import { NO_PEERS } from './no-peers.ts';
import { RELEASE_VERSION } from '../../base/version.ts';
import type { BoundProgram, ProgramCommit } from '../../base/kv/row-programs.ts';
import { shortcutsWithout } from '../../base/shortcuts.ts';
import { ClockHistory } from '../../base/kv/clock-history.ts';

export interface Version {
  readonly ts: Timestamp;
  /** Null for a tombstone. */
  readonly value: Uint8Array | null;
}

export interface LocalKvOptions {
  /** Makes every call return a promise. */
  readonly isAsync?: boolean;
  readonly nodeId?: number;
  readonly after?: (delayMs: number, fn: () => void) => { cancel(): void };
  readonly onWait?: (key: string, waiter: LockOwner, holders: readonly LockOwner[]) => void;
  /** Rows per scan batch. This is also the most rows that a latest scan returns. */
  readonly batchRows?: number;
  readonly startTs?: number;
  /** The wall clock in Unix milliseconds. Set it if timestamps must correspond to real time. */
  readonly wallMs?: () => number;
}

interface LocalRange {
  readonly id: RangeId;
  generation: number;
  readonly start: Key;
  leader: NodeId;
}

const BATCH_ROWS = 1000;

export class LocalKv implements KvClient, LocalStore {
  readonly shortcuts = shortcutsWithout();
  readonly usesLeases = false;
  readonly peers = NO_PEERS;
  /** There is no other node that could miss a change of the roles. */
  readonly revocations = {
    mark: TS_ZERO,
    publish: () => Promise.resolve(),
    gather: () => undefined,
  };
  /** Local transactions neither reserve nor defer, so this stays empty. */
  readonly contention = new ContentionTracker(
    { clock: { wallMs: () => 0 }, scheduler: { defer: queueMicrotask } },
    { deferAfterWaits: Infinity },
  );
  readonly readEvidence = { copy: () => [], inherit: () => undefined };
  readonly protections: ProtectionRows = new ProtectionRows(this);
  readonly nodeId: NodeId;
  readonly locks = new LocalLocks();
  readonly cluster = localCluster(this);
  /** Purging erases all versions immediately, so dropped data has no history. */
  readonly space: SpaceAdmin = {
    keptHistory: () => [],
    purge: (spans) => {
      for (const span of spans) {
        this.visit(span, TS_MAX, false, (key) => {
          for (const version of this.#versions.get(key) ?? [])
            Object.assign(version, { value: null });
          return true;
        });
      }
      return Promise.resolve({ isRemoved: spans.map(() => true), silent: [] });
    },
    vacuum: () => Promise.resolve(),
    checkLargeValues: () => Promise.resolve([]),
  };
  /** Feeds that are waiting. Virtual time may stand still, so a commit has to wake them. */
  readonly commitWaiters = new Set<() => void>();
  readonly holds = new Set<LocalAdvisoryLock>();
  readonly #options: LocalKvOptions;
  /** The versions of each key, oldest first. No list is empty. */
  #decodeFilter: FilterDecoder | undefined;
  readonly #versions = new BTree<string, Version[]>();
  /** The schema versions of each table, oldest first. */
  readonly #fences = new Map<number, (NewFence & { readonly ts: Timestamp })[]>();
  readonly #ranges: LocalRange[];
  #clock: number;
  #order = 0;
  #unique = 0n;

  constructor(options: LocalKvOptions = {}) {
    this.#options = options;
    this.nodeId = nodeId(options.nodeId ?? 1);
    this.#clock = options.startTs ?? 1;
    this.#ranges = [{ id: rangeId(1), generation: 1, start: KEY_MIN, leader: this.nodeId }];
  }

  get batchRows(): number {
    return this.#options.batchRows ?? BATCH_ROWS;
  }

  begin(options: BeginOptions): SessionTxn {
    return new LocalTxn(this, options, ++this.#order);
  }

  feed(options: FeedOptions): KvFeed {
    return new LocalFeed(this, options);
  }

  latestGet(k: Key, table: TableFence): MaybePromise<Uint8Array | undefined> {
    return this.answer(() => {
      this.checkFence(table, TS_MAX);
      return this.read(k, TS_MAX)?.value ?? undefined;
    });
  }

  voterTerm(): undefined {
    return undefined;
  }

  latestGets(gets: readonly LatestGet[]): MaybePromise<readonly (Uint8Array | undefined)[]> {
    return this.answer(() => {
      for (const { table } of gets) if (table !== undefined) this.checkFence(table, TS_MAX);
      return gets.map(({ key }) => this.read(key, TS_MAX)?.value ?? undefined);
    });
  }

  latestScan(
    span: Span,
    table: TableFence | undefined,
    options: ScanOptions,
  ): MaybePromise<LatestScan> {
    return this.answer(() => {
      if (table !== undefined) this.checkFence(table, TS_MAX);
      const isOneRange = this.#ranges.filter((range) =>
        spansOverlap(this.#spanOf(range), span),
      ).length;
      const limit = Math.min(options.limit ?? Infinity, this.batchRows);
      const rows: KvRow[] = [];
      const isAll = this.visit(span, TS_MAX, options.reverse === true, (key, value) => {
        if (rows.length === limit) return false;
        rows.push({ key, value });
        return true;
      });
      const isEnough = isAll || rows.length === options.limit;
      return { rows, isComplete: isEnough && isOneRange === 1 };
    });
  }

  largeValues(): never {
    throw new Error('this store keeps its rows whole');
  }

  advisoryLock(name: string, options: AdvisoryLockOptions): KvAdvisoryLock {
    return new LocalAdvisoryLock(this, ++this.#order, name, options);
  }

  clusterVersion(): number {
    return RELEASE_VERSION;
  }

  leaderOf(): NodeId {
    return this.nodeId;
  }

  verifyAdvisoryLocks(): undefined {
    return undefined;
  }

  checkAdvisoryLocks(): void {
    // A single node cannot be partitioned, so it never loses its advisory locks.
  }

  listAdvisoryLocks(): Promise<readonly HeldAdvisoryLock[]> {
    return Promise.resolve([...this.holds].map((hold) => hold.describe()));
  }

  lockQueues(): readonly LockQueue[] {
    return this.locks.queues();
  }

  txnIds(): ReadonlyMap<unknown, readonly string[]> {
    return this.locks.idsByGroup();
  }

  wakeNodes(): void {
    // There are no other nodes to wake.
  }

  onWake(): void {
    // There are no other nodes that could wake this one.
  }

  uniqueInt(): bigint {
    return ++this.#unique;
  }

  sizeOf(span: Span): Promise<number> {
    let bytes = 0;
    this.visit(span, TS_MAX, false, (key, value) => {
      bytes += key.length + value.length;
      return true;
    });
    return Promise.resolve(bytes);
  }

  splitAt(k: Key): Promise<void> {
    const index = this.#ranges.findLastIndex((range) => range.start <= k);
    const range = this.#ranges[index];
    if (range === undefined || range.start === k) return Promise.resolve();
    range.generation++;
    const id = rangeId(this.#ranges.length + 1);
    const right = { id, generation: range.generation, start: k, leader: range.leader };
    this.#ranges.splice(index + 1, 0, right);
    return Promise.resolve();
  }

  listRanges(span: Span): Promise<RangeInfo[]> {
    const found = this.#ranges.filter((range) => spansOverlap(this.#spanOf(range), span));
    return Promise.resolve(
      found.map((range) => ({
        rangeId: range.id,
        generation: range.generation,
        ...this.#spanOf(range),
        replicas: [this.nodeId],
        leader: range.leader,
        sizeBytes: 0,
      })),
    );
  }

  schemaChangesSince(ts: Timestamp): readonly number[] {
    return [...this.#fences.keys()].filter((id) => this.hasFenceChanged(id, ts, TS_MAX));
  }

  isUnchanged(spans: readonly Span[], from: Timestamp, to: Timestamp): Promise<boolean> {
    return Promise.resolve(spans.every((span) => this.changedKey(span, from, to) === undefined));
  }

  onSchemaChange(): void {
    // There are no other nodes that could change the schema.
  }

  onReadFilter(decoder: FilterDecoder): void {
    this.#decodeFilter = decoder;
  }

  onScanProgram(): void {
    // There are no other nodes that could send a scan.
  }

  onProgram(): void {
    // There are no other nodes that could send a row program.
  }

  /**
   * Runs the program as a single-statement transaction. Refuses it if it would have to wait or has a serialization
   * conflict, and always with `isAsync`.
   */
  runAtLeader(program: BoundProgram, signal: AbortSignal): MaybePromise<ProgramCommit | undefined> {
    if (this.#options.isAsync === true) return undefined;
    const txn = this.begin({ txnMaxBytes: Infinity, signal });
    const committed = (ts: Timestamp): ProgramCommit => ({ ts, isLocal: true });
    const refused = (error?: unknown): ProgramCommit | undefined => {
      txn.rollback();
      if (error !== undefined && !(error instanceof KvError)) throw error as Error;
      return undefined;
    };
    try {
      const hasRun = program.run(txn);
      if (hasRun instanceof Promise) hasRun.catch(() => undefined);
      if (hasRun !== true) return refused();
      const ts = txn.commit();
      return ts instanceof Promise ? ts.then(committed, refused) : committed(ts);
    } catch (error) {
      return refused(error);
    }
  }

  runAllAtLeader(
    programs: readonly BoundProgram[],
    signal: AbortSignal,
  ): Promise<ProgramCommit | undefined>[] {
    let before: Promise<unknown> = Promise.resolve(true);
    return programs.map((program) => {
      const next = before.then(
        (done) => (done === undefined ? undefined : this.runAtLeader(program, signal)),
        () => undefined,
      );
      before = next;
      return next;
    });
  }

  replicasOf(): readonly NodeId[] {
    return [this.nodeId];
  }

  /** Nothing is ever collected. */
  keepVersions(): { close(): void } {
    return { close: () => undefined };
  }

  leaseKeys(): undefined {
    return undefined;
  }

  admitsWriters(parents: readonly number[]): boolean {
    return parents.every((id) => this.locks.isShareable(fenceKey(id, '' as Key)));
  }

  isInOneRange(): boolean {
    return true;
  }

  nodes(): readonly NodeInfo[] {
    return [{ nodeId: this.nodeId, isUp: true, locality: undefined }];
  }

  transferLeader(id: RangeId, to: NodeId): Promise<void> {
    const range = this.#ranges.find((r) => r.id === id);
    if (range === undefined || to !== this.nodeId) {
      return Promise.reject(new KvError('unavailable', `no replica of range ${id} on node ${to}`));
    }
    return Promise.resolve();
  }

  // -- Methods used by LocalTxn -------------------------------------------------------------------------------

  answer<T>(fn: () => T): MaybePromise<T> {
    if (this.#options.isAsync !== true) return fn();
    return Promise.resolve().then(fn);
  }

  now(): Timestamp {
    const { wallMs } = this.#options;
    if (wallMs !== undefined) this.#clock = Math.max(this.#clock, timestampOfUnixMs(wallMs()));
    return this.#clock as Timestamp;
  }

  /** The end of the timestamp's millisecond, or the present if that is earlier. */
  timeOf(ts: Timestamp): number {
    return Math.min(Math.floor(unixMsOf(ts)) + 1, this.#options.wallMs?.() ?? Infinity);
  }

  clockHistory(): ClockHistory {
    const ts = this.now();
    return new ClockHistory([], { ts, wallMs: unixMsOf(ts) });
  }

  timeOfDay(wallMs: number): number {
    return wallMs;
  }

  advanceClock(ts: Timestamp): Promise<void> {
    this.#clock = Math.max(this.#clock, ts);
    return Promise.resolve();
  }

  /** Lags by one second, as a closed timestamp may in a real cluster. */
  closedTime(): Timestamp {
    return addMs(this.now(), -1000);
  }

  read(k: Key, ts: Timestamp): Version | undefined {
    return visibleAt(this.#versions.get(k), ts);
  }

  /**
   * Visits the live rows of a span in order, until `visitor` returns false. Returns true if it reached the end of the
   * span.
   */
  visit(
    span: Span,
    ts: Timestamp,
    reverse: boolean,
    visitor: (key: Key, value: Uint8Array) => boolean,
  ): boolean {
    const entries = reverse
      ? this.#versions.entriesReversed(span.end, undefined, true)
      : this.#versions.entries(span.start);
    for (const [key, versions] of entries) {
      if (reverse ? key < span.start : key >= span.end) break;
      const value = visibleAt(versions, ts)?.value ?? null;
      if (value !== null && !visitor(key as Key, value)) return false;
    }
    return true;
  }

  /** Returns true if any key in the span has a version in (from, to]. */
  changedKey(read: FilteredRead, from: Timestamp, to: Timestamp): Key | undefined {
    const newer = (key: string): Version[] =>
      (this.#versions.get(key) ?? []).filter(({ ts }) => ts > from && ts <= to);
    const versionsOf: VersionsOf = (key) =>
      [this.read(key, from), ...newer(key)].map((version) => version?.value ?? undefined);
    // A snapshot move may not judge an index entry by its row. The other checks validate up to `TS_MAX`.
    const indexedRows = to === TS_MAX ? new Set<Key>() : undefined;
    for (const [key] of this.#versions.entries(read.start)) {
      if (key >= read.end) break;
      if (newer(key).length === 0) continue;
      const bytes = read.filter?.encode();
      const matcher = bytes && this.#decodeFilter?.(bytes, { stepsLeft: FILTER_STEPS_MAX.usual });
      if (!matcher || !isUnaffected(matcher, key as Key, versionsOf, indexedRows))
        return key as Key;
    }
    return undefined;
  }

  /** Returns the versions of the span above `after`, in key order, each with the value that it replaced. */
  changesIn(span: Span, after: Timestamp): FeedChange[] {
    const changes: FeedChange[] = [];
    for (const [key, versions] of this.#versions.entries(span.start)) {
      if (key >= span.end) break;
      for (const [i, { ts, value }] of versions.entries()) {
        const old = versions[i - 1]?.value ?? undefined;
        const oldTs = old && versions[i - 1]?.ts;
        if (ts > after)
          changes.push({ key: key as Key, ts, value: value ?? undefined, old, oldTs });
      }
    }
    return changes;
  }

  fenceChangesIn(span: Span, after: Timestamp): FeedChange[] {
    return [...this.#fences].flatMap(([id, history]) => {
      const key = tablePrefix(id);
      const found = spanContains(span, key) ? history.filter(({ ts }) => ts > after) : [];
      return found.map(({ ts }) => ({ key, ts, value: new Uint8Array(), old: undefined }));
    });
  }

  fenceAt(tableId: number, ts: Timestamp): number {
    return this.#fences.get(tableId)?.findLast((fence) => fence.ts <= ts)?.version ?? 0;
  }

  hasFenceChanged(tableId: number, from: Timestamp, to: Timestamp): boolean {
    return this.#fences.get(tableId)?.some((f) => f.ts > from && f.ts <= to) === true;
  }

  hasInvalidatedReads(
    tableId: number,
    from: Timestamp,
    to: Timestamp,
    wholeRows: readonly number[],
  ): boolean {
    const since = this.#fences.get(tableId)?.filter((f) => f.ts > from && f.ts <= to);
    const isWhole = wholeRows.includes(tableId) || wholeRows.includes(ANY_TABLE);
    return since?.some((f) => !f.keepsReads || (isWhole && f.addsColumns === true)) === true;
  }

  checkFence(table: TableFence, ts: Timestamp): void {
    const found = this.fenceAt(table.tableId, ts);
    if (found !== table.version) throw new SchemaMismatch(table.tableId, found);
  }

  install(
    writes: Iterable<readonly [string, Uint8Array | null]>,
    fences: Iterable<NewFence>,
  ): Timestamp {
    const ts = (this.now() + 1) as Timestamp;
    this.#clock = ts;
    for (const wake of this.commitWaiters) wake();
    for (const [key, value] of writes) {
      const versions = this.#versions.get(key);
      if (versions === undefined) this.#versions.set(key, [{ ts, value }]);
      else versions.push({ ts, value });
    }
    for (const fence of fences) {
      this.#fences.getOrInsert(fence.tableId, []).push({ ...fence, ts });
    }
    return ts;
  }

  after(delayMs: number, fn: () => void): { cancel(): void } {
    return this.#options.after?.(delayMs, fn) ?? { cancel: () => undefined };
  }

  onWait(key: string, waiter: LockOwner, holders: readonly LockOwner[]): void {
    this.#options.onWait?.(key, waiter, holders);
  }

  #spanOf(range: LocalRange): Span {
    const next = this.#ranges[this.#ranges.indexOf(range) + 1];
    return { start: range.start, end: next?.start ?? KEY_MAX };
  }
}

export function visibleAt(
  versions: readonly Version[] | undefined,
  ts: Timestamp,
): Version | undefined {
  if (versions === undefined) return undefined;
  for (let i = versions.length - 1; i >= 0; i--) {
    const version = versions[i];
    if (version !== undefined && version.ts <= ts) return version;
  }
  return undefined;
}
