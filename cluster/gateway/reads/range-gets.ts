/**
 * Snapshot reads of individual keys. Usually all keys are in one range and need one request. Otherwise the ranges are
 * read in parallel, with retries after splits and merges.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import { spanHasAll } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableFence } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { RangeRouter, SendOptions } from '../routing/range-router.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeReply } from '../../protocol/requests.ts';
import type { FollowerReads } from './follower-reads.ts';
import type { TxnServices } from '../txn-services.ts';
import { MOVED_PAUSE_MS, MOVES_MAX } from '../txn-services.ts';

const PARALLEL_RANGES_MAX = 32;

export interface RangeGets {
  readonly ts: Timestamp;
  readonly fences: readonly TableFence[];
  readonly isVersioned: boolean;
  readonly options: SendOptions;
  readonly reads: FollowerReads;
  /** Throws if the reply is an error, such as a schema mismatch or a snapshot that is too old. */
  readonly check: (reply: RangeReply) => void;
}

/** Returns the values in the order of `keys`, with undefined for a key that has no row. */
export function getKeys(
  services: Pick<TxnServices, 'router' | 'env' | 'readLeases'>,
  keys: readonly Key[],
  gets: RangeGets,
): MaybePromise<readonly (Uint8Array | undefined)[]> {
  const first = keys[0];
  if (first === undefined) return [];
  const descriptor = services.router.find(first);
  if (!spanHasAll(descriptor, keys)) return getAcrossRanges(services, keys, gets);
  const { ts, fences, isVersioned, options, reads, check } = gets;
  const { readLeases } = services;
  const leased = isVersioned ? undefined : readLeases.leasedRead(descriptor, keys, gets);
  const cached = leased && readLeases.rows.find(leased);
  if (cached !== undefined) {
    services.env.counters.readLeaseCacheHits++;
    return cached;
  }
  const reply = reads.send(descriptor, { kind: 'get', keys, ts, fences, isVersioned }, options);
  return thenMaybe(reply, (answer) => {
    check(answer);
    if (answer.kind !== 'values') return getAcrossRanges(services, keys, gets);
    if (leased !== undefined) readLeases.rows.keep(leased, answer.values);
    return answer.values;
  });
}

async function getAcrossRanges(
  { router, env }: Pick<TxnServices, 'router' | 'env'>,
  keys: readonly Key[],
  { ts, fences, isVersioned, options, reads, check }: RangeGets,
): Promise<(Uint8Array | undefined)[]> {
  const found = new Map<Key, Uint8Array | undefined>();
  let left = [...new Set(keys)];
  for (let moves = 0; left.length > 0;) {
    const groups = [...groupByRange(router, left)];
    const answers = await Promise.all(
      router.together(() =>
        groups.map(async ([descriptor, here]) => {
          const request = { kind: 'get', keys: here, ts, fences, isVersioned } as const;
          return { here, answer: await reads.send(descriptor, request, options) };
        }),
      ),
    );
    for (const { here, answer } of answers) {
      check(answer);
      if (answer.kind === 'values') here.forEach((key, i) => found.set(key, answer.values[i]));
    }
    left = left.filter((key) => !found.has(key));
    if (answers.every(({ answer }) => answer.kind === 'values')) continue;
    if (++moves > MOVES_MAX)
      throw new KvError(
        'unavailable',
        'ranges were split, merged or moved too often during the request',
      );
    await env.scheduler.sleep(MOVED_PAUSE_MS);
  }
  return keys.map((key) => found.get(key));
}

/** Groups the keys of the first `PARALLEL_RANGES_MAX` ranges, and leaves out the others. */
function groupByRange(router: RangeRouter, keys: readonly Key[]): Map<RangeDescriptor, Key[]> {
  const groups = new Map<RangeDescriptor, Key[]>();
  for (const key of keys) {
    const descriptor = router.find(key);
    const group = groups.get(descriptor);
    if (group !== undefined) group.push(key);
    else if (groups.size < PARALLEL_RANGES_MAX) groups.set(descriptor, [key]);
  }
  return groups;
}
