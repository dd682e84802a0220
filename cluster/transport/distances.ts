/**
 * The round trips between all nodes, as far as they are known here: each node measures its own (peer-echo.ts), and tells
 * the others. One of an older version tells nothing, and passes over what it is told.
 *
 * What counts is how far away a node is, not how busy it is: the least of some measurements, and nothing between nodes of
 * one host. Where all are on one host nothing is measured.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { PeerEcho } from './peer-echo.ts';
import type { Transport } from './transport.ts';

export interface DistancePorts {
  readonly transport: Transport;
  readonly echo: PeerEcho;
  readonly self: NodeId;
  /** Of all members. */
  readonly hosts: () => ReadonlyMap<NodeId, string>;
}

/** Milliseconds by peer, as pairs. */
type Told = readonly (readonly [peer: NodeId, ms: number])[];

const METHOD = 'peer.distances';
const KEPT = 6;

export class Distances {
  readonly #ports: DistancePorts;
  /** The last measurements of this node. */
  readonly #measured = new Map<NodeId, number[]>();
  readonly #told = new Map<NodeId, ReadonlyMap<NodeId, number>>();

  constructor(ports: DistancePorts) {
    this.#ports = ports;
    ports.transport.register(METHOD, (body, { from }) => {
      this.#told.set(from, new Map(body as Told));
    });
  }

  /** Tells what has been measured, and begins to measure again. */
  renew(): void {
    const { transport, echo, self, hosts } = this.#ports;
    if (new Set(hosts().values()).size === 1) return;
    const peers = transport.peersUp();
    const own: Told = peers.flatMap((peer) => {
      const distance = echo.distanceTo(peer);
      if (distance === undefined) return [];
      const last = [...(this.#measured.get(peer) ?? []), distance.roundTripMs].slice(-KEPT);
      this.#measured.set(peer, last);
      return [[peer, Math.min(...last)] as const];
    });
    this.#told.set(self, new Map(own));
    for (const peer of peers) transport.cast(peer, METHOD, own);
    echo.measure();
  }

  /** Undefined: neither has told it. */
  roundTripMs(one: NodeId, other: NodeId): number | undefined {
    const hosts = this.#ports.hosts();
    if (one === other || hosts.get(one) === hosts.get(other)) return 0;
    return this.#told.get(one)?.get(other) ?? this.#told.get(other)?.get(one);
  }
}
