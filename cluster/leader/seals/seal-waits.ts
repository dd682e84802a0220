/** Makes commits, row locks and reservations respect the seals of other transactions (TXN-63). */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { TxnId } from '../../../base/ids.ts';
import { type LockStrength, excludes } from '../../../base/kv/lock-strength.ts';
import { type MaybePromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';
import type { LockRequest, Write } from '../../protocol/requests.ts';
import { NO_CLAIMS, NO_INTENTS } from '../../protocol/seals.ts';
import type { Replica } from '../../replica/replica.ts';
import type { CommitJob } from '../commit/commit-job.ts';
import type { LeaderState } from '../leader-state.ts';
import { queueWait } from '../leader-waits.ts';
import { refused } from '../replies.ts';
import { ConflictSearch, isRowOf } from './seal-conflicts.ts';
import { SealSet } from './seal-set.ts';
import { SealWaiter } from './seal-table.ts';

/** Refuses a commit that would invalidate a claim. Its gateway removes its prepare records, and waits with a seal. */
export function refuseIfSealed(
  job: CommitJob,
  writes: readonly Write[],
  stagedSpans: readonly Span[],
): RefusedReply | undefined {
  const { leader, commit } = job;
  if (!leader.seals.hasHolderBeside(commit.txnId) || commit.passesSeals === true) return undefined;
  return refusalFor(job, writes, stagedSpans);
}

function refusalFor(
  { replica, leader, commit: { txnId, fenceWrites }, isAutocommit }: CommitJob,
  writes: readonly Write[],
  stagedSpans: readonly Span[],
): RefusedReply | undefined {
  const set = new SealSet({
    reads: NO_CLAIMS.reads,
    fences: NO_CLAIMS.fences,
    wholeRows: NO_CLAIMS.wholeRows,
    planned: NO_INTENTS.planned,
    writes: fenceWrites.length === 0 ? writes : writes.filter(({ key }) => isRowOf(replica, key)),
    keys: NO_INTENTS.keys,
    spans: stagedSpans.map(({ start, end }) => ({ start, end, hasDeletions: true })),
    increments: NO_INTENTS.increments,
    fenceWrites,
  });
  if (!leader.seals.blocksCommit(txnId, set, new ConflictSearch(replica))) return undefined;
  return refused(isAutocommit ? 'elsewhere' : 'sealed');
}

/** Returns whether this lock would have to wait for another transaction's increment of the row. */
export function isIncremented(
  { seals }: LeaderState,
  key: Key,
  txnId: TxnId,
  strength: LockStrength,
): boolean {
  if (seals.isEmpty || !excludes(strength, 'no key update')) return false;
  return seals.incrementersOf([key], txnId).length > 0;
}

/**
 * Makes a lock request wait for the increments of its rows, and then evaluates it again. Returns undefined if there are
 * none. SKIP LOCKED skips those rows instead.
 */
export function lockAfterIncrements(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> | undefined {
  const { seals } = leader;
  const { keys, txnId, strength, wait } = request;
  if (seals.isEmpty || wait === 'skip' || !excludes(strength, 'no key update')) return undefined;
  if (wait === 'block') seals.noteUpgrade(keys, txnId);
  if (seals.incrementersOf(keys, txnId).length === 0) return undefined;
  if (wait === 'nowait') return { kind: 'lockRefused', reason: 'notAvailable' };
  return waitAndLock(replica, leader, request, cancellation);
}

async function waitAndLock(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): Promise<RangeReply> {
  const { seals } = leader;
  const { clock } = replica.host.env;
  const { keys, txnId, timeoutMs } = request;
  const deadlineMs = timeoutMs > 0 ? clock.monotonicMs() + timeoutMs : Infinity;
  const waiter = new SealWaiter(txnId, undefined, keys);
  const { blockers } = waiter;
  try {
    while ((waiter.holders = seals.incrementersOf(keys, txnId)).length > 0) {
      if (cancellation?.isCancelled === true) break;
      if (request.generation !== replica.state.descriptor.generation) break;
      if (clock.monotonicMs() >= deadlineMs) return { kind: 'lockRefused', reason: 'timeout' };
      const woken = seals.wait(waiter, deadlineMs, cancellation);
      await queueWait(leader, request, 'seal wait', woken, { blockers, deadlineMs });
    }
  } finally {
    seals.leave(waiter);
  }
  // The wait counts toward the table's contention, so that this gateway defers its updates too.
  return thenMaybe(replica.handle(request, cancellation), (reply) =>
    reply.kind === 'locked' ? { ...reply, hasWaited: true } : reply,
  );
}
