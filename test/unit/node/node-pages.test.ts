/** Tests access control for a node's HTTP pages over real connections, with faked remote client addresses. */
import pg from 'pg';
import tls from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  issueAuthority,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import { nodeClock } from '../../../base/env/node/node-clock.ts';
import { serveHttp } from '../../../base/env/node/net/http-server.ts';
import { PasswordStretcher } from '../../../base/env/node/stretch-password.ts';
import type { PagePorts } from '../../../src/app/node/node-pages.ts';
import { NodePages } from '../../../src/app/node/node-pages.ts';
import { logInToMonitor } from '../../../src/app/pgwire/login/password-login.ts';
import { silentLogger } from '../../../src/app/sim/world.ts';
import type { HttpResponse, HttpRequestOptions } from '../../support/http-client.ts';
import { httpRequest } from '../../support/http-client.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

const RULES = `
host    all postgres 127.0.0.1/32 trust
hostssl all eve      all          reject
hostssl all cert     all          scram-sha-256 clientcert=verify-ca
hostssl all trusted  all          trust
host    all plain    all          scram-sha-256
hostssl all all      all          scram-sha-256
`;
const life = { nowMs: Date.now(), days: 9 };
const authority = await issueAuthority(life);
const own = await issueForNode(authority, ['127.0.0.1'], life);
const forClients = tls.createSecureContext({ cert: own.certificate, key: own.key });
const ca = authority.certificate;

let sql: LocalServer;
let admin: pg.Client;

beforeAll(async () => {
  sql = await startLocalServer({ rules: RULES });
  admin = new pg.Client({ host: '127.0.0.1', port: sql.port, user: 'postgres', database: 'db' });
  await admin.connect();
  for (const role of [
    "root SUPERUSER PASSWORD 'gehe\u00a0im:x'",
    "watcher PASSWORD 'x' IN ROLE pg_monitor",
    "ann PASSWORD 'x'",
    "old SUPERUSER PASSWORD 'x' VALID UNTIL '2020-01-01'",
    ...['eve', 'cert', 'trusted', 'plain'].map((name) => `${name} SUPERUSER PASSWORD 'x'`),
  ]) {
    await admin.query(`CREATE ROLE ${role.replace(/^(\w+)/, '$1 LOGIN')}`);
  }
  await admin.query('GRANT pg_monitor TO ann WITH ADMIN TRUE, INHERIT FALSE, SET FALSE');
  await admin.query("CREATE ROLE staff SUPERUSER PASSWORD 'x'");
});

afterAll(async () => {
  await admin.end();
  await sql.close();
});

const node = {
  whyNotReady: undefined,
  waitsFor: undefined,
  waitReason: undefined,
  measurePeers: () => undefined,
} as unknown as PagePorts['node'];

type Ask = Omit<HttpRequestOptions, 'port'> &
  Partial<Pick<PagePorts, 'hasCertificates' | 'isNetworkInsecure'>> & {
    /** The client's address. If omitted, the client is on the node's own machine. */
    readonly from?: string;
  };

let lastAddress = 0;
/** Returns a new remote address, which has no failed logins yet. */
const elsewhere = (): string => `10.0.0.${++lastAddress}`;

async function ask({
  from,
  hasCertificates = true,
  isNetworkInsecure = false,
  ...asked
}: Ask): Promise<HttpResponse> {
  const passwords = new PasswordStretcher(nodeClock);
  const pages = new NodePages({
    checkCatalogs: () => Promise.resolve([]),
    peerStatuses: () => Promise.resolve([]),
    node,
    status: () => ({ nodeId: 1 }) as ReturnType<PagePorts['status']>,
    log: silentLogger,
    logIn: (client) => logInToMonitor(sql.login, client, (...of) => passwords.stretch(...of)),
    isOwnName: (name) => name === 'db1.example',
    hasCertificates,
    isNetworkInsecure,
  });
  const seen = from === undefined ? {} : { address: from, isOwnMachine: false };
  const server = await serveHttp(
    { host: '127.0.0.1', port: 0, certificates: { forClients } },
    (request) => pages.answer({ ...request, ...seen }),
  );
  try {
    return await httpRequest({ path: '/status', ...asked, port: server.port });
  } finally {
    await server.close();
  }
}

