/** Tests a Raft snapshot of a range that contains staged parts of a large transaction. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { ReplicaChecker } from '../../src/app/sim/checkers.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const PADDING = "repeat('x', 50000)";

const OLD_ROWS = 30;
const NEW_ROWS = 60;

/** Writes and checkpoints until the leader has truncated the log entries that a stopped node needs. */
async function cutLog(setting: Setting, client: Client): Promise<void> {
  const { world, cluster, leader } = setting;
  for (let id = 0; id < OLD_ROWS; id++) {
    await setting.all(client, [`INSERT INTO t VALUES (${-id}, ${PADDING})`]);
    await world.settle(must(cluster.at(leader).node).store.checkpoints.take());
  }
}

it.each(['killed when it has the snapshot', 'paused within it until the commit is over'])(
  'and is %s',
  async (how) => {
    const setting = await Setting.start(5, { logSegmentBytes: 1 << 17, checkpointSpreadMs: 0 });
    const { world, cluster, leader } = setting;
    const [away] = setting.others;
    const groupOf = (id: number) => must([...must(cluster.at(id).node).store.groups()][0]);
    const client = await world.settle(setting.connect(leader));
    await setting.all(client, ['CREATE TABLE t (id int PRIMARY KEY, data text)']);
    await world.run(1000);
    cluster.crash(away);
    await world.run(5000);
    await cutLog(setting, client);
    await setting.all(client, [
      'BEGIN',
      `INSERT INTO t SELECT g, ${PADDING} FROM generate_series(1, ${NEW_ROWS}) g`,
    ]);
    const committing = client.run('COMMIT');
    await world.run(1000, () => groupOf(leader).state.stagedBytes > 0);
    // With the other follower down, the commit has no majority until `away` is back.
    const [, other] = setting.others;
    cluster.crash(other);
    await cluster.boot(away);
    expect(await world.run(5000, () => groupOf(away).data.isInstalling)).toBe(true);
    if (how.startsWith('killed')) {
      await world.run(5000, () => !groupOf(away).data.isInstalling);
      expect(groupOf(away).state.stagedBytes).toBeGreaterThan(0);
      cluster.crash(away);
      await cluster.boot(away);
    } else {
      cluster.at(away).process?.pause();
      await cluster.boot(other);
      await world.settle(committing);
      cluster.at(away).process?.resume();
    }
    expect(await world.settle(committing)).toBe('COMMIT');
    await world.run(5000);
    expect(cluster.fatal).toEqual([]);
    const reader = await world.settle(setting.connect(away));
    expect(await setting.all(reader, ["SELECT count(*) FROM t AS OF SYSTEM TIME '-1s'"])).toEqual([
      `SELECT 1 ${OLD_ROWS + NEW_ROWS}`,
    ]);
    expect(groupOf(away).state.stagedBytes).toBe(0);
  },
);

it('and keeps no staged parts that the snapshot lacks, even if it is killed immediately', async () => {
  const setting = await Setting.start(5, { logSegmentBytes: 1 << 17, checkpointSpreadMs: 0 });
  const { world, cluster, leader } = setting;
  const [away] = setting.others;
  const storeOf = (id: number) => must(cluster.at(id).node).store;
  const groupOf = (id: number) => must([...storeOf(id).groups()][0]);
  const client = await world.settle(setting.connect(leader));
  await setting.all(client, ['CREATE TABLE t (id int PRIMARY KEY, data text)']);
  const loading = client.run(
    `INSERT INTO t SELECT g, ${PADDING} FROM generate_series(1, ${NEW_ROWS}) g`,
  );
  expect(await world.run(5000, () => groupOf(away).state.stagedBytes > 0)).toBe(true);
  await world.settle(storeOf(away).checkpoints.takeNext());
  cluster.crash(away);
  await world.settle(loading);
  await world.run(5000);
  await cutLog(setting, client);
  await cluster.boot(away);
  expect(await world.run(5000, () => groupOf(away).data.isInstalling)).toBe(true);
  expect(await world.run(5000, () => groupOf(away).hasData)).toBe(true);
  cluster.crash(away);
  await cluster.boot(away);
  await expect(new ReplicaChecker(cluster).checkNoOrphanedParts(world)).resolves.toBeUndefined();
});
