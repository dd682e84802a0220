/** Turns an error that ends a client's message into the error that the client gets, and updates the session. */
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { fromKv } from '../../errors/from-kv.ts';
import {
  SqlError,
  isSerializationFailure,
  isStackOverflow,
  statementTooComplex,
} from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { cacheConflictTable, explainConflict } from '../conflicts/conflict-message.ts';
import { blameStaleToken } from '../../coord/fencing/stale-tokens.ts';
import type { SessionContext } from '../state/session-context.ts';
import { abandonBlock } from '../statements/transaction-statements.ts';
import { recordConflict, recordReservationWaits } from '../stats/record-conflict.ts';

export function translateError({ signal, shared }: SessionContext, error: unknown): unknown {
  // The commit detects a write that was planned with a stale schema. Invalidate the descriptor so that a retry plans it
  // again.
  if (error instanceof SchemaMismatch) shared.catalogCache.forget(error.tableId);
  // A statement within the parser's nesting limit can still overflow the stack in a later stage.
  const failure = isStackOverflow(error) ? statementTooComplex() : fromKv(error);
  const isCancelled = failure instanceof SqlError && failure.sqlState === SQLSTATE.QUERY_CANCELED;
  if (isCancelled && signal.aborted && signal.reason instanceof SqlError) return signal.reason;
  return failure;
}

/** Counts the failure, fails or ends the transaction, and returns the error to report. */
export function* failureOf(ctx: SessionContext, thrown: unknown): Steps<unknown> {
  const { block } = ctx;
  // READ-3: a stale sequence number may have caused the error, or appear in it.
  const leaderChange = yield* ctx.sequences.unconfirmed.settle();
  const error = leaderChange === undefined || mayHaveCommitted(ctx, thrown) ? thrown : leaderChange;
  const blamed = yield* blameStaleToken(ctx, block?.fencingTokens, translateError(ctx, error));
  yield* cacheConflictTable(ctx, blamed);
  let failure = translateError(ctx, blamed);
  ctx.tracker.fail(failure);
  if (failure instanceof SqlError && failure.sqlState === SQLSTATE.DEADLOCK_DETECTED)
    ctx.databaseCounts.deadlocks++;
  ctx.tracer?.noteError(failure);
  recordReservationWaits(ctx.shared, ctx.statement);
  if (failure instanceof SqlError && failure.retry === 'transaction') ctx.reruns.noteFailure();
  if (ctx.block?.isExplicit === true) ctx.block.fail(ctx.settings);
  else abandonBlock(ctx);
  if (isSerializationFailure(failure)) {
    recordConflict(ctx, 'failures', failure);
    failure = explainConflict(ctx, failure);
  }
  // Wait until the locks are released, because a client that sees the error may rely on that.
  if (block !== undefined) yield* block.whenUnlocked();
  return failure;
}

function mayHaveCommitted(ctx: SessionContext, error: unknown): boolean {
  const failure = translateError(ctx, error);
  return failure instanceof SqlError && failure.sqlState === SQLSTATE.STATEMENT_COMPLETION_UNKNOWN;
}
