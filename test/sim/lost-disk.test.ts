/**
 * Checks that a node that has lost its data does not vote until it has been rebuilt, so that no acknowledged write is
 * lost (ADR 0018).
 */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type { DiskCopy } from '../../src/app/sim/cluster.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { Setting } from './setting.ts';
import { RELEASE_VERSION } from '../../base/version.ts';

async function untilReady({ world, cluster }: Setting, ...ids: number[]): Promise<boolean> {
  return world.run(60_000, () => ids.every((id) => cluster.at(id).node?.isReady === true));
}

async function countAt(setting: Setting, id: number): Promise<string> {
  const client = await setting.world.settle(setting.connect(id));
  return setting.world.settle(client.run('select count(*) from t'));
}

/**
 * Sets up a cluster in which node 2 has only the first row, while nodes 1 and 3 have acknowledged 99 more. All nodes
 * are left stopped.
 */
async function behind(seed: number): Promise<Setting> {
  const setting = await Setting.start(seed);
  const { world, cluster } = setting;
  const first = await world.settle(setting.connect(1));
  await setting.all(first, ['create table t (id int primary key)', 'insert into t values (1)']);
  await world.run(2000);
  cluster.crash(2);
  await world.run(5000);
  const second = await world.settle(setting.connect(1));
  await setting.all(second, ['insert into t select generate_series(2, 100)']);
  await cluster.stop(1);
  await cluster.stop(3);
  return setting;
}

/**
 * Nodes 1 and 3 acknowledge a row that node 2 misses. Then only nodes 2 and 3 restart, node 3 from the old disk `copy`.
 */
async function restoreBesideLaggard(setting: Setting, copy: DiskCopy): Promise<void> {
  const { world, cluster } = setting;
  await world.run(1000);
  cluster.crash(2);
  await world.run(5000);
  const client = await world.settle(setting.connect(1));
  await setting.all(client, ['create table t (id int primary key)', 'insert into t values (1)']);
  for (const id of [1, 3]) await cluster.stop(id);
  cluster.replaceDisk(3, copy);
  for (const id of [2, 3]) await cluster.boot(id);
}

it('is not a voting member with only a lagging peer, and gets all data when the third returns', async () => {
  const setting = await behind(1);
  const { world, cluster } = setting;
  cluster.replaceDisk(3);
  await cluster.boot(2);
  await cluster.boot(3);
  expect(await untilReady(setting, 2)).toBe(false);
  expect(must(cluster.at(3).node).waitsFor).toMatch(
    /needs 2 other voting members, and is waiting for node 1;/,
  );
  await cluster.boot(1);
  expect(await untilReady(setting, 1, 2, 3)).toBe(true);
  for (const id of [1, 2, 3]) expect(await countAt(setting, id)).toBe('SELECT 1 100');
  // Node 3 is a voting member again, so the cluster survives without node 1.
  cluster.crash(1);
  await world.run(5000);
  expect(await countAt(setting, 3)).toBe('SELECT 1 100');
});

it('is not a voting member with a disk copy older than the incarnation that peers have seen', async () => {
  const setting = await Setting.start(6);
  const { world, cluster } = setting;
  await cluster.stop(3);
  const copy = cluster.copyDisk(3);
  await cluster.boot(3);
  expect(await untilReady(setting, 3)).toBe(true);
  await restoreBesideLaggard(setting, copy);
  expect(await world.run(10_000, () => cluster.at(2).node?.isReady === true)).toBe(false);
  expect(must(cluster.at(3).node).waitsFor).toMatch(/lost data.*waiting for node 1;/);
  await cluster.boot(1);
  expect(await untilReady(setting, 1, 2, 3)).toBe(true);
  for (const id of [1, 2, 3]) expect(await countAt(setting, id)).toBe('SELECT 1 1');
  // Node 3 must restart normally, although its peers once saw a later incarnation than its restored disk had recorded.
  await cluster.stop(3);
  await cluster.boot(3);
  expect(await untilReady(setting, 3)).toBe(true);
});

it('is not a voting member with a disk copy from before it was rebuilt', async () => {
  const setting = await Setting.start(6);
  const { world, cluster } = setting;
  await cluster.stop(3);
  const copy = cluster.copyDisk(3);
  cluster.replaceDisk(3);
  await cluster.boot(3);
  expect(await untilReady(setting, 3)).toBe(true);
  await restoreBesideLaggard(setting, copy);
  expect(await world.run(10_000, () => cluster.at(2).node?.isReady === true)).toBe(false);
  await cluster.boot(1);
  expect(await untilReady(setting, 1, 2, 3)).toBe(true);
  expect(await countAt(setting, 3)).toBe('SELECT 1 1');
});

