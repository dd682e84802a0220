/** Tests the S3 store against a real MinIO. A relay in front of the server injects faults. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
  vi,
} from 'vitest';
import { issueAuthority, issueForNode } from '../../src/app/host/certificates/issue-certificate.ts';
import { NodeBackupPorts } from '../../src/app/host/stores/node-backup-ports.ts';
import type { BackupSettings } from '../../src/app/node/config.ts';
import type { ObjectStore } from '../../base/env/object-store.ts';
import { freePort } from '../support/free-ports.ts';
import { MINIO_PASSWORD, MINIO_USER, Minio, wantsMinio } from '../support/minio.ts';
import {
  NEVER,
  WHOLE,
  namesIn,
  objectStoreContract,
  put,
  textOf,
} from '../support/object-store-contract.ts';

type Handler = (request: http.IncomingMessage, response: http.ServerResponse) => void;

let minio: Minio;
let location: string;
let store: ObjectStore;

function portsOf(settings: BackupSettings = {}, idleMs = 60_000): NodeBackupPorts {
  const usual = { backupS3Endpoint: minio.endpoint, backupS3Credentials: minio.credentialsFile };
  return new NodeBackupPorts({ ...usual, ...settings }, '.', { idleMs, backoffMs: 1 });
}

function fileWith(text: string): string {
  const file = path.join(path.dirname(minio.credentialsFile), randomUUID());
  fs.writeFileSync(file, text);
  return file;
}

function toMinio(
  { method, url, headers }: http.IncomingMessage,
  onReply: (reply: http.IncomingMessage) => void,
): http.ClientRequest {
  const target = { host: '127.0.0.1', port: minio.port, method, path: url, headers, agent: false };
  return http.request(target, onReply).on('error', () => undefined);
}

const forward: Handler = (request, response) => {
  request.pipe(
    toMinio(request, (reply) => reply.pipe(response.writeHead(reply.statusCode!, reply.headers))),
  );
};

function answer(status: number, code: string, message = ''): Handler {
  const body = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  return (request, response) =>
    request.resume().on('end', () => response.writeHead(status).end(body));
}

async function listen(server: http.Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** Opens the location through a relay. The handlers take the first requests, and later ones are forwarded. */
async function relayed(handlers: Handler[], idleMs?: number): Promise<ObjectStore> {
  const port = await listen(http.createServer((...both) => (handlers.shift() ?? forward)(...both)));
  return portsOf({ backupS3Endpoint: `http://127.0.0.1:${port}` }, idleMs).open(location);
}

const always = (handler: Handler): Handler[] => Array.from({ length: 2000 }, () => handler);

async function expectFailure(
  work: Promise<unknown>,
  code: string,
  text: string | RegExp,
): Promise<void> {
  await expect(work).rejects.toMatchObject({ code, message: expect.stringMatching(text) });
}

