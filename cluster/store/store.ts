/**
 * The store: all replicas of one node (multi-Raft). It creates and removes them, passes requests and Raft messages to
 * them, and drives their ticks. A replica that has work is scheduled in the Ready loop (ready-loop.ts).
 *
 * Requests are evaluated in cluster/leader. Replicas are moved between nodes in cluster/membership.
 */
import type { Cancellation } from '../../base/cancellation.ts';
import { assert, must } from '../../base/assert.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, pointSpan } from '../../base/span.ts';
import type { LockQueue } from '../../base/kv/lock-queue.ts';
import { TS_ZERO, type Timestamp } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import type { ClockCeiling } from '../clock/clock-ceiling.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { RangeRequest, ReadOrigin } from '../protocol/requests.ts';
import type { LogPosition, RangeReply } from '../protocol/replies.ts';
import { RangeState } from '../replica/range-state.ts';
import type { ReplicaHost } from '../replica/replica.ts';
import type { ClosedAt, SnapshotRead } from '../replica/closed-read.ts';
import { rowsAround } from '../replica/state-read.ts';
import { RaftGroup } from './raft-group.ts';
import type { GroupLog, GroupOptions, GroupPorts } from './raft-group.ts';
import { Checkpoints } from './checkpoints.ts';
import { Confirmations } from './confirmations.ts';
import { DamagedReplicas, unavailableIfDamaged } from './damaged-replicas.ts';
import { ReplicaRemover } from './replica-removal.ts';
import { rangesIn, stateBlob } from './local-blobs.ts';
import type { QuiescencePorts } from './quiescence/quiescent-ranges.ts';
import { QuiescentRanges } from './quiescence/quiescent-ranges.ts';
import { RangeFinder } from './range-finder.ts';
import { ReadyLoop } from './ready-loop.ts';
import { leadsEverything } from './sole-leader.ts';
import type { Locate } from './unapplied-splits.ts';
import { UnappliedSplits } from './unapplied-splits.ts';
import type { FrameSender } from '../transport/frame-senders.ts';
import { REQUEST_TRAITS } from '../protocol/request-traits.ts';
import type { VoterTerm } from '../../base/kv/confirmation.ts';
import { SAFE_DEFAULTS_VERSION } from '../../base/version.ts';
import type { KeyLease } from '../../base/kv/key-lease.ts';
import { leaseKeys } from '../leader/reads/lease-keys.ts';
import { FlowControl, bulkBytesOf } from './flow-control.ts';
import { TICK_MS } from '../../base/responsive-clock.ts';
import type { RequestWait } from '../../base/waits.ts';
import { reportWaits } from '../leader/leader-waits.ts';
import { lockQueues } from '../leader/locks/lock-reports.ts';
import type { LargeValue } from '../../base/kv/value-references.ts';
import { run } from '../../base/steps.ts';
import { localLargeValues, withLargeValues } from '../replica/large-value-replies.ts';
import { threshold } from '../../base/thresholds.ts';

export interface StorePorts {
  readonly env: Env;
  readonly mvcc: Mvcc;
  readonly log: RaftLogStore;
  readonly ceiling: ClockCeiling;
  readonly transport: QuiescencePorts['transport'];
  readonly gossip: QuiescencePorts['gossip'];
  /** Returns whether this node accepts Raft messages from the peer. */
  readonly accepts: (peer: NodeId) => boolean;
  readonly senderOf: (peer: NodeId) => FrameSender | undefined;
  readonly sendRaft: (to: NodeId, range: RangeId, bytes: Uint8Array) => void;
  /**
   * Sends a Raft snapshot to a peer that cannot catch up from the log. Resolves to the log index that the peer has
   * installed, or to undefined if the transfer failed.
   */
  readonly sendSnapshot: (group: RaftGroup, to: NodeId) => Promise<number | undefined>;
  readonly requestSnapshot: (range: RangeId, leader: NodeId) => void;
  readonly locate: Locate;
  /** The log contents found at startup, by range. A Raft group removes its entry from the map when it is created. */
  readonly recovered: Map<RangeId, GroupLog>;
  /** Chooses the target of a leadership transfer from the candidates in `able`. */
  readonly successorOf: (group: RaftGroup, able: readonly NodeId[]) => NodeId | undefined;
  /**
   * Returns whether this node is a voting member. A node that may have lost data follows the logs but does not vote
   * (NODE-1).
   */
  readonly isVotingMember: () => boolean;
  readonly disk: GroupPorts['disk'];
  /** Terminates the node after a failure that leaves it unable to keep its guarantees. */
  readonly onFatal: (error: unknown) => void;
}

