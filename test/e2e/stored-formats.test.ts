/**
 * Checks that data written by earlier releases can be read in full. Each fixture in `test/fixtures` is an archived data
 * directory (`.tar.br`) together with the query results that its release returned (`.txt`).
 *
 * - `format-N`: a node that wrote storage format version N. It has tables of all types, indexes, a sequence, deleted
 *   rows, splits, a checkpoint and a few later changes, and was ended by `kill -9`. From version 3 on, the release
 *   opened the previous fixture and added to it. `format-7` also has the clock mark of a step of the wall clock.
 * - `objects`: the catalog objects added during format version 2, such as enum types, views and foreign keys.
 * - `privileges`: roles, ownership, privileges and citext.
 * - `applications`: a second database with routines, triggers, partitions, user-defined types of all kinds and GIN
 *   indexes.
 * - `large-values`: values outside their rows, of which some are checkpointed and others only logged.
 * - `members`: three nodes whose replicas moved to a fourth node, and back when that node was decommissioned.
 *
 * The preallocated log files are mostly zeros. Archive them with `fallocate --dig-holes` and `tar --sparse`.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import zlib from 'node:zlib';
import { afterEach, expect, it } from 'vitest';
import { PREVIOUS_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { readConfig, saveConfig } from '../../src/app/host/directory/node-file.ts';
import { LEVEL_ENGINE_DEFAULTS, LevelEngine } from '../../storage/engine/level-engine.ts';
import { readEntries } from '../../storage/engine/read-entries.ts';
import { openValue } from '../../storage/engine/sealed-value.ts';
import { quorate } from '../support/command-line.ts';
import type { Launch } from '../support/process-cluster.ts';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';
import { commitOfRelease, releasedProgram } from '../support/released-program.ts';

const FIXTURES = path.resolve(import.meta.dirname, '../fixtures');
const VERSIONS = Array.from({ length: RELEASE_VERSION }, (_, i) => i + 1);
const QUERIES = [
  'SELECT * FROM kinds ORDER BY id',
  'SELECT count(*), min(id), max(id), sum(id), sum(age) FROM people',
  'SELECT id, name, age, town FROM people WHERE id % 97 = 3 ORDER BY id',
  // These two queries use the secondary indexes.
  "SELECT count(*), sum(id) FROM people WHERE town = 'Bonn' AND age > 50",
  "SELECT id, age, town FROM people WHERE name IN ('person 13', 'person 17', 'late') ORDER BY id",
  'SELECT * FROM empty',
  'SELECT id, length(t) FROM wide ORDER BY id',
  'SELECT * FROM late ORDER BY a',
];

const OBJECT_QUERIES = [
  'SELECT * FROM shop.customer ORDER BY id',
  'SELECT * FROM shop.purchase ORDER BY id',
  'SELECT * FROM shop.happy ORDER BY id, place',
  // This query uses the expression index.
  "SELECT id FROM shop.customer WHERE lower(name) = 'ann' AND mood <> 'sad'",
  "SELECT id FROM shop.customer WHERE data = '[]'",
  'SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid >= 16384 ORDER BY 1',
  'SELECT indexrelid, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid >= 16384 ORDER BY 1',
  'SELECT classoid::regclass, objoid, objsubid, description FROM pg_description ORDER BY 1, 2, 3',
  'SELECT enumlabel, oid FROM pg_enum ORDER BY enumsortorder',
  'SELECT extname, oid FROM pg_extension WHERE oid >= 16384',
  "SELECT pg_get_viewdef('shop.happy')",
];

const PRIVILEGE_QUERIES = [
  "SELECT oid, rolname, rolcanlogin, rolconnlimit, rolconfig FROM pg_roles WHERE rolname !~ '^pg_' ORDER BY 1",
  'SELECT roleid::regrole, member::regrole, admin_option FROM pg_auth_members ORDER BY 1, 2',
  "SELECT nspname, nspowner::regrole, nspacl FROM pg_namespace WHERE nspname = 'shop'",
  'SELECT relname, relowner::regrole, relacl, reloptions FROM pg_class WHERE oid >= 16384 ORDER BY 1',
  'SELECT attrelid::regclass, attname, attacl FROM pg_attribute WHERE attacl IS NOT NULL ORDER BY 1, 2',
  'SELECT defaclrole::regrole, defaclnamespace::regnamespace, defaclacl FROM pg_default_acl',
  "SELECT proname, proacl FROM pg_proc WHERE proname = 'pg_sleep'",
  "SELECT description FROM pg_shdescription WHERE classoid = 'pg_authid'::regclass",
  "SELECT substr(rolpassword, 1, 19) FROM pg_authid WHERE rolname = 'app'",
  "SELECT * FROM shop.item WHERE name = 'APPLE'",
  'SELECT * FROM shop.cheap',
];

const APPLICATION_QUERIES = [
  'SELECT * FROM people ORDER BY id',
  'SELECT * FROM values_of_all',
  // These two queries use the GIN indexes.
  "SELECT id FROM people WHERE words @@ to_tsquery('english', 'run') AND bio LIKE '%fast%'",
  "SELECT id FROM people WHERE tags ? 'k' AND data @> '{\"a\": [1]}'",
  'SELECT who, during FROM stays',
  'SELECT tableoid::regclass, * FROM log ORDER BY at',
  'SELECT tableoid::regclass, * FROM base WHERE twice(n) IN (2, 4) ORDER BY n',
  'SELECT * FROM totals',
  'SELECT * FROM felt',
];

let cluster: ProcessCluster | undefined;
afterEach(() => cluster?.stop());

async function rowsOf(client: WireClient, query: string): Promise<string> {
  const [result] = await client.query(query);
  return (result?.rows ?? [])
    .map((row) => row.map((field) => field ?? 'NULL').join(' | '))
    .join('\n');
}

function unpack(name: string, ...options: string[]): Promise<Launch> {
  const input = zlib.brotliDecompressSync(fs.readFileSync(path.join(FIXTURES, `${name}.tar.br`)));
  // With `--ignore-zeros`, tar reads to the end of its input instead of closing the pipe early.
  execFileSync('tar', ['-x', '--ignore-zeros', ...options], { input });
  return Promise.resolve({ prefix: [] });
}

function open(name: string, program?: string): Promise<ProcessCluster> {
  return ProcessCluster.start({
    nodes: 1,
    program,
    prepare: async ({ dir }) => ({
      ...(await unpack(name, '--strip-components=1', '-C', dir)),
      flags: ['--backup-dir', path.join(dir, '../backups')],
    }),
  });
}

async function answers(queries: readonly string[], database?: string): Promise<string> {
  const client = await must(cluster).connect(1, undefined, database);
  const parts: string[] = [];
  for (const query of queries) parts.push(`${query}\n${await rowsOf(client, query)}\n`);
  client.close();
  return parts.join('\n');
}

it('every kind of catalog object', async () => {
  cluster = await open('objects');
  const wanted = path.join(FIXTURES, 'objects.txt');
  await expect(await answers(OBJECT_QUERIES)).toMatchFileSnapshot(wanted);
  const client = await cluster.connect(1);
  await client.query("INSERT INTO shop.customer (name, mood) VALUES ('new', 'ok')");
  await expect(client.query('INSERT INTO shop.purchase (customer_id) VALUES (99)')).rejects.toThrow(
    'violates foreign key constraint',
  );
  await client.query("DELETE FROM shop.customer WHERE name = 'new'");
  client.close();
  await expect(await answers(OBJECT_QUERIES)).toMatchFileSnapshot(wanted);
});

it('large values', async () => {
  cluster = await open('large-values');
  const queries = [
    'SELECT id, views, md5(body), md5(file), md5(data::text) FROM doc ORDER BY id',
    'SELECT * FROM quorate_check_large_values()',
  ];
  await expect(await answers(queries)).toMatchFileSnapshot(path.join(FIXTURES, 'large-values.txt'));
});

it('roles and their privileges', async () => {
  cluster = await open('privileges');
  const wanted = path.join(FIXTURES, 'privileges.txt');
  await expect(await answers(PRIVILEGE_QUERIES)).toMatchFileSnapshot(wanted);
  const client = await cluster.connect(1);
  await client.query('SET ROLE reader; SELECT id, name FROM shop.item');
  await expect(client.query('SELECT secret FROM shop.item')).rejects.toThrow('permission denied');
  await expect(client.query('DELETE FROM shop.cheap')).rejects.toThrow('for view cheap');
  client.close();
});

it('application objects in a separate database', async () => {
  cluster = await open('applications');
  const wanted = path.join(FIXTURES, 'applications.txt');
  await expect(await answers(APPLICATION_QUERIES, 'app')).toMatchFileSnapshot(wanted);
  const client = await cluster.connect(1, undefined, 'app');
  expect(await rowsOf(client, "INSERT INTO log VALUES (2, 'new') RETURNING what")).toBe('NEW');
  await expect(client.query("INSERT INTO stays VALUES (1, '[4,6)')")).rejects.toThrow('exclusion');
  await expect(client.query('INSERT INTO base VALUES (50)')).rejects.toThrow('check constraint');
  await expect(client.query('INSERT INTO base VALUES (2)')).rejects.toThrow('duplicate key');
  await expect(client.query('UPDATE people SET s = 11')).rejects.toThrow('domain score');
  client.close();
});

it('drops and renames follow the dependencies in old data', async () => {
  cluster = await open('applications');
  const client = await cluster.connect(1, undefined, 'app');
  const problems = (): Promise<string> => rowsOf(client, 'SELECT * FROM quorate_check_catalog()');
  expect(await problems()).toBe('');
  for (const object of [
    'TYPE mood',
    'DOMAIN score',
    'FUNCTION twice',
    'TABLE people',
    'SEQUENCE base_n_seq',
  ])
    await expect(client.query(`DROP ${object}`), object).rejects.toMatchObject({ code: '2BP01' });
  await client.query(
    'ALTER FUNCTION twice RENAME TO doubled; ALTER SEQUENCE base_n_seq RENAME TO numbers',
  );
  await client.query("SELECT setval('numbers', 20)");
  expect(await rowsOf(client, 'INSERT INTO heir DEFAULT VALUES RETURNING doubled(n)')).toBe('42');
  expect(await problems()).toBe('');
  await client.query('DROP SCHEMA public CASCADE');
  expect(await rowsOf(client, 'SELECT relname FROM pg_class WHERE oid >= 16384')).toBe('');
  expect(await problems()).toBe('');
  client.close();
});

/** Checks the bulk-loaded rows of `format-3`, some of which were later updated or deleted. */
async function checkBulkLoad(client: WireClient): Promise<void> {
  expect(await rowsOf(client, "SELECT count(*) FROM loaded WHERE t = repeat('x', 500) || id")).toBe(
    '2997',
  );
  expect(
    await rowsOf(client, 'SELECT id, right(t, 7) FROM loaded WHERE id IN (7, 8, 9, 3000)'),
  ).toBe('7 | changed\n3000 | xxx3000');
}

