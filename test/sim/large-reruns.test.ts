/** Tests that statements finish in spite of large results, the input of COPY FROM and lasting effects (TXN-25). */
import { serialize } from 'pg-protocol';
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimClock, SimProcess, SimWorld } from '../../src/app/sim/world.ts';
import { Connection, type Reply } from '../sql-checker/connection.ts';

const ROWS = 100;
/** With this column, the result outgrows the output buffer and the memory of the spool. */
const WIDE = `repeat('x', 5000)`;
const BUMP = 'UPDATE rate SET n = n + 1';
/** Reads `rate`, and takes a second. */
const CHANGE = `UPDATE t SET n = (SELECT n FROM rate) + slow(id) RETURNING n, ${WIDE}`;

async function start(hasScratch = true) {
  const world = new SimWorld(1);
  const cluster = new EmbeddedCluster(world, { size: 1, hasScratch });
  await cluster.start();
  const process = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const [dialer, { scheduler }] = [cluster.dialers.dialerOf(process), process.env];
  const endpoint = {
    dialer,
    scheduler,
    host: 'sim1',
    port: 1,
    user: 'quorate',
    database: 'quorate',
  };
  const client = await world.settle(Connection.open(endpoint, 'public'));
  // Reservations would avoid the conflicts.
  await world.settle(client.query('SET read_reservations = off'));
  const other = await world.settle(Connection.open(endpoint, 'public'));
  const sql = async (text: string): Promise<string> =>
    summary([await world.settle(other.query(text))]);
  await sql(`CREATE TABLE rate (id int PRIMARY KEY, n int); INSERT INTO rate VALUES (1, 0);
    CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, ${ROWS}), 0;
    CREATE FUNCTION slow(id int) RETURNS int LANGUAGE sql AS 'SELECT 0 FROM pg_sleep((id = ${ROWS})::int)';
    CREATE TABLE load (id int PRIMARY KEY, pad text, n int, s serial);
    CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS
      'BEGIN NEW.n := (SELECT n FROM rate) + slow(NEW.id); RETURN NEW; END';
    CREATE TRIGGER stamp BEFORE INSERT ON load FOR EACH ROW EXECUTE FUNCTION stamp()`);
  /** Sends the requests, and runs `meanwhile` in another session while they sleep. */
  const race = async (
    requests: readonly (Buffer | string)[],
    meanwhile = BUMP,
  ): Promise<string> => {
    await sql('UPDATE rate SET n = 0; UPDATE t SET n = 0; TRUNCATE load');
    const replies = client.send(
      requests.map((each) => (typeof each === 'string' ? serialize.query(each) : each)),
    );
    await world.run(500);
    await sql(meanwhile);
    const result = summary(await world.settle(replies));
    expect(cluster.at(1).scratch?.openCount ?? 0).toBe(0);
    return result;
  };
  return { sql, race, spilledBytes: () => must(cluster.at(1).scratch).bytes };
}

/** Returns each response's tag or error, its number of rows, and the distinct values of their first column. */
function summary(replies: readonly Reply[]): string {
  return replies
    .flatMap(({ responses }) => responses)
    .map(({ tag, error, rows }) => {
      const values = [...new Set(rows.map(([first]) => first))].join();
      return `${tag ?? error?.code}${rows.length > 0 ? ` (${rows.length} of ${values})` : ''}`;
    })
    .join('; ');
}

function extended(text: string, rows = 0): Buffer {
  const { parse, bind, execute, sync } = serialize;
  return Buffer.concat([parse({ text }), bind(), execute({ rows }), sync()]);
}

function withData(request: Buffer, ids: readonly number[], pad = 'x'.repeat(7000)): Buffer {
  const lines = ids.map((id) => serialize.copyData(Buffer.from(`${id}\t${pad}\n`)));
  return Buffer.concat([request, ...lines, serialize.copyDone()]);
}

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);
const COPY = 'COPY load (id, pad) FROM STDIN';
const LOAD = withData(serialize.query(COPY), range(ROWS));

it('the client gets only the large result of the run that commits', async () => {
  const { race, sql } = await start();
  const changed = 'UPDATE 100 (100 of 1)';
  expect(await race([CHANGE])).toBe(changed);
  expect(await race([extended(CHANGE)])).toBe(changed);
  expect(await race([`BEGIN; ${CHANGE}; COMMIT; SELECT 7`])).toBe(
    `BEGIN; ${changed}; COMMIT; SELECT 1 (1 of 7)`,
  );
  expect(await race([`COPY (${CHANGE}) TO STDOUT`])).toMatch(/^COPY 100 \(100 of 1\tx+\)$/);
  // A suspended portal has no tag, so its rows count for the next response.
  expect(await race([extended(CHANGE, 90), 'RESET work_mem'])).toBe('RESET (90 of 1)');
  expect(await sql('SELECT n FROM t')).toBe('SELECT 100 (100 of 1)');
  expect(await race([`${CHANGE}; SELECT 1 / 0`])).toBe('UPDATE 100 (100 of 0); 22012');
});

