/** Checks that an extended-protocol statement that hits a serialization conflict at commit is retried transparently. */
import { expect, it } from 'vitest';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import type { Harness } from '../../../support/sql-harness.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

/** Makes the next `count` writing transactions fail with a serialization conflict at commit. */
function failCommits(harness: Harness, count: number): void {
  const { kv } = harness;
  const begin = kv.begin.bind(kv);
  let left = count;
  kv.begin = (options) => {
    const txn = begin(options);
    const commit = txn.commit.bind(txn);
    txn.commit = () => {
      if (!txn.hasWrites || left-- <= 0) return commit();
      txn.rollback();
      throw new KvError('conflict', 'another transaction changed data that this transaction read');
    };
    return txn;
  };
}

it.each([
  ['INSERT INTO t VALUES (1) RETURNING id', 'INSERT 0 1', [['1']]],
  ['INSERT INTO t VALUES (1)', 'INSERT 0 1', []],
])('%s', async (text, tag, rows) => {
  const harness = makeHarness();
  const session = await harness.open();
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery('CREATE TABLE t (id int PRIMARY KEY)', sink);
  failCommits(harness, 3);
  sink.results.length = 0;
  await session.parse('', text, []);
  session.bind('', '', []);
  await session.describePortal('');
  await session.execute('', 0, true, sink);
  expect(sink.results).toMatchObject([{ tag, rows }]);
  await session.sync();
  sink.results.length = 0;
  await session.simpleQuery('SELECT id FROM t', sink);
  expect(sink.results).toMatchObject([{ rows: [['1']] }]);
});

it('restores the savepoints of earlier messages for every retry', async () => {
  const harness = makeHarness();
  const session = await harness.open();
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery('CREATE TABLE t (id int PRIMARY KEY)', sink);
  failCommits(harness, 3);
  await session.simpleQuery('BEGIN; SAVEPOINT s', sink);
  sink.results.length = 0;
  await session.simpleQuery('INSERT INTO t VALUES (1); RELEASE s; COMMIT', sink);
  expect(sink.results.map(({ tag }) => tag)).toEqual(['INSERT 0 1', 'RELEASE', 'COMMIT']);
});

it.each(['CALL two_steps()', 'DO $$ BEGIN CALL two_steps(); END $$'])(
  'lets %s commit before its Sync has arrived, and never repeats that commit',
  async (text) => {
    const harness = makeHarness();
    const session = await harness.open();
    const sink = new CollectingSink(() => session.format());
    await session.simpleQuery(
      `CREATE TABLE t (n int); CREATE PROCEDURE two_steps() LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO t VALUES (1); COMMIT; INSERT INTO t VALUES (2);
      END $$`,
      sink,
    );
    const executeAhead = async (sql: string): Promise<void> => {
      await session.parse('', sql, []);
      session.bind('', '', []);
      await session.execute('', 0, false, sink);
    };
    await executeAhead(text);
    await session.sync();
    // This conflict meets the routine's last transaction, which the Sync commits.
    await executeAhead(text);
    await executeAhead('INSERT INTO t SELECT count(*) FROM t');
    await (await harness.open()).simpleQuery('INSERT INTO t VALUES (3)', sink);
    await expect(async () => session.sync()).rejects.toMatchObject({ sqlState: '40001' });
    sink.results.length = 0;
    await session.simpleQuery('SELECT n FROM t ORDER BY n', sink);
    expect(sink.results[0]?.rows.join()).toBe('1,1,2,3');
  },
);
