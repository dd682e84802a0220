/** Builds the rows of `pg_stat_conflicts` by summing the statistics of all nodes that respond in time. */
import type { SystemRow } from '../catalog/system/system-row.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { microsOf } from '../exec/session-env.ts';
import type { ConflictStatsEntry } from '../session/stats/conflict-stats.ts';
import { CONFLICT_EVENTS, addEntry } from '../session/stats/conflict-stats.ts';
import type { SessionWith } from '../session/state/session-context.ts';
import { QUESTIONS } from '../session/questions.ts';

/** `isSeen` returns whether the current user may see the statements of a role. */
export async function conflictStatsRows(
  ctx: SessionWith<'warn' | 'shared.conflictCounts' | 'shared.kv'>,
  isSeen: (role: number) => boolean,
): Promise<Iterable<SystemRow>> {
  const { shared } = ctx;
  const others = await shared.kv.peers.askPeers(QUESTIONS.conflicts, {}, (node) =>
    ctx.warn(SQLSTATE.WARNING, `node ${node} did not report its conflicts`),
  );
  const sums = new Map<string, ConflictStatsEntry>();
  for (const entry of [...others.flat(), ...shared.conflictCounts.all()]) addEntry(sums, entry);
  return Array.from(sums.values(), (sum): SystemRow => {
    const counts = CONFLICT_EVENTS.map((event) => [event, BigInt(sum.counts[event] ?? 0)] as const);
    const row = { userid: sum.user, dbid: sum.database, ...Object.fromEntries(counts) };
    if (!isSeen(sum.user)) return { ...row, query: '<insufficient privilege>' };
    return {
      ...row,
      queryid: BigInt.asIntN(64, BigInt(`0x${sum.id}`)),
      query: sum.text,
      relid: sum.tableId,
      schemaname: sum.schema,
      relname: sum.table,
      last_event: microsOf(sum.lastMs),
      cause: sum.cause,
    };
  });
}

/** Implements `pg_stat_reset_conflicts()` on all nodes. */
export async function resetConflictStats({
  shared,
}: SessionWith<'shared.conflictCounts' | 'shared.kv'>): Promise<Iterable<SystemRow>> {
  shared.conflictCounts.reset();
  await shared.kv.peers.askPeers(QUESTIONS.resetConflicts, {});
  return [];
}
