/** An index that refers to the whole row depends on columns that it does not name. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

it.each([
  'UPDATE t SET v = NULL WHERE k = 1',
  'UPDATE t SET v = NULL',
  'DELETE FROM t WHERE k = 1',
  'DELETE FROM t',
])('removes the entry of a row after %s', async (change) => {
  const session = await makeHarness().open();
  const run = async (text: string): Promise<void> =>
    session.simpleQuery(text, new CollectingSink(() => session.format()));
  await run(`CREATE TABLE t (k int PRIMARY KEY, u int, v int);
    CREATE UNIQUE INDEX ON t (u) WHERE t IS NOT NULL; INSERT INTO t VALUES (1, 1, 1)`);
  await run(change);
  await run('INSERT INTO t VALUES (2, 1, 1)');
  await expect(run('INSERT INTO t VALUES (3, 1, 1)')).rejects.toMatchObject({ sqlState: '23505' });
});
