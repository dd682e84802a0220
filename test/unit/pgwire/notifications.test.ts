/** Tests the delivery of notifications, both to an idle client and along with the response to a commit. */
import { once } from 'node:events';
import { Client } from 'pg';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

let server: LocalServer;
const clients: Client[] = [];

beforeEach(async () => {
  server = await startLocalServer();
});

afterEach(async () => {
  for (const client of clients.splice(0)) await client.end();
  await server.close();
});

async function connect(): Promise<Client> {
  const client = new Client({
    host: '127.0.0.1',
    port: server.port,
    user: 'quorate',
    database: 'q',
  });
  await client.connect();
  clients.push(client);
  return client;
}

describe('a listening client', () => {
  it("is notified while idle, with the sender's process id", async () => {
    const [listener, sender] = [await connect(), await connect()];
    await listener.query('LISTEN jobs');
    const notified = once(listener, 'notification');
    const { rows } = await sender.query<{ pid: number }>('SELECT pg_backend_pid() AS pid');
    await sender.query("SELECT pg_notify('jobs', $1)", ['42']);
    const [message] = (await notified) as [{ processId: number; channel: string; payload: string }];
    expect(message).toMatchObject({ channel: 'jobs', payload: '42', processId: rows[0]?.pid });
  });

  it('in a transaction block receives notifications, including its own, with the COMMIT response', async () => {
    const [listener, sender] = [await connect(), await connect()];
    const heard: string[] = [];
    listener.on('notification', ({ payload }) => heard.push(payload ?? ''));
    await listener.query('LISTEN jobs');
    await listener.query('BEGIN');
    await sender.query("NOTIFY jobs, 'other'");
    await listener.query("NOTIFY jobs, 'own'");
    expect(heard).toEqual([]);
    await listener.query('COMMIT');
    expect(heard).toEqual(['other', 'own']);
  });
});
