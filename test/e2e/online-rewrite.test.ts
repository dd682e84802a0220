/** Kills the gateway of an online rewrite with SIGKILL, and resumes the rewrite through another node. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { ProcessCluster, until } from '../support/process-cluster.ts';

const ROWS = 40_000;
const BLOCKED_ROW = 30_000;
const ALTER = 'ALTER TABLE t ALTER id TYPE bigint, ALTER n TYPE bigint USING incremented(n)';

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
});
afterAll(() => cluster.stop());

it('an online rewrite is resumed after kill -9 of its gateway', async () => {
  const [first, second] = [await cluster.connect(1), await cluster.connect(2)];
  // One row takes until a checkpoint is due. A later one waits for a lock that the second session holds.
  await second.query(`CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE, pad text);
    INSERT INTO t SELECT g, g, repeat('x', 100) FROM generate_series(1, ${ROWS}) g;
    CREATE FUNCTION incremented(n int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
      IF n = 10000 THEN RAISE NOTICE 'slow'; PERFORM pg_sleep(${bulkSizes.copyCheckpointMs.usual / 1000}); END IF;
      IF n = ${BLOCKED_ROW} THEN RAISE NOTICE 'blocked'; PERFORM pg_advisory_lock(1); END IF;
      RETURN n + 1;
    END $$;
    SELECT pg_advisory_lock(1)`);
  const interrupted = first.query(ALTER).catch((error: unknown) => error);
  await until('the rewrite waits for the lock', async () => {
    const [waiting] = await second.query(
      "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND NOT granted",
    );
    return waiting?.rows.length === 1;
  });
  await second.query('UPDATE t SET n = -n WHERE id = 5');
  await cluster.kill(1);
  expect(await interrupted).toBeInstanceOf(Error);

  const third = await cluster.connect(3);
  await second.query('SELECT pg_advisory_unlock(1); DELETE FROM t WHERE id = 6');
  const notices: string[] = [];
  third.onNotice = ({ message }) => notices.push(message);
  await third.query(ALTER);
  expect(notices).toEqual(['blocked', 'resumed an interrupted schema change']);
  for (const where of ['pad IS NOT NULL', `n BETWEEN -9 AND ${ROWS + 1}`]) {
    const [result] = await second.query(
      `SELECT n - id, count(*) FROM t WHERE ${where} GROUP BY 1 ORDER BY 1`,
    );
    expect(result?.rows).toEqual([
      ['-9', '1'],
      ['1', String(ROWS - 2)],
    ]);
  }
});
