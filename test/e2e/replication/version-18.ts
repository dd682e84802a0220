/** Uses the tools of PostgreSQL 18 with a database that reports version 18. replication.test.ts runs these tests. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { quorate } from '../../support/command-line.ts';
import type { Database, Servers } from './servers.ts';

const SCHEMA = fs.readFileSync(new URL('schema-of-18.sql', import.meta.url), 'utf8');

const IN_PUBLIC = "relnamespace = 'public'::regnamespace";
const STATE = [
  'SELECT * FROM price ORDER BY valid',
  'SELECT * FROM sale ORDER BY id',
  `SELECT relname, attname, attnotnull, attgenerated, attstorage FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
   WHERE ${IN_PUBLIC} AND relkind = 'r' AND attnum > 0 ORDER BY 1, 2`,
  `SELECT relname, conname, contype, conkey, conperiod, conenforced, convalidated, obj_description(k.oid, 'pg_constraint')
   FROM pg_constraint k JOIN pg_class c ON c.oid = conrelid WHERE ${IN_PUBLIC} AND coninhcount = 0 ORDER BY 1, 2`,
];

function stateOf(database: Database): Promise<unknown> {
  return Promise.all(STATE.map((query) => database.query(query)));
}

async function report18(database: Database): Promise<Database> {
  await database.query(`ALTER DATABASE ${database.name} SET quorate.server_version = 18`);
  database.disconnect();
  return database;
}

export function testVersion18(shared: () => Servers): void {
  const run = async (program: string, database: Database, input = ''): Promise<string> => {
    const flags = program === 'psql' ? ['-X', '-v', 'ON_ERROR_STOP=1'] : [];
    const running = promisify(execFile)(shared().postgres('18').program(program), [
      ...flags,
      database.url(),
    ]);
    running.child.stdin?.end(input);
    return (await running).stdout;
  };

  it('a schema moves to PostgreSQL with pg_dump, and back with migrate', async () => {
    const first = await shared().createDatabase('quorate', 'newer_first');
    await first.query(SCHEMA);
    await expect(run('pg_dump', first)).rejects.toThrow('cannot dump table "price" as version 15');
    const expected = await stateOf(await report18(first));
    const described = await run('psql', first, String.raw`\d+ price \l \du \drg \dRp+ \dx`);
    expect(described).toContain('"has_note" NOT NULL "note" NOT VALID');

    const postgres = await shared().createDatabase('18', 'newer');
    await run('psql', postgres, await run('pg_dump', first));
    expect(await stateOf(postgres)).toEqual(expected);
    expect(await postgres.value('TABLE shop_id_seq')).toBe('1');

    await postgres.query(`CREATE ROLE newer_group; CREATE ROLE newer_app LOGIN;
      GRANT newer_group TO newer_app WITH SET FALSE; GRANT SELECT ON price TO newer_group, newer_app`);
    const second = await shared().createDatabase('quorate', 'newer');
    const migrate = async (step: string, ...flags: string[]): Promise<void> => {
      const { code, stdout, stderr } = await quorate(
        'migrate',
        step,
        postgres.url(),
        '--url',
        second.url(),
        ...flags,
      );
      expect(code, stdout + stderr).toBe(0);
    };
    await migrate('start', '--pg-dump', shared().postgres('18').program('pg_dump'));
    expect(await stateOf(await report18(second))).toEqual(expected);
    expect(
      await second.query(
        "SELECT set_option FROM pg_auth_members WHERE member = 'newer_app'::regrole",
      ),
    ).toEqual([['f']]);
    await postgres.query("UPDATE price SET net = 20, note = '' WHERE net = 10");
    await second.until('SELECT max(gross) = 24 FROM price');
    await migrate('abandon');
    await postgres.query('DROP OWNED BY newer_group, newer_app; DROP ROLE newer_group, newer_app');

    // A subscriber of version 18 receives the stored generated column, and finds rows by the temporal key.
    const subscriber = await shared().createDatabase('18', 'newer_subscriber');
    await subscriber.query(
      'CREATE TABLE price (item int, valid daterange PRIMARY KEY, net numeric, cents numeric, note text)',
    );
    await subscriber.query(
      `CREATE SUBSCRIPTION newer CONNECTION '${first.conninfo()}' PUBLICATION prices`,
    );
    await subscriber.until('SELECT max(cents) = 1000 FROM price');
    await first.query("UPDATE price SET net = 20, note = '' WHERE net = 10");
    await subscriber.until('SELECT max(cents) = 2000 FROM price');
    await subscriber.query('DROP SUBSCRIPTION newer');
  });
}
