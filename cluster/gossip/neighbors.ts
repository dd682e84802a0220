/**
 * Chooses a node's neighbors in the gossip overlay. The members form a ring in the order of their ids. The neighbors
 * lie at a few fixed distances in both directions: 1, 4 and 13 among 48 nodes. The distances grow geometrically, so any
 * two of those nodes are at most four hops apart.
 *
 * A neighbor that is down is replaced by the next node that is up. Every node that is up is therefore watched at least
 * by its predecessor, however many nodes have failed.
 */
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';

/** Returns at most `count` of the peers that are up. */
export function chooseNeighbors(
  self: NodeId,
  peers: readonly NodeId[],
  count: number,
  isUp: (peer: NodeId) => boolean,
): Set<NodeId> {
  const sorted = peers.toSorted((a, b) => a - b);
  const ring = [...sorted.filter((id) => id > self), ...sorted.filter((id) => id < self)];
  const reversed = ring.toReversed();
  const distances = Math.ceil(count / 2);
  const neighbors = new Set<NodeId>();
  for (let i = 0; i < count; i++) {
    const distance = Math.round((ring.length + 1) ** (Math.floor(i / 2) / distances));
    const order = i % 2 === 0 ? ring : reversed;
    for (let step = 0; step < order.length; step++) {
      const peer = must(order[(distance - 1 + step) % order.length]);
      if (!isUp(peer) || neighbors.has(peer)) continue;
      neighbors.add(peer);
      break;
    }
  }
  return neighbors;
}
