/** Checks that protections keep history from garbage collection (FEED-6), and that they are bounded. */
import { describe, expect, it } from 'vitest';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { diagnose } from '../../src/app/admin/diagnose.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { metricsOf } from '../../src/app/node/metrics.ts';
import type { QuorateNode } from '../../src/app/node/quorate-node.ts';
import { must } from '../../base/assert.ts';
import { TABLES_SPAN, tableSpan } from '../../base/kv/keyspace.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { Setting } from './setting.ts';

const MIB = 2 ** 20;
const { signal } = new AbortController();

/** A cluster that collects old versions after two seconds, with a table in two ranges. */
async function start(settings: Partial<NodeSettings> = {}, size = 3) {
  const short = { historyMs: 0, retentionMs: 2000, checkpointSpreadMs: 0 };
  const at = await Setting.start(1, { ...short, ...settings }, size);
  const { world, cluster } = at;
  const node = (id = 1): QuorateNode => must(cluster.at(id).node);
  const sql = async (...texts: string[]) => at.all(await world.settle(at.connect(1)), texts);
  await sql(
    'CREATE TABLE t (id int PRIMARY KEY, n int)',
    'INSERT INTO t VALUES (1, 0), (2, 0)',
    'ALTER TABLE t SPLIT AT VALUES (2)',
  );
  const readAt = async (asOf: Timestamp): Promise<number> => {
    const txn = node().kv.begin({ txnMaxBytes: 1, signal, asOf });
    try {
      const cursor = txn.scan(TABLES_SPAN, undefined);
      let bytes = 0;
      for (let rows; (rows = await cursor.next());)
        for (const row of rows) bytes += row.value.length;
      return bytes;
    } finally {
      txn.rollback();
    }
  };
  return {
    at,
    world,
    cluster,
    node,
    sql,
    /** Returns the size of the tables' values at a timestamp. */
    sizeAt: (ts: Timestamp) => world.settle(readAt(ts)),
    protect: (owner: string) => world.settle(node().kv.protections.protect(owner, signal)),
    advance: (owner: string, ts = node().kv.now()) =>
      world.settle(node().kv.protections.advance(owner, ts, signal)),
    states: async () => {
      const all = await world.settle(node().kv.protections.list(signal));
      return all.map(({ owner, lost }) => `${owner} ${lost ?? 'live'}`);
    },
    thresholds: (id = 1) => [...node(id).store.groups()].map(({ state }) => state.threshold),
  };
}

