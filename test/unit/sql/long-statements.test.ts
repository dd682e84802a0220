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

it.each([
  ['(SELECT a FROM generate_series(1, 4) a LIMIT 2) ORDER BY a DESC', ['4', '3']],
  ['((SELECT a FROM generate_series(1, 4) a) LIMIT 1) ORDER BY -a', ['4']],
  [`SELECT json_array(SELECT '[1]' FORMAT JSON RETURNING jsonb)`, ['[[1]]']],
])('%s has the same result at any depth', async (query, rows) => {
  const session = await makeHarness().open();
  for (let depth = 0; depth < 90; depth++) {
    const text = `${'('.repeat(depth)}${query}${')'.repeat(depth)}`;
    expect(await linesOf(session, text), `depth ${depth}`).toEqual(rows);
  }
});

it.each([1, 100])(
  'an exclusion violation among %i new rows names the existing row',
  async (count) => {
    const session = await makeHarness().open();
    await linesOf(
      session,
      `CREATE TABLE t (r int4range, EXCLUDE USING gist (r WITH &&)); INSERT INTO t VALUES ('[15,17)')`,
    );
    const text = `INSERT INTO t SELECT int4range(10 * g, 10 * g + 9) FROM generate_series(1, ${count}) g`;
    await expect(linesOf(session, text)).rejects.toMatchObject({
      detail: 'Key (r)=([10,19)) conflicts with existing key (r)=([15,17)).',
    });
  },
);
