/** Checks for statements that run only inside a transaction block, or only outside one. */
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

/**
 * Returns the explicit transaction block, or the transaction of the running routine. Otherwise fails with 25P01, naming
 * `statement`.
 */
export function requireTransactionBlock(
  ctx: Pick<SessionContext, 'block' | 'routines'>,
  statement: string,
): TransactionBlock {
  const { block } = ctx;
  if (block !== undefined && (block.isExplicit || ctx.routines.isRunning)) return block;
  throw new SqlError(
    SQLSTATE.NO_ACTIVE_SQL_TRANSACTION,
    `${statement} can only be used in transaction blocks`,
  );
}

export function requireNoTransactionBlock(
  ctx: Pick<SessionContext, 'block'>,
  statement: string,
): void {
  if (ctx.block?.isExplicit === true) throw insideTransactionBlock(statement);
}

export function insideTransactionBlock(statement: string): SqlError {
  return new SqlError(
    SQLSTATE.ACTIVE_SQL_TRANSACTION,
    `${statement} cannot run inside a transaction block`,
  );
}
