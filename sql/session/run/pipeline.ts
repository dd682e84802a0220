/**
 * Sends pipelined row programs ahead: autocommit statements that a client has sent without waiting for the responses.
 * When one of them begins, it goes to its leader together with those that follow. The leader applies writes in order
 * (TXN-15), and serves reads at a single point in time. Each later statement finds its outcome here when its turn
 * comes.
 *
 * Invariant: if the request for one statement has no effect, neither has that for any later one. Such a statement runs
 * as if it were not pipelined, and the next one starts a new batch. The client sees no difference other than latency.
 */
import { must } from '../../../base/assert.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { Suspended } from '../../exec/evaluation-wait.ts';
import { programFrame } from '../../plan/frame.ts';
import type { ChangeProgram } from '../../plan/programs/change-program.ts';
import type { ReadProgram } from '../../plan/programs/read-program.ts';
import type { LeaderWrite } from '../../programs/bound-programs.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { BoundStatement, PipelineKind } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { readyPlanFor } from './prepared-statement.ts';
import type { ProgramCall, ProgramResult } from './program-runner.ts';
import { bindChange, committed, frameOfCall, writeOf } from './program-runner.ts';
import { translateError } from './statement-failure.ts';
import { ONLY_STATEMENT, countRoute, rowRouteOf } from './statement-route.ts';
import { anyPartitionPlan, cachedPartitionPlan } from './partition-plans.ts';
import { checkedRead } from '../../../base/kv/revocations.ts';
import { TS_MAX } from '../../../base/timestamp.ts';

/** Completes a statement whose request has been answered, or throws its error. */
type Outcome = () => MaybePromise<ProgramResult>;

/** Returns the kind of batch that a prepared statement can join, or undefined if it cannot be batched now. */
export function pipelineKindOf(ctx: SessionContext, statement: string): PipelineKind | undefined {
  return batchable(ctx, { statement, parameters: [] }, anyPartitionPlan)?.kind;
}

function batchable(
  ctx: SessionContext,
  bound: BoundStatement,
  planFor = cachedPartitionPlan,
): (Pick<ProgramCall, 'plan' | 'route'> & { readonly kind: PipelineKind }) | undefined {
  const prepared = ctx.prepared.get(bound.statement);
  if (prepared?.description === undefined || ctx.block !== undefined) return undefined;
  const types = prepared.description.parameterTypes;
  const whole = readyPlanFor(prepared, { types }, ctx.settings)?.known.plan;
  const plan = whole && planFor(ctx, whole, bound.parameters);
  // A refused batch would lose the numbers that it has taken from sequences.
  if (plan === undefined || (plan.program?.kind === 'change' && plan.program.usesSequences))
    return undefined;
  const route = rowRouteOf(ctx, plan, ONLY_STATEMENT);
  if (route === 'latest row') return { plan, route, kind: 'read' };
  const isSent =
    route === 'row at its leader' &&
    !ctx.shared.leaderRuns.spread.has(plan.program as ChangeProgram) &&
    (plan.parents.length === 0 || ctx.shared.kv.admitsWriters(plan.parents) === true);
  return isSent ? { plan, route, kind: 'change' } : undefined;
}

export class Pipeline {
  readonly #ctx: SessionContext;
  readonly #statements: readonly BoundStatement[];
  readonly #outcomes: (Outcome | undefined)[] = [];
  /** Each statement's share of the time that the latest batch took. */
  #shareMs = 0;

  constructor(ctx: SessionContext, statements: readonly BoundStatement[]) {
    this.#ctx = ctx;
    this.#statements = statements;
  }

