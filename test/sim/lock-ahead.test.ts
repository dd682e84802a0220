/** Tests that one request locks the rows of statements that a client pipelines in a transaction block. */
import { describe, expect, it } from 'vitest';
import { SqlError } from '../../sql/errors/sql-error.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';

const STATEMENTS = {
  add: 'UPDATE item SET n = n + 1 WHERE id = $1 RETURNING n',
  read: 'SELECT n FROM item WHERE id = $1',
  note: 'INSERT INTO note VALUES ($1, 1)',
  claim: 'UPDATE wide SET body = body WHERE id = $1',
  take: 'UPDATE item SET n = n - 1 WHERE id = $1 AND n > 0 RETURNING n',
  sum: 'SELECT sum(n) FROM item WHERE id < $1',
  sleep: 'SELECT pg_sleep($1::int)',
};
type Call = readonly [name: keyof typeof STATEMENTS, id: number];

const adds = (...ids: number[]): Call[] => ids.map((id) => ['add', id]);

/** Executes the calls as a connection does when all of them are in its input buffer. It stops at an error. */
async function pipeline({ session }: Client, calls: readonly Call[]): Promise<string[]> {
  const output: string[] = [];
  for (const [i, [name, id]] of calls.entries()) {
    session.upcoming = () =>
      calls.slice(i + 1).map(([statement, next]) => ({ statement, parameters: () => [next] }));
    const sink = new CollectingSink(() => session.format());
    try {
      session.bind('', name, [id]);
      sink.columns((await session.describePortal('')) ?? []);
      await session.execute('', 0, false, sink);
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      return [...output, error.sqlState];
    }
    output.push(sink.results.map(({ rows }) => rows.join()).join());
  }
  return output;
}

/** Returns a client of a node that does not lead, in a block that has its snapshot. Its plans are cached. */
async function open() {
  const setting = await Setting.startUnsealed(4);
  const [gateway] = setting.others;
  const connect = (i: number) => setting.world.settle(setting.connect(gateway, 'quorate', 'u', i));
  const [client, other] = [await connect(1), await connect(2)];
  await setting.all(client, [
    'CREATE TABLE item (id int PRIMARY KEY, n int CHECK (n < 100))',
    'CREATE TABLE note (id int PRIMARY KEY, item int REFERENCES item INITIALLY DEFERRED)',
    'CREATE TABLE wide (id int PRIMARY KEY, body text)',
    'INSERT INTO item SELECT i, CASE i WHEN 99 THEN 99 ELSE 0 END FROM generate_series(1, 200) i',
    'SET reservation_timeout = 0',
    'BEGIN',
  ]);
  for (const [name, text] of Object.entries(STATEMENTS)) {
    await setting.world.settle(Promise.resolve(client.session.parse(name, text, [])));
    await setting.world.settle(Promise.resolve(client.session.describeStatement(name)));
    await setting.world.settle(pipeline(client, [[name as Call[0], name === 'sleep' ? 0 : 200]]));
  }
  await setting.all(client, ['ROLLBACK', 'BEGIN', 'SELECT n FROM item WHERE id = 1']);
  /** Returns the results, and the number of lock requests. */
  const counted = async (calls: readonly Call[]): Promise<[string[], number]> => {
    let output: string[] = [];
    const counts = await setting.counted(gateway, async () => {
      output = await pipeline(client, calls);
    });
    return [output, counts['rangeLocksRemote']!];
  };
  const tryLock = async (id: number): Promise<string> =>
    (await setting.all(other, [`SELECT FROM item WHERE id = ${id} FOR UPDATE NOWAIT`]))[0]!;
  return { setting, client, other, counted, tryLock };
}

