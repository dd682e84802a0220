/**
 * All replicas of one node: the Ready loop that joins Raft, the shared log and the state machines, and the tick.
 * Per turn of the event loop it does, for every range that has something to do:
 *
 *   1. collect Ready; messages that need no sync leave now (the leader's appends in parallel with its own sync);
 *   2. one append for all ranges to the log: one durable write;
 *   3. apply what a majority has committed by now, from earlier turns;
 *   4. once synced: tell Raft, and send the messages that had to wait (acknowledgements, votes).
 *
 * Invariants: an entry forwards the HLC before it is acknowledged, and its timestamp lies below a ceiling that is in
 * the same or an earlier sync (CLOCK-1); entries of a range are applied one at a time, in order; a failed sync ends
 * the node. What it does not do: evaluate requests (cluster/leader), move replicas between nodes (cluster/membership).
 */
import type { Cancellation } from '../../src/base/cancellation.ts';
import { assert } from '../../src/base/assert.ts';
import type { NodeId, RangeId } from '../../src/base/ids.ts';
import { rangeId } from '../../src/base/ids.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { isPromise } from '../../src/base/maybe-promise.ts';
import { isBroken } from '../../src/base/mutant.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../src/base/span.ts';
import type { LockQueue } from '../../src/kv/lock-queue.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../src/base/timestamp.ts';
import type { Env } from '../../src/env/env.ts';
import { unlessDamaged } from '../../storage/engine/engine.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import type { ClockCeiling } from '../clock/clock-ceiling.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { LogPosition, RangeReply, RangeRequest } from '../protocol/requests.ts';
import { RangeState } from '../replica/range-state.ts';
import type { ReplicaHost } from '../replica/replica.ts';
import type { ClosedAt, SnapshotRead } from '../replica/closed-read.ts';
import type { RaftOptions } from '../raft/raft-node.ts';
import { RaftGroup } from './raft-group.ts';
import type { GroupLog, GroupPorts, Persisting } from './raft-group.ts';
import { Checkpoints } from './checkpoints.ts';
import { DamagedReplicas, askElsewhere } from './damaged-replicas.ts';
import { Departures } from './departures.ts';
import { rangesIn, stateBlob } from './local-blobs.ts';
import type { QuietPorts } from './quiet/quiet-ranges.ts';
import { QuietRanges } from './quiet/quiet-ranges.ts';
import { RangeFinder } from './range-finder.ts';
import { leadsEverything } from './sole-leader.ts';
import type { Locate } from './unapplied-splits.ts';
import { UnappliedSplits } from './unapplied-splits.ts';

export interface StorePorts {
  readonly env: Env;
  readonly mvcc: Mvcc;
  readonly log: RaftLogStore;
  readonly ceiling: ClockCeiling;
  readonly transport: QuietPorts['transport'];
  /** Whether Raft's messages of that node are taken. */
  readonly accepts: (peer: NodeId) => boolean;
  readonly sendRaft: (to: NodeId, range: RangeId, bytes: Uint8Array) => void;
  /** Lets messages leave that wait for the end of the turn. */
  readonly flushSends: () => void;
  /** Lets answers to clients leave that wait for the end of the turn. */
  readonly flushAnswers: () => void;
  /** Sends a range's data to a peer that its log no longer reaches; the index installed there, or undefined. */
  readonly sendSnapshot: (group: RaftGroup, to: NodeId) => Promise<number | undefined>;
  readonly requestSnapshot: (range: RangeId, leader: NodeId) => void;
  readonly locate: Locate;
  /** What the log held at start, by range: taken by the groups as they are made. */
  readonly recovered: Map<RangeId, GroupLog>;
  /** Who of these is to lead a range that this node gives up. */
  readonly successorOf: (group: RaftGroup, able: readonly NodeId[]) => NodeId | undefined;
  /** As in `GroupPorts`. */
  readonly takesPart: () => boolean;
  /** Something failed that leaves the node unable to keep its promises: it ends. */
  readonly onFatal: (error: unknown) => void;
}

