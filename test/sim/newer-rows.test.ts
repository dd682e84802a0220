/** Tests which newer rows a statement may combine with older drawn values, and the order of those (TXN-41, TXN-42). */
import { expect, it } from 'vitest';
import { TIMESTAMPTZ } from '../../sql/types/sql-type.ts';
import { decodeText } from '../../sql/types/text-format.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { Setting } from './setting.ts';

const ORDER = 'INSERT INTO orders DEFAULT VALUES RETURNING *';

async function start() {
  const at = await Setting.start(1);
  const holder = await at.world.settle(at.connect(at.leader));
  const waiter = await at.world.settle(at.connect(at.others[0]));
  await at.all(holder, [
    `CREATE TABLE stock (id int PRIMARY KEY, name text UNIQUE, n int, changed timestamptz);
     CREATE TABLE orders (id serial, at timestamptz DEFAULT now()); CREATE INDEX ON stock (n);
     INSERT INTO stock VALUES (1, 'a', 10), (2, 'b', 10)`,
    'ALTER TABLE stock SPLIT AT VALUES (2)',
  ]);
  /** The waiter sends `text` while the holder has the locks of `held`. Returns how the waiter's block ends. */
  const race = async (
    before: string,
    text: string,
    meanwhile = 'SELECT',
    held = 'UPDATE stock SET n = n + 1',
  ) => {
    await at.all(holder, ['BEGIN', held]);
    await at.all(waiter, ['BEGIN', before]);
    const waiting = waiter.run(text);
    await at.world.run(100);
    await at.all(holder, [meanwhile, 'COMMIT']);
    const result = await at.world.settle(waiting);
    const [end] = await at.all(waiter, ['COMMIT']);
    return end === 'ROLLBACK' ? result : end;
  };
  return { at, race, sql: async (text: string) => (await at.all(holder, [text]))[0] };
}

it.each(['locking', 'optimistic'])(
  'a statement uses the new versions of its locked rows: %s',
  async (mode) => {
    const { race, sql } = await start();
    await sql(`ALTER TABLE stock SET (concurrency_mode = '${mode}')`);
    for (const where of ['id = 1', 'id IN (1, 2)', "name = 'a'", 'n BETWEEN 0 AND 99', 'true'])
      expect(
        await race(ORDER, `UPDATE stock SET n = n - 1, changed = now() WHERE ${where}`),
        where,
      ).toBe('COMMIT');
    expect(await sql('SELECT n FROM stock ORDER BY id')).toBe('SELECT 2 10 12');
  },
);

it.each([
  [ORDER, '40001'],
  ['INSERT INTO orders DEFAULT VALUES', 'COMMIT'],
  ['SELECT', 'COMMIT'],
])('a restart finds a new row only with a new time, after %s', async (before, end) => {
  const { race, sql } = await start();
  const insert = `INSERT INTO stock VALUES (3, clock_timestamp())`;
  expect(await race(before, 'UPDATE stock SET changed = now(), n = n - 1', insert)).toBe(end);
  expect(await sql('SELECT FROM stock WHERE id = 3 AND changed::text < name')).toBe('SELECT 0');
});

it('a routine does not use numbers that it has fetched before a lock wait', async () => {
  const { race, sql } = await start();
  const routine = `DO $$ DECLARE number int; BEGIN
    FOR i IN 1..5 LOOP number := nextval('orders_id_seq'); END LOOP;
    PERFORM FROM stock WHERE id = 1 FOR UPDATE; INSERT INTO orders (at) VALUES (NULL); END $$`;
  expect(await race('SELECT', routine, ORDER)).toBe('COMMIT');
  expect(await sql('SELECT at IS NULL FROM orders ORDER BY id')).toBe('SELECT 2 f t');
});

