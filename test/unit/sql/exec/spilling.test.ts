/**
 * Checks that statements return the same results with the minimum `work_mem`, and yielding at every opportunity, as
 * with ample memory.
 */
import { beforeAll, expect, it } from 'vitest';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { MemoryScratch } from '../../../../src/app/sim/memory-scratch.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../../support/sql-harness.ts';

const scratch = new MemoryScratch();
const memory = new NodeMemory(4 << 20);
let roomy: Session;
let tight: Session;

beforeAll(async () => {
  const env = virtualEnv(new VirtualTime());
  roomy = await sessionWith(env, {});
  let nowMs = 0;
  const clock = { ...env.clock, monotonicMs: () => (nowMs += 0.5) };
  tight = await sessionWith({ ...env, clock }, { scratch, memory });
  await linesOf(tight, "SET work_mem = '64kB'");
  // The rows are wide, so that only about ten fit in a spill block.
  const table = `CREATE TABLE t (id int PRIMARY KEY, g int, v int, s text);
    INSERT INTO t SELECT i, i / 7, nullif(i * 37 % 101, 5), repeat('x', 4000 + i) FROM generate_series(1, 300) i`;
  for (const session of [roomy, tight]) await linesOf(session, table);
});

const LOGGED = `CREATE TABLE log (name text, id int, v int);
  CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO log VALUES (TG_NAME, NEW.id, NEW.v); RETURN NULL; END $$;`;

const FRAMES = [
  'ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING',
  'ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING',
  'ROWS BETWEEN 40 PRECEDING AND 3 PRECEDING',
  'RANGE BETWEEN 3 PRECEDING AND 5 FOLLOWING EXCLUDE TIES',
  'GROUPS BETWEEN 2 PRECEDING AND 4 FOLLOWING EXCLUDE GROUP',
];

it.each([
  ...FRAMES.map(
    (frame) => `SELECT length(s), sum(v) OVER w, avg(v * 0.1::float8) OVER w, array_agg(v) OVER w,
    nth_value(v, 9) OVER w FROM t WINDOW w AS (ORDER BY g ${frame})`,
  ),
  'SELECT lead(length(s), id * 37 % 300 - id) OVER (ORDER BY id) FROM t',
  'SELECT length(s), ntile(4) OVER w, cume_dist() OVER w FROM t WINDOW w AS (PARTITION BY id % 2 ORDER BY g)',
  'SELECT sum(i) OVER (ORDER BY i GROUPS BETWEEN 2000 PRECEDING AND 1 FOLLOWING) FROM generate_series(1, 3000) i',
  'WITH c AS (SELECT * FROM t) SELECT length(s) FROM c UNION ALL SELECT id FROM c',
  `WITH RECURSIVE r AS (SELECT 0 AS n, s FROM t UNION SELECT (n + 1) % 2, s FROM r) SELECT n, length(s) FROM r`,
  `WITH RECURSIVE r AS MATERIALIZED (SELECT 0 AS n UNION ALL SELECT n + 1 FROM r) SELECT n FROM r OFFSET 3000 LIMIT 1`,
  'INSERT INTO t SELECT -id, g, v, s FROM t RETURNING id, s',
  'UPDATE t SET v = (SELECT v FROM t u WHERE u.id = t.id - 1) RETURNING v, s; SELECT v FROM t',
  'WITH d AS (DELETE FROM t WHERE id > 9 RETURNING *) SELECT id, s FROM d; SELECT id FROM t',
  'DECLARE c SCROLL CURSOR FOR TABLE t; FETCH LAST c; FETCH BACKWARD 50 c; FETCH ABSOLUTE 99 c',
  'DECLARE c CURSOR WITH HOLD FOR TABLE t; FETCH 3 c; COMMIT; FETCH ALL c; CLOSE c',
  `CREATE TABLE c (id int PRIMARY KEY, t int REFERENCES t ON DELETE CASCADE, s text);
    INSERT INTO c SELECT id, 1 + id % 2, s FROM t; DELETE FROM t WHERE id = 1; SELECT sum(id) FROM c`,
  // Deferred trigger events. A rollback to a savepoint discards some, and restores others that had already fired.
  `${LOGGED} CREATE CONSTRAINT TRIGGER a AFTER UPDATE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
    CREATE CONSTRAINT TRIGGER b AFTER UPDATE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
    UPDATE t SET v = 1 WHERE id < 21; SAVEPOINT s; UPDATE t SET v = 2 WHERE id < 30; SET CONSTRAINTS a IMMEDIATE;
    TABLE log; ROLLBACK TO s; UPDATE t SET v = 3 WHERE id < 9; SET CONSTRAINTS b IMMEDIATE;
    SET CONSTRAINTS ALL IMMEDIATE; TABLE log`,
  // Deferred trigger events, and then transition tables, that exceed the node's memory budget.
  `${LOGGED} CREATE CONSTRAINT TRIGGER a AFTER UPDATE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
    UPDATE t SET s = s || s; SET CONSTRAINTS a IMMEDIATE; TABLE log`,
  `${LOGGED} CREATE FUNCTION compare() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO log SELECT id, length(o.s), length(n.s) FROM o JOIN n USING (id) ORDER BY id;
      EXECUTE 'INSERT INTO log SELECT count(*) FROM n'; RETURN NULL; END $$;
    CREATE TRIGGER a AFTER UPDATE ON t REFERENCING OLD TABLE o NEW TABLE n EXECUTE FUNCTION compare();
    UPDATE t SET s = s || s; TABLE log`,
  // DISTINCT ON hashes its sorted rows above the projection of a subquery, and under a nondeterministic collation.
  'SELECT DISTINCT ON (v) v, s FROM (SELECT id, v, s FROM t) x ORDER BY v DESC, s, id',
  `CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    SELECT DISTINCT ON (v::text COLLATE caseless) v, s FROM t ORDER BY v::text COLLATE caseless, id`,
  // A sort with more runs than one merge pass can handle.
  'SELECT id, length(s) FROM (SELECT id, s FROM t, generate_series(1, 4) ORDER BY v OFFSET 0) x',
])('%s', async (sql) => {
  const block = `BEGIN; ${sql}; ROLLBACK`;
  const { bytes } = scratch;
  expect(await linesOf(tight, block)).toEqual(await linesOf(roomy, block));
  expect(scratch.bytes).toBeGreaterThan(bytes);
  expect([scratch.openCount, memory.heldBytes]).toEqual([0, 0]);
});

