/**
 * Locks the rows of pipelined statements in one request. While a single-row statement asks for its locks, the client's
 * next statements may already be waiting in the input buffer. The request then includes their keys, and they find their
 * rows in `KnownRows`. The unique keys of a multi-row upsert or update are locked in the same way.
 *
 * The request takes all locks or none, and never queues for a row or a table. It therefore adds no deadlocks, and a lock timeout
 * is still reported for the statement that waits. After a refusal, each statement locks its own rows.
 * If a row needs a lock that was not predicted, the statement first releases the locks of its later rows.
 */
import type { Key, Span } from '../../../base/span.ts';
import { spanHasAll } from '../../../base/span.ts';
import type { TableFence, UpcomingLock } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A request takes no further statements once it has this many keys. */
const KEYS_MAX = threshold('lock-ahead.KEYS_MAX', 48, 2);

/**
 * Returns the keys to lock with their tables, in statement order and starting with `own`. It stops at the first
 * statement that needs another range or lock strength. Returns undefined if that leaves no further key.
 */
export function keysWithUpcoming(
  own: UpcomingLock,
  upcoming: Iterable<UpcomingLock>,
  range: Span,
  held: ReadonlyMap<Key, LockStrength>,
  keysMax = KEYS_MAX.value,
): ReadonlyMap<Key, TableFence> | undefined {
  const tables = new Map(own.keys.map((key) => [key, own.table]));
  const ownCount = tables.size;
  for (const { keys, table, strength } of upcoming) {
    if (strength !== own.strength || !spanHasAll(range, keys)) break;
    // A refusal would not undo the upgrade of a lock.
    if (keys.some((key) => !includes(held.get(key) ?? strength, strength))) break;
    for (const key of keys) if (!tables.has(key)) tables.set(key, table);
    if (tables.size >= keysMax) break;
  }
  return tables.size > ownCount ? tables : undefined;
}
