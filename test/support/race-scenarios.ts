/**
 * Pairs of transactions for `findRaces`. Each has an invariant that any serial order keeps. Those with a `race` break it
 * on PostgreSQL at READ COMMITTED, unless they are harmless, and the others keep it.
 */
import type { KnownRace, Race } from '../../src/testing/index.ts';

type Row = Record<'id' | 'n' | 'version', number> & { is_open: boolean };
type Sql = (text: string, ...values: unknown[]) => Promise<Row[] & { 0: Row }>;
type Client = (sql: Sql, index: number) => Promise<unknown>;

export interface RaceScenario {
  readonly name: string;
  readonly race?: Race['kind'] | undefined;
  /** True if the application does not use the values that are reported, so that PostgreSQL keeps the invariant. */
  readonly isHarmless?: boolean;
  /** Harmless reports that may come beside `race`. */
  readonly known?: readonly KnownRace[];
  readonly begin?: string;
  /** Both clients run `first`, unless there is a `second`. */
  readonly first: Client;
  readonly second?: Client;
  /** A query that returns true. No client may have failed, except with 40001. */
  readonly invariant: string;
}

export const RACE_SCHEMA = `
  CREATE TABLE counters (id int PRIMARY KEY, n int, version int, note text);
  CREATE TABLE doctors (name text PRIMARY KEY, on_call boolean, ward int);
  CREATE INDEX ON doctors (ward);
  CREATE TABLE users (id serial PRIMARY KEY, email text UNIQUE, visits int DEFAULT 1);
  CREATE TABLE rooms (id int PRIMARY KEY, is_open boolean);
  CREATE TABLE bookings (room int, day int);
  CREATE TABLE jobs (id int PRIMARY KEY, state text, runs int);
  CREATE TABLE parts (id int PRIMARY KEY, n int) PARTITION BY HASH (id);
  CREATE TABLE parts_0 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 0);
  CREATE TABLE parts_1 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 1);
  CREATE FUNCTION bump() RETURNS void LANGUAGE plpgsql AS $$
    DECLARE old int;
    BEGIN
      SELECT n INTO old FROM counters WHERE id = 1;
      UPDATE counters SET n = old + 1 WHERE id = 1;
    END $$;
  CREATE TABLE tickets (room int, seat int);
  CREATE FUNCTION limit_tickets() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
      RETURN CASE WHEN (SELECT count(*) FROM tickets WHERE room = NEW.room) = 0 THEN NEW END;
    END $$;
  CREATE TRIGGER limit_tickets BEFORE INSERT ON tickets FOR EACH ROW EXECUTE FUNCTION limit_tickets();
  CREATE TABLE comments (id serial PRIMARY KEY, counter int REFERENCES counters ON DELETE CASCADE);
  CREATE VIEW first_counter AS SELECT * FROM counters WHERE id = 1`;

export const RACE_ROWS = `
  DELETE FROM counters; DELETE FROM doctors; DELETE FROM users; DELETE FROM rooms; DELETE FROM bookings;
  DELETE FROM jobs; DELETE FROM parts; DELETE FROM tickets;
  INSERT INTO counters VALUES (1, 0, 0, ''), (2, 0, 0, ''), (3, 10, 0, '');
  INSERT INTO doctors VALUES ('d0', true, 1), ('d1', true, 1), ('d2', true, 2);
  INSERT INTO rooms VALUES (1, true), (2, true);
  INSERT INTO jobs VALUES (1, 'new', 0), (2, 'new', 0);
  INSERT INTO parts VALUES (1, 0), (2, 0)`;

const READ = 'SELECT n FROM counters WHERE id = 1';
const STOCK = 'SELECT n FROM counters WHERE id = 3';
const INCREMENT = 'UPDATE counters SET n = n + 1 WHERE id = 1';
const COUNTED = 'SELECT n = 2 FROM counters WHERE id = 1';
const ON_CALL = 'SELECT count(*) = 1 FROM doctors WHERE ward = 1 AND on_call';
const ONE_USER = 'SELECT count(*) = 1 FROM users';
const ONE_BOOKING = 'SELECT count(*) = 1 FROM bookings';
const IN_CREDIT = 'SELECT n = 0 FROM counters WHERE id = 3';
const DISTINCT_DAYS = 'SELECT count(DISTINCT day) = 2 FROM bookings';
const SUMMED = 'SELECT day = 10 FROM bookings';
const RUN_ONCE = 'SELECT max(runs) = 1 FROM jobs';
const UNUSED_STOCK = { known: [{ kind: 'stale read', read: STOCK }] } as const;

