/** Checks WHERE CURRENT OF after more deletions than a transaction tracks for its cursors. */
import { expect, it } from 'vitest';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

it('finds only a row that the forgotten deletions cannot have concerned', async () => {
  const session = await makeHarness().open();
  await linesOf(session, 'CREATE TABLE sheet (name text PRIMARY KEY)');
  await linesOf(
    session,
    `BEGIN;
     INSERT INTO sheet SELECT rpad(i::text, 2000) FROM generate_series(10000, 18000) i;
     DECLARE early CURSOR FOR SELECT name::int FROM sheet; FETCH early;
     DECLARE late CURSOR FOR SELECT name::int FROM sheet; MOVE 8000 late; FETCH late;
     DELETE FROM sheet WHERE name < '18000'`,
  );
  expect(
    await linesOf(session, 'DELETE FROM sheet WHERE CURRENT OF late RETURNING name::int'),
  ).toEqual(['18000']);
  await expect(linesOf(session, 'DELETE FROM sheet WHERE CURRENT OF early')).rejects.toMatchObject({
    code: '54000',
  });
});
