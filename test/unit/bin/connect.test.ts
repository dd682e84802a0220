/** Tests how the client commands find their cluster and log in, and what they say if they cannot. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import tls from 'node:tls';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { VARIABLES } from '../../../src/app/client/connection-string.ts';
import {
  issueAuthority,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import { saveConfig } from '../../../src/app/host/directory/node-file.ts';
import { DEFAULT_SETTINGS } from '../../../src/app/node/config.ts';
import { nameCluster } from '../../../src/bin/commands/connect/cluster-name.ts';
import { Connector } from '../../../src/bin/commands/connect/connector.ts';
import { quorate } from '../../support/command-line.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';
import { LACKS } from '../../support/systems.ts';

const WHO = [
  '-Atc',
  "SELECT current_user, current_database(), current_setting('application_name')",
];
const RULES = `hostssl all ann all scram-sha-256
hostnossl all plain all trust
host all postgres,bob all trust`;
const host = '127.0.0.1';
const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-connect-'));
const ca = path.join(dir, 'ca.crt');
let server: LocalServer;
let port = '';

beforeAll(async () => {
  const life = { nowMs: Date.now(), days: 9 };
  const authority = await issueAuthority(life);
  const own = await issueForNode(authority, [host], life);
  fs.writeFileSync(ca, authority.certificate);
  const forClients = tls.createSecureContext({ cert: own.certificate, key: own.key });
  server = await startLocalServer({
    rules: RULES,
    certificates: { forClients, own: new X509Certificate(own.certificate) },
  });
  port = String(server.port);
  const members = [{ id: 1, host, peerPort: 3 }];
  const ports = { sqlPort: server.port, httpPort: 2, peerPort: 3 };
  saveConfig(dir, {
    nodeId: 1,
    host,
    ...ports,
    clusterId: 'x',
    members,
    settings: DEFAULT_SETTINGS,
  });
  const setUp = [
    "CREATE ROLE ann LOGIN PASSWORD 'se:cret'",
    'CREATE ROLE bob LOGIN',
    'CREATE ROLE plain LOGIN',
    'CREATE DATABASE shop',
  ];
  await quorate(
    'sql',
    '-h',
    host,
    '-p',
    port,
    '-U',
    'postgres',
    '-d',
    'postgres',
    ...setUp.flatMap((each) => ['-c', each]),
  );
});

beforeEach(() => {
  for (const name of Object.values(VARIABLES)) vi.stubEnv(name, undefined);
  vi.stubEnv('PGPASSFILE', path.join(dir, 'pgpass'));
});

afterEach(() => void vi.unstubAllEnvs());

afterAll(async () => {
  await server.close();
  fs.rmSync(dir, { recursive: true });
});

function setVariables(variables: Record<string, string>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
}

/** Returns the user, the database and the application's name, or else the error. */
async function who(...args: string[]): Promise<string> {
  const { stdout, stderr } = await quorate('sql', '-w', ...args, ...WHO);
  return (stdout + stderr).trim();
}

/** Starts a server that answers every message with `answer`, and declines TLS. */
async function otherServer(answer: string): Promise<{ port: string; received: () => string }> {
  let received = '';
  const other = net.createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      received += bytes.toString('latin1');
      socket.write(bytes.length === 8 ? 'N' : answer, 'latin1');
    });
  });
  onTestFinished(() => void other.close());
  await once(other.listen(0, host), 'listening');
  return { port: String((other.address() as net.AddressInfo).port), received: () => received };
}

it('prefers the command line to the variables, and those to the defaults', async () => {
  setVariables({ PGPORT: port, PGUSER: 'bob', PGDATABASE: 'shop', PGAPPNAME: 'app' });
  expect(await who()).toBe('bob|shop|app');
  expect(await who('--data', dir)).toBe('bob|shop|app');
  expect(await who('postgres', 'postgres')).toBe('postgres|postgres|app');
  expect(await who('--url', `postgres://postgres@${host}/postgres`, '-U', 'bob')).toBe(
    'bob|postgres|app',
  );
  expect(await who('-U', 'postgres', 'user=bob application_name=x')).toBe('bob|shop|x');
});

