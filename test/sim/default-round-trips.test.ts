/** Bounds the round trips of everyday transactions under the default settings, with 16 clients on one range. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { LAYOUTS } from '../../bench/layouts/layouts.ts';
import { measureTrial } from '../../bench/round-trips/shortcut-costs.ts';
import { WORKLOADS } from '../../bench/round-trips/shortcut-workloads.ts';

it.each([
  ['key', 1.1],
  ['update', 1.1],
  ['insert', 2.2],
  // An order takes three at the leader, and more elsewhere for its seals. Six of the clients are at the leader.
  ['order', 5.6],
])('takes for the workload %s at most %d round trips', async (name, tripsMax) => {
  const workload = must(
    WORKLOADS.find((each) => each.name === name && each.schema.name === 'shop'),
  );
  const layout = must(LAYOUTS.find((each) => each.name === 'one-range'));
  const trial = { workload, layout, seed: 1, calls: { take: () => ({}) } };
  const { concurrent } = await measureTrial(trial, []);
  expect(concurrent['trips']).toBeLessThanOrEqual(tripsMax);
});
