/**
 * A heartbeat failure detector. A peer is up if it is connected, was heard from recently, and reports that it hears
 * this node.
 *
 * A paused process or a vanished machine keeps its TCP connections open for minutes, and callers should try another
 * node long before that. So nodes ping each other continuously, and a peer that is silent for `SILENT_MS` counts as
 * down until it is heard from again.
 *
 * A ping reports whether the sender hears the receiver. With a one-way partition, both sides therefore treat each other
 * as down, since neither would get a response. A ping also reports how many peers the sender can reach, so that
 * leadership can move to better-connected nodes.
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

/**
 * How long a peer must stay better connected before it counts as such. After a partition, connections return one at a
 * time.
 */
const BETTER_MS = 1000;

export interface Ping {
  /** Whether the sender has recently heard from the receiver. */
  readonly isHeard: boolean;
  /** Number of peers that the sender can reach. */
  readonly reach: number;
}

export interface PeerMonitorPorts {
  ping(peer: NodeId, ping: Ping): void;
  onChange(peer: NodeId, isUp: boolean): void;
}

export class PeerMonitor {
  readonly #env: Env;
  readonly #ports: PeerMonitorPorts;
  /** Monotonic time at which each connected peer was last heard from. */
  readonly #lastContactMs = new Map<NodeId, number>();
  /** Connected peers that report that they do not hear this node. */
  readonly #peersNotReceiving = new Set<NodeId>();
  readonly #up = new Set<NodeId>();
  /**
   * The number of peers that each peer reports it can reach. `#betterSinceMs` records since when that number has
   * exceeded this node's.
   */
  readonly #reach = new Map<NodeId, number>();
  readonly #betterSinceMs = new Map<NodeId, number>();
  #lastTickMs = 0;
  #isStopped = false;

  constructor(env: Env, ports: PeerMonitorPorts) {
    this.#env = env;
    this.#ports = ports;
  }

  start(): void {
    this.#lastTickMs = this.#env.clock.monotonicMs();
    this.#env.scheduler.after(PING_MS, () => this.#tick());
  }

  stop(): void {
    this.#isStopped = true;
  }

  peersUp(): NodeId[] {
    return [...this.#up];
  }

  isUp(peer: NodeId): boolean {
    return this.#up.has(peer);
  }

  /** Returns the peers that have reached more nodes than this node for at least `BETTER_MS`. */
  betterConnected(): NodeId[] {
    const before = this.#env.clock.monotonicMs() - BETTER_MS;
    return [...this.#betterSinceMs].flatMap(([peer, sinceMs]) => (sinceMs <= before ? [peer] : []));
  }

  /** Returns whether the peer is up and reports that it reaches at least as many nodes as this node does. */
  isAsConnected(peer: NodeId): boolean {
    return this.#up.has(peer) && (this.#reach.get(peer) ?? 0) >= this.#up.size;
  }

  onConnected(peer: NodeId): void {
    this.#lastContactMs.set(peer, this.#env.clock.monotonicMs());
    this.#peersNotReceiving.delete(peer);
    this.#setUp(peer, true);
  }

  onLost(peer: NodeId): void {
    this.#lastContactMs.delete(peer);
    this.#peersNotReceiving.delete(peer);
    this.#reach.delete(peer);
    this.#betterSinceMs.delete(peer);
    this.#setUp(peer, false);
  }

  /**
   * Handles a ping, which reports whether the peer hears this node. `onHeard` has already been called for its frame.
   */
  onPing(peer: NodeId, { isHeard, reach }: Ping): void {
    if (!this.#lastContactMs.has(peer)) return;
    this.#reach.set(peer, reach);
    if (isHeard) this.#peersNotReceiving.delete(peer);
    else this.#peersNotReceiving.add(peer);
    this.#setUp(peer, isHeard);
  }

  onHeard(peer: NodeId): void {
    if (!this.#lastContactMs.has(peer)) return;
    this.#lastContactMs.set(peer, this.#env.clock.monotonicMs());
    if (!this.#up.has(peer) && !this.#peersNotReceiving.has(peer)) this.#setUp(peer, true);
  }

  #tick(): void {
    if (this.#isStopped) return;
    this.#env.scheduler.after(PING_MS, () => this.#tick());
    const now = this.#env.clock.monotonicMs();
    // A late tick means that this node was paused. The peers' messages are still unread, so their silence proves
    // nothing.
    const wasAsleep = now - this.#lastTickMs > SILENT_MS / 2;
    this.#lastTickMs = now;
    for (const [peer, heardMs] of this.#lastContactMs) {
      const isHeard = wasAsleep || now - heardMs <= SILENT_MS;
      this.#ports.ping(peer, { isHeard, reach: this.#up.size });
      if (wasAsleep) this.#lastContactMs.set(peer, now);
      else if (!isHeard) this.#setUp(peer, false);
    }
    for (const peer of this.#lastContactMs.keys()) this.#compare(peer, now);
  }

  #compare(peer: NodeId, now: number): void {
    const isBetter = this.#up.has(peer) && (this.#reach.get(peer) ?? 0) > this.#up.size;
    if (!isBetter) this.#betterSinceMs.delete(peer);
    else if (!this.#betterSinceMs.has(peer)) this.#betterSinceMs.set(peer, now);
  }

  #setUp(peer: NodeId, isUp: boolean): void {
    if (isUp === this.#up.has(peer)) return;
    if (isUp) this.#up.add(peer);
    else this.#up.delete(peer);
    this.#ports.onChange(peer, isUp);
  }
}
