/**
 * Failure detector that classifies nodes as up, down or dead. A node is dead when no other node has been in contact
 * with it for `deadAfterMs`. A node that comes back counts as steady only after a delay, which doubles with each
 * failure. A flapping node therefore keeps its replicas, but receives no new ones for balancing.
 */
import type { NodeId } from '../../base/ids.ts';
import type { ResponsiveClock } from '../../base/responsive-clock.ts';
import type { NodeView } from './planner/cluster-view.ts';

interface Liveness {
  isUp: boolean;
  /** If the node is up, the time when it came up. Otherwise, the last time that any node was in contact with it. */
  sinceMs: number;
  falls: number;
}

const STEADY_MS = 5000;
/** Upper limit for the delay until a node is steady. A node that stays up this long has its failure count reset. */
const STEADY_MAX_MS = 600_000;

export class NodeHealth {
  readonly #clock: ResponsiveClock;
  readonly #deadAfterMs: number;
  readonly #liveness = new Map<NodeId, Liveness>();

  constructor(clock: ResponsiveClock, self: NodeId, deadAfterMs: number) {
    this.#clock = clock;
    this.#deadAfterMs = deadAfterMs;
    this.onPeerChange(self, true);
  }

  onPeerChange(peer: NodeId, isUp: boolean): void {
    const heard = this.#of(peer);
    if (heard.isUp === isUp) return;
    const now = this.#clock.nowMs();
    if (!isUp) heard.falls = now - heard.sinceMs > STEADY_MAX_MS ? 1 : heard.falls + 1;
    heard.isUp = isUp;
    heard.sinceMs = now;
  }

  /** Records that another node is connected to `peers`, which keeps them from being declared dead. */
  noteReachable(peers: readonly NodeId[]): void {
    for (const peer of peers) {
      const heard = this.#of(peer);
      if (!heard.isUp) heard.sinceMs = this.#clock.nowMs();
    }
  }

  /** Updates the set of members. Starts the failure timer for new members, and forgets former members that are down. */
  noteMembers(ids: readonly NodeId[]): void {
    for (const id of ids) this.#of(id);
    for (const [id, { isUp }] of this.#liveness) {
      if (!isUp && !ids.includes(id)) this.#liveness.delete(id);
    }
  }

  of(id: NodeId): Pick<NodeView, 'health' | 'isSteady'> {
    const { isUp, sinceMs, falls } = this.#of(id);
    const forMs = this.#clock.nowMs() - sinceMs;
    if (!isUp) return { health: forMs >= this.#deadAfterMs ? 'dead' : 'down', isSteady: false };
    return { health: 'up', isSteady: forMs >= Math.min(STEADY_MAX_MS, STEADY_MS * 2 ** falls) };
  }

  #of(id: NodeId): Liveness {
    return this.#liveness.getOrInsertComputed(id, () => ({
      isUp: false,
      sinceMs: this.#clock.nowMs(),
      falls: 0,
    }));
  }
}
