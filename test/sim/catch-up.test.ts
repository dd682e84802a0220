/**
 * A node that was down catches up from the Raft log if the log still has the entries, even after checkpoints. Otherwise
 * it gets a snapshot.
 */
import { expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';

it.each([
  ['the log', 1 << 18, 50],
  ['a snapshot', 1 << 14, 600],
])('catches up from %s', async (how, logSegmentBytes, rows) => {
  const world = new SimWorld(3);
  const cluster = new EmbeddedCluster(world, {
    size: 3,
    settings: { logSegmentBytes, checkpointSpreadMs: 0 },
  });
  await cluster.start();
  const client = await world.settle(SimClient.connect(world, cluster, 1));
  await world.settle(client.query('CREATE TABLE t (id int PRIMARY KEY, data text)'));
  await world.run(1000);
  cluster.crash(3);
  await world.run(5000);
  for (let id = 0; id < rows; id++) {
    await world.settle(client.query(`INSERT INTO t VALUES (${id}, '${'x'.repeat(200)}')`));
    // Both running nodes take checkpoints while the third is down, so it does not matter which one leads.
    if (id % 20 !== 0) continue;
    for (const { node } of cluster.alive()) {
      if (node !== undefined) await world.settle(node.store.checkpoints.take());
    }
  }
  await cluster.boot(3);
  const replica = [...(cluster.at(3).node?.store.groups() ?? [])][0];
  const { appliedIndex, descriptor } = replica?.state ?? {};
  const groupOf = (id: number): typeof replica =>
    [...(cluster.at(id).node?.store.groups() ?? [])].find(
      ({ rangeId }) => rangeId === descriptor?.rangeId,
    );
  const isEven = await world.run(
    10_000,
    () => groupOf(3)?.state.appliedIndex === groupOf(1)?.state.appliedIndex,
  );
  expect(isEven).toBe(true);
  // Installing a snapshot advances the first index of the in-memory log. Catching up from the log does not.
  const byLog = groupOf(3)?.raft.firstIndex === (appliedIndex ?? 0) + 1;
  expect(byLog ? 'the log' : 'a snapshot').toBe(how);
});

it('receives snapshots of many small ranges without pauses between them', async () => {
  const at = await Reshaping.start({ joining: 0 });
  const starts = Array.from({ length: 60 }, (_, i) => `(${i + 1})`);
  await at.sql(1, `alter table t split at values ${starts.join()}`);
  await at.checkReplicas();
  const groups = [...at.node(3).store.groups()];
  await at.world.settle(at.node(3).store.checkpoints.takeNext());
  for (const group of groups) group.abandonData();
  expect(await at.world.run(15_000, () => groups.every(({ hasData }) => hasData))).toBe(true);
  await at.checkReplicas();
});

it('continues from the log after a snapshot, even if checkpoints ran during the transfer', async () => {
  const settings = { logSegmentBytes: 1 << 14, raftTailBytes: 2000, checkpointSpreadMs: 0 };
  const at = await Reshaping.start({ joining: 1, settings });
  await at.lead(RIGHT, 1);
  at.cluster.at(4).storageDelayMs = () => 300;
  const { done } = await at.beginMove(RIGHT, [1, 2, 4]);
  await at.until(() => at.replica(4, RIGHT)?.data.isInstalling === true);
  while (at.replica(4, RIGHT)?.data.isInstalling === true) {
    await at.sql(1, 'update t set n = n + 1 where id between 100 and 120');
    await at.world.settle(at.node(1).store.checkpoints.takeNext());
    await at.world.run(50);
  }
  at.cluster.at(4).storageDelayMs = undefined;
  expect(await at.world.settle(done)).toBeUndefined();
  expect(at.replica(4, RIGHT)?.replica.installs).toBe(1);
});

it.each([0, 1])(
  'is sent the acknowledged entries that it lost, with %i entries after them',
  async (count) => {
    const at = await Reshaping.start({ joining: 0, settings: { quietAfterMs: 3_600_000 } });
    for (const range of [SYSTEM, LEFT, RIGHT]) await at.lead(range, 1);
    await at.checkReplicas();
    const disk = at.cluster.at(3).disk.copy();
    await at.sql(1, 'update t set n = 2 where id = 150');
    await at.checkReplicas();
    for (const { replica } of at.node(1).store.groups()) replica.tick = () => undefined;
    at.cluster.crash(3);
    // Restore the older disk, as if the last batches of the node's log had been lost.
    at.cluster.at(3).disk = disk;
    if (count > 0) await at.sql(1, 'update t set n = 3 where id = 150');
    await at.boot(3);
    await at.checkReplicas();
    expect(at.replica(3, RIGHT)?.raft.lastIndex).toBe(at.replica(1, RIGHT)?.raft.lastIndex);
  },
);

it('makes the leader read no more log entries than fit in one append', async () => {
  const at = await Reshaping.start({ joining: 0, settings: { raftBatch: 3, raftTailBytes: 100 } });
  await at.lead(RIGHT, 1);
  at.cluster.crash(3);
  for (let id = 100; id < 130; id++) await at.sql(1, `update t set n = 2 where id = ${id}`);
  const { raft } = must(at.replica(1, RIGHT));
  const entriesRead = vi.spyOn(raft, 'entriesRead');
  await at.boot(3);
  await at.checkReplicas();
  // Three entries per append, plus the preceding entry, which is read for its term.
  expect(Math.max(...entriesRead.mock.calls.map(([, entries]) => entries.length))).toBe(4);
});
