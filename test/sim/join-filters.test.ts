/** Tests that join values narrow a read (TXN-20), and that they never hide a change of its result. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

async function withClients(work: (reader: Client, writer: Client) => Promise<void>): Promise<void> {
  const setting = await Setting.startUnsealed(1);
  const run = async (): Promise<void> => {
    const reader = await setting.connect(setting.others[0]);
    const writer = await setting.connect(setting.leader);
    await reader.run('SET transaction_replay = off; SET read_reservations = off');
    await writer.run('CREATE TABLE log (n int)');
    await work(reader, writer);
  };
  await setting.world.settle(run(), 600_000);
}

const PAGES = `CREATE TABLE page (id int PRIMARY KEY, slug text);
  CREATE TABLE body (id serial PRIMARY KEY, lang text, page bigint, slug varchar(9), UNIQUE (lang, page));
  CREATE VIEW barrier WITH (security_barrier) AS TABLE body;
  INSERT INTO page SELECT g, 'p' || g FROM generate_series(1, 300) g;
  INSERT INTO body (lang, page, slug) SELECT 'en', id, slug FROM page`;

/** Each query depends on the bodies of page 1, and not on those of page 200. */
const NARROWED = [
  'SELECT n FROM page p, LATERAL (SELECT count(*) AS n FROM body WHERE page = p.id) b WHERE p.id = 1',
  'SELECT b.* FROM page p, LATERAL (SELECT * FROM body WHERE page = p.id ORDER BY id DESC LIMIT 1) b WHERE p.id < 3',
  'SELECT (SELECT count(*) FROM body WHERE page = p.id) FROM page p WHERE id BETWEEN 1 AND 100',
  'SELECT (SELECT count(*) FROM body WHERE page IS NOT DISTINCT FROM p.id) FROM page p WHERE id = 1',
  'SELECT (SELECT count(*) FROM body WHERE page = ANY (ARRAY[p.id, p.id + 1])) FROM page p WHERE id = 1',
  'SELECT (SELECT count(*) FROM body WHERE page = p.id OR slug = p.slug) FROM page p WHERE id = 1',
  "SELECT b.lang FROM page p JOIN body b ON b.page = p.id WHERE p.slug = 'p1'",
  'SELECT b.lang FROM body b JOIN page p ON b.slug = p.slug WHERE p.id = 1',
  'SELECT b.lang FROM page p LEFT JOIN body b ON b.page = p.id WHERE p.id = 1',
  'SELECT b.lang FROM page p JOIN body b ON p.id + 1 > b.page WHERE p.id = 1',
  "SELECT lang FROM body WHERE page IN (SELECT id FROM page WHERE slug = 'p1')",
  "SELECT id FROM page p WHERE id = 1 AND NOT EXISTS (SELECT FROM body WHERE page = p.id AND lang <> 'en')",
  'SELECT n FROM page p JOIN (SELECT page, count(*) AS n FROM body GROUP BY page) b ON b.page = p.id WHERE p.id = 1',
  'SELECT lang FROM (SELECT * FROM page WHERE id < 9 ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED) p LEFT JOIN body b ON (b.page, b.slug) = (p.id, p.slug)',
  "SELECT lang FROM body WHERE page = (SELECT id FROM page WHERE slug = 'p1')",
  'SELECT lang FROM body WHERE page = ANY (ARRAY(SELECT id FROM page WHERE id < 3))',
  'SELECT lang FROM body JOIN (VALUES (1), (2)) v (id) ON page = v.id',
];
const WIDE = [
  'SELECT b.lang FROM page p JOIN barrier b ON b.page + 0 = p.id WHERE p.id = 1',
  "SELECT lang FROM body WHERE slug = 'p200' AND lang || '' = 'de' AND page = (SELECT id FROM page)",
  'SELECT (SELECT count(*) FROM body WHERE page = p.id) FROM page p WHERE id <> 200',
  'SELECT count(*) FROM page p JOIN body b ON b.page = p.id WHERE p.id < 190',
  'SELECT b.lang FROM page p JOIN (SELECT * FROM body ORDER BY lang LIMIT 999) b ON b.page = p.id WHERE p.id = 1',
];

