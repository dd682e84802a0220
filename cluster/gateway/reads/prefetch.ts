/**
 * Fetches the rows that a statement is about to read, all in one round trip. They go to `KnownRows`, and not to the read
 * set. An error is left to the read itself.
 */
import type { FencedKey, TableFence } from '../../../base/kv/kv-txn.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { allEnded } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { filtered } from '../../../base/short-list.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { planAccess } from '../access/access-plan.ts';
import { groupByRange, placeByKey } from '../routing/by-range.ts';
import { byTable } from '../txn-fences.ts';
import { KEPT_KEYS_MAX } from './known-rows.ts';
import { getKeys } from './range-gets.ts';
import type { TxnContext, SnapshotView } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { FollowerReads } from './follower-reads.ts';
import type { GettingTxn } from './range-gets.ts';
import type { Values } from './known-rows.ts';

type Txn = TxnContext<'self' | 'hlc' | 'openingRounds'> &
  GettingTxn & {
    readonly snapshot: SnapshotView;
    readonly footprint: Pick<Footprint, 'writes' | 'fences' | 'rows'>;
    readonly followerReads: Pick<FollowerReads, 'isLocal'>;
    readonly hasSeveralRanges: boolean;
  };

/** Fetches the keys that no local replica can serve. Without a snapshot, it sends early reads (TXN-31). */
export function prefetch(txn: Txn, wanted: () => readonly FencedKey[]): Promise<void> | undefined {
  const { services, footprint, followerReads } = txn;
  const { router, openingRounds, self } = services;
  const { ts } = txn.snapshot;
  if (ts === undefined) {
    const isOnlyRange = !txn.hasSeveralRanges;
    const plan = planAccess({ kind: 'prefetch', isOnlyRange, hasRounds: openingRounds.isEnabled });
    if (plan.readsAt === undefined) return undefined;
  }
  const remote = filtered(wanted(), ({ key, table }) => {
    if (ts === undefined) return !router.find(key).replicas.includes(self);
    if (followerReads.isLocal(router.find(key), ts) || footprint.writes.get(key) !== undefined)
      return false;
    return footprint.rows.find([key], table, ts) === undefined;
  });
  if (remote.length === 0 || remote.length > KEPT_KEYS_MAX.value) return undefined;
  const fetch = async (
    range: RangeDescriptor,
    table: TableFence,
    keys: readonly Key[],
  ): Promise<void> => {
    const fences = footprint.fences.fencesToCheck(table);
    if (ts !== undefined) {
      footprint.rows.add(
        keys,
        await getKeys(txn, keys, { ts, fences, isVersioned: false }),
        table,
        ts,
      );
      return;
    }
    const request = { kind: 'get', keys, fences, ts: services.hlc.read(), isEarly: true } as const;
    const reply = await router.send(range, request, txn.sendOptions());
    if (reply.kind !== 'values' || reply.openedAt === undefined) return;
    footprint.rows.add(
      keys,
      reply.values,
      table,
      request.ts,
      isBroken('TXN-31') ? TS_MAX : reply.openedAt,
    );
  };
  const fetches = groupByRange(router, remote, placeByKey).flatMap(({ range, items: here }) =>
    Array.from(byTable(here), ({ keys, first }) => fetch(range, first.table, keys)),
  );
  return allEnded(fetches).then(() => undefined, ignoreKvError);
}

/** Prefetches in the round trip of `work`, which takes the snapshot or some locks. */
export function prefetchWhile<T>(
  txn: Txn,
  wanted: () => readonly FencedKey[],
  work: () => MaybePromise<T>,
): MaybePromise<T> {
  const fetching = prefetch(txn, wanted);
  if (fetching === undefined) return work();
  return allEnded([(async () => work())(), fetching]).then(([result]) => result);
}

/** Implements `KvTxn.lookAhead`. All tables and ranges are read at once. */
export async function lookAhead(
  txn: Txn,
  wanted: readonly FencedKey[],
): Promise<Values | undefined> {
  const ts = await txn.snapshot.read();
  const { rows, writes, fences } = txn.footprint;
  if (!rows.mayEnlarge) return undefined;
  const found = new Map<Key, Uint8Array | undefined>();
  const fetch = async (keys: readonly Key[], table: TableFence): Promise<void> => {
    const gets = { ts, fences: fences.fencesToCheck(table), isVersioned: false };
    const values = rows.find(keys, table, ts) ?? (await getKeys(txn, keys, gets));
    keys.forEach((key, i) => {
      found.set(key, values[i]);
      rows.add([key], [values[i]], table, ts);
    });
  };
  rows.enlarge();
  const stored = wanted.filter(({ key }) => writes.get(key) === undefined);
  const fetches = Array.from(byTable(stored), ({ keys, first }) =>
    fetch([...new Set(keys)], first.table),
  );
  const isDone = await allEnded(fetches).then(() => true, ignoreKvError);
  return isDone === true ? wanted.map(({ key }) => writes.get(key) ?? found.get(key)) : undefined;
}
