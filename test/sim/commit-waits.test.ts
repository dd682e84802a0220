/** TXN-14: two committing transactions that have each read what the other writes must not wait for each other. */
import { describe, expect, it } from 'vitest';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';

const ROUNDS = 7;
/** Well below one second, after which recovery would start for a transaction that blocks another. */
const NO_WAIT_MS = 500;

/**
 * Commits pairs of transactions that each read what the other writes, in two ranges with different leaders. Returns the
 * longest time that a pair took, in virtual milliseconds.
 */
async function slowestMs(): Promise<number> {
  const world = new SimWorld(8);
  const cluster = new EmbeddedCluster(world, { size: 3 });
  await cluster.start();
  cluster.serializableEvery = 1;
  const open = (id: number): Promise<SimClient> =>
    world.settle(SimClient.connect(world, cluster, id));
  const [one, two] = [await open(1), await open(2)];
  const run = (client: SimClient, text: string): Promise<unknown> =>
    world.settle(client.query(text));
  await run(one, 'CREATE TABLE t (id int PRIMARY KEY, n int)');
  await run(one, 'INSERT INTO t VALUES (1, 0), (5, 0)');
  await run(one, 'ALTER TABLE t SPLIT AT VALUES (5)');
  await run(one, 'ALTER RANGE 1 TRANSFER LEADER TO 1');
  await run(one, 'ALTER RANGE 2 TRANSFER LEADER TO 2');
  await world.run(1000);
  let slowest = 0;
  for (let round = 0; round < ROUNDS; round++) {
    for (const client of [one, two]) await run(client, 'BEGIN');
    await run(one, 'SELECT n FROM t WHERE id = 1');
    await run(two, 'SELECT n FROM t WHERE id = 5');
    await run(one, 'UPDATE t SET n = n + 1 WHERE id = 5');
    await run(two, 'UPDATE t SET n = n + 1 WHERE id = 1');
    const from = world.nowMs;
    await world.settle(Promise.allSettled([one.query('COMMIT'), two.query('COMMIT')]));
    slowest = Math.max(slowest, world.nowMs - from);
    for (const client of [one, two]) await run(client, 'ROLLBACK');
  }
  return slowest;
}

describe('two transactions that each read what the other writes', () => {
  it('one aborts immediately', async () => {
    expect(await slowestMs()).toBeLessThan(NO_WAIT_MS);
  });
});
