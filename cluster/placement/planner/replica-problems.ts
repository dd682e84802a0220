/** Pure functions that describe, for users, what is wrong with a range's replicas and what will happen next. */
import type { NodeId } from '../../../base/ids.ts';
import type { ReplicaSet } from '../../protocol/range-descriptor.ts';
import type { NodeView } from './cluster-view.ts';
import { hasDiskSpace, isStaying } from './cluster-view.ts';

type Nodes = ReadonlyMap<NodeId, NodeView>;

/**
 * A smaller cluster cannot tolerate a failure anyway, so a range that is on all its nodes is not reported as lacking
 * replicas.
 */
const NODES_MIN = 3;

/** Returns a message if the range has lost its majority, or undefined if a majority of its voters is up. */
export function lostMajority(set: ReplicaSet, nodes: Nodes): string | undefined {
  for (const voters of [set.replicas, set.outgoing]) {
    const down = voters.filter((id) => nodes.get(id)?.health !== 'up');
    if (down.length > 0 && down.length * 2 >= voters.length) {
      return `no majority: ${named(down)} down`;
    }
  }
  return undefined;
}

/** Returns the message for keys of which no live node has a replica. */
export function describeNoLiveReplica(down: readonly NodeId[]): string {
  return `no live replica: ${named(down)} down`;
}

/** Returns true if fewer voters are up than the replication factor, or than the number of nodes if that is lower. */
export function isUnderReplicated({ replicas }: ReplicaSet, copies: number, nodes: Nodes): boolean {
  const up = replicas.filter((id) => nodes.get(id)?.health === 'up');
  return up.length < Math.min(copies, nodes.size);
}

/** Returns a description of the problem with the range's replicas, or undefined if there is none. */
export function describeProblem(
  { replicas }: ReplicaSet,
  { copies, bytes }: { readonly copies: number; readonly bytes: number },
  nodes: Nodes,
): string | undefined {
  const gone = replicas.find((id) => !isStaying(nodes.get(id)));
  const count = `replica count is ${replicas.length}, but the target is ${copies}`;
  if (replicas.length > copies) return `${count}: waiting to be scheduled`;
  if (gone !== undefined) {
    const state = nodes.get(gone)?.isLeaving === true ? 'leaving' : 'dead';
    return `node ${gone} is ${state}: ${describeOutlook(replicas, bytes, nodes)}`;
  }
  if (replicas.length < copies && (nodes.size >= NODES_MIN || nodes.size > replicas.length)) {
    return `${count}: ${describeOutlook(replicas, bytes, nodes)}`;
  }
  const down = replicas.filter((id) => nodes.get(id)?.health === 'down');
  return down.length === 0
    ? undefined
    : `${named(down)} down: waiting for a restart before replacing replicas`;
}

function describeOutlook(replicas: readonly NodeId[], bytes: number, nodes: Nodes): string {
  const others = [...nodes.values()].filter((node) => {
    return isStaying(node) && node.health === 'up' && !replicas.includes(node.id);
  });
  if (others.length === 0) return 'no other node is available for a new replica';
  if (others.some((node) => hasDiskSpace(node, bytes))) return 'waiting to be scheduled';
  return `${named(others.map(({ id }) => id))} too low on disk space for a new replica`;
}

function named(ids: readonly NodeId[]): string {
  const list = ids.toSorted((a, b) => a - b).join(', ');
  return ids.length === 1 ? `node ${list} is` : `nodes ${list} are`;
}
