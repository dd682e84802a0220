/** Makes sure that an error does not come from something that the statement has only assumed. */
import { isAbort } from '../../../base/kv/kv-errors.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { confirmSkippedWaits } from '../conflicts/skipped-waits.ts';
import type { SessionContext } from '../state/session-context.ts';

/** The errors of data, constraints, names and routines. */
const DEFINITION_ERRORS = /^(2[23F]|42|P0)/;

/** Returns a conflict instead of an error that an outdated definition (SCHEMA-2) or a skipped wait may have caused. */
export function* confirmedError(ctx: SessionContext, error: unknown): Steps<unknown> {
  try {
    if (!ctx.signal.aborted && !isAbort(error)) yield* wait(confirmSkippedWaits(ctx));
    if (error instanceof SqlError && DEFINITION_ERRORS.test(error.sqlState))
      yield* wait(ctx.rights.confirm(true));
    return error;
  } catch (failure) {
    return failure;
  }
}
