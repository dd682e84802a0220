/** Tests leader placement: leadership moves to the preferred nodes, and returns there after failures. */
import { describe, expect, it } from 'vitest';
import type { ClusterOptions } from '../../src/app/sim/cluster.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { SimWorld } from '../../src/app/sim/world.ts';

interface Setting {
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  readonly query: (text: string) => Promise<(string | null)[][]>;
  /** Waits for `afterMs`, and returns the leader of each range of the table. */
  readonly leaders: (table: string, afterMs?: number) => Promise<string>;
}

/** Starts a cluster with the given localities, and a client at node 1. */
async function start(
  localities: readonly (string | undefined)[],
  options: Partial<ClusterOptions> = {},
): Promise<Setting> {
  const world = new SimWorld(1);
  const cluster = new EmbeddedCluster(world, { size: localities.length, ...options });
  for (const [i, locality] of localities.entries()) cluster.at(i + 1).settings = { locality };
  await cluster.start();
  const client = await world.settle(SimClient.connect(world, cluster, 1));
  const query = (text: string): Promise<(string | null)[][]> => world.settle(client.query(text));
  const leaders = async (table: string, afterMs = 10_000): Promise<string> => {
    await world.run(afterMs);
    const ranges = await query(`SHOW RANGES FROM TABLE ${table}`);
    return ranges.map((row) => row[3]).join(' ');
  };
  return { world, cluster, query, leaders };
}

it("follow their table's leader preference when a matching node is available", async () => {
  const { cluster, query, leaders } = await start(['region=eu', 'region=us', 'region=asia']);
  await query('CREATE TABLE s (id int PRIMARY KEY)');
  await query('CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE)');
  await query('CREATE TABLE u (id int PRIMARY KEY)');
  await query('INSERT INTO t SELECT i, i FROM generate_series(1, 9) AS i');
  const others = await leaders('s');
  await query("ALTER TABLE t LEADER PREFERENCE 'region=us', 'node=3'");
  expect(await leaders('t')).toBe('2');
  await query('ALTER TABLE t SPLIT AT VALUES (3), (6)');
  expect(await leaders('t')).toBe('2 2 2');
  expect(await leaders('s')).toBe(others);
  expect(await query('SELECT n FROM t WHERE n = 5')).toEqual([['5']]);
  const [[range] = []] = await query('SHOW RANGES FROM TABLE t');
  await query(`ALTER RANGE ${range} TRANSFER LEADER TO 1`);
  expect(await leaders('t')).toBe('2 2 2');
  cluster.crash(2);
  expect(await leaders('t')).toBe('3 3 3');
  await cluster.boot(2);
  // Leadership does not return at once, because a node that has just restarted might fail again.
  expect(await leaders('t', 3000)).toBe('3 3 3');
  expect(await leaders('t')).toBe('2 2 2');
  // A node that shuts down cleanly transfers leadership to the next preferred node immediately.
  await cluster.stop(2);
  expect(await leaders('t', 100)).toBe('3 3 3');
  await query("ALTER TABLE t LEADER PREFERENCE 'node=1'");
  expect(await leaders('t')).toBe('1 1 1');
  await query('ALTER TABLE t LEADER PREFERENCE DEFAULT');
  expect(await leaders('t')).toBe('1 1 1');
  const shown = await query('SHOW RANGES FROM TABLE t');
  expect(shown.map((row) => row.at(-2))).toEqual([null, null, null]);
});

interface Used {
  /** The successive leaders of the table during two minutes. */
  readonly leaders: readonly string[];
  /** Final latency of an UPDATE through node 3, in network round trips. */
  readonly roundTrips: number;
}

const ROUND_TRIP_MS = 10;

/**
 * Starts with node 1 as the leader, and has a client at each node update its own row repeatedly. `pausesMs` gives each
 * node's pause between updates, and 0 means that the node has no client.
 */
