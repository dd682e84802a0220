/**
 * Checks that tables are analyzed automatically, based on the changes made at all nodes, without disturbing
 * transactions.
 */
import { describe, expect, it } from 'vitest';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { readAllMaintenance } from '../../sql/statistics/table-maintenance.ts';
import { assert, must } from '../../base/assert.ts';
import { Setting } from './setting.ts';

/**
 * Time for three maintenance rounds: one to report the changes, one to analyze the table, and one to distribute the
 * statistics.
 */
const THREE_ROUNDS_MS = 46_000;
const UPKEEP = `SELECT relname, n_live_tup, n_mod_since_analyze, analyze_count, autoanalyze_count
  FROM pg_stat_user_tables ORDER BY 1`;

type Ask = (...texts: string[]) => Promise<string | undefined>;

/**
 * Starts a cluster with clients at the two nodes that do not run ANALYZE. Each client returns the result of its last
 * statement.
 */
async function start(isAnalyzing = true): Promise<{ setting: Setting; one: Ask; two: Ask }> {
  const setting = await Setting.start(1);
  for (const { sessions } of setting.cluster.machines) {
    assert(sessions instanceof SqlSessionFactory, 'sessions of SQL');
    sessions.autoAnalyze({ isAnalyzing, onError: (error) => expect.fail(String(error)) }).start();
  }
  const connect = async (id: number): Promise<Ask> => {
    const client = await setting.world.settle(setting.connect(id));
    return async (...texts) => (await setting.all(client, texts)).at(-1);
  };
  return { setting, one: await connect(setting.others[0]), two: await connect(setting.others[1]) };
}

function fill(table: string, from: number, to: number): string {
  return `INSERT INTO ${table} SELECT g, 0 FROM generate_series(${from}, ${to}) g`;
}

describe('automatic ANALYZE', () => {
  it('updates plans on all nodes, concurrently with transactions that change rows and schema', async () => {
    const { setting, one, two } = await start();
    await one(
      'CREATE TABLE t (id int PRIMARY KEY, v int, w int)',
      'CREATE INDEX ON t (v)',
      fill('t', 1, 1000),
    );
    const explain = 'EXPLAIN SELECT w FROM t WHERE v = 0';
    expect(await two(explain)).toContain('t_v_idx');
    await one('BEGIN', UPKEEP, 'UPDATE t SET w = 1 WHERE id = 1', 'ALTER TABLE t ADD x int');
    await setting.world.run(THREE_ROUNDS_MS);
    expect(await two(UPKEEP)).toBe('SELECT 1 t 1000 0 0 1');
    expect(await two(explain)).not.toContain('t_v_idx');
    expect(await one('COMMIT')).toBe('COMMIT');
    const rows = `SELECT reltuples FROM pg_class WHERE relname = 't'`;
    expect(await two(rows)).toBe('SELECT 1 1000');
    await one('DELETE FROM t WHERE id > 990', 'ANALYZE t');
    expect(await one(UPKEEP)).toBe('SELECT 1 t 990 0 1 1');
    expect(await two(rows)).toBe('SELECT 1 990');
  });

  it("sums the changes committed on all nodes, and follows each table's autovacuum parameters", async () => {
    const { setting, one, two } = await start();
    await one(
      'CREATE TABLE a (id int PRIMARY KEY, v int)',
      'CREATE TABLE b (id int, v int) WITH (autovacuum_enabled = off)',
      'CREATE TABLE c (id int, v int) WITH (autovacuum_analyze_threshold = 60)',
      fill('a', 1, 30),
      fill('b', 1, 60),
      fill('c', 1, 60),
      'BEGIN',
      fill('c', 1, 60),
      'ROLLBACK',
    );
    await two(fill('a', 31, 60));
    await setting.world.run(THREE_ROUNDS_MS);
    expect(await two(UPKEEP)).toBe('SELECT 3 a 60 0 0 1 b 60 60 0 0 c 60 60 0 0');
    await two('ALTER TABLE b RESET (autovacuum_enabled)', 'DROP TABLE c', fill('a', 61, 116));
    await setting.world.run(THREE_ROUNDS_MS);
    expect(await one(UPKEEP)).toBe('SELECT 2 a 116 56 0 1 b 60 0 0 1');
    const kept = readAllMaintenance(must(setting.cluster.kv(1)), new AbortController().signal);
    expect((await setting.world.settle(kept)).size).toBe(2);
  });

  it('counts changes from every execution path, and does not analyze when disabled', async () => {
    const { setting, one, two } = await start(false);
    const updates = [1, 2, 3, 4].map((id) => `UPDATE a SET v = 1 WHERE id = ${id}`);
    await one('CREATE TABLE a (id int PRIMARY KEY, v int)', fill('a', 1, 60));
    await one(...updates, 'BEGIN', ...updates, 'COMMIT');
    await one('CREATE TABLE b (id int REFERENCES a ON DELETE CASCADE, v int)', fill('b', 1, 5));
    await one('WITH gone AS (DELETE FROM a WHERE id < 3) SELECT 1');
    await setting.world.run(THREE_ROUNDS_MS);
    expect(await two(UPKEEP)).toBe('SELECT 2 a 58 70 0 0 b 3 7 0 0');
  });
});

describe('the upkeep of a vector index', () => {
  it('rebuilds it as the table grows, waits for writers, and keeps its identity', async () => {
    const { setting, one, two } = await start();
    const load = (from: number, to: number) =>
      `INSERT INTO t SELECT g, ARRAY[g % 50, g / 50] FROM generate_series(${from}, ${to}) g`;
    const nearest = (to: string) => `SELECT id FROM t ORDER BY v <-> '${to}' LIMIT 1`;
    const lists = async () =>
      Number(/Lists: (\d+)/.exec(must(await two(`EXPLAIN ${nearest('[0,0]')}`)))?.[1]);
    const indexes = `SELECT indexrelid, indexrelid::regclass, indisvalid FROM pg_index WHERE indrelid = 't'::regclass ORDER BY 1`;
    await one('CREATE EXTENSION vector', 'CREATE TABLE t (id int PRIMARY KEY, v vector(2))');
    const before = await one('CREATE INDEX ON t USING hnsw (v vector_l2_ops)', indexes);
    await one(load(1, 1200), 'BEGIN', load(1201, 1210));
    await setting.world.run(THREE_ROUNDS_MS);
    expect(await lists()).toBe(1);
    expect(await two(`UPDATE t SET v = '[-9,-9]' WHERE id = 77`)).toBe('UPDATE 1');
    expect(await one('COMMIT')).toBe('COMMIT');
    await setting.world.run(5000);
    expect(await lists()).toBe(12);
    expect(await two(nearest('[-8,-8]'))).toBe('SELECT 1 77');
    // The new rows lie beyond all centroids, so they crowd into a few lists.
    await one(
      load(1211, 1300),
      `INSERT INTO t SELECT g, ARRAY[g, g] FROM generate_series(2001, 3700) g`,
    );
    await setting.world.run(THREE_ROUNDS_MS);
    expect(await lists()).toBe(30);
    expect(await two(nearest('[5,24]'))).toBe('SELECT 1 1205');
    expect(await two(indexes)).toBe(before);
    expect(await two('SELECT * FROM quorate_check_catalog()')).toBe('SELECT 0');
  });
});
