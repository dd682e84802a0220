/** Tests the life of gRPC calls: statuses, deadlines, cancellation, backpressure and draining. */
import { once } from 'node:events';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ResponseMemory } from '../../../sql/coord/keys/response-memory.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { EtcdCall, ResponseStream, WatchResponse } from '../../../src/app/etcd/etcd-api.ts';
import { EtcdError } from '../../../src/app/etcd/etcd-error.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { GrpcClient } from '../../support/etcd-wire.ts';
import { WireServer, grpcFrame } from '../../support/etcd-wire.ts';
import { until } from '../../support/process-cluster.ts';

const header = { revision: 2 ** 50 };
let wire: WireServer;
let client: GrpcClient;

beforeEach(async () => {
  wire = await WireServer.start();
  client = wire.connect();
});

afterEach(async () => {
  await wire.close();
  await until('all calls to end', () => wire.local.counters.etcdCallsOpenNow === 0);
  expect(wire.memory.streams.bytes + wire.memory.calls.bytes).toBeLessThanOrEqual(
    wire.memory.outputBytes,
  );
  expect([wire.errors, wire.local.counters.etcdWatchersNow]).toEqual([[], 0]);
});

/** Serves watches that only confirm their creation, and returns the server's side of each stream. */
function serveWatches(): { responses: ResponseStream<WatchResponse>; signal: AbortSignal }[] {
  const opened: ReturnType<typeof serveWatches> = [];
  const watch = (responses: ResponseStream<WatchResponse>, { signal }: EtcdCall) => {
    opened.push({ responses, signal });
    return {
      onRequest: () => void responses.send({ header, watchId: 1n, created: true }),
      onEnd: () => undefined,
    };
  };
  wire.handlers = { ...wire.handlers, watch };
  return opened;
}

async function openWatch(headers = {}) {
  const stream = client.open('Watch/Watch', headers);
  stream.send({ createRequest: {} });
  await stream.untilResponses(1);
  return stream;
}

it('spreads a burst of slow calls over several event-loop iterations', async () => {
  wire.handlers = {
    leaseGrant: ({ id }) => {
      wire.skewMs += 10;
      return { header, id, ttl: 1 };
    },
  };
  await client.call('Lease/LeaseGrant');
  const ids = Array.from({ length: 20 }, (_, i) => String(i + 1));
  const results = await Promise.all(ids.map((ID) => client.call('Lease/LeaseGrant', { ID })));
  expect(results.map(({ responses }) => responses[0]?.ID)).toEqual(ids);
  expect(wire.local.counters.sqlRequestsQueued).toBeGreaterThan(0);
});

it('adds the ids to the header, and keeps all 64 bits of a lease id', async () => {
  wire.handlers = { leaseGrant: ({ id }) => ({ header, id, ttl: -1 }) };
  const { responses } = await client.call('Lease/LeaseGrant', { ID: '-9223372036854775807' });
  expect(responses).toMatchObject([
    {
      header: { memberId: '7', revision: String(2 ** 50), raftTerm: '1' },
      ID: '-9223372036854775807',
      TTL: '-1',
    },
  ]);
});

it.each([
  [new KvError('unavailable', ''), 14, 'etcdserver: no leader'],
  [new KvError('ambiguous', ''), 14, 'etcdserver: request timed out'],
  [new KvError('unavailable', '', { ambiguous: true }), 14, 'etcdserver: request timed out'],
  [new SqlError('40003', ''), 14, 'etcdserver: request timed out'],
  [new KvError('disk_full', ''), 8, 'etcdserver: mvcc: database space exceeded'],
  [new SqlError('42501', ''), 7, 'etcdserver: permission denied'],
  [new SqlError('55000', 'größe 100%', { hint: 'Do\nthis.' }), 9, 'größe 100%. Do\nthis.'],
  [new EtcdError('NOT_FOUND', 'x'.repeat(50_000)), 5, 'x'.repeat(4096)],
])('translates error %#', async (error, status, message) => {
  wire.handlers = { put: () => Promise.reject(error) };
  expect(await client.call('KV/Put')).toEqual({ status, message, responses: [] });
});

