/**
 * The identity of the cluster, as consumers of logical replication read it with IDENTIFY_SYSTEM, `pg_control_system()`
 * and `pg_control_checkpoint()`. The columns about PostgreSQL's files are NULL.
 */
import { asBuffer } from '../../../base/bytes.ts';
import { ROW_END, SYSTEM_SPAN } from '../../../base/kv/keyspace.ts';
import { publishedTimestamp, runTransaction } from '../../../base/kv/run-transaction.ts';
import type { Key } from '../../../base/span.ts';
import { lsnOf } from '../../catalog/replication/lsn.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { microsOfTimestamp } from '../../exec/session-env.ts';
import type { SessionWith } from '../../session/state/session-context.ts';
import { LSN_BIAS } from '../../types/modules/positions.ts';

/** Consumers compare the identifier with the one that they have stored, to notice that they face another cluster. */
const SYSTEM_ID_KEY = `${SYSTEM_SPAN.start}system-identifier${ROW_END}` as Key;
export const TIMELINE = 1;

type Context = SessionWith<'signal' | 'shared.env' | 'shared.kv'>;

export function systemIdentifier({ shared, signal }: Context): Promise<bigint> {
  return runTransaction(
    shared.kv,
    { txnMaxBytes: 1024, signal, retry: 'ambiguous' },
    async (txn) => {
      const stored = await txn.get(SYSTEM_ID_KEY, undefined);
      const bytes = stored ?? shared.env.random.bytes(8);
      if (stored === undefined) await txn.put(SYSTEM_ID_KEY, bytes, undefined);
      return asBuffer(bytes).readBigUInt64BE() >> 1n;
    },
  );
}

export async function controlSystemRows(ctx: Context): Promise<SystemRow[]> {
  return [{ system_identifier: await systemIdentifier(ctx) }];
}

/** Crash recovery needs no part of the replication stream, so the checkpoint is always at the current position. */
export async function controlCheckpointRows({ shared, signal }: Context): Promise<SystemRow[]> {
  const ts = await publishedTimestamp(shared.kv, signal);
  const lsn = lsnOf(ts) - LSN_BIAS;
  return [
    {
      checkpoint_lsn: lsn,
      redo_lsn: lsn,
      timeline_id: TIMELINE,
      prev_timeline_id: TIMELINE,
      checkpoint_time: microsOfTimestamp(ts),
    },
  ];
}
