/**
 * Checks that disk space is reclaimed without further writes, and that a nearly full disk rejects new data but allows
 * deletions.
 */
import { describe, expect, it } from 'vitest';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { GARBAGE_SPAN } from '../../sql/catalog/store/catalog-keys.ts';
import { must } from '../../base/assert.ts';
import { resourceFindings } from '../../src/app/admin/diagnose-resources.ts';
import { nodeId } from '../../base/ids.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const MIB = 2 ** 20;
const HISTORY_MS = 20_000;
const LOAD = [
  'CREATE TABLE t (id int PRIMARY KEY, pad text, n int)',
  // A large transaction, whose rows are stored as extents, and a small one.
  "INSERT INTO t SELECT i, repeat('x', 4000), i FROM generate_series(1, 600) i",
  "INSERT INTO t SELECT i, repeat('y', 4000), i FROM generate_series(601, 650) i",
  "UPDATE t SET pad = repeat('z', 4000) WHERE id % 20 = 0",
  'ALTER TABLE t SPLIT AT VALUES (300)',
];
const LOADED_BYTES = 2_500_000;

async function start(settings: Partial<NodeSettings> = {}): Promise<[Setting, Client]> {
  const at = await Setting.start(2, { historyMs: HISTORY_MS, checkpointSpreadMs: 0, ...settings });
  for (const { id } of at.cluster.machines) startSweeper(at, id);
  return [at, await at.world.settle(at.connect(at.others[0]))];
}

function startSweeper({ cluster }: Setting, id: number): void {
  new GarbageSweeper(must(cluster.kv(id)), must(cluster.at(id).process).env).start();
}

async function load(at: Setting, client: Client): Promise<void> {
  await at.all(client, LOAD);
  await at.world.run(1000);
  for (const { node } of at.cluster.machines) {
    await at.world.settle(must(node).store.checkpoints.takeNext());
  }
  for (const bytes of await storedBytes(at)) expect(bytes).toBeGreaterThan(LOADED_BYTES);
}

function storedBytes({ cluster }: Setting): Promise<number[]> {
  return Promise.all(cluster.machines.map(({ engine }) => engine.approximateSize('', '\xff')));
}

async function expectReclaimed(at: Setting): Promise<void> {
  for (const bytes of await storedBytes(at)) expect(bytes).toBeLessThan(LOADED_BYTES / 20);
  expect(at.cluster.fatal).toEqual([]);
}

