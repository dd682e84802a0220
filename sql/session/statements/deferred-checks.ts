/** Checks what a transaction's deferred constraints have left unchecked: at COMMIT, or once they are deferred no more. */
import type { Steps } from '../../../src/base/steps.ts';
import { ReferentialWork } from '../../exec/referential-work.ts';
import { execPorts, lockOptions } from '../run/execution.ts';
import type { SessionContext } from '../session-context.ts';
import { SessionEvalContext } from '../session-eval-context.ts';
import { restarting } from '../run/statement-restart.ts';
import type { TransactionBlock } from '../transaction-block.ts';
import { sequenceNames } from '../table-lookup.ts';

export function* checkDeferred(
  ctx: SessionContext,
  block: TransactionBlock,
  isCommitting: boolean,
): Steps<void> {
  // NB: what triggers do may leave more.
  for (
    let due = block.deferred.take(isCommitting);
    due.length > 0;
    due = block.deferred.take(isCommitting)
  ) {
    const check = (): Steps<void> =>
      ctx.routines.around([], referentialWork(ctx, block).fireDeferred(due));
    if (!ctx.routines.isRunning) ctx.sequences.begin(sequenceNames(ctx));
    yield* restarting(ctx, check, () => true);
    if (ctx.sequences.isInUse) yield* ctx.sequences.end();
  }
}

export function referentialWork(ctx: SessionContext, block: TransactionBlock): ReferentialWork {
  const { txn, isExplicit: isInBlock } = block;
  return new ReferentialWork({
    ...execPorts(ctx),
    txn,
    lock: lockOptions(ctx),
    isInBlock,
    ctx: new SessionEvalContext(ctx),
    tables: ctx.related,
    newRowId: () => ctx.shared.kv.uniqueInt(),
  });
}
