/**
 * Connects one range's Raft node to its replica. It feeds messages and ticks to Raft, processes each `Ready` batch, and
 * starts snapshots for peers that the log can no longer catch up. It queues committed entries for entry-applier.ts.
 *
 * While a snapshot is being installed, no messages are processed and no entries are applied. Afterward the Raft node is
 * recreated from the snapshot's position.
 */
import { assert } from '../../base/assert.ts';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import type { LogAppend, LogEntry, RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import { pickRoundRobin } from '../placement/leader-choice.ts';
import type { ReplicaSet } from '../protocol/range-descriptor.ts';
import { replicaNodesOf } from '../protocol/range-descriptor.ts';
import type { LogPosition, RangeReply } from '../protocol/replies.ts';
import { decodeMessage, encodeMessage } from '../raft/codec.ts';
import type { DiskMonitor } from '../space/disk-monitor.ts';
import type { Recipients } from '../raft/leadership.ts';
import type { Append, Message } from '../raft/messages.ts';
import type { Configuration } from '../raft/quorum.ts';
import type { RaftOptions } from '../raft/raft-node.ts';
import { RaftNode } from '../raft/raft-node.ts';
import type { HardState, LogRead, Ready } from '../raft/ready.ts';
import {
  clockTimestamp,
  commandTimestamp,
  encodeCommand,
  replicaSetIn,
  splitIn,
} from '../replica/command.ts';
import type { RangeState } from '../replica/range-state.ts';
import type { RaftHandle, ReplicaHost } from '../replica/replica.ts';
import { Replica } from '../replica/replica.ts';
import type { ClosedAt, SnapshotRead } from '../replica/closed-read.ts';
import { readClosed } from '../replica/closed-read.ts';
import { ApplyQueue } from './apply-queue.ts';
import { DataCondition } from './data-condition.ts';
import type { ApplierPorts } from './entry-applier.ts';
import { EntryApplier } from './entry-applier.ts';
import { AppendTimes } from './replication-lag.ts';
import { threshold } from '../../base/thresholds.ts';

export interface GroupPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly log: RaftLogStore;
  readonly sendRaft: (to: NodeId, range: RangeId, bytes: Uint8Array) => void;
  /**
   * Sends a snapshot of the range to a peer. Resolves to the log index that the peer has reached, or undefined on
   * failure.
   */
  readonly sendSnapshot: (group: RaftGroup, to: NodeId) => Promise<number | undefined>;
  readonly requestSnapshot: (range: RangeId, leader: NodeId) => void;
  readonly onFatal: (error: unknown) => void;
  readonly schedule: (group: RaftGroup) => void;
  readonly onSplit: (right: RangeState) => void;
  /**
   * Called before a merge is applied. Retires the right range's local replica as of its freeze, leaving its rows in
   * place. Resolves to false if this node lacks that data.
   */
  readonly takeOver: (right: RangeState) => Promise<boolean>;
  readonly onMerged: (right: RangeState, into: RaftGroup) => void;
  /**
   * Returns false while this node may have lost data (ADR 0018). It then replicates the log, but is not a voting
   * member.
   */
  readonly isVotingMember: () => boolean;
  /** Returns whether this node's checkpoints have fallen so far behind that it must not take more entries. */
  readonly isOverfull: () => boolean;
  readonly disk: Pick<DiskMonitor, 'isFull' | 'isInReserve' | 'standsAside' | 'tryTake'>;
  /** Returns whether the backlogs of all ranges together exceed the memory for Raft entries. */
  readonly isBacklogged: () => boolean;
  /** Returns whether the replica is about to run out of room, so that its leader should delay bulk writes. */
  readonly isCongested: (group: RaftGroup) => boolean;
}

export interface GroupOptions extends RaftOptions {
  /** The node that gets a head start in elections. By default, it depends on the range. */
  readonly preferredLeader?: NodeId | undefined;
}

/** A range's Raft state as recovered from the log on disk. */
export interface GroupLog {
  readonly hardState: HardState;
  readonly entries: readonly LogEntry[];
}

export interface Persisting {
  readonly group: RaftGroup;
  readonly log: LogAppend;
  readonly ready: Ready;
  /** The highest timestamp among the batch's entries. The clock must reach it before they are acknowledged. */
  readonly newestTs: Timestamp;
  /** The Raft node that produced the batch. A snapshot install may replace it before the write finishes. */
  readonly raft: RaftNode;
}

