/** Counts a gateway's searches for cycles while the other gateways report their waits. */
import { expect, test } from 'vitest';
import { must } from '../../../base/assert.ts';
import type { TxnId } from '../../../base/ids.ts';
import { nodeId } from '../../../base/ids.ts';
import type { GatewayLockPorts } from '../../../cluster/gateway/locks/deadlock.ts';
import { DeadlockDetector } from '../../../cluster/gateway/locks/deadlock.ts';
import type { SentReport } from '../../../cluster/protocol/bodies/locks.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';
import { SimClock, SimProcess, SimWorld } from '../../../src/app/sim/world.ts';

/** Starts the detector of node 1. `searched` has the latest sender of a report at the time of each search. */
function gateway() {
  const world = new SimWorld(1);
  const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const handlers = new Map<unknown, (report: SentReport) => void>();
  const transport = { register: handlers.set.bind(handlers) };
  new DeadlockDetector({ env, self: nodeId(1), transport } as unknown as GatewayLockPorts);
  const searched: number[] = [];
  let latest = 0;
  const report = (from: number, count: number): void => {
    const waiters = Array.from({ length: count }, (_, i) => `${from}.${i}` as TxnId);
    latest = from;
    must(handlers.get(MESSAGES.deadlockWaits))({
      from: nodeId(from),
      waits: [{ waiters, holders: ['holder' as TxnId] }],
      reservationWaits: [],
      // Only the construction of the graph reads this.
      get aliases() {
        if (from === 1) searched.push(latest);
        return [];
      },
    });
  };
  return { world, report, searched };
}

test('a few waiters are searched as soon as each report arrives', () => {
  const { report, searched } = gateway();
  for (const from of [1, 2, 3]) report(from, 2);
  expect(searched).toEqual([1, 2, 3]);
});

test('a round of 24 busy gateways takes a few searches, and the last one covers every report', async () => {
  const { world, report, searched } = gateway();
  for (let round = 0; round < 10; round++) {
    for (let from = 1; from <= 24; from++) {
      report(from, 20);
      await world.run(2);
    }
  }
  expect(searched.length).toBeLessThan(20);
  report(25, 20);
  await world.run(50);
  expect(searched.at(-1)).toBe(25);
  const count = searched.length;
  await world.run(1000);
  expect(searched).toHaveLength(count);
});
