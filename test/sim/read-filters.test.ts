/** Tests validation against read filters (TXN-20) with random queries, and on concurrent clients of a cluster. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ROUNDS = 300;
const CONDITIONS = [
  'true',
  'a = 1',
  'a = 2 AND b < 2',
  'a > 1 AND s IS NULL',
  'b IN (0, 3) OR a IS NULL',
  "s LIKE 'x%' AND b <> 1",
  "s ~ '1' AND a < 3",
  "reverse(s) = '1x' AND a < 3",
  'id BETWEEN 3 AND 9 AND b = 1',
  'id IN (2, 5, 11)',
  'coalesce(a, b) + id > 8',
  'b = (SELECT max(a) FROM t)',
];
const ORDERS = ['id', 'id DESC', 'a, id', 'b DESC, id', 'b NULLS FIRST, id DESC', 'a + b, s, id'];
const LIMITS = ['', 'LIMIT 1', 'LIMIT 2 OFFSET 1', 'LIMIT 1 FOR SHARE', 'LIMIT 0 + 3'];
const NUMBERS = ['0', '1', '2', '3', 'NULL'];
const TEXTS = ["'x1'", "'x2'", "'y1'", 'NULL'];
const IDS = Array.from({ length: 14 }, (_, id) => id);

function randomStatements(): { query: () => string; write: () => string } {
  let state = 1;
  const pick = <T>(all: readonly T[]): T => {
    state = (state * 48_271) % 2_147_483_647;
    return must(all[state % all.length]);
  };
  const query = (): string => {
    const rows = `FROM t WHERE ${pick(CONDITIONS)}`;
    const sorted = `SELECT ${pick(['id', 'b', 's', '*'])} ${rows} ORDER BY ${pick(ORDERS)}`;
    const limited = `${sorted} ${pick(LIMITS)}`;
    return pick([limited, limited, limited, `SELECT count(*) ${rows}`, `SELECT max(b) ${rows}`]);
  };
  const write = (): string => {
    const values = [pick(IDS), pick(NUMBERS), pick(NUMBERS), pick(TEXTS)].join();
    const set = pick([`a = ${pick(NUMBERS)}`, `b = ${pick(NUMBERS)}`, `s = ${pick(TEXTS)}`]);
    return pick([
      `INSERT INTO t VALUES (${values}) ON CONFLICT DO NOTHING`,
      `INSERT INTO t VALUES (${values}) ON CONFLICT DO NOTHING`,
      `UPDATE t SET ${set} WHERE id = ${pick(IDS)}`,
      `DELETE FROM t WHERE id = ${pick(IDS)}`,
    ]);
  };
  return { query, write };
}

/** Runs `work` on a new cluster, while virtual time passes. */
async function onCluster(work: (setting: Setting) => Promise<void>): Promise<void> {
  const setting = await Setting.startUnsealed(1);
  await setting.world.settle(work(setting), 600_000);
}

