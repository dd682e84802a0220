/** Uses the shared SQL port of a supervisor as applications do, also while its nodes are killed, paused and drained. */
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import pg from 'pg';
import { serialize } from 'pg-protocol';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { nodeOfProcess } from '../../base/process-ids.ts';
import type { ListedNode } from '../support/command.ts';
import { Command, nodesIn, statusOf } from '../support/command.ts';
import { freePorts } from '../support/free-ports.ts';
import { HAS_SYSTEMD_NOTIFY, NotifySocket } from '../support/notify-socket.ts';
import { until } from '../support/process-cluster.ts';

const HOST = '127.0.0.1';
const RULES = `
local   all all                trust
hostssl all all 127.0.0.2/32   trust
host    all all 127.0.0.1/32   trust
host    replication all 127.0.0.1/32 trust
`;

const root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
const at = (name: string): string => path.join(root, name);
const data = at('data');
const open: { close(): void }[] = [];
let supervisor: Command;
let port = 0;

async function start(...args: string[]): Promise<void> {
  supervisor = new Command(['start', '--data', data, '--restart-after', '1', ...args]);
  const isServing = (): boolean => supervisor.output.includes('Ctrl-C');
  await until('the greeting', isServing, () => supervisor.output);
}

beforeAll(async () => {
  [port = 0] = await freePorts(13);
  expect(await new Command(['cert', 'ca', '--certs', at('ca')]).exit).toBe(0);
  const certificate = ['cert', 'node', HOST, '--certs', at('certs'), '--ca', at('ca')];
  expect(await new Command(certificate).exit).toBe(0);
  fs.writeFileSync(at('hba.conf'), RULES);
  const ports = `--shared-port ${port} --sql-port ${port + 1} --http-port ${port + 5} --peer-port ${port + 9}`;
  const access = ['--certs', at('certs'), '--hba', at('hba.conf'), '--listen', `${HOST},${root}`];
  await start('--nodes-per-host', '3', ...ports.split(' '), ...access);
});

afterEach(() => {
  for (const client of open.splice(0)) client.close();
});

afterAll(async () => {
  supervisor.child.kill('SIGTERM');
  await supervisor.exit;
  fs.rmSync(root, { recursive: true, force: true });
});

async function connect(to = port, user = 'postgres'): Promise<WireClient> {
  const client = await WireClient.connect({ host: HOST, port: to, user, database: 'quorate' });
  open.push(client);
  return client;
}

const nodeOf = (client: WireClient): number => nodeOfProcess(client.processId);
const node = (id: number): ListedNode => nodesIn(data)[id - 1]!;

/** Opens connections at the same time, and returns the nodes that serve them. */
async function nodesFor(count: number): Promise<number[]> {
  const clients = await Promise.all(Array.from({ length: count }, () => connect()));
  return [...new Set(clients.map(nodeOf))].sort((a, b) => a - b);
}

function untilServedBy(id: number): Promise<WireClient> {
  return until(`a connection to node ${id}`, async () => {
    const client = await connect();
    return nodeOf(client) === id && client;
  });
}

async function withPg(config: pg.ClientConfig, text: string): Promise<unknown> {
  const client = new pg.Client({
    host: HOST,
    port,
    user: 'postgres',
    database: 'quorate',
    ...config,
  });
  await client.connect();
  try {
    return (await client.query(text)).rows[0];
  } finally {
    await client.end();
  }
}

function socketsOf(pid: number): number {
  const isSocket = (fd: string): boolean => {
    try {
      return fs.readlinkSync(`/proc/${pid}/fd/${fd}`).startsWith('socket:');
    } catch {
      return false;
    }
  };
  return fs.readdirSync(`/proc/${pid}/fd`).filter(isSocket).length;
}

it('is printed and listed, and avoids a node that has more clients through its own port', async () => {
  expect(supervisor.output).toContain(`psql -h ${HOST} -p ${port} `);
  expect(JSON.parse(fs.readFileSync(path.join(data, 'cluster.json'), 'utf8'))).toMatchObject({
    sharedPort: port,
  });
  for (const id of [1, 2, 3]) await untilServedBy(id);
  for (let i = 0; i < 20; i++) await connect(node(2).sqlPort);
  expect(await nodesFor(10)).not.toContain(2);
});

