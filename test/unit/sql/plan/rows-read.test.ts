/** Checks that a query reads no more table rows than it needs, however it is written. */
import { describe, expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

const ROWS = 3000;
const SCHEMA =
  `CREATE TABLE t (id int, v int); INSERT INTO t SELECT g, g % 10 FROM generate_series(1, ${ROWS}) g;` +
  'CREATE TABLE few (id int PRIMARY KEY); INSERT INTO few VALUES (1), (2), (3);';

interface Answer {
  readonly rows: readonly string[];
  /** Number of rows that table scans returned. */
  readonly read: number;
}

async function ask(sql: string, settings = '', analyzed = ''): Promise<Answer> {
  const harness = makeHarness({ batchRows: 100 });
  const { kv } = harness;
  const session = await harness.open();
  await session.simpleQuery(SCHEMA + settings, new CollectingSink(() => session.format()));
  if (analyzed !== '') {
    await session.simpleQuery(`ANALYZE ${analyzed}`, new CollectingSink(() => session.format()));
  }
  let read = 0;
  const begin = kv.begin.bind(kv);
  kv.begin = (options) => {
    const txn = begin(options);
    const scan = txn.scan.bind(txn);
    txn.scan = (...args) => {
      const cursor = scan(...args);
      const next = (): ReturnType<typeof cursor.next> => {
        const rows = cursor.next();
        if (rows !== undefined && !(rows instanceof Promise)) read += rows.length;
        return rows;
      };
      return {
        next,
        close: () => {
          cursor.close();
        },
      };
    };
    return txn;
  };
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(sql, sink);
  return { rows: sink.results.flatMap((result) => result.rows.map((row) => row.join('|'))), read };
}

describe('a subquery correlated on a column without an index', () => {
  const inner = 'SELECT 1 FROM t b WHERE b.v = a.id';
  it.each([
    [`SELECT count(*) FROM t a WHERE EXISTS (${inner}) OR a.id < 0`, '9'],
    [`SELECT count(*) FROM t a WHERE NOT EXISTS (${inner} AND b.id > a.v) AND a.id < 100`, '90'],
    [`SELECT sum(CASE WHEN EXISTS (${inner}) THEN 1 ELSE 0 END) FROM t a`, '9'],
    ['SELECT count(*) FROM t a WHERE (SELECT count(*) FROM t b WHERE b.v = a.id) > 0', '9'],
    [
      'SELECT count(*) FROM t a WHERE a.v IN (SELECT b.v FROM t b WHERE b.id = a.id) OR a.v < 0',
      '3000',
    ],
    [
      `SELECT count(*) FROM t a LEFT JOIN t b ON a.id = b.id AND EXISTS (SELECT 1 FROM t c WHERE c.v = b.id)`,
      '3000',
    ],
    [
      'SELECT count(l.id) FROM t a, LATERAL (SELECT b.id FROM t b WHERE b.v = a.id ORDER BY b.id LIMIT 2) l',
      '18',
    ],
    [
      'SELECT count(*) FROM t a, t b WHERE a.id = b.id AND EXISTS ' +
        '(SELECT 1 FROM t c WHERE b.id = c.id AND NOT EXISTS (SELECT 1 FROM t d WHERE a.v = d.id))',
      '300',
    ],
  ])('%s', async (sql, result) => {
    const { rows, read } = await ask(sql);
    expect(rows).toEqual([result]);
    expect(read).toBeLessThanOrEqual(4 * ROWS);
  });

  it('reads only as far as the outer rows need', async () => {
    const { rows, read } = await ask(
      'SELECT id, EXISTS (SELECT 1 FROM t WHERE t.v = few.id) FROM few ORDER BY id',
    );
    expect(rows).toEqual(['1|t', '2|t', '3|t']);
    expect(read).toBeLessThanOrEqual(103);
  });

  it('is correct when the rows do not fit in work_mem', async () => {
    const { rows, read } = await ask(
      'SELECT id, (SELECT count(*) FROM t WHERE t.v = few.id) FROM few ORDER BY id',
      "SET work_mem = '64kB'",
    );
    expect(rows).toEqual(['1|300', '2|300', '3|300']);
    expect(read).toBeGreaterThan(3 * ROWS);
  });
});

describe('a table with an index that a subquery reads for many rows', () => {
  const tables = `CREATE TABLE d (id int PRIMARY KEY, k int, v int); CREATE INDEX ON d (k);
    INSERT INTO d SELECT g, g % 1000, g % 1000 FROM generate_series(1, ${ROWS}) g;`;
  it.each([
    ['d.k = t.id % 1000 AND d.v >= t.v', '9000'],
    ['d.v = t.id % 1000 AND d.id > t.id', '3000'],
  ])('is cached by key: %s', async (tie, result) => {
    const sql = `SELECT sum((SELECT count(*) FROM d WHERE ${tie})) FROM t`;
    const { rows, read } = await ask(sql, tables, 'd');
    expect(rows).toEqual([result]);
    expect(read).toBeLessThan(tie.startsWith('d.k') ? 3 * ROWS : 12 * ROWS);
  });

  it('is not cached when there are few outer rows', async () => {
    const sql = 'SELECT (SELECT count(*) FROM d WHERE d.k = few.id AND d.v >= few.id) FROM few';
    expect(await ask(sql, tables, 'd')).toEqual({ rows: ['3', '3', '3'], read: 12 });
  });
});

describe('a constant false condition', () => {
  it.each([
    'SELECT id FROM t WHERE 1 = 0',
    'SELECT a.id FROM t a JOIN t b ON a.id = b.id WHERE 1 = 0 AND a.v = 1',
    'SELECT x.id FROM (SELECT id FROM t WHERE 1 = 0) x, few ORDER BY 1',
    'UPDATE t SET v = 1 WHERE 1 = 0',
  ])('%s reads nothing', async (sql) => {
    expect(await ask(sql)).toEqual({ rows: [], read: 0 });
  });
});

describe('a value that few rows of an analyzed table have', () => {
  const tables = `CREATE TABLE d (id int PRIMARY KEY, v int, w text); CREATE INDEX d_v ON d (v); CREATE INDEX d_w ON d (w);
    INSERT INTO d SELECT g, g, CASE WHEN g > 5 THEN 'done' WHEN g > 2 THEN 'lost' END FROM generate_series(1, ${ROWS}) g;
    PREPARE above (int) AS SELECT count(*) FROM d WHERE v > $1 AND (SELECT $1) = (SELECT max($1) FROM d x WHERE x.id = 1);`;
  it.each([
    [`SELECT count(*) FROM d WHERE v > ${ROWS - 10}`, '10'],
    ["SELECT count(*) FROM d WHERE w = 'lost'", '3'],
    [`SELECT count(*) FROM d a, d b WHERE a.id = b.v AND a.v < 10`, '9'],
    [`EXECUTE above(${ROWS - 10})`, '10'],
    [`EXECUTE above(${ROWS - 1})`, '1'],
  ])('%s', async (sql, result) => {
    const { rows, read } = await ask(sql, tables, 'd');
    expect(rows).toEqual([result]);
    expect(read).toBeLessThanOrEqual(100);
  });
});

describe('the first rows of a join, in the order of a key', () => {
  const tables = `CREATE TABLE a (id int PRIMARY KEY, b int); CREATE TABLE b (id int PRIMARY KEY, a int, v int);
    CREATE INDEX b_a ON b (a); INSERT INTO a SELECT g, ${ROWS} - g FROM generate_series(1, ${ROWS}) g;
    INSERT INTO b SELECT g, g / 2, -g FROM generate_series(0, ${ROWS}) g;`;
  it.each([
    ['SELECT a.id, b.id FROM a JOIN b ON a.b = b.id ORDER BY a.id LIMIT 2', '1|2999 2|2998'],
    [
      'SELECT a.id, b.id FROM a LEFT JOIN b ON b.a = a.id ORDER BY a.id DESC LIMIT 2 OFFSET 1',
      '2999| 2998|',
    ],
    [
      'SELECT a.id FROM a JOIN b x ON a.b = x.id JOIN b y ON x.id = y.id ORDER BY a.id LIMIT 1',
      '1',
    ],
  ])('%s', async (sql, result) => {
    const { rows, read } = await ask(sql, tables);
    expect(rows.join(' ')).toBe(result);
    expect(read).toBeLessThanOrEqual(200);
  });

  it('are also sorted by columns of the other tables', async () => {
    const { rows } = await ask(
      'SELECT a.id, b.v FROM a JOIN b ON b.a = a.id ORDER BY a.id, b.v LIMIT 3',
      tables,
    );
    expect(rows).toEqual(['1|-3', '1|-2', '2|-5']);
  });
});

it('a join of many tables starts at the table with one known row, wherever that is listed', async () => {
  const tables = Array.from({ length: 64 }, (_, i) => `chain t${63 - i}`);
  const ties = Array.from({ length: 63 }, (_, i) => `t${i}.next = t${i + 1}.id`);
  const { rows, read } = await ask(
    `SELECT t63.id FROM ${tables.join(', ')} WHERE ${ties.join(' AND ')} AND t0.id = 1`,
    `CREATE TABLE chain (id int PRIMARY KEY, next int);
     INSERT INTO chain SELECT g, g + 1 FROM generate_series(1, ${ROWS}) g;`,
  );
  expect(rows).toEqual(['64']);
  expect(read).toBeLessThanOrEqual(64);
});
