/**
 * The quorum clock orders transactions in real time without synchronized clocks. It is a max-register replicated on the
 * acceptors, each of which contributes its HLC. It has two operations:
 *
 *   gather()      returns the highest clock value among a majority of the acceptors
 *   publish(ts)   resolves once a majority of the acceptors is at or above `ts`
 *
 * Any two majorities intersect, so a gather returns at least every timestamp that was published before it began.
 *
 * Both operations are one *round* of messages. The request publishes the sender's clock. The acceptor
 * forwards its clock to that timestamp and replies with its clock value. Callers share the next round, because a round
 * that began before their call could miss a publication. That round begins when the previous one has finished or is
 * `OVERLAP_MS` old. A round first goes to just enough acceptors for a majority, preferring those that replied last. If
 * they are slow, it is resent to all that have not replied.
 *
 * - CLOCK-1: an acceptor replies only with a value that its durable clock ceiling covers (`onRound`).
 * - CLOCK-3: the acceptor set can change, and every frame carries the generation of the set that its sender knows. A
 *   node that has seen a newer generation counts no replies and skips no rounds until it has the new set. Then it
 *   restarts its round.
 * - CLOCK-4: messages also carry wall clock readings. The median of the acceptors' readings plus `maxClockAheadMs`
 *   limits how far the local wall clock can raise the HLC (clock-guard.ts).
 * - CLOCK-5: a node that is known to lead every range can gather without a round. The leader of a range has assigned
 *   or been forwarded to every timestamp committed in that range, and this node leads them all.
 * - CLOCK-6: a timestamp may be published before its commit is known (`publishAhead`). It counts as published only
 *   when a round with at least that timestamp has finished (`whenPublished`).
 * - CLOCK-8: another node can run a round for this one, if it begins that round after the request has arrived
 *   (round-delegates.ts).
 */
import { assert } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../base/maybe-promise.ts';
import type { Shortcuts } from '../../base/shortcuts.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../base/timestamp.ts';
import type { Env, Timer } from '../../base/env/env.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { Acceptors } from './acceptors.ts';
import { allAcceptors, isQuorum } from './acceptors.ts';
import type { ClockCeiling } from './clock-ceiling.ts';
import type { Hlc } from './hlc.ts';
import type { RoundAnswer, RoundRequest } from '../protocol/bodies/clock-rounds.ts';
import { threshold } from '../../base/thresholds.ts';
import { RevocationMark } from './revocation-mark.ts';

export interface ClockPeers {
  sendRound(to: NodeId, request: RoundRequest): void;
  sendAnswer(to: NodeId, answer: RoundAnswer): void;
  /** Returns whether this node has been unable to reach a majority of the cluster for a while. */
  isPartitioned(): boolean;
  /** Returns whether this node is certain to lead every range at this instant (CLOCK-5). */
  leadsEverything(): boolean;
  /** If this node leads the only range, asks a majority to confirm that (READ-1). */
  confirmOnlyRange(): MaybePromise<boolean>;
  /**
   * Returns false while this node may have lost data, including timestamps that it acknowledged (ADR 0018). Its clock
   * must not count toward a majority then.
   */
  isVotingMember(): boolean;
}

/** See round-delegates.ts. */
export interface Delegation {
  /** Counts a request for this acceptor's clock that stands for `weight` nodes. */
  noteRequest(from: NodeId, weight: number): void;
  /** Sends a round to this node's delegate, and returns that node. Returns undefined if it has none. */
  send(request: RoundRequest): NodeId | undefined;
  noteLate(delegate: NodeId): void;
  /** Records a finished round that has served other nodes. */
  noteServed(beganMs: number, tookMs: number): void;
  /** The earliest monotonic time for the round after that one. */
  readonly nextRoundMs: number | undefined;
}

interface Waiter {
  readonly resolve: (ts: Timestamp) => void;
  /** Set only for callers that prefer an error to waiting indefinitely for a majority. */
  readonly reject: ((error: KvError) => void) | undefined;
  readonly sinceMs: number;
}

