/** Checks row counts, sizes, scan counts and the names of ranges on a cluster of three nodes. */
import { expect, it } from 'vitest';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { RangeNames } from '../../src/app/console/range-names.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { assert, must } from '../../base/assert.ts';
import { scaledSeeds } from '../support/property-runs.ts';
import { checkShrunk } from '../support/shrunk-runs.ts';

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

it.each(scaledSeeds(4))('counts or estimates live rows in combination %i of thresholds', (n) =>
  checkShrunk(`live sizes ${n}`, async () => {
    const { cluster, query } = await start();
    await query('CREATE TABLE few (id int PRIMARY KEY); CREATE TABLE many (id int PRIMARY KEY)');
    await query('ALTER TABLE many SPLIT AT VALUES (100), (200)');
    await query('INSERT INTO few VALUES (1), (2), (3)');
    await query('INSERT INTO many SELECT generate_series(1, 600)');
    for (const node of [1, 2]) {
      const counts = await query(
        'SELECT n_live_tup FROM pg_stat_user_tables ORDER BY relname',
        node,
      );
      const [few, many = 0] = counts.split(' ').map(Number);
      expect(few).toBe(3);
      // An estimate may rest on three samples of eight rows.
      expect(many).toBeGreaterThan(600 / 4);
      expect(many).toBeLessThan(600 * 4);
    }
    expect(cluster.fatal).toEqual([]);
  }),
);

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

it('counts transactions and rows on every route and node', async () => {
  const { query } = await start();
  await query(`CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE parent (id int PRIMARY KEY);
    CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE) PARTITION BY LIST (id);
    CREATE TABLE one PARTITION OF child FOR VALUES IN (1); CREATE TABLE rest PARTITION OF child DEFAULT`);
  const ofDatabase = (columns: string): Promise<string> =>
    query(
      `SELECT concat_ws(' ', ${columns}) FROM pg_stat_database WHERE datname = current_database()`,
    );
  const ofTable = (name: string, columns = 'n_tup_ins, n_tup_upd, n_tup_del'): Promise<string> =>
    query(
      `SELECT concat_ws(' ', ${columns}) FROM pg_stat_user_tables WHERE relname = '${name}'`,
      2,
    );
  const commits = await ofDatabase('xact_commit + 1');
  const upsert = 'ON CONFLICT (id) DO UPDATE SET v = t.v + 1';
  for (let id = 1; id <= 12; id++) {
    const node = (id % 3) + 1;
    await query(`INSERT INTO t VALUES (${id}, 0) ${upsert}`, node);
    await query(`INSERT INTO t VALUES (${id}, 0) ${upsert}`, node);
    await query(`BEGIN; UPDATE t SET v = v + 1 WHERE id = ${id}; COMMIT`, node);
    await query(`SELECT v FROM t WHERE id = ${id}`, node);
  }
  await query('BEGIN; DELETE FROM t; ROLLBACK');
  for (const text of ['SELECT 1 / 0', 'INSERT INTO t VALUES (1)'])
    await expect(query(text)).rejects.toThrow(/zero|duplicate/);
  expect(await ofDatabase(`xact_commit - ${commits}, xact_rollback, numbackends`)).toBe('48 3 3');
  expect(await ofTable('t')).toBe('12 24 0');
  expect(await ofTable('t', 'seq_tup_read, idx_tup_fetch >= 24')).toBe('12 t');

  await query(`INSERT INTO t VALUES (12), (13), (14) ${upsert}`);
  await query(`MERGE INTO t USING generate_series(12, 18) g ON id = g WHEN MATCHED AND id = 12 THEN DELETE
    WHEN MATCHED THEN UPDATE SET v = 0 WHEN NOT MATCHED THEN INSERT VALUES (g)`);
  expect(await ofTable('t')).toBe('18 27 1');
  await query('INSERT INTO parent VALUES (1), (2); INSERT INTO child VALUES (1), (2)');
  await query('UPDATE parent SET id = id + 2; DELETE FROM parent');
  expect([await ofTable('one'), await ofTable('rest')]).toEqual(['1 0 1', '2 1 2']);
  expect(await ofDatabase('tup_inserted, tup_updated, tup_deleted')).toBe('23 30 6');
});

it('frees the counts of dropped tables and databases', async () => {
  const { world, cluster, query } = await start();
  const create = (name: string): string =>
    `CREATE TABLE ${name} (id int); INSERT INTO ${name} VALUES (1); TABLE ${name}`;
  await query(`${create('kept')}; ${create('dropped')}`);
  await query(`BEGIN; ${create('undone')}; ROLLBACK`);
  await query('CREATE DATABASE other');
  const { sessions } = cluster.at(1);
  assert(sessions instanceof SqlSessionFactory, 'a node with SQL');
  const other = await world.settle(SimClient.connect(world, cluster, 1, [], 'other'));
  await world.settle(other.query(create('t')));
  const sizes = async (): Promise<unknown[]> => [
    (await world.settle(sessions.inspector().scans())).counts.size,
    await query('SELECT count(*) FROM pg_stat_get_database_counts()'),
  ];
  expect(await sizes()).toEqual([4, '2']);
  await query('DROP TABLE dropped', 2);
  other.close();
  await query('DROP DATABASE other', 2);
  sessions
    .autoAnalyze({ isAnalyzing: false, onError: (error) => expect.fail(String(error)) })
    .start();
  await world.run(20_000);
  expect(await sizes()).toEqual([1, '1']);
});

it('has a row for the checkpointer of version 18', async () => {
  const { query } = await start();
  await query('SET quorate.server_version = 18');
  expect(
    await query('SELECT num_timed + buffers_alloc FROM pg_stat_checkpointer, pg_stat_bgwriter'),
  ).toBe('0');
});
