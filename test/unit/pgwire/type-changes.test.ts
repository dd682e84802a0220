/** Tests that parameters and rows on the wire follow a change of type (TXN-28). */
import { Client } from 'pg';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

let server: LocalServer;
let app: Client;
let admin: Client;

async function connect(): Promise<Client> {
  const client = new Client({
    host: '127.0.0.1',
    port: server.port,
    user: 'quorate',
    database: 'q',
  });
  await client.connect();
  return client;
}

beforeEach(async () => {
  server = await startLocalServer();
  [app, admin] = [await connect(), await connect()];
});

afterEach(async () => {
  await Promise.all([app.end(), admin.end()]);
  await server.close();
});

it.each([
  ['date', 'timestamp', undefined, '2020-03-04 10:30', '2020-03-04 10:30:00'],
  ['date', 'timestamp', 'named', '2020-03-04 10:30', '2020-03-04 00:00:00'],
  ['text', 'jsonb', undefined, '{"a":1}', '{"a": 1}'],
  ['int', 'bigint', undefined, Buffer.from([0, 0, 0, 7]), '7'],
])(
  'stores a parameter that waits for a change from %s to %s (%s)',
  async (from, to, name, value, stored) => {
    await admin.query(`CREATE TABLE t (id int PRIMARY KEY, v ${from})`);
    await admin.query(`BEGIN; ALTER TABLE t ALTER v TYPE ${to} USING v::${to}`);
    const inserting = app.query({
      ...(name && { name }),
      text: 'INSERT INTO t VALUES (1, $1)',
      values: [value],
    });
    await vi.waitFor(() => expect(server.kv.locks.waitingCount).toBe(1), 60_000);
    await admin.query('COMMIT');
    await inserting;
    expect((await admin.query('SELECT v::text FROM t')).rows).toEqual([{ v: stored }]);
  },
);

it('encodes the row of a named single-row statement by the current types', async () => {
  await admin.query(`CREATE TYPE state AS ENUM ('new'); CREATE TABLE t (id int PRIMARY KEY, s state);
    INSERT INTO t VALUES (1, 'new')`);
  const read = async (): Promise<unknown> =>
    (await app.query({ name: 'r', text: 'SELECT s, t FROM t WHERE id = $1', values: [1] })).rows;
  await read();
  await admin.query(
    `ALTER TYPE state RENAME VALUE 'new' TO 'open'; ALTER TABLE t ADD n int DEFAULT 2`,
  );
  const before = server.counters.routeLatestRow;
  const expected = [{ s: 'open', t: '(1,open,2)' }];
  expect([await read(), await read()]).toEqual([expected, expected]);
  expect(server.counters.routeLatestRow).toBe(before + 2);
});
