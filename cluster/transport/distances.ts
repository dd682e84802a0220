/**
 * The round-trip times between all pairs of nodes, as far as this node knows them. Each node measures its own (see
 * `PeerEcho`) and gossips them when they have changed.
 *
 * The values should reflect network distance and not load. So each is the minimum of several measurements, and the
 * distance between nodes on the same host is zero. If all nodes share one host, nothing is measured.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Gossip } from '../gossip/gossip.ts';
import { TOPICS } from '../protocol/gossip-topics.ts';
import type { PeerDistance, PeerEcho } from './peer-echo.ts';
import type { Transport } from './transport.ts';
import type { DistanceReport } from '../protocol/bodies/placement.ts';

export interface DistancePorts {
  readonly transport: Transport;
  readonly gossip: Gossip;
  readonly echo: PeerEcho;
  readonly self: NodeId;
  readonly hosts: () => ReadonlyMap<NodeId, string>;
}

const KEPT = 6;
/** Smaller changes are not gossiped. They are far below the savings for which a leadership moves. */
const CHANGE_MIN_MS = 0.5;
const CHANGE_MIN_SHARE = 0.1;

export class Distances {
  readonly #ports: DistancePorts;
  /** This node's last `KEPT` measurements for each peer. */
  readonly #measured = new Map<NodeId, readonly PeerDistance[]>();
  readonly #reported = new Map<NodeId, ReadonlyMap<NodeId, number>>();
  #gossiped: ReadonlyMap<NodeId, number> = new Map();
  #rotation = 0;

  constructor(ports: DistancePorts) {
    this.#ports = ports;
    ports.gossip.onReport(TOPICS.distances, (node, body) => {
      this.#reported.set(node, new Map(body));
    });
  }

  /** Reports the latest measurements and starts new ones. */
  renew(): void {
    const { transport, gossip, echo, self, hosts } = this.#ports;
    if (new Set(hosts().values()).size === 1) return;
    const peers = transport.peersUp();
    const own: DistanceReport = peers.flatMap((peer) => {
      const distance = echo.distanceTo(peer);
      if (distance === undefined) return [];
      const before = this.#measured.get(peer) ?? [];
      const last = before.at(-1) === distance ? before : [...before, distance].slice(-KEPT);
      this.#measured.set(peer, last);
      return [[peer, Math.min(...last.map(({ roundTripMs }) => roundTripMs))] as const];
    });
    this.#reported.set(self, new Map(own));
    this.#gossip(own);
    echo.measure(gossip.isSparse ? this.#nextOf(peers) : peers);
  }

  #gossip(own: DistanceReport): void {
    const hasChanged = ([peer, ms]: DistanceReport[number]): boolean =>
      Math.abs(ms - (this.#gossiped.get(peer) ?? Infinity)) >
      Math.max(CHANGE_MIN_MS, ms * CHANGE_MIN_SHARE);
    if (!own.some(hasChanged)) return;
    this.#gossiped = new Map(own);
    this.#ports.gossip.report(TOPICS.distances, own);
  }

  /** Returns the peers that have no measurement, and as many others in rotation as this node has neighbors. */
  #nextOf(peers: readonly NodeId[]): NodeId[] {
    const { gossip, echo } = this.#ports;
    const first = this.#rotation % Math.max(1, peers.length);
    this.#rotation = first + gossip.neighborsMax;
    const isDue = (i: number): boolean =>
      (i - first + peers.length) % peers.length < gossip.neighborsMax;
    return peers.filter((peer, i) => isDue(i) || echo.distanceTo(peer) === undefined);
  }

  /** Returns the round-trip time between two nodes, or undefined if neither of them has reported it. */
  roundTripMs(one: NodeId, other: NodeId): number | undefined {
    const hosts = this.#ports.hosts();
    if (one === other || hosts.get(one) === hosts.get(other)) return 0;
    return this.#reported.get(one)?.get(other) ?? this.#reported.get(other)?.get(one);
  }
}
