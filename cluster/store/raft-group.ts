/**
 * One range of one node: its Raft node, its replica, and the order between them. Feeds Raft with messages and ticks,
 * takes its Ready apart, applies what is committed one entry after the other (an entry may take several turns: a
 * large commit, a split), and has a snapshot sent where the log no longer reaches a peer.
 *
 * Entries wait in the group until they are applied; Raft is told only then. While a snapshot is being installed
 * nothing is stepped or applied; afterwards the Raft node is made anew behind it.
 */
import { assert } from '../../src/base/assert.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { isPromise } from '../../src/base/maybe-promise.ts';
import type { NodeId, RangeId } from '../../src/base/ids.ts';
import { rangeId } from '../../src/base/ids.ts';
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../src/base/timestamp.ts';
import type { Env } from '../../src/env/env.ts';
import { DamagedEntry } from '../../storage/engine/engine.ts';
import type { LogAppend, LogEntry, RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import { inTurn } from '../placement/leader-choice.ts';
import type { ReplicaSet } from '../protocol/range-descriptor.ts';
import { holdersOf } from '../protocol/range-descriptor.ts';
import type { LogPosition, RangeReply } from '../protocol/requests.ts';
import { decodeMessage, encodeMessage } from '../raft/codec.ts';
import type { Entry, Message } from '../raft/messages.ts';
import type { Configuration } from '../raft/quorum.ts';
import type { RaftOptions } from '../raft/raft-node.ts';
import { RaftNode } from '../raft/raft-node.ts';
import type { HardState, LogRead, Ready } from '../raft/ready.ts';
import {
  clockTimestamp,
  commandTimestamp,
  decodeCommand,
  encodeCommand,
  replicaSetIn,
  splitIn,
  stateMergedBy,
} from '../replica/command.ts';
import { RangeState } from '../replica/range-state.ts';
import type { RaftHandle, ReplicaHost } from '../replica/replica.ts';
import { Replica } from '../replica/replica.ts';
import type { ClosedAt, SnapshotRead } from '../replica/closed-read.ts';
import { readClosed } from '../replica/closed-read.ts';
import { ApplyQueue } from './apply-queue.ts';
import { DataCondition } from './data-condition.ts';

export interface GroupPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly log: RaftLogStore;
  readonly sendRaft: (to: NodeId, range: RangeId, bytes: Uint8Array) => void;
  /** Sends the range's data to a peer; the index that is installed there, or undefined. */
  readonly sendSnapshot: (group: RaftGroup, to: NodeId) => Promise<number | undefined>;
  readonly requestSnapshot: (range: RangeId, leader: NodeId) => void;
  readonly onFatal: (error: unknown) => void;
  readonly schedule: (group: RaftGroup) => void;
  readonly onSplit: (right: RangeState) => void;
  /** Before a merge is applied: has this node's replica of the right range, as it was frozen, give up its data. False: it has none. */
  readonly takeOver: (right: RangeState) => Promise<boolean>;
  readonly onMerged: (right: RangeState, into: RaftGroup) => void;
  /** False: this node has lost its data, or may have (ADR 0018): it follows the log, and has no say. */
  readonly takesPart: () => boolean;
}

/** What was recovered of a range's log. */
export interface GroupLog {
  readonly hardState: HardState;
  readonly entries: readonly LogEntry[];
}

export interface Persisting {
  readonly log: LogAppend;
  readonly ready: Ready;
  /** The highest timestamp among its entries. */
  readonly newestTs: Timestamp;
  /** Whose Ready it was: the node may be made anew meanwhile. */
  readonly raft: RaftNode;
}

/** Of a range that is quiet (LEASE-6): it is not ticked, and has to be woken before anything happens in it. */
interface Quiet {
  readonly wake: () => void;
  /** Only where it is led: tells Raft what its followers have answered meanwhile. */
  readonly renew?: () => void;
}

/** Entries behind a checkpoint that are kept for peers that lag. */
const RETAINED_ENTRIES_MAX = 50_000;

export class RaftGroup {
  readonly state: RangeState;
  readonly replica: Replica;
  readonly data = new DataCondition();
  readonly #ports: GroupPorts;
  readonly #options: RaftOptions;
  readonly #host: ReplicaHost;
  #raft: RaftNode;
  #wasLeader = false;
  #leaderTerm = 0;
  /** Appends handed to the log and not yet durable. */
  #persistingCount = 0;
  readonly #toApply = new ApplyQueue();
  #isApplying = false;
  /** It has left this node, or is leaving. */
  #isRetired = false;
  /** The store is about to ask it what there is to do. */
  isDirty = false;
  /** The entry behind which its state was last put into a checkpoint, or was found there. */
  recordedIndex: number | undefined;
  /** Undefined: it is awake. */
  quiet: Quiet | undefined;
  /** Peers that are being sent a snapshot, and an entry that it has at least. */
  readonly #receivers = new Map<NodeId, number>();

