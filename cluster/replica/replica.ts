/**
 * One node's copy of a range: the replicated state, the Raft node that orders its entries, and, while this node leads,
 * its `LeaderState`.
 *
 *   request ──> evaluate (against applied state + everything in flight, one synchronous step) ──> propose
 *                                                                                              │
 *   reply  <── proposal done <── apply (blind, deterministic, in log order) <── committed <── Raft
 *
 * Every evaluator runs from the top again after it has waited for anything: state is never trusted over an `await`.
 * The evaluators are in eval-*.ts; this file owns roles, proposals, the ceiling, the lease and apply's order.
 *
 * What it does not do: disk, network, the Ready loop (cluster/store), or anything about other ranges.
 */
import { assert } from '../../src/base/assert.ts';
import type { Cancellation } from '../../src/base/cancellation.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { isPromise } from '../../src/base/maybe-promise.ts';
import type { AttemptId, NodeId, RangeId, TxnId } from '../../src/base/ids.ts';
import { isBroken } from '../../src/base/mutant.ts';
import type { Key, Span } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO, addMs, maxTimestamp, minTimestamp } from '../../src/base/timestamp.ts';
import type { Env } from '../../src/env/env.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { ProgramRunner } from '../../src/kv/kv-client.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import type { SuspendWatch } from '../clock/suspend-watch.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { RangeReply, RangeRequest } from '../protocol/requests.ts';
import type { Applied } from './apply.ts';
import { applyCommand } from './apply.ts';
import type { Command } from './command.ts';
import { encodeCommand } from './command.ts';
import { evaluate } from '../leader/evaluate.ts';
import { isPublishedByAppends } from './publication.ts';
import { FenceCache } from '../leader/fence-cache.ts';
import { NO_LOCKS } from './handed-locks.ts';
import { LeaderState, whenReleased } from '../leader/leader-state.ts';
import { takeCensus, takeLocks } from '../leader/lock-handing.ts';
import type { Holder } from '../leader/pending-writes.ts';
import { deletesOf, holderKeys } from '../leader/pending-writes.ts';
import type { VersionAges } from './age-marks.ts';
import { isMerging } from './merge-marks.ts';
import type { RangeState } from './range-state.ts';

/** What a replica needs of its Raft node. */
export interface RaftHandle {
  isLeader(): boolean;
  term(): number;
  leader(): NodeId | undefined;
  /** Undefined: not leader, transferring, or the in-flight window is full. */
  propose(data: Uint8Array): { readonly index: number } | undefined;
  /** Of the newest round that a quorum has acknowledged: when it was sent, monotonic ms. -Infinity: none yet. */
  leaseQuorumSentAt(): number;
  hasSentTimeoutNow(): boolean;
  isQuiet(): boolean;
  transferLeader(to: NodeId): void;
  stepDown(): void;
}

export interface ReplicaHost {
  readonly self: NodeId;
  readonly env: Env;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly mvcc: Mvcc;
  readonly settings: ReplicaSettings;
  readonly suspendWatch: SuspendWatch;
  readonly ages: VersionAges;
  /** Finds out the outcome of an undecided transaction and applies it to the span, in the background (TXN-10). */
  recover(attemptId: AttemptId, anchor: Key, span: Span): void;
  /** Are these transactions of a gateway still there? It ends the locks of those that are not. */
  takeCensus(gateway: NodeId, rangeId: RangeId, txnIds: readonly TxnId[]): void;
  /** Other ranges of this node next to a span, for `moved` replies. */
  neighbours(of: RangeDescriptor): readonly RangeDescriptor[];
  /** Something was proposed: Ready wants to run. */
  wake(rangeId: RangeId): void;
  /** Below which no open transaction reads; undefined: not known (snapshot-floor.ts). */
  snapshotFloor(): Timestamp | undefined;
  /**
   * Whether the disk of one of the range's replicas is nearly full. History is then kept only for open transactions.
   */
  isDiskNearlyFull(range: RangeDescriptor): boolean;
  /** Runs a statement that another node has sent here; false: it cannot be run here. */
  readonly runProgram: ProgramRunner;
}