describe('read filters', () => {
  it('never let a transaction commit if its query would now give another result', () =>
    onCluster(async (setting) => {
      const reader = await setting.connect(setting.others[0]);
      const writer = await setting.connect(setting.leader);
      await writer.run(`CREATE TABLE t (id int PRIMARY KEY, a int, b int, s text); CREATE TABLE log (n int);
      INSERT INTO t SELECT g, g % 4, g % 3, 'x' || g % 3 FROM generate_series(0, 9) g`);
      await writer.run("SET lock_timeout = '10ms'");
      await reader.run('SET transaction_replay = off');
      const { query, write } = randomStatements();
      const ends = new Set<string>();
      for (let round = 0; round < ROUNDS; round++) {
        if (round === ROUNDS / 2)
          await writer.run('CREATE INDEX ON t (a); CREATE INDEX ON t (b, a)');
        const text = query();
        await reader.run('BEGIN; INSERT INTO log VALUES (1)');
        const seen = await reader.run(text);
        expect(seen).toMatch(/^SELECT/);
        const writes = [write(), write()];
        for (const each of writes) await writer.run(each);
        const end = await reader.run('COMMIT');
        ends.add(end);
        const now = end === 'COMMIT' ? await writer.run(text) : seen;
        expect(now, [text, ...writes].join('; ')).toBe(seen);
      }
      expect([...ends].sort()).toEqual(['40001', 'COMMIT']);
    }));

  it('examine more rows than fit in one step', () =>
    onCluster(async (setting) => {
      const [reader, writer] = [await setting.connect(1), await setting.connect(2)];
      await reader.run('CREATE TABLE t (id int PRIMARY KEY)');
      await reader.run('SET transaction_replay = off');
      await reader.run('BEGIN; SELECT id FROM t WHERE id % 2 = 1; INSERT INTO t VALUES (0)');
      await writer.run('INSERT INTO t SELECT 2 * g FROM generate_series(1, 5000) g');
      expect(await reader.run('COMMIT')).toBe('COMMIT');
    }));

  it('give up on costly rows before they do the work, and keep deciding for cheap ones', () =>
    onCluster(async (setting) => {
      const [reader, writer] = [await setting.connect(1), await setting.connect(2)];
      await reader.run('CREATE TABLE t (n int, s text); CREATE TABLE log (n int)');
      await reader.run('SET transaction_replay = off; SET read_reservations = off');
      // No row satisfies a condition, so only the budget can cause a conflict.
      const cases = [
        ['(n::text || s)::numeric / 7 < 0', "'e20'", "'e40000'"],
        ['(n::text || s)::numeric * (n::text || s)::numeric < 0', "'e20'", "'e200'"],
        ['greatest((n::text || s)::numeric, 1) < 0', "'e-20'", "'e-16000'"],
        ["('[' || n::text || s || ']')::jsonb ->> 0 = ''", "'e20'", "'e131000'"],
        ["s || 'x' LIKE '%' || s || '_y'", "'a'", "repeat('a', 20000)"],
        ["strpos(s, s || 'b') > 0", "'a'", "repeat('a', 20000)"],
        [
          "s ~ '^(a*)(a*)(a*)b\\3\\2\\1$'",
          "'aba' || 'a'",
          "repeat('a', 100) || 'b' || repeat('a', 99)",
        ],
        [`length(${Array(40).fill('s').join(' || ')}) < 0`, "'a'", "repeat('a', 50000)"],
      ] as const;
      for (const [condition, cheap, costly] of cases) {
        const ends: string[] = [];
        for (const value of [cheap, costly]) {
          const query = `SELECT n FROM t WHERE ${condition}`;
          expect(await reader.run(`BEGIN; INSERT INTO log VALUES (1); ${query}`)).toMatch(
            /SELECT 0$/,
          );
          await writer.run(`INSERT INTO t SELECT g, ${value} FROM generate_series(1, 20) g`);
          ends.push(await reader.run('COMMIT'));
          await writer.run('DELETE FROM t');
        }
        expect.soft(ends, condition).toEqual(['COMMIT', '40001']);
      }
    }));

  it('share one budget among all filters of a validation', () =>
    onCluster(async (setting) => {
      const [reader, writer] = [await setting.connect(1), await setting.connect(2)];
      await reader.run('CREATE TABLE t (s text); CREATE TABLE log (n int)');
      await reader.run('SET transaction_replay = off; SET read_reservations = off');
      const ends: string[] = [];
      for (const count of [2, 40]) {
        await reader.run('BEGIN; INSERT INTO log VALUES (1)');
        for (let i = 0; i < count; i++) await reader.run(`SELECT FROM t WHERE lower(s) = '${i}'`);
        await writer.run("INSERT INTO t VALUES (repeat('a', 50000))");
        ends.push(await reader.run('COMMIT'));
      }
      expect(ends).toEqual(['COMMIT', '40001']);
    }));

  it('keep the rejected rows that a client can observe', () =>
    onCluster(async (setting) => {
      const [reader, writer] = [await setting.connect(1), await setting.connect(2)];
      await reader.run(`CREATE TABLE t (id int PRIMARY KEY, a int); CREATE TABLE log (n int); CREATE SEQUENCE s;
        INSERT INTO t VALUES (1, 1), (2, 2);
        CREATE FUNCTION noisy(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql
          AS $$ BEGIN PERFORM nextval('s'); RETURN n; END $$`);
      await reader.run('SET transaction_replay = off; SET read_reservations = off');
      const callsIn = async (query: string): Promise<number> => {
        const output = await reader.run(`SELECT nextval('s'); ${query}; SELECT nextval('s')`);
        const numbers = output.split('; ').map((each) => Number(each.split(' ')[2]));
        return must(numbers.at(-1)) - must(numbers[0]);
      };
      const endOf = async (query: string): Promise<string> => {
        await reader.run('BEGIN; INSERT INTO log VALUES (1)');
        const calls = await callsIn(query);
        await writer.run('INSERT INTO t VALUES (9, 9)');
        const end = await reader.run('COMMIT');
        if (end === 'COMMIT') expect.soft(await callsIn(query), query).toBe(calls);
        await writer.run('DELETE FROM t WHERE id = 9');
        return end;
      };
      for (const query of [
        'EXPLAIN ANALYZE SELECT id FROM t WHERE a = 1',
        "SELECT id FROM t WHERE nextval('s') > 0 AND a = 1",
        "SELECT id FROM t WHERE set_config('x.y', a::text, true) <> '' AND a = 1",
        'SELECT id FROM t WHERE noisy(a) > 0 ORDER BY a LIMIT 1',
        'SELECT noisy(id) FROM t ORDER BY a, 1 LIMIT 1',
        'SELECT id FROM t ORDER BY a, noisy(id) LIMIT 1',
        'SELECT id FROM t JOIN (VALUES (1)) v (a) ON t.a = v.a OR noisy(id) < 0',
        'SELECT id FROM t JOIN (VALUES (1)) v (a) USING (a) WHERE noisy(id) > 0',
        'DO $$ BEGIN PERFORM FROM t WHERE div(1, a - 2) < 0 AND a = 1; EXCEPTION WHEN division_by_zero THEN END $$',
      ]) {
        expect.soft(await endOf(query), query).toBe('40001');
      }
      // These routines never see the new row.
      for (const query of [
        'SELECT id FROM t WHERE noisy(a) > 0 AND a = 1',
        'SELECT noisy(id) FROM t ORDER BY a LIMIT 1',
        'SELECT id FROM t JOIN (VALUES (1), (3)) v (a) USING (a) WHERE noisy(id + v.a) > 0',
      ]) {
        expect.soft(await endOf(query), query).toBe('COMMIT');
      }
    }));

  it.each([
    ['one range', 'SELECT 1'],
    ['two ranges', 'ALTER TABLE customer SPLIT AT VALUES (20)'],
  ])('let clients look up and insert different values in %s', (_, split) =>
    onCluster(async (setting) => {
      const clients: Client[] = [];
      for (let i = 0; i < 6; i++)
        clients.push(await setting.connect(1 + (i % 3), 'quorate', 'u', i));
      await must(clients[0]).run('CREATE TABLE customer (id serial PRIMARY KEY, email text)');
      await must(clients[0]).run(split);
      const ends = await Promise.all(
        clients.map(async (client, i) => {
          await client.run('SET transaction_replay = off');
          const own: string[] = [];
          for (let n = 0; n < 8; n++) {
            await client.run(`BEGIN; SELECT id FROM customer WHERE email = '${i}.${n}'`);
            await client.run(`INSERT INTO customer (email) VALUES ('${i}.${n}')`);
            own.push(await client.run('COMMIT'));
          }
          return own;
        }),
      );
      expect(new Set(ends.flat())).toEqual(new Set(['COMMIT']));
    }),
  );
});
