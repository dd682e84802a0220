/**
 * Tests bootstrapping with `--join`. Nodes that know only the members' addresses wait for each other, and form one
 * cluster when an operator runs `quorate init`.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { Command, statusOf } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/process-cluster.ts';

const HOST = '127.0.0.1';
let dir: string;
let ports: number[];
const starts: Command[] = [];

beforeEach(async () => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
  ports = await freePorts(9);
});

afterEach(async () => {
  const ended = starts.splice(0);
  for (const { child } of ended) child.kill('SIGINT');
  for (const { exit } of ended) await exit;
  fs.rmSync(dir, { recursive: true, force: true });
});

const port = (i: number): number => ports[i] ?? 0;
const join = (...places: number[]): string => places.map((i) => `${HOST}:${port(i)}`).join(',');
const dirOf = (id: number): string => path.join(dir, `node${id}`);

function start(id: number, ...more: string[]): Command {
  const at = ['--sql-port', String(port(2 + id)), '--http-port', String(port(5 + id))];
  const command = new Command(['start', '--data', dirOf(id), '--id', String(id), ...at, ...more]);
  starts.push(command);
  return command;
}

const waits = (command: Command): Promise<true> =>
  until('a node that waits', () => command.output.includes('waits for its cluster') || undefined);

const serves = (id: number): Promise<true> =>
  until(`node ${id} serving`, async () => {
    const status = await statusOf({ host: HOST, httpPort: port(5 + id) });
    return status?.isReady === true || undefined;
  });

it('form a cluster after quorate init on one node, including a node that starts late', async () => {
  for (const id of [1, 2]) await waits(start(id, '--join', join(0, 1, 2)));
  const init = new Command(['init', '--data', dirOf(2)]);
  expect(await init.exit).toBe(0);
  expect(init.output).toContain(`with the members ${join(0, 1, 2).replaceAll(',', ', ')}`);
  await waits(start(3, '--join', join(0, 1, 2)));
  for (const id of [1, 3]) await serves(id);
  const client = await WireClient.connect({
    host: HOST,
    port: port(5),
    user: 'quorate',
    database: 'quorate',
  });
  await client.query('CREATE TABLE t (a int)');
  client.close();
  const ids = [1, 2, 3].map((id) => {
    const text = fs.readFileSync(path.join(dirOf(id), 'node.json'), 'utf8');
    return (JSON.parse(text) as { clusterId: string }).clusterId;
  });
  expect(new Set(ids).size).toBe(1);

  const again = new Command(['init', '--data', dirOf(1)]);
  expect(await again.exit).toBe(1);
  expect(again.output).toContain('already belongs to cluster');

  // Restart a node with its original command line.
  starts[0]?.child.kill('SIGTERM');
  await starts[0]?.exit;
  start(1, '--join', join(0, 1, 2));
  await serves(1);
});

it('report what is wrong with an invalid --join list', async () => {
  const lists = [
    ['10.1.2.3:7532,10.1.2.4:7532', 'without certificates'],
    [`${HOST}:1,nonsense`, '"nonsense" in --join is not HOST:PORT'],
  ];
  for (const [list = '', message] of lists) {
    const command = start(1, '--join', list);
    expect(await command.exit).toBe(1);
    expect(command.output).toContain(message);
  }
  const command = new Command(['start', '--data', dirOf(1), '--join', join(0, 1)]);
  expect(await command.exit).toBe(1);
  expect(command.output).toContain('more than one of the addresses in --join matches this node');
});
