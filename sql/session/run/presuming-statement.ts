/** Ends a statement that has presumed its checks (TXN-34), so that the client gets the error of the ordinary checks. */
import { wait, type Steps } from '../../../base/steps.ts';
import type { Presumptions } from '../../../base/kv/presumptions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { isStatementError } from '../../exec/triggers/trigger-host.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import { commitBlock } from '../statements/transaction-statements.ts';

/** Throws the violation that would have preceded `error`, if there is one. Foreign keys are checked last. */
export function* throwEarlierViolation(presumptions: Presumptions, error: unknown): Steps<void> {
  if (!(error instanceof SqlError) || !isStatementError(error)) return;
  const isLast = error.sqlState === SQLSTATE.FOREIGN_KEY_VIOLATION;
  yield* wait(presumptions.check(isLast ? 'all' : 'unused'));
}

/** Commits the statement, or only confirms its checks if its portal is suspended. A violation withdraws its rows. */
export function* finishPresuming(
  ctx: SessionContext,
  presumptions: Presumptions,
  sink: ResultSink,
  isComplete: boolean,
): Steps<void> {
  try {
    // A deferred check that is still open has failed once, and would be reported before the presumed ones.
    if (!isComplete || ctx.block?.hasUnchecked === true) yield* wait(presumptions.check('all'));
    if (isComplete) yield* commitBlock(ctx);
  } catch (error) {
    if (isStatementError(error) && !sink.hasSentResults()) sink.discardResults();
    throw error;
  }
}