it("negotiates TLS, and applies the rules for the client's own address", async () => {
  const stream = (): net.Socket => {
    const socket = new net.Socket();
    const plain = socket.connect.bind(socket);
    return Object.assign(socket, {
      connect: () => plain({ host: HOST, port, localAddress: '127.0.0.2' }),
    });
  };
  const ssl = { ca: fs.readFileSync(at('certs/ca.crt')), host: HOST };
  const text =
    'SELECT host(inet_client_addr()) AS address, ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()';
  expect(await withPg({ stream, ssl }, text)).toEqual({ address: '127.0.0.2', ssl: true });
  await expect(withPg({ stream }, text)).rejects.toMatchObject({ code: '28000' });
  expect(await withPg({ host: root }, 'SELECT inet_client_addr() AS ip')).toEqual({ ip: null });
});

it('serves replication connections, and enforces connection limits', async () => {
  const replication = { replication: 'database' } as pg.ClientConfig;
  expect(await withPg(replication, 'IDENTIFY_SYSTEM')).toMatchObject({
    dbname: expect.any(String),
  });
  await (await connect()).query('CREATE ROLE guest LOGIN CONNECTION LIMIT 0');
  await expect(connect(port, 'guest')).rejects.toMatchObject({ code: '53300' });
});

it('delivers a cancel request that arrives at another node, if it has the right secret', async () => {
  const [client, observer] = [await untilServedBy(1), await connect(node(1).sqlPort)];
  // The cancel requests now go to node 2 or 3.
  for (let i = 0; i < 30; i++) await connect(node(1).sqlPort);
  const sleeping = client.query('SELECT pg_sleep(600)').catch((error: unknown) => error);
  const isSleeping = async (): Promise<boolean> => {
    const text = `SELECT state FROM pg_stat_activity WHERE pid = ${client.processId}`;
    return (await observer.query(text))[0]?.rows[0]?.[0] === 'active';
  };
  await until('the statement', isSleeping);
  const cancel = (secret: number): Promise<unknown> =>
    once(net.connect(port, HOST).end(serialize.cancel(client.processId, secret)).resume(), 'close');
  await cancel(client.secretKey ^ 1);
  expect(await isSleeping()).toBe(true);
  await cancel(client.secretKey);
  expect(await sleeping).toMatchObject({ code: '57014' });
});

it('keeps no descriptor of a connection in the supervisor, or of a closed one in a node', async () => {
  const pids = [supervisor.child.pid!, node(3).pid];
  const before = pids.map(socketsOf);
  await nodesFor(60);
  await until('the supervisor', () => socketsOf(pids[0]!) <= before[0]!);
  for (let i = 0; i < 30; i++) {
    const socket = net.connect(port, HOST);
    await once(socket, 'connect');
    socket.resetAndDestroy();
  }
  for (const client of open.splice(0)) client.close();
  await until('both', () => pids.every((pid, i) => socketsOf(pid) <= before[i]!));
});

