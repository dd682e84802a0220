/** Reports a session's serialization conflicts and reservation waits to `ConflictStats`. */
import type { BlockStatement } from '../conflicts/block-statement.ts';
import type { ConflictCause } from '../conflicts/conflict-site.ts';
import {
  cachedTable,
  conflictCauseOf,
  conflictTableId,
  readerOf,
} from '../conflicts/conflict-site.ts';
import type { ConflictEvent } from './conflict-stats.ts';
import type { SharedState } from '../node/shared-state.ts';

export type ConflictRecords = Pick<
  SharedState,
  'conflictCounts' | 'statementCounts' | 'catalogCache' | 'env'
>;

/** Counts a conflict for the statement whose read was invalidated, or for the running statement if that is unknown. */
export function recordConflict(
  ctx: { readonly shared: ConflictRecords; readonly statement: BlockStatement | undefined },
  event: ConflictEvent,
  error: unknown,
): void {
  const statement = readerOf(error) ?? ctx.statement;
  record(ctx.shared, event, statement, conflictTableId(error), conflictCauseOf(error));
}

/** Counts the statement's waits for reservations that have not been counted yet. */
export function recordReservationWaits(
  shared: ConflictRecords,
  statement: BlockStatement | undefined,
): void {
  const tableIds = statement?.facts?.waitedTableIds;
  if (tableIds === undefined) return;
  for (const id of tableIds.splice(0)) record(shared, 'reservation_waits', statement, id, 'data');
}

function record(
  shared: ConflictRecords,
  event: ConflictEvent,
  statement: BlockStatement | undefined,
  tableId: number | undefined,
  cause: ConflictCause,
): void {
  if (statement === undefined) return;
  const { conflictCounts, statementCounts, catalogCache, env } = shared;
  const { id, text } = statementCounts.names.ofText(statement.text);
  const table = cachedTable(shared, tableId);
  conflictCounts.add({
    user: statement.user.oid,
    database: catalogCache.database,
    id,
    text,
    tableId: table?.id ?? tableId,
    schema: table?.schema,
    table: table?.name,
    cause,
    counts: { [event]: 1 },
    lastMs: env.clock.wallMs(),
  });
}
