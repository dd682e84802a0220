/** Tests replication slots and the replication protocol on simulated clusters, with failures and faulty consumers. */
import { serialize } from 'pg-protocol';
import { describe, expect, it } from 'vitest';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { encodeMessageRow } from '../../sql/catalog/replication/message-rows.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { formatLsn, parseLsn } from '../../sql/catalog/replication/lsn.ts';
import { SlotStore } from '../../sql/catalog/replication/slot-store.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { RECOVERY_KEY, MESSAGES_SPAN } from '../../base/kv/keyspace.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import { ReplicationConsumer } from '../support/replication-consumer.ts';
import { Setting } from './setting.ts';

const START = 'START_REPLICATION SLOT s LOGICAL 0/0';
const CREATE = `SELECT 1 FROM pg_create_logical_replication_slot('s', 'test_decoding')`;
const { signal } = new AbortController();

/** A cluster that collects old versions after two seconds, with the table `t`. */
async function start(size: number, settings: Partial<NodeSettings> = {}) {
  const short = { historyMs: 0, retentionMs: 2000, checkpointSpreadMs: 0 };
  const at = await Setting.start(1, { ...short, ...settings }, size);
  const { world, cluster } = at;
  const node = (id = 1) => must(cluster.at(id).node);
  const admin = await world.settle(at.connect(1));
  const sql = async (text: string): Promise<string> =>
    (await world.settle(admin.run(text))).replace(/^SELECT \d+ ?/, '');
  const connect = async (id = 1, parameters = {}): Promise<ReplicationConsumer> => {
    const consumer = new ReplicationConsumer(world, node(id));
    expect(await consumer.login(parameters)).toEqual([]);
    return consumer;
  };
  await sql('CREATE TABLE t (id int PRIMARY KEY, pad text)');
  return {
    world,
    cluster,
    node,
    sql,
    connect,
    stream: async (id = 1, parameters = {}): Promise<ReplicationConsumer> => {
      const consumer = await connect(id, parameters);
      expect(await consumer.query(START)).toEqual(['CopyBoth']);
      return consumer;
    },
    slot: (columns: string) => sql(`SELECT ${columns} FROM pg_replication_slots`),
    protections: async () => (await world.settle(node().kv.protections.list(signal))).length,
    startSweeper: (id = 1) =>
      new GarbageSweeper(node(id).kv, must(cluster.at(id).process).env).start(),
  };
}

function insertedIds({ changes }: ReplicationConsumer): number[] {
  return changes.flatMap(
    ({ text }) => /id\[integer\]:(\d+)/.exec(text)?.slice(1).map(Number) ?? [],
  );
}

function commits({ changes }: ReplicationConsumer): bigint[] {
  return changes.filter(({ text }) => text.startsWith('COMMIT')).map(({ lsn }) => lsn);
}

