/**
 * Reports how a transaction has used each table: read, locked rows, written, or schema changed. This is computed on
 * demand, so that transactions need no extra bookkeeping.
 */
import type { Key } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import { tableSpan } from '../../base/kv/keyspace.ts';
import type { TableUse } from '../../base/kv/lock-queue.ts';
import type { ReadSet } from './reads/read-set.ts';
import type { TxnFences } from './txn-fences.ts';
import type { WriteBuffer } from './writes/write-buffer.ts';

export function usesOf(
  reads: ReadSet,
  writes: WriteBuffer,
  fences: TxnFences,
  locks: ReadonlyMap<Key, unknown>,
  parents: readonly number[],
): readonly TableUse[] {
  const changed = new Set(fences.bumps().map(({ tableId }) => tableId));
  return [...new Set([...reads.tables, ...changed, ...parents])].map((tableId) => {
    const span = tableSpan(tableId);
    if (changed.has(tableId)) return { tableId, how: 'schema changed' };
    if (writes.touches(span) || parents.includes(tableId)) return { tableId, how: 'written' };
    // The table's start key is its schema fence, so a lock on that key is not a row lock.
    const isRow = (key: Key): boolean => key !== span.start && spanContains(span, key);
    const hasLocked = [...locks.keys()].some(isRow);
    return { tableId, how: hasLocked ? 'locked rows' : 'read' };
  });
}
