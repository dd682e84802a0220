/**
 * The reply to a first lock request is older than the snapshot (TXN-31). The gateway is node 5, and node 4 leads row 101.
 * Neither is an acceptor.
 */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { Stage, increment, read } from './mutants/stage.ts';
import { RIGHT } from './reshaping.ts';

const LOCK = `${read(101)} FOR UPDATE`;
const SCAN = 'SELECT sum(n) FROM t WHERE id BETWEEN 101 AND 102';

async function start() {
  const stage = await Stage.start(5);
  await stage.at.move(RIGHT, [2, 3, 4]);
  await stage.at.lead(RIGHT, 4);
  await stage.world.run(6000);
  const client = await stage.connect(5, 'BEGIN', LOCK, 'COMMIT');
  await stage.untilBlocked();
  const requests: string[] = [];
  stage.watchRequests(({ kind }) => requests.push(kind));
  /** Runs the first statement of a block. `meanwhile` runs between its lock request and its gather. */
  const first = async (text: string, meanwhile?: () => Promise<unknown>): Promise<string> => {
    stage.holdLinks([5], [1, 2, 3]);
    const result = client.send('BEGIN', text);
    await stage.world.run(10);
    await meanwhile?.();
    await stage.world.settle(stage.at.node(1).clock.publish(stage.leap(1, 1)));
    stage.cluster.net.heal();
    return stage.world.settle(result);
  };
  const loseLocks = (): void => must(stage.at.replica(4, RIGHT)).replica.releaseLocksOf(nodeId(5));
  return { stage, client, first, loseLocks, requests };
}

it.each(['FOR UPDATE', 'FOR KEY SHARE'])(
  '%s reads its row again without a second lock request',
  async (clause) => {
    const { first, client, requests } = await start();
    expect(await first(`${read(101)} ${clause}`)).toBe('0');
    expect(requests).toEqual(['lock', 'get']);
    expect(await client.run(increment(101), 'COMMIT', read(101))).toBe('1');
  },
);

it('sees an update that FOR KEY SHARE allowed before the snapshot, and keeps the lock', async () => {
  const { stage, first } = await start();
  expect(await first(`${read(101)} FOR KEY SHARE`, () => stage.sql(4, increment(101)))).toBe('1');
  expect(await (await stage.connect(4)).run(`${LOCK} NOWAIT`)).toBe('55P03');
});

it('sees a write that follows the loss of the lock', async () => {
  const { stage, first, client, loseLocks } = await start();
  const locked = await first(LOCK, () => (loseLocks(), stage.sql(4, increment(101))));
  expect([locked, await client.run(SCAN)]).toEqual(['1', '1']);
});

it('sees a write of the next leader', async () => {
  const { stage, first, client, loseLocks } = await start();
  const locked = await first(LOCK, async () => {
    loseLocks();
    await stage.at.lead(RIGHT, 2);
    await stage.sql(2, increment(101));
  });
  expect([locked, await client.run(SCAN)]).toEqual(['1', '1']);
});
