/**
 * Plans leadership transfers. Ranges with traffic are transferred away from busy nodes, and toward their commit
 * partners and gateways (`leader-gains.ts`). If not every node has every range, idle ranges are also transferred to
 * even out the number of leaders.
 *
 * A range only goes to a node from which `leader-manager.ts` would not move it again. For a range with traffic, these
 * are the transfer targets reported by its leader. For other ranges, they are the voters in the table's preferred
 * location.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Lead, RangeView } from './cluster-view.ts';
import { affinityGain, loadGain } from './leader-gains.ts';
import { planReplicasForLeaders } from './replica-balance.ts';
import type { Plan } from './plan.ts';
import { STEPS_MAX, bestOf, isFirstRange } from './plan.ts';
import { isInLocation } from './spread.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * An idle range is transferred only if the two nodes' leader counts differ by more than one plus this fraction of the
 * higher count.
 */
const COUNT_MARGIN = 0.05;

/** Maximum number of ranges for which one plan looks for a swap. */
const SWAP_SEARCHES_MAX = threshold('leader-balance.SWAP_SEARCHES_MAX', 32, 1);

/** Plans the transfers of ranges that have traffic, and the moves that make such transfers possible. */
export function planBusyLeaders(plan: Plan): void {
  const { ranges } = plan.view;
  const busy = ranges.filter((range) => plan.loadOf(range) > 0);
  // Do not transfer to a node that leads an unmeasured range, such as a new split, because its true load is unknown.
  const unknown = new Set(ranges.flatMap(({ facts, leader }) => (facts ? [] : [leader])));
  planTransfers(plan, busy, 'which has less load', (range, to) =>
    unknown.has(to) ? 0 : loadGain(plan, range, to),
  );
  planTransfers(plan, busy, AFFINITY_REASON, (range, to) =>
    unknown.has(to) ? 0 : affinityGain(plan, range, to),
  );
  if (unknown.size === 0) planSwaps(plan, busy);
  planReplicasForLeaders(plan, busy);
}

const AFFINITY_REASON = 'which leads its commit partners or is its main gateway';

/** Gathers leaders on nodes that have no room for more load, by exchanging two leaderships. */
function planSwaps(plan: Plan, busy: readonly RangeView[]): void {
  let searches = 0;
  for (const range of busy) {
    for (const to of plan.affinities.nodesOf(range)) {
      if (to === range.leader || !canTransfer(plan, range, to)) continue;
      if (++searches > SWAP_SEARCHES_MAX.value || plan.countOf('lead') + 2 > STEPS_MAX.lead) return;
      const gainOf = (other: RangeView): number => affinityGain(plan, range, to, other);
      const others = busy.filter(
        (other) =>
          other.leader === to && gainOf(other) > 0 && canTransfer(plan, other, range.leader),
      );
      const other = bestOf(others, (each) => [-gainOf(each)]);
      if (other === undefined) continue;
      plan.add(leadOf(range, to, AFFINITY_REASON));
      plan.add(leadOf(other, range.leader, `to make room for range ${range.descriptor.rangeId}`));
    }
  }
}

function canTransfer(plan: Plan, range: RangeView, to: NodeId): boolean {
  return (
    range.descriptor.replicas.includes(to) && plan.canRebalance(range) && mayLead(plan, range, to)
  );
}

function leadOf(range: RangeView, to: NodeId, reason: string): Lead {
  return { kind: 'lead', range, to, why: `transferring leadership to node ${to}, ${reason}` };
}

export function planIdleLeaders(plan: Plan): void {
  const { nodes, ranges } = plan.view;
  const counts = nodes.flatMap(({ id }) => (plan.isFit(id) ? [plan.usageOf(id).leaders] : []));
  if (!plan.hasSpareNodes || surplusOf(Math.max(...counts), Math.min(...counts)) === 0) return;
  planTransfers(plan, ranges, 'which leads fewer ranges', (range, to) => {
    if (plan.isInUse(range) || isFirstRange(range)) return 0;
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
  ranges: readonly RangeView[],
  reason: string,
  gainOf: (range: RangeView, to: NodeId) => number,
): void {
  while (plan.canAdd('lead')) {
    let best: Pick<Lead, 'range' | 'to'> | undefined;
    let most = 0;
    for (const range of ranges) {
      for (const to of range.descriptor.replicas) {
        const gain = gainOf(range, to);
        if (gain <= most || !plan.canRebalance(range) || !mayLead(plan, range, to)) continue;
        best = { range, to };
        most = gain;
      }
    }
    if (best === undefined) return;
    plan.add(leadOf(best.range, best.to, reason));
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
