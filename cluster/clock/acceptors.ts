/**
 * The acceptors are the nodes whose clocks form the quorum clock. The set changes through a joint configuration, as
 * Raft's voters do (CLOCK-3).
 */
import type { NodeId } from '../../base/ids.ts';

export interface Acceptors {
  /** Incremented with every change of the acceptor set. */
  readonly generation: number;
  readonly members: readonly NodeId[];
  /**
   * The previous acceptors while a change is in progress, otherwise empty. A round then needs a majority of both sets.
   */
  readonly outgoing: readonly NodeId[];
}

/**
 * Chooses the acceptors: all voters, or all but the last if their number is even. A majority of the acceptors then
 * survives the failure of any minority of the voters.
 *
 * An older release used five acceptors for seven members. Upgrading from it is safe: any published timestamp that a
 * client has seen belongs to a committed entry, which a majority of all members has.
 */
export function acceptorsOf<T>(voters: readonly T[]): readonly T[] {
  return voters.slice(0, voters.length - (voters.length % 2 === 0 ? 1 : 0));
}

export function firstAcceptors(members: readonly NodeId[]): Acceptors {
  return { generation: 0, members, outgoing: [] };
}

export function allAcceptors({ members, outgoing }: Acceptors): readonly NodeId[] {
  return [...new Set([...members, ...outgoing])];
}

/**
 * Returns whether the nodes that satisfy `holds` are a majority of the acceptors. During a change, they must also be a
 * majority of the outgoing acceptors.
 */
export function isQuorum(acceptors: Acceptors, holds: (node: NodeId) => boolean): boolean {
  const { members, outgoing } = acceptors;
  return isMajority(members, holds) && (outgoing.length === 0 || isMajority(outgoing, holds));
}

function isMajority(nodes: readonly NodeId[], holds: (node: NodeId) => boolean): boolean {
  let count = 0;
  for (const node of nodes) if (holds(node)) count++;
  return count * 2 > nodes.length;
}
