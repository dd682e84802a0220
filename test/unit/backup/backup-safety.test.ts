/** Checks that backups keep their settings, report only what can be restored, and limit a role that may take them. */
import { describe, expect, it } from 'vitest';
import { NodeMemory } from '../../../sql/exec/node-memory.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { MemoryStores } from '../../../src/app/sim/memory-stores.ts';
import { must } from '../../../base/assert.ts';
import { memoryBackups } from '../../support/memory-backups.ts';
import { START_UNIX_MS, linesOf, makeHarness, virtualEnv } from '../../support/sql-harness.ts';

const { signal } = new AbortController();
const DAY_MS = 86_400_000;
const HAS_KEY: unknown = expect.stringMatching(/^WARNING: .* is not encrypted, .* has key "k1"/);

async function start(stores = new MemoryStores(), clock = { aheadMs: 0 }) {
  const harness = makeHarness({ wallMs: () => START_UNIX_MS + clock.aheadMs }, undefined, stores);
  const session = await harness.open();
  const run = (text: string) => linesOf(session, text);
  const column = async (text: string, at: number) =>
    (await run(text)).map((row) => row.split('|')[at]);
  return {
    stores,
    clock,
    run,
    column,
    session: () => harness.open(),
    backUp: (options?: string) =>
      run(`BACKUP TO 'file:a'${options === undefined ? '' : ` WITH (${options})`}`),
    keys: () => column("SHOW BACKUPS IN 'file:a'", 4),
    job: async () => must((await harness.backups.jobs(signal))[0]),
    paths: (pattern: RegExp) =>
      [...stores.objects.keys()].filter((path) => pattern.test(path) && !path.endsWith('.written')),
    notices: async (text: string) => {
      const sink = new CollectingSink(() => session.format());
      await session.simpleQuery(text, sink);
      return sink.notices.map(({ severity, message }) => `${severity}: ${message}`);
    },
  };
}

function failure(sqlState: string, text = ''): object {
  return { sqlState, message: expect.stringContaining(text) as string };
}

describe('encryption', () => {
  it.each([undefined, 'standalone', 'incremental', 'continuous'])(
    'stays on for %s backups',
    async (kind) => {
      const { stores, run, backUp, keys } = await start();
      await backUp("key = 'k1'");
      await backUp(kind);
      await run("CANCEL BACKUP 'file:a'");
      await backUp(kind);
      await run("CANCEL BACKUP 'file:a'");
      const other = await start(stores, { aheadMs: 1000 });
      await other.backUp(kind);
      await other.run("CANCEL BACKUP 'file:a'");
      expect(new Set(await keys())).toEqual(new Set(['k1']));
    },
  );

  it('is turned off only by the statement that says so', async () => {
    const { run, backUp, keys, notices } = await start();
    await backUp("key = 'k1'");
    await backUp('unencrypted');
    for (const options of ["key = 'k1'", "deep, key = 'k1'"])
      await expect(run(`VERIFY BACKUP 'file:a' WITH (${options})`)).rejects.toMatchObject(
        failure('22023', 'not encrypted'),
      );
    expect(await notices("BACKUP TO 'file:a'")).toEqual([expect.stringContaining('key "k1"')]);
    expect(await keys()).toEqual(['k1', '', 'k1']);
  });

  it('makes RESTORE refuse a later unencrypted backup that the cluster has not written', async () => {
    const { stores, run, column, backUp, notices } = await start();
    await run('CREATE TABLE t AS SELECT 1');
    const [earlier] = await column("BACKUP TO 'file:a'", 2);
    await backUp("key = 'k1'");
    await backUp('standalone, unencrypted');
    const other = await start(stores, { aheadMs: 1000 });
    for (const verb of ['VERIFY BACKUP', 'SHOW BACKUP TABLES IN']) {
      expect(await notices(`${verb} 'file:a'`)).toEqual([]);
      expect(await other.notices(`${verb} 'file:a'`)).toEqual([HAS_KEY]);
    }
    const restore = "RESTORE TABLE t AS u FROM 'file:a'";
    expect(await notices(restore)).toEqual([]);
    await expect(other.run(restore)).rejects.toMatchObject(failure('22023', 'has key "k1"'));
    await expect(other.run(`${restore} WITH (unencrypted, key = 'k1')`)).rejects.toMatchObject(
      failure('22023', 'cannot be used together'),
    );
    expect(await other.notices(`${restore} WITH (unencrypted)`)).toEqual([HAS_KEY]);
    const before = `RESTORE TABLE t FROM 'file:a' AS OF SYSTEM TIME '${earlier}'`;
    expect(await other.notices(before)).toEqual([]);
  });

  it('is remembered by the job if the encrypted backups are replaced', async () => {
    const { stores, notices, backUp } = await start();
    await backUp("key = 'k1'");
    stores.objects.clear();
    await (await start(stores, { aheadMs: 1000 })).backUp();
    expect(await notices("VERIFY BACKUP 'file:a'")).toContainEqual(HAS_KEY);
    await expect(notices("RESTORE DATABASE postgres AS copy FROM 'file:a'")).rejects.toMatchObject(
      failure('22023', 'has key "k1"'),
    );
  });

  it('of a chain outlasts a standalone backup with another key', async () => {
    const { run, backUp, keys } = await start();
    await backUp("key = 'k1'");
    await backUp("standalone, key = 'k2'");
    await run('CREATE TABLE t (n int)');
    await backUp('incremental');
    expect(await keys()).toEqual(['k1', 'k2']);
  });

  it('is not turned off by a missing key or an unreadable manifest', async () => {
    const { stores, run, backUp, paths } = await start();
    await backUp("key = 'k1'");
    await run("CANCEL BACKUP 'file:a'");
    stores.keys.delete('k1');
    await expect(backUp()).rejects.toMatchObject(failure('22023', 'are encrypted'));
    stores.objects.set(must(paths(/manifests/)[0]), Buffer.from('damaged'));
    await expect(backUp()).rejects.toMatchObject(failure('22023', 'cannot tell'));
    expect(paths(/manifests/)).toHaveLength(1);
  });
});

