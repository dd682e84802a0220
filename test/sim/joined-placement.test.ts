/** Checks the layout that `npm run bench -- scale --placement` measures. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { DATA_SETS } from '../../bench/scale/data-sets.ts';
import { simulateJoins } from '../../bench/scale/simulated-run.ts';

it('gives a node that joins a loaded cluster a share of the writes to lead', async () => {
  const data = must(DATA_SETS.find(({ title }) => title === 'Accounts'));
  const scenario = must(data.scenarios.find(({ name }) => name === 'update'));
  const options = { clientsPerNode: 8, seconds: 0, warmUpSeconds: 0, latency: undefined };
  const result = await simulateJoins(data, { nodes: 4, scenario, rate: 3000 }, options);
  expect(result.violations).toEqual([]);
  const { nodes, operations } = must(result.samples.get(scenario));
  expect(must(nodes[3]?.counters['raftProposed']) / operations).toBeGreaterThan(0.05);
});
