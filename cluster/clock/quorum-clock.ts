/**
 * The quorum clock orders transactions in real time without synchronized clocks. It is a max-register replicated on the
 * acceptors, each of which contributes its HLC. It has two operations:
 *
 *   gather()      returns the highest clock value among a majority of the acceptors
 *   publish(ts)   resolves once a majority of the acceptors is at or above `ts`
 *
 * Any two majorities intersect, so a gather returns at least every timestamp that was published before it began.
 *
 * Both operations are one *round* of messages. The request carries the timestamp to publish (0 for none). The acceptor
 * forwards its clock to that timestamp and replies with its clock value. A node has one round in flight at a time.
 * Callers that arrive meanwhile share the next round, because a round that began before their call could miss a
 * publication. Rounds are numbered, so a late reply never counts for another round. A round first goes to just enough
 * acceptors for a majority, preferring those that replied last. If they are slow, it is resent to all that have not
 * replied.
 *
 * - CLOCK-1: an acceptor replies only with a value that its durable clock ceiling covers (`onRound`).
 * - CLOCK-3: the acceptor set can change, and every frame carries the generation of the set that its sender knows. A
 *   node that has seen a newer generation counts no replies and skips no rounds until it has the new set. Then it
 *   restarts its round.
 * - CLOCK-4: messages also carry wall clock readings. The median of the acceptors' readings plus `maxClockAheadMs`
 *   limits how far the local wall clock can raise the HLC (clock-guard.ts).
 * - CLOCK-5: a node that holds the lease of every range can gather without a round. The leader of a range has assigned
 *   or been forwarded to every timestamp committed in that range, and this node leads them all.
 */
import { assert } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise } from '../../base/maybe-promise.ts';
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

export interface ClockPeers {
  sendRound(to: NodeId, request: RoundRequest): void;
  sendAnswer(to: NodeId, answer: RoundAnswer): void;
  /** Returns whether this node has been unable to reach a majority of the cluster for a while. */
  isPartitioned(): boolean;
  /** Returns whether this node holds a valid lease on every range at this instant (CLOCK-5). */
  leadsEverything(): boolean;
  /**
   * Returns false while this node may have lost data, including timestamps that it acknowledged (ADR 0018). Its clock
   * must not count toward a majority then.
   */
  isVotingMember(): boolean;
}

interface Waiter {
  readonly resolve: (ts: Timestamp) => void;
  /** Set only for callers that prefer an error to waiting indefinitely for a majority. */
  readonly reject: ((error: KvError) => void) | undefined;
  readonly sinceMs: number;
}

/**
 * A round without a majority after `WIDEN_MS` is sent to all acceptors that have not replied, and again every
 * `RESEND_MS`.
 */
const WIDEN_MS = 20;
const RESEND_MS = 150;
/**
 * How long `tryGather` and `tryPublish` wait for a majority. They fail sooner if this node knows that it is partitioned
 * from the cluster.
 */
export const MAJORITY_MAX_MS = 4000;

export class QuorumClock {
  readonly #self: NodeId;
  readonly #env: Env;
  readonly #hlc: Hlc;
  readonly #ceiling: ClockCeiling;
  readonly #peers: ClockPeers;
  #acceptors: Acceptors;
  /** The newest generation of the acceptor set seen in any frame. */
  #newestSeenGeneration = 0;

  #round = 0;
  /** `#current` holds the callers that share the round in flight. `#next` holds those that wait for the next round. */
  #current: Waiter[] = [];
  #next: Waiter[] = [];
  #currentPublish = TS_ZERO;
  #nextPublish = TS_ZERO;
  #answered = new Set<NodeId>();
  /** The other acceptors, ordered with the most recent responder first. */
  #peersByLastReply: NodeId[];
  #highest = TS_ZERO;
  #isInFlight = false;
  #isDeferred = false;
  #resend: Timer | undefined;
  /** The number of rounds started, for metrics. */
  #roundsTotal = 0;