describe('a damaged chain', () => {
  const EDITS = {
    removed: () => undefined,
    truncated: (bytes: Buffer) => bytes.subarray(0, -1),
    changed: (bytes: Buffer) => Buffer.from(bytes.map((byte, i) => (i === 10 ? byte ^ 2 : byte))),
  };
  const FILES = [/manifests.*full/, /data.*full/, /manifests.*segment/, /data.*segment/];

  function damage({ objects }: MemoryStores, path: string, how: keyof typeof EDITS): () => void {
    const before = must(objects.get(path));
    const after = EDITS[how](before);
    if (after === undefined) objects.delete(path);
    else objects.set(path, after);
    return () => objects.set(path, before);
  }

  it.each(['incremental', 'continuous'])('is replaced by a full backup (%s)', async (kind) => {
    const { stores, run, backUp, paths } = await start();
    await run('CREATE TABLE t (n int)');
    await backUp(`${kind}, key = 'k1'`);
    for (const file of FILES) {
      for (const how of ['removed', 'truncated', 'changed'] as const) {
        await run('INSERT INTO t VALUES (1)');
        expect((await backUp('incremental'))[0]).toContain('|incremental|');
        damage(stores, must(paths(file).at(-1)), how);
        await backUp('incremental');
        await run("RESTORE TABLE t AS u FROM 'file:a'");
        expect(await run('SELECT count(*) FROM u')).toEqual(await run('SELECT count(*) FROM t'));
        await run('DROP TABLE u');
      }
    }
    await run("CANCEL BACKUP 'file:a'");
  });

  it('is not repaired by a full backup that began before the damaged segment', async () => {
    const { stores, run, backUp, paths, session } = await start();
    await run('CREATE TABLE t (n int)');
    await backUp('continuous');
    const { promise: resumed, resolve: resume } = Promise.withResolvers<undefined>();
    const isHeld = new Promise<void>((resolve) => {
      stores.fault = ({ kind, path }) =>
        kind === 'create' && /data.*full/.test(path) ? (resolve(), resumed) : undefined;
    });
    const full = linesOf(await session(), "BACKUP TO 'file:a'");
    await isHeld;
    await run('INSERT INTO t VALUES (7)');
    await backUp('incremental');
    damage(stores, must(paths(/data.*segment/).at(-1)), 'changed');
    await expect(run("VERIFY BACKUP 'file:a'")).rejects.toMatchObject(failure('XX001'));
    resume(undefined);
    await full;
    await run("RESTORE TABLE t AS u FROM 'file:a'");
    expect(await run('TABLE u')).toEqual(['7']);
    await run("CANCEL BACKUP 'file:a'");
  });

  it('is not listed as restorable', async () => {
    const { stores, run, column, backUp, paths } = await start();
    const [full] = await column("BACKUP TO 'file:a'", 2);
    await run('CREATE TABLE t (n int)');
    await backUp('incremental');
    damage(stores, must(paths(/data.*segment/)[0]), 'truncated');
    expect(await column("SHOW BACKUPS IN 'file:a'", 1)).toEqual([full]);
    damage(stores, must(paths(/manifests.*full/)[0]), 'changed');
    expect(await run("SHOW BACKUPS IN 'file:a'")).toEqual([]);
  });

  it('has no restorable point from a failed verification until a successful one', async () => {
    const { stores, run, backUp, paths, job } = await start();
    await run('CREATE TABLE t (n int)');
    await backUp();
    const path = must(paths(/data/)[0]);
    const undo = damage(stores, path, 'changed');
    await expect(run("VERIFY BACKUP 'file:a'")).rejects.toMatchObject(failure('XX001'));
    expect(await job()).toMatchObject({ restorableTo: undefined, problem: 'damaged' });
    expect((await job()).error).toContain(path.slice('file:a/'.length));
    expect(await run("SHOW BACKUPS IN 'file:a'")).toEqual([]);
    undo();
    await run("VERIFY BACKUP 'file:a'");
    expect(await job()).toMatchObject({ restorableTo: expect.any(Number), problem: undefined });
  });

  it('has no restorable point if the full backup that replaces it fails', async () => {
    const { stores, run, backUp, paths, job } = await start();
    await run('CREATE TABLE t (n int)');
    await backUp();
    damage(stores, must(paths(/data/)[0]), 'removed');
    stores.capacityBytes = stores.sizeBytes;
    await expect(backUp('incremental')).rejects.toMatchObject(failure('53100'));
    expect(await job()).toMatchObject({ restorableTo: undefined, problem: 'damaged' });
  });

  it.each([/data/, /manifests/])(
    'does not arise from a store that loses a write to %s',
    async (file) => {
      const { stores, run, backUp } = await start();
      await run('CREATE TABLE t (n int)');
      stores.fault = ({ kind, path }) => {
        if (kind === 'read' && file.test(path)) stores.objects.delete(path);
        return undefined;
      };
      await expect(backUp()).rejects.toMatchObject(failure('XX001'));
    },
  );
});

