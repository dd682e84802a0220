/** Lets the disk of a real node hang. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';
import { ROOT } from '../support/project-root.ts';

it('the leader steps down, doctor names its disk, and it returns without a restart', async () => {
  const NODE_OPTIONS = `--require ${JSON.stringify(path.join(ROOT, 'test/support/hanging-disk.cjs'))}`;
  const cluster = await ProcessCluster.start({
    prepare: ({ dir }) =>
      Promise.resolve({
        prefix: [],
        environment: { NODE_OPTIONS, HANG_FILE: path.join(dir, 'hang') },
      }),
  });
  onTestFinished(() => cluster.stop());
  const { id, dir } = cluster.node(await cluster.leaderOf(1));
  const doctor = (at = dir): string =>
    spawnSync(process.execPath, [MAIN, 'doctor', '--data', at], {
      encoding: 'utf8',
    }).stdout.replaceAll(/\s+/g, ' ');
  const client = await cluster.connect((id % 3) + 1);
  fs.writeFileSync(path.join(dir, 'hang'), '');
  await cluster.until('an unready node that leads nothing', async () => {
    const { whyNotReady = '', ranges = [] } = (await cluster.status(id)) ?? {};
    return whyNotReady.includes('disk') && !ranges.some(({ isLeader }) => isLeader);
  });
  expect(await cluster.leaderOf(1)).not.toBe(id);
  await client.query('CREATE TABLE t AS SELECT 1 AS n');
  // On a busy machine, the node can miss doctor's deadline.
  const finding = `its disk hangs: a write to ${dir}`;
  await cluster.until('the finding', () => doctor().includes(finding));
  const sound = cluster.node((id % 3) + 1).dir;
  await cluster.until('the finding through another node', () => doctor(sound).includes(finding));

  fs.rmSync(path.join(dir, 'hang'));
  await cluster.whenReady(id);
  expect(await (await cluster.connect(id)).query('SELECT n FROM t')).toMatchObject([
    { rows: [['1']] },
  ]);

  // On the node's host, the kernel tells a stopped process from one that its disk blocks.
  cluster.signal(id, 'SIGSTOP');
  const cause =
    process.platform === 'linux' ? 'its process is stopped' : `check the disk of ${dir}`;
  expect(doctor()).toContain(cause);
});
