/**
 * Tests a cluster on two hosts (two loopback addresses) with certificates from `quorate cert`. The cluster must serve
 * clients, load renewed certificates while running, and reject a node that has no certificate.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { Command, nodesIn, statusOf } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/process-cluster.ts';

const HOSTS = ['127.0.0.1', '127.0.0.2'] as const;
const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
const at = (...names: string[]): string => path.join(dir, ...names);
const starts: Command[] = [];

afterAll(async () => {
  for (const { child } of starts) child.kill('SIGTERM');
  for (const { exit } of starts) await exit;
  fs.rmSync(dir, { recursive: true, force: true });
});

async function run(...args: string[]): Promise<string> {
  const command = new Command(args);
  expect([await command.exit, command.output]).toEqual([0, expect.any(String)]);
  return command.output;
}

async function serving(start: Command): Promise<void> {
  const isServing = (): boolean | undefined => start.output.includes('Ctrl-C') || undefined;
  await until('the greeting', isServing, () => start.output);
}

const logOf = (host: string, node: number): string =>
  fs.readFileSync(at(host, `node${node}`, 'log'), 'utf8');

it('nodes with certificates serve clients, reload certificates, and reject a peer without one', async () => {
  await run('cert', 'ca', '--certs', at('authority'));
  for (const host of HOSTS) {
    await run(
      'cert',
      'node',
      host,
      '--certs',
      at(`certs-${host}`),
      '--ca',
      at('authority'),
      '--days',
      '9',
    );
  }
  const [port = 0] = await freePorts(9);
  const [here, there] = HOSTS;
  const members = `1=${here}:${port},2=${there}:${port},3=${here}:${port + 1}`;
  const startAt = (host: string, count: number, certs: string): Command => {
    const ports = ['--sql-port', String(port + 3), '--http-port', String(port + 6)];
    const place = ['--data', at(host), '--host', host, '--init-nodes', members, ...ports];
    const start = new Command([
      'start',
      '--nodes-per-host',
      String(count),
      ...place,
      '--certs',
      certs,
    ]);
    starts.push(start);
    return start;
  };
  const other = startAt(there, 1, at(`certs-${there}`));
  await serving(startAt(here, 2, at(`certs-${here}`)));
  await serving(other);
  const client = await WireClient.connect({
    host: there,
    port: port + 3,
    user: 'quorate',
    database: 'quorate',
  });
  await client.query('CREATE TABLE t (id integer PRIMARY KEY); INSERT INTO t VALUES (1)');
  client.close();

  // The status warns that the certificates expire soon and shows the renewal command. Renewing clears the warning.
  const renewal = ['cert', 'node', here, '--certs', at(`certs-${here}`), '--overwrite'];
  expect(await run('status', '--data', at(here))).toContain(
    `expires in 8 days, on ${new Date(Date.now() + 9 * 86_400_000).toISOString().slice(0, 10)}`,
  );
  expect(await run('status', '--data', at(here))).toContain(`"quorate ${renewal.join(' ')}"`);
  await run(...renewal, '--ca', at('authority'));
  const [first] = nodesIn(at(here));
  await until('the new certificates', async () => {
    const status = first === undefined ? undefined : await statusOf(first);
    return status?.warnings.length === 0 || undefined;
  });

  other.child.kill('SIGTERM');
  await other.exit;
  const bare = startAt(there, 1, 'off');
  const reason = 'node 2 does not use TLS: start it with --certs DIR';
  const logs = (): string[] => [logOf(here, 1), logOf(there, 2)];
  const isLogged = (): boolean => logs().every((log) => log.includes(reason));
  await until('refusals in both logs', isLogged, () => logs().join('\n'));
  bare.child.kill('SIGTERM');
  await bare.exit;
});
