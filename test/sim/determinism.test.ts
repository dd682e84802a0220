/** Runs a short simulation twice, to check that it passes and that the seed determines the whole run. */
import { expect, it } from 'vitest';
import { stepsDone } from '../../base/work-budget.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { simulate } from '../../src/app/sim/simulation.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';
import { IS_FULL_SIZE } from '../support/property-runs.ts';

async function run() {
  const workloads = ['lists', 'bank'].flatMap((name) => WORKLOADS[name]?.() ?? []);
  const duration = IS_FULL_SIZE ? { minutes: 0.25 } : { minutes: 0.1, calmMs: 1000 };
  const report = await simulate({ seed: 77, ...duration, workloads, thinkMs: 300 });
  expect(report.failure, report.story.join('\n')).toBeUndefined();
  return report;
}

it('the simulator produces the same trace for the same seed', async () => {
  const first = await run();
  const second = await run();
  expect(second.traceHash).toBe(first.traceHash);
  expect(second.transactions).toEqual(first.transactions);
});

it('a run does not depend on the patterns and numbers that earlier runs have cached', async () => {
  const trace = async (): Promise<object> => {
    const world = new SimWorld(1);
    const before = stepsDone();
    const cluster = new EmbeddedCluster(world, { size: 1 });
    await cluster.start();
    const client = await world.settle(SimClient.connect(world, cluster, 1));
    for (const value of [`v ~ '(a|b){200}c'`, `v LIKE repeat(v, 41000)`, `log(length(v) + 1e-77)`])
      await world.settle(client.query(`SELECT ${value} FROM unnest('{a,a}'::text[]) v`));
    await world.run(1000);
    return { hash: world.traceHash, steps: stepsDone() - before };
  };
  expect(await trace()).toEqual(await trace());
});
