/** Tests `createCluster` through its public API: statements, forks, faults, time, drivers and invalid use. */
import net from 'node:net';
import os from 'node:os';
import pg from 'pg';
import { serialize } from 'pg-protocol';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Cluster, Queryable } from '../../../src/testing/index.ts';
import { DatabaseError, createCluster } from '../../../src/testing/index.ts';

const SCHEMA = "CREATE TABLE t (id serial PRIMARY KEY, v text); INSERT INTO t (v) VALUES ('first')";

let base: Cluster;

beforeAll(async () => {
  base = await createCluster({ time: 'virtual' });
  await base.query(SCHEMA);
});
afterAll(() => base.close());
afterEach(() => void vi.useRealTimers());

async function one(db: Queryable, text: string): Promise<unknown> {
  return Object.values((await db.query(text)).rows[0] ?? {})[0];
}

const values = (db: Queryable): Promise<unknown> =>
  one(db, 'SELECT array_agg(v ORDER BY id) FROM t');
const clockOf = async (db: Queryable): Promise<number> => Number(await one(db, 'SELECT now()'));
const failure = (work: Promise<unknown>): Promise<unknown> => work.catch((error: unknown) => error);

describe('statements', () => {
  it('accept and return the same values as the pg driver', async () => {
    const db = await base.fork();
    const text = `SELECT $1::int8 a, $2::text[] b, $3::bytea c, $4::timestamptz d, $5::timestamp e, $6::jsonb f,
      $7::bool g, $8::int[] h, $9::text i, $10::bytea[] j, 1.50 k, 1.5::float8 l, date '2020-02-03' m, interval '1 day' n`;
    const date = new Date(1_700_000_000_123);
    const bytes = Buffer.from([0, 255]);
    const given = [
      2n ** 60n,
      ['a"\\,', null],
      bytes,
      date,
      date,
      { x: [1] },
      true,
      [[1], [2]],
      undefined,
      [bytes],
    ];
    const client = new pg.Client(db.url);
    await client.connect();
    const theirs = await client.query(text, given);
    await client.end();
    const ours = await db.query(text, given);
    expect(ours.rows).toEqual(theirs.rows);
    expect(ours.rows[0]).toMatchObject({
      a: '1152921504606846976',
      d: date,
      e: date,
      f: { x: [1] },
      i: null,
    });
    expect(await db.query("SELECT 1; UPDATE t SET v = 'x'")).toEqual({
      rows: [],
      rowCount: 1,
      command: 'UPDATE',
      columns: [],
    });
  });

  it('fail with a SQLSTATE, and leave the session usable', async () => {
    const db = await base.fork();
    const error = await failure(db.query('INSERT INTO t VALUES ($1)', [1]));
    expect(error).toBeInstanceOf(DatabaseError);
    expect(error).toMatchObject({ code: '23505', constraint: 't_pkey', table: 't' });
    await expect(db.query('COPY t FROM STDIN')).rejects.toThrow('connect a driver');
    await expect(db.query('COPY t TO STDOUT')).rejects.toThrow('connect a driver');
    expect(await values(db)).toEqual(['first']);
  });

  it('in transactions commit, roll back, and retry after a serialization conflict', async () => {
    const db = await base.fork();
    let runs = 0;
    await db.transaction(async (tx) => {
      const count = await one(tx, 'SELECT count(*) FROM t');
      if (++runs === 1) await db.query("INSERT INTO t (v) VALUES ('between')");
      await tx.query('UPDATE t SET v = $1 WHERE id = 1', [count]);
    });
    expect([runs, await values(db)]).toEqual([2, ['2', 'between']]);
    const thrown = db.transaction((tx) =>
      tx.query('DELETE FROM t').then(() => Promise.reject(new Error('mine'))),
    );
    await expect(thrown).rejects.toThrow('mine');
    const swallowed = db.transaction((tx) => failure(tx.query('DELETE FROM t; SELECT 1 / 0')));
    await expect(swallowed).rejects.toMatchObject({ code: '25P02' });
    const leaked = await db.transaction((tx) => Promise.resolve(tx));
    await expect(leaked.query('DELETE FROM t')).rejects.toThrow('the transaction has ended');
    expect(await values(db)).toEqual(['2', 'between']);
  });
});

describe('memory', () => {
  it('lets data that cannot spill exceed work_mem, as on a real node', async () => {
    const db = await base.fork();
    await db.query("SET work_mem = '64kB'");
    const text = "SELECT length(string_agg(repeat('x', 100), '')) FROM generate_series(1, 5000)";
    expect(await one(db, text)).toBe(500_000);
  });
});

