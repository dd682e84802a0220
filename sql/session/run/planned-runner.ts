/**
 * Runs queries and DML. It takes the plan from the cache or the planner, and runs its row program or its operators. A
 * statement can restart individually (statement-restart.ts) until its first row is
 * sent to the sink. After that, only a retry of the whole transaction is possible (statement-retry.ts).
 */
import { BUILT_IN_PLANS, sharesBuiltInPlans } from './catalog-plans.ts';
import { must } from '../../../base/assert.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Query } from '../../parser/ast/ast.ts';
import { hasIndexWithLiterals } from '../../catalog/tables/index-parts.ts';
import { liftLiterals, type LiftedStatement } from '../../parser/literals.ts';
import type { Datum } from '../../types/datum.ts';
import { type SqlType, sameType, containsObjectNames } from '../../types/sql-type.ts';
import type { CursorRows } from './cursor-rows.ts';
import { type PlanKey, type ReadyPlan, planKey } from './plan-cache.ts';
import { HistoricalReads, planForHistoricalSchema } from './historical-reads.ts';
import { type PreparedStatement, readyPlanFor } from './prepared-statement.ts';
import type { Portal } from './portal.ts';
import { RowStream } from './row-stream.ts';
import { Yielder } from '../../exec/operator.ts';
import { RowsOperator } from '../../exec/operators/row-operators.ts';
import type { PreparedDescription } from '../session-api.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { SessionContext, SessionWith, YieldContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { privilegesKey } from '../settings/settings.ts';
import { type DataStatement, restarting } from './statement-restart.ts';
import { type MessageContext, countRoute, planRouteOf, rowRouteOf } from './statement-route.ts';
import type { Job, RunMode } from './job.ts';
import type { Plan, PlanRequest } from '../../plan/statement-planner.ts';
import { type PlannedStatement, plannedOf } from '../../parser/planned-statement.ts';
import type { StatementNames } from '../catalog/planner-names.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';
import { inStages } from './long-texts.ts';
import { kindType, liftedValues } from './lifted-literals.ts';
import type { Variables } from '../../binder/variables.ts';
import { withNames } from './binding.ts';
import { checkReadOnly, openPlan } from './open-plan.ts';
import { sizedSteps } from '../../parser/statement-size.ts';
import type { BoundParameters, WithValues } from './bound-parameters.ts';
import { NO_PARAMETERS, fit, withValues } from './bound-parameters.ts';
import { ownsDraws } from '../conflicts/newer-rows.ts';
import { respond, runProgram, type ProgramResult } from './program-runner.ts';
import { cachedPartitionPlan, keyOfNewPlan, partitionsOf } from './partition-plans.ts';
import { genericSample, variantOf, cachedVariantOf } from './variant-plans.ts';
import { openAsCursor } from './open-cursor.ts';

export interface Source {
  readonly text: string;
  declaredTypes: readonly (SqlType | undefined)[];
  /** Offset of the statement in `text`, which may contain several statements. Defaults to 0. */
  readonly start?: number | undefined;
  /** Variables of the routine that contains the statement. */
  readonly variables?: Variables | undefined;
  /** True for the query of DECLARE CURSOR. */
  readonly isCursor?: boolean | undefined;
  /** True to get a plan that stays valid if the role or the settings change between its rows. */
  readonly isSuspending?: boolean | undefined;
  /** Set to get a partition plan. `key` must then be that plan's key. */
  readonly partitions?: PlanRequest['partitions'];
  /** The plan cache key. It is computed on first lookup, and reused while the search path is unchanged. */
  key?: PlanKey | undefined;
}

/** A plan with parameter values that were decoded for it. */
export type Executable = WithValues<Plan>;

/** A statement that is ready to run. `plan` is a function because a restart may have to plan again. */
interface Planned {
  readonly plan: () => Steps<Executable>;
  readonly past: HistoricalReads | undefined;
}

/** The generic plan of a statement, and the variant of it that an execution uses. */
export interface SharedPlans {
  readonly source: Source;
  readonly statement: PlannedStatement;
  readonly generic: Executable;
  readonly chosen: Executable;
}

/** Planner inputs that keep a plan from being cached as the statement's generic plan. */
export interface PlannedOnce extends Pick<
  PlanRequest,
  'values' | 'sample' | 'instruments' | 'partitions'
