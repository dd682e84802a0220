/** Checks that ranges are split, merged and moved automatically. */
import { expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';

type Rows = (string | null)[][];

interface Setting {
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  readonly query: (text: string, node?: number) => Promise<Rows>;
  /** Waits for `afterMs`, runs SHOW, and returns the given columns of each row. */
  readonly shown: (what: string, columns: readonly number[], afterMs?: number) => Promise<string[]>;
}

const [START, LEADER, VOTERS, WHY] = [1, 3, 4, 8];
const [STATE, REPLICAS] = [4, 5];
const RANGES = 'RANGES FROM TABLE t';

async function start(settings: Partial<NodeSettings>): Promise<Setting> {
  const world = new SimWorld(1);
  const cluster = new EmbeddedCluster(world, { size: 3, settings });
  await cluster.start();
  const query: Setting['query'] = async (text, node = cluster.alive()[0]?.id ?? 1) => {
    const client = await world.settle(SimClient.connect(world, cluster, node));
    return world.settle(client.query(text));
  };
  const shown: Setting['shown'] = async (what, columns, afterMs = 0) => {
    await world.run(afterMs);
    const rows = await query(`SHOW ${what}`);
    return rows.map((row) => columns.map((i) => row[i] ?? '-').join(' '));
  };
  await query('CREATE TABLE t (id int PRIMARY KEY, filler text)');
  await query("INSERT INTO t SELECT i, repeat('x', 2000) FROM generate_series(1, 300) i");
  return { world, cluster, query, shown };
}

it('a large table is split into even ranges, which are merged when it shrinks', async () => {
  const settings = {
    rangeBytes: 220_000,
    keepsTablesTogether: false,
    mergeAfterMs: 20_000,
    historyMs: 0,
    retentionMs: 5000,
  };
  const { cluster, query, shown } = await start(settings);
  const starts = (await shown(RANGES, [START], 11_000)).slice(1);
  const ends = [...starts.map((text) => Number(text.slice(1, -1))), 301];
  expect(ends).toHaveLength(4);
  for (const [i, end] of ends.entries()) expect(end).toBeCloseTo(75 * (i + 1), -1);
  expect(await query('SELECT count(*) FROM t')).toEqual([['300']]);
  // Ranges that only look small because the engine compresses them must not be merged.
  const spies = cluster.machines.map(({ node }) =>
    vi.spyOn(must(node).store, 'sizeOf').mockResolvedValue(100),
  );
  expect(await shown(RANGES, [START], 30_000)).toHaveLength(4);
  for (const spy of spies) spy.mockRestore();
  await query(`ALTER TABLE t SPLIT AT VALUES ${starts[1]}`);
  await query('DELETE FROM t WHERE id % 100 <> 0');
  for (let i = 0; i < 2; i++) {
    await shown(RANGES, [], 10_000);
    for (const { node } of cluster.machines) void node?.store.checkpoints.take();
  }
  expect(await shown(RANGES, [START], 40_000)).toEqual(['<min>', starts[1]]);
  expect(await query('SELECT id FROM t')).toEqual([['100'], ['200'], ['300']]);
  expect(cluster.fatal).toEqual([]);
});

async function readBusily({ world, cluster }: Setting): Promise<void> {
  const read = async (node: number): Promise<void> => {
    const client = await SimClient.connect(world, cluster, node);
    for (let i = 0; i < 450; i++) {
      await client.query(`SELECT id FROM t WHERE id = ${world.random.int(1, 100)}`);
      await new Promise<void>((resolve) => world.after(100, resolve));
    }
  };
  await world.settle(Promise.all([1, 2, 3].map(read)));
}

it('a busy range is split in half unless it has several tables, and the halves get different leaders', async () => {
  const setting = await start({ busyRequests: 20 });
  const { query, shown } = setting;
  await query('CREATE TABLE other AS SELECT 1 AS n');
  await readBusily(setting);
  expect(await shown(RANGES, [WHY])).toEqual([
    'the range is busy, but a split would divide tables that commit together',
  ]);
  await query('DELETE FROM other');
  await readBusily(setting);
  const [, cut, ...others] = await shown(RANGES, [START]);
  expect([Math.abs(Number(cut?.slice(1, -1)) - 50) < 15, others]).toEqual([true, []]);
  expect(new Set(await shown(RANGES, [LEADER])).size).toBe(2);
});

it('replicas are rebalanced as nodes join, crash and are decommissioned', async () => {
  const { world, cluster, query, shown } = await start({ deadAfterMs: 10_000 });
  await query('ALTER TABLE t SPLIT AT VALUES (75), (150), (225)');
  await expect(query('ALTER NODE 3 DECOMMISSION')).rejects.toMatchObject({ sqlState: '55000' });
  cluster.crash(3);
  expect(await shown(RANGES, [WHY], 5000)).toContain(
    'node 3 is down: waiting for a restart before replacing replicas',
  );
  expect(await shown(RANGES, [WHY], 10_000)).toContain(
    'node 3 is dead: no other node is available for a new replica',
  );
  expect(must(cluster.at(1).node).status().ranges).toHaveLength(4);
  await cluster.join();
  const healed = ['active 4', 'active 4', 'dead 0', 'active 4'];
  expect(await shown('NODES', [STATE, REPLICAS], 10_000)).toEqual(healed);
  await query('ALTER NODE 3 DECOMMISSION');
  await cluster.join();
  const balanced = ['1 3', '2 3', '4 3', '5 3'];
  expect(await shown('NODES', [0, REPLICAS], 40_000)).toEqual(balanced);
  for (const node of [1, 2, 4, 5]) {
    const [[size] = []] = await query("SELECT pg_table_size('t')", node);
    expect(Number(size)).toBeGreaterThan(590_000);
  }
  await query('ALTER TABLE t SET (replicas = 5)');
  const voters = await shown('RANGES', [VOTERS], 15_000);
  expect(voters.map((each) => each.split(',').length)).toEqual([4, 4, 4, 4, 4, 3]);
  await query('ALTER TABLE t RESET (replicas)');
  await query('ALTER NODE 1 DECOMMISSION');
  await world.run(20_000);
  expect((await query('SHOW NODES', 2)).map((row) => row[REPLICAS])).toEqual(['6', '6', '6']);
  expect(await query('SELECT count(*) FROM t', 5)).toEqual([['300']]);
  const client = await world.settle(SimClient.connect(world, cluster, 2));
  for (const id of [4, 5]) cluster.crash(id);
  await world.run(3000);
  const stuck = await world.settle(client.query('SHOW RANGES'));
  expect(stuck.map((row) => row[WHY])).toEqual(Array(6).fill('no majority: nodes 4, 5 are down'));
  expect(cluster.fatal).toEqual([]);
});

it('a node without replicas finds any of many ranges', async () => {
  const { cluster, query } = await start({});
  const cuts = Array.from({ length: 140 }, (_, i) => `(${2 * i + 2})`);
  await query(`ALTER TABLE t SPLIT AT VALUES ${cuts.join()}`);
  expect(await query('SELECT id FROM t WHERE id = 270', await cluster.join())).toEqual([['270']]);
});
