/**
 * Connects the failure detector (`peer-monitor.ts`) with gossip. It chooses the neighbors, and adds the gossiped items
 * to their pings. If the overlay is sparse, it also directs the detector to the other peers that need a check:
 *
 * - A node whose neighbor has gone silent sends the suspicion to all nodes at once. Each then pings the suspect, and
 *   counts the reported silence toward its timeout. So a dead node is noticed as fast as if all had been pinging it.
 * - Two suspects at the same time may mean a partition, which also hides nodes that have no neighbor on this side. Then
 *   all peers are checked.
 * - Each node gossips the peers that it takes to be down. Those are checked, and so is a node that lists this one.
 * - One further peer is checked every second, which eventually finds a broken link that carries no traffic.
 *
 * NODE-2: a report only starts a check. A peer that answers this node stays up, whatever other nodes report.
 */
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { GossipPing, Suspicion } from '../protocol/bodies/gossip.ts';
import type { Connectivity } from '../protocol/gossip-topics.ts';
import { TOPICS } from '../protocol/gossip-topics.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { MonitorOverlay, PeerMonitor, Ping } from '../transport/peer-monitor.ts';
import { SILENT_MS } from '../transport/peer-monitor.ts';
import type { Transport } from '../transport/transport.ts';
import type { Gossip } from './gossip.ts';
import { chooseNeighbors } from './neighbors.ts';

export interface OverlayPorts {
  readonly env: Pick<Env, 'responsive' | 'counters'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'register' | 'cast' | 'monitor' | 'onPeerChange'>;
  readonly gossip: Gossip;
  readonly peers: () => readonly NodeId[];
  /**
   * Returns false until the peer has shown that it belongs to this cluster. Its items are not acknowledged until then.
   */
  readonly accepts: (peer: NodeId) => boolean;
}

/** Pings between two checks of a further peer, and between two passes that drop unused items. */
const CHECK_TICKS = 4;
const PRUNE_TICKS = 40;
/** The least time between two checks of all peers. */
const CHECK_ALL_MS = 2 * SILENT_MS;

export class Overlay implements MonitorOverlay {
  readonly #ports: OverlayPorts;
  readonly #monitor: PeerMonitor;
  /** The members that are not neighbors. It is empty unless the overlay is sparse. */
  #distant = new Set<NodeId>();
  /** The members from which the neighbors were chosen. Undefined if they must be chosen again. */
  #chosenFrom: readonly NodeId[] | undefined;
  readonly #reach = new Map<NodeId, number>();
  /** The responsive time of the last suspicion of each node, for `SILENT_MS`. */
  readonly #suspects = new Map<NodeId, number>();
  #checkedAllMs = -Infinity;
  #reported = '';
  #ticks = 0;

