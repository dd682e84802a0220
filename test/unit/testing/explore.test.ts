/**
 * Tests `explore`: which bugs it finds, how it reports them, and that nondeterministic values cause no false reports.
 */
import { describe, expect, it } from 'vitest';
import { withBroken } from '../../../src/app/sim/mutants.ts';
import type { Transaction } from '../../../src/testing/explore/history.ts';
import { findSerialOrder } from '../../../src/testing/explore/serial-order.ts';
import type {
  ExploreOptions,
  Queryable,
  Scenario,
  TestPool,
  Transactional,
} from '../../../src/testing/index.ts';
import { ExploreError, explore } from '../../../src/testing/index.ts';

const CALM = { nodes: 1, faults: false };

const setup = (db: Queryable): Promise<unknown> =>
  db.query(`CREATE TABLE counters (id int PRIMARY KEY, n int); INSERT INTO counters VALUES (1, 0), (2, 0);
    CREATE TABLE log (id serial PRIMARY KEY, at timestamptz DEFAULT now(), note text UNIQUE)`);

const copy = (from: number, to: number) => async (db: Queryable) => {
  const { rows } = await db.query<{ n: number }>('SELECT n FROM counters WHERE id = $1', [from]);
  await db.query('UPDATE counters SET n = $2 WHERE id = $1', [to, rows[0]!.n + 1]);
};

async function found(scenario: Scenario, options: ExploreOptions): Promise<ExploreError> {
  const error = await explore(scenario, options).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ExploreError);
  return error as ExploreError;
}

const linesOf = ({ message }: Error): string[] =>
  message.split('\n').filter((line) => /^ +\d+\./.test(line));

it('reports a lost update without the uninvolved clients, and reproduces it from its seed', async () => {
  const count = copy(1, 1);
  const scenario: Scenario = {
    setup,
    clients: { a: count, b: count, reader: (db) => db.query('TABLE counters') },
    invariant: async (db, { a, b }) => {
      const done = [a, b].filter((outcome) => outcome?.status === 'fulfilled').length;
      return (
        (await db.query('SELECT FROM counters WHERE id = 1 AND n >= $1', [done])).rowCount === 1
      );
    },
  };
  const error = await found(scenario, CALM);
  expect(error.kind).toBe('invariant');
  expect(linesOf(error).map((line) => line.replace(/^.*?\. [ab] +/, ''))).toEqual([
    'SELECT n FROM counters WHERE id = $1 [1]  → { n: 0 }',
    'SELECT n FROM counters WHERE id = $1 [1]  → { n: 0 }',
    'UPDATE counters SET n = $2 WHERE id = $1 [1, 1]  → 1 row',
    'UPDATE counters SET n = $2 WHERE id = $1 [1, 1]  → 1 row',
  ]);
  expect((await found(scenario, { ...CALM, seeds: [error.seed] })).message).toBe(error.message);
});

it('reports a client that throws, and one that never finishes', async () => {
  const note = async (db: Queryable): Promise<void> => {
    if ((await db.query('TABLE log')).rowCount === 0)
      await db.query("INSERT INTO log (note) VALUES ('x')");
  };
  const thrown = await found({ setup, clients: { a: note, b: note } }, CALM);
  expect(thrown).toMatchObject({ kind: 'client', cause: { code: '23505' } });
  const stuck = await found({ clients: { a: (db) => db.query('SELECT pg_sleep(1e6)') } }, CALM);
  expect(stuck.kind).toBe('stuck');
});

