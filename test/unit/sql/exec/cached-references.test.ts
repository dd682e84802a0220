/** Foreign keys reuse their partition trees between statements, and must notice changes below the root. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

it.each(['', 'BEGIN;'])('finds a new subpartition after "%s CREATE TABLE"', async (begin) => {
  const session = await makeHarness().open();
  const run = async (text: string): Promise<void> =>
    session.simpleQuery(text, new CollectingSink(() => session.format()));
  await run(`CREATE TABLE a (k int PRIMARY KEY); INSERT INTO a SELECT generate_series(1, 9);
    CREATE TABLE b (k int REFERENCES a) PARTITION BY RANGE (k);
    CREATE TABLE low PARTITION OF b FOR VALUES FROM (0) TO (10) PARTITION BY LIST (k);
    CREATE TABLE one PARTITION OF low FOR VALUES IN (1)`);
  for (const k of [7, 8, 9]) await run(`DELETE FROM a WHERE k = ${k}`);
  await run(`${begin} CREATE TABLE two PARTITION OF low FOR VALUES IN (2)`);
  await run('INSERT INTO b VALUES (2)');
  await expect(run('DELETE FROM a WHERE k = 2')).rejects.toMatchObject({ sqlState: '23503' });
});
