/** Tests the rebuild of the dependency graph after an older release, and that the consistency check finds damage. */
import { describe, expect, it } from 'vitest';
import { FIRST_KEYS } from '../../../../sql/catalog/store/catalog-keys.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import type { KvClient } from '../../../../base/kv/kv-client.ts';
import type { KvTxn } from '../../../../base/kv/kv-txn.ts';
import {
  deleteAll,
  editCatalog,
  editDescriptors,
  removeDependencyGraph,
} from '../../../support/older-catalog.ts';
import { harnessOver, linesOf, makeHarness } from '../../../support/sql-harness.ts';

const OBJECTS = `
  CREATE TYPE mood AS ENUM ('low', 'high');
  CREATE SEQUENCE s;
  CREATE TABLE t (id int PRIMARY KEY DEFAULT nextval('s'), m mood);
  CREATE VIEW grouped AS SELECT id, m FROM t GROUP BY id;
  CREATE FUNCTION one() RETURNS int RETURN 1;
  CREATE FUNCTION total(extra int DEFAULT one()) RETURNS bigint RETURN (SELECT count(*) FROM t) + extra`;
const CHECK = 'SELECT problem FROM quorate_check_catalog()';

/** Creates the objects, applies `edit` to the store, and returns a session of a node that has cached nothing. */
async function sessionAfter(
  edit: (kv: KvClient) => Promise<void>,
  objects = OBJECTS,
): Promise<Session> {
  const harness = makeHarness();
  await linesOf(await harness.open(), objects);
  await edit(harness.kv);
  return harnessOver(harness.kv, harness.time).open();
}

/** Returns an edit that leaves the catalog of an older release, with other text in its descriptors. */
function withTextReplaced(from: string, to: string): (kv: KvClient) => Promise<void> {
  const change = (_field: string, value: unknown): unknown =>
    typeof value === 'string' ? value.replace(from, to) : value;
  return async (kv) => {
    await editCatalog(kv, (txn) => editDescriptors(txn, change));
    await removeDependencyGraph(kv);
  };
}

describe('the catalog of an older release', () => {
  it.each([
    ['DROP TYPE mood', 'column m of table t depends on type mood'],
    ['DROP SEQUENCE s', 'default value for column id of table t depends on sequence s'],
    ['DROP TABLE t', 'function total(integer) depends on table t'],
    ['DROP FUNCTION one', 'function total(integer) depends on function one()'],
    [
      'ALTER TABLE t DROP CONSTRAINT t_pkey',
      'view grouped depends on constraint t_pkey on table t',
    ],
  ])('refuses %s', async (sql, line) => {
    const session = await sessionAfter(removeDependencyGraph);
    await expect(linesOf(session, sql)).rejects.toMatchObject({
      detail: expect.stringContaining(line) as string,
    });
  });

  it('follows renames, and is consistent before and after the rebuild', async () => {
    const session = await sessionAfter(removeDependencyGraph);
    expect(await linesOf(session, CHECK)).toEqual([]);
    await linesOf(
      session,
      'ALTER TABLE t RENAME TO u; ALTER SEQUENCE s RENAME TO z; ALTER FUNCTION one RENAME TO uno',
    );
    expect(await linesOf(session, 'INSERT INTO u DEFAULT VALUES; SELECT total()')).toEqual(['2']);
    expect(await linesOf(session, CHECK)).toEqual([]);
  });

  it('shows the sequence of a default in pg_depend before the rebuild', async () => {
    const session = await sessionAfter(removeDependencyGraph);
    const sql = "SELECT classid::regclass FROM pg_depend WHERE refobjid = 's'::regclass";
    expect(await linesOf(session, sql)).toEqual(['pg_attrdef']);
  });

  it.each([
    ['a string that is not a name', "'public.s'", "'a b'"],
    ['a string with too many dots', "'public.s'", "'a.b.c.d'"],
  ])('is rebuilt although a default has %s', async (_what, from, to) => {
    const session = await sessionAfter(withTextReplaced(from, to));
    await linesOf(session, 'CREATE TABLE x (); DROP TABLE t CASCADE');
    expect(await linesOf(session, CHECK)).toEqual([]);
  });

  it('is rebuilt although a body exceeds a limit', async () => {
    const tooWide = `(SELECT 1 FROM pg_am GROUP BY CUBE (${'oid, '.repeat(20)}oid))`;
    const session = await sessionAfter(
      withTextReplaced('12345', tooWide),
      'CREATE FUNCTION f() RETURNS int RETURN 12345',
    );
    await expect(linesOf(session, 'SELECT f()')).rejects.toMatchObject({ sqlState: '54011' });
    await expect(linesOf(session, 'DROP FUNCTION f')).resolves.toEqual([]);
  });

  it('is rebuilt although a body writes to a view that is no longer updatable', async () => {
    const session = await sessionAfter(
      removeDependencyGraph,
      `CREATE TABLE t (a int); CREATE VIEW v AS TABLE t;
       CREATE PROCEDURE p() BEGIN ATOMIC INSERT INTO v VALUES (1); END;
       CREATE OR REPLACE VIEW v AS SELECT DISTINCT a FROM t`,
    );
    await expect(linesOf(session, 'CALL p()')).rejects.toMatchObject({ sqlState: '55000' });
    await expect(linesOf(session, 'DROP PROCEDURE p')).resolves.toEqual([]);
  });

  it('does not resolve a body to a schema that its owner may not use', async () => {
    const session = await sessionAfter(
      removeDependencyGraph,
      `CREATE ROLE r; GRANT CREATE ON SCHEMA public TO r; CREATE SCHEMA hidden;
       CREATE VIEW hidden.v AS SELECT 'hidden' AS a; CREATE VIEW v AS SELECT 'open' AS a;
       GRANT SELECT ON hidden.v, v TO PUBLIC; SET ROLE r; SET search_path = hidden, public;
       CREATE FUNCTION public.f() RETURNS text RETURN (SELECT a FROM v)`,
    );
    expect(await linesOf(session, 'CREATE TABLE x (); SET ROLE r; SELECT f()')).toEqual(['open']);
  });

  it('is not rebuilt if version 4 has stamped it in a mixed cluster', async () => {
    const session = await sessionAfter((kv) =>
      editCatalog(kv, async (txn) => {
        await deleteAll(txn, 'dependencies');
        await txn.put(FIRST_KEYS.key('version'), Buffer.from('1+'), undefined);
      }),
    );
    await linesOf(session, 'CREATE TABLE x ()');
    expect((await linesOf(session, CHECK)).join()).toContain('has missing or wrong edges');
  });

  it('is rebuilt again if the rebuild is rolled back to a savepoint', async () => {
    const session = await sessionAfter(removeDependencyGraph);
    await linesOf(
      session,
      'BEGIN; SAVEPOINT a; CREATE TABLE x (); CREATE TABLE y (); ROLLBACK TO a',
    );
    await expect(linesOf(session, 'DROP TYPE mood')).rejects.toMatchObject({ sqlState: '2BP01' });
  });
});

