/**
 * Tests databases in a cluster: how sessions on any node block database commands, and the background work that nodes do
 * without a session.
 */
import { expect, it } from 'vitest';
import { FIRST_KEYS } from '../../sql/catalog/store/catalog-keys.ts';
import { rowsIn } from '../../sql/catalog/store/catalog-reads.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { assert, must } from '../../base/assert.ts';
import type { Span } from '../../base/span.ts';
import { run } from '../../base/steps.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';

const TABLE = `CREATE EXTENSION citext; CREATE TABLE t (k int PRIMARY KEY, v int, w citext);
  INSERT INTO t SELECT i, 0, 'A' FROM generate_series(1, 100) i`;

async function start(): Promise<{ at: Setting; admin: Client; user: Client }> {
  const at = await Setting.start(1, { historyMs: 1000 });
  const admin = await at.world.settle(at.connect(at.leader));
  await at.all(admin, ['CREATE DATABASE shop']);
  const user = await at.world.settle(at.connect(at.others[0], 'shop'));
  expect(await at.all(user, [TABLE])).toEqual(['CREATE EXTENSION; CREATE TABLE; INSERT 0 100']);
  return { at, admin, user };
}

async function keysIn(at: Setting, span: Span): Promise<number> {
  const { signal } = new AbortController();
  const txn = must(at.cluster.kv(at.leader)).begin({ txnMaxBytes: 1 << 20, signal });
  const rows = await at.world.settle(Promise.resolve(run(rowsIn(txn, span))));
  txn.rollback();
  // Skip the schema fence keys, which are shorter than row keys.
  return rows.filter(({ key }) => key.length > 6).length;
}

it('sessions on any node block copying, renaming and dropping their database, unless forced', async () => {
  const { at, admin, user } = await start();
  const copy = 'CREATE DATABASE copy TEMPLATE shop';
  const refused = [copy, 'ALTER DATABASE shop RENAME TO x', 'DROP DATABASE shop'];
  expect(await at.all(admin, refused)).toEqual(['55006', '55006', '55006']);
  const waiting = admin.run(copy);
  await at.world.run(1000);
  user.session.close();
  expect(await at.world.settle(waiting)).toBe('CREATE DATABASE');
  const other = await at.world.settle(at.connect(at.others[1], 'copy'));
  const open = ['BEGIN', "UPDATE t SET v = 1 WHERE w = 'a'"];
  expect(await at.all(other, open)).toEqual(['BEGIN', 'UPDATE 100']);
  const drop = ['DROP DATABASE copy (FORCE)', 'DROP DATABASE shop'];
  expect(await at.all(admin, drop)).toEqual(['DROP DATABASE', 'DROP DATABASE']);
  expect(await at.all(other, ['COMMIT'])).toEqual(['57P01']);
  expect(await keysIn(at, TABLES_SPAN)).toBe(200);
  const { env } = must(at.cluster.at(at.leader).process);
  new GarbageSweeper(must(at.cluster.kv(at.leader)), env).start();
  await at.world.run(30_000);
  expect(await keysIn(at, TABLES_SPAN)).toBe(0);
});

it('a session that missed the drop of its database cannot write to it', async () => {
  const { at, admin, user } = await start();
  // This session has the same process id as `user` and replaces it in the node's registry, so DROP DATABASE does not
  // see `user`.
  await at.world.settle(at.connect(at.others[0]));
  expect(await at.all(admin, ['DROP DATABASE shop'])).toEqual(['DROP DATABASE']);
  const changes = ['INSERT INTO t VALUES (0)', 'CREATE TABLE u ()'];
  expect(await at.all(user, changes)).toEqual(['42P01', '3D000']);
});

it('CREATE DATABASE in the extended protocol commits immediately, before Sync', async () => {
  const { at, admin } = await start();
  const { session } = admin;
  const create = async (): Promise<void> => {
    await session.parse('', 'CREATE DATABASE early', []);
    session.bind('', '', []);
    await session.execute('', 0, false, new CollectingSink(() => session.format()));
  };
  await at.world.settle(create());
  session.fail();
  expect(await at.all(admin, ['DROP DATABASE early'])).toEqual(['DROP DATABASE']);
});