/**
 * How long a stopping node waits for its leadership transfers. The wait is bounded because the targets may be stopping
 * too.
 */
const SHUTDOWN_TRANSFER_MAX_MS = 1000;
/** Interval of a leader's periodic maintenance, such as raising the read ceiling and recovering old prepare records. */
const LEADER_TICK_MS = 1000;
/** How long to wait for a local split to create an unknown range before requesting a snapshot of that range. */
const UNKNOWN_RANGE_MS = 2000;
const UNKNOWN_RANGES_MAX = threshold('store.UNKNOWN_RANGES_MAX', 10_000, 1);
/** Maximum number of descriptors in the reply to a request for a range that this node does not have. */
const DESCRIPTORS_MAX = threshold('store.DESCRIPTORS_MAX', 100, 1);
const ALL_KEYS: Span = { start: KEY_MIN, end: KEY_MAX };

export interface StoreOptions extends GroupOptions {
  /** Memory budget for the cached log tails of all ranges. Each range gets an equal share, up to `tailBytesMax`. */
  readonly tailsBytesMax: number;
  readonly quietAfterMs: number;
}

export class Store {
  readonly quiet: QuiescentRanges;
  readonly departures: ReplicaRemover;
  readonly checkpoints: Checkpoints;
  readonly damaged: DamagedReplicas;
  readonly unappliedSplits: UnappliedSplits;
  readonly #ports: StorePorts;
  readonly #host: ReplicaHost;
  readonly #options: StoreOptions;
  readonly #flow: FlowControl;
  readonly #loop: ReadyLoop;
  readonly #confirmations: Confirmations;
  #onProgress: (() => void) | undefined;
  readonly #groups = new Map<RangeId, RaftGroup>();
  readonly #finder = new RangeFinder<RaftGroup>();
  /**
   * Ranges that this node gets Raft messages for but does not have, with the time of the first message since the last
   * snapshot request.
   */
  readonly #unknown = new Map<RangeId, number>();
  #isStopped = false;
  #discardCount = 0;
  #lastLeaderTickMs = 0;
  /** Ticks elapsed since the time by which the previous process of this node had certainly exited. */
  #ticks = 0;

