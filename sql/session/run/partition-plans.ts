/**
 * Finds the partition plans of a statement (sql/plan/partition-choice.ts). They are entries of the plan cache, whose
 * keys are the statement's key and the partitions' ids.
 */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Datum } from '../../types/datum.ts';
import type { SessionWith } from '../state/session-context.ts';
import { must } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * A statement may be planned for this many partitions at once, and then once in `RUNS_PER_PLAN` executions. That bounds
 * the planning time if a table has more partitions than the cache can hold plans for.
 */
const PLANS_AT_ONCE = threshold('partition-plans.PLANS_AT_ONCE', 256, 1);
const RUNS_PER_PLAN = threshold('partition-plans.RUNS_PER_PLAN', 64, 1);
/** A statement forgets its plans' keys when it has this many. */
const KEYS_MAX = threshold('partition-plans.KEYS_MAX', 1024, 1);

type PlanContext = SessionWith<'block' | 'kept' | 'settings'>;

class PartitionPlans {
  /**
   * The cache key of each choice of partitions that has been planned. The strings are kept, so that they are hashed
   * only once.
   */
  readonly keys = new Map<number | string, string>();
  allowance = PLANS_AT_ONCE.value;
}

const ofStatements = new WeakMap<Plan, PartitionPlans>();

/** Returns the partitions for which this execution should have its own plan. */
export function partitionsOf(
  { block, settings }: PlanContext,
  plan: Plan,
  parameters: readonly Datum[],
): readonly TableDescriptor[] | undefined {
  const isOff = block?.catalog.isPrivate === true || settings.config.rowPrograms === 'off';
  return isOff ? undefined : plan.choosePartition?.(parameters);
}

/** Returns the cached partition plan for these parameters, or else `plan` itself. */
export function cachedPartitionPlan(
  ctx: PlanContext,
  plan: Plan,
  parameters: readonly Datum[],
): Plan {
  if (plan.choosePartition === undefined) return plan;
  const partitions = partitionsOf(ctx, plan, parameters);
  const key = partitions && ofStatements.get(plan)?.keys.get(nameOf(partitions));
  return (key === undefined ? undefined : ctx.kept.plans.get(key)?.plan) ?? plan;
}

/** Returns any cached partition plan of the statement, or else `plan` itself. It shows which route to expect. */
export function anyPartitionPlan(ctx: PlanContext, plan: Plan): Plan {
  const [key] = plan.choosePartition ? (ofStatements.get(plan)?.keys.values() ?? []) : [];
  return (key === undefined ? undefined : ctx.kept.plans.get(key)?.plan) ?? plan;
}

/** Returns the cache key for a new partition plan, or undefined if the statement has used up its allowance. */
export function keyOfNewPlan(
  plan: Plan,
  planKey: string,
  partitions: readonly TableDescriptor[],
): string | undefined {
  const plans = ofStatements.get(plan) ?? new PartitionPlans();
  ofStatements.set(plan, plans);
  if (plans.allowance < 1) {
    plans.allowance += 1 / RUNS_PER_PLAN.value;
    return undefined;
  }
  plans.allowance--;
  const key = `${nameOf(partitions)}\0\0\0${planKey}`;
  if (plans.keys.size >= KEYS_MAX.value) plans.keys.clear();
  plans.keys.set(nameOf(partitions), key);
  return key;
}

/** The usual case of one partition needs no string. */
function nameOf(partitions: readonly TableDescriptor[]): number | string {
  return partitions.length === 1 ? must(partitions[0]).id : partitions.map(({ id }) => id).join();
}
