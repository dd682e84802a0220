/** Runs backup jobs on a simulated cluster: takeovers, failures of the store, and lost protections. */
import { expect, it, vi } from 'vitest';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { must } from '../../base/assert.ts';
import { BackupError } from '../../base/kv/backups.ts';
import type { BackupJobStatus } from '../../base/kv/backups.ts';
import { RECOVERY_KEY } from '../../base/kv/keyspace.ts';
import type { Protection } from '../../base/kv/protections.ts';
import { TICKS_PER_MS } from '../../base/timestamp.ts';
import { OLDEST_PEER_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import { Setting } from './setting.ts';

const { signal } = new AbortController();
const OWNER = 'backup file:b';

/** Starts a cluster with a table of two ranges. Backups are requested at `gateway`, and observed at `other`. */
async function start(seed: number, settings: Partial<NodeSettings> = {}) {
  const at = await Setting.start(seed, settings);
  const { world, cluster } = at;
  const [gateway, other] = at.others;
  const client = await world.settle(at.connect(gateway));
  const observer = await world.settle(at.connect(other));
  const run = (text: string): Promise<string> => world.settle(observer.run(text));
  await run('CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (9, 9)');
  await run('ALTER TABLE t SPLIT AT VALUES (5)');
  const kv = must(cluster.kv(other));
  const jobs = (): Promise<readonly BackupJobStatus[]> =>
    world.settle(must(cluster.at(other).node?.backups).jobs(signal));
  let copies = 0;
  return {
    world,
    cluster,
    stores: cluster.stores,
    gateway,
    other,
    client,
    kv,
    run,
    jobs,
    job: async () => must((await jobs())[0]),
    protections: (): Promise<readonly Protection[]> => world.settle(kv.protections.list(signal)),
    backUp: (options = ''): Promise<string> =>
      world.settle(client.run(`BACKUP TO 'file:b' ${options}`)),
    lagMs: ({ restorableTo }: BackupJobStatus): number =>
      (kv.now() - must(restorableTo)) / TICKS_PER_MS,
    restored: async (asOf = ''): Promise<string> => {
      const copy = `copy${++copies}`;
      const result = await run(`RESTORE TABLE t AS ${copy} FROM 'file:b' ${asOf}`);
      return result.startsWith('RESTORE') ? run(`SELECT sum(n) FROM ${copy}`) : result;
    },
  };
}

it('a continuous job moves on when its node dies, and stays within 15 s', async () => {
  const { world, cluster, gateway, run, job, backUp, lagMs, restored } = await start(1);
  await backUp("WITH (continuous, key = 'k1', full_every = '20 s', keep = '15 s')");
  expect(await job()).toMatchObject({ state: 'running', nodeId: gateway });
  for (let second = 0; second < 55; second++) {
    if (second === 19) cluster.crash(gateway);
    await run('UPDATE t SET n = n + 1 WHERE id = 9');
    await world.run(1000);
    expect(lagMs(await job())).toBeLessThan(15_000);
  }
  expect((await job()).nodeId).not.toBe(gateway);
  await run("BACKUP TO 'file:b' WITH (incremental)");
  expect(await run("VERIFY BACKUP 'file:b' WITH (deep)")).toMatch(/^VERIFY BACKUP 2 .* 1$/);
  await run('UPDATE t SET n = n + 100 WHERE id = 1');
  const time = (await run('SELECT clock_timestamp()')).slice('SELECT 1 '.length);
  await world.run(500);
  await run('DROP TABLE t');
  expect(await restored(`AS OF SYSTEM TIME '${time}'`)).toBe('SELECT 1 165');
});

it.each(['crash', 'stop'] as const)('a one-off job survives a %s of its node', async (how) => {
  const { world, cluster, stores, gateway, client, job, restored } = await start(2);
  const stalled = how === 'crash' ? '/manifests/' : '/data/';
  stores.fault = ({ kind, path }) =>
    kind === 'create' && path.includes(stalled) ? { stallMs: 60_000 } : undefined;
  void client.run("BACKUP TO 'file:b'").catch(() => undefined);
  await world.run(500);
  stores.fault = () => undefined;
  if (how === 'crash') cluster.crash(gateway);
  else await cluster.stop(gateway);
  await world.run(6000);
  expect(await job()).toMatchObject({ state: 'done' });
  expect(await restored()).toBe('SELECT 1 10');
  expect([...stores.objects.keys()].filter((path) => /\/(data|jobs)\//.test(path))).toHaveLength(1);
});

it('a backup during a rolling upgrade is readable by the previous release', async () => {
  const { cluster, stores, gateway, backUp } = await start(1);
  const releases = (): number[] =>
    [...stores.objects.values()].flatMap((bytes) =>
      Array.from(bytes.toString('latin1').matchAll(/"release":(\d+)/g), ([, n]) => Number(n)),
    );
  const version = vi.spyOn(must(cluster.kv(gateway)), 'clusterVersion');
  version.mockReturnValue(OLDEST_PEER_VERSION);
  await backUp();
  await backUp('WITH (incremental)');
  expect(releases()).toEqual([OLDEST_PEER_VERSION, OLDEST_PEER_VERSION]);
  version.mockRestore();
  await backUp('WITH (incremental)');
  expect(releases().at(-1)).toBe(RELEASE_VERSION);
});

it('a backup of a higher cluster version is not restored during an upgrade', async () => {
  const { kv, backUp, restored } = await start(1);
  await backUp();
  const version = vi.spyOn(kv, 'clusterVersion').mockReturnValue(RELEASE_VERSION - 1);
  expect(await restored()).toBe('0A000');
  version.mockRestore();
  expect(await restored()).toBe('SELECT 1 10');
});

it('a node that does not see the marker leaves the job alone', async () => {
  const { world, cluster, stores, gateway, job, backUp } = await start(3);
  await backUp('WITH (continuous)');
  cluster.crash(gateway);
  const files = new Map(stores.objects);
  stores.objects.clear();
  await world.run(6000);
  expect(await job()).toMatchObject({ state: 'retrying', nodeId: undefined });
  expect((await job()).error).toContain('marker');
  expect(stores.objects.size).toBe(0);
  for (const [path, bytes] of files) stores.objects.set(path, bytes);
  await world.run(5000);
  expect(await job()).toMatchObject({ state: 'running', error: undefined });
});

it('BACKUP-1: a failing store keeps the protection back, and the chain continues', async () => {
  const { world, stores, run, job, backUp, protections, lagMs, restored } = await start(4);
  await backUp('WITH (continuous)');
  stores.fault = ({ kind }) => (kind === 'create' ? 'error' : undefined);
  await run('UPDATE t SET n = n + 1');
  await world.run(20_000);
  const failing = await job();
  expect(failing).toMatchObject({ state: 'retrying' });
  expect(must((await protections())[0]).ts).toBeLessThanOrEqual(must(failing.restorableTo));
  stores.fault = () => undefined;
  await world.run(6000);
  expect(await job()).toMatchObject({ state: 'running', error: undefined });
  expect(lagMs(await job())).toBeLessThan(7000);
  expect(await run("SHOW BACKUPS IN 'file:b'")).toMatch(/^SHOW( \S+){4} 1 \d+ +sim \S+$/);
  expect(await restored()).toBe('SELECT 1 12');
});

it('a job that only retries does not keep its protection from expiring', async () => {
  const { world, stores, backUp, protections } = await start(4, { feedRetentionMs: 30_000 });
  await backUp('WITH (continuous)');
  const [{ ts }] = (await protections()) as [Protection];
  stores.fault = ({ kind }) => (kind === 'create' ? 'error' : undefined);
  await world.run(45_000);
  const kept = (await protections()).filter(({ lost }) => lost === undefined);
  for (const each of kept) expect((each.ts - ts) / TICKS_PER_MS).toBeGreaterThan(30_000);
});

it('segments continue during a slow full backup', async () => {
  const { world, stores, run, job, backUp, lagMs } = await start(5);
  await backUp("WITH (continuous, full_every = '5 s')");
  stores.fault = ({ kind, path }) =>
    kind === 'create' && /data.*full-/.test(path) ? { stallMs: 22_000 } : undefined;
  await world.run(31_500);
  expect(lagMs(await job())).toBeLessThan(4000);
  await world.run(2000);
  expect(await run("VERIFY BACKUP 'file:b' WITH (deep)")).toMatch(/^VERIFY BACKUP 2 3 .* 1$/);
});

it('a lost protection or a recovery starts a new chain', async () => {
  const { world, kv, run, job, backUp, restored } = await start(6);
  await backUp();
  expect(await backUp('WITH (incremental)')).toContain('file:b incremental');
  await world.settle(kv.protections.release(OWNER, signal));
  expect(await backUp('WITH (incremental)')).toContain('file:b full');
  const txn = kv.begin({ txnMaxBytes: 1000, signal });
  await txn.put(RECOVERY_KEY, Buffer.from('1'), undefined);
  await world.settle(Promise.resolve(txn.commit()));
  expect(await backUp('WITH (incremental)')).toContain('file:b full');
  expect(await backUp('WITH (continuous)')).toContain('file:b incremental');
  await world.settle(kv.protections.release(OWNER, signal));
  await run('UPDATE t SET n = n + 1');
  await world.run(12_000);
  expect(await job()).toMatchObject({ state: 'running', error: undefined });
  expect((await run("SHOW BACKUPS IN 'file:b'")).match(/ sim /g)).toHaveLength(4);
  expect(await restored()).toBe('SELECT 1 12');
});

it.each(['WITH (continuous)', ''])(
  'lost data is noticed without a statement: BACKUP %s',
  async (options) => {
    const { world, cluster, stores, gateway, other, job, backUp, restored } = await start(10);
    const status = (id = other) => must(cluster.at(id).node).status().backups?.[0];
    await backUp(options);
    await world.run(1000);
    expect(status(gateway)?.restorableAgeMs).toBeDefined();
    stores.objects.delete(must([...stores.objects.keys()].find((path) => path.includes('/data/'))));
    stores.fault = ({ kind, path }) =>
      kind === 'create' && path.includes('full-') ? { stallMs: 2000 } : undefined;
    await world.run(30_000);
    status(gateway);
    await world.run(2000);
    expect(status()).toMatchObject({ problem: 'damaged', restorableAgeMs: undefined });
    if (options === '') await backUp('WITH (incremental)');
    else await world.run(8000);
    expect(await job()).toMatchObject({ problem: undefined, error: undefined });
    expect(await restored()).toBe('SELECT 1 10');
  },
);

it('an idle location has a restorable point while its store is down, but none once its bucket is gone', async () => {
  const { world, cluster, stores, gateway, backUp } = await start(10);
  const status = () => must(cluster.at(gateway).node).status().backups?.[0];
  const afterCheck = async (): Promise<unknown> => {
    status();
    await world.run(61_000);
    status();
    await world.run(1000);
    return status()?.problem;
  };
  await backUp('');
  await world.run(1000);
  stores.fault = () => 'error';
  expect(await afterCheck()).toBeUndefined();
  stores.fault = () => {
    throw new BackupError('bad_location', 'the bucket does not exist', '');
  };
  expect(await afterCheck()).toBe('damaged');
});

it('CANCEL BACKUP returns once the marker of the job is gone', async () => {
  const { stores, run, backUp } = await start(10);
  await backUp('WITH (continuous)');
  stores.fault = ({ kind }) => (kind === 'remove' ? { stallMs: 200 } : undefined);
  await run("CANCEL BACKUP 'file:b'");
  expect([...stores.objects.keys()].filter((path) => path.includes('/jobs/'))).toEqual([]);
});

it('a full store or a cancelled statement leaves no file, job or protection', async () => {
  const { world, stores, client, jobs, backUp, protections } = await start(7);
  const left = async (): Promise<unknown[]> => [
    ...stores.objects.keys(),
    ...(await jobs()),
    ...(await protections()),
  ];
  stores.capacityBytes = 700;
  for (const options of ['', 'WITH (continuous)', 'WITH (incremental)']) {
    expect(await backUp(options)).toBe('53100');
    expect(await left()).toEqual([]);
  }
  stores.capacityBytes = Infinity;
  stores.fault = ({ path }) => (path.includes('/data/') ? { stallMs: 1000 } : undefined);
  const cancelled = client.run("BACKUP TO 'file:b'");
  await world.run(500);
  client.session.cancel();
  expect(await world.settle(cancelled)).toBe('57014');
  await world.run(2000);
  expect(await left()).toEqual([]);
  expect(await backUp('WITH (standalone)')).toContain('file:b full');
  expect(await protections()).toEqual([]);
});

it('without an active job, polling the jobs wakes no range', async () => {
  const { world, cluster, other, run, jobs, backUp, protections } = await start(8);
  await backUp('WITH (continuous)');
  expect(await run("CANCEL BACKUP 'file:b'")).toBe('CANCEL BACKUP');
  expect(await protections()).toEqual([]);
  await world.run(15_000);
  expect(await jobs()).toEqual([]);
  expect(must(cluster.at(other).node).store.quiet.awakeCount).toBe(0);
});

it('the status follows the jobs of other nodes, and asks for nothing once they have ended', async () => {
  const { world, cluster, other, kv, run, job, backUp } = await start(9);
  const node = must(cluster.at(other).node);
  expect(node.status().backups).toEqual([]);
  await backUp('WITH (continuous)');
  await world.run(4000);
  const [status] = node.status().backups ?? [];
  expect(status).toMatchObject({ location: 'file:b', kind: 'continuous', state: 'running' });
  expect(status?.restorableAgeMs).toBeGreaterThanOrEqual(4000);
  expect(status?.feedLagMs).toBeLessThan(2000);
  expect(await job()).toMatchObject({ doneBytes: 0, totalBytes: 0 });

  await run("CANCEL BACKUP 'file:b'");
  await world.run(15_000);
  const calls = [vi.spyOn(kv, 'begin'), vi.spyOn(kv.peers, 'askPeers')];
  expect(node.status().backups).toEqual([]);
  await world.run(2000);
  for (const call of calls) expect(call).not.toHaveBeenCalled();
  expect(node.store.quiet.awakeCount).toBe(0);
});
