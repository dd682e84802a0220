/**
 * Predicts the locks of the row programs that a client has pipelined in a transaction block, so that one request can
 * take them (cluster/gateway/locks/lock-ahead.ts). Their keys are computed without the session. That can have no
 * effect, and a statement that needs a sequence or random numbers ends the prediction.
 */
import type { UpcomingLock } from '../../../base/kv/kv-txn.ts';
import { programFrame } from '../../plan/frame.ts';
import { programContext } from '../../programs/no-session.ts';
import type { UpcomingStatement } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { executionOf } from './execution.ts';
import { readyPlanFor } from './prepared-statement.ts';
import { rowRouteOf } from './statement-route.ts';
import { cachedPartitionPlan } from './partition-plans.ts';
import type { Datum } from '../../types/datum.ts';
import { shareParents } from './open-plan.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The prediction looks at no more statements than this, including those that only read. */
const STATEMENTS_MAX = threshold('upcoming-locks.STATEMENTS_MAX', 64, 1);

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
    if (++count > STATEMENTS_MAX.value) return;
    let { plan } = ready.known;
    let lock: UpcomingLock | undefined;
    try {
      let parameters: readonly Datum[] | undefined;
      if (plan.choosePartition !== undefined) {
        parameters = upcoming.parameters(description, (reading ??= new SessionEvalContext(ctx)));
        plan = cachedPartitionPlan(ctx, plan, parameters);
      }
      if (rowRouteOf(ctx, plan, { isAlone: false }) !== 'row in the block') return;
      if (plan.isReadOnly) continue;
      reading ??= new SessionEvalContext(ctx);
      parameters ??= upcoming.parameters(description, reading);
      const evalContext = programContext(
        reading,
        reading.offloader !== undefined,
        reading.clusterVersion,
      );
      lock = plan.program?.upcomingLock(
        programFrame(executionOf(ctx, { parameters, evalContext })),
      );
    } catch {
      // A real error is reported when the statement runs.
      return;
    }
    if (lock === undefined || lock.keys.length === 0) return;
    if (plan.parents.length > 0) {
      if (ctx.shared.kv.admitsWriters(plan.parents) !== true) return;
      void shareParents(ctx, plan);
    }
    yield lock;
  }
}
