/**
 * Plans replica moves that are not repairs. The first goal is to spread each range better across failure domains
 * (`spread.ts`). The second is to move replicas from heavily used nodes to lightly used ones, without making the spread
 * worse. Each balancing move must reduce the imbalance by more than sizes and loads fluctuate, so that replicas do not
 * move back and forth. These moves leave capacity for repairs.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Move, NodeView, RangeView } from './cluster-view.ts';
import { hasDiskSpace } from './cluster-view.ts';
import type { Plan } from './plan.ts';
import { bestOf, isFirstRange, without } from './plan.ts';
import { crowding } from './spread.ts';
import { isBetterLeader } from './leader-gains.ts';
import { threshold } from '../../../base/thresholds.ts';

/** No rebalancing move starts while this many moves of any kind are in progress. */
const MOVES_MAX = threshold('replica-balance.MOVES_MAX', 2, 1);
/**
 * A replica moves only if the two nodes' weights differ by more than its own weight plus a margin. The margin is
 * `MARGIN` of the replica's weight or `NODE_MARGIN` of the heavier node's weight, whichever is larger.
 */
const MARGIN = 0.5;
const NODE_MARGIN = 0.05;

export function canAddRebalanceMove(plan: Plan): boolean {
  return plan.countOf('move') < MOVES_MAX.value;
}

export function planSpread(plan: Plan): void {
  const fit = plan.view.nodes.filter(({ id }) => plan.isFit(id));
  // Combinations of voters and preference that cannot be spread better. Cached because many ranges have the same
  // voters.
  const spread = new Set<string>();
  for (const range of plan.view.ranges) {
    if (!canAddRebalanceMove(plan)) return;
    const { replicas } = range.descriptor;
    if (replicas.length >= fit.length || !plan.canRebalance(range)) continue;
    const kind = `${replicas.join()} ${range.preference.join(' ')}`;
    if (spread.has(kind)) continue;
    const now = crowdingOf(plan, range, replicas);
    const better = replicas
      .flatMap((from) => fit.map((to) => ({ from, to })))
      .filter(({ to }) => !replicas.includes(to.id))
      .map(({ from, to }) => ({ from, to, after: crowdingAfter(plan, range, from, to) }))
      .filter(({ after }) => after < now);
    if (better.length === 0) spread.add(kind);
    const best = bestOf(
      better.filter(({ to }) => mayTake(plan, range, to)),
      ({ from, to, after }) => [after, Number(from === range.leader), -gapOf(plan, from, to)],
    );
    if (best !== undefined)
      plan.add(moveOf(range, best, 'to spread the replicas over more failure domains'));
  }
}

/**
 * Gives a range a replica on a node that should lead it, in place of a follower. A range that already has such a
 * follower gets none, even if its leader does not accept that follower: it might not accept the next one either.
 */
export function planReplicasForLeaders(plan: Plan, busy: readonly RangeView[]): void {
  if (!plan.hasSpareNodes) return;
  for (const range of busy) {
    if (!canAddRebalanceMove(plan)) return;
    const { descriptor, leader, preference } = range;
    const followers = without(descriptor.replicas, leader);
    if (preference.length > 0 || isFirstRange(range) || !plan.canRebalance(range)) continue;
    if (followers.some((id) => isBetterLeader(plan, range, id))) continue;
    const now = crowdingOf(plan, range, descriptor.replicas);
    const moves = plan
      .replicaTargets(range)
      .filter((to) => mayTake(plan, range, to) && isBetterLeader(plan, range, to.id))
      .flatMap((to) => followers.map((from) => ({ from, to })))
      .filter(({ from, to }) => crowdingAfter(plan, range, from, to) <= now);
    const best = bestOf(moves, ({ from, to }) => [
      -plan.affinities.of(range, to.id),
      -gapOf(plan, from, to),
    ]);
    if (best !== undefined) plan.add(moveOf(range, best, 'which should lead the range'));
  }
}

export function planReplicaBalance(plan: Plan): void {
  const fit = plan.view.nodes.filter(({ id }) => plan.isFit(id));
  const weightOf = ({ id }: NodeView): number => plan.usageOf(id).weight;
  while (canAddRebalanceMove(plan)) {
    const heaviest = Math.max(...fit.map(weightOf));
    let move: Move | undefined;
    for (const to of fit.toSorted((a, b) => weightOf(a) - weightOf(b))) {
      const least = 1 + Math.max(MARGIN, heaviest * NODE_MARGIN);
      if (heaviest - weightOf(to) > least) move ??= bestMoveTo(plan, to);
    }
    if (move === undefined) return;
    plan.add(move);
  }
}

/** Returns the move to node `to` that improves the balance most, or undefined if no move helps enough. */
function bestMoveTo(plan: Plan, to: NodeView): Move | undefined {
  let best: { range: RangeView; from: NodeId; gain: number } | undefined;
  for (const range of plan.view.ranges) {
    const { replicas } = range.descriptor;
    if (replicas.includes(to.id) || !mayTake(plan, range, to) || !plan.canRebalance(range))
      continue;
    const weight = plan.weightOf(range);
    for (const from of replicas) {
      // Do not move the leader's replica of a range with traffic, whose leader is chosen by latency, or of the first
      // range, whose leader runs the controller.
      const hasTraffic = range.facts?.heirs !== undefined || plan.isInUse(range);
      if (from === range.leader && (hasTraffic || isFirstRange(range))) continue;
      const left = gapOf(plan, from, to) - weight;
      if (left <= Math.max(weight * MARGIN, plan.usageOf(from).weight * NODE_MARGIN)) continue;
      const gain = weight * left;
      if (gain <= (best?.gain ?? 0) || isBetterLeader(plan, range, from)) continue;
      if (crowdingAfter(plan, range, from, to) > crowdingOf(plan, range, replicas)) continue;
      best = { range, from, gain };
    }
  }
  return best && moveOf(best.range, { from: best.from, to }, 'which is less utilized');
}

function mayTake(plan: Plan, { facts }: RangeView, to: NodeView): boolean {
  return hasDiskSpace(to, facts?.bytes ?? 0) && !plan.isAtArrivalLimit(to.id);
}

function gapOf(plan: Plan, from: NodeId, to: NodeView): number {
  return plan.usageOf(from).weight - plan.usageOf(to.id).weight;
}

function crowdingOf(plan: Plan, range: RangeView, voters: readonly NodeId[]): number {
  return crowding(plan.nodes(voters), range.preference);
}

function crowdingAfter(plan: Plan, range: RangeView, from: NodeId, to: NodeView): number {
  return crowdingOf(plan, range, [...without(range.descriptor.replicas, from), to.id]);
}

function moveOf(
  range: RangeView,
  { from, to }: { readonly from: NodeId; readonly to: NodeView },
  reason: string,
): Move {
  const voters = [...without(range.descriptor.replicas, from), to.id];
  const why = `moving a replica from node ${from} to node ${to.id}, ${reason}`;
  return { kind: 'move', range, voters, why };
}
