/**
 * Routes frames around broken links. If nodes 1 and 2 cannot reach each other, but both reach node 3, they exchange
 * their frames through node 3. The layers above see a peer that was down briefly, and is up again.
 *
 * - A node sends a *probe* for each peer that is down to a few of its direct peers. Each forwards it if it reaches that
 *   peer, directly or by a route of its own. Routes of any length are therefore found, the shorter ones first.
 * - The peer takes the node that delivered the probe as its next hop, and replies the same way.
 * - The failure detector watches a route as it watches a link. When the peer goes down, the route is dropped.
 * - The direct link is checked on every tick, and replaces the route once it has been reliable for a second.
 *
 * Nothing is sent while all peers are up directly. A node that forwards a frame does not read it, so the frame keeps
 * the stamp and sequence number of its origin. A change of route can reorder frames, which the `Network` port allows.
 */
import type { ByteReader } from '../../base/bytes.ts';
import { must } from '../../base/assert.ts';
import type { Env, Introduction, Network } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Envelope } from './envelope.ts';
import { decodeEnvelope, decodeGreeting, encodeEnvelope, encodeGreeting } from './envelope.ts';
import type { PeerMonitor } from './peer-monitor.ts';
import { threshold } from '../../base/thresholds.ts';

/** The probes that one tick sends for one peer. A larger cluster tries its nodes in rotation. */
const PROBES_MAX = threshold('relay.PROBES_MAX', 4, 1);
/** The consecutive ticks in which a direct link must answer before it replaces a route. */
const STEADY_TICKS = 4;
/** A check is larger than a jumbo frame, so that a link that drops only large packets does not pass it. */
const PADDING = new Uint8Array(10_000);

export interface RelayPorts {
  readonly env: Pick<Env, 'counters' | 'log'>;
  readonly network: Pick<Network, 'send'>;
  readonly monitor: PeerMonitor;
  readonly self: NodeId;
  /** The random id of this process. */
  readonly epoch: number;
  peers(): readonly NodeId[];
  introduction(): Introduction;
  /** Receives a frame that other nodes have forwarded. */
  onFrame(from: NodeId, frame: Uint8Array): void;
}

interface Route {
  /** The next hop. It is up, and has no route itself. */
  readonly via: NodeId;
  /** From the peer's greeting. */
  readonly session: number;
  isCheckAnswered: boolean;
  steadyTicks: number;
}

export class Relay {
  readonly #ports: RelayPorts;
  /** The peers with open connections, which may still be silent. */
  readonly #connected = new Set<NodeId>();
  /** Only a peer that is up has a route. */
  readonly #routes = new Map<NodeId, Route>();
  /** How often each peer has gone down. */
  readonly #losses = new Map<NodeId, number>();
  #rotation = 0;

  constructor(ports: RelayPorts) {
    this.#ports = ports;
  }

  /** Returns the next hop to a peer, or undefined if its frames are not relayed. */
  viaOf(peer: NodeId): NodeId | undefined {
    return this.#routes.get(peer)?.via;
  }

  send(to: NodeId, frame: Uint8Array): void {
    const via = this.#routes.size === 0 ? undefined : this.viaOf(to);
    if (via === undefined) this.#ports.network.send(to, frame);
    else this.#post(via, { kind: 'frame', to, path: [], body: frame });
  }

