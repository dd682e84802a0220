/** Queries over a cluster snapshot, with which the tour waits for the states that it describes. */
import type { EntryDetail, ClusterSnapshot, ReplicaDetail } from '../../cluster-snapshot.ts';

export interface Settled {
  readonly leader: number;
  /** The other voters, of which there are at least two. */
  readonly followers: readonly [number, number, ...number[]];
  readonly term: number;
  readonly lastIndex: number;
}

/** Returns the range's replicas on nodes that are up. */
export function replicasOf(snapshot: ClusterSnapshot, range: number): readonly ReplicaDetail[] {
  const replicas = snapshot.details.find(({ id }) => id === range)?.replicas ?? [];
  return replicas.filter(({ node }) =>
    snapshot.nodes.some(({ id, state }) => id === node && state === 'up'),
  );
}

export function replicaAt(
  snapshot: ClusterSnapshot,
  range: number,
  node: number,
): ReplicaDetail | undefined {
  return replicasOf(snapshot, range).find((replica) => replica.node === node);
}

export function leaderAfter(
  snapshot: ClusterSnapshot,
  range: number,
  term: number,
): ReplicaDetail | undefined {
  return replicasOf(snapshot, range).find((each) => each.role === 'leader' && each.term > term);
}

/** Returns true if all nodes are ready and connected to each other, and every range has a leader. */
export function isHealthy({ nodes, cuts, ranges }: ClusterSnapshot): boolean {
  const areHealthy = nodes.every(
    ({ isReady, hears }) => isReady && hears.length === nodes.length - 1,
  );
  return areHealthy && cuts.length === 0 && ranges.every(({ leader }) => leader !== undefined);
}

/**
 * Returns the range's state if the cluster is healthy and all replicas have committed the leader's whole log. Otherwise
 * returns undefined.
 */
export function settledOf(snapshot: ClusterSnapshot, range: number): Settled | undefined {
  const replicas = replicasOf(snapshot, range);
  const voters = snapshot.details.find(({ id }) => id === range)?.voters ?? [];
  const leader = replicas.find(({ role }) => role === 'leader');
  const [first, second, ...others] = voters.filter((node) => node !== leader?.node);
  if (leader === undefined || first === undefined || second === undefined) return undefined;
  const { term, lastIndex } = leader;
  const areAlike = replicas.every((each) => each.term === term && each.commitIndex === lastIndex);
  if (!areAlike || replicas.length !== voters.length || !isHealthy(snapshot)) return undefined;
  return { leader: leader.node, followers: [first, second, ...others], term, lastIndex };
}

/** Returns the last `commit` entry in the replica's log whose index is greater than `after`. */
export function writeAfter(
  replica: ReplicaDetail | undefined,
  after: number,
): EntryDetail | undefined {
  return replica?.log.findLast(({ index, words }) => index > after && words === 'commit');
}
