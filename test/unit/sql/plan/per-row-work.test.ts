/** Checks the shortcuts for conditions, subqueries and policies: they keep the answer, and read far fewer rows. */
import { beforeAll, expect, it } from 'vitest';
import type { Rewrite } from '../../../../sql/optimize/rewrites.ts';
import { withoutRewrites } from '../../../../sql/optimize/rewrites.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

let session: Session;

/** Returns the rows of the last statement. */
async function ask(text: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(text, sink);
  return sink.results.at(-1)!.rows.join(' ');
}

const READER = 'SET LOCAL ROLE reader; SET LOCAL app.bound = 1;';

beforeAll(async () => {
  session = await makeHarness().open();
  await ask(`CREATE TABLE t (id int PRIMARY KEY, k int, v int, copy int UNIQUE, required int NOT NULL DEFAULT 0);
    CREATE INDEX ON t (k, v);
    INSERT INTO t SELECT i, i / 300, nullif(i, 599), i FROM generate_series(0, 599) i;
    CREATE FUNCTION is_shown(n int) RETURNS bool LANGUAGE sql STABLE SECURITY DEFINER
      AS $$ SELECT n + sum(k) < current_setting('app.bound')::int FROM t WHERE id < 10 $$;
    CREATE TABLE wide (id int PRIMARY KEY, n int, s text); CREATE INDEX ON wide (n);
    INSERT INTO wide SELECT i, -i, 'x' FROM generate_series(1, 1200) i;
    CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent SELECT generate_series(0, 19);
    CREATE TABLE part (id int PRIMARY KEY, parent int); CREATE INDEX ON part (parent);
    INSERT INTO part SELECT i, i % 19 FROM generate_series(1, 1900) i;
    CREATE FUNCTION part_of(n int, d int) RETURNS SETOF t LANGUAGE sql STABLE STRICT
      AS $$ SELECT * FROM t WHERE k = coalesce(n, 0) AND 1 / d > 0 $$;
    CREATE FUNCTION from_key(n int) RETURNS SETOF t LANGUAGE sql STABLE STRICT
      AS $$ SELECT * FROM t WHERE k >= coalesce(n, 0) $$;
    CREATE ROLE reader; GRANT SELECT ON t TO reader;
    ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (is_shown(k))`);
  await ask('ANALYZE t, wide, parent, part');
});

it.each<[Rewrite, string, string]>([
  [
    'split row subqueries',
    'SELECT id FROM t WHERE (k, v) = (SELECT k, v FROM t WHERE id = 7)',
    '7',
  ],
  ['split row subqueries', 'SELECT id FROM t WHERE (id, v) < (SELECT 2, 3) ORDER BY id', '0 1 2'],
  ['split row subqueries', 'SELECT id FROM t WHERE (id, v) >= (SELECT 598, 599)', '599'],
  [
    'stop at first match',
    'SELECT v >= ALL (SELECT v FROM t WHERE k = a.k) FROM t a WHERE id = 3',
    'f',
  ],
  ['stop at first match', 'SELECT 5 IN (SELECT v FROM t WHERE k = a.k) FROM t a WHERE id = 3', 't'],
  ['push negations', "SELECT id FROM t WHERE NOT (id <> abs(-7) OR lower(v::text) = 'x')", '7'],
  [
    'expand array comparisons',
    'SELECT id FROM t WHERE id > ANY (ARRAY[598, NULL, 597])',
    '598 599',
  ],
  [
    'expand array comparisons',
    'SELECT id FROM t WHERE id < 0 OR id > ALL (ARRAY[598, 597])',
    '599',
  ],
  [
    'expand array comparisons',
    'SELECT a.id FROM t a JOIN t b ON b.id = ANY (ARRAY[a.id, a.copy]) WHERE b.id = 7',
    '7',
  ],
  ['impossible null tests', 'SELECT id FROM t WHERE id = 7 OR required IS NULL', '7'],
  ['skip after empty input', 'SELECT v FROM t WHERE id < 0 EXCEPT SELECT v FROM t', ''],
  [
    'push subquery values',
    'SELECT b.v FROM t a JOIN t b ON b.id = a.v WHERE a.id = 7 OR a.id IN (7, (SELECT 7))',
    '7',
  ],
  [
    'split or conditions',
    'SELECT b.v FROM t a JOIN t b ON b.id = a.v WHERE a.id = 7 OR a.id = 8 AND b.k = (SELECT 1)',
    '7',
  ],
  [
    'reduce outer joins',
    `SELECT a.id FROM t a LEFT JOIN t b ON b.v = a.id WHERE (b.id = 7 OR b.id = 599) AND 1 / (b.id - 599) = 0`,
    '7',
  ],
  [
    'bound cached scans',
    'SELECT (SELECT count(*) FROM t WHERE v = a.id AND id < length(current_date::text)) FROM t a WHERE id = 7',
    '1',
  ],
  [
    'bound cached scans',
    'SELECT (SELECT id FROM t WHERE v = a.id AND id < (SELECT 9) ORDER BY id LIMIT 2) FROM t a WHERE id = 7',
    '7',
  ],
  [
    'push subquery values',
    `SELECT b.v FROM t a JOIN t b ON b.id = a.v
      WHERE a.id = (WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 7) SELECT max(n) FROM r)`,
    '7',
  ],
  [
    'reduce outer joins',
    'SELECT a.id FROM t a LEFT JOIN t b ON b.v = a.id WHERE b.id = 7 OR b.copy = NULL',
    '7',
  ],
  [
    'merge laterals',
    'SELECT a.id FROM t a, LATERAL (SELECT * FROM t WHERE v = a.id AND id % 2 = 1) b WHERE b.id = 7',
    '7',
  ],
  [
    'lookups by fallible keys',
    `SELECT count(*) FROM t a WHERE a.id < 4 AND EXISTS
      (SELECT FROM part s JOIN t ON t.id = s.parent WHERE s.id BETWEEN a.id AND a.id + 2 AND t.required <> a.required)`,
    '0',
  ],
  ['inline set functions', 'SELECT v FROM from_key(0) WHERE id = 7', '7'],
  [
    'subqueries before joins',
    `SELECT count(*) FROM parent a JOIN part b ON b.parent = a.id
      WHERE (SELECT max(v) FROM t WHERE id = a.id) = 7`,
    '100',
  ],
  ['prune columns', 'SELECT top FROM (SELECT max(id) AS top, count(*) FROM t) s', '599'],
  [
    'lookup joins',
    `SELECT s.v FROM t JOIN (SELECT a.id, b.v FROM t a JOIN t b ON b.id = a.v) s ON s.id = t.v + 1 WHERE t.id = 7`,
    '8',
  ],
  [
    'reuse lateral rows',
    'SELECT sum(n) FROM t a, LATERAL (SELECT count(v) n FROM t WHERE id BETWEEN a.k AND a.k + 19) s WHERE id BETWEEN 290 AND 309',
    '400',
  ],
  ['reuse policy calls', `${READER} SELECT count(*) FROM t WHERE id BETWEEN 285 AND 320`, '15'],
])('%s: %s', async (rewrite, query, answer) => {
  const rowsRead = async (): Promise<number> => {
    await ask('SELECT pg_stat_reset_queries()');
    expect(await ask(query)).toBe(answer);
    return Number(await ask('SELECT max(rows_read) FROM pg_stat_queries'));
  };
  expect(await rowsRead()).toBeLessThan((await withoutRewrites([rewrite], rowsRead)) / 4);
});

