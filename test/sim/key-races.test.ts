/** Tests that the later of two transactions that race for a key gets PostgreSQL's error, where it can catch it. */
import { beforeAll, describe, expect, it } from 'vitest';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const SCHEMA = `
  CREATE TABLE shelf (id int PRIMARY KEY, code text UNIQUE, n int);
  CREATE TABLE book (id int PRIMARY KEY, shelf int REFERENCES shelf, code text REFERENCES shelf (code));
  CREATE TABLE label (shelf int REFERENCES shelf ON DELETE CASCADE);
  CREATE TABLE loan (shelf int REFERENCES shelf INITIALLY DEFERRED);
  CREATE TABLE tag (id int PRIMARY KEY, name text UNIQUE);
  CREATE TABLE seat (id int PRIMARY KEY, place int UNIQUE DEFERRABLE);
  CREATE TABLE wide (id int PRIMARY KEY, n int UNIQUE);
  CREATE TABLE work (id int PRIMARY KEY, n int);
  INSERT INTO wide SELECT i, i FROM generate_series(1, 300) i;
  INSERT INTO work VALUES (1, 0);
  CREATE FUNCTION attempt(command text) RETURNS text LANGUAGE plpgsql AS $$
  BEGIN
    EXECUTE command;
    RETURN 'ok';
  EXCEPTION WHEN unique_violation OR foreign_key_violation THEN RETURN SQLSTATE;
  END $$`;
const RESET = `
  DELETE FROM loan; DELETE FROM book; DELETE FROM shelf; DELETE FROM tag; DELETE FROM seat; DELETE FROM wide WHERE id = 0;
  INSERT INTO shelf VALUES (1, 'a', 0), (2, 'b', 0);
  INSERT INTO book VALUES (1, 2, NULL);
  INSERT INTO tag VALUES (1, 'a'), (2, 'b')`;
const OPEN = ['BEGIN', 'UPDATE work SET n = n + 1 WHERE id = 1'];

const NEW_TAG = "INSERT INTO tag VALUES (9, 'x')";
const RENAME = "UPDATE tag SET name = 'x' WHERE id = 1";
const MERGE = 'MERGE INTO tag USING (VALUES (1), (3)) v (id) ON tag.id = v.id WHEN';
const NEW_BOOK = 'INSERT INTO book VALUES (9, 1)';
const DROP_SHELF = 'DELETE FROM shelf WHERE id = 1';

type Race = readonly [first: string, second: string, state: string];

const bothOrders = (one: string, other: string, state: string): Race[] => [
  [one, other, state],
  [other, one, state],
];

const RACES: readonly Race[] = [
  ...[
    RENAME,
    "UPDATE tag SET name = 'x' WHERE id < 2",
    'UPDATE tag SET id = 9 WHERE id = 1',
    "INSERT INTO tag VALUES (3, 'c'), (4, 'x')",
  ].flatMap((other) => bothOrders(NEW_TAG, other, '23505')),
  ...[
    "INSERT INTO tag VALUES (3, 'x') ON CONFLICT (id) DO NOTHING",
    "INSERT INTO tag VALUES (1, 'c') ON CONFLICT (id) DO UPDATE SET name = 'x'",
    "INSERT INTO tag VALUES (3, 'c'), (4, 'x') ON CONFLICT (id) DO UPDATE SET name = excluded.name",
    `${MERGE} MATCHED THEN UPDATE SET name = 'x'`,
    `${MERGE} NOT MATCHED THEN INSERT VALUES (v.id, 'x')`,
  ].map((second): Race => [NEW_TAG, second, '23505']),
  ['INSERT INTO wide VALUES (0, -290)', 'UPDATE wide SET n = -n WHERE id > 0', '23505'],
  ['INSERT INTO seat VALUES (1, 1)', 'INSERT INTO seat VALUES (2, 1)', '23505'],
  ...bothOrders(NEW_BOOK, DROP_SHELF, '23503'),
  ...bothOrders(
    'UPDATE book SET shelf = 1 WHERE id = 1',
    'UPDATE shelf SET id = 3 WHERE id < 2',
    '23503',
  ),
  ...bothOrders(
    "INSERT INTO book VALUES (8, 2, 'b'), (9, 2, 'a')",
    "UPDATE shelf SET code = 'c' WHERE id = 1",
    '23503',
  ),
];

const LAYOUTS: readonly [string, Partial<NodeSettings>, readonly string[]][] = [
  ['one range', {}, []],
  ['several ranges with optimistic locks', { contentionOff: ['lock-history'] }, ['book', 'tag']],
];

