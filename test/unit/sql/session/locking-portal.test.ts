/** Checks that a suspended portal with FOR UPDATE skips the rows that its transaction has changed in the meantime. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

it.each(['Execute', 'FETCH'])('skips changed rows in the next %s', async (how) => {
  const session = await makeHarness().open();
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(
    `CREATE TABLE job (id int PRIMARY KEY, name text);
     INSERT INTO job SELECT i, 'job ' || i FROM generate_series(1, 4) i`,
    sink,
  );
  await session.simpleQuery('BEGIN', sink);
  await session.parse('', 'SELECT name FROM job ORDER BY id FOR UPDATE', []);
  session.bind('jobs', '', []);
  sink.results.length = 0;
  await session.execute('jobs', 1, false, sink);
  await session.sync();
  expect(sink.results.flatMap(({ rows }) => rows)).toEqual([['job 1']]);

  await session.simpleQuery(
    "DELETE FROM job WHERE id = 2; UPDATE job SET name = '' WHERE id = 3",
    sink,
  );
  sink.results.length = 0;
  if (how === 'FETCH') await session.simpleQuery('FETCH ALL jobs', sink);
  else await session.execute('jobs', 0, true, sink);
  expect(sink.results.flatMap(({ rows }) => rows)).toEqual([['job 4']]);
});
