/**
 * Rates a leadership transfer, for load balance and for affinity (`affinities.ts`).
 *
 * The two goals cannot undo each other's steps. Gathering never takes a node above `GATHERED_LOAD_MAX` times the mean
 * load, and balancing gives up affinity only for a node above `SEPARATED_LOAD_MIN` times the mean.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { RangeView } from './cluster-view.ts';
import type { Plan } from './plan.ts';
import { isFirstRange } from './plan.ts';

/**
 * A range is transferred only if the two nodes' loads differ by more than the range's load plus this fraction of the
 * busier node's load.
 */
const LOAD_MARGIN = 0.2;
const GATHERED_LOAD_MAX = 1.15;
const SEPARATED_LOAD_MIN = 1.4;
/** Gathering may always load a node up to this fraction of the load from which it should share its work. */
const QUIET_SHARE = 0.75;
/** The affinity that a step gains must be this many times that which it loses. */
const AFFINITY_RATIO = 1.5;

/** Returns how much the transfer would improve the balance of load, or 0 if it should not be made. */
export function loadGain(plan: Plan, range: RangeView, to: NodeId): number {
  const [load, own] = [plan.loadOf(range), plan.usageOf(range.leader).load];
  const left = own - plan.usageOf(to).load - load;
  if (own < plan.spreadLoad || left <= own * LOAD_MARGIN) return 0;
  // A leader that is also the main gateway gives the range only to the nodes that it has reported.
  if (range.facts?.gateway === range.leader && range.facts.heirs?.includes(to) !== true) return 0;
  const { affinities } = plan;
  if (affinities.of(range, to) >= affinities.of(range, range.leader)) return load * left;
  // If every node applies every write anyway, separating partners adds more work than it moves.
  const maySeparate = plan.hasSpareNodes || affinities.commitsAt(range, range.leader) === 0;
  return maySeparate && own > plan.meanLoad * SEPARATED_LOAD_MIN ? load * left : 0;
}

/**
 * Returns the affinity that the transfer would gain, or 0 if it should not be made. `swapped` is a range of node `to`
 * that goes the other way.
 */
export function affinityGain(
  plan: Plan,
  range: RangeView,
  to: NodeId,
  swapped?: RangeView,
): number {
  const { affinities } = plan;
  const from = range.leader;
  if (to === from || !range.isSteadilyUsed || isFirstRange(range)) return 0;
  const moved = plan.loadOf(range) - (swapped ? plan.loadOf(swapped) : 0);
  const loadMax = Math.max(plan.spreadLoad * QUIET_SHARE, plan.meanLoad * GATHERED_LOAD_MAX);
  if (plan.usageOf(to).load + moved > loadMax) return 0;
  let [gained, lost] = [affinities.of(range, to), affinities.of(range, from)];
  if (swapped !== undefined) {
    if (plan.usageOf(from).load - moved > loadMax || isFirstRange(swapped)) return 0;
    gained += affinities.of(swapped, from) - 2 * affinities.between(range, swapped);
    lost += affinities.of(swapped, to);
  }
  return gained > lost * AFFINITY_RATIO ? gained - lost : 0;
}

/**
 * Returns true if `node` would be a better leader. It should then get a replica of the range, or keep the one it has.
 */
export function isBetterLeader(plan: Plan, range: RangeView, node: NodeId): boolean {
  return plan.isFit(node) && loadGain(plan, range, node) + affinityGain(plan, range, node) > 0;
}
