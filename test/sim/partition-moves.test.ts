/** Tests that ATTACH PARTITION moves a table into the group of its bound, and that only its placement changes. */
import { afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { assert, must } from '../../base/assert.ts';
import { groupStartOf, indexPrefix, tablePrefix, tableSpan } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { run as runSteps, wait, type Steps } from '../../base/steps.ts';
import { storageIdOf } from '../../sql/catalog/descriptors.ts';
import { newestById, rowsIn } from '../../sql/catalog/store/catalog-reads.ts';
import { CopyJob } from '../../sql/objects/table/online/copy-job.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { Setting, type Client } from './setting.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { CatalogInvalidator } from '../../sql/catalog/store/catalog-invalidator.ts';
import { TABLE_COPIES_KEY, decodeCopies } from '../../base/kv/table-copies.ts';
import { SessionState } from '../../sql/session/state/session-state.ts';
import { TableRewrite } from '../../sql/exec/tables/table-rewrite.ts';
import { loadsIn } from '../../sql/objects/table/indexes/load-records.ts';

const ATTACH = 'ALTER TABLE p ATTACH PARTITION t FOR VALUES IN (1)';
const REATTACH =
  'ALTER TABLE p DETACH PARTITION t; ALTER TABLE p ATTACH PARTITION t FOR VALUES IN (1, 2)';
const INSERT = 'INSERT INTO p VALUES (1, 4, 40)';
const SUM = 'SELECT sum(n) FROM t';
const { signal } = new AbortController();

let setting: Setting;
let client: Client;
let other: Client;
let kv: KvClient;

async function start(settings: Partial<NodeSettings> = {}): Promise<void> {
  setting = await Setting.start(1, settings);
  client = await setting.world.settle(setting.connect(setting.others[0]));
  other = await setting.world.settle(setting.connect(setting.others[1]));
  kv = must(setting.cluster.kv(setting.others[0]));
  await run(`CREATE TABLE q (k int) PARTITION BY LIST (k); CREATE ROLE clerk;
    CREATE TABLE peer PARTITION OF q FOR VALUES IN (1)`);
}

const createTables = (): Promise<string> =>
  run(`DROP TABLE IF EXISTS p, t CASCADE;
    CREATE TABLE p (k int, id int, n int, PRIMARY KEY (k, id)) PARTITION BY LIST (k);
    CREATE TABLE t (k int, id int, n int UNIQUE, PRIMARY KEY (k, id));
    INSERT INTO t VALUES (1, 1, 10), (1, 2, 20), (1, 3, 30)`);

beforeAll(() => start());
beforeEach(createTables);
afterEach(() => void vi.restoreAllMocks());

const attempt = (text: string, on = client): Promise<string> => setting.world.settle(on.run(text));

/** Returns the rows of a query, or else the command tags. The statements must succeed. */
async function run(text: string, on = client): Promise<string> {
  const output = await attempt(text, on);
  assert(!/^(\d|XX)/.test(output), `${text}: ${output}`);
  return output.replace(/^SELECT \d+ /, '');
}

async function noticesOf(text: string): Promise<string> {
  const sink = new CollectingSink(() => client.session.format());
  await setting.world.settle(Promise.resolve(client.session.simpleQuery(text, sink)));
  return sink.notices.map(({ message, hint }) => `${message}. ${hint}`).join();
}

async function storageOf(name: string, on = client): Promise<number> {
  const oid = Number(await run(`SELECT '${name}'::regclass::oid`, on));
  const found = Promise.resolve(runSteps(newestById(kv, oid, signal)));
  return storageIdOf(must(await setting.world.settle(found)));
}

async function isWithPeer(name = 't', on = client): Promise<boolean> {
  const own = groupStartOf(tablePrefix(await storageOf(name, on)));
  return own === groupStartOf(tablePrefix(await storageOf('peer', on)));
}

/** Calls `action` when the next online copy has been filled, before it is published. */
function afterCopy(action: () => Promise<unknown>): void {
  vi.spyOn(CopyJob.prototype, 'copy').mockImplementationOnce(function* (
    this: CopyJob,
    own,
  ): Steps<void> {
    yield* this.copy(own);
    yield action();
  });
}

it('keeps the OID and what refers to it, and moves again only for another bound', async () => {
  await run(
    `CREATE VIEW v AS ${SUM}; CREATE TABLE r (n int REFERENCES t (n)); GRANT SELECT ON t TO clerk`,
  );
  const oid = await run("SELECT 't'::regclass::oid");
  expect(await noticesOf(ATTACH)).toBe('');
  expect(await isWithPeer()).toBe(true);
  const first = await storageOf('t');
  await run(`ALTER TABLE p DETACH PARTITION t; ${ATTACH}`);
  expect(await storageOf('t')).toBe(first);
  await run(REATTACH);
  expect(await isWithPeer()).toBe(false);
  const state = `SELECT tableoid, (TABLE v), has_table_privilege('clerk', 't', 'SELECT') FROM p WHERE n = 20`;
  expect(await run(state, other)).toBe(`${oid} 60 t`);
  const inserts = ['INSERT INTO r VALUES (10)', 'INSERT INTO r VALUES (11)'];
  expect(await setting.all(other, inserts)).toEqual(['INSERT 0 1', '23503']);
});

it('moves subpartitions, and copies nothing for a new table that is filled after ATTACH', async () => {
  const copy = vi.spyOn(CopyJob.prototype, 'copy');
  await run(`CREATE TABLE mid (LIKE p) PARTITION BY RANGE (id); CREATE TABLE fresh (LIKE p);
    ALTER TABLE mid ATTACH PARTITION fresh FOR VALUES FROM (5) TO (9); INSERT INTO mid VALUES (1, 5, 50)`);
  expect(copy).not.toHaveBeenCalled();
  await run(
    `ALTER TABLE mid ATTACH PARTITION t DEFAULT; ALTER TABLE p ATTACH PARTITION mid FOR VALUES IN (1)`,
  );
  for (const name of ['mid', 'fresh', 't']) expect(await isWithPeer(name), name).toBe(true);
  expect(await run('SELECT n FROM p WHERE k = 1 AND id = 5', other)).toBe('50');
});

it('follows savepoints, and moves a table above txn_max_bytes after its block', async () => {
  const before = await storageOf('t');
  await run(`BEGIN; CREATE TABLE e (LIKE p); SAVEPOINT s; ${ATTACH}; ALTER TABLE p ATTACH PARTITION e DEFAULT;
    INSERT INTO e VALUES (2, 1); ROLLBACK TO s; INSERT INTO e VALUES (3, 1); COMMIT`);
  expect([await storageOf('t'), await run('SELECT k FROM e')]).toEqual([before, '3']);
  await run(
    `ALTER TABLE p ADD pad text; ALTER TABLE t ADD pad text; UPDATE t SET pad = repeat('x', 400000)`,
  );
  await run("SET txn_max_bytes = '1MB'");
  await run(`BEGIN; ${ATTACH}; INSERT INTO p VALUES (1, 4, 40); COMMIT; RESET txn_max_bytes`);
  expect([await isWithPeer(), await run(SUM)]).toEqual([true, '100']);
});

it.each([
  ['UPDATE p SET n = 11 WHERE id = 1; DELETE FROM t WHERE id = 2', '41'],
  ['TRUNCATE t; INSERT INTO t VALUES (1, 1, 11)', '11'],
  ['UPDATE t SET n = n + 1; VACUUM FULL t', '63'],
])('admits a change during the copy: %s', async (change, sum) => {
  afterCopy(() => other.run(change));
  expect(await noticesOf(ATTACH)).toBe('');
  expect([await isWithPeer(), await run(SUM)]).toEqual([true, sum]);
  expect(await attempt('INSERT INTO t VALUES (1, 9, 11)')).toBe('23505');
});

it.each([
  ['lock timeout', () => afterCopy(() => other.run('BEGIN; DELETE FROM t'))],
  ['user request', () => afterCopy(() => Promise.resolve().then(() => client.session.cancel()))],
])('attaches in place with a notice: %s', async (reason, obstruct) => {
  obstruct();
  await run("SET lock_timeout = '100ms'");
  expect(await noticesOf(ATTACH)).toMatch(new RegExp(`${reason}.*VACUUM FULL public.t`));
  expect([await isWithPeer(), await run('SELECT sum(n) FROM p')]).toEqual([false, '60']);
  vi.restoreAllMocks();
  await run('ROLLBACK', other);
  await setting.all(client, [
    'RESET lock_timeout',
    'SET ROLE clerk',
    'VACUUM FULL p',
    'RESET ROLE',
  ]);
  expect(await isWithPeer()).toBe(false);
  await run('VACUUM FULL p');
  expect([await isWithPeer(), await run(SUM)]).toEqual([true, '60']);
});

/** Lets one second of simulated time pass. */
const stall = (): Promise<void> =>
  must(setting.cluster.at(setting.leader).process).env.scheduler.sleep(1000);

it.each([
  ['statement_timeout', `BEGIN; ${ATTACH}; COMMIT; ${INSERT}`],
  ['statement_timeout', `BEGIN; ${ATTACH}; COMMIT AND CHAIN; ${INSERT}; COMMIT`],
  ['statement_timeout', `DO $$ BEGIN ${ATTACH}; COMMIT; ${INSERT}; END $$`],
  ['transaction_timeout', `DO $$ BEGIN ${ATTACH}; COMMIT; ROLLBACK; ${INSERT}; END $$`],
])('a move that exceeds %s fails no later work: %s', async (name, text) => {
  afterCopy(stall);
  await setting.all(client, [`SET ${name} = 500`, text, `RESET ${name}`]);
  expect([await isWithPeer(), await run(SUM)]).toEqual([name === 'transaction_timeout', '100']);
});

it('a cancel request ends the message, even after a timeout', async () => {
  afterCopy(() => stall().then(() => client.session.cancel()));
  const text = `BEGIN; SET LOCAL statement_timeout = 500; ${ATTACH}; COMMIT; ${INSERT}`;
  expect([await attempt(text), await run('SELECT sum(n) FROM p')]).toEqual(['57014', '60']);
});

it('waits for writers once, and only for the local lock_timeout', async () => {
  afterCopy(() => other.run('BEGIN; DELETE FROM t'));
  const notices =
    await noticesOf(`BEGIN; SET LOCAL lock_timeout = 100; SET LOCAL statement_timeout = 2000;
    ${ATTACH}; ${REATTACH}; COMMIT`);
  await run('ROLLBACK', other);
  expect(notices.match(/\w+ timeout/g)).toEqual(['lock timeout']);
  await run(`SET LOCAL lock_timeout = 100; ${REATTACH}`);
  expect(await run("SELECT current_setting('lock_timeout')")).toBe('0');
});

it('moves at a bare Sync, for an owner who could not set the replica count', async () => {
  await run(`ALTER TABLE t SET (replicas = 5); ALTER TABLE t OWNER TO clerk;
    ALTER TABLE p OWNER TO clerk; SET ROLE clerk`);
  const { session } = client;
  const attach = async (): Promise<Uint8Array | undefined> => {
    await session.parse('', ATTACH, []);
    session.bind('', '', []);
    await session.execute('', 0, false, new CollectingSink(() => session.format()));
    await session.sync();
    return kv.begin({ txnMaxBytes: 1, signal }).get(TABLE_COPIES_KEY, undefined);
  };
  const counts = decodeCopies(await setting.world.settle(attach()));
  await run('RESET ROLE');
  expect([await isWithPeer(), ...counts]).toEqual([true, [await storageOf('t'), 5]]);
});

it('shows old snapshots the old rows', async () => {
  const time = await run('SELECT clock_timestamp()');
  await run(`BEGIN READ ONLY; ${SUM}`, other);
  await setting.all(client, [ATTACH, 'DELETE FROM t']);
  expect(await run(`${SUM}; COMMIT`, other)).toBe('60; COMMIT');
  expect(await run(`${SUM} AS OF SYSTEM TIME '${time}'`)).toBe('60');
});

it('sends slots and watches each change once, and no copied row', async () => {
  await run('CREATE EXTENSION coord');
  await run("SELECT pg_create_logical_replication_slot('s', 'test_decoding')");
  const revision = await run('SELECT coord.revision()');
  afterCopy(() => other.run('DELETE FROM t WHERE id = 2'));
  await run(`INSERT INTO t VALUES (1, 4, 40); ${ATTACH}`);
  await setting.all(client, ['UPDATE t SET n = 0 WHERE id = 1', REATTACH, 'TRUNCATE t']);
  const decoded = `SELECT lower(split_part(data, ': ', 2)) FROM pg_logical_slot_get_changes('s', NULL, NULL)
    WHERE data LIKE 'table public.t:%'`;
  const watched = `SELECT op FROM coord.watch('t', after => ${revision}, timeout => 0) WHERE op <> 'resolved'`;
  for (const query of [decoded, watched])
    expect(await run(query), query).toBe('insert delete update truncate');
  await run("SELECT pg_drop_replication_slot('s'); DROP EXTENSION coord");
});

it('restores and copies a moved table', async () => {
  await run("BACKUP TO 'file:continuous' WITH (continuous)");
  // This backup contains a copy that is not published yet.
  afterCopy(() => other.run("BACKUP TO 'file:incremental'"));
  await setting.all(client, [ATTACH, 'DELETE FROM t WHERE id = 1']);
  await run("BACKUP TO 'file:incremental' WITH (incremental)");
  await run("BACKUP TO 'file:full'");
  const past = `AS OF SYSTEM TIME '${await run('SELECT clock_timestamp()')}'`;
  const names = ['continuous', 'incremental', 'full'];
  for (const name of names)
    await run(
      `RESTORE DATABASE quorate AS "${name}" FROM 'file:${name}' ${name === 'continuous' ? past : ''}`,
    );
  other.session.close();
  await run('CREATE DATABASE copied TEMPLATE quorate');
  other = await setting.world.settle(setting.connect(setting.others[1]));
  await run('DELETE FROM t');
  for (const name of [...names, 'copied']) {
    const copy = await setting.world.settle(setting.connect(setting.leader, name));
    expect([await isWithPeer('t', copy), await run(SUM, copy)], name).toEqual([true, '50']);
  }
});

it('keeps manual splits and the leader preference, and shows them only to the owner', async () => {
  const place = `'node=${setting.leader}'`;
  await run('ALTER TABLE t SPLIT AT VALUES (1, 2)');
  await run(`ALTER TABLE t LEADER PREFERENCE ${place}`);
  await run(ATTACH);
  expect(await run('SHOW RANGES FROM TABLE t')).toMatch(new RegExp(`\\(1, 2\\).*${place}`));
  expect(await attempt('SET LOCAL ROLE clerk; SHOW RANGES FROM TABLE t')).toBe('42501');
});

it('reaches the plans, row programs and table locks of a node that has missed the move', async () => {
  const [, stale] = setting.others;
  const update = 'UPDATE t SET n = n + 1 WHERE k = 1 AND id = 1';
  vi.spyOn(CatalogInvalidator.prototype, 'invalidate').mockResolvedValue();
  await run(update, other);
  await run(ATTACH);
  await run('BEGIN; LOCK TABLE t', other);
  expect(await attempt('BEGIN; LOCK TABLE t NOWAIT')).toBe('55P03');
  await run('ROLLBACK');
  await run(update, other);
  const locked = `SELECT DISTINCT relation::regclass FROM pg_locks WHERE mode = 'RowExclusiveLock'`;
  expect(await run(`${locked}; COMMIT`, other)).toBe('t; COMMIT');
  await run(REATTACH);
  await run(update, other);
  const counts = await setting.counted(stale, () => other.run(update));
  expect([counts['routeRowAtLeader'], await run(SUM)]).toEqual([1, '64']);
});

it('frees the space of the old place, and that of the new one after TRUNCATE and DROP', async () => {
  await start({ historyMs: 1000 });
  await createTables();
  const ids = [await storageOf('t')];
  await run(ATTACH);
  ids.push(await storageOf('t'));
  await run('TRUNCATE t; INSERT INTO t VALUES (1, 1, 10)');
  const keyCounts = async (): Promise<number[]> => {
    const txn = kv.begin({ txnMaxBytes: 1, signal });
    const counts: number[] = [];
    for (const id of ids) {
      const afterFence = { start: indexPrefix(id, 0), end: tableSpan(id).end };
      counts.push((await runSteps(rowsIn(txn, afterFence))).length);
    }
    txn.rollback();
    return counts;
  };
  expect(await setting.world.settle(keyCounts())).toEqual([6, 8]);
  await run('DROP TABLE t');
  const { cluster, leader, world } = setting;
  const sweeper = new GarbageSweeper(
    must(cluster.kv(leader)),
    must(cluster.at(leader).process).env,
  );
  for (let i = 0; i < 3; i++) {
    await world.run(5000);
    await world.settle(sweeper.sweep());
  }
  expect(await setting.world.settle(keyCounts())).toEqual([0, 0]);
});

/** Runs a statement on `other`, whose node crashes when the callback that `arm` receives is called. */
async function crashDuring(text: string, arm: (crash: () => void) => void): Promise<void> {
  const [, id] = setting.others;
  await setting.world.settle(
    new Promise<void>((resolve) => {
      arm(() => {
        setting.cluster.crash(id);
        resolve();
      });
      void other.run(text);
    }),
  );
  await setting.world.settle(setting.cluster.boot(id));
  other = await setting.world.settle(setting.connect(id));
}

it('resumes the copy of a crashed gateway, with the writes since then', async () => {
  await run(ATTACH);
  // The interrupted move allocates this id, and a move that started over would take another.
  const next = (await storageOf('t')) + 1;
  await createTables();
  await crashDuring(ATTACH, (crash) => afterCopy(() => new Promise(crash)));
  await run(INSERT);
  expect(await isWithPeer()).toBe(false);
  await setting.world.run(10_000);
  await run('VACUUM FULL p');
  expect([await storageOf('t'), await run(SUM, other)]).toEqual([next, '100']);
  expect(await setting.world.settle(loadsIn(kv, signal))).toEqual([]);
});

it('does not move a table with an unfinished index', async () => {
  vi.spyOn(TableRewrite.prototype, 'isLarge').mockImplementationOnce(() => wait(true));
  await crashDuring('CREATE INDEX CONCURRENTLY i ON t (id)', (crash) =>
    vi.spyOn(SessionState.prototype, 'reportProgress').mockImplementationOnce(crash),
  );
  expect(await noticesOf(ATTACH)).toContain('index "i" is being built');
  await setting.all(client, ['DROP INDEX i', 'VACUUM FULL t']);
  expect([await isWithPeer(), await run(SUM)]).toEqual([true, '60']);
});