interface Round {
  number: number;
  /** The timestamp to publish. Once the round has begun, it is this node's clock, which covers all earlier rounds. */
  ts: Timestamp;
  /** True if no client waits for the round. It then does not delay the next one. */
  isBackground: boolean;
  beganMs: number;
  waiters: Waiter[];
  /** The number of other nodes' rounds that this one serves. Such a round is never delegated, so there are no chains. */
  served: number;
  delegate: NodeId | undefined;
}

/**
 * On a fast network a node has one round in flight, which limits the load on the acceptors. On a slow one, a caller
 * waits at most this long for its round to begin.
 */
const OVERLAP_MS = 5;
const IN_FLIGHT_MAX = threshold('quorum-clock.IN_FLIGHT_MAX', 64, 1);
const FIRST_ROUND_MAX = 2 ** 20;
/**
 * A round is slow if it takes twice as long as the last one, within these bounds. It is then sent to all acceptors that
 * have not replied, and again every `RESEND_MS`.
 */
const SLOW_MIN_MS = 20;
const SLOW_MAX_MS = 400;
const RESEND_MS = 150;
/**
 * How long `tryGather` and `tryPublish` wait for a majority. They fail sooner if this node knows that it is partitioned
 * from the cluster.
 */
export const MAJORITY_MAX_MS = 4000;

export class QuorumClock {
  /** Undefined in a cluster that is too small for a crowd. */
  delegation: Delegation | undefined;
  /** Set by `delegation` while this node should gather only by rounds, which its delegate can combine. */
  isCrowded = false;
  readonly revocations: RevocationMark;
  readonly #self: NodeId;
  readonly #env: Env;
  readonly #hlc: Hlc;
  readonly #ceiling: ClockCeiling;
  readonly #peers: ClockPeers;
  #acceptors: Acceptors;
  /** The newest generation of the acceptor set seen in any frame. */
  #newestSeenGeneration = 0;

  readonly #inFlightMax: number;
  /** Oldest first. */
  #inFlight: Round[] = [];
  #next: Round | undefined;
  /** Round numbers start at a random value, so that a reply to an earlier process of this node matches no round. */
  #lastBegun: number;
  #lastFinished = 0;
  /** The newest round that each acceptor has answered. */
  readonly #answered = new Map<NodeId, number>();
  /** The other acceptors, ordered with the most recent responder first. */
  #peersByLastReply: NodeId[];
  #highest = TS_ZERO;
  /** The highest timestamp of a finished round. */
  #published = TS_ZERO;
  /** The duration of the last finished round. */
  #roundTripMs = 0;
  /** Begins the next round, if the previous one has not finished by then. */
  #overlap: Timer | undefined;
  #isDeferred = false;
  /** Whether the newest round has had to wait for its predecessor. */
  #wasQueued = false;
  #resend: Timer | undefined;
  /** The number of rounds started, for metrics. */
  #roundsTotal = 0;

  constructor(
    ports: { env: Env; hlc: Hlc; ceiling: ClockCeiling; peers: ClockPeers; shortcuts: Shortcuts },
    self: NodeId,
    acceptors: Acceptors,
  ) {
    assert(acceptors.members.length > 0, 'the quorum clock has no acceptors');
    this.#env = ports.env;
    this.#hlc = ports.hlc;
    this.revocations = new RevocationMark(ports.hlc);
    this.#ceiling = ports.ceiling;
    this.#peers = ports.peers;
    this.#self = self;
    this.#acceptors = acceptors;
    this.#inFlightMax = ports.shortcuts['overlapping-rounds'] ? IN_FLIGHT_MAX.value : 1;
    this.#lastBegun = Math.floor(ports.env.random.next() * FIRST_ROUND_MAX);
    this.#peersByLastReply = peersOf(self, acceptors);
  }

  get acceptors(): Acceptors {
    return this.#acceptors;
  }

  /** Whether this node has the newest acceptor set of which it has heard (CLOCK-3). */
  get isCurrent(): boolean {
    return this.#newestSeenGeneration <= this.#acceptors.generation || isBroken('CLOCK-3');
  }

  /**
   * Records the acceptor generation that a frame carries. Must be called before any message in that frame is handled.
   */
  onGeneration(generation: number): void {
    this.#newestSeenGeneration = Math.max(this.#newestSeenGeneration, generation);
  }

