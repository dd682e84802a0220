/** Tests that no request waits for a Raft tick while an entry is held back from a spare voter. */
import { expect, it } from 'vitest';
import { nodeId } from '../../base/ids.ts';
import { Setting } from './setting.ts';

/** Twice the delay for spare voters, and a few round trips. */
const LATENCY_MAX_MS = 25;

it('commits through the spare voter soon after the other follower stalls', async () => {
  const at = await Setting.start(1);
  const { world, cluster, leader, others } = at;
  const client = await world.settle(at.connect(leader));
  await at.all(client, [
    'CREATE TABLE t (id int PRIMARY KEY, n int)',
    'INSERT INTO t VALUES (1, 0)',
  ]);
  const latenciesMs: number[] = [];
  // Each follower stalls at several phases of the tick.
  for (const stalled of [...others, ...others, ...others]) {
    await world.run(130);
    for (let i = 0; i < 5; i++) {
      if (i === 2) cluster.net.hold(nodeId(leader), nodeId(stalled));
      const fromMs = world.nowMs;
      expect(await at.all(client, ['UPDATE t SET n = n + 1 WHERE id = 1'])).toEqual(['UPDATE 1']);
      latenciesMs.push(world.nowMs - fromMs);
    }
    cluster.net.heal();
  }
  expect(Math.max(...latenciesMs)).toBeLessThan(LATENCY_MAX_MS);
});