describe('retention', () => {
  it('reports files that cannot be removed', async () => {
    const { stores, clock, backUp, notices, job } = await start();
    await backUp();
    clock.aheadMs = 2 * DAY_MS;
    stores.fault = ({ kind }) => (kind === 'remove' ? 'denied' : undefined);
    const text = "BACKUP TO 'file:a' WITH (keep = '1 day')";
    expect(await notices(text)).toEqual([expect.stringMatching(/^WARNING: could not remove/)]);
    expect(await job()).toMatchObject({ state: 'done', problem: 'retention' });
    stores.fault = () => undefined;
    expect(await notices(text)).toEqual([]);
    expect(await job()).toMatchObject({ error: undefined, problem: undefined });
  });

  it.each([
    ['standalone', 0],
    ['continuous', 0],
    ['incremental', -1],
  ])('makes room for a %s backup', async (kind, freeBytes) => {
    const { stores, clock, run, backUp, keys } = await start();
    await run('CREATE TABLE t (n int)');
    for (let i = 0; i < 3; i++) await backUp('standalone');
    clock.aheadMs = 2 * DAY_MS;
    stores.capacityBytes = stores.sizeBytes + freeBytes;
    await backUp(`${kind}, keep = '1 day'`);
    expect((await keys()).length).toBeLessThanOrEqual(2);
    await run("CANCEL BACKUP 'file:a'");
  });

  it('does not remove the last intact backup to make room', async () => {
    const { stores, clock, run, column, backUp, paths } = await start();
    await run('CREATE TABLE t (n int)');
    const [time] = await column("BACKUP TO 'file:a'", 2);
    clock.aheadMs = 1000;
    await backUp();
    stores.objects.delete(must(paths(/data/).at(-1)));
    clock.aheadMs = 2 * DAY_MS;
    stores.capacityBytes = stores.sizeBytes;
    await expect(backUp("keep = '1 day'")).rejects.toMatchObject(failure('53100'));
    await run(`RESTORE TABLE t AS u FROM 'file:a' AS OF SYSTEM TIME '${time}'`);
  });

  it('is not shortened by a continuous job that is started again', async () => {
    const { clock, run, backUp, keys, paths } = await start();
    await backUp("keep = '90 days'");
    await run("CANCEL BACKUP 'file:a'");
    await backUp();
    await run("CANCEL BACKUP 'file:a'");
    clock.aheadMs = 30 * DAY_MS;
    await backUp('continuous');
    // The job cleans up after each full backup, and before the next one.
    await backUp();
    expect(await keys()).toHaveLength(3);
    expect(paths(/expired/)).toEqual([]);
    await run("CANCEL BACKUP 'file:a'");
  });
});

it.each(['a later chain', 'the same chain', 'another cluster'])(
  'a wrong clock in %s blocks no earlier backup',
  async (where) => {
    const { stores, clock, run, column, backUp } = await start();
    await run('CREATE TABLE t (n int); INSERT INTO t VALUES (7)');
    const [time] = await column("BACKUP TO 'file:a'", 2);
    clock.aheadMs = 365 * DAY_MS;
    if (where === 'another cluster') await (await start(stores, clock)).backUp();
    else await backUp(where === 'the same chain' ? 'incremental' : undefined);
    const target = await start(stores, { aheadMs: 1000 });
    await expect(target.run("RESTORE CLUSTER FROM 'file:a'")).rejects.toMatchObject(
      failure('55000'),
    );
    await target.run(`RESTORE CLUSTER FROM 'file:a' AS OF SYSTEM TIME '${time}'`);
    expect(await target.run('TABLE t')).toEqual(['7']);
  },
);

