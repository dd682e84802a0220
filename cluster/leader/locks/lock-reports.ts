/** Read-only summaries of a lock table, for the census, the deadlock detector, the views and contention sampling. */
import type { NodeId, TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import type { Key } from '../../../base/span.ts';
import { isConstraintLockKey, isFenceKey } from '../../../base/kv/keyspace.ts';
import type { LockQueue } from '../../../base/kv/lock-queue.ts';
import type { LockWaits } from '../../protocol/replies.ts';
import type { LockState } from './lock-state.ts';
import { threshold } from '../../../base/thresholds.ts';

const SAMPLED_HOLDERS = threshold('lock-reports.SAMPLED_HOLDERS', 8, 1);

/** Returns the transactions whose lock epoch number is at most `epoch`, and those with a reserved queue position. */
export function txnsUpTo(state: LockState, epoch: number): Set<TxnId> {
  const all = new Set(state.heldPlaces.keys());
  for (const [txnId, { number }] of state.txns) if (number <= epoch) all.add(txnId);
  return all;
}

/** Returns the locks that these transactions wait for, each with its waiters and holders. */
export function waitsOf(state: LockState, txnIds: readonly TxnId[]): LockWaits[] {
  const byLock = Map.groupBy(txnIds, (txnId) => state.waitingAt.get(txnId));
  return [...byLock].flatMap(([lock, waiters]) =>
    lock === undefined ? [] : [{ waiters, holders: [...lock.holders.keys()] }],
  );
}

/** Returns the locks that have waiters, for introspection. `start` is the range's start key. */
export function lockQueues(state: LockState, start: Key): readonly LockQueue[] {
  if (state.waitingAt.size === 0) return [];
  return [...state.locks].flatMap(([key, { holders, queue }]) => {
    if (queue.length === 0) return [];
    const held = Array.from(holders, ([id, strength]) => ({ id, strength }));
    const waiting = queue.map(({ txnId: id, strength }) => ({ id, strength }));
    return { key, isOfTable: isFenceKey(key, start), holders: held, waiting };
  });
}

/** Samples the transactions of other gateways, and returns whether `isWanted` accepts the first key of one. */
export function hasHolderBeside(
  state: LockState,
  gateway: NodeId,
  isWanted: (key: Key) => boolean,
): boolean {
  let count = 0;
  for (const holder of state.txns.keys()) {
    const epoch = txnNode(holder) === gateway ? undefined : state.txns.get(holder);
    const first = epoch && firstRowKey(epoch.keys);
    if (first !== undefined && isWanted(first)) return true;
    if (++count === SAMPLED_HOLDERS.value) break;
  }
  return false;
}

function firstRowKey(keys: Iterable<Key>): Key | undefined {
  for (const key of keys) if (!isConstraintLockKey(key)) return key;
  return undefined;
}
