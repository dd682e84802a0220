/** Counts the messages of transfers on six saturated nodes, and checks that a lone client keeps its shortcuts. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { sqlOf } from '../../bench/driver/database.ts';
import { evenLeaders, placeLeaders } from '../../bench/layouts/layouts.ts';
import { SimulatedCluster } from '../../bench/layouts/simulated-cluster.ts';
import { ClosedLoop } from '../../bench/machines/closed-loop.ts';
import { Machines } from '../../bench/machines/machines.ts';
import { DATA_SETS } from '../../bench/scale/data-sets.ts';

const NODES = 6;
const PARTS = 6;

it('a busy gateway trades round trips for messages, and an idle one does the opposite', async () => {
  const accounts = must(DATA_SETS[0]);
  const transfer = must(accounts.scenarios.find(({ name }) => name === 'transfer'));
  const simulated = await SimulatedCluster.start(1, NODES, { autoSplit: false, autovacuum: false });
  simulated.stopPlacement();
  const machines = new Machines(simulated);
  const session = await simulated.run(machines.connect(1));
  const sql = sqlOf(session);
  await simulated.run(accounts.load(session, PARTS, 'split'));
  await simulated.run(simulated.spreadReplicas(sql));
  await simulated.run(placeLeaders(simulated, sql, (ranges) => evenLeaders(ranges, NODES)));
  machines.startCpus({ start: () => undefined, stop: () => 0.05 });

  /** Returns the mean number of each message in a transfer. */
  const measure = async (clients: number, runs: number) => {
    const loop = new ClosedLoop(machines, {
      clients,
      client: (index, random) => transfer.client(index, random, PARTS),
      nodeOf: (index) => NODES - (index % NODES),
    });
    await loop.run(3 * clients);
    const means = new Map<string, number>();
    for (const { node } of simulated.cluster.machines) {
      must(node).transport.onSent = ({ kind, name, body }) => {
        const what = name === 'range' ? (body as { kind: string }).kind : name;
        if (kind !== 'reply') means.set(what, (means.get(what) ?? 0) + 1 / runs);
      };
    }
    await loop.run(runs);
    const result = Object.fromEntries(means);
    await loop.stop();
    return result;
  };

  const busy = await measure(16 * NODES, 400);
  const lone = await measure(1, 20);
  expect(busy['lock']).toBeLessThan(1.9);
  expect(busy['snapshot.open']).toBeLessThan(0.5);
  expect(busy['clock.prepared']).toBeLessThan(0.6);
  expect(lone['snapshot.open']).toBeGreaterThan(1.5);
  expect(lone['clock.prepared']).toBeGreaterThan(1);
  expect(await simulated.run(accounts.check(session, PARTS))).toEqual([]);
});
