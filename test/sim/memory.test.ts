/**
 * Tests the limits on a node's memory other than cache sizes: the total size of all in-memory Raft logs, and
 * backpressure on writes.
 */
import { expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { cancellationOf } from '../../base/cancellation.ts';
import type { Key } from '../../base/span.ts';
import { tablePrefix } from '../../base/kv/keyspace.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { MvccReader } from '../../storage/mvcc/mvcc-reader.ts';
import { Setting } from './setting.ts';

const VALUE = Buffer.alloc(1000);
const WRITES = 60;
const RANGES = 4;
const CLIENTS = 50;
/** Memtable bytes per write, including its key, version and value. */
const WRITE_BYTES = 1200;
/** The disk is so slow that, without backpressure, all writes would finish before the first checkpoint does. */
const CHECKPOINT_MS = 500;
const keyIn = (range: number, i = 0): Key => `${tablePrefix(5)}${range}/${i}` as Key;

/**
 * Writes many times to each range of a single node. Returns the largest number of Raft entries that any range keeps in
 * memory.
 */
async function entriesKept(settings: Partial<NodeSettings>): Promise<number> {
  const world = new SimWorld(11);
  const cluster = new EmbeddedCluster(world, { size: 1, settings });
  await cluster.start();
  const kv = must(cluster.kv(1));
  const { signal } = new AbortController();
  for (let range = 1; range < RANGES; range++) {
    await world.settle(kv.splitAt(keyIn(range), signal));
    await world.run(1000);
  }
  for (let i = 0; i < WRITES; i++) {
    for (let range = 0; range < RANGES; range++) {
      const txn = kv.begin({ txnMaxBytes: 1 << 20, signal });
      await world.settle(Promise.resolve(txn.put(keyIn(range, i), VALUE, undefined)));
      await world.settle(Promise.resolve(txn.commit()));
    }
  }
  const groups = [...must(cluster.at(1).node).store.groups()];
  expect(groups.length).toBeGreaterThanOrEqual(RANGES);
  return Math.max(...groups.map(({ raft }) => raft.lastIndex - raft.firstIndex + 1));
}

it('in-memory Raft log tails have a per-range limit and a total limit', async () => {
  expect(await entriesKept({})).toBeGreaterThanOrEqual(WRITES);
  const each = await entriesKept({ raftTailBytes: 30_000 });
  expect(each).toBeGreaterThan(10);
  expect(each).toBeLessThan(30);
  const shared = await entriesKept({ raftTailBytes: 30_000, raftTailsBytes: RANGES * 12_000 });
  expect(shared).toBeGreaterThan(2);
  expect(shared).toBeLessThan(12);
});

it('writes wait for a checkpoint when both memtables are full', async () => {
  const tableBytes = 100_000;
  const most = async (): Promise<number> => {
    const world = new SimWorld(12);
    const settings = { memoryTableBytes: tableBytes, checkpointSpreadMs: 0 };
    const cluster = new EmbeddedCluster(world, { size: 1, settings });
    const { engine } = cluster.at(1);
    const batch = engine.batch.bind(engine);
    engine.batch = async (writes, options) => {
      await new Promise<void>((resolve) => world.after(CHECKPOINT_MS, resolve));
      await batch(writes, options);
    };
    await cluster.start();
    const kv = must(cluster.kv(1));
    const { signal } = new AbortController();
    let mostBytes = 0;
    const write = async (client: number): Promise<void> => {
      for (let i = 0; i < 40; i++) {
        const txn = kv.begin({ txnMaxBytes: 1 << 20, signal });
        await txn.put(keyIn(client, i), VALUE, undefined);
        await txn.commit();
        const { memoryTableBytes = 0 } = must(cluster.at(1).node).status().counters;
        mostBytes = Math.max(mostBytes, memoryTableBytes);
      }
    };
    await world.settle(Promise.all(Array.from({ length: CLIENTS }, (_, client) => write(client))));
    return mostBytes;
  };
  // The active and the frozen memtable can each reach 125% of the limit, plus one in-flight write per client.
  expect(await most()).toBeLessThan(2 * (1.25 * tableBytes + CLIENTS * WRITE_BYTES));
});

it('a follower with slow checkpoints falls behind instead of filling its memory', async () => {
  const tableBytes = 50_000;
  const setting = await Setting.start(13, { memoryTableBytes: tableBytes, checkpointSpreadMs: 0 });
  const { world, cluster } = setting;
  await world.run(1000);
  const kv = must(cluster.kv(setting.leader));
  const slow = cluster.at(setting.others[0]);
  const batch = slow.engine.batch.bind(slow.engine);
  slow.engine.batch = async (writes, options) => {
    await new Promise<void>((resolve) => world.after(4 * CHECKPOINT_MS, resolve));
    await batch(writes, options);
  };
  const { mvcc } = must(slow.node);
  const { signal } = new AbortController();
  const count = 400;
  let mostBytes = 0;
  for (let i = 0; i < count; i++) {
    const txn = kv.begin({ txnMaxBytes: 1 << 20, signal });
    await world.settle(Promise.resolve(txn.put(keyIn(0, i), VALUE, undefined)));
    await world.settle(Promise.resolve(txn.commit()));
    mostBytes = Math.max(mostBytes, mvcc.memoryBytes());
  }
  expect(mostBytes).toBeGreaterThan(2 * tableBytes);
  expect(mostBytes).toBeLessThan(4 * tableBytes);

  slow.engine.batch = batch;
  await world.run(10_000);
  for (let i = 0; i < count; i++) expect(mvcc.newest(keyIn(0, i))).toBeDefined();
});

it('a follower that cannot apply entries falls behind instead of keeping them in memory', async () => {
  const tailsBytes = 40_000;
  const setting = await Setting.start(14, { raftTailsBytes: tailsBytes });
  const { world, cluster } = setting;
  await world.run(1000);
  const kv = must(cluster.kv(setting.leader));
  const { store, mvcc } = must(cluster.at(setting.others[0]).node);
  const { replica, raft } = must([...store.groups()][0]);
  const apply = replica.apply.bind(replica);
  const { promise: resumed, resolve: resume }: PromiseWithResolvers<void> = Promise.withResolvers();
  replica.apply = (...args) => resumed.then(() => apply(...args));
  const { signal } = new AbortController();
  const count = 200;
  for (let i = 0; i < count; i++) {
    const txn = kv.begin({ txnMaxBytes: 1 << 20, signal });
    await world.settle(Promise.resolve(txn.put(keyIn(0, i), VALUE, undefined)));
    await world.settle(Promise.resolve(txn.commit()));
  }
  const keptBytes = raft
    .entriesAfter(raft.firstIndex - 1)
    .reduce((sum, { data }) => sum + data.length, 0);
  expect(keptBytes).toBeGreaterThan(tailsBytes / 2);
  // The last append that it takes may hold many entries.
  expect(keptBytes).toBeLessThan(1.3 * tailsBytes);

  resume();
  await world.run(10_000);
  for (let i = 0; i < count; i++) expect(mvcc.newest(keyIn(0, i))).toBeDefined();
});

it('refuses a large write for which its session has no memory, and accepts a small one', async () => {
  const world = new SimWorld(13);
  const cluster = new EmbeddedCluster(world, { size: 1 });
  await cluster.start();
  const { signal } = new AbortController();
  cancellationOf(signal).memory = { coverRead: () => true, coverPeak: () => false };
  const txn = must(cluster.kv(1)).begin({ txnMaxBytes: 1 << 30, signal });
  await txn.put(keyIn(0), VALUE, undefined);
  expect(() => txn.put(keyIn(1), Buffer.alloc(3 << 20), undefined)).toThrow(
    expect.objectContaining({ code: 'out_of_memory' }),
  );
});

it('answers a short scan while long reads wait for the disk, and delays a long one without failing it', async () => {
  const world = new SimWorld(14);
  const cluster = new EmbeddedCluster(world, { size: 1 });
  await cluster.start();
  const begin = () =>
    must(cluster.kv(1)).begin({ txnMaxBytes: 1 << 20, signal: new AbortController().signal });
  const writer = begin();
  for (let i = 100; i < 200; i++) await writer.put(keyIn(0, i), VALUE, undefined);
  await world.settle(Promise.resolve(writer.commit()));
  const backlog = vi.spyOn(MvccReader.prototype, 'hasReadBacklog', 'get').mockReturnValue(true);
  const scan = () => begin().scan({ start: keyIn(0), end: keyIn(1) }, undefined);
  expect(await world.settle(Promise.resolve(scan().next()))).toHaveLength(24);
  const long = Promise.resolve(scan().nextPacked?.());
  await world.run(10_000);
  expect(await Promise.race([long, Promise.resolve('waits')])).toBe('waits');
  backlog.mockRestore();
  expect(await world.settle(long)).toMatchObject([{ from: 0, to: 100 }]);
});
