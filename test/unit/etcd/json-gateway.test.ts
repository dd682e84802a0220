/** Tests the JSON gateway: etcd's spelling, streams, errors, and the refusal of browsers. */
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import pg from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { EtcdError } from '../../../src/app/etcd/etcd-error.ts';
import { WireServer } from '../../support/etcd-wire.ts';
import { until } from '../../support/process-cluster.ts';

const header = { revision: 5 };
const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
let wire: WireServer;

beforeAll(async () => {
  wire = await WireServer.start();
});

afterAll(async () => {
  agent.destroy();
  await wire.close();
  expect(wire.errors).toEqual([]);
});

function open(path: string, options: http.RequestOptions = {}): http.ClientRequest {
  return http.request({
    host: '127.0.0.1',
    port: wire.server.port,
    path,
    method: 'POST',
    agent,
    ...options,
  });
}

async function post(
  path: string,
  body = '',
  options: http.RequestOptions = {},
): Promise<[number, string]> {
  const [response] = (await once(open(path, options).end(body), 'response')) as [
    http.IncomingMessage,
  ];
  const withoutIds = (await text(response)).replaceAll(
    /"cluster_id":"\d+","member_id":"7",|,"raft_term":"1"/g,
    '',
  );
  return [response.statusCode ?? 0, withoutIds];
}

it.each(['/v3/lease/grant', '/v3beta/lease/grant', '/v3alpha/kv/lease/grant?a=b'])(
  'serves %s',
  async (path) => {
    wire.handlers = { leaseGrant: ({ id, ttl }) => ({ header, id, ttl }) };
    expect(
      await post(
        path,
        '{"ID": 9223372036854775807, "TTL":"5", "other":"1234567890123456789\\"{"}\n',
      ),
    ).toEqual([200, '{"header":{"revision":"5"},"ID":"9223372036854775807","TTL":"5"}']);
  },
);

it('accepts both spellings of names and enums, and omits default values', async () => {
  const requests: unknown[] = [];
  wire.handlers = {
    txn: (request) => {
      requests.push(request);
      return { header, succeeded: false, responses: [{ responsePut: { header } }] };
    },
  };
  const compare = [{ target: 'MOD', result: 2, mod_revision: 0, rangeEnd: 'AA==' }];
  expect(await post('/v3/kv/txn', JSON.stringify({ compare, success: null }))).toEqual([
    200,
    '{"header":{"revision":"5"},"responses":[{"response_put":{"header":{"revision":"5"}}}]}',
  ]);
  expect(requests).toMatchObject([
    {
      compare: [{ target: 'MOD', result: 'LESS', modRevision: 0, rangeEnd: Buffer.of(0) }],
      success: [],
    },
  ]);
});

it.each([
  ['/v3/kv/put', '{"key":"a"}', 400, 'Base64'],
  ['/v3/kv/put', '{"lease":1.5}', 400, '64-bit integer'],
  ['/v3/kv/put', '{"lease":"9223372036854775808"}', 400, '64-bit integer'],
  ['/v3/kv/put', '{"key"', 400, 'truncated'],
  ['/v3/kv/put', '[]', 400, 'not a JSON object'],
  ['/v3/kv/put', `{"key":"${'a'.repeat(4 << 20)}"}`, 400, 'request is too large'],
  ['/v3/kv/txn', '{"success":[{"request_txn":'.repeat(100), 400, 'too many operations'],
  ['/v3/kv/put', `{"other":${'['.repeat(100_000)}`, 400, 'too many operations'],
  ['/v3/auth/authenticate', '{"password":secret}', 400, 'not valid JSON"'],
  ['/v3/maintenance/snapshot', '', 501, 'BACKUP'],
  ['/v2/keys/a', '', 501, 'version 3'],
  ['/v3/nothing', '', 404, 'not part of'],
])('refuses request %#', async (path, body, status, message) => {
  expect(await post(path, body)).toEqual([status, expect.stringContaining(message)]);
});

