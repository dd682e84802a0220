/** Compares searches in trained vector indexes with exact searches, which `enable_indexscan = off` selects. */
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Centroids } from '../../../sql/exec/nearest/centroids.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import { MemoryScratch } from '../../../src/app/sim/memory-scratch.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import {
  VirtualTime,
  linesOf,
  makeHarness,
  sessionWith,
  virtualEnv,
} from '../../support/sql-harness.ts';

const ROWS = 2400;
const random = seededRandom(1);
const noise = () => Array.from({ length: 40 }, () => random.next() - 0.5);
const centers = Array.from({ length: 30 }, noise);

function vector() {
  const center = centers[random.int(0, centers.length - 1)]!;
  return `'[${noise()
    .map((each, i) => (center[i]! + each / 2).toFixed(4))
    .join()}]'::vector(40)`;
}

let session: Session;
const ask = (sql: string) => linesOf(session, sql);
const exactly = (sql: string) => ask(`BEGIN; SET LOCAL enable_indexscan = off; ${sql}; COMMIT`);

async function rowsReadBy(sql: string) {
  await ask('SELECT pg_stat_statements_reset()');
  await ask(sql);
  return Number((await ask('SELECT max(rows_read) FROM pg_stat_queries'))[0]);
}

/** Requires as many rows as an exact search finds, and nearly the same ones. */
async function expectRecall(query: () => string) {
  expect((await ask(`EXPLAIN ${query()}`)).join('\n')).toMatch(/Lists: ([2-9]|\d\d)/);
  let [found, total] = [0, 0];
  for (let i = 0; i < 5; i++) {
    const sql = query();
    const [rows, exact] = [await ask(sql), await exactly(sql)];
    expect(rows).toHaveLength(exact.length);
    found += rows.filter((row, at) => row === exact[at]).length;
    total += exact.length;
  }
  expect(found / total).toBeGreaterThanOrEqual(0.9);
}

beforeAll(async () => {
  session = await makeHarness({ isAsync: true }).open();
  await ask('CREATE EXTENSION vector; CREATE TABLE t (id int PRIMARY KEY, v vector(40))');
  await ask(
    `INSERT INTO t VALUES ${Array.from({ length: ROWS }, (_, id) => `(${id}, ${vector()})`).join()}`,
  );
  await ask(
    'CREATE TABLE label (id int PRIMARY KEY, n int); INSERT INTO label SELECT id, id % 4 FROM t',
  );
  await ask('CREATE INDEX ON t USING hnsw (v vector_l2_ops); ANALYZE');
});

