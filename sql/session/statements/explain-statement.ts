/**
 * EXPLAIN builds its own instrumented plan. EXPLAIN ANALYZE also runs it, discarding the rows and keeping only the
 * measurements.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { Meter, Usage } from '../../../base/meter.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { Explain } from '../../parser/ast/ast-statement.ts';
import type { Analysis } from '../../plan/explain/explain-facts.ts';
import type { Instruments } from '../../plan/explain/measured-node.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { PlannedStatement } from '../../parser/planned-statement.ts';
import { JSON_TYPE } from '../../types/sql-type.ts';
import type { ExplainOptions } from '../run/explain-options.ts';
import { explainOptions } from '../run/explain-options.ts';
import type { Executable } from '../run/planned-runner.ts';
import { sizedSteps } from '../../parser/statement-size.ts';
import { PLAN_BYTES } from '../run/plan-cache.ts';
import { serializeRow } from './explain-serializer.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import { planLike } from '../run/planned-runner.ts';
import { ONLY_STATEMENT, routeOf } from '../run/statement-route.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { SessionContext } from '../state/session-context.ts';
import { textColumn } from './setting-statements.ts';
import type { Runner } from './runner.ts';
import { executedJob } from './sql-prepared.ts';
import type { Job, RunMode } from '../run/job.ts';
import { commitBlock } from './transaction-statements.ts';
import { type PlanRecipe, explainedPlan, planBy } from './explained-plan.ts';

interface Call {
  readonly job: Job;
  readonly recipe: PlanRecipe;
  readonly mode: RunMode;
  readonly options: ExplainOptions;
}

interface Analyzed {
  readonly plan: Plan;
  readonly analysis: Analysis;
}

export function* explain(runner: Runner, whole: Explain, own: Job, mode: RunMode): Steps<string> {
  const { ctx } = runner;
  const options = explainOptions(own.text, whole.options);
  const inner = whole.statement;
  const job = inner.kind === 'execute' ? ((yield* executedJob(runner, inner, own)) ?? own) : own;
  const statement = job === own ? explainedPart(whole) : plannedOf(job.parsed.statement);
  if (statement === undefined) throw notSupported('EXPLAIN of this statement is not supported');
  if (options.isAnalyzed && whole.statement.kind === 'create table as') {
    throw notSupported(
      'EXPLAIN ANALYZE is not supported for statements that create a table from a query',
    );
  }
  const start = plannedOf(inner)?.position;
  const { runs, shown, ...recipe } = yield* explainedPlan(
    runner,
    { job, statement, start },
    options,
  );
  const route = routeOf(ctx, runs, ONLY_STATEMENT);
  const instruments = { clock: ctx.shared.env.clock, meter: meterFor(own) };
  const run = (): Steps<Analyzed> => analyze(runner, { job, recipe, mode, options }, instruments);
  const planOnce = (): Steps<Executable> => planBy(runner, job, recipe, instruments);
  const planningBytes = options.hasMemory
    ? PLAN_BYTES + (yield* sizedSteps(planOnce())).bytes
    : undefined;
  const { plan, analysis } = !options.isAnalyzed
    ? { plan: (yield* planOnce()).plan }
    : yield* metered(ctx, options.hasBuffers && mode.isLast, instruments, run);
  mode.sink.columns(explainColumns(options));
  for (const line of plan.explain({ ...options, route, analysis, planningBytes, shown }))
    yield* wait(mode.sink.row([line]));
  return 'EXPLAIN';
}

export function explainColumns({ format }: ExplainOptions): readonly ResultColumn[] {
  const column = textColumn('QUERY PLAN');
  return [format === 'json' ? { ...column, type: JSON_TYPE } : column];
}

/** Returns the statement whose plan EXPLAIN shows. For CREATE TABLE AS, that is the query. */
export function explainedPart({ statement }: Explain): PlannedStatement | undefined {
  const part = statement.kind === 'create table as' ? statement.query : statement;
  return plannedOf(part);
}

/**
 * A job runs again when its transaction is retried. It keeps its meter, so that the measurements cover all attempts.
 */
const meters = new WeakMap<Job, Meter>();

function meterFor(job: Job): Meter {
  const meter = meters.get(job) ?? new Meter();
  if (meters.has(job)) meter.retries++;
  meters.set(job, meter);
  return meter;
}

/**
 * Runs EXPLAIN ANALYZE with the meter attached. With `commits`, an implicit transaction is committed here, so that the
 * commit is measured too.
 */
function* metered(
  ctx: SessionContext,
  commits: boolean,
  { meter, clock }: Instruments,
  run: () => Steps<Analyzed>,
): Steps<Analyzed> {
  const { sequences } = ctx;
  const detach = ctx.measure(meter);
  try {
    const { plan, analysis } = yield* run();
    if (!commits || ctx.block?.isExplicit !== false) return { plan, analysis };
    if (sequences.isInUse) yield* sequences.end();
    const begin = clock.monotonicMs();
    yield* commitBlock(ctx);
    return { plan, analysis: { ...analysis, commitMs: clock.monotonicMs() - begin } };
  } finally {
    detach();
  }
}

function* analyze(
  { ctx, planned }: Runner,
  { job, recipe, mode, options }: Call,
  instruments: Instruments,
): Steps<Analyzed> {
  const { clock, meter } = instruments;
  const { source, statement, generic } = recipe;
  const once = { ...recipe.once, instruments };
  const past = planned.historicalReadsOf(job);
  const begin = clock.monotonicMs();
  let planningMs = 0;
  let usage = new Usage();
  // This is called again each time the statement restarts.
  const make = function* (): Steps<Executable> {
    const from = clock.monotonicMs();
    const plan = yield* planLike(generic, source, (same) =>
      planned.plan(same, statement, past, once),
    );
    planningMs += clock.monotonicMs() - from;
    usage = new Usage();
    meter.charged = [usage];
    return plan;
  };
  const { rows, plan } = yield* planned.start({ plan: make, past }, { ...mode, maxRows: 0 });
  let count = 0;
  const serialization = options.serialization && { format: options.serialization, bytes: 0, ms: 0 };
  try {
    for (let row; (row = yield* rows.next()) !== undefined; count++) {
      if (serialization !== undefined) serializeRow(ctx, plan.columns ?? [], row, serialization);
    }
  } finally {
    rows.close();
    meter.charged = [];
  }
  const executionMs = clock.monotonicMs() - begin - planningMs;
  return { plan, analysis: { planningMs, executionMs, rows: count, usage, meter, serialization } };
}