  /** Returns the result of the statement with this index, or undefined if it has not run and must run alone. */
  *resultOf(index: number): Steps<ProgramResult | undefined> {
    if (this.#outcomes[index] === undefined) yield* this.#send(index);
    const outcome = this.#outcomes[index];
    if (outcome === undefined) return undefined;
    this.#outcomes[index] = undefined;
    const { tracer } = this.#ctx;
    if (tracer !== undefined) tracer.continues = this.#outcomes[index + 1] !== undefined;
    this.#ctx.tracker.addTime(this.#shareMs);
    return yield* wait(outcome());
  }

  *#send(start: number): Steps<void> {
    const ctx = this.#ctx;
    const calls: ProgramCall[] = [];
    // A later statement can already have an error from an earlier batch.
    for (let i = start; i < this.#statements.length && this.#outcomes[i] === undefined; i++) {
      const bound = must(this.#statements[i]);
      const found = batchable(ctx, bound);
      if (found === undefined || found.route !== (calls[0] ?? found).route) break;
      // Each statement is a separate transaction with its own `now()`.
      ctx.time.answered();
      ctx.time.received();
      const evalContext = new SessionEvalContext(ctx);
      calls.push({
        plan: found.plan,
        route: found.route,
        parameters: bound.parameters,
        evalContext,
      });
    }
    if (calls.length < 2) return;
    const { clock, counters } = ctx.shared.env;
    const startMs = clock.monotonicMs();
    const outcomes = yield* calls[0]?.route === 'latest row'
      ? this.#read(calls)
      : this.#write(calls);
    const count = outcomes.filter((each) => each !== undefined).length;
    if (count === 0) return;
    const ms = clock.monotonicMs() - startMs;
    ctx.tracker.addTime(-ms);
    this.#shareMs = ms / count;
    counters.sqlPipelined += count - 1;
    outcomes.forEach((outcome, i) => (this.#outcomes[start + i] = outcome));
  }

  *#read(calls: readonly ProgramCall[]): Steps<readonly Outcome[]> {
    const ctx = this.#ctx;
    const reads = yield* untilFailure(calls, (call) => {
      const program = call.plan.program as ReadProgram;
      const frame = frameOfCall(ctx, call);
      return wait({ plan: call.plan, program, frame, key: program.keyOf(frame) });
    });
    const gets = reads.flatMap(({ program, key }) =>
      key === undefined ? [] : { key, table: must(program.lookup).fence },
    );
    let values: readonly (Uint8Array | undefined)[] | undefined = [];
    try {
      if (gets.length > 0)
        values = yield* wait(
          checkedRead(ctx.rights, TS_MAX, ctx.shared.kv.latestGets(gets, ctx.signal)),
        );
    } catch (error) {
      if (error instanceof KvError) return [];
      throw error;
    }
    if (values === undefined) return [];
    let next = 0;
    return reads.map(({ plan, program, frame, key }) => {
      const value = key === undefined ? undefined : values[next++];
      return () => {
        ctx.tracker.notePlan(plan);
        countRoute(ctx, 'latest row');
        if (program.lookup === undefined)
          return thenMaybe(program.run(frame), (row) => ({ plan, row }));
        // The frame was made while the first statement of the batch ran, and counts its rows for that one.
        const own = programFrame({ ...frame.execution, tally: ctx.tally });
        const row = key === undefined ? undefined : program.resultOf(key, value, own);
        return thenMaybe(row, (found) => ({ plan, row: found }));
      };
    });
  }

  *#write(calls: readonly ProgramCall[]): Steps<readonly (Outcome | undefined)[]> {
    const ctx = this.#ctx;
    const { kv, leaderRuns } = ctx.shared;
    const writes = yield* untilFailure(calls, (call) => leaderWrite(ctx, call));
    const settled = yield* wait(
      Promise.allSettled(kv.runAllAtLeader(writes, ctx.signal, ctx.advisory.group)),
    );
    return settled.map((each, i): Outcome | undefined => {
      const { plan } = must(calls[i]);
      if (each.status === 'rejected') {
        // A cancel request is cleared when the first statement ends, so its reason must be read now.
        const error = translateError(ctx, each.reason);
        return () => {
          ctx.tracker.notePlan(plan);
          throw error;
        };
      }
      const commit = each.value;
      // A later program may have been refused only because an earlier one was waiting.
      if (
        commit !== undefined ||
        (i === 0 && !ctx.advisory.isInUse && kv.isInOneRange(must(writes[0])))
      )
        leaderRuns.note(plan.program as ChangeProgram, commit !== undefined);
      return (
        commit &&
        (() => {
          ctx.tracker.notePlan(plan);
          return committed(ctx, plan, must(writes[i]), commit);
        })
      );
    });
  }
}

function* leaderWrite(ctx: SessionContext, call: ProgramCall): Steps<LeaderWrite | undefined> {
  const program = call.plan.program as ChangeProgram;
  let args = bindChange(ctx, program, frameOfCall(ctx, call));
  if (args instanceof Suspended) args = yield* args.steps;
  return typeof args === 'object' ? writeOf(ctx, program, args) : undefined;
}

/** Prepares the calls up to the first that cannot be sent. That one reports its error when it runs alone. */
function* untilFailure<T>(
  calls: readonly ProgramCall[],
  prepare: (call: ProgramCall) => Steps<T | undefined>,
): Steps<T[]> {
  const prepared: T[] = [];
  try {
    for (const call of calls) {
      const each = yield* prepare(call);
      if (each === undefined) break;
      prepared.push(each);
    }
  } catch (error) {
    if (!(error instanceof SqlError || error instanceof KvError)) throw error;
  }
  return prepared;
}
