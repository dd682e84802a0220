/**
 * The Raft state machine for one replica of a range (Ongaro's thesis, chapters 3, 4 and 6.4, with pre-vote from 9.6).
 * It is synchronous and uses no clock, disk or network. Messages and ticks go in, and a `Ready` batch comes out.
 * Snapshot contents and reads are handled by the layers above.
 *
 * Invariants, asserted here or checked by the property tests:
 * - RAFT-1 Election safety: there is at most one leader per term, because a vote is durable before it is sent.
 * - RAFT-2 Leader append-only: a leader only appends to its log.
 * - RAFT-3 Log matching: an append is accepted only if the preceding entry matches.
 * - RAFT-4 Leader completeness: only entries of the current term are committed by counting replicas. A committed entry
 *   is never replaced. A vote goes only to a candidate whose log is at least as up to date.
 * - RAFT-5 State machine safety: entries are delivered for application once, in order.
 * - RAFT-6 Voters change by joint consensus, one change at a time. A leader never removes itself, but transfers
 *   leadership first.
 * - RAFT-7 A follower may commit an entry that it and the leader have synced in the entry's term, if they are a
 *   majority.
 *
 * Durability: a leader counts its own log only as far as it is persisted. Followers can form a majority without it.
 *
 * Leases: a node does not vote or campaign within `promiseTicksOf` full ticks of hearing from a leader or of starting,
 * unless `TimeoutNow` forces the election. The leader can therefore derive a lease from the send time of the newest
 * message that a quorum has acknowledged. The caller must never deliver ticks faster than one per tick interval, even
 * to make up for a delay, because a burst of ticks would end this waiting period early. During the period a node
 * ignores pre-votes, so a pre-candidate repeats its request every tick if it has seen no leader yet, or has lost its
 * connection to the last one.
 */
