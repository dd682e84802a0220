/** Checks that a table lock behaves as in PostgreSQL, however many ranges its table has (TXN-49). */
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { ParentLocks } from '../../cluster/gateway/locks/parent-locks.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { shiftedSeed } from '../support/property-runs.ts';

let setting: Setting;
let schemas = 0;

beforeAll(async () => {
  setting = await Setting.start(shiftedSeed(49));
});

const add = (table: string, id: number): string => `UPDATE ${table} SET n = n + 1 WHERE id = ${id}`;
const ALTER = 'ALTER TABLE t ADD COLUMN x int';

/** Creates the tables in a new schema, and returns sessions on all nodes that use it. */
async function connect(count: number, isSplit: boolean): Promise<Client[]> {
  const schema = `s${++schemas}`;
  const clients: Client[] = [];
  for (let i = 0; i < count; i++) {
    const client = await setting.world.settle(
      setting.connect((i % 3) + 1, 'quorate', 'u', schemas * 100 + i),
    );
    await setting.all(client, [`SET search_path = ${schema}`]);
    clients.push(client);
  }
  const answers = await setting.all(clients[0] as Client, [
    `CREATE SCHEMA ${schema};
     CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 0), (2, 0);
     CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 30), 0;
     CREATE TABLE log (id int REFERENCES t)`,
    isSplit ? 'ALTER TABLE t SPLIT AT VALUES (10), (20)' : '',
    // A split can end before its new ranges have leaders. This waits for them, so that no step of a test has to.
    'UPDATE t SET n = 0',
  ]);
  expect(answers.filter(isError)).toEqual([]);
  return clients;
}

const isError = (answer: string): boolean => /^\d/.test(answer);

/**
 * Starts each statement in its session, and lets time pass. Returns the sessions that got an answer in each step, with
 * the SQLSTATE after a failure.
 */
async function play(
  isSplit: boolean,
  steps: readonly (readonly [number, string, ms?: number])[],
): Promise<string[]> {
  const clients = await connect(5, isSplit);
  const ended: string[] = [];
  const output: string[] = [];
  for (const [at, text, ms = 300] of steps) {
    void clients[at]
      ?.run(text)
      .then((answer) => ended.push(isError(answer) ? `${at}:${answer}` : `${at}`));
    await setting.world.run(ms);
    output.push(ended.splice(0).sort().join(' '));
  }
  for (const { session } of clients) session.close();
  return output;
}

const queue = (isSplit: boolean, lock: string): Promise<string[]> =>
  play(isSplit, [
    [0, `BEGIN; ${add('t', 15)}`],
    [1, lock],
    [2, add('t', 26)],
    [3, `BEGIN; ${add('t', 2)}; COMMIT`],
    [4, 'INSERT INTO t VALUES (40, 0)'],
    [0, `${add('t', 1)}; ${add('t', 25)}; ${add('u', 1)}`],
    [0, 'COMMIT'],
  ]);
const QUEUED = ['0', '', '', '', '', '0', '0 1 2 3 4'];