it('logs a bug, and keeps its text from the client', async () => {
  wire.handlers = { put: () => Promise.reject(new TypeError('secret')) };
  expect(await client.call('KV/Put')).toMatchObject({
    status: 13,
    message: 'internal error: see the log of the node',
  });
  expect(wire.errors.splice(0)).toHaveLength(1);
});

it.each([
  ['Maintenance/Snapshot', {}, 'BACKUP'],
  ['Maintenance/Alarm', { action: 1 }, 'quorate doctor'],
  ['Cluster/MemberAdd', {}, 'quorate node'],
  ['Auth/AuthEnable', {}, 'hba.conf'],
  ['Auth/UserAdd', {}, 'CREATE ROLE'],
])('says what replaces %s', async (name, request, advice) => {
  expect(await client.call(name, request)).toMatchObject({
    status: 12,
    message: expect.stringContaining(advice),
  });
});

it.each([
  ['no request', Buffer.alloc(0), 13],
  ['two requests', Buffer.alloc(10), 13],
  ['a truncated request', Buffer.from([0, 0, 0, 0, 9, 1]), 13],
  ['invalid protobuf', grpcFrame(Buffer.from([0x0a, 0x7f])), 13],
  ['a compression flag without an encoding', Buffer.from([1, 0, 0, 0, 0]), 13],
  ['an announced request of 4 GiB', Buffer.from([0, 255, 255, 255, 255]), 8],
])('refuses a call with %s', async (_, bytes, status) => {
  const stream = client.open('KV/Put');
  stream.raw.end(bytes);
  expect(await stream.result).toMatchObject({ status });
});

it.each([
  [{ 'content-type': 'application/grpc;charset=utf-8' }, 0, 0],
  [{ 'content-type': 'application/grpc+proto' }, 0, 0],
  [{ 'content-type': 'application/grpc-web' }, 0, 12],
  [{ 'grpc-encoding': 'gzip' }, 0, 0],
  [{ 'grpc-encoding': 'gzip' }, 1, 12],
  [{ 'grpc-encoding': 'gzip' }, 2, 13],
  [{ 'grpc-encoding': 'identity' }, 1, 13],
  [{ 'grpc-timeout': '5 S' }, 0, 13],
  [{ 'grpc-timeout': '0S' }, 0, 4],
  [{ 'grpc-timeout': '1n' }, 0, 4],
])('answers a call with %o and the flag %d with status %d', async (headers, flag, status) => {
  let putCount = 0;
  wire.handlers = { put: () => (putCount++, { header }) };
  const stream = client.open('KV/Put', headers);
  stream.raw.removeAllListeners('data').resume();
  stream.raw.end(Buffer.of(flag, 0, 0, 0, 0));
  expect([(await stream.result).status, putCount]).toEqual([status, Number(status === 0)]);
});

it('reports its health to a client that cannot log in', async () => {
  wire.useRules('host all all all reject');
  const ask = (method: string, service: number[]) => {
    const { raw, result } = client.open('KV/Put', { ':path': `/grpc.health.v1.Health/${method}` });
    raw.removeAllListeners('data').resume();
    raw.end(grpcFrame(Buffer.from(service)));
    return { result, next: async () => ((await once(raw, 'data'))[0] as Buffer).at(-1) };
  };
  const [serving, notServing] = [1, 2];
  expect(await ask('Check', []).next()).toBe(serving);
  expect(await ask('Check', [0x0a, 1, 0x61]).result).toMatchObject({ status: 5 });
  const watch = ask('Watch', []);
  expect(await watch.next()).toBe(serving);
  wire.hasLeader = false;
  expect(await watch.next()).toBe(notServing);
});

it('cancels the handler when the deadline passes, and counts the call until the handler returns', async () => {
  const calls: EtcdCall[] = [];
  let finish = (): void => undefined;
  wire.handlers = {
    put: (_, call) => {
      calls.push(call);
      return new Promise((resolve) => (finish = () => resolve({ header })));
    },
  };
  const result = client.call('KV/Put', {}, { 'grpc-timeout': '5S' });
  const { signal } = await until('the call', () => calls[0]);
  const aborted = once(signal, 'abort');
  wire.skewMs = 5000;
  expect(await result).toMatchObject({ status: 4 });
  await aborted;
  expect(wire.local.counters.etcdCallsOpenNow).toBe(1);
  finish();
});

