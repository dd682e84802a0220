/**
 * Runs a transaction's deferred constraint checks and triggers, at COMMIT or when SET CONSTRAINTS makes them immediate.
 */
import type { Steps } from '../../../base/steps.ts';
import { ReferentialWork } from '../../exec/constraints/referential-work.ts';
import { execPorts, lockOptions } from '../run/execution.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { restarting } from '../run/statement-restart.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';

export function* checkDeferred(
  ctx: SessionContext,
  block: TransactionBlock,
  isCommitting: boolean,
): Steps<void> {
  // Loop, because the triggers may queue more deferred events.
  for (;;) {
    const due = block.deferred.take(isCommitting);
    if (due === undefined) return;
    const check = (): Steps<void> =>
      withReferentialWork(ctx, block, (work) => ctx.routines.around([], work.fireDeferred(due)));
    if (!ctx.routines.isRunning) ctx.sequences.begin(sequenceNames(ctx));
    yield* restarting(ctx, check, { isWriting: true });
    if (ctx.sequences.isInUse) yield* ctx.sequences.end();
  }
}

/**
 * Provides foreign key and trigger processing for a statement without a plan. Its memory and spill files are released
 * when `use` ends.
 */
export function* withReferentialWork<T>(
  ctx: SessionContext,
  block: TransactionBlock,
  use: (work: ReferentialWork) => Steps<T>,
): Steps<T> {
  const { txn, isExplicit: isInBlock } = block;
  const memory = ctx.keptMemory.forStatement();
  const work = new ReferentialWork({
    ...execPorts(ctx),
    tally: ctx.tally,
    memory,
    txn,
    lock: lockOptions(ctx),
    isInBlock,
    ctx: new SessionEvalContext(ctx),
    tables: ctx.related,
    newRowId: () => ctx.shared.kv.uniqueInt(),
  });
  try {
    return yield* use(work);
  } finally {
    memory.end();
  }
}
