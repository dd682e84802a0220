/** Tests transactions that wait for a row lock while nodes fail and network links are cut. */
import { SILENT_MS } from '../../cluster/transport/peer-monitor.ts';
import { describe, expect, it } from 'vitest';
import { nodeId, rangeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Key } from '../../base/span.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { tablePrefix } from '../../base/kv/keyspace.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';

const ROW = `${tablePrefix(5)}row` as Key;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: 0 } as const;
/** Longer than both the peer silence timeout and the time that a statement spends looking for a leader. */
const LONG_MS = 6000;

/** Starts a three-node cluster. Also returns the leader of its only range and the two other nodes. */
async function start(seed: number): Promise<{
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  readonly leader: number;
  readonly others: readonly [number, number];
}> {
  const world = new SimWorld(seed);
  const cluster = new EmbeddedCluster(world, { size: 3 });
  await cluster.start();
  const leading = cluster.machines.find(({ node }) =>
    [...(node?.store.groups() ?? [])].some(
      ({ replica }) => replica.leaderState?.isServing === true,
    ),
  );
  const leader = leading?.id ?? 0;
  const [one = 0, two = 0] = [1, 2, 3].filter((id) => id !== leader);
  return { world, cluster, leader, others: [one, two] };
}

function begin(cluster: EmbeddedCluster, id: number): KvTxn {
  const { signal } = new AbortController();
  return cluster.kv(id)!.begin({ txnMaxBytes: 1 << 20, signal });
}

const lockRow = async (txn: KvTxn): Promise<string> => {
  const [row] = await txn.lock([ROW], undefined, LOCK);
  return Buffer.from(row?.value ?? []).toString();
};

const outcome = async (work: MaybePromise<unknown>): Promise<unknown> =>
  Promise.resolve(work).catch((error: unknown) => (error instanceof KvError ? error.code : error));

describe('a session that waits for a row lock', () => {
  it('keeps waiting when the leader briefly loses contact with its node', async () => {
    const { world, cluster, leader, others } = await start(1);
    const holder = begin(cluster, leader);
    await world.settle(lockRow(holder));
    const waiter = begin(cluster, others[0]);
    const waiting = outcome(lockRow(waiter));
    await world.run(100);
    // Cut the link long enough for the peer to be considered lost, but not long enough for the leader to transfer
    // leadership.
    cluster.net.cut(cluster.at(others[0]).id, cluster.at(leader).id);
    await world.run(SILENT_MS + 700);
    cluster.net.heal();
    await world.run(1000);
    await holder.put(ROW, Buffer.from('held'), undefined);
    await world.settle(outcome(holder.commit()));
    expect(await world.settle(waiting)).toBe('held');
    await waiter.put(ROW, Buffer.from('waited'), undefined);
    await world.settle(outcome(waiter.commit()));
  });

  it('finds the next leader after a long wait', async () => {
    const { world, cluster, leader, others } = await start(2);
    const holder = begin(cluster, others[1]);
    await world.settle(lockRow(holder));
    const waiter = begin(cluster, others[0]);
    const waiting = outcome(lockRow(waiter));
    await world.run(LONG_MS);
    cluster.crash(leader);
    // The lock was lost with the leader. Its holder finds that out at commit.
    expect(await world.settle(waiting)).toBe('');
    await waiter.put(ROW, Buffer.from('waited'), undefined);
    await world.settle(outcome(waiter.commit()));
    await holder.put(ROW, Buffer.from('held'), undefined);
    expect(await world.settle(outcome(holder.commit()))).toBe('conflict');
  });

  it('does not hold its locks forever when its release message is lost', async () => {
    const { world, cluster, leader, others } = await start(3);
    const holder = begin(cluster, others[0]);
    await world.settle(lockRow(holder));
    cluster.net.cut(cluster.at(others[0]).id, cluster.at(leader).id);
    holder.rollback();
    await world.run(50);
    cluster.net.heal();
    const waiter = begin(cluster, others[1]);
    expect(await world.settle(outcome(lockRow(waiter)))).toBe('');
    waiter.rollback();
  });

  it('leaves no lock or queue entry behind when its node crashes', async () => {
    const { world, cluster, leader, others } = await start(6);
    const other = `${ROW}2` as Key;
    const dying = begin(cluster, others[0]);
    await world.settle(Promise.resolve(dying.lock([other], undefined, LOCK)));
    const holder = begin(cluster, leader);
    await world.settle(lockRow(holder));
    void outcome(lockRow(dying));
    await world.run(200);
    cluster.crash(others[0]);
    await world.run(SILENT_MS + 1000);
    holder.rollback();
    const next = begin(cluster, others[1]);
    const rows = next.lock([ROW, other], undefined, { ...LOCK, wait: 'nowait' });
    expect(await world.settle(outcome(rows))).toHaveLength(2);
    next.rollback();
  });

  it('keeps its locks while it is idle', async () => {
    const { world, cluster, others } = await start(4);
    const holder = begin(cluster, others[0]);
    await world.settle(lockRow(holder));
    await world.run(30_000);
    await holder.put(ROW, Buffer.from('held'), undefined);
    expect(await world.settle(outcome(holder.commit()))).toBeGreaterThan(0);
  });

  it('sends no lock request if it rolled back while waiting for its snapshot', async () => {
    const { world, cluster, others } = await start(5);
    const gone = begin(cluster, others[0]);
    // The transaction's initial gather of the quorum clock is still in flight.
    const asking = outcome(gone.lock([ROW], undefined, LOCK));
    gone.rollback();
    expect(await world.settle(asking)).toBe('cancelled');
    await world.run(LONG_MS);
    const next = begin(cluster, others[1]);
    expect(await world.settle(outcome(lockRow(next)))).toBe('');
    next.rollback();
  });
});

