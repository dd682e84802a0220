/** Tests the parts of `quorate migrate` that need no replication. Two in-memory servers stand on the two sides. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { ProgressLine } from '../../../src/app/terminal/progress-line.ts';
import { formatFindings } from '../../../src/app/migrate/check/findings.ts';
import { checkPublishing } from '../../../src/app/migrate/check/table-checks.ts';
import { Checksum, splitRows } from '../../../src/app/migrate/compare/checksum.ts';
import { compareTables } from '../../../src/app/migrate/compare/compare-tables.ts';
import { takeSnapshot } from '../../../src/app/migrate/compare/snapshots.ts';
import { listTables } from '../../../src/app/migrate/relations.ts';
import { parseDump } from '../../../src/app/migrate/schema/dump-entries.ts';
import { loadSchema } from '../../../src/app/migrate/schema/load-schema.ts';
import { findPgDump } from '../../../src/app/migrate/schema/pg-dump.ts';
import { takeFingerprint } from '../../../src/app/migrate/schema/fingerprint.ts';
import { SequenceCopier } from '../../../src/app/migrate/sequences.ts';
import { Server } from '../../../src/app/migrate/server.ts';
import { allowWrites, forbidWrites } from '../../../src/app/migrate/write-fence.ts';
import { quorate } from '../../support/command-line.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

const { signal } = new AbortController();
const progress = new ProgressLine({ write: () => {} });

let locals: [LocalServer, LocalServer];
let left: Server;
let right: Server;

function connect({ port }: LocalServer, settings = {}): Promise<WireClient> {
  return WireClient.connect({
    host: '127.0.0.1',
    port,
    user: 'postgres',
    database: 'postgres',
    settings,
  });
}

beforeAll(async () => {
  locals = [await startLocalServer(), await startLocalServer()];
  left = new Server('PostgreSQL', (settings) => connect(locals[0], settings));
  right = new Server('Quorate', (settings) => connect(locals[1], settings));
});

afterAll(async () => {
  for (const server of [left, right]) server.disconnect();
  await Promise.all(locals.map((local) => local.close()));
});

describe('checksums', () => {
  const of = (...messages: string[]): Checksum => {
    const checksum = new Checksum();
    const push = splitRows((row) => checksum.add(row));
    for (const message of messages) push(Buffer.from(message));
    return checksum;
  };

  it('ignore the order of rows and the boundaries of messages', () => {
    expect(of('1\ta\n', '2\tb\n', '\n').differingBuckets(of('\n2', '\t', 'b\n1\ta\n'))).toEqual([]);
  });

  it.for([
    ['pairs of duplicates', 'a\na\n', 'b\nb\n'],
    ['the number of duplicates', 'a\na\nb\n', 'a\nb\nb\n'],
    ['values swapped between rows', '1\ta\n2\tb\n', '1\tb\n2\ta\n'],
    ['values swapped between columns', 'a\tb\n', 'b\ta\n'],
    ['NULL and an empty string', '\\N\n', '\n'],
  ])('notice %s', ([, first = '', second = '']) => {
    expect(of(first).differingBuckets(of(second))).not.toEqual([]);
  });

  it('compare snapshots under any default settings, and name the rows that differ', async () => {
    await right.run("ALTER DATABASE postgres SET timezone = 'Asia/Tokyo'");
    await left.run('CREATE TABLE public.t (at timestamptz, id int PRIMARY KEY)');
    await right.run('CREATE TABLE public.t (id int PRIMARY KEY, at timestamptz)');
    const fill =
      "INSERT INTO public.t (id, at) SELECT i, '2020-01-01' FROM generate_series(1, 20) i";
    for (const server of [left, right]) await server.run(fill);
    const tables = await listTables(left, []);
    const compare = (meanwhile: string) =>
      left.withSession(signal, (postgres) =>
        right.withSession(signal, async (other) => {
          await Promise.all([postgres, other].map(takeSnapshot));
          await right.run(meanwhile);
          return compareTables({ progress }, { postgres, quorate: other }, tables);
        }),
      );
    const damage = 'UPDATE public.t SET at = NULL WHERE id = 7; DELETE FROM public.t WHERE id = 12';
    expect(await compare(damage)).toMatchObject({ rowCount: 20, mismatches: [] });
    expect((await compare('TRUNCATE public.t')).mismatches).toEqual([
      [
        'table public.t differs: 20 rows in PostgreSQL, 19 rows in Quorate',
        '  the row (id)=(7) has different values',
        '  the row (id)=(12) is missing in Quorate',
      ].join('\n'),
    ]);
  });
});

describe('the schema', () => {
  const entry = (id: number, name: string, type: string, needs: string, sql: string): string =>
    `--\n-- TOC entry ${id} (class 1259 OID ${100 + id})\n${needs && `-- Dependencies: ${needs}\n`}` +
    `-- Name: ${name}; Type: ${type}; Schema: public; Owner: postgres\n--\n\n${sql}\n\n`;
  const body = `$$\n${entry(9, 'x', 'TABLE', '', "SELECT 'ü;';")}$$`;
  const dump = parseDump(
    Buffer.from(
      [
        '\\restrict key\nSET transaction_timeout = 0;\nSET check_function_bodies = false;\n',
        entry(1, 'tree', 'TABLE', '', 'CREATE TABLE public.tree (path ltree);'),
        entry(2, 'leaves', 'VIEW', '1', 'CREATE VIEW public.leaves AS TABLE public.tree;'),
        entry(3, 'TABLE leaves', 'ACL', '2', 'GRANT SELECT ON TABLE public.leaves TO PUBLIC;'),
        entry(4, 'odd', 'TABLE', '', 'CREATE TABLE public.odd (a int NOT NULL NO INHERIT);'),
        entry(
          5,
          'f()',
          'FUNCTION',
          '',
          `CREATE FUNCTION public.f() RETURNS text LANGUAGE sql AS ${body};`,
        ),
        entry(6, 'good', 'TABLE', '', 'CREATE TABLE public.good ();'),
        entry(7, 'TABLE good', 'ACL', '6', 'GRANT SELECT,MAINTAIN ON TABLE public.good TO PUBLIC;'),
        '\\unrestrict key\n',
      ].join(''),
    ),
  );
  const load = (...skip: string[]) =>
    right.withSession(signal, async (transaction) => {
      await transaction.run('BEGIN');
      const loaded = await loadSchema(transaction, dump, skip, progress);
      expect(await transaction.value('SELECT public.f()')).toBe('ü;');
      await transaction.run('ROLLBACK');
      return loaded;
    });

  it('is reported by its causes', async () => {
    const { findings } = await load();
    expect(findings.map(({ object }) => object)).toEqual(['table public.tree', 'table public.odd']);
    expect(findings[0]?.text).toContain('were not tried: view public.leaves.');
  });

  it('loses the dependents of a skipped object', async () => {
    const { findings, skipped } = await load('table public.tree', 'table public.odd');
    expect(formatFindings(findings)).toContain('0 problems and 2 warnings');
    expect(skipped.map(({ relation }) => relation)).toEqual(['101', '102', '103', '104']);
  });

  it('needs a pg_dump that is new enough', async () => {
    await expect(findPgDump(15, '/no/pg_dump')).rejects.toThrow('/no/pg_dump is not that program');
  });

  it('has a fingerprint that changes with definitions, and not with rows', async () => {
    await left.run(
      "CREATE TYPE public.e AS ENUM ('a'); CREATE TABLE public.f (id serial PRIMARY KEY, e public.e)",
    );
    const changesOf = async (sql: string): Promise<string[]> => {
      const before = await takeFingerprint(left);
      await left.run(sql);
      const after = await takeFingerprint(left);
      return Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name]);
    };
    expect(await changesOf("INSERT INTO public.f (e) VALUES ('a'); TRUNCATE public.f")).toEqual([]);
    expect(await changesOf("ALTER TABLE public.f ALTER e SET DEFAULT 'a'")).toEqual([
      'column public.f.e',
    ]);
    expect(await changesOf("ALTER TYPE public.e ADD VALUE 'b'")).toEqual(['type public.e']);
    const create = 'CREATE TABLE public.g (id int PRIMARY KEY)';
    await left.run(create);
    expect(await changesOf(`DROP TABLE public.g; ${create}`)).toEqual(['table public.g']);
  });

  it('needs a replica identity for every table', async () => {
    await left.run(
      `CREATE TABLE public.deferred (a int PRIMARY KEY DEFERRABLE); CREATE TABLE public.left_out (a int);
       CREATE TABLE public.nullable (a int UNIQUE); CREATE TABLE public."Unique" (a int NOT NULL UNIQUE)`,
    );
    expect((await checkPublishing(left, ['public.left_out'])).map(({ sql }) => sql)).toEqual([
      'ALTER TABLE public."Unique" REPLICA IDENTITY USING INDEX "Unique_a_key"',
      'ALTER TABLE public.nullable REPLICA IDENTITY FULL',
      'ALTER TABLE public.deferred REPLICA IDENTITY FULL',
    ]);
  });
});

describe('the cut-over', () => {
  it('copies sequences, and sets only those that have changed since', async () => {
    const create = 'CREATE SEQUENCE public.used; CREATE SEQUENCE public."it\'s new" START 5';
    for (const server of [left, right]) await server.run(create);
    const copier = await SequenceCopier.between(left, right);
    await copier.copy(signal);
    await left.run("SELECT setval('public.used', 9007199254740993)");
    const run = vi.spyOn(right, 'run');
    await copier.copy(signal);
    expect(run.mock.calls.join()).not.toContain('new');
    run.mockRestore();
    expect(
      await right.values(`VALUES (nextval('public.used')), (nextval('public."it''s new"'))`),
    ).toEqual(['9007199254740994', '5']);
  });

  it('ends writable sessions and keeps new ones from writing, reversibly', async () => {
    const write = async (): Promise<WireClient> => {
      const client = await connect(locals[0]);
      await client.query('CREATE TABLE IF NOT EXISTS w (); INSERT INTO w DEFAULT VALUES');
      return client;
    };
    const older = await write();
    await forbidWrites(left, signal, { allowsReads: false, excluded: [] });
    await expect(older.query('INSERT INTO w DEFAULT VALUES')).rejects.toThrow();
    await expect(write()).rejects.toMatchObject({ code: '25006' });
    const overriding = await connect(locals[0]);
    await expect(
      overriding.query('BEGIN READ WRITE; INSERT INTO w DEFAULT VALUES'),
    ).rejects.toMatchObject({ code: '25006' });
    await allowWrites(left);
    (await write()).close();
  });

  it('refuses swapped addresses, without showing the password', async () => {
    const url = `postgres://postgres:hush@127.0.0.1:${locals[0].port}/postgres`;
    const { code, stderr } = await quorate('migrate', 'cutover', url, '--url', url);
    expect([code, stderr]).toEqual([1, expect.stringContaining('is not PostgreSQL')]);
    expect(stderr).not.toContain('hush');
  });
});