describe.each([false, true])('a table lock, split: %s', (isSplit) => {
  it.each([
    ALTER,
    'CREATE INDEX ON t (n)',
    'TRUNCATE t, log',
    'BEGIN; LOCK t IN SHARE MODE; COMMIT',
  ])('lets an open writer finish, and blocks later ones: %s', async (lock) =>
    expect(await queue(isSplit, lock)).toEqual(QUEUED),
  );

  it('keeps its queue through a split', async () => {
    const output = await play(isSplit, [
      [0, `BEGIN; ${add('t', 15)}`],
      [1, ALTER],
      [2, 'ALTER TABLE t SPLIT AT VALUES (5), (25)', 1000],
      [2, add('t', 6)],
      [0, `${add('t', 1)}; ${add('t', 7)}; ${add('t', 26)}; COMMIT`],
    ]);
    expect(output).toEqual(['0', '', '2', '', '0 1 2']);
  });

  it('lets an open writer lock the table first', async () => {
    const output = await play(isSplit, [
      [0, `BEGIN; ${add('t', 15)}`],
      [1, ALTER],
      [0, 'LOCK t'],
      [0, 'COMMIT'],
    ]);
    expect(output).toEqual(['0', '', '0', '0 1']);
  });

  it('lets a later writer pass if an open writer waits for it', async () => {
    const output = await play(isSplit, [
      [0, `BEGIN; ${add('t', 15)}`],
      [1, ALTER],
      [2, `BEGIN; ${add('u', 1)}`],
      [2, add('t', 25)],
      [0, add('u', 1), 1000],
      [2, 'COMMIT'],
      [0, 'COMMIT'],
    ]);
    expect(output).toEqual(['0', '', '2', '', '2', '0 2', '0 1']);
  });

  it('finds a deadlock with one writer while another is idle', async () => {
    const output = await play(isSplit, [
      [0, `BEGIN; ${add('t', 1)}`],
      [1, 'BEGIN; LOCK u'],
      [2, `BEGIN; ${add('t', 25)}`],
      [1, ALTER],
      [2, add('u', 1), 1000],
      [0, 'COMMIT'],
    ]);
    expect(output).toEqual(['0', '1', '2', '', '2:40P01', '0 1']);
  });

  it('follows a writer that has waited for the previous holder', async () => {
    const output = await play(isSplit, [
      [0, 'BEGIN; LOCK t'],
      [1, `BEGIN; ${add('t', 15)}`],
      [2, ALTER],
      [0, 'COMMIT'],
      [3, add('t', 25)],
      [1, `${add('t', 1)}; COMMIT`],
    ]);
    expect(output).toEqual(['0', '', '', '0 1', '', '1 2 3']);
  });

  it('blocks a commit for as long as it is held, or until lock_timeout', async () => {
    const insert = 'INSERT INTO log VALUES (1)';
    const output = await play(isSplit, [
      [0, 'BEGIN; LOCK log IN SHARE MODE'],
      [1, `BEGIN; ${add('u', 1)}; ${insert}; COMMIT`],
      [2, `SET lock_timeout = 100; ${insert}`],
      [3, insert, 12_000],
      [4, 'SELECT * FROM u', 50],
      [0, 'COMMIT'],
    ]);
    expect(output).toEqual(['0', '', '2:55P03', '', '4', '0 1 3']);
  });

  it('finds a deadlock with a commit', async () => {
    const output = await play(isSplit, [
      [0, 'BEGIN; LOCK log'],
      [1, `BEGIN ISOLATION LEVEL SERIALIZABLE; ${add('u', 1)}; INSERT INTO log VALUES (1)`],
      [1, 'COMMIT'],
      [0, 'LOCK u', 1000],
    ]);
    expect(output).toEqual(['0', '1', '', '0 1:40P01']);
  });

  it.each(['SHARE', 'EXCLUSIVE'])('does not block the commit of a reader: %s', async (mode) => {
    const output = await play(isSplit, [
      [0, `BEGIN; LOCK t IN ${mode} MODE`],
      [1, `BEGIN; SELECT sum(n) FROM t; ${add('u', 1)}; COMMIT`],
    ]);
    expect(output).toEqual(['0', '1']);
  });
});

it('a schema change waits for a working writer, and gives up on an idle one', async () => {
  const output = await play(true, [
    [0, `BEGIN; ${add('t', 15)}; SELECT pg_sleep(12)`],
    [1, ALTER, 20_000],
    [2, add('t', 25), 3000],
  ]);
  expect(output).toEqual(['', '0', '1:55P03 2']);
});

