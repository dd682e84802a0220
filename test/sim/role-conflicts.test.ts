/** Tests which changes to roles and databases conflict with an open block that has changed the schema. */
import { describe, expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ROLES = `CREATE ROLE team; CREATE ROLE app LOGIN IN ROLE team; CREATE ROLE boss LOGIN SUPERUSER;
  CREATE ROLE reader; CREATE ROLE spare; GRANT spare TO app`;
const SCHEMA = `CREATE SCHEMA s; GRANT ALL ON SCHEMA s TO app; CREATE SCHEMA own AUTHORIZATION app;
  CREATE SCHEMA shared AUTHORIZATION team; CREATE TABLE shared.log (k int); ALTER TABLE shared.log OWNER TO team;
  CREATE TABLE s.old (k int); ALTER TABLE s.old OWNER TO app`;

interface Sessions {
  readonly at: Setting;
  readonly admin: Client;
  readonly user: Client;
}

async function start(role: string, database = 'quorate', seed = 1): Promise<Sessions> {
  const at = await Setting.start(seed);
  const first = await at.world.settle(at.connect(at.leader));
  await succeed(at, first, [
    ROLES,
    'CREATE DATABASE shop',
    `GRANT ALL ON DATABASE ${database} TO app`,
  ]);
  first.session.close();
  const admin = await at.world.settle(at.connect(at.others[0], database));
  const user = await at.world.settle(at.connect(at.others[1], database));
  await succeed(at, admin, [SCHEMA]);
  await succeed(at, user, [`SET ROLE ${role}`]);
  return { at, admin, user };
}

async function succeed(at: Setting, client: Client, texts: readonly string[]): Promise<void> {
  const results = await at.all(client, texts);
  const failed = texts.map((text, i) => `${results[i]} ${text}`).filter((each) => /^\d/.test(each));
  expect(failed).toEqual([]);
}

const MIGRATION = [
  'CREATE TABLE s.t (k serial PRIMARY KEY, v text)',
  'CREATE VIEW s.v AS SELECT * FROM s.t',
  "CREATE TYPE s.mood AS ENUM ('ok')",
  'GRANT SELECT ON ALL TABLES IN SCHEMA s TO reader',
  'CREATE POLICY p ON s.t TO reader USING (true)',
  'ALTER TABLE shared.log ADD v int',
  'CREATE TABLE shared.t (k int); ALTER TABLE shared.t OWNER TO team',
  'CREATE PUBLICATION pub',
  'CREATE SCHEMA fresh; GRANT USAGE ON SCHEMA fresh, own TO reader',
  'ALTER DEFAULT PRIVILEGES IN SCHEMA fresh GRANT SELECT ON TABLES TO reader; CREATE TABLE fresh.t (k int)',
  'CREATE FUNCTION s.lower(int) RETURNS int LANGUAGE sql RETURN 1; GRANT ALL ON ALL FUNCTIONS IN SCHEMA s TO reader',
  'CREATE EXTENSION citext SCHEMA s',
  'ALTER SCHEMA fresh RENAME TO renamed',
  'CREATE SCHEMA gone; DROP SCHEMA gone',
];

function unrelated(n: number): string[] {
  return [
    `CREATE DATABASE d${n}`,
    `CREATE ROLE r${n}; CREATE ROLE gone; ALTER ROLE app CONNECTION LIMIT ${n + 9}`,
    `GRANT reader TO r${n}; GRANT ALL ON DATABASE d${n} TO app; GRANT USAGE ON SCHEMA s, own TO r${n}`,
    `DROP ROLE gone; ${n % 2 === 0 ? 'REVOKE spare FROM app' : 'GRANT spare TO app'}`,
    `DROP DATABASE d${n}`,
  ];
}

describe('unrelated changes', () => {
  it.each([
    ['app', 'quorate', 8],
    ['app', 'shop', MIGRATION.length],
    ['boss', 'quorate', MIGRATION.length],
  ])('neither abort nor wait for a block of %s in %s', async (role, database, count) => {
    const { at, admin, user } = await start(role, database);
    await succeed(at, user, ['BEGIN']);
    for (const [n, statement] of MIGRATION.slice(0, count).entries()) {
      await succeed(at, user, [statement]);
      await succeed(at, admin, unrelated(n));
    }
    expect(await at.all(user, ['COMMIT'])).toEqual(['COMMIT']);
    const checks = [
      'SELECT * FROM quorate_check_catalog()',
      "SELECT count(*) FROM pg_roles WHERE rolname ~ '^r\\d' AND has_schema_privilege(oid, 'own', 'USAGE')",
    ];
    expect(await at.all(admin, checks)).toEqual(['SELECT 0', `SELECT 1 ${count}`]);
    if (count < MIGRATION.length) return;
    const granted = `SELECT nspowner::regrole, has_schema_privilege('reader', 'own', 'USAGE'),
      has_table_privilege('reader', 'renamed.t', 'SELECT') FROM pg_namespace WHERE nspname = 'renamed'`;
    expect(await at.all(admin, [granted])).toEqual([`SELECT 1 ${role} t t`]);
  });

  it('do not abort commits that they race with', async () => {
    const { at, admin, user } = await start('app');
    let isDone = false;
    let created = 0;
    const churn = async (): Promise<void> => {
      for (; !isDone; created++)
        expect(await admin.run(`CREATE ROLE r${created}`)).toBe('CREATE ROLE');
    };
    const churning = churn();
    for (let n = 0; n < 20; n++) {
      const ddl = n % 4 === 0 ? `CREATE SCHEMA n${n}` : `CREATE TABLE s.t${n} (k int)`;
      await succeed(at, user, ['BEGIN', ddl, 'COMMIT']);
    }
    isDone = true;
    await at.world.settle(churning);
    expect(created).toBeGreaterThan(10);
    const count = "SELECT count(*) FROM pg_roles WHERE rolname ~ '^r\\d'";
    expect(await at.all(user, [count])).toEqual([`SELECT 1 ${created}`]);
  });

  it('survive a block that changes a role after other DDL, or rolls back to a savepoint', async () => {
    const { at, admin, user } = await start('boss');
    const undone = [
      'SAVEPOINT a',
      'CREATE SCHEMA undone AUTHORIZATION spare',
      'ROLLBACK TO a',
      'DO $$ BEGIN CREATE ROLE reader; EXCEPTION WHEN duplicate_object THEN NULL; END $$',
    ];
    await succeed(at, user, [
      'BEGIN',
      'DROP ROLE IF EXISTS absent',
      'CREATE SCHEMA one AUTHORIZATION reader',
    ]);
    await succeed(at, admin, ['CREATE ROLE early']);
    await succeed(at, user, ['GRANT USAGE ON SCHEMA one TO early', 'CREATE ROLE mine', 'COMMIT']);
    await succeed(at, user, ['BEGIN', 'CREATE SCHEMA two AUTHORIZATION mine', ...undone]);
    await succeed(at, admin, ['DROP ROLE spare']);
    await succeed(at, user, ['COMMIT']);
    const state = `SELECT nspname, nspowner::regrole, has_schema_privilege('early', oid, 'USAGE')
      FROM pg_namespace WHERE nspname IN ('one', 'two', 'undone') ORDER BY 1`;
    expect(await at.all(admin, [state])).toEqual(['SELECT 2 one reader t two mine f']);
  });

  it('do not wait for an open block that has created a role', async () => {
    const { at, admin, user } = await start('app');
    await succeed(at, user, ['BEGIN', 'CREATE TABLE s.t (k int)']);
    await succeed(at, admin, ['CREATE ROLE one', 'BEGIN', 'CREATE ROLE two']);
    await succeed(at, user, ['COMMIT']);
    await succeed(at, admin, ['COMMIT']);
  });
});

describe('a role that a block names', () => {
  const USES = [
    'ALTER TABLE s.old OWNER TO ?',
    'GRANT SELECT ON s.old TO ?',
    'CREATE POLICY p? ON s.old TO ? USING (true)',
    'CREATE SCHEMA AUTHORIZATION ?',
    'GRANT USAGE ON SCHEMA s TO ?',
    'GRANT CONNECT ON DATABASE shop TO ?',
    'ALTER DEFAULT PRIVILEGES IN SCHEMA own GRANT SELECT ON TABLES TO ?',
    'GRANT SELECT ON s.old TO ?; CREATE SCHEMA other?',
    'SET LOCAL ROLE ?; CREATE TABLE public.t? (k int)',
    'SET LOCAL ROLE ?; CREATE PUBLICATION p?',
  ];
  const PUBLIC =
    'GRANT CREATE ON SCHEMA public TO PUBLIC; GRANT CREATE ON DATABASE quorate TO PUBLIC';

  it('cannot be dropped, whichever commits first', async () => {
    const { at, admin, user } = await start('postgres');
    await succeed(at, admin, [PUBLIC]);
    for (const [n, use] of USES.entries()) {
      const [ddl, drop] = [use.replaceAll('?', `r${n}`), `DROP ROLE r${n}`];
      const create = `CREATE ROLE r${n}`;
      await succeed(at, admin, [create]);
      await succeed(at, user, ['BEGIN', ddl]);
      await succeed(at, admin, [drop]);
      expect([ddl, ...(await at.all(user, ['COMMIT']))]).toEqual([ddl, '40001']);

      await succeed(at, admin, [create]);
      await succeed(at, user, ['BEGIN', ddl]);
      await succeed(at, admin, ['BEGIN', drop]);
      const commits = await at.world.settle(Promise.all([user.run('COMMIT'), admin.run('COMMIT')]));
      expect([ddl, ...commits.toSorted()]).toEqual([ddl, '40001', 'COMMIT']);
    }
    expect(await at.all(admin, ['SELECT * FROM quorate_check_catalog()'])).toEqual(['SELECT 0']);
  });

  it('makes an open DROP ROLE fail if the block commits first', async () => {
    const { at, admin, user } = await start('postgres');
    await succeed(at, user, ['BEGIN', 'GRANT SELECT ON s.old TO reader']);
    await succeed(at, admin, ['BEGIN ISOLATION LEVEL SERIALIZABLE', 'DROP ROLE reader']);
    await succeed(at, user, ['COMMIT']);
    expect(await at.all(admin, ['COMMIT', 'DROP ROLE reader'])).toEqual(['40001', '2BP01']);
  });

  it('is checked when the block itself changes a role later', async () => {
    const { at, admin, user } = await start('postgres');
    await succeed(at, user, ['BEGIN', 'GRANT SELECT ON s.old TO reader']);
    await succeed(at, admin, ['DROP ROLE reader']);
    expect(await at.all(user, ['CREATE ROLE other'])).toEqual(['40001']);
  });
});

describe('a block that has used a privilege', () => {
  it.each([
    ['app', 'CREATE TABLE s.t (k int)', 'REVOKE CREATE ON SCHEMA s FROM app'],
    ['app', 'ALTER TABLE shared.log ADD v int', 'REVOKE team FROM app'],
    ['app', 'ALTER TABLE shared.log ADD v int', 'ALTER ROLE app NOINHERIT'],
    ['app', 'CREATE SCHEMA fresh', 'REVOKE CREATE ON DATABASE quorate FROM app'],
    [
      'app',
      'GRANT USAGE ON SCHEMA own TO reader',
      'ALTER SCHEMA own OWNER TO spare; REVOKE spare FROM app',
    ],
    ['app', 'GRANT USAGE ON SCHEMA own TO reader', 'DROP SCHEMA own'],
    [
      'app',
      'CREATE TABLE s.t (k int)',
      'ALTER DEFAULT PRIVILEGES FOR ROLE app GRANT ALL ON TABLES TO reader',
    ],
    ['boss', 'ALTER TABLE s.old ADD v int', 'ALTER ROLE boss NOSUPERUSER'],
    ['boss', 'GRANT ALL ON DATABASE shop TO reader', 'DROP DATABASE shop'],
    [
      'postgres',
      'DROP SCHEMA public; CREATE SCHEMA a; DROP ROLE IF EXISTS late',
      'CREATE ROLE late',
    ],
  ])('fails as %s after %s and a concurrent %s', async (role, ddl, change) => {
    const { at, admin, user } = await start(role);
    await succeed(at, user, ['BEGIN ISOLATION LEVEL SERIALIZABLE', ddl]);
    await succeed(at, admin, [change]);
    expect(await at.all(user, ['COMMIT'])).toEqual(['40001']);
  });

  it('loses a revoked privilege at once, although it has edited the roles', async () => {
    const { at, admin, user } = await start('app');
    await succeed(at, user, ['BEGIN', 'CREATE SCHEMA fresh', 'SELECT * FROM shared.log']);
    await succeed(at, admin, ['REVOKE team FROM app']);
    expect(await at.all(user, ['SELECT * FROM shared.log'])).toEqual(['42501']);
  });
});