describe.runIf(wantsMinio())('the S3 store', () => {
  beforeAll(async () => {
    minio = await Minio.start();
  });
  afterAll(() => minio.stop());
  beforeEach(() => {
    location = `s3://backups/${randomUUID()}`;
    store = portsOf().open(location);
  });
  afterEach(() => void vi.useRealTimers());

  describe('the contract', () => {
    objectStoreContract('s3://backups/', portsOf);
  });

  it('lists several pages at the root of a bucket, without foreign keys', async () => {
    await minio.request('PUT', 'paged');
    const names = Array.from({ length: 1010 }, (_, i) => `n${1000 + i}`);
    const waiting = [...names, 'a%20b%01%26', 'n2000%C3%A4'];
    const upload = async (): Promise<void> => {
      while (waiting.length > 0)
        expect((await minio.request('PUT', `paged/${waiting.pop()}`)).ok).toBe(true);
    };
    await Promise.all(Array.from({ length: 8 }, upload));
    expect(await namesIn(portsOf().open('s3://paged'))).toEqual(names);
  });

  it('reports a missing bucket', async () => {
    const missing = portsOf().open('s3://missing/x');
    const calls = [
      put(missing, 'a'),
      textOf(missing, 'a'),
      namesIn(missing),
      missing.remove('a', NEVER),
    ];
    await Promise.all(
      calls.map((call) => expectFailure(call, 'bad_location', 'the bucket does not exist')),
    );
  });

  it('reports wrong credentials, and rereads their file', async () => {
    const file = fileWith(`aws_access_key_id=${MINIO_USER}\naws_secret_access_key=wrong`);
    const rotated = portsOf({ backupS3Credentials: file }).open(location);
    await expectFailure(put(rotated, 'a'), 'store_denied', 'rejected the credentials');
    fs.rmSync(file);
    await expectFailure(put(rotated, 'a'), 'store_denied', 'the file does not exist');
    fs.copyFileSync(minio.credentialsFile, file);
    expect(await put(rotated, 'a')).toBe(true);
  });

  it('reports clock skew', async () => {
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 3_600_000 });
    await expectFailure(put(store, 'a'), 'store_denied', 'clock');
  });

  it('reports a full bucket', async () => {
    await minio.request('PUT', 'small');
    const quota = JSON.stringify({ quota: 1000, size: 1000, quotatype: 'hard' });
    const set = await minio.request('PUT', 'minio/admin/v3/set-bucket-quota?bucket=small', quota);
    expect(set).toEqual({ ok: true, text: '' });
    const small = portsOf().open('s3://small');
    for (const size of [2000, 32 << 20]) {
      await expectFailure(small.create('a', [Buffer.alloc(size)], NEVER), 'store_full', 'is full');
    }
  });

  it('reports a server that is down', async () => {
    const down = portsOf({ backupS3Endpoint: `http://127.0.0.1:${await freePort()}` });
    await expectFailure(put(down.open(location), 'a'), 'store_unavailable', 'ECONNREFUSED');
  });

  it('trusts a private authority only if it is configured', async () => {
    const lifetime = { nowMs: Date.now(), days: 1 };
    const authority = await issueAuthority(lifetime);
    const { certificate: cert, key } = await issueForNode(authority, ['127.0.0.1'], lifetime);
    const backupS3Endpoint = `https://127.0.0.1:${await listen(https.createServer({ cert, key }, forward))}`;
    const untrusting = portsOf({ backupS3Endpoint }).open(location);
    await expectFailure(put(untrusting, 'a'), 'store_unavailable', 'not trusted');
    const backupS3Ca = fileWith(authority.certificate);
    expect(await put(portsOf({ backupS3Endpoint, backupS3Ca }).open(location), 'a')).toBe(true);
  });

  it('retries transient errors, but not forever, and shows no credentials', async () => {
    const conflict = answer(409, 'ConditionalRequestConflict');
    const reset: Handler = ({ socket }) => void socket.destroy();
    expect(await put(await relayed([reset, answer(503, 'SlowDown'), forward, conflict]), 'a')).toBe(
      true,
    );
    const failing = always(answer(500, 'InternalError', `bad ${MINIO_PASSWORD}`));
    await expectFailure(textOf(await relayed(failing), 'a'), 'store_unavailable', /bad \*\*\*$/);
    expect(failing).toHaveLength(2000 - 5);
  });

  it('returns false after a lost reply, or if another writer was faster', async () => {
    const loseReply: Handler = (request) =>
      request.pipe(toMinio(request, () => request.socket.destroy()));
    expect(await put(await relayed([forward, loseReply]), 'a', 'first')).toBe(false);
    expect(await put(await relayed([answer(404, 'NoSuchKey')]), 'a', 'second')).toBe(false);
    expect(await textOf(store, 'a')).toBe('first');
  });

  it('works with a server that ignores or refuses conditions and ranges', async () => {
    expect(await put(await relayed([forward, answer(501, 'NotImplemented')]), 'a', '0123')).toBe(
      true,
    );
    const ignoring = await relayed(
      always((request, response) => {
        delete request.headers.range;
        (request.method === 'PUT' ? answer(200, '') : forward)(request, response);
      }),
    );
    expect(await put(ignoring, 'a')).toBe(false);
    expect(await textOf(ignoring, 'a', { offset: 1, length: 2 })).toBe('12');
    expect(await textOf(ignoring, 'a', { offset: 9, length: 2 })).toBe('');
  });

  it('sends an upload again if it is corrupted, and a read if it is cut short', async () => {
    const corrupt: Handler = (request, response) => {
      request.resume();
      toMinio(request, (reply) => reply.pipe(response.writeHead(reply.statusCode!))).end('wrong');
    };
    const cut: Handler = ({ socket }, response) => {
      response.writeHead(200, { 'content-length': 5 }).write('ri', () => socket.destroy());
    };
    expect(await put(await relayed([forward, corrupt]), 'a', 'right')).toBe(true);
    expect(await textOf(await relayed([cut]), 'a')).toBe('right');
  });

  it('does not follow a redirect, or believe a 404 that is not from S3', async () => {
    await put(store, 'a');
    const redirect: Handler = ({ url }, response) =>
      response.writeHead(307, { location: `${minio.endpoint}${url}` }).end();
    await expectFailure(textOf(await relayed([redirect]), 'a'), 'not_configured', 'redirects');
    await expectFailure(textOf(await relayed([answer(404, '')]), 'a'), 'store_unavailable', '404');
  });

  const more = '<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>';
  it.each([
    ['invalid', '<html>Welcome</html>'],
    ['invalid', '<ListBucketResult><IsTruncated>false</IsTruncated>'],
    ['invalid', '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'],
    ['does not end', `<ListBucketResult>${more}</ListBucketResult>`],
    [
      'order',
      `<ListBucketResult>${more}<Contents><Key>a</Key><Size>1</Size></Contents></ListBucketResult>`,
    ],
  ])('refuses a broken listing: %s', async (text, body) => {
    location = 's3://backups';
    const broken = await relayed(always((_, response) => response.end(body)));
    await expectFailure(namesIn(broken), 'store_unavailable', text);
  });

  it('times out on a server that stalls, and can be aborted before', async () => {
    const stall: Handler = () => undefined;
    const stallInBody: Handler = (_, response) => void response.writeHead(200).write('a');
    const stalled = await relayed(always(stallInBody), 50);
    await expectFailure(textOf(stalled, 'a'), 'store_unavailable', /did not respond|too slow/);
    const unread = await relayed(
      always((...both) => (both[0].method === 'GET' ? answer(404, 'NoSuchKey') : stall)(...both)),
      50,
    );
    await expectFailure(
      unread.create('a', [Buffer.alloc(32 << 20)], NEVER),
      'store_unavailable',
      /did not respond|too slow/,
    );
    const controller = new AbortController();
    const aborting = await relayed([() => controller.abort(new Error('cancelled'))]);
    await expect(aborting.read('a', WHOLE, controller.signal)).rejects.toThrow(/^cancelled$/);
  });
});
