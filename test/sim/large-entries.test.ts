/** Tests the Raft entries of a large transaction, which take a long time to send and to apply. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import { Setting } from './setting.ts';

/** This insert is staged in three parts, two of which exceed the size limit of one append. */
const LOAD = "insert into t select g, repeat('x', 10000) from generate_series(1, 250) g";

function replicaAt({ cluster }: Setting, id: number): RaftGroup {
  return must([...must(cluster.at(id).node).store.groups()][0]);
}

it('a new leader serves though its only follower lacks large entries that are on disk only', async () => {
  const at = await Setting.start(1, { raftTailBytes: 1000 });
  const { leader, others } = at;
  const client = await at.world.settle(at.connect(others[0]));
  await at.all(client, ['create table t (id int primary key, data text)']);
  at.cluster.crash(others[1]);
  expect(await at.all(client, [LOAD])).toEqual(['INSERT 0 250']);
  at.cluster.crash(leader);
  await at.cluster.boot(others[1]);
  expect(await at.all(client, ['select count(*) from t'])).toEqual(['SELECT 1 250']);
});

/** Delays the application of large commits, as on a node that is short of CPU time. */
function slowDownLargeCommits(at: Setting, id: number, delayMs: number): void {
  const { mvcc, env } = replicaAt(at, id).replica.host;
  const applyStaged = mvcc.applyStaged.bind(mvcc);
  mvcc.applyStaged = (...given) => env.scheduler.sleep(delayMs).then(() => applyStaged(...given));
}

it('a commit that is slow to apply succeeds, and so do the reads that wait for it', async () => {
  const at = await Setting.start(1);
  const writer = await at.world.settle(at.connect(at.others[0]));
  const reader = await at.world.settle(at.connect(at.others[1]));
  await at.all(writer, ['create table t (id int primary key, data text)']);
  for (const id of [1, 2, 3]) slowDownLargeCommits(at, id, 40_000);
  const loading = writer.run(LOAD);
  await at.world.run(2000);
  const output = await at.world.settle(
    Promise.all([loading, reader.run('select count(*) from t')]),
  );
  expect(output).toEqual(['INSERT 0 250', 'SELECT 1 250']);
});

it('a restarted node is ready only when it has applied its log', async () => {
  const at = await Setting.start(1);
  const [id] = at.others;
  const client = await at.world.settle(at.connect(at.leader));
  await at.all(client, ['create table t (id int primary key, data text)', LOAD]);
  await at.world.run(1000);
  const { appliedIndex } = replicaAt(at, id).state;
  at.cluster.crash(id, 1);
  await at.cluster.boot(id);
  const node = must(at.cluster.at(id).node);
  slowDownLargeCommits(at, id, 8000);
  expect(await at.world.run(20_000, () => node.isReady)).toBe(true);
  expect(replicaAt(at, id).state.appliedIndex).toBeGreaterThanOrEqual(appliedIndex);
});
