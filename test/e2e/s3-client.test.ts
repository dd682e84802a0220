/** Tests retries, proxies, addressing and credential sources of the S3 store, against mocks on the loopback address. */
import { createHash, generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { inspect } from 'node:util';
import pg from 'pg';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { issueAuthority, issueForNode } from '../../src/app/host/certificates/issue-certificate.ts';
import { isExempt } from '../../src/app/host/stores/http-routes.ts';
import { NodeBackupPorts } from '../../src/app/host/stores/node-backup-ports.ts';
import type { BackupSettings } from '../../src/app/node/config.ts';
import type { ObjectStore } from '../../base/env/object-store.ts';
import { freePort } from '../support/free-ports.ts';
import { MockS3, refuse, serve, startProxy } from '../support/mock-s3.ts';
import { NEVER, WHOLE, put, textOf } from '../support/object-store-contract.ts';
import { ProcessCluster, until } from '../support/process-cluster.ts';

const LOCATION = 's3://bucket/b';
const HOUR_MS = 3_600_000;

let dir: string;
let s3: MockS3;
let endpoint: { origin: string; port: number };
/** Stands for STS and both metadata services. */
let aws: {
  origin: string;
  port: number;
  paths: string[];
  issued: number;
  isDown: boolean;
  signature?: string | undefined;
};

function fileWith(name: string, text: string): string {
  fs.writeFileSync(path.join(dir, name), text);
  return path.join(dir, name);
}

const keysOf = (id: string): string =>
  `aws_access_key_id = ${id}\naws_secret_access_key = secret\n`;

function portsOf(settings: BackupSettings = {}, retryMs = 60_000): NodeBackupPorts {
  const usual = {
    backupS3Endpoint: endpoint.origin,
    backupS3Credentials: fileWith('keys', keysOf('FILE')),
  };
  return new NodeBackupPorts({ ...usual, ...settings }, dir, { backoffMs: 1, retryMs });
}

function stubEnv(variables: Record<string, string>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
}

function answerAsAws(
  { url = '', method }: http.IncomingMessage,
  response: http.ServerResponse,
  body: string,
): unknown {
  const action = new URLSearchParams(body).get('Action');
  aws.paths.push(action ?? url);
  if (aws.isDown) return response.writeHead(500).end();
  if (body.includes('WebIdentityToken=expired')) {
    const error =
      '<Error><Code>ExpiredTokenException</Code><Message>The token is old.</Message></Error>';
    return response.writeHead(400).end(`<ErrorResponse>${error}</ErrorResponse>`);
  }
  if (method === 'PUT') return response.end('metadata-token');
  if (url.endsWith('/security-credentials/')) return response.end('role');
  const Expiration = new Date(Date.now() + HOUR_MS).toISOString();
  const fields = { AccessKeyId: `ROLE${++aws.issued}`, SecretAccessKey: 'secret', Expiration };
  const keys = {
    accessKeyId: fields.AccessKeyId,
    secretAccessKey: 'secret',
    sessionToken: 'session',
  };
  if (url === '/v1/token') {
    return response.end(
      JSON.stringify({ accessToken: keys, refreshToken: 'next', expiresIn: 3600 }),
    );
  }
  if (url.startsWith('/federation/credentials?')) {
    return response.end(
      JSON.stringify({ roleCredentials: { ...keys, expiration: Date.parse(Expiration) } }),
    );
  }
  if (action === null) return response.end(JSON.stringify({ ...fields, Token: 'session' }));
  const xml = Object.entries({ ...fields, SessionToken: 'session' }).map(
    ([name, value]) => `<${name}>${value}</${name}>`,
  );
  return response.end(
    `<${action}Response><${action}Result><Credentials>${xml.join('')}</Credentials></${action}Result></${action}Response>`,
  );
}

beforeEach(async () => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-s3-'));
  s3 = new MockS3();
  endpoint = await serve(s3.handle);
  const { origin, port } = await serve((request, response) => {
    aws.signature = request.headers.authorization;
    void request.toArray().then((chunks) => answerAsAws(request, response, chunks.join('')));
  });
  aws = { origin, port, paths: [], issued: 0, isDown: false };
  // Whatever the machine has configured, the SDK finds only these files and reaches only the mock. These variables are
  // never restored, so that a call that outlives a failed test cannot reach a real service either.
  for (const name of Object.keys(process.env)) {
    if (/^AWS_(?!CA_BUNDLE)/.test(name)) Reflect.deleteProperty(process.env, name);
    if (/^(https?|no)_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  }
  Object.assign(process.env, {
    AWS_CONFIG_FILE: path.join(dir, 'config'),
    AWS_SHARED_CREDENTIALS_FILE: path.join(dir, 'credentials'),
    AWS_EC2_METADATA_SERVICE_ENDPOINT: origin,
    AWS_ENDPOINT_URL: origin,
    AWS_REGION: 'eu-west-1',
  });
});

afterEach(() => {
  vi.useRealTimers();
  fs.rmSync(dir, { recursive: true });
});

describe('retries', () => {
  const slowDown = (): void =>
    void (s3.intercept = (_, response) => refuse(response, 503, 'SlowDown', 'Later.'));

  it('wait out an outage, and show it meanwhile', async () => {
    const ports = portsOf();
    const heard: string[] = [];
    ports.retries.listen((location, reason) => heard.push(`${location} ${reason}`));
    slowDown();
    const writing = put(
      ports.open(LOCATION, () => true),
      'a',
    );
    await until('many attempts', () => s3.requests.length > 10);
    const reason = 'could not write "s3://bucket/b/a": the server answered SlowDown: Later.';
    expect([ports.retries.reasonAt(LOCATION), heard]).toEqual([reason, [`${LOCATION} ${reason}`]]);
    s3.intercept = ({ socket }) => s3.requests.length < 25 && socket.destroy().destroyed;
    expect(await writing).toBe(true);
    expect(ports.retries.reasonAt(LOCATION)).toBeUndefined();
  });

  it('end with an abort, when the user stops waiting, and at their limit', async () => {
    slowDown();
    const stop = new AbortController();
    const store = portsOf().open(LOCATION, () => !stop.signal.aborted);
    const calls = [store.read('a', WHOLE, stop.signal), store.read('a', WHOLE, NEVER)].map((call) =>
      call.catch(String),
    );
    await until('many attempts', () => s3.requests.length > 20);
    stop.abort('cancelled');
    expect(await Promise.all(calls)).toEqual(['cancelled', expect.stringMatching(/Later\.$/)]);

    const limited = portsOf({}, 400).open(LOCATION, () => true);
    await expect(textOf(limited, 'a')).rejects.toThrow('gave up after');
    s3.requests.length = 0;
    await expect(limited.remove('a', NEVER)).rejects.toThrow('SlowDown');
    expect(s3.requests.length).toBeLessThanOrEqual(5);
  });

  it('are brief for an endpoint that has never answered', async () => {
    const ports = portsOf({ backupS3Endpoint: `http://127.0.0.1:${await freePort()}` });
    await expect(
      put(
        ports.open(LOCATION, () => true),
        'a',
      ),
    ).rejects.toThrow(/\(ECONNREFUSED\)$/);
  });

  it('wait for a new endpoint that resets its connections', async () => {
    s3.intercept = ({ socket }) => s3.requests.length < 10 && socket.destroy().destroyed;
    expect(
      await put(
        portsOf().open(LOCATION, () => true),
        'a',
      ),
    ).toBe(true);
  });

  it.for([
    [206, 'etag'],
    [200, 'etag'],
    [206, 'last-modified'],
  ] as const)(
    'resume a download with status %i, unless the %s has changed',
    async ([status, header]) => {
      const versions = [randomBytes(1000), randomBytes(1000)];
      const firsts: number[] = [];
      s3.intercept = ({ headers, socket }, response) => {
        const version = firsts.length < 2 ? 0 : 1;
        const [first = 0, last = 0] = headers.range!.match(/\d+/g)!.map(Number);
        firsts.push(first);
        const part =
          status === 200 ? versions[version]! : versions[version]!.subarray(first, last + 1);
        const range = `bytes ${first}-${last}/1000`;
        response.writeHead(status, {
          [header]: `"${version}"`,
          'content-length': part.length,
          'content-range': range,
        });
        const count = 100 + (status === 200 ? first : 0);
        if (count >= part.length) response.end(part);
        else response.write(part.subarray(0, count), () => socket.end());
        return true;
      };
      const content = await portsOf().open(LOCATION).read('a', { offset: 50, length: 650 }, NEVER);
      expect(content).toEqual(versions[1]!.subarray(50, 700));
      expect(firsts.slice(0, 10)).toEqual([50, 150, 250, 50, 150, 250, 350, 450, 550, 650]);
    },
  );
});

it.for([
  [403, 'AccessDenied', 'Denied by a bucket policy.', 'must allow listing'],
  [403, 'SecondLevelDomainForbidden', 'Use the host name.', '--backup-s3-addressing virtual'],
  [403, 'InvalidAccessKeyId', 'No such key.', '--backup-s3-credentials'],
  [301, 'PermanentRedirect', 'Use another endpoint.', '--backup-s3-region'],
] as const)("shows the server's reason for %i %s", async ([status, code, message, hint]) => {
  s3.intercept = (_, response) => refuse(response, status, code, `${message}\n FILE`);
  await expect(
    put(
      portsOf().open(LOCATION, () => true),
      'a',
    ),
  ).rejects.toMatchObject({
    message: expect.stringContaining(`(${code}: ${message}  ***)`),
    hint: expect.stringContaining(hint),
  });
  expect(s3.requests).toHaveLength(1);
});

describe('proxies', () => {
  /** Returns a server's certificate and key, from a CA of its own. */
  async function tlsFor(host: string): Promise<{ cert: string; key: string; authority: string }> {
    const lifetime = { nowMs: Date.now(), days: 1 };
    const authority = await issueAuthority(lifetime);
    const { certificate: cert, key } = await issueForNode(authority, [host], lifetime);
    return { cert, key, authority: authority.certificate };
  }

  /** Has the effect of `NODE_EXTRA_CA_CERTS`, which Node.js reads only at its start. */
  function trustInProcess(authority: string): void {
    const before = getCACertificates();
    setDefaultCACertificates([authority]);
    onTestFinished(() => setDefaultCACertificates(before));
  }

  function throughProxy(backupS3Endpoint: string, authority: string): ObjectStore {
    const backupS3Ca = fileWith('ca', authority);
    return portsOf({ backupS3Endpoint, backupS3Proxy: 'env', backupS3Ca }).open(
      LOCATION,
      () => true,
    );
  }

  it('forward plain requests, which can name the bucket in the host', async () => {
    const proxy = await startProxy(endpoint.port);
    const ports = portsOf({
      backupS3Endpoint: 'http://s3.invalid:9000',
      backupS3Proxy: proxy.origin,
      backupS3Addressing: 'virtual',
    });
    await put(ports.open(LOCATION), 'a', 'text');
    expect(await textOf(ports.open(LOCATION), 'a')).toBe('text');
    expect(s3.requests.at(-1)?.headers.host).toBe('bucket.s3.invalid:9000');
    await ports.open(LOCATION).list('', NEVER)[Symbol.asyncIterator]().next();
    await ports.open('s3://with.dot').remove('a', NEVER);
    expect(proxy.seen.slice(2)).toEqual([
      'GET http://bucket.s3.invalid:9000/b/a',
      expect.stringMatching(/^GET http:\/\/bucket\.s3\.invalid:9000\/\?list-type=2.*prefix=b%2F$/),
      'DELETE http://s3.invalid:9000/with.dot/a',
    ]);
  });

  it.for([
    ['http', 'http'],
    ['http', 'https'],
    ['https', 'http'],
    ['https', 'https'],
  ])('carry %s over %s with a login', async ([protocol, proxyProtocol]) => {
    const [forServer, forProxy] = [await tlsFor('s3.invalid'), await tlsFor('127.0.0.1')];
    const { port } = await serve(s3.handle, protocol === 'https' ? forServer : undefined);
    const proxy = await startProxy(port, proxyProtocol === 'https' ? forProxy : undefined);
    trustInProcess(forProxy.authority);
    const open = (): ObjectStore => throughProxy(`${protocol}://s3.invalid`, forServer.authority);
    proxy.login = 'me:p@ss%';
    const url = proxy.origin.replace('//', '//me:p%40ss%@');
    stubEnv({ [`${protocol}_proxy`.toUpperCase()]: url });
    const store = open();
    expect([await put(store, 'a', 'text'), await textOf(store, 'a')]).toEqual([true, 'text']);
    if (protocol === 'https') {
      expect(proxy.seen).toEqual(['CONNECT s3.invalid:443']);
      expect(s3.requests[0]?.headers['proxy-authorization']).toBeUndefined();
    } else expect(proxy.seen[1]).toBe('PUT http://s3.invalid/bucket/b/a');

    proxy.login = 'me:changed';
    proxy.seen.length = 0;
    const error: unknown = await put(open(), 'a').catch((thrown: unknown) => thrown);
    expect(String(error)).toMatch(/the proxy (refused|requires) .*407\)$/);
    expect(inspect(error)).not.toMatch(new RegExp(`p@ss|p%40ss|${btoa('me:p@ss%')}`));
    expect(proxy.seen).toHaveLength(1);
  });

  it.for([
    ['s3.invalid', 'other.invalid'],
    ['127.0.0.2', '127.0.0.1'],
    ['::1', '127.0.0.1'],
  ])('do not hide that the certificate of %s is not for %s', async ([host = '', other]) => {
    const tls = await tlsFor(host);
    const proxy = await startProxy((await serve(s3.handle, tls)).port);
    stubEnv({ HTTPS_PROXY: proxy.origin });
    const at = (name?: string): ObjectStore =>
      throughProxy(`https://${name}:${endpoint.port}`, tls.authority);
    expect(await put(at(host === '::1' ? '[::1]' : host), 'a')).toBe(true);
    await expect(put(at(other), 'a')).rejects.toThrow('not trusted');
  });

  it.for(['http', 'https'])('get no request for %s if they are not trusted', async (protocol) => {
    const tls = await tlsFor('127.0.0.1');
    const proxy = await startProxy(endpoint.port, tls);
    stubEnv({ [`${protocol}_proxy`]: proxy.origin });
    const store = throughProxy(`${protocol}://127.0.0.1:${endpoint.port}`, tls.authority);
    await expect(put(store, 'a')).rejects.toMatchObject({
      message: expect.stringContaining('not trusted'),
      hint: expect.stringContaining('NODE_EXTRA_CA_CERTS'),
    });
    expect([proxy.seen, s3.requests]).toEqual([[], []]);
  });

  it.for(['http', 'https'])('are not bypassed for %s when they are down', async (protocol) => {
    const tls = await tlsFor('127.0.0.1');
    const { origin } = await serve(s3.handle, protocol === 'https' ? tls : undefined);
    stubEnv({ [`${protocol}_proxy`]: `127.0.0.1:${await freePort()}` });
    await expect(put(throughProxy(origin, tls.authority), 'a')).rejects.toThrow('ECONNREFUSED');
    expect(s3.requests).toEqual([]);
  });

  it.for(['', 'HTTP/1.1 503 Later\r\n\r\n'])(
    'are waited for while they answer CONNECT with %j',
    async (reply) => {
      const { origin, server } = await serve(s3.handle);
      const tls = await tlsFor('s3.invalid');
      const { port } = await serve(s3.handle, tls);
      let refusals = 0;
      let hasServed = false;
      server.on('connect', (_, client) => {
        client.on('error', () => undefined);
        if (hasServed && refusals < 10) {
          refusals++;
          return void client.end(reply);
        }
        hasServed = true;
        client.write('HTTP/1.1 200 OK\r\n\r\n');
        client
          .pipe(net.connect(port, '127.0.0.1').on('error', () => client.destroy()))
          .pipe(client);
      });
      s3.intercept = (_, response) => !response.setHeader('connection', 'close');
      stubEnv({ HTTPS_PROXY: origin });
      expect(await put(throughProxy('https://s3.invalid', tls.authority), 'a')).toBe(true);
      expect(refusals).toBe(10);
    },
  );

  it.for(['200 OK', '407 Login'])(
    'keep no connection of a request that fails after the answer %s',
    async (status) => {
      const { origin, server } = await serve(s3.handle);
      stubEnv({ HTTPS_PROXY: origin });
      const stop = new AbortController();
      const store = throughProxy('https://s3.invalid', (await tlsFor('s3.invalid')).authority);
      const failure = store.remove('a', stop.signal).catch(String);
      const [, client] = (await once(server, 'connect')) as [unknown, net.Socket];
      onTestFinished(() => void client.destroy());
      // The request is cancelled during its TLS handshake.
      client.on('data', () => stop.abort('cancelled')).write(`HTTP/1.1 ${status}\r\n\r\n`);
      await until('the end of the connection', () => client.readableEnded);
      expect(await failure).toMatch(status === '200 OK' ? 'cancelled' : 'HTTP 407');
    },
  );

  it('are used only if the flag says so, and not for hosts in NO_PROXY', async () => {
    const proxy = await startProxy(endpoint.port);
    const remove = (backupS3Proxy?: string): Promise<void> =>
      portsOf({ backupS3Proxy }).open(LOCATION).remove('a', NEVER);
    stubEnv({ HTTP_PROXY: proxy.origin.slice('http://'.length) });
    await remove();
    expect(proxy.seen).toHaveLength(0);
    await remove('env');
    stubEnv({ NO_PROXY: '127.0.0.0/8' });
    await remove('env');
    await remove(proxy.origin);
    expect(proxy.seen).toHaveLength(1);
    stubEnv({ NO_PROXY: '', http_proxy: 'socks5://me:hunter2@127.0.0.1' });
    await expect(remove('env')).rejects.toThrow(/^(?!.*hunter2).*HTTP_PROXY is not/);
  });

  it.for([
    [
      'https://a.example.com',
      '* example.com .example.com *.example.com A.example.com:443',
      'ample.com example.com:80 b.a.example.com .',
    ],
    [
      'http://10.1.2.3:9000',
      '10.1.2.3 10.0.0.0/8 10.1.2.3:9000',
      '2.3 10.2.0.0/16 10.0.0.0/99 ::/0',
    ],
    ['http://[fd00::1]', 'fd00::1 [fd00:0::1]:80 fd00::/8', '[fd00::1]:81 fe00::/8 0.0.0.0/0'],
  ])('are skipped for %s by the right entries', ([url = '', matching = '', others = '']) => {
    for (const entry of matching.split(' '))
      expect(isExempt(new URL(url), `other, ${entry}`), entry).toBe(true);
    expect(isExempt(new URL(url), others)).toBe(false);
  });
});

