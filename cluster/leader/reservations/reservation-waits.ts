/** Makes writers wait for reservations (TXN-22): before they lock a row, and before they commit. */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { Span } from '../../../base/span.ts';
import type { TxnId } from '../../../base/ids.ts';
import { isConstraintLockKey } from '../../../base/kv/keyspace.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { LockRequest, RangeRequest, RowLock, Write } from '../../protocol/requests.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';
import type { Replica } from '../../replica/replica.ts';
import type { CommitJob, CommitWait } from '../commit/commit-job.ts';
import { waitUntil } from '../commit/commit-job.ts';
import type { LeaderState } from '../leader-state.ts';
import { refused } from '../replies.ts';
import type { RankedClaim as Claim } from './claim-ranks.ts';
import { claimedKeys } from './reservation-claims.ts';
import { leaderWait } from '../leader-waits.ts';

/** How long a lock request waits behind holders that make progress. */
const LOCK_WAIT_MAX_MS = 10_000;
/** How long a commit waits. The limit leaves room for its other waits within the gateway's request timeout. */
const WRITE_WAIT_MAX_MS = 2500;
/** How long a request with a `lock_timeout` waits. The gateway allows two seconds on top of that timeout. */
const TIMED_LOCK_WAIT_MAX_MS = 1500;
/** How long a vote in a two-phase commit waits. Its prepare records may already block keys in other ranges. */
const VOTE_WAIT_MAX_MS = 400;

/** Like `ReservationTable.acquire`, for a request whose wait must be visible. */
export function acquireClaim(
  leader: LeaderState,
  request: RangeRequest,
  claim: Claim,
  cancellation: Cancellation | undefined,
): Promise<void> | undefined {
  const { reservations } = leader;
  const queued = reservations.acquire(claim, cancellation);
  return (
    queued &&
    leaderWait(leader, request, 'reservation wait', queued, () => reservations.blockersOf(claim))
  );
}

/**
 * Makes a request that locks rows in order to write them wait for their reservations, and then evaluates it again.
 * Returns undefined if it need not wait. NOWAIT and SKIP LOCKED never do.
 */
export function lockAfterReservations(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): Promise<RangeReply> | undefined {
  const { reservations, locks } = leader;
  if (reservations.isEmpty) return undefined;
  const { txnId, strength, wait, timeoutMs } = request;
  reservations.noteProgress(txnId);
  const isWaiting = wait === 'block' || request.isAhead === true;
  if (!isWaiting || !excludes(strength, 'share')) return undefined;
  if (reservations.hasWriteClaim(txnId)) return undefined;
  const keys = request.keys.filter(
    (key) => !locks.holdsKey(key, txnId) && !isConstraintLockKey(key),
  );
  const claim = writeClaim(new Map(keys.map((key) => [key, undefined])), {
    txnId,
    waitMaxMs: timeoutMs > 0 ? TIMED_LOCK_WAIT_MAX_MS : LOCK_WAIT_MAX_MS,
    firmWaitMaxMs: timeoutMs > 0 ? timeoutMs : Infinity,
  });
  const queued = acquireClaim(leader, request, claim, cancellation);
  return queued
    ?.then(() =>
      claim.refusal === undefined
        ? replica.handle(request, cancellation)
        : ({ kind: 'lockRefused', reason: claim.refusal } as const),
    )
    .finally(() => reservations.remove(claim));
}

/** Returns whether a request for the lock would wait for a reservation. */
export function isReserved({ reservations }: LeaderState, txnId: TxnId, lock: RowLock): boolean {
  if (reservations.isEmpty || !excludes(lock.strength, 'share') || isConstraintLockKey(lock.key))
    return false;
  const written = new Map([[lock.key, undefined]]);
  return reservations.wouldWait(writeClaim(written, { txnId, waitMaxMs: LOCK_WAIT_MAX_MS }));
}

/**
 * Refuses a commit that would invalidate a firm reservation (TXN-43). That wait has no limit, so the gateway must first
 * remove its prepare records, and tell the deadlock detector.
 */
export function refuseIfReserved(
  { leader: { reservations }, commit: { txnId }, isAutocommit }: CommitJob,
  writes: readonly Write[],
  stagedSpans: readonly Span[],
): RefusedReply | undefined {
  if (reservations.isEmpty || !reservations.hasFirmClaims) return undefined;
  const unstaged = writeClaim(valuesByKey(writes), { txnId, waitMaxMs: 0 });
  for (const claim of [
    unstaged,
    ...stagedSpans.map((span) => ({ ...unstaged, span, keys: undefined })),
  ]) {
    const changedKey = reservations.firmObstacle(claim);
    if (changedKey !== undefined)
      return { ...refused(isAutocommit ? 'elsewhere' : 'reserved'), changedKey };
  }
  return undefined;
}

function valuesByKey(writes: readonly Write[]): Parameters<typeof claimedKeys>[0] {
  return new Map(writes.map(({ key, value }) => [key, value]));
}

/**
 * Makes a commit wait for the reservations of the keys that it writes. Returns undefined if it need not wait. A commit
 * waits only once, and keeps later readers behind it until `leaveReservations`.
 */
export function waitForReservations(
  job: CommitJob,
  writes: readonly Write[],
): CommitWait | undefined {
  const { replica, leader, commit, cancellation } = job;
  if (leader.reservations.isEmpty || job.claim !== undefined) return undefined;
  const claim = writeClaim(valuesByKey(writes), {
    txnId: commit.txnId,
    waitMaxMs: commit.onePhase ? WRITE_WAIT_MAX_MS : VOTE_WAIT_MAX_MS,
  });
  // A reader that got past the writer's row lock was probably in a cycle with it. If a vote waited for that reader, the
  // cycle could form again through a prepare record, where nothing detects it.
  if (!commit.onePhase) claim.isLocked = (key) => leader.locks.holdsKey(key, commit.txnId);
  const queued = acquireClaim(leader, job.asked, claim, cancellation);
  if (queued === undefined) return undefined;
  job.claim = claim;
  // Latest reads must not wait for the holder. The commit guards its keys and gathers again after the wait.
  if (job.guarded !== undefined) leader.guard.leave(job.guarded);
  job.guarded = undefined;
  const { responsive } = replica.host.env;
  const sinceMs = responsive.nowMs();
  return waitUntil(
    queued.then(() => {
      job.deadlineMs += responsive.nowMs() - sinceMs;
      return undefined;
    }),
  );
}

export function leaveReservations(job: CommitJob): void {
  if (job.claim !== undefined) job.leader.reservations.remove(job.claim);
  job.claim = undefined;
}

function writeClaim(
  written: Parameters<typeof claimedKeys>[0],
  { txnId, waitMaxMs, firmWaitMaxMs }: Pick<Claim, 'txnId' | 'waitMaxMs' | 'firmWaitMaxMs'>,
): Claim {
  const { span, keys, filter } = claimedKeys(written);
  const idleMaxMs = WRITE_WAIT_MAX_MS;
  return { txnId, mode: 'write', span, keys, filter, idleMaxMs, waitMaxMs, firmWaitMaxMs };
}