describe('a protection', () => {
  it('keeps history through the retention limit, VACUUM, DROP TABLE and restarts', async () => {
    const { world, cluster, node, sql, protect, sizeAt } = await start();
    const ts = await protect('bäckup');
    const size = await sizeAt(ts);
    await sql('UPDATE t SET n = 1000000', 'DROP TABLE t');
    for (const { id } of cluster.machines) cluster.crash(id);
    for (const { id } of cluster.machines) await cluster.boot(id);
    for (const { id, process } of cluster.machines)
      new GarbageSweeper(node(id).kv, must(process).env).start();
    await world.run(25_000);
    expect(await sql('VACUUM')).toEqual(['VACUUM']);
    expect(await sizeAt(ts)).toBe(size);

    await world.settle(node(2).kv.protections.release('bäckup', signal));
    await sql('VACUUM');
    await expect(sizeAt(ts)).rejects.toMatchObject({ code: 'too_old' });
  });

  it('gives up history only when it is advanced, and never moves back', async () => {
    const { world, sql, protect, advance, sizeAt, thresholds } = await start({}, 1);
    const first = await protect('a');
    await sql('UPDATE t SET n = 1');
    const second = await protect('a');
    await sql('UPDATE t SET n = 2');
    await world.run(8000);
    expect(Math.max(...thresholds())).toBeLessThanOrEqual(first);
    expect([await advance('a', second), await advance('a', first)]).toEqual([true, true]);
    await sql('VACUUM');
    expect(Math.max(...thresholds())).toBe(second);
    await expect(sizeAt(first)).rejects.toMatchObject({ code: 'too_old' });
    expect(await advance('unknown')).toBe(false);
  });

  it('with a span keeps only the history of that span, and keeps its range from splitting', async () => {
    const { world, node, sql, states } = await start(
      { rangeBytes: 20_000, keepsTablesTogether: false, feedRetentionMs: 40_000 },
      1,
    );
    await sql('CREATE TABLE kept (id int PRIMARY KEY, pad text)');
    const [oid] = await sql(`SELECT 'kept'::regclass::oid`);
    const span = tableSpan(Number(oid?.split(' ').at(-1)));
    const { kv, store } = node();
    for (const key of [span.start, span.end]) await world.settle(kv.splitAt(key, signal));
    const ts = await world.settle(kv.protections.protect('keys', signal, span));
    await sql(
      'UPDATE t SET n = 1',
      'INSERT INTO kept SELECT i, md5(i::text) || md5((-i)::text) FROM generate_series(1, 3000) i',
    );
    await world.run(25_000);
    expect(store.groupsIn(span).map(({ state }) => state.threshold <= ts)).toEqual([true]);
    expect(store.groupAt(TABLES_SPAN.start)?.state.threshold).toBeGreaterThan(ts);
    await world.run(15_000);
    expect(node().status().warnings).toEqual([]);
    await world.run(25_000);
    expect(await states()).toEqual([]);
    expect(store.groupsIn(span).length).toBeGreaterThan(1);
  });

  it('is needed by a feed that is behind the GC threshold, even if no change to its span is left', async () => {
    const { world, node, sql } = await start({}, 1);
    const after = node().kv.now();
    const unwritten = { start: '\x10\xfe' as Key, end: TABLES_SPAN.end };
    await sql('UPDATE t SET n = 1');
    await world.run(8000);
    await sql('VACUUM');
    const feed = node().kv.feed({ spans: [unwritten], after, signal });
    await expect(world.settle(feed.next())).rejects.toMatchObject({ code: 'too_old' });
  });

  it('is followed without waking a range or writing anything', async () => {
    const { world, cluster, node } = await start();
    await world.run(15_000);
    const limit = node().space.follower.limitOf(TABLES_SPAN);
    const entries = () =>
      cluster.machines.map(({ id }) => node(id).status().counters['logEntries']);
    const before = entries();
    const isAwake = () => cluster.machines.some(({ id }) => node(id).store.quiet.awakeCount > 0);
    expect(await world.run(10_000, isAwake)).toBe(false);
    expect(entries()).toEqual(before);
    expect(node().space.follower.limitOf(TABLES_SPAN)).toBeGreaterThan(limit);
  });

  it('expires after a warning, although the node keeps restarting and its wall clock jumps', async () => {
    const { world, cluster, node, protect, advance, states } = await start(
      { feedRetentionMs: 100_000 },
      1,
    );
    await protect('abandoned');
    await protect('healthy');
    const restartAndRun = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) {
        cluster.crash(1);
        cluster.at(1).clock.skewMs += 1e9;
        await cluster.boot(1);
        await world.run(25_000);
        expect(await advance('healthy')).toBe(true);
      }
    };
    await restartAndRun(3);
    expect(node().status().warnings).toEqual([]);
    await world.run(12_000);
    expect(await states()).toEqual(['abandoned live', 'healthy live']);
    expect(diagnose([{ address: 'a', status: node().status() }]).findings).toMatchObject([
      { text: expect.stringContaining('"abandoned" will expire soon') },
    ]);
    expect(metricsOf(node().status())).toMatch(/^quorate_protection_left_seconds 3\d\b/m);
    await restartAndRun(2);
    expect(await states()).toEqual(['abandoned expired', 'healthy live']);
    const { warnings, counters } = node().status();
    expect(warnings).toEqual([expect.stringContaining('"abandoned" has expired')]);
    expect(counters).toMatchObject({ protectionsLiveNow: 1, protectionsLostNow: 1 });
    expect(await advance('abandoned')).toBe(false);
    await protect('abandoned');
    expect(await states()).toEqual(['abandoned live', 'healthy live']);
  });

  it('survives a daily backup that is a little late, warns only on the first day, and is removed after its loss', async () => {
    const dayMs = 120_000;
    const { world, cluster, node, protect, advance, states } = await start(
      { feedRetentionMs: dayMs },
      1,
    );
    const isWarning = () => node().status().warnings.length > 0;
    const runHours = (hours: number) => world.run((hours * dayMs) / 24);
    await protect('daily');
    await runHours(17);
    expect(isWarning()).toBe(false);
    await runHours(2);
    expect(isWarning()).toBe(true);
    await runHours(6);
    expect(await advance('daily')).toBe(true);
    await runHours(23);
    expect(isWarning()).toBe(false);
    await runHours(2);
    expect([isWarning(), await states()]).toEqual([true, ['daily live']]);
    await runHours(23);
    expect([isWarning(), await states()]).toEqual([true, ['daily expired']]);
    cluster.crash(1);
    await cluster.boot(1);
    await runHours(6);
    expect([isWarning(), await states()]).toEqual([false, []]);
  });

  it('is lost to a nearly full disk only if it is far behind and keeps garbage, oldest first', async () => {
    const { world, cluster, node, sql, protect, advance, states } = await start({}, 1);
    cluster.crash(1);
    cluster.at(1).diskSpace = { freeBytes: 40 * MIB, sizeBytes: 100 * MIB };
    await cluster.boot(1);
    await world.run(3000);
    for (const owner of ['b', 'a', 'healthy']) await protect(owner);
    const run = async (seconds: number): Promise<void> => {
      for (let i = 0; i < seconds; i += 10) {
        const behind = node().kv.now();
        await world.run(10_000);
        await advance('healthy', behind);
      }
    };
    await run(100);
    expect(await states()).toEqual(['a live', 'b live', 'healthy live']);
    await sql('DELETE FROM t WHERE id = 2');
    await run(10);
    expect(node().status().warnings).toEqual([
      expect.stringContaining('"b" is about to be given up'),
    ]);
    await run(30);
    expect(await states()).toEqual(['a live', 'b disk_full', 'healthy live']);
    await run(30);
    await sql('DELETE FROM t');
    await run(40);
    expect(await states()).toEqual(['a disk_full', 'b disk_full', 'healthy live']);
  });
});