describe('a replication slot', () => {
  it('is invalidated by a restore, which also ends its stream', async () => {
    const { world, sql, stream, connect, slot, protections } = await start(1);
    await sql('INSERT INTO t VALUES (1)');
    await sql("BACKUP TO 'file:b' WITH (standalone)");
    await sql(CREATE);
    const consumer = await stream();
    expect(await sql("RESTORE TABLE t AS u FROM 'file:b'")).toMatch(/^RESTORE/);
    await world.run(3000);
    expect(await slot('wal_status, active')).toBe('lost f');
    consumer.disconnect();
    expect(await (await connect()).query(START)).toEqual(['55000']);
    expect(await protections()).toBe(0);
  });

  it('admits one consumer, and continues at another node after a crash', async () => {
    const { world, cluster, sql, connect, stream, slot, startSweeper, protections } =
      await start(3);
    await sql(CREATE);
    const owner = await connect(3);
    await owner.query('CREATE_REPLICATION_SLOT tmp TEMPORARY LOGICAL wal2json NOEXPORT_SNAPSHOT');
    const first = await stream(3);
    for (const id of [1, 2, 3]) await sql(`INSERT INTO t VALUES (${id})`);
    await first.until(() => commits(first).length === 3);
    first.acknowledge(must(commits(first)[0]));
    await world.run(1500);
    const second = await connect(2);
    expect(await second.query(START)).toEqual(['55006']);
    expect(await sql(`SELECT pg_drop_replication_slot('s')`)).toBe('55006');
    expect(await slot('slot_name, active_pid')).toBe(`s ${first.processId} tmp ${owner.processId}`);
    const lag = `SELECT state, flush_lsn, flush_lag > '1 s' FROM pg_stat_replication`;
    expect(await sql(lag)).toBe(`streaming ${formatLsn(must(commits(first)[0]))} t`);

    cluster.crash(3);
    for (const id of [1, 2]) startSweeper(id);
    await world.run(11_000);
    expect(await second.query(START)).toEqual(['CopyBoth']);
    await second.until(() => commits(second).length === 2);
    expect(second.changes).toEqual(first.changes.slice(3));
    await world.run(10_000);
    expect([await slot('slot_name'), await protections()]).toEqual(['s', 1]);
  });

  it('disconnects a consumer whose node is cut off, and ignores a stale token', async () => {
    const { world, cluster, node, sql, stream, slot } = await start(3);
    await sql(CREATE);
    const stale = await stream(3);
    const store = new SlotStore(node().kv, signal);
    const claimed = must(await world.settle(store.find('s')));
    cluster.net.isolate(nodeId(3));
    expect(await stale.request()).toEqual(['57P01']);
    await world.run(4000);
    await stream(2);
    const before = await slot('confirmed_flush_lsn');
    const late = store.advance(claimed, { ...claimed, confirmed: claimed.confirmed + 5000n });
    await expect(world.settle(late)).rejects.toMatchObject({ code: '55006' });
    expect(await slot('confirmed_flush_lsn')).toBe(before);
  });

  it('starts at the requested position, and stores acknowledgements at a clean end', async () => {
    const { sql, stream, slot } = await start(1);
    await sql(CREATE);
    for (const id of [1, 2, 3]) await sql(`INSERT INTO t VALUES (${id})`);
    const consumer = await stream();
    await consumer.until(() => commits(consumer).length === 3);
    const [one = 0n, two = 0n] = commits(consumer);
    consumer.acknowledge(one);
    expect(await consumer.endStream()).toEqual(['COPY 0', 'START_REPLICATION']);
    expect(await slot('active, confirmed_flush_lsn')).toBe(`f ${formatLsn(one)}`);
    const from = async (lsn: bigint): Promise<number[]> => {
      consumer.changes.length = 0;
      await consumer.query(START.replace('0/0', formatLsn(lsn)));
      await consumer.until(() => insertedIds(consumer).includes(3));
      await consumer.endStream();
      return insertedIds(consumer);
    };
    const commitRecord = two - 6n;
    expect([await from(1n), await from(commitRecord), await from(commitRecord + 1n)]).toEqual([
      [2, 3],
      [2, 3],
      [3],
    ]);
    expect(await consumer.query(START.replace('0/0', '7FFFFFFF/0'))).toEqual(['22023']);
    expect(await consumer.query('DROP_REPLICATION_SLOT s')).toEqual(['DROP_REPLICATION_SLOT']);
  });

  it('stops pulling for a full socket, and caps acknowledgements at what was sent', async () => {
    const { world, sql, stream, slot } = await start(1);
    await sql(CREATE);
    const consumer = await stream();
    await world.run(1000);
    consumer.isStalled = true;
    await sql(`INSERT INTO t SELECT i, repeat('x', 2000) FROM generate_series(1, 500) i`);
    for (let i = 0; i < 5000; i++) consumer.acknowledge(2n ** 63n, true);
    await world.run(2000);
    consumer.acknowledge(2n ** 63n);
    await world.run(2000);
    expect(consumer.receivedBytes).toBeLessThan(100_000);
    const confirmed = must(parseLsn(await slot('confirmed_flush_lsn')));
    consumer.resumeReading();
    await consumer.until(() => commits(consumer).length === 1);
    expect(confirmed).toBeLessThan(must(commits(consumer)[0]) - 6n);
    consumer.disconnect();
    expect(await sql(`SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL)`)).toBe(
      '502',
    );
  });

  it('survives while its consumer is idle, and expires with a warning once it is abandoned', async () => {
    const { world, node, sql, stream, slot } = await start(1, { feedRetentionMs: 12_000 });
    await sql(CREATE);
    const consumer = await stream(1, { wal_sender_timeout: '0' });
    const current = must(parseLsn(await sql('SELECT pg_current_wal_lsn()')));
    await consumer.until(() => consumer.position >= current, 1500);
    await world.run(70_000);
    expect(await slot('wal_status')).toBe('reserved');
    expect(must(node().kv.space.keptHistory()[0]).ageMs).toBeLessThan(5000);
    await sql('INSERT INTO t VALUES (1)');
    await world.run(11_500);
    expect(await slot('wal_status')).toBe('unreserved');
    expect(node().status().warnings.join()).toMatch(/slot s.*will expire soon.*reconnect/);
    consumer.disconnect();
    await world.run(5000);
    expect(await slot('wal_status, restart_lsn IS NULL')).toBe('lost t');
    expect(node().status().warnings.join()).toMatch(/has expired.*drop the slot/);
    expect(await sql(`SELECT * FROM pg_logical_slot_peek_changes('s', NULL, NULL)`)).toBe('55000');
    await sql(`SELECT pg_drop_replication_slot('s')`);
    await world.run(2000);
    expect(node().status().warnings).toEqual([]);
  });

  it('is not renewed by a consumer whose stream always fails', async () => {
    const { world, sql, connect, slot } = await start(1, { feedRetentionMs: 3000 });
    await sql('CREATE PUBLICATION p FOR TABLE t WHERE (1 / id > 0)');
    await sql(CREATE.replace('test_decoding', 'pgoutput'));
    await sql('INSERT INTO t VALUES (0)');
    const consumer = await connect();
    const answers = new Set<string>();
    for (let i = 0; i < 8; i++) {
      consumer.send(serialize.query(`${START} (proto_version '1', publication_names 'p')`));
      await world.run(1000);
      for (const line of await consumer.request()) answers.add(line);
    }
    expect([...answers]).toEqual(['CopyBoth', '22012', '55000']);
    expect(await slot('wal_status')).toBe('lost');
  });

  it('is lost by a recovery, and dropped with its database or its temporary session', async () => {
    const { world, node, sql, connect, slot, protections, startSweeper } = await start(1);
    await sql('CREATE DATABASE other');
    const other = await connect(1, { database: 'other' });
    await other.query('CREATE_REPLICATION_SLOT s LOGICAL wal2json');
    await other.query('CREATE_REPLICATION_SLOT tmp TEMPORARY LOGICAL wal2json');
    expect(await (await connect()).query(START)).toEqual(['55000']);
    other.disconnect();
    expect(await slot('slot_name, database')).toBe('s other');
    await sql('DROP DATABASE other');
    expect([await slot('1'), await protections()]).toEqual(['', 0]);

    await sql(CREATE);
    expect(await slot(`database, database = current_database()`)).toBe('quorate t');
    const options = { txnMaxBytes: 1000, signal, retry: 'never' } as const;
    await world.settle(
      runTransaction(node().kv, options, async (txn) =>
        txn.put(RECOVERY_KEY, Buffer.of(1), undefined),
      ),
    );
    expect(await (await connect()).query(START)).toEqual(['55000']);
    startSweeper();
    await world.run(11_000);
    expect([await slot('wal_status'), await protections()]).toEqual(['lost', 0]);
  });
});

