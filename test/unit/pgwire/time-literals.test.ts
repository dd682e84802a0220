/** Tests that a parameter such as 'now' and `now()` have the time of their own transaction, also in a rerun (TXN-41). */
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { startLocalServer } from '../../support/local-server.ts';

it.each(['', 'named'])(
  "a replay parses the parameter 'now' again: statement '%s'",
  async (name) => {
    const server = await startLocalServer();
    onTestFinished(() => server.close());
    const connect = async () => {
      const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'quorate' });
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

it('a transaction does not inherit the time of an earlier message', async () => {
  const server = await startLocalServer();
  onTestFinished(() => server.close());
  const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'quorate' });
  await client.connect();
  onTestFinished(() => client.end());
  const text = `SELECT now() >= $1 AND $2::timestamptz = now() AS later`;
  // Without parameters, node-postgres sends a simple query. A named statement is parsed only once.
  for (const [begin, end] of [
    ['SELECT', 'SELECT'],
    ['BEGIN', 'COMMIT AND CHAIN'],
  ] as const)
    for (const name of ['', 'named', 'named']) {
      await client.query(begin);
      const before = await client.query('SELECT pg_sleep(0.002), clock_timestamp()::text AS at');
      if (end !== 'SELECT') await client.query({ text: end, name: 'chain' });
      const { rows } = await client.query({ name, text, values: [before.rows[0].at, 'now'] });
      expect(rows, `${begin} ${name}`).toEqual([{ later: true }]);
    }
});