describe('the disk space of removed rows', () => {
  it.each([
    ['DELETE FROM t', 'SELECT 1 0'],
    ['TRUNCATE t', 'SELECT 1 0'],
    ['DROP TABLE t', '42P01'],
    ['ALTER TABLE t ALTER pad TYPE text USING left(pad, 1)', 'SELECT 1 650'],
  ])(
    'is reclaimed after the history retention period, and not before: %s',
    async (removal, count) => {
      const [at, client] = await start();
      await load(at, client);
      await at.world.run(3000);
      await at.all(client, [removal]);
      await at.world.run(HISTORY_MS - 5000);
      const past = "SELECT sum(length(pad)) FROM t AS OF SYSTEM TIME '-17s'";
      expect(await at.all(client, ['VACUUM', past])).toEqual(['VACUUM', 'SELECT 1 2600000']);
      await at.world.run(45_000);
      await expectReclaimed(at);
      expect(await at.all(client, ['SELECT count(*) FROM t'])).toEqual([count]);
      for (const { node, disk } of at.cluster.machines) {
        expect(await at.world.settle(must(node).store.sizeOf(TABLES_SPAN))).toBeLessThan(100_000);
        const files = await at.world.settle(disk.list());
        expect(files.filter((name) => /^(log|spare)-/.test(name))).toHaveLength(1);
      }
    },
  );

  it.each(['DELETE FROM t', 'DROP TABLE t'])(
    'is reclaimed on time even if the ranges change leaders: %s',
    async (removal) => {
      const historyMs = 100_000;
      const [at, client] = await start({ historyMs });
      await load(at, client);
      await at.all(client, [removal]);
      await at.world.run(historyMs - 5000);
      const { kv, store } = must(at.cluster.at(1).node);
      for (const { rangeId, replica } of store.groups()) {
        const next = nodeId((must(replica.raft.leader()) % 3) + 1);
        await at.world.settle(kv.transferLeader(rangeId, next, new AbortController().signal));
      }
      await at.world.run(60_000);
      await expectReclaimed(at);
    },
  );

  it('is reclaimed immediately by VACUUM', async () => {
    const [at, client] = await start({ historyMs: 1000 });
    await load(at, client);
    await at.all(client, ['DELETE FROM t']);
    await at.world.run(5000);
    expect(await at.all(client, ['VACUUM t'])).toEqual(['VACUUM']);
    await expectReclaimed(at);
  });

  it.each(['DELETE FROM t', 'TRUNCATE t'])(
    'is reclaimed and the empty ranges are merged: %s',
    async (removal) => {
      const [at, client] = await start({
        historyMs: 1000,
        rangeBytes: MIB,
        keepsTablesTogether: false,
        mergeAfterMs: 10_000,
      });
      const rangeCount = (): number => [...must(at.cluster.at(1).node).store.groups()].length;
      await at.all(client, LOAD.slice(0, 2));
      await at.world.run(30_000, () => rangeCount() >= 4);
      expect(rangeCount()).toBeGreaterThanOrEqual(4);
      await at.all(client, [removal]);
      await at.world.run(150_000, () => rangeCount() === 1);
      expect(rangeCount()).toBe(1);
      expect(await at.all(client, ['SELECT count(*) FROM t'])).toEqual(['SELECT 1 0']);
    },
  );

  it('is not reclaimed while an open transaction reads a truncated table', async () => {
    const [at, client] = await start({ historyMs: 1000 });
    await load(at, client);
    const reader = await at.world.settle(at.connect(at.others[1]));
    await at.all(reader, ['BEGIN', 'SELECT count(*) FROM t WHERE id = 1']);
    expect(await at.all(client, ['TRUNCATE t'])).toEqual(['TRUNCATE TABLE']);
    await at.world.run(40_000);
    expect(await at.all(reader, ['SELECT count(*) FROM t', 'COMMIT'])).toEqual([
      'SELECT 1 650',
      'COMMIT',
    ]);
    await at.world.run(30_000);
    await expectReclaimed(at);
  });

  it('is reclaimed on a node that was down, and a truncated table keeps its schema fences', async () => {
    const [at, client] = await start({ historyMs: 1000 });
    await load(at, client);
    const [, victim] = at.others;
    await at.all(client, ['TRUNCATE t']);
    at.cluster.crash(victim, 0.5);
    await at.world.run(90_000);
    await at.cluster.boot(victim);
    startSweeper(at, victim);
    await at.world.run(60_000);
    await expectReclaimed(at);
    const txn = must(at.cluster.kv(victim)).begin({
      txnMaxBytes: 1,
      signal: new AbortController().signal,
    });
    const records = Promise.resolve(txn.scan(GARBAGE_SPAN, undefined).next());
    expect(await at.world.settle(records)).toBeUndefined();
    txn.rollback();
    const used = ['INSERT INTO t VALUES (1), (400)', 'SELECT id FROM t ORDER BY id'];
    expect(await at.all(client, used)).toEqual(['INSERT 0 2', 'SELECT 2 1 400']);
  });
});

