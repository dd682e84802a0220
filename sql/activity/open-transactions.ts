/** Lists a node's open transactions and lock waits for its status. It sends no message, so it works without a quorum. */
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { OpenTransactions, SessionStatus } from '../../base/open-transactions.ts';
import type { KnownSession } from './known-session.ts';

export function openTransactionsOf(
  sessions: ReadonlyMap<number, KnownSession>,
  kv: KvClient,
  wallMs: number,
): OpenTransactions {
  const txnIds = kv.txnIds();
  return {
    sessions: [...sessions].flatMap(([pid, session]): SessionStatus[] => {
      const { state, transaction, transactionMs, queryMs } = session.activity();
      const ids = new Set(session.lockOwners().flatMap((owner) => txnIds.get(owner) ?? []));
      if (transaction !== undefined) ids.add(transaction.id);
      if (ids.size === 0 && transactionMs === undefined) return [];
      const transactionAgeMs =
        transactionMs === undefined ? undefined : Math.max(0, Math.round(wallMs - transactionMs));
      const idleMs = state === 'active' ? undefined : Math.max(0, Math.round(wallMs - queryMs));
      return [{ pid, state, transactionAgeMs, idleMs, ids: Array.from(ids, hexOf) }];
    }),
    lockWaits: (kv.lockWaits?.() ?? []).map(({ holders, waiters }) => ({
      holders: holders.map(hexOf),
      waiters: waiters.map(({ id, waitedMs }) => ({ id: hexOf(id), waitedMs })),
    })),
  };
}

function hexOf(id: string): string {
  return Buffer.from(id, 'latin1').toString('hex');
}