  setAcceptors(acceptors: Acceptors): void {
    if (acceptors.generation <= this.#acceptors.generation) return;
    this.#acceptors = acceptors;
    this.#peersByLastReply = peersOf(this.#self, acceptors);
    if (this.#inFlight.length === 0) return;
    reached('clock: the acceptors changed during a round');
    this.#resend?.cancel();
    const rounds = this.#openRounds();
    const ts = rounds.reduce((highest, round) => maxTimestamp(highest, round.ts), TS_ZERO);
    const waiters = rounds.flatMap((round) => round.waiters);
    const served = rounds.reduce((sum, round) => sum + round.served, 0);
    this.#inFlight = [];
    this.#begin({ ...newRound(ts, false), waiters, served });
  }

  /** Returns whether the acceptors are exactly these nodes, with no change in progress. */
  hasAcceptors(nodes: readonly NodeId[]): boolean {
    const { members } = this.#acceptors;
    if (!this.#isSettled() || members.length !== nodes.length) return false;
    for (const node of nodes) if (!members.includes(node)) return false;
    return true;
  }

  #isSettled(): boolean {
    return this.isCurrent && this.#acceptors.outgoing.length === 0;
  }

  get roundsTotal(): number {
    return this.#roundsTotal;
  }

  /** The number of the last round that has begun. A round with a higher number begins after this call. */
  get lastBegun(): number {
    return this.#lastBegun;
  }

  /** The number of the last round that has finished. Every round is a gather, so the HLC has its result. */
  get lastFinished(): number {
    return this.#lastFinished;
  }

  /** The number of the oldest round that still waits for a majority, if there is one. */
  get oldestOpenRound(): number | undefined {
    return this.#inFlight[0]?.number;
  }

  /** Whether rounds follow each other without a pause. Any recent timestamp is then published soon, without a request. */
  get isBusy(): boolean {
    return this.#wasQueued && this.hasRounds;
  }

  /** Whether a round is in flight, or about to begin. */
  get hasRounds(): boolean {
    return this.#next !== undefined || this.#inFlight.length > 0;
  }

  /** The time after which a reply of an acceptor is overdue. */
  get slowMs(): number {
    return Math.min(SLOW_MAX_MS, Math.max(SLOW_MIN_MS, 2 * this.#roundTripMs));
  }

  /** Returns a timestamp at or above everything published before this call, and forwards the local HLC to it. */
  gather(): Promise<Timestamp> {
    return this.#join(TS_ZERO);
  }

  /** Resolves once a majority of the acceptors is at or above `ts`. */
  publish(ts: Timestamp): Promise<Timestamp> {
    return this.#join(ts);
  }

  /**
   * Gathers without a round, which is possible while this node is certain to lead every range (CLOCK-5). Returns
   * undefined if messages are needed.
   */
  gatherLocally(): Timestamp | undefined {
    if (!this.#peers.leadsEverything()) return undefined;
    reached('clock: a gather needed no round');
    return this.reading();
  }

  /**
   * Returns a timestamp at or above that of every commit that was revealed before this call. That is sufficient for a
   * snapshot, and for a write that follows a latest read of its keys. Skips the round if this node leads every range
   * (CLOCK-5). Throws `unavailable` if no majority replies in time.
   */
  tryGather(): MaybePromise<Timestamp> {
    return this.gatherLocally() ?? thenMaybe(this.#peers.confirmOnlyRange(), this.#gatherAfter);
  }

  readonly #gatherAfter = (isSoleLeader: boolean): MaybePromise<Timestamp> =>
    (isSoleLeader ? this.reading() : undefined) ?? this.#join(TS_ZERO, true);

  /**
   * Publishes `ts`, or throws `unavailable` if no majority replies in time. After that error, `ts` may or may not be
   * published.
   */
  tryPublish(ts: Timestamp): Promise<Timestamp> {
    return this.#join(ts, true);
  }

  /** Like `tryPublish`, for periodic work. No other caller waits for this round to finish. */
  publishInBackground(ts: Timestamp): Promise<Timestamp> {
    return this.#join(ts, true, true);
  }

  /** Like `tryPublish`, for the round of a node whose delegate this one is. */
  runForPeer(ts: Timestamp): Promise<Timestamp> {
    if (this.#next?.served === 0) {
      // The round may now be due sooner.
      this.#overlap?.cancel();
      this.#overlap = undefined;
    }
    const next = this.#want(ts, false);
    const round = isBroken('CLOCK-8') ? (this.#inFlight[0] ?? next) : next;
    round.served++;
    return this.#waitFor(round, true);
  }

  /** Starts to publish a timestamp that `whenPublished` will probably be asked for. */
  publishAhead(ts: Timestamp): void {
    if (ts > this.#published) this.#roundWith(ts);
  }

  /**
   * Waits until `ts` is published, using an earlier round if possible. Unlike `publish`, this is no gather. With
   * `mayFail`, it throws like `tryPublish`.
   */
  whenPublished(ts: Timestamp, mayFail = false): Promise<unknown> | undefined {
    if (ts <= this.#published) return undefined;
    const round = this.#roundWith(ts);
    if (isBroken('CLOCK-6') && round !== this.#next) return undefined;
    return this.#waitFor(round, mayFail);
  }

  #roundWith(ts: Timestamp): Round {
    return this.#inFlight.find((round) => round.ts >= ts) ?? this.#want(ts, false);
  }

  /**
   * Returns whether this node and `peer` are both acceptors and together form a majority. If so, any request to the
   * peer can double as a gather: the request carries this node's clock reading, and the reply carries the peer's.
   */
  isMajorityWith(peer: NodeId): boolean {
    const { members } = this.#acceptors;
    if (peer === this.#self || members.length > 3 || !this.#isSettled()) return false;
    return members.includes(this.#self) && members.includes(peer);
  }

  /** Returns the acceptors to ask, so that they form a majority together with this node and `peer`. */
  majorityWith(peer: NodeId): readonly NodeId[] {
    const others = this.#peersByLastReply.filter((acceptor) => acceptor !== peer);
    const { members, outgoing } = this.#acceptors;
    if (outgoing.length > 0) return others;
    return others.slice(0, Math.max(0, others.length - Math.floor((members.length - 1) / 2)));
  }

  /**
   * Returns the clock value with which this node would reply to a round. Returns undefined if it cannot reply at once,
   * because the durable clock ceiling is too low or the node is not a voting member yet.
   */
  reading(): Timestamp | undefined {
    if (!this.#peers.isVotingMember()) return undefined;
    const shown = this.#hlc.read();
    const covered = this.#ceiling.ensure(shown);
    if (!isPromise(covered)) return shown;
    covered.catch(ignoreLogFailure);
    return undefined;
  }

  /**
   * Handles a round as an acceptor: forwards the clock, and replies once the durable ceiling covers its value
   * (CLOCK-1).
   */
  onRound(from: NodeId, request: RoundRequest): void {
    this.#hlc.forward(request.ts);
    if (!this.#peers.isVotingMember()) return;
    this.delegation?.noteRequest(from, 1 + (request.served ?? 0));
    const answer = (): void => {
      this.#peers.sendAnswer(from, { round: request.round, ts: shown });
    };
    const shown = this.#hlc.read();
    const covered = this.#ceiling.ensure(shown);
    if (isPromise(covered)) covered.then(answer, ignoreLogFailure);
    else answer();
  }

  onAnswer(from: NodeId, answer: RoundAnswer): void {
    const [oldest] = this.#inFlight;
    if (oldest === undefined || !this.isCurrent) return;
    if (answer.round < oldest.number || answer.round > this.#lastBegun) return;
    if (this.#hasAnswered(from, answer.round)) return;
    this.#highest = maxTimestamp(this.#highest, answer.ts);
    this.#answered.set(from, isBroken('CLOCK-6 overlap') ? this.#lastBegun : answer.round);
    if (from !== this.#self) this.#noteAnswer(from);
    const last = this.#inFlight.findLastIndex(({ number }) =>
      isQuorum(this.#acceptors, (node) => this.#hasAnswered(node, number)),
    );
    if (last >= 0) this.#finish(last + 1);
  }

  /** Handles the result of a delegate's round. It also finishes the earlier rounds (CLOCK-6). */
  onDelegated(from: NodeId, answer: RoundAnswer): void {
    const at = this.#inFlight.findIndex(({ number }) => number === answer.round);
    if (this.#inFlight[at]?.delegate !== from) return;
    reached('clock: a delegate ran a round');
    this.#highest = maxTimestamp(this.#highest, answer.ts);
    this.#finish(at + 1);
  }

  /**
   * CLOCK-6: a reply to a later round counts too, because that round began later and carries at least the same `ts`.
   */
  #hasAnswered(node: NodeId, round: number): boolean {
    return (this.#answered.get(node) ?? 0) >= round;
  }

  #join(publish: Timestamp, mayFail = false, isBackground = false): Promise<Timestamp> {
    return this.#waitFor(this.#want(publish, isBackground), mayFail);
  }

  #waitFor(round: Round, mayFail: boolean): Promise<Timestamp> {
    const sinceMs = mayFail ? this.#env.responsive.nowMs() : 0;
    return new Promise((resolve, reject) =>
      round.waiters.push({ resolve, reject: mayFail ? reject : undefined, sinceMs }),
    );
  }

  /** Returns the next round, which will publish `ts`. */
  #want(ts: Timestamp, isBackground: boolean): Round {
    if (this.#next === undefined && !isBackground) this.#wasQueued = this.#waitMs() > 0;
    const next = (this.#next ??= newRound(ts, isBackground));
    next.ts = maxTimestamp(next.ts, ts);
    next.isBackground &&= isBackground;
    this.#scheduleRound();
    return next;
  }

  /**
   * Starts a round after the input of this event-loop iteration has been handled, so that all its callers share the
   * round.
   */
  #scheduleRound(): void {
    if (this.#isDeferred || this.#overlap !== undefined) return;
    this.#isDeferred = true;
    this.#env.scheduler.defer(() => {
      this.#isDeferred = false;
      this.#beginIfDue();
    });
  }

  #beginIfDue(): void {
    const next = this.#next;
    if (next === undefined) return;
    const mayPass = next.served > 0 && this.#inFlight.at(-1)?.delegate !== undefined;
    if (this.#inFlight.length >= this.#inFlightMax && !mayPass) return;
    const waitMs = this.#waitMs();
    if (waitMs <= 0) this.#begin(next);
    else this.#overlap ??= this.#env.scheduler.after(waitMs, () => this.#begin(next));
  }

  /** Returns how long the next round must wait, unless the previous one finishes sooner. */
  #waitMs(): number {
    // Two nodes may take each other for the delegate, so a round for others does not wait for a delegated one.
    const isServing = (this.#next?.served ?? 0) > 0;
    const previous = this.#inFlight.findLast(
      (round) => !round.isBackground && !(isServing && round.delegate !== undefined),
    );
    const dueMs =
      previous === undefined ? this.delegation?.nextRoundMs : previous.beganMs + OVERLAP_MS;
    return dueMs === undefined ? 0 : dueMs - this.#env.clock.monotonicMs();
  }

  #begin(round: Round): void {
    this.#overlap?.cancel();
    this.#overlap = this.#next = undefined;
    round.number = ++this.#lastBegun;
    this.#hlc.forward(round.ts);
    round.ts = this.#hlc.read();
    round.beganMs = this.#env.clock.monotonicMs();
    this.#roundsTotal++;
    if (this.#inFlight.push(round) === 1) this.#resendAfter(this.slowMs);
    // A change of the acceptors and the rebuilding of a node rely on replies of the acceptors themselves.
    if (this.isCrowded && round.served === 0 && this.#isSettled() && this.#peers.isVotingMember()) {
      round.delegate = this.delegation?.send({ round: round.number, ts: round.ts });
      if (round.delegate !== undefined) return;
    }
    const { members, outgoing } = this.#acceptors;
    const majority = outgoing.length === 0 ? Math.floor(members.length / 2) + 1 : Infinity;
    this.#send(round, this.#peersByLastReply.slice(0, majority - (this.#isAcceptor() ? 1 : 0)));
  }

  /** Schedules a resend of the newest round to the acceptors that the oldest one still lacks. */
  #resendAfter(delayMs: number): void {
    this.#resend = this.#env.scheduler.after(delayMs, () => {
      const [oldest, newest] = [this.#inFlight[0], this.#inFlight.at(-1)];
      if (oldest === undefined || newest === undefined) return;
      reached('clock: a slow round was resent to all acceptors');
      if (oldest.delegate !== undefined) this.delegation?.noteLate(oldest.delegate);
      this.#rejectOverdue();
      this.#resendAfter(RESEND_MS);
      const silent = this.#peersByLastReply.filter(
        (node) => !this.#hasAnswered(node, oldest.number),
      );
      this.#send(newest, silent);
    });
  }

  #send({ number: round, ts, served }: Round, acceptors: readonly NodeId[]): void {
    for (const acceptor of acceptors) this.#peers.sendRound(acceptor, { round, ts, served });
    if (!this.#isAcceptor() || this.#hasAnswered(this.#self, round)) return;
    this.#hlc.forward(ts);
    const shown = this.#hlc.read();
    const covered: MaybePromise<void> = this.#ceiling.ensure(shown);
    const answer = (): void => this.onAnswer(this.#self, { round, ts: shown });
    if (isPromise(covered)) covered.then(answer, ignoreLogFailure);
    else answer();
  }

  #isAcceptor(): boolean {
    const { members, outgoing } = this.#acceptors;
    const isOne = members.includes(this.#self) || outgoing.includes(this.#self);
    return isOne && this.#peers.isVotingMember();
  }

  /** Moves an acceptor that has replied to the front, so that the next round goes to it first. */
  #noteAnswer(from: NodeId): void {
    if (this.#peersByLastReply[0] === from) return;
    this.#peersByLastReply = [
      from,
      ...this.#peersByLastReply.filter((acceptor) => acceptor !== from),
    ];
  }

  /**
   * Rejects the `tryGather` and `tryPublish` callers that have waited too long, or all of them if this node is
   * partitioned. The round itself continues.
   */
  #rejectOverdue(): void {
    const before = this.#env.responsive.nowMs() - MAJORITY_MAX_MS;
    const isPartitioned = this.#peers.isPartitioned();
    const isLate = ({ reject, sinceMs }: Waiter): boolean =>
      reject !== undefined && (isPartitioned || sinceMs < before);
    for (const round of this.#openRounds()) {
      const late = round.waiters.filter(isLate);
      if (late.length === 0) continue;
      round.waiters = round.waiters.filter((waiter) => !isLate(waiter));
      const error = new KvError(
        'unavailable',
        'could not reach a majority of the quorum clock acceptors',
      );
      for (const { reject } of late) reject?.(error);
    }
  }

  #openRounds(): readonly Round[] {
    return this.#next === undefined ? this.#inFlight : [...this.#inFlight, this.#next];
  }

  /** Finishes the oldest `count` rounds. */
  #finish(count: number): void {
    const nowMs = this.#env.clock.monotonicMs();
    this.#resend?.cancel();
    this.#hlc.forward(this.#highest);
    for (const { number, ts, beganMs, waiters, served } of this.#inFlight.splice(0, count)) {
      this.#lastFinished = number;
      this.#published = maxTimestamp(this.#published, ts);
      this.#roundTripMs = nowMs - beganMs;
      if (served > 0) this.delegation?.noteServed(beganMs, this.#roundTripMs);
      for (const waiter of waiters) waiter.resolve(this.#highest);
    }
    const [oldest] = this.#inFlight;
    if (oldest !== undefined) this.#resendAfter(Math.max(0, oldest.beganMs + this.slowMs - nowMs));
    this.#overlap?.cancel();
    this.#overlap = undefined;
    if (this.#next !== undefined) this.#scheduleRound();
  }
}

function newRound(ts: Timestamp, isBackground: boolean): Round {
  return { number: 0, ts, isBackground, beganMs: 0, waiters: [], served: 0, delegate: undefined };
}

/** Returns the other acceptors. Their order depends on the node, so that the rounds of all nodes spread over them. */
function peersOf(self: NodeId, acceptors: Acceptors): NodeId[] {
  const all = allAcceptors(acceptors);
  const first = all.includes(self) ? all.indexOf(self) : self % all.length;
  return [...all.slice(first), ...all.slice(0, first)].filter((acceptor) => acceptor !== self);
}

/** Ignores a failure to write the clock ceiling. A log failure terminates the node, so no reply is sent. */
function ignoreLogFailure(): void {}
