/** Counts the requests and waits of statements that run again, or that reserve. */
import { expect, it } from 'vitest';
import { Stage, increment, read } from './mutants/stage.ts';

const PAUSE_MS = 400;
const PAUSE = `(SELECT 0 FROM pg_sleep(${PAUSE_MS / 1000}))`;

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