export interface ReplicaSettings {
  /**
   * A lease lasts this long from the sending of the round that a quorum acknowledged; 0: no leases (`reads = quorum`).
   */
  readonly leaseMs: number;
}

/** A record that someone waits for is looked into after this long; one that nobody waits for, later. */
const SUSPECT_WAIT_MS = 1000;
const UNDECIDED_MS = 3000;
/** The ceiling is extended to here ahead of the wall clock, and at this distance again (RANGE-1). */
const CEILING_AHEAD_MS = 2000;
const CEILING_SLACK_MS = 50;
const CEILING_STEP_MS = 25;
const CEILING_REFILL_MS = 1000;
/** The threshold rises by so much at least: so many entries it costs. */
const THRESHOLD_STEP_MS = 2000;
/** The same where that wakes the range, and leaves versions above the threshold. */
const QUIET_STEP_MS = 30_000;
/** Versions that no transaction reads are kept for so long: reads of the latest versions may still be on their way. */
const UNREAD_MARGIN_MS = 1000;
const SNAPSHOT_READS_RECENT_MS = 2000;
/** A request that has timed out behind a large commit asks about it within this time. */
const APPLIED_LATELY_MS = 5000;
/** How often gateways are asked about transactions that hold locks. */
const CENSUS_TICKS = 5;

export class Replica {
  readonly host: ReplicaHost;
  readonly state: RangeState;
  readonly raft: RaftHandle;
  readonly fences: FenceCache;
  #leaderState: LeaderState | undefined;
  /** The monotonic time in milliseconds until which `isApplyingLarge` is true. */
  #applyingUntilMs = Number.NEGATIVE_INFINITY;
  /** How often a snapshot has begun to take the place of the data. */
  installs = 0;

  constructor(host: ReplicaHost, state: RangeState, raft: RaftHandle) {
    this.host = host;
    this.state = state;
    this.raft = raft;
    this.fences = new FenceCache(host.mvcc, state);
  }

  get rangeId(): RangeId {
    return this.state.rangeId;
  }

  /** Up to here it can be read without asking anyone (TXN-19). */
  get closedTs(): Timestamp {
    return this.state.closed.at(this.state.appliedIndex);
  }

  get leaderState(): LeaderState | undefined {
    return this.#leaderState;
  }

  /** It leads and serves, and nothing is undecided, locked or under way. */
  get isIdle(): boolean {
    const leader = this.#leaderState;
    if (leader?.isServing !== true || leader.isHandingOver || leader.isSplitting) return false;
    if (leader.change !== undefined || isMerging(this.state.merges)) return false;
    const { pending, locks, lockJobs, passing } = leader;
    return pending.size + locks.lockCount + lockJobs.size + passing.size === 0;
  }

  /** Whether an entry that takes many turns of the event loop is being applied, or was a moment ago. */
  get isApplyingLarge(): boolean {
    return this.host.env.clock.monotonicMs() < this.#applyingUntilMs;
  }

  owns(key: Key): boolean {
    const { start, end } = this.state.descriptor;
    return start <= key && key < end;
  }

  /** Answers a request; synchronously when nothing has to wait. Never throws for what a client may cause. */
  handle(request: RangeRequest, cancellation: Cancellation | undefined): MaybePromise<RangeReply> {
    return evaluate(this, request, cancellation);
  }

  /* ---------- roles ---------- */

  /** The Raft node became leader of a term. Its no-op has been appended with `floor()`. */
  onLeader(term: number): void {
    this.onFollower();
    const leader = new LeaderState(term, this.rangeId);
    this.#leaderState = leader;
    for (const record of this.state.prepared.values()) {
      leader.pending.add(this.holderOf(record));
    }
    void this.host.clock.gather().then(() => {
      leader.hasGathered = true;
      this.#maybeServe(leader);
    });
  }

  onFollower(): void {
    const leader = this.#leaderState;
    this.#leaderState = undefined;
    leader?.close();
  }

