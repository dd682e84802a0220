/**
 * Refuses a commit that conflicts with a table lock (TXN-49). Its gateway removes the attempt's prepare records, waits in
 * the table's queue like any lock request, and tries again.
 */
import type { RefusedReply } from '../../protocol/replies.ts';
import { refused } from '../replies.ts';
import type { CommitJob } from './commit-job.ts';

export function findTableLock(job: CommitJob): RefusedReply | undefined {
  const { replica, commit } = job;
  const { locks } = job.leader;
  const { txnId } = commit;
  locks.noteCommitting(txnId);
  const written = [...commit.planned, ...commit.fenceWrites];
  for (const tableId of commit.fences) {
    const fence = replica.fences.keyOf(tableId);
    // A reader is serialized before the holder. But a stream of readers' prepare records must not starve its commit.
    const isBlocked = written.some((each) => each.tableId === tableId)
      ? locks.hasConflictingHolder(fence, txnId, 'share')
      : !commit.onePhase && locks.isOwnerCommitting(fence, txnId);
    if (isBlocked) return { ...refused('tableLock'), changedKey: fence };
  }
  return undefined;
}
