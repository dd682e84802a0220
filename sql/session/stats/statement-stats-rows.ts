/** Builds the rows of `pg_stat_statements` by summing the statistics of all nodes that respond in time. */
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import { DECIMAL_ZERO } from '../../types/numeric/decimal.ts';
import { UNTRACKED_COLUMNS } from '../../functions/system/server-sets.ts';
import { microsOf } from '../session-env.ts';
import type {
  StatementStatsFilter,
  StatementStatsEntry,
  NodeStatementStats,
} from './statement-stats.ts';
import { addTo, keyOf } from './statement-stats.ts';
import type { SessionWith } from '../state/session-context.ts';
import { QUESTIONS } from '../questions.ts';

const ZEROS: Readonly<Record<string, Datum>> = { int8: 0n, float8: 0, numeric: DECIMAL_ZERO };
const UNTRACKED_ZEROS: SystemRow = Object.fromEntries(
  UNTRACKED_COLUMNS.map((column) => column.split(':')).map(([name = '', type = '']) => [
    name,
    ZEROS[type],
  ]),
);

async function statsOfAllNodes({
  shared,
}: SessionWith<'shared.kv' | 'shared.statementCounts'>): Promise<readonly NodeStatementStats[]> {
  if (!shared.statementCounts.isOn) {
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      'statement statistics are not enabled',
      {
        hint: 'Run CREATE EXTENSION pg_stat_statements and commit the transaction.',
      },
    );
  }
  const others = await shared.kv.peers.askPeers(QUESTIONS.statements, {});
  return [shared.statementCounts.all(), ...others];
}

/**
 * Returns the rows of `pg_stat_statements`. `isSeen` returns whether the current user may see the statements of a role.
 */
export async function statementStatsRows(
  ctx: SessionWith<'shared.kv' | 'shared.statementCounts'>,
  [showsText]: readonly Datum[],
  isSeen: (role: number) => boolean,
): Promise<Iterable<SystemRow>> {
  const sums = new Map<string, StatementStatsEntry>();
  for (const each of (await statsOfAllNodes(ctx)).flatMap(({ statements }) => statements)) {
    const sum = sums.get(keyOf(each));
    if (sum === undefined) sums.set(keyOf(each), { ...each });
    else addTo(sum, each);
  }
  return Array.from(sums.values(), (each): SystemRow => {
    const { user, calls } = each;
    const query = isSeen(user) ? each.text : '<insufficient privilege>';
    return {
      ...UNTRACKED_ZEROS,
      userid: user,
      dbid: each.database,
      toplevel: true,
      queryid: isSeen(user) ? BigInt.asIntN(64, BigInt(`0x${each.id}`)) : null,
      query: showsText === true ? query : null,
      calls: BigInt(calls),
      total_exec_time: each.totalMs,
      min_exec_time: each.minMs,
      max_exec_time: each.maxMs,
      mean_exec_time: each.totalMs / calls,
      stddev_exec_time: Math.sqrt(each.spread / calls),
      rows: BigInt(each.rows),
    };
  });
}

export async function statementStatsInfoRows(
  ctx: SessionWith<'shared.kv' | 'shared.statementCounts'>,
): Promise<Iterable<SystemRow>> {
  const nodes = await statsOfAllNodes(ctx);
  const dealloc = BigInt(nodes.reduce((sum, { dropCount }) => sum + dropCount, 0));
  return [{ dealloc, stats_reset: microsOf(Math.min(...nodes.map(({ resetMs }) => resetMs))) }];
}

/** Implements `pg_stat_statements_reset(role, database, queryid)` on all nodes. An argument of 0 matches everything. */
export async function resetStatementStats(
  { shared }: SessionWith<'shared.kv' | 'shared.statementCounts'>,
  [user = 0, database = 0, id = 0n]: readonly Datum[],
): Promise<Iterable<SystemRow>> {
  const digits = BigInt.asUintN(64, id as bigint).toString(16);
  const place: StatementStatsFilter = {
    user: user === 0 ? undefined : (user as number),
    database: database === 0 ? undefined : (database as number),
    id: id === 0n ? undefined : digits.padStart(16, '0'),
  };
  shared.statementCounts.reset(place);
  await shared.kv.peers.askPeers(QUESTIONS.resetStatements, { place });
  return [];
}
