/**
 * Hands leaderships from nodes that have much to do to those that have little: by load where a node is busy, and by
 * count, with ranges that have no load, where nodes differ in the ranges that they have. A range goes only to who its
 * leader's keeper would leave it with: the heirs of one that is in use, else those at the place that its table prefers.
 */
import type { NodeId } from '../../../src/base/ids.ts';
import type { Lead, RangeView } from './cluster-view.ts';
import { isStaying } from './cluster-view.ts';
import type { Plan } from './plan.ts';
import { isFirst } from './plan.ts';
import { isThere } from './spread.ts';

/** Two nodes differ by the range's load and this share of the busier one's before it is handed over. */
const LOAD_MARGIN = 0.2;
/** And by a leadership and this share of those of the one that has more. */
const COUNT_MARGIN = 0.05;

export function planLeaderBalance(plan: Plan): void {
  const burdens = plan.view.nodes.flatMap(({ id }) => (plan.isFit(id) ? [plan.burdenOf(id)] : []));
  if (burdens.some(({ load }) => load >= plan.view.limits.busyRequests)) planByLoad(plan);
  const counts = burdens.map(({ leaders }) => leaders);
  if (surplusOf(Math.max(...counts), Math.min(...counts)) > 0) planByCount(plan);
}

function planByLoad(plan: Plan): void {
  const { ranges, limits } = plan.view;
  // What a range brings that has just been split off is not known yet.
  const unknown = new Set(ranges.flatMap(({ facts, leader }) => (facts ? [] : [leader])));
  handOver(plan, 'which has less to do', (range, to) => {
    const [load, own] = [plan.loadOf(range), plan.burdenOf(range.leader).load];
    if (own < limits.busyRequests || unknown.has(to)) return 0;
    const left = own - plan.burdenOf(to).load - load;
    return left > own * LOAD_MARGIN ? load * left : 0;
  });
}

function planByCount(plan: Plan): void {
  const { nodes, ranges } = plan.view;
  const staying = nodes.filter(isStaying).length;
  if (ranges.every(({ descriptor }) => descriptor.replicas.length >= staying)) return;
  handOver(plan, 'which leads fewer', (range, to) => {
    if (plan.loadOf(range) > 0 || isFirst(range)) return 0;
    return surplusOf(plan.burdenOf(range.leader).leaders, plan.burdenOf(to).leaders);
  });
}

/** Of leaderships, beyond the one that is handed over; 0: too little. */
function surplusOf(own: number, other: number): number {
  const left = own - other - 1;
  return left > own * COUNT_MARGIN ? left : 0;
}

/** Those that gain most, for as long as one gains anything. */
function handOver(
  plan: Plan,
  reason: string,
  gainOf: (range: RangeView, to: NodeId) => number,
): void {
  while (plan.hasRoomFor('lead')) {
    let best: Pick<Lead, 'range' | 'to'> | undefined;
    let most = 0;
    for (const range of plan.view.ranges) {
      for (const to of range.descriptor.replicas) {
        const gain = gainOf(range, to);
        if (gain <= most || !plan.isSound(range) || !mayLead(plan, range, to)) continue;
        best = { range, to };
        most = gain;
      }
    }
    if (best === undefined) return;
    plan.add({ kind: 'lead', ...best, why: `it is handed to node ${best.to}, ${reason}` });
  }
}

export function mayLead(plan: Plan, range: RangeView, to: NodeId): boolean {
  const { descriptor, preference, facts } = range;
  if (facts?.heirs !== undefined) return facts.heirs.includes(to);
  const voters = plan.nodes(descriptor.replicas);
  const place = preference.find((each) => voters.some((voter) => isThere(voter, each)));
  return place === undefined || voters.some((voter) => voter.id === to && isThere(voter, place));
}
