/**
 * Fetches the rows that a statement has announced (`KvTxn.prefetch`), in the round trip of whatever it does next. They go
 * to `KnownRows`, and not to the read set. An error is left to the read itself.
 *
 * With a snapshot, the rows are simply read. Without one, they travel as early reads beside the round that takes it
 * (TXN-31), or inside a first lock request (first-lock.ts).
 */
import type { FencedKey, TableFence } from '../../../base/kv/kv-txn.ts';
import { ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { abandon, allEnded } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { KEY_MIN, type Key } from '../../../base/span.ts';
import { TS_MAX, type Timestamp } from '../../../base/timestamp.ts';
import { appended, filtered } from '../../../base/short-list.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { planAccess } from '../access/access-plan.ts';
import { groupByRange, placeByKey } from '../routing/by-range.ts';
import { byTable } from '../txn-fences.ts';
import { type GettingTxn, getKeys } from './range-gets.ts';
import type { TxnContext, SnapshotView } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { FollowerReads } from './follower-reads.ts';

type Txn = TxnContext<'self' | 'hlc' | 'openingRounds'> &
  GettingTxn & {
    readonly snapshot: SnapshotView;
    readonly footprint: Pick<Footprint, 'writes' | 'fences' | 'rows'>;
    readonly followerReads: Pick<FollowerReads, 'isLocal'>;
    readonly hasSeveralRanges: boolean;
  };

type Wanted = () => readonly FencedKey[];

export class Prefetches {
  /** Resolves when all fetches so far have ended. Undefined if none is running. */
  running: Promise<unknown> | undefined;
  /** What was announced before the snapshot. */
  unopened: Wanted[] = [];
  #sentEarly: Set<Key> | undefined;
  readonly #txn: Txn;

  constructor(txn: Txn) {
    this.#txn = txn;
  }

  add(wanted: Wanted): void {
    const { services, footprint, snapshot } = this.#txn;
    const { ts } = snapshot;
    if (ts === undefined) this.unopened = appended(this.unopened, wanted);
    const remote = ts === undefined ? this.#earlyKeys(wanted) : this.#remoteKeys(wanted, ts);
    if (remote.length === 0 || !footprint.rows.makeRoom(remote.length)) return;
    const fetches = groupByRange(services.router, remote, placeByKey).flatMap(({ range, items }) =>
      Array.from(byTable(items), ({ keys, first }) => this.#fetch(range, first.table, keys, ts)),
    );
    const fetched = allEnded(fetches).catch(ignoreKvError);
    const running = Promise.all([this.running, fetched]).finally(() => {
      if (this.running === running) this.running = undefined;
    });
    abandon((this.running = running));
  }

  #earlyKeys(wanted: Wanted): readonly FencedKey[] {
    const { router, openingRounds, self } = this.#txn.services;
    const isOnlyRange = !this.#txn.hasSeveralRanges;
    const plan = planAccess({ kind: 'prefetch', isOnlyRange, hasRounds: openingRounds.isEnabled });
    if (plan.readsAt === undefined) return [];
    const sent = (this.#sentEarly ??= new Set());
    const keys = filtered(
      wanted(),
      ({ key }) => !sent.has(key) && !router.find(key).replicas.includes(self),
    );
    for (const { key } of keys) sent.add(key);
    return keys;
  }

  #remoteKeys(wanted: Wanted, ts: Timestamp): readonly FencedKey[] {
    const { services, footprint, followerReads, hasSeveralRanges } = this.#txn;
    // Computing the keys costs as much as a local read.
    if (!hasSeveralRanges && followerReads.isLocal(services.router.find(KEY_MIN), ts)) return [];
    return filtered(
      wanted(),
      ({ key, table }) =>
        !followerReads.isLocal(services.router.find(key), ts) &&
        footprint.writes.get(key) === undefined &&
        footprint.rows.find([key], table, ts) === undefined,
    );
  }

  async #fetch(
    range: RangeDescriptor,
    table: TableFence,
    keys: readonly Key[],
    ts: Timestamp | undefined,
  ): Promise<void> {
    const txn = this.#txn;
    const { rows } = txn.footprint;
    const fences = txn.footprint.fences.fencesToCheck(table);
    if (ts !== undefined) {
      rows.addAll(keys, await getKeys(txn, keys, { ts, fences, isVersioned: false }), table, ts);
      return;
    }
    const { router, hlc } = txn.services;
    const request = { kind: 'get', keys, fences, ts: hlc.read(), isEarly: true } as const;
    const reply = await router.send(range, request, txn.sendOptions());
    if (reply.kind !== 'values' || reply.openedAt === undefined) return;
    rows.addAll(
      keys,
      reply.values,
      table,
      request.ts,
      isBroken('TXN-31') ? TS_MAX : reply.openedAt,
    );
  }
}
