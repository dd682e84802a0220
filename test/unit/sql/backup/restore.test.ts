/** RESTORE under failures, into a new cluster, and from unusual backups. */
import { readFileSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import { GarbageSweeper } from '../../../../sql/objects/table/indexes/garbage-sweeper.ts';
import { BuildLock } from '../../../../sql/objects/table/indexes/index-build.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { BackupError } from '../../../../base/kv/backups.ts';
import { TABLES_SPAN } from '../../../../base/kv/keyspace.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { addMs } from '../../../../base/timestamp.ts';
import { restoringHarness } from '../../../support/local-backups.ts';
import type { LocalKv } from '../../../support/local-kv.ts';
import {
  editCatalog,
  editDescriptors,
  removeDependencyGraph,
} from '../../../support/older-catalog.ts';
import { restoreDifferences } from '../../../support/restore-equivalence.ts';
import type { Harness } from '../../../support/sql-harness.ts';
import { harnessOver, linesOf, makeHarness } from '../../../support/sql-harness.ts';

const ROWS = 500;
/** The rows are so large that the first ones are committed before the last ones are read. */
const TABLE = `CREATE TABLE t (id int PRIMARY KEY, pad text);
  INSERT INTO t SELECT i, repeat('x', 20000) FROM generate_series(1, ${ROWS}) i`;
const RESTORE = "RESTORE TABLE t FROM 'file:b'";
const CLUSTER = "RESTORE CLUSTER FROM 'file:b'";

async function sourceWith(...statements: string[]): Promise<LocalKv> {
  const harness = restoringHarness();
  const session = await harness.open();
  for (const sql of statements) await linesOf(session, sql);
  return harness.kv;
}

function storedRows(kv: LocalKv): number {
  let count = 0;
  kv.visit(TABLES_SPAN, kv.now(), false, () => ++count > 0);
  return count;
}

/** Two sweeps find what has been abandoned, and remove it. */
async function sweep({ kv, time }: Harness): Promise<void> {
  const sweeper = new GarbageSweeper(kv, { scheduler: time });
  for (let i = 0; i < 2; i++) await sweeper.sweep();
}

interface Target extends Harness {
  readonly session: Session;
}

/** Returns a new cluster that calls `midway` once, when a restore has committed some rows and has more to read. */
async function targetOf(midway: (target: Target) => unknown): Promise<Target> {
  let isDue = true;
  const harness = restoringHarness({
    source: await sourceWith(TABLE),
    async beforeRows() {
      if (!isDue || storedRows(harness.kv) === 0) return;
      isDue = false;
      await midway(target);
    },
  });
  const target: Target = { ...harness, session: await harness.open() };
  return target;
}

async function expectNoTrace(target: Target): Promise<void> {
  const session = await target.open();
  await expect(linesOf(session, 'TABLE t')).rejects.toMatchObject({ sqlState: '42P01' });
  await linesOf(session, RESTORE);
  expect(storedRows(target.kv)).toBeGreaterThan(ROWS);
  await sweep(target);
  expect(storedRows(target.kv)).toBe(ROWS);
  expect(await linesOf(session, 'SELECT count(*) FROM t')).toEqual([`${ROWS}`]);
}

describe('a restore that fails leaves nothing, and can be repeated at once', () => {
  it('after an error of the store', async () => {
    const target = await targetOf(() => {
      throw new BackupError('damaged', 'a file is damaged', '');
    });
    await expect(linesOf(target.session, RESTORE)).rejects.toMatchObject({ sqlState: 'XX001' });
    await expectNoTrace(target);
  });

  it('after a cancellation', async () => {
    const target = await targetOf(({ session }) => session.cancel());
    await expect(linesOf(target.session, RESTORE)).rejects.toMatchObject({ sqlState: '57014' });
    await expectNoTrace(target);
  });

  it('after its connection was lost', async () => {
    const target = await targetOf(({ session }) => session.close());
    await expect(linesOf(target.session, RESTORE)).rejects.toThrow('the connection is closed');
    await expectNoTrace(target);
  });

  it('after the sweeper has discarded it, even if its node goes on', async () => {
    const midway = async (target: Target): Promise<void> => {
      await sweep(target);
      expect(storedRows(target.kv)).toBeGreaterThan(0);
      // The node is cut off, so it loses its lock.
      locks.mock.contexts.forEach((lock) => (lock as BuildLock).release());
      await sweep(target);
      expect(storedRows(target.kv)).toBe(0);
    };
    const locks = vi.spyOn(BuildLock.prototype, 'renew');
    const target = await targetOf(midway);
    await expect(linesOf(target.session, RESTORE)).rejects.toThrow('the restore was abandoned');
    expect(storedRows(target.kv)).toBe(0);
  });

  it.each([
    [RESTORE, '42P07'],
    [CLUSTER, '55000'],
  ])('if a table is created during %s', async (sql, sqlState) => {
    const target = await targetOf(async (at) => linesOf(await at.open(), 'CREATE TABLE t ()'));
    await expect(linesOf(target.session, sql)).rejects.toMatchObject({ sqlState });
    await linesOf(target.session, 'DROP TABLE t');
    await expectNoTrace(target);
  });
});

it('keeps the tables if all later commits take effect but are reported as ambiguous', async () => {
  const target = await targetOf(({ kv }) => {
    const install = kv.install.bind(kv);
    const failed = new Set<string>();
    vi.spyOn(kv, 'install').mockImplementation((given, fences) => {
      const writes = [...given];
      const ts = install(writes, fences);
      const [first = ''] = writes[0] ?? [];
      if (first === '' || failed.has(first)) return ts;
      failed.add(first);
      throw new KvError('ambiguous', 'the leader did not answer');
    });
  });
  await expect(linesOf(target.session, RESTORE)).rejects.toMatchObject({ sqlState: '40003' });
  vi.restoreAllMocks();
  await sweep(target);
  expect(await linesOf(target.session, 'SELECT count(*) FROM t')).toEqual([`${ROWS}`]);
});

it('is not limited by txn_max_bytes, and a backup taken meanwhile restores no rows', async () => {
  const target = await targetOf(async ({ kv }) => {
    const third = restoringHarness({ source: kv });
    expect(await linesOf(await third.open(), CLUSTER)).toEqual([
      expect.stringMatching(/\|0\|0\|0$/),
    ]);
    expect(storedRows(third.kv)).toBe(0);
  });
  await linesOf(target.session, "SET txn_max_bytes = '64kB'");
  expect(await linesOf(target.session, RESTORE)).toEqual([expect.stringContaining(`|1|${ROWS}|`)]);
});

it('restores roles into a new cluster without locking out the operator', async () => {
  const source = await sourceWith(
    "CREATE ROLE admin NOLOGIN PASSWORD 'old'; CREATE ROLE app LOGIN PASSWORD 'old' IN ROLE admin",
    'CREATE TABLE t (); ALTER TABLE t OWNER TO app',
  );
  const target = restoringHarness({ source });
  const session = await target.open();
  await linesOf(
    session,
    "CREATE ROLE app; CREATE ROLE extra; CREATE ROLE admin SUPERUSER LOGIN PASSWORD 'new'",
  );
  const password = "SELECT rolpassword FROM pg_authid WHERE rolname = 'admin'";
  const before = await linesOf(session, password);
  await linesOf(session, 'SET SESSION AUTHORIZATION admin');
  await linesOf(session, CLUSTER);
  expect(await linesOf(session, password)).toEqual(before);
  expect(
    await linesOf(
      session,
      `SELECT rolname, rolsuper, rolcanlogin, rolpassword IS NULL FROM pg_authid WHERE oid > 16000 ORDER BY 1;
       SELECT current_user, tableowner, pg_has_role('app', 'admin', 'member') FROM pg_tables WHERE tablename = 't'`,
    ),
  ).toEqual(['admin|t|t|f', 'app|f|t|f', 'extra|f|f|t', 'admin|app|f']);
});

describe('RESTORE CLUSTER gives no new access to a superuser', () => {
  /** Lists the roles that are a superuser or can switch to one, and whether each has a password. */
  const SUPERUSERS = `SELECT rolname, rolpassword IS NOT NULL FROM pg_authid r WHERE oid > 16000
    AND EXISTS (SELECT FROM pg_authid s WHERE s.rolsuper AND pg_has_role(r.oid, s.oid, 'member')) ORDER BY 1`;

  it.each([
    [
      "to the members and the password of the operator's namesake",
      "CREATE ROLE me LOGIN PASSWORD 'old'; CREATE ROLE junior IN ROLE me",
      'CREATE ROLE me SUPERUSER LOGIN; SET SESSION AUTHORIZATION me',
      ['me|f'],
    ],
    [
      'through the groups of an operator who used SET ROLE, and keeps those',
      'CREATE ROLE dba SUPERUSER; CREATE ROLE team; CREATE ROLE me; CREATE ROLE junior IN ROLE me, team',
      `CREATE ROLE dba SUPERUSER; CREATE ROLE team IN ROLE dba; CREATE ROLE me LOGIN IN ROLE team;
       SET SESSION AUTHORIZATION me; SET ROLE dba`,
      ['dba|f', 'me|f', 'team|f'],
    ],
    [
      'through live memberships',
      'CREATE ROLE dba SUPERUSER; CREATE ROLE app; CREATE ROLE junior IN ROLE app',
      `CREATE ROLE dba; CREATE ROLE extra IN ROLE dba;
       CREATE ROLE ops SUPERUSER; CREATE ROLE app IN ROLE ops; CREATE ROLE deputy IN ROLE ops`,
      ['dba|f', 'deputy|f', 'ops|f'],
    ],
    [
      'to the password of a role that could not log in',
      "CREATE ROLE me SUPERUSER NOLOGIN PASSWORD 'old'",
      'CREATE ROLE me SUPERUSER LOGIN; SET SESSION AUTHORIZATION me',
      ['me|f'],
    ],
  ])('%s', async (_, stored, live, expected) => {
    const session = await restoringHarness({ source: await sourceWith(stored) }).open();
    await linesOf(session, live);
    await linesOf(session, CLUSTER);
    expect(await linesOf(session, SUPERUSERS)).toEqual(expected);
  });

  it("through the views and functions of the operator's namesake", async () => {
    const source = await sourceWith(
      'CREATE ROLE me; CREATE ROLE app; CREATE TABLE secret (n int); CREATE VIEW v AS TABLE secret',
      "CREATE FUNCTION f() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'TABLE secret'",
      'ALTER VIEW v OWNER TO me; ALTER FUNCTION f OWNER TO me; GRANT SELECT ON v TO app',
    );
    const session = await restoringHarness({ source }).open();
    await linesOf(session, 'CREATE ROLE me SUPERUSER LOGIN; SET SESSION AUTHORIZATION me');
    await linesOf(session, CLUSTER);
    await linesOf(session, 'SET ROLE app');
    for (const sql of ['TABLE v', 'SELECT f()'])
      await expect(linesOf(session, sql)).rejects.toThrow('permission denied for table secret');
  });
});

it("keeps the login and the expiry of the password that the operator's role has in the backup", async () => {
  const source = await sourceWith(
    "CREATE ROLE dba SUPERUSER LOGIN PASSWORD 'old' VALID UNTIL '2020-01-01Z'",
  );
  const session = await restoringHarness({ source }).open();
  await linesOf(session, 'CREATE ROLE dba SUPERUSER NOLOGIN; SET ROLE dba');
  await linesOf(session, CLUSTER);
  const sql = `SELECT rolcanlogin, rolpassword IS NOT NULL, rolvaliduntil::date FROM pg_authid WHERE rolname = 'dba'`;
  expect(await linesOf(session, sql)).toEqual(['t|t|2020-01-01']);
});

describe('the bootstrap superuser of a restored cluster', () => {
  const ROLES = `SELECT rolname, rolsuper, rolcanlogin, rolconfig FROM pg_roles WHERE rolname !~ '^(pg_|admin_1)' ORDER BY 1;
    SELECT roleid::regrole, member::regrole FROM pg_auth_members WHERE member > 16000 ORDER BY roleid::regrole::text;
    SELECT relname, relowner::regrole, relacl FROM pg_class WHERE relname ~ '^of_' ORDER BY 1;
    SELECT nspname, nspowner::regrole FROM pg_namespace ORDER BY 1;
    SELECT defaclrole::regrole, defaclacl FROM pg_default_acl`;
  const renamedSource = (): Promise<LocalKv> =>
    sourceWith(
      'CREATE ROLE dba SUPERUSER; CREATE TABLE of_admin (); CREATE SCHEMA s; SET SESSION AUTHORIZATION dba',
      `ALTER ROLE postgres RENAME TO admin; CREATE ROLE postgres; CREATE ROLE app IN ROLE postgres;
       CREATE ROLE deputy IN ROLE admin; ALTER ROLE admin SET work_mem = '1MB'; ALTER ROLE postgres SET work_mem = '2MB';
       CREATE TABLE of_postgres (); ALTER TABLE of_postgres OWNER TO postgres; GRANT SELECT ON of_admin TO postgres;
       ALTER DEFAULT PRIVILEGES FOR ROLE admin GRANT SELECT ON TABLES TO postgres`,
    );

  it.each([
    'SELECT',
    'CREATE ROLE admin SUPERUSER LOGIN; SET SESSION AUTHORIZATION admin',
    'CREATE ROLE dba SUPERUSER; SET SESSION AUTHORIZATION dba; ALTER ROLE postgres RENAME TO app',
  ])('has its name and rights after %s', async (setup) => {
    const source = await renamedSource();
    const expected = await linesOf(await harnessOver(source, makeHarness().time).open(), ROLES);
    expect(expected).toContain('postgres|f|f|{work_mem=2MB}');
    const session = await restoringHarness({ source }).open();
    await linesOf(session, setup);
    await linesOf(session, CLUSTER);
    expect(await linesOf(session, ROLES)).toEqual(expected);
  });

  it('keeps the password of the login role if the session has switched to its namesake', async () => {
    const target = restoringHarness({ source: await renamedSource() });
    const session = await target.open();
    await linesOf(session, "ALTER ROLE postgres PASSWORD 'new'; CREATE ROLE admin SUPERUSER");
    const password = 'SELECT rolpassword FROM pg_authid WHERE oid = 10';
    const before = await linesOf(session, password);
    await linesOf(session, 'SET ROLE admin');
    await linesOf(session, CLUSTER);
    expect(await linesOf(session, password)).toEqual(before);
  });

  it('does not stand for an ordinary role of its name in RESTORE TABLE', async () => {
    const session = await restoringHarness({ source: await renamedSource() }).open();
    await linesOf(session, 'CREATE ROLE dba SUPERUSER; SET SESSION AUTHORIZATION dba');
    await linesOf(session, "RESTORE TABLE of_postgres FROM 'file:b'");
    const owner = "SELECT tableowner FROM pg_tables WHERE tablename = 'of_postgres'";
    expect(await linesOf(session, owner)).toEqual(['dba']);
  });
});

describe('a cluster with the coord extension', () => {
  const KEY = "INSERT INTO coord.kv (key, value) VALUES ('k', 'v')";
  const KEYS = 'SELECT count(*) FROM coord.kv';

  it.each([
    [`CREATE EXTENSION coord; ${KEY}; SELECT coord.next('n')`, ['1', '2']],
    ['CREATE TABLE t ()', ['0', '1']],
  ])('is empty for a backup of %s', async (sql, expected) => {
    const target = restoringHarness({ source: await sourceWith(sql) });
    const [session, other] = [await target.open(), await target.open()];
    const state = `${KEYS}; SELECT coord.next('n')`;
    await linesOf(session, 'CREATE EXTENSION coord');
    await linesOf(other, `BEGIN; ${state}; ROLLBACK`);
    await linesOf(session, KEY);
    await expect(linesOf(session, CLUSTER)).rejects.toMatchObject({
      detail: 'Table coord.kv in database "postgres" has rows.',
    });
    await linesOf(session, 'DELETE FROM coord.kv');
    await linesOf(session, CLUSTER);
    expect(await linesOf(other, state)).toEqual(expected);
    expect(await linesOf(session, 'SELECT * FROM quorate_check_catalog()')).toEqual([]);
    await linesOf(session, 'DROP EXTENSION coord');
  });
});

it('fails if a type for which it has converted the rows is dropped meanwhile', async () => {
  const source = await sourceWith(
    "CREATE TYPE e AS ENUM ('a', 'b'); CREATE TABLE t (e e); INSERT INTO t VALUES ('a')",
  );
  const target = restoringHarness({
    source,
    async beforeRows(rows) {
      if (rows.key(0) >= TABLES_SPAN.start) await linesOf(await target.open(), 'DROP TYPE e');
    },
  });
  const session = await target.open();
  await linesOf(session, "CREATE TYPE e AS ENUM ('first', 'a', 'b')");
  await expect(linesOf(session, RESTORE)).rejects.toThrow('was created or dropped during');
});

it('repairs the checks that an older release left with a former name of their table', async () => {
  const source = await sourceWith('CREATE TABLE t (n int CHECK (n > 0))');
  await editCatalog(source, (txn) =>
    editDescriptors(txn, (field, value) => (field === 'sql' ? 'public.old.n > 0' : value)),
  );
  const session = await restoringHarness({ source }).open();
  await linesOf(session, CLUSTER);
  await linesOf(session, 'INSERT INTO t VALUES (1)');
  const definition =
    "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 't'::regclass";
  expect(await linesOf(session, definition)).toEqual(['CHECK ((n > 0))']);
});

it('counts the catalog of a backup against the memory of the node', async () => {
  const comment = `'${'x'.repeat(1 << 20)}'`;
  const { kv, time } = makeHarness();
  const memory = new NodeMemory(20 << 20);
  const session = await harnessOver(kv, time, memory).open();
  await linesOf(
    session,
    `CREATE TABLE t (); CREATE TABLE big (); COMMENT ON TABLE big IS ${comment}`,
  );
  await linesOf(session, "BACKUP TO 'file:b'");
  const full = { sqlState: '53200', detail: expect.stringContaining('backup') as string };
  for (const target of ['DATABASE postgres AS d', 'TABLE big AS copy'])
    await expect(linesOf(session, `RESTORE ${target} FROM 'file:b'`)).rejects.toMatchObject(full);
  await linesOf(session, "RESTORE TABLE t AS copy FROM 'file:b'");
  expect(memory.heldBytes).toBe(0);
  memory.take(8 << 20);
  for (const sql of ["VERIFY BACKUP 'file:b'", "SHOW BACKUP TABLES IN 'file:b'"])
    await expect(linesOf(session, sql)).rejects.toMatchObject(full);
});

it('raises the clock above the backup, unless that is far in the future', async () => {
  const source = await sourceWith('CREATE TABLE t ()');
  await source.advanceClock(addMs(source.now(), 600_000));
  const target = restoringHarness({ source });
  await linesOf(await target.open(), RESTORE);
  expect(target.kv.now()).toBeGreaterThan(source.now());
  await source.advanceClock(addMs(source.now(), 86_400_000));
  const other = await restoringHarness({ source }).open();
  await expect(linesOf(other, RESTORE)).rejects.toThrow('the backup ends 1450 minutes after');
});

it('continues a sequence after the values that a node had reserved', async () => {
  const insert = 'INSERT INTO t DEFAULT VALUES RETURNING id';
  const source = await sourceWith('CREATE TABLE t (id serial PRIMARY KEY)', insert, insert, insert);
  const session = await restoringHarness({ source }).open();
  await linesOf(session, RESTORE);
  expect(Number(await linesOf(session, insert))).toBeGreaterThan(32);
});

it('leaves out an index that was being built', async () => {
  const source = await sourceWith('CREATE TABLE t (n int); CREATE INDEX half ON t (n)');
  await editCatalog(source, (txn) =>
    editDescriptors(txn, (field, value) =>
      field === 'indexes'
        ? (value as object[]).map((each) => ({ ...each, isBuilding: true }))
        : value,
    ),
  );
  const session = await restoringHarness({ source }).open();
  await linesOf(session, CLUSTER);
  expect(await linesOf(session, "SELECT to_regclass('half') IS NULL")).toEqual(['t']);
});

it.each([CLUSTER, RESTORE])('completes the catalog of an older release in %s', async (sql) => {
  const source = await sourceWith(
    "CREATE SEQUENCE s; CREATE TABLE t (id int DEFAULT nextval('s')); CREATE FUNCTION f() RETURNS int RETURN (TABLE t)",
  );
  await removeDependencyGraph(source);
  const session = await restoringHarness({ source }).open();
  await linesOf(session, 'CREATE TABLE earlier (); DROP TABLE earlier');
  await linesOf(session, sql);
  expect(await linesOf(session, 'SELECT * FROM quorate_check_catalog()')).toEqual([]);
  await expect(linesOf(session, 'DROP SEQUENCE s')).rejects.toMatchObject({ sqlState: '2BP01' });
});

it('restores publications with a database, and applies the live ones to a restored table', async () => {
  const script = `> create schema s
> create table s.keyless (a int)
> create table t (gone int, a int primary key, b int)
> alter table t drop column gone
> create publication of_schema for tables in schema s, public
> create publication listed for table t (a) where (b > 0)`;
  expect(await restoreDifferences(script)).toEqual([]);
});

it('gives large objects the live roles of the same names', async () => {
  const source = await sourceWith(
    'CREATE ROLE gone; CREATE ROLE kept',
    'SELECT lo_create(1); ALTER LARGE OBJECT 1 OWNER TO gone; GRANT SELECT ON LARGE OBJECT 1 TO kept',
  );
  const target = restoringHarness({ source });
  const session = await target.open();
  await linesOf(session, 'CREATE ROLE kept');
  await linesOf(session, "RESTORE DATABASE postgres AS copy FROM 'file:b'");
  const copy = await target.open(undefined, 'copy');
  expect(await linesOf(copy, 'TABLE pg_largeobject_metadata')).toEqual([
    '1|10|{postgres=rw/postgres,kept=r/postgres}',
  ]);
  await expect(linesOf(session, 'DROP ROLE kept')).rejects.toMatchObject({ sqlState: '2BP01' });
});

it('restores definitions whose SQL/JSON returns a user-defined type', async () => {
  const script = `> create domain positive as int check (value > 0)
> create table t (j jsonb check (j is json object))
> create unique index on t (json_value(j, '$.a' returning positive))
> create view v as select a from t, json_table(j, '$' columns (a positive))
> insert into t values (json_object('a': 1))`;
  expect(await restoreDifferences(script)).toEqual([]);
});

it('keeps the centroids of a vector index in a restore and in a copy of a database', async () => {
  const source = await sourceWith(`CREATE EXTENSION vector;
    CREATE TABLE t AS SELECT g AS id, ARRAY[g % 40, g / 40]::vector(2) AS v FROM generate_series(1, 1000) g;
    CREATE INDEX ON t USING ivfflat (v)`);
  const harness = restoringHarness({ source });
  const session = await harness.open();
  await linesOf(session, "RESTORE DATABASE quorate AS restored FROM 'file:b'");
  await linesOf(session, 'CREATE DATABASE copied TEMPLATE restored');
  const copy = await harness.open(undefined, 'copied');
  const search = "SELECT id FROM t WHERE v <-> '[3,2]' < 1 ORDER BY v <-> '[3,2]' LIMIT 1";
  expect((await linesOf(copy, `EXPLAIN ${search}`)).join()).toContain('Lists: 10');
  expect(await linesOf(copy, search)).toEqual(['83']);
});

it('restores a subscription with its owner and its comment', async () => {
  const script = `> create role boss superuser
> create subscription s connection 'host=a' publication p with (connect = false)
> alter subscription s owner to boss
> comment on subscription s is 'from a'`;
  expect(await restoreDifferences(script)).toEqual([]);
});

it.each(['dependency-graph', 'large-objects'])(
  'restores the final state of the script %s',
  async (name) => {
    const script = readFileSync(
      new URL(`../../../golden/sql/${name}.txt`, import.meta.url),
      'utf8',
    );
    expect(await restoreDifferences(script)).toEqual([]);
  },
);
