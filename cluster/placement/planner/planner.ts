/**
 * The placement planner. Computes the next steps for the ranges of a cluster, most urgent first. It is a pure function:
 * the same view gives the same steps. If nothing else changes, repeated planning converges to a state that needs no
 * steps. No steps are needed if every node has every range, no range is busy, and there is nothing to merge.
 */
import type { ClusterView, Step } from './cluster-view.ts';
import { planBusyLeaders, planIdleLeaders } from './leader-balance.ts';
import { planMerges } from './merges.ts';
import { Plan } from './plan.ts';
import { planRepairs } from './repairs.ts';
import { planReplicaBalance, planSpread } from './replica-balance.ts';

export function nextSteps(view: ClusterView): readonly Step[] {
  const plan = new Plan(view);
  planRepairs(plan);
  planSpread(plan);
  planMerges(plan);
  planBusyLeaders(plan);
  planReplicaBalance(plan);
  planIdleLeaders(plan);
  return plan.steps;
}
