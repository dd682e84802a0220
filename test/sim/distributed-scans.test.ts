/**
 * Tests scans that are pushed down to the range leaders: when they are used, how they interact with transactions, and
 * how they handle faults.
 */
import { afterEach, expect, it, vi } from 'vitest';
import { LeaderScans } from '../../cluster/gateway/reads/leader-scans.ts';
import * as sampling from '../../sql/exec/tables/table-sample.ts';
import { simulate } from '../../src/app/sim/simulation.ts';
import type { Workload } from '../../src/app/sim/workload.ts';
import { bank } from '../../src/app/sim/workloads/bank.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { scaledSeeds } from '../support/property-runs.ts';
import { checkShrunk } from '../support/shrunk-runs.ts';

const FORCE = 'SET force_parallel_mode = on';
const SUM = 'SELECT sum(v) FROM t';

async function start(): Promise<{ at: Setting; client: Client; other: Client }> {
  const at = await Setting.start(1);
  const client = await at.world.settle(at.connect(at.leader));
  const other = await at.world.settle(at.connect(at.others[0]));
  await at.all(client, [
    'CREATE TABLE t (k int PRIMARY KEY, v int, f float8); CREATE TABLE log (n bigint)',
    'INSERT INTO t SELECT i, i % 3, i FROM generate_series(1, 300) i',
    'ALTER TABLE t SPLIT AT VALUES (50), (100), (150), (200), (250)',
    SUM,
  ]);
  return { at, client, other };
}

async function atLeaders(at: Setting, client: Client, query: string): Promise<string | undefined> {
  const [plan = ''] = await at.all(client, [`EXPLAIN (ANALYZE) ${query}`]);
  return /At Leaders: (Filter|Top-N Sort|Partial Aggregate)/.exec(plan)?.[1];
}

afterEach(() => {
  vi.restoreAllMocks();
});

it('a scan is pushed down to the leaders when it reads many rows and returns few', async () => {
  const { at, client } = await start();
  const where = (query: string): Promise<string | undefined> => atLeaders(at, client, query);
  await at.all(client, ['ANALYZE']);
  expect(await where(SUM)).toBeUndefined();
  const { statisticsOf } = sampling;
  vi.spyOn(sampling, 'statisticsOf').mockImplementation(function* (ports, table) {
    const found = yield* statisticsOf(ports, table);
    return found && { ...found, rows: 1_000_000 };
  });
  await at.all(client, ['ANALYZE']);
  expect(await where(SUM)).toBe('Partial Aggregate');
  expect(await where('SELECT v, avg(k) FROM t WHERE k % 2 = 0 GROUP BY v')).toBe(
    'Partial Aggregate',
  );
  expect(await where('SELECT k FROM t ORDER BY f DESC LIMIT 3')).toBe('Top-N Sort');
  expect(await where('SELECT k FROM t WHERE f = 7')).toBe('Filter');
  expect(await where('SELECT k FROM t WHERE v = 1')).toBeUndefined();
  expect(await where('SELECT sum(f) FROM t')).toBeUndefined();
  expect(await where(`${SUM} WHERE f < random()`)).toBeUndefined();
  await at.all(client, ['SET max_parallel_workers_per_gather = 0']);
  expect(await where(SUM)).toBeUndefined();
});

it('its transaction sees its own writes, keeps its snapshot, and aborts if its reads are changed', async () => {
  const { at, client, other } = await start();
  await at.all(client, [FORCE, 'BEGIN']);
  expect(await atLeaders(at, client, SUM)).toBe('Partial Aggregate');
  await at.all(other, ['UPDATE t SET v = v + 1000 WHERE k = 120']);
  expect(await at.all(client, [SUM, 'INSERT INTO log VALUES (300)', 'COMMIT'])).toEqual([
    'SELECT 1 300',
    '40001',
    'ROLLBACK',
  ]);
  const output = await at.all(client, [
    'BEGIN',
    'DELETE FROM t WHERE k = 120',
    SUM,
    'ROLLBACK',
    SUM,
  ]);
  expect([output[2], output[4]]).toEqual(['SELECT 1 300', 'SELECT 1 1300']);
});

it('averages of vectors are computed at the gateway, like sums of floats', async () => {
  const { at, client } = await start();
  await at.all(client, [
    'CREATE EXTENSION vector',
    'ALTER TABLE t ADD e vector; UPDATE t SET e = ARRAY[k, v] WHERE k > 60',
    FORCE,
  ]);
  const query = 'SELECT avg(e), sum(e) FROM t';
  expect(await atLeaders(at, client, query)).toBe('Filter');
  expect(await at.all(client, [query])).toEqual(['SELECT 1 [180.5,1] [43320,240]']);
});

it('row security policies apply to a pushed-down scan', async () => {
  const { at, client } = await start();
  await at.all(client, [
    `CREATE ROLE reader; GRANT SELECT ON t TO reader; ALTER TABLE t ENABLE ROW LEVEL SECURITY;
     CREATE POLICY own ON t USING (v = current_setting('app.v')::int)`,
    `${FORCE}; SET app.v = 2; SET ROLE reader`,
  ]);
  const query = `${SUM} WHERE 2 / v = 1`;
  expect(await atLeaders(at, client, query)).toBe('Partial Aggregate');
  expect(await at.all(client, [query])).toEqual(['SELECT 1 200']);
});

it('falls back to a normal scan for a node that does not respond', async () => {
  const { at, client } = await start();
  await at.all(client, [FORCE]);
  const asked = vi.spyOn(LeaderScans.prototype, 'requestStep');
  asked.mockResolvedValueOnce(null);
  expect(await at.all(client, [SUM])).toEqual(['SELECT 1 300']);
  const [refusing, ...later] = asked.mock.calls.map(([node]) => node);
  expect(later).not.toContain(refusing);
  expect(later.length).toBeGreaterThan(0);
});

it.each(scaledSeeds(4))('results do not depend on the size of the steps, in combination %i', (n) =>
  checkShrunk(`distributed scans ${n}`, async () => {
    const { at, client, other } = await start();
    const queries = [
      SUM,
      'SELECT v, count(*), max(k) FROM t GROUP BY v ORDER BY v',
      'SELECT k FROM t ORDER BY f DESC LIMIT 3',
      'SELECT k, f FROM t WHERE v = 1 ORDER BY k',
    ];
    await at.all(client, ['SET max_parallel_workers_per_gather = 0']);
    const expected = await at.all(client, queries);
    const asked = vi.spyOn(LeaderScans.prototype, 'requestStep');
    await at.all(other, [FORCE]);
    expect(await at.all(other, queries)).toEqual(expected);
    expect(expected[0]).toBe('SELECT 1 300');
    expect(asked).toHaveBeenCalled();
  }),
);

it.each(scaledSeeds(2))('balances add up under the faults of seed %i', async (seed) => {
  const asked = vi.spyOn(LeaderScans.prototype, 'requestStep');
  const plain = bank();
  const spread: Workload = {
    ...plain,
    async step(client, context) {
      await client.single(FORCE);
      await plain.step(client, context);
    },
  };
  const { failure, story } = await simulate({ seed, minutes: 0.25, nodes: 3, workloads: [spread] });
  expect(failure, story.join('\n')).toBeUndefined();
  expect(asked).toHaveBeenCalled();
});
