/** Tests `SimClient`, the client that simulator workloads use. */
import { expect, it } from 'vitest';
import { SimClient } from '../../src/app/sim/client.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';

const LOCK = 'select n from t where id = 1 for update nowait';
const HELD_MS = 500;
const TRIES_MAX = 200;

it('advances simulated time for a workload that retries without a pause', async () => {
  const test = await Reshaping.start({ joining: 0, settings: { usesLeases: true } });
  const { world, cluster } = test;
  // With leases and all leaders at the client's node, NOWAIT fails without a network message, so no virtual time
  // would pass.
  for (const range of [SYSTEM, LEFT, RIGHT]) await test.lead(range, 1);
  const holder = await test.connect(1);
  const client = await world.settle(SimClient.connect(world, cluster, 1));
  await test.setting.all(holder, ['begin', LOCK]);
  world.after(HELD_MS, () => void holder.run('rollback'));
  async function insist(): Promise<boolean> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      if ((await client.single(LOCK)).kind === 'ok') return true;
    }
    return false;
  }
  expect(await world.settle(insist())).toBe(true);
});