it('interleaves the sessions of one client, reproducibly', async () => {
  const inSession = async (db: TestPool): Promise<void> => {
    const session = await db.connect();
    await copy(1, 1)(session).finally(() => session.release());
  };
  const scenario: Scenario = {
    setup,
    clients: { a: (db) => Promise.all([inSession(db), inSession(db)]) },
    invariant: async (db) => (await db.query('SELECT FROM counters WHERE n = 2')).rowCount === 1,
  };
  const error = await found(scenario, CALM);
  expect(linesOf(error).map((line) => line.trim().split(/ +/, 3).join(' '))).toEqual([
    '1. a SELECT',
    '2. a/2 SELECT',
    '3. a UPDATE',
    '4. a/2 UPDATE',
  ]);
  expect((await found(scenario, { ...CALM, seeds: [error.seed] })).message).toBe(error.message);
});

describe('strict serializability', () => {
  const crosswise: Scenario = {
    setup,
    clients: { a: (db) => db.transaction(copy(1, 2)), b: (db) => db.transaction(copy(2, 1)) },
  };

  it('holds under faults, is deterministic per seed, and fails when a protocol rule is broken', async () => {
    const ends: unknown[] = [];
    const invariant = async (db: Queryable): Promise<unknown> =>
      ends.push((await db.query('SELECT clock_timestamp()::text, random()')).rows);
    const seeds = [1, 2, 3, 4, 3, 2, 1];
    expect(await explore({ ...crosswise, invariant }, { seeds })).toEqual({
      seeds: 7,
      undecided: [],
    });
    expect(ends).toEqual(ends.toReversed());
    // Reservations or seals would run the two clients in turn, and leave nothing for validation to catch.
    const unreserved = async (db: Queryable): Promise<void> => {
      await setup(db);
      await db.query('ALTER ROLE ALL SET read_reservations = off');
      await db.query('ALTER ROLE ALL SET default_transaction_isolation = serializable');
    };
    const error = await withBroken('TXN-7', () => found({ ...crosswise, setup: unreserved }, CALM));
    expect(error.kind).toBe('serializability');
  });

  it('is reported as undecided, not violated, when results depend on the clock', async () => {
    const hidden =
      "CREATE FUNCTION tick() RETURNS text LANGUAGE sql AS 'SELECT clock_timestamp()::text'";
    const scenario: Scenario = {
      setup: (db) => db.query(hidden),
      clients: { a: (db) => db.query('SELECT tick()') },
    };
    expect(await explore(scenario, { ...CALM, seeds: [1] })).toEqual({ seeds: 1, undecided: [1] });
  });

  it('is still decided when columns have nondeterministic defaults', async () => {
    const insert = (db: Transactional): Promise<unknown> =>
      db.query('INSERT INTO log DEFAULT VALUES RETURNING *');
    expect(
      (await explore({ setup, clients: { a: insert, b: insert } }, { seeds: 2 })).undecided,
    ).toEqual([]);
  });

  it('tries every order that real time allows, with and without transactions of unknown outcome', async () => {
    const spans = { a: [0, 3], b: [1, 2], c: [4, 5], u: [4, Infinity] } as const;
    const names = new Map<Transaction, string>(
      Object.entries(spans).map(([name, [begin, end]]) => [{ exchanges: [], begin, end }, name]),
    );
    const tried: string[] = [];
    const result = await findSerialOrder([...names.keys()], (order) => {
      tried.push(order.map((each) => names.get(each)).join(''));
      return Promise.resolve(order.length);
    });
    expect([result, ...tried]).toEqual(['none', 'bac', 'bacu', 'bauc', 'abc', 'abcu', 'abuc']);
  });
});

it('rejects invalid scenarios and options', async () => {
  const clients = { a: () => Promise.resolve() };
  await expect(explore({ clients: {} })).rejects.toThrow(
    'clients must be an object of named functions',
  );
  await expect(explore({ clients, check: 1 } as never)).rejects.toThrow('unknown option "check"');
  await expect(explore({ clients }, { seeds: 0 })).rejects.toThrow('seeds must be an integer');
  await expect(explore({ clients }, { seeds: [0.5] })).rejects.toThrow('a seed must be an integer');
  await expect(explore({ clients, setup: (db) => db.query('nonsense') })).rejects.toMatchObject({
    code: '42601',
  });
});