/** Checks the table of `format-8` whose rows with large values were changed after the last checkpoint. */
async function checkLoggedChanges(client: WireClient): Promise<void> {
  const intact =
    "SELECT count(*), sum(n), sum(c) FROM released8 WHERE body = repeat('b' || id, 4000)";
  expect(await rowsOf(client, intact)).toBe('4 | 54 | 20');
}

/** Checks the dependency graph that is stored since `format-4`. */
async function checkDependencyGraph(client: WireClient): Promise<void> {
  expect(await rowsOf(client, 'SELECT * FROM quorate_check_catalog()')).toBe('');
  await expect(client.query('DROP TABLE graph.item')).rejects.toThrow('other objects depend on it');
  await client.query('ALTER TABLE graph.item RENAME price TO cost');
  await client.query('ALTER SEQUENCE graph.numbers RENAME TO ids');
  expect(await rowsOf(client, 'INSERT INTO graph.item (cost) VALUES (5) RETURNING id')).toBe('3');
  expect(await rowsOf(client, 'SELECT * FROM graph.report')).toBe('35');
}

/** Checks the table of a version whose check calls a function. */
async function checkEmbeddedFunction(client: WireClient, version: number): Promise<void> {
  const table = `embedded${version}`;
  await client.query(`ALTER FUNCTION small${version} RENAME TO tiny${version}`);
  await client.query(`INSERT INTO ${table} VALUES (3, 3)`);
  await expect(client.query(`INSERT INTO ${table} VALUES (4, 100)`)).rejects.toThrow('check');
  expect(await rowsOf(client, `SELECT sum(v) FROM ${table}`)).toBe('15');
}

