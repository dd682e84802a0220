/** Reports a session's serialization conflicts and reservation waits to `ConflictStats`. */
import type { BlockStatement } from '../conflicts/block-statement.ts';
import { cachedTable, conflictTableId, readerOf } from '../conflicts/conflict-site.ts';
import type { SessionContext } from '../session-context.ts';
import type { ConflictEvent } from './conflict-stats.ts';

/** Counts a conflict for the statement whose read was invalidated, or for the running statement if that is unknown. */
export function recordConflict(ctx: SessionContext, event: ConflictEvent, error: unknown): void {
  record(ctx, event, readerOf(error) ?? ctx.statement, conflictTableId(error));
}

export function recordReservationWait(
  ctx: SessionContext,
  statement: BlockStatement,
  tableId: number,
): void {
  record(ctx, 'reservation_waits', statement, tableId);
}

function record(
  ctx: SessionContext,
  event: ConflictEvent,
  statement: BlockStatement | undefined,
  tableId: number | undefined,
): void {
  if (statement === undefined) return;
  const { conflictCounts, statementCounts, catalogCache, env } = ctx.shared;
  const { id, text } = statementCounts.normalized(statement.text);
  const table = cachedTable(ctx, tableId);
  conflictCounts.add({
    user: statement.user.oid,
    database: catalogCache.database,
    id,
    text,
    tableId,
    schema: table?.schema,
    table: table?.name,
    counts: { [event]: 1 },
    lastMs: env.clock.wallMs(),
  });
}
