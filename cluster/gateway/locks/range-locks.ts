/** Acquires locks that may span several ranges: row locks on a list of keys, and table locks. */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { LockOptions, LockedRow } from '../../../base/kv/kv-client.ts';
import { tableSpan } from '../../../base/kv/keyspace.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { LockedReply } from '../../protocol/requests.ts';
import type { WantedLocks } from './lock-client.ts';

export interface FenceLockPorts {
  readonly router: RangeRouter;
  /** Requests locks in one range. Returns undefined if the range has split or merged. */
  readonly lock: (
    range: RangeDescriptor,
    wanted: WantedLocks,
  ) => MaybePromise<LockedReply | undefined>;
  readonly onLocked: (range: RangeDescriptor, reply: LockedReply) => MaybePromise<void>;
  readonly pause: () => Promise<void>;
}

/**
 * Locks the keys one range at a time, in the order given. Keys that are missing from a range's reply are requested
 * again.
 */
export async function lockKeys(
  router: RangeRouter,
  keys: readonly Key[],
  lock: (range: RangeDescriptor, here: readonly Key[]) => MaybePromise<LockedRow[]>,
): Promise<LockedRow[]> {
  const found = new Map<Key, LockedRow>();
  let left = [...new Set(keys)];
  for (let first = left[0]; first !== undefined; first = left[0]) {
    const range = router.find(first);
    const here = left.filter((key) => range.start <= key && key < range.end);
    for (const row of await lock(range, here)) found.set(row.key, row);
    left = left.filter((key) => !found.has(key));
  }
  return keys.flatMap((key) => found.get(key) ?? []);
}

/**
 * Locks a table by locking its schema fence in every range that overlaps it. With strength `update`, this blocks all
 * other writers of the table.
 */
export async function lockFences(
  { router, lock, onLocked, pause }: FenceLockPorts,
  tableId: number,
  options: LockOptions,
): Promise<void> {
  const span = tableSpan(tableId);
  let at = span.start;
  while (at < span.end) {
    const range = router.find(at);
    const reply = await lock(range, { keys: [], fences: [], fenceLocks: [tableId], options });
    if (reply === undefined) {
      await pause();
      continue;
    }
    await onLocked(range, reply);
    at = range.end;
  }
}
