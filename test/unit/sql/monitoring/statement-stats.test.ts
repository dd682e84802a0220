/** Checks the statement statistics where they depend on time, on memory or on several nodes. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  countCall,
  countFailure,
  noRuns,
  percentileMs,
  sumOfRuns,
} from '../../../../sql/activity/run-counts.ts';
import { StatementStats } from '../../../../sql/activity/statement-stats.ts';
import type { Cluster } from '../../../../src/testing/index.ts';
import { createCluster } from '../../../../src/testing/index.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';
import { clusterStatements } from '../../../../sql/monitoring/cluster-statements.ts';
import type { StatsContext } from '../../../../sql/monitoring/cluster-statements.ts';

const MINUTE = 60_000;

function nodeStats(bytesMax?: number) {
  const time = { nowMs: 0 };
  const stats = new StatementStats(
    { monotonicMs: () => time.nowMs, wallMs: () => time.nowMs },
    bytesMax,
  );
  const ran = (text: string, ms: number | 'failed'): void => {
    const entry = stats.entryOf(stats.names.ofText(text), 10, 1, false);
    if (ms === 'failed') countFailure(entry.countsAt(time.nowMs), 1, 0);
    else countCall(entry.countsAt(time.nowMs), ms, 1, 1);
    stats.charge(entry);
  };
  const found = (text: string) => stats.report('all').entries.find((each) => each.text === text);
  return { time, stats, ran, found };
}

describe("a node's statement statistics", () => {
  it('estimates percentiles from the histograms of several nodes', () => {
    const [fast, slow] = [noRuns(), noRuns()];
    for (let i = 1000; i > 0; i--) countCall(i > 900 ? slow : fast, i / 10, 0, 0);
    const both = sumOfRuns([slow, fast]);
    for (const share of [0.5, 0.95, 0.99])
      expect(percentileMs(both, share)! / (100 * share)).toBeCloseTo(1, 1);
    expect(percentileMs(noRuns(), 0.5)).toBeUndefined();
  });

  it('keeps the last five to ten minutes apart from the totals', () => {
    const { time, ran, found } = nodeStats();
    for (; time.nowMs < 60 * MINUTE; time.nowMs += MINUTE) ran('SELECT a', 1);
    for (; time.nowMs < 69 * MINUTE; time.nowMs += MINUTE) ran('SELECT a', 100);
    expect(found('SELECT a')).toMatchObject({
      total: { calls: 69, ms: 960 },
      recent: { calls: 9, ms: 900 },
    });
    time.nowMs += 10 * MINUTE;
    expect(found('SELECT a')).toMatchObject({ total: { calls: 69 }, recent: undefined });
  });

  it('keeps what was expensive in total or recently when distinct texts flood it', () => {
    const { time, stats, ran, found } = nodeStats(100_000);
    for (let i = 0; i < 100; i++) ran(`SELECT old${i}`, 1000 + i);
    time.nowMs += 20 * MINUTE;
    ran('SELECT slow_now', 500);
    for (let i = 0; i < 500; i++) for (const ms of [0.1, 0.1]) ran(`SELECT c${i}`, ms);
    expect(stats.report('all').entries.length).toBeLessThan(50);
    expect(found('SELECT old99')?.total.calls).toBe(1);
    expect(found('SELECT slow_now')?.total.calls).toBe(1);
  });

  it('lets consoles share a large result until it expires or is reset', async () => {
    const { stats, ran } = nodeStats();
    const timers: (() => void)[] = [];
    const scheduler = { after: (_ms: number, fn: () => void) => timers.push(fn) };
    const shared = {
      statementCounts: stats,
      env: { scheduler },
      kv: { nodeId: 1, nodes: () => [] },
    };
    const countFor = async (isConsole: boolean): Promise<number> => {
      const ctx = { shared, options: { isUntracked: () => isConsole } };
      return (await clusterStatements(ctx as unknown as StatsContext, 'all')).length;
    };
    for (let i = 0; i < 500; i++) ran(`SELECT c${i}`, 1);
    await countFor(true);
    ran('SELECT later', 1);
    expect([await countFor(true), await countFor(false)]).toEqual([500, 501]);
    timers[0]!();
    expect(await countFor(true)).toBe(501);
    stats.reset({ user: undefined, database: undefined, id: undefined });
    expect(await countFor(true)).toBe(0);
  });
});

describe("a session's statement statistics", () => {
  it('count a portal once, whether it is read to its end or closed early, and a failed Parse', async () => {
    const session = await makeHarness().open();
    await session.parse('s', 'SELECT i FROM generate_series(1, 5) i', []);
    for (const fetches of [3, 1]) {
      session.bind('', 's', []);
      for (let i = 0; i < fetches; i++)
        await session.execute('', 2, false, new CollectingSink(() => session.format()));
      await session.sync();
    }
    await expect(async () => session.parse('', 'TABLE missing', [])).rejects.toThrow();
    const counts =
      'SELECT calls, rows, failures, last_sqlstate FROM pg_stat_queries ORDER BY query';
    expect(await linesOf(session, counts)).toEqual(['2|7|0|', '0|0|1|42P01']);
  });

  it('are turned off for all roles by a default', async () => {
    const harness = makeHarness();
    const admin = await harness.open();
    await linesOf(admin, `ALTER ROLE ALL SET pg_stat_statements.track = 'none'`);
    await linesOf(await harness.open(), 'SELECT 1');
    expect(
      await linesOf(admin, `SELECT count(*) FROM pg_stat_queries WHERE query ^@ 'SELECT'`),
    ).toEqual(['0']);
  });
});

describe("a cluster's statement statistics", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await createCluster({ time: 'virtual' });
  });
  afterAll(() => cluster.close());

  it('include the rows that leaders discard, count a timeout, and name a silent node', async () => {
    const [first, second] = [await cluster.node(1).connect(), await cluster.node(2).connect()];
    const rowsOf = async (sql: string): Promise<unknown[]> =>
      (await first.query(sql)).rows.map(Object.values);
    await first.query(`CREATE TABLE t (id int PRIMARY KEY, n int);
      INSERT INTO t SELECT i, i FROM generate_series(1, 2000) i`);
    await first.query('ALTER TABLE t SPLIT AT VALUES (1000)');
    const ranges = (await first.query('SHOW RANGES FROM TABLE t')).rows;
    for (const [i, { range_id }] of ranges.entries())
      await first.query(`ALTER RANGE ${Number(range_id)} TRANSFER LEADER TO ${i + 2}`);
    const scan = 'SELECT count(*) FROM t WHERE n = 1500';
    await first.query(scan);
    await second.query(`SELECT count(*) FROM t; SET force_parallel_mode = on`);
    await second.query(scan);
    expect(JSON.stringify((await second.query(`EXPLAIN ANALYZE ${scan}`)).rows)).toContain(
      'At Leaders',
    );
    expect(
      await rowsOf(
        `SELECT calls::int, rows_read::int, rows_needed::int FROM pg_stat_index_suggestions WHERE query ^@ 'SELECT'`,
      ),
    ).toEqual([[2, 4000, 2]]);

    await second.query(`SET statement_timeout = '2s'`);
    await expect(second.query('SELECT pg_sleep(9)')).rejects.toMatchObject({ code: '57014' });
    expect(
      await rowsOf(
        `SELECT failures::int, last_sqlstate, round(recent_p99_time / 1000) FROM pg_stat_queries WHERE query ~ 'pg_sleep'`,
      ),
    ).toEqual([[1, '57014', 2]]);

    await cluster.crash(3);
    expect(await rowsOf('SELECT state FROM pg_stat_query_nodes ORDER BY node_id')).toEqual([
      ['reporting'],
      ['reporting'],
      ['no answer'],
    ]);
  });
});