it('a locking query takes the next row if the first no longer matches', async () => {
  const { race, sql } = await start();
  await sql(`CREATE TABLE seats (id int PRIMARY KEY, state text); CREATE INDEX ON seats (state, id);
    INSERT INTO seats SELECT generate_series(1, 3), 'free'`);
  const take = `UPDATE seats SET state = 'taken'
    WHERE id = (SELECT id FROM seats WHERE state = 'free' ORDER BY id LIMIT 1 FOR UPDATE)`;
  expect(await race(ORDER, take, 'SELECT', take)).toBe('COMMIT');
  expect(await sql(`SELECT id FROM seats WHERE state = 'free'`)).toBe('SELECT 1 3');
});

it('a restart uses the new versions of locked rows in every joined table and partition', async () => {
  const { race, sql } = await start();
  await sql(`CREATE TABLE part (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
    CREATE TABLE one PARTITION OF part FOR VALUES IN (1); CREATE TABLE rest PARTITION OF part DEFAULT;
    INSERT INTO part VALUES (1, 0), (2, 0)`);
  const change = 'UPDATE part SET n = n + 1';
  for (const text of ['SELECT * FROM stock JOIN part USING (id) FOR UPDATE', change])
    expect(await race(ORDER, text, 'SELECT', `UPDATE stock SET n = n + 1; ${change}`), text).toBe(
      'COMMIT',
    );
});

const NEWEST = '(SELECT max(at) FROM orders)';
const LOCKED = 'FROM stock WHERE id = 1 FOR UPDATE';
const ORDER_NOW = 'INSERT INTO orders (at) VALUES (clock_timestamp())';
const bill = (time: string): string =>
  `UPDATE stock SET changed = ${time}, name = ${NEWEST} WHERE id = 1`;

it.each([
  ['a variable', `DO $$ DECLARE t timestamptz := now(); BEGIN ${bill('t')}; END $$`],
  ['an argument', 'CALL bill(now())'],
  ['a later statement', `${bill('NULL')}; UPDATE stock SET changed = now()`],
  [
    'a locking query',
    `DO $$ DECLARE r record; BEGIN SELECT now(), ${NEWEST} INTO r ${LOCKED};
     UPDATE stock SET changed = r.now, name = r.max WHERE id = 1; END $$`,
  ],
])('a wait reveals no row that is newer than the time of %s', async (_, text) => {
  const { race, sql } = await start();
  await sql(`CREATE PROCEDURE bill(t timestamptz) LANGUAGE sql AS '${bill('t')}'`);
  expect(await race('SELECT', text, ORDER_NOW)).toBe('COMMIT');
  expect(await sql('SELECT FROM stock WHERE id = 1 AND changed >= name::timestamptz')).toBe(
    'SELECT 1',
  );
  expect(await race('SELECT now()', text, ORDER_NOW)).toBe('40001');
});

it.each(
  [
    'EXECUTE bill(now())',
    "EXECUTE bill('now')",
    `DO $$ DECLARE t timestamptz := now(); BEGIN RAISE NOTICE 'billing'; ${bill('t')}; ${ORDER_NOW}; COMMIT; END $$`,
    `DO $$ BEGIN COMMIT; ${bill('now()')}; ${ORDER_NOW}; END $$`,
  ].flatMap((text) => ['auto', 'serial'].map((mode) => [mode, text] as const)),
)('an autocommit statement gets a new time after each wait: %s, %s', async (mode, text) => {
  const { at, sql } = await start();
  await sql(`ALTER TABLE stock SET (concurrency_mode = '${mode}')`);
  await sql('ALTER TABLE stock ADD CHECK (changed IS NULL OR changed >= name::timestamptz)');
  const results = new Set<string>();
  const clients = [1, 2, 3, 1, 2, 3].map(async (node) => {
    const client = await at.connect(node);
    await client.run(`PREPARE bill AS WITH billed AS (${bill('$1')} RETURNING id)
      INSERT INTO orders (at) SELECT clock_timestamp() FROM billed`);
    for (let i = 0; i < 8; i++) results.add(await client.run(text));
  });
  await at.world.settle(Promise.all(clients));
  expect([...results]).toEqual([text.startsWith('DO') ? 'DO' : 'INSERT 0 1']);
});

