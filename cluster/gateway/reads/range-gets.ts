/**
 * Snapshot reads of individual keys. Usually all keys are in one range and need one request. Otherwise the ranges are
 * read in parallel, with retries after splits and merges.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { LeasedRead } from './leased-rows.ts';
import type { Key } from '../../../base/span.ts';
import { spanHasAll } from '../../../base/span.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { GetRequest } from '../../protocol/requests.ts';
import { PARALLEL_RANGES_MAX, byRange, placeKey } from '../routing/by-range.ts';
import type { TxnContext } from '../txn.ts';
import type { Values } from './known-rows.ts';
import type { FollowerReads } from './follower-reads.ts';
import { assert } from '../../../base/assert.ts';

export type GettingTxn = TxnContext<'env' | 'router' | 'readLeases'> & {
  readonly followerReads: Pick<FollowerReads, 'send'>;
};

export type RangeGets = Pick<GetRequest, 'ts' | 'fences' | 'isVersioned'>;

/** Returns the values in the order of `keys`, with undefined for a key that has no row. */
export function getKeys(
  txn: GettingTxn,
  keys: readonly Key[],
  gets: RangeGets,
): MaybePromise<Values> {
  const first = keys[0];
  if (first === undefined) return [];
  const range = txn.services.router.find(first);
  const values = spanHasAll(range, keys) ? getInRange(txn, range, keys, gets) : undefined;
  if (values instanceof Promise)
    return values.then(orAcrossRanges.bind(undefined, txn, keys, gets));
  return values ?? getAcrossRanges(txn, keys, gets);
}

function orAcrossRanges(
  txn: GettingTxn,
  keys: readonly Key[],
  gets: RangeGets,
  found: Values | undefined,
): MaybePromise<Values> {
  return found ?? getAcrossRanges(txn, keys, gets);
}

/** Returns undefined if the range has split or merged. */
function getInRange(
  txn: GettingTxn,
  range: RangeDescriptor,
  keys: readonly Key[],
  gets: RangeGets,
): MaybePromise<Values | undefined> {
  const { ts, fences, isVersioned } = gets;
  const { readLeases, env } = txn.services;
  const leased = isVersioned ? undefined : readLeases.leasedRead(range, keys, gets);
  const cached = leased && readLeases.rows.find(leased);
  if (cached !== undefined) {
    env.counters.readLeaseCacheHits++;
    txn.cancellation.meter?.trace?.noteTable(fences[0]?.tableId);
    return cached;
  }
  const sent = txn.followerReads.send(range, { kind: 'get', keys, ts, fences, isVersioned });
  if (sent instanceof Promise) return sent.then(valuesIn.bind(undefined, txn, keys.length, leased));
  return valuesIn(txn, keys.length, leased, sent);
}

function valuesIn(
  txn: GettingTxn,
  count: number,
  leased: LeasedRead | undefined,
  reply: RangeReply,
): Values | undefined {
  txn.check(reply);
  if (reply.kind !== 'values') return undefined;
  // A missing value would be taken for a missing row.
  assert(reply.values.length === count, 'a read reply has the wrong number of values');
  if (leased !== undefined) txn.services.readLeases.rows.keep(leased, reply.values);
  return reply.values;
}

async function getAcrossRanges(
  txn: GettingTxn,
  keys: readonly Key[],
  gets: RangeGets,
): Promise<Values> {
  const found = new Map<Key, Uint8Array | undefined>();
  const visit = async (range: RangeDescriptor, here: readonly Key[]): Promise<boolean> => {
    const values = await getInRange(txn, range, here, gets);
    if (values !== undefined) here.forEach((key, i) => found.set(key, values[i]));
    return values !== undefined;
  };
  await byRange(txn.services.router, new Set(keys), placeKey, visit, PARALLEL_RANGES_MAX.value);
  return keys.map((key) => found.get(key));
}
