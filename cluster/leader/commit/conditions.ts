/**
 * Checks what a gateway has assumed (gateway/commit/assumptions.ts), in the step that proposes the vote. A refusal makes
 * the gateway do the work in the ordinary way, so a commit never passes a lock for which that work would wait.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { isExistenceCheck } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { PresumedPart, RowLock, Write } from '../../protocol/requests.ts';
import type { RefusedReply, RangeReply } from '../../protocol/replies.ts';
import { isAvailable, wasLockedAfter } from '../locks/eval-try-lock.ts';
import { readConflict } from '../replies.ts';
import type { CommitJob, CommitWait } from './commit-job.ts';
import { waitOrRefuse } from './commit-obstacles.ts';
import { runPrograms } from './commit-programs.ts';

/** Returns the writes of the row programs if all conditions hold, and otherwise a wait or the refusal. */
export function checkConditions(job: CommitJob): readonly Write[] | CommitWait | RangeReply {
  const { optimisticLocks, presumed } = job.commit;
  return (
    (optimisticLocks && checkLocks(job, optimisticLocks)) ??
    (presumed && checkPresumed(job, presumed)) ??
    runPrograms(job)
  );
}

/** TXN-34: the transaction must hold each lock, or be able to get it without waiting. */
function checkLocks(
  { replica, leader, commit: { txnId, freeSince } }: CommitJob,
  locks: readonly RowLock[],
): RefusedReply | undefined {
  leader.closeToLateLocks(txnId);
  if (isBroken('TXN-34')) return undefined;
  const taken = locks.find((lock) => !isAvailable(replica, leader, txnId, lock));
  if (taken !== undefined || freeSince === undefined) return taken && readConflict(taken.key);
  const used = locks.find(({ key }) => wasLockedAfter(leader, txnId, key, freeSince));
  if (used !== undefined) return readConflict(used.key);
  // TXN-64: a lock whose request was lost or overtaken is held for this one step.
  const passed = locks.map(({ key }) => key).filter((key) => !leader.locks.holdsKey(key, txnId));
  if (passed.length > 0) leader.releases.add(new Set(passed));
  return undefined;
}

/**
 * TXN-34: an unused key is also written, so the commit goes on only if it has no pending write either. A presumed row
 * arrives as an existence check, and is validated like any other (TXN-18).
 */
function checkPresumed(
  job: CommitJob,
  { unused }: PresumedPart,
): RefusedReply | CommitWait | undefined {
  const { replica, leader, commit } = job;
  const { mvcc } = replica.host;
  const { locks, pending } = leader;
  // The ordinary checks decide how long to wait for a table lock, because they know the session's `lock_timeout`.
  for (const { tableId } of commit.planned)
    if (!locks.isFree(replica.fences.keyOf(tableId), commit.txnId, 'share'))
      return readConflict(undefined);
  for (const key of unused) {
    const isUsed = mvcc.newest(key)?.value !== undefined && !isBroken('TXN-34 presumed');
    if (!isUsed && locks.isFree(key, commit.txnId, 'update')) continue;
    // A client may delete a row, and at once insert it again. The deletion may not be resolved yet.
    const writer = pending.writerOfKey(key, TS_MAX, commit.attemptId);
    if (writer !== undefined) return waitOrRefuse(job, writer);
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
