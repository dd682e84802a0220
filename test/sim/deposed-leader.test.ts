/**
 * A partitioned leader may briefly keep acting as leader after the other nodes have replaced it. Checks that it serves
 * no stale reads during that time.
 */
import { expect, it } from 'vitest';
import { nodeId } from '../../base/ids.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const READ = 'select n from t where id = 1';
/** A leader checks its quorum once every `TICKS` ticks. The test starts the partition at each tick of that period. */
const TICKS = 10;

/** Partitions the leader once for each tick offset. Returns in how many runs it served an overwritten value. */
async function staleReads(): Promise<number> {
  let count = 0;
  for (let tick = 0; tick < TICKS; tick++) {
    const setting = await Setting.start(1, { usesLeases: true });
    const { world, cluster, leader } = setting;
    const connect = (id: number) => world.settle(setting.connect(id));
    const here = await connect(leader);
    await setting.all(here, [
      'create table t (id int primary key, n int)',
      'insert into t values (1, 1)',
      READ,
    ]);
    const others = new Map<number, Client>();
    for (const id of setting.others) others.set(id, await connect(id));
    await world.run(tick * 100);
    cluster.net.isolate(nodeId(leader));
    const successor = () =>
      [...others].find(([id]) => cluster.at(id).node?.store.leadsEverything());
    await world.run(5000, () => successor() !== undefined);
    expect(await setting.all(successor()![1], ['update t set n = 2 where id = 1'])).toEqual([
      'UPDATE 1',
    ]);
    const [answer] = await setting.all(here, [READ]);
    if (answer === 'SELECT 1 1') count++;
  }
  return count;
}

it('serves no latest read after its lease expires (LEASE-5)', async () => {
  expect(await staleReads()).toBe(0);
});
