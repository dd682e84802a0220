/**
 * What is to be done next with the ranges of a cluster, the most pressing first. Pure: the same view gives the same steps.
 * While nothing else changes, steps come to an end. Where every node has every range, none is busy and there is nothing
 * to merge, there are none.
 */
import type { ClusterView, Step } from './cluster-view.ts';
import { planLeaderBalance } from './leader-balance.ts';
import { planMerges } from './merges.ts';
import { Plan } from './plan.ts';
import { planRepairs } from './repairs.ts';
import { planReplicaBalance, planSpread } from './replica-balance.ts';

export function nextSteps(view: ClusterView): readonly Step[] {
  const plan = new Plan(view);
  planRepairs(plan);
  planSpread(plan);
  planMerges(plan);
  planReplicaBalance(plan);
  planLeaderBalance(plan);
  return plan.steps;
}
