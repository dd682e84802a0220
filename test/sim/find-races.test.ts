/** Tests `findRaces`. test/e2e/races.test.ts confirms the scenarios' expectations on PostgreSQL. */
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Cluster, KnownRace } from '../../src/testing/index.ts';
import { createCluster } from '../../src/testing/index.ts';
import type { RaceScenario } from '../support/race-scenarios.ts';
import { RACE_ROWS, RACE_SCENARIOS, RACE_SCHEMA, playClient } from '../support/race-scenarios.ts';

const LOST_UPDATE = must(RACE_SCENARIOS[0]);
let base: Cluster;

beforeAll(async () => {
  base = await createCluster({ time: 'virtual' });
  await base.query(`${RACE_SCHEMA}; ${RACE_ROWS}`);
});
afterAll(() => base.close());

async function play(scenario: RaceScenario, pools: readonly pg.Pool[]): Promise<void> {
  const sessions = await Promise.all(pools.map((pool) => pool.connect()));
  const failures = await Promise.all(
    sessions.map((session, i) =>
      playClient(
        scenario,
        i,
        async (text, ...values) => (await session.query(text, values)).rows as never,
      ),
    ),
  );
  for (const session of sessions) session.release();
  expect(failures.filter((code) => code !== undefined && code !== '40001')).toEqual([]);
}

describe.each(RACE_SCENARIOS)('$name', (scenario) => {
  it(`gives ${scenario.race ?? 'no race'}, on one node and on two, before and after learning`, async () => {
    const db = await base.fork();
    for (const nodes of [
      [1, 1],
      [2, 3],
      [3, 1],
      [1, 1],
    ]) {
      const races = await db.findRaces(
        () =>
          play(
            scenario,
            nodes.map((node) => db.node(node)),
          ),
        { known: scenario.known ?? [] },
      );
      const shown = `nodes ${nodes.join()}\n${races.map(({ message }) => message).join('\n')}`;
      expect(
        races.map(({ kind }) => kind),
        shown,
      ).toEqual(scenario.race === undefined ? [] : [scenario.race]);
      await db.query(RACE_ROWS);
    }
    await db.close();
  });
});

it("names both statements and the row, also for a driver's sessions", async () => {
  const db = await base.fork();
  const pool = new pg.Pool({ connectionString: db.url });
  const races = await db.findRaces(() => play(LOST_UPDATE, [pool, pool, pool, pool, pool]));
  await pool.end();
  expect(races).toEqual([
    {
      kind: 'lost update',
      table: 'counters',
      row: { id: '1', n: expect.stringMatching(/^[1-5]$/), version: '0', note: '' },
      columns: ['n'],
      read: 'SELECT n FROM counters WHERE id = 1',
      write: 'UPDATE counters SET n = $1 WHERE id = 1',
      concurrentWrite: 'UPDATE counters SET n = $1 WHERE id = 1',
      message: expect.stringContaining(
        'lost update in table "counters", at the row (id, n, version, note)=(1, ',
      ),
    },
  ]);
});

it('names the statements of a function that runs in autocommit mode', async () => {
  const db = await base.fork();
  const sessions = await Promise.all([db.connect(), db.connect()]);
  const races = await db.findRaces(() =>
    Promise.all(sessions.map((each) => each.query('SELECT bump()'))),
  );
  expect(races).toMatchObject([
    {
      kind: 'lost update',
      read: expect.stringMatching(/^SELECT n .*FROM counters/),
      write: expect.stringMatching(/^UPDATE counters/),
    },
  ]);
});

it('reports nothing for transactions that do not overlap, or that ran before the call', async () => {
  const db = await base.fork();
  await play(LOST_UPDATE, [db, db]);
  expect(
    await db.findRaces(() => play(LOST_UPDATE, [db]).then(() => play(LOST_UPDATE, [db]))),
  ).toEqual([]);
});

