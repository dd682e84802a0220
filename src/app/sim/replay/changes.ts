/** Describes in words what has changed between two cluster snapshots. */
import type { NodeState, ClusterSnapshot } from '../../console/cluster-snapshot.ts';

const STATES: Readonly<Record<NodeState, string>> = {
  up: 'is running again',
  paused: 'is paused',
  down: 'is down',
  unknown: 'is not responding',
};

export function changesBetween(before: ClusterSnapshot, after: ClusterSnapshot): string {
  const descriptions = [
    ...describeNodeChanges(before, after),
    ...describeRangeChanges(before, after),
  ];
  if (before.cuts.length > 0 && after.cuts.length === 0)
    descriptions.unshift('The network partition has healed.');
  return [...descriptions, describeCommits(before, after)].join(' ');
}

function describeNodeChanges(before: ClusterSnapshot, after: ClusterSnapshot): string[] {
  return after.nodes.flatMap(({ id, state }) => {
    const was = before.nodes.find((node) => node.id === id)?.state;
    if (was === state) return [];
    return `Node ${id} ${was === undefined ? 'has joined' : STATES[state]}.`;
  });
}

function describeRangeChanges(before: ClusterSnapshot, after: ClusterSnapshot): string[] {
  const byChange = new Map<string, number[]>();
  for (const { id, leader, term } of after.ranges) {
    const was = before.ranges.find((range) => range.id === id);
    if (was !== undefined && was.leader === leader && (leader === undefined || was.term === term)) {
      continue;
    }
    const change =
      leader === undefined ? 'There is no leader for' : `Node ${leader} is the new leader of`;
    byChange.getOrInsert(change, []).push(id);
  }
  return [...byChange].map(
    ([change, ids]) => `${change} ${ids.length === 1 ? 'range' : 'ranges'} ${ids.join(', ')}.`,
  );
}

function describeCommits(before: ClusterSnapshot, after: ClusterSnapshot): string {
  let count = 0;
  for (const { id, commitIndex } of after.ranges) {
    const was = before.ranges.find((range) => range.id === id)?.commitIndex ?? commitIndex;
    count += Math.max(0, commitIndex - was);
  }
  const what = count === 0 ? 'Nothing was' : count === 1 ? '1 entry was' : `${count} entries were`;
  return `${what} committed in ${after.atMs - before.atMs} ms.`;
}
