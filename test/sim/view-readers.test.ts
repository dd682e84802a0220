/** TXN-62: a concurrent refresh is ordered with the transactions that read its view and write, and delays no others. */
import { expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { type Actor, Stage, increment } from './mutants/stage.ts';

const refresh = (view: string): string => `REFRESH MATERIALIZED VIEW CONCURRENTLY ${view}`;
const IS_OPEN = '(SELECT n FROM v WHERE id = 1) = 0';
const BOOK = `${increment(2)} AND ${IS_OPEN}`;

/** The views are outdated: they have `n = 0` in row 1, and the table has 1. */
async function start(): Promise<Stage> {
  // A new statement would reserve the view, and so wait before it reads.
  const stage = await Stage.start(3, { contentionOff: ['new'] });
  await stage.sql(
    1,
    `CREATE MATERIALIZED VIEW v AS SELECT id, n FROM t; CREATE UNIQUE INDEX ON v (id);
     CREATE MATERIALIZED VIEW slow AS SELECT id, n FROM t WHERE pg_sleep(0.1) IS NOT NULL;
     CREATE UNIQUE INDEX ON slow (id);
     CREATE VIEW wrapper AS TABLE v; CREATE TABLE log (n int);
     CREATE FUNCTION is_open() RETURNS bool LANGUAGE plpgsql AS $$
       DECLARE found int; BEGIN SELECT n INTO found FROM v WHERE id = 1; RETURN found = 0; END $$`,
    increment(1),
  );
  // Timestamps are ahead of the wall clocks at first, so AS OF SYSTEM TIME would not find the views.
  await stage.world.run(6000);
  return stage;
}

/** Runs the statements during a refresh of `v`. Returns whether they waited, their last result and that of the refresh. */
async function during(stage: Stage, texts: readonly string[], setup = 'RESET ALL') {
  const other = await stage.connect(2);
  const refresher = await stage.connect(3, setup, 'BEGIN', refresh('v'));
  let state = 'waits';
  const running = other.send(...texts).finally(() => (state = 'continues'));
  await stage.untilBlocked();
  const waits = state;
  const end = await refresher.run('COMMIT');
  return [waits, await stage.world.settle(running), end];
}

it.each([
  [[BOOK], 'UPDATE 0'],
  [[`INSERT INTO log SELECT 1 WHERE ${IS_OPEN}`], 'INSERT 0 0'],
  [['INSERT INTO log SELECT n FROM wrapper WHERE n = 0'], 'INSERT 0 4'],
  [[`${increment(2)} AND is_open()`], 'UPDATE 0'],
  [['CREATE TABLE c AS SELECT * FROM v WHERE n > 0', 'SELECT count(*) FROM c'], '1'],
  [['BEGIN', `SELECT ${IS_OPEN}`, increment(2), 'COMMIT'], '40001'],
  [['BEGIN', 'COPY v TO STDOUT', increment(2), 'COMMIT'], '40001'],
  [['BEGIN', `SELECT ${IS_OPEN}`, 'UPDATE t SET n = 5 WHERE id > 100', 'COMMIT'], '40001'],
  [['BEGIN', 'SELECT n FROM v WHERE id = 2', increment(2), 'COMMIT'], 'COMMIT'],
])(
  'a transaction that reads the view and writes follows the refresh: %s',
  async (texts, result) => {
    expect(await during(await start(), texts)).toEqual(['waits', result, 'COMMIT']);
  },
);

it.each([
  [[increment(2)], 'UPDATE 1'],
  [['BEGIN', 'SELECT n FROM t WHERE id = 2', increment(2), 'COMMIT'], 'COMMIT'],
  [['BEGIN', 'TABLE v', 'SELECT FROM t WHERE id = 2 FOR UPDATE', 'COMMIT'], 'COMMIT'],
  [['CREATE TEMP TABLE c (n int)', 'INSERT INTO c SELECT n FROM v'], 'INSERT 0 5'],
  [['INSERT INTO log SELECT n FROM slow'], 'INSERT 0 5'],
  [[`INSERT INTO log SELECT n FROM (SELECT n FROM v AS OF SYSTEM TIME '-1ms') old`], 'INSERT 0 5'],
  [['SET historical_copies = on', 'CREATE TABLE c AS TABLE v', 'SELECT sum(n) FROM c'], '0'],
])('another transaction does not wait: %s', async (texts, result) => {
  expect(await during(await start(), texts)).toEqual(['continues', result, 'COMMIT']);
});

it('there is write skew only under historical_copies, or if the rule is broken', async () => {
  const skew = ['continues', 'UPDATE 1', 'COMMIT'];
  expect(await during(await start(), [BOOK], 'SET historical_copies = on')).toEqual(skew);
  const stage = await start();
  expect(await withBroken('TXN-62', () => during(stage, [BOOK]))).toEqual(skew);
});

it('a refresh that takes no reservations is protected by its seal, or else fails', async () => {
  const play = async (): Promise<string[]> =>
    during(await start(), [BOOK], 'SET read_reservations = off');
  expect(await play()).toEqual(['waits', 'UPDATE 0', 'COMMIT']);
  expect(await withBroken('TXN-63', play)).toEqual(['continues', 'UPDATE 1', '40001']);
});

it('the readers of a view do not conflict with each other', async () => {
  const stage = await start();
  const setup = [
    'SET transaction_replay = off',
    'BEGIN READ WRITE',
    'SET LOCAL read_reservations = off',
    'TABLE v',
  ];
  const ann = await stage.connect(2, ...setup, increment(1));
  const ben = await stage.connect(3, ...setup, increment(101));
  const commits = Promise.all([ann.send('COMMIT'), ben.send('COMMIT')]);
  expect(await stage.world.settle(commits)).toEqual(['COMMIT', 'COMMIT']);
});

it.each([
  [[refresh('slow')]],
  [['BEGIN', refresh('slow'), 'INSERT INTO log VALUES (0)', 'COMMIT']],
  [['BEGIN', refresh('slow'), refresh('v'), 'COMMIT']],
])('a refresh finishes at its first run under such writers: %s', async (texts) => {
  const stage = await start();
  const refresher = await stage.connect(3);
  const state = { isOver: false, longestMs: 0, bookings: 0 };
  const repeat = async (
    actor: Actor,
    text: string,
    onDone: (ms: number) => void,
  ): Promise<void> => {
    while (!state.isOver) {
      const startMs = stage.world.nowMs;
      expect(await actor.send(text)).toBe('UPDATE 1');
      onDone(stage.world.nowMs - startMs);
      await actor.send('SELECT pg_sleep(0.02)');
    }
  };
  const book = (id: number, view: string): string =>
    `${increment(id)} AND (SELECT sum(n) FROM ${view}) >= 0`;
  const actors = [await stage.connect(1), await stage.connect(2), await stage.connect(2)] as const;
  const writers = Promise.all([
    repeat(actors[0], book(2, 'slow'), () => state.bookings++),
    repeat(actors[1], book(102, 'v'), () => state.bookings++),
    repeat(actors[2], increment(101), (ms) => (state.longestMs = Math.max(state.longestMs, ms))),
  ]);
  for (let round = 0; round < 3; round++) {
    await stage.world.run(100);
    expect(await refresher.run(...texts)).toMatch(/^(REFRESH|COMMIT)/);
  }
  state.isOver = true;
  await stage.world.settle(writers);
  expect(stage.at.node(3).status().counters['txnRetries']).toBe(0);
  expect(state.longestMs).toBeLessThan(200);
  expect(state.bookings).toBeGreaterThan(5);
});

it.each([
  ['', 'COMMIT', 'SELECT n FROM v WHERE id = 2', '1'],
  ['ISOLATION LEVEL REPEATABLE READ', '40001', 'SELECT n FROM v WHERE id = 1', '0'],
])(
  'a later refresh of a block does not miss such a writer: BEGIN %s',
  async (level, end, query, n) => {
    const stage = await start();
    const refresher = await stage.connect(3, `BEGIN ${level}`, refresh('slow'));
    expect(await stage.sql(2, BOOK)).toBe('UPDATE 1');
    expect(await refresher.run(refresh('v'), 'COMMIT')).toBe(end);
    expect(await stage.sql(1, query)).toBe(n);
  },
);

it('the refreshes of a block share their snapshot beside other writers', async () => {
  const stage = await start();
  const refresher = await stage.connect(3, 'BEGIN', refresh('slow'));
  await stage.sql(2, increment(2));
  expect(await refresher.run(refresh('v'), 'COMMIT', 'SELECT n FROM v WHERE id = 2')).toBe('0');
});