const addOne =
  (read = READ, table = 'counters'): Client =>
  async (sql) => {
    const [row] = await sql(read);
    await sql(`UPDATE ${table} SET n = $1 WHERE id = 1`, row.n + 1);
  };
const after =
  (text: string, client: Client): Client =>
  (sql, i) =>
    sql(text).then(() => client(sql, i));
const goOffCall =
  (condition = ''): Client =>
  async (sql, i) => {
    const [{ n }] = await sql('SELECT count(*)::int AS n FROM doctors WHERE ward = 1 AND on_call');
    if (n > 1) await sql(`UPDATE doctors SET on_call = false WHERE name = $1${condition}`, `d${i}`);
  };
const signUp =
  (lock = '', conflict = ''): Client =>
  async (sql) => {
    const found = await sql(`SELECT id FROM users WHERE email = 'a@example.com'${lock}`);
    if (found.length === 0)
      await sql(`INSERT INTO users (email) VALUES ('a@example.com')${conflict}`);
  };
const book: Client = async (sql) => {
  const found = await sql('SELECT 1 FROM bookings WHERE room = $1 AND day = $2', 1, 5);
  if (found.length === 0) await sql('INSERT INTO bookings VALUES ($1, $2)', 1, 5);
};
const withdraw =
  (condition = ''): Client =>
  async (sql) => {
    const [{ n }] = await sql(STOCK);
    if (n >= 10) await sql(`UPDATE counters SET n = n - 10 WHERE id = 3${condition}`);
  };
/** Checks the balance, runs `between`, and stores the rest. Each payment adds a booking. */
const pay =
  (...between: string[]): Client =>
  async (sql) => {
    const [{ n }] = await sql('SELECT id, n FROM counters WHERE id = 3');
    if (n < 10) return;
    for (const text of between) await sql(text);
    await sql('UPDATE counters SET n = $1, version = version + 1 WHERE id = 3', n - 10);
    await sql('INSERT INTO bookings VALUES (1, 1)');
  };
const runJob =
  (lock = '', condition = ''): Client =>
  async (sql) => {
    const [{ id }] = await sql(
      `SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1${lock}`,
    );
    await sql(`UPDATE jobs SET state = 'done', runs = runs + 1 WHERE id = $1${condition}`, id);
  };
/** Takes `count` of the 10 items in stock, and runs `then` if there were enough. */
const takeStock =
  (count: number, then: Client): Client =>
  async (sql, i) => {
    const text = 'UPDATE counters SET n = n - $1 WHERE id = 3 AND n >= $1 RETURNING id';
    if ((await sql(text, count)).length > 0) await then(sql, i);
  };
const buyAndCount =
  (count: number): Client =>
  async (sql, i) => {
    const [{ n }] = await sql(READ);
    await takeStock(count, () => sql('UPDATE counters SET n = $1 WHERE id = 1', n + 1))(sql, i);
  };
const buyOnce =
  (count: number): Client =>
  async (sql, i) => {
    if ((await sql('SELECT FROM bookings WHERE room = 1')).length === 0)
      await takeStock(count, only('INSERT INTO bookings VALUES (1, 1)'))(sql, i);
  };
/** Books the day with the number that it has read before `update`. */
const drawNumber =
  (update: string): Client =>
  async (sql) => {
    const [{ n }] = await sql(READ);
    await sql(update);
    await sql('INSERT INTO bookings VALUES (1, $1)', n);
  };
/** Adds one to a counter and to its version if `condition` holds, and then adds a booking. `$2` is the old version. */
const addOneIf =
  (condition: string): Client =>
  async (sql) => {
    const [row] = await sql('SELECT * FROM counters WHERE id = 1');
    const text = `UPDATE counters SET n = $1, version = $2::int + 1, note = note || 'x'
      WHERE id = 1 AND (${condition}) RETURNING id`;
    if ((await sql(text, row.n + 1, row.version)).length > 0)
      await sql('INSERT INTO bookings VALUES (1, 1)');
  };
