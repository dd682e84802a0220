/** Tests the accuracy of row estimates, and the plan variants that they select. */
import { beforeAll, describe, expect, it } from 'vitest';
import { withoutRewrites } from '../../../../sql/optimize/rewrites.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { seededRandom } from '../../../../src/app/sim/world.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

const harness = makeHarness();
let session: Session;

async function ask(sql: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(sql, sink);
  return sink.results.flatMap(({ rows }) => rows.map((row) => row.join('|'))).join('\n');
}

async function estimateOf(sql: string): Promise<number> {
  return Number(/rows=(\d+)/.exec(await ask(`EXPLAIN ${sql}`))?.[1]);
}

async function rowsReadBy(sql: string): Promise<number> {
  await ask('SELECT pg_stat_reset_queries()');
  await ask(sql);
  return Number(await ask('SELECT max(rows_read) FROM pg_stat_queries'));
}

async function plansMadeBy(statements: readonly string[]): Promise<number> {
  const before = harness.counters.sqlPlans;
  for (const sql of statements) await ask(sql);
  return harness.counters.sqlPlans - before;
}

beforeAll(async () => {
  session = await harness.open();
  await ask(`CREATE TABLE shop (code varchar(9) PRIMARY KEY, mail text);
    CREATE UNIQUE INDEX ON shop (lower(mail));
    INSERT INTO shop SELECT 's' || g, 'M' || g FROM generate_series(0, 999) g;
    CREATE TABLE sale (id int PRIMARY KEY, shop varchar(9), buyer int, state text, at timestamp, tags jsonb);
    CREATE INDEX ON sale (buyer); CREATE INDEX ON sale (state); CREATE INDEX ON sale (at);
    INSERT INTO sale SELECT g, 's' || g % 1000, CASE WHEN g % 2 = 0 THEN 0 ELSE g / 8 + 1 END,
      CASE WHEN g % 500 = 0 THEN 'disputed' ELSE 'paid' END, localtimestamp - g * interval '1 h',
      jsonb_build_object('ref', g) FROM generate_series(1, 2000) g;
    CREATE TABLE log (id int, tags jsonb) PARTITION BY RANGE (id); CREATE INDEX ON log ((tags ->> 'ref'));
    CREATE TABLE log1 PARTITION OF log FOR VALUES FROM (1) TO (1001);
    CREATE TABLE log2 PARTITION OF log DEFAULT;
    INSERT INTO log SELECT id, tags FROM sale;
    CREATE TABLE post AS SELECT md5(g::text)::uuid AS id, 'post ' || g AS title, ARRAY[g % 3, g] AS tags,
      jsonb_build_object('kind', least(g, 200)) AS data, ('all w' || g % 5)::tsvector AS words,
      int4range(g, g + 60) AS shown FROM generate_series(1, 400) g;
    CREATE INDEX ON post ((data ->> 'kind'));
    CREATE FUNCTION sales_of(who int) RETURNS bigint LANGUAGE plpgsql AS
      'BEGIN RETURN (SELECT count(*) FROM sale WHERE who IS NULL OR buyer = who); END'`);
  await ask('ANALYZE');
});

const DETAILED = [
  "id > 'f0000000-0000-0000-0000-000000000000'",
  "title BETWEEN 'post 2' AND 'post 3'",
  "title LIKE 'post 12%'",
  "title LIKE 'post%' ESCAPE '!'",
  "title ILIKE '%ST 1%'",
  "tags && '{1,2}'",
  `data @> '{"kind": 200}'`,
  "data ->> 'kind' = '200'",
  "words @@ 'all & w1'",
  'shown @> 200',
].map((condition) => `post WHERE ${condition}`);

describe('the estimate is within a factor of three for', () => {
  it.each([
    ...DETAILED,
    'sale WHERE at >= current_date - 2',
    'sale WHERE at::date >= current_date - 2',
    "sale WHERE buyer = ANY ('{5,6,7}')",
    "sale WHERE buyer <> ALL ('{0,1}')",
    "sale WHERE state LIKE '%ai%'",
    "sale WHERE state IS DISTINCT FROM 'paid'",
    "shop JOIN sale ON shop = code WHERE lower(mail) = 'm7'",
    'sale LEFT JOIN shop ON shop = code WHERE id < 20',
    'shop WHERE code IN (SELECT shop FROM sale WHERE buyer = 9)',
    "unnest('{1,2,3}'::int[]) id JOIN sale USING (id)",
    'generate_series(10, 200, 10) g JOIN sale ON id >= g AND id < g + 10',
    'sale a JOIN sale b ON b.id = a.id OR b.id = a.buyer WHERE a.id < 10',
    'log JOIN sale USING (id) WHERE log.id > 1900',
    `(WITH c AS MATERIALIZED (SELECT shop, state FROM sale)
      SELECT 1 FROM c a JOIN c b USING (shop) WHERE a.state = 'disputed') q`,
  ])('%s', async (from) => {
    const ratio =
      (await estimateOf(`SELECT * FROM ${from}`)) /
      Number(await ask(`SELECT count(*) FROM ${from}`));
    expect(Math.max(ratio, 1 / ratio)).toBeLessThanOrEqual(3);
  });
});

