/**
 * Decides which single-row autocommit statements can be sent to their leader as a batch, and runs the batch.
 * pipeline.ts reports the results to the client in order.
 *
 * Invariant: if one statement does not complete, no later one does. The leader guarantees this for writes (TXN-15).
 * Reads have no effects, so the results after a failed read are simply discarded.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import type { KvTxn } from '../../../base/kv/kv-client.ts';
import type { Execution } from '../../plan/execution.ts';
import type { PlannedInsert } from '../../plan/statement-planner.ts';
import type { LeaderWrite } from './row-program.ts';
import { checkedInsertOf } from './row-program.ts';
import { executionOf } from './execution.ts';
import { BatchedReads } from './batched-reads.ts';
import type { PipelineOutcome } from './pipeline.ts';
import type { PointCall } from './point-runner.ts';
import { pointCallOf, pointProgramOf } from './point-runner.ts';
import type { BoundStatement, PipelineKind } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { RowRoute } from './statement-route.ts';
import { ONLY_STATEMENT, countRoute } from './statement-route.ts';
import { rowsOfTag } from '../stats/statement-tracker.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { parametersOf } from './extended-protocol.ts';

/** The routes that can be batched. */
const KINDS: Readonly<Partial<Record<RowRoute, PipelineKind>>> = {
  'latest row': 'read',
  'row at its leader': 'change',
};

