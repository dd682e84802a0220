/**
 * The gateway's implementation of `KvClient`, the interface between the SQL layer and the cluster. It begins
 * transactions, serves latest reads and forwards administrative calls. A latest read is one request to one leader
 * (TXN-3). If that is not enough, the read is repeated in a snapshot transaction.
 */
import { cancellationOf } from '../../base/cancellation.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../base/maybe-promise.ts';
import type { LockWaitGroup } from '../../base/open-transactions.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, intersectSpans, spanContains } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, addMs } from '../../base/timestamp.ts';
import type { ClusterAdmin } from '../../base/kv/cluster-admin.ts';
import type {
  KvClient,
  LatestGet,
  LatestScan,
  LatestScanOptions,
  NodeInfo,
  RangeInfo,
  ScanRunner,
  SchemaListener,
} from '../../base/kv/kv-client.ts';
import type { BeginOptions, SessionTxn, TableFence } from '../../base/kv/kv-txn.ts';
import type {
  HeldAdvisoryLock,
  AdvisoryLockOptions,
  KvAdvisoryLock,
} from '../../base/kv/kv-advisory-lock.ts';
import type { LockGroup } from '../../base/lock-group.ts';
import { KvError, SchemaMismatch } from '../../base/kv/kv-errors.ts';
import type { LockQueue } from '../../base/kv/lock-queue.ts';
import type { SpaceAdmin } from '../../base/kv/space-admin.ts';
import { atKey, describeAt, unlessMoved } from './routing/by-range.ts';
import type { ScanRequest, Unrouted } from '../protocol/requests.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { SendableRequest } from '../protocol/request-traits.ts';
import { holderOf } from './locks/advisory-lock-holder.ts';
import { ClusterAdvisoryLock } from './locks/advisory-lock.ts';
import { AdvisoryLockAnnouncer } from './locks/advisory-lock-announcer.ts';
import { AdvisoryLockRestorer } from './locks/advisory-lock-restorer.ts';
import { AdvisoryLockRecords } from './locks/advisory-lock-records.ts';
import { areSpansUnchanged } from './reads/revalidation.ts';
import type { FeedStatus } from '../../base/kv/feed-status.ts';
import type { FeedOptions, KvFeed } from '../../base/kv/kv-feed.ts';
import { WholeFeed, type WholeFeedPorts } from '../feed/whole-feed.ts';
import { FeedReader } from '../feed/feed-reader.ts';
import { ClusterTxn } from './cluster-txn.ts';
import { newRangeId, clearAutoSplitMarker } from './routing/range-ids.ts';
import { rangeOf, runAllAtLeader, runAtLeader } from './programs/run-at-leader.ts';
import { UniqueInts } from './unique-ints.ts';
import type { TxnServices } from './txn-services.ts';
import { REQUEST_TIMEOUT_MS } from './txn-services.ts';
import { decodeKeyList } from '../../base/kv/key-list-filter.ts';
import type { FilterBudget, FilterDecoder, RowMatcher } from '../../base/kv/read-filter.ts';
import type { KvPeers } from '../../base/kv/peer-question.ts';
import { ProtectionRows } from '../../base/kv/protection-rows.ts';
import type {
  BoundProgram,
  ProgramCommit,
  ProgramRunner,
  RowTxn,
} from '../../base/kv/row-programs.ts';
import type {
  NonTransactionalRead,
  PendingConfirmation,
  VoterTerm,
} from '../../base/kv/confirmation.ts';
import type { KeyLease } from '../../base/kv/key-lease.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { ClockHistory } from '../../base/kv/clock-history.ts';
import type { SendResult } from './routing/range-sender.ts';
import type { RequestWait } from '../../base/waits.ts';
import { waiterIdOf } from '../protocol/request-traits.ts';
import type { RangeRequest } from '../protocol/requests.ts';
import {
  type LargeValue,
  WITH_REFERENCES,
  beginsWithReferences,
} from '../../base/kv/value-references.ts';
import {
  type LargeValueReader,
  UnfetchedRows,
  wantedOf,
  wholeValues,
} from '../../base/kv/whole-rows.ts';
import { fetchLargeValues } from './reads/large-value-reads.ts';
import type { ValueReader } from '../../base/kv/read-filter.ts';
import { threshold } from '../../base/thresholds.ts';
import { ClusterRevocations } from './cluster-revocations.ts';