it.each([
  ['t', 'ALTER TABLE p ATTACH PARTITION t DEFAULT', ''],
  ['t', 'ALTER TABLE p DETACH PARTITION t', 'ALTER TABLE p ATTACH PARTITION t DEFAULT'],
  ['p', 'ALTER TABLE p DETACH PARTITION t', 'ALTER TABLE p ATTACH PARTITION t DEFAULT'],
])('a split partition has one queue for the writers of %s: %s', async (table, change, before) => {
  const output = await play(true, [
    [1, `CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); ${before}`],
    [0, `BEGIN; ${add(table, 15)}`],
    [1, change],
    [2, add(table, 26)],
    [0, `${add(table, 1)}; ${add(table, 25)}`],
    [0, 'COMMIT'],
  ]);
  expect(output).toEqual(['1', '0', '', '', '0', '0 1 2']);
});

it('inserts that take no lock return to their fast path after a table lock', async () => {
  const [writer, locker] = (await connect(2, false)) as [Client, Client];
  await setting.all(writer, ['CREATE TABLE bare (n int)']);
  const insert = 'INSERT INTO bare VALUES (1)';
  await setting.all(writer, ['BEGIN; LOCK bare']);
  expect(await setting.all(locker, ['BEGIN; SET LOCAL lock_timeout = 50; LOCK bare'])).toEqual([
    '55P03',
  ]);
  await setting.all(writer, ['COMMIT']);
  await setting.world.run(50);
  const isClosed = vi.spyOn(ParentLocks.prototype, 'isClosed');
  for (let i = 0; i < 12; i++) await setting.all(writer, [insert]);
  const last = isClosed.mock.results.at(-1);
  isClosed.mockRestore();
  expect(last?.value).toBe(false);
});

it('a table lock is granted although every announcement misses its writers', async () => {
  const [locker, ...writers] = (await connect(3, true)) as [Client, ...Client[]];
  let isOver = false;
  const working = writers.map(async (writer, i) => {
    await writer.run(`SELECT pg_sleep(${i})`);
    while (!isOver) await writer.run(`BEGIN; ${add('t', 15 + 10 * i)}; SELECT pg_sleep(2); COMMIT`);
  });
  await setting.world.run(1100);
  const lock = ['BEGIN; SET LOCAL lock_timeout = 15000; LOCK t', 'ROLLBACK'];
  const [answer] = await withBroken('TXN-49', () => setting.all(locker, lock));
  isOver = true;
  await setting.world.settle(Promise.all(working));
  expect(answer).toBe('BEGIN; SET; LOCK TABLE');
});

describe('an online index build', () => {
  const CREATE = 'CREATE INDEX IF NOT EXISTS i ON t (n)';
  const BLOCKERS = [add('t', 15), 'LOCK t IN SHARE MODE'];

  /** Queues `text` behind the build's first transaction, so that a later one waits for it. */
  function blockBuild(
    text: string,
  ): Promise<{ building: Promise<string>; blocker: Client; other: Client }> {
    return withBulkSizes({ indexRowsMin: 10 }, async () => {
      const [other, builder, blocker] = (await connect(3, true)) as [Client, Client, Client];
      await setting.all(other, [`BEGIN; ${add('t', 1)}`]);
      const building = builder.run(CREATE);
      await setting.world.run(1000);
      void blocker.run(`BEGIN; ${text}`);
      await setting.world.run(1000);
      await setting.all(other, ['COMMIT']);
      await setting.world.run(500);
      const unfinished = "SELECT indisvalid FROM pg_index WHERE indexrelid = 'i'::regclass";
      expect(await setting.all(other, [unfinished])).toEqual(['SELECT 1 f']);
      return { building, blocker, other };
    });
  }

  it.each(BLOCKERS)('shows its blocker, and waits while that works: %s', async (text) => {
    const { building, blocker, other } = await blockBuild(text);
    const shown = await setting.all(other, [
      `SELECT wait_event, pg_blocking_pids(pid) FROM pg_stat_activity WHERE pid = ${schemas}01`,
    ]);
    await setting.all(blocker, ['SELECT pg_sleep(12)', 'COMMIT']);
    expect([...shown, await setting.world.settle(building)]).toEqual([
      `SELECT 1 relation {${schemas}02}`,
      'CREATE INDEX',
    ]);
  });

  it.each(BLOCKERS)('finds a deadlock with a block that waits for the build: %s', async (text) => {
    const { building, blocker } = await blockBuild(text);
    const both = Promise.all([building, blocker.run(`${CREATE}; COMMIT`)]);
    expect(await setting.world.settle(both, 1000)).toEqual(['40P01', 'CREATE INDEX; COMMIT']);
  });
});

