/** Lets a follower fall far behind, under an operating system limit. */
import { expect, it } from 'vitest';
import { hasPrlimit, startCapped } from '../support/memory-cap.ts';

const ROWS_PER_BATCH = 8;
const BATCHES = 40;

it.skipIf(!hasPrlimit)(
  'a slow follower with 512 MiB catches up with 320 MB',
  { timeout: 300_000 },
  async (test) => {
    const cluster = await startCapped(3);
    test.onTestFinished(() => cluster.stop());
    const leader = await cluster.leaderOf(1);
    const follower = (leader % 3) + 1;
    const client = await cluster.connect(leader);
    await client.query('CREATE TABLE t (id int PRIMARY KEY, batch int, v text)');
    for (let batch = 1; batch <= BATCHES; batch++) {
      // The follower runs during every eighth batch.
      cluster.signal(follower, batch % 8 === 0 ? 'SIGCONT' : 'SIGSTOP');
      await client.query(`
      INSERT INTO t SELECT g, ${batch}, repeat('x', 1000000) || ${batch} FROM generate_series(1, ${ROWS_PER_BATCH}) g
      ON CONFLICT (id) DO UPDATE SET batch = excluded.batch, v = excluded.v`);
    }
    const wanted = (await cluster.status(leader))?.ranges ?? [];
    expect(wanted).not.toEqual([]);
    await cluster.until('the follower has applied all entries', async () => {
      const ranges = (await cluster.status(follower))?.ranges ?? [];
      return wanted.every(({ rangeId, commitIndex }) =>
        ranges.some((each) => each.rangeId === rangeId && each.appliedIndex >= commitIndex),
      );
    });
    const [result] = await (await cluster.connect(follower)).query('SELECT min(batch) FROM t');
    expect(result?.rows).toEqual([[`${BATCHES}`]]);
  },
);