it('passes over a paused node, and uses it again when it resumes', async () => {
  const { pid } = node(3);
  process.kill(pid, 'SIGSTOP');
  try {
    expect(await nodesFor(12)).not.toContain(3);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  await untilServedBy(3);
});

it('gives clients to a node without a majority only while no node is ready', async () => {
  const paused = [node(2).pid, node(3).pid];
  const readiness = async (): Promise<string> =>
    (await fetch(`http://${HOST}:${node(1).httpPort}/ready`)).text();
  await connect(node(1).sqlPort);
  for (const pid of paused) process.kill(pid, 'SIGSTOP');
  try {
    await until('the outage', async () =>
      (await readiness()).includes('a majority of the cluster'),
    );
    expect(await nodesFor(3)).toEqual([1]);
  } finally {
    for (const pid of paused) process.kill(pid, 'SIGCONT');
  }
  await until('the end of the outage', async () => (await readiness()) === 'ready\n');
  for (const id of [2, 3, 1]) await untilServedBy(id);
});

it('loses no new connection to a killed node, and uses its next process', async () => {
  const { pid } = node(3);
  process.kill(pid, 'SIGKILL');
  expect(await nodesFor(12)).toEqual([1, 2]);
  await untilServedBy(3);
  expect(node(3).pid).not.toBe(pid);
});

it('passes over a draining node', async () => {
  const client = await untilServedBy(2);
  await client.query('BEGIN');
  process.kill(node(2).pid, 'SIGTERM');
  await until('the drain', async () => (await statusOf(node(2)))?.isReady === false);
  expect(await nodesFor(12)).not.toContain(2);
  await client.query('COMMIT');
});

/** Returns the nodes that admit the role on their own ports. */
async function nodesAdmitting(user: string): Promise<number[]> {
  const tries = nodesIn(data).map(({ id, sqlPort }) =>
    connect(sqlPort, user).then(
      () => [id],
      (error: unknown) => {
        expect(error).toMatchObject({ code: '28000' });
        return [];
      },
    ),
  );
  return (await Promise.all(tries)).flat();
}

it('reloads the rules of all nodes, by SQL and by SIGHUP, or fails and names the nodes', async () => {
  for (const id of [2, 3]) await untilServedBy(id);
  const client = await connect(node(1).sqlPort);
  const reload = (): Promise<unknown> => client.query('SELECT pg_reload_conf()');
  const setRule = (method: string): void =>
    fs.writeFileSync(at('hba.conf'), `host all clerk all ${method}${RULES}`);
  await client.query('CREATE ROLE clerk LOGIN');
  setRule('reject');
  await reload();
  expect(await nodesAdmitting('clerk')).toEqual([]);
  setRule('guess');
  await expect(reload()).rejects.toMatchObject({
    code: 'F0000',
    message: expect.stringContaining(`node 1, node 2, node 3: ${at('hba.conf')}:1: `),
  });
  expect(await nodesAdmitting('clerk')).toEqual([]);
  setRule('trust');
  supervisor.child.kill('SIGHUP');
  await until('the reload', async () => (await nodesAdmitting('clerk')).length === 3);
  setRule('reject');
  process.kill(node(2).pid, 'SIGHUP');
  await until('the reload', async () => (await nodesAdmitting('clerk')).length === 0);
});

it('returns when a new supervisor takes over the nodes of a killed one', async () => {
  const before = nodesIn(data).map(({ pid }) => pid);
  const client = await connect(node(1).sqlPort);
  supervisor.child.kill('SIGKILL');
  await supervisor.exit;
  await expect(client.query('SELECT pg_reload_conf()')).rejects.toMatchObject({
    code: '55000',
    message: expect.stringContaining('the supervisor of node 1 is not running'),
  });
  expect((await statusOf(node(1)))?.warnings.join()).toContain('its supervisor is not running');

  const systemd = HAS_SYSTEMD_NOTIFY ? await NotifySocket.open(at('notify')) : undefined;
  if (systemd !== undefined) open.push(systemd);
  const environment = systemd === undefined ? [] : ['env', `NOTIFY_SOCKET=${at('notify')}`];
  supervisor = new Command(['start', '--data', data, '--nodes-per-host', '3'], environment);
  await until(
    'the greeting',
    () => supervisor.output.includes('Ctrl-C'),
    () => supervisor.output,
  );
  for (const { pid } of nodesIn(data)) expect(before).not.toContain(pid);
  await (await untilServedBy(1)).query('SELECT pg_reload_conf()');
  expect((await statusOf(node(1)))?.warnings.join()).not.toContain('supervisor');
  if (systemd === undefined) return;
  await systemd.received('READY=1');
  await systemd.received('STATUS=3 of 3 nodes are ready');
  expect(fs.readFileSync(`/proc/${node(1).pid}/environ`, 'utf8')).not.toContain('NOTIFY_SOCKET');
});

it('keeps its port and its nodes with auto, and finishes an interrupted first start', async () => {
  supervisor.child.kill('SIGTERM');
  expect(await supervisor.exit).toBe(0);
  const file = path.join(data, 'host.json');
  const saved = JSON.parse(fs.readFileSync(file, 'utf8')) as object;
  fs.writeFileSync(file, JSON.stringify({ ...saved, plannedNodes: 4 }));
  await start('--nodes-per-host', 'auto');
  expect(nodesIn(data).map(({ sqlPort }) => sqlPort - port)).toEqual([1, 2, 3, 4]);
  expect(JSON.parse(fs.readFileSync(file, 'utf8'))).toEqual({ sharedPort: port });
  await untilServedBy(4);
});
