/**
 * Measures the round-trip time and clock offset to each peer on demand (Cristian's algorithm). The fastest of several
 * exchanges is used, because the slower ones include queueing delay.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/env/env.ts';
import type { Transport } from './transport.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';

export interface PeerDistance {
  readonly roundTripMs: number;
  /** The peer's wall clock minus this node's. The error is at most half a round trip. */
  readonly clockAheadMs: number;
}

const EXCHANGES = 5;

export class PeerEcho {
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #distances = new Map<NodeId, PeerDistance>();
  readonly #measuring = new Set<NodeId>();

  constructor(transport: Transport, clock: Clock) {
    this.#transport = transport;
    this.#clock = clock;
    transport.register(MESSAGES.peerEcho, () => this.#clock.wallMs());
  }

  /** Starts measuring the peers in the background, by default all that are reachable. */
  measure(peers: readonly NodeId[] = this.#transport.peersUp()): void {
    for (const peer of peers) {
      if (!this.#measuring.has(peer)) void this.#measure(peer);
    }
  }

  /** Returns the last measurement, or undefined if there is none or the last attempt failed. */
  distanceTo(peer: NodeId): PeerDistance | undefined {
    return this.#distances.get(peer);
  }

  async #measure(peer: NodeId): Promise<void> {
    this.#measuring.add(peer);
    try {
      const found: PeerDistance[] = [];
      while (found.length < EXCHANGES) found.push(await this.#exchange(peer));
      const quickest = found.reduce((a, b) => (b.roundTripMs < a.roundTripMs ? b : a));
      this.#distances.set(peer, quickest);
    } catch {
      this.#distances.delete(peer);
    } finally {
      this.#measuring.delete(peer);
    }
  }

  async #exchange(peer: NodeId): Promise<PeerDistance> {
    const sentMs = this.#clock.monotonicMs();
    const wallMs = await this.#transport.call(peer, MESSAGES.peerEcho, null);
    const roundTripMs = this.#clock.monotonicMs() - sentMs;
    return { roundTripMs, clockAheadMs: wallMs - (this.#clock.wallMs() - roundTripMs / 2) };
  }
}
