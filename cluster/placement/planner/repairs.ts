/**
 * Plans the moves that restore each range's replication factor on nodes that are neither dead nor leaving. Ranges
 * closest to losing their majority come first. A replica on a dead or leaving node is removed only if a new one
 * replaces it, or if the range has enough replicas without it. A node that is only down keeps its replicas.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Move, RangeView } from './cluster-view.ts';
import { isStaying } from './cluster-view.ts';
import type { Plan } from './plan.ts';
import { bestOf, without } from './plan.ts';
import { crowding } from './spread.ts';

export function planRepairs(plan: Plan): void {
  const needingRepair = plan.view.ranges.filter(
    (range) => needsRepair(plan, range) && plan.canRepair(range),
  );
  const spare = new Map(
    needingRepair.map((range) => [range, failuresTolerated(plan, range.descriptor.replicas)]),
  );
  for (const range of needingRepair.sort((a, b) => (spare.get(a) ?? 0) - (spare.get(b) ?? 0))) {
    if (!plan.canAdd('move')) return;
    const move = repairOf(plan, range);
    if (
      move === undefined ||
      Math.min(spare.get(range) ?? 0, failuresTolerated(plan, move.voters)) < 0
    ) {
      continue;
    }
    const isNew = (id: NodeId): boolean => !range.descriptor.replicas.includes(id);
    // If the best target is receiving too many replicas, wait for it. Choosing a worse node would cause a second move
    // later.
    if (move.voters.some((id) => isNew(id) && plan.isAtArrivalLimit(id))) plan.reserve(range);
    else plan.add(move);
  }
}

function needsRepair(plan: Plan, { descriptor: { replicas }, copies }: RangeView): boolean {
  const isShort = replicas.length < Math.min(copies, plan.view.nodes.length);
  return isShort || replicas.length > copies || replicas.some((id) => !isStaying(plan.node(id)));
}

/**
 * Returns how many more of these voters can fail before they lose their majority. Negative if the majority is already
 * lost.
 */
function failuresTolerated(plan: Plan, voters: readonly NodeId[]): number {
  const up = voters.filter((id) => plan.node(id)?.health === 'up').length;
  return up - Math.floor(voters.length / 2) - 1;
}

function repairOf(plan: Plan, range: RangeView): Move | undefined {
  const { replicas } = range.descriptor;
  const leaving = replicas.filter((id) => !isStaying(plan.node(id)));
  const gone = bestOf(leaving, (id) => [Number(plan.node(id)?.health === 'up')]);
  if (replicas.length > range.copies) {
    const from = gone ?? replicaToRemove(plan, range);
    const why = `removing the replica on node ${from} to reach the target of ${range.copies}`;
    return { kind: 'move', range, voters: without(replicas, from), why };
  }
  const staying = plan.nodes(replicas).filter(isStaying);
  const to = bestOf(plan.replicaTargets(range), (node) => [
    crowding([...staying, node], range.preference),
    Number(!node.isSteady),
    Number(plan.isAtArrivalLimit(node.id)),
    plan.usageOf(node.id).weight,
  ])?.id;
  if (to === undefined) return undefined;
  const state = gone !== undefined && plan.node(gone)?.isLeaving === true ? 'leaving' : 'dead';
  const why =
    gone === undefined
      ? `adding a replica on node ${to} to reach the target of ${range.copies}`
      : `moving a replica from node ${gone}, which is ${state}, to node ${to}`;
  return { kind: 'move', range, voters: [...without(replicas, gone), to], why };
}

function replicaToRemove(plan: Plan, range: RangeView): NodeId | undefined {
  const { replicas } = range.descriptor;
  return bestOf(replicas, (id) => [
    Number(plan.node(id)?.health === 'up'),
    crowding(plan.nodes(without(replicas, id)), range.preference),
    Number(id === range.leader),
    -plan.usageOf(id).weight,
  ]);
}
