/**
 * Refuses a commit that conflicts with a table lock (TXN-49). Its gateway removes the attempt's prepare records, waits in
 * the table's queue like any lock request, and tries again.
 */
import type { Key } from '../../../base/span.ts';
import { SINCE } from '../../../base/version.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';
import { isOnlyParticipant } from '../../protocol/requests.ts';
import { waitInQueue } from '../locks/eval-lock.ts';
import { blocked, refused } from '../replies.ts';
import type { CommitJob, CommitWait } from './commit-job.ts';
import { waitUntil } from './commit-job.ts';

/** The limit of `waitAtLeader` for a transaction that may hold locks, and so could be part of a deadlock. */
const OLDER_WAIT_MS = 500;

export function findTableLock(job: CommitJob): RefusedReply | CommitWait | undefined {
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
    if (!isBlocked) continue;
    if (replica.host.version.current < SINCE.commitWaits)
      return waitUntil(waitAtLeader(job, fence));
    return { ...refused('tableLock'), changedKey: fence };
  }
  return undefined;
}

/** A gateway of release 6 cannot wait after a refusal. */
async function waitAtLeader(job: CommitJob, key: Key): Promise<RangeReply | undefined> {
  const { replica, leader, commit, cancellation, asked } = job;
  const { clock, responsive } = replica.host.env;
  const { txnId } = commit;
  const holdsLocks = !isOnlyParticipant(commit) || leader.locks.heldCount(txnId) > 0;
  const limitMs = holdsLocks ? clock.monotonicMs() + OLDER_WAIT_MS : Infinity;
  const untilMs = Math.min(responsive.toMonotonicMs(job.deadlineMs), limitMs);
  const wanted = { key, txnId, strength: 'share' } as const;
  const outcome = await waitInQueue(replica, leader, wanted, untilMs, cancellation, asked);
  if (outcome !== 'granted') return blocked('tableLock');
  leader.locks.releaseKeys(txnId, [key]);
  return undefined;
}
