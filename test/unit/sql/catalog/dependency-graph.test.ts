/** Tests the rebuild of the dependency graph after an older release, and that the consistency check finds damage. */
import { describe, expect, it, vi } from 'vitest';
import { FIRST_KEYS } from '../../../../sql/catalog/store/catalog-keys.ts';
import { encodeSchemaVersion } from '../../../../sql/catalog/store/schema-version.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import type { KvClient, KvTxn } from '../../../../src/base/kv/kv-client.ts';
import { SINCE } from '../../../../src/base/version.ts';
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
async function sessionAfter(edit: (kv: KvClient) => Promise<void>): Promise<Session> {
  const harness = makeHarness();
  await linesOf(await harness.open(), OBJECTS);
  await edit(harness.kv);
  return harnessOver(harness.kv, harness.time).open();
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
  it('do not conflict when all nodes maintain the graph', async () => {
    const harness = makeHarness();
    const [a, b] = [await harness.open(), await harness.open()];
    await linesOf(a, 'BEGIN; CREATE TABLE a ()');
    await linesOf(b, 'CREATE TABLE b ()');
    await expect(linesOf(a, 'COMMIT')).resolves.toEqual([]);
  });

  it('cannot hide the change of an older node', async () => {
    const harness = makeHarness();
    vi.spyOn(harness.kv, 'clusterVersion').mockReturnValue(SINCE.dependencyGraph - 1);
    const session = await harness.open();
    await linesOf(session, 'CREATE TABLE first ()');
    await linesOf(session, 'BEGIN; CREATE TABLE a ()');
    await editCatalog(harness.kv, async (txn) =>
      txn.put(FIRST_KEYS.key('version'), encodeSchemaVersion(1n, 'stale'), undefined),
    );
    await expect(linesOf(session, 'COMMIT')).rejects.toMatchObject({ sqlState: '40001' });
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