import { assert } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import type { NodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { appended } from '../../base/short-list.ts';
import { Ballot } from './ballot.ts';
import { Configurations, mayFollow } from './configurations.ts';
import { ElectionClock } from './election-clock.ts';
import type { Outbox, Recipients } from './leadership.ts';
import { Leadership } from './leadership.ts';
import type { Append, Heartbeat, Entry, Message, VoteReply, VoteRequest } from './messages.ts';
import type { Configuration } from './quorum.ts';
import { isVoter } from './quorum.ts';
import { RaftLog } from './raft-log.ts';
import type { RaftOptions, RaftStart, RaftStatus } from './raft-options.ts';
import type { HardState, LogRead, Ready, Role, SoftState } from './ready.ts';
import { takePrematureReplies } from './ready.ts';

export type { RaftOptions, RaftStart, RaftStatus };

export class RaftNode {
  readonly #self: NodeId;
  readonly #options: RaftOptions;
  readonly #noopData: () => Uint8Array;
  readonly #configurations: Configurations;
  readonly #configurationIn: RaftStart['configurationIn'];
  readonly #log: RaftLog;
  #term: number;
  #vote: number;
  #role: Role = 'follower';
  leader: NodeId | undefined;
  /** Defined if and only if the role is `leader`. */
  #leadership: Leadership | undefined;
  /** Highest index that has been delivered to the caller for application. */
  #delivered: number;
  #applied: number;
  /** The last entry that became durable while this node was still in the entry's term (RAFT-7). */
  #syncedIndex = 0;
  #syncedTerm = 0;
  /** First index of the durable log, or Infinity if the caller does not support reading that log. */
  #logFirst: number;
  /**
   * The caller's monotonic clock in ms, as set by `setNow`. It is used for leases and append batching. Election
   * timeouts use ticks.
   */
  #now = 0;

  readonly #clock: ElectionClock;
  readonly #counters: Counters;
  #ballot: Ballot;
  #isForced = false;
  /** Tells an election after the loss of a leader from the first one after a start or a split. */
  #hasKnownLeader = false;

  /* Output collected for the next `Ready` batch. */
  #messages: Message[] = [];
  #afterPersist: Message[] = [];
  #unsavedFrom: number;
  #truncateFrom: number | undefined;
  #isHardStateDirty = false;
  #isSoftStateDirty = false;

  constructor(start: RaftStart, options: RaftOptions) {
    this.#self = start.self;
    this.#options = options;
    this.#counters = start.counters;
    this.#clock = new ElectionClock(options.electionTicks, start.random, start.election);
    this.#noopData = start.noopData;
    this.#configurations = new Configurations(start.configuration);
    this.#configurationIn = start.configurationIn;
    this.#log = new RaftLog(start.applied, start.entries);
    for (const entry of start.entries) this.#noteConfiguration(entry);
    this.#ballot = new Ballot(this.configuration, start.self);
    this.#term = start.hardState.term;
    this.#vote = start.hardState.vote;
    if (this.#log.lastTerm > this.#term) {
      // The log or a checkpoint has a later term than the saved hard state. Clearing the vote is safe, because a vote
      // is sent only after its term is saved.
      this.#term = this.#log.lastTerm;
      this.#vote = 0;
      this.#isHardStateDirty = true;
    }
    this.#delivered = start.applied.index;
    this.#applied = start.applied.index;
    this.#logFirst = start.logFirst ?? Number.POSITIVE_INFINITY;
    this.#unsavedFrom = this.#log.lastIndex + 1;
  }

  /* ---------- queries ---------- */

  get term(): number {
    return this.#term;
  }
  get role(): Role {
    return this.#role;
  }
  get isLeader(): boolean {
    return this.#role === 'leader';
  }
  get commitIndex(): number {
    return this.#log.commitIndex;
  }
  /**
   * The size of the entries that stay in memory until this node has persisted or applied them. Entries that only wait
   * for their commit are not included, because that may take further entries.
   */
  get backlogBytes(): number {
    const { commitIndex, persistedIndex, lastIndex } = this.#log;
    return (
      this.#log.bytesBetween(this.#applied, commitIndex) +
      this.#log.bytesBetween(Math.max(commitIndex, persistedIndex), lastIndex)
    );
  }
  /** On the leader, the size of this term's uncommitted entries. */
  get uncommittedBytes(): number {
    return this.#leadership?.uncommittedBytes ?? 0;
  }
  get lastIndex(): number {
    return this.#log.lastIndex;
  }
  get firstIndex(): number {
    return this.#log.firstIndex;
  }
  get hardState(): HardState {
    return { term: this.#term, vote: this.#vote };
  }
  /** The last configuration in the log, whether or not it is committed. */
  get configuration(): Configuration {
    return this.#configurations.current;
  }
  /** True if this node is not the leader and has not heard from one for an election timeout. */
  get isLeaderless(): boolean {
    return !this.#isWithinLease();
  }
  /** Ticks since this node became due to campaign. Negative if it is not due, is the leader, or is not a voter. */
  get overdueTicks(): number {
    return this.isLeader || !this.#isVoter() ? -1 : this.#clock.overdueTicks;
  }
  /** LEASE-2: once this is true, the leader must not serve reads under its lease for the rest of the term. */
  get hasSentTimeoutNow(): boolean {
    return this.#leadership?.hasSentTimeoutNow ?? false;
  }

  /**
   * Returns the lowest match index among recently active peers. Returns the local last index if there are none or this
   * node is not the leader.
   */
  lowestMatch(): number {
    return this.#leadership?.lowestMatch() ?? this.#log.lastIndex;
  }

  /** On the leader, returns the index up to which all live followers have synced the log. Otherwise Infinity. */
  slowestMatch(): number {
    return this.#leadership?.slowestMatch() ?? Number.POSITIVE_INFINITY;
  }

  hasCongestedFollower(): boolean {
    return this.#leadership?.hasCongestedFollower() ?? false;
  }

  termAt(index: number): number | undefined {
    return this.#log.termAt(index);
  }

  /** Returns true if this log is more up to date than a log that ends with the given entry. */
  isAheadOf(index: number, term: number): boolean {
    return !this.#log.isUpToDate(index, term);
  }

  /** Returns the in-memory entries after `index`. */
  entriesAfter(index: number): readonly Entry[] {
    const { firstIndex, lastIndex } = this.#log;
    return this.#log.slice(Math.max(index + 1, firstIndex), lastIndex, Infinity);
  }

  /**
   * Returns the start of the lease: the latest send time that a quorum, including this node, has acknowledged in this
   * term. Returns -Infinity if there is none.
   */
  leaseQuorumSentAt(): number {
    return this.#leadership?.quorumSentAt(this.#now) ?? Number.NEGATIVE_INFINITY;
  }

  /** On the leader, returns whether it and `peer`, or it alone, are a quorum. */
  isMajorityWith(peer: NodeId | undefined): boolean {
    return this.#leadership?.isMajorityWith(peer) ?? false;
  }

  recipients(to: Recipients): readonly { readonly peer: NodeId }[] {
    return this.#leadership?.recipients(to) ?? [];
  }

  status(): RaftStatus {
    return {
      role: this.#role,
      term: this.#term,
      leader: this.leader,
      commitIndex: this.#log.commitIndex,
      appliedIndex: this.#applied,
      persistedIndex: this.#log.persistedIndex,
      firstIndex: this.#log.firstIndex,
      lastIndex: this.#log.lastIndex,
      peers: this.#leadership?.status() ?? [],
    };
  }

  /* ---------- inputs ---------- */

  setNow(monotonicMs: number): void {
    this.#now = monotonicMs;
  }

  /**
   * Advances time by one tick. If `mayCampaign` is false, the node starts no election, but still votes once the
   * previous leader's lease has expired. If `isCounted` is false, a leader sends its heartbeats, but no timeout
   * advances. That only prolongs the promise not to vote (NODE-3).
   */
  tick(mayCampaign = true, isCounted = true): void {
    if (this.#leadership !== undefined) {
      // Step down after losing contact with a quorum, or after a failed leadership transfer (RANGE-1).
      if (!this.#leadership.tick(this.#outbox(), isCounted)) this.stepDown();
      return;
    }
    if (!isCounted) return;
    const isDue = this.#clock.tick();
    if (!mayCampaign) return;
    if (isDue && this.#isVoter()) this.#campaign(false);
    else if (this.#role === 'precandidate' && this.#repeatsPrevotes)
      this.#requestVotes('prevote', this.#term + 1);
  }

  get #repeatsPrevotes(): boolean {
    return this.#clock.isFirstElection || this.#clock.lostLeader !== undefined;
  }

  /** Sends heartbeats now instead of at the next tick, if this node is the leader. */
  heartbeat(to: Recipients = 'all'): void {
    this.#leadership?.heartbeat(this.#outbox(), to);
  }

  /**
   * Appends a new entry and returns its position. Returns undefined if this node is not the leader, is transferring
   * leadership, has too much uncommitted data, or cannot allow the entry's configuration change.
   */
  propose(data: Uint8Array): { readonly index: number; readonly term: number } | undefined {
    const leadership = this.#leadership;
    if (leadership === undefined || leadership.isTransferring) return undefined;
    if (leadership.uncommittedBytes > this.#options.uncommittedBytesMax) return undefined;
    const next = this.#configurationIn?.(data);
    if (next !== undefined && !this.#mayChangeTo(next)) return undefined;
    return this.#appendAsLeader(leadership, data);
  }

  /**
   * RAFT-6: a configuration change is allowed only after the previous change and an entry of this term are committed.
   * It must keep this leader as a voter.
   */
  #mayChangeTo(next: Configuration): boolean {
    const { commitIndex } = this.#log;
    if (this.#configurations.index > commitIndex) return false;
    if (this.#log.termAt(commitIndex) !== this.#term || !isVoter(next, this.#self)) return false;
    return mayFollow(next, this.configuration) || isBroken('RAFT-6');
  }

  step(message: Message): void {
    assert(message.to === this.#self, 'received a message addressed to another node');
    if (message.term > this.#term && !this.#onNewerTerm(message)) return;
    if (message.term < this.#term) {
      this.#onOlderTerm(message);
      return;
    }
    switch (message.kind) {
      case 'vote':
      case 'prevote':
        this.#onVoteRequest(message);
        return;
      case 'voteReply':
      case 'prevoteReply':
        this.#onVoteReply(message);
        return;
      case 'append':
        this.#onAppend(message);
        return;
      case 'heartbeat':
        this.#onHeartbeat(message);
        return;
      case 'appendReply':
        if (this.#leadership?.onAppendReply(message, this.#outbox()) === true) this.#maybeCommit();
        return;
      case 'heartbeatReply':
        this.#leadership?.onHeartbeatReply(message, this.#outbox());
        return;
      case 'timeoutNow':
        if (this.#leadership === undefined && this.#isVoter()) this.#campaign(true);
    }
  }

  /**
   * Starts an election now. Returns false if this node is not a voter, or if a leader's lease may still depend on it.
   */
  campaign(): boolean {
    if (this.#isWithinLease() || !this.#isVoter()) return false;
    this.#campaign(false);
    return true;
  }

  /**
   * Starts a leadership transfer, which sends `TimeoutNow` once the target has caught up. The leader accepts no more
   * proposals in this term, and steps down if the transfer takes longer than an election timeout.
   */
  transferLeader(to: NodeId): boolean {
    if (to === this.#self || !isVoter(this.configuration, to)) return false;
    return this.#leadership?.transferTo(to, this.#messages) ?? false;
  }

  /**
   * Records a vote for the current leader if no vote is recorded in this term. A node that lost data may have forgotten
   * a vote, and must not vote twice. A forgotten vote for any other candidate had no effect, since this leader won.
   */
  bindVote(): void {
    if (this.#vote !== 0 || this.leader === undefined) return;
    this.#vote = this.leader;
    this.#isHardStateDirty = true;
  }

  stepDown(): void {
    if (this.#role === 'leader') this.#becomeFollower(this.#term, undefined);
  }

  /**
   * Reports that the log is durable up to `last`. Must be called once for each `Ready` batch that has entries, in
   * order.
   */
  persisted(last: { readonly index: number; readonly term: number }): void {
    this.#log.persisted(last.index, last.term);
    if (last.term === this.#term) {
      this.#syncedIndex = last.index;
      this.#syncedTerm = last.term;
    }
    this.#maybeCommit();
  }

  /** On the leader, sends the last entry to `peer` without delay. Returns false if the two are no majority. */
  expedite(peer: NodeId): boolean {
    return this.#leadership?.expedite(peer) ?? false;
  }

  /** On the leader, sends `peer` the entries up to `index` if they are being held back. Returns whether they were. */
  endDelay(peer: NodeId, index: number): boolean {
    return this.#leadership?.endDelay(peer, index) ?? false;
  }

  /** On the leader, the index to pass to `endDelays` after `spareDelayMs`, if an uncommitted entry is held back. */
  get delayedIndex(): number | undefined {
    return this.#leadership?.delayedIndex;
  }

  endDelays(index: number): void {
    this.#leadership?.endDelays(index);
  }

  /** On the leader, returns whether `peer` may call `commitWithLeader` for this entry (RAFT-7). */
  isLeftTo(peer: NodeId, index: number): boolean {
    return this.#leadership?.isLeftTo(peer, index) ?? false;
  }

  /**
   * RAFT-7: commits an entry that the leader of its term has left to this node (`isLeftTo`). Returns false unless this
   * node has synced the entry in that term. A copy from a later leader does not count, because this node may have voted
   * for a candidate that lacks the entry.
   */
  commitWithLeader(index: number, term: number): boolean {
    if (this.#syncedTerm !== term || this.#syncedIndex < index) return false;
    this.learnCommitted(index, term);
    return true;
  }

  /**
   * Commits up to an entry that a leader has reported as committed, if this log contains it. By log matching (RAFT-3),
   * all earlier entries match too.
   */
  learnCommitted(index: number, term: number): void {
    if (this.#log.matches(index, term)) this.#advanceCommit(index);
  }

  applied(index: number): void {
    assert(index >= this.#applied && index <= this.#delivered, 'RAFT-5: applied out of order');
    this.#applied = index;
    const trim = this.#log.trimIndex(this.#options.tailBytesMax, index);
    if (trim >= this.#log.firstIndex) this.#log.compact(trim);
  }

  /**
   * Drops the in-memory entries up to `index`, which a checkpoint now covers. `logFirst` is the new first index of the
   * durable log.
   */
  compact(index: number, logFirst = index + 1): void {
    if (this.#logFirst !== Number.POSITIVE_INFINITY) {
      this.#logFirst = Math.max(this.#logFirst, logFirst);
    }
    const limit = Math.min(index, this.#applied, this.#log.persistedIndex);
    if (limit >= this.#log.firstIndex) this.#log.compact(limit);
  }

  /** Delivers the result of a `logReads` request. `entries` is empty if the durable log no longer has them. */
  entriesRead(read: LogRead, entries: readonly Entry[]): void {
    this.#leadership?.entriesRead(read, entries, this.#outbox());
  }

  reportUnreachable(peer: NodeId): void {
    this.#leadership?.reportUnreachable(peer);
  }

  /** Reports a lost connection. If the peer is the leader, this node waits only for its promise (LEASE-8). */
  reportLeaderLost(peer: NodeId): void {
    if (this.#role === 'follower' && this.leader === peer) this.#clock.onLeaderLost(peer);
  }

  /**
   * Reports that the peer has installed a snapshot up to `index`. An undefined `index` means that the transfer failed
   * and should be retried.
   */
  reportSnapshot(peer: NodeId, index: number | undefined): void {
    this.#leadership?.reportSnapshot(peer, index);
  }

  /* ---------- output ---------- */

  hasReady(): boolean {
    return (
      this.#messages.length > 0 ||
      this.#afterPersist.length > 0 ||
      this.#isHardStateDirty ||
      this.#isSoftStateDirty ||
      this.#unsavedFrom <= this.#log.lastIndex ||
      this.#truncateFrom !== undefined ||
      this.#delivered < this.#log.commitIndex ||
      this.#leadership?.wantsAppends === true
    );
  }

  ready(): Ready {
    const snapshotsFor: NodeId[] = [];
    const logReads: LogRead[] = [];
    if (this.#leadership?.wantsAppends === true) {
      const logFirst = this.#logFirst;
      const { now, messages } = this.#outbox();
      this.#leadership.sendAppends({ now, messages, snapshotsFor, logReads, logFirst });
    }
    const { lastIndex, commitIndex } = this.#log;
    const saved = Math.min(lastIndex, this.#unsavedFrom - 1 + this.#options.appendEntriesMax);
    const committed =
      this.#delivered < commitIndex
        ? this.#log.slice(this.#delivered + 1, commitIndex, this.#options.applyBytesMax)
        : [];
    const early = saved === lastIndex ? [] : takePrematureReplies(this.#afterPersist, saved);
    const ready: Ready = {
      softState: this.#isSoftStateDirty ? this.#softState() : undefined,
      messages: this.#messages,
      hardState: this.#isHardStateDirty ? this.hardState : undefined,
      truncateFrom: this.#truncateFrom,
      entries: this.#log.slice(this.#unsavedFrom, saved, Infinity),
      afterPersist: this.#afterPersist,
      committed,
      snapshotsFor,
      logReads,
    };
    this.#messages = [];
    this.#afterPersist = early;
    this.#isSoftStateDirty = false;
    this.#isHardStateDirty = false;
    this.#truncateFrom = undefined;
    this.#unsavedFrom = saved + 1;
    this.#delivered += committed.length;
    return ready;
  }

  /* ---------- terms and roles ---------- */

  /**
   * Handles a message with a higher term, usually by becoming a follower in that term. Returns false if the message
   * must be ignored.
   */
  #onNewerTerm(message: Message): boolean {
    if (message.kind === 'vote' || message.kind === 'prevote') {
      if (!message.isForced && this.#isWithinLease()) return false;
      if (message.kind === 'prevote') return true;
    }
    // A granted pre-vote carries the future term that it was requested for, so it must not raise our term.
    if (message.kind === 'prevoteReply' && message.isGranted) return true;
    const isFromLeader = message.kind === 'append' || message.kind === 'heartbeat';
    this.#becomeFollower(message.term, isFromLeader ? message.from : undefined);
    return true;
  }

  /**
   * Replies to a message from an older term, so that a deposed leader or an outdated pre-candidate learns the current
   * term.
   */
  #onOlderTerm(message: Message): void {
    if (message.kind === 'append' || message.kind === 'heartbeat') {
      this.#refuseAppend(message.from, { prevIndex: 0, hintIndex: 0, sentAt: -Infinity });
    } else if (message.kind === 'prevote') {
      const [to, term] = [message.from, this.#term];
      this.#send({ kind: 'prevoteReply', from: this.#self, to, term, isGranted: false });
    }
  }

  /**
   * Returns true if a leader's lease may still be valid: this node is the leader, recently heard from one, or has only
   * just started.
   */
  #isWithinLease(): boolean {
    return this.#role === 'leader' || this.#clock.isWithinLease;
  }

  #isVoter(): boolean {
    return isVoter(this.configuration, this.#self);
  }

  #softState(): SoftState {
    return { role: this.#role, term: this.#term, leader: this.leader };
  }

  #become(role: Role, leader: NodeId | undefined): void {
    this.#role = role;
    this.leader = leader;
    if (leader !== undefined) this.#hasKnownLeader = true;
    this.#isSoftStateDirty = true;
    this.#ballot = new Ballot(this.configuration, this.#self);
    if (role !== 'leader') this.#leadership = undefined;
  }

  #becomeFollower(term: number, leader: NodeId | undefined): void {
    const wasLeader = this.#role === 'leader';
    if (term > this.#term) {
      this.#term = term;
      this.#vote = 0;
      this.#isHardStateDirty = true;
    }
    this.#become('follower', leader);
    // A leader that steps down waits as if it had just heard from a leader.
    if (leader !== undefined || wasLeader) this.#clock.onLeaderHeard();
    this.#clock.restart();
  }

  #campaign(isForced: boolean): void {
    this.#clock.restart();
    this.#isForced = isForced;
    if (isForced) {
      this.#becomeCandidate();
      return;
    }
    this.#become('precandidate', undefined);
    this.#requestVotes('prevote', this.#term + 1);
    this.#countVote(this.#self, true);
  }

  #becomeCandidate(): void {
    this.#become('candidate', undefined);
    this.#term++;
    this.#vote = this.#self;
    this.#isHardStateDirty = true;
    this.#requestVotes('vote', this.#term);
    this.#countVote(this.#self, true);
  }

  #requestVotes(kind: VoteRequest['kind'], term: number): void {
    const { lastIndex, lastTerm } = this.#log;
    const [from, isForced] = [this.#self, this.#isForced];
    // RAFT-1: vote requests are sent only after the candidate's own vote is durable. Pre-votes change no state and go
    // out immediately.
    const out = kind === 'vote' ? this.#afterPersist : this.#messages;
    for (const to of this.#ballot.unanswered()) {
      out.push({ kind, from, to, term, lastIndex, lastTerm, isForced });
    }
  }

  #onVoteRequest(message: VoteRequest): void {
    const { from: to } = message;
    const isPre = message.kind === 'prevote';
    const mayVote =
      (isPre && message.term > this.#term) ||
      this.#vote === to ||
      (this.#vote === 0 && this.leader === undefined);
    const isFree = message.isForced || !this.#isWithinLease() || this.#vote === to;
    const isGranted =
      mayVote && isFree && this.#log.isUpToDate(message.lastIndex, message.lastTerm);
    if (isPre) {
      const term = isGranted ? message.term : this.#term;
      this.#send({ kind: 'prevoteReply', from: this.#self, to, term, isGranted });
      return;
    }
    if (isGranted) {
      this.#clock.restart();
      if (this.#vote !== to) {
        this.#vote = to;
        this.#isHardStateDirty = true;
      }
    }
    const term = this.#term;
    this.#afterPersist.push({ kind: 'voteReply', from: this.#self, to, term, isGranted });
  }

  #onVoteReply(message: VoteReply): void {
    const isPre = message.kind === 'prevoteReply';
    if (this.#role !== (isPre ? 'precandidate' : 'candidate')) return;
    if (isPre && message.isGranted && message.term !== this.#term + 1) return;
    this.#countVote(message.from, message.isGranted);
  }

  #countVote(from: NodeId, isGranted: boolean): void {
    const result = this.#ballot.count(from, isGranted);
    if (result === 'won') {
      if (this.#role === 'precandidate') this.#becomeCandidate();
      else this.#becomeLeader();
      return;
    }
    const { lostLeader } = this.#clock;
    const isSplit =
      this.#role === 'candidate' &&
      lostLeader !== undefined &&
      (result === 'lost' || this.#ballot.unanswered().every((voter) => voter === lostLeader));
    if (result === 'lost') this.#becomeFollower(this.#term, undefined);
    if (isSplit) this.#clock.onSplitVote();
  }

  #becomeLeader(): void {
    assert(this.#role === 'candidate', 'RAFT-1: only a candidate can become leader');
    if (this.#hasKnownLeader && !this.#isForced) this.#counters.raftElections++;
    this.#become('leader', this.#self);
    const leadership = new Leadership(
      {
        self: this.#self,
        term: this.#term,
        configuration: this.configuration,
        log: this.#log,
        counters: this.#counters,
      },
      this.#options,
    );
    this.#leadership = leadership;
    this.#appendAsLeader(leadership, this.#noopData());
  }

  /* ---------- the log ---------- */

  #appendAsLeader(leadership: Leadership, data: Uint8Array): Entry {
    const entry: Entry = { index: this.#log.lastIndex + 1, term: this.#term, data };
    leadership.uncommittedBytes += this.#log.append(entry);
    leadership.wantsAppends = true;
    this.#counters.raftProposed++;
    this.#noteConfiguration(entry);
    return entry;
  }

  #noteConfiguration({ index, data }: Entry): void {
    const configuration = this.#configurationIn?.(data);
    if (configuration === undefined) return;
    this.#configurations.add(index, configuration, this.#log.commitIndex);
    this.#leadership?.reconfigure(configuration);
  }

  #onHeartbeat({ from: to, sentAt, term, commit }: Heartbeat): void {
    const { lastIndex } = this.#log;
    this.#onLeaderContact(to);
    this.#send({ kind: 'heartbeatReply', from: this.#self, to, term, sentAt });
    if (commit <= lastIndex) this.#advanceCommit(commit);
    // The leader's commit index is beyond our log, so we have lost entries that we acknowledged. A rejection makes the
    // leader resend them.
    else this.#refuseAppend(to, { prevIndex: commit, hintIndex: lastIndex, sentAt });
  }

  #onAppend(message: Append): void {
    this.#onLeaderContact(message.from);
    const { prevIndex, prevTerm, entries, sentAt } = message;
    // RAFT-4: committed entries always match the leader's log. They need no check, and may no longer be in memory.
    const { commitIndex } = this.#log;
    if (prevIndex >= commitIndex && !this.#log.matches(prevIndex, prevTerm)) {
      const at = Math.min(prevIndex, this.#log.lastIndex);
      const hintIndex = this.#log.lastAtOrBelowTerm(at, prevTerm);
      this.#refuseAppend(message.from, { prevIndex, hintIndex, sentAt });
      return;
    }
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as Entry;
      this.#acceptEntry(entry);
    }
    const last = Math.max(commitIndex, prevIndex + entries.length);
    this.#advanceCommit(Math.min(message.commit, last));
    this.#afterPersist = appended(this.#afterPersist, {
      kind: 'appendReply',
      from: this.#self,
      to: message.from,
      term: this.#term,
      isOk: true,
      index: last,
      hintIndex: 0,
      hintTerm: 0,
      sentAt,
    });
  }

  /** Adds an entry from the leader, first truncating any conflicting suffix. All earlier entries must already match. */
  #acceptEntry(entry: Entry): void {
    const known = this.#log.termAt(entry.index);
    if (known === entry.term || entry.index < this.#log.firstIndex) return;
    if (known !== undefined) {
      this.#log.truncateFrom(entry.index);
      this.#configurations.truncateFrom(entry.index);
      this.#truncateFrom = Math.min(this.#truncateFrom ?? entry.index, entry.index);
      this.#unsavedFrom = Math.min(this.#unsavedFrom, entry.index);
    }
    this.#log.append(entry);
    this.#noteConfiguration(entry);
  }

  #refuseAppend(
    to: NodeId,
    refused: { readonly prevIndex: number; readonly hintIndex: number; readonly sentAt: number },
  ): void {
    const { prevIndex: index, hintIndex, sentAt } = refused;
    const hintTerm = this.#log.termAt(hintIndex) ?? 0;
    const [from, term] = [this.#self, this.#term];
    const isOk = false;
    this.#send({ kind: 'appendReply', from, to, term, isOk, index, hintIndex, hintTerm, sentAt });
  }

  #maybeCommit(): void {
    if (this.#leadership !== undefined) this.#advanceCommit(this.#leadership.decidedIndex());
  }

  #advanceCommit(index: number): void {
    if (index <= this.#log.commitIndex) return;
    const count = index - this.#log.commitIndex;
    const bytes = this.#log.commitTo(index);
    const leadership = this.#leadership;
    if (leadership === undefined) return;
    this.#counters.raftCommitted += count;
    // Clamp at zero, because entries of earlier terms were never added to this count.
    leadership.uncommittedBytes = Math.max(0, leadership.uncommittedBytes - bytes);
  }

  #onLeaderContact(from: NodeId): void {
    assert(this.#role !== 'leader', 'RAFT-1: two leaders in one term');
    if (this.#role !== 'follower' || this.leader !== from) this.#become('follower', from);
    this.#clock.onLeaderHeard();
  }

  #outbox(): Outbox {
    return { now: this.#now, messages: this.#messages };
  }

  #send(message: Message): void {
    this.#messages.push(message);
  }
}
