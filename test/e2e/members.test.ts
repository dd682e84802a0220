/**
 * Changes the membership of a demo cluster with the operator's commands, and checks that the demo restarts with its
 * current members.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { readConfig, saveConfig } from '../../src/app/host/directory/node-file.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { Command, nodesIn } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/process-cluster.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
let demo: Command;

afterAll(async () => {
  await stop();
  fs.rmSync(dir, { recursive: true, force: true });
});

async function start(...flags: string[]): Promise<void> {
  demo = new Command(['demo', '--data', dir, ...flags]);
  await until(
    'the greeting',
    () => demo.output.includes('Ctrl-C'),
    () => demo.output,
  );
}

async function stop(): Promise<void> {
  demo.child.kill('SIGINT');
  await demo.exit;
}

async function quorate(exitCode: number, ...args: string[]): Promise<string> {
  const command = new Command(args);
  await new Promise((resolve) => command.child.once('close', resolve));
  expect([await command.exit, command.output]).toEqual([exitCode, expect.any(String)]);
  return command.output;
}

async function run(id: number, text: string): Promise<unknown> {
  const { host = '', sqlPort: port = 0 } = nodesIn(dir).find((node) => node.id === id) ?? {};
  const client = await WireClient.connect({ host, port, user: 'quorate', database: 'quorate' });
  const results = await client.query(text);
  client.close();
  return results.at(-1)?.rows;
}

it('adds a node and decommissions another, which then cannot start again', async () => {
  const [first = 0] = await freePorts(12);
  await start(
    '--sql-port',
    `${first}`,
    '--http-port',
    `${first + 4}`,
    '--peer-port',
    `${first + 8}`,
  );
  await run(1, 'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)');
  const node = ['--data', dir];
  expect(await quorate(1, 'node', 'decommission', '1', ...node)).toContain('Add a node first');
  expect(await quorate(0, 'node', 'add', ...node)).toContain(`-p ${first + 3} `);
  expect(await quorate(0, 'node', 'decommission', '1', ...node)).toContain('node 1 is gone');
  expect(nodesIn(dir).map(({ id }) => id)).toEqual([2, 3, 4]);
  expect(await run(4, 'SELECT count(*) FROM t')).toEqual([['2']]);
  expect(await quorate(0, 'start', '--data', path.join(dir, 'node1'))).toContain(
    'has been removed',
  );
});

it('quorate recover restores service from the last surviving node after confirmation', async () => {
  await stop();
  for (const id of [2, 3]) fs.rmSync(path.join(dir, `node${id}`), { recursive: true });
  const recover = ['recover', '--data', dir, '--plan', path.join(dir, 'plan')];
  const report = await quorate(0, ...recover);
  expect(report).toMatch(
    /range 1, .*node 4 has the writes up to .*\n +contains: the catalog .*, public\.t\n/,
  );
  const [, token = ''] = /--confirm (\w+)/.exec(report) ?? [];
  // Simulate a node that was started too early and has received a newer membership record from survivors that were
  // already recovered.
  const config = must(readConfig(path.join(dir, 'node4')));
  const membership = { ...must(config.roster), version: 1_000_000 };
  saveConfig(path.join(dir, 'node4'), { ...config, roster: membership });
  expect(await quorate(0, ...recover, '--confirm', token)).toContain('node 4 is recovered');
  await start();
  expect(nodesIn(dir).map(({ id }) => id)).toEqual([4]);
  expect(await run(4, 'INSERT INTO t VALUES (3); SELECT count(*) FROM t')).toEqual([['3']]);
});
