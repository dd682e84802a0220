/**
 * A lookup by key locks its rows before it reads them. If that fails with 55P03, the client concludes that a matching
 * row exists, as it could in PostgreSQL. That must be true, and must stay in the read set (TXN-26).
 */
import type { KvRow, KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { evaluating } from '../evaluation-wait.ts';

interface Lookup {
  readonly txn: Pick<KvTxn, 'getMany' | 'haveRows'>;
  readonly fence: TableFence;
  readonly keys: readonly Key[];
  /** The conditions other than the key. Undefined if there are none. */
  readonly matches: ((row: KvRow) => boolean) | undefined;
}

/**
 * Handles an error from locking the keys. Returns the keys whose rows match at the snapshot, if those are fewer, so
 * that the caller can lock just them. Otherwise throws the error.
 */
export function* keysToLockAfter(error: unknown, lookup: Lookup): Steps<readonly Key[]> {
  const cause = error instanceof SqlError ? error.cause : error;
  const code = cause instanceof KvError ? cause.code : undefined;
  if (code !== 'lock_not_available' && code !== 'lock_timeout') throw error;
  const matching = yield* matchingKeys(lookup);
  if (matching.length === lookup.keys.length) throw error;
  return matching;
}

function* matchingKeys({ txn, fence, keys, matches }: Lookup): Steps<readonly Key[]> {
  if (matches === undefined) {
    // Only the existence is validated, so the holder of the lock can update the row without a conflict.
    const exists = yield* wait(txn.haveRows(keys, fence));
    return keys.filter((_, i) => exists[i]);
  }
  const values = yield* wait(txn.getMany(keys, fence));
  const matching: Key[] = [];
  for (const [i, key] of keys.entries()) {
    const value = values[i];
    if (value !== undefined && (yield* evaluating(() => matches({ key, value }))))
      matching.push(key);
  }
  return matching;
}