> {
  /** The table that CREATE TABLE AS has created. Unqualified names skip it. */
  readonly newTableId?: number;
}

/** The parts of a job that are needed to evaluate its AS OF SYSTEM TIME clauses. */
type AsOfJob = Pick<Job, 'text' | 'parsed' | 'parameters'>;

interface Start extends Planned, DataStatement<Opened | ProgramResult> {
  messageContext: MessageContext;
  /** Whether the most recent plan modifies data. */
  isWriting: boolean;
  /** True for a client's statement if the transaction drew no sequence number or clock reading before it. */
  readonly ownsDraws: boolean;
}

type Instead<T> = (executable: Executable) => Steps<T | undefined>;

/** A statement that has started, with the stream of its rows. */
export interface Opened {
  readonly rows: RowStream;
  readonly columns: readonly ResultColumn[] | undefined;
  readonly plan: Plan;
}

export class PlannedRunner {
  readonly #ctx: SessionContext;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
  }

  *run(job: Job, statement: PlannedStatement, mode: RunMode): Steps<string | undefined> {
    const { portal } = job;
    if (portal === undefined) return yield* this.#runLifted(job, statement, mode);
    if (portal.isDone) return finishedPortal(portal);
    portal.isRunning = true;
    try {
      if (portal.rows === undefined) {
        // Outside a transaction block, the Sync that follows closes the portal. No rows are fetched later.
        const isLastFetch = mode.maxRows > 0 && mode.isAlone && this.#ctx.block === undefined;
        const opening = isLastFetch ? { ...mode, maxRows: 0 } : mode;
        const opened = yield* this.#openPortal(portal, statement, opening, this.#asProgram(mode));
        if ('row' in opened) return yield* wait(respond(opened, mode.sink, mode.maxRows, portal));
        if (opened.plan.cursorKeys.length === 0) portal.open(opened);
        else yield* openAsCursor(this.#ctx, portal, opened, 'no');
      }
      const rows = must(portal.rows);
      if (portal.columns !== undefined) mode.sink.columns(portal.columns);
      if (portal.cursor !== undefined) return yield* runCursor(rows, portal.cursor, mode);
      if (!(yield* rows.send(mode.sink, mode.maxRows))) {
        mode.sink.suspended();
        return undefined;
      }
      portal.isDone = true;
      rows.close();
      return rows.tag();
    } finally {
      portal.isRunning = false;
    }
  }

  /** Starts the query of a portal that was bound but not executed, for FETCH. */
  *openPortal(portal: Portal, mode: RunMode): Steps<Opened> {
    if (portal.programPlan !== undefined) return exhausted(this.#ctx, portal.programPlan);
    const { parsed } = portal.prepared;
    const statement = parsed === undefined ? undefined : plannedOf(parsed.statement);
    if (statement?.kind !== 'query') throw notRunnable(portal.name);
    return yield* this.#openPortal(portal, statement, { ...mode, maxRows: 1 });
  }

  /** Returns the function that runs a plan's row program, if it has one and a route for it. */
  #asProgram(mode: RunMode): Instead<ProgramResult> {
    const ctx = this.#ctx;
    return ({ plan, parameters }) => {
      const route = ctx.isInRoutine ? undefined : rowRouteOf(ctx, plan, mode);
      if (route === undefined) return wait(undefined);
      return runProgram(ctx, { plan, parameters, route, evalContext: new SessionEvalContext(ctx) });
    };
  }

  #openPortal<T extends ProgramResult = never>(
    portal: Portal,
    statement: PlannedStatement,
    mode: RunMode,
    instead?: Instead<T>,
  ): Steps<Opened | NoInfer<T>> {
    const { prepared, parameters } = portal;
    const { text, parsed } = prepared;
    const past = parsed && this.historicalReadsOf({ text, parsed, parameters });
    const plan = (): Steps<Executable> =>
      mode.maxRows > 0
        ? this.#planSuspending(portal, statement, past, mode.maxRows)
        : this.#planPrepared(portal, statement, past);
    return this.start({ plan, past }, mode, instead);
  }

  /**
   * The client may run SET ROLE while the portal is suspended, so lookup functions must remain calls. It may also
   * change rows that the query has locked but not yet returned, which a cursor skips.
   */
  *#planSuspending(
    portal: Portal,
    statement: PlannedStatement,
    past: HistoricalReads | undefined,
    maxRows: number,
  ): Steps<Executable> {
    const usual = yield* this.#planPrepared(portal, statement, past);
    const isCursor = mayLockUnfetchedRows(statement, usual.plan, maxRows);
    if (!isCursor && usual.plan.hasInlinedLookups !== true) return usual;
    const { text, declaredTypes } = portal.prepared;
    const source = { text, declaredTypes, isCursor, isSuspending: true };
    return yield* this.#planCursor(source, statement, portal.parameters, past);
  }

  *openCursor(job: Job, query: Query, mode: RunMode): Steps<Opened> {
    const source = { ...partOf(job), isCursor: true };
    const past = this.historicalReadsOf(job);
    const { cursorPlan, parameters } = job;
    const plan = (): Steps<Executable> =>
      cursorPlan === undefined || past !== undefined
        ? this.#planCursor(source, query, parameters, past)
        : withValues(source, parameters, cursorPlan);
    return yield* this.start({ plan, past }, { ...mode, maxRows: 1 });
  }

  *#planCursor(
    source: Source,
    query: PlannedStatement,
    bound: BoundParameters,
    past: HistoricalReads | undefined,
  ): Steps<Executable> {
    const generic = yield* withValues(source, bound, () => this.plan(source, query, past));
    return past === undefined ? yield* this.variant(source, query, generic) : generic;
  }

  /** Plans the query of CREATE TABLE AS without running it. `runPart` later runs the statement that fills the table. */
  *planPart(job: Job, statement: PlannedStatement, once?: PlannedOnce): Steps<Plan> {
    const source = partOf(job);
    const plan = (): Steps<Plan> => this.planNow(job, statement, source, once);
    return (yield* withValues(source, job.parameters, plan)).plan;
  }

  /** Runs a statement derived from the job's own, such as the INSERT of CREATE TABLE AS. Returns the command tag. */
  *runPart(job: Job, statement: PlannedStatement, mode: RunMode, once: PlannedOnce): Steps<string> {
    const past = this.historicalReadsOf(job);
    // `once` bypasses the plan cache, where this text is the key of the query's plan.
    const source = partOf(job);
    const plan = (): Steps<Executable> =>
      withValues(source, job.parameters, () => this.plan(source, statement, past, once));
    const { rows } = yield* this.start({ plan, past }, { ...mode, maxRows: 0 });
    const tag = rows.tag(0);
    rows.close();
    return tag;
  }

  *#planPrepared(
    { prepared, parameters: bound }: Pick<Portal, 'prepared' | 'parameters'>,
    statement: PlannedStatement,
    past: HistoricalReads | undefined,
  ): Steps<Executable> {
    const isShared = past === undefined && this.#ctx.block?.catalog.isPrivate !== true;
    const ready = isShared ? readyPlanFor(prepared, bound, this.#ctx.settings) : undefined;
    let generic =
      ready === undefined
        ? yield* this.#planAgain(prepared, bound, statement, past)
        : { plan: ready.known.plan, parameters: bound.values };
    if (generic.plan.choosePartition !== undefined)
      generic = yield* this.#planPartition(prepared, statement, generic);
    if (past !== undefined) return generic;
    const cached = cachedVariantOf(this.#ctx, generic.plan, generic.parameters);
    const shared = cached
      ? withVariant(generic, cached)
      : yield* this.variant(prepared, statement, generic);
    return needsCustomPlan(statement, shared)
      ? yield* this.#planCustom(prepared, statement, shared)
      : shared;
  }

  /** Returns the variant of a generic plan for the execution's values. */
  *variant(source: Source, statement: PlannedStatement, generic: Executable): Steps<Executable> {
    const { partitions } = generic.plan;
    const plan = yield* variantOf(this.#ctx, generic.plan, generic.parameters, {
      plan: (sample) => this.plan(source, statement, undefined, { sample, partitions }),
      isCached: () => source.variables === undefined && this.#ctx.block?.catalog.isPrivate !== true,
    });
    return withVariant(generic, plan);
  }

  #planCustom(
    prepared: Source,
    statement: PlannedStatement,
    generic: Executable,
  ): Steps<Executable> {
    const once = { values: generic.parameters, partitions: generic.plan.partitions };
    return planLike(generic, prepared, (source) => this.plan(source, statement, undefined, once));
  }

  *#planAgain(
    prepared: PreparedStatement,
    bound: BoundParameters,
    statement: PlannedStatement,
    past: HistoricalReads | undefined,
  ): Steps<Executable> {
    const made = yield* withValues(prepared, bound, () => this.plan(prepared, statement, past));
    const { description } = prepared;
    if (description !== undefined && !hasSameColumns(description, made.plan)) {
      throw new SqlError(
        SQLSTATE.FEATURE_NOT_SUPPORTED,
        'cached plan must not change result type',
        { routine: 'RevalidateCachedQuery' },
      );
    }
    const ready = this.#readyPlanOf(prepared);
    if (ready?.known.plan !== made.plan) return made;
    prepared.ready = ready;
    this.#ctx.kept.unnamed.note(prepared);
    return made;
  }

  /** Returns the partition plan for an execution of the cached plan of `source`, or else `whole` itself. */
  *#planPartition(
    source: Source,
    statement: PlannedStatement,
    whole: Executable,
  ): Steps<Executable> {
    const { parameters } = whole;
    const known = cachedPartitionPlan(this.#ctx, whole.plan, parameters);
    if (known !== whole.plan) return { plan: known, parameters };
    const partitions = partitionsOf(this.#ctx, known, parameters);
    const { text, start, declaredTypes, key: own } = source;
    if (!partitions || !own || this.#readyPlanOf(source)?.known.plan !== known) return whole;
    const keyText = keyOfNewPlan(known, own.text, partitions);
    if (keyText === undefined) return whole;
    const key = { searchPath: own.searchPath, text: keyText };
    const plan = yield* this.plan({ text, start, declaredTypes, partitions, key }, statement);
    // After a schema change, the new plan may have other parameter types or result columns.
    return this.#readyPlanOf(source)?.known.plan === known ? { plan, parameters } : whole;
  }

  /** Returns the cache entry of a statement that has just been planned, or undefined if its plan was not cached. */
  #readyPlanOf({ key }: Source): ReadyPlan | undefined {
    const { kept, block } = this.#ctx;
    if (key === undefined || block?.catalog.isPrivate === true) return undefined;
    const known = kept.plans.get(key.text);
    return known && { known, searchPath: key.searchPath };
  }

  /**
   * Returns a plan for the statement. The plan is cached unless it depends on something private to this transaction or
   * execution.
   */
  *plan(
    source: Source,
    statement: PlannedStatement,
    past?: HistoricalReads,
    once?: PlannedOnce,
  ): Steps<Plan> {
    const { shared, settings, block } = this.#ctx;
    const then = past?.all ?? [];
    const { searchPath } = settings.config;
    if (source.key?.searchPath !== searchPath) {
      const text = planKey(source, searchPath, privilegesKey(settings.config));
      source.key = { searchPath, text };
    }
    const key = source.key.text;
    const isPrivate = (isBuiltIn: boolean): boolean =>
      once !== undefined ||
      source.variables !== undefined ||
      (block?.catalog.isPrivate === true && !(isBuiltIn && sharesBuiltInPlans(block.catalog))) ||
      then.some(({ catalog }) => catalog.isPrivate);
    const known = isPrivate(true) ? undefined : this.#ctx.kept.plans.get(key);
    if (known !== undefined && !isPrivate(BUILT_IN_PLANS.has(known.plan))) return known.plan;
    const ctx = this.#ctx;
    const { text, isCursor, isSuspending, variables, partitions } = source;
    const evalContext = new SessionEvalContext(ctx);
    const { statisticsOf } = shared.catalogCache;
    const request = {
      text,
      statement,
      evalContext,
      isCursor,
      isSuspending,
      variables,
      statisticsOf,
      partitions,
      ...once,
      sample: once?.sample ?? genericSample(ctx),
    };
    const planning = function* (catalog: StatementNames): Steps<Plan> {
      const parameterTypes = variables?.types ?? (yield* catalog.declared(source.declaredTypes));
      const work = shared.planner.plan({
        ...request,
        parameterTypes,
        catalog,
        privileges: catalog,
      });
      return yield* inStages(ctx, text, work);
    };
    const planned = yield* sizedSteps(withNames(ctx, planning, then, once?.newTableId));
    const { value: plan, names } = planned.value;
    shared.env.counters.sqlPlans++;
    if (names.areBuiltIn) BUILT_IN_PLANS.add(plan);
    if (!isPrivate(names.areBuiltIn) && names.isCurrent)
      ctx.kept.plans.set(key, plan, names.others, planned.bytes, ctx);
    return plan;
  }

  /**
   * Plans a statement to describe it. If it has parameters, an AS OF SYSTEM TIME clause may depend on them, so the
   * current schema is used.
   */
  describe(prepared: PreparedStatement, statement: PlannedStatement): Steps<Plan> {
    const { text, parsed } = prepared;
    return parsed === undefined || parsed.parameterCount > 0
      ? this.plan(prepared, statement)
      : this.planNow({ text, parsed, parameters: NO_PARAMETERS }, statement, prepared);
  }

  /** Returns a plan that will be inspected but not run. */
  *planNow(
    job: AsOfJob,
    statement: PlannedStatement,
    source: Source,
    once?: PlannedOnce,
  ): Steps<Plan> {
    const past = this.historicalReadsOf(job);
    try {
      return yield* planForHistoricalSchema(past, () => this.plan(source, statement, past, once));
    } finally {
      past?.close();
    }
  }

  /**
   * Opens the statement's historical reads, which the caller must close. Returns undefined if it has no AS OF SYSTEM
   * TIME clause.
   */
  historicalReadsOf({ text, parsed, parameters }: AsOfJob): HistoricalReads | undefined {
    if (parsed.asOf === undefined) return undefined;
    const source = { text, parameters: parameters.values, parameterTypes: parameters.types };
    return new HistoricalReads(this.#ctx, parsed.asOf, source);
  }

  /**
   * Runs a statement that has no portal. Its literals are lifted into parameters if possible, so that similar
   * statements share a plan.
   */
  *#runLifted(job: Job, statement: PlannedStatement, mode: RunMode): Steps<string | undefined> {
    const past = this.historicalReadsOf(job);
    const plan = (): Steps<Executable> => this.#planJob(job, statement, past);
    const opened = yield* this.start({ plan, past }, mode, this.#asProgram(mode));
    if ('row' in opened) return yield* wait(respond(opened, mode.sink, mode.maxRows, undefined));
    const { rows, columns } = opened;
    try {
      if (columns !== undefined) mode.sink.columns(columns);
      yield* rows.send(mode.sink, 0);
      return rows.tag();
    } finally {
      rows.close();
    }
  }

  /** Each attempt decodes the lifted literals again, because its plan may infer other types for them (TXN-28). */
  *#planJob(
    job: Job,
    statement: PlannedStatement,
    past: HistoricalReads | undefined,
  ): Steps<Executable> {
    const { text, parsed, prepared, parameters } = job;
    if (prepared !== undefined)
      return yield* this.#planPrepared({ prepared, parameters }, statement, past);
    const lifted = liftLiterals(text.slice(parsed.start, parsed.end));
    const shared = lifted && (yield* this.liftedPlan(lifted, past));
    if (shared !== undefined) return shared.chosen;
    const source = sourceOf(job);
    const whole = {
      plan: yield* this.plan(source, statement, past),
      parameters: parameters.values,
    };
    // A text with literals is unlikely to recur, so a second plan for it would not pay.
    const generic =
      whole.plan.choosePartition && !lifted
        ? yield* this.#planPartition(source, statement, whole)
        : whole;
    return generic.plan.classify && !past
      ? yield* this.variant(source, statement, generic)
      : generic;
  }

  /**
   * Plans a statement whose literals were lifted. Returns undefined if it must run as written, which also gives an
   * error its correct message and position.
   */
  *liftedPlan(
    lifted: LiftedStatement,
    past: HistoricalReads | undefined,
  ): Steps<SharedPlans | undefined> {
    const source: Source = {
      text: lifted.text,
      declaredTypes: Array.from(lifted.kinds, kindType),
    };
    try {
      const [parsed] = this.#ctx.shared.statements.parse(lifted.text);
      const statement = parsed === undefined ? undefined : plannedOf(parsed.statement);
      if (statement === undefined) return undefined;
      const plan = yield* this.plan(source, statement);
      if (plan.program === undefined && plan.tables.some(hasIndexWithLiterals)) return undefined;
      // Parsing a literal that names an object, such as a `regclass`, may have to wait for the catalog.
      if (plan.parameterTypes.some(containsObjectNames)) return undefined;
      // Under a historical schema, a literal may have a different type.
      if (past !== undefined && !(yield* past.matchesSchema(plan))) return undefined;
      const evalContext = new SessionEvalContext(this.#ctx);
      const parameters = liftedValues(lifted, plan.parameterTypes, evalContext);
      const ready = this.#readyPlanOf(source);
      if (ready !== undefined && parsed?.cutNames === undefined) {
        this.#ctx.kept.programTexts.note(lifted, ready);
      }
      const whole = { plan, parameters };
      const generic = plan.choosePartition
        ? yield* this.#planPartition(source, statement, whole)
        : whole;
      const chosen = generic.plan.classify
        ? yield* this.variant(source, statement, generic)
        : generic;
      return chosen.plan.prefersCustomPlan ? undefined : { source, statement, generic, chosen };
    } catch (error) {
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  }

  /**
   * Runs a statement until its first rows are available. With a row limit, other statements may run before the
   * remaining rows are fetched. If `instead` returns a result, the operators do not run.
   */
  start<T extends ProgramResult = never>(
    statement: Planned,
    mode: RunMode,
    instead?: Instead<T>,
  ): Steps<Opened | NoInfer<T>> {
    const { plan, past } = statement;
    const start: Start = {
      plan,
      past,
      messageContext: { isAlone: mode.isAlone, isSuspending: mode.maxRows > 0 },
      isWriting: false,
      ownsDraws: ownsDraws(this.#ctx),
      discard: closeRows,
    };
    const steps = restarting<Opened | T>(this.#ctx, () => this.#attempt(start, instead), start);
    return past === undefined ? steps : closingOnError(past, steps);
  }

  *#attempt<T>(start: Start, instead: Instead<T> | undefined): Steps<Opened | T> {
    const ctx = this.#ctx;
    for (;;) {
      const { past } = start;
      const executable = yield* start.plan();
      const { plan, parameters } = executable;
      if (past !== undefined && !(yield* past.matchesSchema(plan))) continue;
      start.isWriting = !plan.isReadOnly;
      if (ctx.statement && !ctx.isInRoutine && !past && !start.messageContext.isSuspending)
        ctx.statement.running = executable;
      if (ctx.tally !== undefined && !ctx.isInRoutine) ctx.tracker.notePlan(plan);
      const result =
        past === undefined && plan.program ? instead && (yield* instead(executable)) : undefined;
      if (result !== undefined) return result;
      const { messageContext } = start;
      const route = planRouteOf(ctx, plan, messageContext);
      if (route !== 'latest read' && ctx.block === undefined) {
        const { isAlone } = messageContext;
        const mayPresume = isAlone && plan.mayPresume && !ctx.isInRoutine;
        ctx.beginBlock(false, {
          isQuery: isAlone && plan.isReadOnly,
          callsVolatile: plan.calls === 'volatile',
          mayPresume,
        });
      }
      checkReadOnly(ctx, plan);
      const rows = yield* this.#open(plan, parameters, start);
      if (rows !== undefined) {
        countRoute(ctx, route);
        if (past !== undefined) rows.onClose = () => past.close();
        return { rows, columns: plan.columns, plan };
      }
      start.messageContext = { ...messageContext, needsSnapshot: true };
    }
  }

  #open(plan: Plan, parameters: readonly Datum[], start: Start): Steps<RowStream | undefined> {
    const { messageContext, past } = start;
    const ctx = this.#ctx;
    const use = plan.isReadOnly ? 'query' : plan.mayPresume ? 'insert' : 'change';
    ctx.sequences.begin(sequenceNames(ctx), use);
    ctx.advisory.beginStatement();
    return openPlan(ctx, plan, {
      parameters,
      past,
      ownsDraws: start.ownsDraws,
      isSuspending: messageContext.isSuspending,
    });
  }
}

/** Whether a query locks rows, and may have more than the `maxRows` that the client fetches first. */
function mayLockUnfetchedRows(statement: PlannedStatement, plan: Plan, maxRows: number): boolean {
  if (statement.kind !== 'query' || plan.lockingRel === undefined) return false;
  const { limit } = statement;
  const fits = limit?.kind === 'number' && Number(limit.text) <= maxRows;
  return !fits && !plan.hasChangesWithin && plan.program === undefined;
}

function withVariant(generic: Executable, plan: Plan): Executable {
  const isUsable = plan !== generic.plan && fit(generic.plan.parameterTypes, plan.parameterTypes);
  return isUsable ? { plan, parameters: generic.parameters } : generic;
}

export function cachedPlanOf({ settings, kept }: SessionContext, source: Source): Plan | undefined {
  const { config } = settings;
  return kept.plans.get(planKey(source, config.searchPath, privilegesKey(config)))?.plan;
}

export function needsCustomPlan(
  { kind }: PlannedStatement,
  { plan, parameters }: Executable,
): boolean {
  return plan.prefersCustomPlan && kind === 'query' && parameters.length > 0;
}

function closeRows(result: Opened | ProgramResult): void {
  if ('rows' in result) result.rows.close();
}

function* closingOnError<T>(past: HistoricalReads, steps: Steps<T>): Steps<T> {
  try {
    return yield* steps;
  } catch (error) {
    past.close();
    throw error;
  }
}

/** Plans a statement once more, with the parameter types and values of an earlier plan. */
export function planLike(
  { plan, parameters: values }: Executable,
  { text, start, variables }: Source,
  make: (source: Source) => Steps<Plan>,
): Steps<Executable> {
  const types = plan.parameterTypes;
  const source = { text, start, variables, declaredTypes: types };
  return withValues(source, { values, types }, () => make(source));
}

/** Returns the planning source for a statement of a Query message, with its literals as written. */
export function sourceOf({ text, parsed, variables }: Job): Source {
  return { text, start: parsed.start, declaredTypes: [], variables };
}

/** Returns the planning source for a statement embedded in another, such as the query of DECLARE. */
function partOf(job: Job): Source {
  const { text, start, declaredTypes } = { start: 0, ...(job.prepared ?? sourceOf(job)) };
  return { text, start, declaredTypes, variables: job.variables };
}

/** Handles an Execute message for a portal that is used as a cursor. */
function* runCursor(
  rows: RowStream,
  cursor: CursorRows,
  { sink, maxRows }: RunMode,
): Steps<string | undefined> {
  const count = maxRows === 0 ? 'all' : maxRows;
  const done = yield* cursor.fetch({ direction: 'forward', count }, sink);
  if (done !== count) return rows.tag(done);
  sink.suspended();
  return undefined;
}

function notRunnable(name: string): SqlError {
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, `portal "${name}" cannot be run`);
}

/** Returns the command tag for a portal that is executed again after it has completed. It returns no rows. */
function finishedPortal({ name, prepared, rows, programPlan }: Portal): string {
  if (prepared.description?.columns === undefined) {
    throw notRunnable(name);
  }
  return rows?.tag().replace(/\d+$/, '0') ?? emptyTag(programPlan);
}

function emptyTag(plan: Plan | undefined): string {
  return plan?.program?.tag(0) ?? 'SELECT 0';
}

/** Returns the remaining rows of a statement that has run as a row program. There are none. */
function exhausted(ctx: YieldContext & SessionWith<'keptMemory'>, plan: Plan): Opened {
  const running = { rows: new RowsOperator([]), tag: () => emptyTag(plan) };
  const rows = new RowStream(running, ctx.keptMemory.forStatement(), new Yielder(ctx));
  return { rows, columns: plan.columns, plan };
}

/**
 * Checks that the plan has the columns that were described to the client at prepare time. The client does not receive
 * them again.
 */
export function hasSameColumns(
  { columns: before }: Pick<PreparedDescription, 'columns'>,
  { columns }: Plan,
): boolean {
  if (before?.length !== columns?.length) return false;
  return (before ?? []).every((column, i) => {
    const now = columns?.[i];
    return now !== undefined && now.name === column.name && sameType(now.type, column.type);
  });
}