/**
 * Callbacks of a quiescent range (LEASE-6). The range is not ticked, and must be woken before anything happens in it.
 */
interface Quiescence {
  readonly wake: () => void;
  /** Renews the lease from the followers' latest answers to coalesced heartbeats. Set only on the leader. */
  readonly renew?: () => void;
}

/** Maximum number of already checkpointed entries that are kept in the log for lagging peers. */
const RETAINED_ENTRIES_MAX = threshold('raft-group.RETAINED_ENTRIES_MAX', 50_000, 8);

export class RaftGroup {
  readonly rangeId: RangeId;
  readonly state: RangeState;
  readonly replica: Replica;
  readonly data = new DataCondition();
  readonly applier: EntryApplier;
  readonly #ports: GroupPorts;
  readonly #options: GroupOptions;
  readonly #host: ReplicaHost;
  raft: RaftNode;
  #wasLeader = false;
  #leaderTerm = 0;
  /** Set while this replica is the leader. */
  appendTimes: AppendTimes | undefined;
  /** Number of appends that were passed to the log and are not durable yet. */
  #persistingCount = 0;
  readonly #toApply = new ApplyQueue();
  /** True once the replica is being removed from this node. */
  #isRetired = false;
  /** True while the group is queued for the store's next `Ready` pass. */
  isDirty = false;
  /** Applied index of the range's state in the last checkpoint. Undefined if no checkpoint has the range yet. */
  recordedIndex: number | undefined;
  /** Set while the range is quiescent, and undefined while it is awake. */
  quiet: Quiescence | undefined;
  /** Peers that are being sent a snapshot, each with a lower bound on that snapshot's log index. */
  readonly #receivers = new Map<NodeId, number>();
  /** Called after each sync, until they return true. */
  #syncWatchers: (() => boolean)[] = [];
  #hasDelayTimer = false;

