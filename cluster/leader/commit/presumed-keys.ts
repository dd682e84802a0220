/**
 * Verifies the checks that a gateway has presumed without reading (TXN-35). A presumed row arrives as an existence
 * check, and is validated like any other (TXN-18). A refusal makes the gateway run the ordinary checks, so a commit
 * never passes a lock for which those would wait.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { isExistenceCheck } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { PresumedPart, RefusedReply } from '../../protocol/requests.ts';
import { readConflict } from '../replies.ts';
import type { CommitJob, CommitWait } from './commit-job.ts';
import { waitOrRefuse } from './commit-obstacles.ts';

/** The ordinary checks decide how long to wait for a table lock, because they know the session's `lock_timeout`. */
export function isBehindTableLock({ replica, leader, commit }: CommitJob): boolean {
  return commit.planned.some(
    ({ tableId }) => !leader.locks.isFree(replica.fences.keyOf(tableId), commit.txnId, 'share'),
  );
}

/** Must run in the step that proposes the commit, when none of the written keys has a pending write. */
export function checkPresumed(
  job: CommitJob,
  { unused }: PresumedPart,
): RefusedReply | CommitWait | undefined {
  const { replica, leader, commit } = job;
  const { mvcc } = replica.host;
  const { locks, pending } = leader;
  for (const key of unused) {
    const isUsed = mvcc.newest(key)?.value !== undefined && !isBroken('TXN-35');
    if (!isUsed && locks.isFree(key, commit.txnId, 'update')) continue;
    reached('prepare: a key that was presumed unused was used or locked');
    return readConflict(key);
  }
  if (pending.size === 0) return undefined;
  // A client often inserts a row, and at once another that references it. The first may not be resolved yet.
  for (const { start: key } of commit.reads.filter(isExistenceCheck)) {
    const writer = pending.writerOfKey(key, TS_MAX, commit.attemptId);
    if (writer !== undefined && mvcc.newest(key)?.value === undefined)
      return waitOrRefuse(job, writer);
  }
  return undefined;
}
