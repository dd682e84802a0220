/** Changes a lock table when its range gains or loses keys: by a leadership transfer, a merge or a split. */
import { assert } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { TransferredLocks, QueuePosition } from '../../replica/transferred-locks.ts';
import { namesAfterMerge, newName } from './epoch-names.ts';
import type { Lock, Waiting } from './row-lock.ts';
import type { LockEpoch, LockState } from './lock-state.ts';

/** Returns the span of the table whose schema fence is at this key, or undefined if the key is not a fence. */
type TableOf = (fence: Key) => Span | undefined;

/**
 * Installs the previous leader's locks. The table must still be empty, which guarantees that no conflicting lock was
 * granted meanwhile.
 */
export function adoptLocks(
  state: LockState,
  transferred: TransferredLocks,
  tableOf: TableOf,
): void {
  assert(state.locks.size === 0, 'transferred locks require an empty lock table');
  importLocks(state, transferred, tableOf);
}

/**
 * Adds the right half's locks after a merge. The only key that both halves can have locked is a schema fence, which
 * then has the same owner in both.
 */
export function joinLocks(
  state: LockState,
  transferred: TransferredLocks,
  [left, right]: readonly [Span, Span],
  tableOf: TableOf,
): void {
  const ofLeft = new Map(Array.from(state.txns, ([txnId, { names }]) => [txnId, names]));
  const ofRight = new Map(transferred.held.map(({ txnId, names }) => [txnId, names]));
  importLocks(state, transferred, tableOf);
  for (const [txnId, epoch] of state.txns) {
    const names = namesAfterMerge(
      { span: left, names: ofLeft.get(txnId) ?? [] },
      { span: right, names: ofRight.get(txnId) ?? [] },
    );
    epoch.names =
      names.length > 0 ? names : [newName(state.rangeId, state.term, ++state.lastEpoch)];
  }
}

function importLocks(state: LockState, { held, places }: TransferredLocks, tableOf: TableOf): void {
  const lockOf = (key: Key): Lock => {
    // A schema fence with a holder or waiter was claimed at the previous leader, so it is claimed here too.
    const table = tableOf(key);
    if (table !== undefined) state.claimed.set(key, table);
    return state.lockOf(key);
  };
  for (const { txnId, names, keys, spans = [] } of held) {
    for (const span of spans) state.spans.add(txnId, span);
    const epoch: LockEpoch = state.txns.get(txnId) ?? {
      number: ++state.lastEpoch,
      names,
      keys: new Set(),
    };
    state.txns.set(txnId, epoch);
    for (const [key, strength] of keys) {
      epoch.keys.add(key);
      lockOf(key).holders.set(txnId, strength);
      // The transfer does not say whether a fence lock was explicit or implied by row locks. Assume explicit, which
      // at worst holds it too long.
      if (state.claimed.has(key)) (epoch.askedFences ??= new Set()).add(key);
    }
  }
  for (const { key, txnId, strength } of places) {
    if (state.heldPlaces.has(txnId)) continue;
    state.heldPlaces.set(txnId, key);
    lockOf(key).enqueue({ txnId, strength, grant: undefined });
  }
}

/** Drops those of the reserved queue positions whose requests have not been resent. */
export function dropPlaces(state: LockState, places: readonly QueuePosition[]): void {
  for (const { txnId, key } of places) state.dropPlace(txnId, [key]);
}

/**
 * Removes the locks at or above `at`, which belong to the right half after a split. Their waiters are woken, and find
 * that the range has split.
 */
export function dropLocksFrom(state: LockState, at: Key): void {
  state.spans.dropFrom(at);
  const woken: Waiting[] = [];
  for (const [key, lock] of state.locks) {
    if (key < at) continue;
    for (const holder of lock.holders.keys()) state.txns.get(holder)?.keys.delete(key);
    woken.push(...lock.queue);
    state.forget(key);
  }
  for (const [txnId, key] of state.heldPlaces) if (key >= at) state.heldPlaces.delete(txnId);
  for (const { txnId } of woken) state.waitingAt.delete(txnId);
  for (const waiting of woken) waiting.grant?.();
}
