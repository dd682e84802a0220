/**
 * Passes row locks from one leader to the next on a leadership transfer, a split or a merge (TXN-6). A transfer and a
 * split carry the locks in their log entry. Both ranges of a merge are led by the same node, so the locks are passed in
 * memory, and the right range keeps its own until it is removed.
 */
import { type TxnId, txnNode } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { KEY_MAX, KEY_MIN, type Key, type Span } from '../../../base/span.ts';
import { isFenceKey, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import { fenceBefore } from '../../replica/apply.ts';
import type { TransferredLocks } from '../../replica/transferred-locks.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import type { MovedFence } from './lock-export.ts';
import { adoptClaims } from '../reservations/eval-reserve.ts';
import { exportAll, exportRightHalf } from './lock-export.ts';
import { adoptLocks, joinLocks, dropPlaces } from './lock-import.ts';
import { txnsUpTo } from './lock-reports.ts';
import { threshold } from '../../../base/thresholds.ts';
import { sealsToTransfer } from '../seals/seal-transfer.ts';

/**
 * How long the new leader reserves a waiter's queue position for it to resend its request. A waiter that never returns
 * delays the queue by no more than this.
 */
const QUEUE_PLACE_MS = 1000;
/** The limit on the reservations that are passed on. The others are lost. */
const CLAIM_BYTES_MAX = threshold('lock-transfer.CLAIM_BYTES_MAX', 1 << 20, 100);

export function locksForSuccessor(leader: LeaderState): TransferredLocks {
  return withClaims(leader, exportAll(leader.locks.state, endingTxns(leader)));
}

export function locksRightOf(leader: LeaderState, range: Span, at: Key): TransferredLocks {
  const key = fenceBefore(at, range.start);
  const fence = key === undefined ? undefined : { key, as: at };
  return withClaims(
    leader,
    exportRightHalf(leader.locks.state, at, range, endingTxns(leader), fence),
    at,
  );
}

/**
 * Returns the locks of the right range of a merge, for the merged range to take over. Locks granted after the right
 * range was frozen are never reported to a gateway.
 */
export function locksForMerge(right: LeaderState, halves: readonly [Span, Span]): TransferredLocks {
  return withClaims(right, exportAll(right.locks.state, endingTxns(right), sharedFence(halves)));
}

/** Adds the reservations and the seals that reach beyond `from`. */
function withClaims(
  leader: LeaderState,
  locks: TransferredLocks,
  from = KEY_MIN,
): TransferredLocks {
  const ending = endingTxns(leader);
  let bytes = 0;
  const claims = leader.reservations.heldClaims().filter(({ txnId, wanted }) => {
    const { span, keys, filter } = wanted;
    if (span.end <= from || ending.has(txnId)) return false;
    for (const key of [span.start, span.end, ...keys]) bytes += key.length;
    if (filter !== undefined) bytes += filter.bytes.length + 2 * filter.id.length;
    return bytes <= CLAIM_BYTES_MAX.value;
  });
  const seals = sealsToTransfer(leader.seals, { start: from, end: KEY_MAX }, ending);
  if (seals.length > 0) return { ...locks, claims, seals };
  return claims.length === 0 ? locks : { ...locks, claims };
}

/**
 * Returns whether the locks on a table's two schema fences allow a merge, which turns them into one fence. Either
 * neither fence is claimed, or one transaction holds both exclusively. A transaction that has locked only one would
 * otherwise bypass the row locks in the other half.
 */
export function canMergeFenceLocks(
  [{ locks: left }, { locks: right }]: readonly [LeaderState, LeaderState],
  halves: readonly [Span, Span],
): boolean {
  const fence = sharedFence(halves);
  if (fence === undefined || !(left.isClaimed(fence.as) || right.isClaimed(fence.key))) return true;
  const owner = left.ownerOf(fence.as);
  return owner !== undefined && owner === right.ownerOf(fence.key);
}

function sharedFence([left, right]: readonly [Span, Span]): MovedFence | undefined {
  const as = fenceBefore(right.start, left.start);
  return as === undefined || as === right.start ? undefined : { key: right.start, as };
}

/**
 * Returns the transactions whose locks need not be transferred: those with a one-phase commit earlier in the log, and
 * autocommit row programs that are waiting here.
 */
function endingTxns(leader: LeaderState): ReadonlySet<TxnId> {
  const ending = new Set(leader.passing.keys());
  for (const { isPrepare, txnId } of leader.pending.values()) {
    if (!isPrepare && txnId !== undefined) ending.add(txnId);
  }
  return ending;
}

/**
 * Installs transferred locks in the leader's lock table. Called at the start of a term, or with `halves` right after a
 * merge is applied and before any request is served.
 */
export function installTransferredLocks(
  replica: Replica,
  leader: LeaderState,
  transferred: TransferredLocks,
  halves?: readonly [Span, Span],
): void {
  const { locks } = leader;
  const { start } = replica.state.descriptor;
  const tableOf = (key: Key): Span | undefined => {
    const table = isFenceKey(key, start) ? tableIdOf(key) : undefined;
    return table === undefined ? undefined : tableSpan(table);
  };
  if (halves === undefined) adoptLocks(locks.state, transferred, tableOf);
  else joinLocks(locks.state, transferred, halves, tableOf);
  leader.locksKnownTs = replica.host.hlc.next();
  const { held, places, claims = [], seals = [] } = transferred;
  adoptClaims(replica, leader, claims);
  for (const seal of seals) leader.seals.grant(seal);
  if (held.length + places.length + claims.length + seals.length === 0) return;
  reached(
    halves === undefined
      ? 'lock: adopted by the next leader'
      : 'merge: locks were transferred to the merged range',
  );
  if (places.length > 0) {
    replica.host.env.scheduler.after(QUEUE_PLACE_MS, () => dropPlaces(locks.state, places));
  }
  // The census releases the locks and reservations of transactions that have ended meanwhile, and tells the other
  // transactions' gateways where theirs are now.
  const reservers = [...claims, ...seals].map(({ txnId }) => txnId);
  takeCensus(replica, leader, locks.lastEpoch, reservers);
}

/**
 * Asks the gateways whether the transactions with lock epoch numbers up to `upToEpoch`, and `others`, are still
 * running (lock-census.ts).
 */
export function takeCensus(
  replica: Replica,
  leader: LeaderState,
  upToEpoch: number,
  others: readonly TxnId[] = [],
): void {
  const all = new Set([...txnsUpTo(leader.locks.state, upToEpoch), ...others]);
  for (const [gateway, txnIds] of Map.groupBy(all, txnNode)) {
    replica.host.takeCensus(gateway, replica.rangeId, txnIds);
  }
}
