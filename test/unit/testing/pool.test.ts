/** Tests that a cluster can stand in for a `pg.Pool`, how pools behave across faults, and the choice of a port. */
import { once } from 'node:events';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cluster } from '../../../src/testing/index.ts';
import { DatabaseError, createCluster } from '../../../src/testing/index.ts';

let single: Cluster;

beforeAll(async () => {
  single = await createCluster({ nodes: 1 });
  await single.query('CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)');
});
afterAll(() => single.close());

const failure = (work: Promise<unknown>): Promise<unknown> => work.catch((error: unknown) => error);
const countsOf = (pool: pg.Pool): number[] => [pool.totalCount, pool.idleCount, pool.waitingCount];

describe('as a pg.Pool, a fork', () => {
  it('returns the same results and errors as a real pool', async () => {
    const custom = { toPostgres: (prepare: (value: unknown) => unknown) => prepare([1, null]) };
    const calls = [
      { text: 'SELECT $1::int[] a, $2::int8 a', values: [custom, 2], rowMode: 'array' },
      { text: 'SELECT 1 a', types: { getTypeParser: () => (text: string) => `<${text}>` } },
      { text: 'CREATE TABLE u (); INSERT INTO t VALUES (2, 0) RETURNING id; SHOW DateStyle' },
      { text: '' },
      { name: 'get', text: 'SELECT n FROM t WHERE id = $1', values: [1] },
      { name: 'get', values: [2] },
      { text: 'SELECT name FROM pg_prepared_statements' },
      { name: 'get', text: 'SELECT 2' },
      { name: 'new', text: 'SELECT missing' },
      { name: 'new', text: 'SELECT 3' },
      { text: 'INSERT INTO t VALUES (1, 0)' },
      { text: 'BEGIN; DELETE FROM t; SELECT 1 / 0; COMMIT' },
      { text: 'SELECT count(*) FROM t' },
    ] as pg.QueryConfig[];
    const viewOf = (outcome: unknown): unknown => {
      if (Array.isArray(outcome)) return outcome.map(viewOf);
      if (outcome instanceof Error) {
        const { message, code, severity, detail, position, constraint } =
          outcome as Partial<pg.DatabaseError>;
        return [
          outcome instanceof pg.DatabaseError,
          message,
          code,
          severity,
          detail,
          position,
          constraint,
        ];
      }
      const { command, rowCount, oid, rows, fields } = outcome as pg.QueryResult;
      return { command, rowCount, oid, rows, fields };
    };
    const fork = await single.fork();
    const real = new pg.Pool({ connectionString: (await single.fork()).url });
    expect(fork).toBeInstanceOf(pg.Pool);
    for (const call of calls) {
      expect(viewOf(await failure(fork.query(call)))).toEqual(
        viewOf(await failure(real.query(call))),
      );
    }
    await real.end();
  });

  it("adds pg's members to the result of a plain call, and accepts callbacks", async () => {
    const several = await single.query('SELECT 1 a; SELECT 2 b');
    expect(several).toMatchObject({ rows: [{ b: 2 }], fields: [{ name: 'b' }] });
    expect(JSON.stringify(several)).toBe(JSON.stringify(await single.query('SELECT 2 b')));
    expect(Array.isArray(several) && several.map(({ rows }) => rows)).toEqual([
      [{ a: 1 }],
      [{ b: 2 }],
    ]);
    const outcome = await new Promise((resolve) => {
      single.connect((_, session, release) => {
        session!.query('SELECT 1 / $1', [0], (error) => {
          release();
          single.query('RESET ALL', (_none, result) => resolve([error, result]));
        });
      });
    });
    expect(outcome).toMatchObject([{ code: '22012' }, { command: 'RESET', rowCount: null }]);
  });

  it('reuses released sessions, reports events and counters, and ends after the last release', async () => {
    const fork = await single.fork();
    const events: string[] = [];
    for (const name of ['connect', 'acquire', 'release'] as const)
      fork.on(name, () => events.push(name));
    const first = await fork.connect();
    first.release();
    expect(() => first.release()).toThrow('already been released');
    expect(countsOf(fork)).toEqual([1, 1, 0]);
    const [again, second] = await Promise.all([fork.connect(), fork.connect()]);
    expect([again === first, second === first, ...countsOf(fork)]).toEqual([true, false, 2, 0, 0]);
    expect(events).toEqual(['connect', 'acquire', 'release', 'acquire', 'connect', 'acquire']);
    second.release(true);
    expect(await once(fork, 'remove')).toEqual([second]);

    const ended = fork.end();
    await expect(fork.query('SELECT 1')).rejects.toThrow('after calling end');
    await first.query('UPDATE t SET n = 1');
    expect([fork.ending, fork.ended]).toEqual([true, false]);
    first.release();
    await ended;
    expect([fork.ended, ...countsOf(fork)]).toEqual([true, 0, 0, 0]);
    expect((await (await fork.fork()).query('SELECT n FROM t')).rows).toEqual([{ n: 1 }]);
    await fork.reset();
    expect((await fork.query('SELECT n FROM t')).rows).toEqual([{ n: 0 }]);
  });

  it('does not queue a statement behind a blocked one', async () => {
    const fork = await single.fork();
    const holder = await fork.connect();
    await holder.query('SELECT pg_advisory_lock(1)');
    const blocked = fork.query({ text: 'SELECT pg_advisory_lock(1)' });
    await fork.query({ text: 'SELECT 1' });
    await holder.close();
    await blocked;
  });

  it("delivers notices and notifications, and uses pg's type parsers", async ({
    onTestFinished,
  }) => {
    const session = await (await single.fork()).connect();
    const heard = Promise.all([once(session, 'notice'), once(session, 'notification')]);
    await session.query("LISTEN news; DROP TABLE IF EXISTS missing; NOTIFY news, 'hello'");
    expect((await heard).flat()).toMatchObject([{ severity: 'NOTICE' }, { payload: 'hello' }]);
    const { INT8, BOOL } = pg.types.builtins;
    const original = pg.types.getTypeParser(INT8);
    onTestFinished(() => pg.types.setTypeParser(INT8, original));
    pg.types.setTypeParser(INT8, Number);
    session.setTypeParser(BOOL, String);
    expect((await session.query('SELECT 1::int8 a, true b')).rows).toEqual([{ a: 1, b: 't' }]);
  });

  it('is reached by a pool or client that takes it, or its options, as a configuration', async () => {
    const fork = await single.fork();
    const config = fork as unknown as pg.PoolConfig;
    const pools = [new pg.Pool(config), new pg.Pool(fork.options)];
    // Check this before connecting, so that a failure never reaches another server.
    expect(pools[0]!.options.Client).toBeDefined();
    expect(pools[1]!.options.connectionString).toBe(fork.url);
    expect(String(new pg.Client(config).port)).toBe(new URL(fork.url).port);
    for (const pool of pools) {
      expect((await pool.query('TABLE t')).rows).toEqual([{ id: 1, n: 0 }]);
      await pool.end();
    }
  });
});