describe('concurrent schema changes', () => {
  it('do not conflict once the graph exists', async () => {
    const harness = makeHarness();
    const [a, b] = [await harness.open(), await harness.open()];
    await linesOf(a, 'BEGIN; CREATE TABLE a ()');
    await linesOf(b, 'CREATE TABLE b ()');
    await expect(linesOf(a, 'COMMIT')).resolves.toEqual([]);
  });

  it('migrate an older catalog only once, even on two nodes', async () => {
    const harness = makeHarness();
    const { kv, time } = harness;
    await linesOf(await harness.open(), 'CREATE TYPE mood AS ENUM ()');
    await removeDependencyGraph(kv);
    const [a, b] = [await harnessOver(kv, time).open(), await harnessOver(kv, time).open()];
    await linesOf(a, 'BEGIN; CREATE TABLE a ()');
    await linesOf(b, 'CREATE TABLE b (m mood)');
    await expect(linesOf(a, 'COMMIT')).rejects.toMatchObject({ sqlState: '40001' });
    await linesOf(a, 'CREATE TABLE a ()');
    expect(await linesOf(a, CHECK)).toEqual([]);
    await expect(linesOf(a, 'DROP TYPE mood')).rejects.toMatchObject({ sqlState: '2BP01' });
  });
});

describe('the consistency check', () => {
  const changing = (name: string, to: unknown) => (txn: KvTxn) =>
    editDescriptors(txn, (field, value) => (field === name ? to : value));
  const renamingOnce = (from: string) => (txn: KvTxn) => {
    let count = 0;
    return editDescriptors(txn, (_field, value) =>
      value === from && count++ === 0 ? 'other' : value,
    );
  };

  it.each<[string, (txn: KvTxn) => Promise<void>]>([
    ['has missing or wrong edges', (txn) => deleteAll(txn, 'dependencies')],
    ['lacks the name entry "t_pkey"', (txn) => deleteAll(txn, 'names')],
    ['no descriptor declares them', changing('namedRelations', undefined)],
    ['which does not exist', changing('keyOid', 1)],
    ['has an outdated copy of type mood', renamingOnce('low')],
    ['which does not have that name', renamingOnce('s')],
  ])('reports "%s"', async (problem, damage) => {
    const session = await sessionAfter((kv) => editCatalog(kv, damage));
    expect((await linesOf(session, CHECK)).join('\n')).toContain(problem);
  });
});
