/**
 * One node's copy of a range: its replicated state, a handle to its Raft node and, while this node leads, its
 * `LeaderState`.
 *
 *   request ──> evaluate ──> propose ──> Raft commits ──> apply ──> reply
 *
 * The leader evaluates a request in one synchronous step, against the applied state plus all proposals in flight. Every
 * replica then applies the entry deterministically, in log order. An evaluator that has to wait starts again from the
 * top, because anything can change during an `await`.
 *
 * The evaluators are in `cluster/leader`. This file handles role changes, proposals, the order of applying, the lease
 * and the read ceiling. Disk, network and the `Ready` loop are in `cluster/store`.
 */
import { assert } from '../../base/assert.ts';
import type { Cancellation } from '../../base/cancellation.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type { AttemptId, NodeId, RangeId, TxnId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, addMs, maxTimestamp, minTimestamp } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { ProgramRunner } from '../../base/kv/row-programs.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import type { RelayedGathers } from '../clock/relayed-gathers.ts';
import type { SuspendDetector } from '../clock/suspend-detector.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { RangeRequest, Write } from '../protocol/requests.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { Applied } from './apply.ts';
import { applyCommand } from './apply.ts';
import type { Command, CommitCommand, PrepareCommand } from './command.ts';
import { decodeCommand, encodeCommand } from './command.ts';
import { evaluate } from '../leader/evaluate.ts';
import { isPublishedByAppends } from './publication.ts';
import { FenceCache } from '../leader/fence-cache.ts';
import { NO_LOCKS } from './transferred-locks.ts';
import type { ClaimMemory } from '../leader/reservations/granted-claims.ts';
import { LeaderState, whenReleased } from '../leader/leader-state.ts';
import { takeCensus, installTransferredLocks } from '../leader/locks/lock-transfer.ts';
import type { PendingCommit } from '../leader/commit/pending-writes.ts';
import { deletesOf, holderKeys } from '../leader/commit/pending-writes.ts';
import type { VersionAges } from './age-marks.ts';
import { isMerging } from './merge-marks.ts';
import type { RangeState } from './range-state.ts';
import type { FilterDecoder } from '../../base/kv/read-filter.ts';
import type { Shortcuts } from '../../base/shortcuts.ts';
import type { VoterTerm } from '../../base/kv/confirmation.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import { leaderWait } from '../leader/leader-waits.ts';
import type { RecentReleases } from '../leader/locks/recent-releases.ts';
import { dropLocksFrom } from '../leader/locks/lock-import.ts';
import { hasPatches, withPatches, withoutPatches } from './row-patches.ts';

/** The part of the Raft node's interface that a replica uses. */
export interface RaftHandle {
  isLeader(): boolean;
  term(): number;
  leader(): NodeId | undefined;
  /**
   * Proposes an entry. Returns undefined if this node is not the leader, is transferring leadership, or has too much
   * uncommitted data.
   */
  propose(data: Uint8Array): { readonly index: number } | undefined;
  /** Sends the last entry to the peer without delay. Returns false if the peer and this node are no majority. */
  expedite(peer: NodeId): boolean;
  /**
   * Returns the start of the lease: the latest send time that a quorum has acknowledged, in monotonic ms. Returns
   * -Infinity if there is none.
   */
  leaseQuorumSentAt(): number;
  /** Returns whether a whole window of writes is uncommitted, or a replica has asked for a pause of bulk writes. */
  isCongested(): boolean;
  /** Returns whether this node leads the range, and no election can succeed without it. */
  isOnlyVoter(): boolean;
  hasSentTimeoutNow(): boolean;
  isQuiescent(): boolean;
  transferLeader(to: NodeId): void;
  stepDown(): void;
}