  constructor(
    ports: { env: Env; hlc: Hlc; ceiling: ClockCeiling; peers: ClockPeers },
    self: NodeId,
    acceptors: Acceptors,
  ) {
    assert(acceptors.members.length > 0, 'the quorum clock has no acceptors');
    this.#env = ports.env;
    this.#hlc = ports.hlc;
    this.#ceiling = ports.ceiling;
    this.#peers = ports.peers;
    this.#self = self;
    this.#acceptors = acceptors;
    this.#peersByLastReply = allAcceptors(acceptors).filter((acceptor) => acceptor !== self);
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
    this.#peersByLastReply = allAcceptors(acceptors).filter((acceptor) => acceptor !== this.#self);
    if (!this.#isInFlight) return;
    reached('clock: the acceptors changed during a round');
    this.#resend?.cancel();
    this.#next = [...this.#current, ...this.#next];
    this.#nextPublish = maxTimestamp(this.#nextPublish, this.#currentPublish);
    this.#begin();
  }

  /** Returns whether the acceptors are exactly these nodes, with no change in progress. */
  hasAcceptors(nodes: readonly NodeId[]): boolean {
    const { members } = this.#acceptors;
    if (!this.#isSettled() || members.length !== nodes.length) return false;
    return nodes.every((node) => members.includes(node));
  }

  #isSettled(): boolean {
    return this.isCurrent && this.#acceptors.outgoing.length === 0;
  }

  get roundsTotal(): number {
    return this.#roundsTotal;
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
   * Gathers without a round, which is possible while this node holds the lease of every range (CLOCK-5). Returns
   * undefined if a round is needed.
   */
  gatherLocally(): Timestamp | undefined {
    if (!this.#peers.leadsEverything()) return undefined;
    reached('clock: a gather needed no round');
    return this.reading();
  }

  /**
   * Returns a timestamp at or above that of every commit that was revealed before this call. That is sufficient for a
   * snapshot, and for a write that follows a latest read of its keys. Skips the round if this node holds every lease
   * (CLOCK-5). Throws `unavailable` if no majority replies in time.
   */
  tryGather(): MaybePromise<Timestamp> {
    return this.gatherLocally() ?? this.#join(TS_ZERO, true);
  }

  /**
   * Publishes `ts`, or throws `unavailable` if no majority replies in time. After that error, `ts` may or may not be
   * published.
   */
  tryPublish(ts: Timestamp): Promise<Timestamp> {
    return this.#join(ts, true);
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
    const answer = (): void => {
      this.#peers.sendAnswer(from, { round: request.round, ts: shown });
    };
    const shown = this.#hlc.read();
    const covered = this.#ceiling.ensure(shown);
    if (isPromise(covered)) covered.then(answer, ignoreLogFailure);
    else answer();
  }

  onAnswer(from: NodeId, answer: RoundAnswer): void {
    if (!this.#isInFlight || answer.round !== this.#round || !this.isCurrent) return;
    this.#highest = maxTimestamp(this.#highest, answer.ts);
    this.#answered.add(from);
    if (from !== this.#self) this.#noteAnswer(from);
    if (isQuorum(this.#acceptors, (node) => this.#answered.has(node))) this.#finish();
  }

  #join(publish: Timestamp, mayFail = false): Promise<Timestamp> {
    this.#nextPublish = maxTimestamp(this.#nextPublish, publish);
    const sinceMs = mayFail ? this.#env.clock.monotonicMs() : 0;
    const promise = new Promise<Timestamp>((resolve, reject) =>
      this.#next.push({ resolve, reject: mayFail ? reject : undefined, sinceMs }),
    );
    this.#scheduleRound();
    return promise;
  }

  /**
   * Starts a round after the input of this event-loop iteration has been handled, so that all its callers share the
   * round.
   */
  #scheduleRound(): void {
    if (this.#isInFlight || this.#isDeferred) return;
    this.#isDeferred = true;
    this.#env.scheduler.defer(() => {
      this.#isDeferred = false;
      if (!this.#isInFlight && this.#next.length > 0) this.#begin();
    });
  }

  #begin(): void {
    this.#round++;
    this.#roundsTotal++;
    this.#isInFlight = true;
    this.#current = this.#next;
    this.#next = [];
    this.#currentPublish = this.#nextPublish;
    this.#nextPublish = TS_ZERO;
    this.#answered = new Set();
    this.#highest = TS_ZERO;
    const { members, outgoing } = this.#acceptors;
    const majority = outgoing.length === 0 ? Math.floor(members.length / 2) + 1 : Infinity;
    this.#send(majority - (this.#isAcceptor() ? 1 : 0), WIDEN_MS);
  }

  /** Sends the round to the first `count` acceptors that have not replied, and schedules a resend after `againMs`. */
  #send(count: number, againMs: number): void {
    const round = this.#round;
    this.#resend = this.#env.scheduler.after(againMs, () => {
      if (!this.#isInFlight || this.#round !== round) return;
      reached('clock: a slow round was resent to all acceptors');
      this.#rejectOverdue();
      this.#send(Infinity, RESEND_MS);
    });
    const request: RoundRequest = { round, ts: this.#currentPublish };
    const silent = this.#peersByLastReply.filter((acceptor) => !this.#answered.has(acceptor));
    for (const acceptor of silent.slice(0, count)) this.#peers.sendRound(acceptor, request);
    if (!this.#isAcceptor() || this.#answered.has(this.#self)) return;
    this.#hlc.forward(request.ts);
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
    const before = this.#env.clock.monotonicMs() - MAJORITY_MAX_MS;
    const isPartitioned = this.#peers.isPartitioned();
    const isLate = ({ reject, sinceMs }: Waiter): boolean =>
      reject !== undefined && (isPartitioned || sinceMs < before);
    const late = [...this.#current, ...this.#next].filter(isLate);
    if (late.length === 0) return;
    this.#current = this.#current.filter((waiter) => !isLate(waiter));
    this.#next = this.#next.filter((waiter) => !isLate(waiter));
    const error = new KvError(
      'unavailable',
      'could not reach a majority of the quorum clock acceptors',
    );
    for (const { reject } of late) reject?.(error);
  }

  #finish(): void {
    this.#isInFlight = false;
    this.#resend?.cancel();
    const waiters = this.#current;
    const highest = this.#highest;
    this.#current = [];
    this.#hlc.forward(highest);
    for (const waiter of waiters) waiter.resolve(highest);
    if (this.#next.length > 0) this.#scheduleRound();
  }
}

/** Ignores a failure to write the clock ceiling. A log failure terminates the node, so no reply is sent. */
function ignoreLogFailure(): void {}
