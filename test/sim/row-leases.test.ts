/** Row leases (TXN-50). The gateway is node 5, and node 4 leads row 101. Neither is an acceptor. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { unixMsOf } from '../../base/timestamp.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Stage, increment, read } from './mutants/stage.ts';
import { RIGHT } from './reshaping.ts';

const LOCK = `${read(101)} FOR UPDATE`;
const SCAN = 'SELECT sum(n) FROM t WHERE id BETWEEN 101 AND 102';

async function start(settings = {}) {
  const stage = await Stage.start(5, settings);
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

it.each([
  ['FOR UPDATE', [], ['lock']],
  ['FOR UPDATE', ['row-leases'], ['lock', 'get']],
  ['FOR KEY SHARE', [], ['lock', 'get']],
])('%s below the snapshot, with %j off, sends %j', async (clause, shortcutsOff, kinds) => {
  const { first, client, requests } = await start({ shortcutsOff });
  expect(await first(`${read(101)} ${clause}`)).toBe('0');
  expect(requests).toEqual(kinds);
  expect(await client.run(increment(101), 'COMMIT', read(101))).toBe('1');
});

it('sees an update that FOR KEY SHARE allowed before the snapshot, and keeps the lock', async () => {
  const { stage, first } = await start();
  expect(await first(`${read(101)} FOR KEY SHARE`, () => stage.sql(4, increment(101)))).toBe('1');
  expect(await (await stage.connect(4)).run(`${LOCK} NOWAIT`)).toBe('55P03');
});

it.each([
  [undefined, ['1', '1']],
  ['TXN-50', ['0', '1']],
] as const)(
  'with %s broken, a write after the loss of the lock is seen as %j',
  async (rule, seen) => {
    const { stage, first, client, loseLocks } = await start();
    await withBroken(rule, async () => {
      const locked = await first(LOCK, () => (loseLocks(), stage.sql(4, increment(101))));
      expect([locked, await client.run(SCAN)]).toEqual(seen);
    });
  },
);

it('binds the next leader after a leadership transfer', async () => {
  const { stage, first, client, loseLocks } = await start();
  const locked = await first(LOCK, async () => {
    loseLocks();
    await stage.at.lead(RIGHT, 2);
    await stage.sql(2, increment(101));
  });
  expect([locked, await client.run(SCAN)]).toEqual(['1', '1']);
});

it('ends with its locks, so that the next writer does not move the clock ahead', async () => {
  const { stage, first, client } = await start();
  for (const end of [[increment(101), 'COMMIT'], ['ROLLBACK'], ['ROLLBACK TO s']]) {
    await first(`SAVEPOINT s; ${LOCK}`);
    await client.run(...end);
    await stage.sql(4, increment(101));
    const aheadMs = unixMsOf(await stage.gather(4)) - stage.cluster.at(4).clock.wallMs();
    expect(aheadMs, end.join()).toBeLessThan(10);
  }
});