it('a pattern reveals nothing about the values of hidden rows', async () => {
  await ask(`CREATE ROLE clerk; GRANT SELECT ON sale TO clerk;
    ALTER TABLE sale ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON sale USING (id % 500 = 0)`);
  await ask('SET ROLE clerk');
  const present = await estimateOf("SELECT * FROM sale WHERE state LIKE '%ai%'");
  const absent = await estimateOf("SELECT * FROM sale WHERE state LIKE '%zz%'");
  await ask('RESET ROLE');
  expect(present).toBe(absent);
});

it('the estimates behind a view do not depend on the sampled values', async () => {
  await ask(`CREATE ROLE reader; ALTER TABLE post RENAME TO secret;
    CREATE VIEW post AS TABLE secret; GRANT SELECT ON post TO reader`);
  const estimates = async (): Promise<number[]> => {
    const all: number[] = [];
    await ask('SET ROLE reader');
    for (const from of DETAILED) all.push(await estimateOf(`SELECT * FROM ${from}`));
    await ask('RESET ROLE');
    return all;
  };
  const before = await estimates();
  await ask(`UPDATE secret SET id = md5(title)::uuid, title = md5(title), tags = tags[2:], words = '',
    data = jsonb_build_object('kind', -(data -> 'kind')::int), shown = int4range(0, lower(shown))`);
  await ask('ANALYZE secret');
  expect(await estimates()).toEqual(before);
});

describe('plan variants', () => {
  const newest = (buyer: number): string =>
    `SELECT * FROM sale WHERE buyer = ${buyer} ORDER BY at LIMIT 5`;

  it.each([
    ['SELECT * FROM sale WHERE buyer = $1 ORDER BY at LIMIT 5', '9', '0'],
    ['SELECT * FROM sale WHERE buyer = $1 ORDER BY at LIMIT 5', '0', '9'],
    ['UPDATE sale SET tags = tags WHERE state = $1 AND tags IS NULL', "'paid'", "'disputed'"],
    ['DELETE FROM sale WHERE buyer > $1 AND tags IS NULL', '0', '248'],
    ['SELECT * FROM sale WHERE buyer = coalesce($1, buyer)', 'NULL', '9'],
    ['SELECT * FROM sale WHERE CASE WHEN $1 < 0 THEN true ELSE buyer = $1 END', '-1', '9'],
    ["SELECT * FROM log WHERE tags ->> $1 = '7'", "'other'", "'ref'"],
    ['SELECT sales_of($1)', 'NULL', '9'],
  ])(
    '%s reads few rows after (%s) with (%s), without planning again',
    async (sql, first, second) => {
      await ask(`DEALLOCATE ALL; PREPARE q AS ${sql}`);
      const runs = [`EXECUTE q(${first})`, `EXECUTE q(${second})`] as const;
      await ask(runs[0]);
      expect(await rowsReadBy(runs[1])).toBeLessThan(100);
      expect(await plansMadeBy(runs)).toBe(0);
    },
  );

  it('are shared by similar literals', async () => {
    expect(await plansMadeBy(Array.from({ length: 30 }, (_, i) => newest(i)))).toBeLessThanOrEqual(
      2,
    );
  });

  it('do not count as a change of plan each time they alternate', async () => {
    const plan = "SELECT plan FROM pg_stat_queries WHERE query ILIKE '%buyer%'";
    await ask(`SELECT pg_stat_reset_queries(); ${newest(0)}; ${newest(9)}`);
    await ask(newest(0));
    expect(await ask(plan)).toContain('sale_buyer_idx');
  });

  it('serve dynamic statements', async () => {
    const sql =
      "DO $$ BEGIN EXECUTE 'SELECT * FROM sale WHERE $1 IS NULL OR buyer = $1' USING 9; END $$";
    expect(await rowsReadBy(sql)).toBeLessThan(100);
    expect(await plansMadeBy([sql])).toBe(0);
  });

  it('follow a schema change', async () => {
    await ask(newest(0));
    await ask("ALTER TABLE sale ADD note text DEFAULT 'new'");
    expect(await ask(newest(0))).toContain('|new');
  });

  it('EXPLAIN shows the plan that runs, even if the literal would have a better one', async () => {
    const explain = `EXPLAIN (ANALYZE, COSTS OFF) ${newest(0)}`;
    expect(await ask(explain)).not.toContain('sale_buyer_idx');
    await withoutRewrites(['plan variants'], async () => {
      expect(await ask(explain)).toMatch(/sale_buyer_idx[^]*\(buyer = 0\)/);
    });
  });

  it('give the answers of the generic plan, also beyond their limit', async () => {
    await ask(`PREPARE search (int, text, int, int[], int) AS SELECT id FROM sale
      WHERE ($1 IS NULL OR buyer = $1) AND state = coalesce($2, state) AND NOT ($3 > 500 OR id < $3)
        AND CASE WHEN cardinality($4) > 0 THEN buyer = ANY ($4) ELSE id < 600 END ORDER BY id LIMIT $5`);
    const random = seededRandom(1);
    const choices = [
      ['0', '9'],
      ["'paid'", "'disputed'"],
      ['1', '70', '400', '900'],
      ["'{}'", "'{0}'", "'{9,10,NULL}'"],
      ['1', '100'],
    ];
    const runs = Array.from({ length: 80 }, () => {
      return `EXECUTE search(${choices.map((each) => each[random.int(0, each.length)] ?? 'NULL').join()})`;
    }).join(';');
    const generic = await withoutRewrites(['plan variants'], () => ask(runs));
    expect(generic).not.toBe('');
    expect(await ask(runs)).toBe(generic);
  });
});

