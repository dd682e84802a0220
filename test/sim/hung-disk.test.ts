/** A node whose disk hangs gives up its leaderships, but only if the other nodes can do better. */
import { expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { diagnose } from '../../src/app/admin/diagnose.ts';
import type { NodeStatus } from '../../src/app/admin/status.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { PROPERTY_SEED } from '../support/property-runs.ts';

const HANG_MS = 60_000;
const UPDATE = 'UPDATE t SET n = n + 1';

/** Node 1 is the preferred leader of the table, and the client uses node 2. */
async function start(settings: Partial<NodeSettings> = {}) {
  const world = new SimWorld(PROPERTY_SEED);
  const cluster = new EmbeddedCluster(world, {
    size: 3,
    settings,
  });
  await cluster.start();
  const client = await world.settle(SimClient.connect(world, cluster, 2));
  const query = (text: string): Promise<unknown> => world.settle(client.query(text));
  await query('CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (9, 0)');
  await query('ALTER TABLE t SPLIT AT VALUES (5)');
  await query("ALTER TABLE t LEADER PREFERENCE 'node=1'");
  await world.run(15_000);
  const status = (id: number): NodeStatus => must(cluster.at(id).node).status();
  const ledCount = (): number => status(1).ranges.filter(({ isLeader }) => isLeader).length;
  const terms = (): number[] => status(2).ranges.map(({ term }) => term);
  expect(ledCount()).toBeGreaterThan(1);
  return { world, cluster, query, status, ledCount, terms };
}

it('the node leads nothing while its disk hangs, and leads again afterward', async () => {
  const { world, cluster, query, status, ledCount, terms } = await start();
  cluster.at(1).syncDelayMs = () => HANG_MS;
  await world.run(10_000);
  cluster.at(1).syncDelayMs = undefined;
  expect(ledCount()).toBe(0);
  expect(status(1).whyNotReady).toContain('disk');
  const { findings } = diagnose([1, 2, 3].map((id) => ({ address: `${id}`, status: status(id) })));
  expect(findings.filter(({ id }) => id === 'hung-disk')).toMatchObject([{ node: 1 }]);

  const before = terms();
  for (let i = 0; i < 20; i++) {
    await query(UPDATE);
    await world.run(1000);
  }
  expect(terms()).toEqual(before);

  await world.run(HANG_MS - 15_000);
  expect(status(1).isReady).toBe(true);
  expect(ledCount()).toBeGreaterThan(1);
  expect(await query('SELECT n FROM t')).toEqual([['20'], ['20']]);
});

it('a follower whose disk hangs is not offered a leadership', async () => {
  const { world, cluster, query, terms } = await start();
  cluster.at(3).syncDelayMs = () => HANG_MS;
  await query(UPDATE);
  await world.run(3000);
  const before = terms();
  await query("ALTER TABLE t LEADER PREFERENCE 'node=3'");
  await world.run(10_000);
  expect(terms()).toEqual(before);
});

it.each(['all disks are slow', 'another node is down'])('the leader stays if %s', async (cause) => {
  const { world, cluster, ledCount, terms } = await start();
  if (cause === 'another node is down') cluster.crash(3);
  await world.run(5000);
  const before = [ledCount(), terms()];
  const slow = cause === 'all disks are slow' ? cluster.machines : [cluster.at(1)];
  for (const machine of slow) machine.syncDelayMs = () => world.random.int(2000, 8000);
  await world.run(30_000);
  expect([ledCount(), terms()]).toEqual(before);
});

it('doctor reports a write to the storage engine that does not return', async () => {
  const world = new SimWorld(1);
  const cluster = new EmbeddedCluster(world, { size: 1, settings: { memoryTableBytes: 1 << 16 } });
  await cluster.start();
  const client = await world.settle(SimClient.connect(world, cluster, 1));
  await world.settle(client.query('CREATE TABLE t (v text)'));
  const { engine, node } = cluster.at(1);
  vi.spyOn(engine, 'batch').mockReturnValue(new Promise(() => undefined));
  await world.settle(client.query("INSERT INTO t VALUES (repeat('x', 70000))"));
  const findings = (): string[] =>
    diagnose([{ address: '1', status: must(node).status() }]).findings.map(({ id }) => id);
  await world.run(10_000);
  expect(findings()).not.toContain('hung-disk');
  await world.run(30_000);
  expect(findings()).toContain('hung-disk');
});

/** Holds back the batches or the reads of some engines. Returns the function that ends the hang. */
function hangEngines(
  cluster: EmbeddedCluster,
  ids: number[],
  call: 'batch' | 'iterate',
): () => void {
  const { promise: ended, resolve: end }: PromiseWithResolvers<void> = Promise.withResolvers();
  for (const id of ids) {
    const { engine } = cluster.at(id);
    const [batch, iterate] = [engine.batch.bind(engine), engine.iterate.bind(engine)];
    if (call === 'batch') engine.batch = (...args) => ended.then(() => batch(...args));
    else
      engine.iterate = (...args) => {
        const cursor = iterate(...args);
        return {
          nextBatch: (count) => ended.then(() => cursor.nextBatch(count)),
          close: () => cursor.close(),
        };
      };
  }
  return must(end);
}

const SMALL_MEMTABLE = { memoryTableBytes: 1 << 16 };
const fill = (id: number): string => `INSERT INTO t VALUES (${id}, 0, repeat('x', 70000))`;

it.each(['batch', 'iterate'] as const)(
  'the node leads nothing while its engine hangs in %s',
  async (call) => {
    const { world, cluster, query, status, ledCount, terms } = await start(SMALL_MEMTABLE);
    await query('ALTER TABLE t ADD v text');
    const end = hangEngines(cluster, [1], call);
    // These commits fill the memtable, and then wait for room.
    const answered: number[] = [];
    for (let id = 10; id < 16; id++) {
      const client = await world.settle(SimClient.connect(world, cluster, 1 + (id % 3)));
      const note = (): void => void answered.push(id);
      client.query(fill(id)).then(note, note);
      await world.run(100);
    }
    await world.run(35_000);
    expect(ledCount()).toBe(0);
    expect(answered).toHaveLength(6);
    expect(status(1).whyNotReady).toContain('disk');
    const before = terms();
    await world.run(20_000);
    await query('UPDATE t SET n = 1 WHERE id = 1');
    expect(terms()).toEqual(before);

    end();
    await world.run(20_000);
    expect(status(1).isReady).toBe(true);
    expect(ledCount()).toBeGreaterThan(1);
    expect(await query('SELECT sum(n) FROM t')).toEqual([['1']]);
  },
);

it('leaderships do not circulate if all engines hang', async () => {
  const { world, cluster, query, status, terms } = await start(SMALL_MEMTABLE);
  await query('ALTER TABLE t ADD v text');
  hangEngines(cluster, [1, 2, 3], 'batch');
  await query(fill(10));
  await world.run(35_000);
  const before = terms();
  await world.run(15_000);
  expect(terms()).toEqual(before);
  expect(status(1).counters.stateStallMs).toBeGreaterThan(30_000);
  expect(status(1).isReady).toBe(true);
});

it('a leader whose engine hangs steps down if its transfers do not finish', async () => {
  const { world, cluster, query, ledCount } = await start(SMALL_MEMTABLE);
  await query('ALTER TABLE t ADD v text');
  hangEngines(cluster, [1], 'batch');
  vi.spyOn(must(cluster.at(1).node).store, 'transferLeadership').mockReturnValue();
  await query(fill(10));
  await world.run(50_000);
  expect(ledCount()).toBe(0);
});
