/**
 * Checks that statements yield between expensive rows and comparisons. Virtual time follows the counted work
 * (work-budget.ts), so the results are exact.
 */
import { beforeAll, expect, it } from 'vitest';
import { stepsDone } from '../../../../base/work-budget.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { comparatorFor, groupKeyFor } from '../../../../sql/types/compare.ts';
import { decodeText } from '../../../../sql/types/text-format.ts';
import { typeByName } from '../../../../sql/types/type-registry.ts';
import { samplesOf } from '../../../fuzz/calls/sample-values.ts';
import { packScans } from '../../../support/packed-scans.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../../support/sql-harness.ts';

const STEPS_PER_MS = 10_000;
const time = new VirtualTime();
let turnStart = 0;
let longestMs = 0;
const heldMs = (): number => (stepsDone() - turnStart) / STEPS_PER_MS;

function endTurn(): void {
  const ms = heldMs();
  longestMs = Math.max(longestMs, ms);
  turnStart = stepsDone();
  time.advance(ms);
}

let session: Session;

beforeAll(async () => {
  const plain = virtualEnv(time);
  const clock = { ...plain.clock, monotonicMs: () => time.nowMs + heldMs() };
  const defer = (fn: () => void): void =>
    void setImmediate(() => {
      endTurn();
      fn();
    });
  session = await sessionWith({ ...plain, clock, scheduler: { ...plain.scheduler, defer } }, {});
  // The cheap rows come first, so that the operators have stopped reading the clock often. The sort key of each later
  // row takes about 1 ms.
  await linesOf(
    session,
    `CREATE COLLATION loose (provider = icu, locale = 'und', deterministic = false);
     CREATE TABLE t (id int PRIMARY KEY, s text COLLATE loose, n int);
     INSERT INTO t SELECT i, 'z', 0 FROM generate_series(1, 520) i;
     INSERT INTO t
       SELECT 600 + i, translate((i * 37 % 128)::bit(7)::text, '01', 'aA') || repeat(U&'\\0301', 400), 100000
       FROM generate_series(1, 120) i;
     CREATE TABLE checked (n int CHECK (ascii(repeat('a', n)) >= 0));
     CREATE TABLE indexed (n int); CREATE INDEX ON indexed (ascii(repeat('a', n)))`,
  );
});

const COSTLY = `ascii(repeat('a', n))`;

const STATEMENTS = [
  `SELECT count(*) FROM t WHERE s > lower(s)`,
  `SELECT ${COSTLY} FROM t`,
  `SELECT sum(${COSTLY}) FROM t`,
  `SELECT id FROM t ORDER BY s`,
  `SELECT id FROM t ORDER BY s LIMIT 5`,
  `SELECT id FROM t ORDER BY ARRAY[s], id LIMIT 600`,
  `SELECT DISTINCT s FROM t`,
  `SELECT count(*) FROM t GROUP BY s`,
  `SELECT count(DISTINCT s) FROM t`,
  `SELECT min(s) FROM t`,
  `SELECT 'a' EXCEPT SELECT s FROM t`,
  `SELECT count(*) FROM t a JOIN t b USING (s) WHERE a.n > 0`,
  `SELECT count(*) FROM t a JOIN t b ON a.s < b.s WHERE a.n > 0`,
  `SELECT id FROM t WHERE s NOT IN (SELECT s FROM t)`,
  `SELECT rank() OVER (ORDER BY s) FROM t`,
  `SELECT min(s) OVER (ORDER BY id ROWS 50 PRECEDING) FROM t`,
  `SELECT min(s) OVER () FROM t`,
  `SELECT array_agg(id ORDER BY s) FROM t`,
  `SELECT mode() WITHIN GROUP (ORDER BY s) FROM t`,
  `INSERT INTO checked SELECT n FROM t`,
  `INSERT INTO indexed SELECT n FROM t`,
  `UPDATE t SET n = ${COSTLY}`,
  `CREATE INDEX ON t (s)`,
  `ALTER TABLE t ADD CHECK (${COSTLY} >= 0)`,
  `ALTER TABLE t ALTER n TYPE int8 USING ${COSTLY}`,
  `ANALYZE t`,
  `DO $$ DECLARE v text := (SELECT s FROM t WHERE id = 601);
   BEGIN FOR i IN 1..900 LOOP EXIT WHEN i > 600 AND v = lower(v) COLLATE loose; END LOOP; END $$`,
];

async function expectTimeout(sql: string): Promise<void> {
  endTurn();
  longestMs = 0;
  const done = linesOf(session, `SET LOCAL statement_timeout = 60; ${sql}`);
  await expect(done).rejects.toMatchObject({ sqlState: '57014' });
  endTurn();
  expect(longestMs).toBeLessThan(25);
}

it.each(STATEMENTS)('%s yields, and obeys statement_timeout', expectTimeout);

it.each(STATEMENTS.filter((sql) => sql.startsWith('SELECT')))('%s yields in packed rows', (sql) => {
  packScans();
  return expectTimeout(sql);
});

it('ANALYZE yields while it counts the combinations of two columns', async () => {
  await linesOf(session, 'CREATE STATISTICS pairs ON s, n FROM t');
  endTurn();
  longestMs = 0;
  await linesOf(session, 'ANALYZE t');
  endTurn();
  expect(longestMs).toBeLessThan(25);
});

it.each(['plain', 'packed'])('yielding loses and repeats no %s row', async (form) => {
  if (form === 'packed') packScans();
  const rows = await linesOf(
    session,
    `SELECT count(*), sum(id), sum(${COSTLY}) FROM t WHERE ${COSTLY} > 0 AND ${COSTLY} + id > 707;
     SELECT count(*), sum(id), sum(${COSTLY}) FROM t GROUP BY ${COSTLY} ORDER BY 1;
     SELECT id FROM t ORDER BY ${COSTLY} DESC, id % 50 LIMIT 3;
     SELECT array_agg(id ORDER BY s) = array_agg(id ORDER BY (id - 600) * 37 % 128) FROM t WHERE id > 700`,
  );
  expect(rows).toEqual([
    '110|73205|10670',
    '120|79260|11640',
    '520|135460|0',
    '650',
    '700',
    '601',
    't',
  ]);
});

it.each(['text', 'bpchar', 'bytea', 'varbit', 'jsonb', 'tsquery', 'int4multirange'])(
  'comparing and hashing a large %s counts as work',
  (name) => {
    const type = typeByName(name)!;
    const value = decodeText(type, samplesOf(type).at(-1)!, session.reading());
    for (const work of [comparatorFor(type), groupKeyFor(type)]) {
      const before = stepsDone();
      work(value, value);
      expect(stepsDone() - before).toBeGreaterThan(1000);
    }
  },
);

it('yields within the insertion of one row into a top-N sort, which stays stable', async () => {
  await linesOf(
    session,
    `CREATE TABLE marks (id int PRIMARY KEY, s text COLLATE loose);
     INSERT INTO marks SELECT i, i * 7 % 10 || repeat(chr(3953), 2500) FROM generate_series(1, 20) i`,
  );
  const all = await linesOf(session, 'SELECT id FROM marks ORDER BY id * 7 % 10, id LIMIT 17');
  endTurn();
  longestMs = 0;
  expect(await linesOf(session, 'SELECT id FROM marks ORDER BY s LIMIT 17')).toEqual(all);
  endTurn();
  // One comparison counts as 10 ms.
  expect(longestMs).toBeLessThan(30);
});
