/**
 * Releases or downgrades some locks of a transaction that continues, as after ROLLBACK TO. Locks are routed by key,
 * because their ranges may have split, merged or changed leader. A lock whose leader is unreachable stays held until
 * the transaction ends.
 */
import type { TxnId } from '../../../base/ids.ts';
import { type MaybePromise, isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { type Span, intersectSpans } from '../../../base/span.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { fenceKey, tableSpan } from '../../../base/kv/keyspace.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { UnlockRequest, Unrouted } from '../../protocol/requests.ts';
import type { RangeRouter } from '../routing/range-router.ts';

const OPTIONS = { timeoutMs: 1000 };
/** How many times an unlock request is rerouted after a split or merge. */
const MOVES_MAX = 10;

export interface FenceUnlock {
  readonly tableId: number;
  /** The strength at which the transaction keeps its table lock, or undefined to release the lock. */
  readonly left: LockStrength | undefined;
}

export interface Unlocked extends Pick<UnlockRequest, 'keys' | 'weakened'> {
  readonly fences: readonly FenceUnlock[];
  /** The span that covers the span locks, if they are to be released. */
  readonly spans: readonly Span[];
}

type Part = { -readonly [P in keyof Unlocked]: Unlocked[P][number][] };

/** Sends the unlock requests. Resolves when the leaders have handled them, or are unreachable. */
export function unlock(
  router: RangeRouter,
  txnId: TxnId,
  unlocked: Unlocked,
  moves = 0,
): MaybePromise<void> {
  const sent = Array.from(byRange(router, unlocked), ([range, part]) =>
    thenMaybe(router.send(range, requestOf(txnId, range, part), OPTIONS), (reply) => {
      if (reply.kind !== 'moved' || moves >= MOVES_MAX) return undefined;
      return unlock(router, txnId, part, moves + 1);
    }),
  );
  const waits = sent.filter(isPromise).map((wait) => wait.catch(ignoreKvError));
  return waits.length === 0 ? undefined : Promise.all(waits).then(() => undefined);
}

function requestOf(txnId: TxnId, { start }: RangeDescriptor, part: Part): Unrouted<UnlockRequest> {
  const weakened = [...part.weakened];
  const fences: number[] = [];
  for (const { tableId, left } of part.fences) {
    if (left === undefined) fences.push(tableId);
    else weakened.push({ key: fenceKey(tableId, start), strength: left });
  }
  const request = { kind: 'unlock', txnId, keys: part.keys, weakened, fences } as const;
  return part.spans.length === 0 ? request : { ...request, endsSpans: true };
}

function byRange(router: RangeRouter, unlocked: Unlocked): ReadonlyMap<RangeDescriptor, Part> {
  const parts = new Map<RangeDescriptor, Part>();
  const partOf = (range: RangeDescriptor): Part => {
    const part = parts.get(range) ?? { keys: [], weakened: [], fences: [], spans: [] };
    parts.set(range, part);
    return part;
  };
  for (const key of unlocked.keys) partOf(router.find(key)).keys.push(key);
  for (const each of unlocked.weakened) partOf(router.find(each.key)).weakened.push(each);
  for (const fence of unlocked.fences) {
    for (const range of router.covering(tableSpan(fence.tableId))) partOf(range).fences.push(fence);
  }
  for (const span of unlocked.spans) {
    for (const range of router.covering(span)) {
      partOf(range).spans.push(intersectSpans(range, span) ?? span);
    }
  }
  return parts;
}