describe('concurrent statements', () => {
  it('start in the order in which they were sent, however long each of them takes', async () => {
    const db = await createCluster({ nodes: 1 });
    const [first, second] = [await db.connect(), await db.connect()];
    const order: string[] = [];
    const inTransaction = await db.connect();
    await inTransaction.query('BEGIN');
    await Promise.all([
      first.query("SELECT length(repeat('a', 5000000) || 'b')"),
      second.query('SHOW work_mem').then(() => order.push('second')),
      inTransaction.query('SHOW work_mem').then(() => order.push('third')),
    ]);
    expect(order).toEqual(['second', 'third']);
    await db.close();
  });
});

describe('a fork', () => {
  it('has what was committed, and shares nothing afterwards', async () => {
    const parent = await base.fork();
    const session = await parent.connect();
    await session.query("BEGIN; UPDATE t SET v = 'open'");
    const [a, b] = await Promise.all([parent.fork(), parent.fork()]);
    await session.query('COMMIT');
    await a.query("INSERT INTO t (v) VALUES ('a'); CREATE TABLE u ()");
    const later = await parent.fork();
    expect(await Promise.all([base, parent, a, b, later].map(values))).toEqual([
      ['first'],
      ['open'],
      ['first', 'a'],
      ['first'],
      ['open'],
    ]);
    await expect(b.query('TABLE u')).rejects.toMatchObject({ code: '42P01' });
    await a.crash(1);
    await a.reset();
    expect(await values(a.node(1))).toEqual(['first']);
    await parent.close();
    await expect(values(b)).rejects.toThrow('the cluster is closed');
  });

  it("continues its parent's sequences, and copies enough rows to need a checkpoint", async () => {
    const parent = await base.fork();
    await parent.query(
      "CREATE TABLE big AS SELECT g, repeat('x', 1000) FROM generate_series(1, 300) g",
    );
    for (let i = 0; i < 12; i++) await parent.query('INSERT INTO t DEFAULT VALUES');
    for (const db of [await parent.fork(), await parent.fork(), parent]) {
      expect(await one(db, 'INSERT INTO t DEFAULT VALUES RETURNING id')).toBe(14);
      expect(await one(db, 'SELECT count(*) FROM big')).toBe('300');
    }
  });

  it('is led by the node that its clients use, as its parent is', async () => {
    for (const db of [base, await base.fork()]) {
      expect((await db.query('SHOW RANGES')).rows).toMatchObject([{ leader: 1 }]);
    }
  });

  it('of a cluster without a majority is healthy and has all committed data', async () => {
    const parent = await base.fork();
    await parent.crash(1);
    await parent.query("UPDATE t SET v = 'missed by 1'");
    await parent.crash(2);
    expect(await values((await parent.fork()).node(1))).toEqual(['missed by 1']);
  });
});

describe('faults', () => {
  it('terminate sessions, report aborted transactions, and lose no committed data', async () => {
    const db = await base.fork();
    const session = await db.node(1).connect();
    await db.query("BEGIN; UPDATE t SET v = 'lost'");
    const waiting = failure(session.query('DELETE FROM t'));
    await db.crash(1);
    expect(await waiting).toMatchObject({ code: '08006' });
    await expect(db.query('COMMIT')).rejects.toMatchObject({ code: '08006' });
    await expect(db.node(1).query('SELECT 1')).rejects.toMatchObject({
      code: '08001',
      message: 'node 1 is down',
    });
    await db.query("INSERT INTO t (v) VALUES ('kept')");
    for (const node of [2, 3]) await db.crash(node);
    for (const node of db.nodes) await db.restart(node);
    expect(await values(db.node(1))).toEqual(['first', 'kept']);
    expect(await values(base)).toEqual(['first']);
  });

  it.each([1, 2, 5])(
    'in a cluster of %i nodes stop service only when no majority is left',
    async (nodes) => {
      const db = await createCluster({ nodes, time: 'virtual' });
      await db.query(SCHEMA);
      await db.restart(1);
      if (nodes > 1) {
        await db.partition(nodes === 5 ? [1, 2] : [1]);
        await expect(values(db.node(1))).rejects.toMatchObject({ code: '58000' });
        if (nodes === 2) await db.heal();
      }
      expect(await values(db)).toEqual(['first']);
      await db.close();
    },
  );
});

