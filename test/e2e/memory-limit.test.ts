/**
 * Runs a node with `--memory 512MiB` under an operating system memory limit (RLIMIT_DATA, set by `prlimit`). Every
 * statement of an unprivileged role must either succeed or fail with 53200, and the node must keep serving. The
 * same applies to etcd's calls and their errors.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { EtcdFlood, TOO_MANY } from '../support/etcd-floods.ts';
import { freePort } from '../support/free-ports.ts';
import { hasPrlimit, startCapped } from '../support/memory-cap.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';

const MIB = 2 ** 20;

/** Returns an SQL expression for a string of about `bytes` bytes that is fully allocated and differs for each `g`. */
const wide = (bytes: number): string => `upper(repeat('x', ${bytes}) || g)`;
const times = (count: number, make: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => make(i));

describe.skipIf(!hasPrlimit)('a node with 512 MiB of memory', () => {
  let cluster: ProcessCluster;
  let admin: WireClient;
  let backupDir: string;
  let clients: WireClient[] = [];
  let flood: EtcdFlood;

  async function connect(): Promise<WireClient> {
    const client = await cluster.connect(1);
    clients.push(client);
    await client.query('SET SESSION AUTHORIZATION ann');
    return client;
  }

  /** Runs the statements on a new connection. Returns the SQLSTATE of the first failure, or `ok`. */
  async function outcomeOf(statements: readonly string[]): Promise<string> {
    const client = await connect();
    try {
      for (const sql of statements) await client.query(sql);
      return 'ok';
    } catch (error) {
      return (error as { code?: string }).code ?? String(error);
    }
  }

  beforeAll(async () => {
    backupDir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-backups-'));
    const etcdPort = await freePort();
    flood = new EtcdFlood(etcdPort);
    cluster = await startCapped(1, ['--backup-dir', backupDir, '--etcd-port', String(etcdPort)]);
    admin = await cluster.connect(1);
    await admin.query('CREATE ROLE ann');
  });

  afterAll(async () => {
    await cluster.stop();
    fs.rmSync(backupDir, { recursive: true });
  });

  afterEach(async () => {
    for (const client of clients) client.close();
    clients = [];
    const [result] = await admin.query('SELECT count(*) FROM generate_series(1, 100)');
    expect(result?.rows).toEqual([['100']]);
  });

  it.each([
    `SELECT count(*) FROM (SELECT ${wide(500_000)} AS v FROM generate_series(1, 600) g OFFSET 0) s WHERE v <> ''`,
    `SELECT cardinality(array_agg(left(${wide(500_000)}, 20))) FROM generate_series(1, 450) g`,
  ])('streams wide rows: %s', async (sql) => {
    expect(await outcomeOf([sql])).toBe('ok');
  });

  it.each<[what: string, statements: () => string[]]>([
    ['one long text', () => [`SELECT upper(repeat('x', 250000000))`]],
    ['one long binary value', () => [`SELECT repeat('x', 100000000)::bytea`]],
    ['a long message', () => [`SELECT '${'x'.repeat(100_000_000)}'`]],
    ['one long array', () => [`SELECT string_to_array(repeat('ab ', 8000000), ' ')`]],
    ['an array of one long text', () => [`SELECT array_fill(repeat('x', 1000000), ARRAY[400])`]],
    [
      'one wide row',
      () => [`SELECT ${times(300, () => wide(1_000_000)).join()} FROM generate_series(1, 1) g`],
    ],
    [
      'an aggregate',
      () => [`SELECT string_agg(${wide(1_000_000)}, '') FROM generate_series(1, 400) g`],
    ],
    [
      'a variable',
      () => [`DO $$ DECLARE v text := 'x'; BEGIN LOOP v := upper(v || v); END LOOP; END $$`],
    ],
    [
      'settings',
      () =>
        times(
          300,
          (i) =>
            `SELECT set_config('app.v${i}', ${wide(1_000_000)}, false) IS NULL FROM generate_series(1, 1) g`,
        ),
    ],
    [
      'prepared statements',
      () => times(500, (i) => `PREPARE p${i} AS SELECT '${'x'.repeat(500_000)}'`),
    ],
    [
      'cursors',
      () => [
        'BEGIN',
        ...times(
          300,
          (i) => `DECLARE c${i} CURSOR FOR SELECT ${wide(1_000_000)} FROM generate_series(1, 9) g`,
        ),
      ],
    ],
    ['a long statement', () => [`SELECT 1 IN (${'1,'.repeat(5_000_000)}1)`]],
  ])('rejects %s that does not fit in memory', async (_what, statements) => {
    expect(await outcomeOf(statements())).toBe('53200');
  });

  it('survives many connections that each need a lot of memory', async () => {
    const sql = `SELECT cardinality(array_agg(${wide(200_000)})) FROM generate_series(1, 100) g`;
    const outcomes = await Promise.all(times(30, () => sql).map((each) => outcomeOf([each])));
    expect(new Set(outcomes)).toEqual(new Set(['ok', '53200']));
    expect(await outcomeOf([sql])).toBe('ok');
  });

  it('keeps no long query for an idle session', async () => {
    const sql = `SELECT 1 /* ${'x'.repeat(900_000)} */`;
    for (let i = 0; i < 250; i++) expect(await outcomeOf([sql])).toBe('ok');
  });

  it('refuses to restore a catalog that does not fit, but restores one of its tables', async () => {
    await admin.query('CREATE TABLE small AS SELECT 1');
    for (let i = 0; i < 40; i++)
      await admin.query(
        `CREATE TABLE t${i} (); COMMENT ON TABLE t${i} IS '${'x'.repeat(500_000)}'`,
      );
    await admin.query("BACKUP TO 'file:b' WITH (standalone)");
    const whole = admin.query("RESTORE DATABASE postgres AS copy FROM 'file:b'");
    await expect(whole).rejects.toMatchObject({ code: '53200' });
    await admin.query("RESTORE TABLE small AS copy FROM 'file:b'");
  });

  it('aborts a statement that fills the heap with memory that no budget tracks', async () => {
    // Each level of the recursion keeps a caught error with a long message.
    const sql = `CREATE FUNCTION pg_temp.deep(g int) RETURNS void LANGUAGE plpgsql AS $$
      BEGIN RAISE '%', ${wide(4_000_000)};
      EXCEPTION WHEN raise_exception THEN PERFORM pg_temp.deep(g + 1); END $$`;
    expect(await outcomeOf([sql, 'SELECT pg_temp.deep(1)'])).toBe('53200');
  });

  describe("etcd's API", () => {
    const prefixed = (text: string) => ({
      key: Buffer.from(`${text}/`),
      rangeEnd: Buffer.from(`${text}0`),
    });
    const key = Buffer.from('large/0');
    const value = Buffer.alloc(MIB, 'v');
    const succeedOrWait = (outcomes: string[]): void =>
      expect(outcomes.filter((each) => each !== TOO_MANY)).toEqual(['0']);

    beforeAll(async () => {
      for (let i = 0; i < 20; i++)
        await flood.calls(1, 'KV/Put', { key: Buffer.from(`large/${i}`), value });
      for (let i = 0; i < 20; i++) {
        const keys = times(100, (j) => `tiny/${i}/${j}`);
        const success = keys.map((each) => ({ requestPut: { key: Buffer.from(each) } }));
        await flood.calls(1, 'KV/Txn', { success });
      }
    });

    afterEach(async () => {
      expect(await flood.calls(1, 'KV/Put', { key: Buffer.from('small') })).toEqual(['0']);
      flood.close();
    });

    it('refuses transactions whose many small keys do not fit', async () => {
      const success = Array.from({ length: 128 }, () => ({ requestRange: prefixed('tiny') }));
      for (const outcome of await flood.calls(2, 'KV/Txn', { success }))
        expect(outcome).toMatch(/^8 etcdserver: (response is too large|too many requests)/);
    });

    it('queues large reads in both protocols', async () => {
      const sorted = { ...prefixed('large'), sortTarget: 'VALUE' };
      const inJson = { key: btoa('large/'), range_end: btoa('large0') };
      const [ranges, gets, posts] = await Promise.all([
        flood.calls(12, 'KV/Range', sorted),
        flood.calls(200, 'KV/Range', { key }),
        flood.posts(3, 'kv/range', inJson),
      ]);
      succeedOrWait([...new Set([...ranges, ...gets])]);
      expect(posts.filter((status) => status !== 200 && status !== 429)).toEqual([]);
    });

    it('bounds the events of watches that are not read', async () => {
      await flood.stalledWatches(400, { ...prefixed('large'), startRevision: 1 });
      await flood.stalledWatches(600, { key, prevKv: true });
      succeedOrWait(await flood.calls(1, 'KV/Put', { key, value: Buffer.from('small') }));
      expect(await flood.calls(1, 'KV/Range', { ...prefixed('tiny'), limit: 10 })).toEqual(['0']);
    });
  });
});
