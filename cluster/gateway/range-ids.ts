/**
 * Ids of new ranges, counted by a row of the system span. With the id goes a mark where the cluster splits unasked: only
 * a range that has one may be merged into the one before it. A range keeps its start for as long as it keeps its id.
 */
import type { Key } from '../../src/base/span.ts';
import { SYSTEM_SPAN, encodeId } from '../../src/kv/keyspace.ts';
import type { KvClient, SessionTxn } from '../../src/kv/kv-client.ts';

type Transactions = Pick<KvClient, 'begin'>;

/** The next range id, as decimal text. */
export const RANGE_ID_KEY = `${SYSTEM_SPAN.start}next-range` as Key;
const TXN_BYTES = 1 << 20;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: 5000 } as const;
const MARK = Uint8Array.of(1);

/** There is a row if the range was split off unasked. */
export function automaticKey(range: number): Key {
  return `${SYSTEM_SPAN.start}automatic/${encodeId(range)}` as Key;
}

export function newRangeId(
  kv: Transactions,
  { isAutomatic, signal }: { readonly isAutomatic: boolean; readonly signal: AbortSignal },
): Promise<number> {
  return committed(kv, signal, async (txn) => {
    const [row] = await txn.lock([RANGE_ID_KEY], undefined, LOCK);
    const next = row?.value === undefined ? 2 : Number(Buffer.from(row.value).toString());
    await txn.put(RANGE_ID_KEY, Buffer.from(String(next + 1)), undefined);
    if (isAutomatic) await txn.put(automaticKey(next), MARK, undefined);
    return next;
  });
}

/** The range is gone, or never came to be, or somebody wants one to begin where it does. */
export function unmark(kv: Transactions, range: number, signal: AbortSignal): Promise<void> {
  return committed(kv, signal, async (txn) => {
    const key = automaticKey(range);
    const [row] = await txn.lock([key], undefined, LOCK);
    if (row?.value !== undefined) await txn.delete(key, undefined);
  });
}

async function committed<T>(
  kv: Transactions,
  signal: AbortSignal,
  work: (txn: SessionTxn) => Promise<T>,
): Promise<T> {
  const txn = kv.begin({ txnMaxBytes: TXN_BYTES, signal });
  try {
    const result = await work(txn);
    await txn.commit();
    return result;
  } finally {
    txn.rollback();
  }
}
