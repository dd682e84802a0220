/** Runs the simulator as a search for bugs does: each seed chooses its workloads, faults and settings. */
import { expect, it } from 'vitest';
import type { SimulationOptions } from '../../src/app/sim/simulation.ts';
import { drawWorkloads, simulate } from '../../src/app/sim/simulation.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { scaledSeeds, shiftedSeed } from '../support/property-runs.ts';

/** The clients think long, because several workloads run at once, some with dozens of clients. */
const RUN = { minutes: 0.25, calmMs: 3000, thinkMs: 1500 };
/** In one of this many runs, old versions are collected within seconds. */
const SHORT_LIVED_EVERY = 4;
const SHORT_LIVED = {
  memoryTableBytes: 20_000,
  raftTailBytes: 2_000,
  logSegmentBytes: 16_384,
  retentionMs: 5_000,
};

async function expectOk(options: SimulationOptions): Promise<void> {
  const { failure, setting, story } = await simulate(options);
  expect(failure, `seed ${options.seed}: ${setting}\n${story.join('\n')}`).toBeUndefined();
}

it.each(scaledSeeds(8, 12))('the simulator finds no violation with seed %i', (seed) =>
  expectOk({ seed, ...RUN, settings: seed % SHORT_LIVED_EVERY === 0 ? SHORT_LIVED : {} }),
);

it('seeds choose every workload', () => {
  const chosen = Array.from({ length: 200 }, (_, i) => drawWorkloads(seededRandom(i + 1), i + 1));
  const all = Object.values(WORKLOADS).map((create) => create().name);
  expect(new Set(chosen.flat().map(({ name }) => name))).toEqual(new Set(all));
});

it('all workloads can create their objects in one database', async () => {
  const workloads = Object.values(WORKLOADS).map((create) => {
    const workload = create();
    return { ...workload, clients: 0, setUp: workload.setUp.bind(workload) };
  });
  await expectOk({ seed: 1, minutes: 0, calmMs: 0, nodes: 3, faults: [], workloads });
});

it('the checks of feeds and backups leave leases, watches, slots and subscriptions intact', async () => {
  const names = ['coord', 'etcd', 'slots', 'subscription'];
  const workloads = names.flatMap((name) => WORKLOADS[name]?.() ?? []);
  await expectOk({
    seed: shiftedSeed(2),
    ...RUN,
    minutes: 0.1,
    workloads,
    hasFeeds: true,
    hasBackups: true,
  });
});