describe('credentials of the AWS SDK', () => {
  const awsStore = (settings: BackupSettings = {}): ObjectStore =>
    portsOf({ backupS3CredentialSource: 'aws', ...settings }).open(LOCATION, () => true);
  const keyOf = (store: ObjectStore): Promise<unknown> =>
    store.remove('a', NEVER).then(() => s3.lastKey);
  const webIdentity = (): Record<string, string> => ({
    AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('token', 'jwt'),
    AWS_ROLE_ARN: 'arn:aws:iam::1:role/backup',
  });

  it('are not used by default, except for the keys in the environment if there is no file', async () => {
    const withoutFile = (): ObjectStore =>
      portsOf({ backupS3Credentials: undefined }).open(LOCATION);
    fileWith('credentials', `[default]\n${keysOf('PROFILE')}`);
    stubEnv({ ...webIdentity(), AWS_ACCESS_KEY_ID: 'ENV' });
    expect(withoutFile).toThrow('AWS_SECRET_ACCESS_KEY is not set');
    stubEnv({ AWS_SECRET_ACCESS_KEY: 'secret', AWS_SESSION_TOKEN: 'two\nlines' });
    expect(withoutFile).toThrow(/AWS_SESSION_TOKEN has a character that is not printable ASCII$/);
    stubEnv({ AWS_SESSION_TOKEN: 'session' });
    expect(await keyOf(withoutFile())).toBe('ENV');
    expect(s3.requests[0]?.headers['x-amz-security-token']).toBe('session');
    expect(await keyOf(portsOf().open(LOCATION))).toBe('FILE');
    expect([await keyOf(awsStore()), aws.paths]).toEqual(['ENV', []]);
  });

  it('come from a profile, which is read again when the server rejects them', async () => {
    stubEnv({ AWS_PROFILE: 'backup' });
    fileWith('credentials', `[default]\n${keysOf('DEFAULT')}[backup]\n${keysOf('OLD')}`);
    const store = awsStore();
    expect(await keyOf(store)).toBe('OLD');
    s3.intercept = (_, response) =>
      s3.lastKey === 'OLD' && refuse(response, 403, 'InvalidAccessKeyId');
    await expect(keyOf(store)).rejects.toMatchObject({ code: 'store_denied' });
    fileWith('credentials', `[backup]\n${keysOf('NEW')}`);
    expect(await keyOf(store)).toBe('NEW');
  });

  it.for([
    ['AssumeRoleWithWebIdentity', webIdentity],
    [
      'AssumeRole',
      () => {
        fileWith(
          'config',
          `[default]\nrole_arn = arn:aws:iam::1:role/backup\nsource_profile = base\n[profile base]\n${keysOf('BASE')}`,
        );
        return {};
      },
    ],
    [
      '/federation/credentials?role_name=backup&account_id=1',
      () => {
        fileWith(
          'config',
          `[default]\nsso_start_url = ${aws.origin}\nsso_region = eu-west-1\nsso_account_id = 1\nsso_role_name = backup`,
        );
        fs.mkdirSync(path.join(dir, '.aws/sso/cache'), { recursive: true });
        const token = { accessToken: 'sso', expiresAt: new Date(Date.now() + 8 * HOUR_MS) };
        fileWith(
          `.aws/sso/cache/${createHash('sha1').update(aws.origin).digest('hex')}.json`,
          JSON.stringify(token),
        );
        return { HOME: dir };
      },
    ],
    [
      '/v1/token',
      () => {
        fileWith('config', '[default]\nlogin_session = backup');
        const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
        const keys = { accessKeyId: 'EXPIRED', secretAccessKey: 'secret', sessionToken: 'old' };
        const token = {
          accessToken: { ...keys, accountId: '1', expiresAt: new Date(0) },
          clientId: 'client',
          refreshToken: 'first',
          dpopKey: privateKey.export({ type: 'sec1', format: 'pem' }),
        };
        fileWith(
          `${createHash('sha256').update('backup').digest('hex')}.json`,
          JSON.stringify(token),
        );
        return { AWS_LOGIN_CACHE_DIRECTORY: dir };
      },
    ],
    ['/container', () => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.origin}/container` })],
    ['/latest/meta-data/iam/security-credentials/role', () => ({})],
  ] as const)('come from %s, and are renewed before they expire', async ([source, configure]) => {
    stubEnv(configure());
    const store = awsStore();
    expect(await Promise.all([keyOf(store), keyOf(store)])).toEqual(['ROLE1', 'ROLE1']);
    expect(s3.requests[0]?.headers['x-amz-security-token']).toBe('session');
    expect([aws.paths.at(-1), aws.issued]).toEqual([source, 1]);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + HOUR_MS - 60_000 });
    await until('the renewal', async () => (await keyOf(store)) === 'ROLE2');
  });

  it('outlast an outage of their source, but fail at once if there is none', async () => {
    aws.isDown = true;
    await expect(keyOf(awsStore())).rejects.toMatchObject({ code: 'store_denied' });
    aws.isDown = false;
    const store = awsStore();
    await keyOf(store);
    aws.isDown = true;
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + HOUR_MS - 60_000 });
    expect(await keyOf(store)).toBe('ROLE1');
    vi.setSystemTime(Date.now() + HOUR_MS);
    // S3 accepts the keys of an instance for some time after their expiry.
    expect([await keyOf(store), await keyOf(store)]).toEqual(['ROLE1', 'ROLE1']);
    s3.intercept = (_, response) => s3.lastKey === 'ROLE1' && refuse(response, 400, 'ExpiredToken');
    const late = keyOf(store);
    await until('many attempts', () => aws.paths.length > 30);
    aws.isDown = false;
    expect(await late).toBe('ROLE2');
  });

  it('keep the identity of a profile whose process fails', async () => {
    const issue = (AccessKeyId: string): string => {
      const Expiration = new Date(Date.now() + HOUR_MS).toISOString();
      const fields = { Version: 1, AccessKeyId, SecretAccessKey: 'secret', Expiration };
      return fileWith('issued', JSON.stringify(fields));
    };
    const profile = `[default]\ncredential_process = cat ${path.join(dir, 'issued')}`;
    fileWith('config', profile);
    const store = awsStore();
    await expect(keyOf(store)).rejects.toMatchObject({ code: 'store_denied' });
    issue('FIRST');
    expect(await keyOf(store)).toBe('FIRST');
    fileWith('config', '');
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * HOUR_MS });
    expect(await keyOf(store)).toBe('FIRST');
    fileWith('config', profile);
    issue('SECOND');
    await until('the renewal', async () => (await keyOf(store)) === 'SECOND');
    expect(aws.paths).toEqual([]);
  });

  it('keep the role of the instance when a profile appears', async () => {
    const store = awsStore();
    await keyOf(store);
    fileWith('credentials', `[default]\n${keysOf('PROFILE')}`);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * HOUR_MS });
    expect(await keyOf(store)).toBe('ROLE2');
  });

  it.for([
    ['eu-central-1', '', ''],
    ['eu-west-1', 'eu-west-1', ''],
    ['eu-north-1', '', 'region = eu-north-1'],
  ])('are requested from STS in %s', async ([region, AWS_REGION = '', setting]) => {
    stubEnv({ AWS_REGION });
    const role = `role_arn = arn:aws:iam::1:role/backup\nsource_profile = base\n${setting}`;
    fileWith('config', `[default]\n${role}\n[profile base]\n${keysOf('BASE')}`);
    await keyOf(awsStore({ backupS3Region: 'eu-central-1' }));
    expect(aws.signature).toContain(`/${region}/sts/`);
  });

  it('report why STS has refused them, and are not replaced by the role of the instance', async () => {
    stubEnv(webIdentity());
    fileWith('token', 'expired');
    await expect(keyOf(awsStore())).rejects.toThrow('The token is old.');
    expect(aws.issued).toBe(0);
  });

  it('do not use the proxy of NODE_USE_ENV_PROXY, for a metadata service or for S3', async () => {
    const proxy = await startProxy(aws.port);
    onTestFinished(http.setGlobalProxyFromEnv({ http_proxy: proxy.origin }));
    expect([await keyOf(awsStore()), proxy.seen]).toEqual(['ROLE1', []]);
  });

  it('use the proxy for STS, but not for a metadata service', async () => {
    const proxy = await startProxy(aws.port);
    const settings = { backupS3Proxy: proxy.origin };
    stubEnv({ NO_PROXY: `127.0.0.1:${endpoint.port}` });
    expect([await keyOf(awsStore(settings)), proxy.seen]).toEqual(['ROLE1', []]);
    stubEnv(webIdentity());
    expect([await keyOf(awsStore(settings)), proxy.seen]).toEqual([
      'ROLE2',
      [`POST ${aws.origin}/`],
    ]);
    const token = `web_identity_token_file = ${path.join(dir, 'token')}`;
    fileWith('config', `[default]\nrole_arn = arn:aws:iam::1:role/backup\n${token}`);
    expect([await keyOf(awsStore(settings)), proxy.seen.length]).toEqual(['ROLE3', 2]);
  });
});

it("lets a node's statements wait for S3, visibly and until they are cancelled", async () => {
  const flags = ['--backup-s3-endpoint', endpoint.origin, '--backup-s3-credential-source', 'aws'];
  const cluster = await ProcessCluster.start({ nodes: 1, flags });
  onTestFinished(() => cluster.stop());
  const observer = await cluster.connect(1);
  const client = new pg.Client(`postgres://quorate@127.0.0.1:${cluster.first.sqlPort}/postgres`);
  await client.on('error', () => undefined).connect();
  const { rows } = await client.query('SELECT pg_backend_pid() AS pid');
  await client.query('CREATE TABLE t AS SELECT 1 AS n');
  expect(aws.paths).toEqual([]);

  const duringOutage = async (statement: string, end: () => unknown): Promise<unknown> => {
    s3.intercept = ({ url }, response) =>
      url!.includes('/data/') && refuse(response, 503, 'SlowDown');
    const running = client.query(statement).then(({ command }) => command, String);
    expect(await once(client, 'notice')).toMatchObject([
      { message: expect.stringMatching(/SlowDown; retrying$/) },
    ]);
    const [jobs] = await observer.query('SHOW BACKUP JOBS');
    expect(jobs?.rows.filter(([, , state]) => state === 'retrying').join()).toContain('SlowDown');
    await end();
    return running;
  };
  const recover = (): void => void (s3.intercept = () => false);
  const cancel = (): Promise<unknown> => observer.query(`SELECT pg_cancel_backend(${rows[0].pid})`);
  expect(await duringOutage(`BACKUP TO '${LOCATION}'`, recover)).toBe('BACKUP');
  const restore = `RESTORE TABLE t AS copy FROM '${LOCATION}'`;
  expect(await duringOutage(restore, cancel)).toMatch(/canceling statement/);
  expect(await duringOutage(restore, recover)).toBe('RESTORE');
  expect(await duringOutage("BACKUP TO 's3://bucket/other'", cancel)).toMatch(
    /canceling statement/,
  );
  expect(s3.lastKey).toBe('ROLE1');
});
