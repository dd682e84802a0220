/** Tests how statistics affect the choice of plans, and how plans behave when their estimates are wrong. */
import { beforeAll, describe, expect, it } from 'vitest';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

let session: Session;

async function ask(sql: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(sql, sink);
  return sink.results.flatMap(({ rows }) => rows.map((row) => row.join('|'))).join('\n');
}

beforeAll(async () => {
  session = await makeHarness().open();
  await ask(`CREATE TABLE t (id int PRIMARY KEY, along int, across int, town int, land int);
    CREATE INDEX ON t (along); CREATE INDEX ON t (across); CREATE INDEX ON t (town, land);
    INSERT INTO t SELECT g, g, g * 799 % 2000, g % 20, g % 10 FROM generate_series(0, 1999) g`);
  await ask('ANALYZE t');
});

describe('statistics', () => {
  it('favor an index scan for a column that is correlated with the primary key', async () => {
    expect(await ask(`SELECT correlation FROM pg_stats WHERE attname = 'along'`)).toBe('1');
    // With the cast, the literal does not become a parameter, whose estimate would be rounded.
    expect(await ask('EXPLAIN SELECT * FROM t WHERE along < 300::int')).toMatch(/^Index Scan/);
    expect(await ask('EXPLAIN SELECT * FROM t WHERE across < 300::int')).toMatch(/^Scan/);
  });

  it('account for index columns that depend on each other', async () => {
    expect(await ask('EXPLAIN SELECT * FROM t WHERE town = 3 AND land = 3')).toContain('rows=100 ');
    expect(await ask('EXPLAIN SELECT count(*) FROM t GROUP BY town, land')).toContain('rows=20 ');
  });

  it("do not break queries after their column's type changes", async () => {
    await ask(`CREATE TABLE words (v text); INSERT INTO words VALUES ('a'), ('a')`);
    await ask('ANALYZE words; ALTER TABLE words ALTER v TYPE int USING length(v)');
    expect(await ask('EXPLAIN SELECT * FROM words WHERE v = 1')).toContain('Scan on words');
  });
});

describe('without trusted statistics', () => {
  beforeAll(async () => {
    await ask('CREATE TABLE level0 (id text PRIMARY KEY)');
    for (const n of [1, 2, 3]) {
      await ask(`CREATE TABLE level${n} (
          id text PRIMARY KEY, parent text REFERENCES level${n - 1}, kind text, deleted_at timestamptz);
        CREATE INDEX ON level${n} (deleted_at) WHERE deleted_at IS NULL;
        CREATE INDEX ON level${n} (kind) WHERE deleted_at IS NULL;
        CREATE INDEX ON level${n} (parent) WHERE deleted_at IS NULL`);
    }
  });

  it.each(['JOIN', 'LEFT JOIN'])('%s looks up live rows along foreign keys', async (join) => {
    const plan = await ask(`EXPLAIN SELECT * FROM level1 a
      ${join} level2 b ON b.parent = a.id AND b.deleted_at IS NULL
      ${join} level3 c ON c.parent = b.id AND c.deleted_at IS NULL
      WHERE a.parent IN ('a', 'b', 'c') AND a.deleted_at IS NULL`);
    expect(plan.match(/level\d_\w+_idx/g)).toEqual([1, 2, 3].map((n) => `level${n}_parent_idx`));
    expect(plan).not.toContain('Hash');
  });

  it.each([
    ["kind = 'a' AND parent = 'b'", 'parent'],
    ["kind IN ('a', 'b', 'c')", 'kind'],
    ['true', 'deleted_at'],
  ])('%s uses the index on %s', async (condition, column) => {
    const plan = await ask(
      `EXPLAIN SELECT * FROM level1 WHERE deleted_at IS NULL AND ${condition}`,
    );
    expect(plan).toContain(`level1_${column}_idx`);
  });

  it('a foreign key is selective even if its partial index does not apply', async () => {
    const plan = await ask(`EXPLAIN SELECT * FROM level2 b JOIN level1 a ON a.id = b.kind
      WHERE b.parent IN ('a', 'b') AND a.deleted_at IS NULL`);
    expect(plan).toMatch(/^Lookup Join/);
  });

  it('a small sample shows which column has few values', async () => {
    await ask(`CREATE TABLE links (field text, post int); CREATE INDEX ON links (field); CREATE INDEX ON links (post);
      INSERT INTO links SELECT g % 2, g / 2 FROM generate_series(1, 60) g`);
    await ask('ANALYZE links');
    expect(await ask("EXPLAIN SELECT * FROM links WHERE field = '1' AND post = 3")).toContain(
      'links_post_idx',
    );
  });
});

describe('a hashed subquery', () => {
  const sum = (subquery: string): string => `SELECT sum((${subquery})) FROM t a WHERE id < 900`;
  const next = sum('SELECT b.id FROM t b WHERE b.id = a.id + 1');

  it('replaces per-row execution after the subquery has run for many rows', async () => {
    expect(await ask(`EXPLAIN ANALYZE ${next}`)).toMatch(
      /loops=256\)[^]*\(hashed\)\n.*rows=2000 loops=1/,
    );
    expect(await ask(next)).toBe('405450');
  });

  it('falls back to per-row execution when memory is short', async () => {
    expect(await ask(`SET LOCAL work_mem = '64kB'; ${next}`)).toBe('405450');
  });

  it('raises errors only for rows that the outer query uses', async () => {
    expect(await ask(sum('SELECT 1 / (1000 - b.id) FROM t b WHERE b.id = a.id'))).toBe('0');
    const upTo = (last: number): string =>
      sum(`SELECT 1 FROM t b WHERE least(b.id, ${last}) = a.id`);
    expect(await ask(upTo(900))).toBe('900');
    await expect(ask(upTo(899))).rejects.toMatchObject({ sqlState: '21000' });
  });
});

it('a bitmap scan falls back to a table scan when memory is short', async () => {
  const sql =
    'SELECT count(*) FROM t WHERE along BETWEEN 0 AND pg_backend_pid() * 100 OR across = 1';
  expect(await ask(`EXPLAIN ${sql}`)).toContain('BitmapOr');
  expect(await ask(`SET LOCAL work_mem = '64kB'; ${sql}`)).toBe('2000');
});

it('a limit is pushed to the sort below generate_series only if the series is never empty', async () => {
  const first = (to: string): string =>
    `SELECT id, generate_series(1, ${to}) FROM t ORDER BY -id LIMIT 1`;
  expect(await ask(`EXPLAIN ${first('2')}`)).toContain('First: 1');
  expect(await ask(first('5 - id'))).toBe('4|1');
});