it("does not use the clock of a member that has not yet reported this node's last incarnation", async () => {
  const { world, cluster } = await Setting.start(6);
  for (const id of [1, 3]) cluster.crash(id);
  const { transport } = must(cluster.at(2).node);
  const cast = transport.cast.bind(transport);
  transport.cast = (to, method, body) => {
    if (method.name !== 'member.state') cast(to, method, body);
  };
  await cluster.boot(3);
  const gather = (id: number): Promise<unknown> =>
    world.settle(must(cluster.at(id).node).clock.tryPublish(TS_ZERO));
  for (const id of [2, 3]) await expect(gather(id)).rejects.toMatchObject({ code: 'unavailable' });
  transport.cast = cast;
  await world.run(1000);
  for (const id of [2, 3]) expect(await gather(id)).toBeGreaterThan(0);
});

/**
 * Sets up a node with an empty disk that has received all ranges, but still needs the clock of a follower whose
 * `member.state` messages are dropped. Also returns a function that lets those messages through again.
 */
async function rebuiltUnheard(): Promise<{ setting: Setting; lost: number; repair: () => void }> {
  const setting = await Setting.start(6);
  const { world, cluster } = setting;
  const [lost, other] = setting.others;
  const { transport } = must(cluster.at(other).node);
  const cast = transport.cast.bind(transport);
  transport.cast = (to, method, body) => {
    if (method.name !== 'member.state') cast(to, method, body);
  };
  cluster.replaceDisk(lost);
  await cluster.boot(lost);
  expect(await world.run(2000, () => cluster.at(lost).node?.isReady === true)).toBe(false);
  return { setting, lost, repair: () => (transport.cast = cast) };
}

it("keeps polling its peers' state while it waits for their clocks", async () => {
  const { setting, lost, repair } = await rebuiltUnheard();
  repair();
  const isReady = (): boolean => setting.cluster.at(lost).node?.isReady === true;
  expect(await setting.world.run(1000, isReady)).toBe(true);
});

it("can be started with accept-loss while it waits for its peers' clocks", async () => {
  const { setting, lost } = await rebuiltUnheard();
  setting.cluster.at(lost).isLossAccepted = true;
  expect(await untilReady(setting, lost)).toBe(true);
});

it('is rebuilt while the leader keeps serving, and counts toward the quorum only afterward', async () => {
  const setting = await Setting.start(2, { memoryTableBytes: 20_000, raftTailBytes: 2000 });
  const { world, cluster, leader } = setting;
  const client = await world.settle(setting.connect(leader));
  const fill = 'insert into t select i, repeat(md5(i::text), 20) from generate_series(1, 500) i';
  await setting.all(client, ['create table t (id int primary key, s text)', fill]);
  const [lost, other] = setting.others;
  cluster.replaceDisk(lost);
  await cluster.boot(lost);
  expect(await untilReady(setting, lost)).toBe(true);
  cluster.crash(leader);
  await world.run(5000);
  expect(await countAt(setting, lost)).toBe('SELECT 1 500');
  expect(await countAt(setting, other)).toBe('SELECT 1 500');
});

it('a new single node does not report a missing member', async () => {
  const cluster = new EmbeddedCluster(new SimWorld(3), { size: 1 });
  await cluster.boot(1);
  expect(must(cluster.at(1).node).waitsFor).toMatch(/creating or joining its cluster$/);
});

it('a cluster bootstraps only when its last founding member has started', async () => {
  const world = new SimWorld(3);
  const cluster = new EmbeddedCluster(world, { size: 3 });
  const isReady = (id: number): boolean => cluster.at(id).node?.isReady === true;
  for (const id of [1, 3]) await cluster.boot(id);
  expect(await world.run(60_000, () => [1, 3].some(isReady))).toBe(false);
  expect(must(cluster.at(1).node).waitsFor).toMatch(/all 3 founding members.*from node 2$/);
  await cluster.boot(2);
  expect(await world.run(5000, () => [1, 2, 3].every(isReady))).toBe(true);
});

it('two lost disks do not become a new, empty cluster', async () => {
  const setting = await behind(1);
  const { world, cluster } = setting;
  const isReady = (id: number): boolean => cluster.at(id).node?.isReady === true;
  for (const id of [2, 3]) cluster.replaceDisk(id);
  for (const id of [2, 3]) await cluster.boot(id);
  expect(await world.run(30_000, () => [2, 3].some(isReady))).toBe(false);
  await cluster.boot(1);
  expect(await world.run(30_000, () => [1, 2, 3].some(isReady))).toBe(false);
  expect(must(cluster.at(2).node).waitsFor).toMatch(/lost data.*waiting for node 3;.*accept-loss/);
  cluster.at(2).isLossAccepted = true;
  expect(await untilReady(setting, 1, 2, 3)).toBe(true);
  for (const id of [1, 2, 3]) expect(await countAt(setting, id)).toBe('SELECT 1 100');
});

