/**
 * Releases or downgrades some locks of a transaction that continues, as after ROLLBACK TO. Locks are routed by key,
 * because their ranges may have split, merged or changed leader. A lock whose leader is unreachable stays held until
 * the transaction ends.
 */
import type { TxnId } from '../../../base/ids.ts';
import { type MaybePromise, isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { type Span } from '../../../base/span.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { fenceKey, tableSpan } from '../../../base/kv/keyspace.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { UnlockRequest, Unrouted } from '../../protocol/requests.ts';
import type { Place } from '../routing/by-range.ts';
import { byRange, placeSpan } from '../routing/by-range.ts';
import type { RangeRouter } from '../routing/range-router.ts';

const OPTIONS = { timeoutMs: 1000 };

export interface FenceUnlock {
  readonly tableId: number;
  /** The strength at which the transaction keeps its table lock, or undefined to release the lock. */
  readonly left: LockStrength | undefined;
}

export interface Unlocked extends Partial<Pick<UnlockRequest, 'keys' | 'weakened'>> {
  readonly fences?: readonly FenceUnlock[];
  /** The span that covers the span locks, if they are to be released. */
  readonly spans?: readonly Span[];
}

/** Sends the unlock requests. Resolves when the leaders have handled them, or are unreachable. */
export function unlock(router: RangeRouter, txnId: TxnId, unlocked: Unlocked): MaybePromise<void> {
  const visit = (range: RangeDescriptor, parts: readonly Unlocked[]): MaybePromise<boolean> =>
    thenMaybe(
      router.send(range, requestOf(txnId, range, parts), OPTIONS),
      ({ kind }) => kind !== 'moved',
    );
  const sent = byRange(router, [unlocked], place, visit, Infinity);
  return isPromise(sent) ? sent.catch(ignoreKvError) : undefined;
}

const place: Place<Unlocked> = (router, unlocked, add) => {
  for (const key of unlocked.keys ?? []) add(router.find(key), { keys: [key] });
  for (const each of unlocked.weakened ?? []) add(router.find(each.key), { weakened: [each] });
  for (const fence of unlocked.fences ?? [])
    placeSpan(router, tableSpan(fence.tableId), (range) => add(range, { fences: [fence] }));
  for (const span of unlocked.spans ?? [])
    placeSpan(router, span, (range, part) => add(range, { spans: [part] }));
};

function requestOf(
  txnId: TxnId,
  { start }: Span,
  parts: readonly Unlocked[],
): Unrouted<UnlockRequest> {
  const keys = parts.flatMap((part) => part.keys ?? []);
  const weakened = parts.flatMap((part) => part.weakened ?? []);
  const fences: number[] = [];
  for (const { tableId, left } of parts.flatMap((part) => part.fences ?? [])) {
    if (left === undefined) fences.push(tableId);
    else weakened.push({ key: fenceKey(tableId, start), strength: left });
  }
  const endsSpans = parts.some((part) => part.spans !== undefined);
  return { kind: 'unlock', txnId, keys, weakened, fences, endsSpans };
}