it('streams a response for each request, and ends with the error', async () => {
  wire.handlers = {
    leaseKeepAlive: (responses) => ({
      onRequest: ({ id }) =>
        Promise.resolve().then(() => void responses.send({ header, id, ttl: 0 })),
      onEnd: () => responses.end(new EtcdError('UNAVAILABLE', 'gone')),
    }),
  };
  expect(await post('/v3/lease/keepalive', '{"ID":1} {"ID":2}')).toEqual([
    200,
    '{"result":{"header":{"revision":"5"},"ID":"1"}}\n{"result":{"header":{"revision":"5"},"ID":"2"}}\n' +
      '{"error":{"grpc_code":14,"http_code":503,"message":"gone","http_status":"Service Unavailable"}}\n',
  ]);
});

it('holds back a watch until the client reads, and cancels it when the client disconnects', async () => {
  let drained: Promise<void> | undefined;
  let aborted: Promise<unknown> | undefined;
  wire.handlers = {
    watch: (responses, { signal }) => ({
      onRequest: () => {
        aborted = once(signal, 'abort');
        while (responses.send({ header, watchId: 0n, cancelReason: 'x'.repeat(100_000) }));
        drained = responses.drained();
      },
      onEnd: () => undefined,
    }),
  };
  const request = open('/v3/watch').end('{"create_request":{}}');
  const [response] = (await once(request, 'response')) as [http.IncomingMessage];
  response.on('error', () => undefined).resume();
  await drained;
  request.destroy();
  expect(await aborted).toHaveLength(1);
});

it.each([
  { origin: 'http://127.0.0.1' },
  { origin: 'null' },
  { 'sec-fetch-site': 'cross-site' },
  { host: 'site.example' },
])('refuses a web page that sends %o', async (headers) => {
  expect((await post('/v3/maintenance/alarm', '{}', { headers }))[0]).toBe(403);
});

it('serves only /version and /health with GET', async () => {
  const get = (path: string) => post(path, '', { method: 'GET' });
  expect((await get('/v3/maintenance/alarm'))[0]).toBe(405);
  expect(await get('/version')).toEqual([200, '{"etcdserver":"3.5.13","etcdcluster":"3.5.0"}']);
  expect(await get('/health')).toEqual([200, '{"health":"true","reason":""}']);
  wire.hasLeader = false;
  expect((await get('/health'))[0]).toBe(503);
});

it('answers other protocols with an error', async () => {
  const socket = net.connect(wire.server.port, '127.0.0.1');
  socket.write('this is not HTTP\r\n\r\n');
  expect(await text(socket)).toContain('400 Bad Request');
  const client = new pg.Client({ host: '127.0.0.1', port: wire.server.port, user: 'postgres' });
  await expect(client.connect()).rejects.toThrow('this is the etcd port');
});

it.each([
  [100, 200],
  [101, 431],
  [1000, 431],
])('answers a call that has %i headers with %i', async (count, status) => {
  wire.handlers = { leaseGrant: ({ id, ttl }) => ({ header, id, ttl }) };
  // The other three are Host, Connection and Content-Length.
  const headers = Object.fromEntries(Array.from({ length: count - 3 }, (_, i) => [`h${i}`, '']));
  expect(
    (await post('/v3/lease/grant', '{}', { headers: { host: 'localhost', ...headers } }))[0],
  ).toBe(status);
});

it('charges the headers and the unread body of a call', async () => {
  wire.handlers = {
    observe: (_, { signal }) => ({
      onRequest: () => once(signal, 'abort').then(() => undefined),
      onEnd: () => undefined,
    }),
  };
  const request = open('/v3/election/observe', {
    agent: false,
    headers: { host: 'localhost', 'content-length': 2 ** 20, long: 'x'.repeat(8000) },
  });
  request.on('error', () => undefined).write('{}');
  await until('the call', () => wire.local.counters.etcdCallsOpenNow === 1);
  request.write(' '.repeat(500_000));
  await until('the charge', () => wire.memory.outputBytes > 16_000);
  request.destroy();
});
