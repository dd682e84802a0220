/** Tests how the clients tell a silent connection from a slow statement, against a real server behind a proxy. */
import { once } from 'node:events';
import net from 'node:net';
import { Readable } from 'node:stream';
import pg from 'pg';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { tcpDialer } from '../../../base/env/node/net/tcp-dialer.ts';
import { nodeScheduler } from '../../../base/env/node/node-scheduler.ts';
import { PublisherClient } from '../../../src/app/client/publisher/publisher-client.ts';
import { SILENT_SERVER } from '../../../src/app/client/reply-monitor.ts';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { WaitingClient } from '../../../src/app/host/shared-port/waiting-client.ts';
import { ScriptReader } from '../../../src/bin/commands/sql/script-reader.ts';
import { ScriptRunner } from '../../../src/bin/commands/sql/script-runner.ts';
import { transaction } from '../../../src/coord/index.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

const CHECK_MS = 10_000;
const HOST = '127.0.0.1';
const LOGIN = { host: HOST, user: 'postgres', database: 'postgres' };
const BACKEND_KEY_DATA = 'K\0\0\0\x0c';
const LARGE = "COPY (SELECT repeat('x', 100000) FROM generate_series(1, 10000)) TO STDOUT";

let server: LocalServer;
let proxy: net.Server;
let port: number;
let observer: WireClient;
/** The proxy's sockets to the client and to the server, for each connection. */
let links: [net.Socket, net.Socket][];
let forwardsNewLinks: boolean;
let changesProcessIds: boolean;

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const connect = (): Promise<WireClient> =>
  WireClient.connect({ ...LOGIN, port, monitorsReplies: true });

async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await turn();
}

function untilSession(condition: string): Promise<void> {
  const text = `SELECT FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND ${condition}`;
  return until(async () => (await observer.query(text))[0]!.rows.length > 0);
}

/** The proxy keeps acknowledging the server's data until its buffers are full, and delivers none of it. */
function holdReplies(): void {
  links[0]![1].unpipe().pause();
}

/** Lets the client make checks, each to its end. */
async function runChecks(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const index = links.length;
    vi.advanceTimersByTime(CHECK_MS);
    await until(() => links[index] !== undefined && (!forwardsNewLinks || links[index][0].closed));
  }
}

beforeEach(async () => {
  server = await startLocalServer({ connectionsMax: 8 });
  links = [];
  forwardsNewLinks = true;
  changesProcessIds = false;
  proxy = net.createServer((client) => {
    const upstream = net.connect(server.port, HOST);
    links.push([client, upstream]);
    for (const each of [client, upstream]) each.on('error', () => undefined);
    upstream.on('data', (bytes: Buffer) => {
      const at = changesProcessIds ? bytes.indexOf(BACKEND_KEY_DATA) : -1;
      if (at >= 0) bytes.writeInt32BE(1_000_000_000, at + BACKEND_KEY_DATA.length);
    });
    if (forwardsNewLinks) client.pipe(upstream).pipe(client);
  });
  await once(proxy.listen(0, HOST), 'listening');
  ({ port } = proxy.address() as net.AddressInfo);
  observer = await WireClient.connect({ ...LOGIN, port: server.port });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
});

afterEach(async () => {
  vi.useRealTimers();
  for (const each of [...links.flat(), observer]) each.destroy();
  proxy.close();
  await server.close();
});

it('waits for a slow statement, also while the server refuses further logins', async () => {
  const running = (await connect()).query('SELECT pg_sleep(100)');
  await untilSession("state = 'active'");
  await runChecks(4);
  const logIn = (): Promise<unknown> =>
    WireClient.connect({ ...LOGIN, port: server.port }).catch(() => undefined);
  await until(async () => (await logIn()) === undefined);
  await runChecks(4);
  vi.advanceTimersByTime(2 * CHECK_MS);
  expect(await running).toMatchObject([{ tag: 'SELECT 1' }]);
});

it('waits for a slow statement behind a connection pooler', async () => {
  changesProcessIds = true;
  const client = await connect();
  expect(client.processId).toBe(1_000_000_000);
  const running = client.query('SELECT pg_sleep(45)');
  await untilSession("state = 'active'");
  await runChecks(4);
  vi.advanceTimersByTime(CHECK_MS);
  expect(await running).toMatchObject([{ tag: 'SELECT 1' }]);
});