it('finds a race although the pool must first open the second connection', async () => {
  const db = await base.fork();
  const pool = new pg.Pool({ connectionString: db.url });
  for (const each of [db, pool]) {
    await each.query('SELECT 1');
    expect(
      await db.findRaces(() => Promise.all([play(LOST_UPDATE, [each]), play(LOST_UPDATE, [each])])),
    ).toHaveLength(1);
  }
  await pool.end();
});

it('throws beyond its limits, which a transaction that runs alone does not count against', async () => {
  const db = await base.fork();
  const other = await db.connect();
  const loop = (count: number, text: string) =>
    db.query(`DO $$ BEGIN FOR i IN 1..${count} LOOP ${text}; END LOOP; END $$`);
  const beside = (work: () => Promise<unknown>) =>
    other
      .query(`BEGIN; SELECT FROM rooms`)
      .then(work)
      .finally(() => other.query('COMMIT'));
  const updates = () => loop(1600, 'UPDATE counters SET n = i WHERE id = 1');
  expect(await db.findRaces(updates)).toEqual([]);
  await expect(db.findRaces(() => beside(updates))).rejects.toThrow('comparisons');
  const scans = () =>
    loop(2000, `PERFORM ${Array(50).fill('(SELECT id FROM rooms WHERE id = 1)').join()}`);
  await expect(db.findRaces(() => beside(scans))).rejects.toThrow('more than 100000 statements');
});

it.each([
  ['a condition', "SELECT FROM counters WHERE note = repeat('x', 1 << 17)"],
  ['a statement', `DO $$ BEGIN PERFORM '${'x'.repeat(1 << 17)}' FROM rooms; END $$`],
  ['rows', "INSERT INTO jobs SELECT i, repeat('x', 1000) FROM generate_series(3, 130) i"],
])('throws if %s of 128 kB would exceed its memory limit', async (_, text) => {
  const db = await base.fork();
  const [session, other] = await Promise.all([db.connect(), db.connect()]);
  const nearlyFull = "SELECT FROM counters WHERE note = repeat('x', (4 << 20) - 6000);".repeat(16);
  const run = (last: string) => session.query(`BEGIN; ${nearlyFull} ${last}; ROLLBACK`);
  const beside = (last: string) =>
    other
      .query('BEGIN; SELECT FROM rooms')
      .then(() => run(last))
      .finally(() => other.query('COMMIT'));
  await expect(db.findRaces(() => beside(text))).rejects.toThrow('more than 64 MB');
  expect(await db.findRaces(() => run(text).then(() => beside('')))).toEqual([]);
  await db.close();
});

it('reports nothing for a reader that has not seen the write', async () => {
  const db = await base.fork();
  const reader = await db.connect();
  await db.query("ALTER TABLE counters SET (concurrency_mode = 'locking')");
  const races = await db.findRaces(async () => {
    await reader.query('BEGIN');
    await reader.query('SELECT n FROM counters WHERE id = 1');
    await play(LOST_UPDATE, [db]);
    await reader.query('COMMIT');
  });
  expect(races).toEqual([]);
});

it('compares two statements that insert many rows', async () => {
  const db = await base.fork();
  const fill = (sql: (text: string) => Promise<unknown>) =>
    sql(
      'INSERT INTO bookings SELECT 1, i FROM generate_series(1, 1000) i WHERE NOT EXISTS (SELECT FROM bookings)',
    );
  const races = await db.findRaces(() => play({ ...LOST_UPDATE, first: fill }, [db, db]));
  expect(races).toMatchObject([{ kind: 'check-then-insert' }]);
});