describe('after a crash', () => {
  it("the library's pool continues on another node, and only checked-out sessions fail", async () => {
    const cluster = await createCluster();
    const [idle, held] = [await cluster.connect(), await cluster.connect()];
    idle.release();
    const reported = once(cluster, 'error');
    await cluster.crash(1);
    expect(await reported).toEqual([expect.any(DatabaseError), idle]);
    await expect(held.query('SELECT 1')).rejects.toMatchObject({ code: '08006' });
    held.release();
    const next = await cluster.connect();
    expect([held.node, next.node]).toEqual([1, 2]);
    next.release();
    await cluster.restart(1);
    await cluster.partition([2]);
    expect((await cluster.connect()).node).toBe(1);
    await cluster.close();
  });

  it('a pg.Pool on the URL has already reported its idle connections, and reconnects', async () => {
    const cluster = await createCluster();
    const pool = new pg.Pool({ connectionString: cluster.url });
    const errors: string[] = [];
    pool.on('error', ({ message }) => errors.push(message));
    await pool.query('SELECT 1');
    await cluster.restart(2);
    expect(errors).toEqual([]);
    await cluster.crash(1);
    expect(errors).toEqual(['Connection terminated unexpectedly']);
    await pool.query('CREATE TABLE t ()');
    const reported = once(pool, 'error');
    await cluster.close();
    await reported;
    await pool.end();
  });
});

it('listens on the chosen port, and reports a port that is in use', async () => {
  const first = await single.fork({ port: 0 });
  const port = Number(new URL(first.url).port);
  const inUse = `port ${port} of 127.0.0.1 is already in use`;
  await expect(single.fork({ port })).rejects.toThrow(inUse);
  await expect(createCluster({ nodes: 1, port })).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await expect(single.fork({ port: 65_536 })).rejects.toThrow('port must be an integer');
  await first.close();
  const client = new pg.Client(`postgres://quorate@127.0.0.1:${port}/quorate`);
  await single.fork({ port });
  await client.connect();
  expect((await client.query('TABLE t')).rowCount).toBe(1);
  await client.end();
});