  constructor(
    ports: StorePorts,
    host: Omit<ReplicaHost, 'neighbours' | 'wake' | 'confirm'>,
    options: StoreOptions,
  ) {
    this.#ports = ports;
    this.departures = new ReplicaRemover({
      env: ports.env,
      mvcc: ports.mvcc,
      log: ports.log,
      group: (range) => this.#groups.get(range),
      descriptorsIn: (span) => this.descriptorsIn(span),
      remove: (range) => this.#removeGroup(range),
      isAllRecorded: () => !this.checkpoints.hasUnrecorded,
      checkpoint: () => this.checkpoints.takeNext(),
    });
    this.checkpoints = new Checkpoints({
      env: ports.env,
      mvcc: ports.mvcc,
      departures: this.departures,
      groups: () => this.#groups.values(),
      groupAt: (key) => this.#finder.at(key),
      isStopped: () => this.#isStopped,
      onFatal: ports.onFatal,
    });
    this.damaged = new DamagedReplicas({
      env: ports.env,
      self: host.self,
      groupAt: (key) => this.#finder.at(key),
      tryTransferLeadership: (group) => this.#tryTransferLeadership(group, () => true),
      checkpoint: () => this.checkpoints.takeNext(),
    });
    this.#flow = new FlowControl({
      env: ports.env,
      readHlc: () => host.hlc.read(),
      hasCheckpointBacklog: () => ports.mvcc.hasCheckpointBacklog(),
    });
    this.#loop = new ReadyLoop(ports, host.hlc, this.#flow);
    this.#confirmations = new Confirmations({
      env: ports.env,
      accepts: ports.accepts,
      sendHeartbeats: (groups, to) => this.quiet.sendHeartbeats(groups, to),
    });
    this.#loop.onProgress = () => {
      this.#confirmations.settle();
      this.#onProgress?.();
    };
    this.unappliedSplits = new UnappliedSplits(ports.locate);
    ports.mvcc.setDamageHandler((span) => this.damaged.tryRepair(span));
    ports.mvcc.setPageBounds((key) => {
      const group = this.#finder.at(key);
      return group?.hasData === true ? rowsAround(key, group.state.descriptor) : undefined;
    });
    this.quiet = new QuiescentRanges({
      env: ports.env,
      self: host.self,
      transport: ports.transport,
      gossip: ports.gossip,
      silentTicks: options.electionTicks,
      idleTicks: Math.ceil(options.quietAfterMs / TICK_MS),
      group: (range) => this.#groups.get(range),
      listensTo: (peer) => !this.#isStopped && ports.isVotingMember() && ports.accepts(peer),
      schedule: (group) => this.#loop.schedule(group),
      onAnswered: () => this.#loop.onProgress?.(),
    });
    this.#options = withSharedTails(options, this.#groups);
    this.#host = {
      ...host,
      neighbours: (of) => this.#finder.nextTo(of).map(({ state }) => state.descriptor),
      wake: (range) => this.#wake(range),
      confirm: (range, leader, voter) =>
        this.#confirmations.confirm(must(this.#groups.get(range)), leader, voter),
    };
  }

  /* ---------- start and stop ---------- */

  /**
   * Restores the replicas from the last checkpoint.
   *
   * `bootstrap` describes the first range if this node may be bootstrapping a cluster. `aloneSinceMs` is a monotonic
   * time by which the previous process of this node had exited. That process may have promised a leader not to vote,
   * and the promise expires an election timeout after this time.
   */
  async open(bootstrap: RangeDescriptor | undefined, aloneSinceMs: number): Promise<void> {
    const { mvcc, env } = this.#ports;
    this.#ticks = Math.floor((env.clock.monotonicMs() - aloneSinceMs) / TICK_MS);
    const { states, installing, tombstones } = rangesIn(await mvcc.readLocal());
    this.departures.restore(tombstones);
    const held = new Set(states.map((state) => state.rangeId));
    for (const range of tombstones.keys()) {
      if (held.has(range)) continue;
      this.#ports.recovered.delete(range);
      this.#ports.log.removeRange(range);
    }
    if (bootstrap !== undefined && states.length + tombstones.size === 0) {
      const first = new RangeState(bootstrap);
      await mvcc.writeLocal([stateBlob(first.rangeId, first.encode())]);
      this.#addGroup(first, true);
    }
    for (const state of states) {
      const group = this.#addGroup(state, true);
      if (installing.has(state.rangeId)) group.data.markBroken();
    }
    // An interrupted first snapshot has left rows behind. Add an empty replica, so that they get replaced or discarded.
    for (const [range, descriptor] of installing) {
      if (descriptor !== undefined && !held.has(range)) this.addEmpty(descriptor);
    }
    for (const [range, descriptor] of installing) {
      env.log.warn(
        { range },
        'snapshot: incomplete when the node last stopped; the transfer will restart',
      );
      if (descriptor !== undefined) await this.departures.dropReceived(descriptor);
    }
  }

  start(): void {
    this.#tick();
  }

  /**
   * Transfers all leaderships and stops accepting work. Resolves when pending log writes, checkpoints and replica
   * deletions are done.
   */
  async stop(): Promise<void> {
    await this.#transferLeadershipsForShutdown();
    this.#isStopped = true;
    this.#loop.stop();
    this.#ports.env.responsive.stop();
    this.#ports.mvcc.disableCheckpointPacing();
    for (const group of this.#groups.values()) group.replica.onFollower();
    this.#confirmations.settle();
    this.#flow.stop();
    await this.#ports.log.whenIdle();
    this.checkpoints.stopCollecting();
    while (!this.checkpoints.isIdle || this.#discardCount > 0) {
      await this.#ports.env.scheduler.sleep(5);
    }
  }

  /* ---------- requests and lookups ---------- */

  /**
   * Returns whether this node is certain to lead every range, so that its own clock can replace a gather (CLOCK-5).
   * Without `isCertain`, the answer is only a hint.
   */
  leadsEverything(isCertain = true): boolean {
    return leadsEverything(this.#groups, isCertain);
  }

  /** CLOCK-5: returns whether this node leads the only range, and a majority confirms that after this call. */
  confirmOnlyRange(): MaybePromise<boolean> {
    const replica = this.#finder.at(KEY_MIN)?.replica;
    const leader = replica?.leaderState;
    if (leader?.isOpen !== true || replica?.isOnlyRange !== true) return false;
    return replica.confirm(leader, undefined);
  }

  /** Returns this node's part of a confirmation by the range's leader (READ-2). */
  voterTerm(range: RangeId): VoterTerm | undefined {
    const term = this.#groups.get(range)?.votingTerm;
    const { self, version } = this.#host;
    return term === undefined || version.current < SAFE_DEFAULTS_VERSION
      ? undefined
      : { node: self, term };
  }

  /** Returns whether every local replica knows of a leader. */
  allRangesHaveLeader(): boolean {
    for (const { raft } of this.#groups.values()) if (raft.leader === undefined) return false;
    return true;
  }

  leads(range: RangeId): boolean {
    return this.#groups.get(range)?.raft.isLeader === true;
  }

  leaseKeys(range: RangeId, keys: readonly Key[], onWanted: () => void): KeyLease | undefined {
    const replica = this.#groups.get(range)?.replica;
    return replica && leaseKeys(replica, keys, onWanted);
  }

  group(range: RangeId): RaftGroup | undefined {
    return this.#groups.get(range);
  }

  groups(): IterableIterator<RaftGroup> {
    return this.#groups.values();
  }

  inKeyOrder(): readonly RaftGroup[] {
    return this.#finder.all;
  }

  /**
   * Passes a request to the local replica of its range. `from` is the requesting node, usually the client's gateway,
   * and is recorded for leader placement.
   */
  handle(
    request: RangeRequest,
    cancellation?: Cancellation,
    from = this.#host.self,
  ): MaybePromise<RangeReply> {
    const bytes = bulkBytesOf(request);
    const group = bytes === 0 ? undefined : this.#groups.get(rangeId(request.rangeId));
    if (group === undefined) return this.#evaluate(request, cancellation, from);
    // The followers of a quiescent range do not report the end of their congestion.
    if (group.quiet?.renew !== undefined) group.wake();
    return this.#flow.run(
      group,
      request,
      bytes,
      this.#evaluate.bind(this, request, cancellation, from),
    );
  }

  /** Like `handle`, for another node. The reply to a read includes the large values that it needs. */
  answer(
    request: RangeRequest,
    cancellation: Cancellation | undefined,
    from = this.#host.self,
  ): MaybePromise<RangeReply> {
    const reply = this.handle(request, cancellation, from);
    const { role } = REQUEST_TRAITS[request.kind];
    if (role !== 'read' && role !== 'lock') return reply;
    if (!(reply instanceof Promise)) return withLargeValues(this.#host, request, reply);
    return reply.then(withLargeValues.bind(undefined, this.#host, request));
  }

  #evaluate(
    request: RangeRequest,
    cancellation: Cancellation | undefined,
    from: NodeId,
  ): MaybePromise<RangeReply> {
    const group = this.#groups.get(request.rangeId as RangeId);
    if (group === undefined) {
      return { kind: 'moved', descriptors: this.descriptorsIn(ALL_KEYS, DESCRIPTORS_MAX.value) };
    }
    const { role, wakes } = REQUEST_TRAITS[request.kind];
    const { mvcc } = this.#ports;
    // Backpressure: while the active memtable is over its limit, writes wait for a checkpoint to replace it.
    if (role === 'commit' && mvcc.isFull() && group.raft.isLeader) {
      this.#ports.env.counters.memtableWaits++;
      return mvcc.whenNotFull().then(this.#evaluate.bind(this, request, cancellation, from));
    }
    if (group.quiet?.renew !== undefined && wakes) group.wake();
    group.replica.noteRequest(from, request);
    if ((request.kind === 'get' || request.kind === 'scan') && request.ts === TS_ZERO)
      request.origin = this.#originOf(from);
    try {
      const reply = group.replica.handle(request, cancellation);
      return reply instanceof Promise ? reply.catch(unavailableIfDamaged) : reply;
    } catch (error) {
      return unavailableIfDamaged(error);
    }
  }

  #originOf(node: NodeId): ReadOrigin | undefined {
    const { self, hlc } = this.#host;
    if (node === self) return { sender: { node, isExpired: false }, stamp: hlc.read() };
    const sender = this.#ports.senderOf(node);
    return sender && { sender, stamp: sender.stamp };
  }

  /**
   * Serves a follower read of a range that is closed at the read's timestamp (TXN-16). Returns undefined if the local
   * replica cannot serve the read, in which case the caller must ask the leader.
   */
  readClosed(
    range: RangeId,
    request: SnapshotRead,
    closedAt: ClosedAt,
  ): MaybePromise<RangeReply> | undefined {
    try {
      const reply = this.#groups.get(range)?.readClosed(request, closedAt);
      return reply instanceof Promise ? reply.catch(unavailableIfDamaged) : reply;
    } catch (error) {
      return unavailableIfDamaged(error);
    }
  }

  noteDirectRead(range: RangeId, from: NodeId, request: SnapshotRead): void {
    const replica = this.#groups.get(range)?.replica;
    if (replica === undefined) return;
    const { generation } = replica.state.descriptor;
    // A spread followed by new fields would create a hidden class for every read.
    const routed = Object.assign({}, request, { rangeId: range, generation });
    replica.leaderState?.watch.note(from, routed);
  }

  /** Notifies the local replica that a leader has reported the entry at `position` as committed. */
  learnCommitted(range: RangeId, position: LogPosition): void {
    this.#groups.get(range)?.learnCommitted(position);
  }

  groupAt(key: Key): RaftGroup | undefined {
    return this.#finder.at(key);
  }

  /**
   * Returns the newest value of the key that this node has applied, or undefined if there is none. The value may be
   * stale.
   */
  newestAt(key: Key): Uint8Array | undefined {
    const group = this.groupAt(key);
    return group === undefined ? undefined : this.newestLocal(group.rangeId, key);
  }

  largeValues(
    references: readonly LargeValue[],
  ): MaybePromise<readonly (Uint8Array | undefined)[]> {
    return run(localLargeValues(this.#host.mvcc, references));
  }

  /** Returns whether the local replica of `range` has recently applied a version of the key above `ts`. */
  hasNewerLocal(range: RangeId, key: Key, ts: Timestamp): boolean {
    const group = this.#groups.get(range);
    return group?.hasData === true && group.replica.host.mvcc.newerInMemory(pointSpan(key), ts);
  }

  /**
   * Returns the newest value of the key that the local replica of `range` has applied. Returns undefined if the row
   * does not exist or the replica cannot read it.
   */
  newestLocal(range: RangeId, key: Key): Uint8Array | undefined {
    const group = this.#groups.get(range);
    if (group?.hasData !== true || !group.replica.owns(key)) return undefined;
    try {
      return group.replica.host.mvcc.newest(key)?.value;
    } catch (error) {
      ignoreDamagedEntry(error);
      return undefined;
    }
  }

  lockQueues(): readonly LockQueue[] {
    return Array.from(this.quiet.awake(), ({ replica, state }) => {
      const leader = replica.leaderState;
      return leader === undefined ? [] : lockQueues(leader.locks.state, state.descriptor.start);
    }).flat();
  }

  requestWaits(): readonly RequestWait[] {
    return Array.from(this.#groups.values(), ({ replica }) =>
      reportWaits(replica.leaderState ?? {}),
    ).flat();
  }

  sizeOf(span: Span): Promise<number> {
    return this.#host.mvcc.sizeOf(span);
  }

  /** Sets the listener that is called after ranges may have applied entries, changed roles or heard from followers. */
  onProgress(listener: () => void): void {
    this.#onProgress = listener;
  }

  groupsIn(span: Span): readonly RaftGroup[] {
    return this.#finder.overlapping(span, Infinity);
  }

  /** Returns the descriptors of the first `countMax` local ranges that overlap the span. */
  descriptorsIn(span: Span, countMax = Infinity): RangeDescriptor[] {
    return this.#finder.overlapping(span, countMax).map(({ state }) => state.descriptor);
  }

  onRaftMessage(from: NodeId, range: RangeId, bytes: Uint8Array): void {
    if (this.#isStopped) return;
    const group = this.#groups.get(range);
    if (group === undefined || (group.isBlank && !isBroken('RANGE-4'))) {
      this.#onUnknownRange(from, range);
      return;
    }
    group.step(from, bytes);
    this.#loop.schedule(group);
  }

  /**
   * Handles a Raft message for a range that this node does not have. There are three cases:
   * - The split that creates the range is not applied here yet. The message is dropped, and the sender retries.
   * - The split will never be applied here, because a snapshot of the left half has skipped over it.
   * - This node is being added as a new replica.
   *
   * The last two cases need a snapshot, which is requested if the range is still unknown after `UNKNOWN_RANGE_MS`.
   */
  #onUnknownRange(from: NodeId, range: RangeId): void {
    const now = this.#ports.env.clock.monotonicMs();
    const sinceMs = this.#unknown.get(range);
    if (sinceMs === undefined) {
      if (this.#unknown.size < UNKNOWN_RANGES_MAX.value) this.#unknown.set(range, now);
    } else if (now - sinceMs >= UNKNOWN_RANGE_MS) {
      this.#unknown.delete(range);
      this.#ports.requestSnapshot(range, from);
    }
  }

  onPeerDown(peer: NodeId): void {
    for (const group of this.#groups.values()) {
      group.reportUnreachable(peer);
      group.replica.releaseLocksOf(peer);
      this.#loop.schedule(group);
    }
  }

  stepDown(): void {
    this.quiet.wakeAll();
    for (const group of this.#groups.values()) {
      group.raft.stepDown();
      this.#loop.schedule(group);
    }
  }

  /**
   * Starts a leadership transfer for every range that this node leads and that has a follower accepted by `isFit`.
   * Returns the groups whose transfer was started.
   */
  transferLeaderships(isFit: (peer: NodeId) => boolean): readonly RaftGroup[] {
    return [...this.#groups.values()].filter((group) => this.#tryTransferLeadership(group, isFit));
  }

  #tryTransferLeadership(group: RaftGroup, isFit: (peer: NodeId) => boolean): boolean {
    const to = this.#ports.successorOf(group, group.followers().filter(isFit));
    if (to !== undefined) this.transferLeadership(group, to);
    return to !== undefined;
  }

  /** Starts a leadership transfer to `to`. This node must be the leader of the range. */
  transferLeadership(group: RaftGroup, to: NodeId): void {
    const { rangeId, generation } = group.state.descriptor;
    void this.handle({ kind: 'transfer', rangeId, generation, to }, undefined);
  }

  /**
   * Transfers all leaderships before shutdown, so that clients need not wait for an election and row locks survive
   * (TXN-6).
   */
  async #transferLeadershipsForShutdown(): Promise<void> {
    const { clock, scheduler } = this.#ports.env;
    const deadlineMs = clock.monotonicMs() + SHUTDOWN_TRANSFER_MAX_MS;
    const given = this.transferLeaderships(() => true);
    while (given.some(({ raft }) => raft.isLeader) && clock.monotonicMs() < deadlineMs) {
      await scheduler.sleep(5);
    }
  }

  /* ---------- groups ---------- */

  /**
   * Adds a replica for a range that this node first learns of through a snapshot. The replica has no data until a
   * snapshot is installed.
   */
  addEmpty(descriptor: RangeDescriptor): RaftGroup {
    const group = this.#addGroup(new RangeState(descriptor), true);
    group.data.markBroken();
    return group;
  }

  /**
   * Starts deleting a stale replica. `by` is the newer descriptor that shows that this node no longer has a replica of
   * the range. Returns false if the replica cannot be deleted yet.
   */
  discard(group: RaftGroup, by: RangeDescriptor): boolean {
    if (group.applier.isApplying || group.data.isInstalling || this.#isStopped) return false;
    if (!this.unappliedSplits.mayDiscardRows(group, by)) return false;
    if (this.checkpoints.hasUnrecorded) {
      this.checkpoints.schedule();
      return false;
    }
    this.#awaitAtStop(this.departures.discard(group, by));
    return true;
  }

  /** Starts deleting what an interrupted snapshot has left behind (see `ReplicaRemover.dropReceived`). */
  dropReceived(snapshot: RangeDescriptor): void {
    if (!this.#isStopped) this.#awaitAtStop(this.departures.dropReceived(snapshot));
  }

  #awaitAtStop(deletion: Promise<void>): void {
    this.#discardCount++;
    deletion.then(() => this.#discardCount--, this.#ports.onFatal);
  }

  /** See `ReadyLoop.saveLog`. */
  saveLog(group: RaftGroup): void {
    this.#loop.saveLog(group);
  }

  forwardClock(ts: number): void {
    this.#host.hlc.forward(ts as Timestamp);
  }

  #addGroup(state: RangeState, isRecorded: boolean): RaftGroup {
    const { rangeId: id } = state;
    assert(!this.#groups.has(id), `range ${id} already exists`);
    const log = this.#ports.recovered.get(id);
    this.#ports.recovered.delete(id);
    const start = { state, log, ticks: this.#ticks };
    const group = new RaftGroup(this.#groupPorts(), this.#host, start, this.#options);
    if (isRecorded) group.recordedIndex = state.appliedIndex;
    else this.checkpoints.unrecorded.add(group);
    this.#groups.set(id, group);
    this.#finder.add(group);
    this.quiet.add(group);
    this.#unknown.delete(id);
    group.learnFromSplits((range) => this.#ports.recovered.has(range));
    this.#loop.schedule(group);
    return group;
  }

  #removeGroup(range: RangeId): void {
    const group = this.#groups.get(range);
    if (group === undefined) return;
    this.quiet.delete(group);
    this.#finder.delete(group);
    this.checkpoints.unrecorded.delete(group);
    this.#groups.delete(range);
  }

  #groupPorts(): GroupPorts {
    const { env, log, sendRaft, sendSnapshot, requestSnapshot, onFatal, isVotingMember } =
      this.#ports;
    return {
      env,
      self: this.#host.self,
      log,
      sendRaft,
      sendSnapshot,
      requestSnapshot,
      onFatal,
      isVotingMember,
      disk: this.#ports.disk,
      isOverfull: () => this.#ports.mvcc.isOverfull(),
      isCongested: ({ raft }) =>
        this.#ports.mvcc.hasCheckpointBacklog() ||
        raft.backlogBytes > this.#options.tailsBytesMax / 2,
      isBacklogged: () => this.#backlogBytes() > this.#options.tailsBytesMax,
      schedule: (group) => this.#loop.schedule(group),
      onSplit: (right) => this.#addGroup(right, false),
      takeOver: (right) => this.departures.takeOver(right),
      onMerged: (right, into) => this.departures.onMerged(right.rangeId, into.state.descriptor),
    };
  }

  #backlogBytes(): number {
    let bytes = 0;
    for (const group of this.#groups.values()) bytes += group.raft.backlogBytes;
    return bytes;
  }

  #wake(range: RangeId): void {
    const group = this.#groups.get(range);
    if (group !== undefined) this.#loop.schedule(group);
  }

  /* ---------- time ---------- */

  /** Timers run before input. After a stall, the tick therefore waits until the peers' messages have been read. */
  #onTimer(): void {
    const { responsive, scheduler } = this.#ports.env;
    if (responsive.isStalled) scheduler.defer(() => this.#tick());
    else this.#tick();
  }

  #tick(): void {
    if (this.#isStopped) return;
    this.#ports.env.scheduler.after(TICK_MS, () => this.#onTimer());
    const isCounted = this.#ports.env.responsive.tick();
    this.#ticks++;
    const now = this.#ports.env.clock.monotonicMs();
    this.#host.suspendWatch.sample();
    this.#host.ages.note(now, this.#host.hlc.read());
    this.quiet.tick(isCounted);
    this.#confirmations.settle();
    this.#flow.update();
    const covered = this.#ports.ceiling.ensure(this.#host.hlc.read());
    if (isPromise(covered)) covered.catch((error: unknown) => this.#ports.onFatal(error));
    if (now - this.#lastLeaderTickMs >= LEADER_TICK_MS) {
      this.#lastLeaderTickMs = now;
      for (const group of this.quiet.dueForMaintenance()) {
        group.replica.tick();
        // Release the locks of transactions whose gateway has gone silent. Learners are exempt: they are silent until
        // they have a snapshot.
        for (const peer of group.silentPeers()) {
          if (!group.raft.configuration.learners.includes(peer)) group.replica.releaseLocksOf(peer);
        }
      }
      this.checkpoints.poll(now);
    }
  }
}

/**
 * Returns options whose `tailBytesMax` shrinks as the number of ranges grows, so that all log tails fit in
 * `tailsBytesMax`.
 */
function withSharedTails(options: StoreOptions, ranges: { readonly size: number }): StoreOptions {
  const { tailBytesMax, tailsBytesMax } = options;
  return {
    ...options,
    get tailBytesMax() {
      return Math.min(tailBytesMax, tailsBytesMax / ranges.size);
    },
  };
}