export const TICK_MS = 100;
/** How long a node that stops waits for others to take over: they may be stopping, too. */
const LEAVE_MAX_MS = 1000;
/** How often leaders look after their ranges (ceilings, old records). */
const LEADER_TICK_MS = 1000;
/** A range that a split has not made within this is asked for. */
const UNKNOWN_RANGE_MS = 2000;
const UNKNOWN_RANGES_MAX = 10_000;
/** In the answer to who asks for a range that is not here. */
const DESCRIPTORS_MAX = 100;
const ALL_KEYS: Span = { start: KEY_MIN, end: KEY_MAX };

/** Others may leave something with the leader that it has to look after. */
const LEAVES_QUIET: ReadonlySet<RangeRequest['kind']> = new Set(['get', 'scan', 'describe']);

export interface StoreOptions extends RaftOptions {
  /** `tailBytesMax` of all ranges together, an equal share each. */
  readonly tailsBytesMax: number;
  readonly quietAfterMs: number;
}

export class Store {
  readonly quiet: QuietRanges;
  readonly departures: Departures;
  readonly checkpoints: Checkpoints;
  readonly damaged: DamagedReplicas;
  readonly unappliedSplits: UnappliedSplits;
  readonly #ports: StorePorts;
  readonly #host: ReplicaHost;
  readonly #options: RaftOptions;
  readonly #groups = new Map<RangeId, RaftGroup>();
  readonly #finder = new RangeFinder<RaftGroup>();
  /** Each once. */
  #dirty: RaftGroup[] = [];
  /** Ranges that peers speak of and this node does not have: since when, or when it last asked. */
  readonly #unknown = new Map<RangeId, number>();
  #isScheduled = false;
  #isStopped = false;
  #discardCount = 0;
  #lastLeaderTickMs = 0;
  /** Since no earlier process of this node has run. */
  #ticks = 0;

