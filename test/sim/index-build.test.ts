/** Tests CREATE INDEX on a large table, which is backfilled while other sessions write to the table. */
import { beforeAll, describe, expect, it } from 'vitest';
import { assert, must } from '../../base/assert.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { DEFER_NEVER } from '../../src/app/node/config.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { BuildLock, dropIfAbandoned } from '../../sql/objects/table/indexes/index-build.ts';
import { QuorateSession } from '../../sql/session/session.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { buildKey } from '../../sql/catalog/store/catalog-keys.ts';

const ROWS = 8000;

let setting: Setting;
let client: Client;

beforeAll(async () => {
  setting = await Setting.start(13, { deferAfterWaits: DEFER_NEVER });
  client = await connect(1);
  await run('CREATE TABLE t (id int PRIMARY KEY, n int, u int)');
  await run(`INSERT INTO t SELECT g, g % 100, g FROM generate_series(1, ${ROWS}) g`);
});

const connect = (id: number): Promise<Client> => setting.world.settle(setting.connect(id));
const run = (text: string): Promise<string> => setting.world.settle(client.run(text));

/**
 * Updates, inserts and deletes rows at all gateways until `until` settles. Returns the failures and the highest
 * latency.
 */
async function writing(
  until: Promise<unknown>,
): Promise<{ failures: string[]; slowestMs: number }> {
  const { world } = setting;
  let isOver = false;
  let slowestMs = 0;
  void until.finally(() => (isOver = true));
  const failures: string[] = [];
  const work = async (writer: Client, first: number): Promise<void> => {
    for (let i = 0; !isOver; i++) {
      const id = first + ((i * 37) % 2000);
      for (const text of [
        `UPDATE t SET n = n + 1 WHERE id = ${id}`,
        `DELETE FROM t WHERE id = ${id}`,
        `INSERT INTO t VALUES (${id}, ${id % 100}, ${id})`,
      ]) {
        const from = world.nowMs;
        const output = await writer.run(text);
        slowestMs = Math.max(slowestMs, world.nowMs - from);
        if (/^\d/.test(output)) failures.push(`${text}: ${output}`);
      }
    }
  };
  const writers = [1, 2, 3].map(async (id) => work(await setting.connect(id), id * 2000));
  await world.settle(Promise.all([until, ...writers]));
  return { failures, slowestMs };
}