  constructor(ports: OverlayPorts) {
    const { transport, gossip } = ports;
    this.#ports = ports;
    this.#monitor = transport.monitor;
    transport.register(MESSAGES.gossipPing, (ping, { from }) => this.#onPing(from, ping));
    transport.register(MESSAGES.gossipSuspect, (suspicion) => this.#onSuspicion(suspicion));
    transport.onPeerChange(() => (this.#chosenFrom = undefined));
    gossip.onReport(TOPICS.connectivity, (node, report) => this.#onConnectivity(node, report));
  }

  get isSparse(): boolean {
    return this.#distant.size > 0;
  }

  isNeighbor(peer: NodeId): boolean {
    return !this.#distant.has(peer);
  }

  reachOf(peer: NodeId): number {
    return this.#reach.get(peer) ?? 0;
  }

  onTick(): void {
    const { gossip, self } = this.#ports;
    this.#chooseNeighbors();
    this.#reportConnectivity();
    if (++this.#ticks % PRUNE_TICKS === 0) gossip.prune();
    if (this.#ticks % CHECK_TICKS !== 0 || !this.isSparse) return;
    // Each node starts at a different place, so that they do not all check the same peer at once.
    const peer = [...this.#distant][(self + this.#ticks / CHECK_TICKS) % this.#distant.size];
    if (peer !== undefined) this.#monitor.check(peer, 0);
  }

  ping(peer: NodeId, ping: Ping): void {
    // A peer that is down acknowledges nothing, so every ping would repeat the same items.
    this.#send(peer, ping, this.isNeighbor(peer) && this.#monitor.isUp(peer));
  }

  onSuspect(node: NodeId, silentMs: number): void {
    if (!this.isSparse) return;
    reached('gossip: a silent neighbor was reported');
    this.#ports.env.counters.netPeersSuspected++;
    const suspicion: Suspicion = { node, silentMs: Math.round(silentMs) };
    for (const peer of this.#monitor.peersUp()) {
      if (peer !== node) this.#ports.transport.cast(peer, MESSAGES.gossipSuspect, suspicion);
    }
    this.#noteSuspect(node);
  }

  #chooseNeighbors(): void {
    const { gossip, self } = this.#ports;
    const peers = this.#ports.peers();
    if (peers === this.#chosenFrom) return;
    this.#chosenFrom = peers;
    for (const node of this.#reach.keys()) if (!peers.includes(node)) this.#reach.delete(node);
    const neighbors = gossip.isSparse
      ? chooseNeighbors(self, peers, gossip.neighborsMax, (peer) => this.#monitor.isUp(peer))
      : new Set(peers);
    this.#distant = new Set(peers.filter((peer) => !neighbors.has(peer)));
  }

  #reportConnectivity(): void {
    const report: Connectivity = [this.#monitor.reach, this.#monitor.silentPeers()];
    if (report.join() === this.#reported) return;
    this.#reported = report.join();
    this.#ports.gossip.report(TOPICS.connectivity, report);
  }

  #send(peer: NodeId, { isHeard, wantsReply, reach }: Ping, hasBatch: boolean): void {
    const { transport, gossip } = this.#ports;
    const batch = hasBatch ? gossip.batchFor(peer) : undefined;
    transport.cast(peer, MESSAGES.gossipPing, { isHeard, wantsReply, reach, batch });
  }

  #onPing(from: NodeId, ping: GossipPing): void {
    this.#monitor.onPing(from, ping);
    const { gossip, accepts } = this.#ports;
    const batch = accepts(from) ? ping.batch : undefined;
    if (batch !== undefined) gossip.onBatch(from, batch);
    // A node that replaces a failed neighbor does not ping back. Its reply must acknowledge the items instead.
    const mustAcknowledge = batch !== undefined && batch.items.length > 0 && !this.isNeighbor(from);
    if (!ping.wantsReply && !mustAcknowledge) return;
    const reply = { isHeard: true, wantsReply: false, reach: this.#monitor.reach };
    this.#send(from, reply, ping.batch !== undefined);
  }

  #onSuspicion({ node, silentMs }: Suspicion): void {
    if (isBroken('NODE-2')) this.#monitor.onPing(node, { isHeard: false, reach: 0 });
    if (!this.isSparse) return;
    this.#monitor.check(node, silentMs);
    this.#noteSuspect(node);
  }

  #noteSuspect(node: NodeId): void {
    const now = this.#ports.env.responsive.nowMs();
    this.#suspects.set(node, now);
    for (const [each, atMs] of this.#suspects) {
      if (now - atMs > SILENT_MS) this.#suspects.delete(each);
    }
    if (this.#suspects.size < 2 || now - this.#checkedAllMs < CHECK_ALL_MS) return;
    reached('gossip: all peers were checked');
    this.#checkedAllMs = now;
    for (const peer of this.#distant) this.#monitor.check(peer, 0);
  }

  #onConnectivity(node: NodeId, [reach, silent]: Connectivity): void {
    this.#reach.set(node, reach);
    for (const listed of silent) {
      const peer = listed === this.#ports.self ? node : listed;
      if (!this.isNeighbor(peer)) this.#monitor.check(peer, 0);
    }
  }
}
