/**
 * A *claim* is the condition under which a node may hand out its stock of an unordered sequence (TXN-51). The node
 * checks it with a read for each request, or has the catalog's leader guarantee it for a time (sequence-leases.ts).
 */
import type { NonTransactionalRead } from '../../base/kv/confirmation.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type { Key } from '../../base/span.ts';
import { decodeState } from './sequence-numbers.ts';

export interface Claim {
  /** The key of the sequence's row. */
  readonly key: Key;
  readonly descriptorRow: KvRow;
  /** The allocation id that the row must have. All stocks of an unordered sequence share one, until `setval`. */
  readonly takeId: string;
}

/** A key without a value. `setval` of an unordered sequence deletes it, and so waits for the leases on it. */
export function setvalKey(key: Key): Key {
  return `${key}\0` as Key;
}

/** The row of an unordered sequence is not leased, because other nodes advance it. */
export function keysToLease({ key, descriptorRow }: Claim): readonly Key[] {
  return [setvalKey(key), descriptorRow.key];
}

export function checkClaim(
  kv: KvClient,
  claim: Claim,
  signal: AbortSignal,
  read: NonTransactionalRead = {},
): MaybePromise<boolean> {
  return thenMaybe(kv.latestGets([claim, claim.descriptorRow], signal, read), (found) => {
    const [row, descriptor] = found ?? [];
    if (row === undefined || descriptor === undefined) return false;
    const { takeId, keeper } = decodeState(row);
    const isSameState = takeId === claim.takeId && keeper === undefined;
    return isSameState && Buffer.compare(descriptor, claim.descriptorRow.value) === 0;
  });
}
