/**
 * The leader's side of optimistic locks (TXN-34, gateway/locks/optimistic-locks.ts). A `tryLock` request takes locks
 * that are free, and never queues for one. A prepare checks that no other transaction has locked or reserved those
 * rows.
 *
 * A gateway does not wait for the first `tryLock` of a row, so that request can arrive after the prepare or the release
 * that follows it. The leader then ignores it, because nothing would release the lock until the next census.
 */
import type { TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { pointSpan } from '../../../base/span.ts';
import { type Timestamp, TS_MAX, TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import { isConstraintLockKey, tableIdOf } from '../../../base/kv/keyspace.ts';
import type { RowLock, TryLockRequest } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { Replica } from '../../replica/replica.ts';
import type { PendingCommit } from '../commit/pending-writes.ts';
import type { LeaderState } from '../leader-state.ts';
import { moved } from '../replies.ts';
import { isReserved } from '../reservations/reservation-waits.ts';
import { grantOf } from './eval-lock.ts';
import { isIncremented } from '../seals/seal-waits.ts';

const DONE: RangeReply = { kind: 'done' };
const NOT_AVAILABLE: RangeReply = { kind: 'lockRefused', reason: 'notAvailable' };

/** Takes the locks in order, up to the first one that is not free. */
export function tryLock(
  replica: Replica,
  leader: LeaderState,
  request: TryLockRequest,
): MaybePromise<RangeReply> {
  const { txnId, locks, isAwaited, freeSince } = request;
  if (!isAwaited && !isBroken('TXN-34 late') && leader.isClosedToLateLocks(txnId)) {
    reached('lock: an optimistic lock arrived too late');
    return DONE;
  }
  for (let i = 0; i < locks.length; i++) {
    const { key } = locks[i] as RowLock;
    if (!replica.owns(key)) return moved(replica);
  }
  if (!leader.reservations.isEmpty) leader.reservations.noteProgress(txnId);
  for (let i = 0; i < locks.length; i++) {
    const lock = locks[i] as RowLock;
    if (!isAvailable(replica, leader, txnId, lock)) {
      // The client may already know that the holder has committed.
      const holder = isAwaited ? leader.pending.writerOfKey(lock.key, TS_MAX) : undefined;
      if (holder === undefined) return NOT_AVAILABLE;
      return tryAfter(holder, replica, leader, request);
    }
    if (freeSince !== undefined && wasLockedAfter(leader, txnId, lock.key, freeSince))
      return NOT_AVAILABLE;
    const fence = claimedFenceOf(replica, leader, lock.key);
    if (fence !== undefined) leader.locks.tryAcquire(fence, txnId, 'share');
    leader.locks.tryAcquire(lock.key, txnId, lock.strength);
  }
  if (!isAwaited) return DONE;
  let newestTs = TS_ZERO;
  let changedKey: Key | undefined;
  for (let i = 0; i < locks.length; i++) {
    const { key } = locks[i] as RowLock;
    let ts = replica.host.mvcc.newest(key)?.ts ?? TS_ZERO;
    if (leader.pending.writerOfKey(key, TS_MAX) !== undefined)
      for (const writer of leader.pending.writersOf(pointSpan(key), TS_MAX))
        ts = maxTimestamp(ts, writer.ts);
    if (ts <= newestTs) continue;
    newestTs = ts;
    changedKey = key;
  }
  return {
    kind: 'locked',
    grant: grantOf(replica, leader, txnId),
    rows: [],
    newestTs,
    hlc: TS_ZERO,
    isRevalidated: false,
    isGather: false,
    hasWaited: false,
    hasOverlap: leader.hasWritersBeside(txnNode(txnId)),
    changedKey,
  };
}

/** Returns whether the transaction holds the lock, or an ordinary request would get it without waiting. */
export function isAvailable(
  replica: Replica,
  leader: LeaderState,
  txnId: TxnId,
  lock: RowLock,
): boolean {
  const { locks } = leader;
  const fence = claimedFenceOf(replica, leader, lock.key);
  if (fence !== undefined && !locks.isFree(fence, txnId, 'share')) return false;
  if (!locks.isFree(lock.key, txnId, lock.strength)) return false;
  if (isIncremented(leader, lock.key, txnId, lock.strength)) return false;
  if (leader.reservations.isEmpty) return true;
  return locks.holdsKey(lock.key, txnId) || !isReserved(leader, txnId, lock);
}

/** TXN-64: a lock that the transaction holds has been checked when it was granted. */
export function wasLockedAfter(
  leader: LeaderState,
  txnId: TxnId,
  key: Key,
  ts: Timestamp,
): boolean {
  if (leader.locks.holdsKey(key, txnId) || isBroken('TXN-64')) return false;
  return leader.locksKnownTs > ts || leader.releases.isReleasedAfter(key, ts);
}

function tryAfter(
  holder: PendingCommit,
  replica: Replica,
  leader: LeaderState,
  request: TryLockRequest,
): Promise<RangeReply> {
  return replica.waitForHolder(holder, request).then(() => {
    return leader.isClosedToLateLocks(request.txnId)
      ? NOT_AVAILABLE
      : replica.handle(request, undefined);
  });
}

/** Returns the schema fence of the key's table, if some transaction holds or awaits a lock on that fence. */
function claimedFenceOf(replica: Replica, { locks }: LeaderState, key: Key): Key | undefined {
  const tableId = locks.hasClaims && !isConstraintLockKey(key) ? tableIdOf(key) : undefined;
  const fence = tableId === undefined ? undefined : replica.fences.keyOf(tableId);
  return fence !== undefined && locks.isClaimed(fence) ? fence : undefined;
}