/** A latest scan must fit in one batch of this size. A larger scan is repeated as a snapshot read. */
const LATEST_ROWS = threshold('cluster-kv-client.LATEST_ROWS', 1000, 2);
const LATEST_BYTES = threshold('cluster-kv-client.LATEST_BYTES', 512 * 1024, 100);
const SYSTEM_TXN_BYTES = 1 << 20;
/** How far the closed timestamp is assumed to lag behind the clock until the real one is known. */
const ASSUMED_CLOSED_LAG_MS = 5000;

/** Cluster-wide services. They depend on this client, so the client obtains them lazily. */
interface WholeCluster {
  readonly clocks: { history(): ClockHistory };
  readonly placement: ClusterAdmin & Pick<KvClient, 'sizeOf'>;
  readonly space: SpaceAdmin;
}

export class ClusterKvClient implements KvClient {
  readonly nodeId: NodeId;
  readonly peers: KvPeers;
  readonly contention: TxnServices['contention'];
  readonly readEvidence: TxnServices['readEvidence'];
  readonly shortcuts: TxnServices['shortcuts'];
  readonly usesLeases: boolean;
  readonly revocations: ClusterRevocations;
  readonly protections: ProtectionRows = new ProtectionRows(this);
  readonly #services: TxnServices;
  readonly #records = new AdvisoryLockRecords(this);
  readonly #announcer: AdvisoryLockAnnouncer;
  readonly #restorer: AdvisoryLockRestorer;
  readonly #whole: () => WholeCluster;
  /** The open feeds that have a purpose. */
  readonly #feeds = new Map<FeedReader, string>();
  readonly #wakeListeners: (() => void)[] = [];
  #runner: ProgramRunner | undefined;
  #filterDecoder: FilterDecoder | undefined;
  readonly #uniqueInts: UniqueInts;