it('does not apply the variables of another server to a local --url or --data', async () => {
  setVariables({
    PGHOST: 'pg.invalid',
    PGUSER: 'bob',
    PGDATABASE: 'shop',
    PGSSLROOTCERT: '/nowhere',
  });
  expect(await who('-h', host, '-p', port)).toBe('bob|shop|');
  setVariables({ PGSSLMODE: 'verify-full' });
  expect(await who('--url', `postgres://bob@${host}:${port}`)).toBe('bob|quorate|');
  expect(await who('--data', dir, '-U', 'bob')).toBe('bob|quorate|');
  expect(nameCluster({ url: 'postgres://db.invalid' }).parameters.sslmode?.value).toBe(
    'verify-full',
  );
});

it('leaves a server from the variables if it is not Quorate', async () => {
  const fields = 'SFATAL\0C28000\0Mno\0Fauth.c\0\0';
  const other = await otherServer(`E\0\0\0${String.fromCharCode(fields.length + 4)}${fields}`);
  setVariables({ PGPORT: other.port, PGUSER: 'somebody' });
  const name = nameCluster({ username: 'bob' });
  expect(Object.keys(name.fallback?.parameters ?? {})).toEqual(['passfile', 'user']);
  const fallback = nameCluster({ username: 'bob', port });
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const client = await new Connector({ ...name, fallback }, false).connect();
  client.close();
  expect(client.options.port).toBe(server.port);
  expect(write.mock.calls.join()).toContain('(from PGPORT) is not a Quorate node');
});

it.skipIf(LACKS.unixSockets)(
  'tries each address, and names all of them and their origin if none works',
  async () => {
    const other = await otherServer('HTTP/1.1 400 Bad Request\r\n');
    expect(
      await who('-h', `${dir},${host},${host}`, '-p', `1,${other.port},${port}`, '-U', 'bob'),
    ).toBe('bob|quorate|');
    setVariables({ PGHOST: `${dir},${host}`, PGPORT: other.port });
    expect((await who()).split('\n')).toEqual([
      `quorate: cannot connect to ${dir}/.s.PGSQL.${other.port}: the socket does not exist`,
      `cannot connect to ${host}:${other.port}: the server does not speak PostgreSQL's protocol`,
      'The address came from PGHOST and PGPORT. --url and --data take precedence.',
      expect.stringContaining('Check that a node is running there.'),
      expect.stringContaining('Check that this is the SQL port'),
    ]);
  },
);

it('takes the password from the URL, PGPASSWORD or a private password file', async () => {
  setVariables({ PGPORT: port, PGUSER: 'ann' });
  expect(await who()).toContain('the server requires a password');
  const file = path.join(dir, 'pgpass');
  fs.writeFileSync(file, `#*:*:*:*:a\n*:1:*:*:b\nlocalhost:*:*:ann:se\\:cret\r\n`);
  fs.chmodSync(file, 0o644);
  if (!LACKS.fileModes) expect(await who()).toContain('run chmod 600');
  fs.chmodSync(file, 0o600);
  expect(await who()).toBe('ann|quorate|');
  setVariables({ PGPASSWORD: 'mistaken' });
  const refusal = await who();
  expect(refusal).toMatch(/28P01[^]*The environment set PGUSER=ann\./);
  expect(refusal).not.toContain('mistaken');
  expect(await who('postgres://:se%3Acret@')).toBe('ann|quorate|');
});

it('never answers a request for a cleartext password', async () => {
  const other = await otherServer('R\0\0\0\x08\0\0\0\x03');
  expect(await who(`port=${other.port} password=secret`)).toContain('without SCRAM-SHA-256');
  expect(await who(`port=${other.port} sslmode=require`)).toContain('does not support TLS');
  expect(other.received()).not.toContain('secret');
});

it("follows libpq's TLS modes", async () => {
  setVariables({ PGPORT: port, PGUSER: 'ann', PGPASSWORD: 'se:cret' });
  expect(await who('sslmode=disable')).toContain('Connect with TLS');
  expect(await who('sslmode=allow')).toBe('ann|quorate|');
  expect(await who('user=plain')).toBe('plain|quorate|');
  setVariables({ PGSSLROOTCERT: ca });
  expect(await who('sslmode=verify-full')).toBe('ann|quorate|');
  expect(await who('host=localhost sslmode=verify-ca')).toBe('ann|quorate|');
  expect(await who('host=localhost sslmode=verify-full')).toContain('certificate names this host');
});
