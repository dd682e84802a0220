/**
 * The state of a Raft leader for one term: each peer's progress, log replication, the commit index, and leadership
 * transfer. It is created when the node wins an election and dropped when it steps down.
 *
 * RAFT-4: only entries of the current term are committed by counting replicas. Earlier entries are committed along with
 * them. The leader's own log counts only as far as it is durable, so followers can form a majority without it.
 *
 * Entries are sent immediately to just enough voters for a majority. For the remaining ("spare") voters they are
 * batched for `spareDelayMs`, which saves most of those voters' messages and syncs. The delay applies only while the
 * other voters respond promptly, and every acknowledgment still counts toward the quorum. Spare voters are never
 * skipped entirely, because they would fall behind without bound. One cost is that their logs are shorter, so an
 * election after a leader failure may need an extra round. A follower that waits for an entry takes the place of the
 * other one in the majority (`expedite`), so it gets the entry at once without more messages.
 *
 * A delayed entry normally leaves with a later append or at the next tick. If it is still uncommitted after the delay,
 * requests may be waiting for it, so a timer of the caller sends it (`delayedIndex`, `endDelays`).
 *
 * Once a leadership transfer has begun, the leader accepts no proposals (RANGE-1, LEASE-2). The transfer cannot be
 * canceled: it either succeeds or the leader steps down. There is at most one transfer per term.
 */