const INNER = [
  'u',
  'u',
  '(SELECT * FROM u WHERE b <> 1)',
  '(SELECT id, a + 1 AS a, 2 AS b FROM u)',
  '(SELECT * FROM u ORDER BY b, id LIMIT 4)',
  '(SELECT min(id) AS id, a, count(*) AS b FROM u GROUP BY a)',
  '(SELECT min(id) AS id, a, count(*) AS b FROM u GROUP BY ROLLUP (a))',
  '(SELECT DISTINCT ON (b) * FROM u ORDER BY b, id)',
  '(SELECT id, a, rank() OVER (ORDER BY id) AS b FROM u)',
  '(SELECT u.id, u.a, z.b FROM u JOIN t z ON z.a = u.b)',
  '(SELECT z.id, coalesce(u.a, 1) AS a, z.b FROM t z LEFT JOIN u ON z.a = u.b)',
];
const TIES = [
  'y.a = x.a',
  'y.a = x.id',
  'x.b = y.b AND y.a = x.a',
  'y.a + 1 = x.b',
  'x.a < y.a',
  'y.a = x.a OR y.b = x.b',
  'y.a = x.a OR y.b IS NULL',
  'y.a IS NOT DISTINCT FROM x.a',
  'y.a IN (x.a, x.b)',
  'x.a IN (y.a, y.b)',
  'y.a = ANY (ARRAY[x.a, x.b])',
  'y.a = x.a AND y.b <> x.b',
];
const OUTER = ['x.id = 1', 'x.id < 3', 'x.b = 1', 'x.a = 2', 'true'];
const NUMBERS = ['0', '1', '2', '3', '4', 'NULL'];

function randomStatements(seed: number): { query: () => string; write: () => string } {
  let state = seed;
  const pick = <T>(all: readonly T[]): T => {
    state = (state * 48_271) % 2_147_483_647;
    return must(all[state % all.length]);
  };
  const query = (): string => {
    const [y, tie, x] = [`${pick(INNER)} y`, `(${pick(TIES)})`, pick(OUTER)];
    const rows = pick([
      `x.id, y.id, y.b FROM t x ${pick(['', '', 'LEFT', 'RIGHT'])} JOIN ${y} ON ${tie} WHERE ${x}`,
      `x.id, y.id FROM (SELECT * FROM t x WHERE ${x}) x FULL JOIN ${y} ON y.a = x.a`,
      `x.id, y.id, w.id FROM t x JOIN ${y} ON ${tie} JOIN u w ON w.b = y.b WHERE ${x}`,
      `x.id FROM t x WHERE ${x} AND ${pick(['', 'NOT'])} EXISTS (SELECT FROM ${y} WHERE ${tie})`,
      `y.id FROM ${y} WHERE ${pick(['', 'NOT'])} EXISTS (SELECT FROM t x WHERE ${x} AND ${tie})`,
      `x.id, (SELECT sum(y.id + y.b) FROM ${y} WHERE ${tie}) FROM t x WHERE ${x}`,
      `x.id, n FROM t x, LATERAL (SELECT max(y.id) AS n FROM ${y} WHERE ${tie}) l WHERE ${x}`,
      `x.id, (SELECT count(*) FROM t w JOIN ${y} ON y.b + 0 > w.b WHERE w.id = x.a) FROM t x WHERE ${x}`,
      `y.id FROM ${y} WHERE y.a ${pick(['=', '<'])} (SELECT max(x.a) FROM t x WHERE ${x})`,
      `g, (SELECT sum(y.id) FROM ${y} WHERE y.a = g - 60) FROM generate_series(1, 62) g`,
    ]);
    return `SELECT string_agg(r::text, '' ORDER BY r::text) FROM (SELECT ${rows}) r`;
  };
  const write = (): string => {
    const [table, id] = [pick(['t', 'u', 'u']), pick([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])];
    return pick([
      `INSERT INTO ${table} VALUES (${id}, ${pick(NUMBERS)}, ${pick(NUMBERS)}) ON CONFLICT DO NOTHING`,
      `INSERT INTO ${table} VALUES (${id}, ${pick(NUMBERS)}, ${pick(NUMBERS)}) ON CONFLICT DO NOTHING`,
      `UPDATE ${table} SET ${pick(['a', 'b'])} = ${pick(NUMBERS)} WHERE id = ${id}`,
      `DELETE FROM ${table} WHERE id = ${id}`,
    ]);
  };
  return { query, write };
}

