/** Tests slow and silent clients: how much the server buffers for them, and when it disconnects them. */
import { serialize } from 'pg-protocol';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RawClient, fieldsOf } from '../../e2e/raw-client.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

const LOGIN_MS = 20_000;
const BIG = serialize.query("SELECT repeat('x', 1000) FROM generate_series(1, 100000)");

let server: LocalServer;
let client: RawClient;

const connect = (): Promise<RawClient> =>
  RawClient.connect({ host: '127.0.0.1', sqlPort: server.port });
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function execute(text: string): Promise<void> {
  client.send(serialize.query(text));
  await client.until('Z');
}

async function lastError(of: RawClient): Promise<Readonly<Record<string, string>>> {
  const last = (await of.closed()).at(-1);
  return last === undefined ? {} : fieldsOf(last.body);
}

beforeEach(async () => {
  server = await startLocalServer();
  client = await connect();
});

afterEach(async () => {
  vi.useRealTimers();
  client.destroy();
  await server.close();
});

describe('a client that does not read', () => {
  it('stops getting responses once the socket buffers are full', async () => {
    client.stopReading();
    const query = serialize.query("SELECT repeat('x', 60000)");
    for (let i = 0; i < 1000; i++) {
      client.send(query);
      await turn();
    }
    // The server has sent no more than the kernel's socket buffers can take.
    expect(server.counters.sqlBytesSent).toBeLessThan(30e6);
  });

  it('is disconnected after tcp_user_timeout, and its locks are released', async () => {
    await execute(
      "CREATE TABLE t (a int); INSERT INTO t VALUES (1); SET tcp_user_timeout = '50ms'",
    );
    client.stopReading();
    client.send(serialize.query('BEGIN; UPDATE t SET a = 2'), BIG);
    const other = await connect();
    await vi.waitFor(() => expect(server.warnings).toHaveLength(1), { timeout: 10_000 });
    expect(server.warnings).toMatchObject([{ address: '127.0.0.1', takeMs: 50 }]);
    other.send(serialize.query('UPDATE t SET a = 3'));
    expect((await other.until('Z')).map(({ type }) => type)).toEqual(['C', 'Z']);
    other.destroy();
  });
});

it('a half-closed client is disconnected after client_connection_check_interval', async () => {
  await execute('SET client_connection_check_interval = 20');
  client.send(serialize.query('SELECT pg_sleep(3600)'));
  client.endSending();
  expect(await lastError(client)).toMatchObject({ C: '08006', M: 'connection to client lost' });
});

describe('before the login', () => {
  it.each([
    ['nothing', Buffer.alloc(0)],
    ['half of a startup packet', serialize.startup({ user: 'x' }).subarray(0, 9)],
    ['that it wants TLS', serialize.requestSsl()],
  ])('a client that sends %s times out within seconds', async (_what, bytes) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const silent = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
    silent.send(bytes);
    const [witness] = await Promise.all([connect(), turn()]);
    vi.advanceTimersByTime(LOGIN_MS - 1);
    expect(silent.isClosed).toBe(false);
    vi.advanceTimersByTime(1);
    vi.useRealTimers();
    // The response to an SSLRequest is a single byte that breaks message framing, so include the unparsed bytes.
    const output = [...(await silent.closed()).map(({ body }) => body), await silent.rest()];
    expect(Buffer.concat(output).toString()).toContain('canceling authentication due to timeout');
    witness.send(serialize.query('SELECT 1'));
    expect(await witness.until('Z')).toHaveLength(4);
    witness.destroy();
  });

  it('input after an error is not read', async () => {
    const outsider = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
    outsider.send(Buffer.alloc(8, 0xff));
    await outsider.until('E');
    const before = server.counters.sqlBytesReceived;
    outsider.send(Buffer.alloc(1_000_000));
    await connect();
    expect(server.counters.sqlBytesReceived - before).toBeLessThan(1000);
    outsider.destroy();
  });
});

it("enforces a role's CONNECTION LIMIT", async () => {
  await execute('CREATE ROLE ann LOGIN CONNECTION LIMIT 1');
  const open = async (): Promise<RawClient> => {
    const one = await RawClient.open({ host: '127.0.0.1', sqlPort: server.port });
    one.send(serialize.startup({ user: 'ann', database: 'db' }));
    return one;
  };
  const first = await open();
  await first.until('Z');
  const refused = { S: 'FATAL', C: '53300', M: 'too many connections for role "ann"' };
  expect(await lastError(await open())).toMatchObject(refused);
  first.destroy();
  await vi.waitFor(async () => expect((await (await open()).until('Z')).at(-1)?.type).toBe('Z'));
});

it.each([
  ['idle_session_timeout', 'SELECT 1', '57P05'],
  ['idle_in_transaction_session_timeout', 'BEGIN', '25P03'],
  ['transaction_timeout', 'BEGIN', '25P04'],
  ['transaction_timeout', 'SELECT pg_sleep(60)', '25P04'],
])('%s ends the connection', async (name, text, code) => {
  client.send(serialize.query(`SET ${name} = 20`), serialize.query(text));
  expect(await lastError(client)).toMatchObject({ S: 'FATAL', C: code });
});