/** Checks the partition of `format-6` that has moved into its group, and has a concurrency mode. */
async function checkMovedPartition(client: WireClient): Promise<void> {
  expect(await rowsOf(client, 'SELECT sum(n) FROM tenants WHERE tenant = 1')).toBe('32');
  await expect(client.query('INSERT INTO tenants VALUES (1, 11)')).rejects.toThrow('duplicate key');
  const mode = "SELECT mode FROM quorate_table_modes WHERE relname = 'attached'";
  expect(await rowsOf(client, mode)).toBe('serial');
}

/** Returns the keys of a stopped node's entries that have no valid checksum, whether or not a query reads them. */
async function unsealedKeys(dir: string): Promise<string[]> {
  const engine = new LevelEngine(path.join(dir, 'state'), LEVEL_ENGINE_DEFAULTS);
  await engine.open();
  const entries = await readEntries(engine.iterate('', '\xff'));
  await engine.close();
  return entries.filter((entry) => openValue(...entry) === undefined).map(([key]) => key);
}

it.each(VERSIONS)('version %i', async (version) => {
  cluster = await open(`format-${version}`);
  const read = (): Promise<string> => answers(QUERIES);
  await expect(await read()).toMatchFileSnapshot(path.join(FIXTURES, `format-${version}.txt`));
  const client = await cluster.connect(1);
  if (version === 3) await checkBulkLoad(client);
  // The backup precedes the first schema change, so RESTORE has to migrate the catalog too.
  await client.query("BACKUP TO 'file:old'");
  await client.query("RESTORE DATABASE postgres AS restored FROM 'file:old'");
  expect(await answers(QUERIES, 'restored')).toBe(await read());
  if (version >= 4) await checkDependencyGraph(client);
  if (version >= 6) await checkMovedPartition(client);
  if (version === 8) await checkLoggedChanges(client);
  for (let each = 4; each <= version; each++) await checkEmbeddedFunction(client, each);
  expect(await rowsOf(client, "SELECT nextval('tickets')")).toBe('115');
  await client.query(
    "INSERT INTO people (name, age) VALUES ('new', 1); DELETE FROM people WHERE name = 'new'",
  );
  await client.query(
    'ALTER SEQUENCE tickets RENAME TO moved; ALTER SEQUENCE moved RENAME TO tickets',
  );
  expect(await rowsOf(client, 'SELECT * FROM quorate_check_catalog()')).toBe('');
  client.close();
  await cluster.kill(1);
  expect(await unsealedKeys(cluster.node(1).dir)).toEqual([]);
  cluster.startNode(1);
  await cluster.whenReady();
  await expect(await read()).toMatchFileSnapshot(path.join(FIXTURES, `format-${version}.txt`));
});

