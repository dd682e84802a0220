/** Tests the option `now` and `setTime`. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Cluster, Queryable } from '../../../src/testing/index.ts';
import { createCluster, explore } from '../../../src/testing/index.ts';

let base: Cluster;

beforeAll(async () => {
  base = await createCluster({ time: 'virtual', now: '2020-02-29T12:00:00Z' });
  await base.query(
    'CREATE TABLE t (id uuid PRIMARY KEY DEFAULT uuidv7(), at timestamptz DEFAULT now())',
  );
});
afterAll(() => base.close());

/** Returns the distinct minutes that the clock functions show. */
async function minutes(db: Queryable): Promise<unknown[]> {
  const { rows } = await db.query(`
    WITH added AS (INSERT INTO t DEFAULT VALUES RETURNING *)
    SELECT DISTINCT to_char(each, 'YYYY-MM-DD HH24:MI') AS minute FROM added, unnest(ARRAY[
      at, uuid_extract_timestamp(id), now(), clock_timestamp(), statement_timestamp(), 'now', current_date + localtime,
      (SELECT query_start FROM pg_stat_activity WHERE pid = pg_backend_pid())]) each`);
  return rows.map(({ minute }) => minute);
}

it('starts at a date, advances, and moves in both directions within one session', async () => {
  const db = await base.fork();
  expect(await minutes(db)).toEqual(['2020-02-29 12:00']);
  await db.advance('1 day');
  expect(await minutes(db)).toEqual(['2020-03-01 12:00']);
  for (const minute of [
    '9999-12-31 23:59',
    '1970-01-01 00:00',
    '2040-01-01 00:00',
    '1999-12-31 23:59',
  ]) {
    await db.setTime(`${minute}Z`);
    expect(await minutes(db)).toEqual([minute]);
  }
  await db.crash(1);
  await db.restart(1);
  expect(await minutes(db.node(1))).toEqual(['1999-12-31 23:59']);
  expect((await db.query('SELECT FROM t')).rowCount).toBe(7);
  await db.reset();
  expect(await minutes(db)).toEqual(['2020-02-29 12:00']);
});

it.each([
  ['2020-01-31 12:00:00Z', '1 month'],
  ['2021-01-31 12:00:00Z', '1 mon 1 day'],
  ['2020-02-29 23:30:00Z', '1 year'],
  ['2020-11-30 00:10:00Z', '1.5 years 2 weeks'],
  ['2027-03-01 00:10:00+01', '1 year 2 mons 3 days 04:05:06.5'],
  ['2027-03-01 10:00:00.123456-03:30', '100:00:00'],
  ['1971-03-01 10:00:30-00:44:30', '0 s'],
  ['2027-03-01T10:00+0545', '13 months'],
])('adds to the date %s the interval %s as SQL does', async (now, interval) => {
  const db = await base.fork({ now });
  await db.advance(interval);
  const { rows } = await db.query(
    "SELECT to_char($1::timestamptz + $2::interval, 'YYYY-MM-DD HH24:MI') AS minute",
    [now, interval],
  );
  expect(await minutes(db)).toEqual([rows[0]?.minute]);
  await db.close();
});

it('passes from a cluster to its forks, and never back', async () => {
  const db = await base.fork({ now: new Date('1999-01-01') });
  const fork = await db.fork();
  expect(await minutes(fork)).toEqual(['1999-01-01 00:00']);
  await db.setTime(0);
  expect(await minutes(fork)).toEqual(['1970-01-01 00:00']);
  expect(await minutes(await db.fork())).toEqual(['1970-01-01 00:00']);
  expect(await minutes(base)).toEqual(['2020-02-29 12:00']);
});

it('ends no open transaction, and keeps history readable', async () => {
  const db = await base.fork();
  const session = await db.connect();
  await session.query("SET idle_in_transaction_session_timeout = '1h'; BEGIN; SELECT now()");
  const { rows } = await db.query('SELECT count(*), quorate_timestamp()::text AS past FROM t');
  await db.setTime('2050-01-01');
  await session.query('INSERT INTO t DEFAULT VALUES; COMMIT');
  const past = await db.query(
    `SELECT count(*) FROM t AS OF SYSTEM TIME '${String(rows[0]?.past)}'`,
  );
  expect(past.rows).toEqual([{ count: rows[0]?.count }]);
});

it.each(['1999-01-01', '2080-01-01'])(
  'keeps now() after the rows that a transaction has seen, in %s',
  async (now) => {
    const db = await base.fork({ now });
    const session = await db.connect();
    await session.query('BEGIN');
    await db.advance('1 s');
    await db.query('DELETE FROM t; INSERT INTO t DEFAULT VALUES');
    await session.query('TABLE t');
    await db.advance('1 minute');
    const { rows } = await session.query(
      'SELECT extract(epoch FROM now() - at)::float8 AS s FROM t',
    );
    expect(rows[0]?.s).toBeGreaterThanOrEqual(0);
    expect(rows[0]?.s).toBeLessThan(30);
  },
);

it('knows the outcome of a recent transaction in the past', async () => {
  const db = await base.fork();
  await db.query('CREATE EXTENSION coord');
  const { rows } = await db.query("SELECT coord.transaction_outcome('a', now()) AS outcome");
  expect(rows).toEqual([{ outcome: 'aborted' }]);
});

it("reaches the clients of explore from the scenario's setup", async () => {
  const years: unknown[] = [];
  const read = async (db: Queryable): Promise<unknown> =>
    years.push((await db.query('SELECT extract(year FROM now()) AS y')).rows[0]?.y);
  const scenario = { setup: (db: Cluster) => db.setTime('1999-06-01'), clients: { read } };
  await explore(scenario, { seeds: 1, nodes: 1, faults: false });
  expect(years).toEqual(['1999']);
});

it.each([
  '',
  'soon',
  '1',
  '2021-02-29',
  '2020-01-01T25:00',
  '2020-01-01 10:00+1',
  '2020-01-01 10:00+01:60',
  '1969-12-31',
  -1,
  1e16,
  NaN,
  null,
  new Date(NaN),
])('rejects the date %s', async (now) => {
  for (const act of [createCluster, base.fork.bind(base), () => base.setTime(now as never)])
    await expect(act({ now: now as never })).rejects.toThrow('invalid date');
});