it.each([[[1]], [[2, 3]], [[1, 2, 3]]])(
  'the bootstrap completes if nodes %j are killed at any point of it',
  async (killed) => {
    for (let afterMs = 0; afterMs < 500; afterMs += 20) {
      const world = new SimWorld(4 + afterMs);
      const cluster = new EmbeddedCluster(world, { size: 3 });
      for (const id of [1, 2, 3]) await cluster.boot(id);
      await world.run(afterMs);
      for (const id of killed) cluster.crash(id);
      for (const id of killed) {
        await world.run(1000);
        await cluster.boot(id);
      }
      const isUp = world.run(20_000, () => cluster.machines.every(({ node }) => node?.isReady));
      expect(await isUp, `killed after ${afterMs} ms`).toBe(true);
    }
  },
);

it('serves again after losing a disk in a cluster of one or two nodes', async () => {
  for (const size of [1, 2]) {
    const world = new SimWorld(5);
    const cluster = new EmbeddedCluster(world, { size });
    await cluster.start();
    cluster.replaceDisk(1);
    await cluster.boot(1);
    expect(await world.run(20_000, () => cluster.at(1).node?.isReady === true)).toBe(true);
  }
});

it('suggests accept-loss when the node that joined a one-node cluster loses its disk', async () => {
  const world = new SimWorld(5);
  const cluster = new EmbeddedCluster(world, { size: 1 });
  await cluster.start();
  const id = await cluster.join();
  const voters = (): number => must(cluster.at(1).node).status().ranges[0]?.voters.length ?? 0;
  expect(await world.run(20_000, () => voters() === 2)).toBe(true);
  await world.run(1000);
  cluster.replaceDisk(id);
  await cluster.boot(id);
  await world.run(5000);
  expect(must(cluster.at(id).node).waitsFor).toMatch(/node 1 alone is not a majority.*accept-loss/);
});

it('from a separately bootstrapped cluster is rejected until it is rebuilt from this one', async () => {
  const setting = await Setting.start(3);
  const { world, cluster } = setting;
  for (const id of [1, 2, 3]) await cluster.stop(id);
  const old = cluster.copyDisk(3);
  for (const id of [1, 2, 3]) cluster.replaceDisk(id);
  await cluster.start();
  const client = await world.settle(setting.connect(1));
  await setting.all(client, ['create table t (id int primary key)', 'insert into t values (1)']);

  await cluster.stop(3);
  cluster.replaceDisk(3, old);
  await cluster.boot(3);
  const waitsFor = (id: number): string | undefined => must(cluster.at(id).node).waitsFor;
  const isSeen = (id: number): boolean =>
    waitsFor(id)?.includes('bootstrapped separately') === true;
  expect(await world.run(5000, () => isSeen(1) && isSeen(2) && isSeen(3))).toBe(true);
  // On a real network, the connection handshake would already reject the node. Check that handshake directly.
  const introduction = (id: number) => must(cluster.at(id).node).transport.introduction;
  const refusalOf = (id: number): string | undefined =>
    introduction(1).refusalOf(nodeId(id), introduction(id).own());
  expect(refusalOf(3)).toBe(
    'node 3 and node 1 belong to clusters that were bootstrapped separately: check the addresses in --init-nodes; ' +
      'if they are correct, rebuild one of the nodes with "quorate rebuild"',
  );
  expect(refusalOf(2)).toBeUndefined();

  await cluster.stop(3);
  cluster.replaceDisk(3);
  await cluster.boot(3);
  expect(await untilReady(setting, 1, 2, 3)).toBe(true);
  expect(refusalOf(3)).toBeUndefined();
  expect([1, 2, 3].map(waitsFor)).toEqual([undefined, undefined, undefined]);
  cluster.crash(1);
  await world.run(5000);
  expect(await countAt(setting, 3)).toBe('SELECT 1 1');
});

it('remembers the cluster version, and tells it to a node that has lost its disk', async () => {
  const { world, cluster } = await Setting.start(1);
  const versionAt = (id: number): number => must(cluster.at(id).node).kv.clusterVersion();
  await world.run(1000);
  for (const id of [1, 2, 3]) cluster.crash(id);
  await cluster.boot(1);
  cluster.replaceDisk(2);
  await cluster.boot(2);
  await world.run(1000);
  expect([versionAt(1), versionAt(2)]).toEqual([RELEASE_VERSION, RELEASE_VERSION]);
});
