/**
 * Says which user and statement each transaction of the Live tab belongs to. The cluster snapshot cannot, because it is
 * served without SQL privileges. The rules are those of `pg_stat_activity`.
 */
import type { TxnId } from '../../../../base/ids.ts';
import { shortenStatement } from '../../../../base/shorten-statement.ts';
import { QUERY_READ_MAX, TXNS_MAX } from '../bounds.ts';
import { shortId } from '../node-report.ts';
import type { TransactionOwner, TransactionsReport } from './data-types.ts';
import type { ReportPorts } from './report.ts';
import type { Viewer } from './viewer.ts';

const QUERY_SHOWN_MAX = 500;
/** More than the snapshot lists, because an open transaction need not hold a lock. */
const OWNERS_MAX = 5 * TXNS_MAX;

export async function transactionsReport(
  viewer: Viewer,
  { inspector, yieldIfDue }: ReportPorts,
): Promise<TransactionsReport> {
  const sessions = await inspector.transactionSessions(viewer.processId);
  const oldest = sessions.toSorted((a, b) => a.startMs - b.startMs).slice(0, OWNERS_MAX);
  const owners: TransactionOwner[] = [];
  for (const { txnIds, user, role, database, query: text } of oldest) {
    const query = text && shortenStatement(text.slice(0, QUERY_READ_MAX), QUERY_SHOWN_MAX);
    for (const id of txnIds) owners.push({ id: shortId(id as TxnId), user, role, database, query });
    await yieldIfDue();
  }
  return { owners };
}