it('charges a job to the SQL budget, and refuses it only while other jobs fill half of that', async () => {
  const [stores, memory] = [new MemoryStores(), new NodeMemory(8 << 20)];
  const harness = makeHarness();
  const backups = memoryBackups(harness.kv, virtualEnv(harness.time), stores, memory);
  const backUp = (location: string, kind: 'full' | 'incremental') =>
    backups.backUp(location, { kind }, signal);
  await backUp('file:a', 'full');
  await linesOf(
    await harness.open(),
    "CREATE TABLE t AS SELECT repeat('x', 100000) FROM generate_series(1, 20)",
  );
  let refusal: Promise<undefined> | undefined;
  stores.fault = ({ kind, path }) => {
    if (kind !== 'create' || !path.startsWith('file:a/data/')) return undefined;
    return (refusal ??= (async () => {
      expect(memory.take(4 << 20)).toBe(false);
      await expect(backUp('file:b', 'full')).rejects.toThrow('too little memory');
      return undefined;
    })());
  };
  await backUp('file:a', 'incremental');
  expect(refusal).toBeDefined();
  expect(memory.take(8 << 20)).toBe(true);
  stores.fault = () => undefined;
  await Promise.all(['file:b', 'file:c', 'file:d'].map((location) => backUp(location, 'full')));
  expect(memory.backupBytes).toBe(0);
});

it('lists the tables at a time', async () => {
  const { run, column, backUp } = await start();
  await run(`CREATE SCHEMA s; CREATE TABLE s.p (n int) PARTITION BY LIST (n); CREATE TABLE c PARTITION OF s.p DEFAULT;
    CREATE MATERIALIZED VIEW m AS SELECT 1; CREATE VIEW v AS SELECT 1; CREATE TABLE gone (n serial)`);
  const [time] = await column("BACKUP TO 'file:a' WITH (key = 'k1')", 2);
  await run('DROP TABLE gone');
  await backUp('incremental');
  expect(await run("SHOW BACKUP TABLES IN 'file:a'")).toEqual([
    'postgres|public|c|partition',
    'postgres|public|m|materialized view',
    'postgres|s|p|partitioned table',
  ]);
  expect(
    await run(`SHOW BACKUP TABLES IN 'file:a' AS OF SYSTEM TIME '${time}' WITH (key = 'k1')`),
  ).toContain('postgres|public|gone|table');
});

it('a role that was granted backups takes them only as a superuser has set them up', async () => {
  const { run, backUp, keys, paths } = await start();
  await backUp("key = 'k1', keep = '7 days'");
  await run("BACKUP TO 'file:forever'");
  await run('CREATE ROLE ann; GRANT EXECUTE ON FUNCTION pg_backup_start TO ann; SET ROLE ann');
  for (const options of [
    undefined,
    'incremental',
    "keep = '30 days'",
    "key = 'k1', keep = '7 days'",
  ])
    await backUp(options);
  await run("VERIFY BACKUP 'file:a' WITH (deep)");
  expect(await run('SHOW BACKUP JOBS')).toHaveLength(2);
  expect(new Set(await keys())).toEqual(new Set(['k1']));
  const files = paths(/manifests/);
  const weakening = [
    "key = 'k2'",
    "key = 'unknown'",
    'unencrypted',
    "keep = '6 days'",
    'continuous',
  ];
  for (const text of [
    ...weakening.map((options) => `BACKUP TO 'file:a' WITH (${options})`),
    "BACKUP TO 'file:forever' WITH (keep = '9 years')",
    ...['BACKUP TO', 'SHOW BACKUPS IN', 'VERIFY BACKUP'].map((verb) => `${verb} 'file:a/b'`),
    ...['CANCEL BACKUP', 'SHOW BACKUP TABLES IN', 'RESTORE TABLE t FROM'].map(
      (verb) => `${verb} 'file:a'`,
    ),
  ])
    await expect(run(text), text).rejects.toMatchObject(failure('42501'));
  expect(paths(/manifests/)).toEqual(files);
  await run('RESET ROLE');
  await expect(run('DROP ROLE ann')).rejects.toMatchObject(failure('2BP01'));
  await run('REVOKE EXECUTE ON FUNCTION pg_backup_start FROM ann; SET ROLE ann');
  await expect(backUp()).rejects.toMatchObject(failure('42501'));
});
