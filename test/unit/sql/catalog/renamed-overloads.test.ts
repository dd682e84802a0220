/** Tests that stored expressions keep calling the same functions when one of several overloads is renamed. */
import { describe, expect, it } from 'vitest';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

const OBJECTS = `
  CREATE SCHEMA s; CREATE SCHEMA other;
  CREATE FUNCTION s.f(int) RETURNS int IMMUTABLE RETURN 1;
  CREATE FUNCTION s.f(bigint) RETURNS int IMMUTABLE RETURN 2;
  CREATE DOMAIN d AS int CHECK (s.f(VALUE) < s.f(VALUE::bigint));
  CREATE TABLE t (
    a int CHECK (s.f(a) < s.f(b)), b bigint, c d DEFAULT s.f(0) * 10 + s.f(0::bigint),
    g int GENERATED ALWAYS AS (s.f(a) * 10 + s.f(b)) STORED);
  CREATE UNIQUE INDEX ON t ((s.f(a) * 10 + s.f(b)));
  INSERT INTO t VALUES (0, 0)`;

describe('renaming an overload', () => {
  it.each([
    'ALTER FUNCTION s.f(bigint) RENAME TO g',
    'ALTER FUNCTION s.f(int) RENAME TO g',
    'ALTER FUNCTION s.f(bigint) SET SCHEMA other',
    'ALTER SCHEMA s RENAME TO z',
  ])('changes only its own calls: %s', async (sql) => {
    const session = await makeHarness().open();
    await linesOf(session, `${OBJECTS}; ${sql}`);
    const insert = 'INSERT INTO t VALUES (0, 0) RETURNING c * 100 + g';
    await expect(linesOf(session, insert)).rejects.toMatchObject({ sqlState: '23505' });
    expect(await linesOf(session, `DELETE FROM t; ${insert}`)).toEqual(['1212']);
  });

  it('fails if a call would then resolve to another function', async () => {
    const session = await makeHarness().open();
    await linesOf(
      session,
      `CREATE FUNCTION f(bigint) RETURNS int IMMUTABLE RETURN 1;
       CREATE FUNCTION g(int) RETURNS int IMMUTABLE RETURN 2;
       CREATE TABLE t (a int CHECK (g(a) > 0)); CREATE INDEX ON t (f(a))`,
    );
    for (const sql of ['ALTER FUNCTION f RENAME TO g', 'ALTER FUNCTION g RENAME TO f'])
      await expect(linesOf(session, sql)).rejects.toMatchObject({ sqlState: '0A000' });
  });
});
