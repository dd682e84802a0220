/**
 * Finds the plan that EXPLAIN shows, which is the one that the statement would run. That plan may be shared with other
 * values, and then has rounded estimates. If planning for the exact values gives the same operators, EXPLAIN shows the
 * exact estimates instead.
 */
import type { Steps } from '../../../base/steps.ts';
import { liftLiterals } from '../../parser/literals.ts';
import type { PlannedStatement } from '../../parser/planned-statement.ts';
import { withLiterals } from '../../plan/explain/format-scalar.ts';
import type { Instruments } from '../../plan/explain/measured-node.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { withValues } from '../run/bound-parameters.ts';
import type { ExplainOptions } from '../run/explain-options.ts';
import type { Job } from '../run/job.ts';
import { partitionsOf } from '../run/partition-plans.ts';
import type { Executable, PlannedOnce, SharedPlans } from '../run/planned-runner.ts';
import { needsCustomPlan, planLike, sourceOf } from '../run/planned-runner.ts';
import { sampleFor } from '../run/variant-plans.ts';
import type { Runner } from './runner.ts';

/** The inputs from which the planner makes a certain plan again, so that it can be instrumented. */
export interface PlanRecipe extends Omit<SharedPlans, 'chosen'> {
  readonly once: PlannedOnce;
}

interface ExplainedPlan extends PlanRecipe {
  /** The plan that an execution would use. */
  readonly runs: Plan;
  readonly shown?: (detail: string) => string;
}

interface Target {
  readonly job: Job;
  readonly statement: PlannedStatement;
  /** The offset of the statement in the job's text, unless it is part of another statement than EXPLAIN. */
  readonly start: number | undefined;
}

/** Classes this narrow leave the estimates as they are. */
const EXACT_RATIO = 1.0001;

export function* explainedPlan(
  runner: Runner,
  target: Target,
  { isGeneric }: ExplainOptions,
): Steps<ExplainedPlan> {
  const { ctx, planned } = runner;
  const { job, statement } = target;
  const written = yield* genericRecipe(runner, target, isGeneric);
  const { source, generic, once } = written;
  if (isGeneric || job.parsed.asOf !== undefined) return { ...written, runs: generic.plan };
  const lifted = yield* liftedPlans(runner, target);
  if (lifted !== undefined) {
    const { plan: runs, parameters } = lifted.chosen;
    if (runs.outline.runsLike(generic.plan.outline)) return { ...written, runs };
    const shown = (detail: string): string => withLiterals(detail, runs.parameterTypes, parameters);
    return { ...recipeOf(runner, lifted), runs, shown };
  }
  const chosen = yield* planned.variant(source, statement, generic);
  const { plan: runs, parameters: values } = chosen;
  if (needsCustomPlan(statement, chosen)) return { ...written, once: { ...once, values }, runs };
  if (generic.plan.classify === undefined) return { ...written, runs };
  const sample = { ...sampleFor(ctx, generic.plan, values), classRatio: EXACT_RATIO };
  const exact = { ...written, once: { ...once, sample } };
  const isSame = runs.outline.runsLike((yield* planBy(runner, job, exact)).plan.outline);
  return { ...(isSame ? exact : recipeOf(runner, { ...written, chosen })), runs };
}

export function planBy(
  { planned }: Runner,
  job: Job,
  { source, statement, generic, once }: PlanRecipe,
  instruments?: Instruments,
): Steps<Executable> {
  return planLike(generic, source, (same) =>
    planned.planNow(job, statement, same, { ...once, instruments }),
  );
}

function* genericRecipe(
  runner: Runner,
  { job, statement }: Target,
  isGeneric: boolean,
): Steps<PlanRecipe> {
  const { ctx, planned } = runner;
  // In a routine, the parameters of a generic plan need not be variables.
  const isOpen = isGeneric && job.parsed.parameterCount > job.parameters.values.length;
  const source = job.prepared ?? {
    ...sourceOf(job),
    variables: isOpen ? undefined : job.variables,
  };
  const generic = yield* withValues(source, job.parameters, () =>
    planned.planNow(job, statement, source),
  );
  const partitions = isGeneric ? undefined : partitionsOf(ctx, generic.plan, generic.parameters);
  const recipe = { source, statement, generic, once: { partitions } };
  return partitions ? { ...recipe, generic: yield* planBy(runner, job, recipe) } : recipe;
}

/** Only the statements of a Query message have their literals lifted. */
function* liftedPlans({ planned }: Runner, { job, start }: Target): Steps<SharedPlans | undefined> {
  if (start === undefined || (job.prepared ?? job.variables) !== undefined) return undefined;
  const lifted = liftLiterals(job.text.slice(start, job.parsed.end));
  return lifted && (yield* planned.liftedPlan(lifted, undefined));
}

function recipeOf(
  { ctx }: Runner,
  { source, statement, generic, chosen }: SharedPlans,
): PlanRecipe {
  const { plan, parameters } = generic;
  const sample = chosen.plan === plan ? undefined : sampleFor(ctx, plan, parameters);
  return { source, statement, generic, once: { sample, partitions: plan.partitions } };
}