it('ends only the streams that require a leader when the node is cut off', async () => {
  const opened = serveWatches();
  const [strict, patient] = [await openWatch({ hasleader: 'true' }), await openWatch()];
  wire.hasLeader = false;
  const noLeader = { status: 14, message: 'etcdserver: no leader' };
  expect(await strict.result).toMatchObject(noLeader);
  expect(await client.call('KV/Put', {}, { hasleader: 'true' })).toMatchObject(noLeader);
  expect(opened.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  patient.raw.close(8);
  await once(opened[1]!.signal, 'abort');
});

it('makes a stream wait for a client that does not read, while other calls go on', async () => {
  const opened = serveWatches();
  const stream = await openWatch();
  stream.raw.pause();
  const { responses } = opened[0]!;
  const large = { header, watchId: 1n, cancelReason: 'x'.repeat(1_000_000) };
  expect(responses.send(large)).toBe(false);
  let isDrained = false;
  const drained = responses.drained().then(() => (isDrained = true));
  expect(await client.call('Maintenance/Alarm')).toMatchObject({ status: 0 });
  expect(isDrained).toBe(false);
  stream.raw.resume();
  await drained;
  await stream.untilResponses(2);
});

it('drains: sends GOAWAY, ends streams, and lets a running write finish', async () => {
  let finish: (() => void) | undefined;
  wire.handlers = { put: () => new Promise((resolve) => (finish = () => resolve({ header }))) };
  serveWatches();
  const watch = await openWatch();
  const put = client.call('KV/Put');
  const finishPut = await until('the put', () => finish);
  const goAway = once(client.session, 'goaway');
  const drained = wire.server.drain(60_000);
  expect(await watch.result).toMatchObject({ status: 14, message: 'etcdserver: server stopped' });
  expect((await goAway)[0]).toBe(0);
  finishPut();
  expect(await put).toMatchObject({ status: 0 });
  await drained;
});

it('limits the memory of requests that are being handled', async () => {
  const waiting: (() => void)[] = [];
  wire.handlers = {
    txn: () => new Promise((_, reject) => waiting.push(() => reject(new KvError('cancelled', '')))),
  };
  const manyEmptyOperations = grpcFrame(Buffer.alloc(32_000, Buffer.from([0x12, 0])));
  const results = Array.from({ length: 7 }, () => {
    const stream = client.open('KV/Txn');
    stream.raw.end(manyEmptyOperations);
    return stream.result;
  });
  expect(await Promise.race(results)).toMatchObject({
    status: 8,
    message: 'etcdserver: too many requests',
  });
  await until('the other calls', () => waiting.length === 6);
  for (const finish of waiting) finish();
});

it('charges the token of a call that needs no login', async () => {
  client.open('Auth/AuthStatus', { token: 'x'.repeat(15_000) });
  await until('the call', () => wire.local.counters.etcdCallsOpenNow === 1);
  expect(wire.memory.calls.bytes - wire.memory.outputBytes).toBeGreaterThan(15_000);
});

it('charges unread output, and closes a stalled connection only while memory is short', async () => {
  const opened = serveWatches();
  const stream = await openWatch();
  stream.raw.pause();
  opened[0]!.responses.send({ header, watchId: 1n, cancelReason: 'x'.repeat(30_000_000) });
  expect(wire.budget.heldBytes).toBeGreaterThan(30_000_000);
  // The check that ends this call also sees the stall.
  const expiring = await openWatch({ 'grpc-timeout': '9S' });
  wire.skewMs = 10_000;
  expect(await expiring.result).toMatchObject({ status: 4 });
  expect(opened[0]!.signal.aborted).toBe(false);

  const waiter = new ResponseMemory(wire.memory, 0);
  expect(waiter.growTo(30_000_000)).toBe(false);
  const aborted = once(opened[0]!.signal, 'abort');
  expect(await waiter.wait()).toBe(true);
  waiter.clear();
  await aborted;
});

it('closes a connection that does not log in, and keeps one that did', async () => {
  const idle = wire.connect();
  await Promise.all([once(idle.session, 'remoteSettings'), client.call('Maintenance/Alarm')]);
  wire.skewMs = 21_000;
  await once(idle.session, 'close');
  expect(await client.call('Maintenance/Alarm')).toMatchObject({ status: 0 });
});