  constructor(
    ports: GroupPorts,
    host: ReplicaHost,
    start: {
      readonly state: RangeState;
      readonly log: GroupLog | undefined;
      /** Since no earlier process of this node has run. */
      readonly ticks: number;
    },
    options: RaftOptions,
  ) {
    this.#ports = ports;
    this.#host = host;
    this.#options = options;
    this.state = start.state;
    this.replica = new Replica(host, start.state, this.#handle());
    const isOwnLog = isHistoryOf(start.state, start.log);
    this.#raft = this.#makeRaft(start.log, isOwnLog, start.ticks);
    if (!isOwnLog) this.#forgetLog();
  }

  /**
   * Of the entries that were read back, those up to the last split whose right half has left a trace here are known to
   * be committed: it was made by applying that split. So all ranges are there again before any has a leader.
   */
  learnFromSplits(hasTrace: (range: RangeId) => boolean): void {
    const known = this.#raft.entriesAfter(this.state.appliedIndex).findLast(({ data }) => {
      const split = splitIn(data);
      return split !== undefined && hasTrace(rangeId(split.rightId));
    });
    if (known !== undefined) this.learnCommitted(known);
  }

  get rangeId(): RangeId {
    return this.state.rangeId;
  }

  get raft(): RaftNode {
    return this.#raft;
  }

  /** Its versions and its state belong together: no snapshot is on its way into it, none broke off, no damage is known. */
  get hasData(): boolean {
    return this.data.isWhole;
  }

  /**
   * RANGE-4: known only from a snapshot that has not arrived, of a range whose replicas have changed. This node may have been
   * one of them before, and has forgotten what it has acknowledged then: so it takes no part.
   */
  get isBlank(): boolean {
    const { appliedIndex, descriptor } = this.state;
    return this.data.isBroken && appliedIndex === 0 && descriptor.edition > 0;
  }

  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** An entry is being applied that takes several turns. */
  get isApplying(): boolean {
    return this.#isApplying;
  }

  /** All that its log has is durable and applied. */
  get isAtRest(): boolean {
    if (!this.hasData || this.#persistingCount > 0 || this.#raft.hasReady()) return false;
    return this.state.appliedIndex === this.#raft.lastIndex;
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
      this.#ports.env.log.warn({ from, error: String(error) }, 'raft: bad message');
      return;
    }
    if (message.from !== from || message.to !== this.#ports.self) return;
    // It may have begun to campaign before it knew better.
    if (makesLeader(message) && !this.#mayLead()) return;
    if (isCandidacy(message) && !this.#ports.takesPart()) return;
    // The replies to its last heartbeats come when a range is quiet.
    if (message.kind !== 'heartbeatReply' || message.abstains === true) this.wake();
    this.#setNow();
    this.#raft.step(message);
  }

  /** `mayCampaign` false: other ranges of this node come first. */
  tick(mayCampaign: boolean): void {
    if (this.#isRetired) return;
    if (this.data.isInstalling) this.data.tickInstall(this.isBlank);
    if (this.data.isInstalling) return;
    this.#setNow();
    this.#raft.tick(mayCampaign && this.#mayLead());
    if (this.data.needsSnapshot) this.#askForSnapshot();
  }

  /** Without data it votes and takes entries, but must not lead. Nor must a member that may have lost some (NODE-1). */
  #mayLead(): boolean {
    return !this.data.needsSnapshot && this.#ports.takesPart();
  }

  /** The leader; without one the other voters in turn, for this log may be so far ahead that none of them is elected. */
  #askForSnapshot(): void {
    const { self, requestSnapshot } = this.#ports;
    const { leader, isOrphaned, configuration } = this.#raft;
    const others = configuration.voters.filter((voter) => voter !== self);
    const asked = isOrphaned ? others[this.data.askTurn % others.length] : leader;
    if (asked !== undefined && this.data.tickAsking()) requestSnapshot(this.rangeId, asked);
  }

  /** As leader: followers not heard for an election timeout. */
  silentPeers(): NodeId[] {
    if (!this.#raft.isLeader) return [];
    const { peers } = this.#raft.status();
    return peers.flatMap(({ peer, quietTicks }) =>
      quietTicks > this.#options.electionTicks ? [peer] : [],
    );
  }

  /** As leader: peers that follow the log now, and lack so many entries at most. */
  followers(lagMax = Infinity): NodeId[] {
    if (!this.#raft.isLeader) return [];
    const silent = this.silentPeers();
    const { peers, lastIndex } = this.#raft.status();
    return peers.flatMap(({ peer, state, abstains, match }) => {
      const isFollowing = state === 'replicate' && !abstains && !silent.includes(peer);
      // One that takes entries may still be without data.
      const isWhole = !this.#receivers.has(peer);
      return isFollowing && isWhole && lastIndex - match <= lagMax ? [peer] : [];
    });
  }

  /** As leader: an entry that says nothing, to see who takes it. */
  proposeMark(): LogPosition | undefined {
    const mark = this.#raft.propose(encodeCommand({ kind: 'noop', ts: this.#host.hlc.next() }));
    this.#ports.schedule(this);
    return mark;
  }

  reportUnreachable(peer: NodeId): void {
    this.#raft.reportUnreachable(peer);
  }

  /** TXN-16; undefined: this replica cannot answer (now). */
  readClosed(request: SnapshotRead, closedAt: ClosedAt): MaybePromise<RangeReply> | undefined {
    return this.hasData ? readClosed(this.replica, request, closedAt) : undefined;
  }

  /** Somebody who knows has said that the entry is committed. */
  learnCommitted({ index, term }: LogPosition): void {
    if (this.data.isInstalling || index <= this.#raft.commitIndex) return;
    this.#raft.learnCommitted(index, term);
    this.#ports.schedule(this);
  }

  hasWork(): boolean {
    return !this.data.isInstalling && !this.#toApply.isFull && this.#raft.hasReady();
  }

  /* ---------- Ready ---------- */

  /** Takes the next Ready: sends what may leave now, and returns what has to be made durable first. */
  takeReady(): Persisting | undefined {
    if (this.data.isInstalling || !this.#raft.hasReady()) return undefined;
    if (this.#toApply.isFull) return undefined;
    if (this.#wasLeader) this.wake();
    this.#setNow();
    const ready = this.#raft.ready();
    this.#followRole();
    this.#send(ready.messages);
    for (const peer of ready.snapshotsFor) this.#startSnapshot(peer);
    for (const read of ready.logReads) this.#readLog(read);
    // Without data nothing is applied: the node that is made behind the snapshot hands these out again.
    if (!this.data.needsSnapshot) this.#toApply.add(ready.committed);
    const { entries, hardState, truncateFrom, afterPersist } = ready;
    const hasWrites = entries.length > 0 || hardState !== undefined || truncateFrom !== undefined;
    if (!hasWrites && this.#persistingCount === 0) {
      this.#send(afterPersist);
      return undefined;
    }
    if (!hasWrites && afterPersist.length === 0) return undefined;
    let newestTs = TS_ZERO;
    for (const entry of entries) {
      const ts = clockTimestamp(entry.data);
      if (ts > newestTs) newestTs = ts;
    }
    this.#persistingCount++;
    const log: LogAppend = { rangeId: this.rangeId, truncateFrom, entries, hardState };
    return { log, ready, newestTs, raft: this.#raft };
  }

  /** What `takeReady` returned is durable, and everything before it. */
  onPersisted({ ready, raft }: Persisting): void {
    this.#persistingCount--;
    if (this.data.isInstalling || raft !== this.#raft) return;
    this.#setNow();
    const last = ready.entries.at(-1);
    if (last !== undefined) this.#raft.persisted(last);
    this.#send(ready.afterPersist);
  }

  /** Applies what is committed, as far as it can be done now. */
  applyCommitted(): void {
    while (!this.#isApplying && !this.data.isInstalling && !this.data.needsSnapshot) {
      const entry = this.#toApply.take();
      if (entry === undefined) return;
      const merged = stateMergedBy(entry.data);
      if (merged === undefined) this.#applyOne(entry);
      else this.#applyMerge(entry, RangeState.decode(merged));
    }
  }

  #applyOne(entry: Entry): void {
    const result = this.replica.apply(entry, () => decodeCommand(entry.data));
    if (!isPromise(result)) {
      this.#onApplied(entry, result.right);
      return;
    }
    this.#isApplying = true;
    result.then(
      ({ right }) => {
        this.#isApplying = false;
        this.#onApplied(entry, right);
        this.#ports.schedule(this);
        this.applyCommitted();
      },
      (error: unknown) => {
        if (!(error instanceof DamagedEntry)) {
          this.#ports.onFatal(error);
          return;
        }
        // A split has read its fence, and changed nothing.
        this.#isApplying = false;
        this.giveUpData();
      },
    );
  }

  /** RANGE-3: the rows of the right range are not in the entry; they are here already. */
  #applyMerge(entry: Entry, right: RangeState): void {
    this.#isApplying = true;
    const apply = (hasRows: boolean): void => {
      this.#isApplying = false;
      if (hasRows) {
        this.#applyOne(entry);
        this.#ports.onMerged(right, this);
      } else {
        reached('merge: a replica had not the other range');
        this.data.isStalled = true;
        this.#toApply.clear();
        this.#raft.stepDown();
      }
      this.#ports.schedule(this);
    };
    this.#ports
      .takeOver(right)
      .then(apply)
      .catch((error: unknown) => this.#ports.onFatal(error));
  }

  #onApplied(entry: Entry, right: RangeState | undefined): void {
    this.#raft.applied(entry.index);
    if (right === undefined) return;
    right.origin = { index: entry.index, term: entry.term };
    this.#ports.onSplit(right);
  }

  /** A checkpoint holds everything up to `index`: the log may go, but for peers that are close behind. */
  compactTo(index: number): void {
    if (this.data.isInstalling) return;
    // Live peers that are not too far behind are served from the log for certain, others as long as it reaches back.
    let needed = Math.min(index, this.#raft.lowestMatch());
    // One that installs a snapshot is silent. The entry at which that ends tells the term.
    for (const last of this.#receivers.values()) needed = Math.min(needed, last - 1);
    const keep = Math.max(needed, index - RETAINED_ENTRIES_MAX);
    this.#ports.log.compact(this.rangeId, keep + 1);
    this.#raft.compact(keep, this.#ports.log.firstIndex(this.rangeId) ?? keep + 1);
  }

  /* ---------- roles ---------- */

  #followRole(): void {
    const { isLeader, term } = this.#raft;
    if (isLeader && (!this.#wasLeader || this.#leaderTerm !== term)) {
      this.#wasLeader = true;
      this.#leaderTerm = term;
      this.#ports.env.log.info({ range: this.rangeId, term }, 'raft: became leader');
      this.replica.onLeader(term);
    } else if (!isLeader && this.#wasLeader) {
      this.#wasLeader = false;
      this.#ports.env.log.info({ range: this.rangeId, term }, 'raft: leads no more');
      this.replica.onFollower();
    }
  }

  /** What the replica sees of Raft. */
  #handle(): RaftHandle {
    return {
      isLeader: () => this.#raft.isLeader,
      term: () => this.#raft.term,
      leader: () => this.#raft.leader,
      propose: (data) => {
        this.wake();
        return this.#raft.propose(data);
      },
      isQuiet: () => this.quiet !== undefined,
      leaseQuorumSentAt: () => {
        this.#setNow();
        this.quiet?.renew?.();
        return this.#raft.leaseQuorumSentAt();
      },
      hasSentTimeoutNow: () => this.#raft.hasSentTimeoutNow,
      transferLeader: (to) => {
        // It may have ceased to be a voter meanwhile; who has begun to hand over does not go on (RANGE-1).
        if (!this.#raft.transferLeader(to)) this.#raft.stepDown();
      },
      stepDown: () => {
        this.#raft.stepDown();
        this.#ports.schedule(this);
      },
    };
  }

  /** A peer needs entries that are in the log only. */
  #readLog(read: LogRead): void {
    const raft = this.#raft;
    this.#ports.log.read(this.rangeId, read).then(
      (entries) => {
        if (raft !== this.#raft) return;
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
      this.#raft.reportSnapshot(peer, index);
      this.#ports.schedule(this);
    });
  }

  /**
   * While there is no leader anyone may give what it has applied, which is committed: the peer's vote may be what a leader
   * needs, and a peer that has never heard of the range does not vote.
   */
  get maySendSnapshot(): boolean {
    const { isLeader, leader } = this.#raft;
    return this.hasData && (isLeader || leader === undefined);
  }

  /** A peer that has no data asks. */
  sendSnapshotTo(peer: NodeId): void {
    if (!this.maySendSnapshot) return;
    if (holdersOf(this.state.descriptor).includes(peer)) this.#startSnapshot(peer);
  }

  /**
   * Whether a snapshot up to `index` may take the place of what this replica has. Its log may begin at what it had applied,
   * and cannot be joined to anything older: entries that it has acknowledged would be forgotten with it. Nor does a state
   * ever go back.
   */
  mayInstall(index: number): boolean {
    return index >= Math.max(this.#raft.firstIndex - 1, this.state.appliedIndex);
  }

  /** RANGE-5: of a damaged one. It applies nothing more, does not lead, and asks for a snapshot. */
  giveUpData(): void {
    if (this.data.isBroken) return;
    this.wake();
    this.data.markBroken();
    this.#toApply.clear();
    this.replica.installs++;
    this.#raft.stepDown();
    this.#followRole();
    this.#ports.schedule(this);
  }

  /** The receiver's side begins to replace everything: nothing is stepped or applied until it ends. */
  beginInstall(onAbandoned?: () => void): void {
    assert(!this.#isApplying, 'installing while an entry is applied');
    this.wake();
    this.data.beginInstall(onAbandoned);
    this.#toApply.clear();
    this.#wasLeader = false;
    this.replica.installs++;
    this.replica.onFollower();
  }

  /** For good: nothing is stepped, applied or read any more. */
  retire(): void {
    this.#raft.stepDown();
    this.beginInstall();
    this.#isRetired = true;
  }

  /**
   * The data is in place: the state becomes the snapshot's, and Raft goes on behind it with its term, its vote, and the
   * entries that follow the snapshot in its log.
   */
  endInstall(snapshot: RangeState): void {
    const { hardState } = this.#raft;
    const { appliedIndex, appliedTerm } = snapshot;
    const continues = this.#raft.termAt(appliedIndex) === appliedTerm;
    const entries = continues ? this.#raft.entriesAfter(appliedIndex) : [];
    this.state.replaceBy(snapshot);
    this.#raft = this.#makeRaft({ hardState, entries }, continues);
    this.data.endInstall();
    this.replica.fences.clear();
    if (!continues) this.#forgetLog();
    this.#ports.log.compact(this.rangeId, appliedIndex + 1);
    this.#ports.schedule(this);
  }

  /** Nothing of it may ever be read again, also where what follows joins on to its numbers. */
  #forgetLog(): void {
    const { hardState } = this.#raft;
    this.#ports.log
      .append({ ranges: [{ rangeId: this.rangeId, truncateFrom: 1, entries: [], hardState }] })
      .catch((error: unknown) => this.#ports.onFatal(error));
  }

  /* ---------- helpers ---------- */

  /** `isOwnLog` false: what the durable log holds of the range is another history than that of its state. */
  #makeRaft(log: GroupLog | undefined, isOwnLog: boolean, quietTicks = 0): RaftNode {
    const { state } = this;
    const boundary = state.appliedIndex;
    const entries = isOwnLog ? (log?.entries ?? []).filter(({ index }) => index > boundary) : [];
    if (!isBroken('CLOCK-1')) {
      for (const entry of entries) this.#host.hlc.forward(clockTimestamp(entry.data));
    }
    const ownFirst = isOwnLog ? this.#ports.log.firstIndex(this.rangeId) : undefined;
    const logFirst = ownFirst ?? boundary + 1;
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
          isPreferred: inTurn(this.rangeId, state.descriptor.replicas) === this.#ports.self,
          quietTicks,
        },
        counters: this.#ports.env.counters,
      },
      this.#options,
    );
  }

  /** The highest timestamp in the log beyond what is applied, ceilings included. */
  #loggedTs(): Timestamp {
    let ts = TS_ZERO;
    for (const entry of this.#raft.entriesAfter(this.state.appliedIndex)) {
      ts = maxTimestamp(ts, commandTimestamp(entry.data));
    }
    return ts;
  }

  #setNow(): void {
    this.#raft.setNow(this.#ports.env.clock.monotonicMs());
  }

  #send(messages: readonly Message[]): void {
    const abstains = !this.#ports.takesPart();
    for (const message of messages) {
      const bytes = encodeMessage(abstains ? abstaining(message) : message);
      if (message.kind === 'append') this.#ports.env.counters.raftAppendBytes += bytes.length;
      this.#ports.sendRaft(message.to, this.rangeId, bytes);
    }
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

function abstaining(message: Message): Message {
  const isAnswer = message.kind === 'appendReply' || message.kind === 'heartbeatReply';
  return isAnswer ? { ...message, abstains: true } : message;
}

/**
 * An installed snapshot may stand for entries that this replica has otherwise, uncommitted, in its log; the process may
 * have ended before the log was told to forget them: then it ends too early, or has another term there.
 */
function isHistoryOf(
  { appliedIndex, appliedTerm }: RangeState,
  log: GroupLog | undefined,
): boolean {
  const first = log?.entries[0];
  if (log === undefined || first === undefined || first.index > appliedIndex) return true;
  return log.entries[appliedIndex - first.index]?.term === appliedTerm;
}
