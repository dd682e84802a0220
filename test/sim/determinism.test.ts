/** Runs a short simulation twice, to check that it passes and that the seed determines the whole run. */
import { expect, it } from 'vitest';
import { simulate } from '../../src/app/sim/simulation.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';

async function run() {
  const workloads = ['lists', 'bank'].flatMap((name) => WORKLOADS[name]?.() ?? []);
  const report = await simulate({ seed: 77, minutes: 0.25, workloads, thinkMs: 300 });
  expect(report.failure, report.story.join('\n')).toBeUndefined();
  return report;
}

it('the simulator produces the same trace for the same seed', async () => {
  const first = await run();
  const second = await run();
  expect(second.traceHash).toBe(first.traceHash);
  expect(second.transactions).toEqual(first.transactions);
});