export class PipelinedPoints {
  readonly #ctx: SessionContext;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
  }

  /** Returns the kind of batch that a prepared statement can join, or undefined if it cannot be batched now. */
  kindOf(statement: string): PipelineKind | undefined {
    const call = this.#callOf({ statement, parameters: [] });
    return call && KINDS[call.route];
  }

  #callOf(bound: BoundStatement): PointCall | undefined {
    const ctx = this.#ctx;
    const prepared = ctx.prepared.get(bound.statement);
    if (prepared?.description === undefined || ctx.block !== undefined) return undefined;
    const parameters = parametersOf(prepared, bound);
    const call = pointCallOf(ctx, { prepared, parameters }, ONLY_STATEMENT, 0);
    const write = call?.plan.rowWrite;
    // A refused batch would lose the numbers that it has taken from sequences.
    return write?.kind === 'insert' && write.usesSequences ? undefined : call;
  }

  /** Runs a batch of statements of one kind. Never rejects. */
  async runBatched(statements: readonly BoundStatement[]): Promise<readonly PipelineOutcome[]> {
    const calls: PointCall[] = [];
    for (const statement of statements) {
      const call = this.#callOf(statement);
      // The route may have changed since `kindOf`, for example if the leader has refused the statement in the meantime.
      if (call === undefined || KINDS[call.route] === undefined) break;
      if (call.route !== (calls[0] ?? call).route) break;
      calls.push(call);
    }
    const [first] = calls;
    if (first === undefined) return [];
    const isReading = KINDS[first.route] === 'read';
    const startMs = this.#ctx.tracker.isEnabled
      ? this.#ctx.shared.env.clock.monotonicMs()
      : undefined;
    const outcomes = isReading ? await this.#reads(calls) : await this.#changes(calls);
    if (startMs !== undefined) this.#count(statements, calls, outcomes, startMs);
    const done = outcomes.filter((each) => each !== undefined && 'tag' in each).length;
    const { counters } = this.#ctx.shared.env;
    countRoute(this.#ctx, first.route, done);
    counters.sqlStatements += done;
    counters.sqlPipelined += Math.max(0, done - 1);
    return outcomes;
  }

  /** Records statement statistics, dividing the batch's time evenly among its statements. */
  #count(
    statements: readonly BoundStatement[],
    calls: readonly PointCall[],
    outcomes: readonly PipelineOutcome[],
    startMs: number,
  ): void {
    const { prepared, shared, tracker } = this.#ctx;
    const nowMs = shared.env.clock.monotonicMs();
    const time = { nowMs, ms: (nowMs - startMs) / outcomes.length };
    for (const [i, outcome] of outcomes.entries()) {
      const text = prepared.get(must(statements[i]).statement)?.text;
      if (text === undefined || outcome === undefined) continue;
      const { plan } = must(calls[i]);
      if ('tag' in outcome) tracker.countBatched(text, plan, rowsOfTag(outcome.tag), time);
      else tracker.failBatched(text, plan, fromKv(outcome.error), time);
    }
  }

  async #reads(calls: readonly PointCall[]): Promise<readonly PipelineOutcome[]> {
    const ctx = this.#ctx;
    const gathered = new BatchedReads(ctx.shared.kv);
    const reading = calls.map(async ({ plan, parameters }) => {
      const evalContext = this.#evalContext();
      return plan.pointRead?.({ ...executionOf(ctx, { parameters, evalContext }), kv: gathered });
    });
    // Attach the handlers before any `await`, or a read that fails at once would be an unhandled rejection.
    const settling = Promise.allSettled(reading);
    await gathered.send(ctx.signal);
    const settled = await settling;
    const failed = settled.findIndex(({ status }) => status === 'rejected');
    return settled.map((each, i) => {
      if (each.status === 'rejected' || (failed >= 0 && i > failed)) {
        // A cancel request applies only to the running statement and is cleared afterward, so report it now. Any other
        // error is reported when the statement runs again alone.
        const isCancelled = each.status === 'rejected' && i === failed && ctx.signal.aborted;
        return isCancelled ? { error: each.reason as unknown } : undefined;
      }
      return {
        tag: each.value === undefined ? 'SELECT 0' : 'SELECT 1',
        row: each.value,
        columns: must(calls[i]).plan.columns,
      };
    });
  }

  async #changes(calls: readonly PointCall[]): Promise<readonly PipelineOutcome[]> {
    const ctx = this.#ctx;
    const { leaderRuns, kv } = ctx.shared;
    const sent = await run(this.#writesOf(calls));
    if (sent.length === 0 && ctx.signal.aborted) return [{ error: ctx.signal.reason as unknown }];
    const programs = sent.map(({ program }) => program);
    const settled = await Promise.allSettled(kv.runAllAtLeader(programs, ctx.signal));
    return settled.map((each, i): PipelineOutcome => {
      if (each.status === 'rejected') return { error: each.reason as unknown };
      const { rowWrite, columns } = must(calls[i]).plan;
      const write = must(rowWrite);
      // A later program may have been refused only because an earlier one was waiting, so only a refusal of the first
      // counts.
      if (each.value || i === 0) leaderRuns.note(write, each.value);
      if (!each.value) return undefined;
      ctx.noteCommit(must(programs[i]).commitTs);
      ctx.shared.changes.add(write.table.tableId, 1);
      return { tag: write.tag(1), row: columns && sent[i]?.row, columns };
    });
  }

  /**
   * Returns the writes to send, up to the first INSERT that fails. That INSERT reports its error when it runs alone.
   */
  *#writesOf(calls: readonly PointCall[]): Steps<readonly LeaderWrite[]> {
    const writes: LeaderWrite[] = [];
    for (const call of calls) {
      const planned = must(call.plan.rowWrite);
      const write =
        planned.kind === 'program'
          ? pointProgramOf(this.#ctx, call, planned, this.#evalContext())
          : yield* this.#insertOf(call, planned);
      if (write === undefined) break;
      writes.push(write);
    }
    return writes;
  }

  *#insertOf({ parameters }: PointCall, planned: PlannedInsert): Steps<LeaderWrite | undefined> {
    const statement = { parameters, evalContext: this.#evalContext() };
    const executionIn = (txn?: KvTxn): Execution => executionOf(this.#ctx, statement, txn);
    try {
      const row = yield* planned.prepare(executionIn());
      return row && (yield* wait(checkedInsertOf(planned.table, row, executionIn)));
    } catch {
      return undefined;
    }
  }

  /**
   * Creates an evaluation context for one statement of a batch. The statements run concurrently, and each is a separate
   * transaction with its own `now()`.
   */
  #evalContext(): SessionEvalContext {
    const { time } = this.#ctx;
    time.answered();
    time.received();
    return new SessionEvalContext(this.#ctx);
  }
}
