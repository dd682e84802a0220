/** Tests that a parameter such as 'now' follows the time of a transaction that runs again (TXN-41). */
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { startLocalServer } from '../../support/local-server.ts';

it.each(['', 'named'])(
  "a replay parses the parameter 'now' again: statement '%s'",
  async (name) => {
    const server = await startLocalServer();
    onTestFinished(() => server.close());
    const connect = async () => {
      const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'u' });
      await client.connect();
      onTestFinished(() => client.end());
      return client;
    };
    const [biller, other] = [await connect(), await connect()];
    await other.query(
      'CREATE TABLE usage (n int); CREATE TABLE bills (sent timestamptz, at timestamptz, n int)',
    );
    await biller.query('BEGIN');
    const text = 'INSERT INTO bills SELECT $1, now(), count(*) + $2 FROM usage';
    await biller.query({ name, text, values: ['now', 10] });
    await other.query('INSERT INTO usage SELECT count(*) FROM bills');
    await biller.query('COMMIT');
    expect((await other.query('SELECT sent = at AS same, n FROM bills')).rows).toEqual([
      { same: true, n: 11 },
    ]);
  },
);