describe('a nearly full disk', () => {
  type SetFree = (freeMib: number, ids?: readonly number[]) => Promise<void>;

  /** Restarts both followers with 100 MiB disks, of which 48 MiB are reserved. */
  async function withSmallDisks(): Promise<[Setting, Client, SetFree]> {
    const [at, loader] = await start({ historyMs: 600_000 });
    await load(at, loader);
    const small = at.others;
    const setFree: SetFree = async (freeMib, ids = small) => {
      for (const id of ids)
        at.cluster.at(id).diskSpace = { freeBytes: freeMib * MIB, sizeBytes: 100 * MIB };
      await at.world.run(500);
    };
    for (const id of small) {
      at.cluster.crash(id);
      await setFree(90, [id]);
      await at.cluster.boot(id);
      startSweeper(at, id);
      await at.world.run(2000);
    }
    return [at, await at.world.settle(at.connect(small[0])), setFree];
  }

  const smallOf = ({ cluster }: Setting): number[] =>
    cluster.machines.flatMap(({ id, diskSpace }) => (diskSpace ? id : []));
  const statusOf = (at: Setting, id: number) => must(at.cluster.at(id).node).status();
  const logEndsOf = (at: Setting, id: number): number[] =>
    statusOf(at, id).ranges.map(({ lastIndex }) => lastIndex);

  it('of a minority falls behind and gives up its leaderships, and then catches up', async () => {
    const [at, client, setFree] = await withSmallDisks();
    const [other = 0, full = 0] = smallOf(at);
    const { kv, store } = must(at.cluster.at(other).node);
    const { signal } = new AbortController();
    for (const { rangeId } of store.groups())
      await at.world.settle(kv.transferLeader(rangeId, nodeId(full), signal));
    await setFree(20, [full]);
    expect(statusOf(at, full).ranges.filter(({ isLeader }) => isLeader)).toEqual([]);
    expect(statusOf(at, full).whyNotReady).toContain(`the disk of node ${full} is full`);
    const found = resourceFindings([1, 2, 3].map((id) => statusOf(at, id)));
    expect(found.filter(({ id }) => id === 'disk-full')).toMatchObject([{ node: full }]);

    const ends = logEndsOf(at, full);
    const own = await at.world.settle(at.connect(full));
    const copy = 'INSERT INTO t SELECT -id, pad FROM t WHERE id > 0';
    expect(await at.all(client, [copy])).toEqual(['INSERT 0 650']);
    const block = 'BEGIN; INSERT INTO t VALUES (0), (700); SELECT count(*) FROM t; COMMIT';
    expect(await at.all(own, [block])).toEqual(['BEGIN; INSERT 0 2; SELECT 1 1302; COMMIT']);
    await at.all(client, ['ALTER TABLE t SPLIT AT VALUES (0)', 'DELETE FROM t WHERE id < 0']);
    await at.world.run(20_000);
    for (const { id, node } of at.cluster.machines)
      if (id !== full) await at.world.settle(must(node).store.checkpoints.takeNext());
    expect(logEndsOf(at, full)).toEqual(ends);
    // The others neither keep their logs for it, nor give up their history.
    for (const { raft } of must(at.cluster.at(at.leader).node).store.groups())
      if (raft.isLeader) expect(raft.lowestMatch()).toBeGreaterThan(raft.lastIndex - 2);
    const past = "SELECT count(*) FROM t AS OF SYSTEM TIME '-24s'";
    expect(await at.all(client, [past])).toEqual(['SELECT 1 650']);

    await setFree(90, [full]);
    await at.world.run(15_000);
    expect(statusOf(at, full).isReady).toBe(true);
    at.cluster.crash(other);
    expect(await at.all(own, ['DELETE FROM t'])).toEqual(['DELETE 652']);
    expect(at.cluster.fatal).toEqual([]);
  });

  it('that the majority needs takes no backlog for which it has no space', async () => {
    const [at, client, setFree] = await withSmallDisks();
    const [other = 0, full = 0] = smallOf(at);
    await setFree(4, [full]);
    const ends = logEndsOf(at, full);
    await at.all(client, ["INSERT INTO t SELECT -1, repeat(md5('x'), 20000)"]);
    at.cluster.crash(other);
    await at.world.run(5000);
    expect(logEndsOf(at, full)[0]).toBe(ends[0]);
    await setFree(20, [full]);
    await at.world.run(3000);
    const own = await at.world.settle(at.connect(full));
    expect(await at.all(own, ['DELETE FROM t WHERE id = -1'])).toEqual(['DELETE 1']);
  });

  it('that has fallen behind takes entries again only if the majority needs it', async () => {
    const [at, client, setFree] = await withSmallDisks();
    const [other = 0, full = 0] = smallOf(at);
    await setFree(20, [full]);
    await at.world.run(6000);
    const ends = logEndsOf(at, full);
    await setFree(20, [other]);
    const writes = ['INSERT INTO t VALUES (0)', 'DELETE FROM t WHERE id = (SELECT min(id) FROM t)'];
    expect(await at.all(client, writes)).toEqual(['53100', 'DELETE 1']);
    expect(logEndsOf(at, full)).toEqual(ends);
    at.cluster.crash(6 - other - full);
    expect(await at.all(client, writes)).toEqual(['53100', 'DELETE 1']);
  });

  describe('that a majority needs, but that takes no entries,', () => {
    const STATEMENTS = [
      'INSERT INTO t VALUES (0), (700)',
      'UPDATE t SET n = 0 WHERE id = 400',
      'DELETE FROM t WHERE id = 1',
      'DELETE FROM t WHERE id IN (2, 500)',
      'CREATE TABLE u (id int)',
      'CREATE INDEX ON t (n)',
      'TRUNCATE t',
    ];

    /** Returns the SQLSTATE and the message of the statement's error. */
    async function errorOf(at: Setting, { session }: Client, text: string): Promise<string> {
      const running = async (): Promise<unknown> =>
        session.simpleQuery(text, new CollectingSink(() => session.format()));
      const error = await at.world.settle(running().catch((thrown: unknown) => thrown));
      return error instanceof SqlError ? `${error.sqlState} ${error.message}` : 'no error';
    }

    it.each([
      { freeMib: 0, stopped: 'leader', isStoppedFirst: false },
      { freeMib: 0, stopped: 'follower', isStoppedFirst: false },
      { freeMib: 0, stopped: 'follower', isStoppedFirst: true },
      { freeMib: 4, stopped: 'leader', isStoppedFirst: false },
      { freeMib: 4, stopped: 'follower', isStoppedFirst: false },
    ])('is named by all writes, and stays unready: %j', async (given) => {
      const [at, client, setFree] = await withSmallDisks();
      const [other = 0, full = 0] = smallOf(at);
      const sound = 6 - other - full;
      const { kv, store } = must(at.cluster.at(other).node);
      const leader = nodeId(given.stopped === 'leader' ? other : sound);
      for (const { rangeId } of store.groups())
        await at.world.settle(kv.transferLeader(rangeId, leader, new AbortController().signal));
      const gateways = await at.world.settle(Promise.all([at.connect(sound), at.connect(full)]));
      if (given.isStoppedFirst) at.cluster.crash(other);
      await at.world.run(3000);
      await setFree(given.freeMib, [full]);
      if (!given.isStoppedFirst) {
        await at.world.run(6000);
        await at.all(client, ["INSERT INTO t SELECT -1, repeat(md5('x'), 20000)"]);
        at.cluster.crash(other);
      }
      await at.world.run(10_000);

      const named = new RegExp(`^53100 .*the disk of node ${full} `);
      const isServing = given.stopped === 'follower';
      for (const gateway of gateways) {
        for (const text of STATEMENTS)
          expect(await errorOf(at, gateway, text), text).toMatch(named);
        const read = await errorOf(at, gateway, 'SELECT count(*) FROM t');
        expect(read).toMatch(isServing ? new RegExp(`no error|${named.source}`) : named);
      }
      expect(statusOf(at, full).whyNotReady).toContain(`the disk of node ${full} is full`);
      if (!isServing)
        expect(statusOf(at, sound).whyNotReady).toContain(`the disk of node ${full} is full`);

      await setFree(90, [full]);
      await at.world.run(10_000);
      expect([sound, full].map((id) => statusOf(at, id).isReady)).toEqual([true, true]);
      expect(await at.all(must(gateways[0]), ['DELETE FROM t WHERE id >= 0'])).toEqual([
        'DELETE 650',
      ]);
      expect(at.cluster.fatal).toEqual([]);
    });

    it('ends the waits for row locks', async () => {
      const [at, , setFree] = await withSmallDisks();
      const [other = 0, full = 0] = smallOf(at);
      const sound = 6 - other - full;
      const connect = (pid: number): Promise<Client> =>
        at.world.settle(at.connect(sound, 'quorate', 'u', pid));
      const [holder, waiter] = [await connect(11), await connect(12)];
      await setFree(0, [full]);
      await at.all(holder, ['BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE']);
      const waiting = waiter.run('SELECT FROM t WHERE id = 1 FOR UPDATE');
      await at.world.run(6000);
      at.cluster.crash(other);
      expect(await at.world.settle(waiting)).toBe('53100');
    });
  });

  it('stays ready and gets the deletions if the majority fills up at the same time', async () => {
    const [at, client, setFree] = await withSmallDisks();
    await setFree(10);
    await at.world.run(6000);
    expect([1, 2, 3].map((id) => statusOf(at, id).isReady)).toEqual([true, true, true]);
    await at.all(client, ['TRUNCATE t']);
    await at.world.run(40_000);
    await expectReclaimed(at);
  });

  it('of a majority allows reads and deletions without space for a checkpoint', async () => {
    const [at, client, setFree] = await withSmallDisks();
    await at.all(client, ["INSERT INTO t SELECT -1, repeat(md5('x'), 30000)"]);
    await setFree(3.25);
    at.cluster.crash(6 - smallOf(at).reduce((sum, id) => sum + id));
    expect(
      await at.all(client, ['SELECT FROM t WHERE id = -1', 'DELETE FROM t WHERE id = -1']),
    ).toEqual(['SELECT 1', 'DELETE 1']);
  });

  it('has room for a commit while another one waits for a lock', async () => {
    const [at, client] = await withSmallDisks();
    const connect = (): Promise<Client> => at.world.settle(at.connect(at.others[0]));
    const [waiter, bystander] = [await connect(), await connect()];
    // Either fits, but not both at once.
    const fill = (table: string): string =>
      `INSERT INTO ${table} SELECT repeat('x', 4000) FROM generate_series(1, 2000)`;
    const tables = 'CREATE TABLE a (v text); CREATE TABLE b (v text); CREATE TABLE log (n int)';
    await at.all(client, [tables, 'BEGIN; LOCK log IN SHARE MODE']);
    await at.all(waiter, [
      `BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO log VALUES (1); ${fill('a')}`,
    ]);
    const committing = waiter.run('COMMIT');
    await at.world.run(1000);
    expect(await at.all(bystander, [fill('b')])).toEqual(['INSERT 0 2000']);
    await at.all(client, ['ROLLBACK']);
    expect(await at.world.settle(committing)).toBe('COMMIT');
  });

  it('of a majority rejects new data on every gateway, allows deletes, and discards old versions', async () => {
    const [at, client, setFree] = await withSmallDisks();
    const writes = ['INSERT INTO t VALUES (0)', 'UPDATE t SET n = 0 WHERE id = 1'];
    const again = [...writes, 'DELETE FROM t WHERE id = 0'];
    // Run each statement twice, because the second execution takes the route that runs it at the leader.
    await at.all(client, [...again, ...again]);
    await setFree(40);
    const more = [
      'CREATE INDEX ON t (n)',
      'CREATE TABLE u AS SELECT * FROM t',
      "SELECT pg_logical_emit_message(true, 'p', 'm')",
      "SELECT pg_logical_emit_message(false, 'p', 'm')",
    ];
    for (const { id } of at.cluster.machines) {
      const other = await at.world.settle(at.connect(id, 'quorate', 'u', 10 + id));
      expect(await at.all(other, [...writes, ...more])).toEqual(Array(6).fill('53100'));
    }
    expect(await at.all(client, ['DELETE FROM t WHERE id > 100', 'TRUNCATE t'])).toEqual([
      'DELETE 550',
      'TRUNCATE TABLE',
    ]);
    await at.world.run(40_000);
    await expectReclaimed(at);
    await setFree(80);
    expect(await at.all(client, [writes[0]!, 'DROP TABLE t'])).toEqual([
      'INSERT 0 1',
      'DROP TABLE',
    ]);
  });

  it('of a majority rejects a transaction larger than the free space', async () => {
    const [at, client, setFree] = await withSmallDisks();
    await setFree(52);
    const copy = 'INSERT INTO t SELECT -id, pad FROM t WHERE id > 1';
    expect(await at.all(client, [copy, 'INSERT INTO t VALUES (0)'])).toEqual([
      '53100',
      'INSERT 0 1',
    ]);
    await setFree(90, smallOf(at).slice(1));
    expect(await at.all(client, [copy])).toEqual(['INSERT 0 649']);
  });
});