it('a locking query runs again after it has produced many rows', async () => {
  const { race, sql } = await start();
  await sql('INSERT INTO t SELECT generate_series(101, 3000), 0');
  const query = `SELECT (SELECT n FROM rate), repeat('x', 200), slow(id - 1400) FROM t FOR UPDATE`;
  const meanwhile = `${BUMP}; UPDATE t SET n = 1 WHERE id = 3000`;
  expect(await race([query], meanwhile)).toBe('SELECT 3000 (3000 of 1)');
  expect(await race(['BEGIN', query, 'COMMIT'], meanwhile)).toBe(
    'BEGIN; SELECT 3000 (3000 of 1); COMMIT',
  );
});

it('a plain query is not held back, and a terminated session sends no held row', async () => {
  const { race, spilledBytes } = await start();
  expect(await race([`SELECT n, ${WIDE} FROM t`])).toBe('SELECT 100 (100 of 0)');
  expect(spilledBytes()).toBe(0);
  const kill =
    'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()';
  expect(await race([`DELETE FROM t RETURNING n, ${WIDE}; SELECT pg_sleep(1)`], kill)).toBe('');
  expect(spilledBytes()).toBeGreaterThan(0);
});

it('without scratch space, statements succeed but are not retried', async () => {
  const { race } = await start(false);
  expect(await race([CHANGE], 'SELECT')).toBe('UPDATE 100 (100 of 0)');
  expect(await race([LOAD], 'SELECT')).toBe('COPY 100');
  expect(await race([CHANGE])).toBe('40001 (100 of 0)');
  expect(await race([LOAD])).toBe('40001');
});

it('COPY FROM is retried and replayed with its kept input', async () => {
  const { race, sql } = await start();
  const second = withData(serialize.query(COPY), [200]);
  const cases: [(Buffer | string)[], string][] = [
    [[LOAD], 'COPY 100'],
    [[Buffer.concat([withData(extended(COPY), range(ROWS)), serialize.sync()])], 'COPY 100'],
    [['BEGIN', LOAD, second, 'COMMIT'], 'BEGIN; COPY 100; COPY 1; COMMIT'],
    [[withData(serialize.query(`BEGIN; ${COPY}; COMMIT`), range(ROWS))], 'BEGIN; COPY 100; COMMIT'],
  ];
  for (const [requests, expected] of cases) {
    expect(await race(requests)).toBe(expected);
    expect(await sql('SELECT n FROM load WHERE length(pad) = 7000')).toBe(
      'SELECT 100 (100 of 1)'.replaceAll('100', requests.length > 1 ? '101' : '100'),
    );
  }
  expect(await race([LOAD], 'INSERT INTO load VALUES (1)')).toBe('23505');
});

it('a COPY that conflicts in the middle of its input continues with the rest', async () => {
  const { race, sql } = await start();
  await sql(`CREATE OR REPLACE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN PERFORM slow(NEW.id + 0 * n) FROM rate; ${BUMP}; RETURN NEW; END';
    CREATE OR REPLACE TRIGGER stamp BEFORE INSERT ON load FOR EACH ROW WHEN (NEW.id = 100) EXECUTE FUNCTION stamp()`);
  const load = withData(serialize.query(COPY), range(3000), 'x'.repeat(500));
  expect(await race([load])).toBe('COPY 3000');
  expect(await race(['BEGIN', 'DELETE FROM t', load, 'COMMIT'])).toBe(
    'BEGIN; DELETE 100; COPY 3000; COMMIT',
  );
  expect(await sql('SELECT n FROM rate')).toBe('SELECT 1 (1 of 2)');
});

it('a block with more drawn values than its log keeps is replayed only with new ones', async () => {
  const { race } = await start();
  const fill = `UPDATE t SET n = (SELECT count(nextval('load_s_seq')) FROM generate_series(1, 60000)) WHERE id = 1`;
  const stale = `SELECT slow(${ROWS} + 0 * n) FROM rate`;
  expect(await race(['BEGIN', stale, fill, 'COMMIT'])).toMatch(/COMMIT$/);
  expect(
    await race([
      'BEGIN ISOLATION LEVEL SERIALIZABLE',
      stale,
      fill,
      `SELECT nextval('load_s_seq')`,
      'COMMIT',
    ]),
  ).toMatch(/40001$/);
});

it('a write with a lasting effect finishes, and has that effect once', async () => {
  const { race, sql } = await start();
  await race(['RESET read_reservations']);
  const write = 'UPDATE t SET n = (SELECT n FROM rate) + slow(id)';
  const effect = `setval('load_s_seq', nextval('load_s_seq') / 100 * 100 + 100)`;
  const bodies = [`${write}; PERFORM ${effect}`, `PERFORM ${effect}; ${write}`, `COMMIT; ${write}`];
  for (const body of bodies) expect(await race([`DO $$ BEGIN ${body}; END $$`]), body).toBe('DO');
  expect(await sql('SELECT last_value FROM load_s_seq')).toBe('SELECT 1 (1 of 200)');
  expect(await race([`${write} WHERE id > 1 OR pg_try_advisory_lock(id)`])).toBe('UPDATE 100');
});