  constructor(
    ports: GroupPorts,
    host: ReplicaHost,
    start: {
      readonly state: RangeState;
      readonly log: GroupLog | undefined;
      /** Ticks since the last moment at which an earlier process of this node could have been running. */
      readonly ticks: number;
    },
    options: GroupOptions,
  ) {
    this.#ports = ports;
    this.#host = host;
    this.#options = options;
    this.state = start.state;
    this.rangeId = start.state.rangeId;
    this.replica = new Replica(host, start.state, this.#handle());
    const isOwnLog = isHistoryOf(start.state, start.log);
    this.raft = this.#makeRaft(start.log, isOwnLog, start.ticks);
    this.applier = new EntryApplier(this.#applierPorts(), this.raft);
    if (!isOwnLog) this.#forgetLog();
  }

  /**
   * After a restart, commits the log up to the last split whose right half has left data in this node's log. That data
   * proves that the split was applied, and therefore committed. This recreates all ranges without waiting for any
   * election.
   */
  learnFromSplits(hasTrace: (range: RangeId) => boolean): void {
    const known = this.raft.entriesAfter(this.state.appliedIndex).findLast(({ data }) => {
      const split = splitIn(data);
      return split !== undefined && hasTrace(rangeId(split.rightId));
    });
    if (known !== undefined) this.learnCommitted(known);
  }

  /**
   * True if the replica's versions match its state: no snapshot install is running or was interrupted, and no
   * corruption is known.
   */
  get hasData(): boolean {
    return this.data.isWhole;
  }

  /**
   * RANGE-4: true for a replica that is still waiting for its first snapshot, in a range whose configuration has
   * changed. This node may have had an earlier replica and forgotten what it acknowledged, so this one must not take
   * part in Raft yet.
   */
  get isBlank(): boolean {
    const { appliedIndex, descriptor } = this.state;
    return this.data.isBroken && appliedIndex === 0 && descriptor.edition > 0;
  }

  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** True if every entry in the log is durable and applied, and Raft has no pending output. */
  get isAtRest(): boolean {
    if (!this.hasData || this.#persistingCount > 0 || this.raft.hasReady()) return false;
    return this.state.appliedIndex === this.raft.lastIndex;
  }

  /* ---------- inputs ---------- */

  wake(): void {
    const { quiet } = this;
    this.quiet = undefined;
    quiet?.wake();
  }

  step(from: NodeId, bytes: Uint8Array): void {
    if (this.data.isInstalling) return;
    let message: Message;
    try {
      message = decodeMessage(bytes);
    } catch (error) {
      this.#ports.env.log.warn(
        { from, error: String(error) },
        'raft: ignoring a message that cannot be decoded',
      );
      return;
    }
    if (message.from !== from || message.to !== this.#ports.self) return;
    // The replica may have started to campaign before it learned that it must not lead.
    if (makesLeader(message) && !this.#mayLead()) return;
    if (isCandidacy(message) && !this.#ports.isVotingMember()) return;
    // A majority commits without waiting for a slow follower, whose memory would grow without limit. To Raft this is a
    // lost message, and the leader sends the entries again after a heartbeat.
    if (message.kind === 'append' && message.entries.length > 0 && this.#lacksRoom(message)) {
      reached('raft: a follower without room ignored entries');
      this.#ports.env.counters.raftAppendsIgnored++;
      return;
    }
    // Replies to the last ordinary heartbeats can arrive after the range has quiesced, and must not wake it.
    if (message.kind !== 'heartbeatReply' || message.abstains === true) this.wake();
    this.#setNow();
    this.raft.step(message);
  }

  /**
   * A range within its share always takes entries, because the backlog of another range may be waiting for it in a
   * merge.
   */
  #lacksRoom({ entries }: Append): boolean {
    const { disk } = this.#ports;
    if (this.#ports.isOverfull() || (disk.isFull && this.#standsAside)) return true;
    if (this.raft.backlogBytes > this.#options.tailBytesMax && this.#ports.isBacklogged())
      return true;
    return (
      disk.isInReserve && !disk.tryTake(entries.reduce((sum, { data }) => sum + data.length, 0))
    );
  }

  get #standsAside(): boolean {
    return this.#ports.disk.standsAside(this.state.descriptor.replicas);
  }

  /**
   * Ticks the Raft node and the snapshot timers. `mayCampaign` is false if other ranges on this node get to hold their
   * elections first. For `isCounted`, see `RaftNode.tick`.
   */
  tick(mayCampaign: boolean, isCounted = true): void {
    if (this.#isRetired) return;
    if (this.data.isInstalling) this.data.tickInstall(this.isBlank);
    if (this.data.isInstalling) return;
    this.#setNow();
    this.raft.tick(mayCampaign && this.#mayLead(), isCounted);
    if (this.data.needsSnapshot) this.#requestSnapshot();
  }

  heartbeat(to: Recipients): void {
    this.#setNow();
    this.raft.heartbeat(to);
  }

  /** READ-2: returns undefined if this replica may have forgotten a vote. */
  get votingTerm(): number | undefined {
    return this.hasData && this.#ports.isVotingMember() ? this.raft.term : undefined;
  }

  /**
   * Returns false if the replica lacks data or room, or this node may have lost data (NODE-1). A replica that only
   * lacks data still votes and accepts entries.
   */
  #mayLead(): boolean {
    return (
      !this.data.needsSnapshot &&
      this.#ports.isVotingMember() &&
      !(this.#ports.disk.isFull && this.#standsAside)
    );
  }

  /**
   * Periodically asks the leader for a snapshot. Without a leader, it asks the other voters in rotation, because this
   * replica's log may be so far ahead that none of them can win its vote.
   */
  #requestSnapshot(): void {
    const { self, requestSnapshot } = this.#ports;
    const { leader, isLeaderless: isOrphaned, configuration } = this.raft;
    const others = configuration.voters.filter((voter) => voter !== self);
    const asked = isOrphaned ? others[this.data.snapshotRequestCount % others.length] : leader;
    if (asked !== undefined && this.data.tickSnapshotRequest())
      requestSnapshot(this.rangeId, asked);
  }

  /** On the leader, returns the peers that have not replied for an election timeout. */
  silentPeers(): NodeId[] {
    if (!this.raft.isLeader) return [];
    const { peers } = this.raft.status();
    return peers.flatMap(({ peer, quietTicks }) =>
      quietTicks > this.#options.electionTicks ? [peer] : [],
    );
  }

  /** On the leader, returns the peers that are actively replicating and are at most `lagMax` entries behind. */
  followers(lagMax = Infinity): NodeId[] {
    if (!this.raft.isLeader) return [];
    const silent = this.silentPeers();
    const { peers, lastIndex } = this.raft.status();
    return peers.flatMap(({ peer, state, abstains, isFull, match }) => {
      const isFollowing = state === 'replicate' && !abstains && !isFull && !silent.includes(peer);
      // A peer that is being sent a snapshot may accept entries while it still has no data.
      const isWhole = !this.#receivers.has(peer);
      return isFollowing && isWhole && lastIndex - match <= lagMax ? [peer] : [];
    });
  }

  /** On the leader, proposes a no-op entry as a marker, so that the caller can see which peers acknowledge it. */
  proposeMark(): LogPosition | undefined {
    const mark = this.raft.propose(encodeCommand({ kind: 'noop', ts: this.#host.hlc.next() }));
    this.#ports.schedule(this);
    return mark;
  }

  /** On the leader, returns the replicas that have not stored an entry that was proposed `ms` ago and has committed. */
  laggingFor(ms: number): NodeId[] {
    const { self, env } = this.#host;
    const lags = this.appendTimes?.lagsOf(this.raft, self, env.clock.monotonicMs()) ?? [];
    return lags.flatMap((lag) => (lag.ms > ms ? lag.nodeId : []));
  }

  stepDown(): void {
    this.wake();
    this.raft.stepDown();
    this.#ports.schedule(this);
  }

  reportUnreachable(peer: NodeId): void {
    this.raft.reportUnreachable(peer);
    this.raft.reportLeaderLost(peer);
  }

  /** Serves a follower read (TXN-16). Returns undefined if this replica cannot serve it now. */
  readClosed(request: SnapshotRead, closedAt: ClosedAt): MaybePromise<RangeReply> | undefined {
    return this.hasData ? readClosed(this.replica, request, closedAt) : undefined;
  }

  /** Commits up to an entry that is known to be committed from a source other than Raft's own messages. */
  learnCommitted({ index, term }: LogPosition): void {
    if (this.data.isInstalling || index <= this.raft.commitIndex) return;
    this.raft.learnCommitted(index, term);
    this.#ports.schedule(this);
  }

  /**
   * RAFT-7: commits an entry that its leader has synced. Returns false if this replica has not synced it in the same
   * term, or does not count toward a majority (NODE-1).
   */
  commitWithLeader({ index, term }: LogPosition): boolean {
    if (this.data.isInstalling || !this.#ports.isVotingMember()) return false;
    if (!this.raft.commitWithLeader(index, term)) return false;
    if (this.raft.hasReady()) this.#ports.schedule(this);
    return true;
  }

  /** Calls `isDone` after each sync of this replica's log, until it returns true. */
  watchSyncs(isDone: () => boolean): void {
    this.#syncWatchers.push(isDone);
  }

  hasWork(): boolean {
    return !this.data.isInstalling && this.raft.hasReady();
  }

  /* ---------- Ready ---------- */

  /**
   * Takes the next `Ready` batch, sends the messages that need no sync, and returns what must be written to the log.
   */
  takeReady(): Persisting | undefined {
    if (this.data.isInstalling || !this.raft.hasReady()) return undefined;
    if (this.#wasLeader) this.wake();
    const nowMs = this.#setNow();
    const ready = this.raft.ready();
    this.#followRole();
    const first = ready.entries[0];
    if (first !== undefined) this.appendTimes?.note(first.index, nowMs, this.raft);
    this.#send(ready.messages);
    this.#limitDelay();
    for (let i = 0; i < ready.snapshotsFor.length; i++) {
      const peer = ready.snapshotsFor[i] as NodeId;
      this.#startSnapshot(peer);
    }
    for (let i = 0; i < ready.logReads.length; i++) {
      const read = ready.logReads[i] as LogRead;
      this.#readLog(read);
    }
    // A replica without data applies nothing. The Raft node created after the snapshot install delivers any remaining
    // entries again.
    if (!this.data.needsSnapshot) this.#toApply.add(ready.committed);
    const { entries, hardState, truncateFrom, afterPersist } = ready;
    const hasWrites = entries.length > 0 || hardState !== undefined || truncateFrom !== undefined;
    if (!hasWrites && this.#persistingCount === 0) {
      this.#send(afterPersist);
      return undefined;
    }
    if (!hasWrites && afterPersist.length === 0) return undefined;
    let newestTs = TS_ZERO;
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as (typeof entries)[number];
      const ts = clockTimestamp(entry.data);
      if (ts > newestTs) newestTs = ts;
    }
    this.#persistingCount++;
    const log: LogAppend = { rangeId: this.rangeId, truncateFrom, entries, hardState };
    return { group: this, log, ready, newestTs, raft: this.raft };
  }

  /** Sends an entry to the spare voters if the other voters have not committed it within the delay. */
  #limitDelay(): void {
    const index = this.#hasDelayTimer ? undefined : this.raft.delayedIndex;
    if (index !== undefined) this.#endDelayLater(index);
  }

  #endDelayLater(index: number): void {
    this.#hasDelayTimer = true;
    this.#ports.env.scheduler.after(this.#options.spareDelayMs, () => {
      this.#hasDelayTimer = false;
      this.raft.endDelays(index);
      if (this.hasWork()) this.#ports.schedule(this);
      else this.#limitDelay();
    });
  }

  /**
   * Called when a batch from `takeReady` and all earlier batches are durable. Sends the messages that waited for the
   * sync.
   */
  onPersisted({ ready, raft }: Persisting): void {
    this.#persistingCount--;
    if (this.data.isInstalling || raft !== this.raft) return;
    this.#setNow();
    const last = ready.entries.at(-1);
    if (last !== undefined) this.raft.persisted(last);
    this.#send(ready.afterPersist);
    if (this.#syncWatchers.length > 0)
      this.#syncWatchers = this.#syncWatchers.filter((isDone) => !isDone());
  }

  /**
   * Truncates the log after a checkpoint has covered it up to `index`, but keeps the entries that slightly lagging
   * peers need.
   */
  compactTo(index: number): void {
    if (this.data.isInstalling) return;
    // Keep the entries that active peers need. Inactive peers can use the log only if it still happens to reach back
    // far enough.
    let needed = Math.min(index, this.raft.lowestMatch());
    // A peer that is installing a snapshot does not reply, so it looks inactive. Also keep the snapshot's last entry,
    // whose term the next append needs.
    for (const last of this.#receivers.values()) needed = Math.min(needed, last - 1);
    const keep = Math.max(needed, index - RETAINED_ENTRIES_MAX.value);
    this.#ports.log.compact(this.rangeId, keep + 1);
    this.raft.compact(keep, this.#ports.log.firstIndex(this.rangeId) ?? keep + 1);
  }

  /* ---------- roles ---------- */

  #followRole(): void {
    const { isLeader, term } = this.raft;
    if (isLeader && (!this.#wasLeader || this.#leaderTerm !== term)) {
      this.#wasLeader = true;
      this.#leaderTerm = term;
      this.appendTimes = new AppendTimes();
      this.#ports.env.log.info({ range: this.rangeId, term }, 'raft: became leader');
      this.replica.onLeader(term);
    } else if (!isLeader && this.#wasLeader) {
      this.appendTimes = undefined;
      this.#wasLeader = false;
      this.#ports.env.log.info({ range: this.rangeId, term }, 'raft: lost leadership');
      this.replica.onFollower();
    }
  }

  /** Returns the interface through which the replica uses Raft. */
  #handle(): RaftHandle {
    return {
      isLeader: () => this.raft.isLeader,
      term: () => this.raft.term,
      leader: () => this.raft.leader,
      propose: (data) => {
        this.wake();
        return this.raft.propose(data);
      },
      expedite: (peer) => this.raft.expedite(peer),
      isCongested: () =>
        this.raft.uncommittedBytes >= bulkSizes.windowBytes.value ||
        this.raft.hasCongestedFollower() ||
        this.#ports.isCongested(this),
      isQuiescent: () => this.quiet !== undefined,
      leaseQuorumSentAt: () => {
        this.#setNow();
        this.quiet?.renew?.();
        return this.raft.leaseQuorumSentAt();
      },
      isOnlyVoter: () => this.raft.isMajorityWith(undefined),
      hasSentTimeoutNow: () => this.raft.hasSentTimeoutNow,
      transferLeader: (to) => {
        // The target may no longer be a voter. A leader that has begun a transfer must not continue (RANGE-1), so step
        // down.
        if (!this.raft.transferLeader(to)) this.raft.stepDown();
      },
      stepDown: () => {
        this.raft.stepDown();
        this.#ports.schedule(this);
      },
    };
  }

  #applierPorts(): ApplierPorts {
    const { onFatal, onSplit, takeOver } = this.#ports;
    return {
      replica: this.replica,
      data: this.data,
      queue: this.#toApply,
      onFatal,
      onSplit,
      takeOver,
      onMerged: (right) => this.#ports.onMerged(right, this),
      onDamaged: () => this.abandonData(),
      schedule: () => this.#ports.schedule(this),
    };
  }

  /** Reads entries that are no longer in memory from the durable log, for a lagging peer. */
  #readLog(read: LogRead): void {
    const raft = this.raft;
    this.#ports.log.read(this.rangeId, read).then(
      (entries) => {
        if (raft !== this.raft) return;
        this.#setNow();
        raft.entriesRead(read, entries);
        this.#ports.schedule(this);
      },
      (error: unknown) => this.#ports.onFatal(error),
    );
  }

  /* ---------- snapshots ---------- */

  #startSnapshot(peer: NodeId): void {
    const isFirst = !this.#receivers.has(peer);
    if (isFirst) this.#receivers.set(peer, this.state.appliedIndex);
    void this.#ports.sendSnapshot(this, peer).then((index) => {
      if (isFirst) this.#receivers.delete(peer);
      this.raft.reportSnapshot(peer, index);
      this.#ports.schedule(this);
    });
  }

  /**
   * The leader may send snapshots. If there is no leader, any replica with data may, since applied state is always
   * committed. That prevents a deadlock: an election may need the vote of a peer that cannot vote until it has the
   * range.
   */
  get maySendSnapshot(): boolean {
    const { isLeader, leader } = this.raft;
    return this.hasData && (isLeader || leader === undefined);
  }

  /** Starts sending a snapshot to a peer that lacks data, if that peer should have a replica. */
  sendSnapshotTo(peer: NodeId): void {
    if (!this.maySendSnapshot) return;
    if (replicaNodesOf(this.state.descriptor).includes(peer)) this.#startSnapshot(peer);
  }

  /**
   * Returns true if a snapshot at `index` may replace this replica's data. The snapshot must not be older than the
   * applied state. It must also reach the start of the log, or else the log and its acknowledged entries would have to
   * be discarded.
   */
  mayInstall(index: number): boolean {
    return index >= Math.max(this.raft.firstIndex - 1, this.state.appliedIndex);
  }

  /**
   * RANGE-5: gives up a damaged replica's data. The replica stops applying entries, steps down, and requests a
   * snapshot.
   */
  abandonData(): void {
    if (this.data.isBroken) return;
    this.wake();
    this.data.markBroken();
    this.#toApply.clear();
    this.replica.installs++;
    this.raft.stepDown();
    this.#followRole();
    this.#ports.schedule(this);
  }

  /** Starts installing a snapshot. No messages are processed and no entries are applied until the install ends. */
  beginInstall(onAbandoned?: () => void): void {
    assert(!this.applier.isApplying, 'cannot install a snapshot while an entry is being applied');
    this.wake();
    this.data.beginInstall(onAbandoned);
    this.#toApply.clear();
    this.#wasLeader = false;
    this.replica.installs++;
    this.replica.onFollower();
  }

  /** Permanently stops the replica. It processes no more messages, entries or reads. */
  retire(): void {
    this.raft.stepDown();
    this.beginInstall();
    this.#isRetired = true;
  }

  /**
   * Finishes a snapshot install by adopting the snapshot's state and recreating the Raft node. The term and vote are
   * kept. Log entries after the snapshot are kept if the log matches the snapshot's last entry.
   */
  endInstall(snapshot: RangeState): void {
    const { hardState } = this.raft;
    const { appliedIndex, appliedTerm } = snapshot;
    const continues = this.raft.termAt(appliedIndex) === appliedTerm;
    const entries = continues ? this.raft.entriesAfter(appliedIndex) : [];
    this.state.replaceBy(snapshot);
    this.raft = this.#makeRaft({ hardState, entries }, continues);
    this.applier.reportTo(this.raft);
    this.data.endInstall();
    this.replica.fences.clear();
    if (!continues) this.#forgetLog();
    this.#ports.log.compact(this.rangeId, appliedIndex + 1);
    this.#ports.schedule(this);
  }

  /**
   * Truncates the range's entire durable log. Its entries conflict with the state and must never be read again, even if
   * later entries continue their indexes.
   */
  #forgetLog(): void {
    const { hardState } = this.raft;
    this.#ports.log
      .append({ ranges: [{ rangeId: this.rangeId, truncateFrom: 1, entries: [], hardState }] })
      .catch((error: unknown) => this.#ports.onFatal(error));
  }

  /* ---------- helpers ---------- */

  /**
   * Creates the Raft node at the state's applied index. `isOwnLog` is false if the durable log conflicts with the state
   * and must be ignored.
   */
  #makeRaft(log: GroupLog | undefined, isOwnLog: boolean, quietTicks = 0): RaftNode {
    const { state } = this;
    const boundary = state.appliedIndex;
    const entries = isOwnLog ? (log?.entries ?? []).filter(({ index }) => index > boundary) : [];
    if (!isBroken('CLOCK-1')) {
      for (const entry of entries) this.#host.hlc.forward(clockTimestamp(entry.data));
    }
    const ownFirst = isOwnLog ? this.#ports.log.firstIndex(this.rangeId) : undefined;
    const logFirst = ownFirst ?? boundary + 1;
    const preferred =
      this.#options.preferredLeader ?? pickRoundRobin(this.rangeId, state.descriptor.replicas);
    return new RaftNode(
      {
        logFirst,
        self: this.#ports.self,
        configuration: configurationOf(state.descriptor),
        configurationIn,
        hardState: log?.hardState ?? { term: state.appliedTerm, vote: 0 },
        applied: { index: boundary, term: state.appliedTerm },
        entries,
        noopData: () => encodeCommand({ kind: 'noop', ts: this.replica.floor(this.#loggedTs()) }),
        random: this.#ports.env.random,
        election: {
          isPreferred: preferred === this.#ports.self,
          quietTicks,
        },
        counters: this.#ports.env.counters,
      },
      this.#options,
    );
  }

  /** Returns the highest timestamp among the unapplied log entries, including read ceilings. */
  #loggedTs(): Timestamp {
    let ts = TS_ZERO;
    for (const entry of this.raft.entriesAfter(this.state.appliedIndex)) {
      ts = maxTimestamp(ts, commandTimestamp(entry.data));
    }
    return ts;
  }

  #setNow(): number {
    const nowMs = this.#ports.env.clock.monotonicMs();
    this.raft.setNow(nowMs);
    return nowMs;
  }

  #send(messages: readonly Message[]): void {
    if (messages.length === 0) return;
    const abstains = !this.#ports.isVotingMember();
    for (let i = 0; i < messages.length; i++) {
      const message = messages[i] as Message;
      const bytes = encodeMessage(this.#withStatus(message, abstains));
      if (message.kind === 'append') this.#ports.env.counters.raftAppendBytes += bytes.length;
      this.#ports.sendRaft(message.to, this.rangeId, bytes);
    }
  }

  /** Adds to a reply what the leader must know about this node. */
  #withStatus(message: Message, abstains: boolean): Message {
    if (message.kind !== 'appendReply' && message.kind !== 'heartbeatReply') return message;
    if (this.#ports.disk.isFull && this.#standsAside) return { ...message, abstains, isFull: true };
    if (abstains) return { ...message, abstains };
    return this.#ports.isCongested(this) ? { ...message, isCongested: true } : message;
  }
}

function configurationOf({ replicas: voters, outgoing, learners }: ReplicaSet): Configuration {
  return { voters, outgoing, learners };
}

function configurationIn(data: Uint8Array): Configuration | undefined {
  const set = replicaSetIn(data);
  return set === undefined ? undefined : configurationOf(set);
}

function isCandidacy({ kind }: Message): boolean {
  return kind === 'vote' || kind === 'prevote' || kind === 'timeoutNow';
}

function makesLeader({ kind }: Message): boolean {
  return kind === 'voteReply' || kind === 'prevoteReply' || kind === 'timeoutNow';
}

/**
 * Returns true if the log is consistent with the state. A snapshot can supersede conflicting uncommitted entries, and
 * the process can crash before they are truncated. The log then ends before the applied index, or has a different term
 * there.
 */
function isHistoryOf(
  { appliedIndex, appliedTerm }: RangeState,
  log: GroupLog | undefined,
): boolean {
  const first = log?.entries[0];
  if (log === undefined || first === undefined || first.index > appliedIndex) return true;
  return log.entries[appliedIndex - first.index]?.term === appliedTerm;
}
