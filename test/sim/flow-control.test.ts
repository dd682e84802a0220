/** Tests that bulk writes are paced by the slowest live replica, and that small commits do not wait for them. */
import { expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import { BulkWindow } from '../../cluster/gateway/commit/bulk-window.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const MIB = 2 ** 20;

/** Inserts `count` rows of 100 kB. */
const load = (count: number, first = 1): string =>
  `insert into t select g, repeat('x', 100000) from generate_series(${first}, ${first + count - 1}) g`;

async function start(settings: Partial<NodeSettings> = {}): Promise<[Setting, Client]> {
  const at = await Setting.start(1, { autoSplit: false, checkpointSpreadMs: 0, ...settings });
  const client = await at.world.settle(at.connect(at.leader));
  await at.all(client, ['create table t (id int primary key, data text)']);
  return [at, client];
}

function replicaAt({ cluster }: Setting, id: number): RaftGroup {
  return must([...must(cluster.at(id).node).store.groups()][0]);
}

function countersAt({ cluster }: Setting, id: number): Counters {
  return must(cluster.at(id).node).env.counters;
}

/** Returns a function that reports the most MiB of the leader's log that a node has not synced. */
function watchLag(at: Setting, id: number): () => number {
  const [leader, follower] = [replicaAt(at, at.leader), replicaAt(at, id)];
  let most = 0;
  at.world.onBetweenEvents = () => {
    const lacking = leader.raft.entriesAfter(follower.raft.status().persistedIndex);
    most = Math.max(
      most,
      lacking.reduce((sum, { data }) => sum + data.length, 0),
    );
  };
  return () => most / MIB;
}

it('does not delay a single writer while the replicas keep up', async () => {
  const [at, client] = await start();
  expect(await at.all(client, [load(40)])).toEqual(['INSERT 0 40']);
  expect(countersAt(at, at.leader)).toMatchObject({ bulkWritesQueued: 0, bulkWritesPaced: 0 });
});

it('keeps a slow follower within the window', async () => {
  const [at, client] = await start();
  const [slow] = at.others;
  at.cluster.at(slow).syncDelayMs = () => 50;
  const lag = watchLag(at, slow);
  expect(await at.all(client, [load(160)])).toEqual(['INSERT 0 160']);
  expect(lag()).toBeLessThan(5.5);
});

it.each([
  ['dead', (at: Setting, id: number) => at.cluster.crash(id)],
  ['stuck', (at: Setting, id: number) => void (at.cluster.at(id).syncDelayMs = () => 3_600_000)],
])('stops waiting for a %s follower', async (_what, breakNode) => {
  const [at, client] = await start();
  breakNode(at, at.others[0]);
  expect(await at.all(client, [load(80)])).toEqual(['INSERT 0 80']);
  await at.world.run(4000);
  const { bulkWritesPaced } = await at.counted(at.leader, () => client.run(load(80, 100)));
  expect(bulkWritesPaced).toBe(0);
  expect(await at.all(client, ['select count(*) from t'])).toEqual(['SELECT 1 160']);
});

it.each(['leader', 'follower'])(
  'leaves room for small commits while the checkpoints of a %s are slow',
  async (role) => {
    const [at, client] = await start({ memoryTableBytes: 20 * MIB });
    const slow = role === 'leader' ? at.leader : at.others[0];
    const { mvcc, env } = replicaAt(at, slow).replica.host;
    const checkpoint = mvcc.checkpoint.bind(mvcc);
    mvcc.checkpoint = (...given) => env.scheduler.sleep(1500).then(() => checkpoint(...given));
    const leader = replicaAt(at, at.leader);
    const small = await at.world.settle(at.connect(at.leader, 'quorate', 'u', 9));
    await at.all(small, ['create table s (id int primary key)']);
    const loading = client.run(load(380));
    await at.world.run(1000);
    expect(mvcc.hasCheckpointBacklog()).toBe(true);
    const { stagedBytes } = leader.state;
    expect(await at.all(small, ['insert into s values (1)'])).toEqual(['INSERT 0 1']);
    expect(leader.state.stagedBytes).toBe(stagedBytes);
    expect(countersAt(at, slow)).toMatchObject({ memtableWaits: 0, raftAppendsIgnored: 0 });
    expect(await at.world.settle(loading)).toBe('INSERT 0 380');
  },
);

async function writers(at: Setting, id: number, count: number): Promise<Client[]> {
  const clients = Array.from({ length: count }, (_, i) => at.connect(id, 'quorate', 'u', 10 + i));
  return at.world.settle(Promise.all(clients));
}

it('queues the commits of many writers at their gateway', async () => {
  const [at] = await start();
  const [gateway] = at.others;
  const clients = await writers(at, gateway, 30);
  for (const machine of at.cluster.machines) machine.syncDelayMs = () => 100;
  const lag = watchLag(at, gateway);
  const tags = await at.world.settle(Promise.all(clients.map((c, i) => c.run(load(5, 5 * i)))));
  expect(new Set(tags)).toEqual(new Set(['INSERT 0 5']));
  expect(lag()).toBeLessThan(5.5);
  // Nine commits of 500 kB fill the window.
  expect(countersAt(at, gateway).bulkWritesQueued).toBe(21);
});

it('bounds the writes of row programs, whose size is known only at the leader', async () => {
  const [at, client] = await start();
  await at.all(client, ["insert into t select g, '' from generate_series(0, 29) g"]);
  const clients = await writers(at, at.leader, 30);
  for (const machine of at.cluster.machines) machine.syncDelayMs = () => 50;
  const lag = watchLag(at, at.others[0]);
  const update = (id: number): string => `update t set data = repeat('x', 500000) where id = ${id}`;
  const tags = await at.world.settle(Promise.all(clients.map((c, i) => c.run(update(i)))));
  expect(new Set(tags)).toEqual(new Set(['UPDATE 1']));
  expect(countersAt(at, at.leader).routeRowAtLeader).toBeGreaterThan(0);
  // One window of programs, and one of ordinary transactions.
  expect(lag()).toBeLessThan(9);
});

it('drops a queued commit whose client has left', async () => {
  const [at, client] = await start();
  const clients = await writers(at, at.leader, 10);
  for (const machine of at.cluster.machines) machine.syncDelayMs = () => 300;
  const counters = countersAt(at, at.leader);
  const running = Promise.all(clients.map((c, i) => c.run(load(5, 5 * i))));
  await at.world.run(5000, () => counters.bulkWritesQueued > 0);
  for (const { session } of clients) session.close();
  await at.world.settle(running);
  expect(await at.all(client, ['select count(*) from t'])).toEqual(['SELECT 1 45']);
});

it('fails a commit that finds no room in the window for 30 s', async () => {
  const [at, client] = await start();
  const run = vi.spyOn(BulkWindow.prototype, 'run');
  await at.all(client, [load(1)]);
  const window = run.mock.contexts[0] as BulkWindow;
  run.mockRestore();
  void window.run(4 * MIB, () => new Promise(() => undefined));
  const texts = [load(1, 2), "insert into t values (3, 'small')", 'select count(*) from t'];
  expect(await at.all(client, texts)).toEqual(['53000', 'INSERT 0 1', 'SELECT 1 2']);
});

it('sends a follower that is catching up only a window of appends at a time', async () => {
  const [at, client] = await start();
  const [behind] = at.others;
  const { leader } = at;
  at.cluster.crash(behind);
  await at.world.run(2000);
  await at.all(client, [load(160)]);
  await at.cluster.boot(behind);
  at.cluster.at(behind).syncDelayMs = () => 20;
  const { raft } = replicaAt(at, leader);
  let most = 0;
  const isDone = await at.world.run(20_000, () => {
    const peer = must(raft.status().peers.find((each) => each.peer === behind));
    most = Math.max(most, peer.inflightCount);
    return peer.match === raft.lastIndex;
  });
  expect([isDone, most]).toEqual([true, 4]);
});