describe('join values', () => {
  it.each(['SELECT 1', 'ANALYZE'])('narrow a read to the rows that can match, after %s', (first) =>
    withClients(async (reader, writer) => {
      // Operators and casts are cached for the whole process. A collation in one of them would rule out a filter.
      await writer.run(`CREATE TABLE other (a varchar(9) COLLATE "en-x-icu", b text COLLATE "en-x-icu");
        SELECT a = b, b = a, a::text FROM other`);
      await writer.run(PAGES);
      await writer.run(first);
      const endAfter = async (query: string, page: number): Promise<string> => {
        expect(await reader.run(`BEGIN; INSERT INTO log VALUES (1); ${query}`)).toMatch(/SELECT/);
        await writer.run(`INSERT INTO body (lang, page, slug) VALUES ('de', ${page}, 'p${page}')`);
        const end = await reader.run('COMMIT');
        await writer.run("DELETE FROM body WHERE lang = 'de'");
        return end;
      };
      for (const query of NARROWED) {
        const ends = [await endAfter(query, 200), await endAfter(query, 1)];
        expect.soft(ends, query).toEqual(['COMMIT', '40001']);
      }
      for (const query of WIDE) expect.soft(await endAfter(query, 200), query).toBe('40001');
      // The hashed plan answers the later outer rows.
      const mixed =
        'SELECT (SELECT count(*) FROM body WHERE page = p.id) FROM page p WHERE id < 190';
      for (const page of [128, 129, 189]) expect(await endAfter(mixed, page)).toBe('40001');
    }),
  );

  it('narrow the index lookups of many outer rows', () =>
    withClients(async (reader, writer) => {
      await writer.run(`${PAGES}; CREATE INDEX ON body (page)`);
      for (const subquery of [
        'SELECT count(*) FROM body WHERE page = p.id AND slug <= p.slug',
        'SELECT lang FROM body WHERE page = p.id ORDER BY slug LIMIT 1',
        "SELECT id FROM body WHERE lang = 'de' AND page = p.id AND slug <= p.slug",
        "SELECT count(*) FROM body WHERE page = p.id AND slug = (SELECT 'a')",
      ]) {
        const ends = [];
        for (const slug of ['z', 'a']) {
          await reader.run(`BEGIN; INSERT INTO log VALUES (1);
            SELECT (${subquery}) FROM page p WHERE id <= 20`);
          await writer.run(`INSERT INTO body (lang, page, slug) VALUES ('de', 15, '${slug}')`);
          ends.push(await reader.run('COMMIT'));
          await writer.run("DELETE FROM body WHERE lang = 'de'");
        }
        expect.soft(ends, subquery).toEqual(['COMMIT', '40001']);
      }
    }));

  it('narrow the index lookups of a function that a query calls and that writes', () =>
    withClients(async (reader, writer) => {
      await writer.run(`${PAGES}; CREATE INDEX ON body (page); CREATE SEQUENCE runs;
        CREATE FUNCTION tally() RETURNS bigint LANGUAGE sql AS $$
          SELECT nextval('runs');
          INSERT INTO log SELECT (SELECT count(*) FROM body WHERE page = p.id AND slug <= p.slug)
            FROM page p WHERE id <= 20;
          SELECT currval('runs') FROM pg_sleep(1) $$`);
      const tally = reader.run('SELECT tally()');
      await writer.run('SELECT pg_sleep(0.5)');
      await writer.run("INSERT INTO body (lang, page, slug) VALUES ('de', 15, 'z')");
      expect(await tally).toBe('SELECT 1 1');
    }));

  it('do not answer a new value from rows that were cached before the snapshot moved', () =>
    withClients(async (reader, writer) => {
      await writer.run(`${PAGES}; CREATE TABLE other (id int PRIMARY KEY, n int); INSERT INTO other VALUES (1, 0);
        CREATE FUNCTION step(id int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
          IF id = 3 THEN PERFORM pg_sleep(1); PERFORM FROM other o WHERE o.id = 1 FOR UPDATE; END IF;
          RETURN id; END $$`);
      await reader.run('BEGIN; INSERT INTO log VALUES (1)');
      const reading = reader.run(`WITH RECURSIVE r (id, n) AS (SELECT 1, 0::bigint UNION ALL
          SELECT step(id + 1), (SELECT count(*) FROM body WHERE page = r.id) FROM r WHERE id < 4)
        SELECT n FROM r WHERE id = 4`);
      await writer.run('SELECT pg_sleep(0.5)');
      await writer.run("INSERT INTO body (lang, page) VALUES ('de', 3); UPDATE other SET n = 1");
      expect(await reading).toMatch(/SELECT 1 2$/);
      expect(await reader.run('COMMIT')).toBe('COMMIT');
    }));

  it('never let a transaction commit if its join would now give another result', () =>
    withClients(async (reader, writer) => {
      await writer.run(`CREATE TABLE t (id int PRIMARY KEY, a int, b int); CREATE TABLE u (LIKE t INCLUDING ALL);
        INSERT INTO t SELECT g, g % 4, g % 3 FROM generate_series(0, 6) g; INSERT INTO u SELECT id, b, a FROM t`);
      const { query, write } = randomStatements(1);
      const ends = new Set<string>();
      for (let round = 0; round < 300; round++) {
        if (round === 100) await writer.run('ANALYZE');
        if (round === 200) await writer.run('CREATE INDEX ON u (b, a)');
        const text = query();
        await reader.run('BEGIN; INSERT INTO log VALUES (1)');
        const seen = await reader.run(text);
        expect(seen, text).toMatch(/^SELECT/);
        const writes = `${write()}; ${write()}`;
        await writer.run(writes);
        const end = await reader.run('COMMIT');
        ends.add(end);
        expect(end === 'COMMIT' ? await writer.run(text) : seen, `${text}; ${writes}`).toBe(seen);
      }
      expect([...ends].sort()).toEqual(['40001', 'COMMIT']);
    }));
});
