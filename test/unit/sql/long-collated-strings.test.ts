/** Checks that no answer depends on the part of a very long string that a locale does not compare. */
import { expect, it } from 'vitest';
import { COLLATED_LENGTH_MAX } from '../../../sql/types/collation/collator.ts';
import { linesOf, makeHarness } from '../../support/sql-harness.ts';

it('refuses only the comparisons that the first characters do not decide', async () => {
  const session = await makeHarness().open();
  const sql = (text: string) => linesOf(session, text);
  await sql(`CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    CREATE TABLE t (id int PRIMARY KEY, s text COLLATE "en-x-icu", l text COLLATE loose);
    INSERT INTO t SELECT id, s, s FROM (VALUES (1, 'a'), (2, 'B'), (3, 'A')) v (id, last),
      concat(repeat('x', ${COLLATED_LENGTH_MAX}), last) s`);
  await sql('ANALYZE t');
  for (const query of [
    'SELECT id FROM t ORDER BY s',
    'SELECT max(s) FROM t',
    'SELECT a.l = b.l FROM t a, t b',
    'SELECT count(*) FROM t GROUP BY l',
  ])
    await expect(sql(query), query).rejects.toMatchObject({ sqlState: '54000' });
  for (const query of [
    "SELECT count(*) FROM t WHERE s > 'xx' AND s < 'Y' AND l <> 'x'",
    'SELECT count(*) FROM t a, t b WHERE (a.s = b.s) IS TRUE',
    'SELECT count(*) FROM t a JOIN t b USING (s)',
    'SELECT count(DISTINCT s) FROM t',
  ])
    expect(await sql(query), query).toEqual(['3']);
});