describe('pipelined single-row statements in a block', () => {
  it('lock their rows with one request, and see the writes of each other', async () => {
    const { setting, client, counted, tryLock } = await open();
    expect(await counted([...adds(2, 3, 2), ['read', 3], ...adds(4, 500)])).toEqual([
      ['1', '1', '2', '1', '1', ''],
      1,
    ]);
    expect(await tryLock(4)).toBe('55P03');
    expect(await setting.all(client, ['COMMIT', 'SELECT sum(n) FROM item WHERE id < 9'])).toEqual([
      'COMMIT',
      'SELECT 1 4',
    ]);
  });

  it('release the rows that they reject', async () => {
    const { counted, tryLock } = await open();
    const calls = [2, 99, 3].map((id): Call => ['take', id]);
    expect((await counted(calls))[0]).toEqual(['', '98', '']);
    expect([await tryLock(2), await tryLock(99), await tryLock(3)]).toEqual([
      'SELECT 1',
      '55P03',
      'SELECT 1',
    ]);
  });

  it('need a request for every 65 statements', async () => {
    const { counted } = await open();
    const ids = Array.from({ length: 150 }, (_, i) => 100 + i);
    expect((await counted(ids.map((id) => ['note', 1000 + id])))[1]).toBe(3);
  });

  it('report a duplicate key for the statement that inserts it', async () => {
    const { counted } = await open();
    const notes = [1, 2, 1, 3].map((id): Call => ['note', id]);
    expect(await counted(notes)).toEqual([['', '', '23505'], 1]);
  });

  it('lock past a query, but not past one that waits', async () => {
    const { counted } = await open();
    expect((await counted([...adds(2, 3), ['sum', 9], ...adds(4, 5)]))[1]).toBe(1);
    expect((await counted([...adds(6, 7), ['sleep', 0], ...adds(8, 9)]))[1]).toBe(2);
  });

  it('see a row that has changed since the snapshot', async () => {
    const { setting, client, other, counted } = await open();
    await setting.all(other, ['UPDATE item SET n = 50 WHERE id = 3']);
    expect(await counted(adds(2, 3, 4))).toEqual([['1', '51', '1'], 1]);
    expect(await setting.all(client, ['COMMIT'])).toEqual(['COMMIT']);
  });

  it('wait at the statement whose row is locked, without holding the later rows', async () => {
    const { setting, client, other, counted } = await open();
    await setting.all(other, ['BEGIN', 'SELECT FROM item WHERE id = 3 FOR UPDATE']);
    await setting.all(client, ["SET LOCAL lock_timeout = '1s'", 'SAVEPOINT s']);
    expect(await counted(adds(2, 3, 4))).toEqual([['1', '55P03'], 3]);
    await setting.all(client, ['ROLLBACK TO s', 'SET LOCAL lock_timeout = 0']);
    const waiting = pipeline(client, adds(2, 3, 4));
    await setting.all(other, ['SELECT pg_sleep(1)']);
    expect(await setting.all(other, ['UPDATE item SET n = 7 WHERE id = 4', 'COMMIT'])).toEqual([
      'UPDATE 1',
      'COMMIT',
    ]);
    expect(await setting.world.settle(waiting)).toEqual(['1', '1', '8']);
  });

  it('wait for a table lock at the statement that needs the table', async () => {
    const { setting, client, other, counted } = await open();
    await setting.all(other, ['BEGIN', 'LOCK TABLE item']);
    await setting.all(client, ["SET LOCAL lock_timeout = '1s'"]);
    const calls: Call[] = [['claim', 1], ['claim', 2], ...adds(3)];
    expect((await counted(calls))[0]).toEqual(['', '', '55P03']);
  });

  it('do not upgrade a lock ahead', async () => {
    const { setting, client, other, counted } = await open();
    await setting.all(other, ['BEGIN', 'SELECT FROM item WHERE id = 4 FOR UPDATE']);
    await setting.all(client, ['SELECT FROM item WHERE id = 3 FOR SHARE', 'SAVEPOINT s']);
    expect((await counted(adds(99, 3, 4)))[0]).toEqual(['23514']);
    await setting.all(client, ['ROLLBACK TO s']);
    const shared = await setting.all(other, ['SELECT FROM item WHERE id = 3 FOR SHARE NOWAIT']);
    expect(shared).toEqual(['SELECT 1']);
  });

  // Until an upgrade is finalized, rows have their large values inside.
  it('fetch large rows one by one', () =>
    withBulkSizes({ rowBytesMax: 1 << 30 }, async () => {
      const { setting, other, counted } = await open();
      await setting.all(other, [
        "INSERT INTO wide SELECT generate_series(1, 3), repeat('x', 400000)",
      ]);
      expect((await counted([1, 2, 3].map((id) => ['claim', id])))[1]).toBe(4);
    }));

  it('release the rows of statements that never ran', async () => {
    const { setting, client, counted, tryLock } = await open();
    await setting.all(client, ['SAVEPOINT s']);
    expect(await counted(adds(99, 3, 4))).toEqual([['23514'], 1]);
    await setting.all(client, ['ROLLBACK TO s']);
    expect(await tryLock(4)).toBe('SELECT 1');
    expect(await setting.all(client, ['COMMIT'])).toEqual(['COMMIT']);
  });
});
