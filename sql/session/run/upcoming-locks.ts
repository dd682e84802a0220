/**
 * Predicts the locks of the single-row statements that a client has pipelined in a transaction block, so that one
 * request can take them (cluster/gateway/locks/lock-ahead.ts). Each statement runs without its session, up to its lock
 * request. It can therefore have no effect, and one that needs a sequence or random numbers ends the prediction.
 */
import type { Key } from '../../../base/span.ts';
import { run } from '../../../base/steps.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { KvTxn, LockOptions, TableFence, UpcomingLock } from '../../../base/kv/kv-client.ts';
import { ProgramTxn, notInProgram, suspendForever } from '../../../base/kv/program-txn.ts';
import type { Execution } from '../../plan/execution.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { gatewayProgramContext } from '../evaluation/no-session.ts';
import type { UpcomingStatement } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { executionOf } from './execution.ts';
import { readyPlanFor } from './prepared-statement.ts';
import { rowRouteOf } from './statement-route.ts';

/** The prediction looks at no more statements than this, including those that only read. */
const STATEMENTS_MAX = 64;

/** Yields the lock requests of the statements in order, and stops at the first statement that it cannot predict. */
export function* upcomingLocks(
  ctx: SessionContext,
  statements: Iterable<UpcomingStatement>,
): Generator<UpcomingLock, void> {
  let reading: SessionEvalContext | undefined;
  let count = 0;
  for (const upcoming of statements) {
    const prepared = ctx.prepared.get(upcoming.statement);
    if (prepared?.description === undefined) return;
    const { description } = prepared;
    const ready = readyPlanFor(prepared, { types: description.parameterTypes }, ctx.settings);
    if (ready === undefined) return;
    const { plan } = ready.known;
    if (rowRouteOf(ctx, plan, { isAlone: false }) !== 'row in the block') return;
    if (++count > STATEMENTS_MAX) return;
    if (plan.isReadOnly) continue;
    if (plan.rowWrite?.kind === 'insert' && plan.rowWrite.usesSequences) return;
    const probe = new LockProbe();
    try {
      reading ??= new SessionEvalContext(ctx);
      const parameters = upcoming.parameters(description, reading);
      const evalContext = gatewayProgramContext(reading);
      const running = runUntilLock(plan, executionOf(ctx, { parameters, evalContext }, probe));
      if (isPromise(running)) running.catch(() => undefined);
    } catch {
      // A real error is reported when the statement runs.
      return;
    }
    if (probe.found === undefined) return;
    yield probe.found;
  }
}

function runUntilLock({ rowWrite, pointRead }: Plan, execution: Execution): unknown {
  if (rowWrite === undefined) return pointRead?.(execution);
  if (rowWrite.kind === 'program') return rowWrite.run(execution);
  // A hidden row id that is drawn here would enter the replay log of the running statement.
  const prepared = rowWrite.prepare({ ...execution, kv: { ...execution.kv, uniqueInt: () => 0n } });
  return thenMaybe(run(prepared), (row) => row?.run(execution));
}

/** A transaction that records the first lock request, and never answers it. */
class LockProbe extends ProgramTxn implements KvTxn {
  found: UpcomingLock | undefined;

  lock(keys: readonly Key[], table: TableFence | undefined, options: LockOptions): Promise<never> {
    const { strength, wait } = options;
    if (table !== undefined && wait === 'block') this.found = { keys, table, strength };
    return suspendForever();
  }

  get(): never {
    return notInProgram();
  }

  getMany(): never {
    return notInProgram();
  }

  put(): never {
    return notInProgram();
  }

  delete(): never {
    return notInProgram();
  }
}
