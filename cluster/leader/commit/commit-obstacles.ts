/**
 * Finds the transactions that block a commit (TXN-7): a pending write to a key that it reads or writes, a prepare
 * record that has read a key that it writes, or an existence check on a row that it deletes (TXN-18).
 * The commit waits if waiting can help and cannot deadlock (TXN-14). Otherwise it is refused at once.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { TS_MAX, TS_ZERO } from '../../../base/timestamp.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';
import type { Span, Key } from '../../../base/span.ts';
import type { Write } from '../../protocol/requests.ts';
import { isOnlyParticipant } from '../../protocol/requests.ts';
import type { CommitJob, CommitWait, CommitKeys } from './commit-job.ts';
import { waitUntil } from './commit-job.ts';
import type { PendingCommit } from './pending-writes.ts';
import { readConflict, refused } from '../replies.ts';
import { isPromise, type MaybePromise } from '../../../base/maybe-promise.ts';

export function findObstacle(
  job: CommitJob,
  { writes, reads, stagedSpans }: CommitKeys,
): RefusedReply | CommitWait | undefined {
  const { commit } = job;
  const { pending } = job.leader;
  if (pending.size === 0) return undefined;
  const { attemptId } = commit;
  // TXN-63: a pending commit has at most locked the rows that a sealed block has read, or has a span around them.
  const isSealed = job.leader.seals.holderOf(commit.txnId) !== undefined;
  // Otherwise a pending write to the read set will invalidate the read when it commits, so waiting seldom helps.
  for (let i = 0; i < reads.length; i++) {
    const span = reads[i] as Span;
    const holder = pending.invalidatorOf(span, TS_MAX, attemptId);
    if (holder === undefined) continue;
    if (isSealed || isBehindLarge(job, holder) || writesFence(job, holder))
      return waitOrRefuse(job, holder, true);
    const mayWait = isBroken('TXN-14') || mayBeInSnapshot(job, holder);
    return mayWait ? waitForHolder(job, holder) : dueTo(job, holder, readConflict(span.start));
  }
  for (let i = 0; i < writes.length; i++) {
    const { key, value } = writes[i] as Write;
    const writer = pending.writerOfKey(key, TS_MAX, attemptId);
    const holder = writer ?? pending.readerOfKey(key, attemptId, value === null);
    if (holder !== undefined) return waitOrRefuse(job, holder, isSealed || writer === undefined);
  }
  for (let i = 0; i < commit.lockedKeys.length; i++) {
    const key = commit.lockedKeys[i] as Key;
    const writer = pending.writerOfKey(key, TS_MAX, attemptId);
    const holder = writer ?? pending.readerOfKey(key, attemptId);
    if (holder !== undefined) return waitOrRefuse(job, holder, isSealed || writer === undefined);
  }
  for (let i = 0; i < stagedSpans.length; i++) {
    const span = stagedSpans[i] as Span;
    const holder =
      pending.writerOfSpan(span, TS_MAX, attemptId) ?? pending.readerOfSpan(span, attemptId);
    // Only the span of a staged part is known, so the two transactions may have no key in common.
    if (holder !== undefined) return waitOrRefuse(job, holder, true);
  }
  return undefined;
}

/** A schema change such as ANALYZE keeps earlier reads valid, which validation can tell once it is resolved. */
function writesFence({ replica, commit }: CommitJob, { keys }: PendingCommit): boolean {
  return commit.fences.some((tableId) => keys.includes(replica.fences.keyOf(tableId)));
}

/**
 * Returns whether the transaction may have read the result of a decided prepare record. A gateway's replica can apply
 * the decision before the leader does (RAFT-7). The decision waits for no transaction.
 */
function mayBeInSnapshot(
  { leader, snapshot = TS_ZERO }: CommitJob,
  holder: PendingCommit,
): boolean {
  return holder.ts <= snapshot && leader.deciding.has(holder.attemptId);
}

/**
 * Turns a schema mismatch into a wait if the table's fence has a pending write. The gateway may have planned with a
 * change that is committed, but not yet resolved here. No read has waited for it if the commit's writes are blind.
 */
export function waitForPlannedFence(
  job: CommitJob,
  refusal: MaybePromise<RangeReply>,
): CommitWait | RefusedReply | undefined {
  if (isPromise(refusal) || refusal.kind !== 'schemaMismatch') return undefined;
  const holder = job.leader.pending.writerOfKey(job.replica.fences.keyOf(refusal.tableId), TS_MAX);
  const step = holder && waitOrRefuse(job, holder, true);
  // A new leader does not know that the change is decided. Planning again would not help, so the gateway must wait.
  const isPlanNewer = job.commit.planned.some(
    ({ tableId, version }) => tableId === refusal.tableId && version > refusal.foundVersion,
  );
  return step?.kind === 'wait' || isPlanNewer ? step : undefined;
}

/**
 * Waits for a conflicting transaction, or refuses the commit if waiting could deadlock (TXN-14). This is the wait-die
 * rule: a prepare waits for another prepare only if that one is younger or decided. An only participant may always
 * wait, because it blocks no keys until it is proposed. A one-phase commit waits for no transaction afterwards.
 */
export function waitOrRefuse(
  job: CommitJob,
  holder: PendingCommit,
  mayRepeat = false,
): RefusedReply | CommitWait {
  if (isBehindLarge(job, holder))
    return { ...refused('conflict'), isBlocked: true, blockedBy: holder.attemptId };
  const mayBeWaiting = holder.isPrepare && !job.leader.deciding.has(holder.attemptId);
  const mayWait =
    isOnlyParticipant(job.commit) || !mayBeWaiting || holder.attemptId > job.commit.attemptId;
  if (mayWait || isBroken('TXN-14')) return waitForHolder(job, holder);
  const refusal = dueTo(job, holder, refused('conflict'));
  return mayRepeat ? { ...refusal, isBlocked: true } : refusal;
}

/**
 * A large commit blocks the whole spans of its staged parts, and may do so for longer than a vote can wait. The gateway
 * of a small commit waits for it instead. Another large one would have to stage its writes again.
 */
function isBehindLarge({ commit }: CommitJob, holder: PendingCommit): boolean {
  return holder.spans.length > 0 && commit.stagedParts === 0;
}

/** Names the prepare record behind a refusal. It may be left from the same client's previous transaction. */
function dueTo(
  { snapshot = TS_ZERO }: CommitJob,
  holder: PendingCommit,
  refusal: RefusedReply,
): RefusedReply {
  if (!holder.isPrepare) return refusal;
  const obstacle = holder.ts <= snapshot ? 'earlierCommit' : undefined;
  return { ...refusal, obstacle, blockedBy: holder.attemptId };
}

function waitForHolder({ replica, asked }: CommitJob, holder: PendingCommit): CommitWait {
  return waitUntil(replica.waitForHolder(holder, asked).then(() => undefined));
}
