/**
 * Says which user and statement each transaction of the Live tab belongs to. The cluster snapshot cannot, because it is
 * served without SQL privileges. The rules are those of `pg_stat_activity`.
 */
import type { TxnId } from '../../../base/ids.ts';
import { TXNS_MAX } from '../bounds.ts';
import { shortId } from '../node-report.ts';
import type { TransactionsReport } from './data-types.ts';
import type { ReportPorts } from './report.ts';
import type { Viewer } from './viewer.ts';

const QUERY_SHOWN_MAX = 500;
/** More than the snapshot lists, because an open transaction need not hold a lock. */
const OWNERS_MAX = 5 * TXNS_MAX;

export async function transactionsReport(
  viewer: Viewer,
  { inspector }: ReportPorts,
): Promise<TransactionsReport> {
  const sessions = await inspector.transactionSessions();
  const oldest = sessions
    .toSorted((a, b) => (a.transactionMs ?? a.queryMs) - (b.transactionMs ?? b.queryMs))
    .slice(0, OWNERS_MAX);
  // SQL decides what the viewer may see. The text comes from the same answer as the ids, so that the two match.
  const rows = await viewer.rows(
    'Transactions',
    `SELECT pid, datname, state IS NOT NULL FROM pg_stat_activity WHERE pid = ANY ('{${oldest.map(({ pid }) => pid).join()}}'::int[])`,
  );
  const byPid = new Map(rows?.map((row) => [Number(row[0]), row]));
  return {
    owners: oldest.flatMap(({ pid, user, query, lockIds }) => {
      const [, database, isShown] = byPid.get(pid) ?? [];
      if (database === undefined) return [];
      const shown = isShown === 't' ? query.slice(0, QUERY_SHOWN_MAX) : undefined;
      return lockIds.map((id) => ({
        id: shortId(id as TxnId),
        user,
        database: database ?? '',
        query: shown,
      }));
    }),
  };
}