it('a costly join of small scans is not planned for each value', async () => {
  await ask(`PREPARE costly (int) AS
    SELECT count(*) FROM sale a JOIN sale b ON a.tags < b.tags WHERE a.id + b.id > $1`);
  expect(await ask('EXPLAIN EXECUTE costly(7)')).toContain('$1');
});

it('a value that proves a partial index gets a cached plan, also beside a subquery', async () => {
  await ask(`CREATE TABLE bill AS SELECT g AS id, g % 100 AS kind, g % 100 = 0 AS is_due
      FROM generate_series(1, 1000) g;
    CREATE INDEX ON bill (id) WHERE kind = 7; CREATE INDEX ON bill (id) WHERE is_due`);
  await ask('ANALYZE bill');
  for (const [column, indexed, other, count] of [
    ['kind', '7', '8', '10'],
    ['is_due', 'true', 'false', '990'],
  ]) {
    await ask(
      `DEALLOCATE ALL; PREPARE q AS SELECT count(*) FROM bill WHERE ${column} = $1 AND id + 0 > (SELECT 0)`,
    );
    const runs = [`EXECUTE q(${indexed})`, `EXECUTE q(${other})`] as const;
    expect(await rowsReadBy(runs[0])).toBe(10);
    expect(await ask(runs[1])).toBe(count);
    expect(await plansMadeBy(runs)).toBe(0);
  }
});

it("a policy's equality is not counted again in a join", async () => {
  await ask(`CREATE ROLE tenant; GRANT SELECT ON bill TO tenant;
    ALTER TABLE bill ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON bill USING (kind = (SELECT 3))`);
  await ask('SET ROLE tenant');
  const rows = await estimateOf('SELECT * FROM bill JOIN (SELECT 3 AS k LIMIT 1) a ON kind = k');
  await ask('RESET ROLE');
  expect(rows).toBe(10);
});

it('a table that was analyzed while empty counts as small, and still uses its indexes', async () => {
  await ask('CREATE TABLE fresh (id int PRIMARY KEY, k int); CREATE INDEX ON fresh (k)');
  expect(await estimateOf('SELECT * FROM fresh')).toBe(100_000);
  await ask('ANALYZE fresh');
  expect(await estimateOf('SELECT * FROM fresh')).toBe(10);
  await ask('INSERT INTO fresh SELECT g, g FROM generate_series(1, 500) g');
  const join = 'SELECT * FROM fresh a JOIN fresh b ON b.k = a.id WHERE a.k = 7';
  expect(await rowsReadBy(join)).toBeLessThan(10);
});