  constructor(
    ports: StorePorts,
    host: Omit<ReplicaHost, 'neighbours' | 'wake'>,
    options: StoreOptions,
  ) {
    this.#ports = ports;
    this.departures = new Departures({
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
      handOver: (group) => this.#giveUpLeadership(group, () => true),
      checkpoint: () => this.checkpoints.takeNext(),
    });
    this.unappliedSplits = new UnappliedSplits(ports.locate);
    ports.mvcc.watchDamage((span) => this.damaged.takesOn(span));
    this.quiet = new QuietRanges({
      env: ports.env,
      self: host.self,
      transport: ports.transport,
      silentTicks: options.electionTicks,
      idleTicks: Math.ceil(options.quietAfterMs / TICK_MS),
      group: (range) => this.#groups.get(range),
      listensTo: (peer) => !this.#isStopped && ports.takesPart() && ports.accepts(peer),
      schedule: (group) => this.#schedule(group),
    });
    this.#options = withSharedTails(options, this.#groups);
    this.#host = {
      ...host,
      neighbours: (of) => this.#finder.nextTo(of).map(({ state }) => state.descriptor),
      wake: (range) => this.#wake(range),
    };
  }

  /* ---------- start and stop ---------- */

  /**
   * Brings back the replicas of the last checkpoint; `bootstrap` is the first range, if this node may be founding a cluster.
   * No earlier process of this node has promised anything since `aloneSinceMs`.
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
    // A first snapshot that broke off has left rows, which are replaced or discarded.
    for (const [range, descriptor] of installing) {
      if (descriptor !== undefined && !held.has(range)) this.addEmpty(descriptor);
    }
    for (const [range, descriptor] of installing) {
      env.log.warn({ range }, 'snapshot: none was whole at the last stop; it begins again');
      if (descriptor !== undefined) await this.departures.dropReceived(descriptor);
    }
  }

  start(): void {
    this.#tick();
  }

  /** Leaves leading to others, and takes no more work; resolves when the log, checkpoints and discards are written. */
  async stop(): Promise<void> {
    await this.#leaveToOthers();
    this.#isStopped = true;
    this.#ports.mvcc.hurry();
    for (const group of this.#groups.values()) group.replica.onFollower();
    await this.#ports.log.whenIdle();
    this.checkpoints.stopCollecting();
    while (!this.checkpoints.isIdle || this.#discardCount > 0) {
      await this.#ports.env.scheduler.sleep(5);
    }
  }

  /* ---------- what others ask ---------- */

  /** CLOCK-5. */
  leadsEverything(): boolean {
    return leadsEverything(this.#groups);
  }

  /** Has every range here a leader, as far as is known? */
  isLed(): boolean {
    for (const { raft } of this.#groups.values()) if (raft.leader === undefined) return false;
    return true;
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

  /** `from`: the node whose client waits, most often. */
  handle(
    request: RangeRequest,
    cancellation?: Cancellation,
    from = this.#host.self,
  ): MaybePromise<RangeReply> {
    const group = this.#groups.get(rangeId(request.rangeId));
    if (group === undefined) {
      return { kind: 'moved', descriptors: this.descriptorsIn(ALL_KEYS, DESCRIPTORS_MAX) };
    }
    const isWrite = request.kind === 'prepare' || request.kind === 'run';
    const { mvcc } = this.#ports;
    // Both memory tables are full: writers wait for the checkpoint.
    if (isWrite && mvcc.isFull()) {
      return mvcc.whenRoom().then(() => this.handle(request, cancellation, from));
    }
    if (group.quiet?.renew !== undefined && !LEAVES_QUIET.has(request.kind)) group.wake();
    group.replica.leaderState?.watch.note(from, request);
    try {
      const reply = group.replica.handle(request, cancellation);
      return isPromise(reply) ? reply.catch(askElsewhere) : reply;
    } catch (error) {
      return askElsewhere(error);
    }
  }

  /** A read of a range that is closed at its timestamp (TXN-16); undefined: the leader has to be asked. */
  readClosed(
    range: RangeId,
    request: SnapshotRead,
    closedAt: ClosedAt,
  ): MaybePromise<RangeReply> | undefined {
    try {
      const reply = this.#groups.get(range)?.readClosed(request, closedAt);
      return reply instanceof Promise ? reply.catch(askElsewhere) : reply;
    } catch (error) {
      return askElsewhere(error);
    }
  }

  /** A leader has said that the entry is committed. */
  learnCommitted(range: RangeId, position: LogPosition): void {
    this.#groups.get(range)?.learnCommitted(position);
  }

  groupAt(key: Key): RaftGroup | undefined {
    return this.#finder.at(key);
  }

  /** What is applied here of a row. */
  newestAt(key: Key): Uint8Array | undefined {
    const group = this.groupAt(key);
    return group === undefined ? undefined : this.newestHere(group.rangeId, key);
  }

  /** The same of a row of the range. */
  newestHere(range: RangeId, key: Key): Uint8Array | undefined {
    const group = this.#groups.get(range);
    if (group?.hasData !== true || !group.replica.owns(key)) return undefined;
    try {
      return group.replica.host.mvcc.newest(key)?.value;
    } catch (error) {
      unlessDamaged(error);
      return undefined;
    }
  }

  lockQueues(): readonly LockQueue[] {
    return Array.from(this.quiet.awake(), ({ replica, state }) => {
      return replica.leaderState?.locks.queues(state.descriptor.start) ?? [];
    }).flat();
  }

  sizeOf(span: Span): Promise<number> {
    return this.#host.mvcc.sizeOf(span);
  }

  groupsIn(span: Span): readonly RaftGroup[] {
    return this.#finder.overlapping(span, Infinity);
  }

  /** Of the first ranges here that have keys of the span. */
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
    this.#schedule(group);
  }

  /**
   * A range that this node's split has not made yet: the sender tries again. Or that it never will make, because a
   * snapshot of the left half has come in the split's stead: then the right half has to come by one, too. Or one
   * of which this node is to be a new replica.
   */
  #onUnknownRange(from: NodeId, range: RangeId): void {
    const now = this.#ports.env.clock.monotonicMs();
    const sinceMs = this.#unknown.get(range);
    if (sinceMs === undefined) {
      if (this.#unknown.size < UNKNOWN_RANGES_MAX) this.#unknown.set(range, now);
    } else if (now - sinceMs >= UNKNOWN_RANGE_MS) {
      this.#unknown.delete(range);
      this.#ports.requestSnapshot(range, from);
    }
  }

  onPeerDown(peer: NodeId): void {
    for (const group of this.#groups.values()) {
      group.reportUnreachable(peer);
      group.replica.releaseLocksOf(peer);
      this.#schedule(group);
    }
  }

  /** Leads nothing any more. */
  stepDown(): void {
    this.quiet.wakeAll();
    for (const group of this.#groups.values()) {
      group.raft.stepDown();
      this.#schedule(group);
    }
  }

  /** Hands every range that this node leads to a fit peer, where there is one; these are the ranges. */
  giveUpLeaderships(isFit: (peer: NodeId) => boolean): readonly RaftGroup[] {
    return [...this.#groups.values()].filter((group) => this.#giveUpLeadership(group, isFit));
  }

  #giveUpLeadership(group: RaftGroup, isFit: (peer: NodeId) => boolean): boolean {
    const to = this.#ports.successorOf(group, group.followers().filter(isFit));
    if (to !== undefined) this.handOver(group, to);
    return to !== undefined;
  }

  /** As leader of the range. */
  handOver(group: RaftGroup, to: NodeId): void {
    const { rangeId, generation } = group.state.descriptor;
    void this.handle({ kind: 'transfer', rangeId, generation, to }, undefined);
  }

  /** So that nobody has to wait for an election, and no row lock ends with this process (TXN-6). */
  async #leaveToOthers(): Promise<void> {
    const { clock, scheduler } = this.#ports.env;
    const deadlineMs = clock.monotonicMs() + LEAVE_MAX_MS;
    const given = this.giveUpLeaderships(() => true);
    while (given.some(({ raft }) => raft.isLeader) && clock.monotonicMs() < deadlineMs) {
      await scheduler.sleep(5);
    }
  }

  /* ---------- groups ---------- */

  /** A range that this node hears of by a snapshot first: without data until one has been installed. */
  addEmpty(descriptor: RangeDescriptor): RaftGroup {
    const group = this.#addGroup(new RangeState(descriptor), true);
    group.data.markBroken();
    return group;
  }

  /** The replica goes, soon: the range is `by` now, and has it no more. False: not at this moment. */
  discard(group: RaftGroup, by: RangeDescriptor): boolean {
    if (group.isApplying || group.data.isInstalling || this.#isStopped) return false;
    if (!this.unappliedSplits.mayGiveUp(group, by)) return false;
    if (this.checkpoints.hasUnrecorded) {
      this.checkpoints.schedule();
      return false;
    }
    this.#awaitAtStop(this.departures.discard(group, by));
    return true;
  }

  /** As `Departures.dropReceived`, soon. */
  dropReceived(snapshot: RangeDescriptor): void {
    if (!this.#isStopped) this.#awaitAtStop(this.departures.dropReceived(snapshot));
  }

  #awaitAtStop(deletion: Promise<void>): void {
    this.#discardCount++;
    deletion.then(() => this.#discardCount--, this.#ports.onFatal);
  }

  /** Hands all to the log that Raft has taken: the node that is made behind a snapshot takes it for written. */
  saveLog(group: RaftGroup): void {
    while (group.hasWork()) {
      const taken = group.takeReady();
      if (taken !== undefined) this.#persist([[group, taken]]);
    }
  }

  forwardClock(ts: number): void {
    this.#host.hlc.forward(ts as Timestamp);
  }

  #addGroup(state: RangeState, isRecorded: boolean): RaftGroup {
    const { rangeId: id } = state;
    assert(!this.#groups.has(id), `range ${id} exists already`);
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
    this.#schedule(group);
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
    const { env, log, sendRaft, sendSnapshot, requestSnapshot, onFatal, takesPart } = this.#ports;
    return {
      env,
      self: this.#host.self,
      log,
      sendRaft,
      sendSnapshot,
      requestSnapshot,
      onFatal,
      takesPart,
      schedule: (group) => this.#schedule(group),
      onSplit: (right) => this.#addGroup(right, false),
      takeOver: (right) => this.departures.takeOver(right),
      onMerged: (right, into) => this.departures.onMerged(right.rangeId, into.state.descriptor),
    };
  }

  /* ---------- the Ready loop ---------- */

  #wake(range: RangeId): void {
    const group = this.#groups.get(range);
    if (group !== undefined) this.#schedule(group);
  }

  #markDirty(group: RaftGroup): void {
    if (group.isDirty) return;
    group.isDirty = true;
    this.#dirty.push(group);
  }

  #schedule(group: RaftGroup): void {
    this.#markDirty(group);
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#ports.env.scheduler.defer(() => {
      this.#isScheduled = false;
      this.#runReady();
    });
  }

  #runReady(): void {
    if (this.#isStopped) return;
    const groups = this.#dirty;
    this.#dirty = [];
    for (const group of groups) group.isDirty = false;
    const persisting: [RaftGroup, Persisting][] = [];
    for (const group of groups) {
      const taken = group.takeReady();
      if (taken !== undefined) persisting.push([group, taken]);
    }
    // NB: before the own write, which may hold the event loop for as long as the disk takes.
    this.#ports.flushSends();
    if (persisting.length > 0) this.#ports.flushAnswers();
    if (persisting.length > 0 && this.#ports.log.isGroupCommit) this.#persist(persisting);
    else for (const each of persisting) this.#persist([each]);
    for (const group of groups) {
      group.applyCommitted();
      if (group.hasWork()) this.#schedule(group);
    }
  }

  #persist(persisting: readonly [RaftGroup, Persisting][]): void {
    const { log, ceiling, onFatal } = this.#ports;
    let newest: Timestamp = TS_ZERO;
    for (const [, taken] of persisting) newest = maxTimestamp(newest, taken.newestTs);
    if (!isBroken('CLOCK-2')) this.#host.hlc.forward(newest);
    const clockCeiling = ceiling.ceilingForBatch(newest);
    const ranges = persisting.map(([, taken]) => taken.log);
    log.append({ ranges, ...(clockCeiling === undefined ? {} : { clockCeiling }) }).then(
      () => {
        if (this.#isStopped) return;
        if (clockCeiling !== undefined) ceiling.onSynced(clockCeiling);
        for (const [group, taken] of persisting) {
          group.onPersisted(taken);
          this.#markDirty(group);
        }
        // What waited for the disk, acknowledgements above all, does not wait for another turn.
        this.#runReady();
      },
      (error: unknown) => onFatal(error),
    );
  }

  /* ---------- time ---------- */

  #tick(): void {
    if (this.#isStopped) return;
    this.#ports.env.scheduler.after(TICK_MS, () => this.#tick());
    this.#ticks++;
    const now = this.#ports.env.clock.monotonicMs();
    this.#host.suspendWatch.sample();
    this.#host.ages.note(now, this.#host.hlc.read());
    this.quiet.tick();
    const covered = this.#ports.ceiling.ensure(this.#host.hlc.read());
    if (isPromise(covered)) covered.catch((error: unknown) => this.#ports.onFatal(error));
    if (now - this.#lastLeaderTickMs >= LEADER_TICK_MS) {
      this.#lastLeaderTickMs = now;
      for (const group of this.quiet.takeTended()) {
        group.replica.tick();
        // A learner is silent until it has its snapshot.
        for (const peer of group.silentPeers()) {
          if (!group.raft.configuration.learners.includes(peer)) group.replica.releaseLocksOf(peer);
        }
      }
      this.checkpoints.look(now);
    }
  }
}

/** The more ranges a node has, the less of each one's log it keeps in memory. */
function withSharedTails(options: StoreOptions, ranges: { readonly size: number }): RaftOptions {
  const { tailBytesMax, tailsBytesMax } = options;
  return {
    ...options,
    get tailBytesMax() {
      return Math.min(tailBytesMax, tailsBytesMax / ranges.size);
    },
  };
}
