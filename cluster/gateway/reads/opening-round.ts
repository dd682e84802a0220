/**
 * One opening round. It sends one request to each of a few nodes, and the replies serve two purposes:
 *
 * - They are a gather, once they come from a majority of the acceptors (TXN-31).
 * - Each leader closes ranges at its own clock, so that this node's replicas can serve reads (TXN-29, TXN-16).
 *
 * The gather leaves out the acceptors' wall clocks. Its result is therefore seldom above a leader's clock, although the
 * nodes receive their requests at different times. No reply is awaited unless the gather or a read needs it.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { Env, Timer } from '../../../base/env/env.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, TS_ZERO, maxTimestamp, minTimestamp } from '../../../base/timestamp.ts';
import type { Acceptors } from '../../clock/acceptors.ts';
import { isQuorum } from '../../clock/acceptors.ts';
import type { Hlc } from '../../clock/hlc.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { ClosedRange, OpeningReply } from '../../protocol/bodies/opening-rounds.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { RangeCloser } from '../../store/range-closer.ts';
import type { Transport } from '../../transport/transport.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { LeaderForecast } from './leader-forecast.ts';
import type { ReplyTimes } from './reply-times.ts';
import type { Shortcuts } from '../../../base/shortcuts.ts';
import type { Trace } from '../../../base/trace.ts';
import { threshold } from '../../../base/thresholds.ts';

/** What a round needs of `OpeningRounds`. */
interface RoundOwner {
  readonly times: ReplyTimes;
  seal(): Iterable<RangeId>;
  noteRefused(range: RangeId): void;
}

/** The most ranges that transactions may add to one round. Further ranges are read at their leaders. */
const NEEDED_RANGES_MAX = threshold('opening-round.NEEDED_RANGES_MAX', 64, 1);

export interface RoundPorts {
  readonly self: NodeId;
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly shortcuts: Shortcuts;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly transport: Pick<Transport, 'ask' | 'isUp'>;
  readonly router: Pick<RangeRouter, 'noteLeader'>;
  readonly closer: RangeCloser;
  readonly contention: { remoteWriterSightings: number };
}

/** The ranges to name to one node. */
interface Wanted {
  readonly needed: RangeId[];
  readonly likely: RangeId[];
}

/** The request for one range, and its result. */
interface Closing {
  /** Resolves when the leader has replied or failed. Undefined from then on. */
  answered: Promise<void> | undefined;
  closed: ClosedRange | undefined;
  ts: Timestamp;
}

export class OpeningRound {
  readonly #ports: RoundPorts;
  readonly #owner: RoundOwner;
  readonly #times: ReplyTimes;
  readonly #needed = new Set<RangeId>();
  readonly #forecasts = new Set<LeaderForecast>();
  readonly #closings = new Map<RangeId, Closing>();
  /** The contributions to the gather, in ascending order. */
  readonly #votes: { readonly node: NodeId; readonly ts: Timestamp }[] = [];
  #acceptors: Acceptors | undefined;
  /** This node's clock when the requests were sent. The snapshot is never below it. */
  #sentTs = TS_ZERO;
  #sentMs = 0;
  #snapshot = TS_MAX;
  #gathered: Promise<void> | undefined;
  #waiter: { resolve(): void; reject(error: unknown): void } | undefined;
  #fallbackTimer: Timer | undefined;
  #hasFallenBack = false;
  #traces: Set<Trace> | undefined;
  /** Resolves when the requests have been sent. Undefined from then on. */
  #sent: Promise<void> | undefined;

