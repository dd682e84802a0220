/** CLOCK-4: a node whose wall clock is far ahead must not disturb the other nodes. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld, silentLogger } from '../../src/app/sim/world.ts';

const HOUR_MS = 3_600_000;

async function start(skewMs: number): Promise<{
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  readonly query: (text: string) => Promise<(string | null)[][]>;
}> {
  const world = new SimWorld(1);
  const cluster = new EmbeddedCluster(world, { size: 3 });
  cluster.at(1).clock.skewMs = skewMs;
  await cluster.start();
  const client = await world.settle(SimClient.connect(world, cluster, 2));
  const query = (text: string): Promise<(string | null)[][]> => world.settle(client.query(text));
  await query('CREATE TABLE t (id int PRIMARY KEY, n int)');
  await query('INSERT INTO t VALUES (1, 0), (5, 0)');
  await query('ALTER TABLE t SPLIT AT VALUES (5)');
  return { world, cluster, query };
}

/** Returns how far each node's HLC is ahead of a correct wall clock. */
function aheadMs(cluster: EmbeddedCluster): number[] {
  const right = cluster.at(2).clock;
  const unixMs = (ts: number): number => Date.UTC(2025, 0, 1) + ts / 4096;
  return cluster.alive().map(({ node }) => unixMs(node?.hlc.read() ?? 0) - right.wallMs());
}

it.each([
  ['before the node starts', HOUR_MS, 0],
  ['while it runs', 0, HOUR_MS],
])('that jumps %s', async (_when, beforeMs, laterMs) => {
  const { world, cluster, query } = await start(beforeMs);
  await query('ALTER RANGE 2 TRANSFER LEADER TO 1');
  await world.run(500);
  cluster.at(1).clock.skewMs += laterMs;
  for (let round = 0; round < 5; round++) {
    await query('UPDATE t SET n = n + 1');
    await query('SELECT sum(n) FROM t');
    await world.run(1000);
  }
  expect(await query('SELECT n FROM t WHERE id = 5')).toEqual([['5']]);
  // The node with the bad clock no longer leads any range.
  const ranges = await query('SHOW RANGES FROM TABLE t');
  expect(ranges.map((row) => row[3])).not.toContain('1');
  // An HLC may still be slightly ahead, because a ceiling is set two seconds in the future and a new leader's clock
  // starts from it.
  expect(Math.max(...aheadMs(cluster))).toBeLessThan(4000);
});

it('is not mistaken for a stall, after which the messages of all peers are old', async () => {
  const { world, cluster, query } = await start(0);
  const warn = vi.spyOn(silentLogger, 'warn');
  onTestFinished(() => warn.mockRestore());
  const logged = (): string => warn.mock.calls.map(([, message]) => message).join('\n');
  const total = (name: 'raftElections' | 'loopStallMs'): number =>
    cluster.machines.reduce((sum, { process }) => sum + (process?.env.counters[name] ?? 0), 0);
  await query('ALTER RANGE 2 TRANSFER LEADER TO 3');
  await query('ALTER RANGE 2 TRANSFER LEADER TO 1');
  await world.run(500);
  expect([total('raftElections'), total('loopStallMs')]).toEqual([0, 0]);

  // The peers stall before node 1 resumes, so that no fresh message corrects their old ones.
  const [first, ...others] = cluster.machines.map(({ process }) => process);
  first?.pause();
  await world.run(4000);
  for (const other of others) other?.pause();
  await world.run(1000);
  first?.resume();
  await world.run(1000);
  for (const other of others) other?.resume();
  await world.run(5000);
  expect(logged()).toContain('the event loop stalled');
  expect(logged()).not.toContain('far ahead');
  expect(total('raftElections')).toBeGreaterThan(0);
  expect(total('loopStallMs')).toBeGreaterThan(5000);

  cluster.at(1).clock.skewMs += HOUR_MS;
  await world.run(2000);
  expect(logged()).toContain('far ahead');
});

it('on the only node that can still be the leader', async () => {
  const { world, cluster, query } = await start(0);
  await query('ALTER RANGE 2 TRANSFER LEADER TO 1');
  await world.run(500);
  cluster.at(1).clock.skewMs += HOUR_MS;
  cluster.crash(3);
  for (let round = 0; round < 5; round++) {
    await query('UPDATE t SET n = n + 1').catch(() => undefined);
    await world.run(2000);
  }
  await query('UPDATE t SET n = n + 1');
  expect(Math.max(...aheadMs(cluster))).toBeLessThan(4000);
});