export interface ReplicaHost {
  readonly self: NodeId;
  readonly env: Env;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly relays: Pick<RelayedGathers, 'whenGathered'>;
  readonly mvcc: Mvcc;
  readonly settings: ReplicaSettings;
  readonly suspendWatch: SuspendDetector;
  readonly ages: VersionAges;
  /** The cluster version. */
  readonly version: { readonly current: number };
  /**
   * Starts commit recovery in the background. It determines an undecided attempt's outcome and resolves it in `span`
   * (TXN-11).
   */
  recover(attemptId: AttemptId, anchor: Key, span: Span): void;
  /** Asks a gateway whether these transactions are still running, and releases the locks of those that are not. */
  takeCensus(gateway: NodeId, rangeId: RangeId, txnIds: readonly TxnId[]): void;
  /** Tells an attempt's gateway a prepare timestamp that replication will not publish (CLOCK-6). */
  announcePrepare(attemptId: AttemptId, ts: Timestamp): void;
  /** Returns the adjacent ranges on this node, for `moved` replies. */
  neighbours(of: RangeDescriptor): readonly RangeDescriptor[];
  /** Schedules the `Ready` loop for the range, for example after a proposal. */
  wake(rangeId: RangeId): void;
  /** See `Confirmations.confirm`. */
  confirm(rangeId: RangeId, leader: LeaderState, voter?: VoterTerm): MaybePromise<boolean>;
  /**
   * Returns a timestamp below which no open transaction in the cluster reads, or undefined if it is unknown (see
   * `snapshot-floor.ts`).
   */
  snapshotFloor(): Timestamp | undefined;
  /** Returns the highest GC threshold that the protections allow (see `protection-follower.ts`). */
  protectedFrom(range: Span): Timestamp;
  /** Whether the range needs a replica whose disk is nearly full. History is then kept only for open transactions. */
  isDiskNearlyFull(range: RangeDescriptor): boolean;
  /** Runs a row program that another node has sent. Returns false if it cannot run on this node. */
  readonly runProgram: ProgramRunner;
  readonly decodeFilter: FilterDecoder;
  readonly claimMemory: ClaimMemory;
  readonly releases: RecentReleases;
}

export interface ReplicaSettings {
  /**
   * Lease duration, counted from the sending of a message that a quorum acknowledged. It is 0 unless the node
   * runs with `--reads lease`.
   */
  readonly leaseMs: number;
  readonly shortcuts: Shortcuts;
  /** Overrides how long a table must be unwritten to get a read lease (TXN-38). */
  readonly readLeaseAfterMs?: number | undefined;
}

/**
 * Recovery of a prepare record starts when a request has waited for it for `SUSPECT_WAIT_MS`, or when the record is
 * older than `UNDECIDED_MS`.
 */
const SUSPECT_WAIT_MS = 1000;
const UNDECIDED_MS = 3000;
/**
 * RANGE-1: the read ceiling is raised to this far ahead of the wall clock. It is raised again when less than
 * `CEILING_REFILL_MS` remains.
 */
const CEILING_AHEAD_MS = 2000;
const CEILING_SLACK_MS = 50;
const CEILING_STEP_MS = 25;
const CEILING_REFILL_MS = 1000;
/** Minimum increase of the GC threshold, because each increase costs a log entry. */
const THRESHOLD_STEP_MS = 2000;
/**
 * Larger minimum increase of the GC threshold, used if it would wake a quiescent range and still not pass the range's
 * newest version.
 */
const QUIESCENT_STEP_MS = 30_000;
/**
 * Safety margin between the GC threshold and the oldest open snapshot, because latest reads may still be in progress.
 */
const UNREAD_MARGIN_MS = 1000;
const SNAPSHOT_READS_RECENT_MS = 2000;
/**
 * `isApplyingLarge` stays true this long after a large commit, so that a gateway whose request timed out can still
 * learn why.
 */
const RECENTLY_APPLIED_MS = 5000;
/** Number of `tick` calls between checks that the transactions holding locks are still running. */
const CENSUS_TICKS = 5;

export class Replica {
  readonly rangeId: RangeId;
  readonly host: ReplicaHost;
  readonly state: RangeState;
  readonly raft: RaftHandle;
  readonly fences: FenceCache;
  leaderState: LeaderState | undefined;
  /** The monotonic time in milliseconds until which `isApplyingLarge` is true. */
  #applyingUntilMs = Number.NEGATIVE_INFINITY;
  /**
   * Incremented whenever the replica's data is given up or a snapshot starts to replace it. Asynchronous reads use it
   * to detect that.
   */
  installs = 0;

