/**
 * Tests the HTTP server over real connections: plain HTTP and TLS on one port, and the limits that stop a client from
 * tying it up.
 */
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import pg from 'pg';
import { afterEach, expect, it } from 'vitest';
import {
  issueAuthority,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import type { HttpHandler } from '../../../base/env/http.ts';
import type { HttpServer, HttpServerOptions } from '../../../base/env/node/net/http-server.ts';
import { serveHttp } from '../../../base/env/node/net/http-server.ts';
import { RefusalLog } from '../../../base/env/node/net/refusal-log.ts';
import { silentLogger } from '../../../src/app/sim/world.ts';
import { httpRequest } from '../../support/http-client.ts';
import { LACKS } from '../../support/systems.ts';

const HOST = '127.0.0.1';
const servers: HttpServer[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await server.close();
});

const describeRequest: HttpHandler = ({ method, path, address, isOwnMachine, isEncrypted }) => ({
  status: 200,
  type: 'text/plain',
  body: [method, path, address, isOwnMachine ? 'own' : 'other', isEncrypted ? 'TLS' : 'plain'].join(
    ' ',
  ),
});

async function serve(
  options: Partial<HttpServerOptions> = {},
  handle = describeRequest,
): Promise<number> {
  const server = await serveHttp({ host: HOST, port: 0, ...options }, handle);
  servers.push(server);
  return server.port;
}

it('serves plain HTTP and TLS on the same port', async () => {
  const life = { nowMs: Date.now(), days: 9 };
  const authority = await issueAuthority(life);
  const { certificate: cert, key } = await issueForNode(authority, [HOST], life);
  const port = await serve({
    certificates: { forClients: tls.createSecureContext({ cert, key }) },
  });
  const ca = authority.certificate;
  expect((await httpRequest({ port, path: '/a?b' })).text).toBe(`GET /a ${HOST} own plain`);
  expect((await httpRequest({ port, path: '/a', ca })).text).toBe(`GET /a ${HOST} own TLS`);
  // A client that sends a broken handshake must not affect other clients.
  const broken = net.connect(port, HOST);
  broken.write(Buffer.of(0x16, 3, 1, 0, 5, 9, 0, 0, 1, 9));
  await once(broken.resume(), 'close');
  expect((await httpRequest({ port, ca })).status).toBe(200);
});

it('sends headers that forbid caching and cross-origin access', async () => {
  const { headers } = await httpRequest({ port: await serve(), method: 'HEAD' });
  expect(headers).toMatchObject({
    'cache-control': 'no-store',
    'content-security-policy': expect.stringMatching(/^default-src 'none'/) as string,
    'cross-origin-resource-policy': 'same-origin',
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
  });
  expect(Object.keys(headers).filter((name) => name.startsWith('access-control'))).toEqual([]);
});

it('tells a SQL client that it has the wrong port, and logs it', async () => {
  const logLines: string[] = [];
  const warn = (_: unknown, text: string): void => void logLines.push(text);
  const refusals = new RefusalLog({ ...silentLogger, warn });
  const port = await serve({ refusals });
  const client = new pg.Client({ host: HOST, port, user: 'postgres' });
  await expect(client.connect()).rejects.toMatchObject({
    code: '08P01',
    message:
      'this is the HTTP port: connect SQL clients to the port set by --sql-port (7432 by default)',
  });
  expect(logLines).toEqual([`network: refused ${HOST} at the HTTP port: it is a SQL client`]);
  const wary = new pg.Client({ host: HOST, port, user: 'postgres', ssl: true });
  await expect(wary.connect()).rejects.toThrow('does not support SSL');
});

it('rejects oversized headers with 431', async () => {
  const port = await serve();
  expect((await httpRequest({ port, headers: { long: 'x'.repeat(9000) } })).status).toBe(431);
});

it.each(['', 'GET / HTTP/1.1\r\nHost: x\r\n', '\x16'])(
  'disconnects a client that stalls after sending %j',
  async (logLines) => {
    const certificates = { forClients: tls.createSecureContext() };
    const client = net.connect(await serve({ certificates, connectionMaxMs: 30 }), HOST);
    client.write(logLines);
    await once(client.resume(), 'close');
  },
);

it.each(['1.0', '1.1'])('handles only one HTTP/%s request per connection', async (version) => {
  const heard: string[] = [];
  const port = await serve({}, async (request) => {
    heard.push(request.path);
    await new Promise(setImmediate);
    return describeRequest(request);
  });
  const client = net.connect(port, HOST);
  const ask = (path: string): string =>
    `GET ${path} HTTP/${version}\r\nHost: x\r\nConnection: keep-alive\r\n\r\n`;
  client.write(ask('/1') + ask('/2') + ask('/3'));
  await once(client.resume(), 'close');
  expect(heard).toEqual(['/1']);
});

it.skipIf(LACKS.loopbackAddresses)(
  'at the connection limit, admits a new client by evicting one from the busiest address',
  async () => {
    const port = await serve({ connectionsMax: 2 });
    const open = async (localAddress: string): Promise<net.Socket> => {
      const client = net.connect({ port, host: HOST, localAddress });
      await once(client, 'connect');
      return client.resume();
    };
    const first = await open('127.0.0.2');
    const second = await open('127.0.0.3');
    const gone = once(second, 'close');
    const third = await open('127.0.0.3');
    await gone;
    expect([first.closed, third.closed]).toEqual([false, false]);
    for (const client of [first, third]) client.destroy();
  },
);
