/** Runs the examples as a user would: in a process of their own, importing the built package by name. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { createCluster } from '../../src/testing/index.ts';

const run = promisify(execFile);

it.concurrent.each(fs.readdirSync('examples').filter((name) => name.endsWith('.test.mjs')))(
  '%s',
  async (name) => {
    const { stdout } = await run(process.execPath, ['--test-reporter=tap', `examples/${name}`]);
    expect(stdout).toMatch(/^# pass [1-9]\d*\n# fail 0$/m);
  },
);

it('the process stays alive while a statement waits, and exits even if the cluster is not closed', async () => {
  const script = `
    import { createCluster } from 'quorate/testing';
    const cluster = await createCluster();
    const { rows } = await cluster.query('SELECT $1 AS url FROM pg_sleep(0.2)', [cluster.url]);
    console.log(rows[0].url);`;
  const { stdout } = await run(process.execPath, ['--input-type=module', '-e', script]);
  expect(stdout).toMatch(/^postgres:\/\/quorate@127\.0\.0\.1:\d+\/quorate\n$/);
});

const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  'live-configuration.mjs': [
    'loaded: db/host=alpha db/port=5432',
    'changed: db/host=alpha db/port=5432 log/level=debug',
    'changed: db/host=beta db/port=6432 log/level=debug',
    'changed: db/host=beta db/port=6432',
  ],
  'service-discovery.mjs': [
    '  load balancer: []',
    'web-1 starts',
    '  load balancer: [web-1:80]',
    'web-2 starts',
    '  load balancer: [web-1:80, web-2:80]',
    'web-1 shuts down and revokes its lease',
    '  load balancer: [web-2:80]',
    'web-2 crashes, so its lease expires',
    '  load balancer: []',
  ],
  'singleton-worker.mjs': [
    'worker A is the leader',
    'worker A sent invoice 1',
    'worker A sent invoice 2',
    'worker A loses its connections, so its lease expires',
    'worker B is the leader',
    'a late write of worker A is refused with 55Q01',
    'worker B sent invoice 3',
    'worker B sent invoice 4',
    'worker B resigned',
  ],
};

it.concurrent.for(fs.readdirSync('examples').filter((name) => /(?<!\.test)\.mjs$/.test(name)))(
  '%s',
  async (name, { onTestFinished }) => {
    const cluster = await createCluster();
    onTestFinished(() => cluster.close());
    const { stdout, stderr } = await run(process.execPath, [`examples/${name}`, cluster.url]);
    expect((stdout + stderr).trimEnd().split('\n')).toEqual(PROGRAMS[name]);
  },
);

it('a lease and a lock that are not released do not keep the process alive', async ({
  onTestFinished,
}) => {
  const cluster = await createCluster({ nodes: 1 });
  onTestFinished(() => cluster.close());
  await cluster.query('CREATE EXTENSION coord');
  const script = `
    import pg from 'pg';
    import { campaign, lease } from 'quorate/coord';
    const pool = new pg.Pool({ connectionString: '${cluster.url}', allowExitOnIdle: true });
    const held = [await lease(pool, { ttlMs: 1e12 }), await campaign(pool, 'job', 'a')];
    process.on('exit', () => console.log(held.map(({ signal }) => signal.aborted).join()));`;
  const output = await run(process.execPath, ['--input-type=module', '-e', script]);
  expect(output).toEqual({ stdout: 'false,false\n', stderr: '' });
});