describe('a column with the time of the last change', () => {
  /** Runs two transactions that read a row and then assign to it. `$1` is the process's current time. */
  async function racesOf(type: string, read: string, ...sets: string[]): Promise<string[]> {
    const db = await base.fork();
    await db.query(`CREATE TABLE cards (id int PRIMARY KEY, a int, b int, at ${type});
      INSERT INTO cards VALUES (1, 0, 0, '2020-01-01')`);
    const edit = (set: string) =>
      db.transaction(async (tx) => {
        await tx.query(read);
        await tx.query(
          `UPDATE cards SET ${set} WHERE id = 1`,
          set.includes('$1') ? [new Date()] : [],
        );
      });
    const races = await db.findRaces(() => Promise.all(sets.map(edit)));
    await db.close();
    for (const { columns, message } of races)
      expect(message).toContain(`columns:       ${columns.join(', ')}\n`);
    return races.map(({ kind, columns }) => `${kind}: ${columns.join()}`);
  }
  const ALL = 'SELECT * FROM cards WHERE id = 1';

  it.each([
    ['timestamptz', '$1'],
    ['timestamp', 'clock_timestamp()'],
  ])('is no lost update as a %s that receives %s', async (type, now) => {
    const [atomic, constant] = [`a = a + 1, at = ${now}`, `a = 5, at = ${now}`];
    expect(await racesOf(type, ALL, atomic, atomic)).toEqual(['stale read: a,at']);
    expect(await racesOf(type, ALL, constant, constant.replace('5', '6'))).toEqual([
      'lost update: a',
    ]);
    expect(await racesOf(type, ALL, constant, `b = 5, at = ${now}`)).toEqual([
      expect.stringMatching(/^stale read: [ab](,at)?$/),
    ]);
    expect(await racesOf(type, 'SELECT id, b FROM cards', atomic, atomic)).toEqual([]);
  });

  it('need not be read again under the lock', async () => {
    const read = `${ALL}; SELECT a FROM cards WHERE id = 1 FOR UPDATE`;
    expect(await racesOf('timestamptz', read, 'a = 5, at = $1', 'a = 6, at = $1')).toEqual([
      expect.stringMatching(/^stale read: a/),
    ]);
  });

  it.each(['now()', "now() + interval '1 hour'"])(
    'is a stale read if nothing else changes, and it receives %s',
    async (time) => {
      const set = `at = ${time}`;
      expect(await racesOf('timestamptz', ALL, set, set)).toEqual(['stale read: at']);
    },
  );
});

it('finds the read skew of a READ ONLY transaction, which is no copy of the writer', async () => {
  const db = await base.fork();
  const reader = await db.connect();
  const [first, second] = [1, 2].map((id) => `SELECT n FROM counters WHERE id = ${id}`);
  const beside = (last: string) =>
    db.findRaces(async () => {
      await reader.query(`BEGIN READ ONLY; ${first}`);
      await db.query('UPDATE counters SET n = n + 1');
      await reader.query(`${last}; COMMIT`);
    });
  const races = await beside(must(second));
  expect(races).toMatchObject([{ kind: 'read skew', read: first, write: second, columns: ['n'] }]);
  expect(races[0]?.message).toContain(`the first one reads:    ${second}`);
  expect(await beside('SELECT note FROM counters')).toEqual([]);
  const afterWriter = async () => {
    await reader.query('BEGIN READ ONLY');
    await play(LOST_UPDATE, [db]);
    await reader.query(`${first}; COMMIT`);
  };
  expect(await db.findRaces(afterWriter)).toEqual([]);
  await db.close();
});

it('calls an edit of another column a stale read, also if that edit has failed', async () => {
  const db = await base.fork();
  const [one, other] = await Promise.all([db.connect(), db.connect()]);
  const races = await db.findRaces(async () => {
    for (const each of [one, other]) await each.query('BEGIN; SELECT * FROM counters WHERE id = 1');
    await other.query('UPDATE counters SET n = 1 WHERE id = 1; COMMIT');
    const edit = one.query("UPDATE counters SET note = 'a' WHERE id = 1");
    await expect(edit).rejects.toMatchObject({ code: '40001' });
    await one.query('ROLLBACK');
  });
  expect(races).toMatchObject([{ kind: 'stale read', columns: ['n'] }]);
  await db.close();
});

it('omits large values from the row', async () => {
  const db = await base.fork();
  await db.query(
    "UPDATE counters SET note = (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 999) i)",
  );
  const [race] = await db.findRaces(() => play(LOST_UPDATE, [db, db]));
  expect(Object.keys(must(race).row)).toEqual(['id', 'n', 'version']);
});

