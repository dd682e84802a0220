/**
 * Which nodes are up, down or dead, as this node sees them. One is dead when nobody has heard it for `deadAfterMs` at a
 * stretch. One that comes back is steady after a while, which doubles each time that it falls over: a node that flaps keeps
 * its replicas, and is given no more.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Clock } from '../../src/env/env.ts';
import type { NodeView } from './planner/cluster-view.ts';

interface Heard {
  isUp: boolean;
  /** When it came up, or was last heard by anybody. */
  sinceMs: number;
  falls: number;
}

const STEADY_MS = 5000;
/** Who has been up for so long has never fallen. */
const STEADY_MAX_MS = 600_000;

export class NodeHealth {
  readonly #clock: Clock;
  readonly #deadAfterMs: number;
  readonly #heard = new Map<NodeId, Heard>();

  constructor(clock: Clock, self: NodeId, deadAfterMs: number) {
    this.#clock = clock;
    this.#deadAfterMs = deadAfterMs;
    this.onPeerChange(self, true);
  }

  onPeerChange(peer: NodeId, isUp: boolean): void {
    const heard = this.#of(peer);
    if (heard.isUp === isUp) return;
    const now = this.#clock.monotonicMs();
    if (!isUp) heard.falls = now - heard.sinceMs > STEADY_MAX_MS ? 1 : heard.falls + 1;
    heard.isUp = isUp;
    heard.sinceMs = now;
  }

  /** Another node hears them. */
  noteHeard(peers: readonly NodeId[]): void {
    for (const peer of peers) {
      const heard = this.#of(peer);
      if (!heard.isUp) heard.sinceMs = this.#clock.monotonicMs();
    }
  }

  /** The roster: who is new in it is waited for from now on, and who is not in it is forgotten. */
  noteMembers(ids: readonly NodeId[]): void {
    for (const id of ids) this.#of(id);
    for (const [id, { isUp }] of this.#heard) {
      if (!isUp && !ids.includes(id)) this.#heard.delete(id);
    }
  }

  of(id: NodeId): Pick<NodeView, 'health' | 'isSteady'> {
    const { isUp, sinceMs, falls } = this.#of(id);
    const forMs = this.#clock.monotonicMs() - sinceMs;
    if (!isUp) return { health: forMs >= this.#deadAfterMs ? 'dead' : 'down', isSteady: false };
    return { health: 'up', isSteady: forMs >= Math.min(STEADY_MAX_MS, STEADY_MS * 2 ** falls) };
  }

  #of(id: NodeId): Heard {
    let heard = this.#heard.get(id);
    if (heard === undefined) {
      heard = { isUp: false, sinceMs: this.#clock.monotonicMs(), falls: 0 };
      this.#heard.set(id, heard);
    }
    return heard;
  }
}