describe('a row lock is kept', () => {
  /** Returns the node that believes it leads the row's range, or 0 if there is none. */
  const leaderOfRow = (cluster: EmbeddedCluster): number =>
    cluster.machines.find(({ node }) =>
      [...(node?.store.groups() ?? [])].some(
        ({ replica }) => replica.leaderState?.isServing === true && replica.owns(ROW),
      ),
    )?.id ?? 0;
  const { signal } = new AbortController();

  const MOVES: readonly [
    string,
    (cluster: EmbeddedCluster, leader: number, gateway: number) => Promise<void>,
  ][] = [
    [
      'when its range is led by another node',
      (cluster, _, gateway) =>
        cluster.kv(gateway)!.transferLeader(rangeId(1), nodeId(gateway), signal),
    ],
    [
      'when it lies right of a split',
      (cluster, _, gateway) => cluster.kv(gateway)!.splitAt(ROW, signal),
    ],
    [
      'when it lies left of a split',
      (cluster, _, gateway) => cluster.kv(gateway)!.splitAt(`${ROW}x` as Key, signal),
    ],
    ['when its leader is stopped in order', (cluster, leader) => cluster.stop(leader)],
    [
      'through all of that',
      async (cluster, leader, gateway) => {
        const kv = cluster.kv(gateway)!;
        await kv.splitAt(ROW, signal);
        await kv.splitAt(`${ROW}x` as Key, signal);
        const { rangeId: range } = (
          await kv.listRanges({ start: ROW, end: `${ROW}x` as Key }, signal)
        )[0]!;
        await kv.transferLeader(range, nodeId(leader), signal);
        await kv.transferLeader(range, nodeId(gateway), signal);
        await cluster.stop(leader);
      },
    ],
  ];

  it.each(MOVES)('%s', async (_, move) => {
    for (const writes of [true, false]) {
      const { world, cluster, leader, others } = await start(writes ? 6 : 7);
      const [gateway, other] = others;
      const holder = begin(cluster, gateway);
      await world.settle(lockRow(holder));
      const early = begin(cluster, other);
      const waiting = outcome(lockRow(early));
      await world.run(100);
      await world.settle(move(cluster, leader, gateway));
      await world.run(3000);
      expect(leaderOfRow(cluster)).not.toBe(0);
      const nowait = begin(cluster, other);
      const asking = async (): Promise<unknown> =>
        nowait.lock([ROW], undefined, { ...LOCK, wait: 'nowait' });
      expect(await world.settle(outcome(asking()))).toBe('lock_not_available');
      nowait.rollback();
      if (writes) await holder.put(ROW, Buffer.from('held'), undefined);
      expect(await world.settle(outcome(holder.commit()))).toBeGreaterThan(0);
      // The waiting transaction gets the lock immediately.
      const sinceMs = world.nowMs;
      expect(await world.settle(waiting)).toBe(writes ? 'held' : '');
      expect(world.nowMs - sinceMs).toBeLessThan(500);
      early.rollback();
    }
  });

  it('only until its session ends, even if that happens during a leadership transfer', async () => {
    const { world, cluster, others } = await start(8);
    const [gateway, other] = others;
    const holder = begin(cluster, gateway);
    await world.settle(lockRow(holder));
    const moving = cluster.kv(other)!.transferLeader(rangeId(1), nodeId(other), signal);
    await world.run(1);
    holder.rollback();
    await world.settle(moving);
    const next = begin(cluster, other);
    const sinceMs = world.nowMs;
    expect(await world.settle(outcome(lockRow(next)))).toBe('');
    expect(world.nowMs - sinceMs).toBeLessThan(500);
    next.rollback();
  });
});
