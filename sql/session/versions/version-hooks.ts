/** Gives SQL functions the id and the snapshot of the session's transaction, and the `xmin` of its own rows. */
import { cancellationOf, untilAborted } from '../../../base/cancellation.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { wait } from '../../../base/steps.ts';
import { TICKS_PER_MS, type Timestamp } from '../../../base/timestamp.ts';
import { slotDefinitions } from '../../catalog/replication/slot-rows.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { once, suspend } from '../../exec/evaluation-wait.ts';
import type { VersionHooks } from '../../functions/session-hooks.ts';
import { encodeSnapshot } from '../../types/modules/id-snapshots.ts';
import { modesOf } from '../settings/transaction-modes.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { BlockVersions } from './block-versions.ts';
import { alignedSnapshotAt, nextAlignedSnapshot, snapshotAt } from './id-numbers.ts';
import { sessionWait } from '../../../base/waits.ts';

/** `readsPast` tells whether the statement has an AS OF SYSTEM TIME clause. */
export function versionHooks(ctx: SessionContext, readsPast: () => boolean): VersionHooks {
  const { transactionIds, env } = ctx.shared;
  return {
    transactionId: () => {
      const versions = versionsOf(ctx);
      ctx.recorder.noteOrdered();
      return (
        versions.id ?? suspend(() => wait(versions.assignId(ctx.ensureBlock().txn, ctx.signal)))
      );
    },
    isIdAssigned: () =>
      ctx.block?.outermost.versions?.id !== undefined || ctx.block?.txn.hasWrites === true,
    statusOf: (id) => once('pg_xact_status', () => wait(transactionIds.statusOf(id, ctx.signal))),
    snapshot: () => {
      if (!readsPast()) return currentSnapshot(ctx);
      throw notSupported(
        'a statement with AS OF SYSTEM TIME has no single current snapshot',
        'Use BEGIN AS OF SYSTEM TIME instead.',
      );
    },
    ownXmin: (spans) => versionsOf(ctx).ownXmin(spans, env.random),
  };
}

function versionsOf(ctx: SessionContext): BlockVersions {
  const block = ctx.ensureBlock().outermost;
  block.isFresh = false;
  return (block.versions ??= new BlockVersions(ctx.shared.transactionIds, block.drawOrder));
}

/** The caller then holds the snapshot (TXN-13), so only a restart or a replay changes the result. */
function currentSnapshot(ctx: SessionContext): Uint8Array {
  const known = versionsOf(ctx).snapshot;
  if (known !== undefined && known.ts === ctx.ensureBlock().txn.snapshotTs) return known.datum;
  return suspend(() => wait(readSnapshot(ctx)));
}

async function readSnapshot(ctx: SessionContext): Promise<void> {
  const { kv, transactionIds } = ctx.shared;
  const [block, versions] = [ctx.ensureBlock(), versionsOf(ctx)];
  const isForStream = await mayBeComparedWithStream(ctx, block);
  const ts = await (isForStream ? alignSnapshot(ctx, block) : block.txn.takeSnapshot());
  // Publishing the timestamp keeps a later snapshot at another node from having lower bounds.
  const [open] = await Promise.all([transactionIds.openAt(ts, ctx.signal), kv.advanceClock(ts)]);
  const datum = encodeSnapshot((isForStream ? alignedSnapshotAt : snapshotAt)(ts, open));
  versions.snapshot = { ts, datum };
}

/** An aligned snapshot costs up to a second. It is for the transactions in which a consumer copies its initial rows. */
async function mayBeComparedWithStream(
  ctx: SessionContext,
  block: TransactionBlock,
): Promise<boolean> {
  if (!block.isReadOnly || modesOf(ctx).isolation !== 'repeatable read') return false;
  if (block.txn.hasUsedTables || (block.asOf ?? block.exported ?? block.revision) !== undefined)
    return false;
  const { kv, catalogCache } = ctx.shared;
  const slots = await runTransaction(
    kv,
    { txnMaxBytes: 0, signal: ctx.signal, retry: 'never' },
    slotDefinitions,
  );
  return slots.some(({ database }) => database === catalogCache.database);
}

/** XID-2: waits for the next aligned millisecond, and pins the transaction's snapshot just before it. */
async function alignSnapshot(
  { shared, signal }: SessionContext,
  { txn }: TransactionBlock,
): Promise<Timestamp> {
  const now = await txn.takeSnapshot();
  const ts = nextAlignedSnapshot(now);
  const due = new Promise<void>((resolve) =>
    shared.env.scheduler.after((ts - now) / TICKS_PER_MS, resolve),
  );
  await sessionWait(cancellationOf(signal), 'snapshot wait', untilAborted(due, signal));
  await shared.kv.advanceClock(ts);
  const conflict = await txn.tryAdvance(ts);
  if (conflict !== undefined) throw conflict;
  return txn.pinSnapshot();
}
