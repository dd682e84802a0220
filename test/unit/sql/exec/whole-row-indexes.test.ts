/** An index that refers to the whole row depends on columns that it does not name. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

async function connect(): Promise<(text: string) => Promise<void>> {
  const session = await makeHarness().open();
  return async (text) => session.simpleQuery(text, new CollectingSink(() => session.format()));
}

it('requires SELECT on all columns for ON CONFLICT', async () => {
  const run = await connect();
  await run(`CREATE TABLE t (u int, v int); CREATE UNIQUE INDEX ON t (u) WHERE t IS NOT NULL;
    CREATE ROLE r; GRANT INSERT, SELECT (u) ON t TO r`);
  const insert = 'INSERT INTO t VALUES (1, 1) ON CONFLICT (u) WHERE t IS NOT NULL DO NOTHING';
  await run('SET ROLE r');
  await expect(run(insert)).rejects.toMatchObject({ sqlState: '42501' });
  await run('RESET ROLE; GRANT SELECT (v) ON t TO r');
  await run(`SET ROLE r; ${insert}`);
});

it.each(['t', 't.*'])('requires EXECUTE on a function of %s for any UPDATE', async (row) => {
  const run = await connect();
  await run(`CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1);
    CREATE FUNCTION f(b bool) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT b';
    CREATE INDEX ON t (f(${row} IS NOT NULL));
    CREATE ROLE r; GRANT ALL ON t TO r; REVOKE EXECUTE ON FUNCTION f FROM PUBLIC`);
  await run('SET ROLE r');
  await expect(run('UPDATE t SET v = 2')).rejects.toMatchObject({ sqlState: '42501' });
});

it.each([
  'UPDATE t SET v = NULL WHERE k = 1',
  'UPDATE t SET v = NULL',
  'DELETE FROM t WHERE k = 1',
  'DELETE FROM t',
])('removes the entry of a row after %s', async (change) => {
  const run = await connect();
  await run(`CREATE TABLE t (k int PRIMARY KEY, u int, v int);
    CREATE UNIQUE INDEX ON t (u) WHERE t IS NOT NULL; INSERT INTO t VALUES (1, 1, 1)`);
  await run(change);
  await run('INSERT INTO t VALUES (2, 1, 1)');
  await expect(run('INSERT INTO t VALUES (3, 1, 1)')).rejects.toMatchObject({ sqlState: '23505' });
});

it.each(['', 'PARTITION BY LIST (u); CREATE TABLE p PARTITION OF t DEFAULT'])(
  'rebuilds the index when a column is added or dropped (%#)',
  async (partitions) => {
    const run = await connect();
    await run(`CREATE TABLE t (u int) ${partitions};
      CREATE UNIQUE INDEX ON ${partitions ? 'p (u) WHERE p' : 't (u) WHERE t'} IS NOT NULL; INSERT INTO t VALUES (1)`);
    await run('ALTER TABLE t ADD v int');
    await run('INSERT INTO t VALUES (1, 1)');
    await expect(run('ALTER TABLE t DROP v')).rejects.toMatchObject({ sqlState: '23505' });
  },
);

it.each(['ALTER g SET EXPRESSION AS (nullif(k, 1))', 'ALTER v TYPE bigint USING NULL'])(
  'rebuilds the index after %s',
  async (action) => {
    const run = await connect();
    await run(`CREATE TABLE t (k int PRIMARY KEY, u int, v int, g int GENERATED ALWAYS AS (k) STORED);
      CREATE UNIQUE INDEX ON t (u) WHERE t IS NOT NULL; INSERT INTO t VALUES (1, 1, 1)`);
    await run(`ALTER TABLE t ${action}`);
    await run('INSERT INTO t VALUES (2, 1, 1)');
    await expect(run('INSERT INTO t VALUES (3, 1, 1)')).rejects.toMatchObject({
      sqlState: '23505',
    });
  },
);

it('rebuilds the index when a virtual column gets another type', async () => {
  const run = await connect();
  await run(`CREATE TABLE t (k int, u int, g numeric GENERATED ALWAYS AS (k * 0.1) VIRTUAL);
    CREATE FUNCTION f(r t) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN r.g > 0; END'`);
  await run('CREATE UNIQUE INDEX ON t (u) WHERE f(t); INSERT INTO t VALUES (1, 1)');
  await run('ALTER TABLE t ALTER g TYPE int');
  await run('INSERT INTO t VALUES (100, 1)');
  await expect(run('INSERT INTO t VALUES (200, 1)')).rejects.toMatchObject({ sqlState: '23505' });
});

it.each([
  ['t (u int, v int)', 'ALTER TABLE t ADD t int DEFAULT 1'],
  ['t (u int, v int, w int DEFAULT 1)', 'ALTER TABLE t RENAME w TO t'],
  ['p (u int, v int); CREATE TABLE t () INHERITS (p)', 'ALTER TABLE p ADD t int DEFAULT 1'],
])(
  'keeps whole-row references when a column takes the name of the table (%#)',
  async (table, change) => {
    const run = await connect();
    await run(`CREATE TABLE ${table}; CREATE UNIQUE INDEX i ON t (u) WHERE t IS NOT NULL;
    ALTER TABLE t ADD CHECK (u > 0 OR t IS NOT NULL); INSERT INTO t VALUES (1, 1)`);
    await run(change);
    await run('INSERT INTO t VALUES (1, NULL)');
    await expect(run('INSERT INTO t VALUES (1, 1)')).rejects.toMatchObject({ sqlState: '23505' });
    await expect(run('INSERT INTO t VALUES (0, NULL)')).rejects.toMatchObject({
      sqlState: '23514',
    });
  },
);