describe('a vector index', () => {
  it.each([
    ['vector_cosine_ops', '<=>', '%'],
    ['vector_ip_ops', '<#>', '%'],
    ['vector_l1_ops', '<+>', '%'],
    ['halfvec_l2_ops', '<->', '%::halfvec(40)'],
    ['sparsevec_cosine_ops', '<=>', '%::sparsevec(40)'],
    ['bit_hamming_ops', '<~>', 'binary_quantize(%)::bit(40)'],
    ['bit_jaccard_ops', '<%>', 'binary_quantize(%)::bit(40)'],
  ])('finds the nearest rows with %s', async (name, operator, form) => {
    const indexed = form.replace('%', 'v');
    await ask(`CREATE INDEX ${name} ON t USING hnsw ((${indexed}) ${name})`);
    await expectRecall(
      () =>
        `SELECT id FROM t ORDER BY ${indexed} ${operator} ${form.replace('%', vector())}, id LIMIT 10`,
    );
    await ask(`DROP INDEX ${name}`);
  });

  it.each([
    'SELECT id FROM t WHERE id % 10 = 0 ORDER BY v <-> ? LIMIT 5',
    'SELECT id FROM t WHERE id % 400 = 0 ORDER BY v <-> ? LIMIT 10',
    'SELECT id FROM t ORDER BY ? <-> v LIMIT 5 OFFSET 20',
    'SELECT id FROM t ORDER BY v <-> ? LIMIT 3 FOR UPDATE',
    'SELECT id FROM t JOIN label USING (id) WHERE n = 1 ORDER BY v <-> ? LIMIT 5',
    'SELECT t.id FROM label a, label b, t WHERE a.id = t.id AND b.id = a.n ORDER BY v <-> ? LIMIT 5',
    'SELECT id FROM (SELECT id, v <-> ? AS d FROM t) s ORDER BY d LIMIT 5',
    'SELECT id FROM t ORDER BY v <-> (SELECT ? FROM label WHERE id = 1) LIMIT 5',
    'SELECT id, rank() OVER (ORDER BY v <-> ?) FROM t ORDER BY v <-> ? LIMIT 5 OFFSET 1',
    'SELECT id, xmin FROM t ORDER BY v <-> ? LIMIT 5',
    'SELECT n.id FROM t, LATERAL (SELECT id FROM t u WHERE u.id <> t.id ORDER BY u.v <-> t.v LIMIT 2) n WHERE t.id < 3',
  ])('fills the limit of %s', (sql) => expectRecall(() => sql.replaceAll('?', vector())));

  it('fetches few rows, even if a bound on the distance leaves the limit unfilled', async () => {
    const distance = `(v <-> ${vector()})`;
    for (const filter of ['true', `${distance} < 0.1`, `1 - ${distance} > 0.9`]) {
      const read = await rowsReadBy(
        `SELECT id FROM t WHERE ${filter} ORDER BY ${distance} LIMIT 10`,
      );
      expect(read).toBeGreaterThanOrEqual(10);
      expect(read).toBeLessThan(60);
    }
    expect(
      await ask(`SELECT id FROM t WHERE ${distance} > 2 ORDER BY ${distance} LIMIT 10`),
    ).toHaveLength(10);
  });

  it('merges the results of partitions', async () => {
    await ask(`CREATE TABLE p (LIKE t) PARTITION BY RANGE (id); CREATE INDEX ON p USING ivfflat (v);
      CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (1200); CREATE TABLE p2 PARTITION OF p DEFAULT;
      INSERT INTO p TABLE t; REINDEX TABLE p`);
    await expectRecall(() => `SELECT id FROM p ORDER BY v <-> ${vector()} LIMIT 10`);
  });

  it('is attached to the index of a parent, as in a dump, although it has its own centroids', async () => {
    await ask(`CREATE TABLE d (LIKE t) PARTITION BY RANGE (id); CREATE TABLE d1 PARTITION OF d DEFAULT; INSERT INTO d TABLE t;
      CREATE INDEX whole ON ONLY d USING ivfflat (v); CREATE INDEX part ON d1 USING ivfflat (v);
      ALTER INDEX whole ATTACH PARTITION part`);
    await expectRecall(() => `SELECT id FROM d ORDER BY v <-> ${vector()} LIMIT 10`);
  });

  it('serves a temporary table with a domain, and a predicate that depends on a parameter', async () => {
    await ask(`CREATE DOMAIN embedding AS vector(40); CREATE TEMP TABLE m AS SELECT id, id % 2 AS k, v::embedding FROM t;
      CREATE INDEX ON m USING ivfflat (v) WHERE k = 1;
      PREPARE near(int, vector) AS SELECT id FROM m WHERE k = $1 ORDER BY v <-> $2 LIMIT least(5, 200)`);
    await expectRecall(() => `EXECUTE near(1, ${vector()})`);
    const other = `EXECUTE near(0, ${vector()})`;
    expect(await ask(other)).toEqual(await exactly(other));
  });

  it('leaves the exact rows to a window that reads ahead', async () => {
    const order = `ORDER BY v <-> ${vector()}`;
    expect(await ask(`SELECT lag(id, -1) OVER (${order}) FROM t ${order} LIMIT 1`)).toEqual(
      await exactly(`SELECT id FROM t ${order} LIMIT 1 OFFSET 1`),
    );
  });

  it('follows updates, deletions and a change of type', async () => {
    await ask('CREATE TABLE c AS TABLE t; CREATE INDEX ON c USING ivfflat (v)');
    // The vectors mostly stay in their lists, so only the values of their entries change.
    await ask(
      `UPDATE c SET v = v + '[${noise()
        .map((each) => each / 2)
        .join()}]' WHERE id % 2 = 0`,
    );
    await ask('DELETE FROM c WHERE id % 3 = 0');
    await expectRecall(() => `SELECT id FROM c ORDER BY v <-> ${vector()} LIMIT 10`);
    await ask('ALTER TABLE c ALTER v TYPE vector(2) USING subvector(v, 1, 2)');
    const sql = `SELECT id FROM c ORDER BY v <-> '[0,0]' LIMIT 10`;
    expect(await ask(sql)).toEqual(await exactly(sql));
  });

  it('rewrites the code of a vector that stays in its list', async () => {
    await ask(`CREATE TABLE u AS SELECT id, ARRAY[id, 0]::vector(2) v FROM t WHERE id < 300;
      CREATE INDEX ON u USING ivfflat (v); UPDATE u SET v = '[-5,0]' WHERE id = 299`);
    expect(await ask(`SELECT id FROM u ORDER BY v <-> '[-5,0]' LIMIT 1`)).toEqual(['299']);
  });

  it('copes with equal vectors, and with distances that overflow', async () => {
    await ask(`CREATE TABLE e AS SELECT id, ARRAY[CASE WHEN id < 5 THEN 3e38 ELSE 1 END, -3e38 * (id % 2)]::vector(2) v FROM t;
      CREATE INDEX ON e USING ivfflat (v)`);
    for (const query of ['[1,0]', '[3e38,0]', '[-3e38,3e38]']) {
      const sql = `SELECT id FROM e ORDER BY v <-> '${query}', id LIMIT 4`;
      expect(await ask(sql)).toEqual(await exactly(sql));
    }
  });
});

