/**
 * Allocates range ids from a counter row in the system span. An automatic split also writes a marker row for the new
 * range. Only a range with this marker may be merged into its left neighbor, so manual splits are never undone. The
 * marker can be keyed by range id because a range's start key never changes.
 */
import type { Key } from '../../../base/span.ts';
import { AUTO_SPLIT_MARK, SYSTEM_SPAN, autoSplitMarkerKey } from '../../../base/kv/keyspace.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';

type Transactions = Pick<KvClient, 'begin'>;

/** The key of the row that stores the next range id, as decimal text. */
export const RANGE_ID_KEY = `${SYSTEM_SPAN.start}next-range` as Key;
const OPTIONS = { txnMaxBytes: 1 << 20, retry: 'never' } as const;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: 5000 } as const;

export function newRangeId(
  kv: Transactions,
  { isAutomatic, signal }: { readonly isAutomatic: boolean; readonly signal: AbortSignal },
): Promise<number> {
  return runTransaction(kv, { ...OPTIONS, signal }, async (txn) => {
    const [row] = await txn.lock([RANGE_ID_KEY], undefined, LOCK);
    const next = row?.value === undefined ? 2 : Number(Buffer.from(row.value).toString());
    await txn.put(RANGE_ID_KEY, Buffer.from(String(next + 1)), undefined);
    if (isAutomatic) await txn.put(autoSplitMarkerKey(next), AUTO_SPLIT_MARK, undefined);
    return next;
  });
}

/**
 * Deletes a range's automatic-split marker. Used when the range was merged away, when its split failed, or when a user
 * splits at its start key.
 */
export function clearAutoSplitMarker(
  kv: Transactions,
  range: number,
  signal: AbortSignal,
): Promise<void> {
  return runTransaction(kv, { ...OPTIONS, signal }, async (txn) => {
    const key = autoSplitMarkerKey(range);
    const [row] = await txn.lock([key], undefined, LOCK);
    if (row?.value !== undefined) await txn.delete(key, undefined);
  });
}