it.for([
  ['outside a transaction on a terminal', '', true, true],
  ['inside a transaction', 'BEGIN;', true, false],
  ['in a script', '', false, false],
] as const)('handles a connection that is lost %s', async ([, start, isInteractive, continues]) => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await observer.query('CREATE TABLE t (a int)');
  const options = { format: { omitsTags: true }, stopsOnError: false, psql: () => '' };
  const runner = new ScriptRunner(await connect(), options);
  const text = `${start}SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(1);\nINSERT INTO t VALUES (1);\n`;
  await runner.runScript({
    reader: new ScriptReader(Readable.from([Buffer.from(text)])),
    isInteractive,
  });
  const [result] = await observer.query('TABLE t');
  expect([runner.isStopped, result!.rows.length]).toEqual(continues ? [false, 1] : [true, 0]);
});

it.for([
  ['has finished', 'SELECT 1', "query = 'SELECT 1' AND state = 'idle'"],
  ['cannot send its rows', LARGE, "wait_event = 'ClientWrite' AND wait_event_type = 'Client'"],
  ['waits for its input', 'COPY t FROM STDIN', "wait_event = 'ClientRead'"],
] as const)('gives up a silent statement that %s', async ([, text, condition]) => {
  await observer.query('CREATE TABLE t (a int)');
  const client = await connect();
  holdReplies();
  const failure = client.query(text).catch(String);
  await untilSession(condition);
  await runChecks(2);
  expect(client.isOpen).toBe(true);
  await runChecks(1);
  expect(await failure).toContain(SILENT_SERVER);
});

it('waits while a COPY has no input to send', async () => {
  await observer.query('CREATE TABLE t (a int)');
  const client = await connect();
  const input = new EventTarget();
  const copying = client.stream(Buffer.from('COPY t FROM STDIN'), {
    onResult: () => undefined,
    onCopyData: () => undefined,
    async *copyInput() {
      yield Buffer.from('1\n');
      await once(input, 'end');
    },
  });
  await untilSession("wait_event = 'ClientRead'");
  for (let i = 0; i < 6; i++) {
    vi.advanceTimersByTime(CHECK_MS);
    await observer.query('SELECT 1');
  }
  input.dispatchEvent(new Event('end'));
  await copying;
  expect(links).toHaveLength(1);
});

it('gives up a server that answers no connection', async () => {
  const client = await connect();
  holdReplies();
  forwardsNewLinks = false;
  const failure = client.query('SELECT 1').catch(String);
  await runChecks(3);
  vi.advanceTimersByTime(CHECK_MS);
  expect(await failure).toContain(SILENT_SERVER);
});

it('gives up a stalled node for which its shared port answers', async () => {
  const client = await connect();
  holdReplies();
  proxy.removeAllListeners('connection').on('connection', (socket) => {
    links.push([socket, socket]);
    new WaitingClient(socket).refuse();
  });
  const failure = client.query('SELECT pg_sleep(100)').catch(String);
  await runChecks(3);
  expect(await failure).toContain(SILENT_SERVER);
});

it('gives up the copy from a publisher only once the publisher has stopped working on it', async () => {
  const publishers = new PublisherClient({ dialer: tcpDialer, scheduler: nodeScheduler });
  const options = { user: 'postgres', applicationName: 's', signal: new AbortController().signal };
  const publisher = await publishers.connect(`host=${HOST} port=${port}`, options);
  holdReplies();
  const rows = publisher.copyOut('COPY (SELECT pg_sleep(45)) TO STDOUT')[Symbol.asyncIterator]();
  const failure = rows.next().catch(String);
  await untilSession("state = 'active'");
  await runChecks(7);
  expect(await failure).toContain(SILENT_SERVER);
});

it("frees the place of a hanging login in the coordination client's pool", async () => {
  const pool = new pg.Pool({ ...LOGIN, port, max: 1 });
  const stop = new AbortController();
  forwardsNewLinks = false;
  const running = transaction(pool, () => Promise.resolve(), { signal: stop.signal }).catch(String);
  await until(() => links.length === 1);
  forwardsNewLinks = true;
  vi.advanceTimersByTime(CHECK_MS);
  expect((await pool.query('SELECT 1 AS n')).rows).toEqual([{ n: 1 }]);
  stop.abort();
  await running;
  await pool.end();
});
