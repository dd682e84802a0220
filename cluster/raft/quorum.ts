/**
 * Raft membership configurations and quorum arithmetic. `outgoing` supports joint consensus: while it is not empty,
 * every decision needs a majority of `voters` and a majority of `outgoing`.
 */
import type { NodeId } from '../../base/ids.ts';

export interface Configuration {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  /** Members that receive entries, but do not vote or count toward a quorum. */
  readonly learners: readonly NodeId[];
}

/** Returns every node that receives the log: voters, outgoing voters and learners. */
export function membersOf(configuration: Configuration): readonly NodeId[] {
  const { voters, outgoing, learners } = configuration;
  return [...new Set([...voters, ...outgoing, ...learners])];
}

export function isVoter(configuration: Configuration, node: NodeId): boolean {
  return configuration.voters.includes(node) || configuration.outgoing.includes(node);
}

/**
 * Returns the largest value that a quorum of voters has reached, where `reached` gives each voter's value. With match
 * indexes, the result is the highest index stored on a quorum. With acknowledged send times, it is the start of the
 * lease. An empty voter set imposes no limit.
 */
export function quorumValue(
  configuration: Configuration,
  reached: (node: NodeId) => number,
): number {
  const incoming = majorityValue(configuration.voters, reached);
  if (configuration.outgoing.length === 0) return incoming;
  return Math.min(incoming, majorityValue(configuration.outgoing, reached));
}

export type VoteResult = 'won' | 'lost' | 'pending';

/** Returns the state of an election. `votes` maps each node that has replied to whether it granted its vote. */
export function voteResult(
  configuration: Configuration,
  votes: ReadonlyMap<NodeId, boolean>,
): VoteResult {
  const incoming = majorityVote(configuration.voters, votes);
  const outgoing = majorityVote(configuration.outgoing, votes);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'pending' || outgoing === 'pending' ? 'pending' : 'won';
}

/** Scratch array for sorting. It is reused because the leader computes a quorum on every acknowledgment. */
const sorted: number[] = [];

function majorityValue(set: readonly NodeId[], reached: (node: NodeId) => number): number {
  if (set.length === 0) return Number.POSITIVE_INFINITY;
  let count = 0;
  for (let i = 0; i < set.length; i++) {
    const node = set[i] as NodeId;
    const value = reached(node);
    let at = count++;
    for (; at > 0 && (sorted[at - 1] ?? 0) < value; at--) sorted[at] = sorted[at - 1] ?? 0;
    sorted[at] = value;
  }
  return sorted[Math.floor(set.length / 2)] ?? Number.NEGATIVE_INFINITY;
}

function majorityVote(set: readonly NodeId[], votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  if (set.length === 0) return 'won';
  const majority = Math.floor(set.length / 2) + 1;
  let granted = 0;
  let refused = 0;
  for (const node of set) {
    const vote = votes.get(node);
    if (vote === true) granted++;
    else if (vote === false) refused++;
  }
  if (granted >= majority) return 'won';
  return set.length - refused < majority ? 'lost' : 'pending';
}
