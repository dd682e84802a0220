/** Reads the first keys of a span. A short batch of a scan does not mean that the span has ended. */
import type { Key, Span } from '../span.ts';
import type { KvTxn, TableFence } from './kv-txn.ts';

/** Returns fewer than `count` keys only if the span has no more. */
export async function firstKeysIn(
  txn: Pick<KvTxn, 'scan'>,
  span: Span,
  count: number,
  fence?: TableFence,
): Promise<Key[]> {
  const keys: Key[] = [];
  const cursor = txn.scan(span, fence, count === Infinity ? undefined : { limit: count });
  try {
    for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
      for (const { key } of rows) if (keys.push(key) === count) return keys;
    }
    return keys;
  } finally {
    cursor.close();
  }
}
