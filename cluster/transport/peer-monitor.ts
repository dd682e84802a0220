/**
 * A heartbeat failure detector. A peer is up if it is connected, directly or through a relay, does not leave this node
 * waiting for `SILENT_MS`, and reports that it hears this node.
 *
 * A paused process or a vanished machine keeps its TCP connections open for minutes, and callers should try another
 * node long before that. So a node pings its *neighbors* continuously, and a neighbor that is silent for `SILENT_MS`
 * counts as down until it is heard from again. In a small cluster, every peer is a neighbor. In a large one, the other
 * peers are pinged only while they are down or owe this node a frame: after a message that calls for a response, or
 * after the gossip overlay has asked for a check. Either way, the verdict rests on this node's own link (NODE-2).
 *
 * A ping reports whether the sender hears the receiver. With a one-way partition, both sides therefore treat each other
 * as down, since neither would get a response. A ping also reports how many peers the sender can reach, so that
 * leadership can move to better-connected nodes where no relay helps.
 *
 * The result is only a hint for routing and for giving up on calls. Safety does not depend on it.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Env } from '../../base/env/env.ts';

export const PING_MS = 250;
/**
 * How long a peer may be silent before it counts as down. This is 1.5 election timeouts, about when its ranges have new
 * leaders.
 */
export const SILENT_MS = 1500;
/** After this silence, a ping asks for a reply. The peer may not have this node among its own neighbors. */
const ASK_MS = 1.2 * PING_MS;
/** After this silence, a neighbor is reported as a suspect, and any other peer is pinged. */
const SUSPECT_MS = SILENT_MS / 2;
/** The most silence that a check takes over from another node. The rest of `SILENT_MS` is left for the reply. */
const REPORTED_MAX_MS = SUSPECT_MS + PING_MS;

/**
 * How long a peer must stay better connected before it counts as such. After a partition, connections return one at a
 * time. In a sparse overlay, the nodes also notice changes further apart, and their reports take several hops.
 */
const BETTER_MS = 1000;
const BETTER_SPARSE_MS = 3000;

export interface Ping {
  /** False if the sender has waited in vain for a frame from the receiver. */
  readonly isHeard: boolean;
  /** Number of peers that the sender can reach. */
  readonly reach: number;
  readonly wantsReply: boolean;
}

export interface PeerMonitorPorts {
  /** Sends a ping if there is no overlay. Such a ping cannot ask for a reply. */
  ping(peer: NodeId, ping: Ping): void;
  onChange(peer: NodeId, isUp: boolean): void;
  /** Called after each round of pings. */
  onTick?(): void;
}

/** The detector's view of the gossip overlay. */
export interface MonitorOverlay {
  /** True if some members are not neighbors. */
  readonly isSparse: boolean;
  isNeighbor(peer: NodeId): boolean;
  /** Returns the number of peers that a node can reach, according to gossip. */
  reachOf(peer: NodeId): number;
  /** Called before each round of pings. */
  onTick(): void;
  ping(peer: NodeId, ping: Ping): void;
  /** Called once when a neighbor has been silent for `SUSPECT_MS`. */
  onSuspect(peer: NodeId, silentMs: number): void;
}

/** The state of a connected peer. All times are responsive, so a stall of this node is not a peer's silence. */
interface PeerState {
  heardMs: number;
  /** Since when this node has been waiting for a frame from the peer. Undefined if it waits for none. */
  awaitedMs: number | undefined;
  pingedMs: number;
  isSuspected: boolean;
  /** False while the peer reports that it does not hear this node. */
  isReceiving: boolean;
  /** True if a later frame of the peer had arrived before its current one. */
  isOvertaken: boolean;
  /** The number of peers that its last ping reported, and since when its number has exceeded this node's. */
  reach: number;
  betterSinceMs: number | undefined;
}

export class PeerMonitor {
  /** Without an overlay, every peer is a neighbor. */
  overlay: MonitorOverlay | undefined;
  readonly #env: Env;
  readonly #ports: PeerMonitorPorts;
  readonly #peers = new Map<NodeId, PeerState>();
  readonly #up = new Set<NodeId>();
  #lastTickMs = 0;
  #isStopped = false;

  constructor(env: Env, ports: PeerMonitorPorts) {
    this.#env = env;
    this.#ports = ports;
  }