  constructor(host: ReplicaHost, state: RangeState, raft: RaftHandle) {
    this.host = host;
    this.state = state;
    this.rangeId = state.rangeId;
    this.raft = raft;
    this.fences = new FenceCache(host.mvcc, state);
  }

  /** The closed timestamp. Reads at or below it can be served locally, without the leader (TXN-19). */
  get closedTs(): Timestamp {
    return this.state.closed.at(this.state.appliedIndex);
  }

  /** True if this replica is a serving leader with no pending commits, locks, or range changes in progress. */
  get isIdle(): boolean {
    const leader = this.leaderState;
    if (leader?.isServing !== true || leader.isTransferring || leader.isSplitting) return false;
    if (leader.change !== undefined || isMerging(this.state.merges)) return false;
    const { pending, locks, lockJobs, passing } = leader;
    return pending.size + locks.lockCount + lockJobs.size + passing.size === 0;
  }

  /** Whether an entry that takes many event-loop iterations is being applied, or was a moment ago. */
  get isApplyingLarge(): boolean {
    return this.host.env.clock.monotonicMs() < this.#applyingUntilMs;
  }

  get isOnlyRange(): boolean {
    const { start, end } = this.state.descriptor;
    return start === KEY_MIN && end === KEY_MAX;
  }

  owns(key: Key): boolean {
    const { start, end } = this.state.descriptor;
    return start <= key && key < end;
  }

  /**
   * Handles a request, synchronously if it does not have to wait. Failures that a client can cause are returned as
   * replies, not thrown.
   */
  handle(request: RangeRequest, cancellation: Cancellation | undefined): MaybePromise<RangeReply> {
    return evaluate(this, request, cancellation);
  }

  /** On the leader, records a request's gateway for placement and for the read ceiling. */
  noteRequest(from: NodeId, request: RangeRequest): void {
    const leader = this.leaderState;
    leader?.watch.note(from, request);
    if ((request.kind !== 'get' && request.kind !== 'scan') || request.ts === TS_ZERO) return;
    const { start, replicas } = this.state.descriptor;
    // Background jobs poll the first range, even in an idle cluster.
    if (start === KEY_MIN || replicas.includes(from)) return;
    if (this.host.settings.shortcuts['opening-round'])
      leader?.sparseReads.note(this.host.env.clock.monotonicMs());
  }

  /* ---------- roles ---------- */

  /**
   * Called when the Raft node becomes leader, after it has appended its no-op entry. Starts the quorum clock gather
   * that must finish before the leader serves.
   */
  onLeader(term: number): void {
    this.onFollower();
    const leader = new LeaderState(term, this.rangeId, this.host);
    this.leaderState = leader;
    for (const record of this.state.prepared.values()) {
      leader.pending.add(this.holderOf(record));
    }
    void this.host.clock.gather().then(() => {
      leader.hasGathered = true;
      leader.lastCommitTs = this.host.hlc.read();
      this.#maybeServe(leader);
    });
  }

  onFollower(): void {
    const leader = this.leaderState;
    this.leaderState = undefined;
    leader?.close();
  }

  /**
   * RANGE-1: returns the timestamp for a new leader's no-op entry. It is above every applied or logged timestamp and
   * above the read ceiling.
   */
  floor(loggedTs: Timestamp): Timestamp {
    const { hlc } = this.host;
    hlc.forward(maxTimestamp(loggedTs, maxTimestamp(this.state.ceiling, this.state.maxTs)));
    return hlc.next();
  }