it.each([
  "SELECT md5(string_agg(s, ',')), cardinality(array_agg(s)) FROM t WHERE id < 100",
  'SELECT md5(json_agg(s ORDER BY v, id)::text), md5(jsonb_object_agg(id % 70, s)::text) FROM t WHERE id < 100',
  'SELECT cardinality(array_agg(DISTINCT s)) FROM t WHERE id < 100',
  'SELECT cardinality(array_agg(s) OVER ()) FROM t WHERE id < 100',
  'SELECT id FROM t WHERE id < 3 AND s || 1 NOT IN (SELECT s FROM t u WHERE u.id > t.id AND random() < 2)',
  ...[
    'SELECT md5(w) FROM (SELECT w FROM wide ORDER BY w DESC OFFSET 0) x',
    'SELECT count(*) FROM (SELECT DISTINCT w FROM wide) x',
    'SELECT count(*) FROM (SELECT w FROM wide GROUP BY w) x',
    'SELECT count(DISTINCT w) FROM wide',
    'SELECT count(*) FROM wide a JOIN wide b ON a.w = b.w',
    'SELECT count(*) FROM wide a JOIN wide b ON a.w < b.w',
    'SELECT count(*) FROM (TABLE wide EXCEPT SELECT w || 1 FROM wide) x',
    'SELECT md5(lag(w) OVER (ORDER BY w)) FROM wide',
  ].map((sql) => `WITH wide AS (SELECT repeat(s, 20) w FROM t WHERE id < 4) ${sql}`),
  // All groups together exceed the node's memory budget.
  'SELECT id / 50, md5(jsonb_agg(s)::text) FROM (SELECT id, s || s AS s FROM t) x GROUP BY 1 ORDER BY 1',
])('state that cannot spill may exceed work_mem: %s', async (sql) => {
  expect(await linesOf(tight, sql)).toEqual(await linesOf(roomy, sql));
  expect([scratch.openCount, memory.heldBytes]).toEqual([0, 0]);
});

it.each([
  ['22012', 'DELETE FROM t RETURNING s, 1 / (id - 299)'],
  [
    '22012',
    `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM 1 / 0; END $$;
    CREATE CONSTRAINT TRIGGER a AFTER DELETE ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fail();
    DELETE FROM t`,
  ],
  [
    '55000',
    `CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS
      $$ DECLARE c refcursor := 'kept'; BEGIN OPEN c FOR TABLE o; RETURN NULL; END $$;
    CREATE TRIGGER a AFTER DELETE ON t REFERENCING OLD TABLE o EXECUTE FUNCTION keep();
    DELETE FROM t; FETCH ALL kept`,
  ],
  ['53200', 'SELECT array_agg(s || s) OVER () FROM t'],
  ['53200', "SELECT string_agg(s, '') FROM t, generate_series(1, 2)"],
  [
    '53200',
    'WITH RECURSIVE r AS (SELECT s FROM t UNION SELECT s || 1 FROM r) SELECT count(*) FROM r',
  ],
])('error %s leaves no scratch file or memory behind: %s', async (sqlState, sql) => {
  await expect(linesOf(tight, sql)).rejects.toMatchObject({ sqlState });
  expect([scratch.openCount, memory.heldBytes]).toEqual([0, 0]);
});

it('a window that keeps few rows uses constant memory', async () => {
  const session = await sessionWith(virtualEnv(new VirtualTime()), {
    memory: new NodeMemory(2 << 20),
  });
  const sql = 'SELECT row_number() OVER () FROM generate_series(1, 30000) OFFSET 29999';
  expect(await linesOf(session, sql)).toEqual(['30000']);
});

it('a GROUPS frame that ends before it starts is empty, even after many rows', async () => {
  const sql = `SELECT max(n) FROM (SELECT count(*) OVER (ORDER BY i GROUPS BETWEEN 2 PRECEDING AND 9 PRECEDING) AS n
    FROM generate_series(1, 3000) i) x`;
  expect(await linesOf(roomy, sql)).toEqual(['0']);
});

it('EXPLAIN counts scratch files for the operator that has them', async () => {
  const { bytes } = scratch;
  const [json] = await linesOf(
    tight,
    'EXPLAIN (ANALYZE, BUFFERS, FORMAT json) SELECT s FROM t GROUP BY s',
  );
  const blocks = Math.ceil((scratch.bytes - bytes) / 8192);
  expect(blocks).toBeGreaterThan(100);
  expect(JSON.parse(json!)).toMatchObject([
    {
      Plan: {
        'Temp Written Blocks': blocks,
        'Temp Read Blocks': blocks,
        Plans: [{ 'Node Type': 'Scan', 'Temp Written Blocks': 0, 'Scratch Files': 0 }],
      },
    },
  ]);
});