describe('time', () => {
  it('can be advanced for clocks and timeouts without releasing locks', async () => {
    const db = await base.fork();
    const [holder, idler] = [await db.node(2).connect(), await db.node(3).connect()];
    await holder.query("SELECT pg_advisory_lock(1); BEGIN; UPDATE t SET v = 'held'");
    await idler.query("SET idle_in_transaction_session_timeout = '1h'; BEGIN");
    const before = await clockOf(db);
    await db.advance('59 minutes');
    expect(await one(db, 'SELECT count(*) FROM pg_stat_activity WHERE xact_start < now()')).toBe(
      '2',
    );
    await db.advance('29 days 23.5 hours 1 m');
    expect((await clockOf(db)) - before).toBeCloseTo((30 * 24 + 0.5) * 3_600_000, -3);
    await expect(idler.query('SELECT 1')).rejects.toMatchObject({ code: '25P03' });
    expect(await one(db, 'SELECT pg_try_advisory_lock(1)')).toBe(false);
    await holder.query('COMMIT');
    expect(await values(db)).toEqual(['held']);
    await db.reset();
    expect((await clockOf(db)) - before).toBeCloseTo(0, -3);
  });

  it('does not look like a clock correction when it is advanced or stands still', async () => {
    const db = await base.fork();
    await db.query("UPDATE t SET v = 'old'");
    await db.advance('40 s');
    const time = String(await one(db, "SELECT (now() - interval '20 s')::text"));
    await db.query("UPDATE t SET v = 'new'");
    await db.crash(3);
    for (const each of [time, '-25 s'])
      expect(await one(db, `SELECT v FROM t AS OF SYSTEM TIME '${each}'`)).toBe('old');
  });

  it('in virtual mode advances while a statement waits', async () => {
    const db = await base.fork();
    const before = await clockOf(db);
    await db.query('SELECT pg_sleep(3600)');
    expect((await clockOf(db)) - before).toBeCloseTo(3_600_000, -3);
  });

  it("in real mode follows the machine's clock, despite fake timers and faults", async () => {
    const { now } = Date;
    vi.useFakeTimers({ now: 0 });
    const db = await createCluster();
    await db.crash(1);
    const before = now();
    await db.query('SELECT pg_sleep(0.05)');
    const shown = await clockOf(db);
    expect(shown).toBeGreaterThan(before + 45);
    expect(shown).toBeLessThan(now() + 5);
    const endless = db.query(
      'SET statement_timeout = 20; SELECT count(*) FROM generate_series(1, 1e15::int8)',
    );
    await expect(endless).rejects.toMatchObject({ code: '57014' });
    await db.close();
  });
});

describe.each(['real', 'virtual'] as const)("the test's event loop, in %s time,", (time) => {
  const loop = (body: string): string => `DO $$ BEGIN LOOP ${body}; END LOOP; END $$`;

  it.each([
    ['a scan', 'SELECT count(*) FROM generate_series(1, 1e15::int8)'],
    ['an insert', 'INSERT INTO t SELECT generate_series(1, 1e15::int8)'],
    ['a loop of inserts', loop('INSERT INTO t VALUES (1)')],
    ['a loop of dynamic statements', loop("EXECUTE 'SELECT 1'")],
  ])('keeps turning during %s that never ends', async (_, text) => {
    const db = await createCluster({ time, nodes: 1 });
    await db.query('CREATE TABLE t (n int8)');
    const session = await db.connect();
    const running = failure(session.query(text));
    const isActive = "SELECT FROM pg_stat_activity WHERE state = 'active' AND query = $1";
    while ((await db.query(isActive, [text])).rowCount === 0);
    for (let turns = 0; turns < 50; turns++) await new Promise(setImmediate);
    await db.close();
    expect(await running).toEqual(new Error('the cluster is closed'));
  });

  it('turns often during a long series of statements', async () => {
    const db = await createCluster({ time, nodes: 1 });
    const session = await db.connect();
    let isOver = false;
    const read = session.query('SELECT 1;'.repeat(2000)).then(() => (isOver = true));
    let turns = 0;
    for (; !(isOver as boolean); turns++) await new Promise(setImmediate);
    await read;
    expect(turns).toBeGreaterThan(10);
    await db.close();
  });
});