it.each([
  bill("'now'"),
  bill('$1'),
  'CALL bill($1)',
  `EXPLAIN ANALYZE ${bill('$1')}`,
  `UPDATE stock SET changed = 'now' WHERE n > 0`,
])("the string 'now' is as new as the rows that a wait reveals: %s", async (text) => {
  const { at, sql } = await start();
  await sql(`CREATE PROCEDURE bill(t timestamptz) LANGUAGE sql AS '${bill('t')}'`);
  await sql(`BEGIN; UPDATE stock SET n = n + 1`);
  const client = await at.world.settle(at.connect(at.others[0]));
  const bound = async ({ session } = client) => {
    await session.parse('named', text, []);
    const now = decodeText(TIMESTAMPTZ, 'now', session.reading());
    session.bind('', 'named', [now], undefined, new Map([[0, 'now']]));
    await session.execute('', 0, true, new CollectingSink(() => session.format()));
  };
  const waiting = text.includes('$1') ? bound() : client.run(text);
  await at.world.run(100);
  await sql(`${ORDER_NOW}; INSERT INTO stock VALUES (3, 'c', 1); COMMIT`);
  await at.world.settle<unknown>(waiting);
  expect(await sql(`SELECT changed >= ${NEWEST} FROM stock WHERE id = 1`)).toBe('SELECT 1 t');
});

const REPORT = 'report AS SELECT now(), max(at) FROM orders';

it.each([
  [`CREATE TABLE ${REPORT}`, 'DROP TABLE IF EXISTS report'],
  [`CREATE MATERIALIZED VIEW ${REPORT}`, 'DROP MATERIALIZED VIEW IF EXISTS report'],
  ['REFRESH MATERIALIZED VIEW report', `CREATE MATERIALIZED VIEW IF NOT EXISTS ${REPORT}`],
])('a schema change that waits stores no rows after its time: %s', async (text, reset) => {
  const { race, sql } = await start();
  const wait = async (before: string, meanwhile: string) => {
    await sql(reset);
    return race(before, text, `${meanwhile}; ${reset}`, text);
  };
  expect(await wait('SELECT', ORDER_NOW)).toBe('COMMIT');
  expect(await sql('SELECT now >= max FROM report')).toBe('SELECT 1 t');
  expect(await wait('SELECT now()', 'SELECT')).toBe('COMMIT');
  expect(await wait('SELECT now()', ORDER_NOW)).toBe('40001');
});

it('a restart reports a conflict if only newer rows violate a constraint', async () => {
  const { race, sql } = await start();
  await sql('ALTER TABLE stock ADD CHECK (changed IS NULL OR changed >= name::timestamptz)');
  expect(await race(ORDER, bill('now()').replace('id = 1', 'id < 2'), ORDER_NOW)).toBe('40001');
});

it.each([
  'TRUNCATE orders RESTART IDENTITY',
  'ALTER SEQUENCE orders_id_seq RENAME TO old; CREATE SEQUENCE orders_id_seq',
])('a dump reads a sequence that covers its rows after %s', async (migration) => {
  const { race, sql } = await start();
  await sql('INSERT INTO orders (at) VALUES (NULL), (NULL)');
  const dump = `LOCK orders IN ACCESS SHARE MODE; DO $$ BEGIN
    ASSERT (SELECT last_value FROM orders_id_seq) >= (SELECT max(id) FROM orders); END $$`;
  const listTables = 'SET TRANSACTION READ ONLY; SELECT FROM pg_class';
  expect(await race(listTables, dump, migration, 'LOCK orders')).toBe('COMMIT');
});

it('a waiting change is checked if a stable function reads beside a volatile one', async () => {
  const { race, sql } = await start();
  await sql(`CREATE FUNCTION counted() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN count(*) FROM orders; END';
    CREATE FUNCTION zero() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 0; END'`);
  const update = 'UPDATE stock SET n = counted() + zero(), changed = now() WHERE id = 1';
  expect(await race('SELECT now()', update, ORDER)).toBe('40001');
});
