/** Makes writers wait for reservations (TXN-22): before they lock a row, seal their writes or commit. */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { TxnId } from '../../../base/ids.ts';
import { fenceKey, isConstraintLockKey, isFenceKey, tableIdOf } from '../../../base/kv/keyspace.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type {
  LockRequest,
  RangeRequest,
  RowLock,
  SealRequest,
  Write,
} from '../../protocol/requests.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';
import type { Replica } from '../../replica/replica.ts';
import type { CommitJob } from '../commit/commit-job.ts';
import type { LeaderState } from '../leader-state.ts';
import { refused } from '../replies.ts';
import type { IntentValue } from '../seals/seal-set.ts';
import { type Claim, claimedKeys } from './reservation-claims.ts';
import { queueWait } from '../leader-waits.ts';

/** A writer waits for an idle holder no longer than this, whatever that holder's own timeout is. */
const WRITER_IDLE_MS = 2500;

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
    queueWait(leader, request, 'reservation wait', queued, {
      blockers: () => reservations.blockersOf(claim),
      deadlineMs: Infinity,
    })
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
  const { reservations } = leader;
  if (reservations.isEmpty) return undefined;
  const { txnId, strength, wait, keys } = request;
  reservations.noteProgress(txnId);
  const isWaiting = wait === 'block' || request.isAhead === true;
  if (!isWaiting || !excludes(strength, 'share')) return undefined;
  if (keys.length === 0 || !reservations.mayBlockWrite(txnId, keys)) return undefined;
  if (reservations.hasWriteClaim(txnId)) return undefined;
  return claimAndLock(replica, leader, request, cancellation);
}

function claimAndLock(
  replica: Replica,
  leader: LeaderState,
  request: LockRequest,
  cancellation: Cancellation | undefined,
): Promise<RangeReply> | undefined {
  const { reservations, locks } = leader;
  const { txnId, timeoutMs } = request;
  const written = new Map<Key, undefined>();
  for (const key of request.keys)
    if (!locks.holdsKey(key, txnId) && !isConstraintLockKey(key)) written.set(key, undefined);
  const claim = writeClaim(written, txnId, timeoutMs > 0 ? timeoutMs : Infinity);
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
  if (!reservations.mayBlockWrite(txnId, [lock.key])) return false;
  const written = new Map([[lock.key, undefined]]);
  return reservations.wouldWait(writeClaim(written, txnId));
}

/**
 * Refuses a commit that would invalidate a reservation. That wait can be long, so the gateway must first
 * remove its prepare records, and tell the deadlock detector.
 */
export function refuseIfReserved(
  job: CommitJob,
  writes: readonly Write[],
  stagedSpans: readonly Span[],
): RefusedReply | undefined {
  const { reservations } = job.leader;
  if (reservations.isEmpty) return undefined;
  const mayBlock = stagedSpans.length > 0 || reservations.mayBlockCommit(job.commit.txnId, writes);
  return mayBlock ? refusalFor(job, writes, stagedSpans) : undefined;
}

function refusalFor(
  {
    replica,
    leader: { reservations, seals },
    commit: { txnId, passesSeals },
    isAutocommit,
  }: CommitJob,
  writes: readonly Write[],
  stagedSpans: readonly Span[],
): RefusedReply | undefined {
  // A schema fence can lie in a reserved span, but is none of its rows.
  const rows = writes.filter(({ key }) => !isFenceKey(key, replica.state.descriptor.start));
  const written = new Map<Key, IntentValue>(rows.map(({ key, value }) => [key, value]));
  // A sealed commit wins its cycles, so it must not wait for a reservation that only the spans of its parts overlap.
  const isSealed = stagedSpans.length > 0 && passesSeals === true;
  const sealed = isSealed ? seals.holderOf(txnId)?.set : undefined;
  for (const [key, values] of sealed?.intents ?? []) written.set(key, values.at(-1));
  const listed = writeClaim(written, txnId);
  for (const claim of [
    listed,
    ...(sealed?.spans ?? stagedSpans).map((span) => ({
      ...listed,
      span,
      keys: undefined,
      list: [],
    })),
  ]) {
    const changedKey = reservations.obstacleTo(claim);
    if (changedKey !== undefined)
      return { ...refused(isAutocommit ? 'elsewhere' : 'reserved'), changedKey };
  }
  return undefined;
}

/** Returns the claims with which a seal waits for the reservations that would refuse its commit. */
export function claimsOfSeal(
  replica: Replica,
  leader: LeaderState,
  { txnId, timeoutMs, work: { writes, keys, increments, spans } }: SealRequest,
): Claim[] {
  const written = new Map<Key, Uint8Array | null | undefined>();
  for (const { key, value } of writes) written.set(key, value);
  for (const { key, after } of increments) written.set(key, after);
  for (const key of keys) written.set(key, undefined);
  const isListed =
    written.size > 0 && leader.reservations.mayBlockWrite(txnId, [...written.keys()]);
  if (!isListed && spans.length === 0) return [];
  const listed = writeClaim(written, txnId, timeoutMs > 0 ? timeoutMs : Infinity);
  const claims: Claim[] = spans.map((span) => ({ ...listed, span, keys: undefined, list: [] }));
  if (isListed) claims.push(listed);
  for (const claim of claims) {
    claim.isSeal = true;
    claim.ownsTable = ownsTable(replica, leader, claim);
  }
  return claims;
}

/** Returns whether the claim's transaction has locked its table against all other writers. */
export function ownsTable(
  { state }: Replica,
  { locks }: LeaderState,
  { txnId, span }: Claim,
): boolean {
  const tableId = tableIdOf(span.start);
  if (tableId === undefined) return false;
  return locks.writersOf([fenceKey(tableId, state.descriptor.start)], () => true).includes(txnId);
}

function writeClaim(
  written: Parameters<typeof claimedKeys>[0],
  txnId: TxnId,
  waitMaxMs = Infinity,
): Claim {
  const { span, keys, list, filter } = claimedKeys(written);
  return {
    txnId,
    mode: 'write',
    span,
    keys,
    list,
    filter,
    idleMaxMs: WRITER_IDLE_MS,
    waitMaxMs,
    grantedBytes: undefined,
  };
}