  constructor(ports: RoundPorts, owner: RoundOwner) {
    this.#ports = ports;
    this.#owner = owner;
    this.#times = owner.times;
    // The requests leave after the input of this event-loop iteration, so that all its transactions share them.
    this.#sent = new Promise((resolve) => {
      ports.env.scheduler.defer(() => {
        this.#sent = undefined;
        this.#send(owner.seal());
        resolve();
      });
    });
  }

  /* ---------- before the requests are sent ---------- */

  expect(forecast: LeaderForecast): void {
    this.#forecasts.add(forecast);
  }

  reportTo(trace: Trace): void {
    (this.#traces ??= new Set()).add(trace);
  }

  /** Resolves once `snapshot` is valid. Throws `unavailable` if no majority of the acceptors replies in time. */
  gather(): Promise<void> {
    return (this.#gathered ??= new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject };
    }));
  }

  /* ---------- results ---------- */

  /** The lowest valid gather so far. A lower snapshot is covered by more of the closed ranges. */
  get snapshot(): Timestamp {
    return this.#snapshot;
  }

  /**
   * Returns a promise for the reply of the range's leader, or undefined if none is outstanding. Adds the range to the
   * round if the requests have not been sent yet.
   */
  awaitRange(range: RangeId): Promise<void> | undefined {
    if (this.#sent === undefined) return this.#closings.get(range)?.answered;
    if (this.#needed.size < NEEDED_RANGES_MAX.value) this.#needed.add(range);
    return this.#sent.then(() => this.awaitRange(range));
  }

  isOutstanding(range: RangeId): boolean {
    return this.#closings.get(range)?.answered !== undefined;
  }

  closedAt(range: RangeId, ts: Timestamp): ClosedRange | undefined {
    const closing = this.#closings.get(range);
    if (closing === undefined) return undefined;
    return isBroken('TXN-31') || ts <= closing.ts ? closing.closed : undefined;
  }

  /** Returns whether the range's leader was asked, and has not closed it. */
  wasRefused(range: RangeId): boolean {
    const closing = this.#closings.get(range);
    return closing !== undefined && closing.answered === undefined && closing.closed === undefined;
  }

  /* ---------- requests ---------- */

  #send(candidates: Iterable<RangeId>): void {
    const { self, env, hlc, clock } = this.#ports;
    const reading = clock.reading();
    this.#sentTs = reading ?? hlc.read();
    this.#sentMs = env.clock.monotonicMs();
    this.#acceptors = clock.acceptors;
    const wanted = new Map<NodeId, Wanted>();
    const own = this.#addLeaders(wanted, candidates);
    if (clock.isCrowded) this.#fallBack();
    else if (this.#waiter !== undefined) {
      this.#addAcceptors(wanted);
      this.#fallbackTimer = env.scheduler.after(this.#times.limitMs, () => {
        for (const node of wanted.keys()) {
          if (!this.#votes.some((vote) => vote.node === node)) this.#times.noteLate(node);
        }
        this.#fallBack();
      });
    }
    for (const [node, ranges] of wanted) this.#ask(node, ranges, own);
    if (reading !== undefined) this.#count(self, reading);
  }

  /** Adds the leaders that are needed or likely, and returns the ranges that this node leads. */
  #addLeaders(wanted: Map<NodeId, Wanted>, candidates: Iterable<RangeId>): RangeId[] {
    const { self, closer, transport } = this.#ports;
    const add = (leader: NodeId): Wanted | undefined => {
      if (!transport.isUp(leader)) return undefined;
      const ranges = { needed: [], likely: [] };
      wanted.set(leader, ranges);
      return ranges;
    };
    for (const range of this.#needed) {
      const leader = closer.closerOf(range);
      if (leader !== undefined && leader !== self)
        (wanted.get(leader) ?? add(leader))?.needed.push(range);
    }
    const own: RangeId[] = [];
    for (const range of candidates) {
      const leader = closer.closerOf(range);
      if (leader === self) own.push(range);
      if (leader === undefined || leader === self || this.#needed.has(range)) continue;
      const ranges = wanted.get(leader) ?? (this.#isLikely(leader) ? add(leader) : undefined);
      ranges?.likely.push(range);
    }
    return own;
  }

  #isLikely(leader: NodeId): boolean {
    for (const forecast of this.#forecasts) if (forecast.isLikely(leader)) return true;
    return false;
  }

  /** Adds acceptors until those that usually reply in time are a majority, or else adds them all. */
  #addAcceptors(wanted: Map<NodeId, Wanted>): void {
    const { self, clock, transport } = this.#ports;
    const { acceptors } = clock;
    const isExpected = (node: NodeId): boolean =>
      node === self || (wanted.has(node) && !this.#times.isLate(node));
    if (isQuorum(acceptors, isExpected)) return;
    for (const node of this.#times.fastestFirst(acceptors)) {
      if (node === self || wanted.has(node) || !transport.isUp(node)) continue;
      wanted.set(node, { needed: [], likely: [] });
      if (isQuorum(acceptors, isExpected)) return;
    }
  }

  #ask(node: NodeId, { needed, likely }: Wanted, own: readonly RangeId[]): void {
    const ranges = needed.concat(likely);
    const request = { ts: this.#sentTs, needed, likely: likely.concat(own) };
    const asked = this.#ports.transport.ask(node, MESSAGES.openSnapshot, request);
    if (this.#traces !== undefined) traceOpening(this.#traces, node, asked);
    const answered = asked.then((reply) => {
      for (let i = 0; i < closings.length; i++) {
        const closing = closings[i] as Closing;
        closing.answered = undefined;
      }
      this.#onReply(node, reply, needed);
    });
    const closings = ranges.map((range) => {
      const closing: Closing = { answered, closed: undefined, ts: TS_ZERO };
      this.#closings.set(range, closing);
      return closing;
    });
  }

  #onReply(node: NodeId, reply: OpeningReply | undefined, needed: readonly RangeId[]): void {
    const { env, closer, router } = this.#ports;
    const closed = reply && closer.accept(node, reply);
    if (reply === undefined || closed === undefined) {
      this.#times.noteLate(node);
      this.#fallBack();
      return;
    }
    if (reply.hasWriters) this.#ports.contention.remoteWriterSightings++;
    for (let i = 0; i < closed.length; i++) {
      const range = closed[i] as ClosedRange;
      // The router learns from replies, and a commit should not have to find the leader of a range that it has read.
      router.noteLeader(range.rangeId, node);
      this.#closings.set(range.rangeId, { answered: undefined, closed: range, ts: reply.ts });
    }
    for (let i = 0; i < needed.length; i++) {
      const range = needed[i] as RangeId;
      if (this.wasRefused(range)) this.#owner.noteRefused(range);
    }
    this.#times.noteReply(node, env.clock.monotonicMs() - this.#sentMs);
    this.#count(node, reply.highestSeen);
  }

  /* ---------- the gather ---------- */

  #count(node: NodeId, ts: Timestamp): void {
    const { clock, env } = this.#ports;
    const { acceptors } = clock;
    // CLOCK-3: replies count only for the newest set of acceptors.
    if (!clock.isCurrent || acceptors !== this.#acceptors) {
      this.#fallBack();
      return;
    }
    const votes = this.#votes;
    votes.splice(votes.findLastIndex((vote) => vote.ts <= ts) + 1, 0, { node, ts });
    const lowest = votes.find((last) =>
      isQuorum(acceptors, (each) => votes.some((vote) => vote.node === each && vote.ts <= last.ts)),
    );
    if (lowest === undefined) return;
    if (this.#waiter !== undefined) this.#times.noteGather(env.clock.monotonicMs() - this.#sentMs);
    this.#finish(lowest.ts);
  }

  /** Starts an ordinary clock round beside this one. It asks other acceptors, resends, and fails without a majority. */
  #fallBack(): void {
    if (this.#waiter === undefined || this.#hasFallenBack) return;
    this.#hasFallenBack = true;
    reached('opening round: a clock round had to help');
    const gather = this.#ports.clock.tryGather();
    this.#traces?.forEach((trace) =>
      trace.watch({ name: 'clock round', detail: 'gather' }, gather),
    );
    Promise.resolve(gather).then(
      (ts) => this.#finish(ts),
      (error: unknown) => this.#waiter?.reject(error),
    );
  }

  #finish(ts: Timestamp): void {
    this.#snapshot = minTimestamp(this.#snapshot, maxTimestamp(ts, this.#sentTs));
    this.#fallbackTimer?.cancel();
    this.#waiter?.resolve();
    this.#waiter = undefined;
  }
}

function traceOpening(
  traces: Iterable<Trace>,
  node: NodeId,
  asked: Promise<OpeningReply | undefined>,
): void {
  for (const trace of traces) {
    const event = trace.add({
      name: 'opening round',
      node,
      isRequest: true,
      detail: 'no reply yet',
    });
    void asked.then((reply) => trace.finish(event, reply === undefined ? 'no reply' : 'ok'));
  }
}