describe('requests from the local machine', () => {
  it.each([
    ['/health', 200, 'alive\n'],
    ['/ready', 200, 'ready\n'],
    ['/status', 200, '{"nodeId":1}'],
    ['/other', 404, 'not found\n'],
  ])('%s needs no login', async (path, status, text) => {
    expect(await ask({ path })).toMatchObject({ status, text });
    expect(await ask({ path, ca })).toMatchObject({ status, text });
  });

  it('only GET and HEAD are allowed', async () => {
    expect(await ask({ method: 'HEAD' })).toMatchObject({ status: 200, text: '' });
    expect(await ask({ method: 'POST' })).toMatchObject({
      status: 405,
      headers: { allow: 'GET, HEAD' },
    });
  });

  it.each([
    ['localhost', 200],
    ['127.0.0.1:7480', 200],
    ['[::1]:7480', 200],
    ['DB1.example:7480', 200],
    ['evil.example', 403],
    ['127.0.0.1.evil.example:7480', 403],
  ])('a request with Host header %j gets %i', async (host, status) => {
    expect((await ask({ headers: { host } })).status).toBe(status);
  });

  it.each([
    [{ 'sec-fetch-site': 'none' }, 200],
    [{ 'sec-fetch-site': 'same-origin', origin: 'http://localhost:7480' }, 200],
    [{ 'sec-fetch-site': 'same-site' }, 403],
    [{ 'sec-fetch-site': 'cross-site' }, 403],
    [{ origin: 'http://localhost:3000' }, 403],
    [{ origin: 'https://localhost:7480' }, 403],
    [{ origin: 'null' }, 403],
  ])('a browser request with headers %j gets %i', async (headers, status) => {
    const host = 'localhost:7480';
    expect((await ask({ headers: { host, ...headers } })).status).toBe(status);
    expect((await ask({ path: '/health', headers: { host, ...headers } })).status).toBe(status);
  });
});

describe('requests from other machines', () => {
  it('/health has what the node waits for in a header, without the progress', async () => {
    Object.assign(node, { waitsFor: 'rebuilding; 1 of 2', waitReason: 'rebuilding' });
    const answer = await ask({ from: elsewhere(), path: '/health' });
    Object.assign(node, { waitsFor: undefined, waitReason: undefined });
    expect(answer).toMatchObject({
      text: 'alive; rebuilding; 1 of 2\n',
      headers: { 'quorate-waits-for': 'rebuilding' },
    });
  });

  it('/ready says why the node is not ready', async () => {
    Object.assign(node, { whyNotReady: 'this node is stopping' });
    const answer = await ask({ from: elsewhere(), path: '/ready' });
    Object.assign(node, { whyNotReady: undefined });
    expect(answer).toMatchObject({ status: 503, text: 'not ready: this node is stopping\n' });
  });

  it.each(['/health', '/ready'])('%s needs no login', async (path) => {
    const headers = { host: 'balancer.example' };
    expect((await ask({ from: elsewhere(), path, headers })).status).toBe(200);
  });

  it('a password is neither requested nor checked without TLS', async () => {
    const from = elsewhere();
    const refused = await ask({ from, auth: 'watcher:x' });
    expect(refused).toMatchObject({
      status: 403,
      text: expect.stringMatching(/: use https\n$/) as string,
    });
    expect(refused.headers['www-authenticate']).toBeUndefined();
    expect((await ask({ from, hasCertificates: false })).text).toMatch(
      /start the node with --certs DIR/,
    );
  });

  it('a password is accepted without TLS when --insecure-network is on', async () => {
    const plain = { from: elsewhere(), isNetworkInsecure: true };
    expect((await ask(plain)).headers['www-authenticate']).toMatch(/^Basic /);
    expect((await ask({ ...plain, auth: 'plain:x' })).status).toBe(200);
    expect((await ask({ ...plain, auth: 'watcher:x' })).text).toMatch(/^no rule in hba\.conf/);
  });

  it.each(['/status', '/metrics', '/other'])('%s needs a login', async (path) => {
    const answer = await ask({ from: elsewhere(), path, ca });
    expect(answer.status).toBe(401);
    expect(answer.headers['www-authenticate']).toBe('Basic realm="quorate", charset="UTF-8"');
  });

  it.each([
    ['root:gehe im:x', 200],
    ['watcher:x', 200],
    ['ann:x', 403],
    ['staff:x', 403],
    ['eve:x', 403],
    ['cert:x', 403],
    ['trusted:x', 200],
  ])('%s gets %i', async (auth, status) => {
    expect((await ask({ from: elsewhere(), ca, auth })).status).toBe(status);
  });

  it.each([
    ['watcher:y', 'the password is wrong'],
    ['trusted:', 'the password is wrong'],
    ['postgres:', 'the role has no password'],
    ['nobody:x', 'the role does not exist'],
    ['old:x', 'the password has expired'],
  ])('%s gets the generic authentication error, and the log says: %s', async (auth, reason) => {
    const from = elsewhere();
    expect(await ask({ from, ca, auth })).toMatchObject({
      status: 401,
      text: 'password authentication failed\n',
    });
    const [user] = auth.split(':');
    expect(sql.warnings.at(-1)).toMatchObject({ address: from, user, reason, tries: 1 });
  });

  it('an old password is rejected as soon as it is changed', async () => {
    const passwords = new PasswordStretcher(nodeClock);
    const logIn = (password: string): Promise<string> => {
      const client = { user: 'watcher', password, address: elsewhere(), isEncrypted: true };
      return logInToMonitor(sql.login, client, (...of) => passwords.stretch(...of));
    };
    expect(await logIn('x')).toBe('admitted');
    await admin.query("ALTER ROLE watcher PASSWORD 'z'");
    expect([await logIn('x'), await logIn('z')]).toEqual(['wrong', 'admitted']);
  });
});
