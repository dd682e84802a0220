/**
 * `coord.watch`: a long poll for the changes of some tables. The call reads from the node's feed of those tables, and
 * not in the session's transaction, so it holds no snapshot and no locks while it waits.
 */
import { must } from '../../../base/assert.ts';
import { publishedTimestamp } from '../../../base/kv/run-transaction.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { addMs, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import type { WatchCursor } from '../../coord/watch/watch-cursor.ts';
import { cannotResume, tableDropped } from '../../coord/watch/watch-errors.ts';
import { Yielder } from '../../exec/operator.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Datum } from '../../types/datum.ts';
import type { SessionContext, SessionWith } from '../../session/state/session-context.ts';
import { roleAfterWait } from '../after-wait.ts';
import type { CoordFunction } from '../../session/node/coord-function.ts';
import { currentRole } from '../lease-functions.ts';
import {
  readableColumns,
  requireOwnTransaction,
  requireWatchable,
  requireWatchableThen,
} from './watch-access.ts';
import type { Argument, NamedTable } from './watch-arguments.ts';
import { invalid, prefixOfArgument, tablesOfArgument, timeoutMsOf } from './watch-arguments.ts';
import { RESULT_COLUMNS, resolvedRow, rowOfEvent, type TableOutput } from './watch-rows.ts';
import { REPEATABLE } from '../../functions/replay-rules.ts';
import { sessionWait } from '../../../base/waits.ts';
import { cancellationOf } from '../../../base/cancellation.ts';

/** The longest time for which a call waits, after its timeout, for the commits that preceded it. */
const CATCH_UP_MS = 5000;
/** A revision from another node can be slightly ahead of the clock. One that is further ahead is a mistake. */
const AHEAD_MAX_MS = 60_000;

export const WATCH_FUNCTION: CoordFunction = {
  symbol: 'watch',
  rule: REPEATABLE,
  declaration:
    `watch(tables "any", after bigint DEFAULT NULL, timeout "any" DEFAULT '30 s'::text, ` +
    `prefix "any" DEFAULT NULL::text) RETURNS TABLE (${RESULT_COLUMNS})`,
  isUnfenced: true,
  *run(ctx, args, site) {
    requireOwnTransaction(ctx.ensureBlock());
    const argument = (i: number): Argument => ({
      type: must(site.types[i]),
      value: args[i] ?? null,
    });
    const { evalContext } = ctx.routines;
    const timeoutMs = timeoutMsOf(argument(2), evalContext);
    const role = yield* currentRole(ctx);
    const tables = yield* tablesOfArgument(ctx, role, argument(0), evalContext);
    const prefixes = new Map(
      tables.map(({ table }) => [table.id, prefixOfArgument(table, argument(3), evalContext)]),
    );
    const after = yield* positionOf(ctx, argument(1).value as bigint | null);
    const feed = ctx.shared.watchFeeds.feedOf(ctx.shared.catalogCache.database, [
      ...prefixes.keys(),
    ]);
    const cursor = feed.acquire(prefixes, after);
    let rows: Datum[] | undefined;
    try {
      yield* wait(feed.requireTablesAt(after, ctx.signal));
      yield* poll(ctx, cursor, timeoutMs);
      rows = yield* takeRows(ctx, yield* roleAfterWait(ctx, site, role), cursor, tables);
      return listArray(rows);
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'too_old') throw error;
      throw cannotResume(after, 'The changes after it are older than --history.');
    } finally {
      feed.release(cursor, rows !== undefined);
    }
  },
};

type ClockContext = SessionWith<'rights' | 'signal' | 'shared.kv'>;

function* positionOf(ctx: ClockContext, after: bigint | null): Steps<Timestamp> {
  if (after === null) {
    const now = yield* currentRevision(ctx);
    // A later check of the rights could run the call again, and that would begin after the changes that woke it.
    yield* wait(ctx.rights.afterGather());
    return now;
  }
  if (after < 0n) throw invalid('argument "after" must not be negative');
  if (after > ctx.shared.kv.now() && after > addMs(yield* currentRevision(ctx), AHEAD_MAX_MS)) {
    throw invalid(
      `revision ${after} is in the future`,
      'Pass the result of coord.revision(), or the revision of the last row of the previous call.',
    );
  }
  return Number(after) as Timestamp;
}

function currentRevision({ shared, signal }: ClockContext): Steps<Timestamp> {
  return wait(publishedTimestamp(shared.kv, signal));
}

function* poll(ctx: SessionContext, cursor: WatchCursor, timeoutMs: number): Steps<void> {
  const signals = [ctx.signal, ctx.closing];
  const session = cancellationOf(ctx.signal);
  if (timeoutMs > 0) {
    // A session's own commits are worth the short wait, because it expects to see them.
    const dueTs = ctx.lastCommitTs ?? TS_ZERO;
    const changed = cursor.wait({ dueTs, needsEvents: true, timeoutMs, signals });
    yield* wait(sessionWait(session, 'watch wait', ctx.idleness.during(changed)));
    ctx.signal.throwIfAborted();
    if (cursor.hasRevision || ctx.closing.aborted) return;
  }
  // This needs a majority, so a client of a partitioned node gets an error instead of empty results forever.
  const dueTs = yield* currentRevision(ctx);
  const caughtUp = cursor.wait({ dueTs, needsEvents: false, timeoutMs: CATCH_UP_MS, signals });
  yield* wait(sessionWait(session, 'watch wait', caughtUp));
  ctx.signal.throwIfAborted();
}

/** Checks the privileges again, because they may have changed during the wait, and returns the call's result. */
function* takeRows(
  ctx: SessionContext,
  role: RolePrivileges,
  cursor: WatchCursor,
  tables: readonly NamedTable[],
): Steps<Datum[]> {
  const { catalog } = ctx.ensureBlock();
  const { format } = ctx.settings.config;
  const outputs = new Map<number, TableOutput>();
  for (const { table, shownName } of tables) {
    const newest = yield* catalog.newest.byId(table.id);
    if (newest?.kind !== 'table') throw tableDropped(table.name);
    const readable = readableColumns(role, requireWatchable(role, newest));
    outputs.set(table.id, { shownName, readable, format });
  }
  const rows: Datum[] = [];
  const events = cursor.take();
  if (!role.isSuperuser) yield* requireWatchableThen(ctx, role, events, outputs);
  yield* new Yielder(ctx).each(events, (event) => {
    rows.push(rowOfEvent(event, must(outputs.get(event.table.id))));
  });
  rows.push(resolvedRow(cursor.position));
  return rows;
}