describe('the slot functions', () => {
  it('fail instead of restarting a statement that has consumed changes', async () => {
    const { sql, connect } = await start(1);
    await sql(`${CREATE}; INSERT INTO t VALUES (1, 'a')`);
    const client = await connect();
    await client.query('BEGIN; SELECT pg_current_xact_id(), count(*) FROM t WHERE id = 2');
    await sql(`UPDATE t SET pad = 'b'`);
    const count = `SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL)`;
    expect(await client.query(`UPDATE t SET pad = 'c' WHERE pad = 'a' AND (${count}) > 0`)).toEqual(
      ['40001'],
    );
  });

  it('create at most 100 slots', async () => {
    const { sql, slot } = await start(1);
    const create = `pg_create_logical_replication_slot('s' || i, 'pgoutput')`;
    expect(await sql(`SELECT ${create} FROM generate_series(1, 101) i`)).toBe('53400');
    expect(await slot('count(*)')).toBe('100');
  });
});

describe("a slot's snapshot", () => {
  it('lets a role with REPLICATION copy for longer than any retention, while the slot advances', async () => {
    const { world, sql, connect } = await start(1, { feedRetentionMs: 5000 });
    await sql(`CREATE ROLE r LOGIN REPLICATION; CREATE ROLE plain LOGIN; GRANT SELECT ON t TO r;
      CREATE TABLE secret (); INSERT INTO t VALUES (1, 'old')`);
    const [user, exporter, importer] = [
      await connect(1, { user: 'r' }),
      await connect(1, { user: 'r' }),
      await connect(1, { user: 'r', replication: 'off' }),
    ];
    const use = `CREATE_REPLICATION_SLOT used LOGICAL pgoutput (SNAPSHOT 'use')`;
    expect(await user.query(use)).toEqual(['25P01']);
    await user.query('BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ');
    await user.query(use);
    const [row] = await exporter.query('CREATE_REPLICATION_SLOT s LOGICAL pgoutput');
    const snapshot = must(row?.split(' ')[2]);
    const imports = `BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '${snapshot}'`;
    await sql(`UPDATE t SET pad = 'new'`);
    await world.run(8000);
    await sql('VACUUM');
    expect(await user.query('COPY t TO STDOUT')).toEqual(['1\told', 'COPY 1']);
    expect(await user.query('TABLE secret')).toEqual(['42501']);
    await sql(`SELECT pg_drop_replication_slot('used')`);
    await sql(`SELECT pg_replication_slot_advance('s', pg_current_wal_lsn())`);
    await world.run(4000);
    await sql('VACUUM');
    expect(await importer.query(`${imports}; TABLE t; COMMIT`)).toContain('1 old');
    await exporter.query('IDENTIFY_SYSTEM');
    expect(await importer.query(imports)).toContain('22023');
  });
});