async function use(pausesMs: readonly number[], preference?: string): Promise<Used> {
  const { world, cluster, query } = await start([undefined, undefined, undefined], {
    isApart: true,
  });
  await query('CREATE TABLE t (id int PRIMARY KEY, n int)');
  await query('INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)');
  const oneWayMs = ROUND_TRIP_MS / 2;
  cluster.net.faults = {
    lossRate: 0,
    duplicateRate: 0,
    delayMinMs: oneWayMs,
    delayMaxMs: oneWayMs,
  };
  if (preference !== undefined) await query(`ALTER TABLE t LEADER PREFERENCE '${preference}'`);
  await query('ALTER RANGE 1 TRANSFER LEADER TO 1');
  let isOver = false;
  let tookMs = 0;
  const change = async (node: number, pauseMs: number): Promise<void> => {
    const client = await SimClient.connect(world, cluster, node);
    while (!isOver) {
      const fromMs = world.nowMs;
      await client.query(`UPDATE t SET n = n + 1 WHERE id = ${node}`);
      if (node === 3) tookMs = world.nowMs - fromMs;
      await new Promise((resolve) => world.after(pauseMs, () => resolve(undefined)));
    }
  };
  const changing = pausesMs.flatMap((ms, i) => (ms === 0 ? [] : [change(i + 1, ms)]));
  const leaders: string[] = [];
  for (let i = 0; i < 24; i++) {
    await world.run(5000);
    const shown = await query('SHOW RANGES FROM TABLE t');
    const leader = shown.map((row) => row[3]).join(' ');
    if (leaders.at(-1) !== leader) leaders.push(leader);
  }
  isOver = true;
  await world.settle(Promise.all(changing));
  return { leaders, roundTrips: Math.round(tookMs / ROUND_TRIP_MS) };
}

it('move once to the node with the most clients when nodes are far apart', async () => {
  expect(await use([1000, 0, 100])).toEqual({ leaders: ['1', '3'], roundTrips: 1 });
});

it('do not move when two nodes use them equally', async () => {
  expect(await use([100, 0, 100])).toEqual({ leaders: ['1'], roundTrips: 1 });
});

it("stay on their table's preferred node, wherever the clients are", async () => {
  expect((await use([0, 0, 100], 'node=1')).leaders).toEqual(['1']);
});

describe('on a fast network', () => {
  /** Returns the leader of the only range after ten seconds of statements, which go to the nodes in turn. */
  async function leaderAfter(
    text: string,
    nodes: readonly number[],
    prepare: (setting: Setting) => unknown = () => undefined,
    options: Partial<ClusterOptions> = {},
  ): Promise<string> {
    const setting = await start([undefined, undefined, undefined], options);
    const { world, cluster, query, leaders } = setting;
    await query('CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) VALUES (0)');
    await query('ALTER RANGE 1 TRANSFER LEADER TO 2');
    await world.run(25_000);
    await prepare(setting);
    const clients: SimClient[] = [];
    for (const id of nodes) clients.push(await world.settle(SimClient.connect(world, cluster, id)));
    for (let i = 0, endMs = world.nowMs + 10_000; world.nowMs < endMs; i++) {
      await world.settle(clients[i % clients.length]!.query(text));
      await world.run(50);
    }
    return leaders('t', 0);
  }
  const READ = 'SELECT n FROM t WHERE id = 1';
  const busy =
    (...shares: number[]) =>
    ({ world, cluster }: Setting): void =>
      shares.forEach((share, i) => (cluster.at(i + 1).clock.cpuMs = () => share * world.nowMs));

  it.each([READ, 'INSERT INTO t (n) VALUES (1)', 'BEGIN; UPDATE t SET n = 1 WHERE id = 1; COMMIT'])(
    'move to the only client within ten seconds, for %s',
    async (text) => expect(await leaderAfter(text, [1])).toBe('1'),
  );

  it('stay for clients that use two nodes equally', async () => {
    expect(await leaderAfter(READ, [1, 3])).toBe('2');
  });

  it('move to a busy node only if it has room for their work', async () => {
    const after = (leaderShare: number) => leaderAfter(READ, [1], busy(0.7, leaderShare));
    expect([await after(0.2), await after(0.6)]).toEqual(['1', '2']);
  });

  it('stay where their table prefers, or without the shortcut', async () => {
    const prefer = async ({ query, world }: Setting): Promise<void> => {
      await query("ALTER TABLE t LEADER PREFERENCE 'node=2'");
      await world.run(10_000);
    };
    const off = { settings: { shortcutsOff: ['gathered-leaders'] } } as const;
    expect(await leaderAfter(READ, [1], prefer)).toBe('2');
    expect(await leaderAfter(READ, [1], undefined, off)).toBe('2');
  });
});