it('leaves out a known race only if all its given fields match', async () => {
  const db = await base.fork();
  const count = async (...known: KnownRace[]) =>
    (await db.findRaces(() => play(LOST_UPDATE, [db, db]), { known })).length;
  expect(await count({ table: 'jobs' }, { kind: 'lost update', columns: ['n'] })).toBe(0);
  expect(await count({ write: 'UPDATE counters SET n = $1 WHERE id = 1' })).toBe(0);
  expect(await count({ kind: 'write skew', table: 'counters' })).toBe(1);
  expect(await count({ columns: ['note'] }, { columns: ['n', 'note'] }, { columns: [] })).toBe(1);
  await expect(count({})).rejects.toThrow('would accept every race');
  await expect(count({ tabel: 'jobs' } as never)).rejects.toThrow('unknown option "tabel"');
  await expect(count({ columns: 'n' } as never)).rejects.toThrow('columns must be an array');
  await expect(db.findRaces(count, { known: {} as never })).rejects.toThrow(
    'known must be an array',
  );
  await db.close();
});

it('throws if it has watched nothing', async () => {
  const parent = await base.fork();
  const db = await parent.fork();
  const session = await db.connect();
  const nothing = 'findRaces saw no transaction';
  await expect(parent.findRaces(() => play(LOST_UPDATE, [db, db]))).rejects.toThrow(nothing);
  expect(await db.findRaces(() => db.query('BEGIN READ ONLY; TABLE rooms; COMMIT'))).toEqual([]);
  await expect(db.findRaces(() => undefined)).rejects.toThrow(nothing);
  await session.query('BEGIN; TABLE rooms');
  await expect(db.findRaces(() => session.query('TABLE jobs; COMMIT'))).rejects.toThrow(nothing);
  await db.close();
  await parent.close();
});

it('throws if no transaction has committed', async () => {
  const db = await base.fork();
  const misspelled = () =>
    db.transaction(async (tx) => {
      await tx.query('SELECT n FROM counters WHERE id = 1');
      await tx.query('UPDATE counters SET m = 1');
    });
  await expect(
    db.findRaces(() => Promise.allSettled([misspelled(), misspelled(), db.query('BEGIN; COMMIT')])),
  ).rejects.toThrow('findRaces saw no transaction commit');
  await db.close();
});

it('does not take a chained transaction for one that has asked for SERIALIZABLE', async () => {
  const db = await base.fork();
  const sessions = [await db.connect(), await db.connect()];
  const races = await db.findRaces(async () => {
    for (const each of sessions) await each.query('BEGIN; COMMIT AND CHAIN');
    await Promise.allSettled(
      sessions.map(async (each) => {
        const { rows } = await each.query('SELECT n FROM counters WHERE id = 1');
        await each.query(`UPDATE counters SET n = ${Number(rows[0]?.n) + 1} WHERE id = 1`);
        await each.query('COMMIT');
      }),
    );
  });
  expect(races.map(({ kind }) => kind)).toEqual(['lost update']);
  await db.close();
});

it('reports nothing for a version check that has failed after a delete', async () => {
  const db = await base.fork();
  const session = await db.connect();
  const races = await db.findRaces(async () => {
    await session.query('BEGIN; SELECT * FROM counters WHERE id = 1');
    await db.query('DELETE FROM counters WHERE id = 1');
    const edit = 'UPDATE counters SET n = 1, version = 1 WHERE id = 1 AND version = 0';
    await expect(session.query(edit)).rejects.toMatchObject({ code: '40001' });
    await session.query('ROLLBACK');
  });
  expect(races).toEqual([]);
  await db.close();
});

it('refuses wrong use, and can be used again after an error', async () => {
  const db = await base.fork();
  await expect(db.findRaces(Promise.resolve() as never)).rejects.toThrow('needs a function');
  await expect(db.findRaces(() => db.findRaces(() => undefined))).rejects.toThrow(
    'already running',
  );
  expect(await db.findRaces(() => play(LOST_UPDATE, [db, db]))).toHaveLength(1);
});