describe('a replication connection', () => {
  it('checks privileges, and refuses what is not supported', async () => {
    const { world, node, sql, connect } = await start(1);
    await sql('CREATE ROLE plain LOGIN; CREATE ROLE r LOGIN REPLICATION');
    const login = (parameters: Record<string, string>): Promise<string[]> =>
      new ReplicationConsumer(world, node()).login(parameters);
    expect(await login({ user: 'plain' })).toEqual(['42501']);
    expect(await login({ replication: 'true' })).toEqual(['0A000']);
    expect(await login({ replication: 'maybe' })).toEqual(['22023']);
    expect(await (await connect(1, { replication: 'no' })).query('IDENTIFY_SYSTEM')).toEqual([
      '42601',
    ]);

    const consumer = await connect(1, { user: 'r' });
    const systemId = async () => (await consumer.query('IDENTIFY_SYSTEM;'))[0]?.split(' ')[0];
    expect(await systemId()).toMatch(/^\d+$/);
    expect(await systemId()).toBe(await systemId());
    const refused = {
      BASE_BACKUP: '0A000',
      'START_REPLICATION 0/0': '0A000',
      'CREATE_REPLICATION_SLOT s PHYSICAL': '0A000',
      'CREATE_REPLICATION_SLOT s LOGICAL pgoutput (TWO_PHASE)': '0A000',
      'CREATE_REPLICATION_SLOT s LOGICAL decoderbufs': '58P01',
      'CREATE_REPLICATION_SLOT "S" LOGICAL pgoutput': '42602',
      'CREATE_REPLICATION_SLOT s LOGICAL pgoutput USE_SNAPSHOT EXPORT_SNAPSHOT': '42601',
      "CREATE_REPLICATION_SLOT s LOGICAL pgoutput (SNAPSHOT 'x')": '22023',
      "START_REPLICATION SLOT s LOGICAL 0/0 (a 'b)": '42601',
      'START_REPLICATION SLOT s LOGICAL': '42601',
      "START_REPLICATION SLOT s LOGICAL A/b (\"a\" 'it''s', b)": '42704',
      'DROP_REPLICATION_SLOT s WAIT': '42704',
    };
    for (const [command, state] of Object.entries(refused))
      expect([command, ...(await consumer.query(command))]).toEqual([command, state]);
    await sql('ALTER ROLE r NOREPLICATION');
    expect(await consumer.query('IDENTIFY_SYSTEM')).toEqual(['42501']);
  });

  it('frees its slot however the stream ends', async () => {
    const { world, node, sql, connect, stream, slot } = await start(1);
    await sql(CREATE);
    const endings: readonly (readonly [string[], (consumer: ReplicationConsumer) => unknown])[] = [
      [['08P01'], (consumer) => consumer.send(serialize.copyData(Buffer.from('r123')))],
      [['08P01'], (consumer) => consumer.send(serialize.copyData(Buffer.alloc(34, 'x')))],
      [['08P01'], (consumer) => consumer.send(serialize.query('SELECT 1'))],
      [['08P01'], (consumer) => consumer.send(Buffer.from('d\0\0\0\0'))],
      [[], (consumer) => consumer.send(serialize.end())],
      [['57014'], ({ processId }) => sql(`SELECT pg_cancel_backend(${processId})`)],
      [['57P01'], ({ processId }) => sql(`SELECT pg_terminate_backend(${processId})`)],
    ];
    for (const [answer, end] of endings) {
      const consumer = await stream();
      await sql('INSERT INTO t SELECT count(*) FROM t');
      await consumer.until(() => commits(consumer).length > 0);
      consumer.acknowledge(must(commits(consumer)[0]));
      await end(consumer);
      expect(await consumer.request()).toEqual(answer);
      const position = formatLsn(must(commits(consumer)[0]));
      expect(await slot('active, confirmed_flush_lsn')).toBe(`f ${position}`);
    }

    const silent = await stream(1, { wal_sender_timeout: '2s' });
    await silent.until(() => silent.replyRequests === 1);
    silent.acknowledge(0n);
    const dropper = await connect();
    dropper.send(serialize.query('DROP_REPLICATION_SLOT s WAIT'));
    expect([await silent.request(), silent.replyRequests]).toEqual([['08006'], 2]);
    expect(await dropper.request()).toEqual(['DROP_REPLICATION_SLOT']);

    await sql(CREATE);
    const drained = await stream();
    await world.settle(node().drain(60_000), 1000);
    expect(await drained.request()).toEqual(['57P01']);
  });
});