  start(): void {
    this.#lastTickMs = this.#env.responsive.nowMs();
    this.#env.scheduler.after(PING_MS, () => this.#tick());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** The number of peers that are up. */
  get reach(): number {
    return this.#up.size;
  }

  peersUp(): NodeId[] {
    return [...this.#up];
  }

  /** Returns the peers that are connected, but down. */
  silentPeers(): NodeId[] {
    return [...this.#peers.keys()].filter((peer) => !this.#up.has(peer));
  }

  isUp(peer: NodeId): boolean {
    return this.#up.has(peer);
  }

  /** Returns the peers that have reached more nodes than this node for at least `BETTER_MS`. */
  betterConnected(): NodeId[] {
    const forMs = this.overlay?.isSparse === true ? BETTER_SPARSE_MS : BETTER_MS;
    const before = this.#env.responsive.nowMs() - forMs;
    return [...this.#peers].flatMap(([peer, { betterSinceMs = Infinity }]) =>
      betterSinceMs <= before ? [peer] : [],
    );
  }

  /** Returns whether the peer is up and reports that it reaches at least as many nodes as this node does. */
  isAsConnected(peer: NodeId): boolean {
    return this.#up.has(peer) && this.#reachOf(peer) >= this.#up.size;
  }

  onConnected(peer: NodeId): void {
    this.#peers.set(peer, {
      heardMs: this.#env.responsive.nowMs(),
      awaitedMs: undefined,
      pingedMs: -Infinity,
      isSuspected: false,
      isReceiving: true,
      isOvertaken: false,
      reach: 0,
      betterSinceMs: undefined,
    });
    this.#setUp(peer, true);
  }

  onLost(peer: NodeId): void {
    this.#peers.delete(peer);
    this.#setUp(peer, false);
  }

  /** Counts a peer as down until it is heard from again. */
  giveUp(peer: NodeId): void {
    this.#setUp(peer, false);
  }

  /**
   * Handles a ping, which reports whether the peer hears this node. `onHeard` has already been called for its frame.
   */
  onPing(peer: NodeId, { isHeard, reach }: Omit<Ping, 'wantsReply'>): void {
    const state = this.#peers.get(peer);
    // A link that recovers can deliver pings from before the relay was found.
    if (state === undefined || state.isOvertaken) return;
    state.reach = reach;
    state.isReceiving = isHeard;
    this.#setUp(peer, isHeard);
  }

  onHeard(peer: NodeId, isOvertaken = false): void {
    const state = this.#peers.get(peer);
    if (state === undefined) return;
    state.isOvertaken = isOvertaken;
    state.heardMs = this.#env.responsive.nowMs();
    state.awaitedMs = undefined;
    state.isSuspected = false;
    if (state.isReceiving) this.#setUp(peer, true);
  }

  /** Records that a message to the peer calls for a response. Any frame from the peer counts as one. */
  expect(peer: NodeId): void {
    if (this.overlay?.isSparse !== true) return;
    const state = this.#peers.get(peer);
    if (state !== undefined) state.awaitedMs ??= this.#env.responsive.nowMs();
  }

  /** Pings the peer now. Another node has not heard from it for `silentMs`, which counts toward the timeout. */
  check(peer: NodeId, silentMs: number): void {
    const state = this.#peers.get(peer);
    if (state === undefined || !this.#up.has(peer)) return;
    const now = this.#env.responsive.nowMs();
    const sinceMs = Math.max(state.heardMs, now - Math.min(silentMs, REPORTED_MAX_MS));
    const isAsked = state.awaitedMs !== undefined && now - state.pingedMs < PING_MS;
    state.awaitedMs = Math.min(state.awaitedMs ?? now, sinceMs);
    if (!isAsked) this.#ping(peer, state, { isHeard: true, wantsReply: true });
  }

  #tick(): void {
    if (this.#isStopped) return;
    this.#env.scheduler.after(PING_MS, () => this.#tick());
    const now = this.#env.responsive.nowMs();
    const previousMs = this.#lastTickMs;
    this.#lastTickMs = now;
    this.overlay?.onTick();
    for (const [peer, state] of this.#peers) {
      const isWatched = this.#isNeighbor(peer) || !this.#up.has(peer);
      if (isWatched) state.awaitedMs ??= Math.max(state.heardMs, previousMs);
      if (state.awaitedMs === undefined) continue;
      const silentMs = now - state.awaitedMs;
      if (isWatched || silentMs >= SUSPECT_MS) this.#watch(peer, state, silentMs);
    }
    for (const [peer, state] of this.#peers) {
      const isBetter = this.#up.has(peer) && this.#reachOf(peer) > this.#up.size;
      state.betterSinceMs = isBetter ? (state.betterSinceMs ?? now) : undefined;
    }
    this.#ports.onTick?.();
  }

  #watch(peer: NodeId, state: PeerState, silentMs: number): void {
    const isUp = this.#up.has(peer);
    const isHeard = silentMs <= SILENT_MS;
    this.#ping(peer, state, { isHeard, wantsReply: silentMs > ASK_MS || !isUp });
    if (isUp && silentMs >= SUSPECT_MS && !state.isSuspected && this.#isNeighbor(peer)) {
      state.isSuspected = true;
      this.overlay?.onSuspect(peer, silentMs);
    }
    if (!isHeard) this.#setUp(peer, false);
  }

  #ping(peer: NodeId, state: PeerState, { isHeard, wantsReply }: Omit<Ping, 'reach'>): void {
    const ping = { isHeard, reach: this.#up.size, wantsReply };
    state.pingedMs = this.#env.responsive.nowMs();
    (this.overlay ?? this.#ports).ping(peer, ping);
  }

  #isNeighbor(peer: NodeId): boolean {
    return this.overlay?.isNeighbor(peer) ?? true;
  }

  #reachOf(peer: NodeId): number {
    const reach = this.#isNeighbor(peer)
      ? this.#peers.get(peer)?.reach
      : this.overlay?.reachOf(peer);
    return reach ?? 0;
  }

  #setUp(peer: NodeId, isUp: boolean): void {
    if (isUp === this.#up.has(peer)) return;
    if (isUp) this.#up.add(peer);
    else this.#up.delete(peer);
    this.#ports.onChange(peer, isUp);
  }
}
