/** Tests when notices reach the client, and what a retry or a replay does with those that it has received. */
import { serialize } from 'pg-protocol';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { RawClient, fieldsOf } from '../../e2e/raw-client.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

let server: LocalServer;
let client: RawClient;
let other: RawClient;

/** Returns the texts of notices, errors, tags and one-column rows, up to a message of the given type. */
async function until(from: RawClient, last: string): Promise<string[]> {
  return (await from.until(last)).flatMap(({ type, body }) => {
    if (type === 'N' || type === 'E') return fieldsOf(body)['M'] ?? '';
    if (type === 'D') return `(${body.toString('utf8', 6)})`;
    return type === 'C' ? body.toString('utf8', 0, body.length - 1) : [];
  });
}

function query(from: RawClient, text: string, last = 'Z'): Promise<string[]> {
  from.send(serialize.query(text));
  return until(from, last);
}

beforeEach(async () => {
  server = await startLocalServer();
  const address = { host: '127.0.0.1', sqlPort: server.port };
  [client, other] = await Promise.all([RawClient.connect(address), RawClient.connect(address)]);
  await query(other, 'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)');
  await query(other, 'BEGIN; UPDATE t SET n = 2');
});

afterEach(async () => {
  client.destroy();
  other.destroy();
  await server.close();
});

/** The update waits for the other session, whose commit then invalidates the read. */
const conflicting = (raise: string): string =>
  `DO $$ DECLARE x int := (SELECT n FROM t); BEGIN ${raise}; UPDATE t SET n = x + 10; END $$`;
const IGNORE = 'ignore the last 1 notice: the statement was rolled back and retried';

it.each([
  ['SELECT 1', "RAISE NOTICE 'n = 1'", ['DO']],
  ['SELECT 1', "RAISE NOTICE 'n = %', x", [IGNORE, 'n = 2', 'DO']],
  ['SELECT 1', "IF x = 1 THEN RAISE NOTICE 'n = 1'; END IF", ['DO', IGNORE]],
  ['BEGIN; SELECT FROM t WHERE id = 7', "RAISE NOTICE 'n = 1'", ['DO']],
  ['BEGIN; SELECT FROM t WHERE id = 7', "RAISE NOTICE 'n = %', x", [IGNORE, 'n = 2', 'DO']],
])(
  'sends a notice during a wait, and still repeats the statement: %s; %s',
  async (before, raise, rest) => {
    await query(client, before);
    expect(await query(client, conflicting(raise), 'N')).toEqual(['n = 1']);
    await query(other, 'COMMIT');
    expect(await until(client, 'Z')).toEqual(rest);
    expect(await query(client, 'SELECT n FROM t')).toEqual(['(12)', 'SELECT 1']);
  },
);

it('sends a notice after committed results, and before those that a retry can withdraw', async () => {
  const text = `BEGIN; COMMIT; SELECT n FROM t; ${conflicting("RAISE NOTICE 'begun'")}`;
  expect(await query(client, text, 'N')).toEqual(['BEGIN', 'COMMIT', 'begun']);
  await query(other, 'COMMIT');
  expect(await until(client, 'Z')).toEqual(['(2)', 'SELECT 1', 'DO']);
});

it.each([
  "DO $$ BEGIN LOOP RAISE NOTICE '%', repeat('x', 100000); END LOOP; END $$",
  'SELECT count(pg_advisory_unlock(i)) FROM generate_series(1, 1e9::int) i',
])('waits for a client that does not read, until it is canceled: %s', async (text) => {
  await query(other, 'COMMIT');
  client.stopReading();
  client.send(serialize.query(text));
  const sessions = 'FROM pg_stat_activity WHERE pid <> pg_backend_pid()';
  const untilTrue = (condition: string): Promise<void> =>
    vi.waitFor(
      async () => expect(await query(other, `SELECT ${condition} ${sessions}`)).toContain('(t)'),
      20_000,
    );
  await untilTrue("wait_event = 'ClientWrite'");
  // The output stops once the kernel's buffers are full.
  await vi.waitFor(async () => {
    const before = server.counters.sqlBytesSent;
    for (let i = 0; i < 50; i++) await query(other, 'SELECT');
    expect(server.counters.sqlBytesSent - before).toBeLessThan(5000);
  }, 20_000);
  await query(other, `SELECT pg_cancel_backend(pid) ${sessions}`);
  await untilTrue("state = 'idle'");
});
