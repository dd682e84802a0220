/** Derives the state of the network links between nodes from a cluster snapshot. */
import type { Link, ClusterSnapshot } from '../../cluster-snapshot.ts';

/**
 * `cut` is an injected fault. `silent` means that no fault is known, but the two nodes do not receive each other's
 * messages.
 */
export type LinkState = 'open' | 'cut' | 'silent';

export function linksOf({ nodes }: ClusterSnapshot): Link[] {
  return nodes.flatMap((a, i) => nodes.slice(i + 1).map((b): Link => [a.id, b.id]));
}

export function isCut({ cuts }: ClusterSnapshot, [a, b]: Link): boolean {
  return cuts.some((cut) => cut[0] === a && cut[1] === b);
}

export function stateOfLink(snapshot: ClusterSnapshot, link: Link): LinkState {
  if (isCut(snapshot, link)) return 'cut';
  const [a, b] = link;
  const hears = (id: number, other: number): boolean =>
    snapshot.nodes.some((node) => node.id === id && node.hears.includes(other));
  const isUnknown = (id: number): boolean =>
    snapshot.nodes.some((node) => node.id === id && node.state === 'unknown');
  // If one node did not respond, rely on the other node's report alone.
  const isOpenFrom = (id: number, other: number): boolean =>
    hears(id, other) && (hears(other, id) || isUnknown(other));
  return isOpenFrom(a, b) || isOpenFrom(b, a) ? 'open' : 'silent';
}
