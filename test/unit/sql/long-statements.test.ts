/** Tests that a statement behaves the same when it exceeds a cache or a shortcut. */
import { expect, it } from 'vitest';
import { linesOf, makeHarness } from '../../support/sql-harness.ts';

it('one expression can wait for more results than the statement caches', async () => {
  const session = await makeHarness().open();
  await linesOf(session, 'CREATE EXTENSION pgcrypto');
  const calls = Array.from({ length: 1001 }, (_, i) => `crypt('${i}', 'ab')`);
  const text = `SELECT count(DISTINCT h) FROM unnest(ARRAY[${calls.join(', ')}]) h`;
  expect(await linesOf(session, text)).toEqual(['1001']);
});

it.each([0, 10_000])(
  'a text that is too long has no error position, after %i blanks',
  async (count) => {
    const session = await makeHarness().open();
    await linesOf(session, 'CREATE TABLE t (v varchar(3), c char(3))');
    for (const column of ['v', 'c']) {
      const text = `INSERT INTO t (${column}) ${' '.repeat(count)}VALUES ('abcd')`;
      await expect(linesOf(session, text)).rejects.toMatchObject({
        sqlState: '22001',
        position: undefined,
      });
    }
  },
);