describe('an index of a large table', () => {
  it('shows its build progress on all nodes', async () => {
    const watching = await connect(2);
    const progress = `SELECT relid::regclass, i.relname, command, phase, tuples_done
      FROM pg_stat_progress_create_index JOIN pg_class i ON i.oid = index_relid`;
    const watch = (): Promise<string> => setting.world.settle(watching.run(progress));
    const outsider = await connect(3);
    await setting.all(outsider, ['CREATE ROLE stranger', 'SET ROLE stranger']);
    const shown = new Set<string>();
    const creating = client.run('CREATE INDEX t_seen ON t (u)');
    const seen = new Set<string>();
    void creating.finally(() => seen.add('done'));
    while (!seen.has('done')) {
      seen.add(await watch());
      const [output = ''] = await setting.all(outsider, [
        'SELECT datname, relid, index_relid, tuples_done FROM pg_stat_progress_create_index',
      ]);
      shown.add(output);
    }
    // A user who may not see the session's details still sees that an index build exists.
    expect([...shown].filter((output) => output !== 'SELECT 0')).toEqual(['SELECT 1 postgres   ']);
    expect([...seen]).toContain('SELECT 1 t t_seen CREATE INDEX building index 8000');
    expect(await watch()).toBe('SELECT 0');
    await run('DROP INDEX t_seen');
  });

  it('is built during concurrent writes, and has entries for all rows', async () => {
    const probes = new Set<Probe>();
    const { failures, slowestMs } = await withProbes(probes, () =>
      writing(client.run('CREATE INDEX t_n ON t (n)')),
    );
    expect(probes).toContain('index: the backfill skipped a concurrently changed row');
    expect(probes).not.toContain('index: the remaining entries were backfilled row by row');
    expect(failures).toEqual([]);
    expect(slowestMs).toBeLessThan(500);
    expect(await run('EXPLAIN SELECT count(*) FROM t WHERE n = 5')).toContain('t_n');
    const counts = await run('SELECT count(*), sum(n) FROM t WHERE n BETWEEN 0 AND 1000000');
    expect(counts).toBe(await run('SELECT count(*), sum(n + 0) FROM t WHERE n + 0 >= 0'));
  });

  it('of type GIN has entries for every key of every row', async () => {
    const keys = 'ARRAY[n, -1 - u % 3]';
    const probes = new Set<Probe>();
    const { failures } = await withProbes(probes, () =>
      writing(client.run(`CREATE INDEX t_keys ON t USING gin ((${keys}))`)),
    );
    expect(probes).toContain('index: the backfill skipped a concurrently changed row');
    expect(failures).toEqual([]);
    for (const wanted of ['ARRAY(SELECT generate_series(0, 110))', "'{-1,-2,-3}'"]) {
      const found = `SELECT count(*), sum(id) FROM t WHERE ${keys} && ${wanted}`;
      expect(await run(`EXPLAIN ${found}`)).toContain('t_keys');
      expect(await run(found)).toBe(await run('SELECT count(*), sum(id) FROM t'));
    }
    await run('DROP INDEX t_keys');
  });

  it('that is unique fails on duplicate values, and leaves nothing behind', async () => {
    await run(`UPDATE t SET u = 1 WHERE id = ${ROWS}`);
    expect(await run('CREATE UNIQUE INDEX t_u ON t (u)')).toBe('23505');
    await run(`UPDATE t SET u = ${ROWS} WHERE id = ${ROWS}`);
    expect(await run('CREATE UNIQUE INDEX t_u ON t (u)')).toBe('CREATE INDEX');
    expect(await run('INSERT INTO t VALUES (-1, 0, 1)')).toBe('23505');
  });

  it('finishes building despite concurrent ALTER TABLE and TRUNCATE', async () => {
    const { world } = setting;
    const other = await connect(2);
    const changes = ['ALTER TABLE t ADD COLUMN x int DEFAULT 3', 'TRUNCATE t'];
    for (const [i, text] of changes.entries()) {
      const creating = client.run(`CREATE INDEX t_nu_${i} ON t (n, u)`);
      await world.run(20);
      await world.settle(other.run(text));
      expect(await world.settle(creating)).toBe('CREATE INDEX');
      await run(`INSERT INTO t SELECT g, 5, g FROM generate_series(-${ROWS}, 0) g`);
    }
  });

  it('is dropped if its gateway crashes before the build finishes', async () => {
    const { world, cluster } = setting;
    const [other] = setting.others;
    const lost = await connect(other);
    void lost.run('CREATE INDEX t_lost ON t (u, n)').catch(() => undefined);
    const { session } = lost;
    assert(session instanceof QuorateSession, 'a session of another kind');
    await world.run(1000, () => session.activity().indexBuild !== undefined);
    cluster.crash(other);
    await world.run(5000);
    client = await connect(setting.leader);
    const listed = "SELECT FROM pg_class WHERE relname = 't_lost'";
    expect(await run(listed)).toBe('SELECT 1');
    const sweeper = new GarbageSweeper(must(cluster.kv(setting.leader)), {
      scheduler: { after: () => ({ cancel: () => undefined }) },
    });
    await world.settle(sweeper.sweep());
    await world.settle(sweeper.sweep());
    expect(await run(listed)).toBe('SELECT 0');
  });
});

it('an index build finishes even if the leader of the catalog range crashes', async () => {
  const own = await Setting.start(14);
  const { world, cluster, leader } = own;
  const [gateway] = own.others;
  const creator = await world.settle(own.connect(gateway));
  await own.all(creator, [
    'CREATE TABLE t (id int PRIMARY KEY, n int)',
    `INSERT INTO t SELECT g, g % 100 FROM generate_series(1, ${ROWS}) g`,
  ]);
  const creating = creator.run('CREATE INDEX t_n ON t (n)');
  const { session } = creator;
  assert(session instanceof QuorateSession, 'a session of another kind');
  await world.run(1000, () => session.activity().indexBuild !== undefined);
  cluster.crash(leader);
  expect(await world.settle(creating)).toBe('CREATE INDEX');
  expect(await own.all(creator, ['SELECT count(*) FROM t WHERE n = 7'])).toEqual(['SELECT 1 80']);
});

describe('the advisory lock of an index build', () => {
  // Try both followers. One of them becomes the leader, and then gets its responses without a network delay.
  it.each([0, 1] as const)(
    'is reacquired for batches that request it concurrently (%i)',
    async (other) => {
      const { world, cluster, leader, others } = await Setting.start(14);
      const build = { tableId: 100, indexId: 2 };
      const kv = must(cluster.kv(others[other]));
      const hold = new BuildLock(
        kv,
        new AbortController().signal,
        buildKey(build.tableId, build.indexId),
      );
      await world.settle(hold.renew());
      cluster.crash(leader);
      await world.run(3000);
      const first = hold.renew();
      // Wait less than a round trip, so that the first renewal learns that the lock is lost while the second is in
      // flight.
      await world.run(0.1);
      await world.settle(Promise.all([first, hold.renew()]));
      expect(await world.settle(dropIfAbandoned(kv, build))).toBe(false);
      hold.release();
      expect(await world.settle(dropIfAbandoned(kv, build))).toBe(true);
    },
  );
});
