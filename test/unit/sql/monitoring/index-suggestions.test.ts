/** Checks each suggested index by creating it: the statement must then read far fewer rows, and need no other index. */
import { beforeAll, describe, expect, it } from 'vitest';
import type { Session } from '../../../../sql/session/session-api.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

let session: Session;
const ask = (sql: string): Promise<readonly string[]> => linesOf(session, sql);

beforeAll(async () => {
  session = await makeHarness().open();
  await ask(`
    CREATE TABLE u (id int PRIMARY KEY, email text, nick varchar(20), active bool, born date, tags text[], doc json);
    INSERT INTO u SELECT i, 'U' || i, 'n' || i, i % 20 <> 0, date '2000-01-01' + i, ARRAY['t' || i]
      FROM generate_series(1, 1100) i;
    CREATE TABLE p (id int PRIMARY KEY, uid int REFERENCES u ON DELETE CASCADE, at int, state text);
    INSERT INTO p SELECT i, i % 500 + 1, i, CASE WHEN i % 200 = 0 THEN 'new' ELSE 'done' END
      FROM generate_series(1, 1200) i;
    CREATE TABLE small AS SELECT i FROM generate_series(1, 500) i;
    CREATE SCHEMA "My S";
    CREATE TABLE "My S"."Order" ("select" int, "it's" text) PARTITION BY RANGE ("select");
    CREATE TABLE o1 PARTITION OF "My S"."Order" FOR VALUES FROM (0) TO (100);
    CREATE TABLE o2 PARTITION OF "My S"."Order" FOR VALUES FROM (100) TO (2000);
    INSERT INTO "My S"."Order" SELECT i, 'v' || i FROM generate_series(1, 1200) i`);
  await ask('ANALYZE');
});

const suggested = (): Promise<readonly string[]> =>
  ask('SELECT command FROM pg_stat_index_suggestions ORDER BY 1');

async function rowsReadBy(sql: string): Promise<number> {
  await ask('SELECT pg_stat_reset_queries()');
  await ask(sql);
  return Number((await ask('SELECT sum(rows_read) FROM pg_stat_queries'))[0]);
}

/** Drops the indexes that a test has created. */
async function dropIndexes(): Promise<void> {
  const names = await ask(
    `SELECT oid::regclass FROM pg_class WHERE relname LIKE '%idx' AND NOT relispartition`,
  );
  await ask(`DROP INDEX ${names.join(', ')}`);
}

describe('index suggestions', () => {
  it.each([
    [`SELECT * FROM u WHERE email = 'U5'`, 'public.u (email)'],
    [`SELECT * FROM u WHERE lower(nick) = 'n5'`, 'public.u (lower(nick))'],
    [`SELECT * FROM u WHERE nick LIKE 'n103%'`, 'public.u (nick)'],
    [`SELECT * FROM u WHERE NOT active`, 'public.u (active)'],
    [`SELECT * FROM u WHERE email IN ('U5', 'U6') AND nick LIKE '%5'`, 'public.u (email)'],
    [`SELECT * FROM u WHERE email = 'U5' OR nick = 'n7'`, 'public.u (email)', 'public.u (nick)'],
    [`SELECT * FROM u WHERE tags @> ARRAY['t5']`, 'public.u USING gin (tags)'],
    [
      'SELECT * FROM u ORDER BY born DESC NULLS LAST, id LIMIT 9',
      'public.u (born DESC NULLS LAST, id)',
    ],
    ['SELECT max(born) FROM u', 'public.u (born)'],
    [`SELECT * FROM p WHERE at > 5 AND state = 'done' AND uid = 7`, 'public.p (uid, state, at)'],
    ['SELECT * FROM p WHERE uid = 5 ORDER BY at DESC LIMIT 2', 'public.p (uid, at DESC)'],
    ['SELECT * FROM p WHERE uid = (SELECT id FROM u WHERE id = 5)', 'public.p (uid)'],
    [
      `SELECT * FROM p WHERE state = 'new' ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED`,
      'public.p (state, at)',
    ],
    ['SELECT * FROM u LEFT JOIN p ON uid = u.id WHERE u.id IN (5, 6)', 'public.p (uid)'],
    [
      'SELECT * FROM u WHERE id < 5 AND NOT EXISTS (SELECT FROM p WHERE uid = u.id)',
      'public.p (uid)',
    ],
    ['SELECT (SELECT count(*) FROM p WHERE uid = u.id) FROM u WHERE id < 5', 'public.p (uid)'],
    [
      'SELECT * FROM u, LATERAL (SELECT * FROM p WHERE uid = u.id ORDER BY at DESC LIMIT 1) x WHERE u.id < 5',
      'public.p (uid, at DESC)',
    ],
    [
      'SELECT email FROM p JOIN u ON u.id = uid WHERE at < 900 ORDER BY at DESC LIMIT 9',
      'public.p (at DESC)',
    ],
    ['UPDATE p SET state = state WHERE at = 5', 'public.p (at)'],
    ['DELETE FROM u WHERE id = (SELECT max(id) FROM u)', 'public.p (uid)'],
    ['DO $$ BEGIN PERFORM FROM p WHERE at = 5; END $$', 'public.p (at)'],
    [`SELECT * FROM "My S"."Order" WHERE "it's" = 'v5'`, `"My S"."Order" ("it's")`],
    [`SELECT * FROM o2 WHERE "it's" = 'v500'`, `"My S"."Order" ("it's")`],
  ])('%s', async (sql, ...indexes) => {
    const before = await rowsReadBy(sql);
    const commands = await suggested();
    expect(commands).toEqual(indexes.map((index) => `CREATE INDEX ON ${index}`));
    for (const command of commands) await ask(command);
    expect(await suggested()).toEqual([]);
    expect(await rowsReadBy(sql)).toBeLessThan(before / 10);
    await dropIndexes();
  });

  it.each([
    'SELECT * FROM small WHERE i = 5',
    `SELECT * FROM u WHERE nick LIKE '%123'`,
    `SELECT * FROM u WHERE active AND nick LIKE '%123'`,
    `SELECT * FROM u WHERE doc::text = 'x'`,
    'SELECT * FROM u WHERE id + 1 = 5',
    'SELECT count(*) FROM u WHERE active',
    'SELECT id FROM u ORDER BY born',
    `SELECT * FROM p WHERE state = 'done' AND at % 999 = 0`,
    'SELECT count(*) FROM u JOIN p ON uid = u.id',
  ])('has none for %s', async (sql) => {
    expect(await rowsReadBy(sql)).toBeGreaterThanOrEqual(500);
    expect(await suggested()).toEqual([]);
  });

  it('follows renamed and dropped objects, and is hidden from other roles', async () => {
    await ask(
      'CREATE TABLE a AS SELECT i, i AS j FROM generate_series(1, 1000) i; CREATE ROLE other',
    );
    await rowsReadBy('SELECT * FROM a WHERE j = 5');
    await ask('ALTER TABLE a RENAME j TO "J"; ALTER TABLE a RENAME TO b; CREATE INDEX ON b (i)');
    expect(await suggested()).toEqual(['CREATE INDEX ON public.b ("J")']);
    await ask('SET ROLE other');
    expect(await suggested()).toEqual([]);
    await ask('RESET ROLE; ALTER TABLE b DROP "J"');
    expect(await suggested()).toEqual([]);
  });
});