it('counts the index entries that OFFSET skips, and does not fetch their rows', async () => {
  const fetched = async (): Promise<number> =>
    Number(await ask("SELECT idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'wide'"));
  const before = await fetched();
  await ask('SELECT pg_stat_reset_queries()');
  expect(await ask('SELECT * FROM wide ORDER BY n DESC LIMIT 1 OFFSET 1100')).toBe('1101,-1101,x');
  expect(await ask('SELECT max(rows_read) FROM pg_stat_queries')).toBe('1101');
  expect(await fetched()).toBe(before + 1);
});

it.each([
  [
    "SELECT count(*) FROM t WHERE NOT (id <> -1 AND (current_user <> '' OR id <> current_user::text::int))",
    '0',
  ],
  ['SELECT count(*) FROM t WHERE id > ALL (ARRAY[]::int[]) AND id = ANY (ARRAY[[v], [k]])', '599'],
  ["SELECT count(*) FROM t WHERE id < 7 OR id = ANY ('{}'::int[])", '7'],
  ["SELECT count(*) FROM t WHERE id = ANY ('{}'::int[]) OR id < 7", '7'],
  ["SELECT '' WHERE false EXCEPT SELECT set_config('app.ran', 'y', true); SHOW app.ran", 'y'],
  [
    `SELECT count(*) FROM t JOIN (SELECT a.* FROM t a JOIN t b ON b.id = a.v AND b.v <> 7) s
      ON s.id = t.id AND s.v > 1 / (t.v - 7) WHERE t.copy = 7`,
    '0',
  ],
  ['SELECT count(*) FROM from_key(NULL)', '0'],
  ['SELECT count(*) FROM t a, from_key(a.v) WHERE a.id = 599', '0'],
  ['SELECT count(*) FROM t a LEFT JOIN part_of(a.v, a.id - 599) b ON true WHERE a.id = 599', '1'],
  [
    'SELECT count(*) FROM part_of(nullif(current_user, current_user)::int, length(left(current_user, 0)))',
    '0',
  ],
  ["SELECT count(*) FROM parent a LEFT JOIN t b ON b.id = -a.id WHERE b.v <> ALL ('{}')", '20'],
  [
    `WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n FROM (WITH w AS (TABLE r)
      SELECT (SELECT id + 1 FROM t WHERE v = w.n AND id <= (SELECT max(n) FROM w) ORDER BY id LIMIT 2) AS n
      FROM w WHERE n < 4) s) SELECT * FROM r`,
    '1 2 3 4',
  ],
])('takes no shortcut in %s', async (query, answer) => {
  expect(await ask(query)).toBe(answer);
});