  /** The floor of a new leader, which its no-op carries: above all that was applied, logged or ceiled (RANGE-1). */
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
    leader.noteChange();
    this.host.env.log.info({ range: this.rangeId, term: leader.term }, 'range: serving');
  }

  /* ---------- proposals ---------- */

  /** Proposes in this step; false when Raft does not take it now. `done` runs when it is applied, or lost. */
  propose(
    leader: LeaderState,
    command: Command,
    done: (isApplied: boolean) => void,
    holder?: Holder,
  ): boolean {
    assert(!leader.isClosed && leader === this.#leaderState, 'proposing without leading');
    const accepted = this.raft.propose(encodeCommand(command));
    if (accepted === undefined) return false;
    leader.addProposal({ index: accepted.index, command, holder, done });
    this.host.wake(this.rangeId);
    return true;
  }

  /** Proposes and waits; resolves to false when it was lost or not taken. */
  proposeAndWait(leader: LeaderState, command: Command, holder?: Holder): Promise<boolean> {
    return new Promise((resolve) => {
      if (!this.propose(leader, command, resolve, holder)) resolve(false);
    });
  }

  /* ---------- apply ---------- */

  /**
   * Applies the committed entry. `decode` is called only where the proposal is not this term's own. Calls come in
   * order, each after the last has finished.
   */
  apply(entry: { index: number; term: number }, decode: () => Command): MaybePromise<Applied> {
    const leader = this.#leaderState;
    const proposal =
      leader !== undefined && leader.term === entry.term
        ? leader.proposalAt(entry.index)
        : undefined;
    const command = proposal?.command ?? decode();
    const result = applyCommand(this.state, this.host.mvcc, command);
    if (isPromise(result)) {
      // A split also takes several turns, but it is quick.
      const isLarge = command.kind !== 'split';
      if (isLarge) this.#applyingUntilMs = Number.POSITIVE_INFINITY;
      return result.then((applied) => {
        if (isLarge) this.#applyingUntilMs = this.host.env.clock.monotonicMs() + APPLIED_LATELY_MS;
        this.#applied(entry, command);
        return applied;
      });
    }
    this.#applied(entry, command);
    return result;
  }

  /** What follows an applied entry: leader memory, waiters, the service of a new leader. */
  #applied(entry: { index: number; term: number }, command: Command): void {
    this.state.appliedIndex = entry.index;
    this.state.appliedTerm = entry.term;
    this.fences.onApplied(command);
    const leader = this.#leaderState;
    if (command.kind === 'noop') this.#beginTerm(leader?.term === entry.term ? leader : undefined);
    if (leader === undefined) return;
    this.#updateHolders(leader, entry, command);
    if (command.kind === 'split') {
      leader.isSplitting = false;
      leader.locks.dropFrom(command.at);
      leader.noteChange();
    }
    if (command.kind === 'ceiling' || command.kind === 'handover') leader.noteChange();
    if (leader.term !== entry.term || leader.proposalAt(entry.index) === undefined) return;
    leader.shiftProposal().done(true);
    if (command.kind === 'mergeStep') this.#maybeServe(leader);
  }

  /**
   * The first entry of a term, of this leader's or another's: TXN-6, the locks that were handed over are its leader's.
   */
  #beginTerm(leader: LeaderState | undefined): void {
    const { handedLocks } = this.state;
    this.state.handedLocks = NO_LOCKS;
    if (leader === undefined) return;
    if (leader.hasAppliedNoop) return;
    takeLocks(this, leader, handedLocks);
    leader.hasAppliedNoop = true;
    this.#publishFloor(leader);
  }

  /** TXN-9: earlier leaders may have committed what they had no time to publish. */
  #publishFloor(leader: LeaderState): void {
    const serve = (): void => {
      leader.hasPublishedFloor = true;
      this.#maybeServe(leader);
    };
    if (isPublishedByAppends(this)) serve();
    else void this.host.clock.publish(this.state.maxTs).then(serve);
  }

  /** Lets go of keys: a one-phase commit when applied, a record when decided; a new record begins to hold. */
  #updateHolders(leader: LeaderState, entry: { term: number }, command: Command): void {
    if (command.kind === 'commit') {
      const holder = leader.pending.get(command.attemptId);
      if (holder !== undefined) this.#releaseCommitted(leader, holder);
    } else if (command.kind === 'resolve') {
      leader.deciding.delete(command.attemptId);
      const holder = leader.pending.get(command.attemptId);
      if (holder !== undefined) leader.pending.remove(holder);
      // Its client has been told: whoever asks for a row now is not to find it locked by what is over.
      const isOver = command.commitTs > 0 && holder?.txnId !== undefined;
      if (isOver) leader.locks.release(holder.txnId);
    } else if (command.kind === 'prepare' && !this.state.prepared.has(command.attemptId)) {
      // An abort marker came before it: it holds nothing.
      const holder = leader.pending.get(command.attemptId);
      if (holder !== undefined) leader.pending.remove(holder);
    } else if (command.kind === 'prepare' && leader.term !== entry.term) {
      // An entry of an earlier term, applied in this term: its record holds from now on.
      const isHeld = leader.pending.get(command.attemptId) !== undefined;
      if (!isHeld) leader.pending.add(this.holderOf(command));
    }
  }

  /** TXN-9: a one-phase commit holds its keys until its timestamp is published; its transaction's locks end with it. */
  #releaseCommitted(leader: LeaderState, holder: Holder): void {
    const release = (): void => {
      leader.pending.remove(holder);
      if (holder.txnId !== undefined) leader.locks.release(holder.txnId);
    };
    leader.pending.noteApplied(holder);
    if (isPublishedByAppends(this)) release();
    else void this.host.clock.publish(holder.ts).then(release);
  }

  holderOf(record: Extract<Command, { kind: 'prepare' }>): Holder {
    return {
      attemptId: record.attemptId,
      txnId: record.txnId,
      ts: record.ts,
      isPrepare: true,
      anchor: record.anchor,
      keys: holderKeys(record.writes, record.lockedKeys),
      deletes: deletesOf(record.writes),
      writes: undefined,
      spans: this.state.staged.get(record.attemptId)?.spans ?? [],
      reads: record.reads,
      sinceMs: this.host.env.clock.monotonicMs(),
      waiters: [],
    };
  }

  /* ---------- lease and ceiling ---------- */

  /** LEASE-1, 2, 4: may this leader answer latest reads in this very step? */
  hasLease(leader: LeaderState): boolean {
    const { settings, env } = this.host;
    if (!leader.isServing || settings.leaseMs === 0) return false;
    const isLeaving = leader.isHandingOver || this.raft.hasSentTimeoutNow();
    if (isLeaving && !isBroken('LEASE-2')) return false;
    const sentAt = this.raft.leaseQuorumSentAt();
    // LEASE-5 broken: as if it had been looked at so much earlier.
    const earlierMs = isBroken('LEASE-5') ? 5 * settings.leaseMs : 0;
    if (env.clock.monotonicMs() - earlierMs >= sentAt + settings.leaseMs) return false;
    return !this.host.suspendWatch.hasJumpedSince(sentAt) || isBroken('LEASE-4');
  }

  /** RANGE-1: keeps the replicated ceiling ahead of snapshot reads. True when it covers `ts`, which may be read now. */
  admitSnapshot(leader: LeaderState, ts: Timestamp): boolean {
    const { env, hlc } = this.host;
    leader.lastSnapshotReadMs = env.clock.monotonicMs();
    if (isBroken('RANGE-1')) return true;
    if (addMs(hlc.read(), CEILING_REFILL_MS) > this.#ceilingSoon(leader)) {
      this.#extendCeiling(leader, ts);
    }
    return ts <= this.state.ceiling;
  }

  #ceilingSoon(leader: LeaderState): Timestamp {
    return maxTimestamp(this.state.ceiling, leader.ceilingInFlight);
  }

  /** Starts an extension to cover `need`, unless one is on its way; false when none could be proposed. */
  extendCeilingTo(leader: LeaderState, need: Timestamp): boolean {
    if (need > this.#ceilingSoon(leader)) this.#extendCeiling(leader, need);
    return need <= this.#ceilingSoon(leader);
  }

  #extendCeiling(leader: LeaderState, need: Timestamp): void {
    if (leader.isHandingOver || leader.isClosed) return;
    // As far as the own wall clock is believed: the next leader's clock will be forwarded to it.
    const ahead = addMs(this.host.hlc.wall(), CEILING_AHEAD_MS);
    const ts = maxTimestamp(addMs(need, CEILING_SLACK_MS), ahead);
    const soon = this.#ceilingSoon(leader);
    // What is not needed yet is worth an entry only if it goes a good deal further.
    if (ts <= soon || (need <= soon && ts < addMs(soon, CEILING_STEP_MS))) return;
    const before = leader.ceilingInFlight;
    leader.ceilingInFlight = ts;
    const done = (): void => {
      if (leader.ceilingInFlight === ts) leader.ceilingInFlight = 0 as Timestamp;
    };
    if (!this.propose(leader, { kind: 'ceiling', ts }, done)) leader.ceilingInFlight = before;
  }

  /** In steps, so that it costs few entries; a range in which nothing happens any more is left alone. */
  #raiseThreshold(leader: LeaderState): void {
    const { threshold, maxTs } = this.state;
    const target = this.#thresholdAllowed();
    const isPatient = target < maxTs && this.raft.isQuiet();
    const isDue = target >= addMs(threshold, isPatient ? QUIET_STEP_MS : THRESHOLD_STEP_MS);
    if (isDue && maxTs > threshold) this.#proposeThreshold(leader, target);
  }

  /**
   * On the leader, raises the threshold as far as allowed, without waiting for the next step. Returns true if it
   * proposed that.
   */
  raiseThresholdNow(): boolean {
    return this.state.maxTs > this.state.threshold && this.raiseThresholdTo(TS_ZERO);
  }

  /** On the leader, raises the threshold once it can reach `ts`, even in a range that has no newer versions. */
  raiseThresholdTo(ts: Timestamp): boolean {
    const leader = this.#leaderState;
    if (leader?.isServing !== true || leader.isHandingOver) return false;
    const { threshold } = this.state;
    const target = this.#thresholdAllowed();
    const isDue = target > threshold && target >= ts && (ts === TS_ZERO || threshold < ts);
    return isDue && !leader.hasProposed('collect') && this.#proposeThreshold(leader, target);
  }

  #thresholdAllowed(): Timestamp {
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
    // It gives out no timestamp, so that its own need not lie above those given out.
    const command = { kind: 'collect', ts: this.state.threshold, threshold } as const;
    return this.propose(leader, command, () => undefined);
  }

  /* ---------- waiting ---------- */

  /** Waits for a holder; if it is an undecided record and waits too long, its outcome is looked for. */
  async waitForHolder(holder: Holder): Promise<void> {
    const { env } = this.host;
    const timer = env.scheduler.after(SUSPECT_WAIT_MS, () => this.#suspect(holder));
    await whenReleased(holder);
    timer.cancel();
  }

  #suspect(holder: Holder): void {
    if (holder.isPrepare && holder.anchor !== undefined) {
      const { start, end } = this.state.descriptor;
      this.host.recover(holder.attemptId, holder.anchor, { start, end });
    }
  }

  /** TXN-6: the locks of transactions end when their gateway is lost. */
  releaseLocksOf(gateway: NodeId): void {
    if (this.#leaderState?.locks.releaseNode(gateway) !== true) return;
    this.host.env.log.info(
      { range: this.rangeId, gateway },
      'range: locks of a lost gateway ended',
    );
  }

  /** Called about once a second: keeps the ceiling ahead, recovers old records. */
  tick(): void {
    const leader = this.#leaderState;
    if (leader === undefined || !leader.isServing || leader.isHandingOver) return;
    const now = this.host.env.clock.monotonicMs();
    if (now - leader.lastSnapshotReadMs < SNAPSHOT_READS_RECENT_MS) {
      const soon = addMs(this.host.hlc.read(), CEILING_REFILL_MS);
      if (soon > this.#ceilingSoon(leader)) this.#extendCeiling(leader, soon);
    }
    this.#raiseThreshold(leader);
    for (const holder of leader.pending.values()) {
      if (holder.isPrepare && now - holder.sinceMs > UNDECIDED_MS) this.#suspect(holder);
    }
    if (++leader.censusTicks < CENSUS_TICKS) return;
    leader.censusTicks = 0;
    // About those that have held locks since the last time, at least.
    takeCensus(this, leader, leader.censusEpoch);
    leader.censusEpoch = leader.locks.lastEpoch;
  }
}
