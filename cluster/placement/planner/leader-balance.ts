/**
 * Plans leadership transfers that balance the nodes. If a node is busy, ranges are transferred by load. If not every
 * node has every range, idle ranges are also transferred to even out the number of leaders.
 *
 * A range only goes to a node from which `leader-manager.ts` would not move it again. For a range with traffic, these
 * are the transfer targets reported by its leader. For other ranges, they are the voters in the table's preferred
 * location.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Lead, RangeView } from './cluster-view.ts';
import { isStaying } from './cluster-view.ts';
import type { Plan } from './plan.ts';
import { isFirstRange } from './plan.ts';
import { isInLocation } from './spread.ts';

/**
 * A range is transferred only if the two nodes' loads differ by more than the range's load plus this fraction of the
 * busier node's load.
 */
const LOAD_MARGIN = 0.2;
/**
 * An idle range is transferred only if the two nodes' leader counts differ by more than one plus this fraction of the
 * higher count.
 */
const COUNT_MARGIN = 0.05;

export function planLeaderBalance(plan: Plan): void {
  const usages = plan.view.nodes.flatMap(({ id }) => (plan.isFit(id) ? [plan.usageOf(id)] : []));
  if (usages.some(({ load }) => load >= plan.view.limits.busyRequests)) planByLoad(plan);
  const counts = usages.map(({ leaders }) => leaders);
  if (surplusOf(Math.max(...counts), Math.min(...counts)) > 0) planByCount(plan);
}

function planByLoad(plan: Plan): void {
  const { ranges, limits } = plan.view;
  // Do not transfer to a node that leads an unmeasured range, such as a new split, because its true load is unknown.
  const unknown = new Set(ranges.flatMap(({ facts, leader }) => (facts ? [] : [leader])));
  planTransfers(plan, 'which has less load', (range, to) => {
    const [load, own] = [plan.loadOf(range), plan.usageOf(range.leader).load];
    if (own < limits.busyRequests || unknown.has(to)) return 0;
    const left = own - plan.usageOf(to).load - load;
    return left > own * LOAD_MARGIN ? load * left : 0;
  });
}

function planByCount(plan: Plan): void {
  const { nodes, ranges } = plan.view;
  const staying = nodes.filter(isStaying).length;
  if (ranges.every(({ descriptor }) => descriptor.replicas.length >= staying)) return;
  planTransfers(plan, 'which leads fewer ranges', (range, to) => {
    if (plan.loadOf(range) > 0 || isFirstRange(range)) return 0;
    return surplusOf(plan.usageOf(range.leader).leaders, plan.usageOf(to).leaders);
  });
}

/**
 * Returns the difference between two leader counts, minus the one leadership to be transferred. Returns 0 if that is
 * within the margin.
 */
function surplusOf(own: number, other: number): number {
  const left = own - other - 1;
  return left > own * COUNT_MARGIN ? left : 0;
}

/**
 * Greedily plans the leadership transfers with the highest gain, until none has a positive gain or the step limit is
 * reached.
 */
function planTransfers(
  plan: Plan,
  reason: string,
  gainOf: (range: RangeView, to: NodeId) => number,
): void {
  while (plan.canAdd('lead')) {
    let best: Pick<Lead, 'range' | 'to'> | undefined;
    let most = 0;
    for (const range of plan.view.ranges) {
      for (const to of range.descriptor.replicas) {
        const gain = gainOf(range, to);
        if (gain <= most || !plan.canRebalance(range) || !mayLead(plan, range, to)) continue;
        best = { range, to };
        most = gain;
      }
    }
    if (best === undefined) return;
    plan.add({
      kind: 'lead',
      ...best,
      why: `transferring leadership to node ${best.to}, ${reason}`,
    });
  }
}

export function mayLead(plan: Plan, range: RangeView, to: NodeId): boolean {
  const { descriptor, preference, facts } = range;
  if (facts?.heirs !== undefined) return facts.heirs.includes(to);
  const voters = plan.nodes(descriptor.replicas);
  const place = preference.find((each) => voters.some((voter) => isInLocation(voter, each)));
  return (
    place === undefined || voters.some((voter) => voter.id === to && isInLocation(voter, place))
  );
}
