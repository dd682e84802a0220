/** Runs a seeded round of each parser fuzzer. Every input must produce a result or an error with a proper code. */
import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { TARGETS } from './all-targets.ts';
import { scaledRuns, shiftedSeed } from '../../support/property-runs.ts';

const SEEDS = scaledRuns(1);
/** A seed may choose a short script, so further seeds run until there are more inputs than this. */
const INPUTS_MIN = 30;
const EXTRA_SEEDS_MAX = 20;

it.each(Object.entries(TARGETS))('%s', async (_, target) => {
  const problems: string[] = [];
  let inputCount = 0;
  for (let run = 1; run <= SEEDS + (inputCount > INPUTS_MIN ? 0 : EXTRA_SEEDS_MAX); run++) {
    const seed = shiftedSeed(run);
    await target(seededRandom(seed), async (input, work) => {
      inputCount++;
      await work().catch((error: unknown) => {
        problems.push(`seed ${seed}: ${String(error).slice(0, 200)}: ${input.slice(0, 200)}`);
      });
    });
  }
  expect(problems).toEqual([]);
  expect(inputCount).toBeGreaterThan(INPUTS_MIN);
});