describe('a driver', () => {
  it('keeps an idle connection across a reset, but loses one that is in a transaction', async () => {
    const db = await base.fork();
    const client = new pg.Client(db.url);
    const ended = new Promise((resolve) => client.on('error', resolve));
    await client.connect();
    await client.query("SET application_name = 'mine'");
    await client.query('LISTEN news');
    const insert = {
      name: 'insert',
      text: 'INSERT INTO t (v) VALUES ($1) RETURNING id',
      values: ['x'.repeat(200_000)],
    };
    for (let i = 0; i < 3; i++) {
      expect((await client.query(insert)).rows).toEqual([{ id: 2 }]);
      await db.reset();
    }
    expect((await client.query('SHOW application_name')).rows).toEqual([
      { application_name: 'mine' },
    ]);
    await db.reset();
    const heard = new Promise((resolve) => client.once('notification', resolve));
    await db.query("NOTIFY news, 'after'");
    expect(await heard).toMatchObject({ payload: 'after' });

    const sleeping = failure(client.query('SELECT pg_sleep(1000)'));
    const running =
      "SELECT FROM pg_stat_activity WHERE application_name = 'mine' AND state = 'active'";
    while ((await db.query(running)).rowCount === 0);
    const { processID, secretKey } = client as unknown as { processID: number; secretKey: number };
    net.connect(client.port, '127.0.0.1').resume().write(serialize.cancel(processID, secretKey));
    expect(await sleeping).toMatchObject({ code: '57014' });

    await client.query('BEGIN');
    await db.reset();
    expect(await ended).toBeInstanceOf(Error);
  });

  it('needs an existing role and its password, but not again after a reset', async () => {
    await using original = await base.fork();
    await original.query("CREATE ROLE app LOGIN PASSWORD 'x'; ALTER ROLE postgres PASSWORD 'y'");
    await using db = await original.fork();
    const clientOf = (username: string, password: string): pg.Client =>
      new pg.Client(Object.assign(new URL(db.url), { username, password }).href).on(
        'error',
        () => undefined,
      );
    expect(await failure(clientOf('gone', 'x').connect())).toMatchObject({ code: '28000' });
    for (const user of ['app', 'quorate', os.userInfo().username])
      expect(await failure(clientOf(user, 'z').connect())).toMatchObject({ code: '28P01' });
    const client = clientOf('app', 'x');
    await client.connect();
    await db.reset();
    expect((await client.query('SELECT current_user AS name')).rows).toEqual([{ name: 'app' }]);
    expect(await values(db)).toEqual(['first']);
  });

  it('cannot connect to a crashed node, and is disconnected when the cluster closes', async () => {
    const db = await base.fork();
    const { url } = db.node(2);
    await db.crash(2);
    await expect(new pg.Client(url).connect()).rejects.toThrow();
    const socket = net
      .connect(Number(new URL(db.url).port), '127.0.0.1')
      .on('error', () => undefined);
    const closed = new Promise((resolve) => socket.resume().on('close', resolve));
    await new Promise((resolve) => socket.once('connect', resolve));
    await db[Symbol.asyncDispose]();
    await closed;
  });
});

it('rejects invalid options, and calls on a closed cluster', async () => {
  const db = await base.fork();
  const refused: [() => unknown, string][] = [
    [() => createCluster({ nodes: 8 }), 'nodes must be an integer from 1 to 7, not 8'],
    [() => createCluster({ node: 3 } as never), 'unknown option "node"'],
    [() => createCluster({ time: 'fake' } as never), 'time must be "real" or "virtual"'],
    [() => db.crash(4), 'node 4 does not exist; the cluster has nodes 1, 2, 3'],
    [() => db.node('1' as never), 'node "1" does not exist'],
    [() => db.partition(1 as never), 'takes non-empty arrays of nodes'],
    [() => db.partition([1, 2], [2, 3]), 'node 2 appears twice'],
    ...['', '10', '0.5 months', '1:60:00', '-1 s', 'soon', -1, NaN].map(
      (duration): [() => unknown, string] => [() => db.advance(duration), 'invalid duration'],
    ),
    [() => db.advance('9999 weeks'), 'cannot advance beyond the year 2093'],
    [() => db.advance('999999 years'), 'cannot advance beyond the year 2093'],
    [() => db.query({ sql: 'SELECT 1' } as never), 'must be a string'],
    [() => db.query('SELECT $1', 1 as never), 'must be an array'],
    [() => db.query('SELECT $1', [() => 1]), 'a function cannot be a statement parameter'],
  ];
  for (const [act, message] of refused)
    await expect(Promise.resolve().then(act)).rejects.toThrow(message);

  const session = await db.connect();
  const waiting = failure(session.query('SELECT pg_sleep(1e9), pg_sleep(1e9)'));
  await Promise.all([db.close(), db.close()]);
  expect(await waiting).toEqual(new Error('the cluster is closed'));
  for (const act of [
    () => db.url,
    () => db.fork(),
    () => db.heal(),
    () => session.query('SELECT 1'),
  ]) {
    await expect(Promise.resolve().then<unknown>(act)).rejects.toThrow('the cluster is closed');
  }
});
