/**
 * Checks that a node's cached system catalogs, after schema changes, equal those that a freshly started node builds.
 */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { harnessOver, makeHarness } from '../../../support/sql-harness.ts';

const CHANGES = [
  'CREATE TABLE a (n int DEFAULT 3, id serial PRIMARY KEY, CHECK (n > 0))',
  'CREATE TABLE b (id int GENERATED ALWAYS AS IDENTITY, a int REFERENCES a, UNIQUE (a))',
  "CREATE TYPE mood AS ENUM ('ok', 'bad')",
  "ALTER TABLE b ADD COLUMN mood mood DEFAULT 'ok', ADD COLUMN moods mood[]",
  'CREATE VIEW v AS SELECT a.id, b.mood FROM a JOIN b ON b.a = a.id',
  'CREATE ROLE reader; GRANT SELECT ON a TO reader; GRANT UPDATE (a) ON b TO reader',
  'ALTER ROLE reader RENAME TO other',
  'CREATE SCHEMA s; ALTER TABLE a SET SCHEMA s',
  'ALTER SCHEMA s RENAME TO t',
  'ALTER TYPE mood RENAME TO temper',
  'ALTER TABLE t.a ADD COLUMN first text, DROP COLUMN n',
  "COMMENT ON COLUMN b.a IS 'whose it is'",
  'CREATE EXTENSION citext; ALTER TABLE b ADD COLUMN name citext UNIQUE',
  'BEGIN; DROP VIEW v; DROP TABLE b; ROLLBACK',
  'DROP VIEW v; ALTER TABLE b DROP CONSTRAINT b_a_fkey',
  'DROP TABLE t.a',
  'DROP OWNED BY other; DROP ROLE other; DROP SCHEMA t',
];

async function rowsOf(session: Session, sql: string): Promise<readonly unknown[]> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(sql, sink);
  return sink.results.flatMap(({ rows }) => rows);
}

it('matches a freshly built catalog after each schema change', async () => {
  const harness = makeHarness();
  const old = await harness.open();
  const names = await rowsOf(
    old,
    "SELECT relname FROM pg_class WHERE relkind = 'r' AND relname NOT IN ('pg_proc', 'pg_cast')",
  );
  const tables = names.map((row) => String(Object.values(row as object)[0]));
  expect(tables).toContain('pg_depend');
  for (const change of CHANGES) {
    await rowsOf(old, change);
    const { kv, time } = harness;
    const young = await harnessOver(kv, time).open();
    for (const table of tables) {
      const sql = `SELECT * FROM pg_catalog.${table}`;
      expect(await rowsOf(old, sql), `${table} after ${change}`).toEqual(await rowsOf(young, sql));
    }
  }
});