  #maybeServe(leader: LeaderState): void {
    if (leader.isClosed || leader.isServing) return;
    if (!leader.hasPublishedFloor && !isBroken('LEASE-1')) return;
    const mayBeFrozen = this.state.merges.frozenBy > 0 || leader.hasProposed('mergeStep');
    if (!leader.hasGathered || (mayBeFrozen && !isBroken('RANGE-3'))) return;
    leader.isServing = true;
    leader.locksKnownTs = this.host.hlc.next();
    leader.noteChange();
    this.host.env.log.info({ range: this.rangeId, term: leader.term }, 'range: serving');
  }

  /* ---------- proposals ---------- */

  /**
   * Proposes a command synchronously, and returns false if Raft does not accept it. Otherwise `done` is called when the
   * entry is applied or leadership is lost.
   */
  propose(
    leader: LeaderState,
    command: Command,
    done: (isApplied: boolean) => void,
    holder?: PendingCommit,
  ): boolean {
    assert(!leader.isClosed && leader === this.leaderState, 'only the current leader can propose');
    this.#proposeDelayed(leader);
    const mayPatch = command.kind === 'commit' || command.kind === 'prepare';
    const logged = mayPatch ? withPatches(command, this.host.mvcc, leader.pending) : command;
    const accepted = this.raft.propose(encodeCommand(logged));
    if (accepted === undefined) return false;
    leader.addProposal({ index: accepted.index, command, holder, done });
    this.host.wake(this.rangeId);
    return true;
  }

  /**
   * Proposes a command with the range's next entry, or after a short delay (`delayed-proposals.ts`). `done` is called
   * with false also if Raft does not accept it.
   */
  proposeLater(leader: LeaderState, command: Command, done: (isApplied: boolean) => void): void {
    const { env, settings } = this.host;
    leader.delayed.add({ command, done }, env.scheduler, () => this.#proposeDelayed(leader));
    if (!settings.shortcuts['batched-decisions']) this.#proposeDelayed(leader);
  }

  #proposeDelayed(leader: LeaderState): void {
    for (const { command, done } of leader.delayed.take()) {
      if (!this.propose(leader, command, done)) done(false);
    }
  }

  /**
   * Proposes a command, and resolves to true once it is applied. Resolves to false if Raft did not accept it, or if
   * leadership was lost first. In the second case it may still commit.
   */
  proposeAndWait(leader: LeaderState, command: Command, holder?: PendingCommit): Promise<boolean> {
    return new Promise((resolve) => {
      if (!this.propose(leader, command, resolve, holder)) resolve(false);
    });
  }

  /* ---------- apply ---------- */

  /** Applies a committed entry. Entries must be applied in order, one at a time. */
  apply(entry: { index: number; term: number; data: Uint8Array }): MaybePromise<Applied> {
    const leader = this.leaderState;
    const proposal =
      leader !== undefined && leader.term === entry.term
        ? leader.proposalAt(entry.index)
        : undefined;
    const command = proposal?.command ?? decodeCommand(entry.data);
    return hasPatches(command) ? this.#applyPatched(entry, command) : this.#apply(entry, command);
  }

  /**
   * RANGE-10: everything that follows an entry, such as the keys that a prepare record blocks, needs all its writes.
   */
  #applyPatched(
    entry: { index: number; term: number },
    command: CommitCommand | PrepareCommand,
  ): MaybePromise<Applied> {
    const whole = withoutPatches(command, this.host.mvcc, this.state.threshold);
    return thenMaybe(whole, (each) => this.#apply(entry, each));
  }

  #apply(entry: { index: number; term: number }, command: Command): MaybePromise<Applied> {
    const writes = this.#writesOf(command);
    const result = applyCommand(this.state, this.host.mvcc, command);
    if (result instanceof Promise) return this.#awaitApplied(entry, command, writes, result);
    this.#applied(entry, command, writes);
    return result;
  }

  #awaitApplied(
    entry: { index: number; term: number },
    command: Command,
    writes: readonly Write[] | undefined,
    result: Promise<Applied>,
  ): Promise<Applied> {
    // A split is also asynchronous, but finishes quickly.
    const isLarge = command.kind !== 'split';
    if (isLarge) this.#applyingUntilMs = Number.POSITIVE_INFINITY;
    return result.then((applied) => {
      if (isLarge) this.#applyingUntilMs = this.host.env.clock.monotonicMs() + RECENTLY_APPLIED_MS;
      this.#applied(entry, command, writes);
      return applied;
    });
  }

  /** Returns the unstaged writes that a command may apply. It must not have been applied yet. */
  #writesOf(command: Command): readonly Write[] | undefined {
    if (command.kind === 'resolve') return this.state.prepared.get(command.attemptId)?.writes;
    return command.kind === 'commit' ? command.writes : undefined;
  }

  /**
   * Finishes applying an entry: advances the applied index, updates the leader's in-memory state, and completes the
   * entry's proposal.
   */
  #applied(
    entry: { index: number; term: number },
    command: Command,
    writes: readonly Write[] | undefined,
  ): void {
    this.state.appliedIndex = entry.index;
    this.state.appliedTerm = entry.term;
    this.fences.onApplied(command, writes);
    if ((writes?.length ?? 0) > 0) this.host.env.scheduler.runQueue?.noteShortRequest();
    const leader = this.leaderState;
    if (command.kind === 'noop') this.#beginTerm(leader?.term === entry.term ? leader : undefined);
    if (leader === undefined) return;
    this.#updateHolders(leader, entry, command);
    if (command.kind === 'split') {
      leader.isSplitting = false;
      dropLocksFrom(leader.locks.state, command.at);
      leader.reservations.noteSplit(command.at);
      leader.seals.noteSplit(this.state.descriptor);
      leader.noteChange();
    }
    if (command.kind === 'ceiling' || command.kind === 'handover') leader.noteChange();
    if (leader.term !== entry.term || leader.proposalAt(entry.index) === undefined) return;
    leader.shiftProposal().done(true);
    if (command.kind === 'mergeStep') this.#maybeServe(leader);
  }

  /**
   * Handles the no-op entry that starts a term. `leader` is set if this node leads that term. TXN-6: transferred row
   * locks go to that term's leader only, and other replicas drop them.
   */
  #beginTerm(leader: LeaderState | undefined): void {
    const { handedLocks } = this.state;
    this.state.handedLocks = NO_LOCKS;
    if (leader === undefined) return;
    if (leader.hasAppliedNoop) return;
    installTransferredLocks(this, leader, handedLocks);
    leader.hasAppliedNoop = true;
    this.#publishFloor(leader);
  }

  /**
   * TXN-9: publishes the range's highest timestamp before serving, because an earlier leader may have committed writes
   * without publishing them.
   */
  #publishFloor(leader: LeaderState): void {
    const serve = (): void => {
      leader.hasPublishedFloor = true;
      this.#maybeServe(leader);
    };
    if (isPublishedByAppends(this)) serve();
    else void this.host.clock.publish(this.state.maxTs).then(serve);
  }

  /**
   * Updates the set of pending writes for an applied entry. A one-phase commit or a resolve releases its keys, and a
   * prepare record starts to hold them.
   */
  #updateHolders(leader: LeaderState, entry: { term: number }, command: Command): void {
    if (command.kind === 'commit') {
      const holder = leader.pending.get(command.attemptId);
      if (holder !== undefined) this.#releaseCommitted(leader, holder);
    } else if (command.kind === 'resolve') {
      leader.deciding.delete(command.attemptId);
      const holder = leader.pending.get(command.attemptId);
      if (holder !== undefined) leader.pending.remove(holder);
      // The client may already know about the commit. Release the row locks now, so that the next transaction does not
      // find them held.
      const isOver = command.commitTs > 0 && holder?.txnId !== undefined;
      if (isOver) leader.release(holder.txnId, command.commitTs);
    } else if (command.kind === 'prepare' && !this.state.prepared.has(command.attemptId)) {
      // An abort marker was applied before this prepare, so it holds no keys.
      const holder = leader.pending.get(command.attemptId);
      if (holder !== undefined) leader.pending.remove(holder);
    } else if (command.kind === 'prepare' && leader.term !== entry.term) {
      // An earlier leader proposed this prepare, so this leader may not be tracking it yet.
      const isHeld = leader.pending.get(command.attemptId) !== undefined;
      if (!isHeld) leader.pending.add(this.holderOf(command));
    }
  }

  /** TXN-9: releases a one-phase commit's keys and row locks, but only after its timestamp is published. */
  #releaseCommitted(leader: LeaderState, holder: PendingCommit): void {
    leader.pending.noteApplied(holder);
    const publishing = isPublishedByAppends(this)
      ? undefined
      : this.host.clock.whenPublished(holder.ts);
    if (publishing === undefined) leader.releaseCommit(holder);
    else this.#releaseAfter(publishing, leader, holder);
  }

  #releaseAfter(publishing: Promise<unknown>, leader: LeaderState, holder: PendingCommit): void {
    void publishing.then(() => {
      leader.releaseCommit(holder);
      // A feed may be waiting for this commit.
      this.host.wake(this.rangeId);
    });
  }

  holderOf(record: Extract<Command, { kind: 'prepare' }>): PendingCommit {
    return {
      attemptId: record.attemptId,
      txnId: record.txnId,
      ts: record.ts,
      isPrepare: true,
      anchor: record.anchor,
      keys: holderKeys(record.writes, record.lockedKeys),
      deletes: deletesOf(record.writes),
      writes: undefined,
      preparedWrites: record.writes,
      spans: this.state.staged.get(record.attemptId)?.spans ?? [],
      reads: record.reads,
      sinceMs: this.host.env.responsive.nowMs(),
      waiters: [],
    };
  }

  /* ---------- confirmation, lease and read ceiling ---------- */

  /**
   * READ-1: returns whether no later leader had been elected when the current request began. `voter` is the term that
   * came with the request.
   */
  confirm(leader: LeaderState, voter: VoterTerm | undefined): MaybePromise<boolean> {
    return this.hasLease(leader) || this.host.confirm(this.rangeId, leader, voter);
  }

  /** Returns whether a serving leader knows without a message that it has not been replaced. */
  isCertain(leader: LeaderState): boolean {
    return this.hasLease(leader) || (leader.isServing && this.raft.isOnlyVoter());
  }

  /**
   * CLOCK-5: returns whether this leader's clock can replace a gather for an entry that it proposes in its term. If the
   * range is the only one, the entry commits only if no other leader has assigned a timestamp that this one lacks.
   */
  canGatherAlone(): boolean {
    const { clock } = this.host;
    const isOnlyRange = this.isOnlyRange || isBroken('CLOCK-5 only range');
    return (isOnlyRange ? clock.reading() : clock.gatherLocally()) !== undefined;
  }

  /**
   * Returns true if the leader holds a valid lease (LEASE-1, LEASE-2, LEASE-4). The result is valid only within the
   * current synchronous step.
   */
  hasLease(leader: LeaderState): boolean {
    const { settings, env } = this.host;
    if (!leader.isServing || settings.leaseMs === 0) return false;
    const isLeaving = leader.isTransferring || this.raft.hasSentTimeoutNow();
    if (isLeaving && !isBroken('LEASE-2')) return false;
    const sentAt = this.raft.leaseQuorumSentAt();
    // The LEASE-5 mutant behaves as if the lease had been checked long before the read.
    const leaseMs = isBroken('LEASE-5') ? 6 * settings.leaseMs : settings.leaseMs;
    // NODE-3: a lease also runs out while this node is stalled.
    const nowMs = isBroken('NODE-3') ? env.responsive.nowMs() : env.clock.monotonicMs();
    if (nowMs >= sentAt + leaseMs) return false;
    return !this.host.suspendWatch.hasJumpedSince(sentAt) || isBroken('LEASE-4');
  }

  /**
   * RANGE-1: returns true if the replicated read ceiling or an opening round (TXN-29) covers `ts`, so that the snapshot
   * may be read now. Also raises the ceiling ahead of future reads that need it.
   */
  admitSnapshot(leader: LeaderState, ts: Timestamp): boolean {
    if (ts <= leader.confirmedTs) return true;
    this.keepCeilingAhead(leader, ts);
    return ts <= this.state.ceiling || isBroken('RANGE-1');
  }

  keepCeilingAhead(leader: LeaderState, ts: Timestamp): void {
    const { env, hlc } = this.host;
    leader.lastSnapshotReadMs = env.clock.monotonicMs();
    const isDue = addMs(hlc.read(), CEILING_REFILL_MS) > this.#pendingCeiling(leader);
    if (isDue && !isBroken('RANGE-1')) this.#extendCeiling(leader, ts);
  }

  #pendingCeiling(leader: LeaderState): Timestamp {
    return maxTimestamp(this.state.ceiling, leader.ceilingInFlight);
  }

  /**
   * Proposes a read ceiling that covers `need`, unless one is already applied or in flight. Returns false if the
   * proposal was not possible.
   */
  extendCeilingTo(leader: LeaderState, need: Timestamp): boolean {
    if (need > this.#pendingCeiling(leader)) this.#extendCeiling(leader, need);
    return need <= this.#pendingCeiling(leader);
  }

  #extendCeiling(leader: LeaderState, need: Timestamp): void {
    if (leader.isTransferring || leader.isClosed) return;
    // Use the bounded wall clock (CLOCK-4), because the next leader may advance its clock to this ceiling.
    const ahead = addMs(this.host.hlc.wall(), CEILING_AHEAD_MS);
    const ts = maxTimestamp(addMs(need, CEILING_SLACK_MS), ahead);
    const soon = this.#pendingCeiling(leader);
    // An extension that no read needs yet is worth a log entry only if it is at least `CEILING_STEP_MS`.
    if (ts <= soon || (need <= soon && ts < addMs(soon, CEILING_STEP_MS))) return;
    const before = leader.ceilingInFlight;
    leader.ceilingInFlight = ts;
    const done = (): void => {
      if (leader.ceilingInFlight === ts) leader.ceilingInFlight = 0 as Timestamp;
    };
    if (!this.propose(leader, { kind: 'ceiling', ts }, done)) leader.ceilingInFlight = before;
  }

  /**
   * Raises the GC threshold in large steps, to save log entries. Stops once the threshold has passed the range's last
   * entry.
   */
  #raiseThreshold(leader: LeaderState): void {
    const { threshold, maxTs } = this.state;
    const target = this.#thresholdAllowed();
    const mayLag = target < maxTs && this.raft.isQuiescent();
    const isDue = target >= addMs(threshold, mayLag ? QUIESCENT_STEP_MS : THRESHOLD_STEP_MS);
    if (isDue && maxTs > threshold) this.#proposeThreshold(leader, target);
  }

  /**
   * On the leader, raises the GC threshold as far as allowed, ignoring the minimum step. Returns true if it proposed an
   * increase.
   */
  raiseThresholdNow(): boolean {
    return this.state.maxTs > this.state.threshold && this.raiseThresholdTo(TS_ZERO);
  }

  /**
   * On the leader, raises the GC threshold once it is allowed to reach `ts`, even in a range that has no newer
   * versions. Returns true if it proposed an increase.
   */
  raiseThresholdTo(ts: Timestamp): boolean {
    const leader = this.leaderState;
    if (leader?.isServing !== true || leader.isTransferring) return false;
    const { threshold } = this.state;
    const target = this.#thresholdAllowed();
    const isDue = target > threshold && target >= ts && (ts === TS_ZERO || threshold < ts);
    return isDue && !leader.hasProposed('collect') && this.#proposeThreshold(leader, target);
  }

  /** FEED-6: protections take precedence over every other rule, including the retention limit. */
  #thresholdAllowed(): Timestamp {
    return minTimestamp(
      this.#thresholdUnprotected(),
      this.host.protectedFrom(this.state.descriptor),
    );
  }

  #thresholdUnprotected(): Timestamp {
    const byAge = this.host.ages.retention.aged;
    const floor = this.host.snapshotFloor();
    if (floor === undefined) return byAge;
    const byHistory = this.host.ages.history.aged;
    const unread = addMs(floor, -UNREAD_MARGIN_MS);
    const keepsHistory = !this.host.isDiskNearlyFull(this.state.descriptor);
    return maxTimestamp(byAge, keepsHistory ? minTimestamp(unread, byHistory) : unread);
  }

  #proposeThreshold(leader: LeaderState, threshold: Timestamp): boolean {
    if (leader.isSplitting) return false;
    // This command assigns no timestamp, so it can carry an old one, which does not advance `maxTs`.
    const command = { kind: 'collect', ts: this.state.threshold, threshold } as const;
    return this.propose(leader, command, () => undefined);
  }

  /* ---------- waiting ---------- */

  /**
   * Waits until a pending write releases its keys. If it is a prepare record that stays undecided for too long, starts
   * commit recovery.
   */
  async waitForHolder(holder: PendingCommit, request: RangeRequest): Promise<void> {
    const { env } = this.host;
    const leader = this.leaderState;
    if (leader?.deciding.has(holder.attemptId) === true) this.#proposeDelayed(leader);
    const released = whenReleased(holder);
    const { txnId } = holder;
    const timer = env.responsive.after(SUSPECT_WAIT_MS, () => {
      if (holder.isPrepare) request.observer?.watch({ name: 'recovery' }, released);
      this.#startRecovery(holder);
    });
    await leaderWait(leader, request, 'commit wait', released, () =>
      txnId === undefined ? [] : [txnId],
    );
    timer.cancel();
  }

  /**
   * Starts recovery of a prepare record that holds a feed back, if it is old or its gateway is unreachable. Returns
   * whether it did.
   */
  recoverIfSuspect(holder: PendingCommit, isGatewayUp: boolean): boolean {
    const ageMs = this.host.env.responsive.nowMs() - holder.sinceMs;
    const isSuspect = holder.isPrepare && (!isGatewayUp || ageMs > SUSPECT_WAIT_MS);
    if (isSuspect) this.#startRecovery(holder);
    return isSuspect;
  }

  #startRecovery(holder: PendingCommit): void {
    if (holder.isPrepare && holder.anchor !== undefined) {
      const { start, end } = this.state.descriptor;
      this.host.recover(holder.attemptId, holder.anchor, { start, end });
    }
  }

  /** TXN-6: releases the locks of all transactions from a gateway that has become unreachable. */
  releaseLocksOf(gateway: NodeId): void {
    this.leaderState?.seals.releaseNode(gateway);
    if (this.leaderState?.locks.releaseNode(gateway) !== true) return;
    this.host.env.log.info(
      { range: this.rangeId, gateway },
      'range: released the locks of an unreachable gateway',
    );
  }

  /**
   * Periodic leader maintenance, about once a second. Raises the read ceiling and GC threshold, recovers old prepare
   * records, and checks for abandoned locks.
   */
  tick(): void {
    const leader = this.leaderState;
    if (leader === undefined || !leader.isServing || leader.isTransferring) return;
    const now = this.host.env.clock.monotonicMs();
    const isRead = now - leader.lastSnapshotReadMs < SNAPSHOT_READS_RECENT_MS;
    if (isRead || leader.sparseReads.areExpected(now)) {
      const soon = addMs(this.host.hlc.read(), CEILING_REFILL_MS);
      if (soon > this.#pendingCeiling(leader)) this.#extendCeiling(leader, soon);
    }
    leader.guard.dropCovered(this.host.clock);
    this.#raiseThreshold(leader);
    const undecidedBeforeMs = this.host.env.responsive.nowMs() - UNDECIDED_MS;
    for (const holder of leader.pending.values()) {
      if (holder.isPrepare && holder.sinceMs < undecidedBeforeMs) this.#startRecovery(holder);
    }
    leader.reservations.dropAbandoned();
    if (++leader.censusTicks < CENSUS_TICKS) return;
    leader.censusTicks = 0;
    // Check only the transactions that already held locks at the previous check.
    takeCensus(this, leader, leader.censusEpoch, leader.seals.takeOldHolders());
    leader.censusEpoch = leader.locks.lastEpoch;
  }
}