it('seals what the previous release has left of format 1, and can return to that release', async ({
  skip,
}) => {
  const previous = await releasedProgram(commitOfRelease(PREVIOUS_VERSION));
  if (previous === undefined) return skip('this clone lacks the previous release');
  cluster = await open('format-1', previous);
  for (const [i, program] of [previous, MAIN, previous, MAIN].entries()) {
    if (i > 0) cluster.startNode(1, program, ['--auto-finalize', 'off']);
    await cluster.whenReady();
    await expect(await answers(QUERIES)).toMatchFileSnapshot(path.join(FIXTURES, 'format-1.txt'));
    const client = await cluster.connect(1);
    await client.query(`CREATE TABLE IF NOT EXISTS turns (n int); INSERT INTO turns VALUES (${i})`);
    expect(await rowsOf(client, 'SELECT count(*) FROM turns')).toBe(String(i + 1));
    client.close();
    await cluster.kill(1, 'SIGTERM');
    expect((await unsealedKeys(cluster.node(1).dir)).length > 0).toBe(i === 0);
  }
});

it('quorate recover reads a directory of format 1, and leaves it unchanged in a dry run', async ({
  onTestFinished,
}) => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  await unpack('format-1', '--strip-components=1', '-C', dir);
  // Recovery needs a lost majority.
  const config = must(readConfig(dir));
  const lost = [2, 3].map((id) => ({ id, host: config.host, peerPort: config.peerPort + id }));
  saveConfig(dir, { ...config, members: [...config.members, ...lost] });
  const unsealed = await unsealedKeys(dir);
  expect(unsealed.length).toBeGreaterThan(0);
  expect(await quorate('recover', '--data', dir)).toMatchObject({
    stdout: expect.stringContaining('--confirm'),
  });
  expect(await unsealedKeys(dir)).toEqual(unsealed);
});

it('a cluster whose members have changed', async () => {
  cluster = await ProcessCluster.start({
    prepare: ({ id, dir }) => unpack('members', '--strip-components=2', '-C', dir, `./node${id}`),
  });
  const client = await cluster.connect(2);
  const counts = "SELECT count(*), sum(id), count(*) FILTER (WHERE v LIKE '%!') FROM t";
  expect(await rowsOf(client, counts)).toBe('90 | 4590 | 4');
  expect(await rowsOf(client, "UPDATE t SET v = 'new' WHERE v = 'v75!' RETURNING id")).toBe('75');
  await expect(client.query('ALTER NODE 4 RECOMMISSION')).rejects.toThrow('no longer a member');
  await cluster.until('the rise of the cluster version', async () => {
    return (await must(cluster).status(2))?.clusterVersion === RELEASE_VERSION;
  });
  const added = await cluster.addNode();
  await cluster.until('the new member', () =>
    rowsOf(client, 'SHOW NODES').then((rows) => /^5 /m.test(rows)),
  );
  await cluster.whenReady(added.id);
  const atAdded = await cluster.connect(added.id);
  expect(await rowsOf(atAdded, 'SELECT count(*) FROM t')).toBe('90');
  atAdded.close();
  client.close();
});

function must<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('the cluster is gone');
  return value;
}