it('a table lock keeps its queue through leadership transfers', async () => {
  const transfers = (to: number): string => `ALTER RANGE 1 TRANSFER LEADER TO ${to}`;
  const shared = setting;
  setting = await Setting.start(50);
  const output = await play(true, [
    [0, `BEGIN; ${add('t', 15)}`],
    [1, ALTER],
    [2, add('t', 25)],
    [3, transfers(2), 1000],
    [3, transfers(3), 1000],
    [0, `${add('t', 1)}; COMMIT`],
  ]).finally(() => (setting = shared));
  expect(output).toEqual(['0', '', '', '3', '3', '0 1 2']);
});

it('mutant TXN-49: without the announcement, later writers pass a waiting table lock', async () => {
  expect((await withBroken('TXN-49', () => queue(true, ALTER))).join()).toBe('0,,2,3,4,0,0 1');
});

it('changes the schema beside transfers, quickly and without a failure', async () => {
  const { world } = setting;
  const [ddl, other, ...clients] = (await connect(9, true)) as [Client, Client, ...Client[]];
  const failures: string[] = [];
  let [isOver, transfers] = [false, 0];
  const work = async (client: Client, id: number): Promise<void> => {
    const [from, to] = id % 2 === 0 ? [id, id + 20] : [id + 10, id];
    const block = [
      add('t', from),
      add('t', to),
      add('u', 1 + (id % 2)),
      `INSERT INTO log VALUES (${to})`,
    ];
    while (!isOver) {
      for (const text of ['BEGIN', ...block, 'COMMIT', add('t', to)]) {
        const answer = await client.run(text);
        if (isError(answer)) failures.push(`${text}: ${answer}`);
      }
      transfers++;
    }
  };
  const workers = clients.map((client, i) => work(client, i + 1));
  const change = async (client: Client, ...texts: string[]): Promise<void> => {
    for (const text of texts) {
      const answer = await client.run(text);
      if (isError(answer)) failures.push(`${text}: ${answer}`);
    }
  };
  await world.run(200);
  for (const table of ['t', 'u', 'log']) {
    for (const client of [ddl, other]) await setting.all(client, ['SET statement_timeout = 500']);
    for (const text of [`ALTER TABLE ${table} ADD a int`, `CREATE INDEX ON ${table} (a)`]) {
      await world.settle(change(ddl, text));
      await world.run(30);
    }
    await world.settle(
      Promise.all([
        change(ddl, `ALTER TABLE ${table} ADD b int`),
        change(other, `ALTER TABLE ${table} ADD c int`),
      ]),
    );
    await world.run(30);
    await world.settle(
      change(ddl, 'BEGIN', `ALTER TABLE ${table} ADD d int`, `UPDATE ${table} SET d = id`),
    );
    await world.run(12_000);
    await world.settle(change(ddl, 'COMMIT'));
    await world.run(30);
  }
  isOver = true;
  await world.settle(Promise.all(workers));
  expect(failures).toEqual([]);
  const sums = 'SELECT (SELECT sum(n) FROM t), (SELECT sum(n) FROM u), count(*) FROM log';
  expect(await setting.all(ddl, [sums])).toEqual([
    `SELECT 1 ${3 * transfers} ${transfers} ${transfers}`,
  ]);
});
