/** The session's part of `pg_logical_emit_message`. */
import { confirmSkippedWaits } from '../../session/conflicts/skipped-waits.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { type Timestamp, TS_ZERO } from '../../../base/timestamp.ts';
import { lsnOf } from '../../catalog/replication/lsn.ts';
import { encodeMessageRow } from '../../catalog/replication/message-rows.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LogicalMessage } from '../../functions/session-hooks.ts';
import type { SessionContext } from '../../session/state/session-context.ts';

export function* emitMessage(ctx: SessionContext, message: LogicalMessage): Steps<bigint> {
  const { kv, catalogCache } = ctx.shared;
  const row = encodeMessageRow(catalogCache.database, kv.uniqueInt(), message);
  return lsnOf(yield* message.isTransactional ? addToTransaction(ctx, row) : commitAlone(ctx, row));
}

/** The commit timestamp is not known yet, so it returns that of the snapshot. */
function* addToTransaction(ctx: SessionContext, { key, value }: KvRow): Steps<Timestamp> {
  const block = ctx.ensureBlock();
  if (block.asOf !== undefined) {
    const message =
      'cannot emit a transactional message in a transaction that reads a past snapshot';
    throw new SqlError(SQLSTATE.READ_ONLY_SQL_TRANSACTION, message);
  }
  const ts = yield* wait(block.txn.takeSnapshot());
  yield* wait(block.txn.put(key, value, undefined));
  // A replay must give the client the same result.
  return ctx.recorder.draw('message position', () => ts);
}

function* commitAlone(ctx: SessionContext, { key, value }: KvRow): Steps<Timestamp> {
  yield* wait(confirmSkippedWaits(ctx));
  ctx.effects.noteLasting('it emitted a non-transactional message');
  let commitTs = TS_ZERO;
  const onCommit = (ts: Timestamp): void => void (commitTs = ts);
  // If an ambiguous commit has taken effect, the next one replaces the row. Slots send only insertions.
  const options = {
    txnMaxBytes: Infinity,
    signal: ctx.signal,
    retry: 'ambiguous',
    onCommit,
  } as const;
  yield* wait(
    runTransaction(ctx.shared.kv, options, async (txn) => txn.put(key, value, undefined)),
  );
  return commitTs;
}
