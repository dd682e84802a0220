/** Compares searches in trained vector indexes with exact searches, which `enable_indexscan = off` selects. */
import { beforeAll, describe, expect, it } from 'vitest';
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