const transfer: Client = (sql) => sql('UPDATE counters SET n = 5 WHERE id IN (1, 3)');
const sumUp: Client = async (sql) => {
  const [one] = await sql(READ);
  await sql('SELECT 1');
  const [other] = await sql(STOCK);
  await sql('INSERT INTO bookings VALUES (1, $1)', one.n + other.n);
};
const only =
  (text: string): Client =>
  (sql) =>
    sql(text);

function racy(
  race: RaceScenario['race'],
  rows: [string, Client, string, Partial<RaceScenario>?][],
): RaceScenario[] {
  return rows.map(([name, first, invariant, more]) => ({ name, race, first, invariant, ...more }));
}

export const RACE_SCENARIOS: readonly RaceScenario[] = [
  ...racy('lost update', [
    ['read and write back', addOne(), COUNTED],
    ['write back beside an increment', addOne(), COUNTED, { second: (sql) => sql(INCREMENT) }],
    ...[
      "note <> 'closed'",
      "note IN ('', 'x')",
      "note = ANY (ARRAY['', 'x'])",
      "note IS DISTINCT FROM 'closed'",
      'version < 5 OR version IS NULL',
    ].map((condition): [string, Client, string] => [
      `write back where ${condition}`,
      addOneIf(condition),
      COUNTED,
    ]),
    [
      'a version check beside an increment that keeps the version',
      addOneIf('version = $2'),
      COUNTED,
      { second: only(INCREMENT) },
    ],
    ['a SHARE lock of another table', after('LOCK TABLE rooms IN SHARE MODE', addOne()), COUNTED],
    [
      'a SHARE UPDATE EXCLUSIVE lock beside an increment',
      after('LOCK TABLE counters IN SHARE UPDATE EXCLUSIVE MODE', addOne()),
      COUNTED,
      { second: after('SELECT 1', only(INCREMENT)) },
    ],
    ['write back in a function', only('SELECT bump()'), COUNTED],
    [
      'write back from a subquery',
      only(`UPDATE counters SET n = (${READ}) + 1 WHERE id = 1`),
      COUNTED,
    ],
    [
      'write back to a partition',
      addOne('SELECT n FROM parts WHERE id = 1', 'parts'),
      'SELECT sum(n) = 2 FROM parts',
    ],
    [
      'write back after a join',
      addOne('SELECT n FROM rooms JOIN counters USING (id) WHERE id = 1'),
      COUNTED,
    ],
    [
      'a lock after the read',
      async (sql) => {
        const [{ n }] = await sql(READ);
        await sql('SELECT id FROM counters WHERE id = 1 FOR UPDATE');
        await sql('UPDATE counters SET n = $1 WHERE id = 1', n + 1);
      },
      COUNTED,
    ],
    [
      'locks on different rows',
      (sql, i) => after(`SELECT FROM rooms WHERE id = ${i + 1} FOR UPDATE`, addOne())(sql, i),
      COUNTED,
    ],
    ['write back through a view', addOne('SELECT n FROM first_counter', 'first_counter'), COUNTED],
    [
      'a condition that still holds',
      async (sql) => {
        const [{ n }] = await sql(STOCK);
        await sql('UPDATE counters SET n = $1 WHERE id = 3 AND n <> 0', n + 1);
      },
      'SELECT n = 12 FROM counters WHERE id = 3',
    ],
    [
      'an advisory lock that is released before the commit',
      after('SELECT pg_advisory_lock(1)', (sql, i) =>
        addOne()(sql, i)
          .then(() => sql('SELECT pg_advisory_unlock(1)'))
          .then(() => sql('SELECT 1'))
          .then(() => sql('SELECT 2')),
      ),
      COUNTED,
    ],
    [
      'a payment beside one with another check',
      pay(),
      ONE_BOOKING,
      {
        second: async (sql, i) => {
          if ((await sql('SELECT FROM counters WHERE id = 3 AND n >= 10')).length === 0) return;
          await sql('UPDATE counters SET n = 0 WHERE id = 3');
          await sql('INSERT INTO bookings VALUES (1, $1)', i);
        },
      },
    ],
    ['a payment that reloads its row', pay(STOCK), ONE_BOOKING],
    ['a reload after an insert', pay('INSERT INTO users DEFAULT VALUES', STOCK), ONE_BOOKING],
    ['a reload with FOR KEY SHARE', pay(`${STOCK} FOR KEY SHARE`), ONE_BOOKING],
    [
      'a locking read of another changed column',
      pay('SELECT version FROM counters WHERE id = 3 FOR UPDATE'),
      ONE_BOOKING,
    ],
    ['FOR KEY SHARE', addOne(`${READ} FOR KEY SHARE`), COUNTED],
    ['FOR KEY SHARE with SKIP LOCKED', addOne(`${READ} FOR KEY SHARE SKIP LOCKED`), COUNTED],
    ['write back after a savepoint', after('SAVEPOINT s', addOne()), COUNTED],
    ['a shared advisory lock', after('SELECT pg_advisory_xact_lock_shared(1)', addOne()), COUNTED],
    [
      'write back beside a check of another row',
      async (sql, i) => {
        await sql('SELECT * FROM jobs WHERE id = $1', i + 1);
        await sql("UPDATE jobs SET state = 'done' WHERE id = $1 AND state = 'new'", i + 1);
        await addOne()(sql, i);
      },
      COUNTED,
    ],
    ['write back after a conditional decrement', buyAndCount(1), COUNTED],
    [
      'write back after a checked decrement of the last items',
      after(STOCK, buyAndCount(5)),
      COUNTED,
      UNUSED_STOCK,
    ],
  ]),
  ...racy('write skew', [
    [
      'a copy of a value that another transaction sets in both rows',
      async (sql) => {
        const [{ n }] = await sql(READ);
        await sql('UPDATE counters SET n = $1 WHERE id = 2', n);
      },
      'SELECT count(DISTINCT n) = 1 FROM counters WHERE id < 3',
      { second: only('UPDATE counters SET n = 7 WHERE id < 3') },
    ],
    [
      'a total that is computed from its lines',
      after(
        'INSERT INTO bookings VALUES (1, 1)',
        only('UPDATE counters SET n = (SELECT count(*) FROM bookings) WHERE id = 1'),
      ),
      COUNTED,
    ],
    ['doctors on call', goOffCall(), ON_CALL],
    ['doctors who check their own row', goOffCall(' AND on_call'), ON_CALL],
    [
      'doctors at REPEATABLE READ',
      goOffCall(),
      ON_CALL,
      { begin: 'BEGIN ISOLATION LEVEL REPEATABLE READ' },
    ],
    [
      'a job that is deleted twice',
      async (sql) => {
        if ((await sql('SELECT * FROM jobs WHERE id = 1')).length === 0) return;
        await sql('DELETE FROM jobs WHERE id = 1');
        await sql('INSERT INTO bookings VALUES (1, 1)');
      },
      ONE_BOOKING,
    ],
    [
      'a lock after the snapshot of REPEATABLE READ',
      after('SELECT pg_advisory_xact_lock(1)', goOffCall()),
      ON_CALL,
      { begin: 'BEGIN ISOLATION LEVEL REPEATABLE READ' },
    ],
    [
      'an insert that is taken back if there is another',
      async (sql) => {
        await sql('SAVEPOINT s; INSERT INTO bookings VALUES (1, 1)');
        if ((await sql('SELECT FROM bookings WHERE room = 1')).length > 1)
          await sql('ROLLBACK TO s');
      },
      ONE_BOOKING,
    ],
    ['a job that is claimed twice', runJob(), RUN_ONCE],
    [
      'a booking of a room that is being closed',
      async (sql) => {
        const [room] = await sql('SELECT is_open FROM rooms WHERE id = 1');
        if (room.is_open) await sql('INSERT INTO bookings VALUES (1, 5)');
      },
      'SELECT NOT EXISTS (SELECT FROM bookings, rooms WHERE id = room AND NOT is_open)',
      {
        second: async (sql) => {
          const found = await sql('SELECT FROM bookings WHERE room = 1');
          if (found.length === 0) await sql('UPDATE rooms SET is_open = false WHERE id = 1');
        },
      },
    ],
  ]),
  ...racy('check-then-insert', [
    [
      'a check in a trigger',
      only('INSERT INTO tickets VALUES (1, 1)'),
      'SELECT count(*) = 1 FROM tickets',
    ],
    [
      'the highest number plus one',
      only("INSERT INTO jobs SELECT max(id) + 1, 'new', 0 FROM jobs"),
      'SELECT count(*) = 4 FROM jobs',
    ],
    [
      'MERGE',
      only(
        'MERGE INTO bookings USING (VALUES (1)) v (r) ON room = r WHEN NOT MATCHED THEN INSERT VALUES (r, 1)',
      ),
      ONE_BOOKING,
    ],
    [
      'ON CONFLICT for another key than the checked one',
      async (sql, i) => {
        if ((await sql("SELECT FROM jobs WHERE state = 'extra'")).length === 0)
          await sql("INSERT INTO jobs VALUES ($1, 'extra', 0) ON CONFLICT DO NOTHING", 10 + i);
      },
      'SELECT count(*) = 3 FROM jobs',
    ],
    [
      'one order per customer, after a read of the stock',
      after(STOCK, buyOnce(1)),
      ONE_BOOKING,
      UNUSED_STOCK,
    ],
    [
      'an upsert of a value from a missing row',
      async (sql) => {
        const rows = await sql("SELECT visits AS n FROM users WHERE email = 'a' FOR UPDATE");
        await sql(
          "INSERT INTO users (email, visits) VALUES ('a', $1) ON CONFLICT (email) DO UPDATE SET visits = excluded.visits",
          (rows.at(0)?.n ?? 0) + 1,
        );
      },
      'SELECT visits = 2 FROM users',
    ],
    ['a sign-up', signUp(), ONE_USER],
    ['FOR UPDATE of a missing row', signUp(' FOR UPDATE'), ONE_USER],
    ['a booking without a unique index', book, ONE_BOOKING],
    [
      'INSERT with NOT EXISTS',
      only(
        'INSERT INTO bookings SELECT 1, 5 WHERE NOT EXISTS (SELECT FROM bookings WHERE room = 1)',
      ),
      ONE_BOOKING,
    ],
    [
      'an update, or else an insert',
      async (sql) => {
        const found = await sql(
          "UPDATE users SET visits = visits + 1 WHERE email = 'a' RETURNING id",
        );
        if (found.length === 0) await sql("INSERT INTO users (email) VALUES ('a')");
      },
      'SELECT visits = 2 FROM users',
    ],
  ]),
  ...racy('stale read', [
    ['an overdraft', withdraw(), IN_CREDIT],
    [
      'a number from before an increment, beside one from RETURNING',
      drawNumber(INCREMENT),
      DISTINCT_DAYS,
      {
        second: only(
          `WITH i AS (${INCREMENT} RETURNING n) INSERT INTO bookings SELECT 1, n - 1 FROM i`,
        ),
      },
    ],
    ['a number from before an increment', drawNumber(INCREMENT), DISTINCT_DAYS],
    [
      'a number from before a conditional increment',
      drawNumber(`${INCREMENT} AND n < 5`),
      DISTINCT_DAYS,
    ],
    [
      'a value from before the lock',
      async (sql) => {
        const [{ n }] = await sql(READ);
        await sql(`${READ} FOR UPDATE`);
        await sql('UPDATE counters SET n = $1 WHERE id = 1', n + 1);
      },
      COUNTED,
    ],
  ]),
  ...racy('stale read', [
    ['an increment after a read', after(READ, only(INCREMENT)), COUNTED],
    ['FOR UPDATE after a plain read', after(READ, addOne(`${READ} FOR UPDATE`)), COUNTED],
    [
      'a second check under an advisory lock',
      async (sql, i) => {
        if ((await sql(STOCK))[0].n >= 10)
          await after('SELECT pg_advisory_xact_lock(1)', pay())(sql, i);
      },
      ONE_BOOKING,
    ],
    [
      'a second check under the lock of a parent row',
      async (sql, i) => {
        if ((await sql(STOCK))[0].n >= 10)
          await after('SELECT FROM rooms WHERE id = 1 FOR UPDATE', pay())(sql, i);
      },
      ONE_BOOKING,
    ],
    [
      'a checkout with enough stock for both',
      after(STOCK, takeStock(1, only('INSERT INTO bookings VALUES (1, 1)'))),
      'SELECT n = 8 FROM counters WHERE id = 3',
    ],
    [
      'SKIP LOCKED after a count',
      after("SELECT count(*) FROM jobs WHERE state = 'new'", runJob(' FOR UPDATE SKIP LOCKED')),
      RUN_ONCE,
    ],
  ]).map((scenario) => ({ ...scenario, isHarmless: true })),
  ...racy('read skew', [
    ['a sum of two reads beside a transfer', sumUp, SUMMED, { second: transfer }],
    [
      'a sum of two reads, and an accepted stale read',
      async (sql, i) => {
        await sql('SELECT version FROM counters WHERE id = 2');
        await sumUp(sql, i);
        await sql('UPDATE counters SET version = version + 1 WHERE id = 2');
      },
      SUMMED,
      {
        second: only('UPDATE counters SET n = 5, version = version + 1'),
        known: [{ kind: 'stale read' }],
      },
    ],
  ]),
  ...racy(undefined, [
    [
      'a sum of two reads at REPEATABLE READ',
      sumUp,
      SUMMED,
      { second: transfer, begin: 'BEGIN ISOLATION LEVEL REPEATABLE READ' },
    ],
    [
      'a sum of two reads under a lock',
      after('SELECT pg_advisory_xact_lock(1)', sumUp),
      SUMMED,
      { second: after('SELECT pg_advisory_xact_lock(1)', transfer) },
    ],
    [
      'a read of a whole row beside an update of another column',
      after('SELECT * FROM counters WHERE id = 1', only(INCREMENT)),
      'SELECT n = 1 AND version = 1 FROM counters WHERE id = 1',
      { second: only('UPDATE counters SET version = 1 WHERE id = 1') },
    ],
    ['FOR UPDATE', addOne(`${READ} FOR UPDATE`), COUNTED],
    [
      'FOR UPDATE in a scan',
      addOne('SELECT n FROM counters WHERE id < 2 FOR NO KEY UPDATE'),
      COUNTED,
    ],
    [
      'FOR UPDATE of a partition',
      addOne('SELECT n FROM parts WHERE id + 0 = 1 FOR UPDATE', 'parts'),
      'SELECT sum(n) = 2 FROM parts',
    ],
    [
      'FOR KEY SHARE before a conditional decrement',
      after(`${STOCK} FOR KEY SHARE`, takeStock(10, only('INSERT INTO bookings VALUES (1, 1)'))),
      ONE_BOOKING,
    ],
    [
      'FOR UPDATE of a parent row',
      after('SELECT FROM rooms WHERE id = 1 FOR UPDATE', book),
      ONE_BOOKING,
    ],
    [
      'an insert with a foreign key, and an increment of its parent',
      after('INSERT INTO comments (counter) VALUES (1)', only(INCREMENT)),
      COUNTED,
    ],
    [
      'a queue in one statement',
      only(`UPDATE jobs SET state = 'done', runs = runs + 1
        WHERE id = (SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)`),
      RUN_ONCE,
    ],
    [
      'a lookup of the id before an increment',
      after(
        "SELECT id FROM counters WHERE note = ''",
        after(INCREMENT, only('SELECT * FROM counters WHERE id = 1')),
      ),
      COUNTED,
    ],
    ['an increment', only(INCREMENT), COUNTED],
    [
      'an increment in a scan',
      only('UPDATE parts SET n = n + 1 WHERE n >= 0'),
      'SELECT sum(n) = 4 FROM parts',
    ],
    [
      'an increment after a read of another column',
      after('SELECT note FROM counters WHERE id = 1', only(INCREMENT)),
      COUNTED,
    ],
    ['a read after an increment', after(INCREMENT, only(READ)), COUNTED],
    [
      'write back after a decrement that only one can make',
      buyAndCount(10),
      'SELECT n = 1 FROM counters WHERE id = 1',
    ],
    [
      'one order per customer, of the last items, after a read of the stock',
      after(STOCK, buyOnce(10)),
      ONE_BOOKING,
      { known: [{ kind: 'read skew', read: STOCK }] },
    ],
    ['write back after the lock of a decrement', takeStock(1, addOne()), COUNTED],
    [
      'a check of xmin',
      async (sql) => {
        const [{ n, version }] = await sql(
          'SELECT n, xmin::text AS version FROM counters WHERE id = 1',
        );
        const text = 'UPDATE counters SET n = $1 WHERE id = 1 AND xmin = $2 RETURNING id';
        if ((await sql(text, n + 1, version)).length > 0)
          await sql('INSERT INTO bookings VALUES (1, 1)');
      },
      'SELECT n = (SELECT count(*) FROM bookings) FROM counters WHERE id = 1',
    ],
    ['a conditional decrement', withdraw(' AND n >= 10'), IN_CREDIT],
    [
      'an upsert',
      only(
        "INSERT INTO users (email) VALUES ('a') ON CONFLICT (email) DO UPDATE SET visits = users.visits + 1",
      ),
      'SELECT visits = 2 FROM users',
    ],
    ['a check before ON CONFLICT DO NOTHING', signUp('', ' ON CONFLICT DO NOTHING'), ONE_USER],
    [
      'a version check',
      async (sql) => {
        const [{ n, version }] = await sql('SELECT * FROM counters WHERE id = 1');
        const text =
          'UPDATE counters SET n = $1, version = $2 + 1 WHERE id = 1 AND version = $2 RETURNING id';
        if ((await sql(text, n + 1, version)).length > 0)
          await sql('INSERT INTO bookings VALUES (1, 1)');
      },
      'SELECT n = (SELECT count(*) FROM bookings) FROM counters WHERE id = 1',
    ],
    ...["note <> 'x'", "note IN ('', 'y')", 'version = $2 OR version IS NULL'].map(
      (condition): [string, Client, string] => [
        `write back where ${condition}`,
        addOneIf(condition),
        'SELECT n = (SELECT count(*) FROM bookings) FROM counters WHERE id = 1',
      ],
    ),
    [
      'a check before an upsert that assigns its key',
      signUp(
        ' FOR UPDATE',
        ' ON CONFLICT (email) DO UPDATE SET email = excluded.email, visits = 5',
      ),
      ONE_USER,
    ],
    [
      'a SHARE lock beside an increment',
      after('LOCK TABLE counters IN SHARE MODE', addOne()),
      COUNTED,
      { second: after('SELECT 1', only(INCREMENT)) },
    ],
    ['a job that is claimed on condition', runJob('', " AND state = 'new'"), RUN_ONCE],
    ['SKIP LOCKED', runJob(' FOR UPDATE SKIP LOCKED'), RUN_ONCE],
    ['an advisory lock', after('SELECT pg_advisory_xact_lock(1)', goOffCall()), ON_CALL],
    ['a table lock', after('LOCK TABLE bookings IN EXCLUSIVE MODE', book), ONE_BOOKING],
    ['an earlier update of a common row', after(INCREMENT, book), ONE_BOOKING],
    ['SERIALIZABLE', goOffCall(), ON_CALL, { begin: 'BEGIN ISOLATION LEVEL SERIALIZABLE' }],
    [
      'write back at REPEATABLE READ',
      after('SELECT 1', async (sql, i) =>
        addOne()(sql, i).then(() => sql('INSERT INTO bookings VALUES (1, 1)')),
      ),
      'SELECT n = (SELECT count(*) FROM bookings) FROM counters WHERE id = 1',
      { begin: 'BEGIN ISOLATION LEVEL REPEATABLE READ' },
    ],
    [
      'a reader beside a writer',
      addOne(`${READ} FOR UPDATE`),
      'SELECT n = 1 FROM counters WHERE id = 1',
      { second: only(READ) },
    ],
    [
      'different rows',
      async (sql, i) => {
        const [{ n }] = await sql('SELECT n FROM counters WHERE id + 0 = $1', i + 1);
        await sql('UPDATE counters SET n = $1 WHERE id = $2', n + 1, i + 1);
      },
      'SELECT sum(n) = 12 FROM counters',
    ],
  ]),
];

/** Runs one client of a scenario in a block. Returns the SQLSTATE with which it failed, if any. */
export async function playClient(
  scenario: RaceScenario,
  index: number,
  sql: Sql,
): Promise<string | undefined> {
  try {
    await sql(scenario.begin ?? 'BEGIN');
    await (index === 0 ? scenario.first : (scenario.second ?? scenario.first))(sql, index);
    await sql('COMMIT');
    return undefined;
  } catch (error) {
    const { code } = error as { code?: string };
    if (code === undefined) throw error;
    await sql('ROLLBACK');
    return code;
  }
}