it('keeps logical decoding messages for the slots of their database, but deletes their rows', async () => {
  const { world, node, sql, startSweeper } = await start(3);
  await sql(CREATE);
  for (const id of [1, 2, 3]) startSweeper(id);
  await sql("SELECT pg_logical_emit_message(g > 1, 'p', g::text) FROM generate_series(1, 3) g");
  const options = { txnMaxBytes: 1 << 20, signal, retry: 'never' } as const;
  const elsewhere = encodeMessageRow(99, 1n, {
    isTransactional: true,
    prefix: 'p',
    content: Buffer.of(),
  });
  const inTxn = <T>(work: (txn: KvTxn) => Promise<T>) =>
    world.settle(runTransaction(node().kv, options, work));
  await inTxn(async (txn) => txn.put(elsewhere.key, elsewhere.value, undefined));
  const stored = () => inTxn(async (txn) => txn.scan(MESSAGES_SPAN, undefined).next());
  expect(await stored()).toHaveLength(4);
  await sql('SELECT pg_sleep(16)');
  expect(await stored()).toBeUndefined();
  const changes = "pg_logical_slot_get_changes('s', NULL, NULL, 'include-xids', '0')";
  expect(await sql(`SELECT split_part(data, ':', -1) FROM ${changes}`)).toBe('1 BEGIN 2 3 COMMIT');
});