import { assert } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import type { NodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { filtered } from '../../base/short-list.ts';
import type { AppendReply, Entry, HeartbeatReply, Message } from './messages.ts';
import { Progress } from './progress.ts';
import type { Configuration } from './quorum.ts';
import { isVoter, membersOf, quorumValue } from './quorum.ts';
import type { RaftLog } from './raft-log.ts';
import type { LogRead } from './ready.ts';

export interface LeadershipOptions {
  /** Election timeout in ticks. Each wait is extended by a random amount of up to half this value. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly appendBytesMax: number;
  /** Maximum number of unacknowledged appends per peer. 1 disables pipelining. */
  readonly inflightMax: number;
  /**
   * Maximum number of entries in one append message, and in one `Ready` batch for the local log. 1 disables batching.
   */
  readonly appendEntriesMax: number;
  /** How long entries are batched for voters that are not needed for a majority. 0 disables the delay. */
  readonly spareDelayMs: number;
}

/**
 * A voter with outstanding appends counts as slow if its last acknowledged message was sent more than this many
 * `spareDelayMs` ago.
 */
const PROMPT_DELAYS = 5;
/** A peer is stuck if it replies, but acknowledges no new entry for this many election timeouts. */
const STUCK_TIMEOUTS = 3;

/** The peers that get a heartbeat. `majority` is just enough voters, preferring those that have replied last. */
export type Recipients = 'all' | 'majority';

/** The current monotonic time, and the list that collects outgoing messages. */
export interface Outbox {
  readonly now: number;
  readonly messages: Message[];
}

/**
 * Context for one pass of sending appends. It also collects the snapshots and log reads that the caller must perform.
 */
export interface SendContext extends Outbox {
  readonly snapshotsFor: NodeId[];
  readonly logReads: LogRead[];
  /** The first index that can be read from the durable log. */
  readonly logFirst: number;
}

export interface PeerStatus {
  readonly peer: NodeId;
  readonly state: Progress['state'];
  readonly match: number;
  readonly next: number;
  readonly inflightCount: number;
  readonly quietTicks: number;
  readonly abstains: boolean;
  readonly isFull: boolean;
}

export class Leadership {
  readonly term: number;
  readonly #self: NodeId;
  #configuration: Configuration;
  readonly #log: RaftLog;
  readonly #options: LeadershipOptions;
  readonly #counters: Counters;
  /** Replication progress of every member except this node. */
  #peers: readonly Progress[] = [];
  /** The peers in the order in which they are chosen for the majority. */
  #sendOrder: readonly Progress[] = [];
  /** The last entry that the first peer of `#sendOrder` waits for. */
  #expeditedIndex = 0;
  /**
   * Number of other voters that a majority needs. Infinity if no voter is delayed, because `spareDelayMs` is 0 or the
   * configuration is joint.
   */
  #neededCount = 0;
  /** True if some peer may need an append, so that `sendAppends` should run. */
  wantsAppends = false;
  /** Total size of this term's uncommitted entries. */
  uncommittedBytes = 0;
  /** Ticks since the leader last checked that it can reach a quorum. */
  #checkTicks = 0;
  #heartbeatTicks = 0;
  #transferTarget: NodeId | undefined;
  #transferTicks = 0;
  #hasSentTimeoutNow = false;
  /**
   * Returns the index up to which a voter's durable log is known to match the leader's. A voter that may have lost data
   * (`abstains`, NODE-1) counts as 0.
   */
  readonly #matchOf = (node: NodeId): number => {
    if (node === this.#self) return this.#log.persistedIndex;
    const progress = this.progressOf(node);
    return progress === undefined || progress.abstains ? 0 : progress.match;
  };

  constructor(
    start: {
      self: NodeId;
      term: number;
      configuration: Configuration;
      log: RaftLog;
      counters: Counters;
    },
    options: LeadershipOptions,
  ) {
    this.#self = start.self;
    this.term = start.term;
    this.#configuration = start.configuration;
    this.#log = start.log;
    this.#options = options;
    this.#counters = start.counters;
    this.reconfigure(start.configuration);
  }

  /**
   * Switches to a new configuration, keeping the progress of the remaining peers. A removed peer is sent nothing more,
   * not even the entry that removes it.
   */
  reconfigure(configuration: Configuration): void {
    this.#configuration = configuration;
    this.#peers = peersFrom(this.#self, configuration).map(
      (peer) => this.progressOf(peer) ?? new Progress(peer, this.#log.lastIndex + 1),
    );
    this.#sendOrder = this.#peers;
    const { voters, outgoing } = configuration;
    const hasSpares = this.#options.spareDelayMs > 0 && outgoing.length === 0;
    this.#neededCount = hasSpares ? Math.floor(voters.length / 2) : Number.POSITIVE_INFINITY;
  }

  /* ---------- queries ---------- */

  get isTransferring(): boolean {
    return this.#transferTarget !== undefined;
  }

  get hasSentTimeoutNow(): boolean {
    return this.#hasSentTimeoutNow;
  }

  progressOf(peer: NodeId): Progress | undefined {
    const peers = this.#peers;
    for (let i = 0; i < peers.length; i++) if (peers[i]?.peer === peer) return peers[i];
    return undefined;
  }

  /** Returns the lowest match index among recently active peers, or the leader's last index if no peer is active. */
  lowestMatch(): number {
    let lowest = this.#log.lastIndex;
    for (const progress of this.#peers) {
      // Each quorum check clears `isActive` until the peer's next reply.
      const isRecent = progress.isActive || (progress.match > 0 && this.#isLive(progress));
      if (isRecent && !progress.isFull) lowest = Math.min(lowest, progress.match);
    }
    return lowest;
  }

  /** Returns the lowest match index among the live peers, or Infinity if there is none. */
  slowestMatch(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const each of this.#peers) if (this.#isLive(each)) lowest = Math.min(lowest, each.match);
    return lowest;
  }

  hasCongestedFollower(): boolean {
    return this.#peers.some((progress) => progress.isCongested && this.#isLive(progress));
  }

  /** Returns whether it is worth waiting for a peer: it follows the log, and is not silent, stuck or full. */
  #isLive({ state, quietTicks, stalledTicks, isFull }: Progress): boolean {
    const { electionTicks } = this.#options;
    if (state === 'snapshot' || isFull || quietTicks > electionTicks) return false;
    return stalledTicks <= STUCK_TIMEOUTS * electionTicks;
  }

  /**
   * Returns the latest send time that a quorum has acknowledged, counting this node as of `now`. The lease starts at
   * that time.
   */
  quorumSentAt(now: number): number {
    return quorumValue(this.#configuration, (node) => {
      if (node === this.#self) return now;
      const progress = this.progressOf(node);
      return progress === undefined || progress.abstains ? -Infinity : progress.ackedSentAt;
    });
  }

  /** READ-2: returns whether this node and `peer`, or this node alone, are a quorum. */
  isMajorityWith(peer: NodeId | undefined): boolean {
    const counts = peer !== undefined && this.progressOf(peer)?.abstains === false;
    const isIn = (node: NodeId): number => Number(node === this.#self || (counts && node === peer));
    return quorumValue(this.#configuration, isIn) > 0;
  }

  recipients(to: Recipients): readonly Progress[] {
    const { voters, outgoing } = this.#configuration;
    if (to === 'all' || outgoing.length > 0) return this.#peers;
    const able = filtered(this.#sendOrder, (each) => !each.abstains && voters.includes(each.peer));
    return able.toSorted(byLastReply).slice(0, Math.floor(voters.length / 2));
  }

  /** Returns the highest index that can be committed now. It advances only to an entry of the current term (RAFT-4). */
  decidedIndex(): number {
    const index = quorumValue(this.#configuration, this.#matchOf);
    const known = this.#log.commitIndex;
    return index > known && this.#log.termAt(index) === this.term ? index : known;
  }

  /**
   * RAFT-7: returns whether the entry is committed as soon as `peer` syncs it in this term. The entry must also have
   * been sent to the peer.
   */
  isLeftTo(peer: NodeId, index: number): boolean {
    const progress = this.#partner(peer);
    if (progress === undefined || progress.next <= index) return false;
    if (this.#log.persistedIndex < index && !isBroken('RAFT-7')) return false;
    return this.#log.termAt(index) === this.term;
  }

  /** Returns the peer's progress if it is replicating, and forms a majority of the voters with this node. */
  #partner(peer: NodeId): Progress | undefined {
    const { voters, outgoing } = this.#configuration;
    if (outgoing.length > 0 || voters.length > 3 || !voters.includes(peer)) return undefined;
    const progress = this.progressOf(peer);
    if (progress?.state !== 'replicate') return undefined;
    return progress.abstains || progress.isFull ? undefined : progress;
  }

  status(): PeerStatus[] {
    return this.#peers.map(
      ({ peer, state, match, next, inflight, quietTicks, abstains, isFull }) => {
        return {
          peer,
          state,
          match,
          next,
          inflightCount: inflight.length,
          quietTicks,
          abstains,
          isFull,
        };
      },
    );
  }

  /* ---------- timers ---------- */

  /**
   * Advances the timers and sends heartbeats. Returns false if the leader must step down, because a transfer timed out
   * or it lost contact with a quorum.
   */
  tick(outbox: Outbox, isCounted: boolean): boolean {
    for (const progress of this.#peers) {
      if (isCounted) progress.quietTicks++;
      progress.stalledTicks = progress.match < this.#log.lastIndex ? progress.stalledTicks + 1 : 0;
      // Entries that were held back for a follower outside the quorum must be sent even if no new proposal arrives.
      if (progress.next <= this.#log.lastIndex) this.wantsAppends = true;
    }
    if (
      isCounted &&
      this.#transferTarget !== undefined &&
      ++this.#transferTicks >= this.#options.electionTicks
    ) {
      return false;
    }
    if (isCounted && ++this.#checkTicks >= this.#options.electionTicks) {
      this.#checkTicks = 0;
      if (!this.#takeActiveQuorum()) return false;
    }
    if (++this.#heartbeatTicks >= this.#options.heartbeatTicks) this.heartbeat(outbox);
    return true;
  }

  heartbeat({ now, messages }: Outbox, recipients: Recipients = 'all'): void {
    if (recipients === 'all') this.#heartbeatTicks = 0;
    const { commitIndex } = this.#log;
    const peers = this.recipients(recipients);
    for (const { peer: to, match } of peers) {
      const commit = Math.min(match, commitIndex);
      const { term } = this;
      messages.push({ kind: 'heartbeat', from: this.#self, to, term, commit, sentAt: now });
    }
    this.#counters.raftHeartbeats += peers.length;
  }

  /** Returns true if a quorum has replied since the last check, and resets the activity flags (Raft's CheckQuorum). */
  #takeActiveQuorum(): boolean {
    const active = quorumValue(this.#configuration, (node) => {
      const progress = this.progressOf(node);
      const isHeard = progress?.isActive === true && !progress.abstains;
      return node === this.#self || isHeard ? 1 : 0;
    });
    for (const progress of this.#peers) progress.isActive = false;
    return active >= 1;
  }

  /* ---------- sending ---------- */

  /**
   * Chooses the peer for the majority of the last entry, unless another peer already waits for the next append. Returns
   * false if the peer and this node are no majority.
   */
  expedite(peer: NodeId): boolean {
    const progress = this.#partner(peer);
    if (progress === undefined) return false;
    const first = this.#sendOrder[0];
    if (first !== progress) {
      if (first?.state === 'replicate' && first.next <= this.#expeditedIndex) return true;
      this.#sendOrder = [progress].concat(filtered(this.#peers, (other) => other !== progress));
    }
    this.#expeditedIndex = this.#log.lastIndex;
    return true;
  }

  /** Ends the delay of a spare voter that has not been sent the entry at `index`. Returns whether there was one. */
  endDelay(peer: NodeId, index: number): boolean {
    const progress = this.progressOf(peer);
    if (progress?.state !== 'replicate' || progress.next > index) return false;
    progress.appendedAt = Number.NEGATIVE_INFINITY;
    this.wantsAppends = true;
    return true;
  }

  /** The last index, if that entry is uncommitted and a replicating peer has not been sent it. */
  get delayedIndex(): number | undefined {
    const { commitIndex, lastIndex } = this.#log;
    if (commitIndex === lastIndex || this.#neededCount === Infinity) return undefined;
    for (const { state, next } of this.#peers)
      if (state === 'replicate' && next <= lastIndex) return lastIndex;
    return undefined;
  }

  /** Ends the delay of all spare voters that lack the entry at `index`, unless it is committed. */
  endDelays(index: number): void {
    if (this.#log.commitIndex < index)
      for (const { peer } of this.#peers) this.endDelay(peer, index);
  }

  sendAppends(sending: SendContext): void {
    this.wantsAppends = false;
    let promptCount = 0;
    for (const progress of this.#sendOrder) {
      if (this.#isPromptVoter(progress, sending.now)) {
        promptCount++;
        if (promptCount > this.#neededCount && this.#canDelayAppends(progress, sending.now))
          continue;
      }
      while (progress.canSend(this.#options.inflightMax)) {
        if (progress.next > this.#log.lastIndex && progress.state === 'replicate') break;
        if (!this.#sendAppend(progress, sending, this.#options.appendEntriesMax)) break;
      }
      if (progress.state === 'snapshot' && !progress.isSnapshotAsked) {
        progress.isSnapshotAsked = true;
        sending.snapshotsFor.push(progress.peer);
      }
    }
  }

  #isPromptVoter(progress: Progress, now: number): boolean {
    if (progress.abstains || !isVoter(this.#configuration, progress.peer)) return false;
    if (this.#isCatchingUp(progress)) return false;
    return progress.isPrompt(now, PROMPT_DELAYS * this.#options.spareDelayMs);
  }

  /**
   * Returns true if one append from memory cannot bring the peer up to date. Delaying its appends would keep it behind,
   * and relying on it for the majority would slow down commits.
   */
  #isCatchingUp({ next }: Progress): boolean {
    const lacking = this.#log.lastIndex + 1 - next;
    return lacking > this.#options.appendEntriesMax || this.#log.termAt(next - 1) === undefined;
  }

  #canDelayAppends(progress: Progress, now: number): boolean {
    if (progress.peer === this.#transferTarget) return false;
    return now - progress.appendedAt < this.#options.spareDelayMs;
  }

  /** Sends one append, possibly empty. Returns false if the entries that the peer needs are no longer in memory. */
  #sendAppend(progress: Progress, sending: SendContext, entriesMax: number): boolean {
    const prevIndex = progress.next - 1;
    const prevTerm = this.#log.termAt(prevIndex);
    if (prevTerm === undefined) {
      this.#sendOlder(progress, sending);
      return false;
    }
    const to = Math.min(this.#log.lastIndex, prevIndex + entriesMax);
    const entries = this.#log.slice(progress.next, to, this.#options.appendBytesMax);
    this.#pushAppend(progress, sending, { prevIndex, prevTerm, entries });
    return true;
  }

  #pushAppend(
    progress: Progress,
    { now: sentAt, messages }: Outbox,
    part: { prevIndex: number; prevTerm: number; entries: readonly Entry[] },
  ): void {
    const { prevIndex, prevTerm, entries } = part;
    messages.push({
      kind: 'append',
      from: this.#self,
      to: progress.peer,
      term: this.term,
      prevIndex,
      prevTerm,
      commit: this.#log.commitIndex,
      entries,
      sentAt,
    });
    let bytes = 0;
    for (let i = 0; i < entries.length; i++) {
      const { data } = entries[i] as Entry;
      bytes += data.length;
    }
    progress.onSent(prevIndex + entries.length, sentAt, bytes);
    if (entries.length > 0) this.#countAppend(entries.length, progress);
  }

  #countAppend(entryCount: number, { inflight }: Progress): void {
    const counters = this.#counters;
    // A probe is not tracked in `inflight`, but counts as one outstanding append.
    const out = Math.max(1, inflight.length);
    counters.raftAppends++;
    counters.raftAppendEntries += entryCount;
    counters.raftInflightSum += out;
    if (out > counters.raftInflightMax) counters.raftInflightMax = out;
  }

  /**
   * Handles a peer that needs entries that are no longer in memory, by requesting a read of the durable log or a
   * snapshot.
   */
  #sendOlder(progress: Progress, { logFirst, logReads }: SendContext): void {
    if (!progress.isActive) {
      // Do no expensive work for an inactive peer. Its next reply resumes replication.
      progress.onUnreachable();
      return;
    }
    const from = firstToRead(progress);
    if (from < logFirst) {
      progress.become('snapshot');
      return;
    }
    progress.isReading = true;
    const { appendBytesMax: bytesMax, appendEntriesMax } = this.#options;
    const to = Math.min(this.#log.persistedIndex + 1, progress.next + appendEntriesMax);
    logReads.push({ peer: progress.peer, term: this.term, from, to, bytesMax });
  }

  /**
   * Sends a peer the entries that were read for a `logReads` request. An empty `entries` means that the log no longer
   * has them, so the peer needs a snapshot.
   */
  entriesRead(read: LogRead, entries: readonly Entry[], outbox: Outbox): void {
    const progress = this.progressOf(read.peer);
    if (read.term !== this.term || progress?.isReading !== true) return;
    progress.isReading = false;
    this.wantsAppends = true;
    if (firstToRead(progress) !== read.from) return;
    const [first] = entries;
    if (first === undefined) {
      progress.become('snapshot');
      return;
    }
    assert(first.index === read.from, 'log read did not start at the requested index');
    const prevIndex = progress.next - 1;
    const prevTerm = knownPrevTerm(progress) ?? first.term;
    const sent = entries
      .filter(({ index }) => index > prevIndex)
      .slice(0, this.#options.appendEntriesMax);
    const { index, term } = sent.at(-1) ?? first;
    progress.lastRead = { index, term };
    this.#pushAppend(progress, outbox, { prevIndex, prevTerm, entries: sent });
  }

  /* ---------- replies ---------- */

  /**
   * Handles an append reply. Returns true if the peer's match index advanced, in which case the commit index may
   * advance too.
   */
  onAppendReply(message: AppendReply, { now, messages }: Outbox): boolean {
    const progress = this.progressOf(message.from);
    if (progress === undefined || !this.#noteHeard(progress, message)) return false;
    if (!message.isOk) {
      const agree = this.#log.lastAtOrBelowTerm(message.hintIndex, message.hintTerm);
      if (progress.onRefused(message.index, agree, message.sentAt)) this.wantsAppends = true;
      return false;
    }
    assert(
      message.index <= this.#log.lastIndex,
      'RAFT-3: a peer acknowledged an index past the end of the log',
    );
    const hasAdvanced = progress.onAccepted(message.index, now);
    if (progress.next <= this.#log.lastIndex) this.wantsAppends = true;
    if (this.#transferTarget === message.from) this.#maybeSendTimeoutNow(messages);
    return hasAdvanced;
  }

  onHeartbeatReply(message: HeartbeatReply, outbox: Outbox): void {
    const progress = this.progressOf(message.from);
    if (progress === undefined || !this.#noteHeard(progress, message)) return;
    if (progress.state === 'probe') progress.isPaused = false;
    if (progress.match >= this.#log.lastIndex) {
      // The peer is reachable again and has every entry, so no append will be sent that could end the probe state.
      if (progress.state === 'probe') progress.become('replicate');
      return;
    }
    this.wantsAppends = true;
    if (progress.state !== 'replicate' || progress.isFull) return;
    // The reply to a heartbeat between two ticks usually overtakes those to the appends, which wait for a sync.
    if (progress.stalledTicks === 0) return;
    // Detect lost appends by sending another one, which the peer rejects if it has a gap. An empty append is enough.
    if (progress.isWindowFull(this.#options.inflightMax)) progress.freeOldest();
    if (progress.next > this.#log.lastIndex) {
      const { lastIndex, lastTerm } = this.#log;
      const part = { prevIndex: lastIndex, prevTerm: lastTerm, entries: [] };
      this.#pushAppend(progress, outbox, part);
    }
  }

  #noteHeard(progress: Progress, message: AppendReply | HeartbeatReply): boolean {
    progress.isCongested = message.isCongested === true;
    progress.isFull = message.isFull === true;
    return progress.onHeard(message.sentAt, message.abstains === true, this.#log.lastIndex);
  }

  reportUnreachable(peer: NodeId): void {
    const progress = this.progressOf(peer);
    if (progress === undefined || progress.state === 'snapshot') return;
    progress.onUnreachable();
    // A follower whose appends were being delayed may now be needed for the majority.
    this.wantsAppends = true;
  }

  /**
   * Records the result of a snapshot transfer. An undefined `index` means that it failed, and it is retried after the
   * peer's next reply.
   */
  reportSnapshot(peer: NodeId, index: number | undefined): void {
    const progress = this.progressOf(peer);
    // A new learner gets its snapshot while it is probed. Probing below that snapshot would cause a second one.
    const isProbed = progress?.state === 'probe' && index !== undefined && progress.next <= index;
    if (progress?.state !== 'snapshot' && !isProbed) return;
    progress.become('probe');
    if (index === undefined) progress.isPaused = true;
    else progress.next = Math.min(this.#log.lastIndex, Math.max(progress.match, index)) + 1;
    this.wantsAppends = true;
  }

  /* ---------- leadership transfer ---------- */

  transferTo(peer: NodeId, messages: Message[]): boolean {
    if (this.#transferTarget !== undefined) return false;
    this.#transferTarget = peer;
    this.wantsAppends = true;
    this.#maybeSendTimeoutNow(messages);
    return true;
  }

  #maybeSendTimeoutNow(messages: Message[]): void {
    const to = this.#transferTarget;
    if (to === undefined || this.#hasSentTimeoutNow) return;
    if (this.progressOf(to)?.match !== this.#log.lastIndex) return;
    this.#hasSentTimeoutNow = true;
    messages.push({ kind: 'timeoutNow', from: this.#self, to, term: this.term });
  }
}

function byLastReply(a: Progress, b: Progress): number {
  return a.ackedSentAt === b.ackedSentAt ? 0 : b.ackedSentAt - a.ackedSentAt;
}

/** Returns the term of the entry before the peer's next index, if it is known without reading the log. */
function knownPrevTerm({ next, lastRead }: Progress): number | undefined {
  if (next === 1) return 0;
  return lastRead?.index === next - 1 ? lastRead.term : undefined;
}

/**
 * Returns the index at which to start reading the durable log for a peer. The entry before `next` is read only for its
 * term, and only once. It may be so large that the read returns nothing else, and then rereading it would never make
 * progress.
 */
function firstToRead(progress: Progress): number {
  return knownPrevTerm(progress) === undefined ? progress.next - 1 : progress.next;
}

/**
 * Returns all members except `self`, rotated to start after it, so that leaders on different nodes rely on different
 * followers for their majorities.
 */
function peersFrom(self: NodeId, configuration: Configuration): readonly NodeId[] {
  const others = membersOf(configuration).filter((peer) => peer !== self);
  return [...others.filter((peer) => peer > self), ...others.filter((peer) => peer < self)];
}