describe('a search in vectors without clusters', () => {
  const point = () => `'[${noise().slice(0, 12).join()}]'`;
  const LOW_EFFORT = 'BEGIN; SET LOCAL hnsw.ef_search = 1';

  beforeAll(async () => {
    // Every vector occurs twice, so that ties cross the borders of pages.
    const values = Array.from({ length: 3000 }, (_, n) => `(${n}, ${point()})`).join();
    await ask(`CREATE EXTENSION pg_trgm;
      CREATE TABLE s (id int PRIMARY KEY, a int, b int, c int, meta jsonb, name text, v vector(12));
      INSERT INTO s SELECT id, id % 300, greatest(id % 301, 299), id % 302, jsonb_build_object('k', id % 300, 'all', 1),
        md5((id % 300)::text), v::vector FROM (VALUES ${values}) x (n, v), unnest(ARRAY[n, n + 3000]) id;
      CREATE INDEX ON s USING hnsw (v vector_l2_ops); CREATE INDEX ON s USING gin (meta jsonb_path_ops);
      CREATE INDEX ON s USING gin (left(name, 6) gin_trgm_ops); CREATE INDEX ON s (a); CREATE INDEX ON s (b);
      CREATE INDEX ON s (name) WHERE c = 7; CREATE INDEX ON s ((id % 299))`);
  });

  it.each([10, 100, 1000])('reads no list twice if one row in %i passes', async (every) => {
    const sql = `SELECT id FROM s WHERE id % ${every} = 0 ORDER BY v <-> ${point()} LIMIT 10`;
    const passesOverLists = vi.spyOn(Centroids.prototype, 'ranked');
    onTestFinished(() => passesOverLists.mockRestore());
    expect(await rowsReadBy(sql)).toBeLessThan(6000 * 1.125);
    expect(passesOverLists).toHaveBeenCalledOnce();
  });

  describe('with statistics', () => {
    beforeAll(async () => {
      await ask('ANALYZE s');
    });

    it.each([
      `meta @> '{"k": 3}'`,
      `left(name, 6) LIKE '%4ca42%'`,
      'a = 1 OR b = 300',
      `a = 1 OR meta @> '{"k": 3}'`,
      'b = (SELECT 300)',
      'c = 7',
      'id % 299 = 5',
    ])('uses the indexes of %s', async (filter) => {
      const sql = `SELECT id FROM s WHERE ${filter} ORDER BY v <-> ${point()}, id LIMIT 10`;
      expect(await ask(sql)).toEqual(await ask(sql.replace(/v <-> '.*'/u, '($&) + 0')));
      expect(await rowsReadBy(sql)).toBeLessThan(100);
    });

    it.each([`meta @> '{"all": 1}'`, `meta @> '{}'`, 'b = 299'])(
      'stays in the vector index for %s',
      async (filter) => {
        const query = () => `SELECT id FROM s WHERE ${filter} ORDER BY v <-> ${point()} LIMIT 10`;
        await expectRecall(query);
        expect(await rowsReadBy(query())).toBeLessThan(2000);
      },
    );

    it.each([
      ['s', ''],
      ['s', ', id DESC'],
      ['s WHERE id % 3 = 0', ''],
      ['s JOIN label USING (id) WHERE n < 3', ''],
    ])('shows each row on one page, and sorts each page: %s%s', async (from, ties) => {
      const sql = `SELECT id, v <-> ${point()} AS d FROM ${from} ORDER BY d${ties}`;
      const page = (start: number, end: number) =>
        ask(`${LOW_EFFORT}; ${sql} LIMIT ${end - start} OFFSET ${start}; COMMIT`);
      const all = await ask(sql);
      const borders = [0, 7, 14, 45, 201, 1101, all.length - 5, all.length + 5];
      const pages: string[][] = [];
      for (let i = 1; i < borders.length; i++) pages.push(await page(borders[i - 1]!, borders[i]!));
      const distances = (rows: string[]) => rows.map((row) => Number(/[\d.]+$/u.exec(row)![0]));
      for (const each of pages.map(distances)) expect(each).toEqual(each.toSorted((a, b) => a - b));
      expect(pages.flat().sort()).toEqual(all.toSorted());
      expect(pages.slice(0, 4).flat()).toEqual(await page(0, 201));
      // Without late rows, the test would prove nothing.
      expect(distances(pages.flat())).not.toEqual(distances(all));
    });
  });
});

it('sums and averages vectors in groups that spill, and in windows', async () => {
  const own = await sessionWith(virtualEnv(new VirtualTime()), { scratch: new MemoryScratch() });
  await linesOf(own, "CREATE EXTENSION vector; SET work_mem = '64kB'");
  const rows = 'FROM generate_series(1, 2400) g, CAST(ARRAY[g, 1] AS vector) v';
  for (const inner of [
    `avg(v), sum(v) ${rows} GROUP BY g % 1200`,
    `avg(v) OVER w, sum(v) OVER w ${rows} WINDOW w AS (PARTITION BY g % 1200)`,
  ])
    expect(await linesOf(own, `SELECT avg(a || s) FROM (SELECT ${inner}) x (a, s)`)).toEqual([
      '[1200.5,1,2401,2]',
    ]);
});
