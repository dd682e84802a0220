/**
 * Delegated rounds (CLOCK-8). While the acceptors have a crowd (base/delegates.ts), a node sends its rounds to the
 * delegate of its group. The delegate treats them like calls of its own transactions, so they share its next round.
 *
 *   node ── clock.delegate ──> delegate ── clock.round ──> acceptors
 *   node <─ clock.delegated ── delegate <─ clock.answer ── acceptors
 *
 * An acceptor reports a crowd to the nodes that ask it, and a delegate passes that on. A slow round goes to the
 * acceptors too (quorum-clock.ts), and its node then chooses the next member of its group.
 */
import { CROWD_MS, CrowdMeter, groupOf } from '../../base/delegates.ts';
import type { Env, Timer } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import type { NodeInfo } from '../../base/kv/kv-client.ts';
import { ignoreKvError } from '../../base/kv/kv-errors.ts';
import { unixMsOf } from '../../base/timestamp.ts';
import type { RoundRequest } from '../protocol/bodies/clock-rounds.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import { SILENT_MS } from '../transport/peer-monitor.ts';
import type { Transport } from '../transport/transport.ts';
import { allAcceptors } from './acceptors.ts';
import type { Delegation, QuorumClock } from './quorum-clock.ts';

/** The interval at which a node is told again that the crowd lasts. */
const REPORT_MS = CROWD_MS / 4;
const GROUP_FACTOR = 1.25;
/** The members of a group, other than acceptors, take turns of this length as its delegate. */
const TURN_MS = 40;
/**
 * A delegate begins a round this many round trips after its previous one, but within `INTERVAL_MAX_MS`. Its group needs
 * that long to get the result and to ask again. Without the pause, half of the rounds would serve few nodes.
 */
const INTERVAL_ROUND_TRIPS = 3;
const INTERVAL_MAX_MS = 3;
const SMOOTHING = 1 / 4;

export interface DelegatePorts {
  readonly self: NodeId;
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly clock: QuorumClock;
  readonly transport: Pick<Transport, 'register' | 'cast' | 'isUp'>;
  /** Returns the other members. */
  readonly peers: () => readonly NodeId[];
  readonly nodeInfo: (node: NodeId) => NodeInfo;
  /** Returns whether this node accepts clock messages from the peer. */
  readonly accepts: (peer: NodeId) => boolean;
  /** Returns whether this node may delegate its own rounds. It serves other nodes in any case. */
  readonly isEnabled: () => boolean;
}

export class RoundDelegates implements Delegation {
  readonly #ports: DelegatePorts;
  readonly #meter: CrowdMeter;
  /** All times are monotonic. */
  #crowdedUntilMs = -Infinity;
  #crowdEnd: Timer | undefined;
  /** When each node was last told of the crowd. */
  readonly #reportedMs = new Map<NodeId, number>();
  /** The delegates that owe an overdue reply, and since when. */
  readonly #lateMs = new Map<NodeId, number>();
  #group: readonly NodeId[] = [];
  /** A moving average over the rounds that this node has run for others. */
  #roundTripMs = 0;
  nextRoundMs: number | undefined;

  constructor(ports: DelegatePorts) {
    const { transport, clock, accepts } = ports;
    this.#ports = ports;
    this.#meter = new CrowdMeter(() => ports.peers().length + 1);
    transport.register(MESSAGES.clockCrowded, (leftMs) => this.#onCrowded(leftMs));
    transport.register(MESSAGES.clockDelegate, (request, { from }) => {
      if (accepts(from)) this.#serve(from, request);
    });
    transport.register(MESSAGES.clockDelegated, (answer, { from }) => {
      this.#lateMs.delete(from);
      if (accepts(from)) clock.onDelegated(from, answer);
    });
  }

  /* ---------- an acceptor ---------- */

  noteRequest(from: NodeId, weight: number): void {
    const nowMs = this.#ports.env.clock.monotonicMs();
    if (this.#meter.note(from, weight, nowMs)) this.#report(from, nowMs, CROWD_MS);
  }

  #report(to: NodeId, nowMs: number, leftMs: number): void {
    if (leftMs <= 0 || nowMs < (this.#reportedMs.get(to) ?? -Infinity) + REPORT_MS) return;
    this.#reportedMs.set(to, nowMs);
    this.#ports.transport.cast(to, MESSAGES.clockCrowded, leftMs);
  }

  /* ---------- a delegate ---------- */

  /** Without a majority there is no reply. The sender asks the acceptors itself by then. */
  #serve(from: NodeId, { round, ts }: RoundRequest): void {
    const { clock, transport, env } = this.#ports;
    clock.runForPeer(ts).then((highest) => {
      transport.cast(from, MESSAGES.clockDelegated, { round, ts: highest });
      const nowMs = env.clock.monotonicMs();
      this.#report(from, nowMs, this.#crowdedUntilMs - nowMs);
    }, ignoreKvError);
  }

  noteServed(beganMs: number, tookMs: number): void {
    this.#roundTripMs += SMOOTHING * (Math.min(tookMs, INTERVAL_MAX_MS) - this.#roundTripMs);
    this.nextRoundMs =
      beganMs + Math.min(INTERVAL_MAX_MS, INTERVAL_ROUND_TRIPS * this.#roundTripMs);
  }

  /* ---------- any node ---------- */

  #onCrowded(leftMs: number): void {
    const { self, env, clock, peers, nodeInfo, isEnabled } = this.#ports;
    const untilMs = env.clock.monotonicMs() + leftMs;
    if (untilMs <= this.#crowdedUntilMs) return;
    this.#crowdedUntilMs = untilMs;
    clock.isCrowded = isEnabled();
    this.#crowdEnd?.cancel();
    this.#crowdEnd = env.scheduler.after(leftMs, () => (clock.isCrowded = false));
    const acceptors = allAcceptors(clock.acceptors);
    const group = groupOf(self, [self, ...peers()].map(nodeInfo), GROUP_FACTOR);
    this.#group = group.map(({ nodeId }) => nodeId).filter((node) => !acceptors.includes(node));
  }

  send(request: RoundRequest): NodeId | undefined {
    const { self, env, transport } = this.#ports;
    // A late delegate is skipped until it replies, or until the failure detector can have noticed its loss.
    const retryBeforeMs = env.clock.monotonicMs() - SILENT_MS;
    const isAvailable = (node: NodeId): boolean =>
      transport.isUp(node) && (this.#lateMs.get(node) ?? -Infinity) < retryBeforeMs;
    // The nodes' HLCs are close to each other under load, whatever their wall clocks show.
    const turn = Math.floor(unixMsOf(request.ts) / TURN_MS) % this.#group.length;
    const inTurn = [...this.#group.slice(turn), ...this.#group.slice(0, turn)];
    const delegate = inTurn.find((node) => node === self || isAvailable(node)) ?? self;
    if (delegate === self) return undefined;
    transport.cast(delegate, MESSAGES.clockDelegate, request);
    return delegate;
  }

  noteLate(delegate: NodeId): void {
    this.#lateMs.set(delegate, this.#ports.env.clock.monotonicMs());
  }
}