it('enforces the connection restrictions of a database', async () => {
  const { at, admin } = await start();
  const connect = (database: string, user: string): Promise<unknown> =>
    at.world.settle(at.connect(at.others[0], database, user).catch((error: unknown) => error));
  await at.all(admin, ['CREATE USER ann', 'ALTER DATABASE shop CONNECTION LIMIT 1']);
  expect(await connect('shop', 'ann')).toMatchObject({ sqlState: '53300' });
  expect(await connect('template0', 'u')).toMatchObject({ sqlState: '55000' });
  await at.all(admin, ['REVOKE CONNECT ON DATABASE shop FROM PUBLIC']);
  expect(await connect('shop', 'ann')).toMatchObject({ sqlState: '42501' });
  expect(await connect('template1', 'ann')).toHaveProperty('session');
});

it('leaders run row programs, scans and ANALYZE for databases with no session on their node', async () => {
  const { at, admin, user } = await start();
  expect(await keysIn(at, FIRST_KEYS.span('names'))).toBe(0);
  await at.all(admin, [TABLE]);
  const change = 'UPDATE t SET v = v + 1 WHERE k = 1';
  await at.all(admin, [change]);
  await at.all(user, Array<string>(8).fill(change));
  const counted = await at.counted(at.others[0], () => user.run(change));
  expect(counted).toMatchObject({ routeRowAtLeader: 1 });
  await at.all(user, ['ALTER TABLE t SPLIT AT VALUES (20), (40), (60), (80)', 'TABLE t']);
  const [sum, force] = ['SELECT sum(v) FROM t', 'SET force_parallel_mode = on'];
  expect(await at.all(admin, [sum])).toEqual(['SELECT 1 1']);
  const [, found, plan] = await at.all(user, [force, sum, `EXPLAIN ANALYZE ${sum}`]);
  expect([found, plan]).toEqual(['SELECT 1 9', expect.stringContaining('At Leaders')]);
  for (const { sessions } of at.cluster.machines) {
    assert(sessions instanceof SqlSessionFactory, 'sessions of SQL');
    const onError = (error: unknown): void => expect.fail(String(error));
    sessions.autoAnalyze({ isAnalyzing: true, onError }).start();
  }
  await at.world.run(46_000);
  const rows = "SELECT reltuples FROM pg_class WHERE relname = 't'";
  expect(await at.all(user, [rows])).toEqual(['SELECT 1 100']);
});

it('pg_stat_statements counts statements from all nodes and execution paths, and can be reset', async () => {
  const { at, admin, user } = await start();
  await at.all(user, ['CREATE EXTENSION pg_stat_statements']);
  const other = await at.world.settle(at.connect(at.others[1], 'shop'));
  const changes = [1, 2, 3, 4, 5, 6].map((k) => `UPDATE t SET v = 1 WHERE k = ${k}`);
  for (const client of [user, other]) await at.all(client, changes);
  await at.all(admin, ['SELECT 1']);
  const counts =
    "SELECT query, calls, rows FROM pg_stat_statements WHERE query ~ '^UPD|1$' ORDER BY 1";
  expect(await at.all(user, [counts, 'SELECT pg_stat_statements_reset()', counts])).toEqual([
    'SELECT 2 SELECT $1 1 1 UPDATE t SET v = $1 WHERE k = $2 12 12',
    'SELECT 1 ',
    'SELECT 0',
  ]);
});

it('notifications reach the sessions of their database', async () => {
  const { at, admin, user } = await start();
  const other = await at.world.settle(at.connect(at.others[1], 'shop'));
  for (const client of [admin, user]) await at.all(client, ['LISTEN news']);
  await at.all(other, ["NOTIFY news, 'shop'"]);
  await at.all(admin, ["NOTIFY news, 'first'"]);
  await at.world.run(1000);
  expect(user.session.notifications()).toMatchObject([{ channel: 'news', payload: 'shop' }]);
  expect(admin.session.notifications()).toMatchObject([{ channel: 'news', payload: 'first' }]);
});
