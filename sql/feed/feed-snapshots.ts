/** The snapshots at which feeds read the catalog. */
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../base/kv/kv-txn.ts';
import { minTimestamp, type Timestamp } from '../../base/timestamp.ts';

type Snapshots = Pick<KvClient, 'begin' | 'now'>;

/**
 * Calls `read` in a snapshot at `ts`. If that is ahead of this node's clock, which a client's timestamp must not
 * forward, it uses a current snapshot. A feed then starts there, and skips the rows up to `ts`.
 */
export async function readNoLaterThan<T>(
  kv: Snapshots,
  ts: Timestamp,
  signal: AbortSignal,
  read: (txn: SessionTxn, asOf: Timestamp) => Promise<T>,
): Promise<T> {
  const asOf = ts <= kv.now() ? ts : minTimestamp(ts, await currentSnapshot(kv, signal));
  const txn = kv.begin({ txnMaxBytes: 1, signal, asOf });
  try {
    return await read(txn, asOf);
  } finally {
    txn.rollback();
  }
}

async function currentSnapshot(kv: Snapshots, signal: AbortSignal): Promise<Timestamp> {
  const txn = kv.begin({ txnMaxBytes: 1, signal });
  try {
    return await txn.takeSnapshot();
  } finally {
    txn.rollback();
  }
}
