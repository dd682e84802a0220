/** Checks row counts, sizes, scan counts and the names of ranges on a cluster of three nodes. */
import { expect, it } from 'vitest';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { RangeNames } from '../../src/app/console/range-names.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { assert, must } from '../../base/assert.ts';

async function start() {
  const world = new SimWorld(1);
  const settings = { mergeAfterMs: 10_000, rangeBytes: 400_000, keepsTablesTogether: false };
  const cluster = new EmbeddedCluster(world, { size: 3, settings });
  await cluster.start();
  const connect = (node: number) => world.settle(SimClient.connect(world, cluster, node));
  const clients = [await connect(1), await connect(2), await connect(3)];
  const query = async (text: string, node = 1): Promise<string> =>
    (await world.settle(must(clients[node - 1]).query(text))).join(' ');
  return { world, cluster, query };
}

it('every node reports the same live rows and sizes, and the scans of all nodes', async () => {
  const { cluster, query } = await start();
  await query('CREATE TABLE t (id int PRIMARY KEY, v int, w int, pad text)');
  await query('CREATE INDEX ON t (v)');
  await query('ALTER TABLE t SPLIT AT VALUES (100), (200)');
  const rows = 'SELECT n_live_tup FROM pg_stat_user_tables';
  const size = "SELECT pg_relation_size('t')";
  await query("INSERT INTO t SELECT i, i, 0, repeat('x', 780) FROM generate_series(1, 300) i");
  for (const node of [1, 2, 3]) expect(await query(rows, node)).toBe('300');
  const full = Number(await query(size));
  await query('DELETE FROM t WHERE id % 10 > 0', 2);
  expect(await query(rows, 3)).toBe('30');
  expect(Number(await query(size, 3)) / full).toBeCloseTo(0.1, 2);

  // The repeated statements have a cached plan, and run at the row's leader.
  const scans = 'SELECT idx_scan FROM pg_stat_user_indexes ORDER BY indexrelname';
  for (const node of [1, 2, 3]) {
    await query('SELECT w FROM t WHERE v = 10', node);
    for (let i = 0; i < 5; i++) await query('UPDATE t SET w = w + 1 WHERE id = 10', node);
  }
  const [byKey = 0, byValue] = (await query(scans, 2)).split(' ').map(Number);
  expect([byKey >= 15, byValue]).toEqual([true, 3]);
  cluster.crash(3);
  expect((await query(scans)).split(' ')[1]).toBe('2');
  expect(cluster.fatal).toEqual([]);
});

it('ranges are named after their tables, and those of a dropped table merge into a large neighbor', async () => {
  const { world, cluster, query } = await start();
  const { node, sessions } = cluster.at(2);
  assert(node !== undefined && sessions instanceof SqlSessionFactory, 'a node with SQL');
  const names = new RangeNames({ env: node.env, kv: node.kv, inspector: sessions.inspector() });
  const shown = () => node.store.inKeyOrder().map(({ state }) => names.of(state.descriptor));
  const namesAfter = async (ms: number) => {
    await world.run(ms);
    shown();
    await world.settle(names.refresh());
    return shown();
  };
  expect(await namesAfter(0)).toEqual(['system']);
  await query("CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 150)");
  await query('CREATE TABLE tour (name text PRIMARY KEY)');
  await query("ALTER TABLE tour SPLIT AT VALUES ('a'), ('z')");
  await query('CREATE TABLE "Later" ()');
  expect(await namesAfter(1000)).toEqual(['system and 2 tables', 'tour', 'tour and 1 more']);
  await query('DROP TABLE tour');
  expect(await namesAfter(5000)).toEqual(['system and big', 'no tables', '"Later"']);
  expect(await namesAfter(60_000)).toEqual(['system and 2 tables']);
  // Keeping the names current must not write to the log that the viewer is watching.
  const lastIndex = (): number => must(node.store.inKeyOrder()[0]).raft.lastIndex;
  await namesAfter(5000);
  const before = lastIndex();
  for (let i = 0; i < 5; i++) await namesAfter(1100);
  expect(lastIndex()).toBe(before);
  expect(cluster.fatal).toEqual([]);
});