  constructor(services: TxnServices, whole: () => WholeCluster) {
    this.#whole = whole;
    this.nodeId = services.self;
    this.contention = services.contention;
    this.readEvidence = services.readEvidence;
    this.shortcuts = services.shortcuts;
    this.usesLeases = services.usesLeases;
    this.peers = services.questions;
    this.revocations = new ClusterRevocations(services);
    this.#services = services;
    this.#announcer = new AdvisoryLockAnnouncer(services, this.#records);
    this.#restorer = new AdvisoryLockRestorer(services.env.scheduler);
    this.#uniqueInts = new UniqueInts(services.self, services.hlc, services.env.scheduler);
    services.transport.register(MESSAGES.wake, () => {
      for (const listener of this.#wakeListeners) listener();
    });
  }

  clusterVersion(): number {
    return this.#services.version.current;
  }

  onSchemaChange(listener: SchemaListener): void {
    this.#services.schemaInvalidations.listen(listener);
  }

  schemaChangesSince(ts: Timestamp): readonly number[] {
    return this.#services.schemaInvalidations.changedSince(ts);
  }

  isUnchanged(
    spans: readonly Span[],
    from: Timestamp,
    to: Timestamp,
    signal: AbortSignal,
  ): Promise<boolean> {
    const options = { timeoutMs: REQUEST_TIMEOUT_MS, cancellation: cancellationOf(signal) };
    return areSpansUnchanged(this.#services, spans, from, to, options);
  }

  leaderOf(k: Key): NodeId | undefined {
    const { router, replicas } = this.#services;
    const range = router.find(k).rangeId;
    // The router learns from replies, so it may not know yet that this node has become the leader.
    if (replicas.leads(range)) router.noteLeader(range, this.nodeId);
    return router.leaderOf(range);
  }

  replicasOf(k: Key): readonly NodeId[] {
    return this.#services.router.find(k).replicas;
  }

  leaseKeys(keys: readonly Key[], onWanted: () => void): KeyLease | undefined {
    const { router, replicas } = this.#services;
    return replicas.leaseKeys(router.find(KEY_MIN).rangeId, keys, onWanted);
  }

  begin(options: BeginOptions): SessionTxn {
    const group = options.group ?? cancellationOf(options.signal).group;
    return new ClusterTxn(
      this.#services,
      group === options.group ? options : { ...options, group },
    );
  }

  feed(options: FeedOptions): KvFeed {
    const reader = this.#openFeed(options);
    if (options.largeValues === 'none') return reader;
    const services = this.#services;
    const ports: WholeFeedPorts = {
      scheduler: services.env.scheduler,
      fetch: (references, cancellation) => fetchLargeValues(services, references, cancellation),
    };
    return new WholeFeed(reader, ports, options);
  }

  #openFeed(options: FeedOptions): FeedReader {
    const { purpose, signal } = options;
    if (purpose === undefined || signal.aborted)
      return new FeedReader(this.#services.feeds, options);
    const feed = new FeedReader(this.#services.feeds, options, () => this.#feeds.delete(feed));
    this.#feeds.set(feed, purpose);
    return feed;
  }

  openFeeds(): readonly FeedStatus[] {
    return Array.from(this.#feeds, ([feed, purpose]) => ({ purpose, ...feed.status(this.now()) }));
  }

  /* ---------- row programs ---------- */

  runAtLeader(
    program: BoundProgram,
    signal: AbortSignal,
    group?: LockGroup,
    pending?: PendingConfirmation,
  ): MaybePromise<ProgramCommit | undefined> {
    return runAtLeader(this.#services, program, signal, group, pending);
  }

  admitsWriters(parents: readonly number[]): MaybePromise<boolean> {
    return this.#services.parentLocks.tryOpen(parents);
  }

  isInOneRange(program: BoundProgram): boolean {
    return rangeOf(this.#services, program) !== undefined;
  }

  runAllAtLeader(
    programs: readonly BoundProgram[],
    signal: AbortSignal,
    group?: LockGroup,
  ): Promise<ProgramCommit | undefined>[] {
    return runAllAtLeader(this.#services, programs, signal, group);
  }

  onProgram(runner: ProgramRunner): void {
    this.#runner = runner;
  }

  onScanProgram(runner: ScanRunner): void {
    this.#services.leaderScans.runWith(this, runner);
  }

  onReadFilter(decoder: FilterDecoder): void {
    this.#filterDecoder = decoder;
  }

  decodeFilter(bytes: Uint8Array, budget: FilterBudget, read: ValueReader): RowMatcher | undefined {
    return decodeKeyList(bytes, budget) ?? this.#filterDecoder?.(bytes, budget, read);
  }

  /** Runs a row program that another gateway has sent to this node as the leader of its row. */
  runProgram(program: Uint8Array, txn: RowTxn): ReturnType<ProgramRunner> {
    return this.#runner?.(program, txn) ?? false;
  }

  /* ---------- latest reads ---------- */

  voterTerm(key: Key): VoterTerm | undefined {
    const { replicas, router } = this.#services;
    return replicas.voterTerm(router.find(key).rangeId);
  }

  latestGet(k: Key, table: TableFence, signal: AbortSignal): MaybePromise<Uint8Array | undefined> {
    const voter = this.voterTerm(k);
    const request = { kind: 'get', keys: [k], ts: TS_ZERO, fences: [table], voter } as const;
    return thenMaybe(this.#latest(k, request, signal), (reply) => {
      if (reply?.kind !== 'values') return this.#snapshotGet(k, table, signal);
      const [value] = reply.values;
      return value?.[0] === WITH_REFERENCES ? this.#wholeRow(k, value, table, signal) : value;
    });
  }

  largeValues(
    references: readonly LargeValue[],
    signal: AbortSignal,
  ): MaybePromise<readonly Uint8Array[]> {
    return fetchLargeValues(this.#services, references, cancellationOf(signal));
  }

  keepVersions(): { close(): void } {
    return this.#services.snapshots.enter();
  }

  #wholeRow(
    key: Key,
    value: Uint8Array | undefined,
    table: TableFence | undefined,
    signal: AbortSignal,
  ): MaybePromise<Uint8Array | undefined> {
    const reader: LargeValueReader = { largeValues: (all) => this.largeValues(all, signal) };
    return thenMaybe(wholeValues(reader, [key], [value], table), ([whole]) => whole);
  }

  latestGets(
    gets: readonly LatestGet[],
    signal: AbortSignal,
    nonTransactional?: NonTransactionalRead,
  ): MaybePromise<readonly (Uint8Array | undefined)[] | undefined> {
    const keys = gets.map(({ key }) => key);
    const at = keys[0] ?? KEY_MIN;
    const descriptor = this.#services.router.find(at);
    if (!keys.every((key) => spanContains(descriptor, key))) return undefined;
    const fences = distinctFences(gets);
    const isLed = this.#services.replicas.leads(descriptor.rangeId);
    const voter = isLed ? nonTransactional?.voter : this.voterTerm(at);
    const request = { kind: 'get', keys, ts: TS_ZERO, fences, voter, nonTransactional } as const;
    return thenMaybe(this.#latest(at, request, signal), (reply) => {
      if (reply?.kind !== 'values') return undefined;
      // Large values could fill the memory, so their rows are read one by one.
      const needsValues = ({ key, table }: LatestGet, i: number): boolean =>
        wantedOf(key, reply.values[i], table).length > 0;
      return reply.values.some(beginsWithReferences) && gets.some(needsValues)
        ? undefined
        : reply.values;
    });
  }

  latestScan(
    span: Span,
    table: TableFence | undefined,
    options: LatestScanOptions,
    signal: AbortSignal,
  ): MaybePromise<LatestScan> {
    const descriptor = this.#services.router.find(span.start);
    if (span.end > descriptor.end) return { rows: [], isComplete: false };
    const limit = options.limit ?? Number.POSITIVE_INFINITY;
    const request: Unrouted<ScanRequest> = {
      kind: 'scan',
      span,
      ts: TS_ZERO,
      reverse: options.reverse ?? false,
      limitRows: Math.min(limit, LATEST_ROWS.value),
      limitBytes: LATEST_BYTES.value,
      fences: table === undefined ? [] : [table],
      isPacked: options.isPacked,
      voter: this.voterTerm(span.start),
    };
    return thenMaybe(
      this.#latest(span.start, request, signal),
      (reply): MaybePromise<LatestScan> => {
        if (reply?.kind === 'packed') {
          if (UnfetchedRows.of(reply, table) !== undefined) return { rows: [], isComplete: false };
          return { rows: [], parts: reply.parts, isComplete: reply.resume === undefined };
        }
        const isComplete =
          reply?.kind === 'rows' && (reply.resume === undefined || reply.rows.length >= limit);
        if (!isComplete) return { rows: [], isComplete };
        const unfetched = UnfetchedRows.of(reply.rows, table);
        if (unfetched === undefined) return { rows: reply.rows, isComplete };
        const fetching = unfetched.next({ largeValues: (all) => this.largeValues(all, signal) });
        return thenMaybe(fetching, (rows) =>
          unfetched.isDone && !('parts' in rows)
            ? { rows, isComplete }
            : { rows: [], isComplete: false },
        );
      },
    );
  }

  /** Sends a latest read to the range's presumed leader, without retrying. Returns undefined if no reply arrives. */
  #latest(
    at: Key,
    request: SendableRequest,
    signal: AbortSignal,
  ): MaybePromise<RangeReply | undefined> {
    const { router, env } = this.#services;
    env.counters.latestReads++;
    const descriptor = router.find(at);
    const sent = router.sendOnce(descriptor, request, {
      timeoutMs: REQUEST_TIMEOUT_MS,
      cancellation: cancellationOf(signal),
    });
    if (!isPromise(sent)) return this.#latestAnswer(sent);
    return sent.then((attempted) => {
      if (attempted.kind !== 'reply') router.noteFailure(descriptor, attempted);
      return this.#latestAnswer(attempted);
    });
  }

  #latestAnswer(attempted: SendResult): RangeReply | undefined {
    if (attempted.kind !== 'reply') return undefined;
    const { reply } = attempted;
    if (reply.kind === 'moved') this.#services.router.learn(reply.descriptors);
    if (reply.kind === 'schemaMismatch') {
      throw new SchemaMismatch(reply.tableId, reply.foundVersion);
    }
    return reply;
  }

  async #snapshotGet(
    k: Key,
    table: TableFence,
    signal: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    const txn = this.begin({ txnMaxBytes: SYSTEM_TXN_BYTES, signal });
    try {
      return await txn.get(k, table);
    } finally {
      txn.rollback();
    }
  }

  /* ---------- advisory locks ---------- */

  advisoryLock(name: string, options: AdvisoryLockOptions): KvAdvisoryLock {
    return new ClusterAdvisoryLock(
      this.#services,
      this.#records,
      this.#announcer,
      this.#restorer,
      name,
      options,
    );
  }

  /** Call it when the node stops, after its sessions have been told to end. */
  stopAdvisoryLocks(): Promise<void> {
    return this.#announcer.stop();
  }

  /** Call it once the node answers no more messages. */
  saveWitnessedLocks(): Promise<void> {
    return this.#announcer.witness.save();
  }

  checkAdvisoryLocks(): void {
    this.#services.advisoryLocks.check();
  }

  verifyAdvisoryLocks(group: LockGroup): Promise<KvError | undefined> | undefined {
    return holderOf(group)?.verify();
  }

  listAdvisoryLocks(): Promise<readonly HeldAdvisoryLock[]> {
    return this.#announcer.list();
  }

  requestWaits(): readonly RequestWait[] {
    return this.#services.replicas.requestWaits();
  }

  requestIds({
    openRequests = [],
  }: {
    readonly openRequests: readonly object[] | undefined;
  }): readonly string[] {
    return (openRequests as readonly RangeRequest[]).map(waiterIdOf);
  }

  lockWaits(): readonly LockWaitGroup[] {
    return this.#services.deadlocks.blocked();
  }

  lockQueues(): readonly LockQueue[] {
    return this.#services.replicas.lockQueues();
  }

  txnIds(): ReadonlyMap<unknown, readonly string[]> {
    return this.#services.census.idsByOwner();
  }

  wakeNodes(): void {
    const { transport, peers } = this.#services;
    for (const peer of peers()) transport.cast(peer, MESSAGES.wake, null);
  }

  onWake(listener: () => void): void {
    this.#wakeListeners.push(listener);
  }

  /* ---------- time and unique ids ---------- */

  now(): Timestamp {
    return this.#services.hlc.read();
  }

  clockHistory(): ClockHistory {
    return this.#whole().clocks.history();
  }

  timeOfDay(wallMs: number): number {
    return this.#services.hlc.raise(wallMs);
  }

  async advanceClock(ts: Timestamp): Promise<void> {
    await this.#services.clock.tryPublish(ts);
  }

  closedTime(): Timestamp {
    const { closedTimes, hlc } = this.#services;
    const known = closedTimes.everywhere();
    return known > 0 ? known : addMs(hlc.read(), -ASSUMED_CLOSED_LAG_MS);
  }

  uniqueInt(): bigint {
    return this.#uniqueInts.next();
  }

  /* ---------- administration ---------- */

  async splitAt(k: Key, signal: AbortSignal, isAutomatic = false): Promise<void> {
    const rightId = await newRangeId(this, { isAutomatic, signal });
    const reply = await this.#admin(k, { kind: 'split', at: k, rightId }, signal);
    if (reply.kind !== 'done') throw new KvError('unavailable', 'the range could not be split');
    // Fetch the descriptors of both halves from the left half, because the right half has no leader yet.
    const { router } = this.#services;
    const left = router.find(k);
    if (left.start !== k) await this.#describeAt(left.start, signal);
    // An automatic split may already have created this boundary. It is now a manual one, and must not be merged away.
    const right = router.find(k);
    if (!isAutomatic && right.start === k && right.rangeId !== rightId)
      await clearAutoSplitMarker(this, right.rangeId, signal);
  }

  async listRanges(span: Span, signal: AbortSignal): Promise<RangeInfo[]> {
    const found: RangeInfo[] = [];
    let at = span.start;
    while (at < span.end) {
      const info = await this.#describeAt(at, signal);
      if (intersectSpans(info, span) !== undefined) found.push(info);
      at = info.end;
    }
    return found;
  }

  get cluster(): ClusterAdmin {
    return this.#whole().placement;
  }

  get space(): SpaceAdmin {
    return this.#whole().space;
  }

  sizeOf(span: Span): Promise<number> {
    return this.#whole().placement.sizeOf(span);
  }

  async #describeAt(at: Key, signal: AbortSignal): Promise<RangeInfo> {
    const options = { timeoutMs: REQUEST_TIMEOUT_MS, cancellation: cancellationOf(signal) };
    const { descriptor, leader, sizeBytes } = await describeAt(this.#services, at, options);
    return { ...descriptor, leader, sizeBytes };
  }

  async transferLeader(range: RangeId, to: NodeId, signal: AbortSignal): Promise<void> {
    const all = await this.listRanges({ start: KEY_MIN, end: KEY_MAX }, signal);
    const info = all.find((each) => each.rangeId === rangeId(range));
    if (info === undefined) throw new KvError('unavailable', `range ${range} does not exist`);
    if (info.leader === to) return;
    const reply = await this.#admin(info.start, { kind: 'transfer', to }, signal);
    if (reply.kind !== 'done')
      throw new KvError('unavailable', 'the leadership of the range could not be transferred');
    this.#services.router.noteLeader(range, to);
  }

  nodes(): readonly NodeInfo[] {
    return this.#services.nodes();
  }

  async #admin(at: Key, request: SendableRequest, signal: AbortSignal): Promise<RangeReply> {
    const { router } = this.#services;
    const options = { timeoutMs: REQUEST_TIMEOUT_MS, cancellation: cancellationOf(signal) };
    return atKey(router, at, async (range) =>
      unlessMoved(await router.send(range, request, options)),
    );
  }
}

function distinctFences(gets: readonly LatestGet[]): readonly TableFence[] {
  const fences: TableFence[] = [];
  for (let i = 0; i < gets.length; i++) {
    const { table } = gets[i] as LatestGet;
    if (table === undefined) continue;
    const isSame = (known: TableFence): boolean =>
      known.tableId === table.tableId && known.version === table.version;
    if (!fences.some(isSame)) fences.push(table);
  }
  return fences;
}
