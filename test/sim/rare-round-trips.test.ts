/** Counts the round trips of work that takes reservations without having learned to: first runs, reruns and only runs. */
import { expect, it } from 'vitest';
import { CALM_LINKS } from '../../src/app/sim/switch.ts';
import { Stage, increment, read } from './mutants/stage.ts';

const RTT_MS = 40;
const PAUSE_MS = 400;
const PAUSE = `(SELECT 0 FROM pg_sleep(${PAUSE_MS / 1000}))`;

/** At most the counts of version 6, which has neither trials nor firm reservations. */
const BOUNDS = {
  'first run': 1,
  'first run in two ranges': 1,
  'retry without locks': 9,
  retry: 6,
  restart: 7,
  'only run with a lookup': 3,
  'only run with a scan': 3,
  'repeated block': 2,
};

it('reservations share the round trips that a transaction makes anyway', async () => {
  const stage = await Stage.start(3);
  const { world, cluster } = stage;
  await stage.sql(
    3,
    'CREATE TABLE totals (id int PRIMARY KEY, n bigint)',
    'INSERT INTO totals VALUES (0, 0)',
  );
  const [client, rival] = [await stage.connect(3), await stage.connect(1)];
  cluster.net.faults = { ...CALM_LINKS, delayMinMs: RTT_MS / 2, delayMaxMs: RTT_MS / 2 };
  const counts: Record<string, number> = {};
  /** With a `conflict`, row 1 changes while the statement pauses, or after this many milliseconds. */
  const count = async (
    name: string,
    texts: string[],
    conflict?: 'pause' | number,
  ): Promise<void> => {
    await stage.untilBlocked();
    const startMs = world.nowMs + (conflict === 'pause' ? 2 * PAUSE_MS : 0);
    const running = client.send(...texts).then((result) => {
      counts[name] = Math.round((world.nowMs - startMs) / RTT_MS);
      return result;
    });
    if (conflict !== undefined) {
      await world.run(conflict === 'pause' ? PAUSE_MS / 2 : conflict);
      await rival.run(increment(1));
    }
    expect(await world.settle(running), name).toMatch(/^[A-Z]/);
  };

  const reads = [read(1), read(101), 'SELECT sum(n) FROM t', read(2, 102)];
  await count('first run', ['BEGIN', ...reads, 'COMMIT']);
  await count('first run in two ranges', ['BEGIN', ...reads.toReversed(), 'COMMIT']);
  await count('retry without locks', ['INSERT INTO totals SELECT 1, sum(n) FROM t'], 0.25 * RTT_MS);
  const sum = `(SELECT sum(n) + ${PAUSE} FROM t)`;
  await count('retry', [`UPDATE totals SET n = ${sum} WHERE id = 0`], 'pause');
  await count(
    'restart',
    [`UPDATE t SET pad = 'y' WHERE id < 2 AND id > 0 AND n <= ${sum}`],
    'pause',
  );
  for (const [name, query] of [
    ['lookup', read(1)],
    ['scan', 'SELECT sum(n) FROM t'],
  ]) {
    const insert = `INSERT INTO totals SELECT length('${name}'), * FROM (${query}) q`;
    await count(`only run with a ${name}`, [`DO $$ BEGIN COMMIT; ${insert}; END $$`]);
  }
  await client.run(
    'ALTER TABLE t SET (concurrency_mode = optimistic)',
    'BEGIN',
    ...reads,
    increment(102),
  );
  await rival.run(increment(1), read(102));
  expect(await client.run('COMMIT')).toBe('40001');
  const limited = 'SELECT n FROM totals ORDER BY id DESC LIMIT 1';
  await count('repeated block', ['BEGIN', ...reads, limited, increment(102), 'COMMIT']);

  for (const [name, bound] of Object.entries(BOUNDS))
    expect.soft(counts[name], name).toBeLessThanOrEqual(bound);
  expect(stage.at.node(3).status().counters).toMatchObject({ txnRetries: 2, statementRestarts: 1 });
});

it('a change that has to restart locks its remaining rows in one request', async () => {
  const stage = await Stage.start(3);
  await stage.sql(1, "INSERT INTO t SELECT generate_series(3, 10), 0, 'x'");
  const client = await stage.connect(3);
  // The volatile condition makes the scan yield one row at a time.
  const running = client.send(`UPDATE t SET n = n + 1 WHERE id BETWEEN 1 AND 10 AND n >= ${PAUSE}`);
  await stage.world.run(PAUSE_MS / 2);
  await stage.sql(1, increment(1));
  let requests = 0;
  stage.watchRequests(({ kind }) => void (requests += Number(kind === 'lock')));
  expect(await stage.world.settle(running)).toBe('UPDATE 10');
  expect(stage.at.node(3).status().counters).toMatchObject({ statementRestarts: 1 });
  expect(requests).toBeLessThanOrEqual(2 + 10);
});

it('a retry neither skips nor fails at the locks of its failed run', async () => {
  // Without firm reservations, as during an upgrade, nothing else waits for those locks.
  const stage = await Stage.start(3, { contentionOff: ['reruns'] });
  const [client, rival] = [await stage.connect(3), await stage.connect(1)];
  for (const option of ['SKIP LOCKED', 'NOWAIT']) {
    const running = client.send(
      `UPDATE t SET n = (${read(1)}) + ${PAUSE} WHERE id = (SELECT id FROM t WHERE id = 101 FOR UPDATE ${option})`,
    );
    await stage.world.run(PAUSE_MS / 2);
    await rival.run(increment(1));
    stage.holdRequests(({ kind }) => kind === 'release');
    await stage.world.run(PAUSE_MS);
    expect.soft(await stage.finish(running), option).toBe('UPDATE 1');
  }
  expect(stage.at.node(3).status().counters).toMatchObject({ txnRetries: 2 });
});

it('a reserved row of a contended table is locked optimistically, until a client locks explicitly', async () => {
  const stage = await Stage.start(3);
  const [client, loser] = [await stage.connect(3), await stage.connect(2)];
  await loser.run('BEGIN', read(1));
  await stage.sql(1, increment(1));
  expect(await loser.run(increment(1), 'COMMIT')).toBe('40001');
  const optimisticLocks = async () => {
    await stage.untilBlocked();
    const total = () => stage.cluster.at(3).node?.status().counters['locksOptimistic'] ?? 0;
    const before = total();
    expect(await client.run('BEGIN', read(2), increment(2), 'COMMIT')).toBe('COMMIT');
    return total() - before;
  };
  await optimisticLocks();
  expect(await optimisticLocks()).toBe(1);
  await stage.sql(1, 'SELECT FROM t WHERE id = 101 FOR UPDATE');
  expect(await optimisticLocks()).toBe(0);
});
