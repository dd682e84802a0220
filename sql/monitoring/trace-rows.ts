/**
 * Builds the rows of `quorate_trace` from the session's last trace. Range boundaries reveal keys, so ranges and their
 * leaders are shown only if the user may read all rows of every table that the transaction used.
 *
 * A test for each table would not be enough. Tables share ranges, and a SECURITY DEFINER function or a view can use a
 * protected value as the key of a readable table.
 */
import type { Trace, TraceEvent } from '../../base/trace.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { cachedTable } from '../session/conflicts/conflict-site.ts';
import type { PrivilegeContext, SessionWith } from '../session/state/session-context.ts';
import { mayReadAllRows } from '../session/statements/privilege-checks.ts';

type TraceContext = PrivilegeContext & SessionWith<'tracer' | 'shared.catalogCache' | 'shared.kv'>;

export async function traceRows(
  ctx: TraceContext,
  isSeen: (role: number) => boolean,
): Promise<SystemRow[]> {
  const last = ctx.tracer?.readLast();
  if (last === undefined) return [];
  if (![...last.roles].every(isSeen)) {
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, 'permission denied to read the trace', {
      detail: 'Another role ran statements of the last traced transaction.',
      hint: 'Read the trace as that role, or as a member of pg_read_all_stats.',
    });
  }
  await last.trace.naming;
  const { events, droppedCount } = last.trace;
  const gateway = ctx.shared.kv.nodeId;
  const isPlaceShown = placeVisibility(ctx, last.trace);
  const firstMs = events[0]?.startMs ?? 0;
  const rows = events
    // The reason for a plan says where a range is.
    .filter((event) => event.name !== 'plan' || isPlaceShown(event))
    .toSorted((a, b) => a.startMs - b.startMs)
    .map((event, i): SystemRow => {
      const { name, startMs, durationMs, node = gateway, rangeId, detail } = event;
      const isShown = isPlaceShown(event);
      return {
        step: i + 1,
        start_ms: rounded(startMs - firstMs),
        duration_ms: durationMs === undefined ? null : rounded(durationMs),
        event: name,
        sent_by: event.isRequest === true ? gateway : null,
        node_id: isShown ? node : null,
        range_id: isShown && rangeId !== undefined ? BigInt(rangeId) : null,
        detail,
      };
    });
  if (droppedCount === 0) return rows;
  const detail = `the trace is full; events left out: at least ${droppedCount}`;
  return [...rows, { step: rows.length + 1, event: 'truncated', node_id: gateway, detail }];
}

function placeVisibility(
  ctx: TraceContext,
  { events, tableIds, hasUnknownTables }: Trace,
): (event: TraceEvent) => boolean {
  if (ctx.settings.config.user.isSuperuser) return () => true;
  const isReadable = (tableId: number): boolean => {
    const table = cachedTable(ctx.shared, tableId);
    return table !== undefined && mayReadAllRows(ctx, table);
  };
  // An opening round names no range, but it goes to the leaders of the ranges that are read.
  if (hasUnknownTables || ![...tableIds].every(isReadable))
    return ({ node, rangeId }) => node === undefined && rangeId === undefined;
  const ranges = new Set(
    events.flatMap(({ tableId, rangeId }) => (tableId === undefined ? [] : rangeId)),
  );
  return ({ rangeId }) => rangeId === undefined || ranges.has(rangeId);
}

function rounded(ms: number): number {
  return Math.round(ms * 1000) / 1000;
}
