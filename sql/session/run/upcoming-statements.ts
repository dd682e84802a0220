/**
 * Finds the cached plans of the statements that a client has sent after the running one, in the same transaction. It
 * stops at the first statement that has none, such as COMMIT or SET.
 */
import { liftLiterals } from '../../parser/literals.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { UpcomingStatement } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import type { Job } from './job.ts';
import { kindType, liftedValues } from './lifted-literals.ts';
import { cachedPartitionPlan } from './partition-plans.ts';
import { type Executable, cachedPlanOf, sourceOf } from './planned-runner.ts';
import { readyPlanFor } from './prepared-statement.ts';
import { cachedVariantOf } from './variant-plans.ts';

/** For the executions in a connection's input. */
export function upcomingExecutions(
  ctx: SessionContext,
  statements: Iterable<UpcomingStatement>,
): Iterable<Executable> {
  let reading: SessionEvalContext | undefined;
  return planned(ctx, statements, (upcoming) => {
    const { statement, unnamed, isAfterSync } = upcoming;
    if (isAfterSync === true && ctx.block?.isExplicit !== true) return undefined;
    const prepared =
      unnamed === undefined
        ? ctx.prepared.get(statement)
        : ctx.kept.unnamed.find(unnamed.text, unnamed.typeOids, ctx);
    if (prepared?.description === undefined) return undefined;
    const { description } = prepared;
    const ready = readyPlanFor(prepared, { types: description.parameterTypes }, ctx.settings);
    return (
      ready && {
        plan: ready.known.plan,
        parameters: upcoming.parameters(description, (reading ??= new SessionEvalContext(ctx))),
      }
    );
  });
}

/** For the statements of a Query message, from the one at `from` on. */
export function upcomingInMessage(
  ctx: SessionContext,
  jobs: readonly Job[],
  from: number,
): Iterable<Executable> {
  return planned(ctx, after(jobs, from), (job) => {
    const { text, parsed } = job;
    if (plannedOf(parsed.statement) === undefined || parsed.asOf !== undefined) return undefined;
    const lifted = liftLiterals(text.slice(parsed.start, parsed.end));
    const source = lifted
      ? { text: lifted.text, declaredTypes: Array.from(lifted.kinds, kindType) }
      : sourceOf(job);
    const plan = cachedPlanOf(ctx, source);
    if (plan === undefined) return undefined;
    return {
      plan,
      parameters: lifted
        ? liftedValues(lifted, plan.parameterTypes, new SessionEvalContext(ctx))
        : [],
    };
  });
}

function* after<T>(items: readonly T[], from: number): Generator<T, void> {
  for (let i = from; i < items.length; i++) yield items[i] as T;
}

function* planned<T>(
  ctx: SessionContext,
  statements: Iterable<T>,
  genericOf: (statement: T) => Executable | undefined,
): Generator<Executable, void> {
  for (const statement of statements) {
    let found: Executable;
    try {
      const generic = genericOf(statement);
      if (generic === undefined || generic.plan.changesSettings) return;
      const { parameters } = generic;
      const plan = cachedPartitionPlan(ctx, generic.plan, parameters);
      found = { plan: cachedVariantOf(ctx, plan, parameters) ?? plan, parameters };
    } catch {
      // A real error is reported when the statement runs.
      return;
    }
    yield found;
  }
}
