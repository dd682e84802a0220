/**
 * Builds the rows of `pg_stat_queries` and of `pg_stat_statements`. Every user sees all counts, but the texts and plans
 * of only those roles for which `isSeen` returns true.
 */
import type { SystemRow } from '../catalog/system/system-row.ts';
import { UNTRACKED_COLUMNS } from '../functions/system/server-sets.ts';
import type { Datum } from '../types/datum.ts';
import { DECIMAL_ZERO } from '../types/numeric/decimal.ts';
import { microsOf } from '../exec/session-env.ts';
import type { StatsContext } from './cluster-statements.ts';
import { clusterStatements, resetOnAllNodes, statsOfNodes } from './cluster-statements.ts';
import type { RunCounts } from '../activity/run-counts.ts';
import { longestMs, noRuns, percentileMs, spentMs, spreadOf } from '../activity/run-counts.ts';

const HIDDEN = '<insufficient privilege>';
const ZEROS: Readonly<Record<string, Datum>> = { int8: 0n, float8: 0, numeric: DECIMAL_ZERO };
const UNTRACKED_ZEROS: SystemRow = Object.fromEntries(
  UNTRACKED_COLUMNS.map((column) => column.split(':')).map(([name = '', type = '']) => [
    name,
    ZEROS[type],
  ]),
);

export function queryIdOf(id: string): bigint {
  return BigInt.asIntN(64, BigInt(`0x${id}`));
}

export async function queryRows(
  ctx: StatsContext,
  isSeen: (role: number) => boolean,
): Promise<Iterable<SystemRow>> {
  const micros = (ms: number | undefined): bigint | null =>
    ms === undefined ? null : microsOf(ms);
  return Array.from(await clusterStatements(ctx, 'all'), (each): SystemRow => {
    const isShown = isSeen(each.user);
    const { failure, plan } = isShown ? each : { failure: undefined, plan: undefined };
    const total = columnsOf(each.total);
    const recent = columnsOf(each.recent ?? noRuns());
    return {
      userid: each.user,
      dbid: each.database,
      toplevel: !each.isNested,
      queryid: isShown ? queryIdOf(each.id) : null,
      query: isShown ? each.text : HIDDEN,
      calls: total.calls,
      failures: total.failures,
      total_time: total.time,
      p50_time: total.p50,
      p95_time: total.p95,
      p99_time: total.p99,
      max_time: total.max,
      rows: total.rows,
      rows_read: total.rowsRead,
      recent_calls: recent.calls,
      recent_failures: recent.failures,
      recent_total_time: recent.time,
      recent_p50_time: recent.p50,
      recent_p95_time: recent.p95,
      recent_p99_time: recent.p99,
      recent_max_time: recent.max,
      recent_rows: recent.rows,
      recent_rows_read: recent.rowsRead,
      last_call: isShown ? micros(each.lastMs) : null,
      last_failure: micros(failure?.atMs),
      last_sqlstate: failure?.sqlState,
      plan: plan?.text,
      plan_changed: micros(plan?.changedMs),
      wait_time: total.wait,
      recent_wait_time: recent.wait,
    };
  });
}

function columnsOf(counts: RunCounts) {
  return {
    calls: BigInt(counts.calls),
    failures: BigInt(counts.failures),
    time: spentMs(counts),
    wait: Math.min(Math.max(0, counts.waitMs), spentMs(counts)),
    p50: percentileMs(counts, 0.5),
    p95: percentileMs(counts, 0.95),
    p99: percentileMs(counts, 0.99),
    max: counts.calls + counts.failures === 0 ? null : longestMs(counts),
    rows: BigInt(counts.rows),
    rowsRead: BigInt(counts.rowsRead),
  };
}

/** Returns the rows of `pg_stat_query_nodes`, which says whose statistics the other views include. */
export async function queryNodeRows(ctx: StatsContext): Promise<Iterable<SystemRow>> {
  return (await statsOfNodes(ctx, 'none')).map(({ node, state, stats }) => ({
    node_id: node,
    state,
    evictions: stats && BigInt(stats.dropCount),
    stats_reset: stats && microsOf(stats.resetMs),
  }));
}

/** Returns the rows of `pg_stat_statements`, which leaves out failed executions. */
export async function statementStatsRows(
  ctx: StatsContext,
  [showsText]: readonly Datum[],
  isSeen: (role: number) => boolean,
): Promise<Iterable<SystemRow>> {
  const all = (await clusterStatements(ctx, 'all')).filter(({ total }) => total.calls > 0);
  return all.map(({ user, database, id, text, isNested, total }): SystemRow => {
    const query = isSeen(user) ? text : HIDDEN;
    return {
      ...UNTRACKED_ZEROS,
      userid: user,
      dbid: database,
      toplevel: !isNested,
      queryid: isSeen(user) ? queryIdOf(id) : null,
      query: showsText === true ? query : null,
      calls: BigInt(total.calls),
      total_exec_time: total.ms,
      min_exec_time: total.minMs,
      max_exec_time: total.maxMs,
      mean_exec_time: total.ms / total.calls,
      stddev_exec_time: Math.sqrt(spreadOf(total) / total.calls),
      rows: BigInt(total.rows),
    };
  });
}

export async function statementStatsInfoRows(ctx: StatsContext): Promise<Iterable<SystemRow>> {
  const nodes = (await statsOfNodes(ctx, 'none')).flatMap(({ stats }) => stats ?? []);
  const dealloc = BigInt(nodes.reduce((sum, { dropCount }) => sum + dropCount, 0));
  return [{ dealloc, stats_reset: microsOf(Math.min(...nodes.map(({ resetMs }) => resetMs))) }];
}

/** Implements `pg_stat_statements_reset(role, database, queryid)`. An argument of 0 matches everything. */
export async function resetStatementStats(
  ctx: StatsContext,
  [user = 0, database = 0, id = 0n]: readonly Datum[],
): Promise<Iterable<SystemRow>> {
  const digits = BigInt.asUintN(64, id as bigint).toString(16);
  await resetOnAllNodes(ctx, {
    user: user === 0 ? undefined : (user as number),
    database: database === 0 ? undefined : (database as number),
    id: id === 0n ? undefined : digits.padStart(16, '0'),
  });
  return [];
}