describe.each(LAYOUTS)('in %s', (_, settings, splitTables) => {
  let at: Setting;
  let one: Client;
  let rival: Client;
  let third: Client;

  beforeAll(async () => {
    at = await Setting.start(5, settings);
    one = await at.world.settle(at.connect(at.others[0]));
    rival = await at.world.settle(at.connect(at.others[1]));
    third = await at.world.settle(at.connect(at.leader));
    const splits = splitTables.map((table) => `ALTER TABLE ${table} SPLIT AT VALUES (0)`);
    await succeed(one, [SCHEMA, ...splits]);
  });

  async function succeed(client: Client, texts: readonly string[]): Promise<void> {
    for (const output of await at.all(client, texts)) expect(output).toMatch(/^[A-Z]{2}/);
  }

  async function reset(): Promise<void> {
    await at.all(one, ['ROLLBACK']);
    await succeed(rival, ['ROLLBACK', RESET]);
  }

  /** Runs a statement that must wait until the rival has run `ending`. */
  async function waiting(text: string, ending = ['COMMIT']): Promise<string> {
    await at.world.run(10);
    let output: string | undefined;
    const running = one.run(text).then((result) => (output = result));
    await at.world.run(60);
    expect(output).toBeUndefined();
    await succeed(rival, ending);
    return at.world.settle(running);
  }

  it.each(RACES)('%s makes %s fail with %s', async (first, second, state) => {
    const recover = async (): Promise<void> => {
      expect(await at.all(one, ['ROLLBACK TO s', 'COMMIT'])).toEqual(['ROLLBACK', 'COMMIT']);
      await reset();
    };
    await reset();
    await succeed(rival, ['BEGIN', first]);
    await succeed(one, [...OPEN, 'SAVEPOINT s']);
    expect(await waiting(second), 'an open rival').toBe(state);
    await recover();

    await succeed(one, [...OPEN, 'SAVEPOINT s']);
    await succeed(rival, [first]);
    expect(await at.all(one, [second]), 'a commit after the snapshot').toEqual([state]);
    await recover();

    await succeed(rival, ['BEGIN', first]);
    await succeed(one, OPEN);
    expect(await waiting(`SELECT attempt($$${second}$$)`), 'a handler').toBe(`SELECT 1 ${state}`);
    expect(await at.all(one, ['COMMIT'])).toEqual(['COMMIT']);
  });

  it.each<Race>([
    [NEW_TAG, RENAME, '23505'],
    [NEW_TAG, "INSERT INTO tag VALUES (3, 'c'), (4, 'x')", '23505'],
    [DROP_SHELF, 'INSERT INTO book VALUES (8, 2), (9, 1)', '23503'],
    ...bothOrders(NEW_BOOK, DROP_SHELF, '23503'),
  ])('%s makes %s wait in autocommit mode', async (first, second, state) => {
    await reset();
    await succeed(rival, ['BEGIN', first]);
    expect(await waiting(second)).toBe(state);
    await reset();
    await succeed(rival, ['BEGIN', 'SAVEPOINT s', first]);
    expect(await waiting(second, ['ROLLBACK TO s'])).toMatch(/^[A-Z]+ [0 ]*[12]$/);
  });

  it('a block without a savepoint gets the violation at COMMIT only if it is not sealed', async () => {
    await reset();
    await succeed(rival, ['BEGIN', DROP_SHELF]);
    await succeed(one, OPEN);
    expect(await waiting(NEW_BOOK)).toBe('23503');
    await reset();
    await succeed(rival, ['BEGIN', DROP_SHELF]);
    await succeed(one, [...OPEN.with(0, 'BEGIN ISOLATION LEVEL SERIALIZABLE'), NEW_BOOK]);
    expect(await waiting('COMMIT')).toBe('23503');
  });

  it('a waiting deletion lets the rival update the parent, and cascades to its child', async () => {
    await reset();
    await succeed(rival, ['BEGIN', 'INSERT INTO label VALUES (1)']);
    await succeed(one, [...OPEN, 'SAVEPOINT s']);
    const ending = ['UPDATE shelf SET n = 7 WHERE id = 1', 'COMMIT'];
    expect(await waiting(`${DROP_SHELF} RETURNING n`, ending)).toBe('DELETE 1 7');
    expect(await at.all(one, ['COMMIT', 'TABLE label'])).toEqual(['COMMIT', 'SELECT 0']);
  });

  it.each<Race>([
    ...bothOrders('INSERT INTO loan VALUES (1)', DROP_SHELF, '23503'),
    [`SAVEPOINT r; ${RENAME}; ROLLBACK TO r; RELEASE r; ${NEW_BOOK}`, DROP_SHELF, '23503'],
  ])('%s makes %s wait with immediate constraints', async (first, second, state) => {
    await reset();
    await succeed(rival, ['BEGIN', 'SET CONSTRAINTS ALL IMMEDIATE', first]);
    await succeed(one, [...OPEN, 'SET CONSTRAINTS ALL IMMEDIATE', 'SAVEPOINT s']);
    expect(await waiting(second)).toBe(state);
  });

  it.each([
    ['is open', 'SELECT'],
    ['has committed', 'COMMIT'],
  ])('a waiting deletion lets a second child pass when the first %s', async (_name, step) => {
    await reset();
    await succeed(rival, ['BEGIN', NEW_BOOK]);
    await succeed(one, [...OPEN, 'SAVEPOINT s']);
    const deleting = one.run(DROP_SHELF);
    await at.world.run(60);
    await succeed(third, [
      "BEGIN; SET LOCAL lock_timeout = '20ms'",
      'UPDATE shelf SET n = 1 WHERE id = 1',
    ]);
    await succeed(rival, [step]);
    await at.world.run(60);
    await succeed(third, ['INSERT INTO book VALUES (8, 1)', 'COMMIT']);
    await succeed(rival, ['COMMIT']);
    expect(await at.world.settle(deleting)).toBe('23503');
  });

  it('a child blocks a deletion after its transaction has released locks for a wait', async () => {
    await reset();
    await succeed(third, ['INSERT INTO shelf VALUES (3)', 'BEGIN', NEW_BOOK]);
    await succeed(rival, ['BEGIN', 'SAVEPOINT s']);
    const deleting = rival.run(DROP_SHELF);
    await at.world.run(60);
    await succeed(third, ['ROLLBACK']);
    expect(await at.world.settle(deleting)).toBe('DELETE 1');
    await succeed(rival, ['RELEASE s', 'INSERT INTO book VALUES (8, 3)']);
    await succeed(one, ['BEGIN', 'SAVEPOINT s']);
    expect(await waiting('DELETE FROM shelf WHERE id = 3')).toBe('23503');
  });

  it.each([
    ['SELECT FROM job WHERE id = 1', 'SELECT 0'],
    ['INSERT INTO job VALUES (1)', 'INSERT 0 1'],
  ])('%s passes a reservation whose holder waits for its advisory lock', async (text, tag) => {
    await reset();
    const lock = 'SELECT pg_advisory_xact_lock(1)';
    await succeed(rival, ['DROP TABLE IF EXISTS job', 'CREATE TABLE job (id int PRIMARY KEY)']);
    await succeed(rival, ["BEGIN; SET LOCAL statement_timeout = '800ms'", lock]);
    await succeed(one, ['BEGIN', 'SELECT id FROM job WHERE id = 1']);
    const locking = one.run(lock);
    expect(await at.all(rival, [text, 'COMMIT'])).toEqual([tag, 'COMMIT']);
    expect(await at.world.settle(locking)).toMatch(/^SELECT 1/);
  });

  it('a child blocks neither other children nor writers that keep the key', async () => {
    await reset();
    await succeed(one, ['BEGIN', 'SAVEPOINT s', NEW_BOOK]);
    await succeed(rival, [
      "BEGIN; SET LOCAL lock_timeout = '100ms'; SAVEPOINT s",
      'INSERT INTO book VALUES (8, 1)',
      "UPDATE shelf SET id = 1, code = 'a', n = 1 WHERE id = 1",
      'LOCK TABLE shelf IN SHARE MODE',
      'COMMIT',
    ]);
    expect(
      await at.all(rival, [`SET LOCAL lock_timeout = '100ms'; DELETE FROM book; ${DROP_SHELF}`]),
    ).toEqual(['55P03']);
    expect(await at.all(one, ['COMMIT'])).toEqual(['COMMIT']);
  });

  it.each(['LIMIT 21', 'FOR UPDATE'])(
    'the first race to create a row waits at its SELECT %s',
    async (clause) => {
      await reset();
      const table = `word${clause.length}`;
      const find = (name: string): string =>
        `SELECT id FROM ${table} WHERE name = '${name}' ${clause}`;
      await succeed(one, [
        `CREATE TABLE ${table} (LIKE tag INCLUDING ALL); INSERT INTO ${table} TABLE tag`,
      ]);
      for (const client of [one, rival]) await succeed(client, ['BEGIN', find('a'), 'COMMIT']);
      await succeed(rival, ['BEGIN', find('x')]);
      await succeed(one, ['BEGIN']);
      expect(await waiting(find('x'), [`INSERT INTO ${table} VALUES (9, 'x')`, 'COMMIT'])).toBe(
        'SELECT 1 9',
      );
    },
  );

  it('a lookup whose misses lead to no write stops reserving', async () => {
    await reset();
    await succeed(one, ['CREATE TABLE ban (id int PRIMARY KEY)']);
    const areDone: boolean[] = [];
    for (let id = 0; id < 4; id++) {
      await succeed(one, ['BEGIN', `SELECT FROM ban WHERE id = ${id}`]);
      await at.world.run(10);
      let isDone = false;
      const inserting = rival.run(`INSERT INTO ban VALUES (${id})`).then(() => (isDone = true));
      await at.world.run(100);
      areDone.push(isDone);
      await succeed(one, ['COMMIT']);
      await at.world.settle(inserting);
    }
    expect(areDone).toEqual([false, true, true, true]);
  });

  it('the hint does not recommend a locking clause that the read has', async () => {
    await reset();
    const read = "SELECT id FROM tag WHERE name = 'x' FOR UPDATE";
    await succeed(one, ['BEGIN', 'SET LOCAL read_reservations = off', read]);
    await succeed(rival, [NEW_TAG]);
    const sink = new CollectingSink(() => one.session.format());
    const failing = (async () => one.session.simpleQuery(`${RENAME}; COMMIT`, sink))().catch(
      (error: unknown) => error,
    );
    expect(await at.world.settle(failing)).toHaveProperty(
      'hint',
      expect.stringMatching(/^A statement locks only/),
    );
  });
});