  onConnected(peer: NodeId): void {
    this.#connected.add(peer);
    if (!this.#routes.has(peer)) this.#ports.monitor.onConnected(peer);
  }

  onDisconnected(peer: NodeId): void {
    this.#connected.delete(peer);
    if (!this.#routes.has(peer)) this.#ports.monitor.onLost(peer);
  }

  /** Must be called when the failure detector finds that a peer is down. */
  onDown(peer: NodeId): void {
    this.#losses.set(peer, (this.#losses.get(peer) ?? 0) + 1);
    if (this.#routes.delete(peer) && !this.#connected.has(peer)) this.#ports.monitor.onLost(peer);
    for (const [other, { via }] of this.#routes) {
      if (via === peer) this.#ports.monitor.giveUp(other);
    }
  }

  onTick(): void {
    const { monitor } = this.#ports;
    const peers = this.#ports.peers();
    for (const [peer, route] of this.#routes) {
      if (peers.includes(peer)) this.#checkLink(peer, route);
      else monitor.giveUp(peer);
    }
    const missing = peers.filter((peer) => !monitor.isUp(peer));
    if (missing.length === 0) return;
    const hops = peers.filter((peer) => this.#isDirect(peer));
    for (let i = 0; i < Math.min(PROBES_MAX.value, hops.length); i++) {
      const via = must(hops[this.#rotation++ % hops.length]);
      for (const to of missing) this.#greet('probe', to, via);
    }
  }

  /** Handles an envelope, whose mark has been read. `hop` is the peer that has delivered it. */
  onEnvelope(hop: NodeId, reader: ByteReader): void {
    const { self, monitor } = this.#ports;
    const envelope = decodeEnvelope(reader);
    const [origin] = envelope.path;
    if (origin === undefined || !this.#ports.peers().includes(origin)) return;
    // On a slow link, the pings of the hop wait behind the frames that it forwards.
    if (envelope.kind === 'frame') monitor.onHeard(hop);
    if (envelope.to !== self) {
      this.#forward(envelope);
      return;
    }
    switch (envelope.kind) {
      case 'frame':
        // The frame would make a peer that is down count as up, although this node has no route to it.
        if (monitor.isUp(origin)) this.#ports.onFrame(origin, envelope.body);
        return;
      case 'probe':
      case 'probeReply':
        this.#onGreeting(origin, hop, envelope);
        return;
      case 'check':
        this.#greet('checkReply', hop, hop);
        return;
      case 'checkReply':
        this.#onCheckReply(hop, envelope);
    }
  }

  #forward(envelope: Envelope): void {
    const next = this.viaOf(envelope.to) ?? envelope.to;
    if (!this.#isDirect(next) || envelope.path.includes(next)) return;
    if (envelope.kind === 'frame') this.#ports.env.counters.netFramesRelayed++;
    this.#post(next, envelope);
  }

  #onGreeting(peer: NodeId, via: NodeId, { kind, body }: Envelope): void {
    const { monitor, env } = this.#ports;
    const { session, introduction } = decodeGreeting(body);
    const refusal = this.#ports.introduction().refusalOf(peer, introduction);
    if (refusal !== undefined || !this.#isDirect(via)) return;
    const route = this.#routes.get(peer);
    if (route === undefined && monitor.isUp(peer)) {
      // NODE-2: the probe may be older than the link, so it only starts a check.
      if (kind === 'probe') monitor.check(peer, 0);
      return;
    }
    // The peer has lost this node, so the calls between them will get no reply.
    if (kind === 'probe' && route !== undefined && route.session !== session) monitor.giveUp(peer);
    const isNew = !this.#routes.has(peer);
    if (kind === 'probe') this.#greet('probeReply', peer, this.viaOf(peer) ?? via);
    if (!isNew) return;
    reached('transport: frames were relayed around a broken link');
    env.log.warn({ peer, via }, 'transport: no direct contact with a peer; relaying its frames');
    this.#routes.set(peer, { via, session, isCheckAnswered: false, steadyTicks: 0 });
    monitor.onConnected(peer);
  }

  #checkLink(peer: NodeId, route: Route): void {
    const isConnected = this.#connected.has(peer);
    route.steadyTicks = isConnected && route.isCheckAnswered ? route.steadyTicks + 1 : 0;
    route.isCheckAnswered = false;
    if (route.steadyTicks === STEADY_TICKS) {
      this.#routes.delete(peer);
      this.#ports.env.log.info({ peer }, 'transport: direct contact with a peer is restored');
    } else if (isConnected) this.#post(peer, { kind: 'check', to: peer, path: [], body: PADDING });
  }

  #onCheckReply(peer: NodeId, { body }: Envelope): void {
    const route = this.#routes.get(peer);
    if (route === undefined) return;
    // A peer that has restarted or lost this node, and then connected directly, sends no probe.
    if (route.session === decodeGreeting(body).session) route.isCheckAnswered = true;
    else this.#ports.monitor.giveUp(peer);
  }

  /** Returns whether this node can send envelopes to the peer over their own link. */
  #isDirect(peer: NodeId): boolean {
    const { monitor } = this.#ports;
    return monitor.isUp(peer) && !this.#routes.has(peer);
  }

  #greet(kind: Exclude<Envelope['kind'], 'frame' | 'check'>, to: NodeId, via: NodeId): void {
    const session = this.#ports.epoch + (this.#losses.get(to) ?? 0);
    const body = encodeGreeting({ session, introduction: this.#ports.introduction().own() });
    this.#post(via, { kind, to, path: [], body });
  }

  /** Adds this node to the envelope's path, and sends it over the link to `next`. */
  #post(next: NodeId, { kind, to, path, body }: Envelope): void {
    const { self, network } = this.#ports;
    network.send(next, encodeEnvelope({ kind, to, path: [...path, self], body }));
  }
}