it('sends the rows that a transaction inserts and deletes, even if it began before the slot', async () => {
  const { world, sql, connect, stream, startSweeper } = await start(3);
  const writer = await connect(2);
  const transient = (id: number, bytes = 1): string =>
    `INSERT INTO t VALUES (${id}, repeat('x', ${bytes})); DELETE FROM t WHERE id = ${id}`;
  await writer.query(`BEGIN ISOLATION LEVEL SERIALIZABLE; ${transient(1)}`);
  await sql(CREATE);
  expect(await writer.query('COMMIT')).toEqual(['COMMIT']);
  await sql(transient(2, 500_000));
  await sql(transient(1));
  expect(await sql(transient(3, 17 << 20))).toContain('54000');
  for (const id of [1, 2, 3]) startSweeper(id);
  await world.run(16_000);
  const consumer = await stream(3);
  await consumer.until(() => commits(consumer).length === 3);
  expect(insertedIds(consumer)).toEqual([1, 1, 2, 2, 1, 1]);
  expect(consumer.changes.some(({ text }) => text.includes('x'.repeat(500_000)))).toBe(true);
});

it('does not commit the drop of a changed table after a slot has been created', async () => {
  const { sql, connect } = await start(3);
  const writer = await connect(2);
  await writer.query('BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t VALUES (1); DROP TABLE t');
  await sql(CREATE);
  expect(await writer.query('COMMIT')).toEqual(['40001']);
  expect(await sql('INSERT INTO t VALUES (1); DROP TABLE t')).toBe('55006');
  await sql('CREATE PUBLICATION p FOR TABLE t');
  await sql("SELECT pg_create_logical_replication_slot('b', 'pgoutput')");
  expect(await sql('INSERT INTO t VALUES (1); DROP PUBLICATION p')).toBe('55006');
  expect(await sql('INSERT INTO t VALUES (1); TRUNCATE t')).toBe('55006');
});

it('commits a transient row in one phase without a slot, and still sends it to a new slot', async () => {
  const at = await Setting.start(1);
  const { world } = at;
  const writer = await world.settle(at.connect(1));
  const admin = await world.settle(at.connect(2));
  await at.all(admin, ['CREATE TABLE t (id int PRIMARY KEY)', 'ALTER TABLE t SPLIT AT VALUES (0)']);
  const transient =
    'BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t VALUES (1); DELETE FROM t WHERE id = 1';
  for (let i = 0; i < 40; i++) {
    await at.all(writer, [transient, 'COMMIT']);
    await world.run(200);
  }
  const counters = await at.counted(1, () => writer.run(`${transient}; COMMIT`));
  expect(counters).toMatchObject({ txnsOnePhase: 1, txnsTwoPhase: 0 });

  await at.all(writer, [transient]);
  await at.all(admin, [CREATE]);
  expect(await at.all(writer, ['COMMIT'])).toEqual(['COMMIT']);
  const changes = "SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL)";
  expect(await at.all(admin, [changes])).toEqual(['SELECT 1 4']);
});
