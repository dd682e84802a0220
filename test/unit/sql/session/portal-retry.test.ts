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
