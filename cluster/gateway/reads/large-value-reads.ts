/**
 * Fetches large values (base/kv/value-references.ts) for a gateway. A value never changes, so any replica that has it
 * may serve it, without a lease or a timestamp. The leader is asked only if the local replica lacks it.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';
import { totalSize } from '../../../base/kv/value-references.ts';
import { heapHasRoomFor } from '../../../base/heap-gauge.ts';
import { FETCHED_BYTES } from '../../../base/kv/whole-rows.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { PARALLEL_RANGES_MAX, byRange, placeByKey } from '../routing/by-range.ts';
import type { TxnServices } from '../txn-services.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import { must } from '../../../base/assert.ts';

type Services = Pick<TxnServices, 'env' | 'router' | 'replicas'>;

/** A value is joined from its pieces, and then copied into its row. */
const FETCHED_COPIES = 2;

export function fetchLargeValues(
  services: Services,
  references: readonly LargeValue[],
  cancellation: Cancellation,
): MaybePromise<readonly Uint8Array[]> {
  requireMemoryFor(references, cancellation);
  services.env.counters.largeValuesRead += references.length;
  return thenMaybe(services.replicas.largeValues(references), (local) => {
    if (local.every((content) => content !== undefined)) return local;
    const missing = references.filter((_, i) => local[i] === undefined);
    return askLeaders(services, missing, cancellation).then((found) =>
      references.map((reference, i) => local[i] ?? must(found.get(reference))),
    );
  });
}

/** A full heap does not refuse the values of one row, because a backup or a feed must get every accepted row. */
function requireMemoryFor(references: readonly LargeValue[], { memory }: Cancellation): void {
  const bytes = totalSize(references) * FETCHED_COPIES;
  const isOneRow = references.every(({ key }) => key === references[0]?.key);
  if (memory?.coverRead(bytes, false) !== false && (isOneRow || heapHasRoomFor(bytes))) return;
  throw new KvError('out_of_memory', `Fetching large values needs ${bytes} bytes.`);
}

async function askLeaders(
  { router }: Services,
  references: readonly LargeValue[],
  cancellation: Cancellation,
): Promise<ReadonlyMap<LargeValue, Uint8Array>> {
  const found = new Map<LargeValue, Uint8Array>();
  const ask = async (range: RangeDescriptor, here: readonly LargeValue[]): Promise<boolean> => {
    for (const some of inRequests(here.filter((each) => !found.has(each)))) {
      const options = { timeoutMs: REQUEST_TIMEOUT_MS, cancellation };
      const reply = await router.send(range, { kind: 'largeValues', references: some }, options);
      if (reply.kind === 'moved') return false;
      if (reply.kind === 'tooOld')
        throw new KvError('too_old', 'a large value of a row is no longer stored');
      if (reply.kind !== 'values')
        throw new KvError('unavailable', 'unexpected reply to a request for large values');
      for (const [i, reference] of some.entries()) found.set(reference, must(reply.values[i]));
    }
    return true;
  };
  await byRange(router, references, placeByKey, ask, PARALLEL_RANGES_MAX.value);
  return found;
}

function* inRequests(references: readonly LargeValue[]): Generator<LargeValue[]> {
  let some: LargeValue[] = [];
  let bytes = 0;
  for (const reference of references) {
    some.push(reference);
    bytes += reference.size;
    if (bytes < FETCHED_BYTES.value) continue;
    yield some;
    [some, bytes] = [[], 0];
  }
  if (some.length > 0) yield some;
}
