/** Tests that `now()` is never later than the snapshot, however the transaction has waited or run again (TXN-52). */
import { expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { type Actor, Stage, increment, read } from './mutants/stage.ts';

/** Stores `now()` with the number of events that the transaction sees. */
const PULL = 'INSERT INTO pulls SELECT now(), count(*) FROM events';
/** An event takes a few milliseconds to commit, and this is far less than any wait of the tests. */
const MARGIN = `interval '30 ms'`;
const INCOMPLETE = `SELECT count(*) FROM pulls WHERE seen < (SELECT count(*) FROM events WHERE at < until - ${MARGIN})`;

async function start(): Promise<Stage> {
  const stage = await Stage.start(3);
  await stage.sql(
    1,
    `CREATE TABLE events (at timestamptz DEFAULT now()); CREATE TABLE pulls (until timestamptz, seen int);
     CREATE MATERIALIZED VIEW v AS SELECT now() AS until, count(*) AS seen FROM events;
     CREATE UNIQUE INDEX ON v (seen);
     CREATE TABLE turns (n int) WITH (concurrency_mode = serial)`,
  );
  return stage;
}

/** A block counts the events, runs `step` while another block is open and an event arrives, and then reads `now()`. */
async function isComplete(stage: Stage, held: string, step: string): Promise<boolean> {
  const holder = await stage.connect(1, 'BEGIN', held);
  const reader = await stage.connect(3, 'BEGIN ISOLATION LEVEL SERIALIZABLE');
  const seen = await reader.run('SELECT count(*) FROM events');
  const stepping = reader.send('SELECT pg_sleep(0.1)', step);
  await stage.sql(2, 'SELECT pg_sleep(0.01)', 'INSERT INTO events DEFAULT VALUES');
  await stage.untilBlocked();
  await holder.run('ROLLBACK');
  expect(await stage.world.settle(stepping), step).not.toMatch(/^\d\w{4}$/);
  const until = await reader.run('SELECT now()');
  await reader.run('ROLLBACK');
  return seen === (await stage.sql(2, `SELECT count(*) FROM events WHERE at < '${until}'`));
}

it.each([0, 8000])(
  'no wait or copy moves now() past the snapshot, with timestamps %i ms ahead',
  async (aheadMs) => {
    const stage = await start();
    await stage.world.run(3000);
    stage.leap(1, aheadMs);
    for (const [held, step] of [
      [increment(1), `${read(1, 2)} FOR UPDATE`],
      [increment(1), `DO $$ BEGIN ${increment(1)}; END $$`],
      [increment(1), 'CREATE TABLE c AS TABLE t'],
      [`${read(1)}; ${increment(1)}`, read(1)],
      ['TABLE turns', 'TABLE turns'],
      ['SELECT pg_advisory_xact_lock(1)', 'SELECT pg_advisory_xact_lock(1)'],
      ['SELECT', 'CREATE TEMP TABLE c AS SELECT 1'],
      ['SELECT', 'CREATE MATERIALIZED VIEW c AS SELECT 1'],
    ] as const)
      expect(await isComplete(stage, held, step), step).toBe(true);
    expect(await withBroken('TXN-52', () => isComplete(stage, 'SELECT', 'SELECT'))).toBe(false);
  },
);

it('a time that is stored after a restart, a replay or a refresh has all earlier events', async () => {
  const stage = await start();
  const [writer, client] = [await stage.connect(2), await stage.connect(3)];
  const state = { isOver: false };
  const writing = (async () => {
    while (!state.isOver)
      await writer.send('INSERT INTO events DEFAULT VALUES', increment(1), 'SELECT pg_sleep(0.05)');
  })();
  const pause = 'SELECT pg_sleep(0.3)';
  const fromView = 'INSERT INTO pulls TABLE v';
  for (const texts of [
    [read(101), pause, PULL],
    [read(101), pause, increment(1), PULL],
    [pause, 'REFRESH MATERIALIZED VIEW v', fromView],
    ['TABLE t', pause, 'REFRESH MATERIALIZED VIEW CONCURRENTLY v', fromView],
    [pause, 'CREATE TEMP TABLE c ON COMMIT DROP AS SELECT 1', pause, PULL],
  ]) {
    const tries: string[] = [];
    while (tries.length < 3 && !tries.includes('COMMIT'))
      tries.push(await client.run('ROLLBACK', 'BEGIN', ...texts, 'COMMIT'));
    expect(tries, texts.join('; ')).toContain('COMMIT');
  }
  state.isOver = true;
  await stage.world.settle(writing);
  expect(await stage.sql(1, 'SELECT count(*) FROM pulls', INCOMPLETE)).toBe('0');
});

it('a refresh that has waited for a writer stores no newer rows beside its time', async () => {
  const stage = await start();
  await stage.sql(
    1,
    `CREATE MATERIALIZED VIEW late AS
     SELECT id, now() AS until FROM t UNION ALL SELECT 0, now() - (at - now()) FROM events WHERE at > now()`,
  );
  const holder = await stage.connect(2, 'BEGIN', 'LOCK TABLE events IN ROW EXCLUSIVE MODE');
  await holder.run(increment(1));
  const refreshing = (await stage.connect(3)).send('REFRESH MATERIALIZED VIEW late');
  await stage.untilBlocked();
  await holder.run('INSERT INTO events VALUES (clock_timestamp())', 'COMMIT');
  expect(await stage.world.settle(refreshing)).toBe('REFRESH MATERIALIZED VIEW');
  expect(await stage.sql(1, 'SELECT count(*) FROM late WHERE id = 0')).toBe('0');
});

it.each([0, 8000])(
  'a late reply does not postpone now(), with timestamps %i ms ahead',
  async (aheadMs) => {
    const stage = await start();
    await stage.world.run(3000);
    stage.leap(1, aheadMs);
    const writer = await stage.connect(1, increment(2));
    const reader = await stage.connect(3, 'BEGIN');
    stage.holdLinks([1, 2], [3]);
    const reading = reader.send(read(1));
    const written = await writer.run(
      'SELECT pg_sleep(0.05)',
      increment(2),
      'SELECT clock_timestamp()',
    );
    await stage.finish(reading);
    expect(await reader.run(`SELECT n = 2 OR now() < '${written}' FROM t WHERE id = 2`)).toBe('t');
  },
);

it.each([0, 8000])(
  'a ledger stays in order after lock waits, with timestamps %i ms ahead',
  async (aheadMs) => {
    const stage = await start();
    await stage.world.run(3000);
    stage.leap(1, aheadMs);
    const append =
      'INSERT INTO pulls SELECT now(), count(*) FROM pulls WHERE until <= now() RETURNING until';
    const clients = [await stage.connect(1), await stage.connect(2), await stage.connect(3)];
    const appendAll = async (client: Actor): Promise<void> => {
      for (let i = 0; i < 5; i++)
        expect(await client.send('BEGIN', increment(1), append, 'COMMIT')).toBe('COMMIT');
    };
    await stage.world.settle(Promise.all(clients.map(appendAll)));
    expect(await stage.sql(1, 'SELECT count(DISTINCT seen) FROM pulls')).toBe('15');
  },
);

it('now() stays with a refresh that has read the past', async () => {
  const stage = await start();
  await stage.sql(
    1,
    'CREATE MATERIALIZED VIEW w AS SELECT count(*) FROM events; CREATE UNIQUE INDEX ON w (count)',
  );
  const client = await stage.connect(3, 'BEGIN', 'REFRESH MATERIALIZED VIEW CONCURRENTLY w');
  await stage.sql(
    2,
    'SELECT pg_sleep(0.1)',
    'INSERT INTO events DEFAULT VALUES',
    'SELECT pg_sleep(0.1)',
    increment(1),
  );
  const store = 'INSERT INTO pulls SELECT now(), count FROM w';
  expect(await client.run(increment(1), store, 'COMMIT', INCOMPLETE)).toBe('0');
});
