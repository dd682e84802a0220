/** Tests how `quorate status` queries a node on another machine, and what it reports if access is denied. */
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import tls from 'node:tls';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { CONSOLE_PORT_TEXT } from '../../../src/app/admin/status.ts';
import {
  issueAuthority,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import type { HttpServer } from '../../../base/env/node/net/http-server.ts';
import { serveHttp } from '../../../base/env/node/net/http-server.ts';
import { runCommandLine } from '../../support/command-line.ts';

const life = { nowMs: Date.now(), days: 9 };
const authority = await issueAuthority(life);
const own = await issueForNode(authority, ['127.0.0.1'], life);
const forClients = tls.createSecureContext({ cert: own.certificate, key: own.key });
let server: HttpServer;
let dir: string;
let ca: string;
let at: string;

beforeAll(async () => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-status-'));
  ca = path.join(dir, 'ca.crt');
  fs.writeFileSync(ca, authority.certificate);
  const options = { host: '127.0.0.1', port: 0, certificates: { forClients } };
  server = await serveHttp(options, (request) => {
    const [, login = ''] = request.header('authorization')?.split(' ') ?? [];
    const body = `${request.isEncrypted ? 'TLS' : 'plain'} ${Buffer.from(login, 'base64').toString()}`;
    return { status: 403, type: 'text/plain', body };
  });
  at = `127.0.0.1:${server.port}`;
});

afterEach(() => {
  vi.unstubAllEnvs();
});

afterAll(async () => {
  await server.close();
  fs.rmSync(dir, { recursive: true });
});

async function outputOf(...args: string[]): Promise<string> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  expect(await runCommandLine('status', ...args)).toBe(1);
  const text = write.mock.calls.join('');
  write.mockRestore();
  const [verdict, line = ''] = text.split('\n');
  expect(verdict).toBe('unknown: no node has reported its status');
  return line.trim().replace(`${at}  `, '');
}

it('uses plain HTTP by default, and HTTPS when logging in', async () => {
  vi.stubEnv('PGPASSWORD', 'ge:heim');
  expect(await outputOf('--http', at)).toBe('plain');
  expect(await outputOf('--http', at, '--user', 'ann', '--ca', ca)).toBe('TLS ann:ge:heim');
  expect(await outputOf('--http', `https://${at}`, '--ca', ca)).toBe('TLS');
  expect(await outputOf('--http', `http://${at}/`, '--user', 'ann')).toBe('plain ann:ge:heim');
});

it('does not send the password to a node with an untrusted certificate', async () => {
  vi.stubEnv('PGPASSWORD', 'x');
  expect(await outputOf('--http', at, '--user', 'ann')).toMatch(/^does not answer: .*certificate/);
});

it('explains a missing password, an unreadable CA file and an invalid address', async () => {
  vi.stubEnv('PGPASSWORD', undefined);
  const refused = (...args: string[]): Promise<unknown> =>
    runCommandLine('status', ...args).catch(String);
  expect(await refused('--http', at, '--user', 'ann')).toMatch(/requires a password in PGPASSWORD/);
  expect(await refused('--http', at, '--url', at)).toMatch(/either --http or a SQL address/);
  expect(await refused('--http', `https://ann:secret@${at}`)).not.toContain('secret');
  expect(await refused('--http', at, '--ca', `${ca}.old`)).toMatch(/cannot read .* \(ENOENT\)/);
  expect(await refused('--http', 'db1')).toMatch(/"db1" is not HOST:PORT/);
});

const answer = (status: number, type: string, body: string): string =>
  `HTTP/1.1 ${status} X\r\nContent-Type: ${type}\r\nConnection: close\r\n\r\n${body}`;

it.each([
  [answer(404, 'text/plain', `${CONSOLE_PORT_TEXT}\n`), "the port of the demo's console"],
  [answer(404, 'text/plain', 'not found\n'), '/status returns 404'],
  [answer(403, 'text/html', '<html>'), '/status returns 403'],
  [answer(302, 'text/plain', ''), '/status returns 302'],
  [answer(200, 'text/html', '<html>'), 'another program answers'],
  [answer(200, 'application/json', '{"status":"ok"}'), 'another program answers'],
  [answer(200, 'application/json', 'null'), 'another program answers'],
  ['220 mail ready\r\n', 'it does not speak HTTP'],
])('says which port to use if the answer is %j', async (bytes, reason) => {
  const other = net.createServer((socket) => socket.once('data', () => socket.end(bytes)));
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void other.close());
  const line = await outputOf('--http', `127.0.0.1:${(other.address() as net.AddressInfo).port}`);
  expect(line).toContain(reason);
  expect(line).toMatch(/--http-port.*7480/);
});
