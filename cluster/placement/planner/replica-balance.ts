/**
 * Moves replicas that need no repair: first to where a range is spread better (spread.ts), then, where it is spread as
 * well, from nodes that carry much to those that carry little. Each move leaves the two nearer to each other by more than
 * sizes and loads waver, so that none is ever taken back. They leave room for repairs.
 */
import type { NodeId } from '../../../src/base/ids.ts';
import type { Move, NodeView, RangeView } from './cluster-view.ts';
import { hasRoom } from './cluster-view.ts';
import type { Plan } from './plan.ts';
import { bestOf, isFirst, without } from './plan.ts';
import { crowding } from './spread.ts';

/** With so many moves of any kind under way none of these is begun. */
const MOVES_MAX = 2;
/** Two nodes differ by the replica's weight and this share of it, or of what the heavier carries, before it moves. */
const MARGIN = 0.5;
const NODE_MARGIN = 0.05;

export function hasRoomToImprove(plan: Plan): boolean {
  return plan.countOf('move') < MOVES_MAX;
}

export function planSpread(plan: Plan): void {
  const fit = plan.view.nodes.filter(({ id }) => plan.isFit(id));
  // Most ranges have the voters of some other.
  const spread = new Set<string>();
  for (const range of plan.view.ranges) {
    if (!hasRoomToImprove(plan)) return;
    const { replicas } = range.descriptor;
    if (replicas.length >= fit.length || !plan.isSound(range)) continue;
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
    if (best !== undefined) plan.add(moveOf(range, best, 'where it is placed better'));
  }
}

export function planReplicaBalance(plan: Plan): void {
  const fit = plan.view.nodes.filter(({ id }) => plan.isFit(id));
  const weightOf = ({ id }: NodeView): number => plan.burdenOf(id).weight;
  while (hasRoomToImprove(plan)) {
    const heaviest = Math.max(...fit.map(weightOf));
    let move: Move | undefined;
    for (const to of fit.toSorted((a, b) => weightOf(a) - weightOf(b))) {
      const least = 1 + Math.max(MARGIN, heaviest * NODE_MARGIN);
      if (heaviest - weightOf(to) > least) move ??= reliefBy(plan, to);
    }
    if (move === undefined) return;
    plan.add(move);
  }
}

/** The move to this node that does most for the balance. */
function reliefBy(plan: Plan, to: NodeView): Move | undefined {
  let best: { range: RangeView; from: NodeId; gain: number } | undefined;
  for (const range of plan.view.ranges) {
    const { replicas } = range.descriptor;
    if (replicas.includes(to.id) || !mayTake(plan, range, to) || !plan.isSound(range)) continue;
    const weight = plan.weightOf(range);
    for (const from of replicas) {
      // Who is to lead a range that is in use is decided by its use.
      if (from === range.leader && (range.facts?.heirs !== undefined || isFirst(range))) continue;
      const left = gapOf(plan, from, to) - weight;
      if (left <= Math.max(weight * MARGIN, plan.burdenOf(from).weight * NODE_MARGIN)) continue;
      const gain = weight * left;
      if (gain <= (best?.gain ?? 0)) continue;
      if (crowdingAfter(plan, range, from, to) > crowdingOf(plan, range, replicas)) continue;
      best = { range, from, gain };
    }
  }
  return best && moveOf(best.range, { from: best.from, to }, 'which carries less');
}

function mayTake(plan: Plan, { facts }: RangeView, to: NodeView): boolean {
  return hasRoom(to, facts?.bytes ?? 0) && !plan.isReceiving(to.id);
}

function gapOf(plan: Plan, from: NodeId, to: NodeView): number {
  return plan.burdenOf(from).weight - plan.burdenOf(to.id).weight;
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
  const why = `its replica moves from node ${from} to node ${to.id}, ${reason}`;
  return { kind: 'move', range, voters, why };
}