it.each([
  '1 / (SELECT max(v) - 19 FROM t WHERE id = a.id) = 1',
  '(SELECT 1 / (v - 19) FROM t WHERE id = a.id) = 1',
  '(SELECT v FROM t WHERE id = a.id OR a.id = 19) = -1',
])('runs a subquery that could fail only for joined rows: %s', async (condition) => {
  const query = `SELECT count(*) FROM parent a JOIN part b ON b.parent = a.id WHERE ${condition}`;
  expect(await withoutRewrites(['defer errors'], () => ask(query))).toBe('0');
});

it('fetches no row for an index entry that fails a condition on a later column', async () => {
  await ask(`CREATE TABLE place (id int PRIMARY KEY, lat int, lon float8, tag text, note text);
    CREATE INDEX ON place (lat, lon DESC, tag);
    INSERT INTO place SELECT i, i / 9, CASE WHEN i % 9 = 0 THEN '-0'::float8 ELSE nullif(i % 9, 8) END, i % 4, 'x'
      FROM generate_series(1, 200) i`);
  const fetched = async (): Promise<number> =>
    Number(await ask("SELECT idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'place'"));
  const query = (condition: string): string =>
    `SELECT id, lon, note FROM place WHERE lat BETWEEN 3 AND 12 AND ${condition} ORDER BY id`;
  const before = await fetched();
  await ask(query('lon BETWEEN 1 - 1 AND 0'));
  expect(await fetched()).toBe(before + 10);
  for (const condition of [
    'lon <= 0',
    "lon::text = '-0'",
    "lon IS NULL AND tag > '1'",
    "(lon > 6 OR tag IN ('2', NULL))",
    "note = 'y' AND lon > current_user::text::int",
  ]) {
    const answer = (): Promise<string> => ask(query(condition)).catch(String);
    expect(await answer()).toBe(await withoutRewrites(['filter index entries'], answer));
  }
});

it('evaluates volatile calls for skipped rows and for repeated lateral keys', async () => {
  await ask(`CREATE SEQUENCE s`);
  expect(await ask(`SELECT nextval('s') FROM wide ORDER BY n LIMIT 1 OFFSET 4`)).toBe('5');
  const lateral = `SELECT count(DISTINCT n) FROM t a, LATERAL (SELECT nextval('s') n FROM t WHERE k = a.k LIMIT 1) s
    WHERE id < 3`;
  expect(await ask(lateral)).toBe('3');
});

it('needs no subplan for a correlated subquery without a table', async () => {
  const query =
    'SELECT row_to_json((SELECT e FROM (SELECT t.id, t.v AS w) e)) FROM t WHERE id > 598';
  expect(await ask(query)).toBe('{"id":599,"w":null}');
  const plan = (): Promise<string> => ask(`EXPLAIN ${query}`);
  expect(await plan()).not.toMatch(/Result/);
  expect(await withoutRewrites(['inline tableless subqueries'], plan)).toMatch(/Result/);
});

it('skips the NULLs of a join key that come first in the order', async () => {
  await ask(`CREATE TABLE child (id int PRIMARY KEY, parent bigint); CREATE INDEX ON child (parent);
    INSERT INTO child SELECT i, CASE WHEN i < 50 THEN i END FROM generate_series(1, 300) i`);
  const first = (kind: string): Promise<string> =>
    ask(
      `SELECT coalesce(t.v, -1) FROM child ${kind} JOIN t ON t.id = parent ORDER BY parent DESC LIMIT 1`,
    );
  expect(await first('LEFT')).toBe('-1');
  await ask('SELECT pg_stat_reset_queries()');
  expect(await first('INNER')).toBe('49');
  expect(Number(await ask('SELECT max(rows_read) FROM pg_stat_queries'))).toBeLessThan(50);
});

it('reads the rest of an ANY subquery when its first rows do not decide a later comparison', async () => {
  const query = `SELECT coalesce((n < ANY (SELECT v FROM t WHERE k = a.k))::text, 'null')
    FROM (VALUES (0, 1), (0, 298), (0, 299), (1, 1), (1, 598), (1, 597), (2, NULL)) a (k, n)`;
  expect(await ask(query)).toBe('true true false true null true false');
});

it("calls a policy's function again after a setting has changed", async () => {
  await ask(`CREATE FUNCTION with_bound(n int) RETURNS int LANGUAGE plpgsql STABLE
    AS $$ BEGIN PERFORM set_config('app.bound', n::text, true); RETURN n; END $$`);
  const query =
    'SELECT with_bound(n), (SELECT count(*) FROM t WHERE id = n) FROM (VALUES (1), (0)) a (n)';
  expect(await ask(READER + query)).toBe('1,1 0,0');
});
