/** Whose clocks count for the quorum clock, and how that changes (CLOCK-3). */
import type { NodeId } from '../../src/base/ids.ts';

export interface Acceptors {
  /** Counts the changes. */
  readonly generation: number;
  readonly members: readonly NodeId[];
  /** During a change: those before it. A round needs a majority of both. */
  readonly outgoing: readonly NodeId[];
}

/**
 * As many as may be an odd number: then any minority of the voters may be down. (An older program took five of seven.
 * Whatever somebody has seen published is the timestamp of a committed entry, which a majority of all members has.)
 */
export function acceptorsOf<T>(voters: readonly T[]): readonly T[] {
  return voters.slice(0, voters.length - (voters.length % 2 === 0 ? 1 : 0));
}

export function firstAcceptors(members: readonly NodeId[]): Acceptors {
  return { generation: 0, members, outgoing: [] };
}

export function allOf({ members, outgoing }: Acceptors): readonly NodeId[] {
  return [...new Set([...members, ...outgoing])];
}

/** Whether those of whom it holds are a majority, and during a change a majority of those before it, too. */
export function isQuorum(acceptors: Acceptors, holds: (node: NodeId) => boolean): boolean {
  const { members, outgoing } = acceptors;
  return isMajority(members, holds) && (outgoing.length === 0 || isMajority(outgoing, holds));
}

function isMajority(nodes: readonly NodeId[], holds: (node: NodeId) => boolean): boolean {
  let count = 0;
  for (const node of nodes) if (holds(node)) count++;
  return count * 2 > nodes.length;
}
