/**
 * The round-trip times between all pairs of nodes, as far as this node knows them. Each node measures its own (see
 * `PeerEcho`) and broadcasts them.
 *
 * The values should reflect network distance and not load. So each is the minimum of several measurements, and the
 * distance between nodes on the same host is zero. If all nodes share one host, nothing is measured.
 */
import type { NodeId } from '../../base/ids.ts';
import type { PeerEcho } from './peer-echo.ts';
import type { Transport } from './transport.ts';
import type { DistanceReport } from '../protocol/bodies/placement.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';

export interface DistancePorts {
  readonly transport: Transport;
  readonly echo: PeerEcho;
  readonly self: NodeId;
  readonly hosts: () => ReadonlyMap<NodeId, string>;
}

const KEPT = 6;

export class Distances {
  readonly #ports: DistancePorts;
  /** This node's last `KEPT` measurements for each peer, in milliseconds. */
  readonly #measured = new Map<NodeId, number[]>();
  readonly #reported = new Map<NodeId, ReadonlyMap<NodeId, number>>();

  constructor(ports: DistancePorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.peerDistances, (body, { from }) => {
      this.#reported.set(from, new Map(body));
    });
  }

  /** Broadcasts the latest measurements and starts new ones. */
  renew(): void {
    const { transport, echo, self, hosts } = this.#ports;
    if (new Set(hosts().values()).size === 1) return;
    const peers = transport.peersUp();
    const own: DistanceReport = peers.flatMap((peer) => {
      const distance = echo.distanceTo(peer);
      if (distance === undefined) return [];
      const last = [...(this.#measured.get(peer) ?? []), distance.roundTripMs].slice(-KEPT);
      this.#measured.set(peer, last);
      return [[peer, Math.min(...last)] as const];
    });
    this.#reported.set(self, new Map(own));
    for (const peer of peers) transport.cast(peer, MESSAGES.peerDistances, own);
    echo.measure();
  }

  /** Returns the round-trip time between two nodes, or undefined if neither of them has reported it. */
  roundTripMs(one: NodeId, other: NodeId): number | undefined {
    const hosts = this.#ports.hosts();
    if (one === other || hosts.get(one) === hosts.get(other)) return 0;
    return this.#reported.get(one)?.get(other) ?? this.#reported.get(other)?.get(one);
  }
}
